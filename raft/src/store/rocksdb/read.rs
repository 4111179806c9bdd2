//! Point lookups and range scans on a RocksDB snapshot.

use std::ops::Bound;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rocksdb::{DB, DBRawIteratorWithThreadMode, ReadOptions, ReadTier};
use skep_metadata::store::{Direction, Family, LastRow, ReadState, Row, Rows, StateError};

use super::gaps::Gaps;
use super::owned_snapshot::OwnedSnapshot;
use super::{PREFIX_BYTES, failed, handle};

/// The time from which a step of a scan has probably crossed many deleted rows.
const SLOW_STEP: Duration = Duration::from_micros(20);

impl ReadState for OwnedSnapshot {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        get(self, ReadTier::All, family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        scan(self, ReadTier::All, ScanRange { family, start, end }, direction)
    }

    /// Reuses one iterator, because seeking is cheaper than creating a new one.
    fn last_rows<'a>(&'a self, family: Family) -> LastRow<'a> {
        let mut iterator = None;
        Box::new(move |start, end| {
            let rows = match &mut iterator {
                Some(rows) => rows,
                none => match cursor(
                    self,
                    ReadTier::All,
                    ScanRange { family, start: Bound::Unbounded, end: Bound::Unbounded },
                    Seek::Ordered,
                )? {
                    Some(rows) => none.insert(rows),
                    None => return Ok(None),
                },
            };
            rows.seek_for_prev(end);
            if rows.key() == Some(end) {
                rows.prev();
            }
            rows.status().map_err(failed)?;
            Ok(rows
                .item()
                .filter(|(key, _)| *key >= start)
                .map(|(key, value)| (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value))))
        })
    }

    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        let Some(mut rows) =
            cursor(self, ReadTier::All, ScanRange { family, start, end }, Seek::Ordered)?
        else {
            return Ok(0);
        };
        rows.seek_to_first();
        let mut count = 0;
        while rows.valid() {
            count += 1;
            rows.next();
        }
        rows.status().map_err(failed)?;
        Ok(count)
    }

    fn in_memory<'a>(&'a self) -> Option<Box<dyn ReadState + 'a>> {
        Some(Box::new(InMemory(self)))
    }
}

/// A view of a snapshot that reads only from write buffers and caches.
struct InMemory<'a>(&'a OwnedSnapshot);

impl ReadState for InMemory<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        get(self.0, ReadTier::BlockCache, family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        scan(self.0, ReadTier::BlockCache, ScanRange { family, start, end }, direction)
    }
}

/// A range of keys in one column family.
#[derive(Clone, Copy)]
struct ScanRange<'b> {
    family: Family,
    start: Bound<&'b [u8]>,
    end: Bound<&'b [u8]>,
}

fn get(
    state: &OwnedSnapshot,
    tier: ReadTier,
    family: Family,
    key: &[u8],
) -> Result<Option<Bytes>, StateError> {
    let mut options = ReadOptions::default();
    options.set_read_tier(tier);
    let handle = handle(state.database(), family)?;
    Ok(state.snapshot().get_cf_opt(handle, key, options).map_err(failed)?.map(Bytes::from))
}

fn scan<'a>(
    state: &'a OwnedSnapshot,
    tier: ReadTier,
    range: ScanRange<'_>,
    direction: Direction,
) -> Rows<'a> {
    let ScanRange { family, start, end } = range;
    let seek = match direction {
        Direction::Forward if family == Family::Tree && have_one_prefix(start, end) => {
            Seek::ByPrefix
        }
        Direction::Forward | Direction::Backward => Seek::Ordered,
    };
    let rows = match cursor(state, tier, range, seek) {
        Ok(Some(rows)) => rows,
        Ok(None) => return Box::new(std::iter::empty()),
        Err(error) => return Box::new(std::iter::once(Err(error))),
    };
    let (lower, upper, gaps) = (lower_bound(start), upper_bound(end), state.gaps(family));
    Box::new(RocksRows { rows, direction, gaps, lower, upper, started: false, ended: false })
}

/// The seek mode of an iterator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Seek {
    /// Seeks in total key order.
    Ordered,
    /// Seeks forward within the lower bound's prefix, skipping files whose filter excludes it.
    ByPrefix,
}

/// Returns true if all keys between the bounds share one prefix.
fn have_one_prefix(start: Bound<&[u8]>, end: Bound<&[u8]>) -> bool {
    let lower = lower_bound(start);
    let (Some(prefix), Some(upper)) = (lower.get(..PREFIX_BYTES), upper_bound(end)) else {
        return false;
    };
    upper.starts_with(prefix) || skep_metadata::keys::after_prefix(prefix) == upper
}

/// Creates an unpositioned iterator over a range. Returns `None` if the bounds admit no key.
fn cursor<'a>(
    state: &'a OwnedSnapshot,
    tier: ReadTier,
    range: ScanRange<'_>,
    seek: Seek,
) -> Result<Option<DBRawIteratorWithThreadMode<'a, DB>>, StateError> {
    let ScanRange { family, start, end } = range;
    let handle = handle(state.database(), family)?;
    let (lower, upper) = (lower_bound(start), upper_bound(end));
    if upper.as_ref().is_some_and(|upper| *upper <= lower) {
        return Ok(None);
    }
    let mut options = ReadOptions::default();
    options.set_read_tier(tier);
    options.fill_cache(state.caches_scans);
    options.set_total_order_seek(seek == Seek::Ordered);
    options.set_prefix_same_as_start(seek == Seek::ByPrefix);
    options.set_iterate_lower_bound(lower);
    if let Some(upper) = upper {
        options.set_iterate_upper_bound(upper);
    }
    Ok(Some(state.snapshot().raw_iterator_cf_opt(handle, options)))
}

/// The rows of a scan. It advances lazily, because a backward step may read a block.
struct RocksRows<'a> {
    rows: DBRawIteratorWithThreadMode<'a, DB>,
    direction: Direction,
    gaps: &'a Gaps,
    /// The inclusive start of the keys that have not been passed yet.
    lower: Vec<u8>,
    /// The exclusive end of those keys, if they have one.
    upper: Option<Vec<u8>>,
    started: bool,
    ended: bool,
}

impl RocksRows<'_> {
    fn step(&mut self) {
        match (self.direction, std::mem::replace(&mut self.started, true)) {
            (Direction::Forward, false) => self.rows.seek_to_first(),
            (Direction::Forward, true) => self.rows.next(),
            (Direction::Backward, false) => self.rows.seek_to_last(),
            (Direction::Backward, true) => self.rows.prev(),
        }
    }

    /// Steps to the next row, but jumps over a known gap. Returns false if that gap ends the scan.
    fn step_over_gap(&mut self) -> bool {
        let beyond = match self.direction {
            Direction::Forward => self.gaps.end_after(&self.lower),
            Direction::Backward => self.upper.as_ref().and_then(|end| self.gaps.start_before(end)),
        };
        match (self.direction, beyond) {
            (_, None) => self.step(),
            (Direction::Forward, Some(end)) if self.upper.as_ref().is_none_or(|it| end < *it) => {
                self.rows.seek(end);
            }
            (Direction::Backward, Some(start)) if start > self.lower => {
                self.rows.seek_for_prev(start);
            }
            (_, Some(_)) => return false,
        }
        self.started = true;
        true
    }

    /// Remembers the keys that the last step has crossed.
    fn record_gap(&self) {
        let (start, end) = match (self.direction, self.rows.key()) {
            (_, None) => (self.lower.clone(), self.upper.clone()),
            (Direction::Forward, Some(key)) => (self.lower.clone(), Some(key.to_vec())),
            (Direction::Backward, Some(key)) => (next_key(key), self.upper.clone()),
        };
        if let Some(end) = end.filter(|_| self.rows.status().is_ok()) {
            self.gaps.add(start, end);
        }
    }

    /// Notes that all keys up to the iterator's row have been passed.
    fn pass_row(&mut self) {
        let Some(key) = self.rows.key() else { return };
        match self.direction {
            Direction::Forward => {
                key.clone_into(&mut self.lower);
                self.lower.push(0);
            }
            Direction::Backward => key.clone_into(self.upper.get_or_insert_default()),
        }
    }

    /// Ends the scan, with the iterator's error if it has one.
    fn end(&mut self) -> Option<Result<Row, StateError>> {
        self.ended = true;
        self.rows.status().err().map(|error| Err(failed(error)))
    }
}

impl Iterator for RocksRows<'_> {
    type Item = Result<Row, StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        let began = Instant::now();
        if self.ended || !self.step_over_gap() {
            self.ended = true;
            return None;
        }
        if began.elapsed() >= SLOW_STEP {
            self.record_gap();
        }
        self.pass_row();
        match self.rows.item() {
            Some((key, value)) => {
                Some(Ok((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value))))
            }
            None => self.end(),
        }
    }

    /// Skips rows without copying them.
    fn nth(&mut self, passed: usize) -> Option<Self::Item> {
        if passed > 0 && !self.ended {
            for _ in 0..passed {
                self.step();
                if !self.rows.valid() {
                    return self.end();
                }
            }
            self.pass_row();
        }
        self.next()
    }
}

/// Converts a start bound to an inclusive lower bound.
fn lower_bound(start: Bound<&[u8]>) -> Vec<u8> {
    match start {
        Bound::Included(key) => key.to_vec(),
        Bound::Excluded(key) => next_key(key),
        Bound::Unbounded => Vec::new(),
    }
}

/// Converts an end bound to an exclusive upper bound, or `None` if it is unbounded.
fn upper_bound(end: Bound<&[u8]>) -> Option<Vec<u8>> {
    match end {
        Bound::Included(key) => Some(next_key(key)),
        Bound::Excluded(key) => Some(key.to_vec()),
        Bound::Unbounded => None,
    }
}

/// Returns the smallest key greater than `key`.
fn next_key(key: &[u8]) -> Vec<u8> {
    let mut next = key.to_vec();
    next.push(0);
    next
}
