//! Shares, which are cells and public links, and the members of cells.
//!
//! Invariants:
//! - A share and its grants are written together, and its owner exists.
//! - `shared_at` of a root is the time at which the root was added or resumed, or at which its
//!   ended cell was reopened. It is later than the stamps of all earlier changes in the datasource.
//! - If a command that removes a user from a cell succeeds, the user has no access left, not even
//!   through a user group, a role or a team. The user keeps an *exclusion*, which is a grant
//!   without rights, so this also holds for those that are added later.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::{EntryId, RecordId};

use super::{grant, link, reopening, rights_revision, workspace};
use crate::command::accounts::user;
use crate::command::compare_and_set;
use crate::keys::{
    ClusterKey, GrantByWorkspaceKey, GrantKey, OwnedKey, OwnedKind, UserKey, WorkspaceKey,
};
use crate::level::Level;
use crate::state::files::path;
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, people, read, resource_policy};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ChangeMembers, DeleteShare, DeleteWorkspace, Done, GrantRecord, MarkShare, PutShare,
    PutSharingRules, RejectionCode, WorkspaceRecord, WorkspaceScope,
};

/// Creates or replaces a share. The outcome contains its id, which a replayed request needs.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutShare) -> Result<Done, Stop> {
    let mut share = required(command.workspace.as_ref(), "workspace")?.clone();
    let key = WorkspaceKey { workspace: id(&share.id, "workspace id")? };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("share", changed_at, command.changed_at_was)?;
    check(&share, transaction.level())?;
    // A hand-over can end a share before its start. Clients send that end back in whole seconds.
    let period = |share: &WorkspaceRecord| (share.access_start, share.access_end / 1_000_000);
    if (1..=share.access_start).contains(&share.access_end)
        && was.as_ref().map(period) != Some(period(&share))
    {
        return Err(invalid("a share must start before it ends"));
    }
    if share.link.is_some() && !command.grants.is_empty() {
        return Err(invalid("a link has no members"));
    }
    match &was {
        None => check_room(transaction, &share)?,
        Some(was) if was.scope != share.scope || was.owner != share.owner => {
            return Err(invalid("a share keeps its kind and its owner"));
        }
        Some(_) => rights_revision::raise(transaction),
    }
    // A cell that has ended begins again, so that it does not show what happened meanwhile.
    let running = was
        .as_ref()
        .filter(|was| was.link.is_some() || !(1..=transaction.stamp()).contains(&was.access_end));
    for root in &mut share.roots {
        let mut known = running
            .iter()
            .flat_map(|was| &was.roots)
            .filter(|known| !command.resumed.contains(&known.entry));
        match known.find(|known| known.datasource == root.datasource && known.entry == root.entry) {
            Some(known) => root.shared_at = known.shared_at,
            None if root.shared_at == 0 => root.shared_at = transaction.stamp(),
            // The date is compared with the datasource's stamps, so the gateway has read it there.
            // After a wrong clock, the stamps of this group can be far from those.
            None => root.shared_at = root.shared_at.max(transaction.clock()),
        }
    }
    link::prepare(&mut share, was.as_ref(), &command.resumed)?;
    if was.as_ref().is_none_or(|was| was.encoded_len() < share.encoded_len()) {
        check_size(transaction, &share)?;
    }
    if let Some(was) = &was {
        reopening::carry_past(transaction, was, &mut share, &command.resumed);
    }
    let created = workspace::write(transaction, share.clone(), was)?;
    replace_grants(transaction, &share, &command.grants)?;
    Ok(Done { created, share: share.id, ..Done::default() })
}

fn check(share: &WorkspaceRecord, level: Level) -> Result<(), Stop> {
    let scope = if share.link.is_some() { WorkspaceScope::Link } else { WorkspaceScope::Room };
    if share.scope() != scope {
        return Err(invalid("a share is either a cell, or a link with the settings of a link"));
    }
    if share.default_permission != 0 || share.skip_recycle {
        return Err(invalid("a share has no default permission and always uses a recycle bin"));
    }
    let (mut names, mut entries) = (BTreeSet::new(), BTreeSet::new());
    for root in &share.roots {
        id::<RecordId>(&root.from_workspace, "id of the parent workspace")?;
        id::<EntryId>(&root.from_root, "id of the parent workspace's root")?;
        if let Some(fault) = path::name_fault(&root.name)
            && (level < Level::TWO || crate::state::name::fault(&root.name).is_some())
        {
            return Err(refuse(RejectionCode::NameInvalid, fault));
        }
        if root.folder_per_user {
            return Err(invalid("a share shows the same folder to everyone"));
        }
        if !names.insert(&root.name) || !entries.insert((root.datasource, &root.entry)) {
            return Err(invalid(format!("the root {:?} is listed twice", root.name)));
        }
    }
    resource_policy::check(&share.policies)
}

/// Checks that the owner of a new share exists and may have one more.
fn check_room(transaction: &Transaction<'_>, share: &WorkspaceRecord) -> Result<(), Stop> {
    let (owner, _) = user::existing(transaction, &share.owner)?;
    let (kind, most, what) = match share.link {
        Some(_) => (OwnedKind::Link, limits::LINKS_PER_USER_MAX, "links"),
        None => (OwnedKind::Cell, limits::CELLS_PER_USER_MAX, "cells"),
    };
    if read::count::<OwnedKey>(transaction.state(), &[&owner.user, &kind])? >= most {
        let detail = format!("a user can have at most {most} {what}; delete some first");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    Ok(())
}

/// Checks that a share is small enough, by itself and together with its owner's other cells.
fn check_size(transaction: &Transaction<'_>, share: &WorkspaceRecord) -> Result<(), Stop> {
    let mut bytes = share.encoded_len();
    if bytes > limits::SHARE_BYTES_MAX {
        let detail = "this share has too many items that lie deep in the tree; share their folder";
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if share.link.is_some() {
        return Ok(());
    }
    let (state, owner) = (transaction.state(), id::<RecordId>(&share.owner, "owner id")?);
    for row in read::rows::<OwnedKey>(state, &[&owner, &OwnedKind::Cell], Direction::Forward) {
        let other = read::expect(state, &WorkspaceKey { workspace: row?.0.id })?;
        bytes += if other.id == share.id { 0 } else { other.encoded_len() };
        if bytes > limits::CELLS_BYTES_PER_USER_MAX {
            let detail = "the owner's cells together have too many items; delete some first";
            return Err(refuse(RejectionCode::LimitReached, detail));
        }
    }
    Ok(())
}

fn replace_grants(
    transaction: &mut Transaction<'_>,
    share: &WorkspaceRecord,
    grants: &[GrantRecord],
) -> Result<(), Stop> {
    let workspace: RecordId = id(&share.id, "workspace id")?;
    let kept: BTreeSet<&[u8]> = grants.iter().map(|grant| grant.user.as_ref()).collect();
    let stored =
        read::rows::<GrantByWorkspaceKey>(transaction.state(), &[&workspace], Direction::Forward)
            .collect::<Result<Vec<_>, StateError>>()?;
    for (key, ()) in stored {
        if !kept.contains(key.user.0.as_slice()) {
            remove_member(transaction, share, key.user)?;
        }
    }
    for grant in grants {
        set_member(transaction, share, &grant.user, grant.rights())?;
    }
    limit_grants(transaction, share)
}

/// Replaces a user's grant with an exclusion, or removes the grant of any other role.
fn remove_member(
    transaction: &mut Transaction<'_>,
    cell: &WorkspaceRecord,
    role: RecordId,
) -> Result<(), Stop> {
    if transaction.get(&UserKey { user: role })?.is_some() {
        return set_member(transaction, cell, &Bytes::copy_from_slice(&role.0), 0);
    }
    grant::remove(transaction, &GrantKey { user: role, workspace: id(&cell.id, "workspace id")? });
    Ok(())
}

/// Keeps an external user out of the cells that exclude its departing owner, who may know its
/// password. A full cell exceeds its limit for this, because the owner's deletion must not fail.
pub(crate) fn pass_on_exclusions(
    transaction: &mut Transaction<'_>,
    owner: RecordId,
    external: RecordId,
) -> Result<(), Stop> {
    let grants = read::rows::<GrantKey>(transaction.state(), &[&owner], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    let user = people::record_bytes(external);
    for (GrantKey { workspace, .. }, grant) in grants {
        if grant.rights == Some(0)
            && let Some(cell) = transaction.get(&WorkspaceKey { workspace })?
            && cell.scope() == WorkspaceScope::Room
            && cell.owner != user
            && transaction.get(&GrantKey { user: external, workspace })?.is_none()
            && is_still_member(transaction, workspace, external)?
        {
            set_member(transaction, &cell, &user, 0)?;
        }
    }
    Ok(())
}

/// Enforces the limit on a cell's grants. So that former members cannot fill a cell, it first
/// forgets the oldest exclusions of users who would have no access without them either.
fn limit_grants(transaction: &mut Transaction<'_>, cell: &WorkspaceRecord) -> Result<(), Stop> {
    let workspace: RecordId = id(&cell.id, "workspace id")?;
    let count = read::count::<GrantByWorkspaceKey>(transaction.state(), &[&workspace])?;
    let mut surplus = count.saturating_sub(limits::GRANTS_PER_CELL_MAX);
    if surplus == 0 {
        return Ok(());
    }
    let mut exclusions = Vec::new();
    let state = transaction.state();
    for row in read::rows::<GrantByWorkspaceKey>(state, &[&workspace], Direction::Forward) {
        let user = row?.0.user;
        let grant = read::expect(state, &GrantKey { user, workspace })?;
        if grant.rights == Some(0) {
            exclusions.push((grant.granted_at, user));
        }
    }
    exclusions.sort_unstable();
    for (_, user) in exclusions {
        if surplus > 0
            && !is_still_member(transaction, workspace, user)?
            && !keeps_guest_out(transaction, workspace, user)?
        {
            grant::remove(transaction, &GrantKey { user, workspace });
            surplus -= 1;
        }
    }
    grant::check_count(transaction, cell)
}

/// Returns true if only the exclusion of `owner` may keep one of its external users out of a cell.
fn keeps_guest_out(
    transaction: &Transaction<'_>,
    workspace: RecordId,
    owner: RecordId,
) -> Result<bool, StateError> {
    if transaction.level() >= Level::TWO {
        for row in read::rows::<OwnedKey>(
            transaction.state(),
            &[&owner, &OwnedKind::User],
            Direction::Forward,
        ) {
            if is_still_member(transaction, workspace, row?.0.id)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn set_member(
    transaction: &mut Transaction<'_>,
    cell: &WorkspaceRecord,
    role: &Bytes,
    rights: u32,
) -> Result<(), Stop> {
    if *role == cell.owner {
        return Err(refuse(RejectionCode::Forbidden, "the owner of a cell always has all rights"));
    }
    let record = GrantRecord {
        user: role.clone(),
        workspace: cell.id.clone(),
        rights: Some(rights),
        ..GrantRecord::default()
    };
    grant::write(transaction, cell, &record)
}

/// Adds, changes and removes the named members of a cell.
pub(crate) fn change_members(
    transaction: &mut Transaction<'_>,
    command: &ChangeMembers,
) -> Result<Done, Stop> {
    let (key, mut cell) = workspace::existing(transaction, &command.workspace)?;
    if cell.scope() != WorkspaceScope::Room {
        return Err(invalid("only a cell has members"));
    }
    if command.remove.contains(&cell.owner) {
        return Err(refuse(RejectionCode::Forbidden, "the owner can only delete the cell"));
    }
    for grant in &command.put {
        set_member(transaction, &cell, &grant.user, grant.rights())?;
    }
    for role in &command.remove {
        remove_member(transaction, &cell, id(role, "role id")?)?;
    }
    limit_grants(transaction, &cell)?;
    // A manager who is removed and invited again is an ordinary member.
    let excludes = |id: &Bytes| command.put.iter().any(|put| put.user == *id && put.rights() == 0);
    cell.managers.retain(|id| !command.remove.contains(id) && !excludes(id));
    reopening::carry_past(transaction, &cell.clone(), &mut cell, &[]);
    // Update `changed_at`, so that a concurrent `PutShare` that still has the old member list fails
    // its compare-and-set.
    transaction.put(&key, &WorkspaceRecord { changed_at: transaction.stamp(), ..cell });
    rights_revision::raise(transaction);
    Ok(Done { share: command.workspace.clone(), ..Done::default() })
}

/// Returns true if a user group, a role or a team of `user` has rights in the cell.
fn is_still_member(
    transaction: &Transaction<'_>,
    workspace: RecordId,
    user: RecordId,
) -> Result<bool, StateError> {
    let Some(record) = transaction.get(&UserKey { user })? else { return Ok(false) };
    let mut roles = people::roles_of(transaction.state(), &record)?;
    roles.extend(people::teams_of(transaction.state(), user)?);
    for role in roles {
        let grant = transaction.get(&GrantKey { user: role, workspace })?;
        if grant.as_ref().and_then(bits::of_grant).is_some_and(|rights| rights != 0) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Deletes a share and its grants.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteShare,
) -> Result<Done, Stop> {
    let (_, share) = workspace::existing(transaction, &command.workspace)?;
    let scope = if command.is_link { WorkspaceScope::Link } else { WorkspaceScope::Room };
    if share.scope() != scope {
        return Err(refuse(RejectionCode::NotFound, "there is no such share"));
    }
    workspace::delete(transaction, &DeleteWorkspace { workspace: share.id })
}

/// Marks a share as broken or as working. Its stamp does not change, so a user who is editing the
/// share can still save.
pub(crate) fn mark(transaction: &mut Transaction<'_>, command: &MarkShare) -> Result<Done, Stop> {
    let (key, share) = workspace::existing(transaction, &command.workspace)?;
    transaction.put(&key, &WorkspaceRecord { is_broken: command.is_broken, ..share });
    Ok(Done::default())
}

/// Replaces the cluster's sharing rules. Existing shares are not changed.
pub(crate) fn put_rules(
    transaction: &mut Transaction<'_>,
    command: &PutSharingRules,
) -> Result<Done, Stop> {
    let rules = required(command.rules.as_ref(), "rules")?;
    if rules.link_days_max != 0 && rules.link_days_default > rules.link_days_max {
        return Err(invalid("the default lifetime of links exceeds their longest lifetime"));
    }
    cluster::require(transaction)?;
    let mut record = read::expect(transaction.state(), &ClusterKey {})?;
    if command.was.is_some_and(|was| was != record.sharing.unwrap_or_default()) {
        return Err(refuse(RejectionCode::Stale, "the sharing rules have just changed; try again"));
    }
    record.sharing = Some(*rules);
    transaction.put(&ClusterKey {}, &record);
    Ok(Done::default())
}
