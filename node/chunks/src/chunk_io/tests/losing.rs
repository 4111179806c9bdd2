//! Tests that shards which a device has lost are noticed, before and after they are recorded.

use std::collections::BTreeSet;

use futures_util::{FutureExt, StreamExt};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::DeviceId;
use skep_raft::workers::{WorkerHandle, WorkerName};

use super::local_group::{LocalGroup, put};
use super::rig::{DATASOURCE, DeviceFault, Rig, Settings, at_once, large};
use crate::chunk_io::content_command;
use crate::chunk_io::limits::CONFIRM_AFTER;
use crate::workers::calls::GroupCalls;
use crate::workers::index_check::RecordWalk;
use crate::workers::scrub::reads::read_page;

#[tokio::test]
async fn only_a_write_that_has_lost_a_shard_is_refused() {
    let rig = Rig::new(&Settings::default());
    let harmed = rig.write(at_once(&large())).await.unwrap();
    rig.devices.lose(rig.set[0]);
    let whole = rig.write(at_once(&large())).await.unwrap();
    rig.devices.set(rig.set[1], DeviceFault::Down);
    tokio::time::sleep(CONFIRM_AFTER).await;
    rig.commit(harmed).await.unwrap_err();
    assert!(rig.groups.committed().is_empty());
    rig.commit(whole).await.unwrap();
    rig.settle().await;
    assert_eq!(rig.devices.stored().len(), 3, "the refused write leaves no shards");
}

#[tokio::test]
async fn the_index_check_reports_neither_moved_shards_nor_silent_devices() {
    let rig = Rig::new(&Settings::default());
    let group = LocalGroup::default();
    let stored = rig.store(&large()).await;
    group.apply(put("f", &stored)).unwrap();
    let meta::StoredChunk { chunk, instance, mut devices, topology, .. } = stored[0].clone();
    let mut walk = RecordWalk::default();
    walk.request(&devices.iter().copied().map(DeviceId).collect());
    // Shard 0 moves during the check, shard 1 is lost, and the device of shard 2 is closed.
    rig.devices.lose(DeviceId(devices[0]));
    rig.devices.lose(DeviceId(devices[1]));
    rig.devices.set(DeviceId(devices[2]), DeviceFault::Down);
    devices[0] = rig.set[3].0;
    let moved = meta::ShardRepaired { chunk, instance, devices, topology, ..Default::default() };
    group.race(content_command(meta::content_command::What::ShardRepaired(moved)));
    let calls = GroupCalls::new(&group, DATASOURCE);
    walk.step(calls, &*rig.devices).await.unwrap_err();
    assert!(!walk.is_finished());
    walk.step(calls, &*rig.devices).await.unwrap();
    assert!(walk.is_finished());
    assert_eq!(group.file("f").chunks.remove(0).record.unwrap().missing, 0b010);
    assert!(rig.devices.reads().is_empty());
}

#[tokio::test]
async fn the_index_check_repeats_only_the_pages_that_it_has_passed() {
    let rig = Rig::new(&Settings::default());
    let group = LocalGroup::default();
    let stored = rig.store(&large()).await.remove(0);
    let numbered = |counter: u64| {
        let id = Some(meta::InstanceId { counter, ..stored.chunk.unwrap() });
        meta::StoredChunk { chunk: id, instance: id, ..stored.clone() }
    };
    for (number, chunks) in (100..1_200).map(numbered).collect::<Vec<_>>().chunks(16).enumerate() {
        group.apply(put(&number.to_string(), chunks)).unwrap();
    }
    let lost = |name: &str, counter: u64| {
        let mut chunk = numbered(counter);
        chunk.devices[0] = rig.set[3].0;
        group.apply(put(name, &[chunk])).unwrap();
    };
    let devices = BTreeSet::from([rig.set[3]]);
    let calls = GroupCalls::new(&group, DATASOURCE);
    let mut walk = RecordWalk::default();
    walk.request(&devices);
    walk.step(calls, &*rig.devices).await.unwrap();
    lost("behind", 50);
    lost("ahead", 5_000);
    // The part that was passed must still fit into one page.
    group.delete_and_collect("0");
    walk.repeat(&devices);
    for name in ["ahead", "behind"] {
        walk.step(calls, &*rig.devices).await.unwrap();
        assert_eq!(group.file(name).chunks.remove(0).record.unwrap().missing, 1, "{name}");
    }
    assert!(walk.is_finished(), "the second page is read once");
}

#[tokio::test]
async fn the_scrub_keeps_one_read_in_flight_on_each_device() {
    let rig = Rig::new(&Settings { nodes: 6, ..Settings::default() });
    let stored = rig.store(&large()).await.remove(0);
    let on = |devices: &[DeviceId]| {
        let devices = devices.iter().map(|device| device.0).collect();
        let record = meta::ChunkRecord { devices, ..meta::ChunkRecord::from(&stored) };
        meta::PlacedChunk { chunk: stored.chunk, record: Some(record) }
    };
    let page = vec![on(&rig.set[..3]), on(&rig.set[..3]), on(&rig.set[3..])];
    let worker = WorkerHandle::unregistered(WorkerName::Damage);
    let reads = || read_page(rig.chunks.clone(), worker.clone(), DATASOURCE, page.clone());
    rig.set.iter().for_each(|device| rig.devices.set(*device, DeviceFault::Silent));
    assert!(reads().next().now_or_never().is_none());
    let asked: Vec<_> = rig.devices.reads().into_iter().map(|(device, _)| device).collect();
    assert_eq!(asked, rig.set);
    rig.set.iter().for_each(|device| rig.devices.heal(*device));
    let absent: Vec<_> = reads().map(|chunk| chunk.found.unwrap().absent).collect().await;
    assert_eq!(absent, [0, 0, 0b111]);
}
