//! Checks that every state store must pass. `skep-raft` also runs them against RocksDB.

use std::ops::Bound;

use skep_metadata::store::{Changes, Direction, Family, StateStore};

use super::group::{Group, stored};

/// Fills a group with folders, inline files and chunked files.
pub(crate) fn fill(group: &mut Group) {
    group.mkdir("/a").unwrap();
    for number in 0..40_u8 {
        group.put(&format!("/a/{number}"), &vec![number; usize::from(number) * 100]).unwrap();
        let chunks = [1, 2]
            .map(|place| 2 * u64::from(number) + place)
            .map(|drawn| stored(drawn, 5_000, drawn, 900));
        group.put_chunks("/a/big", &chunks).unwrap();
    }
    assert!(group.put("/missing/x", b"x").is_err());
    group.check();
}

pub(crate) fn snapshot_stays(store: &dyn StateStore) {
    let put = |value: &'static [u8]| {
        let mut changes = Changes::new();
        changes.put(Family::Tree, vec![1].into(), value.into());
        store.commit(changes).unwrap();
    };
    put(b"one");
    let before = store.snapshot();
    put(b"two");
    let mut changes = Changes::new();
    changes.delete(Family::Tree, vec![1].into());
    store.commit(changes).unwrap();
    assert_eq!(before.get(Family::Tree, &[1]).unwrap().as_deref(), Some(&b"one"[..]));
    assert_eq!(before.get(Family::Data, &[1]).unwrap(), None);
    assert_eq!(store.snapshot().get(Family::Tree, &[1]).unwrap(), None);
}

pub(crate) fn scans(store: &dyn StateStore) {
    let mut changes = Changes::new();
    for byte in [1_u8, 3, 5, 7] {
        changes.put(Family::Data, vec![byte].into(), vec![byte].into());
    }
    changes.put(Family::Data, vec![3, 0].into(), vec![9].into());
    store.commit(changes).unwrap();
    let snapshot = store.snapshot();
    let read = |start: Bound<&[u8]>, end: Bound<&[u8]>, direction| {
        snapshot
            .scan(Family::Data, start, end, direction)
            .map(|row| row.unwrap().1[0])
            .collect::<Vec<u8>>()
    };
    use Bound::{Excluded, Included, Unbounded};
    assert_eq!(read(Unbounded, Unbounded, Direction::Forward), [1, 3, 9, 5, 7]);
    assert_eq!(read(Unbounded, Unbounded, Direction::Backward), [7, 5, 9, 3, 1]);
    assert_eq!(read(Included(&[3]), Excluded(&[7]), Direction::Forward), [3, 9, 5]);
    assert_eq!(read(Excluded(&[3]), Included(&[7]), Direction::Forward), [9, 5, 7]);
    assert_eq!(read(Excluded(&[3]), Included(&[7]), Direction::Backward), [7, 5, 9]);
    assert_eq!(read(Included(&[2]), Included(&[4]), Direction::Backward), [9, 3]);
    assert!(read(Included(&[5]), Excluded(&[5]), Direction::Forward).is_empty());
    assert!(read(Included(&[6]), Included(&[4]), Direction::Forward).is_empty());
    assert!(read(Included(&[8]), Unbounded, Direction::Forward).is_empty());
    // One reader must handle ranges in any order.
    let mut last = snapshot.last_rows(Family::Data);
    let mut last = |start: u8, end: u8| last(&[start], &[end]).unwrap().map(|row| row.1[0]);
    assert_eq!(
        [
            last(1, 8),
            last(3, 5),
            last(3, 3),
            last(4, 5),
            last(6, 7),
            last(0, 1),
            last(8, 9),
            last(1, 3)
        ],
        { [Some(7), Some(9), None, None, None, None, None, Some(1)] }
    );
}
