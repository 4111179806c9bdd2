//! User accounts, their passwords and the administrator flag.
//!
//! Invariants:
//! - Logins are unique.
//! - At least one enabled administrator remains who depends on no connector.
//! - Changing the password, the administrator flag or the disabled flag increments the revision,
//!   which invalidates credentials bound to an older revision.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use super::connector::account;
use super::{membership, owned, token};
use crate::command::access::{grant, rights_revision};
use crate::command::compare_and_set;
use crate::keys::{ConnectorKey, Counter, CounterKey, TrailingName, UserByLoginKey, UserKey};
use crate::level::Level;
use crate::state::machines::cluster;
use crate::state::people::{is_internal, profile_of};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::wire::meta::v1::{
    DeleteUser, Done, PutUser, RejectionCode, SaveUser, SetPassword, UserRecord,
};

/// The maximum number of attributes per user.
const ATTRIBUTES_MAX: usize = 256;

/// Creates or updates a user.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutUser) -> Result<Done, Stop> {
    cluster::require(transaction)?;
    let given = required(command.user.as_ref(), "user")?;
    let key = UserKey { user: id(&given.id, "user id")? };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check(
        format_args!("user with the id {}", key.user),
        changed_at,
        command.changed_at_was,
    )?;
    let Some(was) = was else {
        add(transaction, given.clone())?;
        return Ok(Done { created: true, ..Done::default() });
    };
    // The creator of an external user knew its first password or had its invitation, and may have
    // signed in with it. So if the user now becomes an internal one, with more rights, remove all
    // credentials that the creator may have.
    let is_taken_from_creator = !is_internal(&was)
        && is_internal(given)
        && (has_had_owner(&was) || (was.must_change_password && was.first_sign_in == 0));
    let stronger =
        was.admin != given.admin || was.disabled != given.disabled || is_taken_from_creator;
    let mut user = UserRecord {
        password_phc: was.password_phc.clone(),
        revision: was.revision + u64::from(stronger),
        created_at: was.created_at,
        first_sign_in: was.first_sign_in,
        last_sign_in: was.last_sign_in,
        is_orphaned: was.is_orphaned,
        awaits_invitation: was.awaits_invitation,
        invitation: was.invitation.clone(),
        disabled_with_owner: was.disabled_with_owner && given.disabled_with_owner && given.disabled,
        profile: profile_of(given).into(),
        heir: if given.disabled { given.heir.clone() } else { Default::default() },
        connected: account::link_after_edit(&was, given),
        must_change_password: given.must_change_password && was.connected.is_none(),
        ..given.clone()
    };
    if is_taken_from_creator {
        take_from_creator(transaction, &mut user, &was)?;
    }
    check(transaction, &user, key.user)?;
    membership::index_user(transaction, Some(&was), &user)?;
    if user.login != was.login {
        transaction.delete(&UserByLoginKey { login: TrailingName(was.login.clone()) });
    }
    count_administrators(transaction, Some(&was), Some(&user))?;
    if stronger {
        rights_revision::raise(transaction);
    }
    write(transaction, user.clone(), key.user);
    owned::follow_owner(transaction, &was, &user)?;
    Ok(Done::default())
}

/// Removes all credentials that the creator of an account may know, so that only the person for
/// whom it is meant can get access again. If the account has had an owner, this also clears the
/// email address and the resource policies, unless the command sets new ones.
fn take_from_creator(
    transaction: &mut Transaction<'_>,
    user: &mut UserRecord,
    was: &UserRecord,
) -> Result<(), Stop> {
    forget_credentials(transaction, user)?;
    user.owner.clear();
    (user.first_sign_in, user.email_unconfirmed, user.is_orphaned) = (0, false, false);
    (user.awaits_invitation, user.disabled_with_owner) = (false, false);
    if (has_had_owner(was) || was.email_unconfirmed) && user.email == was.email {
        user.email.clear();
    }
    if has_had_owner(was) && user.policies == was.policies {
        user.policies.clear();
    }
    Ok(())
}

fn has_had_owner(user: &UserRecord) -> bool {
    !user.owner.is_empty() || user.is_orphaned
}

/// Removes a user's password, tokens, tickets and second factors. The caller raises the revision
/// and stores the record.
pub(crate) fn forget_credentials(
    transaction: &mut Transaction<'_>,
    user: &mut UserRecord,
) -> Result<(), Stop> {
    let user_id = id(&user.id, "user id")?;
    token::end(transaction, user_id, true)?;
    super::sign_in::forget_user(transaction, user_id);
    user.password_phc.clear();
    Ok(())
}

/// Saves a user together with the user's roles or password.
pub(crate) fn save(transaction: &mut Transaction<'_>, command: &SaveUser) -> Result<Done, Stop> {
    let done = put(transaction, required(command.user.as_ref(), "user")?)?;
    if let Some(roles) = &command.roles {
        membership::set_roles(transaction, roles)?;
    }
    if let Some(password) = &command.password {
        set_password(transaction, password)?;
    }
    Ok(done)
}

/// Creates a user at revision 1.
pub(crate) fn add(transaction: &mut Transaction<'_>, given: UserRecord) -> Result<(), Stop> {
    let user_id = id(&given.id, "user id")?;
    let profile = profile_of(&given).into();
    let user = UserRecord { revision: 1, created_at: transaction.stamp(), profile, ..given };
    check(transaction, &user, user_id)?;
    membership::index_user(transaction, None, &user)?;
    count_administrators(transaction, None, Some(&user))?;
    write(transaction, user, user_id);
    if transaction.level() >= Level::THREE {
        super::desktop::begin(transaction, user_id);
    }
    crate::command::machines::part::place_homes(transaction, user_id)
}

fn check(transaction: &Transaction<'_>, user: &UserRecord, user_id: RecordId) -> Result<(), Stop> {
    if user.login.is_empty()
        || user.login.chars().any(|character| character.is_control() || character == '/')
    {
        return Err(refuse(
            RejectionCode::NameInvalid,
            format!("{:?} is not a valid login", user.login),
        ));
    }
    text(&user.login, "login", limits::NAME_BYTES_MAX)?;
    if matches!(user.login.as_str(), "." | "..") {
        return Err(refuse(RejectionCode::NameInvalid, "a login must be a valid folder name"));
    }
    text(&user.display_name, "display name", limits::TEXT_BYTES_MAX)?;
    text(&user.email, "e-mail address", limits::TEXT_BYTES_MAX)?;
    text(&user.password_phc, "password hash", limits::TEXT_BYTES_MAX)?;
    if user.attributes.len() > ATTRIBUTES_MAX {
        return Err(invalid(format!("a user has at most {ATTRIBUTES_MAX} attributes")));
    }
    for (name, value) in &user.attributes {
        text(name, "name of an attribute", limits::NAME_BYTES_MAX)?;
        text(value, "attribute", limits::TEXT_BYTES_MAX)?;
    }
    match transaction.get(&UserByLoginKey { login: TrailingName(user.login.clone()) })? {
        Some(owner) if owner.as_ref() != user_id.0.as_slice() => Err(refuse(
            RejectionCode::AlreadyExists,
            format!("a user {:?} already exists", user.login),
        )),
        Some(_) | None => Ok(()),
    }
}

fn write(transaction: &mut Transaction<'_>, mut user: UserRecord, user_id: RecordId) {
    // The owner of an external user controls the account until its first sign-in. HTTP Basic is not
    // recorded as a sign-in, so having a password that works with it counts as one.
    let has_own_password = !user.password_phc.is_empty() && !user.must_change_password;
    if has_own_password && !user.owner.is_empty() && user.first_sign_in == 0 {
        user.first_sign_in = transaction.stamp();
    }
    transaction.put(
        &UserByLoginKey { login: TrailingName(user.login.clone()) },
        &Bytes::copy_from_slice(&user_id.0),
    );
    transaction
        .put(&UserKey { user: user_id }, &UserRecord { changed_at: transaction.stamp(), ..user });
}

pub(crate) fn count_administrators(
    transaction: &mut Transaction<'_>,
    was: Option<&UserRecord>,
    is: Option<&UserRecord>,
) -> Result<(), Stop> {
    let counts = |user: Option<&UserRecord>| {
        u64::from(user.is_some_and(|user| user.admin && !user.disabled && user.connected.is_none()))
    };
    let (before, after) = (counts(was), counts(is));
    if before == after {
        return Ok(());
    }
    let key = CounterKey { which: Counter::Administrators };
    let administrators = (transaction.get(&key)?.unwrap_or(0) + after).saturating_sub(before);
    if administrators == 0 {
        if transaction.level() >= Level::TWO
            && read::count::<ConnectorKey>(transaction.state(), &[])? > 0
        {
            let why = "one local administrator must remain, in case a connector fails";
            return Err(refuse(RejectionCode::Forbidden, why));
        }
        return Err(refuse(
            RejectionCode::Forbidden,
            "nobody would be left to administer the cluster",
        ));
    }
    transaction.put(&key, &administrators);
    Ok(())
}

/// Deletes a user, and revokes all of the user's grants and tokens.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteUser,
) -> Result<Done, Stop> {
    let (key, user) = existing(transaction, &command.user)?;
    super::hand_over::check_unchanged(&user, command.revision_was)?;
    super::hand_over::check_none_left(transaction, key.user)?;
    count_administrators(transaction, Some(&user), None)?;
    membership::forget_user(transaction, &user)?;
    account::unindex(transaction, &user);
    grant::delete_of_user(transaction, key.user)?;
    token::end(transaction, key.user, true)?;
    super::sign_in::forget_user(transaction, key.user);
    super::desktop::forget(transaction, key.user);
    transaction.delete(&UserByLoginKey { login: TrailingName(user.login) });
    transaction.delete(&key);
    rights_revision::raise(transaction);
    Ok(Done::default())
}

/// Sets a password and revokes all sessions. Also revokes personal tokens if the command requests
/// it.
pub(crate) fn set_password(
    transaction: &mut Transaction<'_>,
    command: &SetPassword,
) -> Result<Done, Stop> {
    let (key, mut user) = existing(transaction, &command.user)?;
    account::check_local(&user)?;
    text(&command.password_phc, "password hash", limits::TEXT_BYTES_MAX)?;
    if command.revision_was != 0 && command.revision_was != user.revision {
        // The account has changed since the gateway checked the old password. Reject the command,
        // or an attacker who knew that password could overwrite the new one that was set to lock
        // them out.
        return Err(refuse(
            RejectionCode::Stale,
            "the account has changed since the old password was checked",
        ));
    }
    token::end(transaction, key.user, command.end_tokens)?;
    user.password_phc.clone_from(&command.password_phc);
    // An address that the user has not confirmed may be that of the former owner.
    if std::mem::take(&mut user.awaits_invitation)
        && command.revision_was == 0
        && std::mem::take(&mut user.email_unconfirmed)
    {
        user.email.clear();
    }
    // Clear `must_change_password` only if the user chose the new password. In that case the old
    // password was checked, so `revision_was` is set.
    user.must_change_password &= command.revision_was == 0;
    user.revision += 1;
    let number = user.revision;
    rights_revision::raise(transaction);
    write(transaction, user, key.user);
    Ok(Done { number, ..Done::default() })
}

/// Returns a user's key and record. Rejects the command if the user does not exist.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    user: &[u8],
) -> Result<(UserKey, UserRecord), Stop> {
    let key = UserKey { user: id(user, "user id")? };
    let record = transaction.get(&key)?;
    let record = record.ok_or_else(|| {
        refuse(RejectionCode::NotFound, format!("there is no user with the id {}", key.user))
    })?;
    Ok((key, record))
}
