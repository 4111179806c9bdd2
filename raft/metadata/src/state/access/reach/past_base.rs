//! Judges the entry at which a path into the past begins, such as the root of a share.
//!
//! Invariant: the past below that entry allows no more than it did where the entry was at that
//! instant. An entry records only when it last left each place, so every place that it has left
//! since the instant counts.

use skep_placement::ids::EntryId;

use super::{Sight, Trail, former_places};
use crate::state::limits;
use crate::state::rights::bits;
use crate::store::StateError;

impl Sight<'_> {
    /// Computes the rights on a folder or file for a read at the instant `at`, which is 0 for the
    /// present. They are those of [`Self::last_trail`], less what any former place withholds.
    pub(crate) fn base_trail(&self, base: EntryId, at: u64) -> Result<Trail, StateError> {
        let mut trail = self.last_trail(base)?;
        let [above @ .., _] = &trail.chain[..] else { return Ok(trail) };
        if at == 0 {
            return Ok(trail);
        }
        let mut was_recycled = false;
        for place in former_places::collect(self.state, base, above)?.iter().rev() {
            // In a recycle bin, the restrictions of the place before it still applied.
            if place.left_at <= at && !was_recycled {
                break;
            }
            let chain: Vec<EntryId> = former_places::ancestors(place).chain([base]).collect();
            if chain.first() != Some(&EntryId::ROOT)
                || trail.former.len() == limits::JUDGED_PLACES_MAX
            {
                return Ok(Trail { rights: 0, is_hidden: true, former: Vec::new(), ..trail });
            }
            was_recycled = former_places::is_in_bin(self.state, place)?;
            let former = self.judged(Trail { chain, at, ..Trail::UNRESTRICTED });
            trail.rights &= left_by(former.rights);
            trail.former.push(former);
        }
        Ok(Trail { at, ..trail })
    }
}

/// Returns the rights that a former place leaves, given the caller's rights there. A ban on
/// downloads hides the entry, because a restore would recreate it outside the ban.
pub(super) fn left_by(rights_there: u32) -> u32 {
    if rights_there & bits::DOWNLOAD == 0 { 0 } else { rights_there }
}
