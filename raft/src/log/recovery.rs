//! Rebuilds the log's state from its segments at startup, without modifying them.
//!
//! - An invalid batch is a torn tail only if it is in the last segment and no valid batch follows
//!   it. Anything else is corruption, and recovery fails.
//! - If a segment starts with batch number n, batches n and later in earlier segments are ignored:
//!   the segment *supersedes* them.
//! - The last valid batch may never have been synced, so it is held back for the caller to rewrite.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_placement::ids::{ClusterId, NodeId};

use super::batch::{BatchBody, BatchCopy, HEAD_BYTES, PlacedRecord, find_batch};
use super::cipher::SegmentCipher;
use super::durable::{DurableState, SegmentUse};
use super::error::LogError;
use super::files::{LogFile, LogFiles};
use super::header::{HardState, LogSegmentHeader};
use super::limits;
use super::memory::GroupMemory;
use super::record::{GroupKey, Record};
use super::segment;
use super::slot::{EntrySlot, RecordLocation};

/// The bytes read to decode a header. This covers a header with the maximum number of groups.
const HEADER_BYTES_MAX: u64 = 1024 * 1024;

/// The cluster and node that the log must belong to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogOwner {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
}

/// The recovered state, with every batch but the last replayed.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    pub(crate) groups: BTreeMap<GroupKey, GroupMemory>,
    pub(crate) durable: DurableState,
    pub(crate) files: BTreeMap<u64, Arc<dyn LogFile>>,
    /// The last valid batch.
    pub(crate) last: Option<HeldBatch>,
    /// The number of the next batch.
    pub(crate) next_number: u64,
    /// The number of the next segment.
    pub(crate) next_segment: u64,
    /// True once a segment has been found that is not entirely superseded.
    begun: bool,
    /// A segment's name and the hard states in its header, to be compared with the replayed state
    /// before the segment's first batch is replayed.
    unchecked: Option<(String, BTreeMap<GroupKey, HardState>)>,
}

/// A valid batch that has not been replayed yet, and its location.
#[derive(Clone, Debug)]
pub(crate) struct HeldBatch {
    pub(crate) number: u64,
    pub(crate) body: BatchBody,
    segment: u64,
    offset: u64,
}

/// A segment before its batches are read.
struct LogSegment {
    number: u64,
    name: String,
    file: Arc<dyn LogFile>,
    length: u64,
    header: LogSegmentHeader,
    cipher: SegmentCipher,
    start: u64,
}

/// Reads the whole log.
///
/// # Errors
/// The log is corrupt or unreadable, has an unknown version, or belongs to another node or cluster.
pub(crate) fn recover(files: &dyn LogFiles, identity: LogOwner) -> Result<Recovery, LogError> {
    let segments = open_segments(files, identity)?;
    let mut recovery = Recovery { next_number: 1, next_segment: 1, ..Recovery::default() };
    for (place, segment) in segments.iter().enumerate() {
        let later = segments.get(place + 1..).unwrap_or_default();
        // Later segments supersede this one from their first batch number onwards.
        let end = later.iter().map(|later| later.header.first).min();
        recovery.read_segment(segment, end)?;
    }
    Ok(recovery)
}

fn open_segments(files: &dyn LogFiles, identity: LogOwner) -> Result<Vec<LogSegment>, LogError> {
    let names =
        files.list().map_err(|error| LogError::io("list the folder of", files.folder(), error))?;
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| segment::number(name)).collect();
    numbers.sort_unstable();
    // Segment numbers may have gaps: a power cut can lose a segment that one startup created and
    // the next superseded. The batch numbers show whether any data is missing.
    numbers.into_iter().map(|number| open_segment(files, identity, number)).collect()
}

fn open_segment(
    files: &dyn LogFiles,
    identity: LogOwner,
    number: u64,
) -> Result<LogSegment, LogError> {
    let name = segment::name(number);
    let file = files.open(&name).map_err(|error| LogError::io("open", &name, error))?;
    let length = file.length().map_err(|error| LogError::io("read", &name, error))?;
    let head = read(file.as_ref(), &name, length.min(HEADER_BYTES_MAX))?;
    let (header, start) = LogSegmentHeader::decode(&name, &head)?;
    if header.cluster != identity.cluster {
        return Err(LogError::WrongCluster {
            file: name,
            expected: identity.cluster,
            found: header.cluster,
        });
    }
    if header.node != identity.node {
        return Err(LogError::WrongNode {
            file: name,
            expected: identity.node,
            found: header.node,
        });
    }
    if header.segment != number {
        return Err(LogError::damaged(
            name,
            0,
            format!("its header belongs to segment {}", header.segment),
        ));
    }
    let cipher = SegmentCipher::open(files, &name, header.key_prefix.as_ref())?;
    Ok(LogSegment { number, name, file, length, header, cipher, start })
}

fn read(file: &dyn LogFile, name: &str, length: u64) -> Result<Vec<u8>, LogError> {
    let mut bytes = vec![0; usize::try_from(length).expect("a segment fits into memory")];
    file.read_at(&mut bytes, 0).map_err(|error| LogError::io("read", name, error))?;
    Ok(bytes)
}

impl Recovery {
    /// Replays a segment's batches before number `end`. A later segment proves that they were
    /// durable. If `end` is `None`, replays up to the end of the file or a torn tail.
    fn read_segment(&mut self, segment: &LogSegment, end: Option<u64>) -> Result<(), LogError> {
        self.next_segment = segment.number + 1;
        self.files.insert(segment.number, segment.cipher.reader(&segment.file));
        self.durable
            .segments
            .insert(segment.number, SegmentUse { bytes: segment.length, ..SegmentUse::default() });
        if end.is_some_and(|end| end <= segment.header.first) {
            // A restart superseded this segment from its first batch, so all of it is ignored.
            return Ok(());
        }
        if !self.begun {
            self.begin(&segment.header);
        }
        if segment.header.first != self.next_number {
            let problem = format!(
                "its first batch is {}, batch {} was expected",
                segment.header.first, self.next_number
            );
            return Err(LogError::damaged(&segment.name, 0, problem));
        }
        self.unchecked = Some((segment.name.clone(), segment.header.hard_state.clone()));
        let bytes = read(segment.file.as_ref(), &segment.name, segment.length)?;
        let mut offset = segment.start;
        while end.is_none_or(|end| self.next_number < end) {
            let Some(found) = next_batch(segment, &bytes, offset, self.next_number)? else { break };
            offset = found.next;
            self.hold(HeldBatch {
                number: self.next_number,
                body: found.body,
                segment: segment.number,
                offset: found.offset,
            })?;
            self.next_number += 1;
        }
        match end {
            Some(end) if self.next_number < end => {
                let problem = format!(
                    "batch {} is bad or missing, and a later segment proves that it was written",
                    self.next_number
                );
                Err(LogError::damaged(&segment.name, offset, problem))
            }
            _ => Ok(()),
        }
    }

    /// Returns the error for a problem at the end of the newest segment.
    pub(crate) fn damaged_end(&self, problem: String) -> LogError {
        let newest = self.next_segment - 1;
        let length = self.durable.segments.get(&newest).map_or(0, |segment| segment.bytes);
        LogError::damaged(segment::name(newest), length, problem)
    }

    /// Initialises the state from the header of the oldest segment that is not superseded.
    fn begin(&mut self, header: &LogSegmentHeader) {
        self.begun = true;
        self.next_number = header.first;
        self.durable.hard_state.clone_from(&header.hard_state);
        self.groups = header
            .hard_state
            .iter()
            .map(|(key, hard_state)| (*key, GroupMemory::new(*hard_state)))
            .collect();
    }

    /// Replays the batch that was held back, and holds back this one instead. The last batch of the
    /// log thus stays unreplayed, because it must be rewritten first.
    fn hold(&mut self, batch: HeldBatch) -> Result<(), LogError> {
        if let Some(held) = self.last.replace(batch) {
            self.replay_batch(&held.body, held.segment, held.offset)?;
        }
        match self.unchecked.take() {
            Some((name, hard_state)) if hard_state != self.durable.hard_state => {
                Err(LogError::damaged(
                    name,
                    0,
                    "the group states in its header do not match the preceding batches",
                ))
            }
            _ => Ok(()),
        }
    }

    /// Replays the batch that starts at `offset` in `segment`.
    pub(crate) fn replay_batch(
        &mut self,
        body: &BatchBody,
        segment: u64,
        offset: u64,
    ) -> Result<(), LogError> {
        let damaged = |problem: String| LogError::damaged(segment::name(segment), offset, problem);
        let placed = body.decode().map_err(|error| {
            damaged(format!("a batch with a valid checksum cannot be decoded: {error}"))
        })?;
        for placed in placed {
            let index = match &placed.record {
                Record::Entry(entry) => entry.position.index,
                _ => 0,
            };
            let location = placed.location(segment, offset);
            self.durable.apply(segment, placed.key, &placed.record);
            if !self.replay(placed.key, placed.record, location) {
                return Err(damaged(format!(
                    "entry {index} of {} does not follow the one before it",
                    placed.key
                )));
            }
        }
        Ok(())
    }

    /// Applies a record in memory. Returns false if it contradicts earlier records. Older segments
    /// may have been deleted, so a group may start at any index; [`Self::finish`] checks for gaps.
    fn replay(&mut self, key: GroupKey, record: Record, location: RecordLocation) -> bool {
        if record == Record::Removed {
            self.groups.remove(&key);
            return true;
        }
        let group = self.groups.entry(key).or_default();
        match record {
            Record::Vote(vote) => group.hard_state.vote = Some(vote),
            Record::Committed(position) => group.hard_state.committed = Some(position),
            Record::Truncate { from } => {
                group.truncate(from);
            }
            Record::Purge(upto) => {
                group.purge(upto);
            }
            Record::Entry(entry) => {
                let index = entry.position.index;
                let follows = if group.range().is_empty() {
                    group.hard_state.purged.is_none_or(|purged| purged.index < index)
                } else {
                    group.range().end == index
                };
                if !follows {
                    return false;
                }
                group.push(entry.position, EntrySlot::At(location), None);
            }
            Record::Removed => {}
        }
        true
    }

    /// Replays the last batch at the location where it will be rewritten. Fails if entries are
    /// missing after a group's purge position.
    pub(crate) fn finish(
        &mut self,
        segment: u64,
        offset: u64,
    ) -> Result<Option<HeldBatch>, LogError> {
        let newest = self.files.last_key_value().map_or(segment, |(newest, _)| *newest);
        self.durable.segments.insert(segment, SegmentUse::default());
        let last = self.last.take();
        if let Some(last) = &last {
            self.replay_batch(&last.body, segment, offset)?;
        }
        for (key, group) in &self.groups {
            if let Some(purged) = group.hard_state.purged
                && !group.range().is_empty()
                && group.range().start != purged.index + 1
            {
                let problem = format!(
                    "{key} is purged up to entry {}, but its next entry is {}",
                    purged.index,
                    group.range().start
                );
                return Err(LogError::damaged(segment::name(newest), 0, problem));
            }
        }
        Ok(last)
    }
}

impl PlacedRecord {
    /// Returns the record's location, given that its batch starts at `offset` in `segment`.
    pub(crate) fn location(&self, segment: u64, offset: u64) -> RecordLocation {
        let start = u64::try_from(self.start).expect("a length fits into 64 bits");
        RecordLocation {
            segment,
            offset: u32::try_from(offset + start).expect("a segment is smaller than 4 GiB"),
            length: u32::try_from(self.length).expect("a record is smaller than 4 GiB"),
        }
    }
}

/// A valid batch, the offset of the copy that was read, and the offset of the following batch.
struct NextBatch {
    body: BatchBody,
    offset: u64,
    next: u64,
}

/// Reads batch number `expected` at `offset`. Returns `None` if there is no valid batch at or after
/// that offset.
fn next_batch(
    segment: &LogSegment,
    bytes: &[u8],
    offset: u64,
    expected: u64,
) -> Result<Option<NextBatch>, LogError> {
    let sector = segment.header.sector;
    let damaged = |problem: String| LogError::damaged(&segment.name, offset, problem);
    let at = |offset: u64| usize::try_from(offset).ok().and_then(|start| bytes.get(start..));
    if let Some(found) = at(offset).and_then(|bytes| find_batch(bytes, segment.header.salt)) {
        if found.number != expected || found.copy == BatchCopy::Second {
            return Err(damaged(format!(
                "found batch {} where batch {expected} was expected",
                found.number
            )));
        }
        let next = offset
            + found.padded_bytes(sector) * if found.copy == BatchCopy::First { 2 } else { 1 };
        return Ok(Some(NextBatch { body: found.to_body(&segment.cipher, offset), offset, next }));
    }
    let mut later = offset + u64::from(sector);
    while let Some(rest) = at(later).filter(|rest| rest.len() >= HEAD_BYTES) {
        // Ignore a match with a lower number than expected. It can only be payload bytes that
        // happen to look like a batch.
        if let Some(found) =
            find_batch(rest, segment.header.salt).filter(|found| found.number >= expected)
        {
            if found.number == expected
                && found.copy == BatchCopy::Second
                && later == offset + found.padded_bytes(sector)
            {
                let next = later + found.padded_bytes(sector);
                let body = found.to_body(&segment.cipher, later);
                return Ok(Some(NextBatch { body, offset: later, next }));
            }
            let problem = format!(
                "batch {expected} is bad, but is followed by valid batch {} at byte {later}",
                found.number
            );
            return Err(damaged(problem));
        }
        later += u64::from(sector);
    }
    Ok(None)
}

/// Fails if the newest segment is gone, or if there is no log and `allow_empty` is not set.
pub(crate) fn check_present(
    files: &dyn LogFiles,
    recovery: &Recovery,
    allow_empty: bool,
) -> Result<(), LogError> {
    if let Some(newest) = files.newest_segment().filter(|newest| *newest >= recovery.next_segment) {
        return Err(LogError::damaged(segment::name(newest), 0, "the file is missing"));
    }
    if recovery.files.is_empty() && !allow_empty {
        Err(LogError::Missing { folder: files.folder() })
    } else {
        Ok(())
    }
}

/// Fails if an end mark shows that the log has lost batches. The recovery must be finished.
pub(crate) fn check_end(files: &dyn LogFiles, recovery: &Recovery) -> Result<(), LogError> {
    let marks = files.marks_beyond(recovery.durable.end(recovery.next_number - 1));
    if marks.is_empty() {
        return Ok(());
    }
    Err(recovery.damaged_end(format!(
        "the log has lost acknowledged writes, because it was shortened or put back to an old copy \
         (if this is the only node, deleting {} accepts that loss)",
        marks.join(" and ")
    )))
}

/// Checks that a log with `count` groups has room for another.
pub(crate) fn check_group_count(count: usize) -> Result<(), LogError> {
    if count < limits::GROUPS_MAX {
        Ok(())
    } else {
        Err(LogError::TooManyGroups { limit: limits::GROUPS_MAX })
    }
}
