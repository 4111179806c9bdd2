//! Tests the snapshot that the readers of a state share.

use super::*;
use crate::consensus::replica::memory::MemoryStores;
use crate::types::LeaderId;

fn open(folder: &Path) -> ReplicaState {
    ReplicaState::open(folder.join("replica"), Arc::new(MemoryStores)).expect("an empty state")
}

/// Applies an entry that writes its index under one key.
fn apply(state: &ReplicaState, index: u64) {
    let mut changes = Changes::new();
    changes.put(
        Family::Tree,
        Bytes::from_static(b"key"),
        Bytes::copy_from_slice(&index.to_be_bytes()),
    );
    let leader_id = LeaderId { term: 1, node_id: 1 };
    let position =
        SnapshotMeta { last_log_id: Some(LogId { leader_id, index }), ..SnapshotMeta::default() };
    state.commit(changes, position).expect("memory does not fail");
}

fn found(state: &CachedState) -> u64 {
    let value = state.get(Family::Tree, b"key").expect("memory does not fail");
    value.map_or(0, |value| u64::from_be_bytes(value.as_ref().try_into().expect("eight bytes")))
}

#[test]
fn readers_share_a_snapshot_until_the_next_change() {
    let folder = tempfile::tempdir().expect("a folder");
    let state = open(folder.path());
    apply(&state, 1);
    let (one, other) = (state.shared(), state.shared());
    assert!(Arc::ptr_eq(&one, &other));
    let held = Arc::downgrade(&other);
    drop(other);
    apply(&state, 2);
    assert_eq!((found(&one), found(&state.shared())), (1, 2), "each state stays as it was");
    drop(one);
    assert_eq!(held.strong_count(), 0, "an old snapshot is released");
    let last = Arc::downgrade(&state.shared());
    apply(&state, 3);
    assert_eq!(last.strong_count(), 0, "it is released even without a new reader");
}

#[test]
fn a_shared_snapshot_includes_every_applied_entry() {
    const ENTRIES: u64 = 20_000;
    let folder = tempfile::tempdir().expect("a folder");
    let state = open(folder.path());
    std::thread::scope(|scope| {
        for _reader in 0..3 {
            scope.spawn(|| {
                let mut last = 0;
                while last < ENTRIES {
                    let applied = *state.applied().borrow();
                    let read = found(&state.shared());
                    assert!(
                        read >= applied && read >= last,
                        "{read} was read after {last}, when {applied} was applied"
                    );
                    last = read;
                }
            });
        }
        (1..=ENTRIES).for_each(|index| apply(&state, index));
    });
}
