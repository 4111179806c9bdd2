//! Checks the shares of the system group against their owners and the index of link hashes.

use std::collections::BTreeSet;

use crate::keys::{LinkByHashKey, UserKey, WorkspaceKey};
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::WorkspaceScope;

/// Returns a description of every violated invariant of shares. No description quotes a hash.
///
/// # Errors
/// Fails if the store cannot be read, or if a key or record cannot be decoded.
pub fn share_violations(state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    let mut found = Vec::new();
    let mut indexed = read::rows::<LinkByHashKey>(state, &[], Direction::Forward)
        .map(|row| row.map(|(key, id)| (key.hash.0, id)))
        .collect::<Result<BTreeSet<_>, _>>()?;
    for row in read::rows::<WorkspaceKey>(state, &[], Direction::Forward) {
        let (key, share) = row?;
        if share.scope() == WorkspaceScope::Admin {
            continue;
        }
        let user = read::stored_id(&share.owner, "an owner's id")?;
        if read::get(state, &UserKey { user })?.is_none() {
            found.push(format!("the owner of share {} does not exist", key.workspace));
        }
        if share.link.is_some_and(|link| !indexed.remove(&(link.hash, share.id))) {
            found.push(format!("link {} is not found by its hash", key.workspace));
        }
    }
    // The other hashes are reserved for their last owners.
    for (_, holder) in indexed {
        let workspace = read::stored_id(&holder, "a workspace id")?;
        if read::get(state, &WorkspaceKey { workspace })?.is_some() {
            found.push(format!("workspace {workspace} is found by a hash that it does not have"));
        }
    }
    Ok(found)
}
