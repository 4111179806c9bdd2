//! Keeps the index of objects by owner, and passes teams and external users on to an heir (the user
//! who takes over from a departing owner).
//!
//! An owner chooses the first password and the address of an external user, so nothing proves that
//! the two are different people.
//!
//! Invariants:
//! - An external user is disabled when its owner is disabled or demoted.
//! - No credential of an external user outlasts a change of its owner.

use skep_placement::ids::RecordId;

use super::user;
use crate::command::access::{rights_revision, share};
use crate::keys::{KeyPart, OwnedKey, OwnedKind, RoleKey, StateKey, UserKey};
use crate::state::people::{is_internal, owned_workspace_key, record_bytes};
use crate::state::rejection::{Stop, refuse};
use crate::state::resource_policy::ObjectAction;
use crate::state::transaction::Transaction;
use crate::state::{read, resource_policy};
use crate::store::Direction;
use crate::wire::meta::v1::{RejectionCode, UserRecord, WorkspaceRecord};

/// Replaces a row of an index.
pub(crate) fn reindex<K: StateKey<Record = ()>>(
    transaction: &mut Transaction<'_>,
    [was, is]: [Option<K>; 2],
) {
    if let Some(was) = was {
        transaction.delete(&was);
    }
    if let Some(is) = is {
        transaction.put(&is, &());
    }
}

/// Updates the index for a workspace that is created, changed or deleted.
pub(crate) fn index_workspace(
    transaction: &mut Transaction<'_>,
    was: Option<&WorkspaceRecord>,
    is: Option<&WorkspaceRecord>,
) {
    reindex(transaction, [was, is].map(|workspace| workspace.and_then(owned_workspace_key)));
}

/// Rejects the command if more than `most` keys start with `parts`.
pub(crate) fn check_count<K: StateKey>(
    transaction: &Transaction<'_>,
    parts: &[&dyn KeyPart],
    most: u64,
    what: &str,
) -> Result<(), Stop> {
    if read::count::<K>(transaction.state(), parts)? <= most {
        return Ok(());
    }
    Err(refuse(RejectionCode::LimitReached, format!("there can be at most {most} {what}")))
}

/// Disables the external users of an owner who is disabled or demoted, and enables them again when
/// that is undone. The caller raises the revision of rights.
pub(crate) fn follow_owner(
    transaction: &mut Transaction<'_>,
    was: &UserRecord,
    is: &UserRecord,
) -> Result<(), Stop> {
    let [was_active, is_active] = [was, is].map(|owner| !owner.disabled && is_internal(owner));
    if was_active == is_active {
        return Ok(());
    }
    let owner: RecordId = read::stored_id(&is.id, "a user id")?;
    let parts: [&dyn KeyPart; 2] = [&owner, &OwnedKind::User];
    let rows = read::rows::<OwnedKey>(transaction.state(), &parts, Direction::Forward)
        .collect::<Result<Vec<_>, _>>()?;
    for (owned, ()) in rows {
        let key = UserKey { user: owned.id };
        let mut external = read::expect(transaction.state(), &key)?;
        // A user whom an administrator has disabled stays disabled.
        let follows = if is_active { external.disabled_with_owner } else { !external.disabled };
        if !follows || is_internal(&external) {
            continue;
        }
        // The owner certainly knows a first password, so it must not work even if an administrator
        // enables this user.
        if external.first_sign_in == 0 {
            user::forget_credentials(transaction, &mut external)?;
        }
        (external.disabled, external.disabled_with_owner) = (!is_active, !is_active);
        (external.revision, external.changed_at) = (external.revision + 1, transaction.stamp());
        transaction.put(&key, &external);
    }
    Ok(())
}

/// Passes up to `limit` teams and external users to `heir`, and returns their number. Without an
/// heir, only administrators manage them afterwards.
pub(crate) fn hand_over(
    transaction: &mut Transaction<'_>,
    from: RecordId,
    heir: Option<RecordId>,
    limit: usize,
) -> Result<usize, Stop> {
    let of_kind = |kind: OwnedKind| {
        read::rows::<OwnedKey>(transaction.state(), &[&from, &kind], Direction::Forward)
    };
    let rows = of_kind(OwnedKind::User).chain(of_kind(OwnedKind::Team)).take(limit);
    let rows = rows.collect::<Result<Vec<_>, _>>()?;
    let (count, stamp) = (rows.len(), transaction.stamp());
    for (was, ()) in rows {
        let owner = heir.map(record_bytes).unwrap_or_default();
        if was.kind == OwnedKind::Team {
            let key = RoleKey { role: was.id };
            let mut team = read::expect(transaction.state(), &key)?;
            (team.owner, team.changed_at) = (owner, stamp);
            transaction.put(&key, &team);
        } else {
            let key = UserKey { user: was.id };
            let mut user = read::expect(transaction.state(), &key)?;
            (user.owner, user.changed_at) = (owner, stamp);
            user.is_orphaned = heir.is_none();
            forget_owner(transaction, &mut user)?;
            transaction.put(&key, &user);
            share::pass_on_exclusions(transaction, from, was.id)?;
        }
        let is = heir.map(|owner| OwnedKey { owner, ..was });
        reindex(transaction, [Some(was), is]);
    }
    if count > 0 {
        rights_revision::raise(transaction);
    }
    Ok(count)
}

/// Removes from an external user what the departing owner may know or has entered. This includes
/// the credentials of an account that is in use, because the owner may have been first to sign in.
fn forget_owner(transaction: &mut Transaction<'_>, external: &mut UserRecord) -> Result<(), Stop> {
    user::forget_credentials(transaction, external)?;
    external.revision += 1;
    if std::mem::take(&mut external.disabled_with_owner) {
        external.disabled = false;
    }
    if external.email_unconfirmed {
        external.email.clear();
    }
    // The owner may have confirmed an address of their own. So it gets no password reset, only an
    // invitation that somebody sends on purpose. `first_sign_in` stays, or else the heir could
    // enter another address and open the cells that other people have shared with this user.
    external.awaits_invitation = external.first_sign_in != 0;
    external.email_unconfirmed = external.awaits_invitation && !external.email.is_empty();
    // Those who could see the user still can, but nobody keeps a right to change the user.
    let mut rows = std::mem::take(&mut external.policies);
    rows.retain(|row| !row.allow || ObjectAction::Read.is_in(row));
    for row in rows.iter_mut().filter(|row| row.allow) {
        "READ".clone_into(&mut row.action);
    }
    rows.dedup();
    // Store an explicit list even if no row is left. An empty list means the defaults, and for a
    // user without an owner those would show the user to all colleagues.
    external.policies = resource_policy::to_store(rows);
    Ok(())
}
