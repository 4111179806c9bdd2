//! One group's view of the log. Requests take effect in memory immediately and reach the disk in
//! submission order.
//!
//! A request may carry an [`OnDurable`] callback. It runs on the writer thread once the request and
//! all earlier ones are durable, and must not block.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use super::error::LogError;
use super::files::LogFile;
use super::limits;
use super::memory::{GroupMemory, LogMemory, OnDurable};
use super::record::{GroupKey, LogEntry, LogPosition, Record, StoredVote, take_record};
use super::segment;
use super::shared::LogShared;
use super::slot::{EntrySlot, RecordLocation};
use super::synced_vote::SyncedVote;
use crate::format::fields::Fields;

/// A handle to one group's log. Clones refer to the same log.
#[derive(Clone)]
pub struct GroupLog {
    pub(super) shared: Arc<LogShared>,
    pub(super) key: GroupKey,
    /// The last vote that was saved through this handle or its clones.
    pub(crate) synced_vote: Arc<SyncedVote>,
}

impl fmt::Debug for GroupLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupLog").field("key", &self.key).finish_non_exhaustive()
    }
}

impl GroupLog {
    pub(super) fn new(shared: &Arc<LogShared>, key: GroupKey) -> Self {
        Self { shared: Arc::clone(shared), key, synced_vote: Arc::default() }
    }

    /// Returns the replica that this log belongs to.
    #[must_use]
    pub fn key(&self) -> GroupKey {
        self.key
    }

    /// Saves a vote.
    ///
    /// # Errors
    /// The group was removed or the log has stopped; nothing was changed and `done` is not called.
    pub fn submit_vote(&self, vote: StoredVote, done: OnDurable) -> Result<(), LogError> {
        self.change(|memory, key| {
            memory.group_mut(key)?.hard_state.vote = Some(vote);
            memory.enqueue(key, Some(Record::Vote(vote)), Some(done));
            Ok(())
        })
    }

    /// Appends entries. They are readable as soon as this returns.
    ///
    /// # Errors
    /// The indexes are not consecutive, an entry is too large, the group was removed or the log has
    /// stopped; nothing was changed and `done` is not called.
    pub fn submit_append(&self, entries: Vec<LogEntry>, done: OnDurable) -> Result<(), LogError> {
        self.change(|memory, key| {
            check_append(key, memory.group_mut(key)?, &entries)?;
            let mut done = Some(done);
            let count = entries.len();
            for (place, entry) in entries.into_iter().enumerate() {
                let last = place + 1 == count;
                memory.append(key, entry, if last { done.take() } else { None })?;
            }
            if done.is_some() {
                memory.enqueue(key, None, done);
            }
            Ok(())
        })
    }

    /// Removes the entries at and after index `from`.
    ///
    /// # Errors
    /// The group was removed or the log has stopped; nothing was changed and `done` is not called.
    pub fn submit_truncate(&self, from: u64, done: OnDurable) -> Result<(), LogError> {
        self.change(|memory, key| {
            memory.truncate(key, from)?;
            memory.enqueue(key, Some(Record::Truncate { from }), Some(done));
            Ok(())
        })
    }

    /// Removes the entries up to and including `upto`, which need not exist. Does nothing if they
    /// are already purged.
    ///
    /// # Errors
    /// There would be a gap between `upto` and the first remaining entry, the group was removed or
    /// the log has stopped; nothing was changed and `done` is not called.
    pub fn submit_purge(&self, upto: LogPosition, done: OnDurable) -> Result<(), LogError> {
        self.change(|memory, key| {
            let group = memory.group_mut(key)?;
            if group.hard_state.purged.is_some_and(|purged| purged.index >= upto.index) {
                memory.enqueue(key, None, Some(done));
                return Ok(());
            }
            let range = group.range();
            if !range.is_empty() && range.start > upto.index + 1 {
                return Err(LogError::OutOfOrder {
                    key,
                    expected: range.start,
                    found: upto.index + 1,
                });
            }
            memory.purge(key, upto)?;
            memory.enqueue(key, Some(Record::Purge(upto)), Some(done));
            Ok(())
        })
    }

    /// Records the commit position. It is written with the next batch, but does not trigger one.
    ///
    /// # Errors
    /// The group was removed or the log has stopped.
    pub fn note_committed(&self, committed: LogPosition) -> Result<(), LogError> {
        let mut memory = self.shared.memory();
        memory.check_running()?;
        memory.group_mut(self.key)?.hard_state.committed = Some(committed);
        memory.commit(self.key, committed);
        Ok(())
    }

    /// Returns the latest vote.
    ///
    /// # Errors
    /// The group was removed.
    pub fn vote(&self) -> Result<Option<StoredVote>, LogError> {
        self.shared.memory().group_mut(self.key).map(|group| group.hard_state.vote)
    }

    /// Returns the last position known to be committed.
    ///
    /// # Errors
    /// The group was removed.
    pub fn committed(&self) -> Result<Option<LogPosition>, LogError> {
        self.shared.memory().group_mut(self.key).map(|group| group.hard_state.committed)
    }

    /// Returns the last purged position and the last position. They are equal if the log is empty.
    ///
    /// # Errors
    /// The group was removed.
    pub fn bounds(&self) -> Result<(Option<LogPosition>, Option<LogPosition>), LogError> {
        self.shared
            .memory()
            .group_mut(self.key)
            .map(|group| (group.hard_state.purged, group.last()))
    }

    /// Returns the position of the entry at an index, if the log has it.
    ///
    /// # Errors
    /// The group was removed.
    pub fn position(&self, index: u64) -> Result<Option<LogPosition>, LogError> {
        Ok(self.shared.memory().group_mut(self.key)?.entry(index).map(|(position, ..)| position))
    }

    /// Reads the existing entries in `range`, up to `bytes_max` but at least one. Blocks on disk
    /// I/O if some are not cached.
    ///
    /// # Errors
    /// The group was removed, or a segment is damaged or cannot be read.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, LogError> {
        self.plan_read(range, bytes_max)?.run()
    }

    /// Captures the entries and files that a read needs, so that it can run without the lock.
    pub(super) fn plan_read(
        &self,
        range: Range<u64>,
        bytes_max: usize,
    ) -> Result<LogReadPlan, LogError> {
        let mut memory = self.shared.memory();
        let group = memory.group_mut(self.key)?;
        let there = group.range();
        let mut plan = LogReadPlan { key: self.key, entries: Vec::new(), files: BTreeMap::new() };
        let mut bytes = 0;
        for index in range.start.max(there.start)..range.end.min(there.end) {
            let (position, place, payload) = group.entry(index).expect("the index is in the range");
            let planned = match (payload, place) {
                (Some(payload), _) => {
                    bytes += payload.len();
                    PlannedEntry::Ready(LogEntry { position, payload })
                }
                (None, EntrySlot::At(location)) => {
                    bytes += usize::try_from(location.length).expect("a record fits into memory");
                    PlannedEntry::Stored(position, location)
                }
                (None, EntrySlot::Queued(_)) => {
                    unreachable!("an entry that is not written has its payload in memory")
                }
            };
            if bytes > bytes_max && !plan.entries.is_empty() {
                break;
            }
            plan.entries.push(planned);
        }
        for planned in &plan.entries {
            if let PlannedEntry::Stored(_, location) = planned {
                let file = memory
                    .files
                    .get(&location.segment)
                    .expect("a segment with entries that are not purged is open");
                plan.files.entry(location.segment).or_insert_with(|| Arc::clone(file));
            }
        }
        Ok(plan)
    }

    fn change(
        &self,
        change: impl FnOnce(&mut LogMemory, GroupKey) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        let mut memory = self.shared.memory();
        memory.check_running()?;
        change(&mut memory, self.key)?;
        drop(memory);
        self.shared.work.notify_one();
        Ok(())
    }
}

fn check_append(key: GroupKey, group: &GroupMemory, entries: &[LogEntry]) -> Result<(), LogError> {
    let mut expected = group.next_index();
    for entry in entries {
        let found = entry.position.index;
        match expected {
            Some(expected) if expected != found => {
                return Err(LogError::OutOfOrder { key, expected, found });
            }
            _ => expected = Some(found + 1),
        }
        if entry.payload.len() > limits::ENTRY_BYTES_MAX {
            return Err(LogError::TooLarge {
                length: entry.payload.len(),
                limit: limits::ENTRY_BYTES_MAX,
            });
        }
    }
    Ok(())
}

/// An entry of a read: either cached or still to be read from a segment.
enum PlannedEntry {
    Ready(LogEntry),
    Stored(LogPosition, RecordLocation),
}

/// The entries of a read. Keeps their segments open, since they may be unlinked meanwhile.
pub(super) struct LogReadPlan {
    key: GroupKey,
    entries: Vec<PlannedEntry>,
    files: BTreeMap<u64, Arc<dyn LogFile>>,
}

impl LogReadPlan {
    /// Returns true if the read needs no disk I/O.
    pub(super) fn is_in_memory(&self) -> bool {
        self.files.is_empty()
    }

    /// Reads the uncached entries, coalescing reads of nearby records.
    pub(super) fn run(self) -> Result<Vec<LogEntry>, LogError> {
        let mut entries = Vec::with_capacity(self.entries.len());
        let mut span: Option<SegmentSpan> = None;
        for (at, planned) in self.entries.iter().enumerate() {
            match planned {
                PlannedEntry::Ready(entry) => entries.push(entry.clone()),
                PlannedEntry::Stored(position, location) => {
                    if !span.as_ref().is_some_and(|span| span.holds(*location)) {
                        span = Some(self.read_span(at, *location)?);
                    }
                    let record = span
                        .as_ref()
                        .and_then(|span| span.get(*location))
                        .expect("the span was read for it");
                    entries.push(self.decode(*position, *location, record)?);
                }
            }
        }
        Ok(entries)
    }

    /// Reads a record and those that follow it closely.
    fn read_span(&self, at: usize, first: RecordLocation) -> Result<SegmentSpan, LogError> {
        let mut end = first.offset + first.length;
        for planned in self.entries.get(at + 1..).unwrap_or_default() {
            match planned {
                PlannedEntry::Stored(_, next)
                    if next.segment == first.segment
                        && next.offset >= end
                        && next.offset - end <= limits::READ_GAP_BYTES_MAX =>
                {
                    end = next.offset + next.length;
                }
                _ => break,
            }
        }
        let file = self.files.get(&first.segment).expect("the plan holds the files it needs");
        let mut bytes =
            vec![0; usize::try_from(end - first.offset).expect("a span fits into memory")];
        file.read_at(&mut bytes, u64::from(first.offset))
            .map_err(|error| LogError::io("read", segment::name(first.segment), error))?;
        Ok(SegmentSpan { segment: first.segment, offset: first.offset, bytes })
    }

    fn decode(
        &self,
        position: LogPosition,
        location: RecordLocation,
        record: &[u8],
    ) -> Result<LogEntry, LogError> {
        let damaged = |problem: String| {
            LogError::damaged(segment::name(location.segment), u64::from(location.offset), problem)
        };
        let mut fields = Fields::new(record);
        match take_record(&mut fields) {
            Ok((key, Record::Entry(entry))) if key == self.key && entry.position == position => {
                Ok(entry)
            }
            Ok(_) => Err(damaged(format!(
                "entry {} of {} is not where it was written",
                position.index, self.key
            ))),
            Err(error) => Err(damaged(error.to_string())),
        }
    }
}

/// A contiguous range of bytes read from a segment.
struct SegmentSpan {
    segment: u64,
    offset: u32,
    bytes: Vec<u8>,
}

impl SegmentSpan {
    fn holds(&self, location: RecordLocation) -> bool {
        self.get(location).is_some()
    }

    fn get(&self, location: RecordLocation) -> Option<&[u8]> {
        let start = usize::try_from(location.offset.checked_sub(self.offset)?).ok()?;
        let length = usize::try_from(location.length).ok()?;
        if location.segment == self.segment { self.bytes.get(start..start + length) } else { None }
    }
}
