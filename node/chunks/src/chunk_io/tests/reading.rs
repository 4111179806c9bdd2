//! Tests for reads with slow or failed devices and missing or wrong shards.

use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::DeviceId;
use skep_ports::{BodyError, ChunkIo, ReadRequest};
use skep_raft::errors::QueryError;

use super::rig::{DATASOURCE, DeviceFault, Rig, Settings, instance_of, large, read_to_end};
use crate::chunk_io::Times;

/// Returns settings that effectively disable hedging.
pub(super) fn without_hedging() -> Settings {
    Settings {
        times: Times { hedge_after: Duration::from_secs(60), ..Times::default() },
        ..Settings::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn range_read_uses_only_overlapping_data_shards() {
    let rig = Rig::new(&without_hedging());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    assert_eq!(rig.read(&stored, 10..20).await.unwrap(), bytes.slice(10..20));
    assert_eq!(rig.devices.reads(), [(rig.set[0], 0)]);
    assert_eq!(rig.read(&stored, 299_990..300_001).await.unwrap(), bytes.slice(299_990..));
    assert_eq!(rig.devices.reads()[1..], [(rig.set[1], 1)]);
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    assert!(
        !rig.devices.reads().iter().any(|(_, shard)| *shard == 2),
        "parity is not read without need"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_device_is_hedged_by_parity() {
    let mut rig = Rig::new(&Settings {
        times: Times { hedge_after: Duration::from_millis(20), ..Times::default() },
        ..Settings::default()
    });
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    rig.devices.set(rig.set[0], DeviceFault::Silent);
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    assert_eq!(rig.read(&stored, 5..70_000).await.unwrap(), bytes.slice(5..70_000));
    let reads = rig.devices.reads();
    assert!(
        reads.contains(&(rig.set[0], 0)) && reads.contains(&(rig.set[2], 2)),
        "both were asked: {reads:?}"
    );
    assert!(rig.damages.try_recv().is_err(), "a slow device is not reported as damage");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_is_down_is_replaced_at_once_and_asked_last_from_then_on() {
    let mut rig = Rig::new(&without_hedging());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    rig.devices.set(rig.set[1], DeviceFault::Down);
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes, "parity takes its place");
    let before = rig.devices.reads().len();
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    let second = rig.devices.reads().split_off(before);
    assert!(
        !second.iter().any(|(device, _)| *device == rig.set[1]),
        "it is known to be down: {second:?}"
    );
    assert!(rig.damages.try_recv().is_err(), "a down device is not reported as damage");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_succeeds_despite_a_missing_shard_and_reports_it() {
    let mut rig = Rig::new(&without_hedging());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    rig.devices.lose(rig.set[0]);
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    let damage = rig.damage().await;
    assert_eq!((damage.instance, damage.missing), (instance_of(&stored), 0b001));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_fails_with_too_few_shards() {
    let rig = Rig::new(&without_hedging());
    let stored = rig.store(&large()).await.remove(0);
    rig.devices.set(rig.set[0], DeviceFault::Down);
    rig.devices.lose(rig.set[1]);
    let Err(BodyError::Unreadable(why)) = rig.read(&stored, 0..300_001).await else {
        panic!("it was read")
    };
    assert!(why.contains("of the 2 shards needed"), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_is_refetched_if_its_instance_was_replaced() {
    let rig = Rig::new(&without_hedging());
    let bytes = large();
    let old = rig.store(&bytes).await.remove(0);
    for device in rig.set.iter().take(3) {
        rig.devices.lose(*device);
    }
    let new = rig.store(&bytes).await.remove(0);
    assert_ne!(old.instance, new.instance, "another instance of the same bytes");
    rig.groups.record(&old, meta::ChunkRecord::from(&new));
    assert_eq!(rig.read(&old, 0..300_001).await.unwrap(), bytes);
    rig.groups.record(&old, meta::ChunkRecord::from(&old));
    assert!(rig.read(&old, 0..300_001).await.is_err(), "the record still has the lost instance");
}

/// A shard passes its checksums but has the wrong bytes. The read succeeds using parity, and the
/// shard is reported for repair.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_shard_is_detected_deleted_and_reported() {
    for (profile, count) in [("2+1", 1), ("2+2", 2), ("1+1", 1)] {
        let mut rig = Rig::new(&Settings { profile, ..without_hedging() });
        let bytes = large();
        let stored = rig.store(&bytes).await.remove(0);
        rig.read(&stored, 0..300_001).await.unwrap();
        // A read uses one copy of a replicated chunk, or the data shards of an erasure-coded one.
        let wrong: Vec<u8> =
            rig.devices.reads().iter().map(|(_, shard)| *shard).take(count).collect();
        for shard in &wrong {
            rig.devices.spoil(rig.set[usize::from(*shard)], *shard);
        }
        assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes, "{profile}");
        let damage = rig.damage().await;
        let mask = wrong.iter().fold(0, |mask, shard| mask | 1 << shard);
        assert_eq!((damage.instance, damage.missing), (instance_of(&stored), mask), "{profile}");
        let deleted: Vec<_> =
            rig.devices.deleted().into_iter().map(|(device, key)| (device, key.shard)).collect();
        let expected: Vec<_> =
            wrong.iter().map(|shard| (rig.set[usize::from(*shard)], *shard)).collect();
        assert!(
            expected.iter().all(|one| deleted.contains(one)) && deleted.len() == expected.len(),
            "{profile}: {deleted:?}"
        );
        assert_eq!(
            rig.read(&stored, 0..300_001).await.unwrap(),
            bytes,
            "{profile}: it is readable without them"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unrecoverable_chunk_is_neither_returned_nor_deleted() {
    let rig = Rig::new(&without_hedging());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    rig.devices.spoil(rig.set[0], 0);
    rig.devices.spoil(rig.set[2], 2);
    let Err(BodyError::Unreadable(why)) = rig.read(&stored, 0..300_001).await else {
        panic!("it was read")
    };
    assert!(why.contains("the readable shards do not match the chunk's hash"), "{why}");
    assert!(rig.devices.deleted().is_empty(), "the wrong shards cannot be identified");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_whole_chunk_takes_one_remote_call_whichever_shard_is_local() {
    // The gateway has device 1.
    for (local, set) in (0..).zip([[1, 2, 3], [2, 1, 3], [2, 3, 1]]) {
        let mut rig = Rig::new(&without_hedging());
        let set = set.map(DeviceId).to_vec();
        rig.maps.publish(super::rig::map(&without_hedging(), 2, 2, Some(set)));
        let bytes = large();
        let stored = rig.store(&bytes).await.remove(0);
        assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
        let reads = rig.devices.reads();
        assert!(reads.len() == 2 && reads.contains(&(DeviceId(1), local)), "{reads:?}");
        rig.devices.spoil(DeviceId(1), local);
        for _wrong_then_deleted in 0..2 {
            assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
            assert_eq!(rig.damage().await.missing, 1 << local);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_waits_for_the_next_page_of_its_manifest() {
    let (rig, bytes) = (Rig::new(&Settings::default()), large());
    let chunks = vec![rig.groups.placed(&rig.store(&bytes).await[0])];
    let outage = QueryError::Unavailable { why: "no leader".into(), retry_after: Duration::ZERO };
    rig.groups.answer_page(Err(outage));
    rig.groups.answer_page(Ok(meta::ContentAnswer { chunks, ..Default::default() }));
    let reading = rig.chunks.read(ReadRequest {
        datasource: DATASOURCE,
        reader: Default::default(),
        connection: None,
        first: meta::ContentAnswer { more: true, ..Default::default() },
        offset: 0,
        length: 300_001,
    });
    assert_eq!(read_to_end(reading).await.unwrap(), bytes);
}
