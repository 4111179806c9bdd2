//! Tells the temporary file of a save from a document that merely takes another one's name, as in
//! a swap or a log rotation.

use skep_placement::ids::EntryId;

use super::names;
use crate::command::access::replacement::{self, Replacement};
use crate::command::files::overwrite;
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::state::files::path::Located;
use crate::state::files::{freed_name, tree};
use crate::state::past::rule::PastRule;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{FreedBy, FreedName};

/// Returns true if the caller has just written `source`, evidently as new content for `original`.
pub(super) fn is_fresh(
    transaction: &Transaction<'_>,
    source: &Located,
    original: EntryId,
    freed: &FreedName,
) -> Result<bool, Stop> {
    if source.is_folder() || source.entry == original {
        return Ok(false);
    }
    let (_, record) = tree::by_id(transaction, source.entry)?;
    let written_at = last_written_at(transaction, source.entry)?;
    // A program may write its temporary file twice, but it creates that after the last save.
    let has_past = overwrite::has_older_content(transaction, source)?
        && (freed.by() != FreedBy::Rename
            || record.created_at < last_written_at(transaction, original)?);
    Ok(!has_past
        && record.created_by == transaction.actor().user
        && record.recycled_at == 0
        && freed.freed_at.saturating_sub(written_at) <= limits::SAVE_PAUSE_SECONDS * 1_000_000
        && !is_rotated(&record.name, &freed.name)
        && is_unattached(transaction, source)?
        && !Replacement::Successor(original).lifts_restriction(transaction, source)?)
}

/// Returns true if the caller has just written `source` as a temporary file. Moving or copying it
/// over a file is then like an upload, which leaves no copy of that file in the recycle bin.
pub(in crate::command) fn acts_as_upload(
    transaction: &Transaction<'_>,
    source: &Located,
) -> Result<bool, Stop> {
    if !transaction.follows(PastRule::SAVES_SKIP_BINS)
        || transaction.saver().is_none()
        || source.is_folder()
    {
        return Ok(false);
    }
    let (_, record) = tree::by_id(transaction, source.entry)?;
    let is_temporary = names::is_temporary(&record.name) && record.freed.is_none();
    Ok(record.created_by == transaction.actor().user
        && record.recycled_at == 0
        && if is_temporary {
            super::is_recent(transaction, record.created_at, limits::INHERITANCE_SECONDS)
        } else {
            let written_at = last_written_at(transaction, source.entry)?;
            super::is_recent(transaction, written_at, limits::SAVE_PAUSE_SECONDS)
                && !overwrite::has_older_content(transaction, source)?
        })
}

/// Returns true if a file has no share and few versions, and nothing has taken its former name.
pub(super) fn is_unattached(
    transaction: &Transaction<'_>,
    file: &Located,
) -> Result<bool, StateError> {
    if let Some(left) = freed_name::of(transaction.state(), file.entry)? {
        let name = CurrentKey::new(read::stored_id(&left.parent, "a parent id")?, &left.name);
        if transaction.get(&name)?.is_some() {
            return Ok(false);
        }
    }
    Ok(file.current.version_number <= limits::SAVE_VERSIONS_MAX
        && !replacement::is_shared(transaction, file))
}

/// Returns true if `source` is the original of a save, which must stay itself although it is moved
/// over `existing`: that is a leftover with the backup's name, or the successor of a failed save.
pub(in crate::command) fn is_set_aside_or_back(
    transaction: &Transaction<'_>,
    source: &Located,
    existing: &Located,
) -> Result<bool, Stop> {
    if transaction.saver().is_none()
        || source.is_folder()
        || !source.is_within(EntryId::ROOT)
        || replacement::is_shared(transaction, existing)
    {
        return Ok(false);
    }
    let (_, from) = tree::by_id(transaction, source.entry)?;
    let (_, to) = tree::by_id(transaction, existing.entry)?;
    let is_backup = is_backup_name(&from.name, &to.name)
        || (transaction.follows(PastRule::SAVES_NEED_KNOWN_STEPS)
            && names::is_backup(&from.name, &to.name));
    Ok(from.freed.as_ref().is_some_and(|freed| freed.successor == existing.current.entry)
        || (is_backup && from.created_at < to.created_at)
        || (is_rotated(&from.name, &to.name) && overwrite::has_older_content(transaction, source)?))
}

/// Returns true if a rename looks like the making of a backup.
pub(super) fn is_backup_name(from: &str, to: &str) -> bool {
    is_rotated(from, to) || ["~", ".bak", ".tmp", ".TMP"].iter().any(|end| to.ends_with(end))
}

/// Returns true for a rename such as `log` to `log.1`, `log.1` to `log.2`, or `f` to `f~`.
fn is_rotated(from: &str, to: &str) -> bool {
    let numbered = from.rsplit_once('.').filter(|(_, number)| number.parse::<u8>().is_ok());
    let rest = to.strip_prefix(numbered.map_or(from, |(stem, _)| stem));
    rest.is_some_and(|rest| {
        let ending = rest.trim_start_matches(['.', '-', '~']);
        ending != rest && (matches!(ending, "" | "bak" | "old") || ending.parse::<u64>().is_ok())
    })
}

fn last_written_at(transaction: &Transaction<'_>, entry: EntryId) -> Result<u64, StateError> {
    let number = Descending(tree::by_id(transaction, entry)?.1.last_version);
    Ok(transaction.get(&VersionKey { entry, number })?.map_or(0, |it| it.created_at))
}
