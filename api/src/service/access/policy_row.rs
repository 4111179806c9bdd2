//! The rules for a `policy` row that is added or deleted by itself.
//!
//! Invariant: adding or deleting such a row gives nobody a right that it did not limit.

use skep_metadata::state::lineage;
use skep_metadata::state::rights::{ROOT_GROUP, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{GrantRecord, WorkspaceRecord};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::acl_rows::{AclAction, AclRow};

/// Returns the rights that the role of `own` inherits at a row's entry, unless a rule with these
/// rights could give anybody more than before. `chain` leads from the top to that entry.
pub(super) fn inherited_rights(
    view: &SystemView,
    workspace: &WorkspaceRecord,
    own: &GrantRecord,
    row: &AclRow,
    chain: &[EntryId],
) -> Result<Option<u32>, Failure> {
    let default = bits::of_permission(workspace.default_permission());
    let default = Some(default).filter(|it| *it != 0 && row.role == Some(ROOT_GROUP));
    let Some((part, _)) = &row.inner else { return Ok(default) };
    let whole = view.whole_of(DatasourceId(*part))?.0;
    let nearest = chain.iter().rev().find_map(|entry| {
        // The top has the same id in every datasource.
        let is_named = |datasource: u64, id: &[u8]| {
            id == entry.0 && (*entry != EntryId::ROOT || datasource == whole)
        };
        let on_entry = own.at.iter().find(|it| is_named(it.datasource, &it.entry));
        let root = workspace.roots.iter().find(|it| is_named(it.datasource, &it.entry));
        on_entry.map(|it| it.rights).or_else(|| bits::at_root(own, root?))
    });
    let Some(rights) = nearest.or(default) else { return Ok(None) };
    // The new row would override what any role is given further up.
    let is_on_chain = |id: &[u8]| chain.iter().any(|entry| lineage::are_related(&entry.0, id));
    let gives_less = |grant: &GrantRecord| {
        let rows = grant.at.iter().filter(|it| is_on_chain(&it.entry)).map(|it| it.rights);
        let roots = grant.root_rules.iter().filter(|it| is_on_chain(&it.entry));
        let whole = bits::of_grant(grant).filter(|_| !grant.caps_rows);
        let is_conditional = grant.user != own.user && !grant.policy_group.is_empty();
        let mut rules = rows.chain(roots.filter_map(|it| it.rights)).chain(whole);
        rules.any(|given| is_conditional || given & rights != rights)
    };
    Ok((!view.grants_on(row.workspace)?.iter().any(gives_less)).then_some(rights))
}

/// Returns the rows of one grant that a deletion matches. A policy row goes only with its rights.
pub(super) fn deleted_rows(
    rows: Vec<AclRow>,
    matches: &impl Fn(&AclRow) -> bool,
) -> Result<Vec<AclRow>, Failure> {
    let (gone, kept): (Vec<AclRow>, Vec<AclRow>) = rows.into_iter().partition(matches);
    let leaves_rights = |policy: &AclRow| kept.iter().any(|row| row.node == policy.node);
    if gone.iter().any(|row| row.action == AclAction::Policy && leaves_rights(row)) {
        let why = "Action: a policy row is deleted only together with the rights that it limits; \
                   to keep them without the policy, put read and write as Actions; to delete them \
                   too, name no Action";
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(gone)
}
