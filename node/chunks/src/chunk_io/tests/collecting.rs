//! Tests the workers that delete shards, against the real state machine.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_placement::ids::{BootNumber, ChunkId, DatasourceId, NodeId};
use skep_ports::{ChunkIo, ReadRequest};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::local_group::{LocalGroup, put};
use super::rig::{DATASOURCE, DeviceFault, Rig, Settings, chunk_of, large, map, read_to_end};
use crate::chunk_io::{Chunks, ChunksOptions, Repaired, Times};
use crate::workers::collect::CollectWorker;
use crate::workers::sweep::SweepWorker;

/// Returns a second gateway, which uses the real state machine.
pub(super) fn gateway(rig: &Rig, group: &Arc<LocalGroup>) -> Chunks {
    Chunks::new(ChunksOptions {
        node: NodeId(2),
        boot: watch::channel(Some(BootNumber(1))).1,
        counter_start: 0,
        maps: rig.maps.clone(),
        health: rig.health.clone(),
        transport: rig.devices.clone(),
        metadata: group.clone(),
        budget_bytes: 64 << 20,
        damages: mpsc::channel(1).0,
        times: Times { grace: Duration::from_secs(2), ..Times::default() },
        is_encrypted: false,
    })
}

pub(super) async fn sweep(rig: &Rig, group: &Arc<LocalGroup>, datasource: DatasourceId) -> u64 {
    let mut worker =
        SweepWorker::new(group.clone(), rig.maps.clone(), rig.devices.clone(), Duration::ZERO);
    let map = rig.maps.current();
    let present = map.view.devices().filter(|device| !device.state.is_gone());
    let devices = present.map(|device| (device.id, Arc::default())).collect();
    worker.sweep(&devices, &[datasource]).await
}

pub(super) async fn collect(rig: &Rig, group: &Arc<LocalGroup>, replicated: u64) -> usize {
    collector(rig, group, gateway(rig, group)).process(DATASOURCE.into(), replicated).await.unwrap()
}

fn collector(rig: &Rig, group: &Arc<LocalGroup>, chunks: Chunks) -> CollectWorker {
    CollectWorker::new(group.clone(), rig.maps.clone(), rig.devices.clone(), chunks)
}

#[tokio::test]
async fn a_reencoding_that_the_lost_majority_has_swept_costs_no_chunk() {
    let rig = Rig::new(&Settings { profile: "1+1", ..Settings::default() });
    let (lost, recovered) = (Arc::new(LocalGroup::default()), Arc::new(LocalGroup::default()));
    let stored = rig.store(&large()).await;
    lost.apply(put("f", &stored)).unwrap();
    recovered.apply(put("f", &stored)).unwrap();
    rig.maps.publish(map(&Settings::default(), 2, 1, None));
    let chunks = gateway(&rig, &recovered);
    assert_eq!(chunks.repair(DATASOURCE, chunk_of(&stored[0])).await.unwrap(), Repaired::Done);
    assert_eq!(sweep(&rig, &lost, DATASOURCE).await, 3, "the new instance is gone");
    let (collector, replicated) =
        (collector(&rig, &recovered, chunks.clone()), LOST_ENTRIES_MAX + 2);
    let (group, holders) = (DATASOURCE.into(), &rig.set[..2]);
    holders.iter().for_each(|device| rig.devices.set(*device, DeviceFault::Corrupt));
    assert_eq!(collector.process(group, replicated).await, Ok(0), "no successor was written");
    holders.iter().for_each(|device| rig.devices.heal(*device));
    assert_eq!(collector.process(group, replicated).await, Ok(1));
    let (first, length) = (recovered.file("f"), stored[0].length.into());
    let request = ReadRequest {
        datasource: DATASOURCE,
        reader: Bytes::new(),
        connection: None,
        first,
        offset: 0,
        length,
    };
    assert!(read_to_end(chunks.read(request)).await == Ok(large()), "the file is lost");
}

#[tokio::test]
async fn the_sweep_commits_its_horizon_before_it_reads_records() {
    let (rig, group) = (Rig::new(&Settings::default()), Arc::new(LocalGroup::default()));
    let (early, late) = (rig.store(&large()).await, rig.store(&large()).await);
    group.race(put("early", &early));
    assert_eq!(sweep(&rig, &group, DATASOURCE).await, 3, "only one instance is an orphan");
    assert_eq!(rig.read_file(&early).await, Ok(large()));
    assert!(group.apply(put("late", &late)).is_err(), "a swept instance cannot be committed");
}

#[tokio::test]
async fn the_sweep_keeps_an_unrecorded_instance_if_no_other_is_left() {
    for (replicated, swept) in [(0, 3), (u64::MAX, 0)] {
        let rig = Rig::new(&Settings { profile: "1+1", ..Settings::default() });
        let (lost, recovered) = (Arc::new(LocalGroup::default()), Arc::new(LocalGroup::default()));
        let stored = rig.store(&large()).await;
        lost.apply(put("f", &stored)).unwrap();
        recovered.apply(put("f", &stored)).unwrap();
        rig.maps.publish(map(&Settings::default(), 2, 1, None));
        let repaired = gateway(&rig, &lost).repair(DATASOURCE, chunk_of(&stored[0])).await;
        assert_eq!(repaired.unwrap(), Repaired::Done);
        collect(&rig, &lost, replicated).await;
        assert_eq!(sweep(&rig, &recovered, DATASOURCE).await, swept);
    }
}

#[tokio::test]
async fn the_sweep_spares_other_datasources_in_its_pool() {
    let (rig, group) = (Rig::new(&Settings::default()), Arc::new(LocalGroup::default()));
    rig.store(&large()).await;
    let (other, mut both) = (DatasourceId(2), map(&Settings::default(), 2, 1, None));
    both.datasources.insert(other, both.datasources[&DATASOURCE].clone());
    rig.maps.publish(both);
    assert_eq!(sweep(&rig, &group, other).await, 0);
    assert_eq!(sweep(&rig, &group, DATASOURCE).await, 3, "the shards were old enough");
}

#[tokio::test]
async fn a_listed_instance_is_deleted_only_when_all_voters_have_its_entry() {
    let (rig, group) = (Rig::new(&Settings::default()), Arc::new(LocalGroup::default()));
    group.apply(put("f", &rig.store(&large()).await)).unwrap();
    let listed = group.delete_and_collect("f");
    assert_eq!(collect(&rig, &group, listed - 1).await, 0);
    assert_eq!(sweep(&rig, &group, DATASOURCE).await, 0, "the sweep spares the delete list");
    assert_eq!(rig.devices.stored().len(), 3);
    assert_eq!(collect(&rig, &group, listed).await, 1);
    assert!(rig.devices.stored().is_empty());
}

#[tokio::test]
async fn a_reader_finishes_although_its_file_is_reencoded_and_deleted() {
    let rig = Rig::new(&Settings { profile: "1+1", ..Settings::default() });
    let group = Arc::new(LocalGroup::default());
    // The file has more chunks than the reader fetches ahead.
    let bytes = Bytes::from(large().repeat(60));
    group.apply(put("f", &rig.store(&bytes).await)).unwrap();
    let old_shards = rig.devices.stored();
    let gateway = gateway(&rig, &group);
    let file = group.file("f");
    let mut reading = gateway.read(ReadRequest {
        datasource: DATASOURCE,
        reader: Bytes::new(),
        connection: None,
        first: file.clone(),
        offset: 0,
        length: u64::try_from(bytes.len()).unwrap(),
    });
    let received = reading.next().await.unwrap().unwrap().len();
    timeout(Duration::from_secs(20), group.proposed.notified()).await.expect("the reader pins");

    rig.maps.publish(map(&Settings::default(), 2, 1, None));
    for chunk in &file.chunks {
        let chunk = ChunkId(chunk.chunk.unwrap().into());
        assert_eq!(gateway.repair(DATASOURCE, chunk).await.unwrap(), Repaired::Done);
    }
    assert!(rig.devices.deleted().is_empty(), "only the delete list removes a replaced instance");
    let mut new_shards = rig.devices.stored();
    new_shards.retain(|shard| !old_shards.contains(shard));
    let listed = group.delete_and_collect("f");
    assert_eq!(collect(&rig, &group, listed).await, file.chunks.len());
    assert_eq!(rig.devices.stored(), new_shards, "the pin keeps exactly the new instances");
    assert!(read_to_end(reading).await == Ok(bytes.slice(received..)), "the rest differs");
}
