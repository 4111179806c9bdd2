//! Remembers where entries were before they were moved.
//!
//! Invariant: a share hides the history of any period in which its root was in a location where its
//! members could read or download less. It also hides an entry's history from before the entry was
//! moved into the share. An entry's record has room for only a limited number of former locations,
//! and those that were dropped are treated as inaccessible.

use skep_placement::ids::EntryId;

use super::trail::is_within;
use super::{PRESENT_ONLY, judge, origin, rights_at};
use crate::keys::ByIdKey;
use crate::state::files::path::{self, Located};
use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{EntryRule, FormerPlace, Layer, Reach};

/// Returns the stamp at which a share's root last left a location that is more restricted for the
/// caller than its present one, if it was ever in one.
pub(super) fn returned_at(state: &dyn ReadState, reach: &Reach) -> Result<Option<u64>, StateError> {
    let root = EntryId::try_from(reach.share_root.as_ref()).ok();
    let Some(root) = root.filter(|_| reach.since != PRESENT_ONLY) else { return Ok(None) };
    let Some(located) = path::locate(state, root)? else { return Ok(None) };
    let (present, mut returned_at, mut was_closed) = (located.chain_with_self(), None, false);
    for place in collect(state, root, &located.chain)? {
        let former: Vec<EntryId> = ancestors(&place).chain([root]).collect();
        let tests = reach.layers.len() + reach.entry_rules.len();
        state.charge(tests * (former.len() + present.len()) / limits::COMPARISONS_PER_READ);
        // In a recycle bin, the restrictions of the place before it still applied.
        was_closed =
            is_stricter(reach, &former, &present) || (was_closed && is_in_bin(state, &place)?);
        if was_closed && place.left_at > reach.since {
            returned_at = Some(place.left_at);
        }
    }
    Ok(returned_at)
}

/// Returns true if the caller may not read at the end of the chain `former`, or if a restriction on
/// reading or downloading may apply there that does not apply at `present`.
fn is_stricter(reach: &Reach, former: &[EntryId], present: &[EntryId]) -> bool {
    let is_lifted_layer =
        |layer: &Layer| judge(layer, present).0 & !judge(layer, former).0 & bits::READING != 0;
    let is_lifted_rule = |rule: &EntryRule| {
        rule.denied & bits::READING != 0
            && is_within(former, &rule.within)
            && (rule.tests_path() || !is_within(present, &rule.within))
    };
    rights_at(reach, former) & bits::READ == 0
        || reach.layers.iter().any(is_lifted_layer)
        || reach.entry_rules.iter().any(is_lifted_rule)
}

/// Returns true if a place is a recycle bin or lies in one.
pub(super) fn is_in_bin(state: &dyn ReadState, place: &FormerPlace) -> Result<bool, StateError> {
    for entry in ancestors(place) {
        if read::get(state, &ByIdKey { entry })?
            .is_some_and(|it| it.can_be_bin() && origin::is_bin_name(&it.name))
        {
            return Ok(true);
        }
    }
    Ok(false)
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
    // In another datasource, the shared folder had another id.
    let was_outside =
        |place: &FormerPlace| !ancestors(place).any(|it| lineage::are_related(&it.0, &root.0));
    let (earlier, here) = collect_all(state, entry, chain)?;
    let last =
        here.into_iter().rfind(is_outside).or_else(|| earlier.into_iter().rfind(was_outside));
    Ok(last.map_or(0, |place| place.left_at))
}

/// Returns the stamp at which an entry last moved, alone or with a folder above it, or else 0.
pub(super) fn last_moved_at(state: &dyn ReadState, entry: EntryId) -> Result<u64, StateError> {
    let Some(located) = path::locate(state, entry)? else { return Ok(u64::MAX) };
    let (earlier, here) = collect_all(state, entry, &located.chain)?;
    Ok(earlier.iter().chain(&here).map(|place| place.left_at).max().unwrap_or(0))
}

/// Returns the places to store for an entry that moves into another folder at `stamp`.
pub(crate) fn after_move(
    state: &dyn ReadState,
    located: &Located,
    stamp: u64,
) -> Result<Vec<FormerPlace>, StateError> {
    let mut places = collect(state, located.entry, &located.chain)?;
    let left = FormerPlace { ancestors: concatenated(&located.chain).collect(), left_at: stamp };
    // Each stay in a recycle bin is kept, because it has the restrictions of the place before it.
    if places.iter().any(|place| place.ancestors == left.ancestors) && !is_in_bin(state, &left)? {
        places.retain(|place| place.ancestors != left.ancestors);
    }
    places.push(left);
    Ok(bounded(places))
}

/// Returns the places of an entry in all datasources, for its successor in the next one. If it is
/// still in the tree, it counts as leaving its place at `stamp`.
pub(crate) fn for_successor(
    state: &dyn ReadState,
    located: &Located,
    stamp: u64,
) -> Result<Vec<FormerPlace>, StateError> {
    let (mut places, here) = collect_all(state, located.entry, &located.chain)?;
    places.extend(here);
    if located.is_within(EntryId::ROOT) {
        places.push(FormerPlace {
            ancestors: concatenated(&located.chain).collect(),
            left_at: stamp,
        });
    }
    Ok(places)
}

/// Keeps the newest places that fit into an entry's record.
pub(crate) fn bounded(places: Vec<FormerPlace>) -> Vec<FormerPlace> {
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
    kept
}

/// Returns an entry's former places, oldest first. They include those that it left because an
/// ancestor was moved.
pub(super) fn collect(
    state: &dyn ReadState,
    entry: EntryId,
    chain: &[EntryId],
) -> Result<Vec<FormerPlace>, StateError> {
    Ok(collect_all(state, entry, chain)?.1)
}

/// Returns the places of an entry's predecessors in other datasources, and then its own.
pub(crate) fn collect_all(
    state: &dyn ReadState,
    entry: EntryId,
    chain: &[EntryId],
) -> Result<(Vec<FormerPlace>, Vec<FormerPlace>), StateError> {
    let own = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
    let mut places = own.places().former().to_vec();
    for (depth, folder) in chain.iter().enumerate().skip(1).rev() {
        // Ignore the moves that this folder made before the entry was in it. The steps of a batch
        // share a stamp, so a move at that very stamp may have come after.
        let arrived_at = places.last().map_or(own.created_at, |place| place.left_at);
        let moved = read::get(state, &ByIdKey { entry: *folder })?.unwrap_or_default();
        for place in moved.places().former().iter().filter(|place| place.left_at >= arrived_at) {
            let mut ancestors = place.ancestors.to_vec();
            ancestors.extend(concatenated(chain.get(depth..).unwrap_or_default()));
            state.charge(ancestors.len() / limits::BYTES_PER_READ);
            places.push(FormerPlace { ancestors: ancestors.into(), left_at: place.left_at });
        }
    }
    Ok((own.places().earlier().to_vec(), places))
}

/// Returns the folders that led to a place, from the top. The first ones may be missing.
pub(crate) fn ancestors(place: &FormerPlace) -> impl Iterator<Item = EntryId> {
    place.ancestors.as_chunks().0.iter().copied().map(EntryId)
}

fn concatenated(entries: &[EntryId]) -> impl Iterator<Item = u8> {
    entries.iter().flat_map(|entry| entry.0)
}

/// Returns each chain of folders that an entry may have been in at `stamp`, if it has moved since.
/// A place that it has left twice keeps only the later stamp, so the first one need not be the
/// true one. Recycle bins are left out.
pub(crate) fn chains_since(
    state: &dyn ReadState,
    (entry, chain): (EntryId, &[EntryId]),
    stamp: u64,
) -> Result<Vec<Vec<EntryId>>, StateError> {
    let mut chains = Vec::new();
    for place in collect(state, entry, chain)? {
        if place.left_at > stamp && !is_in_bin(state, &place)? {
            chains.push(ancestors(&place).collect());
        }
    }
    Ok(chains)
}
