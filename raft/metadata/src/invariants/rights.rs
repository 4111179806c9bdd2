//! Checks the grants of the system group, and recounts its indexes.

use std::collections::BTreeSet;
use std::fmt::Debug;

use crate::keys::{GrantByWorkspaceKey, GrantKey, StateKey, WorkspaceByRootKey, WorkspaceKey};
use crate::state::rights::DENIALS;
use crate::state::{indexes, people, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::WorkspaceScope;

/// Returns a description of every dangling grant and every wrong row of these indexes.
///
/// # Errors
/// Fails if the store cannot be read, or if a key or record cannot be decoded.
pub fn rights_violations(state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    let (mut found, mut grants, mut roots) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for row in read::rows::<GrantKey>(state, &[], Direction::Forward) {
        let (GrantKey { user, workspace }, _) = row?;
        grants.insert(GrantByWorkspaceKey { workspace, user });
        let scope = read::get(state, &WorkspaceKey { workspace })?.map(|record| record.scope());
        let is_by_administrator = workspace == DENIALS || scope == Some(WorkspaceScope::Admin);
        let is_valid = people::role_holder(state, user)?.is_some_and(|holder| {
            scope == Some(WorkspaceScope::Room) || (is_by_administrator && !holder.is_team())
        });
        if !is_valid {
            found.push(format!("the role {user} cannot have a grant in {workspace}"));
        }
    }
    for row in read::rows::<WorkspaceKey>(state, &[], Direction::Forward) {
        roots.extend(WorkspaceByRootKey::of(&row?.1)?);
    }
    found.extend(differences(state, &grants)?);
    found.extend(differences(state, &roots)?);
    found.extend(indexes::violations(state)?);
    Ok(found)
}

fn differences<K: StateKey + Ord + Debug>(
    state: &dyn ReadState,
    expected: &BTreeSet<K>,
) -> Result<Vec<String>, StateError> {
    let stored = read::rows::<K>(state, &[], Direction::Forward).map(|row| Ok(row?.0));
    let stored = stored.collect::<Result<BTreeSet<K>, StateError>>()?;
    let wrong = stored.symmetric_difference(expected);
    Ok(wrong.map(|key| format!("the index row {key:?} is missing or orphaned")).collect())
}
