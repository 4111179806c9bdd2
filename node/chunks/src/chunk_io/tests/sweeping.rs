//! Tests which shards the orphan sweep looks at.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use skep_devices::device_store::{ShardHeader, ShardKey, ShardRecord, SweepCandidates};
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{ChunkId, DatasourceId, InstanceId, Stamp};

use super::collecting::collect;
use super::local_group::{LocalGroup, put};
use super::rig::{DATASOURCE, Rig, Settings, instance_of, large, map};
use crate::chunk_rpc::ShardTransport;
use crate::workers::sweep::unknown::DatasourceIds;
use crate::workers::sweep::{SweepWorker, SweptDevices};

const HOUR: Duration = Duration::from_secs(3_600);
const HOUR_MICROS: u64 = 3_600_000_000;

/// A device with one shard of the file `f`, after its first full pass.
struct SweptRig {
    rig: Rig,
    group: Arc<LocalGroup>,
    worker: SweepWorker,
    candidates: Arc<SweepCandidates>,
    header: ShardHeader,
}

impl SweptRig {
    async fn new() -> Self {
        let rig = Rig::new(&Settings::default());
        let group = Arc::new(LocalGroup::default());
        // The collector does not wait for the devices of what was listed so long ago.
        group.clock_behind_micros.store(HOUR_MICROS / 2, Ordering::Relaxed);
        let mut stored = rig.store(&large()).await;
        stored[0].begun -= 2 * HOUR_MICROS;
        group.apply(put("f", &stored)).unwrap();
        let key = ShardKey { instance: instance_of(&stored[0]), shard: 0 };
        let mut header = rig.devices.stat(rig.set[0], key).await.unwrap();
        header.began = Stamp(stored[0].begun);
        let worker = SweepWorker::new(group.clone(), rig.maps.clone(), rig.devices.clone(), HOUR);
        let mut swept = Self { rig, group, worker, candidates: Arc::default(), header };
        swept.write(header).await;
        assert_eq!(swept.sweep().await, 0, "the shard is recorded");
        assert_eq!(swept.asked().len(), 1, "the shard is old");
        swept
    }

    fn orphan(&self, counter: u64) -> ShardHeader {
        let instance = InstanceId { counter, ..self.header.instance };
        ShardHeader { instance, chunk: ChunkId(instance), ..self.header }
    }

    async fn write(&self, header: ShardHeader) {
        let record = ShardRecord { header, checksums: Vec::new(), payload: Bytes::new() };
        self.rig.devices.put(self.rig.set[0], record).await.unwrap();
        self.candidates.add(header.instance);
    }

    async fn sweep(&mut self) -> u64 {
        self.group.asked.lock().unwrap().clear();
        let devices = SweptDevices::from([(self.rig.set[0], self.candidates.clone())]);
        self.worker.sweep(&devices, &[DATASOURCE]).await
    }

    /// Returns the counters of the instances that the last sweep asked about.
    fn asked(&self) -> Vec<u64> {
        let counter = |found: &meta::FoundInstance| found.instance.unwrap().counter;
        self.group.asked.lock().unwrap().iter().map(counter).collect()
    }
}

#[tokio::test]
async fn a_sweep_asks_only_about_the_blocks_that_were_written() {
    let mut swept = SweptRig::new().await;
    swept.sweep().await;
    assert!(swept.asked().is_empty());
    let written = [1_024, 2_047, 9_216, u64::MAX];
    for counter in 2_048..4_000 {
        swept.write(swept.orphan(counter)).await;
    }
    swept.candidates.take();
    for counter in written {
        swept.write(swept.orphan(counter)).await;
    }
    assert_eq!(swept.sweep().await, 4);
    assert_eq!(swept.asked(), written);
    assert!(swept.candidates.take().is_empty());
}

#[tokio::test]
async fn a_shard_stays_a_candidate_until_it_is_recorded_or_deleted() {
    let mut swept = SweptRig::new().await;
    swept.write(swept.orphan(2_000)).await;
    swept.group.fails_once.store(true, Ordering::Relaxed);
    assert_eq!(swept.sweep().await, 0);
    assert_eq!(swept.sweep().await, 1, "the failed query is repeated");

    swept.write(ShardHeader { shard: 1, ..swept.header }).await;
    let listed = swept.group.delete_and_collect("f");
    assert_eq!(swept.sweep().await, 0);
    collect(&swept.rig, &swept.group, listed).await;
    assert_eq!(swept.sweep().await, 1, "the delete list did not name this copy");

    swept.write(ShardHeader { began: Stamp(u64::MAX), ..swept.orphan(3_000) }).await;
    assert_eq!(swept.sweep().await, 0);
    assert_eq!(swept.candidates.take().len(), 1, "it is above the horizon");
}

#[tokio::test]
async fn an_abandoned_deletion_starts_a_full_pass() {
    let mut swept = SweptRig::new().await;
    let listed = swept.group.delete_and_collect("f");
    let mut silent = map(&Settings::default(), 2, 1, None);
    let out = |device: &Device| Device { state: DeviceState::Out, ..device.clone() };
    let devices: Vec<_> = silent.view.devices().map(out).collect();
    silent.view = ClusterView::new(devices);
    swept.rig.maps.publish(silent);
    assert_eq!(collect(&swept.rig, &swept.group, listed).await, 1);
    assert_eq!(swept.sweep().await, 1);
}

#[tokio::test]
async fn unknown_shards_are_counted_and_freed_only_on_request() {
    let mut swept = SweptRig::new().await;
    // The datasources are: silent, lost, lost after the request, and newer than this node's view.
    let owners = [500, 600, 1_500, 2_000];
    for id in owners {
        swept.write(ShardHeader { datasource: DatasourceId(id), ..swept.orphan(id) }).await;
    }
    let length = u64::from(swept.header.payload_length);
    for (freed_below, deleted, left) in [(0, 0, 2), (0, 0, 2), (1_000, 1, 1)] {
        swept.worker.ids =
            DatasourceIds { known: [DATASOURCE.0, 500].into(), next: 2_000, freed_below };
        assert_eq!(swept.sweep().await, deleted);
        assert_eq!(swept.candidates.unknown_bytes(), left * length);
    }
    for id in owners {
        let found = swept.rig.devices.stat(swept.rig.set[0], swept.orphan(id).key()).await;
        assert_eq!(found.is_ok(), id != 600, "{id}");
    }
}

#[tokio::test]
async fn a_recovery_starts_a_full_pass() {
    let mut swept = SweptRig::new().await;
    *swept.group.index.lock().unwrap() = LOST_ENTRIES_MAX;
    for asked in [1, 0] {
        swept.sweep().await;
        assert_eq!(swept.asked().len(), asked);
    }
}

#[tokio::test]
async fn a_full_pass_begins_at_its_cursor_and_outlasts_a_failed_query() {
    let mut swept = SweptRig::new().await;
    for counter in 2_000..3_200 {
        swept.write(swept.orphan(counter)).await;
    }
    let folder = tempfile::tempdir().unwrap();
    let reopened = || Arc::new(SweepCandidates::with_cursor_in(folder.path()));
    reopened().store_cursor(swept.orphan(2_100).instance).await;
    swept.candidates = reopened();
    swept.group.fails_once.store(true, Ordering::Relaxed);
    assert_eq!(swept.sweep().await, 201, "all but the first page, and the cursor's shard");
    assert_eq!(swept.asked()[0], 2_100);
    assert_eq!(swept.sweep().await, 999);
    swept.candidates = reopened();
    swept.sweep().await;
    assert_eq!(reopened().cursor().await, Some(swept.header.instance));
}
