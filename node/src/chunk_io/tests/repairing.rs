//! Tests for repairs with missing or wrong shards.

use skep_metadata::wire::meta::v1 as meta;

use super::rig::{DATASOURCE, Rig, Settings, large};
use crate::chunk_io::Repaired;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_shard_is_rebuilt() {
    let rig = Rig::new(&Settings::default());
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    let was = rig.devices.payload(rig.set[1], 1).unwrap();
    rig.devices.lose(rig.set[1]);
    let record = meta::ChunkRecord { missing: 0b010, ..meta::ChunkRecord::from(&stored) };
    let placed = meta::PlacedChunk { chunk: stored.chunk, record: Some(record) };
    assert_eq!(rig.chunks.repair(DATASOURCE, &placed).await.unwrap(), Repaired::Done);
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
    let placed = meta::PlacedChunk { chunk: stored.chunk, record: Some(record) };
    assert_eq!(rig.chunks.repair(DATASOURCE, &placed).await.unwrap(), Repaired::Done);
    assert_eq!(rig.devices.payload(rig.set[1], 1), Some(was), "it is right");
    assert_eq!(rig.damage().await.missing, 0b0001, "and the wrong one is known");
    assert_eq!(rig.devices.payload(rig.set[0], 0), None, "and gone");
}
