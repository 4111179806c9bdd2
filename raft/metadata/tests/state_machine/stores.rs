//! Tests the in-memory store. `raft/tests/store.rs` compares RocksDB with it.

use skep_metadata::state::GroupKind;
use skep_metadata::store::MemoryStore;
use skep_placement::ids::DatasourceId;

use super::group::Group;
use super::store_checks::{fill, scans, snapshot_stays};

#[test]
fn a_snapshot_stays_as_it_was() {
    snapshot_stays(&MemoryStore::new());
}

#[test]
fn scans_keep_their_bounds() {
    scans(&MemoryStore::new());
}

#[test]
fn the_same_commands_give_the_same_state() {
    let mut groups = [Group::datasource(), Group::datasource()];
    groups.iter_mut().for_each(fill);
    assert_eq!(groups[0].rows(), groups[1].rows());
    assert_eq!(groups[0].kind, GroupKind::Datasource(DatasourceId(1)));
}
