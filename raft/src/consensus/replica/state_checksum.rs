//! A running checksum of all changes to a replica's state, for detecting diverged replicas.
//!
//! Each entry's changes extend the previous checksum. Replicas at the same index therefore have the
//! same checksum, unless one applied an entry differently, after which they always differ. The
//! checksum is stored in the state and travels with snapshots. It does not detect corruption on
//! disk; the store's own checksums do that.

use std::collections::VecDeque;

use skep_metadata::keys::ChecksumKey;
use skep_metadata::state::read;
use skep_metadata::store::{Changes, ReadState, StateError};

use crate::wire::raft::v1::StateMark;

/// The number of entries between two retained checksums. Replicas retain them at the same indexes,
/// so they can be compared even if one replica is ahead.
const ENTRIES_PER_MARK: u64 = 128;
/// The maximum number of past checksums kept.
const MARKS_MAX: usize = 32;

/// The checksum of a replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct StateChecksum {
    /// The checksum after the last entry.
    last: StateMark,
    marks: VecDeque<StateMark>,
}

impl StateChecksum {
    /// Loads the checksum of a state that is applied up to `index`. An empty state has checksum 0.
    pub(crate) fn read(state: &dyn ReadState, index: u64) -> Result<Self, StateError> {
        let stored = read::get(state, &ChecksumKey {})?.unwrap_or(0);
        let checksum = u32::try_from(stored)
            .map_err(|_too_great| StateError::corrupt("a checksum with more than 32 bits"))?;
        Ok(Self { last: StateMark { index, checksum }, marks: VecDeque::new() })
    }

    /// Returns the checksum after further changes.
    pub(crate) fn after(&self, changes: &Changes) -> u32 {
        let length = |bytes: &[u8]| u64::try_from(bytes.len()).unwrap_or(u64::MAX).to_le_bytes();
        changes.iter().fold(self.last.checksum, |value, (family, key, new)| {
            let value = crc32c::crc32c_append(value, &[u8::from(new.is_some()), family as u8]);
            let new = new.map(AsRef::as_ref).unwrap_or_default();
            [&length(key)[..], key, &length(new)[..], new]
                .into_iter()
                .fold(value, crc32c::crc32c_append)
        })
    }

    /// Records the checksum after an entry.
    pub(crate) fn set(&mut self, index: u64, checksum: u32) {
        self.last = StateMark { index, checksum };
        if index.is_multiple_of(ENTRIES_PER_MARK) {
            self.marks.push_back(self.last);
            if self.marks.len() > MARKS_MAX {
                self.marks.pop_front();
            }
        }
    }

    /// Returns the retained checksums, ending with that of the last entry.
    pub(crate) fn marks(&self) -> Vec<StateMark> {
        self.marks.iter().copied().filter(|mark| *mark != self.last).chain([self.last]).collect()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use skep_metadata::store::Family;

    fn changes(rows: &[(&'static str, Option<&'static str>)]) -> Changes {
        let mut changes = Changes::new();
        for (key, value) in rows {
            match value {
                Some(value) => changes.put(Family::Tree, Bytes::from(*key), Bytes::from(*value)),
                None => changes.delete(Family::Tree, Bytes::from(*key)),
            }
        }
        changes
    }

    #[test]
    fn every_difference_counts() {
        let empty = StateChecksum::default();
        let one = empty.after(&changes(&[("a", Some("b")), ("c", None)]));
        assert_eq!(
            one,
            empty.after(&changes(&[("c", None), ("a", Some("b"))])),
            "the order of writes does not matter"
        );
        for other in [
            &[("a", Some("b"))][..],
            &[("a", Some("b")), ("c", Some(""))],
            &[("ab", Some("")), ("c", None)],
            &[("a", Some("c")), ("c", None)],
        ] {
            assert_ne!(one, empty.after(&changes(other)), "{other:?}");
        }
        let mut later = StateChecksum::default();
        later.set(1, one);
        assert_ne!(
            later.after(&changes(&[("d", None)])),
            empty.after(&changes(&[("d", None)])),
            "earlier entries affect the checksum"
        );
        assert_eq!(later.after(&Changes::new()), one, "an entry without changes leaves it");
    }

    #[test]
    fn replicas_at_different_indexes_share_marks() {
        let mut ahead = StateChecksum::default();
        (1..=10_000).for_each(|index| ahead.set(index, u32::try_from(index).expect("small")));
        let marks = ahead.marks();
        assert_eq!(marks.last(), Some(&StateMark { index: 10_000, checksum: 10_000 }));
        assert!(marks.len() <= MARKS_MAX + 1 && marks.iter().any(|mark| mark.index == 9_984));
    }
}
