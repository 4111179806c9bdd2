//! Keeps the index of objects by owner, and passes teams and external users on to an heir (the user
//! who takes over from a departing owner).
//!
//! Invariant: an unconfirmed email address was entered by the user's current owner.

use skep_placement::ids::RecordId;

use super::{rights_revision, share, user};
use crate::keys::{KeyPart, OwnedKey, OwnedKind, RoleKey, StateKey, UserKey};
use crate::state::people::{owned_workspace_key, record_bytes};
use crate::state::rejection::{Stop, refuse};
use crate::state::resource_policy::ObjectAction;
use crate::state::transaction::Transaction;
use crate::state::{read, resource_policy};
use crate::store::Direction;
use crate::wire::meta::v1::{RejectionCode, UserRecord, WorkspaceRecord};

/// Replaces a row of an index.
pub(super) fn reindex<K: StateKey<Record = ()>>(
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
pub(super) fn index_workspace(
    transaction: &mut Transaction<'_>,
    was: Option<&WorkspaceRecord>,
    is: Option<&WorkspaceRecord>,
) {
    reindex(transaction, [was, is].map(|workspace| workspace.and_then(owned_workspace_key)));
}

/// Rejects the command if more than `most` keys start with `parts`.
pub(super) fn check_count<K: StateKey>(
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

/// Passes up to `limit` teams and external users to `heir`, and returns their number. Without an
/// heir, only administrators manage them afterwards.
pub(super) fn hand_over(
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

/// Removes from an external user what the departing owner knows or has entered. An account that
/// has been signed in to keeps its credentials, because its user chose them.
fn forget_owner(transaction: &mut Transaction<'_>, external: &mut UserRecord) -> Result<(), Stop> {
    if external.first_sign_in == 0 {
        user::forget_credentials(transaction, external)?;
        external.revision += 1;
    }
    if std::mem::take(&mut external.email_unconfirmed) {
        external.email.clear();
    }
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
