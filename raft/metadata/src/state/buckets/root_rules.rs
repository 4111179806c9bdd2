//! Reads the rules of a bucket's root: its versioning, expiry and object lock. They are in the
//! datasource's group, so no gateway's view of them can be stale.

use skep_placement::ids::EntryId;

use crate::keys::{RootRulesKey, SumsKey};
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::RootRules;

/// Returns the rules of a folder, which are empty if it has none.
pub(crate) fn of(state: &dyn ReadState, root: EntryId) -> Result<RootRules, StateError> {
    Ok(read::get(state, &RootRulesKey { root })?.unwrap_or_default())
}

/// Returns the nearest folder of a chain that has rules, with those rules.
pub(crate) fn above(
    state: &dyn ReadState,
    chain: &[EntryId],
) -> Result<Option<(EntryId, RootRules)>, StateError> {
    for &root in chain.iter().rev() {
        if let Some(rules) = read::get(state, &RootRulesKey { root })? {
            return Ok(Some((root, rules)));
        }
    }
    Ok(None)
}

/// Returns true for a versioned root. Its sums repeat the flag, since every write reads them.
pub(crate) fn is_versioned(state: &dyn ReadState, root: EntryId) -> Result<bool, StateError> {
    Ok(read::get(state, &SumsKey { folder: root })?.is_some_and(|sums| sums.is_versioned))
}
