//! Acquires, refreshes, releases and expires locks.
//!
//! Invariants:
//! - An exclusive lock never covers the same entry as another live lock, except that one user can
//!   hold both a content lock and a WebDAV lock.
//! - Each new lock gets a fence (fencing token) greater than all earlier ones.
//! - A lock that has expired or been released never becomes live again. An editor can renew a
//!   broken lock while the file is unchanged, but gets a new one.

use skep_placement::chunk::FileHasher;
use skep_placement::ids::EntryId;

use super::{editor_save, put_file};
use crate::keys::{Counter, LockByAccountKey, LockExpiryKey, LockKey};
use crate::level::Level;
use crate::state::access::reach;
use crate::state::buckets::versioned_guard;
use crate::state::files::lock::{self, StoredLock, is_live, is_owner};
use crate::state::files::path::{self, Located};
use crate::state::files::tree::bytes_of;
use crate::state::files::{entry, precondition};
use crate::state::rejection::{Stop, id, invalid, refuse, text};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    Done, EntryPath, ExpireLocks, LockKind, LockRecord, NewContent, PutFile, RefreshLock,
    RejectionCode, RemoveLock, SetLock, new_content,
};

/// Acquires a lock. If the path does not exist and the command supplies ids, creates an empty file
/// first.
pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetLock) -> Result<Done, Stop> {
    check_form(transaction, command)?;
    let token: [u8; 16] = id(&command.token, "lock token")?;
    let found = reach::find(transaction, command.path.as_ref())?;
    precondition::check(transaction, command.condition.as_ref(), found.as_ref(), None)?;
    let (located, created) = match found {
        Some(located) => (located, false),
        None if command.entry.is_empty() => {
            (reach::existing(transaction, command.path.as_ref())?, false)
        }
        None => (make_file(transaction, command)?, true),
    };
    if located.place.is_none() {
        return Err(refuse(
            RejectionCode::Root,
            "the root of a tree cannot be locked: lock a folder in it",
        ));
    }
    check_rights(transaction, &located, command)?;
    let key = LockKey { entry: located.entry, token };
    let here = live_on(transaction, &located)?;
    if let Some((key, lock)) = editors_lock(transaction, &located, &here, command)? {
        let renamed = LockRecord { editor_name: command.editor_name.clone(), ..lock };
        let lock = reset_expiry(transaction, (key, renamed), command.lifetime_seconds);
        return done(transaction, &located, lock, created);
    }
    if let Some(same) = same_lock(transaction, &here, &key, command)? {
        versioned_guard::check_lock(transaction, &located, &same.1)?;
        // Acquiring a lock again can extend it, but never shortens it.
        let later = transaction.stamp_in(command.lifetime_seconds) > same.1.expires_at;
        let lock =
            if later { reset_expiry(transaction, same, command.lifetime_seconds) } else { same.1 };
        return done(transaction, &located, lock, created);
    }
    if let Some(held) = conflict(transaction, &located, command)? {
        return Err(refuse(RejectionCode::Locked, lock::described(transaction.sight(), &held)?));
    }
    if here.len() >= limits::LOCKS_PER_ENTRY_MAX {
        let detail = format!("this entry already has the maximum of {} locks", here.len());
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if refusal_for_count(transaction)?.is_some() {
        sweep(transaction, limits::PAGE_MAX)?;
        if let Some(detail) = refusal_for_count(transaction)? {
            return Err(refuse(RejectionCode::LimitReached, detail));
        }
    }
    let lock = LockRecord {
        token: command.token.clone(),
        owner: Some(transaction.actor().clone()),
        fence: transaction.next(Counter::Fence)?,
        taken_at: transaction.stamp(),
        expires_at: transaction.stamp_in(command.lifetime_seconds),
        shared: command.shared,
        deep: command.deep,
        owner_xml: command.owner_xml.clone(),
        kind: command.kind,
        lifetime_seconds: command.lifetime_seconds,
        chain: located.chain.iter().map(|folder| bytes_of(*folder)).collect(),
        account: transaction.account_bytes(),
        editor_name: command.editor_name.clone(),
        is_announced: command.kind() == LockKind::Editor && transaction.level() >= Level::FIVE,
    };
    versioned_guard::check_lock(transaction, &located, &lock)?;
    lock::put(transaction, &key, &lock)?;
    lock::record_change(transaction, &located, &lock);
    done(transaction, &located, lock, created)
}

fn check_rights(
    transaction: &Transaction<'_>,
    located: &Located,
    command: &SetLock,
) -> Result<(), Stop> {
    reach::check(transaction, located, bits::CHANGE)?;
    if command.deep {
        reach::check_below(transaction, located, bits::CHANGE, "locked")?;
    }
    Ok(())
}

fn check_form(transaction: &Transaction<'_>, command: &SetLock) -> Result<(), Stop> {
    text(&command.owner_xml, "owner of the lock", limits::TEXT_BYTES_MAX)?;
    check_lifetime(command.lifetime_seconds)?;
    let actor = transaction.actor();
    if actor.user.is_empty() && actor.login.is_empty() {
        return Err(invalid("a lock must have an owner"));
    }
    match command.kind() {
        LockKind::Webdav => Ok(()),
        LockKind::Content if command.shared || command.deep => {
            Err(invalid("a content lock cannot be shared or deep"))
        }
        LockKind::Content => Ok(()),
        LockKind::Editor if command.shared || command.deep || command.editor_name.is_empty() => {
            Err(invalid("an editor's lock needs a name, and cannot be shared or deep"))
        }
        LockKind::Editor => text(&command.editor_name, "lock", limits::EDITOR_LOCK_BYTES_MAX),
        LockKind::Unspecified => Err(invalid("the lock kind is not specified")),
    }
}

fn check_lifetime(seconds: u64) -> Result<(), Stop> {
    if (1..=limits::LOCK_SECONDS_MAX).contains(&seconds) {
        return Ok(());
    }
    Err(invalid(format!(
        "invalid lock lifetime of {seconds} seconds; it must be 1 to {}",
        limits::LOCK_SECONDS_MAX
    )))
}

/// Returns an error message if no further lock may be taken. Besides the datasource's limit, one
/// account may hold only a certain multiple of the number of locks that are still free, so that it
/// always leaves some for others.
fn refusal_for_count(transaction: &Transaction<'_>) -> Result<Option<String>, StateError> {
    let locks = transaction.totals().locks;
    let free = u64::try_from(limits::LOCKS_MAX).unwrap_or(u64::MAX).saturating_sub(locks);
    if free == 0 {
        return Ok(Some(format!(
            "the datasource already has the maximum of {locks} locks; release unused locks"
        )));
    }
    let own_max = free * limits::LOCKS_HELD_PER_FREE_MAX;
    let Some(account) = transaction.account().filter(|_| locks >= own_max) else { return Ok(None) };
    let own = read::count::<LockByAccountKey>(transaction.state(), &[&account])?;
    Ok((own >= own_max).then(|| format!("you already hold {own} locks; release unused locks")))
}

/// Creates the empty file for a lock on a nonexistent path.
///
/// Source: RFC 4918, section 7.3.
fn make_file(transaction: &mut Transaction<'_>, command: &SetLock) -> Result<Located, Stop> {
    let put = PutFile {
        path: command.path.clone(),
        entry: command.entry.clone(),
        version: command.version.clone(),
        blake3: FileHasher::new().hash().to_vec().into(),
        content: Some(NewContent {
            from: Some(new_content::From::Inlined(bytes::Bytes::new())),
            key_version: 0,
        }),
        ..PutFile::default()
    };
    put_file::put(transaction, &put)?;
    reach::existing(transaction, command.path.as_ref())
}

/// Returns the live locks on an entry, and removes the expired ones.
fn live_on(
    transaction: &mut Transaction<'_>,
    located: &Located,
) -> Result<Vec<StoredLock>, StateError> {
    let stamp = transaction.stamp();
    let (live, over): (Vec<StoredLock>, Vec<StoredLock>) =
        lock::on(transaction.state(), located.entry)?
            .into_iter()
            .partition(|(_, lock)| is_live(lock, stamp));
    for (key, lock) in &over {
        lock::delete(transaction, key, lock)?;
        lock::record_change(transaction, located, lock);
    }
    Ok(live)
}

/// Finds the editor's lock that the command renews or renames. Anybody may have taken it.
fn editors_lock(
    transaction: &Transaction<'_>,
    file: &Located,
    here: &[StoredLock],
    command: &SetLock,
) -> Result<Option<StoredLock>, Stop> {
    if command.kind() != LockKind::Editor {
        return Ok(None);
    }
    let must_exist = !command.replaced_name.is_empty();
    let name = if must_exist { &command.replaced_name } else { &command.editor_name };
    match here.iter().find(|(_, lock)| lock::is_of_editor(lock, name)) {
        None if must_exist && !editor_save::may_go_on(transaction, file, name)? => {
            Err(no_editors_lock())
        }
        found => Ok(found.cloned()),
    }
}

fn no_editors_lock() -> Stop {
    refuse(RejectionCode::LockLost, "the file has no editor's lock of this name")
}

/// Finds the live lock that the command is re-acquiring, if any: the one with the same token, or
/// the caller's content lock.
fn same_lock(
    transaction: &Transaction<'_>,
    here: &[StoredLock],
    key: &LockKey,
    command: &SetLock,
) -> Result<Option<StoredLock>, Stop> {
    if let Some(held) = here.iter().find(|held| held.0.token == key.token) {
        let same = |lock: &LockRecord| {
            (lock.shared, lock.deep, lock.kind) == (command.shared, command.deep, command.kind)
        };
        if !is_owner(&held.1, transaction.actor()) {
            return Err(refuse(RejectionCode::Locked, lock::described(transaction.sight(), held)?));
        }
        return if same(&held.1) {
            Ok(Some(held.clone()))
        } else {
            Err(invalid("this token belongs to a different kind of lock"))
        };
    }
    let own = |(_, lock): &&StoredLock| {
        lock.kind() == LockKind::Content && is_owner(lock, transaction.actor())
    };
    Ok(here.iter().find(own).filter(|_| command.kind() == LockKind::Content).cloned())
}

/// Finds a live lock that conflicts with the requested one.
fn conflict(
    transaction: &Transaction<'_>,
    located: &Located,
    command: &SetLock,
) -> Result<Option<StoredLock>, StateError> {
    if transaction.totals().locks == 0 {
        return Ok(None);
    }
    let stamp = transaction.stamp();
    let mut others = lock::in_scope(transaction.state(), located, stamp)?;
    if command.deep {
        others.extend(
            lock::below(transaction.state(), located)?
                .into_iter()
                .filter(|(_, lock)| is_live(lock, stamp)),
        );
    }
    let is_compatible = |lock: &LockRecord| {
        let both_shared = lock.shared && command.shared;
        let other_kind =
            (lock.kind() == LockKind::Content) != (command.kind() == LockKind::Content);
        both_shared || (other_kind && is_owner(lock, transaction.actor()))
    };
    Ok(others.into_iter().find(|(_, lock)| !is_compatible(lock)))
}

/// Resets a live lock to expire `seconds` from now.
fn reset_expiry(transaction: &mut Transaction<'_>, held: StoredLock, seconds: u64) -> LockRecord {
    let (key, mut lock) = held;
    transaction.delete(&lock::expiry(&key, &lock));
    lock.expires_at = transaction.stamp_in(seconds);
    lock.lifetime_seconds = seconds;
    transaction.put(&key, &lock);
    transaction.put(&lock::expiry(&key, &lock), &());
    lock
}

/// Restarts the lifetime of one of the caller's live locks. The path may be any path that the lock
/// covers.
pub(crate) fn refresh(
    transaction: &mut Transaction<'_>,
    command: &RefreshLock,
) -> Result<Done, Stop> {
    check_lifetime(command.lifetime_seconds)?;
    let (located, held) = by_token(transaction, command.path.as_ref(), &command.token)?;
    if !is_owner(&held.1, transaction.actor()) {
        return Err(refuse(RejectionCode::LockLost, "only the holder of a lock can refresh it"));
    }
    versioned_guard::check_lock(transaction, &located, &held.1)?;
    let lock = reset_expiry(transaction, held, command.lifetime_seconds);
    done(transaction, &located, lock, false)
}

/// Releases the caller's lock, or breaks another user's.
pub(crate) fn remove(
    transaction: &mut Transaction<'_>,
    command: &RemoveLock,
) -> Result<Done, Stop> {
    if !command.token.is_empty() {
        let (located, held) = by_token(transaction, command.path.as_ref(), &command.token)?;
        if !command.anybodys && !is_owner(&held.1, transaction.actor()) {
            return Err(refuse(
                RejectionCode::Forbidden,
                lock::described(transaction.sight(), &held)?,
            ));
        }
        return release(transaction, &located, &[held]);
    }
    let located = reach::existing(transaction, command.path.as_ref())?;
    reach::check(transaction, &located, bits::CHANGE)?;
    let kind = command.kind();
    if kind == LockKind::Unspecified && !command.anybodys {
        return Err(invalid("specify the token or the kind of the lock to release"));
    }
    let stamp = transaction.stamp();
    let mut held = lock::on(transaction.state(), located.entry)?;
    held.retain(|(_, lock)| {
        is_live(lock, stamp) && (kind == LockKind::Unspecified || lock.kind() == kind)
    });
    if kind == LockKind::Editor {
        held.retain(|(_, lock)| lock::is_of_editor(lock, &command.editor_name));
        if held.is_empty() {
            return Err(no_editors_lock());
        }
    } else if !command.anybodys {
        let others = held.iter().find(|(_, lock)| !is_owner(lock, transaction.actor()));
        if let Some(other) =
            others.filter(|_| held.iter().all(|(_, lock)| !is_owner(lock, transaction.actor())))
        {
            return Err(refuse(
                RejectionCode::Locked,
                lock::described(transaction.sight(), other)?,
            ));
        }
        held.retain(|(_, lock)| is_owner(lock, transaction.actor()));
    }
    let of_editor = held.iter().find(|(_, lock)| lock.kind() == LockKind::Editor);
    if let Some((_, lock)) = of_editor.filter(|_| command.anybodys) {
        editor_save::let_go_on(transaction, &located, &lock.editor_name)?;
    }
    release(transaction, &located, &held)
}

fn release(
    transaction: &mut Transaction<'_>,
    located: &Located,
    held: &[StoredLock],
) -> Result<Done, Stop> {
    for (key, lock) in held {
        lock::delete(transaction, key, lock)?;
        lock::record_change(transaction, located, lock);
    }
    let shown = entry::show(transaction.state(), located, false)?;
    Ok(Done {
        entry: Some(shown),
        count: u64::try_from(held.len()).unwrap_or(u64::MAX),
        ..Done::default()
    })
}

/// Finds the live lock that has this token and covers `path`.
fn by_token(
    transaction: &Transaction<'_>,
    path: Option<&EntryPath>,
    token: &[u8],
) -> Result<(Located, StoredLock), Stop> {
    let token: [u8; 16] = id(token, "lock token")?;
    let located = reach::existing(transaction, path)?;
    let held = lock::in_scope(transaction.state(), &located, transaction.stamp())?
        .into_iter()
        .find(|(key, _)| key.token == token);
    let held = held.ok_or_else(|| {
        refuse(
            RejectionCode::LockLost,
            "no lock with this token covers the entry; it may have expired or been removed",
        )
    })?;
    let located = if held.0.entry == located.entry {
        located
    } else {
        locate_locked(transaction, held.0.entry)?
    };
    reach::check(transaction, &located, bits::CHANGE)?;
    Ok((located, held))
}

fn locate_locked(transaction: &Transaction<'_>, entry: EntryId) -> Result<Located, StateError> {
    path::locate(transaction.state(), entry)?
        .ok_or_else(|| StateError::corrupt(format!("a lock refers to the unlinked entry {entry}")))
}

/// Removes expired locks. The outcome's cursor is empty if none remain.
pub(crate) fn expire(
    transaction: &mut Transaction<'_>,
    command: &ExpireLocks,
) -> Result<Done, Stop> {
    let limit = usize::try_from(command.limit).unwrap_or(usize::MAX).clamp(1, limits::PAGE_MAX);
    let count = sweep(transaction, limit)?;
    let has_more = count == limit || transaction.reads() > limits::UPKEEP_READS;
    let cursor = if has_more { vec![1].into() } else { bytes::Bytes::new() };
    Ok(Done { count: u64::try_from(count).unwrap_or(u64::MAX), cursor, ..Done::default() })
}

fn sweep(transaction: &mut Transaction<'_>, limit: usize) -> Result<usize, StateError> {
    let stamp = transaction.stamp();
    let rows =
        read::rows::<LockExpiryKey>(transaction.state(), &[], Direction::Forward).take(limit);
    let rows =
        rows.take_while(|row| row.as_ref().map_or(true, |(key, ())| key.expires_at.0 <= stamp));
    let over = rows
        .map(|row| row.map(|(key, ())| key))
        .collect::<Result<Vec<LockExpiryKey>, StateError>>()?;
    for (count, row) in over.iter().enumerate() {
        if transaction.reads() > limits::UPKEEP_READS {
            return Ok(count);
        }
        let key = LockKey { entry: row.entry, token: row.token };
        let lock = read::expect(transaction.state(), &key)?;
        lock::delete(transaction, &key, &lock)?;
        if lock::is_shown(&lock) {
            let located = locate_locked(transaction, row.entry)?;
            lock::record_change(transaction, &located, &lock);
        }
    }
    Ok(over.len())
}

fn done(
    transaction: &Transaction<'_>,
    located: &Located,
    lock: LockRecord,
    created: bool,
) -> Result<Done, Stop> {
    let shown = entry::show(transaction.state(), located, false)?;
    Ok(Done {
        entry: Some(shown),
        created,
        lock: Some(LockRecord { chain: Vec::new(), ..lock }),
        ..Done::default()
    })
}
