//! User groups, which nest like folders but never move.
//!
//! Invariant: the parent of every group and the group of every user exist.

use skep_placement::ids::RecordId;

use super::{circles, owned, role};
use crate::command::access::rights_revision;
use crate::command::compare_and_set;
use crate::keys::{TrailingName, UserByGroupKey, UserGroupByNameKey, UserGroupKey};
use crate::level::Level;
use crate::state::files::path;
use crate::state::machines::cluster;
use crate::state::people::{self, ROOT_GROUP, parent_of};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read, resource_policy};
use crate::wire::meta::v1::{DeleteUserGroup, Done, PutUserGroup, RejectionCode, UserGroupRecord};

/// Creates or updates a user group.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutUserGroup) -> Result<Done, Stop> {
    cluster::require(transaction)?;
    let mut group = required(command.group.as_ref(), "user group")?.clone();
    let key = UserGroupKey { group: id(&group.id, "user group id")? };
    if key.group == ROOT_GROUP && transaction.level() >= Level::SIX {
        return circles::put_root(transaction, &group);
    }
    let was = transaction.get(&key)?;
    let was_circle = was.as_ref().is_some_and(|was| was.keep_apart);
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("user group with this id", changed_at, command.changed_at_was)?;
    if let Some(fault) = path::name_fault(&group.name) {
        return Err(refuse(RejectionCode::NameInvalid, fault));
    }
    text(&group.label, "label", limits::NAME_BYTES_MAX)?;
    resource_policy::check(&group.policies)?;
    if group.keep_apart && group.sees_everybody {
        return Err(invalid(circles::BOTH_FLAGS));
    }
    if let Some(was) = was {
        transaction.delete(&by_name(&was));
        if was.policies != group.policies
            || was.keep_apart != group.keep_apart
            || was.sees_everybody != group.sees_everybody
        {
            rights_revision::raise(transaction);
        }
        group.above = was.above;
    } else {
        role::check_unused(transaction, key.group)?;
        let parent = group.above.last().map_or(Ok(ROOT_GROUP), |last| id(last, "parent id"))?;
        let parent = existing(transaction, parent)?;
        group.above = parent.above;
        group.above.push(parent.id);
    }
    if group.above.len() > limits::USER_GROUP_DEPTH_MAX {
        let detail = format!("user groups nest at most {} deep", limits::USER_GROUP_DEPTH_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if transaction.get(&by_name(&group))?.is_some() {
        let detail = format!("a user group {:?} already exists there", group.name);
        return Err(refuse(RejectionCode::AlreadyExists, detail));
    }
    group.changed_at = transaction.stamp();
    transaction.put(&by_name(&group), &group.id);
    transaction.put(&key, &group);
    if group.keep_apart != was_circle {
        circles::recount(transaction)?;
    }
    owned::check_count::<UserGroupKey>(transaction, &[], limits::USER_GROUPS_MAX, "user groups")?;
    Ok(Done { created: changed_at.is_none(), ..Done::default() })
}

/// Deletes an empty user group and its grants.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteUserGroup,
) -> Result<Done, Stop> {
    let group = id(&command.group, "user group id")?;
    if group == ROOT_GROUP {
        return Err(refuse(RejectionCode::Forbidden, "the root group cannot be deleted"));
    }
    let record = existing(transaction, group)?;
    let members = read::count::<UserByGroupKey>(transaction.state(), &[&group])?
        + read::count::<UserGroupByNameKey>(transaction.state(), &[&group])?;
    if members > 0 {
        let detail = format!("the user group has {members} members; move or delete them first");
        return Err(refuse(RejectionCode::InUse, detail));
    }
    role::retire(transaction, group)?;
    transaction.delete(&by_name(&record));
    transaction.delete(&UserGroupKey { group });
    if record.keep_apart {
        circles::recount(transaction)?;
    }
    Ok(Done::default())
}

/// Returns a user group. Rejects the command if it does not exist.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    group: RecordId,
) -> Result<UserGroupRecord, Stop> {
    people::user_group(transaction.state(), group)?.ok_or_else(|| {
        refuse(RejectionCode::NotFound, format!("there is no user group with the id {group}"))
    })
}

fn by_name(group: &UserGroupRecord) -> UserGroupByNameKey {
    UserGroupByNameKey { parent: parent_of(group), name: TrailingName(group.name.clone()) }
}
