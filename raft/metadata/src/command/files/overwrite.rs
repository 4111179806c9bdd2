//! Decides what happens to a file when another one is moved or copied over it.
//!
//! Invariant: the overwritten content can be recovered for at least as long as the recycle bin
//! would have kept it.

use skep_placement::ids::{ContentId, EntryId};

use super::copy_entry::derive;
use super::{level1, note, put_file};
use crate::command::access::replacement::{self, Replacement};
use crate::command::past::recycle::{self, Bin};
use crate::keys::{Descending, VersionKey};
use crate::state::access::reach::origin::BinOrigin;
use crate::state::contents::content;
use crate::state::files::path::{self, Located};
use crate::state::files::tree::{self, Target};
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::rejection::Stop;
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::Direction;
use crate::wire::meta::v1::Change;

/// Returns true if `source` becomes the next version of `existing`. Otherwise it replaces that
/// entry, which is refused if it would end a share because the source has more restrictions.
pub(crate) fn continues(
    transaction: &Transaction<'_>,
    source: &Located,
    existing: &Located,
) -> Result<bool, Stop> {
    if !transaction.follows(PastRule::OVERWRITES_ADD_VERSIONS) {
        return level1::can_keep_share(transaction, source, existing);
    }
    if source.is_folder()
        || existing.is_folder()
        || !existing.is_within(EntryId::ROOT)
        || bin_role::is_within_bin(transaction.state(), existing)?
        || !transaction.sight().trail(existing)?.allows(bits::CHANGE)
    {
        return Ok(false);
    }
    let is_more_restricted = !transaction.source_sight().trail(source)?.allows(bits::DOWNLOAD)
        || Replacement::Successor(existing.entry).lifts_restriction(transaction, source)?;
    if is_more_restricted && replacement::is_shared(transaction, existing) {
        return Err(replacement::refusal());
    }
    Ok(!is_more_restricted)
}

/// Puts a copy of a file that is about to be overwritten into the bin, if the versioning policy
/// would not keep its content as long. The copy has the file's restrictions.
pub(crate) fn keep_in_bin(
    transaction: &mut Transaction<'_>,
    file: &Located,
    bin: Option<&Bin<'_>>,
) -> Result<(), Stop> {
    let is_needed = transaction.restrictions().keeps_overwritten && file.current.size != 0;
    let (Some(bin), Some((_, name)), true) = (bin, &file.place, is_needed) else { return Ok(()) };
    let Some(folder) = recycle::open_beside(transaction, bin, file)? else { return Ok(()) };
    let origin = BinOrigin::of(transaction, file.entry, &folder)?.deleted_at(transaction.stamp());
    let name = recycle::free_name(transaction, folder.entry, name, false)?;
    let key = VersionKey { entry: file.entry, number: Descending(file.current.version_number) };
    let mut version = read::expect(transaction.state(), &key)?;
    version.mtime = file.current.mtime;
    content::share(transaction, ContentId(version.content))?;
    lineage::index::extend(transaction, file.entry)?;
    let id = lineage::successor(
        &file.entry.0,
        derive(&version.number.to_be_bytes(), b"overwritten", file.entry),
    );
    let target = Target { folder: folder.into(), name, existing: None };
    let copy = put_file::new_file(transaction, &target, EntryId(id), &mut version)?;
    origin.store(transaction, &copy)?;
    note::copy(transaction, file.entry, copy.entry)?;
    let path = original_path(transaction, file, bin)?;
    Ok(note::write(transaction, copy.entry, recycle::NOTE, Some(path))?)
}

/// Locates the source of a move again. One that a job has staged gets `name`, for the recycle bin.
pub(crate) fn named_source(
    transaction: &mut Transaction<'_>,
    source: &Located,
    name: &str,
) -> Result<Located, Stop> {
    if transaction.follows(PastRule::OVERWRITES_ADD_VERSIONS)
        && !source.is_within(EntryId::ROOT)
        && let Some((parent, _)) = &source.place
        && let Some(folder) = path::locate(transaction.state(), *parent)?
    {
        let name = recycle::free_name(transaction, folder.entry, name, false)?;
        return tree::relink(transaction, source, &folder, &name, Change::MovedAway);
    }
    Ok(recycle::after_new_bin(transaction, source.clone())?)
}

/// Returns the note with the path to which a file is restored from `bin`. One that comes from
/// elsewhere is restored beside the bin.
pub(crate) fn original_path(
    transaction: &Transaction<'_>,
    file: &Located,
    bin: &Bin<'_>,
) -> Result<String, Stop> {
    let root = path::existing_folder(transaction.state(), bin.root)?;
    let names = path::names_of(transaction.state(), file.entry)?;
    let above =
        if file.is_within(root.entry) { root.chain.len() } else { names.len().saturating_sub(1) };
    let below = names.get(above..).unwrap_or_default().join("/");
    Ok(serde_json::Value::String(format!("./{below}")).to_string())
}

/// Returns true if a file has an older version that is not empty, or too many versions to tell.
pub(crate) fn has_older_content(
    transaction: &Transaction<'_>,
    file: &Located,
) -> Result<bool, Stop> {
    let rows = read::rows::<VersionKey>(transaction.state(), &[&file.entry], Direction::Forward);
    for (count, row) in rows.enumerate() {
        let (_, version) = row?;
        let is_older_content = version.size != 0 && version.version != file.current.version;
        if is_older_content || count == limits::VERSIONS_PER_WINDOW_MAX {
            return Ok(true);
        }
    }
    Ok(false)
}
