//! Commits what an office editor saves.
//!
//! Invariants:
//! - A save replaces only the version that the editor has changed, if it names one. It needs the
//!   editor's lock, unless it names the current version, the file is empty or it is the last save.
//!   A broken lock still counts while nobody else has changed the file.
//! - A last save is never lost to a conflict, and never displaces newer work: it becomes a version,
//!   and the same command makes the newer content current again.
//! - At level 5, a last save exceeds the quota of a folder at most once for one token.

use skep_placement::chunk::FileHasher;
use skep_placement::ids::{ContentId, RecordId, VersionId};

use super::{activity, put_file};
use crate::keys::{Descending, VersionKey};
use crate::level::Level;
use crate::state::access::reach;
use crate::state::contents::content;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Target};
use crate::state::files::{entry, lock, precondition};
use crate::state::read;
use crate::state::rejection::{Stop, id, refuse, required};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{
    ByIdRecord, Done, EditorSave, LockRecord, NoticeKind, NoticeRecord, PutFile, RejectionCode,
    VersionRecord,
};

const KEPT: &str = "Saved by the editor after somebody else had changed the file";
const RESTORED: &str = "Made current again after a conflicting save of the editor";
/// The number of successive conflicts through which a save finds the version that it names.
const RESTORATIONS_MAX: u64 = 8;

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
    let held = lock::check_editor_change(transaction, file, save)?;
    let rival = held.as_ref().filter(|it| it.editor_name != save.lock);
    let goes_on = held.is_none() && may_go_on(transaction, file, &save.lock)?;
    let key = |number| VersionKey { entry: file.entry, number: Descending(number) };
    let current = read::expect(transaction.state(), &key(file.current.version_number))?;
    let is_outdated = save.based_at != 0 && !is_based_on(transaction, file, &current, save)?;
    let is_current = save.based_at != 0 && !is_outdated && transaction.level() >= Level::FIVE;
    let may_write = held.is_some() || goes_on || is_current || current.size == 0;
    // Without the lock, only the stamp can show that nobody else has written.
    let is_conflict = is_outdated || rival.is_some() || (!may_write && save.based_at == 0);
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
        saved = restore(transaction, target, &saved, current, save, rival)?;
    } else if goes_on {
        let_go_on(transaction, &saved, &save.lock)?;
    }
    Ok(Done { entry: Some(entry::show(transaction.state(), &saved, false)?), ..Done::default() })
}

/// Returns true if the save names the current version, or one that conflicts have restored as it.
fn is_based_on(
    transaction: &Transaction<'_>,
    file: &Located,
    current: &VersionRecord,
    save: &EditorSave,
) -> Result<bool, StateError> {
    let is_named = current.created_at == save.based_at;
    if is_named || current.description != RESTORED || transaction.level() < Level::FIVE {
        return Ok(is_named);
    }
    for step in 1..=RESTORATIONS_MAX {
        let number = Descending(current.number.saturating_sub(2 * step));
        let earlier = transaction.get(&VersionKey { entry: file.entry, number })?;
        if earlier.is_some_and(|it| it.created_at == save.based_at && it.blake3 == current.blake3) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Lets the editor of the broken lock `name` work on, until the file gets another version.
pub(super) fn let_go_on(
    transaction: &mut Transaction<'_>,
    file: &Located,
    name: &str,
) -> Result<(), StateError> {
    if transaction.level() >= Level::FIVE {
        let (key, record) = tree::by_id(transaction, file.entry)?;
        transaction.put(&key, &ByIdRecord { broken_lock: lock_hash(file, name), ..record });
    }
    Ok(())
}

/// Returns true if the lock `name` was broken, and only its editor has changed the file since.
pub(super) fn may_go_on(
    transaction: &Transaction<'_>,
    file: &Located,
    name: &str,
) -> Result<bool, StateError> {
    Ok(transaction.level() >= Level::FIVE
        && tree::by_id(transaction, file.entry)?.1.broken_lock == lock_hash(file, name))
}

fn lock_hash(file: &Located, name: &str) -> u64 {
    let mut hasher = FileHasher::new();
    hasher.update(&file.current.version);
    hasher.update(name.as_bytes());
    hasher.hash().into_iter().take(8).fold(0, |sum, byte| (sum << 8) | u64::from(byte))
}

/// Records in the file that a last save has exceeded a quota. Returns `refusal` if one with this
/// token, or with a newer one, already has.
pub(crate) fn waive_quota(
    transaction: &mut Transaction<'_>,
    command: &PutFile,
    refusal: Stop,
) -> Result<(), Stop> {
    let save = required(command.editor.as_deref(), "conditions of the save")?;
    let file = reach::existing(transaction, command.path.as_ref())?;
    let (key, record) = tree::by_id(transaction, file.entry)?;
    if save.opened_at <= record.waived_for {
        return Err(refusal);
    }
    transaction.put(&key, &ByIdRecord { waived_for: save.opened_at, ..record });
    Ok(())
}

/// Makes the newer work current again under its author's name, and tells both authors and the
/// taker of the `rival` lock.
fn restore(
    transaction: &mut Transaction<'_>,
    target: &Target,
    file: &Located,
    newer: VersionRecord,
    save: &EditorSave,
    rival: Option<&LockRecord>,
) -> Result<Located, Stop> {
    id::<VersionId>(&save.restoring_version, "version id")?;
    let notice = NoticeRecord {
        kind: NoticeKind::EditConflict.into(),
        actor: transaction.actor().user.clone(),
        entry: file.current.entry.clone(),
        stamp: transaction.stamp(),
        ..NoticeRecord::default()
    };
    let others = newer.author.iter().chain(rival.and_then(|it| it.owner.as_ref()));
    let mut others: Vec<_> = others.map(|it| &it.user).filter(|it| **it != notice.actor).collect();
    others.dedup();
    for user in others.into_iter().chain([&notice.actor]) {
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
