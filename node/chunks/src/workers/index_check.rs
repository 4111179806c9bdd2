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
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, InstanceId};
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep, timeout};

use super::calls::{GroupCallError, GroupCalls};
use super::scan::{PAGE, PAUSE};
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_rpc::server::LocalDevices;
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::ClusterMaps;

/// The interval at which the worker looks for devices to check, and retries a group.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a check repeats the part that it has walked. The uploads and repairs that
/// were under way at its start have recorded their shards or timed out by then.
const REPEAT_AFTER: Duration = Duration::from_secs(5 * 60);
/// The number of chunks that are checked and reported concurrently.
const CHUNKS_AT_ONCE: usize = 32;

/// Checks devices until the future is dropped.
pub async fn run(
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
        let requested = requested.map(|(device, _)| device).collect();
        let repeated = repeats.due(&requested, Instant::now());
        // A datasource that this node does not know yet is left to the repetition.
        let map = maps.current();
        for datasource in map.datasources.keys() {
            let walk = walks.entry(*datasource).or_default();
            walk.request(&requested);
            walk.repeat(&repeated);
            while !walk.is_finished() && !worker.is_paused() && !repeats.is_due() {
                worker.admit(1).await;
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
    /// Schedules the repetition of the requested checks, and returns the repetitions that are due.
    fn due(&mut self, requested: &BTreeSet<DeviceId>, now: Instant) -> BTreeSet<DeviceId> {
        self.0.extend(requested.iter().map(|device| (*device, now + REPEAT_AFTER)));
        let due = self.0.iter().filter(|(_, at)| **at <= now).map(|(device, _)| *device).collect();
        self.0.retain(|_, at| *at > now);
        due
    }

    fn is_due(&self) -> bool {
        self.0.values().any(|at| *at <= Instant::now())
    }
}

/// The last chunk that each device is checked for, or `None` for all chunks.
type CheckedDevices = BTreeMap<DeviceId, Option<InstanceId>>;

/// A walk over the chunk records of one datasource.
#[derive(Debug, Default)]
pub(crate) struct RecordWalk {
    devices: CheckedDevices,
    after: Option<meta::InstanceId>,
    /// The devices that wait for the next walk, because this one has passed some of their records.
    waiting: CheckedDevices,
}

impl RecordWalk {
    pub(crate) fn request(&mut self, devices: &BTreeSet<DeviceId>) {
        self.waiting.extend(devices.iter().map(|device| (*device, None)));
    }

    /// Checks devices again for the records that their last requested walk has already passed.
    pub(crate) fn repeat(&mut self, devices: &BTreeSet<DeviceId>) {
        for device in devices {
            let passed = self.after.filter(|_| self.devices.contains_key(device));
            self.waiting.entry(*device).or_insert_with(|| passed.map(InstanceId::from));
        }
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
        let page = self.next_page(group).await?;
        for some in page.chunks.chunks(CHUNKS_AT_ONCE) {
            let checks = some.iter().map(|placed| self.check(placed, group, transport));
            let checked = join_all(checks).await;
            for failed in checked {
                // Such a device is checked again when it is reopened, and must not stall others.
                let failed = failed?;
                self.devices.retain(|device, _| !failed.contains(device));
            }
        }
        let last = page.last.map(InstanceId::from);
        self.devices.retain(|_, end| last.is_some_and(|last| end.is_none_or(|end| last < end)));
        self.after = page.last.filter(|_| !self.devices.is_empty());
        Ok(())
    }

    async fn next_page(
        &self,
        group: GroupCalls<'_>,
    ) -> Result<meta::OnDevicesPage, GroupCallError> {
        let devices = self.devices.keys().map(|device| device.0).collect();
        let query = meta::OnDevicesQuery { after: self.after, limit: PAGE, devices };
        match group.ask(meta::query::What::OnDevices(query)).await? {
            meta::answer::What::OnDevices(page) => Ok(page),
            _other => Err(GroupCallError::Answer),
        }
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
            if !self.devices.contains_key(&device) || record.missing & (1 << shard) != 0 {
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
        assert!(repeats.due(&device, start).is_empty());
        assert!(repeats.due(&BTreeSet::new(), start + INTERVAL).is_empty());
        assert_eq!(repeats.due(&BTreeSet::new(), start + REPEAT_AFTER), device);
        assert!(repeats.due(&BTreeSet::new(), start + 3 * REPEAT_AFTER).is_empty());
    }
}
