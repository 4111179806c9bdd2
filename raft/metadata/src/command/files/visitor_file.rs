//! Lets a link's visitor fill the empty file with which a mounted drive begins an upload.
//!
//! Invariant: a visitor only ever supersedes an empty, recent version with their own mark. In any
//! other case the upload becomes a new file, unless the visitor can see what has its name. So no
//! refusal tells more than a listing.

use std::collections::BTreeSet;

use crate::command::past::recycle::{free_number, numbered};
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::level::Level;
use crate::state::access::reach;
use crate::state::files::path::Located;
use crate::state::files::tree::Target;
use crate::state::files::{lock, precondition};
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::wire::meta::v1::{PutFile, RejectionCode, VersionRecord};

/// The number of later uploads of the same name behind which an empty file is still found.
const LATER_UPLOADS: u64 = 16;

/// Stores the command's marks with the version that it has written, if that is empty.
pub(crate) fn mark(
    transaction: &mut Transaction<'_>,
    file: &Located,
    command: &PutFile,
) -> Result<(), Stop> {
    if command.size == 0 && !command.visitor_marks.is_empty() {
        let key = current_version(file);
        let version = read::expect(transaction.state(), &key)?;
        let visitor_marks = command.visitor_marks.clone();
        transaction.put(&key, &VersionRecord { visitor_marks, ..version });
    }
    Ok(())
}

/// Points the target at the visitor's own empty file. Returns true if there is one, and the command
/// has passed all checks for writing it.
pub(crate) fn reclaim(
    transaction: &mut Transaction<'_>,
    target: &mut Target,
    command: &PutFile,
) -> Result<bool, Stop> {
    let is_numbered = command.keep_both && target.existing.is_some();
    let Some(mark) = command.visitor_marks.first().filter(|_| is_numbered) else {
        return Ok(false);
    };
    let folder = target.folder.entry;
    let began = transaction.stamp().saturating_sub(command.upload_micros);
    for name in likely_names(transaction, target)? {
        let Some(current) = transaction.get(&CurrentKey::new(folder, &name))? else { continue };
        let file = Located::linked(folder, &name, current, target.folder.chain_with_self())?;
        if file.is_folder() || file.current.size != 0 {
            continue;
        }
        let key = current_version(&file);
        let empty = read::expect(transaction.state(), &key)?;
        let age = began.saturating_sub(empty.created_at);
        if empty.visitor_marks.contains(mark)
            && age <= limits::PLACEHOLDER_SECONDS * 1_000_000
            && is_writable(transaction, target, &file, command)?
        {
            lock::check_new_member(transaction, &target.folder)?;
            let visitor_marks = Vec::new();
            transaction.put(&key, &VersionRecord { is_placeholder: true, visitor_marks, ..empty });
            target.name = name;
            target.existing = Some(file);
            return Ok(true);
        }
    }
    Ok(false)
}

/// Refuses a drive's upload to a name that its visitor sees. A numbered copy would look like a
/// successful save.
pub(crate) fn refuse_save(
    transaction: &Transaction<'_>,
    target: &Target,
    command: &PutFile,
) -> Result<(), Stop> {
    let is_of_drive = !command.visitor_marks.is_empty() && transaction.level() >= Level::FIVE;
    if let Some(existing) = target.existing.as_ref().filter(|_| is_of_drive)
        && transaction.sight().trail(existing)?.allows(bits::READ)
    {
        let why = "a link's visitors cannot replace a file; save it under another name";
        return Err(refuse(RejectionCode::Forbidden, why));
    }
    Ok(())
}

/// Returns the names that a recent upload to the target may have got. The search for a free number
/// passes the one that it found last, even if that was in a gap.
fn likely_names(transaction: &Transaction<'_>, target: &Target) -> Result<Vec<String>, Stop> {
    let name_of = |number: u64| numbered(&target.name, number, false);
    let mut numbers = BTreeSet::new();
    let free = free_number(&target.name, |number| {
        numbers.insert(number);
        Ok(transaction.get(&CurrentKey::new(target.folder.entry, &name_of(number)))?.is_none())
    })?;
    numbers.extend(free.saturating_sub(LATER_UPLOADS + 1).max(2)..free);
    Ok(std::iter::once(target.name.clone()).chain(numbers.into_iter().map(name_of)).collect())
}

/// Returns false if the file has been locked or closed to the link, or fails the condition.
fn is_writable(
    transaction: &Transaction<'_>,
    target: &Target,
    file: &Located,
    command: &PutFile,
) -> Result<bool, Stop> {
    let condition = command.condition.as_ref();
    let checked = reach::check(transaction, file, bits::ADD).and_then(|()| {
        precondition::check(transaction, condition, Some(file), Some(&target.folder))
    });
    match checked {
        Ok(()) => Ok(lock::on(transaction.state(), file.entry)?.is_empty()),
        Err(Stop::Refused(_)) => Ok(false),
        Err(failed) => Err(failed),
    }
}

fn current_version(file: &Located) -> VersionKey {
    VersionKey { entry: file.entry, number: Descending(file.current.version_number) }
}
