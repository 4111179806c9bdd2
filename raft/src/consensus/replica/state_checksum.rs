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
/// The number of bytes of short rows that are hashed together, because each call has a fixed cost.
const GATHERED_BYTES: usize = 2_048;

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
        let mut checksum = self.last.checksum;
        let mut gathered = Vec::with_capacity(2 * GATHERED_BYTES);
        for (family, key, new) in changes.iter() {
            let value: &[u8] = new.map(AsRef::as_ref).unwrap_or_default();
            gathered.extend_from_slice(&[u8::from(new.is_some()), family as u8]);
            gathered.extend_from_slice(&length(key));
            gathered.extend_from_slice(key);
            gathered.extend_from_slice(&length(value));
            if gathered.len() + value.len() <= GATHERED_BYTES {
                gathered.extend_from_slice(value);
            } else {
                checksum = crc32c::crc32c_append(crc32c::crc32c_append(checksum, &gathered), value);
                gathered.clear();
            }
        }
        crc32c::crc32c_append(checksum, &gathered)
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
    fn the_checksum_is_that_of_all_rows_in_one_piece() {
        let (mut changes, mut whole) = (Changes::new(), Vec::new());
        for key in 0..100_u8 {
            let value = vec![key; usize::from(key) * 37];
            whole.extend([1, 2, 1, 0, 0, 0, 0, 0, 0, 0, key]);
            whole.extend((value.len() as u64).to_le_bytes());
            whole.extend_from_slice(&value);
            changes.put(Family::Data, vec![key].into(), value.into());
            assert_eq!(StateChecksum::default().after(&changes), crc32c::crc32c(&whole));
        }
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
