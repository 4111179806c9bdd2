//! The log's in-memory state: each group's entry index and hard state, the payload cache, and the
//! writer's queue.
//!
//! Memory runs ahead of the disk, so an entry is readable as soon as it is appended. Invariants:
//!
//! - A group's entries have consecutive indexes.
//! - The cached payloads are a suffix of the group's entries.
//! - An entry stays cached until it has been written.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::LogError;
use super::files::LogFile;
use super::header::HardState;
use super::limits;
use super::record::{GroupKey, LogEntry, LogPosition, Record};
use super::slot::{EntrySlot, RecordLocation};

/// A callback that runs when a request is durable or has failed.
pub type OnDurable = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// Consecutive entries from one leader, from index `start` up to the next run.
#[derive(Clone, Copy, Debug)]
struct LeaderRun {
    start: u64,
    term: u64,
    leader: u64,
}

/// The log of one group.
#[derive(Debug, Default)]
pub(crate) struct GroupMemory {
    pub(crate) hard_state: HardState,
    /// The log index of the first element of `places`.
    first: u64,
    places: VecDeque<EntrySlot>,
    /// The bytes that the entries take on disk.
    pub(crate) stored_bytes: u64,
    leaders: VecDeque<LeaderRun>,
    /// Payloads of the last entries.
    cached: VecDeque<Bytes>,
}

/// The result of trying to evict a payload from the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Eviction {
    Dropped(usize),
    /// The payload was no longer cached.
    Gone,
    /// The entry is not on the disk yet.
    Unwritten,
}

impl GroupMemory {
    /// Creates a group without entries.
    pub(crate) fn new(hard_state: HardState) -> Self {
        Self { hard_state, ..Self::default() }
    }

    /// Returns the index range of the entries.
    pub(crate) fn range(&self) -> Range<u64> {
        self.first..self.first + length_of(&self.places)
    }

    /// Returns the position of the last entry, or the purge position if there are no entries.
    pub(crate) fn last(&self) -> Option<LogPosition> {
        let range = self.range();
        if range.is_empty() { self.hard_state.purged } else { self.position(range.end - 1) }
    }

    /// Returns the index that the next entry must have, or `None` if any index is allowed.
    pub(crate) fn next_index(&self) -> Option<u64> {
        if self.places.is_empty() {
            self.hard_state.purged.map(|purged| purged.index + 1)
        } else {
            Some(self.range().end)
        }
    }

    fn position(&self, index: u64) -> Option<LogPosition> {
        let run = self
            .leaders
            .partition_point(|run| run.start <= index)
            .checked_sub(1)
            .and_then(|run| self.leaders.get(run))?;
        Some(LogPosition { term: run.term, leader: run.leader, index })
    }

    /// Returns an entry's position, its location and, if cached, its payload.
    pub(crate) fn entry(&self, index: u64) -> Option<(LogPosition, EntrySlot, Option<Bytes>)> {
        let at = usize::try_from(index.checked_sub(self.first)?).ok()?;
        let place = *self.places.get(at)?;
        let payload = (at + self.cached.len())
            .checked_sub(self.places.len())
            .and_then(|at| self.cached.get(at))
            .cloned();
        Some((self.position(index)?, place, payload))
    }

    /// Appends an entry. The caller must have checked that its index is the next one.
    pub(crate) fn push(&mut self, position: LogPosition, place: EntrySlot, payload: Option<Bytes>) {
        if self.places.is_empty() {
            self.first = position.index;
        }
        assert_eq!(position.index, self.range().end, "entry indexes must be consecutive");
        if self
            .leaders
            .back()
            .is_none_or(|run| (run.term, run.leader) != (position.term, position.leader))
        {
            self.leaders.push_back(LeaderRun {
                start: position.index,
                term: position.term,
                leader: position.leader,
            });
        }
        assert!(
            payload.is_some() || matches!(place, EntrySlot::At(_)),
            "entry {} is neither cached nor on disk",
            position.index
        );
        self.places.push_back(place);
        self.stored_bytes += place.stored_bytes();
        match payload {
            Some(payload) => self.cached.push_back(payload),
            None => assert!(self.cached.is_empty(), "cached payloads must be a suffix of the log"),
        }
    }

    /// Removes the entries at and after `from`. Returns the cached bytes freed.
    pub(crate) fn truncate(&mut self, from: u64) -> usize {
        let mut freed = 0;
        while self.range().end > from
            && let Some(place) = self.places.pop_back()
        {
            self.stored_bytes -= place.stored_bytes();
            freed += self.cached.pop_back().map_or(0, |payload| payload.len());
        }
        while self.leaders.back().is_some_and(|run| run.start >= self.range().end) {
            self.leaders.pop_back();
        }
        freed
    }

    /// Removes the entries up to and including `upto`. Returns the cached bytes freed.
    pub(crate) fn purge(&mut self, upto: LogPosition) -> usize {
        let mut freed = 0;
        while self.first <= upto.index
            && let Some(place) = self.places.pop_front()
        {
            self.stored_bytes -= place.stored_bytes();
            self.first += 1;
            if self.cached.len() > self.places.len() {
                freed += self.cached.pop_front().map_or(0, |payload| payload.len());
            }
        }
        while self.leaders.get(1).is_some_and(|next| next.start <= self.first)
            || (self.places.is_empty() && !self.leaders.is_empty())
        {
            self.leaders.pop_front();
        }
        self.hard_state.purged = Some(upto);
        freed
    }

    /// Records where a queued entry was written, unless it has since been removed or replaced.
    fn locate(&mut self, index: u64, sequence: u64, location: RecordLocation) {
        let at = index.checked_sub(self.first).and_then(|at| usize::try_from(at).ok());
        if let Some(place) = at.and_then(|at| self.places.get_mut(at))
            && *place == EntrySlot::Queued(sequence)
        {
            *place = EntrySlot::At(location);
            self.stored_bytes += place.stored_bytes();
        }
    }

    fn evict(&mut self, index: u64) -> Eviction {
        if self.cached.is_empty() || index != self.range().end - length_of(&self.cached) {
            return Eviction::Gone;
        }
        match self.entry(index) {
            Some((_, EntrySlot::At(_), _)) => {
                Eviction::Dropped(self.cached.pop_front().map_or(0, |payload| payload.len()))
            }
            _ => Eviction::Unwritten,
        }
    }

    fn cached_bytes(&self) -> usize {
        self.cached.iter().map(Bytes::len).sum()
    }
}

fn length_of<T>(queue: &VecDeque<T>) -> u64 {
    u64::try_from(queue.len()).expect("a length fits into 64 bits")
}

/// A request queued for the writer. Without a record, it only waits for all earlier requests.
pub(crate) struct QueuedWrite {
    pub(crate) key: GroupKey,
    pub(crate) record: Option<Record>,
    pub(crate) sequence: u64,
    pub(crate) done: Option<OnDurable>,
}

/// All in-memory state of the log, guarded by one lock.
#[derive(Default)]
pub(crate) struct LogMemory {
    pub(crate) groups: BTreeMap<GroupKey, GroupMemory>,
    pub(crate) waiting: VecDeque<QueuedWrite>,
    /// Unwritten commit positions with their sequence numbers. Each position is added to a batch
    /// once all earlier requests have left the queue.
    committed: BTreeMap<GroupKey, (u64, LogPosition)>,
    next_sequence: u64,
    /// The total size of cached payloads. `cached_order` lists their entries in append order, and
    /// may include entries that have since been removed.
    cached_bytes: usize,
    cached_order: VecDeque<(GroupKey, u64)>,
    cached_bytes_max: usize,
    /// Segments to read from.
    pub(crate) files: BTreeMap<u64, Arc<dyn LogFile>>,
    pub(crate) closing: bool,
    /// The reason why the log has stopped, if it has.
    pub(crate) stopped: Option<Arc<str>>,
}

impl std::fmt::Debug for LogMemory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogMemory")
            .field("groups", &self.groups.len())
            .field("waiting", &self.waiting.len())
            .finish_non_exhaustive()
    }
}

impl LogMemory {
    /// Creates the state from the recovered groups and segments, with a limit for the cache.
    pub(crate) fn new(
        groups: BTreeMap<GroupKey, GroupMemory>,
        files: BTreeMap<u64, Arc<dyn LogFile>>,
        cached_bytes_max: usize,
    ) -> Self {
        Self { groups, files, cached_bytes_max, ..Self::default() }
    }

    /// Returns an error if the log has stopped or is closing.
    pub(crate) fn check_running(&self) -> Result<(), LogError> {
        match &self.stopped {
            Some(reason) => Err(LogError::Stopped { reason: Arc::clone(reason) }),
            None if self.closing => Err(LogError::Stopped { reason: "it was closed".into() }),
            None => Ok(()),
        }
    }

    /// Finds a group that was not removed.
    pub(crate) fn group_mut(&mut self, key: GroupKey) -> Result<&mut GroupMemory, LogError> {
        self.groups.get_mut(&key).ok_or(LogError::Removed { key })
    }

    /// Queues a record, a callback or both. Returns the request's sequence number.
    pub(crate) fn enqueue(
        &mut self,
        key: GroupKey,
        record: Option<Record>,
        done: Option<OnDurable>,
    ) -> u64 {
        let sequence = self.take_sequence();
        self.waiting.push_back(QueuedWrite { key, record, sequence, done });
        sequence
    }

    fn take_sequence(&mut self) -> u64 {
        self.next_sequence += 1;
        self.next_sequence
    }

    /// Appends a validated entry in memory and queues it for the writer.
    pub(crate) fn append(
        &mut self,
        key: GroupKey,
        entry: LogEntry,
        done: Option<OnDurable>,
    ) -> Result<(), LogError> {
        let position = entry.position;
        let payload = entry.payload.clone();
        self.group_mut(key)?;
        let sequence = self.enqueue(key, Some(Record::Entry(entry)), done);
        self.cached_bytes += payload.len();
        self.cached_order.push_back((key, position.index));
        self.group_mut(key)?.push(position, EntrySlot::Queued(sequence), Some(payload));
        Ok(())
    }

    /// Removes a group's entries at and after `from`.
    pub(crate) fn truncate(&mut self, key: GroupKey, from: u64) -> Result<(), LogError> {
        let freed = self.group_mut(key)?.truncate(from);
        self.cached_bytes -= freed;
        Ok(())
    }

    /// Removes a group's entries up to and including `upto`.
    pub(crate) fn purge(&mut self, key: GroupKey, upto: LogPosition) -> Result<(), LogError> {
        let freed = self.group_mut(key)?.purge(upto);
        self.cached_bytes -= freed;
        Ok(())
    }

    /// Forgets a group.
    pub(crate) fn remove(&mut self, key: GroupKey) -> Result<(), LogError> {
        let group = self.groups.remove(&key).ok_or(LogError::Removed { key })?;
        self.cached_bytes -= group.cached_bytes();
        self.committed.remove(&key);
        Ok(())
    }

    /// Records a commit position to be written with the next batch.
    pub(crate) fn commit(&mut self, key: GroupKey, position: LogPosition) {
        let sequence = self.take_sequence();
        self.committed.insert(key, (sequence, position));
    }

    /// Dequeues requests up to the batch size limit, or a single larger one.
    pub(crate) fn take_batch(&mut self) -> Vec<QueuedWrite> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some(waiting) = self.waiting.front() {
            bytes += waiting.record.as_ref().map_or(0, Record::length);
            if bytes > limits::BATCH_BYTES_MAX && !taken.is_empty() {
                break;
            }
            taken.extend(self.waiting.pop_front());
        }
        taken
    }

    /// Takes the commit positions that are older than every queued request, so that none is written
    /// before its entry.
    pub(crate) fn take_committed(&mut self) -> Vec<(GroupKey, LogPosition)> {
        let before = self.waiting.front().map_or(u64::MAX, |waiting| waiting.sequence);
        let ready: Vec<_> = self
            .committed
            .iter()
            .filter(|(_, (sequence, _))| *sequence < before)
            .map(|(key, (_, at))| (*key, *at))
            .collect();
        for (key, _) in &ready {
            self.committed.remove(key);
        }
        ready
    }

    /// Returns true if any group's first entry is stored in `segment`.
    pub(crate) fn has_log_starting_in(&self, segment: u64) -> bool {
        self.groups
            .values()
            .filter_map(|group| group.places.front())
            .any(|place| matches!(place, EntrySlot::At(at) if at.segment == segment))
    }

    /// Returns true if there are unwritten commit positions.
    pub(crate) fn has_committed(&self) -> bool {
        !self.committed.is_empty()
    }

    /// Records where an entry was written.
    pub(crate) fn locate(
        &mut self,
        key: GroupKey,
        index: u64,
        sequence: u64,
        location: RecordLocation,
    ) {
        if let Some(group) = self.groups.get_mut(&key) {
            group.locate(index, sequence, location);
        }
    }

    /// Evicts the oldest payloads until the cache is within its limits. Stops at an unwritten
    /// entry.
    pub(crate) fn evict(&mut self) {
        while self.cached_bytes > self.cached_bytes_max
            || self.cached_order.len() > limits::CACHE_ENTRIES_MAX
        {
            let Some((key, index)) = self.cached_order.front().copied() else { return };
            match self.groups.get_mut(&key).map_or(Eviction::Gone, |group| group.evict(index)) {
                Eviction::Unwritten => return,
                Eviction::Gone => {}
                Eviction::Dropped(bytes) => self.cached_bytes -= bytes,
            }
            self.cached_order.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_placement::ids::{GroupId, RaftId};

    use super::*;

    const KEY: GroupKey = GroupKey { group: GroupId(1), raft: RaftId(1) };

    fn entry(index: u64) -> LogEntry {
        LogEntry {
            position: LogPosition { term: index / 3, leader: 1, index },
            payload: Bytes::from(vec![0; 10]),
        }
    }

    fn location(index: u64) -> RecordLocation {
        RecordLocation { segment: 1, offset: u32::try_from(index).expect("small"), length: 1 }
    }

    #[test]
    fn payloads_leave_memory_oldest_first_and_never_before_they_are_written() {
        let mut memory = LogMemory { cached_bytes_max: 35, ..LogMemory::default() };
        memory.groups.insert(KEY, GroupMemory::default());
        for index in 0..6 {
            memory.append(KEY, entry(index), None).expect("the group is there");
        }
        memory.evict();
        assert_eq!(memory.cached_bytes, 60, "nothing is written yet");
        for waiting in memory.take_batch() {
            let Some(Record::Entry(entry)) = waiting.record else { panic!("only entries wait") };
            memory.locate(
                KEY,
                entry.position.index,
                waiting.sequence,
                location(entry.position.index),
            );
        }
        memory.evict();
        assert_eq!(memory.cached_bytes, 30, "the oldest half is evicted");
        let group = memory.groups.get(&KEY).expect("the group is there");
        let there: Vec<bool> =
            (0..6).map(|index| group.entry(index).expect("it exists").2.is_some()).collect();
        assert_eq!(there, [false, false, false, true, true, true], "the last ones stay");
    }

    #[test]
    fn truncated_and_purged_entries_are_gone_with_their_leaders() {
        let mut memory = LogMemory { cached_bytes_max: 1000, ..LogMemory::default() };
        memory.groups.insert(KEY, GroupMemory::default());
        for index in 0..9 {
            memory.append(KEY, entry(index), None).expect("the group is there");
        }
        memory.truncate(KEY, 7).expect("the group is there");
        memory.purge(KEY, entry(4).position).expect("the group is there");
        let group = memory.groups.get(&KEY).expect("the group is there");
        assert_eq!(group.range(), 5..7, "what is left");
        assert_eq!(group.last(), Some(entry(6).position), "the last one");
        assert_eq!(
            group.entry(5).expect("it exists").0,
            entry(5).position,
            "the leader before is known"
        );
        assert_eq!(memory.cached_bytes, 20, "two payloads are left");
        memory.truncate(KEY, 0).expect("the group is there");
        let group = memory.groups.get(&KEY).expect("the group is there");
        assert_eq!(
            (group.last(), group.next_index()),
            (Some(entry(4).position), Some(5)),
            "empty after the purge"
        );
    }

    #[test]
    fn a_commit_position_is_never_written_before_its_entry() {
        let mut memory = LogMemory { cached_bytes_max: 1000, ..LogMemory::default() };
        memory.groups.insert(KEY, GroupMemory::default());
        memory.append(KEY, entry(0), None).expect("the group is there");
        memory.commit(KEY, entry(0).position);
        assert!(memory.take_committed().is_empty(), "its entry still waits");
        assert_eq!(memory.take_batch().len(), 1, "the entry is taken");
        assert_eq!(
            memory.take_committed(),
            vec![(KEY, entry(0).position)],
            "it can be written now"
        );
    }
}
