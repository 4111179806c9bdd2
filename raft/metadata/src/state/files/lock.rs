//! Stores locks and enforces them on changes to the tree.
//!
//! Invariants:
//! - A lock that expires at or before the current stamp has no effect, even if it is still stored.
//! - Only the owner of a live lock can change what the lock covers. The owner must submit the
//!   lock's token, unless it is a content lock. A lock covers its entry, and a deep lock also
//!   covers all descendants. A folder's locks cover the names of its members too. A recycle bin
//!   accepts deleted entries even if it is locked.
//! - An editor's lock has no owner in that sense. Only an editor's save that names it passes, or
//!   a last save that leaves the content as it is.
//! - A fence (fencing token) is never reused. A command that relies on a fence is rejected once the
//!   fence's lock is no longer live, even if no other lock has been acquired.
//! - Moving or deleting a locked entry or one of its ancestors removes the lock, so the ancestor
//!   chain stored in a lock never changes.
//!
//! Source: RFC 4918, sections 6 and 7.

use std::collections::BTreeSet;

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::{ByIdKey, LockBelowKey, LockByAccountKey, LockExpiryKey, LockKey};
use crate::level::Level;
use crate::state::access::reach::{self, Sight};
use crate::state::files::path::Located;
use crate::state::past::feed::{self, TreeChange};
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::{Transaction, take};
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{
    Actor, ChangeKind, Command, EditorSave, LockKind, LockRecord, RejectionCode,
};

/// A lock's key and record.
pub(crate) type StoredLock = (LockKey, LockRecord);

/// Checks that rights and locks allow changing an entry's content, notes, mtime or versions.
pub(crate) fn check_change(
    transaction: &mut Transaction<'_>,
    located: &Located,
) -> Result<(), Stop> {
    reach::check(transaction, located, bits::READ | bits::CHANGE)?;
    let Some(mut covering) = deep_above(transaction, &located.chain)? else { return Ok(()) };
    covering.extend(on(transaction.state(), located.entry)?);
    pass(transaction, &covering)
}

/// Like [`check_change`], for an editor that names its lock. Returns the editor's lock on the file.
/// That is another editor's only for a last save, which must then leave the content as it is.
pub(crate) fn check_editor_change(
    transaction: &mut Transaction<'_>,
    located: &Located,
    save: &EditorSave,
) -> Result<Option<LockRecord>, Stop> {
    reach::check(transaction, located, bits::READ | bits::CHANGE)?;
    let passes_editors = save.is_last && transaction.level() >= Level::FIVE;
    let (mut passed, others): (Vec<StoredLock>, Vec<StoredLock>) =
        in_scope(transaction.state(), located, transaction.stamp())?.into_iter().partition(
            |(_, lock)| {
                is_of_editor(lock, &save.lock)
                    || (passes_editors && lock.kind() == LockKind::Editor)
            },
        );
    pass(transaction, &others)?;
    Ok(passed.pop().map(|(_, lock)| lock))
}

pub(crate) fn is_of_editor(lock: &LockRecord, name: &str) -> bool {
    lock.kind() == LockKind::Editor && lock.editor_name == name
}

/// Checks that rights and locks allow adding a member to a folder.
pub(crate) fn check_new_member(
    transaction: &mut Transaction<'_>,
    folder: &Located,
) -> Result<(), Stop> {
    reach::check(transaction, folder, bits::ADD)?;
    let Some(mut covering) = deep_above(transaction, &folder.chain)? else { return Ok(()) };
    covering.extend(on(transaction.state(), folder.entry)?);
    pass(transaction, &covering)
}

/// Checks that rights and locks allow moving or deleting an entry and its descendants.
pub(crate) fn check_removal(
    transaction: &mut Transaction<'_>,
    located: &Located,
) -> Result<(), Stop> {
    reach::check_removal(transaction, located)?;
    let Some(mut covering) = deep_above(transaction, &located.chain)? else { return Ok(()) };
    if let Some((parent, _)) = &located.place {
        covering
            .extend(on(transaction.state(), *parent)?.into_iter().filter(|(_, lock)| !lock.deep));
    }
    covering.extend(on(transaction.state(), located.entry)?);
    covering.extend(below(transaction.state(), located)?);
    pass(transaction, &covering)
}

/// Rejects a command that carries a fence but changed nothing that the fence's lock covers.
pub(crate) fn check_fence_met(
    transaction: &Transaction<'_>,
    command: &Command,
) -> Result<(), Stop> {
    let relies = transaction.fence() != 0 && matches!(command.what, Some(What::Tree(_)));
    if relies && !transaction.fence_is_met() { Err(lost(transaction.fence())) } else { Ok(()) }
}

/// Checks that the caller still holds the lock with this fence, and that it covers `existing` or,
/// if the entry does not exist, `folder`.
pub(crate) fn check_fence(
    transaction: &Transaction<'_>,
    fence: u64,
    existing: Option<&Located>,
    folder: Option<&Located>,
) -> Result<(), Stop> {
    let Some(covered) = existing.or(folder) else { return Err(lost(fence)) };
    let mut covering = deep_above(transaction, &covered.chain)?.unwrap_or_default();
    covering.extend(on(transaction.state(), covered.entry)?);
    let is_it = |(_, lock): &StoredLock| {
        lock.fence == fence
            && is_live(lock, transaction.stamp())
            && is_owner(lock, transaction.actor())
    };
    if covering.iter().any(is_it) { Ok(()) } else { Err(lost(fence)) }
}

/// Returns the live locks that cover an entry: its own, and deep locks on its ancestors.
pub(crate) fn in_scope(
    state: &dyn ReadState,
    located: &Located,
    stamp: u64,
) -> Result<Vec<StoredLock>, StateError> {
    let mut locks = Vec::new();
    for folder in &located.chain {
        locks.extend(on(state, *folder)?.into_iter().filter(|(_, lock)| lock.deep));
    }
    locks.extend(on(state, located.entry)?);
    locks.retain(|(_, lock)| is_live(lock, stamp));
    Ok(locks)
}

/// Returns all locks on an entry, including expired ones.
pub(crate) fn on(state: &dyn ReadState, entry: EntryId) -> Result<Vec<StoredLock>, StateError> {
    let rows = read::rows::<LockKey>(state, &[&entry], Direction::Forward);
    rows.map(|row| row.inspect(|(_, lock)| charge_decoding(state, lock))).collect()
}

/// Charges for a record whose many small fields take far longer to decode than its size suggests.
fn charge_decoding(state: &dyn ReadState, lock: &LockRecord) {
    state.charge(limits::READS_PER_LOCK_ROW + lock.chain.len() / limits::ANCESTORS_PER_READ);
}

/// Returns all locks on a folder's descendants, including expired ones. They lack their `chain`,
/// which can be long, so read a lock again to delete it.
pub(crate) fn below(
    state: &dyn ReadState,
    located: &Located,
) -> Result<Vec<StoredLock>, StateError> {
    if !located.is_folder() {
        return Ok(Vec::new());
    }
    let keys = read::rows::<LockBelowKey>(state, &[&located.entry], Direction::Forward);
    let held = keys.map(|row| {
        let (below, ()) = row?;
        let key = LockKey { entry: below.entry, token: below.token };
        let record = read::expect(state, &key)?;
        charge_decoding(state, &record);
        Ok((key, LockRecord { chain: Vec::new(), ..record }))
    });
    held.collect()
}

pub(crate) fn is_live(lock: &LockRecord, stamp: u64) -> bool {
    lock.expires_at > stamp
}

/// Returns true if `actor` owns the lock. Actors without a user id, such as a shell on a node, are
/// compared by login.
pub(crate) fn is_owner(lock: &LockRecord, actor: &Actor) -> bool {
    let Some(owner) = lock.owner.as_ref().filter(|_| lock.kind() != LockKind::Editor) else {
        return false;
    };
    owner.user == actor.user && (!owner.user.is_empty() || owner.login == actor.login)
}

/// Stores a lock and its index rows. The caller must first delete any lock that it replaces.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    key: &LockKey,
    lock: &LockRecord,
) -> Result<(), StateError> {
    charge(transaction, lock);
    transaction.put(key, lock);
    transaction.put(&expiry(key, lock), &());
    if let Some(row) = by_account(key, lock) {
        transaction.put(&row, &());
    }
    for folder in chain(lock)? {
        transaction.put(&LockBelowKey { folder, entry: key.entry, token: key.token }, &());
    }
    transaction.count(|totals| {
        totals.locks += 1;
        Ok(())
    })
}

/// Deletes a lock and its index rows.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    key: &LockKey,
    lock: &LockRecord,
) -> Result<(), StateError> {
    charge(transaction, lock);
    transaction.delete(key);
    transaction.delete(&expiry(key, lock));
    if let Some(row) = by_account(key, lock) {
        transaction.delete(&row);
    }
    for folder in chain(lock)? {
        transaction.delete(&LockBelowKey { folder, entry: key.entry, token: key.token });
    }
    transaction.count(|totals| take(&mut totals.locks, 1, "locks"))
}

/// Deletes the locks on an entry and its descendants, before the entry is moved or deleted.
pub(crate) fn delete_within(
    transaction: &mut Transaction<'_>,
    located: &Located,
) -> Result<(), StateError> {
    if transaction.totals().locks == 0 {
        return Ok(());
    }
    let mut gone = on(transaction.state(), located.entry)?;
    gone.extend(below(transaction.state(), located)?);
    for (key, _) in &gone {
        // Reading the lock again ends the command as soon as it has exceeded its limit.
        let lock = read::expect(transaction.state(), key)?;
        delete(transaction, key, &lock)?;
    }
    Ok(())
}

/// Deletes the locks below an entry for as long as a step of upkeep may work. Returns true if none
/// is left.
pub(crate) fn delete_some_below(
    transaction: &mut Transaction<'_>,
    located: &Located,
) -> Result<bool, StateError> {
    if transaction.totals().locks == 0 {
        return Ok(true);
    }
    let rows =
        read::rows::<LockBelowKey>(transaction.state(), &[&located.entry], Direction::Forward);
    let rows = rows.collect::<Result<Vec<_>, StateError>>()?;
    let reads_max = transaction.reads() + limits::UPKEEP_READS;
    for (below, ()) in rows {
        if transaction.reads() > reads_max {
            return Ok(false);
        }
        let key = LockKey { entry: below.entry, token: below.token };
        let lock = read::expect(transaction.state(), &key)?;
        delete(transaction, &key, &lock)?;
    }
    Ok(true)
}

fn charge(transaction: &Transaction<'_>, lock: &LockRecord) {
    transaction.state().charge(lock.chain.len() * limits::READS_PER_LOCK_ROW);
}

/// Returns true if clients display the lock with its entry.
pub(crate) fn is_shown(lock: &LockRecord) -> bool {
    lock.kind() == LockKind::Content || lock.is_announced
}

/// Reports a change of a lock in the feed, if clients display it.
pub(crate) fn record_change(
    transaction: &mut Transaction<'_>,
    located: &Located,
    lock: &LockRecord,
) {
    if is_shown(lock) {
        feed::record_change(transaction, TreeChange::in_place(ChangeKind::Lock, located, false));
    }
}

pub(crate) fn by_account(key: &LockKey, lock: &LockRecord) -> Option<LockByAccountKey> {
    let account = lock.account.as_ref().try_into().ok()?;
    Some(LockByAccountKey { account, entry: key.entry, token: key.token })
}

pub(crate) fn expiry(key: &LockKey, lock: &LockRecord) -> LockExpiryKey {
    LockExpiryKey { expires_at: Stamp(lock.expires_at), entry: key.entry, token: key.token }
}

/// Returns the ancestors of the locked entry.
pub(crate) fn chain(lock: &LockRecord) -> Result<Vec<EntryId>, StateError> {
    lock.chain.iter().map(|folder| read::stored_id(folder, "a folder above a lock")).collect()
}

/// Describes a lock's holder, kind, entry and expiry for an error message. Never reveals the token.
pub(crate) fn described(sight: Sight<'_>, held: &StoredLock) -> Result<String, StateError> {
    let (key, lock) = held;
    if !sight.shows_id(key.entry)? {
        return Ok(format!("a lock prevents this until {}", utc(lock.expires_at / 1_000_000)));
    }
    let name = read::get(sight.state, &ByIdKey { entry: key.entry })?
        .map(|record| record.name)
        .unwrap_or_default();
    let who = lock.owner.as_ref().map_or("", |owner| owner.login.as_str());
    let scope = match (lock.kind(), lock.shared) {
        (LockKind::Content, _) => "a content lock",
        (LockKind::Editor, _) => "an office editor's lock",
        (LockKind::Webdav | LockKind::Unspecified, true) => "a shared lock",
        (LockKind::Webdav | LockKind::Unspecified, false) => "an exclusive lock",
    };
    let deep = if lock.deep { " and all below it" } else { "" };
    Ok(format!("{who} holds {scope} on {name:?}{deep} until {}", utc(lock.expires_at / 1_000_000)))
}

/// Formats a Unix time in seconds as RFC 3339.
///
/// Source: the civil-from-days algorithm, which uses 400-year eras that start in March.
fn utc(seconds: u64) -> String {
    let (day, second) = (seconds / 86_400 + 719_468, seconds % 86_400);
    let (era, of_era) = (day / 146_097, day % 146_097);
    let year_of_era = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * of_year + 2) / 153;
    let date = of_year - (153 * month_from_march + 2) / 5 + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    let year = era * 400 + year_of_era + u64::from(month <= 2);
    format!(
        "{year:04}-{month:02}-{date:02}T{:02}:{:02}:{:02}Z",
        second / 3_600,
        second / 60 % 60,
        second % 60
    )
}

/// Builds the rejection for a caller whose fence is no longer valid.
pub(crate) fn lost(fence: u64) -> Stop {
    refuse(
        RejectionCode::LockLost,
        format!(
            "the lock with the fence {fence} is no longer held, belongs to another user, or \
             does not cover this change"
        ),
    )
}

/// Returns the deep locks on `folders`. Returns `None` in the common case that the group has no
/// locks at all.
fn deep_above(
    transaction: &Transaction<'_>,
    folders: &[EntryId],
) -> Result<Option<Vec<StoredLock>>, StateError> {
    if transaction.totals().locks == 0 {
        return Ok(None);
    }
    let mut covering = Vec::new();
    for folder in folders {
        covering
            .extend(on(transaction.state(), *folder)?.into_iter().filter(|(_, lock)| lock.deep));
    }
    Ok(Some(covering))
}

/// Checks that the caller holds every live lock in `covering`. Holding one of the shared locks on
/// an entry is enough.
fn pass(transaction: &mut Transaction<'_>, covering: &[StoredLock]) -> Result<(), Stop> {
    let stamp = transaction.stamp();
    let live: Vec<&StoredLock> = covering.iter().filter(|(_, lock)| is_live(lock, stamp)).collect();
    let passes = |(key, lock): &StoredLock| {
        let submitted = lock.kind() == LockKind::Content
            || transaction.lock_tokens().iter().any(|token| token.as_ref() == key.token);
        submitted && is_owner(lock, transaction.actor())
    };
    let shared_with: BTreeSet<EntryId> = live
        .iter()
        .filter(|held| held.1.shared && passes(held))
        .map(|(key, _)| key.entry)
        .collect();
    let blocks = |held: &&&StoredLock| {
        if held.1.shared { !shared_with.contains(&held.0.entry) } else { !passes(held) }
    };
    let blocked = live.iter().find(blocks);
    if let Some(held) = blocked {
        let mut detail = described(transaction.sight(), held)?;
        if held.1.is_announced {
            detail.push_str("; close the document, or choose \"Unlock\" in the web page");
        }
        return Err(refuse(RejectionCode::Locked, detail));
    }
    let fence = transaction.fence();
    if fence != 0
        && live.iter().any(|(_, lock)| lock.fence == fence && is_owner(lock, transaction.actor()))
    {
        transaction.meet_fence();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::utc;

    #[test]
    fn formats_unix_times_as_rfc_3339() {
        for (seconds, shown) in [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_399, "2000-02-28T23:59:59Z"),
            (951_782_400, "2000-02-29T00:00:00Z"),
            (1_078_012_800, "2004-02-29T00:00:00Z"),
            (1_751_000_000, "2025-06-27T04:53:20Z"),
            (4_107_542_400, "2100-03-01T00:00:00Z"),
        ] {
            assert_eq!(utc(seconds), shown);
        }
    }
}
