//! Finds the origin of an entry that a restore of level 1 recreates in a recycle bin.

use skep_placement::ids::EntryId;

use super::{BinOrigin, former_origins, joined, may_be_bin};
use crate::keys::ByIdKey;
use crate::state::files::path::Located;
use crate::state::files::tree;
use crate::state::lineage;
use crate::state::past::rule::PastRule;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::store::StateError;

/// The time of a deletion that no share may see.
const BEFORE_ALL_SHARES: u64 = 1;

/// Gives an entry that was recreated in a bin the origin of the newest other entry of its
/// [`lineage`]. Any of the older ones may be its true predecessor, so their folders count too. Does
/// nothing if it has no relatives.
pub(super) fn inherit(
    transaction: &mut Transaction<'_>,
    folder: &Located,
    member: &Located,
) -> Result<(), Stop> {
    if !may_be_bin(folder) {
        return Ok(());
    }
    let mut relatives = Vec::new();
    for row in lineage::relatives(transaction.state(), member.entry) {
        let (ByIdKey { entry }, record) = row?;
        if entry != member.entry {
            relatives.push((record.created_at, entry));
        }
    }
    relatives.sort_unstable();
    let Some((_, newest)) = relatives.pop() else { return Ok(()) };
    let origin = BinOrigin::of_predecessor(transaction, newest, folder)?;
    let mut folders = origin.folders;
    for (_, older) in relatives.into_iter().rev() {
        let older = BinOrigin::of_predecessor(transaction, older, folder)?;
        folders = joined([&older.folders[..]], &folders)?;
    }
    store_recreated(transaction, BinOrigin { folders, ..origin }, member)
}

/// Replaces the result of [`inherit`] if `source`, from which an entry has just been recreated, is
/// its predecessor.
pub(crate) fn inherit_from(
    transaction: &mut Transaction<'_>,
    folder: &Located,
    member: &Located,
    source: EntryId,
) -> Result<(), Stop> {
    if !transaction.follows(PastRule::RESTORES_KEEP_IDS)
        && may_be_bin(folder)
        && lineage::are_related(&source.0, &member.entry.0)
        && transaction.get(&ByIdKey { entry: source })?.is_some()
    {
        let origin = BinOrigin::of_predecessor(transaction, source, folder)?;
        store_recreated(transaction, origin, member)?;
    }
    Ok(())
}

/// Stores the origin of an entry that was recreated in a bin. It has its content from the past, so
/// the rules on paths test the path that it had been deleted from then.
fn store_recreated(
    transaction: &mut Transaction<'_>,
    origin: BinOrigin,
    member: &Located,
) -> Result<(), Stop> {
    let mut origin = origin.with_former(transaction, member)?;
    let mut paths = former_origins(transaction, member)?.into_iter().map(|then| then.recycled_as);
    if let Some(path) = paths.find(|path| !path.is_empty()) {
        origin.path = path;
    }
    // The new entry and its new bin are too young to tell which shares came later.
    if origin.deleted_at == 0 || has_former_bin_moved(transaction, member, origin.deleted_at)? {
        origin.deleted_at = BEFORE_ALL_SHARES;
    }
    Ok(origin.store(transaction, member)?)
}

/// Returns true if a bin that the member's bin has replaced was moved after the stamp `since`,
/// perhaps into a share.
fn has_former_bin_moved(
    transaction: &Transaction<'_>,
    member: &Located,
    since: u64,
) -> Result<bool, StateError> {
    let Some((bin, _)) = member.place else { return Ok(false) };
    for row in lineage::relatives(transaction.state(), bin) {
        let (key, mut record) = row?;
        while let Some(parent) =
            EntryId::try_from(record.parent.as_ref()).ok().filter(|_| key.entry != bin)
        {
            record = transaction.get(&ByIdKey { entry: parent })?.unwrap_or_default();
            if record.places().has_moved_since(since) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

impl BinOrigin {
    /// Reads the origin that a successor of `entry` gets in `bin`. The successor never expires.
    fn of_predecessor(
        transaction: &Transaction<'_>,
        entry: EntryId,
        bin: &Located,
    ) -> Result<Self, Stop> {
        let mut origin = Self { recycled_at: 0, ..Self::of(transaction, entry, bin)? };
        let (_, predecessor) = tree::by_id(transaction, entry)?;
        if !predecessor.places().origin().folders.is_empty() {
            origin.folders = predecessor.places().origin().folders.to_vec();
        }
        Ok(origin)
    }
}
