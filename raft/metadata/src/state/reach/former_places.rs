//! Remembers where entries were before they were moved.
//!
//! Invariant: a share shows no history from a time when its root was in a location that its members
//! may not access. Locations that no longer fit into the record count as inaccessible.

use skep_placement::ids::EntryId;

use super::{PRESENT_ONLY, rights_at};
use crate::keys::ByIdKey;
use crate::state::path::{self, Located};
use crate::state::rights::bits;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{FormerPlace, Reach};

/// Returns the stamp at which a share's root last came back into the reach, if it has left it.
pub(super) fn returned_at(state: &dyn ReadState, reach: &Reach) -> Result<Option<u64>, StateError> {
    let root = EntryId::try_from(reach.share_root.as_ref()).ok();
    let Some(root) = root.filter(|_| reach.since != PRESENT_ONLY) else { return Ok(None) };
    let Some(located) = path::locate(state, root)? else { return Ok(None) };
    let is_out_of_reach = |place: &FormerPlace| {
        let ancestors = place.ancestors.as_chunks().0.iter().copied().map(EntryId);
        rights_at(reach, &ancestors.chain([root]).collect::<Vec<_>>()) & bits::READ == 0
    };
    let places = collect(state, &located)?.into_iter();
    let mut later = places.filter(|place| place.left_at > reach.since);
    Ok(later.rfind(is_out_of_reach).map(|place| place.left_at))
}

/// Returns the places to store for an entry that moves into another folder at `stamp`.
pub(crate) fn after_move(
    state: &dyn ReadState,
    located: &Located,
    stamp: u64,
) -> Result<Vec<FormerPlace>, StateError> {
    let mut places = collect(state, located)?;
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
fn collect(state: &dyn ReadState, located: &Located) -> Result<Vec<FormerPlace>, StateError> {
    let own = read::get(state, &ByIdKey { entry: located.entry })?.unwrap_or_default();
    let mut places = own.former_places;
    for (depth, folder) in located.chain.iter().enumerate().skip(1).rev() {
        // Ignore the moves that this folder made before the entry was in it.
        let arrived_at = places.last().map_or(own.created_at, |place| place.left_at);
        let moves = read::expect(state, &ByIdKey { entry: *folder })?.former_places;
        for place in moves.into_iter().filter(|place| place.left_at > arrived_at) {
            let below = concatenated(located.chain.get(depth..).unwrap_or_default());
            let ancestors = place.ancestors.into_iter().chain(below).collect();
            places.push(FormerPlace { ancestors, left_at: place.left_at });
        }
    }
    Ok(places)
}

fn concatenated(entries: &[EntryId]) -> impl Iterator<Item = u8> {
    entries.iter().flat_map(|entry| entry.0)
}
