//! Checks that RocksDB behaves like the in-memory store and holds the same bytes after the same
//! commands. The test harness is shared with `skep-metadata`, which cannot depend on RocksDB.
#![cfg(feature = "rocksdb")]
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]
#![expect(clippy::missing_assert_message, reason = "the compared values explain a failure")]

#[expect(dead_code, reason = "these tests use only part of the harness")]
#[path = "../metadata/tests/state_machine"]
mod harness {
    pub(crate) mod group;
    pub(crate) mod lock_steps;
    pub(crate) mod model;
    pub(crate) mod pair;
    pub(crate) mod steps;
    pub(crate) mod store_checks;
}

use std::ops::Bound;

use proptest::prelude::*;
use skep_metadata::keys::after_prefix;
use skep_metadata::state::GroupKind;
use skep_metadata::store::{Changes, Direction, Family, MemoryStore, ReadState, StateStore};
use skep_placement::ids::DatasourceId;
use skep_raft::store::{RocksOptions, RocksShared, RocksStore};

use crate::harness::group::Group;
use crate::harness::lock_steps::{self, ANA, BEN, take};
use crate::harness::pair::Pair;
use crate::harness::steps::step;
use crate::harness::store_checks::{fill, scans, snapshot_stays};

const KIND: GroupKind = GroupKind::Datasource(DatasourceId(1));

#[test]
fn rocksdb_behaves_like_the_memory_store() {
    let dir = tempfile::tempdir().unwrap();
    let shared = RocksShared::new(RocksOptions::default(), None).unwrap();
    snapshot_stays(&RocksStore::open(&dir.path().join("a"), &shared).unwrap());
    scans(&RocksStore::open(&dir.path().join("b"), &shared).unwrap());
    let store = RocksStore::open(&dir.path().join("c"), &shared).unwrap();
    let mut on_disk = Group::on(Box::new(store.clone()), KIND);
    let mut in_memory = Group::datasource();
    fill(&mut on_disk);
    fill(&mut in_memory);
    assert_eq!(on_disk.rows(), in_memory.rows());
    assert_eq!(store.background_errors().unwrap(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, ..ProptestConfig::default() })]

    #[test]
    fn both_stores_agree_after_random_steps(
        steps in proptest::collection::vec((step(), 0..3_u64), 1..40),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let shared = RocksShared::new(RocksOptions::default(), None).unwrap();
        let mut on_disk =
            Group::on(Box::new(RocksStore::open(dir.path(), &shared).unwrap()), KIND);
        let mut pair = Pair::new();
        for (step, seconds) in &steps {
            pair.group.clock += seconds * 1_000_000;
            pair.take(step)?;
        }
        for (clock, what) in &pair.said {
            on_disk.clock = *clock;
            // Rejections are checked indirectly, by comparing the rows.
            let _refused = on_disk.tree(what.clone());
        }
        prop_assert_eq!(on_disk.rows(), pair.group.rows());
        on_disk.check();
    }
}

/// Generates keys from a few kinds and ids, including short keys and ids that end in 255, so
/// that scans fall both within one prefix and across several.
fn tree_key() -> impl Strategy<Value = Vec<u8>> {
    let parts = (
        proptest::sample::select(vec![16_u8, 21, 25]),
        proptest::sample::select(vec![0_u8, 7, 254, 255]),
    );
    (parts, proptest::collection::vec(0..3_u8, 0..3), proptest::bool::weighted(0.9)).prop_map(
        |((kind, id), rest, is_long)| {
            let id = if is_long { vec![id; 16] } else { Vec::new() };
            [vec![kind], id, rest].concat()
        },
    )
}

fn bound(key: &[u8], which: u8) -> Bound<&[u8]> {
    match which {
        0 => Bound::Included(key),
        1 => Bound::Excluded(key),
        _ => Bound::Unbounded,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn scans_find_rows_in_every_file(
        changes in proptest::collection::vec(
            (tree_key(), proptest::option::weighted(0.8, 0..9_u8)),
            1..60,
        ),
        flush_every in 3..20_usize,
        parts in proptest::collection::vec((tree_key(), 0..3_u8, tree_key(), 0..3_u8), 1..40),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let shared = RocksShared::new(RocksOptions::default(), None).unwrap();
        let (on_disk, in_memory) =
            (RocksStore::open(dir.path(), &shared).unwrap(), MemoryStore::new());
        for (number, (key, value)) in changes.into_iter().enumerate() {
            for store in [&on_disk as &dyn StateStore, &in_memory] {
                let mut one = Changes::new();
                match value {
                    Some(value) => {
                        one.put(Family::Tree, key.clone().into(), vec![value].into());
                    }
                    None => one.delete(Family::Tree, key.clone().into()),
                }
                store.commit(one).unwrap();
            }
            if number % flush_every == 0 {
                on_disk.flush().unwrap();
            }
        }
        let (on_disk, in_memory) = (on_disk.snapshot(), in_memory.snapshot());
        let compare = |start: Bound<&[u8]>, end: Bound<&[u8]>| {
            for direction in [Direction::Forward, Direction::Backward] {
                let rows = |state: &dyn ReadState| {
                    state
                        .scan(Family::Tree, start, end, direction)
                        .collect::<Result<Vec<_>, _>>()
                        .unwrap()
                };
                prop_assert_eq!(
                    rows(&*on_disk),
                    rows(&*in_memory),
                    "{:?} {:?} {:?}",
                    start,
                    end,
                    direction
                );
            }
            prop_assert_eq!(
                on_disk.count(Family::Tree, start, end),
                in_memory.count(Family::Tree, start, end)
            );
            Ok(())
        };
        for (from, how_from, to, how_to) in &parts {
            compare(bound(from, *how_from), bound(to, *how_to))?;
            compare(
                bound(from, *how_from % 2),
                Bound::Excluded(&after_prefix(&from[..from.len().min(17)])),
            )?;
            prop_assert_eq!(
                on_disk.get(Family::Tree, from).unwrap(),
                in_memory.get(Family::Tree, from).unwrap()
            );
        }
    }
}

#[test]
fn checkpoints_and_reopened_stores_hold_everything() {
    let dir = tempfile::tempdir().unwrap();
    let shared = RocksShared::new(RocksOptions::default(), None).unwrap();
    let (live, copy) = (dir.path().join("live"), dir.path().join("copy"));
    let store = RocksStore::open(&live, &shared).unwrap();
    let mut group = Group::on(Box::new(store.clone()), KIND);
    fill(&mut group);
    let before = group.rows();
    store.checkpoint(&copy).unwrap();
    group.mkdir("/later").unwrap();
    let after = group.rows();
    let snapshot = store.snapshot();
    drop((group, store));
    // The view outlives the store that it was taken from.
    assert!(snapshot.get(Family::Meta, &[2]).unwrap().is_some());
    drop(snapshot);
    let checkpoint = RocksStore::open_read_only(&copy, &shared).unwrap();
    assert!(checkpoint.commit(Changes::new()).is_err(), "a checkpoint is only read");
    assert_eq!(Group::on(Box::new(checkpoint), KIND).rows(), before);
    assert_eq!(Group::on(Box::new(RocksStore::open(&live, &shared).unwrap()), KIND).rows(), after);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, ..ProptestConfig::default() })]

    #[test]
    fn locks_are_the_same_on_disk(
        steps in proptest::collection::vec(
            ((ANA..=BEN, 20..26_u64, 0..6_u64), lock_steps::step()),
            1..60,
        ),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let shared = RocksShared::new(RocksOptions::default(), None).unwrap();
        let mut on_disk = Group::on(
            Box::new(RocksStore::open(dir.path(), &shared).unwrap()),
            Group::datasource().kind,
        );
        let mut in_memory = Group::datasource();
        for (caller, step) in &steps {
            prop_assert_eq!(
                take(&mut on_disk, caller.0, caller.1, caller.2, step).is_ok(),
                take(&mut in_memory, caller.0, caller.1, caller.2, step).is_ok()
            );
        }
        prop_assert_eq!(on_disk.rows(), in_memory.rows());
    }
}

/// Returns a store with 60,000 rows, of which all but every 20,000th have been deleted.
fn store_with_tombstones(dir: &std::path::Path) -> RocksStore {
    let store =
        RocksStore::open(dir, &RocksShared::new(RocksOptions::default(), None).unwrap()).unwrap();
    let (mut puts, mut deletions) = (Changes::new(), Changes::new());
    for number in 1..60_000 {
        puts.put(Family::Tree, key_in_folder(number).into(), bytes::Bytes::new());
        if number % 20_000 != 0 {
            deletions.delete(Family::Tree, key_in_folder(number).into());
        }
    }
    store.commit(puts).unwrap();
    store.commit(deletions).unwrap();
    store
}

fn key_in_folder(number: u32) -> Vec<u8> {
    [[7; 17].as_slice(), &number.to_be_bytes()].concat()
}

fn keys_between(state: &dyn ReadState, range: [u32; 2], direction: Direction) -> Vec<Vec<u8>> {
    let [start, end] = range.map(key_in_folder);
    let rows = state.scan(Family::Tree, Bound::Included(&start), Bound::Excluded(&end), direction);
    rows.map(|row| row.unwrap().0.to_vec()).collect()
}

#[test]
fn scans_of_a_snapshot_cross_deleted_rows_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let store = store_with_tombstones(dir.path());
    for direction in [Direction::Forward, Direction::Backward] {
        let state = store.snapshot();
        let scan = || {
            let began = std::time::Instant::now();
            assert_eq!(keys_between(state.as_ref(), [0, 70_000], direction).len(), 2);
            began.elapsed()
        };
        let (first, later) = (scan(), (0..20).map(|_| scan()).min().unwrap());
        assert!(later * 20 < first, "{direction:?}: first {first:?}, later {later:?}");
    }
}

#[test]
fn remembered_gaps_hide_no_row() {
    let dir = tempfile::tempdir().unwrap();
    let store = store_with_tombstones(dir.path());
    let bounds = [0, 9_000, 20_000, 20_001, 30_000, 40_000, 40_001, 70_000];
    let ranges = bounds.into_iter().flat_map(|start| bounds.map(|end| [start, end]));
    let ranges: Vec<_> = ranges.filter(|[start, end]| start < end).collect();
    for first in [Direction::Forward, Direction::Backward] {
        let state = store.snapshot();
        for [start, end] in ranges.iter().chain(ranges.iter().rev()).copied() {
            let live = [20_000, 40_000].into_iter().filter(|it| (start..end).contains(it));
            let live: Vec<_> = live.map(key_in_folder).collect();
            for direction in [first, Direction::Forward, Direction::Backward] {
                let mut found = keys_between(state.as_ref(), [start, end], direction);
                found.sort();
                assert_eq!(found, live, "{start}..{end} {direction:?}");
            }
        }
    }
}
