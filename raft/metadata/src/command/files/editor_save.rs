//! Commits what an office editor saves.
//!
//! Invariants:
//! - A save replaces only the version that the editor has changed, if it names one. It needs the
//!   editor's lock, unless it names the current version, the file is empty or it is the last save.
//! - A last save is never lost to a conflict, and never displaces newer work: it becomes a version,
//!   and the same command makes the newer content current again.
//! - A last save exceeds the quota of a folder at most once under one lock.

use skep_placement::ids::{ContentId, RecordId, VersionId};

use super::{activity, put_file};
use crate::keys::{Descending, LockKey, VersionKey};
use crate::level::Level;
use crate::state::contents::content;
use crate::state::files::path::Located;
use crate::state::files::tree::Target;
use crate::state::files::{entry, lock, precondition};
use crate::state::rejection::{Stop, id, refuse, required};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::wire::meta::v1::{
    Done, EditorSave, LockKind, LockRecord, NoticeKind, NoticeRecord, PutFile, RejectionCode,
    SetLock, VersionRecord,
};

const KEPT: &str = "Saved by the editor after somebody else had changed the file";
const RESTORED: &str = "Made current again after a conflicting save of the editor";

/// Adds a version to an existing file. A repeated save is rejected as `AlreadyExists`.
pub(super) fn put(
    transaction: &mut Transaction<'_>,
    target: &Target,
    command: &PutFile,
    save: &EditorSave,
) -> Result<Done, Stop> {
    target.check_visible(transaction)?;
    let Some(file) = target.existing.as_ref().filter(|it| !it.is_folder()) else {
        return Err(refuse(RejectionCode::NotFound, "there is no such file"));
    };
    precondition::check(transaction, command.condition.as_ref(), Some(file), Some(&target.folder))?;
    let holds_lock = lock::check_editor_change(transaction, file, &save.lock)?;
    let key = |number| VersionKey { entry: file.entry, number: Descending(number) };
    let current = read::expect(transaction.state(), &key(file.current.version_number))?;
    let is_outdated = save.based_at != 0 && save.based_at != current.created_at;
    let is_current = save.based_at == current.created_at && transaction.level() >= Level::FIVE;
    let may_write = holds_lock || is_current || current.size == 0;
    // Without the lock, only the stamp can show that nobody else has written.
    let is_conflict = is_outdated || (!may_write && save.based_at == 0);
    if is_conflict && (is_outdated || save.is_last) {
        let previous = transaction.get(&key(current.number.saturating_sub(1)))?;
        let kept = previous.filter(|it| save.is_last && it.description == KEPT);
        if kept.iter().chain([&current]).any(|it| it.blake3 == command.blake3) {
            return Err(refuse(RejectionCode::AlreadyExists, "these bytes are already stored"));
        }
    }
    if is_outdated && !save.is_last {
        let detail = "the file has changed since the editor read it";
        return Err(refuse(RejectionCode::PreconditionFailed, detail));
    }
    if !may_write && !save.is_last {
        return Err(refuse(RejectionCode::LockLost, "the editor holds no lock on the file"));
    }
    let mut version = put_file::new_version(transaction, command)?;
    if is_conflict {
        KEPT.clone_into(&mut version.description);
    }
    let mut saved = put_file::add_version(transaction, target, file, &mut version)?;
    if is_conflict {
        saved = restore(transaction, target, &saved, current, save)?;
    }
    Ok(Done { entry: Some(entry::show(transaction.state(), &saved, false)?), ..Done::default() })
}

/// Records in the editor's lock that its last save has exceeded a quota, and takes that lock again
/// if it was lost. Returns `refusal` if the lock already records that.
pub(crate) fn waive_quota(
    transaction: &mut Transaction<'_>,
    command: &PutFile,
    refusal: Stop,
) -> Result<(), Stop> {
    let save = required(command.editor.as_deref(), "conditions of the save")?;
    let take = SetLock {
        path: command.path.clone(),
        token: save.restoring_version.clone(),
        lifetime_seconds: limits::EDITOR_LOCK_SECONDS,
        kind: LockKind::Editor.into(),
        editor_name: save.lock.clone(),
        ..SetLock::default()
    };
    let taken = super::lock::set(transaction, &take)?;
    let key = LockKey {
        entry: id(&taken.entry.unwrap_or_default().entry, "entry id")?,
        token: id(&taken.lock.unwrap_or_default().token, "lock token")?,
    };
    let held = read::expect(transaction.state(), &key)?;
    if held.has_exceeded_quota {
        return Err(refusal);
    }
    transaction.put(&key, &LockRecord { has_exceeded_quota: true, ..held });
    Ok(())
}

/// Makes the newer work current again under its author's name, and tells both authors.
fn restore(
    transaction: &mut Transaction<'_>,
    target: &Target,
    file: &Located,
    newer: VersionRecord,
    save: &EditorSave,
) -> Result<Located, Stop> {
    id::<VersionId>(&save.restoring_version, "version id")?;
    let notice = NoticeRecord {
        kind: NoticeKind::EditConflict.into(),
        actor: transaction.actor().user.clone(),
        entry: file.current.entry.clone(),
        stamp: transaction.stamp(),
        ..NoticeRecord::default()
    };
    let other = newer.author.as_ref().map(|it| &it.user).filter(|user| **user != notice.actor);
    for user in other.into_iter().chain([&notice.actor]) {
        if let Ok(user) = RecordId::try_from(user.as_ref()) {
            activity::deliver(transaction, user, &notice)?;
        }
    }
    content::share(transaction, ContentId(newer.content))?;
    let mut version = VersionRecord {
        version: save.restoring_version.clone(),
        created_at: transaction.stamp(),
        mtime: file.current.mtime,
        description: RESTORED.to_owned(),
        rights_index: transaction.rights_index(),
        ..newer
    };
    put_file::add_version(transaction, target, file, &mut version)
}
