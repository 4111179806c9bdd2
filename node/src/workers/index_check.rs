//! Compares the indexes of this node's devices with the chunk records, and queues repairs for the
//! shards that they lack. It reads no shard.
//!
//! A device cannot tell what it has lost: a damaged or shortened tail looks like a torn write, and
//! a disk that was put back looks complete. So every opening of a device is followed by a check,
//! and a crash during the check needs no stored state.
//!
//! Invariant: a record is read before the index is asked, and the report names that record's
//! revision. A shard that has just moved or been deleted is therefore never reported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId};
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep, timeout};

use super::calls::{GroupCallError, GroupCalls, end_of};
use super::scan::{PAGE, PAUSE};
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_rpc::server::LocalDevices;
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::ClusterMaps;
use crate::device_store::ShardKey;

/// The interval at which the worker looks for devices to check, and retries a group.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a check is repeated once. The uploads and repairs that were under way at
/// the first one have recorded their shards or timed out by then.
const REPEAT_AFTER: Duration = Duration::from_secs(5 * 60);
/// The number of chunks that are checked and reported concurrently.
const CHUNKS_AT_ONCE: usize = 32;

/// Checks devices until the future is dropped.
pub(crate) async fn run(
    metadata: Metadata,
    maps: ClusterMaps,
    local: LocalDevices,
    transport: Arc<dyn ShardTransport>,
) {
    let worker = metadata.worker(WorkerName::Damage);
    let mut repeats = Repeats::default();
    let mut walks: BTreeMap<DatasourceId, RecordWalk> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        let requested = local.iter().filter(|(_, store)| store.take_check_request());
        let due = repeats.due(requested.map(|(device, _)| device).collect(), Instant::now());
        // A datasource that this node does not know yet is left to the repetition.
        let map = maps.current();
        for datasource in map.datasources.keys() {
            let walk = walks.entry(*datasource).or_default();
            walk.request(&due);
            while !walk.is_finished() && !worker.is_paused() {
                let _busy = worker.busy();
                if let Err(error) =
                    walk.step(GroupCalls::new(&metadata, *datasource), &*transport).await
                {
                    tracing::debug!(%datasource, %error, "the index check will repeat a page");
                    break;
                }
                sleep(PAUSE).await;
            }
        }
    }
}

/// The times at which devices are checked for the second time.
#[derive(Debug, Default)]
struct Repeats(BTreeMap<DeviceId, Instant>);

impl Repeats {
    /// Schedules the repetition of the requested checks, and returns all devices that are due.
    fn due(&mut self, mut requested: BTreeSet<DeviceId>, now: Instant) -> BTreeSet<DeviceId> {
        self.0.extend(requested.iter().map(|device| (*device, now + REPEAT_AFTER)));
        requested.extend(self.0.iter().filter(|(_, at)| **at <= now).map(|(device, _)| *device));
        self.0.retain(|_, at| *at > now);
        requested
    }
}

/// A walk over the chunk records of one datasource.
#[derive(Debug, Default)]
pub(crate) struct RecordWalk {
    devices: BTreeSet<DeviceId>,
    after: Option<meta::InstanceId>,
    /// The devices that wait for the next walk, because this one has passed some of their records.
    waiting: BTreeSet<DeviceId>,
}

impl RecordWalk {
    pub(crate) fn request(&mut self, devices: &BTreeSet<DeviceId>) {
        self.waiting.extend(devices);
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.devices.is_empty() && self.waiting.is_empty()
    }

    /// Checks the next page. After an error, such as a changed record, that page is still the next.
    pub(crate) async fn step(
        &mut self,
        group: GroupCalls<'_>,
        transport: &dyn ShardTransport,
    ) -> Result<(), GroupCallError> {
        if self.after.is_none() {
            self.devices.append(&mut self.waiting);
        }
        let query = meta::PlacedQuery { after: self.after, limit: PAGE };
        let page = group.chunks(meta::query::What::Placed(query)).await?;
        for some in page.chunks.chunks(CHUNKS_AT_ONCE) {
            let checks = some.iter().map(|placed| self.check(placed, group, transport));
            let checked = join_all(checks).await;
            for failed in checked {
                // Such a device is checked again when it is reopened, and must not stall others.
                self.devices = &self.devices - &failed?;
            }
        }
        self.after = end_of(&page).filter(|_| !self.devices.is_empty());
        if self.after.is_none() {
            self.devices.clear();
        }
        Ok(())
    }

    /// Reports the absent shards of a chunk. Returns the devices that could not answer.
    async fn check(
        &self,
        placed: &meta::PlacedChunk,
        group: GroupCalls<'_>,
        transport: &dyn ShardTransport,
    ) -> Result<BTreeSet<DeviceId>, GroupCallError> {
        let mut failed = BTreeSet::new();
        let Some(record) = &placed.record else { return Ok(failed) };
        let instance = record.instance.unwrap_or_default().into();
        let mut absent = 0_u32;
        for (shard, device) in (0_u8..).zip(record.device_ids()) {
            if !self.devices.contains(&device) || record.missing & (1 << shard) != 0 {
                continue;
            }
            let stat = transport.stat(device, ShardKey { instance, shard });
            match timeout(BACKGROUND_DEADLINE, stat).await {
                Ok(Ok(_header)) => {}
                Ok(Err(TransportError::NotFound(_))) => absent |= 1 << shard,
                Ok(Err(_)) | Err(_) => {
                    failed.insert(device);
                }
            }
        }
        if absent != 0 {
            let report = meta::ReportDamage {
                chunk: placed.chunk,
                instance: record.instance,
                missing: absent,
                revision: Some(record.revision),
            };
            group.propose(meta::content_command::What::ReportDamage(report)).await?;
            tracing::info!(%instance, absent, "a device lacks a shard, which is queued for repair");
        }
        Ok(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_is_repeated_once() {
        let device = BTreeSet::from([DeviceId(1)]);
        let start = Instant::now();
        let mut repeats = Repeats::default();
        assert_eq!(repeats.due(device.clone(), start), device);
        assert!(repeats.due(BTreeSet::new(), start + INTERVAL).is_empty());
        assert_eq!(repeats.due(BTreeSet::new(), start + REPEAT_AFTER), device);
        assert!(repeats.due(BTreeSet::new(), start + 3 * REPEAT_AFTER).is_empty());
    }
}
