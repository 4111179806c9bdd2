//! Relates an entry to those that take its place after a restore or a move to another datasource.
//!
//! Such an entry is called a *successor*. It needs its own id, because the old entry still exists
//! in the history or in a recycle bin. The two ids differ only in the last group of their UUIDs.
//! The prefix that they share is their *lineage*.
//!
//! Invariant: a rule that removes a right on an entry removes it on all entries of the same
//! lineage. Rules are matched by prefix instead of being copied to the successor, so this also
//! holds for a rule that is added during or after the restore or move.

pub(crate) mod index;

use skep_placement::ids::EntryId;

use crate::keys::ByIdKey;
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::ByIdRecord;

/// The length of the id prefix that identifies a lineage. The prefix has 74 random bits, and the
/// remaining 48 bits distinguish the successors.
const LINEAGE_BYTES: usize = 10;

/// The id prefix that identifies a lineage.
pub type Lineage = [u8; LINEAGE_BYTES];

/// Returns the id prefix shared by all entries of a lineage (its *relatives*). An id that starts
/// like that of the tree's root has no relatives, and is returned whole.
#[must_use]
pub fn of(entry: &[u8]) -> &[u8] {
    entry.get(..LINEAGE_BYTES).filter(|start| !EntryId::ROOT.0.starts_with(start)).unwrap_or(entry)
}

/// Returns true if two ids are equal or have the same lineage.
#[must_use]
pub fn are_related(one: &[u8], other: &[u8]) -> bool {
    of(one) == of(other)
}

/// Turns a newly generated id into that of a successor of `predecessor`.
#[must_use]
pub fn successor(predecessor: &[u8], mut drawn: [u8; 16]) -> [u8; 16] {
    let lineage = of(predecessor);
    if lineage.len() == LINEAGE_BYTES {
        drawn.split_at_mut(LINEAGE_BYTES).0.copy_from_slice(lineage);
    }
    drawn
}

/// Iterates over the stored entries of an entry's lineage, including deleted ones.
pub(crate) fn relatives(
    state: &dyn ReadState,
    entry: EntryId,
) -> impl Iterator<Item = Result<(ByIdKey, ByIdRecord), StateError>> {
    match Lineage::try_from(of(&entry.0)) {
        Ok(lineage) => read::rows::<ByIdKey>(state, &[&lineage], Direction::Forward),
        Err(_whole_id) => read::rows::<ByIdKey>(state, &[&entry], Direction::Forward),
    }
}
