//! Tests the files and caches of a store that is flushed after every write.

use std::fs;
use std::ops::Bound::Unbounded;

use bytes::Bytes;
use skep_metadata::store::{Changes, Family, StateError};
use skep_raft::store::ReplicaStore;

use crate::harness::stores;

fn write_and_flush(store: &dyn ReplicaStore, family: Family, number: u8) {
    let mut changes = Changes::new();
    changes.put(family, vec![number].into(), vec![number; 1_000].into());
    store.commit(changes).expect("the disk has room");
    let copy = tempfile::tempdir().expect("a folder");
    store.checkpoint(&copy.path().join("copy")).expect("the disk has room");
}

#[test]
fn tiny_tables_and_their_blobs_do_not_pile_up() {
    let folder = tempfile::tempdir().unwrap();
    let store = stores().open(folder.path()).unwrap();
    for number in 0..48 {
        write_and_flush(store.as_ref(), Family::Inline, number);
        store.merge_small_files().unwrap();
    }
    drop(store);
    let files = |kind: &'static str| {
        let names = fs::read_dir(folder.path()).unwrap().map(|it| it.unwrap().file_name());
        names.filter(move |name| name.to_string_lossy().contains(kind))
    };
    let counts = [".sst", ".blob"].map(|kind| files(kind).count());
    assert!(counts.iter().all(|count| *count <= 16), "{counts:?}");
    let options = fs::read_to_string(folder.path().join(files("OPTIONS").max().unwrap())).unwrap();
    assert!(!options.contains("disable_auto_compactions=true") && !options.contains("cutoff=1"));
    let state = stores().peek(folder.path()).unwrap();
    for number in 0..48 {
        assert_eq!(
            state.get(Family::Inline, &[number]),
            Ok(Some(Bytes::from(vec![number; 1_000])))
        );
    }
}

#[test]
fn a_walk_caches_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let store = stores().open(folder.path()).unwrap();
    write_and_flush(store.as_ref(), Family::Data, 1);
    let cached = [store.snapshot_for_walk(), store.snapshot()].map(|state| {
        assert_eq!(state.count(Family::Data, Unbounded, Unbounded), Ok(1));
        state.in_memory().unwrap().count(Family::Data, Unbounded, Unbounded)
    });
    assert_eq!(cached, [Err(StateError::NotInMemory), Ok(1)]);
}
