//! Grants, which give a role rights in a workspace, and denials, which block a role's access to
//! certain entries.
//!
//! Invariants: a grant names an existing role and workspace. A team has grants only in cells, and a
//! link has none.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use super::{rights_revision, workspace};
use crate::command::accounts::user;
use crate::command::hex;
use crate::keys::{DatasourceKey, GrantByWorkspaceKey, GrantKey};
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, refuse};
use crate::state::rights::{DENIALS, bits, dates};
use crate::state::transaction::Transaction;
use crate::state::{limits, people, policy_groups, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    Done, EntryRights, GrantId, GrantRecord, Permission, PutGrant, PutGrants, RejectionCode,
    RootRule, WorkspaceRecord, WorkspaceScope,
};

/// Sets a user's permission in a whole workspace. It overrides the default permission and the
/// user's groups, and limits the user's own rows on inner entries.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutGrant) -> Result<Done, Stop> {
    let (user, _) = user::existing(transaction, &command.user)?;
    let workspace = admin_workspace(transaction, &command.workspace)?;
    let key = GrantKey { user: user.user, workspace: id(&workspace.id, "workspace id")? };
    rights_revision::raise(transaction);
    let was = transaction.get(&key)?;
    let (created, rights) = (was.is_none(), bits::of_permission(command.permission()));
    let mut record = GrantRecord {
        user: command.user.clone(),
        permission: command.permission,
        rights: Some(rights),
        caps_rows: transaction.level() >= Level::TWO,
        ..was.unwrap_or_default()
    };
    record.root_rules.retain(|rule| !workspace.roots.iter().any(|root| rule.is_for(root)));
    bits::narrow_rows(&mut record, rights);
    write(transaction, &workspace, &record)?;
    check_count(transaction, &workspace)?;
    Ok(Done { created, ..Done::default() })
}

/// Deletes and writes grants of admin workspaces, and denials.
pub(crate) fn put_many(
    transaction: &mut Transaction<'_>,
    command: &PutGrants,
) -> Result<Done, Stop> {
    let (count, most) = (command.put.len() + command.delete.len(), limits::GRANTS_CHANGED_MAX);
    if count.max(command.unchanged.len()) > most {
        let detail = format!("one command can change at most {most} grants");
        return Err(refuse(RejectionCode::TooManyEntries, detail));
    }
    for read in &command.unchanged {
        let granted_at = transaction.get(&key_of(read)?)?.map_or(0, |grant| grant.granted_at);
        if granted_at != read.granted_at_was {
            return Err(refuse(RejectionCode::Stale, "a grant has changed since it was read"));
        }
    }
    for gone in &command.delete {
        let key = key_of(gone)?;
        if key.workspace != DENIALS {
            admin_workspace(transaction, &gone.workspace)?;
        }
        remove(transaction, &key);
    }
    let mut grown = BTreeMap::new();
    for grant in &command.put {
        if grant.workspace == DENIALS.0.as_slice() {
            write_denials(transaction, grant)?;
        } else {
            let workspace = admin_workspace(transaction, &grant.workspace)?;
            write(transaction, &workspace, grant)?;
            grown.insert(id::<RecordId>(&workspace.id, "workspace id")?, workspace);
        }
    }
    grown.values().try_for_each(|workspace| check_count(transaction, workspace))?;
    rights_revision::raise(transaction);
    Ok(Done { count: u64::try_from(count).unwrap_or(u64::MAX), ..Done::default() })
}

/// Describes the new state of each changed grant for the audit log.
pub(crate) fn described(command: &PutGrants) -> String {
    let words =
        |rights| if rights == 0 { "nothing".to_owned() } else { bits::names(rights).join("+") };
    let name = |role: &[u8], workspace: &[u8]| {
        let place =
            if workspace == DENIALS.0 { "all workspaces".to_owned() } else { hex(workspace) };
        format!("{} on {place}", hex(role))
    };
    let put = command.put.iter().map(|grant| {
        let rows =
            grant.at.iter().map(|row| format!("{} at {}", words(row.rights), hex(&row.entry)));
        let at_root =
            |rule: &RootRule| Some(format!("{} at {}", words(rule.rights?), hex(&rule.entry)));
        let rows = grant.root_rules.iter().filter_map(at_root).chain(rows);
        let parts: Vec<String> = bits::of_grant(grant).map(words).into_iter().chain(rows).collect();
        format!("{}: {}", name(&grant.user, &grant.workspace), parts.join(", "))
    });
    let gone = command.delete.iter().map(|gone| name(&gone.role, &gone.workspace) + ": removed");
    gone.chain(put).collect::<Vec<_>>().join("; ")
}

fn key_of(grant: &GrantId) -> Result<GrantKey, Stop> {
    let workspace = id(&grant.workspace, "workspace id")?;
    Ok(GrantKey { user: id(&grant.role, "role id")?, workspace })
}

fn admin_workspace(transaction: &Transaction<'_>, id: &[u8]) -> Result<WorkspaceRecord, Stop> {
    let (_, record) = workspace::existing(transaction, id)?;
    if record.scope() != WorkspaceScope::Admin {
        return Err(invalid("the rights in a cell or link are changed by changing the share"));
    }
    Ok(record)
}

/// Validates and stores a grant. The caller must call [`check_count`] and raise the rights
/// revision.
pub(crate) fn write(
    transaction: &mut Transaction<'_>,
    workspace: &WorkspaceRecord,
    grant: &GrantRecord,
) -> Result<(), Stop> {
    let is_team = is_team(transaction, grant)?;
    match workspace.scope() {
        WorkspaceScope::Admin if is_team => return Err(invalid("a team has rights only in cells")),
        WorkspaceScope::Admin => check_rows(transaction, &grant.at, limits::GRANT_ROWS_MAX)?,
        WorkspaceScope::Room if grant.at.is_empty() => {}
        WorkspaceScope::Room => return Err(invalid("a member's rights apply to the whole cell")),
        WorkspaceScope::Link | WorkspaceScope::Unspecified => {
            return Err(invalid("a public link has no members"));
        }
    }
    if grant.rights > Some(bits::ALL) || Permission::try_from(grant.permission).is_err() {
        return Err(invalid("the grant contains an unknown right"));
    }
    let as_row = |rule: &RootRule| EntryRights {
        datasource: rule.datasource,
        entry: rule.entry.clone(),
        rights: rule.rights.unwrap_or(0),
        restricts_since: 0,
    };
    let root_rows: Vec<_> = grant.root_rules.iter().map(as_row).collect();
    check_rows(transaction, &root_rows, limits::GRANT_ROWS_MAX)?;
    let group = &grant.policy_group;
    if !group.is_empty() && !policy_groups::exists(transaction.state(), group)? {
        return Err(refuse(RejectionCode::NotFound, "there is no such policy group"));
    }
    store(transaction, GrantRecord { workspace: workspace.id.clone(), ..grant.clone() })
}

fn write_denials(transaction: &mut Transaction<'_>, grant: &GrantRecord) -> Result<(), Stop> {
    if is_team(transaction, grant)? {
        return Err(invalid("nothing can be denied to a team, because users choose its members"));
    }
    let gives = bits::of_grant(grant) > Some(0) || grant.at.iter().any(|row| row.rights != 0);
    if gives || !grant.policy_group.is_empty() {
        return Err(invalid("a denial has neither rights nor a policy group"));
    }
    check_rows(transaction, &grant.at, limits::DENIALS_PER_ROLE_MAX)?;
    if grant.at.is_empty() {
        remove(transaction, &GrantKey { user: id(&grant.user, "role id")?, workspace: DENIALS });
        return Ok(());
    }
    store(transaction, grant.clone())
}

/// Returns true if a grant is for a team. Rejects the command if its role does not exist.
fn is_team(transaction: &Transaction<'_>, grant: &GrantRecord) -> Result<bool, Stop> {
    let role: RecordId = id(&grant.user, "role id")?;
    match people::role_holder(transaction.state(), role)? {
        Some(holder) => Ok(holder.is_team()),
        None => Err(refuse(RejectionCode::NotFound, format!("there is no role {role}"))),
    }
}

fn check_rows(
    transaction: &Transaction<'_>,
    rows: &[EntryRights],
    most: usize,
) -> Result<(), Stop> {
    if rows.len() > most {
        let detail = format!("a role can have at most {most} such entries");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    let mut seen = BTreeSet::new();
    for row in rows {
        let datasource = DatasourceId(row.datasource);
        if !seen.insert((datasource, id::<EntryId>(&row.entry, "entry id")?)) {
            return Err(invalid("the grant names an entry twice"));
        }
        if row.rights > bits::ALL {
            return Err(invalid("the grant contains an unknown right"));
        }
        if transaction.get(&DatasourceKey { datasource })?.is_none() {
            let detail = format!("there is no datasource {}", row.datasource);
            return Err(refuse(RejectionCode::NotFound, detail));
        }
    }
    Ok(())
}

/// Stores a grant with its author and stamp. An unchanged grant keeps its old author and stamp.
fn store(transaction: &mut Transaction<'_>, grant: GrantRecord) -> Result<(), Stop> {
    let (user, workspace) = (id(&grant.user, "role id")?, id(&grant.workspace, "workspace id")?);
    let key = GrantKey { user, workspace };
    let signed = |grant: GrantRecord| GrantRecord {
        granted_by: transaction.actor().user.clone(),
        granted_at: transaction.stamp(),
        ..grant
    };
    let mut record = signed(grant);
    let was = transaction.get(&key)?;
    if transaction.level() >= Level::FOUR {
        dates::date_grant(&mut record, was.as_ref(), transaction.position().index);
    }
    if was.map(signed).as_ref() != Some(&record) {
        transaction.put(&key, &record);
        transaction.put(&GrantByWorkspaceKey { workspace, user }, &());
    }
    Ok(())
}

/// Rejects the command if a workspace now has too many grants.
pub(crate) fn check_count(
    transaction: &Transaction<'_>,
    workspace: &WorkspaceRecord,
) -> Result<(), Stop> {
    let is_cell = workspace.scope() == WorkspaceScope::Room;
    let most = if is_cell { limits::GRANTS_PER_CELL_MAX } else { limits::GRANTS_PER_WORKSPACE_MAX };
    let id: RecordId = id(&workspace.id, "workspace id")?;
    if read::count::<GrantByWorkspaceKey>(transaction.state(), &[&id])? > most {
        let detail = format!("this workspace can have at most {most} grants; use user groups");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    Ok(())
}

/// Returns true if a grant or denial names this role.
pub(crate) fn is_named(transaction: &Transaction<'_>, role: RecordId) -> Result<bool, StateError> {
    let mut grants = read::rows::<GrantKey>(transaction.state(), &[&role], Direction::Forward);
    Ok(grants.next().transpose()?.is_some())
}

/// Returns true if any entry is denied to this role.
pub(crate) fn denies(transaction: &Transaction<'_>, role: RecordId) -> Result<bool, StateError> {
    Ok(transaction.get(&GrantKey { user: role, workspace: DENIALS })?.is_some())
}

/// Removes all grants and denials of a user or another role.
pub(crate) fn delete_of_user(
    transaction: &mut Transaction<'_>,
    user: RecordId,
) -> Result<(), Stop> {
    let grants = read::rows::<GrantKey>(transaction.state(), &[&user], Direction::Forward);
    remove_all(
        transaction,
        &grants
            .map(|row| row.map(|(key, _)| key))
            .collect::<Result<Vec<GrantKey>, StateError>>()?,
    )
}

/// Removes all grants on a workspace.
pub(crate) fn delete_of_workspace(
    transaction: &mut Transaction<'_>,
    workspace: RecordId,
) -> Result<(), Stop> {
    let grants =
        read::rows::<GrantByWorkspaceKey>(transaction.state(), &[&workspace], Direction::Forward);
    let grants = grants
        .map(|row| row.map(|(key, ())| GrantKey { user: key.user, workspace: key.workspace }));
    remove_all(transaction, &grants.collect::<Result<Vec<GrantKey>, StateError>>()?)
}

fn remove_all(transaction: &mut Transaction<'_>, grants: &[GrantKey]) -> Result<(), Stop> {
    if u64::try_from(grants.len()).unwrap_or(u64::MAX) > limits::ENTRIES_TOUCHED_MAX {
        return Err(refuse(
            RejectionCode::TooManyEntries,
            format!("cannot delete {} grants at once; remove some first", grants.len()),
        ));
    }
    grants.iter().for_each(|grant| remove(transaction, grant));
    Ok(())
}

/// Removes a grant. The caller must raise the rights revision.
pub(crate) fn remove(transaction: &mut Transaction<'_>, grant: &GrantKey) {
    transaction.delete(grant);
    transaction.delete(&GrantByWorkspaceKey { workspace: grant.workspace, user: grant.user });
}
