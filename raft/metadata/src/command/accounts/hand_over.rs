//! Transfers the shares, teams and external users of a departing user to another user (the *heir*),
//! or deletes the shares.
//!
//! Invariant: a user who owns a share cannot be deleted. Each step transfers or deletes a bounded
//! number of the user's records, and the caller repeats the step until none is left.

use skep_placement::ids::RecordId;

use super::{owned, user};
use crate::command::access::{grant, rights_revision, workspace};
use crate::keys::{GrantByWorkspaceKey, GrantKey, OwnedKey, OwnedKind, WorkspaceKey};
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, people, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    DeleteWorkspace, Done, HandOver, HeirHome, RejectionCode, UserRecord, WorkspaceRecord,
    WorkspaceRoot,
};

/// Runs one step. The outcome counts the records that changed.
pub(crate) fn step(transaction: &mut Transaction<'_>, command: &HandOver) -> Result<Done, Stop> {
    let (leaving, record) = user::existing(transaction, &command.user)?;
    // Once the files have moved, their shares must follow, even if the user is enabled again.
    if command.heir.is_empty() || !(record.heir.is_empty() || record.heir == command.heir) {
        check_unchanged(&record, command.revision_was)?;
    }
    let limit = usize::try_from(command.limit).unwrap_or(usize::MAX).clamp(1, limits::PAGE_MAX);
    let shares = shares_of(transaction, leaving.user, limit)?;
    let count = if command.heir.is_empty() {
        end(transaction, &shares)?
    } else if !command.ended_first.is_empty() {
        close_first(transaction, command)?
    } else {
        let (heir, record) = user::existing(transaction, &command.heir)?;
        if heir == leaving || record.disabled || !people::is_internal(&record) {
            return Err(invalid("the heir must be another enabled user who is not external"));
        }
        for share in &shares {
            give(transaction, *share, command)?;
        }
        let room = limit - shares.len();
        shares.len() + owned::hand_over(transaction, leaving.user, Some(heir.user), room)?
    };
    let count = count + pass_policies(transaction, command, limit.saturating_sub(count))?;
    if count > 0 {
        rights_revision::raise(transaction);
    }
    Ok(Done { count: u64::try_from(count).unwrap_or(u64::MAX), ..Done::default() })
}

/// Gives up to `limit` bucket policies to the heir, or deletes them. Returns their number.
fn pass_policies(
    transaction: &mut Transaction<'_>,
    command: &HandOver,
    limit: usize,
) -> Result<usize, Stop> {
    let mut count = 0;
    for bucket in &command.public_buckets {
        if count == limit {
            break;
        }
        let key = WorkspaceKey { workspace: id(bucket, "id of a bucket")? };
        let Some(was) = read::get(transaction.state(), &key)? else { continue };
        let own = was.public_reading.clone().filter(|policy| policy.author == command.user);
        let Some(mut policy) = own else { continue };
        policy.author.clone_from(&command.heir);
        let passes = command.keeps_links && command.kept_shares.contains(bucket);
        let record = WorkspaceRecord { public_reading: passes.then_some(policy), ..was.clone() };
        workspace::write(transaction, record, Some(was))?;
        count += 1;
    }
    Ok(count)
}

/// Rejects a step if the user may have been enabled, and have stored or shared new files, since the
/// hand-over began.
pub(crate) fn check_unchanged(user: &UserRecord, revision_was: u64) -> Result<(), Stop> {
    if revision_was == 0 || revision_was == user.revision {
        return Ok(());
    }
    Err(refuse(RejectionCode::Stale, "the account has changed since the hand-over began"))
}

/// Rejects the deletion of a user who still owns a share.
pub(crate) fn check_none_left(transaction: &Transaction<'_>, user: RecordId) -> Result<(), Stop> {
    if shares_of(transaction, user, 1)?.is_empty() {
        return Ok(());
    }
    Err(refuse(RejectionCode::Forbidden, "the user owns shares; hand them over or end them first"))
}

fn shares_of(
    transaction: &Transaction<'_>,
    owner: RecordId,
    limit: usize,
) -> Result<Vec<RecordId>, StateError> {
    let of = |kind: OwnedKind| {
        read::rows::<OwnedKey>(transaction.state(), &[&owner, &kind], Direction::Forward)
    };
    of(OwnedKind::Link).chain(of(OwnedKind::Cell)).take(limit).map(|row| Ok(row?.0.id)).collect()
}

/// Deletes shares, and stops once this step has reached its limit of deleted rows. Returns the
/// number of shares deleted.
fn end(transaction: &mut Transaction<'_>, shares: &[RecordId]) -> Result<usize, Stop> {
    let mut grants = 0;
    for (ended, share) in shares.iter().enumerate() {
        if grants >= limits::ROWS_DELETED_MAX {
            return Ok(ended);
        }
        grants += read::count::<GrantByWorkspaceKey>(transaction.state(), &[share])?;
        workspace::delete(transaction, &DeleteWorkspace { workspace: share.0.to_vec().into() })?;
    }
    Ok(shares.len())
}

/// Closes the shares that must not work once the heir has the user's files. Returns their number.
fn close_first(transaction: &mut Transaction<'_>, command: &HandOver) -> Result<usize, Stop> {
    for share in &command.ended_first {
        let key = WorkspaceKey { workspace: id(share, "id of a share")? };
        let found = read::get(transaction.state(), &key)?;
        let is_involved =
            |share: &WorkspaceRecord| [&command.heir, &command.user].contains(&&share.owner);
        let Some(was) = found.filter(is_involved) else { continue };
        let mut share = was.clone();
        close(&mut share, transaction.stamp());
        workspace::write(transaction, share, Some(was))?;
    }
    Ok(command.ended_first.len())
}

/// Sets the end date of a share to `now`, unless it has already ended. Its start stays, so that
/// an heir who reopens it does not publish it early.
fn close(share: &mut WorkspaceRecord, now: u64) {
    if !(1..now).contains(&share.access_end) {
        share.access_end = now;
    }
    share.roots.iter_mut().for_each(|root| root.open_before.clear());
}

fn give(
    transaction: &mut Transaction<'_>,
    workspace: RecordId,
    command: &HandOver,
) -> Result<(), Stop> {
    let was = read::expect(transaction.state(), &WorkspaceKey { workspace })?;
    let mut share = was.clone();
    share.owner.clone_from(&command.heir);
    // End a public link by default: the former owner knows its URL, and the link would now use the
    // heir's rights, which may reveal more files.
    // Any share ends unless the gateway has found that nobody gains a right through it.
    let is_kept =
        (share.link.is_none() || command.keeps_links) && command.kept_shares.contains(&share.id);
    if !is_kept || command.strayed.contains(&share.id) {
        close(&mut share, transaction.stamp());
    }
    for root in &mut share.roots {
        follow_home(transaction, root, &command.homes)?;
    }
    grant::remove(transaction, &GrantKey { user: id(&command.heir, "heir's id")?, workspace });
    workspace::write(transaction, share, Some(was)).map(|_created| ())
}

/// If a root was shared from the old owner's personal folder, makes its rights derive from the
/// heir's personal folder instead.
fn follow_home(
    transaction: &Transaction<'_>,
    root: &mut WorkspaceRoot,
    homes: &[HeirHome],
) -> Result<(), Stop> {
    let found = homes
        .iter()
        .find(|home| home.workspace == root.from_workspace && home.datasource == root.datasource);
    let Some(home) = found else { return Ok(()) };
    id::<RecordId>(&home.from_root, "id of the heir's folder")?;
    let (_, parent) = workspace::existing(transaction, &home.workspace)?;
    if parent.roots.iter().all(|common| common.entry != root.from_root) {
        let former = std::mem::replace(&mut root.from_root, home.from_root.clone());
        if transaction.level() >= Level::FIVE {
            root.former_homes.push(former);
        }
    }
    Ok(())
}
