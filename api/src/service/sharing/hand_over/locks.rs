//! Deals with the locks that would keep a home from moving.
//!
//! Invariant: a lock is broken only if its holder is leaving, or has no enabled account. A
//! colleague who is editing a shared file keeps the lock, and the hand-over is refused.

use skep_metadata::wire::meta::v1::{
    EntryPath, HandOver, HeldLock, LockKind, LocksPage, LocksQuery, RemoveLock, UserRecord,
    WorkspaceRoot, answer, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{ask, change_tree, home_path};
use crate::app::Caller;
use crate::service::people::identity::record_id;

/// Returns a page of the locks to break in a user's home. Fails if somebody else holds one.
pub(super) async fn abandoned(
    caller: &Caller,
    homes: &WorkspaceRoot,
    user: &[u8],
) -> Result<LocksPage, Failure> {
    let wanted =
        LocksQuery { path: Some(home_path(homes, user)), below: true, members_only: false };
    let Some(answer::What::Locks(page)) =
        ask(caller.service(), homes, query::What::Locks(wanted)).await?
    else {
        return Ok(LocksPage::default());
    };
    let mut locks = Vec::new();
    for held in page.locks {
        let Some(lock) = &held.lock else { continue };
        // Others may still be working in a document that the leaver has opened.
        if lock.kind() == LockKind::Editor && lock.expires_at > caller.service().now_micros() {
            let name = held.names.last().cloned().unwrap_or_default();
            let why = format!("{name} is open in the office editor; repeat this when it is closed");
            return Err(Failure::new(ErrorCode::Locked, why));
        }
        let holder = record_id(&lock.owner.clone().unwrap_or_default().user);
        let colleague = caller.view().user(holder)?.filter(|it| !it.disabled && it.id != user);
        let Some(UserRecord { login, .. }) = colleague else {
            locks.push(held);
            continue;
        };
        // The move itself decides about the caller's own locks.
        if lock.expires_at > caller.service().now_micros() && holder != caller.user() {
            let name = held.names.last().cloned().unwrap_or_default();
            let why = format!("{login} has locked {name}; repeat this when it is unlocked");
            return Err(Failure::new(ErrorCode::Locked, why));
        }
    }
    Ok(LocksPage { locks, truncated: page.truncated })
}

/// Breaks the abandoned locks in the home of the user who leaves.
pub(super) async fn release(
    caller: &Caller,
    homes: &WorkspaceRoot,
    step: &HandOver,
) -> Result<(), Failure> {
    loop {
        let page = abandoned(caller, homes, &step.user).await?;
        let mut has_released = false;
        for HeldLock { lock, entry, .. } in page.locks {
            let remove = tree_command::What::RemoveLock(RemoveLock {
                path: Some(EntryPath::new(entry, Vec::new())),
                token: lock.unwrap_or_default().token,
                anybodys: true,
                ..RemoveLock::default()
            });
            match change_tree(caller, homes, step, remove).await {
                Ok(_entry) => has_released = true,
                // It has expired, or a concurrent request has broken it.
                Err(failure)
                    if matches!(failure.code, ErrorCode::LockLost | ErrorCode::NotFound) => {}
                Err(failure) => return Err(failure),
            }
        }
        if !(page.truncated && has_released) {
            return Ok(());
        }
    }
}
