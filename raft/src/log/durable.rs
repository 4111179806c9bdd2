//! A summary of the durable log: each group's hard state, and the groups that need each segment.
//!
//! Recovery and the writer update it with the same code, so a new segment's header always matches
//! the state that recovery would compute.

use std::collections::BTreeMap;

use skep_placement::ids::GroupId;

use super::end_mark::LogEnd;
use super::header::HardState;
use super::record::{GroupKey, Record};

/// A segment's size and the groups that still need it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SegmentUse {
    pub(crate) bytes: u64,
    /// For each group with unpurged entries in the segment, an upper bound on their indexes.
    pub(crate) last_index: BTreeMap<GroupKey, u64>,
}

/// The durable state of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DurableState {
    pub(crate) hard_state: BTreeMap<GroupKey, HardState>,
    pub(crate) segments: BTreeMap<u64, SegmentUse>,
}

impl DurableState {
    /// Applies a record that is stored in `segment`.
    pub(crate) fn apply(&mut self, segment: u64, key: GroupKey, record: &Record) {
        match record {
            Record::Vote(vote) => self.hard_state.entry(key).or_default().vote = Some(*vote),
            Record::Committed(position) => {
                self.hard_state.entry(key).or_default().committed = Some(*position);
            }
            Record::Entry(entry) => {
                let last =
                    self.segments.entry(segment).or_default().last_index.entry(key).or_default();
                *last = entry.position.index.max(*last);
            }
            Record::Truncate { from } => self.lower_last_index(key, *from),
            Record::Purge(upto) => {
                self.hard_state.entry(key).or_default().purged = Some(*upto);
                for segment in self.segments.values_mut() {
                    if segment.last_index.get(&key).is_some_and(|last| *last <= upto.index) {
                        segment.last_index.remove(&key);
                    }
                }
            }
            Record::Removed => {
                self.hard_state.remove(&key);
                for segment in self.segments.values_mut() {
                    segment.last_index.remove(&key);
                }
            }
        }
    }

    fn lower_last_index(&mut self, key: GroupKey, from: u64) {
        for segment in self.segments.values_mut() {
            match (segment.last_index.get_mut(&key), from.checked_sub(1)) {
                (Some(last), Some(kept)) => *last = kept.min(*last),
                (Some(_), None) => {
                    segment.last_index.remove(&key);
                }
                (None, _) => {}
            }
        }
        // After a truncation, a segment's remaining entries may all be purged already.
        if let Some(purged) = self.hard_state.get(&key).and_then(|hard_state| hard_state.purged) {
            for segment in self.segments.values_mut() {
                if segment.last_index.get(&key).is_some_and(|last| *last <= purged.index) {
                    segment.last_index.remove(&key);
                }
            }
        }
    }

    /// Returns the oldest segment if no group needs it and it is not the only one.
    pub(crate) fn removable(&self) -> Option<u64> {
        let (oldest, segment) = self.segments.first_key_value()?;
        (self.segments.len() > 1 && segment.last_index.is_empty()).then_some(*oldest)
    }

    /// Returns the groups that need the oldest segment, unless it is the only one.
    pub(crate) fn pinning(&self) -> Vec<GroupKey> {
        match self.segments.first_key_value() {
            Some((_, oldest)) if self.segments.len() > 1 => {
                oldest.last_index.keys().copied().collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns each group's last index in the oldest segments: those that are retired, or do not
    /// fit into `room_bytes`.
    pub(crate) fn excess(
        &self,
        room_bytes: u64,
        is_retired: impl Fn(u64) -> bool,
    ) -> BTreeMap<GroupKey, u64> {
        let mut left_bytes = self.kept_bytes();
        let mut indexes = BTreeMap::new();
        for (number, segment) in &self.segments {
            if left_bytes <= room_bytes && !is_retired(*number) {
                break;
            }
            left_bytes -= segment.bytes;
            indexes.extend(&segment.last_index);
        }
        indexes
    }

    /// Returns the end of the log, given the number of its last batch.
    pub(crate) fn end(&self, batch: u64) -> LogEnd {
        let system = self.hard_state.keys().rfind(|key| key.group == GroupId::SYSTEM);
        LogEnd { system: system.map(|key| key.raft).unwrap_or_default(), batch }
    }

    /// Returns the total size of all segments.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.segments.values().map(|segment| segment.bytes).sum()
    }
}
