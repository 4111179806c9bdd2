//! Keeps the rules of level 1 from opening a new root of their workspace.
//!
//! Level 1 stores a row on a workspace's only root like a row for the whole workspace, so nobody
//! can tell which of the two was entered.
//!
//! Invariant: the rights at the old root stay, and a new root gets none that either reading of
//! such a rule would withhold.

use skep_placement::ids::RecordId;

use crate::keys::{GrantByWorkspaceKey, GrantKey};
use crate::level::Level;
use crate::state::read;
use crate::state::rejection::{Stop, id};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::store::Direction;
use crate::wire::meta::v1::{GrantRecord, Permission, RootRule, WorkspaceRecord, WorkspaceScope};

/// Ties the ambiguous rules of a workspace to its only root, if it is about to get another.
pub(crate) fn tie_to_root(
    transaction: &mut Transaction<'_>,
    was: &WorkspaceRecord,
    given: &WorkspaceRecord,
) -> Result<(), Stop> {
    let [root] = was.roots.as_slice() else { return Ok(()) };
    let rule = RootRule { datasource: root.datasource, entry: root.entry.clone(), rights: None };
    if transaction.level() < Level::TWO
        || was.scope() != WorkspaceScope::Admin
        || given.roots.iter().all(|root| rule.is_for(root))
    {
        return Ok(());
    }
    let workspace: RecordId = id(&was.id, "workspace id")?;
    let (mut ambiguous, mut others) = (Vec::new(), bits::of_permission(given.default_permission()));
    let state = transaction.state();
    for row in read::rows::<GrantByWorkspaceKey>(state, &[&workspace], Direction::Forward) {
        let key = GrantKey { user: row?.0.user, workspace };
        let grant: GrantRecord = read::expect(state, &key)?;
        if is_ambiguous(&grant) {
            others |= grant.at.iter().fold(0, |all, row| all | row.rights);
            ambiguous.push((key, grant));
        } else {
            others |= bits::anywhere(&grant);
        }
    }
    for (key, mut grant) in ambiguous {
        if !grant.root_rules.iter().any(|own| own.is_for(root)) {
            grant.root_rules.push(RootRule { rights: grant.rights, ..rule.clone() });
        }
        // Without any rule, the role would get what this one may have been meant to withhold.
        let certain = grant.rights.filter(|_| grant.policy_group.is_empty()).unwrap_or(0);
        grant.rights = (others & !certain != 0).then_some(0);
        // An edit that has read the old rule must not store it again.
        grant.granted_at = transaction.stamp();
        transaction.put(&key, &grant);
    }
    Ok(())
}

/// A rule for the whole workspace has `caps_rows` if it was entered at level 2, and a permission if
/// it was not entered as a row.
fn is_ambiguous(grant: &GrantRecord) -> bool {
    grant.rights > Some(0) && !grant.caps_rows && grant.permission() == Permission::Unspecified
}
