//! Repairs, moves or re-encodes one chunk by executing the result of [`plan_repair`].
//!
//! Invariants:
//! - The record changes only after the shards are durable, and only by compare-and-set. So any
//!   node may repair any chunk, at the same time as others, and may die at any step.
//! - A repair never deletes shards of the existing instance. The Raft group lists surplus copies
//!   for deletion.
//! - A device is added to a record only if its copy of the shard has a higher revision than the
//!   record. A deletion that is still in flight was issued for an older revision, so it cannot
//!   remove such a copy.
//! - Shards are rebuilt only from plaintext that matches the chunk's hash.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use skep_devices::device_store::{ShardBlocks, ShardHeader, ShardKey, ShardRecord};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::assessment::Assessment;
use skep_placement::checksum::block_count;
use skep_placement::choose::PlacementRequest;
use skep_placement::erasure::shard_length;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, GroupId, Revision, Stamp};
use skep_placement::placement_map::preference_list;
use skep_placement::profile::Code;
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, WaitReason, plan_repair};
use skep_raft::errors::ProposeError;
use tokio::time::Instant;

use super::repair_room::{LACKS_ROOM, RepairRoom};
use crate::chunk_io::limits::{BACKGROUND_DEADLINE, SHARED_BORROWING_BYTES_MIN};
use crate::chunk_io::metrics::CHUNKS_REPAIRED;
use crate::chunk_io::read::chunk_reader::{ChunkReadError, ChunkSource, fetch_record, read_source};
use crate::chunk_io::write::encoded::{Encoded, InstanceHeader};
use crate::chunk_io::write::instance_ids::NotRegistered;
use crate::chunk_io::write::owned_instances::OwnedInstances;
use crate::chunk_io::{ChunkIoContext, Chunks, content_command, instance_id, instance_record};
use crate::chunk_rpc::TransportError;
use crate::chunk_rpc::wire::FillLimit;
use crate::cluster_map::{ClusterMap, code_record, placement_of};
use crate::workers::calls::GroupCalls;

/// The outcome of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Repaired {
    /// The repair finished and the record is up to date.
    Done,
    /// The repair has to wait for the given reason.
    Waits(String),
}

/// An error that interrupted a repair. The repair is retried later.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The record is malformed or inconsistent with the cluster map.
    #[error("the record of chunk {0} does not fit the cluster map")]
    Record(ChunkId),
    /// This process cannot write a new instance yet.
    #[error(transparent)]
    NotRegistered(#[from] NotRegistered),
    /// A device failed.
    #[error(transparent)]
    Device(#[from] TransportError),
    /// The chunk can't be read.
    #[error(transparent)]
    Read(#[from] ChunkReadError),
    /// Proposing the record update failed.
    #[error(transparent)]
    Metadata(#[from] ProposeError),
}

impl RepairError {
    /// Returns true if the record changed during the repair, which is not a fault.
    pub fn is_overtaken(&self) -> bool {
        use meta::RejectionCode::{InstanceGone, Stale};
        let Self::Metadata(ProposeError::Rejected(rejection)) = self else { return false };
        matches!(rejection.code(), InstanceGone | Stale)
    }
}

/// The state of one chunk repair.
pub(crate) struct ChunkRepair<'a> {
    shared: &'a Arc<ChunkIoContext>,
    map: Arc<ClusterMap>,
    record: &'a meta::ChunkRecord,
    seen: ChunkRecord,
    header: InstanceHeader,
    /// The limits of background work. With `None`, shards may fill a device as uploads do.
    room: Option<RepairRoom>,
}

impl Chunks {
    /// Returns the step that [`Self::repair`] would take for this record if it could fill devices
    /// as an upload does. It does no I/O.
    ///
    /// # Errors
    /// [`RepairError::Record`].
    pub fn plan_repair(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
    ) -> Result<RepairPlan, RepairError> {
        ChunkRepair::new(&self.shared, datasource, chunk, record, 0)?.plan()
    }

    /// Returns the step that [`Self::repair`] would take, or `None` if there is no room for it.
    pub(crate) fn plan_within_room(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
    ) -> Result<Option<RepairPlan>, RepairError> {
        ChunkRepair::new(&self.shared, datasource, chunk, record, 0)?.plan_within_room()
    }

    /// Returns the devices that are in service and not believed to be down.
    pub(crate) fn answering_devices(&self) -> Vec<DeviceId> {
        self.shared.answering_devices()
    }

    /// Runs one repair step to give the chunk the erasure code and placement its profile requires.
    ///
    /// # Errors
    /// [`RepairError`]. The chunk stays in the queue.
    pub async fn repair(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
    ) -> Result<Repaired, RepairError> {
        let Some(record) = fetch_record(&self.shared, datasource, chunk).await? else {
            return Ok(Repaired::Done);
        };
        let map = self.shared.maps.current();
        let own = map.view.devices().filter(|device| device.node == self.shared.node);
        self.shared.repairs.grow_to(own.filter(|device| device.state.keeps_places()).count());
        let _memory = self.shared.repairs.acquire(record.length).await;
        let mut repair = ChunkRepair::new(&self.shared, datasource, chunk, &record, 0)?;
        let (_, topology) = repair.assess(&repair.seen)?;
        // Wait if the placement is older than the record. If no shard is missing, also wait until
        // the placement has caught up with the current topology. Otherwise shards would go to the
        // wrong devices and have to move again.
        if topology < record.topology || (record.missing == 0 && topology < repair.map.topology) {
            return Ok(Repaired::Waits("the placement is being updated".to_owned()));
        }
        let lacks_room = || Ok(Repaired::Waits(LACKS_ROOM.to_owned()));
        let Some(plan) = repair.plan_within_room()? else { return lacks_room() };
        let repaired = match plan {
            RepairPlan::Nothing => repair.fill(&[]).await,
            RepairPlan::Fill(shards) => repair.fill(&shards).await,
            RepairPlan::ReEncode { code, devices } => repair.reencode(code, devices).await,
            RepairPlan::Wait(WaitReason::TooFewShards { .. }) => {
                match self.rescue_from_failed_devices(datasource, chunk, &record).await {
                    Some(rescued) => Ok(rescued),
                    None => repair.salvage().await,
                }
            }
            RepairPlan::Wait(reason) => Ok(Repaired::Waits(reason.to_string())),
        };
        match repaired {
            Err(RepairError::Device(TransportError::Full(_))) => lacks_room(),
            other => other,
        }
    }
}

impl<'a> ChunkRepair<'a> {
    /// Prepares a repair. `gone` is a bit mask of shards to rebuild even though the record lists
    /// them as durable.
    pub(crate) fn new(
        shared: &'a Arc<ChunkIoContext>,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &'a meta::ChunkRecord,
        gone: u32,
    ) -> Result<Self, RepairError> {
        let (map, unfit) = (shared.maps.current(), || RepairError::Record(chunk));
        let pool = map.datasources.get(&datasource).ok_or_else(unfit)?.pool;
        let (pg, ..) = map.place(pool, &chunk).ok_or_else(unfit)?;
        let mut seen = placement_of(record).ok_or_else(unfit)?;
        seen.missing |= gone;
        let instance = instance_id(record.instance.as_ref().ok_or_else(unfit)?);
        let began = Stamp(record.begun);
        let header = InstanceHeader { datasource, chunk, instance, code: seen.code, began, pg };
        Ok(Self { shared, map, record, seen, header, room: None })
    }

    pub(crate) fn plan(&self) -> Result<RepairPlan, RepairError> {
        self.with_request(|request| plan_repair(request, &self.seen))
    }

    /// Plans background work, and makes the plan's writes keep to its limits.
    fn plan_within_room(&mut self) -> Result<Option<RepairPlan>, RepairError> {
        let usage = self.shared.health.usage();
        let age = crate::chunk_io::clock_stamp().0.saturating_sub(self.record.recorded_at);
        let room = RepairRoom {
            map: Arc::clone(&self.map),
            usage,
            record: self.seen.clone(),
            is_fresh: std::time::Duration::from_micros(age)
                < crate::chunk_io::limits::FRESH_CHUNK_AGE_MAX,
        };
        let plan = self.with_request(|request| room.plan(request))?;
        if matches!(plan, None | Some(RepairPlan::Wait(_))) && self.has_become_harmless()? {
            return Ok(Some(RepairPlan::Nothing));
        }
        // The salvage of an unreadable chunk is worth any room.
        if !matches!(plan, Some(RepairPlan::Wait(_))) {
            self.room = Some(room);
        }
        Ok(plan)
    }

    /// Returns true if a chunk can wait without harm, but its record does not say so yet.
    fn has_become_harmless(&self) -> Result<bool, RepairError> {
        let (assessment, topology) = self.assess(&self.seen)?;
        let is_current = topology >= self.map.topology.max(self.record.topology);
        Ok(is_current && self.seen.missing == 0 && assessment.harmless && !self.record.harmless)
    }

    fn with_request<T>(
        &self,
        plan: impl FnOnce(&PlacementRequest<'_>) -> T,
    ) -> Result<T, RepairError> {
        let InstanceHeader { datasource, chunk, pg, .. } = self.header;
        let found = self.map.datasources.get(&datasource).zip(self.map.place(pg.pool, &chunk));
        let (datasource, (_, group, pool)) = found.ok_or(RepairError::Record(chunk))?;
        let request = PlacementRequest {
            scheme: pool.scheme,
            length: self.seen.length,
            degraded_to_devices: datasource.degraded_to_devices,
            group,
            preference: &preference_list(&self.map.view, pg, pool.scheme.profile.domain),
            view: &self.map.view,
            failures: &self.shared.health.failures(),
        };
        Ok(plan(&request))
    }

    pub(crate) fn key(&self, shard: u8) -> ShardKey {
        ShardKey { instance: self.header.instance, shard }
    }

    /// Stores shards of the existing instance on these devices, and updates the record.
    pub(crate) async fn fill(&self, shards: &[(u8, DeviceId)]) -> Result<Repaired, RepairError> {
        self.store(shards).await?;
        let repaired = meta::content_command::What::ShardRepaired(self.recorded(shards)?);
        self.propose(OwnedInstances::new(self.shared), repaired).await
    }

    /// Stores shards of the existing instance. Only those that cannot be copied are rebuilt.
    pub(crate) async fn store(&self, shards: &[(u8, DeviceId)]) -> Result<(), RepairError> {
        let copies = shards.iter().map(|(shard, device)| self.copy(*shard, *device));
        let copied = try_join_all(copies).await?;
        let absent = shards.iter().zip(copied).filter(|(_, is_copied)| !is_copied);
        let absent: Vec<_> = absent.map(|(place, _)| *place).collect();
        if absent.is_empty() {
            return Ok(());
        }
        let encoded = Encoded::new(self.header, self.plaintext().await?).await;
        self.put_all(&encoded, &absent, self.next_revision()).await
    }

    /// Makes an existing copy of a shard durable on a device. Returns false if there is none.
    async fn copy(&self, shard: u8, to: DeviceId) -> Result<bool, RepairError> {
        let recorded = self.seen.devices.get(usize::from(shard)).copied();
        // The device may already have the shard, from a late write, an interrupted repair or an
        // earlier placement. But a deletion of that old copy may still be in flight. The copy can
        // be used as it is in two cases: it was written for the next revision or a later one, which
        // such a deletion spares; or the record is still at revision 0 and lists this device, so no
        // copy of this instance was ever listed for deletion.
        let is_safe = |there: &ShardBlocks| {
            there.header.revision >= self.next_revision()
                || (self.record.revision == 0 && recorded == Some(to))
        };
        let found = match (self.read(shard, to).await, recorded) {
            (Some(there), _) if is_safe(&there) => return Ok(true),
            (None, Some(from)) if !self.seen.lacks(shard) => self.read(shard, from).await,
            (there, _) => there,
        };
        // The checksums travel with the copy, so the receiver notices a bit that flips on the way.
        let Some(ShardBlocks { header, payload, checksums, .. }) = found else { return Ok(false) };
        let header = ShardHeader { pg: self.header.pg, revision: self.next_revision(), ..header };
        self.put(to, ShardRecord { header, checksums, payload }).await?;
        Ok(true)
    }

    /// Handles a chunk with fewer than k readable shards, by looking for the missing ones on all
    /// devices. A shard marked as missing may still exist, and metadata restored from a backup does
    /// not record later moves.
    async fn salvage(&self) -> Result<Repaired, RepairError> {
        let mut found = Vec::new();
        for (shard, recorded) in (0..).zip(self.seen.devices.clone()) {
            let mut devices = self.shared.answering_devices();
            devices.retain(|device| found.iter().all(|(_, taken)| taken != device));
            devices.sort_by_key(|device| *device != recorded);
            for device in devices {
                if self.seen.lacks(shard) && self.read(shard, device).await.is_some() {
                    found.push((shard, device));
                    break;
                }
            }
        }
        let devices: BTreeSet<_> = self.seen.filled(&found).devices.into_iter().collect();
        if devices.len() < self.seen.devices.len() {
            // A record must not list the same device for two shards.
            let holder = |device: &DeviceId| self.seen.devices.iter().position(|id| id == device);
            found.retain(|(shard, device)| {
                holder(device).is_none_or(|at| at == usize::from(*shard))
            });
        }
        if found.is_empty() {
            return Ok(Repaired::Waits("too few shards are readable".to_owned()));
        }
        self.fill(&found).await
    }

    /// Returns the command that records these shards on these devices.
    pub(crate) fn recorded(
        &self,
        shards: &[(u8, DeviceId)],
    ) -> Result<meta::ShardRepaired, RepairError> {
        let filled = self.seen.filled(shards);
        let (Assessment { gone, away, below_profile, harmless }, topology) =
            self.assess(&filled)?;
        Ok(meta::ShardRepaired {
            chunk: Some(instance_record(self.header.chunk.0)),
            instance: self.record.instance,
            revision_was: self.record.revision,
            missing_was: self.record.missing,
            damage_reports_was: self.record.damage_reports,
            missing: (self.record.missing & filled.missing) | gone,
            devices: filled.devices.iter().map(|device| device.0).collect(),
            away,
            below_profile,
            harmless,
            topology,
        })
    }

    /// Writes a new instance with the given erasure code and devices, and switches the record to
    /// it.
    async fn reencode(&self, code: Code, devices: Vec<DeviceId>) -> Result<Repaired, RepairError> {
        let placed = ChunkRecord { code, devices, missing: 0, length: self.seen.length };
        let (Assessment { away, below_profile, harmless, .. }, topology) = self.assess(&placed)?;
        let tight = self.room.as_ref().and_then(|room| room.borrowed_room(&placed.devices, code));
        // The delete list does not count the chunks in flight, which alone could use up small room.
        let _turn = match tight {
            Some(bytes) if bytes < SHARED_BORROWING_BYTES_MIN => {
                Some(self.shared.borrowing.lock().await)
            }
            Some(_) | None => None,
        };
        if let Some(room_bytes) = tight
            && !self.may_borrow(room_bytes).await
        {
            return Ok(Repaired::Waits("old shards must be deleted first".to_owned()));
        }
        let plaintext = self.plaintext().await?;
        let began = self.shared.horizons.start_stamp(self.header.datasource);
        let instance = self.shared.ids.draw(self.shared.ids.registered().await?);
        let header = InstanceHeader { instance, code, began, ..self.header };
        let shards: Vec<(u8, DeviceId)> = (0..).zip(placed.devices.iter().copied()).collect();
        let mut owner = OwnedInstances::new(self.shared);
        for (shard, device) in &shards {
            owner.note_sent(ShardKey { instance, shard: *shard }, *device);
        }
        self.put_all(&Encoded::new(header, plaintext).await, &shards, Revision(0)).await?;
        let new = meta::StoredChunk {
            chunk: Some(instance_record(header.chunk.0)),
            length: self.record.length,
            instance: Some(instance_record(instance)),
            begun: began.0,
            code: Some(code_record(code)),
            devices: placed.devices.iter().map(|device| device.0).collect(),
            away,
            below_profile,
            harmless,
            topology,
            blake3: self.record.blake3.clone(),
            ..meta::StoredChunk::default()
        };
        self.replace_by(owner, new).await
    }

    /// Returns true if a re-encoding may borrow from the last room that a device has for uploads.
    /// Earlier ones can hold that for long, such as during a backup or while a voter is down.
    async fn may_borrow(&self, room_bytes: u64) -> bool {
        let totals = GroupCalls::new(&*self.shared.metadata, self.header.datasource).totals().await;
        totals.is_ok_and(|totals| totals.delete_list_stored_bytes <= room_bytes / 2)
    }

    /// Switches the record from the instance that was read to `new`, whose shards must all be
    /// durable.
    pub(crate) async fn replace_by(
        &self,
        mut owner: OwnedInstances,
        new: meta::StoredChunk,
    ) -> Result<Repaired, RepairError> {
        owner.note_durable(&new);
        let reencoded = meta::Reencoded {
            chunk: new.chunk,
            replaces: self.record.instance,
            instance: Some(new),
        };
        self.propose(owner, meta::content_command::What::Reencoded(reencoded)).await
    }

    fn next_revision(&self) -> Revision {
        Revision(self.record.revision + 1)
    }

    fn assess(&self, placed: &ChunkRecord) -> Result<(Assessment, u64), RepairError> {
        let InstanceHeader { datasource, chunk, .. } = self.header;
        self.map.assess(datasource, chunk, placed).ok_or(RepairError::Record(chunk))
    }

    /// Reads the whole chunk, which verifies its hash.
    async fn plaintext(&self) -> Result<Bytes, ChunkReadError> {
        let source =
            ChunkSource::of_record(self.header.datasource, self.header.chunk, self.record)?;
        read_source(self.shared, &source, 0..source.length).await
    }

    /// Returns a shard if the device has it and all its blocks pass their checksums.
    async fn read(&self, shard: u8, device: DeviceId) -> Option<ShardBlocks> {
        if !self.shared.health.answers(device) {
            return None;
        }
        let length = shard_length(self.seen.code, usize::try_from(self.record.length).ok()?);
        let blocks = 0..u32::try_from(block_count(length)).ok()?;
        let read = self.shared.transport.read(device, self.key(shard), blocks).await.ok()?;
        (read.header.code == self.seen.code && read.payload.len() == length).then_some(read)
    }

    /// Stores shards, and returns only when none is in flight any more.
    async fn put_all(
        &self,
        encoded: &Encoded,
        shards: &[(u8, DeviceId)],
        revision: Revision,
    ) -> Result<(), RepairError> {
        let mut puts = Vec::new();
        for (shard, device) in shards {
            let record = encoded.record(*shard, revision);
            puts.push(self.put(*device, record.ok_or(RepairError::Record(self.header.chunk))?));
        }
        join_all(puts).await.into_iter().collect()
    }

    async fn put(&self, device: DeviceId, record: ShardRecord) -> Result<(), RepairError> {
        fail::fail_point!("repair-before-write");
        let ChunkIoContext { transport, health, .. } = &**self.shared;
        let code = record.header.code;
        let limit = self.room.as_ref().map_or(FillLimit::Full, |room| room.limit(device, code));
        let Err(error) = transport.put_within(device, record, limit).await else { return Ok(()) };
        let may_be_limit = limit != FillLimit::Full && error == TransportError::Full(device);
        if !may_be_limit || self.reports_fault(device).await {
            health.note(device, &error);
        }
        Err(error.into())
    }

    /// Asks a device for a new report, and returns true if that names a fault, such as a quota.
    /// Uploads must not skip a device that has only reached the limit of a repair.
    async fn reports_fault(&self, device: DeviceId) -> bool {
        let ChunkIoContext { transport, health, .. } = &**self.shared;
        let Some(found) = self.map.view.device(device) else { return true };
        health.ping(found.node, &self.map, &**transport).await;
        health.usage().get(&device).is_none_or(|usage| !usage.reason.is_empty())
    }

    async fn propose(
        &self,
        owner: OwnedInstances,
        what: meta::content_command::What,
    ) -> Result<Repaired, RepairError> {
        // The shards are stored, but no record references their new locations yet.
        fail::fail_point!("repair-before-commit");
        let group = GroupId::from(self.header.datasource);
        owner.propose(group, content_command(what), Instant::now() + BACKGROUND_DEADLINE).await?;
        fail::fail_point!("repair-committed");
        metrics::counter!(CHUNKS_REPAIRED).increment(1);
        Ok(Repaired::Done)
    }
}
