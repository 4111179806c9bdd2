//! Roles, which administrators make, and teams, which users make.
//!
//! Invariants:
//! - No id is ever used for two users, user groups, roles or teams.
//! - Deleting a role never gives its members access to an entry that was denied to the role.

use skep_placement::ids::RecordId;

use super::{circles, membership, owned, user};
use crate::command::access::{grant, rights_revision};
use crate::command::compare_and_set;
use crate::keys::{OwnedKey, OwnedKind, RetiredIdKey, RoleKey};
use crate::state::accounts::duties;
use crate::state::machines::cluster;
use crate::state::people::{self, PROFILES, owned_key, profile_key};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, resource_policy};
use crate::wire::meta::v1::{DeleteRole, Done, PutRole, RejectionCode, RoleRecord};

/// Creates or updates a role or a team.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutRole) -> Result<Done, Stop> {
    cluster::require(transaction)?;
    let role = required(command.role.as_ref(), "role")?;
    let key = RoleKey { role: id(&role.id, "role id")? };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("role with this id", changed_at, command.changed_at_was)?;
    check(role)?;
    match &was {
        None => add(transaction, key.role, role)?,
        Some(was) if was.is_team != role.is_team || was.owner != role.owner => {
            return Err(invalid("the kind and the owner of a role cannot be changed"));
        }
        Some(was) if was.force_override != role.force_override || was.policies != role.policies => {
            rights_revision::raise(transaction);
        }
        Some(was) if was.duties != role.duties => rights_revision::raise(transaction),
        Some(was) if was.keep_apart != role.keep_apart => rights_revision::raise(transaction),
        Some(was) if was.sees_everybody != role.sees_everybody => {
            rights_revision::raise(transaction);
        }
        Some(_) => {}
    }
    apply_to_profiles(transaction, role)?;
    transaction.put(&key, &RoleRecord { changed_at: transaction.stamp(), ..role.clone() });
    if role.keep_apart != was.as_ref().is_some_and(|was| was.keep_apart) {
        circles::recount(transaction)?;
    }
    if was.is_none() {
        owned::check_count::<RoleKey>(transaction, &[], limits::ROLES_MAX, "roles and teams")?;
    }
    Ok(Done { created: was.is_none(), ..Done::default() })
}

/// Deletes a role or a team with its grants and memberships.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteRole,
) -> Result<Done, Stop> {
    let (role, record) = existing(transaction, &command.role)?;
    retire(transaction, role)?;
    membership::remove_all(transaction, role)?;
    owned::reindex(transaction, [owned_key(&record.owner, OwnedKind::Team, &record.id), None]);
    let was_circle = record.keep_apart;
    apply_to_profiles(transaction, &RoleRecord { auto_applies: Vec::new(), ..record })?;
    transaction.delete(&RoleKey { role });
    if was_circle {
        circles::recount(transaction)?;
    }
    Ok(Done::default())
}

/// Returns a role or a team. Rejects the command if it does not exist.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    role: &[u8],
) -> Result<(RecordId, RoleRecord), Stop> {
    let role = id(role, "role id")?;
    let missing = || refuse(RejectionCode::NotFound, format!("there is no role or team {role}"));
    Ok((role, transaction.get(&RoleKey { role })?.ok_or_else(missing)?))
}

/// Rejects an id that is or was in use, because its new holder would inherit the old holder's
/// rights.
pub(crate) fn check_unused(transaction: &Transaction<'_>, id: RecordId) -> Result<(), Stop> {
    if people::role_holder(transaction.state(), id)?.is_some()
        || transaction.get(&RetiredIdKey { id })?.is_some()
        || grant::is_named(transaction, id)?
    {
        return Err(refuse(RejectionCode::AlreadyExists, "a role with this id already exists"));
    }
    Ok(())
}

/// Removes the grants of a role or user group that is being deleted, and blocks its id.
pub(crate) fn retire(transaction: &mut Transaction<'_>, id: RecordId) -> Result<(), Stop> {
    if grant::denies(transaction, id)? {
        return Err(refuse(RejectionCode::InUse, "it denies folders; remove these denials first"));
    }
    grant::delete_of_user(transaction, id)?;
    transaction.put(&RetiredIdKey { id }, &());
    rights_revision::raise(transaction);
    Ok(())
}

fn add(transaction: &mut Transaction<'_>, id: RecordId, role: &RoleRecord) -> Result<(), Stop> {
    check_unused(transaction, id)?;
    if role.owner.is_empty() {
        return Ok(());
    }
    let (owner, kind) = (user::existing(transaction, &role.owner)?.0.user, OwnedKind::Team);
    transaction.put(&OwnedKey { owner, kind, id }, &());
    let most = limits::TEAMS_PER_OWNER_MAX;
    owned::check_count::<OwnedKey>(transaction, &[&owner, &kind], most, "teams per owner")
}

fn check(role: &RoleRecord) -> Result<(), Stop> {
    text(&role.label, "label", limits::NAME_BYTES_MAX)?;
    if role.is_team && (role.force_override || !role.auto_applies.is_empty()) {
        return Err(invalid("a team neither applies automatically nor overrides other roles"));
    }
    if role.is_team && role.keep_apart {
        return Err(invalid("members can leave a team, so it cannot keep them apart"));
    }
    if role.is_team && role.sees_everybody {
        return Err(invalid("a team cannot see everybody; give its members a role that does"));
    }
    if role.keep_apart && role.sees_everybody {
        return Err(invalid(circles::BOTH_FLAGS));
    }
    if !role.is_team && !role.owner.is_empty() {
        return Err(invalid("only a team has an owner"));
    }
    let known = PROFILES.into_iter().filter(|known| role.auto_applies.contains(&(*known).into()));
    if known.count() != role.auto_applies.len() {
        return Err(invalid("a profile is unknown or named twice"));
    }
    duties::check(role)?;
    resource_policy::check(&role.policies)
}

/// Makes the roles of each profile agree with `role.auto_applies`.
fn apply_to_profiles(transaction: &mut Transaction<'_>, role: &RoleRecord) -> Result<(), Stop> {
    for profile in PROFILES {
        let key = profile_key(profile);
        let mut list = transaction.get(&key)?.unwrap_or_default();
        match (list.roles.binary_search(&role.id), role.auto_applies.contains(&profile.into())) {
            (Err(place), true) => list.roles.insert(place, role.id.clone()),
            (Ok(_), false) => list.roles.retain(|other| *other != role.id),
            (Ok(_), true) | (Err(_), false) => continue,
        }
        membership::check_length(&list.roles, "roles per profile")?;
        transaction.put(&key, &list);
        rights_revision::raise(transaction);
    }
    Ok(())
}
