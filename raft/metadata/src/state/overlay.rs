//! Uncommitted changes layered over a snapshot, with rollback to a savepoint. The commands of a log
//! entry read and write through it.
//!
//! Folder sums and the group's counters are cached in decoded form, in a layer above the other
//! changes.
//!
//! Invariants:
//! - After [`Overlay::roll_back`], every read returns what it did at the last [`Overlay::mark`].
//! - A read returns the last value written to its key, whether encoded or decoded.

mod merge;

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::EntryId;

use self::merge::merged;
use crate::keys::{Counter, CounterKey, StateKey, SumsKey, TotalsKey};
use crate::level::Level;
use crate::state::cache_misses::CacheMisses;
use crate::state::decoded::Decoded;
use crate::state::limits;
use crate::store::{Changes, Direction, Family, ReadState, Rows, StateError, is_nonempty_range};
use crate::wire::meta::v1::{FolderSums, GroupTotals};

/// The initial room of the undo log, which is enough for most commands.
const UNDO_ROWS: usize = 12;

/// A key's previous pending change: `None` if there was none, `Some(None)` for a deletion.
type PreviousChange = Option<Option<Bytes>>;

/// A row at the last savepoint and now. `None` means that it is absent.
pub(crate) struct ChangedRow {
    pub(crate) was: Option<Bytes>,
    pub(crate) is: Option<Bytes>,
}

/// A snapshot with pending changes and an undo log.
pub(crate) struct Overlay<'a> {
    base: &'a dyn ReadState,
    pub(crate) level: Option<Level>,
    changes: Changes,
    undo: Vec<((Family, Bytes), PreviousChange)>,
    /// The size of the encoded rows written since the last savepoint.
    pub(crate) written_bytes: usize,
    /// The size of the rows written before that, including those that were rolled back.
    pub(crate) earlier_bytes: usize,
    reads: AtomicUsize,
    misses: CacheMisses,
    /// The number of reads beyond which every read fails.
    pub(crate) reads_max: usize,
    /// The number of reads before the last savepoint.
    pub(crate) earlier_reads: usize,
    pub(crate) sums: Decoded<EntryId, FolderSums>,
    pub(crate) counters: Decoded<Counter, u64>,
    pub(crate) totals: Decoded<(), GroupTotals>,
}

impl<'a> Overlay<'a> {
    pub(crate) fn over(base: &'a dyn ReadState) -> Self {
        Self {
            base,
            level: None,
            changes: Changes::new(),
            undo: Vec::with_capacity(UNDO_ROWS),
            written_bytes: 0,
            earlier_bytes: 0,
            reads: AtomicUsize::new(0),
            misses: CacheMisses::default(),
            reads_max: usize::MAX,
            earlier_reads: 0,
            sums: Decoded::default(),
            counters: Decoded::default(),
            totals: Decoded::default(),
        }
    }

    pub(crate) fn set(&mut self, family: Family, key: Bytes, value: Option<Bytes>) {
        match DecodedKey::read(family, &key) {
            Some(DecodedKey::Sums(folder)) => self.sums.forget(folder),
            Some(DecodedKey::Counter(which)) => self.counters.forget(which),
            Some(DecodedKey::Totals) => self.totals.forget(()),
            None => {}
        }
        let bytes = key.len() + value.as_ref().map_or(0, Bytes::len);
        self.written_bytes += bytes;
        // A write takes time too, even if it is rolled back.
        self.charge(1 + bytes / limits::BYTES_PER_WRITE);
        let before = self.changes.set(family, key.clone(), value);
        self.undo.push(((family, key), before));
    }

    /// Sets a savepoint: the changes so far can no longer be rolled back.
    pub(crate) fn mark(&mut self) {
        self.undo.clear();
        self.earlier_reads += self.reads();
        (self.reads, self.misses) = Default::default();
        self.earlier_bytes += std::mem::take(&mut self.written_bytes);
        self.sums.mark();
        self.counters.mark();
        self.totals.mark();
    }

    /// Returns true if no encoded row has changed since the last savepoint.
    pub(crate) fn is_at_savepoint(&self) -> bool {
        self.undo.is_empty()
    }

    /// Returns the encoded rows of a family that were written since the last savepoint, by key.
    pub(crate) fn changed_rows(
        &self,
        of: Family,
    ) -> Result<BTreeMap<Bytes, ChangedRow>, StateError> {
        let mut rows = BTreeMap::new();
        for ((family, key), before) in &self.undo {
            if *family != of || rows.contains_key(key) {
                continue;
            }
            let was = match before {
                Some(pending) => pending.clone(),
                None => self.base.get(of, key)?,
            };
            let is = self.changes.of(of).get(key).cloned().flatten();
            rows.insert(key.clone(), ChangedRow { was, is });
        }
        Ok(rows)
    }

    /// Undoes all changes since the last savepoint.
    pub(crate) fn roll_back(&mut self) {
        while let Some(((family, key), before)) = self.undo.pop() {
            let undone = match before {
                Some(value) => self.changes.set(family, key, value),
                None => self.changes.forget(family, &key),
            };
            assert!(undone.is_some(), "the undo log refers to a key without a pending change");
        }
        self.earlier_bytes += std::mem::take(&mut self.written_bytes);
        self.sums.roll_back();
        self.counters.roll_back();
        self.totals.roll_back();
    }

    /// Returns the number of reads since the last savepoint. It is the same on all replicas.
    /// If their cache misses may have taken longer, it is the equivalent of those.
    pub(crate) fn reads(&self) -> usize {
        self.reads.load(Relaxed).max(self.misses.as_reads())
    }

    /// Notes a read that needs a block of the store. Small commands skip this bookkeeping, and
    /// so do sessions and the rows of the system group, which are few and often read.
    fn note_block_read(&self, family: Family, key: &[u8]) {
        if family != Family::Meta && self.reads.load(Relaxed) > limits::READS_FREE {
            self.misses.note_read(key);
        }
    }

    fn count_read(&self, value: Option<&Bytes>) -> Result<(), StateError> {
        let cost = 1 + value.map_or(0, Bytes::len) / limits::BYTES_PER_READ;
        self.charge(cost);
        if self.reads() > self.reads_max { Err(StateError::TooManyReads) } else { Ok(()) }
    }

    pub(crate) fn into_changes(mut self) -> Changes {
        for (family, key, value) in self.decoded_rows() {
            self.changes.put(family, key, value);
        }
        self.changes
    }

    /// Returns the encoded value of a key, if it is in one of the decoded caches.
    fn decoded(&self, family: Family, key: &[u8]) -> Option<Bytes> {
        match DecodedKey::read(family, key)? {
            DecodedKey::Sums(folder) => self.sums.get(folder).map(encoded),
            DecodedKey::Counter(which) => self.counters.get(which).map(encoded),
            DecodedKey::Totals => self.totals.get(()).map(encoded),
        }
    }

    /// Encodes the changed rows of the decoded caches.
    fn decoded_rows(&self) -> Vec<(Family, Bytes, Bytes)> {
        let sums = self
            .sums
            .changed()
            .map(|(folder, sums)| (SumsKey::FAMILY, SumsKey { folder }.to_bytes(), encoded(sums)));
        let counters = self.counters.changed().map(|(which, count)| {
            (CounterKey::FAMILY, CounterKey { which }.to_bytes(), encoded(count))
        });
        let totals = self
            .totals
            .changed()
            .map(|((), totals)| (TotalsKey::FAMILY, TotalsKey {}.to_bytes(), encoded(totals)));
        sums.chain(counters).chain(totals).collect()
    }
}

/// The key of a record that is cached in decoded form.
enum DecodedKey {
    Sums(EntryId),
    Counter(Counter),
    Totals,
}

impl DecodedKey {
    /// Decodes a key. Returns `None` if records of its kind are not cached.
    fn read(family: Family, key: &[u8]) -> Option<Self> {
        const SUMS: u8 = SumsKey::KIND.number();
        const COUNTER: u8 = CounterKey::KIND.number();
        const TOTALS: u8 = TotalsKey::KIND.number();
        match (family, *key.first()?) {
            (SumsKey::FAMILY, SUMS) => {
                SumsKey::from_bytes(key).ok().map(|key| Self::Sums(key.folder))
            }
            (CounterKey::FAMILY, COUNTER) => {
                CounterKey::from_bytes(key).ok().map(|key| Self::Counter(key.which))
            }
            (TotalsKey::FAMILY, TOTALS) => Some(Self::Totals),
            _ => None,
        }
    }
}

/// Returns true if a key range may include records of the decoded caches.
fn may_include_decoded(family: Family, start: Bound<&[u8]>, end: Bound<&[u8]>) -> bool {
    let first = |bound: Bound<&[u8]>| match bound {
        Bound::Included(key) | Bound::Excluded(key) => key.first().copied(),
        Bound::Unbounded => None,
    };
    let (least, greatest) = (first(start).unwrap_or(0), first(end).unwrap_or(u8::MAX));
    let kinds = [
        (SumsKey::FAMILY, SumsKey::KIND),
        (CounterKey::FAMILY, CounterKey::KIND),
        (TotalsKey::FAMILY, TotalsKey::KIND),
    ];
    kinds.into_iter().any(|(of, kind)| of == family && (least..=greatest).contains(&kind.number()))
}

fn encoded(record: impl Message) -> Bytes {
    record.encode_to_vec().into()
}

impl ReadState for Overlay<'_> {
    fn command_level(&self) -> Option<Level> {
        self.level
    }

    fn charge(&self, reads: usize) {
        self.reads.fetch_add(reads, Relaxed);
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        if let Some(value) = self.decoded(family, key) {
            return Ok(Some(value));
        }
        let value = match self.changes.of(family).get(key) {
            Some(value) => value.clone(),
            // A filter answers for most absent keys.
            None => self.base.get(family, key)?.inspect(|_found| self.note_block_read(family, key)),
        };
        self.count_read(value.as_ref())?;
        Ok(value)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        let base = self.base.scan(family, start, end, direction);
        if !is_nonempty_range(start, end) {
            return base;
        }
        let changed = self.changes.of(family).range::<[u8], _>((start, end)).map(|(key, value)| {
            // A scan does not return a deleted row, but must step over it.
            self.charge(usize::from(value.is_none()));
            (key.clone(), value.clone())
        });
        if self.reads() > self.reads_max {
            return Box::new(std::iter::once(Err(StateError::TooManyReads)));
        }
        self.charge(limits::READS_PER_SCAN);
        let sought = if direction == Direction::Forward { start } else { end };
        if let Bound::Included(key) | Bound::Excluded(key) = sought {
            self.note_block_read(family, key);
        }
        let rows: Rows<'a> = Box::new(merged(base, changed, direction).map(move |row| {
            let (key, value) = row?;
            self.count_read(Some(&value))?;
            Ok((key, value))
        }));
        if !may_include_decoded(family, start, end) {
            return rows;
        }
        let mut decoded = self.decoded_rows();
        decoded.retain(|(of, key, _)| {
            *of == family
                && <(Bound<&[u8]>, Bound<&[u8]>) as RangeBounds<[u8]>>::contains(
                    &(start, end),
                    key.as_ref(),
                )
        });
        decoded.sort_unstable();
        merged(rows, decoded.into_iter().map(|(_, key, value)| (key, Some(value))), direction)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MemoryStore, StateStore};
    use proptest::prelude::*;

    fn key(number: u8) -> Bytes {
        Bytes::from(vec![number])
    }

    fn read(state: &dyn ReadState, direction: Direction, from: u8, to: u8) -> Vec<(u8, u8)> {
        let rows =
            state.scan(Family::Tree, Bound::Included(&[from]), Bound::Excluded(&[to]), direction);
        rows.map(|row| row.map(|(key, value)| (key[0], value[0])).unwrap()).collect()
    }

    #[test]
    fn a_scan_is_charged_for_the_rows_that_the_entry_has_deleted() {
        let snapshot = MemoryStore::new().snapshot();
        let mut overlay = Overlay::over(&*snapshot);
        (0..200).for_each(|number| overlay.set(Family::Tree, key(number), None));
        assert!(read(&overlay, Direction::Forward, 0, 200).is_empty(), "all rows are deleted");
        assert!(overlay.reads() >= 200, "{} reads", overlay.reads());
    }

    proptest! {
        #[test]
        fn reads_as_if_the_changes_were_committed(
            base in proptest::collection::btree_map(0..20_u8, 0..9_u8, 0..15),
            kept in proptest::collection::vec((0..20_u8, proptest::option::of(0..9_u8)), 0..15),
            undone in proptest::collection::vec((0..20_u8, proptest::option::of(0..9_u8)), 0..15),
            from in 0..20_u8,
            to in 0..20_u8,
        ) {
            let store = MemoryStore::new();
            let mut changes = Changes::new();
            base.iter().for_each(|(at, value)| changes.put(Family::Tree, key(*at), key(*value)));
            changes.put(Family::Data, key(3), key(3));
            store.commit(changes).unwrap();
            let snapshot = store.snapshot();
            let mut overlay = Overlay::over(&*snapshot);
            let mut expected: BTreeMap<u8, u8> = base;
            for (at, value) in kept {
                overlay.set(Family::Tree, key(at), value.map(key));
                match value {
                    Some(value) => expected.insert(at, value),
                    None => expected.remove(&at),
                };
            }
            overlay.mark();
            for (at, value) in undone {
                overlay.set(Family::Tree, key(at), value.map(key));
            }
            overlay.roll_back();
            let mut rows: Vec<(u8, u8)> = expected
                .iter()
                .filter(|(at, _)| (from..to).contains(at))
                .map(|(at, value)| (*at, *value))
                .collect();
            prop_assert_eq!(read(&overlay, Direction::Forward, from, to), rows.clone());
            rows.reverse();
            prop_assert_eq!(read(&overlay, Direction::Backward, from, to), rows);
            for at in 0..20 {
                prop_assert_eq!(
                    overlay.get(Family::Tree, &[at]).unwrap(),
                    expected.get(&at).map(|value| key(*value))
                );
            }
        }

        #[test]
        fn decoded_records_read_as_if_they_were_written(
            base in proptest::collection::btree_map(0..4_u8, 1..9_u64, 0..4),
            steps in proptest::collection::vec(step(), 0..30),
        ) {
            let store = MemoryStore::new();
            let mut changes = Changes::new();
            base.iter().for_each(|(at, files)| {
                changes.put(Family::Tree, sums_key(*at), encoded(sums(*files)));
            });
            changes.put(Family::Tree, key(1), key(1));
            changes.put(Family::Tree, key(90), key(90));
            store.commit(changes).unwrap();
            let snapshot = store.snapshot();
            let mut overlay = Overlay::over(&*snapshot);
            let (mut kept, mut now) = (base.clone(), base);
            for step in steps {
                match step {
                    OverlayStep::Decoded(at, files) => {
                        overlay.sums.set(folder(at), sums(files));
                        now.insert(at, files);
                    }
                    OverlayStep::Written(at, files) => {
                        overlay.set(
                            Family::Tree,
                            sums_key(at),
                            files.map(|files| encoded(sums(files))),
                        );
                        match files {
                            Some(files) => now.insert(at, files),
                            None => now.remove(&at),
                        };
                    }
                    OverlayStep::Mark => {
                        overlay.mark();
                        kept = now.clone();
                    }
                    OverlayStep::RollBack => {
                        overlay.roll_back();
                        now = kept.clone();
                    }
                }
                let expected: Vec<(u8, u64)> =
                    now.iter().map(|(at, files)| (*at, *files)).collect();
                let found = |state: &dyn ReadState| {
                    (0..4_u8)
                        .filter_map(|at| {
                            Some((at, files_of(&state.get(Family::Tree, &sums_key(at)).unwrap()?)))
                        })
                        .collect::<Vec<_>>()
                };
                prop_assert_eq!(&found(&overlay), &expected);
                let rows = overlay
                    .scan(Family::Tree, Bound::Unbounded, Bound::Unbounded, Direction::Forward)
                    .map(Result::unwrap);
                let rows: Vec<(u8, u64)> = rows
                    .filter(|(key, _)| key.len() > 1)
                    .map(|(key, value)| (key[16], files_of(&value)))
                    .collect();
                prop_assert_eq!(rows, expected);
            }
            let expected: Vec<(u8, u64)> = now.iter().map(|(at, files)| (*at, *files)).collect();
            let changes = overlay.into_changes();
            store.commit(changes).unwrap();
            let state = store.snapshot();
            let found: Vec<(u8, u64)> = (0..4_u8)
                .filter_map(|at| {
                    Some((at, files_of(&state.get(Family::Tree, &sums_key(at)).unwrap()?)))
                })
                .collect();
            prop_assert_eq!(found, expected);
        }
    }

    #[derive(Clone, Debug)]
    enum OverlayStep {
        Decoded(u8, u64),
        Written(u8, Option<u64>),
        Mark,
        RollBack,
    }

    fn step() -> impl Strategy<Value = OverlayStep> {
        prop_oneof![
            4 => (0..4_u8, 1..9_u64).prop_map(|(at, files)| OverlayStep::Decoded(at, files)),
            3 => (0..4_u8, proptest::option::of(1..9_u64))
                .prop_map(|(at, files)| OverlayStep::Written(at, files)),
            1 => Just(OverlayStep::Mark),
            1 => Just(OverlayStep::RollBack),
        ]
    }

    fn folder(at: u8) -> EntryId {
        EntryId([&[0; 15][..], &[at]].concat().try_into().unwrap())
    }

    fn sums_key(at: u8) -> Bytes {
        SumsKey { folder: folder(at) }.to_bytes()
    }

    fn sums(files: u64) -> FolderSums {
        FolderSums { files, ..FolderSums::default() }
    }

    fn files_of(record: &Bytes) -> u64 {
        FolderSums::decode(record.clone()).unwrap().files
    }
}
