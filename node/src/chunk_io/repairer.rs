//! Repairs one chunk from the repair queue by executing the result of [`plan_repair`].
//!
//! Invariants:
//! - A repair command includes the instance that was read, so it cannot change a record whose
//!   instance has been replaced since.
//! - A re-encoded instance is proposed through its owner, and only once all its shards are durable.
//! - Shards are rebuilt only from plaintext that matches the chunk's hash.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::checksum::{block_checksums, block_count};
use skep_placement::choose::PlacementRequest;
use skep_placement::chunk::ChunkChecksum;
use skep_placement::erasure::{decode, encode, shard_length};
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, Epoch, GroupId, PgId, Stamp};
use skep_placement::placement_map::preference_list;
use skep_placement::profile::Code;
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, ShardMove, WaitReason, plan_repair};
use skep_raft::errors::ProposeError;
use tokio::time::Instant;

use super::chunk_reader::{ChunkReadError, ChunkSource, read_source};
use super::encoded::{Encoded, InstanceHeader, run_cpu_bound};
use super::instance_ids::NotRegistered;
use super::limits::BACKGROUND_DEADLINE;
use super::owned_instances::OwnedInstances;
use super::{ChunkIoContext, Chunks, content_command, instance_id, instance_record, shard_search};
use crate::chunk_rpc::TransportError;
use crate::cluster_map::{ClusterMap, code, code_record};
use crate::device_store::{ShardHeader, ShardKey, ShardRecord};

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
    /// The missing shards cannot be rebuilt from the source shards.
    #[error("the missing shards of chunk {0} cannot be rebuilt from the readable ones")]
    Shards(ChunkId),
    /// Proposing the record update failed.
    #[error(transparent)]
    Metadata(#[from] ProposeError),
}

/// The state of one chunk repair.
pub(super) struct ChunkRepair<'a> {
    shared: &'a Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    record: &'a meta::ChunkRecord,
    seen: ChunkRecord,
    pg: PgId,
    /// The placement set at the record's epoch.
    home: Vec<DeviceId>,
    /// The current placement set, which belongs to `epoch`.
    acting: Vec<DeviceId>,
    epoch: Epoch,
    devices: Vec<DeviceId>,
}

impl Chunks {
    /// Performs one repair step towards the redundancy that the chunk's profile requires.
    ///
    /// # Errors
    /// [`RepairError`]. The chunk stays in the queue.
    pub async fn repair(
        &self,
        datasource: DatasourceId,
        placed: &meta::PlacedChunk,
    ) -> Result<Repaired, RepairError> {
        let chunk =
            placed.chunk.as_ref().map(|chunk| ChunkId(instance_id(chunk))).unwrap_or_default();
        let record = placed.record.as_ref().ok_or(RepairError::Record(chunk))?;
        let map = self.shared.maps.current();
        let repair = ChunkRepair::new(&self.shared, &map, datasource, chunk, record, 0)
            .ok_or(RepairError::Record(chunk))?;
        match repair.plan(&map).ok_or(RepairError::Record(chunk))? {
            RepairPlan::Nothing => repair.propose_repaired(0, repair.devices.clone()).await,
            RepairPlan::Fill { shards, sources, .. } => repair.fill(shards, sources).await,
            RepairPlan::ReEncode { code, devices, .. } => repair.reencode(code, devices).await,
            RepairPlan::BringHome { shards, .. } => repair.bring_home(shards).await,
            RepairPlan::Wait(WaitReason::TooFewShards { .. }) if record.missing != 0 => {
                repair.recheck_missing().await
            }
            RepairPlan::Wait(reason) => Ok(Repaired::Waits(reason.to_string())),
        }
    }
}

impl<'a> ChunkRepair<'a> {
    /// Prepares a repair. `gone` is a bit mask of shards to rebuild even though the record lists
    /// them as durable.
    pub(super) fn new(
        shared: &'a Arc<ChunkIoContext>,
        map: &ClusterMap,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &'a meta::ChunkRecord,
        gone: u32,
    ) -> Option<Self> {
        let (pg, sets, _) = map.place(map.datasources.get(&datasource)?.pool, &chunk)?;
        // This node does not know the devices of a newer epoch yet. The repair is retried later.
        if Epoch(record.epoch) > sets.group.epoch {
            return None;
        }
        let code = record.code.as_ref().and_then(code)?;
        let total = usize::from(code.total());
        let home = sets
            .home_at(Epoch(record.epoch))
            .get(..total)
            .map(<[DeviceId]>::to_vec)
            .unwrap_or_default();
        let mut devices = map.devices_of(&chunk, record);
        devices.truncate(total);
        let acting = sets.group.write_set().to_vec();
        let at_home = acting.get(..total) == Some(devices.as_slice());
        let seen = ChunkRecord {
            instance: instance_id(record.instance.as_ref()?),
            code,
            epoch: sets.group.epoch,
            length: u64::from(record.length),
            devices: (!at_home).then(|| devices.clone()),
            missing: (0..code.total())
                .filter(|index| (record.missing | gone) & (1 << index) != 0)
                .collect(),
        };
        Some(Self {
            shared,
            datasource,
            chunk,
            record,
            seen,
            pg,
            home,
            acting,
            epoch: sets.group.epoch,
            devices,
        })
    }

    pub(super) fn plan(&self, map: &ClusterMap) -> Option<RepairPlan> {
        let ds = map.datasources.get(&self.datasource)?;
        let (pg, sets, pool) = map.place(ds.pool, &self.chunk)?;
        let preference = preference_list(&map.view, pg, pool.profile.domain);
        let failures = self.shared.health.failures();
        let request = PlacementRequest {
            profile: pool.profile,
            length: self.seen.length,
            degraded_to_devices: ds.degraded_to_devices,
            group: &sets.group,
            preference: &preference,
            view: &map.view,
            failures: &failures,
        };
        Some(plan_repair(&request, &self.seen))
    }

    fn key(&self, shard: u8) -> ShardKey {
        ShardKey { instance: self.seen.instance, shard }
    }

    /// Rebuilds missing shards of the existing instance and updates the record.
    pub(super) async fn fill(
        &self,
        wanted: Vec<(u8, DeviceId)>,
        sources: Vec<(u8, DeviceId)>,
    ) -> Result<Repaired, RepairError> {
        let (missing, devices) = self.store_missing(&wanted, &sources).await?;
        self.propose_repaired(missing, devices).await
    }

    /// Rebuilds missing shards of the existing instance. Returns a bit mask of the shards that are
    /// still missing, and the device of each shard.
    pub(super) async fn store_missing(
        &self,
        wanted: &[(u8, DeviceId)],
        sources: &[(u8, DeviceId)],
    ) -> Result<(u32, Vec<DeviceId>), RepairError> {
        // A "missing" shard may exist if it arrived after the commit or its repair went unrecorded.
        // A damaged shard exists too, so read each one in full.
        let whole =
            join_all(wanted.iter().map(|(shard, device)| self.is_whole(*shard, *device))).await;
        let absent: Vec<(u8, DeviceId)> = wanted
            .iter()
            .zip(whole)
            .filter(|(_, is_whole)| !is_whole)
            .map(|(place, _)| *place)
            .collect();
        if !absent.is_empty() {
            let indexes: Vec<u8> = absent.iter().map(|(shard, _)| *shard).collect();
            let made = self.make_shards(&indexes, sources).await?;
            try_join_all(
                absent
                    .iter()
                    .zip(made)
                    .map(|((shard, device), bytes)| self.put(*shard, *device, bytes)),
            )
            .await?;
        }
        let mut devices = self.devices.clone();
        let mut missing = self.record.missing;
        for (shard, device) in wanted {
            if let Some(place) = devices.get_mut(usize::from(*shard)) {
                *place = *device;
            }
            missing &= !(1 << shard);
        }
        Ok((missing, devices))
    }

    /// Returns whether the device has the shard and all its blocks pass their checksums.
    async fn is_whole(&self, shard: u8, device: DeviceId) -> bool {
        self.shared.transport.read(device, self.key(shard), 0..self.blocks()).await.is_ok()
    }

    /// Returns the number of blocks per shard.
    fn blocks(&self) -> u32 {
        let length = shard_length(
            self.seen.code,
            usize::try_from(self.record.length).expect("usize has at least 32 bits"),
        );
        u32::try_from(block_count(length)).expect("a shard is at most 4 MiB")
    }

    /// Handles a record with fewer than k durable shards. Reads each shard marked as missing, in
    /// case the mark is wrong or outdated, and corrects the record.
    async fn recheck_missing(&self) -> Result<Repaired, RepairError> {
        let marked = (0..self.seen.code.total())
            .zip(&self.devices)
            .filter(|(shard, _)| self.record.missing & (1 << shard) != 0);
        let looks = marked.map(|(shard, device)| async move {
            self.is_whole(shard, *device).await.then_some(shard)
        });
        let found = join_all(looks)
            .await
            .into_iter()
            .flatten()
            .fold(0_u32, |found, shard| found | 1 << shard);
        if found == 0 {
            return Ok(Repaired::Waits("too few shards are readable".to_owned()));
        }
        self.propose_repaired(self.record.missing & !found, self.devices.clone()).await
    }

    /// Reads k whole shards and rebuilds the `wanted` ones from them.
    async fn make_shards(
        &self,
        wanted: &[u8],
        sources: &[(u8, DeviceId)],
    ) -> Result<Vec<Bytes>, RepairError> {
        let code = self.seen.code;
        let length = shard_length(
            code,
            usize::try_from(self.record.length).expect("usize has at least 32 bits"),
        );
        let blocks = self.blocks();
        let mut shards: Vec<Option<Vec<u8>>> = vec![None; usize::from(code.total())];
        let mut last_error = None;
        for (shard, device) in sources {
            if shards.iter().flatten().count() == usize::from(code.data()) {
                break;
            }
            match self.shared.transport.read(*device, self.key(*shard), 0..blocks).await {
                Ok(read) => {
                    if let Some(place) = shards.get_mut(usize::from(*shard)) {
                        *place = Some(read.payload.to_vec());
                    }
                }
                Err(error) => {
                    self.shared.health.note(*device, &error);
                    last_error = Some(error);
                }
            }
        }
        if shards.iter().flatten().count() < usize::from(code.data()) {
            return Err(last_error.map_or(RepairError::Shards(self.chunk), RepairError::Device));
        }
        let plaintext = self.plaintext_of(shards).await?;
        let indexes = wanted.to_vec();
        let made = run_cpu_bound(length, move || {
            let mut all = encode(code, &plaintext);
            let taken = indexes
                .iter()
                .filter_map(|index| all.get_mut(usize::from(*index)).map(std::mem::take));
            taken.map(Bytes::from).collect::<Vec<_>>()
        });
        Ok(made.await)
    }

    /// Decodes and verifies the chunk. Tries other shards on a hash mismatch, so that corruption
    /// does not spread to the rebuilt shards.
    async fn plaintext_of(&self, shards: Vec<Option<Vec<u8>>>) -> Result<Bytes, RepairError> {
        let length = usize::try_from(self.record.length).expect("usize has at least 32 bits");
        let (code, expected) = (self.seen.code, self.record.blake3.clone());
        let decoded = run_cpu_bound(length, move || {
            let plaintext = decode(code, length, shards).ok()?;
            let is_right = ChunkChecksum::from_bytes(&expected)?.matches(&[&plaintext]);
            Some((Bytes::from(plaintext), is_right))
        });
        match decoded.await.ok_or(RepairError::Shards(self.chunk))? {
            (plaintext, true) => Ok(plaintext),
            (_wrong, false) => {
                let source =
                    ChunkSource::of_record(self.shared, self.datasource, self.chunk, self.record)?;
                Ok(shard_search::read_whole(self.shared, &source).await?)
            }
        }
    }

    async fn put(&self, shard: u8, device: DeviceId, payload: Bytes) -> Result<(), TransportError> {
        let key = self.key(shard);
        let header = ShardHeader {
            datasource: self.datasource,
            chunk: self.chunk,
            instance: key.instance,
            shard,
            code: self.seen.code,
            began: Stamp(self.record.begun),
            pg: self.pg,
            epoch: self.epoch,
            plaintext_length: self.record.length,
            payload_length: u32::try_from(payload.len()).expect("a shard is at most 4 MiB"),
            key_version: (self.record.key_version != 0).then_some(self.record.key_version),
        };
        let checksums = block_checksums(key.address(), &payload);
        let result =
            self.shared.transport.put(device, ShardRecord { header, checksums, payload }).await;
        result.inspect_err(|error| {
            self.shared.health.note(device, error);
        })
    }

    /// Copies shards to the current placement set.
    async fn bring_home(&self, moves: Vec<ShardMove>) -> Result<Repaired, RepairError> {
        let mut devices = self.devices.clone();
        for ShardMove { index, from, to } in moves {
            let bytes = self.make_shards(&[index], &[(index, from)]).await;
            let bytes = match bytes {
                Ok(bytes) => bytes,
                Err(_one_is_not_enough) => {
                    let sources: Vec<(u8, DeviceId)> =
                        (0..).zip(self.devices.iter().copied()).collect();
                    self.make_shards(&[index], &sources).await?
                }
            };
            let bytes = bytes.into_iter().next().ok_or(RepairError::Shards(self.chunk))?;
            self.put(index, to, bytes).await?;
            if let Some(place) = devices.get_mut(usize::from(index)) {
                *place = to;
            }
        }
        self.propose_repaired(self.record.missing, devices).await
    }

    /// Records the new shard locations in the group.
    async fn propose_repaired(
        &self,
        missing: u32,
        devices: Vec<DeviceId>,
    ) -> Result<Repaired, RepairError> {
        let (devices, epoch) = self.recorded(&devices);
        let repaired = meta::ShardRepaired {
            chunk: Some(instance_record(self.chunk.0)),
            instance: self.record.instance,
            missing_was: self.record.missing,
            missing,
            devices,
            epoch,
            damage_reports_was: self.record.damage_reports,
        };
        let nothing_new = OwnedInstances::new(self.shared);
        self.propose(nothing_new, meta::content_command::What::ShardRepaired(repaired)).await?;
        Ok(Repaired::Done)
    }

    /// Returns the record's `devices` and `epoch` fields for shards on `devices`. The list is empty
    /// if the placement set of that epoch implies it.
    pub(super) fn recorded(&self, devices: &[DeviceId]) -> (Vec<u64>, u64) {
        let is_at_home = self.acting.get(..devices.len()) == Some(devices);
        match (is_at_home, self.home == devices) {
            (true, _) => (Vec::new(), self.epoch.0),
            (false, true) => (Vec::new(), self.record.epoch),
            (false, false) => (devices.iter().map(|device| device.0).collect(), self.epoch.0),
        }
    }

    /// Writes a new instance with the given code and devices, and switches the record to it.
    async fn reencode(&self, code: Code, devices: Vec<DeviceId>) -> Result<Repaired, RepairError> {
        let source = ChunkSource::of_record(self.shared, self.datasource, self.chunk, self.record)?;
        let length = source.length;
        let plaintext = read_source(self.shared, &source, 0..length).await?;
        let began = self.shared.horizons.start_stamp(self.datasource);
        let instance = self.shared.ids.draw(self.shared.ids.registered().await?);
        let writing = InstanceHeader {
            datasource: self.datasource,
            chunk: self.chunk,
            instance,
            code,
            began,
            pg: self.pg,
        };
        let encoded = Encoded::new(writing, plaintext).await;
        let mut owner = OwnedInstances::new(self.shared);
        let puts = (0..code.total()).zip(&devices).filter_map(|(index, device)| {
            let record = encoded.record(index, self.epoch)?;
            owner.note_sent(record.header.key(), *device);
            Some(async move { (*device, self.shared.transport.put(*device, record).await) })
        });
        let puts: Vec<_> = puts.collect();
        for (device, arrival) in join_all(puts).await {
            if let Err(error) = arrival {
                self.shared.health.note(device, &error);
                return Err(error.into());
            }
        }
        let (devices, epoch) = self.recorded(&devices);
        let new = meta::StoredChunk {
            chunk: Some(instance_record(self.chunk.0)),
            length: self.record.length,
            instance: Some(instance_record(instance)),
            begun: began.0,
            code: Some(code_record(code)),
            pool: self.pg.pool.0,
            epoch,
            devices,
            blake3: self.record.blake3.clone(),
            ..meta::StoredChunk::default()
        };
        self.replace_by(owner, new).await?;
        Ok(Repaired::Done)
    }

    /// Switches the record from the instance that was read to `new`, whose shards must all be
    /// durable.
    pub(super) async fn replace_by(
        &self,
        owner: OwnedInstances,
        new: meta::StoredChunk,
    ) -> Result<(), ProposeError> {
        let chunk = Some(instance_record(self.chunk.0));
        let reencoded =
            meta::Reencoded { chunk, replaces: self.record.instance, instance: Some(new) };
        self.propose(owner, meta::content_command::What::Reencoded(reencoded)).await
    }

    async fn propose(
        &self,
        owner: OwnedInstances,
        what: meta::content_command::What,
    ) -> Result<(), ProposeError> {
        // The shards are stored, but no record references their new locations yet.
        fail::fail_point!("repair-before-commit");
        let group = GroupId::from(self.datasource);
        owner
            .propose(group, content_command(what), Instant::now() + BACKGROUND_DEADLINE)
            .await
            .map(|_proposed| ())
    }
}
