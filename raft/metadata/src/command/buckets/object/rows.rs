//! Adds and removes the rows of kept versions, and hides the rows that they have left in the tree.

use skep_placement::ids::ContentId;

use crate::keys::{ByIdKey, Descending, FormerRowsKey, TerminatedName, VersionKey};
use crate::state::buckets::object::ObjectName;
use crate::state::contents::content;
use crate::state::files::tree;
use crate::state::past::hidden_version;
use crate::state::read;
use crate::state::rejection::{Stop, invalid};
use crate::state::transaction::{Transaction, take, take_saturating};
use crate::store::StateError;
use crate::wire::meta::v1::{KeptVersion, VersionRow};

/// The number of a version's former rows in the tree that stay visible. Older ones are hidden.
const FORMER_ROWS_MAX: usize = 16;

pub(super) fn add(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
    kept: &KeptVersion,
) -> Result<(), Stop> {
    let key = name.kept(id);
    if transaction.get(&key)?.is_some() {
        return Err(invalid(format!("the version id {id} is already in use")));
    }
    transaction.put(&key, kept);
    let Some(version) = kept.file() else { return Ok(()) };
    content::share(transaction, ContentId(version.content))?;
    for folder in name.locate_root(transaction.state())?.chain_with_self() {
        let mut sums = transaction.sums(folder)?.unwrap_or_default();
        sums.kept_bytes = sums.kept_bytes.saturating_add(version.size);
        sums.kept_files += 1;
        transaction.set_sums(folder, sums);
    }
    Ok(())
}

pub(super) fn remove(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
    kept: &KeptVersion,
) -> Result<(), StateError> {
    transaction.delete(&name.kept(id));
    let Some(version) = kept.file() else { return Ok(()) };
    for folder in name.locate_root(transaction.state())?.chain_with_self() {
        let mut sums = transaction.sums(folder)?.unwrap_or_default();
        take_saturating(&mut sums.kept_bytes, version.size);
        take(&mut sums.kept_files, 1, "kept versions")?;
        transaction.set_sums(folder, sums);
    }
    content::release(transaction, ContentId(version.content))
}

/// Records the row that a version had in the tree, because a promotion gives it another.
pub(super) fn remember_former(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
    kept: &KeptVersion,
) -> Result<(), StateError> {
    let key = former_key(name, id);
    let mut former = transaction.get(&key)?.unwrap_or_default();
    former.rows.extend(row_of(kept));
    if former.rows.len() > FORMER_ROWS_MAX {
        hide(transaction, &former.rows.remove(0))?;
    }
    transaction.put(&key, &former);
    Ok(())
}

/// Hides all rows of a deleted version, so that only an administrator finds it in the past.
pub(super) fn hide_in_tree(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
    kept: &KeptVersion,
) -> Result<(), StateError> {
    let key = former_key(name, id);
    let former = transaction.get(&key)?.unwrap_or_default().rows;
    if !former.is_empty() {
        transaction.delete(&key);
    }
    former.into_iter().chain(row_of(kept)).try_for_each(|row| hide(transaction, &row))
}

fn former_key(name: &ObjectName, id: u64) -> FormerRowsKey {
    FormerRowsKey { root: name.root, key: TerminatedName(name.key.clone()), id }
}

fn row_of(kept: &KeptVersion) -> Option<VersionRow> {
    Some(VersionRow { entry: tree::bytes_of(kept.entry()), number: kept.file()?.number })
}

fn hide(transaction: &mut Transaction<'_>, row: &VersionRow) -> Result<(), StateError> {
    let entry = read::stored_id(&row.entry, "an entry id")?;
    let key = VersionKey { entry, number: Descending(row.number) };
    let Some(mut version) = transaction.get(&key)? else { return Ok(()) };
    let mut file = read::expect(transaction.state(), &ByIdKey { entry })?;
    let is_last = row.number == file.last_version;
    // A restore may have brought the file back to a place that it had outside the bucket.
    if version.is_hidden() || file.reaped || (is_last && file.unlinked_at == 0) {
        return Ok(());
    }
    if is_last {
        file.purged_size = Some(version.size);
        transaction.put(&ByIdKey { entry }, &file);
    }
    // The hidden versions of a deleted file must be due when the file is reaped.
    version.hidden_at = if file.unlinked_at == 0 { transaction.stamp() } else { file.unlinked_at };
    transaction.put(&key, &version);
    hidden_version::list(transaction, entry, &version);
    Ok(())
}
