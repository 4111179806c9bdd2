//! One sweep of one device: lists shards, asks their groups, and deletes the orphans.
//!
//! Invariant: a listed shard stays a candidate unless it was deleted, or its record names this
//! device. A failed query therefore only postpones the shards that it was about.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use skep_devices::device_store::{ShardHeader, ShardKey, SweepCandidates};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, InstanceId, Stamp};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout};

use super::{DEADLINE, SweepWorker};
use crate::chunk_io::instance_record;
use crate::chunk_rpc::TransportError;
use crate::workers::calls::GroupCalls;
use crate::workers::surplus::release_stray;

/// The number of shards listed per request.
const PAGE: u32 = 1_000;
/// The pause between pages, which leaves the device and the groups time for requests.
const PAGE_PAUSE: Duration = Duration::from_millis(50);
/// The number of shards that are gathered before their groups are asked.
const GATHERED_MAX: usize = 16_000;
/// The pages that a group may fail in a row. Its other shards then wait for the next sweep.
const FAILURES_MAX: u32 = 3;
/// The time limit for one page, so that a hung disk does not end the sweeps of the others.
const PAGE_TIME_MAX: Duration = Duration::from_secs(5 * 60);

pub(super) struct DeviceSweep<'a> {
    sweep: &'a SweepWorker,
    device: DeviceId,
    candidates: &'a SweepCandidates,
    /// The committed horizon of each datasource that is being swept.
    horizons: &'a BTreeMap<DatasourceId, Stamp>,
    failures: BTreeMap<DatasourceId, u32>,
    is_full_pass: bool,
    deleted: u64,
    /// The size of the unknown shards. They stay candidates, so each sweep sees them all.
    unknown_bytes: u64,
}

#[derive(Debug, thiserror::Error)]
enum SweepError {
    #[error(transparent)]
    Device(#[from] TransportError),
    #[error("a page took too long")]
    Late(#[from] Elapsed),
    #[error("{0}")]
    Group(String),
}

impl<'a> DeviceSweep<'a> {
    pub(super) fn new(
        sweep: &'a SweepWorker,
        device: DeviceId,
        candidates: &'a SweepCandidates,
        horizons: &'a BTreeMap<DatasourceId, Stamp>,
    ) -> Self {
        let is_full_pass = candidates.needs_full_pass(super::FULL_PASS_PERIOD);
        let failures = BTreeMap::new();
        Self {
            sweep,
            device,
            candidates,
            horizons,
            failures,
            is_full_pass,
            deleted: 0,
            unknown_bytes: 0,
        }
    }

    /// Returns the number of shards that were deleted.
    pub(super) async fn run(mut self) -> u64 {
        let blocks = self.candidates.take();
        let swept =
            if self.is_full_pass { self.walk_all().await } else { self.walk(&blocks).await };
        if let Err(error) = swept {
            tracing::debug!(device = %self.device, %error, "a device was not swept");
            self.candidates.request_full_pass();
        } else {
            self.candidates.set_unknown_bytes(self.unknown_bytes);
        }
        self.deleted
    }

    async fn walk_all(&mut self) -> Result<(), SweepError> {
        let cursor = timeout(PAGE_TIME_MAX, self.candidates.cursor()).await?;
        let highest = InstanceId::from([u8::MAX; InstanceId::LENGTH_BYTES]);
        self.walk(&[cursor.unwrap_or_default()..=highest]).await?;
        if let Some(cursor) = cursor {
            self.walk(&[InstanceId::default()..=cursor]).await?;
        }
        self.candidates.finish_full_pass();
        Ok(())
    }

    /// Sweeps the shards in ascending ranges of ids. One page of the listing may span many ranges.
    async fn walk(&mut self, mut ranges: &[RangeInclusive<InstanceId>]) -> Result<(), SweepError> {
        let mut after: Option<ShardKey> = None;
        let mut gathered = Vec::new();
        while let Some(next) = ranges.first() {
            after = after.max(Some(key_before(*next.start())));
            let listing = self.sweep.transport.list(self.device, after, PAGE);
            let page = timeout(PAGE_TIME_MAX, listing).await??;
            after = page.last().map(ShardHeader::key);
            for shard in &page {
                ranges = &ranges[ranges.partition_point(|range| *range.end() < shard.instance)..];
                if ranges.first().is_some_and(|range| range.contains(&shard.instance)) {
                    gathered.push(*shard);
                }
            }
            if page.len() < PAGE as usize {
                break;
            }
            if gathered.len() >= GATHERED_MAX {
                self.sweep_shards(&std::mem::take(&mut gathered)).await?;
            }
            sleep(PAGE_PAUSE).await;
        }
        self.sweep_shards(&gathered).await
    }

    /// Sorts the old shards by the datasource in their headers, and asks its group.
    async fn sweep_shards(&mut self, shards: &[ShardHeader]) -> Result<(), SweepError> {
        let mut old = BTreeMap::<DatasourceId, Vec<ShardHeader>>::new();
        for shard in shards {
            let owner = shard.datasource;
            if self.horizons.get(&owner).is_some_and(|horizon| shard.began < *horizon) {
                old.entry(owner).or_default().push(*shard);
            } else if self.sweep.ids.is_given_up(owner) {
                self.delete_unknown(shard).await?;
            } else {
                if self.sweep.ids.is_lost(owner) {
                    self.unknown_bytes += u64::from(shard.payload_length);
                }
                self.candidates.add(shard.instance);
            }
        }
        for (datasource, own) in old {
            for page in own.chunks(PAGE as usize) {
                let settled = self.sweep_page(datasource, page).await?;
                let open = (0_u32..).zip(page).filter(|(place, _)| !settled.contains(place));
                open.for_each(|(_, shard)| self.candidates.add(shard.instance));
            }
        }
        if self.is_full_pass
            && let Some(last) = shards.last()
        {
            timeout(PAGE_TIME_MAX, self.candidates.store_cursor(last.instance)).await?;
        }
        Ok(())
    }

    async fn delete_unknown(&mut self, shard: &ShardHeader) -> Result<(), SweepError> {
        assert!(!self.horizons.contains_key(&shard.datasource), "a lost datasource has answered");
        self.sweep.worker.admit(1).await;
        timeout(PAGE_TIME_MAX, self.sweep.transport.delete(self.device, shard.key())).await??;
        self.sweep.worker.done(1);
        self.deleted += 1;
        Ok(())
    }

    /// Returns the places of the shards that are no candidates any more.
    async fn sweep_page(
        &mut self,
        datasource: DatasourceId,
        page: &[ShardHeader],
    ) -> Result<BTreeSet<u32>, SweepError> {
        if self.failures.get(&datasource) == Some(&FAILURES_MAX) {
            return Ok(BTreeSet::new());
        }
        self.sweep.worker.admit(page.len() as u64).await;
        self.sweep.worker.done(page.len() as u64);
        let settled = timeout(PAGE_TIME_MAX, self.delete_orphans(datasource, page)).await?;
        if let Err(SweepError::Group(error)) = &settled {
            self.sweep.report(datasource, error);
            *self.failures.entry(datasource).or_default() += 1;
            return Ok(BTreeSet::new());
        }
        self.failures.remove(&datasource);
        settled
    }

    /// Returns the places of the shards that were deleted, or are recorded on this device.
    async fn delete_orphans(
        &mut self,
        datasource: DatasourceId,
        old: &[ShardHeader],
    ) -> Result<BTreeSet<u32>, SweepError> {
        let Self { sweep, device, .. } = *self;
        let answer = self.orphans(datasource.into(), old).await;
        let meta::OrphansAnswer { places, strays, recorded } = answer.map_err(SweepError::Group)?;
        let at = |place: u32| old.get(usize::try_from(place).ok()?);
        for stray in strays {
            let Some(shard) = at(stray.place) else { continue };
            let calls = GroupCalls::new(&*sweep.metadata, datasource);
            let released = release_stray(calls, &*sweep.transport, device, shard, stray).await;
            released.map_err(|error| SweepError::Group(error.to_string()))?;
        }
        let mut settled = BTreeSet::from_iter(recorded);
        for place in places {
            let Some(shard) = at(place) else { continue };
            if self.may_be_last_instance(shard).await.map_err(SweepError::Group)? {
                tracing::warn!(
                    chunk = %shard.chunk,
                    %device,
                    "an orphan is kept, because its chunk's recorded shards were not found"
                );
                continue;
            }
            sweep.transport.delete(device, shard.key()).await?;
            settled.insert(place);
            self.deleted += 1;
        }
        Ok(settled)
    }

    /// Returns true if an orphan's chunk is in use, but too few of the shards in the chunk's record
    /// can be found. The orphan may then be the only readable instance of the chunk. This happens
    /// if the group was recovered from an old replica, whose record predates a re-encoding.
    async fn may_be_last_instance(&self, orphan: &ShardHeader) -> Result<bool, String> {
        let query = meta::ChunkQuery { chunk: Some(instance_record(orphan.chunk.0)) };
        let calls = GroupCalls::new(&*self.sweep.metadata, orphan.datasource);
        let answer = calls.ask(meta::query::What::Chunk(query)).await;
        let meta::answer::What::Chunk(record) = answer.map_err(|error| error.to_string())? else {
            return Ok(false);
        };
        let mut found = 0_u32;
        for (shard, device) in (0_u8..).zip(record.device_ids()) {
            let key = ShardKey { instance: record.instance.unwrap_or_default().into(), shard };
            found += u32::from(self.sweep.transport.stat(device, key).await.is_ok());
        }
        Ok(found < record.code.unwrap_or_default().data)
    }

    /// Asks which of a device's shards no record references.
    async fn orphans(
        &self,
        group: GroupId,
        shards: &[ShardHeader],
    ) -> Result<meta::OrphansAnswer, String> {
        let found = |shard: &ShardHeader| meta::FoundInstance {
            chunk: Some(instance_record(shard.chunk.0)),
            instance: Some(instance_record(shard.instance)),
            begun: shard.began.0,
            shard: u32::from(shard.shard),
            device: self.device.0,
        };
        let query = meta::OrphansQuery { instances: shards.iter().map(found).collect() };
        let query = meta::Query { what: Some(meta::query::What::Orphans(query)), reach: None };
        let answer = self.sweep.metadata.query(group, query, Instant::now() + DEADLINE).await;
        match answer.map_err(|error| error.to_string())?.what {
            Some(meta::answer::What::Orphans(orphans)) => Ok(orphans),
            _other => Err("the group returned an unexpected reply type".into()),
        }
    }
}

/// Returns the key after which the shards of an instance begin. No instance has the counter 0.
fn key_before(id: InstanceId) -> ShardKey {
    ShardKey {
        instance: InstanceId { counter: id.counter.saturating_sub(1), ..id },
        shard: u8::MAX,
    }
}
