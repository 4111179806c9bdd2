//! Tests for repairs with missing or wrong shards.

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::NodeId;
use skep_raft::errors::ProposeError;

use super::rig::{DATASOURCE, Rig, Settings, chunk_of, large, map};
use crate::chunk_io::Repaired;
use crate::chunk_rpc::wire::{DeviceCondition, DeviceUsage};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_shard_is_rebuilt() {
    let rig = Rig::new(&Settings::default());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    let was = rig.devices.payload(rig.set[1], 1).unwrap();
    rig.devices.lose(rig.set[1]);
    let record = meta::ChunkRecord { missing: 0b010, ..meta::ChunkRecord::from(&stored) };
    rig.groups.record(&stored, record);
    assert_eq!(rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap(), Repaired::Done);
    assert_eq!(rig.devices.payload(rig.set[1], 1), Some(was), "byte by byte");
    let proposed = rig.groups.proposed();
    let Some(meta::content_command::What::ShardRepaired(repaired)) = proposed.last() else {
        panic!("{proposed:?}")
    };
    assert_eq!(
        (repaired.instance, repaired.missing_was, repaired.missing),
        (stored.instance, 0b010, 0)
    );
}

/// A shard rebuilt from a wrong shard would be wrong too, and would hide the original fault.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repair_does_not_use_a_wrong_shard() {
    let mut rig = Rig::new(&Settings { profile: "2+2", ..Settings::default() });
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    let was = rig.devices.payload(rig.set[1], 1).unwrap();
    rig.devices.lose(rig.set[1]);
    rig.devices.spoil(rig.set[0], 0);
    let record = meta::ChunkRecord { missing: 0b0010, ..meta::ChunkRecord::from(&stored) };
    rig.groups.record(&stored, record);
    assert_eq!(rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap(), Repaired::Done);
    assert_eq!(rig.devices.payload(rig.set[1], 1), Some(was), "it is right");
    assert_eq!(rig.damage().await.missing, 0b0001, "and the wrong one is known");
    assert_eq!(rig.devices.payload(rig.set[0], 0), None, "and gone");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shard_is_not_rebuilt_on_the_device_of_another_missing_shard() {
    let rig = Rig::new(&Settings { profile: "2+2", ..Settings::default() });
    let stored = rig.store(&large()).await.remove(0);
    rig.fail(rig.set[0]);
    rig.devices.lose(rig.set[1]);
    rig.groups.record(&stored, meta::ChunkRecord { missing: 0b0011, ..(&stored).into() });
    rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap();
    let record = rig.groups.placed(&stored).record.unwrap();
    assert_eq!((record.missing, record.devices), (0b0001, stored.devices));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_start_at_a_horizon_that_is_ahead_of_the_clock() {
    const HORIZON: u64 = u64::MAX / 2;
    let rig = Rig::new(&Settings::default());
    let stored = rig.store(&large()).await.remove(0);
    rig.groups.answer(|_any| {
        Err(ProposeError::Rejected(meta::Rejection {
            code: meta::RejectionCode::InstanceTooOld.into(),
            value: HORIZON,
            ..meta::Rejection::default()
        }))
    });
    // A wider profile makes the repair propose a new instance.
    rig.maps.publish(map(&Settings { profile: "2+2", ..Settings::default() }, 2, 1, None));
    rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap_err();
    assert_eq!(rig.store(&large()).await[0].begun, HORIZON);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_that_is_newer_than_the_map_is_not_repaired_yet() {
    let rig = Rig::new(&Settings::default());
    let stored = rig.store(&large()).await.remove(0);
    rig.devices.lose(rig.set[1]);
    rig.groups
        .record(&stored, meta::ChunkRecord { missing: 0b010, topology: 9, ..(&stored).into() });
    rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap();
    assert_eq!(rig.groups.placed(&stored).record.unwrap().missing, 0b010);
}

/// The checksum of a later chunk depends on its position in the file.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_second_chunk_of_a_file_is_verified_and_rebuilt() {
    let rig = Rig::new(&Settings::default());
    let bytes = bytes::Bytes::from(large().repeat(15));
    let stored = rig.store(&bytes).await.remove(1);
    rig.devices.lose(rig.set[0]);
    rig.groups.record(&stored, meta::ChunkRecord { missing: 1, ..(&stored).into() });
    assert_eq!(rig.chunks.repair(DATASOURCE, chunk_of(&stored)).await.unwrap(), Repaired::Done);
    rig.devices.lose(rig.set[1]);
    assert!(rig.read(&stored, 0..stored.length.into()).await.unwrap() == bytes.slice(4 << 20..));
}

#[tokio::test]
async fn a_chunk_is_rebuilt_from_a_device_that_only_serves_reads() {
    // In the second mask, the shard on the failed device is marked as missing too, as it is after
    // the device's grace period.
    for missing in [0b010, 0b011] {
        let rig = Rig::new(&Settings::default());
        let (stored, failed) = (rig.store(&large()).await, rig.set[0]);
        let condition = DeviceCondition::Failed.into();
        let usage = DeviceUsage { device: failed.0, condition, ..DeviceUsage::default() };
        rig.health.record_ping(NodeId(failed.0), &[failed], Ok(vec![usage]));
        rig.devices.lose(rig.set[1]);
        rig.groups.record(&stored[0], meta::ChunkRecord { missing, ..(&stored[0]).into() });
        let repaired = rig.chunks.repair(DATASOURCE, chunk_of(&stored[0])).await;
        assert_eq!(repaired.unwrap(), Repaired::Done);
        rig.devices.lose(failed);
        rig.devices.lose(rig.set[2]);
        assert!(rig.read_file(&stored).await == Ok(large()), "the chunk has its parity again");
    }
}
