//! Finds the roles that take access away. When it is in doubt whether a person should have a role,
//! they have it only if it is one of these, so that the doubt never shows them more.

use std::collections::BTreeSet;

use skep_metadata::state::resource_policy::namespace_denies;
use skep_metadata::state::rights::gate::Rules;
use skep_metadata::state::rights::{DENIALS, bits};
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{GrantRecord, WorkspaceScope};
use skep_placement::ids::RecordId;

use crate::service::people::identity::record_id;

/// Returns those of the `doubtful` roles that restrict somebody who has the `certain` ones.
pub(super) fn restricting(
    view: &SystemView,
    certain: &BTreeSet<RecordId>,
    doubtful: &BTreeSet<RecordId>,
) -> Result<BTreeSet<RecordId>, StateError> {
    let mut held = certain.clone();
    // A role that is kept may give access which another one restricts.
    loop {
        let count = held.len();
        for role in doubtful {
            if !held.contains(role) && restricts(view, *role, &held)? {
                held.insert(*role);
            }
        }
        if held.len() == count {
            return Ok(&held & doubtful);
        }
    }
}

/// Returns true if a role has a duty.
pub(super) fn has_duty(view: &SystemView, role: RecordId) -> Result<bool, StateError> {
    Ok(view.role(role)?.is_some_and(|role| !role.duties.is_empty()))
}

/// Returns true if having a role makes any difference.
pub(super) fn has_rules(view: &SystemView, role: RecordId) -> Result<bool, StateError> {
    Ok(gives_access(view, role)?
        || restricts(view, role, &BTreeSet::new())?
        || view.keeps_apart(role)?)
}

/// Returns true if a duty, a grant, a security policy or a namespace allows this role anything, or
/// if it sees everybody.
pub(super) fn gives_access(view: &SystemView, role: RecordId) -> Result<bool, StateError> {
    let gives = |grant: &GrantRecord| bits::anywhere(grant) != 0 || !grant.policy_group.is_empty();
    let subject = format!("role:{role}");
    let namespaces = view.namespaces()?;
    let mut rows = namespaces.iter().flat_map(|namespace| &namespace.policies);
    Ok(view.grants_of(role)?.iter().any(gives)
        || has_duty(view, role)?
        || view.role(role)?.is_some_and(|role| role.sees_everybody)
        || Rules::of(view)?.favour_role(role)
        || rows.any(|row| row.allow && row.subject.eq_ignore_ascii_case(&subject)))
}

fn restricts(
    view: &SystemView,
    role: RecordId,
    others: &BTreeSet<RecordId>,
) -> Result<bool, StateError> {
    if Rules::of(view)?.restrict_role(role) || namespace_denies(view, role)? {
        return Ok(true);
    }
    for grant in view.grants_of(role)? {
        let id = record_id(&grant.workspace);
        if id == DENIALS || bits::of_grant(&grant) == Some(0) {
            return Ok(true);
        }
        // In a cell, the rights of roles only add up.
        let workspace = view.workspace(id)?.filter(|it| it.scope() == WorkspaceScope::Admin);
        let Some(workspace) = workspace else { continue };
        let mut given = bits::of_permission(workspace.default_permission());
        for other in others {
            given |= view.grant(*other, id)?.as_ref().map_or(0, bits::anywhere);
        }
        if withholds(&grant, given) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns true if a grant can override one of the rights that are `given` without it.
fn withholds(grant: &GrantRecord, given: u32) -> bool {
    let at_roots = grant.root_rules.iter().filter_map(|rule| rule.rights);
    let mut rules =
        at_roots.chain(bits::of_grant(grant)).chain(grant.at.iter().map(|it| it.rights));
    given != 0 && (!grant.policy_group.is_empty() || rules.any(|rights| given & !rights != 0))
}
