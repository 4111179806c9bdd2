//! The roles and teams of users, and a user's rows in the indexes by group and by owner.
//!
//! Invariant: a change of a user's roles or teams counts as a change of the user's record, so an
//! edit that is based on the older record cannot overwrite the change.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use super::{owned, role, user, user_group};
use crate::command::access::rights_revision;
use crate::keys::{
    KeptRoleKey, MemberKey, OwnedKey, OwnedKind, RetiredIdKey, UserByGroupKey, UserKey,
    UserRolesKey,
};
use crate::level::Level;
use crate::state::people::{self, group_of, owned_key};
use crate::state::rejection::{Stop, id, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read, resource_policy};
use crate::wire::meta::v1::{
    Done, RejectionCode, SetMembers, SetRoles, UserRecord, UserRolesRecord,
};

/// Replaces the roles of a user, and changes the user's teams.
pub(crate) fn set_roles(
    transaction: &mut Transaction<'_>,
    command: &SetRoles,
) -> Result<Done, Stop> {
    let user = user::existing(transaction, &command.user)?.0.user;
    for list in [&command.roles, &command.join, &command.leave] {
        check_length(list, "roles or teams per user")?;
    }
    let mut named = Vec::new();
    for role in &command.roles {
        let (role, record) = role::existing(transaction, role)?;
        if record.is_team || named.contains(&role) {
            return Err(invalid(format!("{role} is a team, or is named twice")));
        }
        named.push(role);
    }
    for team in &command.join {
        named.push(existing_team(transaction, team)?);
    }
    change(transaction, user, |list| {
        list.roles.clone_from(&command.roles);
        list.teams.extend_from_slice(&command.join);
        list.teams.retain(|team| !command.leave.contains(team));
    })?;
    named.into_iter().try_for_each(|role| check_members(transaction, role))?;
    Ok(Done::default())
}

/// Adds users to a team or role, and removes others. A new role comes last in a user's list.
pub(crate) fn set_members(
    transaction: &mut Transaction<'_>,
    command: &SetMembers,
) -> Result<Done, Stop> {
    let (team, record) = role::existing(transaction, &command.team)?;
    if command.add.len() + command.remove.len() > limits::USERS_NAMED_MAX {
        return Err(invalid(format!("name at most {} users at once", limits::USERS_NAMED_MAX)));
    }
    for user in &command.add {
        let user = user::existing(transaction, user)?.0.user;
        change(transaction, user, |list| {
            let held = if record.is_team { &mut list.teams } else { &mut list.roles };
            if !held.contains(&command.team) {
                held.push(command.team.clone());
            }
        })?;
    }
    for user in &command.remove {
        remove(transaction, &MemberKey { role: team, user: id(user, "user id")? })?;
    }
    check_members(transaction, team)?;
    Ok(Done::default())
}

/// Takes a role or team from all users.
pub(crate) fn remove_all(transaction: &mut Transaction<'_>, role: RecordId) -> Result<(), Stop> {
    let users = people::members(transaction.state(), role).collect::<Result<Vec<_>, _>>()?;
    users.into_iter().try_for_each(|user| remove(transaction, &MemberKey { role, user }))
}

/// Checks the group, owner and policies of a user who is being saved, and updates the indexes.
pub(crate) fn index_user(
    transaction: &mut Transaction<'_>,
    was: Option<&UserRecord>,
    is: &UserRecord,
) -> Result<(), Stop> {
    let user = id(&is.id, "user id")?;
    resource_policy::check(&is.policies)?;
    if !is.group.is_empty() {
        user_group::existing(transaction, id(&is.group, "user group id")?)?;
    }
    reindex(transaction, user, [was, Some(is)]);
    if !is.owner.is_empty() && was.is_none_or(|was| was.owner != is.owner) {
        let (owner, kind) = (user::existing(transaction, &is.owner)?.0.user, OwnedKind::User);
        let most = people::externals_per_user(transaction.state())?.into();
        let what = "external users per owner";
        owned::check_count::<OwnedKey>(transaction, &[&owner, &kind], most, what)?;
    }
    let Some(was) = was else { return role::check_unused(transaction, user) };
    if (was.profile, &was.group, &was.owner, &was.policies)
        != (is.profile, &is.group, &is.owner, &is.policies)
    {
        rights_revision::raise(transaction);
    }
    Ok(())
}

/// Removes a user who is about to be deleted from all roles, teams and indexes.
pub(crate) fn forget_user(
    transaction: &mut Transaction<'_>,
    record: &UserRecord,
) -> Result<(), Stop> {
    let user = read::stored_id(&record.id, "a user id")?;
    // Check this again here: a first sign-in does not raise the rights revision, so the user may
    // have signed in unnoticed since the gateway authorized the command.
    if record.first_sign_in != 0 && is_actor_mere_owner(transaction, record)? {
        let detail = "this user has signed in, so only an administrator can delete the account";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    change(transaction, user, |list| *list = UserRolesRecord::default())?;
    transaction.delete(&UserRolesKey { user });
    reindex(transaction, user, [Some(record), None]);
    owned::hand_over(transaction, user, None, usize::MAX)?;
    transaction.put(&RetiredIdKey { id: user }, &());
    Ok(())
}

/// Returns true if the command's actor owns this external user, and is no administrator.
fn is_actor_mere_owner(transaction: &Transaction<'_>, user: &UserRecord) -> Result<bool, Stop> {
    let is_owner = !user.owner.is_empty() && transaction.actor().user == user.owner;
    Ok(is_owner && !user::existing(transaction, &user.owner)?.1.admin)
}

pub(crate) fn check_length(roles: &[Bytes], what: &str) -> Result<(), Stop> {
    let most = limits::ROLES_PER_USER_MAX;
    if roles.len() <= most {
        return Ok(());
    }
    Err(refuse(RejectionCode::LimitReached, format!("there can be at most {most} {what}")))
}

fn reindex(transaction: &mut Transaction<'_>, user: RecordId, records: [Option<&UserRecord>; 2]) {
    let by_group = records.map(|record| Some(UserByGroupKey { group: group_of(record?), user }));
    let by_owner = records.map(|record| owned_key(&record?.owner, OwnedKind::User, &user.0));
    owned::reindex(transaction, by_group);
    owned::reindex(transaction, by_owner);
}

fn existing_team(transaction: &Transaction<'_>, team: &[u8]) -> Result<RecordId, Stop> {
    let (team, record) = role::existing(transaction, team)?;
    if record.is_team { Ok(team) } else { Err(invalid(format!("{team} is not a team"))) }
}

/// Limits how many of a user's teams have the same owner, so that one owner cannot use up all of
/// the user's team memberships.
fn check_owners(transaction: &Transaction<'_>, teams: &[Bytes], old: &[Bytes]) -> Result<(), Stop> {
    let most = limits::TEAMS_OF_ONE_OWNER_MAX;
    if teams.len() <= most {
        return Ok(());
    }
    let records = teams.iter().map(|team| Ok(role::existing(transaction, team)?.1));
    let records = records.collect::<Result<Vec<_>, Stop>>()?;
    let mut joined = records.iter().filter(|team| !old.contains(&team.id));
    if joined.any(|new| records.iter().filter(|team| team.owner == new.owner).count() > most) {
        let detail = format!("a user can belong to at most {most} teams of the same owner");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    Ok(())
}

fn check_members(transaction: &Transaction<'_>, role: RecordId) -> Result<(), Stop> {
    let most = u64::try_from(limits::ROLE_MEMBERS_MAX).unwrap_or(u64::MAX);
    owned::check_count::<MemberKey>(transaction, &[&role], most, "members per role or team")
}

pub(crate) fn remove(transaction: &mut Transaction<'_>, member: &MemberKey) -> Result<(), Stop> {
    let stays = |role: &Bytes| role.as_ref() != member.role.0;
    change(transaction, member.user, |list| {
        list.roles.retain(stays);
        list.teams.retain(stays);
    })
}

fn change(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    edit: impl FnOnce(&mut UserRolesRecord),
) -> Result<(), Stop> {
    let was = transaction.get(&UserRolesKey { user })?.unwrap_or_default();
    let mut is = was.clone();
    edit(&mut is);
    is.teams.sort();
    is.teams.dedup();
    if is == was {
        return Ok(());
    }
    check_length(&is.teams, "teams per user")?;
    check_length(&is.roles, "roles per user")?;
    if is.teams.iter().any(|team| !was.teams.contains(team)) {
        check_owners(transaction, &is.teams, &was.teams)?;
    }
    for (before, after) in [(&was.roles, &is.roles), (&was.teams, &is.teams)] {
        for role in before.iter().filter(|role| !after.contains(role)) {
            let role = id(role, "role id")?;
            transaction.delete(&MemberKey { role, user });
            if transaction.level() >= Level::SIX {
                transaction.delete(&KeptRoleKey { role, user });
            }
        }
        for role in after.iter().filter(|role| !before.contains(role)) {
            transaction.put(&MemberKey { role: id(role, "role id")?, user }, &());
        }
    }
    transaction.put(&UserRolesKey { user }, &is);
    let record = read::expect(transaction.state(), &UserKey { user })?;
    transaction.put(&UserKey { user }, &UserRecord { changed_at: transaction.stamp(), ..record });
    rights_revision::raise(transaction);
    Ok(())
}
