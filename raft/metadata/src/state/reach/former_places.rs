//! Remembers where entries were before they were moved.
//!
//! Invariant: a share hides the history of any period in which its root was in a location that its
//! members may not access. It also hides an entry's history from before the entry was moved into
//! the share. An entry's record has room for only a limited number of former locations, and those
//! that were dropped are treated as inaccessible.

use skep_placement::ids::EntryId;

use super::{PRESENT_ONLY, rights_at};
use crate::keys::ByIdKey;
use crate::state::path::{self, Located};
use crate::state::rights::bits;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{FormerPlace, Reach};

/// Returns the stamp at which a share's root last returned to a location that the caller may
/// access, if it was ever outside one.
pub(super) fn returned_at(state: &dyn ReadState, reach: &Reach) -> Result<Option<u64>, StateError> {
    let root = EntryId::try_from(reach.share_root.as_ref()).ok();
    let Some(root) = root.filter(|_| reach.since != PRESENT_ONLY) else { return Ok(None) };
    let Some(located) = path::locate(state, root)? else { return Ok(None) };
    let is_out_of_reach = |place: &FormerPlace| {
        rights_at(reach, &ancestors(place).chain([root]).collect::<Vec<_>>()) & bits::READ == 0
    };
    let places = collect(state, root, &located.chain)?.into_iter();
    let mut later = places.filter(|place| place.left_at > reach.since);
    Ok(later.rfind(is_out_of_reach).map(|place| place.left_at))
}

/// Returns the stamp at which an entry last came into the shared folder `root`, or 0 if it was
/// never outside it. `chain` leads from the root of the tree to the entry's parent.
pub(super) fn entered_at(
    state: &dyn ReadState,
    root: EntryId,
    (entry, chain): (EntryId, &[EntryId]),
) -> Result<u64, StateError> {
    if !chain.contains(&root) {
        return Ok(0);
    }
    let is_outside = |place: &FormerPlace| !place.ancestors.as_chunks().0.contains(&root.0);
    Ok(collect(state, entry, chain)?.into_iter().rfind(is_outside).map_or(0, |place| place.left_at))
}

/// Returns the places to store for an entry that moves into another folder at `stamp`.
pub(crate) fn after_move(
    state: &dyn ReadState,
    located: &Located,
    stamp: u64,
) -> Result<Vec<FormerPlace>, StateError> {
    let mut places = collect(state, located.entry, &located.chain)?;
    let left = FormerPlace { ancestors: concatenated(&located.chain).collect(), left_at: stamp };
    places.retain(|place| place.ancestors != left.ancestors);
    places.push(left);
    let (mut kept, mut bytes) = (Vec::new(), 0);
    for place in places.into_iter().rev() {
        bytes += place.ancestors.len();
        if bytes > limits::FORMER_PLACES_BYTES_MAX {
            kept.push(FormerPlace { left_at: place.left_at, ..FormerPlace::default() });
            break;
        }
        kept.push(place);
    }
    kept.reverse();
    Ok(kept)
}

/// Returns an entry's former places, oldest first. They include those that it left because an
/// ancestor was moved.
pub(super) fn collect(
    state: &dyn ReadState,
    entry: EntryId,
    chain: &[EntryId],
) -> Result<Vec<FormerPlace>, StateError> {
    let own = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
    let mut places = own.former_places;
    for (depth, folder) in chain.iter().enumerate().skip(1).rev() {
        // Ignore the moves that this folder made before the entry was in it.
        let arrived_at = places.last().map_or(own.created_at, |place| place.left_at);
        let moves =
            read::get(state, &ByIdKey { entry: *folder })?.unwrap_or_default().former_places;
        for place in moves.into_iter().filter(|place| place.left_at > arrived_at) {
            let mut ancestors = place.ancestors.to_vec();
            ancestors.extend(concatenated(chain.get(depth..).unwrap_or_default()));
            state.charge(ancestors.len() / limits::BYTES_PER_READ);
            places.push(FormerPlace { ancestors: ancestors.into(), left_at: place.left_at });
        }
    }
    Ok(places)
}

/// Returns the folders that led to a place, from the top. The first ones may be missing.
pub(super) fn ancestors(place: &FormerPlace) -> impl Iterator<Item = EntryId> {
    place.ancestors.as_chunks().0.iter().copied().map(EntryId)
}

fn concatenated(entries: &[EntryId]) -> impl Iterator<Item = u8> {
    entries.iter().flat_map(|entry| entry.0)
}
