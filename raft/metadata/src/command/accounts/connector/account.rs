//! Keeps the accounts of a connector's people in step with its statements about them.
//!
//! Invariants:
//! - Such an account has no password.
//! - A connector enables only an account that it disabled, and takes only roles that it gave.
//! - A slow answer never replaces a statement that was stored after its question was asked.

use bytes::Bytes;

use super::{roles_for, shortened};
use crate::command::access::rights_revision;
use crate::command::accounts::{membership, token, user};
use crate::keys::{KeptRoleKey, MemberKey, TrailingName, UserByLoginKey, UserRolesKey};
use crate::level::Level;
use crate::state::accounts::connector::{subject_key, user_of};
use crate::state::limits;
use crate::state::people::is_internal;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    ConfirmPerson, ConnectedAccount, Done, NamedAccount, PutUser, RejectionCode, SetRoles,
    SuspendAccount, UserRecord,
};

/// Creates or updates a person's account.
pub(super) fn confirm(
    transaction: &mut Transaction<'_>,
    connector: &str,
    person: &ConfirmPerson,
) -> Result<Done, Stop> {
    let named = required(person.account.as_ref(), "account")?;
    text(&person.subject, "id of the person", limits::TEXT_BYTES_MAX)?;
    if person.subject.is_empty() {
        return Err(invalid("the person has no id"));
    }
    let found = user_of(transaction.state(), connector, person)?;
    let created = found.is_none();
    let was = found.map_or_else(|| create(transaction, named), Ok)?;
    let old_link = was.connected.clone().unwrap_or_default();
    if old_link.checked_at > named.asked_at {
        return Ok(Done::default());
    }
    let roles = roles_for(transaction, connector, &person.roles)?;
    let new_link = person.link(connector, roles, transaction.stamp());
    let is = person.applied_to(was.clone());
    if is != was {
        user::put(transaction, &PutUser { user: Some(is), changed_at_was: was.changed_at })?;
    }
    let key = UserRolesKey { user: user::existing(transaction, &was.id)?.0.user };
    let held = transaction.get(&key)?.unwrap_or_default().roles;
    let mut roles = held.clone();
    roles.retain(|role| new_link.roles.contains(role) || !old_link.roles.contains(role));
    roles.extend(new_link.roles.iter().filter(|role| !held.contains(role)).cloned());
    if roles != held {
        let set = SetRoles { user: was.id.clone(), roles, ..SetRoles::default() };
        membership::set_roles(transaction, &set)?;
    }
    if transaction.level() >= Level::SIX {
        for role in &new_link.roles {
            let row = KeptRoleKey { role: id(role, "role id")?, user: key.user };
            match person.kept.iter().find(|kept| kept.role == *role) {
                Some(kept) => transaction.put(&row, kept),
                None => transaction.delete(&row),
            }
        }
    }
    set_link(transaction, &was.id, Some(new_link))?;
    Ok(Done { created, ..Done::default() })
}

fn create(transaction: &mut Transaction<'_>, named: &NamedAccount) -> Result<UserRecord, Stop> {
    let login = named.login.clone();
    if transaction.get(&UserByLoginKey { login: TrailingName(login.clone()) })?.is_some() {
        let why = format!("another account is named {login}; an administrator must link it first");
        return Err(refuse(RejectionCode::Forbidden, why));
    }
    let connected = Some(Box::default());
    let new = UserRecord { id: named.user.clone(), login, connected, ..UserRecord::default() };
    user::add(transaction, new)?;
    Ok(user::existing(transaction, &named.user)?.1)
}

/// Disables a leaver, and revokes their sessions, tokens and keys for good.
pub(super) fn disable(
    transaction: &mut Transaction<'_>,
    connector: &str,
    named: &NamedAccount,
) -> Result<(), Stop> {
    let (key, was) = user::existing(transaction, &named.user)?;
    let link = link_of(&was, connector)?;
    if (was.disabled && !link.is_suspended) || link.checked_at > named.asked_at {
        return Ok(());
    }
    let changed_at_was = was.changed_at;
    let is = UserRecord { disabled: true, ..was };
    user::put(transaction, &PutUser { user: Some(is), changed_at_was })?;
    token::end(transaction, key.user, true)?;
    let link = ConnectedAccount {
        has_left: true,
        is_suspended: false,
        problem: String::new(),
        checked_at: transaction.stamp(),
        ..link
    };
    set_link(transaction, &named.user, Some(link))
}

/// Disables an account until the next confirmation. It only takes away, so no limit refuses it.
pub(super) fn suspend(
    transaction: &mut Transaction<'_>,
    connector: &str,
    command: &SuspendAccount,
) -> Result<(), Stop> {
    let named = required(command.account.as_ref(), "account")?;
    let (key, was) = user::existing(transaction, &named.user)?;
    let mut link = link_of(&was, connector)?;
    if link.checked_at > named.asked_at {
        return Ok(());
    }
    let is = UserRecord { disabled: true, admin: was.admin && !command.demote, ..was.clone() };
    if is != was {
        user::put(transaction, &PutUser { user: Some(is), changed_at_was: was.changed_at })?;
    }
    for role in link.roles.extract_if(.., |role| command.lost_roles.contains(role)) {
        let member = MemberKey { role: id(&role, "role id")?, user: key.user };
        membership::remove(transaction, &member)?;
    }
    link.has_left |= !was.disabled;
    link.is_suspended |= !was.disabled;
    link.problem = shortened(&command.problem);
    link.checked_at = transaction.stamp();
    set_link(transaction, &named.user, Some(link))
}

/// Reserves an account for the connector's person of the same login. Its password and sessions end.
pub(super) fn link(
    transaction: &mut Transaction<'_>,
    connector: &str,
    named: &NamedAccount,
) -> Result<(), Stop> {
    let (key, mut record) = user::existing(transaction, &named.user)?;
    if !is_internal(&record) {
        // The creator of an external user may hold its tokens, which a promotion revokes.
        return Err(invalid("an external user cannot be linked; change the profile first"));
    }
    let link = ConnectedAccount {
        connector: connector.to_owned(),
        subject: String::new(),
        login: record.login.clone(),
        checked_at: transaction.stamp(),
        ..record.connected.as_deref().cloned().unwrap_or_default()
    };
    record.password_phc.clear();
    record.must_change_password = false;
    (record.revision, record.changed_at) = (record.revision + 1, transaction.stamp());
    transaction.put(&key, &record);
    token::end(transaction, key.user, false)?;
    rights_revision::raise(transaction);
    set_link(transaction, &named.user, Some(link))
}

/// Makes an account a local one.
pub(super) fn unlink(
    transaction: &mut Transaction<'_>,
    connector: &str,
    named: &NamedAccount,
) -> Result<(), Stop> {
    link_of(&user::existing(transaction, &named.user)?.1, connector)?;
    set_link(transaction, &named.user, None)
}

/// Returns the link that an account keeps through an edit. Once an administrator has enabled a
/// leaver or handed their files over, the account's state is the administrator's decision.
pub(in crate::command) fn link_after_edit(
    was: &UserRecord,
    is: &UserRecord,
) -> Option<Box<ConnectedAccount>> {
    let mut link = was.connected.clone()?;
    link.has_left &= is.disabled && is.heir.is_empty();
    link.is_suspended &= link.has_left;
    Some(link)
}

/// Refuses a password for the account of a connector.
pub(in crate::command) fn check_local(user: &UserRecord) -> Result<(), Stop> {
    let Some(link) = &user.connected else { return Ok(()) };
    let why = format!("this account signs in through {}, and has no password here", link.connector);
    Err(refuse(RejectionCode::Forbidden, why))
}

/// Removes an account from the index by subject.
pub(in crate::command) fn unindex(transaction: &mut Transaction<'_>, user: &UserRecord) {
    if let Some(link) = user.connected.as_ref().filter(|link| !link.subject.is_empty()) {
        transaction.delete(&subject_key(&link.connector, &link.subject));
    }
}

fn link_of(user: &UserRecord, connector: &str) -> Result<ConnectedAccount, Stop> {
    let link = user.connected.as_deref().filter(|link| link.connector == connector);
    link.cloned().ok_or_else(|| invalid("the account does not belong to this connector"))
}

fn set_link(
    transaction: &mut Transaction<'_>,
    id: &Bytes,
    link: Option<ConnectedAccount>,
) -> Result<(), Stop> {
    let (key, was) = user::existing(transaction, id)?;
    unindex(transaction, &was);
    if let Some(link) = link.as_ref().filter(|link| !link.subject.is_empty()) {
        transaction.put(&subject_key(&link.connector, &link.subject), id);
    }
    let is = UserRecord { connected: link.map(Box::new), ..was.clone() };
    user::count_administrators(transaction, Some(&was), Some(&is))?;
    transaction.put(&key, &is);
    Ok(())
}
