//! The recycle bin: a folder named `recycle_bin` below a recycle root. Deleted entries are moved
//! into it, and renamed if their name is taken.
//!
//! Invariants: a recycled entry keeps its id, versions and descendants, and a note records its
//! original location. An entry that is already in the bin is not recycled again.

use std::collections::{BTreeSet, VecDeque};

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::{ByIdKey, CurrentKey, RecycledKey, StateKey};
use crate::level::Level;
use crate::state::access::reach::BIN;
use crate::state::access::reach::origin::BinOrigin;
use crate::state::access::root;
use crate::state::files::path::{self, Located};
use crate::state::files::{closed_name, lock, tree};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, id, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{
    BinRole, ByIdRecord, Change, Done, EmptyBins, EntryPath, RejectionCode,
};

/// The namespace of the note that records the original location.
pub(crate) const NOTE: &str = "pydio:recycle_restore";

/// The result of recycling an entry.
pub(crate) enum Recycled {
    /// The entry was moved into the bin.
    Moved(Box<Located>),
    /// The entry was deleted permanently, because it was in the bin or was the bin itself.
    Discarded,
}

/// The parent folder of a bin, and the id to use if the bin has to be created.
pub(crate) struct Bin<'a> {
    pub(crate) root: Option<&'a EntryPath>,
    pub(crate) id: &'a [u8],
}

/// Moves an entry into the bin.
pub(crate) fn recycle(
    transaction: &mut Transaction<'_>,
    located: &Located,
    bin: &Bin<'_>,
    note: &str,
    why: Change,
) -> Result<Recycled, Stop> {
    let root = path::existing_folder(transaction.state(), bin.root)?;
    let existing = at_name_of_bin(transaction, &root)?;
    if existing.as_ref().is_some_and(|it| it.current.can_be_bin() && located.is_within(it.entry)) {
        tree::discard(transaction, located, why)?;
        return Ok(Recycled::Discarded);
    }
    if root.is_within(located.entry) {
        return Err(refuse(
            RejectionCode::IntoItself,
            "cannot recycle a folder that contains the recycle bin",
        ));
    }
    let bin = open(transaction, &root, existing, bin.id)?;
    let located = &after_new_bin(transaction, located.clone())?;
    let origin = BinOrigin::of(transaction, located.entry, &bin)?.deleted_at(transaction.stamp());
    enter(transaction, located, (&bin, origin), note, why)
}

/// Returns the entry that has the name of a bin in `root`.
fn at_name_of_bin(
    transaction: &mut Transaction<'_>,
    root: &Located,
) -> Result<Option<Located>, StateError> {
    let Some(current) = transaction.get(&CurrentKey::new(root.entry, BIN))? else {
        return Ok(None);
    };
    let mut found = Located::linked(root.entry, BIN, current, root.chain_with_self())?;
    if transaction.level() >= Level::TWO {
        found.current.set_bin_role(super::flag_bins::settle(transaction, found.entry)?);
    }
    Ok(Some(found))
}

/// Returns the bin of `root`, which is created if necessary. Any other entry with its name is
/// renamed, because deletions in a bin are permanent and its members expire.
fn open(
    transaction: &mut Transaction<'_>,
    root: &Located,
    existing: Option<Located>,
    new_id: &[u8],
) -> Result<Located, Stop> {
    let has_flags = transaction.level() >= Level::TWO;
    match existing {
        Some(bin) if bin.current.can_be_bin() => return Ok(bin),
        Some(other) if has_flags => {
            let name = free_name(transaction, root.entry, BIN, other.is_folder())?;
            tree::relink(transaction, &other, root, &name, Change::MovedAway)?;
            let (key, record) = tree::by_id(transaction, other.entry)?;
            transaction.put(&key, &ByIdRecord { set_aside_at: transaction.stamp(), ..record });
        }
        Some(_) => return Err(refuse(RejectionCode::NotAFolder, format!("{BIN:?} is a file"))),
        None => {}
    }
    let entry: EntryId = id(new_id, "id of the recycle bin")?;
    transaction.count_bin();
    let role = if has_flags { BinRole::Bin } else { BinRole::Unspecified };
    tree::create_folder_as(transaction, root, (BIN, role), entry, 0)
}

/// Returns a bin for a copy of `file`, or `None` if the file is in that bin or has its name.
pub(crate) fn open_beside(
    transaction: &mut Transaction<'_>,
    bin: &Bin<'_>,
    file: &Located,
) -> Result<Option<Located>, Stop> {
    let root = path::existing_folder(transaction.state(), bin.root)?;
    let existing = at_name_of_bin(transaction, &root)?;
    if existing.as_ref().is_some_and(|it| file.is_within(it.entry)) {
        return Ok(None);
    }
    open(transaction, &root, existing, bin.id).map(Some)
}

/// Locates an entry again if a new bin may have taken its name.
pub(crate) fn after_new_bin(
    transaction: &Transaction<'_>,
    located: Located,
) -> Result<Located, StateError> {
    if transaction.level() < Level::TWO || transaction.bins_made() == 0 {
        return Ok(located);
    }
    Ok(path::locate(transaction.state(), located.entry)?.unwrap_or(located))
}

/// Rejects overwriting a bin, or an entry whose name `bin` is about to need.
pub(crate) fn check_replaceable(
    transaction: &Transaction<'_>,
    existing: &Located,
    bin: Option<&Bin<'_>>,
) -> Result<(), Stop> {
    let Some((parent, _)) = existing.place.as_ref().filter(|(_, name)| name == BIN) else {
        return Ok(());
    };
    let root = bin.map(|bin| path::existing_folder(transaction.state(), bin.root)).transpose()?;
    if root.is_some_and(|root| root.entry == *parent)
        || bin_role::is_bin(transaction.state(), existing)?
    {
        return Err(refuse(RejectionCode::Forbidden, format!("the name {BIN} is reserved here")));
    }
    Ok(())
}

/// Moves an entry from a deleted folder to the top of the bin that holds both. It keeps the
/// folder's time of deletion, so it expires with it, and is hidden from the same shares.
pub(crate) fn take_out_of_folder(
    transaction: &mut Transaction<'_>,
    located: &Located,
    bin: &Bin<'_>,
    note: &str,
) -> Result<Recycled, Stop> {
    let mut path = bin.root.cloned().unwrap_or_default();
    path.names.push(BIN.to_owned());
    let bin = path::existing_folder(transaction.state(), Some(&path))?;
    let origin = BinOrigin::of(transaction, located.entry, &bin)?;
    enter(transaction, located, (&bin, origin), note, Change::Deleted)
}

/// Links an entry into the bin under a free name, and records where it came from.
fn enter(
    transaction: &mut Transaction<'_>,
    located: &Located,
    (bin, origin): (&Located, BinOrigin),
    note: &str,
    why: Change,
) -> Result<Recycled, Stop> {
    let wanted = located.place.as_ref().map_or("", |(_, name)| name);
    let name = free_name(transaction, bin.entry, wanted, located.is_folder())?;
    closed_name::leave(transaction, located)?;
    let moved = tree::relink(transaction, located, bin, &name, why)?;
    origin.store(transaction, &moved)?;
    crate::command::files::note::write(
        transaction,
        moved.entry,
        NOTE,
        (!note.is_empty()).then(|| note.to_owned()),
    )?;
    Ok(Recycled::Moved(Box::new(moved)))
}

/// Returns true if an entry is already in the bin.
pub(crate) fn holds(
    transaction: &Transaction<'_>,
    bin: &Bin<'_>,
    located: &Located,
) -> Result<bool, Stop> {
    let root = path::existing_folder(transaction.state(), bin.root)?;
    let existing = transaction.get(&CurrentKey::new(root.entry, BIN))?;
    Ok(existing.is_some_and(|bin| {
        bin.can_be_bin() && located.chain.iter().any(|it| bin.entry == it.0.as_slice())
    }))
}

/// Permanently deletes entries that have been in a bin too long, and the oldest entries of bins
/// that are too large. The outcome's cursor resumes the scan, and is empty at the end.
pub(crate) fn empty(transaction: &mut Transaction<'_>, command: &EmptyBins) -> Result<Done, Stop> {
    let limit = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    let ages = transaction.ages()?;
    let expired_until = ages.cutoff(command.seconds.saturating_mul(1_000_000));
    let (after, began_at) = parse_cursor(command, transaction.stamp())?;
    let mut rows = read::rows_after::<RecycledKey>(transaction.state(), &[], &after)
        .take(limit)
        .collect::<Result<VecDeque<_>, _>>()?;
    let mut cursor = rows
        .back()
        .filter(|_| rows.len() == limit)
        .map(|(key, ())| key.to_bytes())
        .unwrap_or_default();
    let (mut count, mut settled) = (0, BTreeSet::new());
    let mut previous = after.to_bytes();
    while let Some((key, ())) = rows.pop_front() {
        let before = std::mem::replace(&mut previous, key.to_bytes());
        if transaction.reads() > limits::UPKEEP_READS {
            cursor = before;
            break;
        }
        let located = path::locate(transaction.state(), key.entry)?;
        let record = transaction.get(&ByIdKey { entry: key.entry })?;
        let is_recycled = record
            .is_some_and(|record| record.recycled_at == key.since.0 && record.unlinked_at == 0);
        let Some(located) = located.filter(|_| is_recycled) else {
            // If the bin itself was deleted, its members are removed when it is reaped.
            if !is_recycled {
                transaction.delete(&key);
            }
            continue;
        };
        // The members of a deleted bin that has got a number expire with it. An entry that
        // contains a workspace root is kept.
        if !is_in_bin(transaction, &located)?
            || root::first_within(transaction.state(), &located)?.is_some()
        {
            continue;
        }
        if let Some(later) = requeue_if_changed(transaction, &key, &located)? {
            // It must still get its turn before the entries that were deleted after its change.
            let position = later.to_bytes();
            if cursor.is_empty() || position[..] <= cursor[..] {
                let place = rows.partition_point(|(key, ())| key.to_bytes() < position);
                rows.insert(place, (later, ()));
            }
            continue;
        }
        let is_old = command.seconds != 0 && key.since.0 <= expired_until;
        let bin = located.chain.last().copied().unwrap_or(EntryId::ROOT);
        let sums = transaction.sums(bin)?.unwrap_or_default();
        // If the bin has grown since the scan began, the scan may have passed its older entries.
        let is_settled = sums.changed_at <= began_at || settled.contains(&bin);
        settled.extend(is_settled.then_some(bin));
        let is_spared = transaction.level() >= Level::TWO
            && key.since.0 > ages.cutoff(limits::BIN_SPARED_SECONDS * 1_000_000);
        if is_old || (command.bytes != 0 && sums.bytes > command.bytes && is_settled && !is_spared)
        {
            if !lock::delete_some_below(transaction, &located)? {
                cursor = before;
                break;
            }
            tree::discard(transaction, &located, Change::Deleted)?;
            transaction.delete(&key);
            count += 1;
        }
    }
    if !cursor.is_empty() {
        cursor =
            [&command.bytes.to_be_bytes(), &began_at.to_be_bytes(), &cursor[..]].concat().into();
    }
    Ok(Done { count, cursor, ..Done::default() })
}

/// Treats an entry that has changed in its bin as if it had been deleted at that change, so that
/// what was written into it is kept as long as anything else. Returns its new key.
fn requeue_if_changed(
    transaction: &mut Transaction<'_>,
    key: &RecycledKey,
    located: &Located,
) -> Result<Option<RecycledKey>, StateError> {
    let changed_below = transaction.sums(key.entry)?.map_or(0, |sums| sums.changed_at);
    let recycled_at = located.current.changed_at.max(changed_below);
    if recycled_at <= key.since.0 {
        return Ok(None);
    }
    let by_id = ByIdKey { entry: key.entry };
    let record = read::expect(transaction.state(), &by_id)?;
    transaction.put(&by_id, &ByIdRecord { recycled_at, ..record });
    transaction.delete(key);
    let later = RecycledKey { since: Stamp(recycled_at), entry: key.entry };
    transaction.put(&later, &());
    Ok(Some(later))
}

/// Returns the last row that a scan of the bins has handled, and the stamp at which it began. The
/// scan starts again if it has passed its older entries under another size limit.
fn parse_cursor(command: &EmptyBins, stamp: u64) -> Result<(RecycledKey, u64), Stop> {
    let Some(cursor) = command.after.strip_prefix(&command.bytes.to_be_bytes()) else {
        return Ok((RecycledKey { since: Stamp(0), entry: EntryId::ROOT }, stamp));
    };
    let parsed = cursor.split_first_chunk().and_then(|(began_at, key)| {
        Some((RecycledKey::from_bytes(key).ok()?, u64::from_be_bytes(*began_at)))
    });
    parsed.ok_or_else(|| invalid("the cursor is not valid for this command"))
}

fn is_in_bin(transaction: &Transaction<'_>, located: &Located) -> Result<bool, StateError> {
    let Some((folder, _)) = &located.place else { return Ok(false) };
    Ok(transaction.get(&ByIdKey { entry: *folder })?.is_some_and(|record| record.is_bin()))
}

/// Returns the path of a recycled entry, relative to the recycle root.
pub(crate) fn path_in_bin(moved: &Located) -> String {
    moved.place.as_ref().map_or_else(String::new, |(_, name)| format!("{BIN}/{name}"))
}

/// Returns `name` if it is unused, or else adds ` (2)` or a higher number. Exponential search keeps
/// the number of lookups small even if many names are taken.
pub(crate) fn free_name(
    transaction: &Transaction<'_>,
    folder: EntryId,
    name: &str,
    is_folder: bool,
) -> Result<String, Stop> {
    let is_free = |name: &str| {
        Ok::<bool, StateError>(transaction.get(&CurrentKey::new(folder, name))?.is_none())
    };
    if is_free(name)? {
        return Ok(name.to_owned());
    }
    let numbered = |number: u64| numbered(name, number, is_folder);
    Ok(numbered(free_number(name, |number| is_free(&numbered(number)))?))
}

/// Returns a number for a name that is taken. It is one of those that `is_free` was asked about.
pub(crate) fn free_number(
    name: &str,
    mut is_free: impl FnMut(u64) -> Result<bool, StateError>,
) -> Result<u64, Stop> {
    let (mut taken, mut free) = (1_u64, 2_u64);
    while !is_free(free)? {
        taken = free;
        free = free.checked_mul(2).ok_or_else(|| {
            let detail = format!("too many entries are named like {name:?}; rename it first");
            refuse(RejectionCode::LimitReached, detail)
        })?;
    }
    while taken + 1 < free {
        let middle = taken + (free - taken) / 2;
        if is_free(middle)? {
            free = middle;
        } else {
            taken = middle;
        }
    }
    Ok(free)
}

/// Inserts a number before the file extension, truncating the stem to fit the name length limit.
pub(crate) fn numbered(name: &str, number: u64, is_folder: bool) -> String {
    let (stem, ending) = match name.rfind('.') {
        Some(at) if !is_folder && at > 0 && name.len() - at <= 32 => name.split_at(at),
        Some(_) | None => (name, ""),
    };
    let suffix = format!(" ({number}){ending}");
    let room = limits::NAME_BYTES_MAX.saturating_sub(suffix.len());
    let cut = (0..=room.min(stem.len())).rev().find(|at| stem.is_char_boundary(*at)).unwrap_or(0);
    format!("{}{suffix}", stem.get(..cut).unwrap_or(""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_names_keep_their_extension_and_stay_valid() {
        assert_eq!(numbered("report.txt", 2, false), "report (2).txt");
        assert_eq!(numbered("report.txt", 2, true), "report.txt (2)");
        assert_eq!(numbered(".profile", 3, false), ".profile (3)");
        assert_eq!(numbered("a.b.c", 10, false), "a.b (10).c");
        let long = "é".repeat(127);
        let shortened = numbered(&long, 12, true);
        assert!(shortened.len() <= 255 && shortened.ends_with("é (12)"), "{shortened}");
        assert_eq!(path::name_fault(&shortened), None);
    }
}
