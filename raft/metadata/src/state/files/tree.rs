//! The primitives behind every tree change: creating, linking and unlinking entries, and updating
//! the sums of their ancestors.
//!
//! Invariants:
//! - A name never has both a current record and a tombstone (gone record).
//! - Every current record has a by-id record that points back to its location.
//! - A folder's sums equal the totals of its members.
//! - A record enters its name's history as soon as it stops being current.

mod current;
mod never_visible;
mod target;

use bytes::Bytes;
use skep_placement::ids::{EntryId, Stamp};

pub(crate) use current::{delete_current, new_current, put_current, refresh_current};
pub(crate) use target::{Parents, Target, target};

use crate::keys::{
    AbandonedKey, ByIdKey, CurrentKey, Descending, GoneKey, HistoryKey, ReapKey, RecycledKey,
    TerminatedName,
};
use crate::level::Level;
use crate::state::access::{reach, root};
use crate::state::files::path::Located;
use crate::state::files::{closed_name, lock};
use crate::state::past::bin_role;
use crate::state::past::feed::{self, TreeChange};
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::{Transaction, take};
use crate::state::{limits, lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{
    BinRole, ByIdRecord, Change, ChangeKind, CurrentRecord, EntryKind, FolderSums, GoneRecord,
    GroupTotals, HistoryRecord, ReapRecord, RejectionCode, VersionRecord,
};

/// An amount to add to or subtract from a folder's sums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Weight {
    pub(crate) bytes: u64,
    pub(crate) files: u64,
    pub(crate) folders: u64,
    /// An upper bound on the levels of folders, including the entry itself.
    pub(crate) levels: u32,
}

impl Weight {
    pub(crate) const NOTHING: Weight = Weight { bytes: 0, files: 0, folders: 0, levels: 0 };
    pub(crate) const FOLDER: Weight = Weight { bytes: 0, files: 0, folders: 1, levels: 1 };

    pub(crate) fn file(bytes: u64) -> Self {
        Self { bytes, files: 1, folders: 0, levels: 0 }
    }

    pub(crate) fn entries(self) -> u64 {
        self.files.saturating_add(self.folders)
    }
}

/// Returns the sums of a new, empty folder.
pub(crate) fn empty_sums(stamp: u64) -> FolderSums {
    FolderSums {
        changed_at: stamp,
        members_counted: true,
        no_name_gone: true,
        ..FolderSums::default()
    }
}

/// Returns the combined weight of an entry and its descendants.
pub(crate) fn weight(
    transaction: &Transaction<'_>,
    located: &Located,
) -> Result<Weight, StateError> {
    if !located.is_folder() {
        return Ok(Weight::file(located.current.size));
    }
    let sums = transaction.sums(located.entry)?.unwrap_or_default();
    Ok(Weight {
        bytes: sums.bytes,
        files: sums.files,
        folders: sums.folders + 1,
        levels: sums.height.saturating_add(1),
    })
}

/// Rejects a new member of `parent` whose folders could end up too deep. Depth is limited because
/// every lookup by id and every change visits all ancestors. Recycling adds at most one level and
/// is not checked.
pub(crate) fn check_depth(parent: &Located, weight: Weight) -> Result<(), Stop> {
    if weight.levels > 0 && levels_of(&parent.chain, weight) > limits::FOLDER_DEPTH_MAX {
        let detail = format!("folders can be nested at most {} deep", limits::FOLDER_DEPTH_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    Ok(())
}

/// Returns the levels of folders in `chain` and `weight` together.
fn levels_of(chain: &[EntryId], weight: Weight) -> u32 {
    u32::try_from(chain.len()).unwrap_or(u32::MAX).saturating_add(weight.levels)
}

/// Marks folders as changed at the current stamp.
pub(crate) fn touch(transaction: &mut Transaction<'_>, chain: &[EntryId]) -> Result<(), Stop> {
    add(transaction, chain, Weight::NOTHING)
}

/// Adds a weight to the sums of every folder in `chain`, which starts at the root.
pub(crate) fn add(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    weight: Weight,
) -> Result<(), Stop> {
    let mut height = levels_of(chain, weight);
    change_sums(transaction, chain, |sums, is_parent| {
        height -= 1;
        sums.height = sums.height.max(height);
        let too_much =
            || refuse(RejectionCode::LimitReached, "a folder's total size would overflow");
        sums.bytes = sums.bytes.checked_add(weight.bytes).ok_or_else(too_much)?;
        sums.files += weight.files;
        sums.folders += weight.folders;
        if let Some(members) = members_of(sums, weight).filter(|_| is_parent) {
            *members += 1;
        }
        Ok(())
    })?;
    count_in_root(transaction, chain, |totals| {
        totals.entries += weight.entries();
        totals.logical_bytes += weight.bytes;
        Ok(())
    })
}

/// Subtracts a weight from the sums of every folder in `chain`.
pub(crate) fn subtract(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    weight: Weight,
) -> Result<(), Stop> {
    change_sums(transaction, chain, |sums, is_parent| Ok(shrink(sums, weight, is_parent)?))?;
    count_in_root(transaction, chain, |totals| {
        take(&mut totals.entries, weight.entries(), "entries")?;
        take(&mut totals.logical_bytes, weight.bytes, "logical bytes")
    })
}

/// Subtracts a member's weight from a deleted folder. Its ancestors and change stamp are left
/// alone, because it is no longer visible.
pub(crate) fn subtract_from(
    transaction: &mut Transaction<'_>,
    folder: EntryId,
    weight: Weight,
) -> Result<(), StateError> {
    let mut sums = transaction.sums(folder)?.unwrap_or_default();
    shrink(&mut sums, weight, true)?;
    transaction.set_sums(folder, sums);
    Ok(())
}

fn shrink(sums: &mut FolderSums, weight: Weight, is_parent: bool) -> Result<(), StateError> {
    take(&mut sums.bytes, weight.bytes, "bytes of a folder")?;
    take(&mut sums.files, weight.files, "files of a folder")?;
    take(&mut sums.folders, weight.folders, "folders of a folder")?;
    sums.height = sums.height.min(u32::try_from(sums.folders).unwrap_or(u32::MAX));
    match members_of(sums, weight).filter(|_| is_parent) {
        Some(members) => take(members, 1, "members of a folder"),
        None => Ok(()),
    }
}

/// Returns the parent's member counter (files or folders) for an entry of this weight. Returns
/// `None` if the parent does not count members, or if the weight is only a change of size.
fn members_of(sums: &mut FolderSums, weight: Weight) -> Option<&mut u64> {
    match weight {
        _ if !sums.members_counted => None,
        Weight { folders: 1.., .. } => Some(&mut sums.member_folders),
        Weight { files: 1.., .. } => Some(&mut sums.member_files),
        Weight { .. } => None,
    }
}

/// Applies `change` to the sums of every folder in `chain`. Its second argument is true for the
/// last folder, the direct parent.
fn change_sums(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    mut change: impl FnMut(&mut FolderSums, bool) -> Result<(), Stop>,
) -> Result<(), Stop> {
    transaction.state().charge(chain.len() / limits::ANCESTORS_PER_READ);
    for folder in chain {
        let mut sums = transaction.sums(*folder)?.unwrap_or_else(|| empty_sums(0));
        change(&mut sums, chain.last() == Some(folder))?;
        sums.changed_at = transaction.stamp();
        transaction.set_sums(*folder, sums);
    }
    Ok(())
}

/// Updates the group's totals if `chain` starts at the datasource's root. Detached trees are not
/// counted.
fn count_in_root(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    change: impl FnOnce(&mut GroupTotals) -> Result<(), StateError>,
) -> Result<(), Stop> {
    if chain.first() == Some(&EntryId::ROOT) {
        transaction.count(change)?;
    }
    Ok(())
}

/// Writes the by-id record of a new entry. `place` is `None` for a detached folder.
pub(crate) fn create(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    place: Option<(EntryId, &str)>,
    kind: EntryKind,
) -> Result<(), Stop> {
    let record = first_record(transaction, entry, place, kind)?;
    transaction.put(&ByIdKey { entry }, &record);
    Ok(())
}

/// Counts a new entry and returns its by-id record, which the caller must write.
pub(crate) fn first_record(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    place: Option<(EntryId, &str)>,
    kind: EntryKind,
) -> Result<ByIdRecord, Stop> {
    if entry == EntryId::ROOT || transaction.get(&ByIdKey { entry })?.is_some() {
        return Err(invalid(format!("the entry id {entry} is already in use")));
    }
    let entries_ever = transaction.totals().entries_ever;
    if entries_ever >= limits::ENTRIES_MAX {
        let detail = format!("the datasource already has the maximum of {entries_ever} entries");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    transaction.count(|totals| {
        totals.entries_ever += 1;
        Ok(())
    })?;
    Ok(ByIdRecord {
        parent: place.map_or_else(Bytes::new, |(parent, _)| bytes_of(parent)),
        name: place.map_or_else(String::new, |(_, name)| name.to_owned()),
        kind: kind.into(),
        created_at: transaction.stamp(),
        created_by: transaction.actor().user.clone(),
        rights_index: transaction.rights_index(),
        unnoted: true,
        never_visible: place.is_none(),
        ..ByIdRecord::default()
    })
}

/// Writes the current record of an unused name, and removes the name's tombstone.
///
/// Tombstones are rare, so checking for one is cheaper than deleting blindly. Even the check is
/// skipped if the folder has never lost a member.
pub(crate) fn link(
    transaction: &mut Transaction<'_>,
    parent: EntryId,
    name: &str,
    current: &CurrentRecord,
) -> Result<(), StateError> {
    put_current(transaction, &CurrentKey::new(parent, name), current)?;
    if let Some(key) = lineage::index::key_of(transaction, &current.entry, (parent, name))? {
        transaction.put(&key, &current.entry);
    }
    if transaction.sums(parent)?.is_some_and(|sums| sums.no_name_gone) {
        return Ok(());
    }
    let gone = GoneKey::new(parent, name);
    if transaction.get(&gone)?.is_some() {
        transaction.delete(&gone);
    }
    Ok(())
}

/// Saves a superseded record in its name's history, unless the current command wrote it and it was
/// therefore never visible. Returns true if it was saved.
pub(crate) fn save_history(
    transaction: &mut Transaction<'_>,
    parent: EntryId,
    name: &str,
    was: &CurrentRecord,
    why: Change,
) -> Result<bool, StateError> {
    if was.changed_at == transaction.stamp() {
        return Ok(false);
    }
    let key = HistoryKey {
        parent,
        name: TerminatedName(name.to_owned()),
        until: Descending(transaction.stamp()),
    };
    // Store the entry's origin (where it was deleted from) in the history row. The by-id record
    // loses it when the entry leaves the bin, but reads of the bin's past still need it to check
    // rights.
    let (_, own) = by_id(transaction, read::stored_id(&was.entry, "an entry id")?)?;
    let was = Some(current::without_copies(was));
    let is_dated = transaction.follows(PastRule::PATHS_RESTRICT) && why != Change::NewVersion;
    let record = HistoryRecord {
        was,
        why: why.into(),
        recycled_from: own.places().origin().folders.to_vec(),
        recycled_as: own.places().origin().path.to_owned(),
        deleted_at: own.deleted_at,
        rights_index: if is_dated { transaction.rights_index() } else { 0 },
        was_unnoted: is_dated && own.unnoted,
    };
    transaction.put(&key, &record);
    Ok(true)
}

/// Unlinks an entry from its name. The caller must update the folder sums. Returns true if a
/// history row was written.
fn unlink(
    transaction: &mut Transaction<'_>,
    located: &Located,
    why: Change,
) -> Result<bool, StateError> {
    assert!(!transaction.is_folder_cache_enabled(), "unlinking would leave a stale folder cached");
    let Some((parent, name)) = &located.place else { return Ok(false) };
    delete_current(transaction, &CurrentKey::new(*parent, name), located.entry)?;
    let remembered = save_history(transaction, *parent, name, &located.current, why)?;
    let gone = GoneRecord { since: transaction.stamp(), was_borrowed: false };
    transaction.put(&GoneKey::new(*parent, name), &gone);
    if let Some(sums) = transaction.sums(*parent)?.filter(|sums| sums.no_name_gone) {
        transaction.set_sums(*parent, FolderSums { no_name_gone: false, ..sums });
    }
    Ok(remembered)
}

/// Permanently deletes an entry and its descendants by unlinking it. Their versions remain for the
/// retention period.
pub(crate) fn discard(
    transaction: &mut Transaction<'_>,
    located: &Located,
    why: Change,
) -> Result<(), Stop> {
    reach::check_destruction(transaction, located)?;
    closed_name::leave(transaction, located)?;
    discard_duplicate(transaction, located, why)
}

/// Like [`discard`], for a file whose content has become a version of another file. Nothing is
/// destroyed, so this is also allowed through a share. The caller checks the right to remove the
/// file.
pub(crate) fn discard_duplicate(
    transaction: &mut Transaction<'_>,
    located: &Located,
    why: Change,
) -> Result<(), Stop> {
    lock::delete_within(transaction, located)?;
    let weight = weight(transaction, located)?;
    let superseded = unlink(transaction, located, why)?;
    subtract(transaction, &located.chain, weight)?;
    let (key, mut record) = by_id(transaction, located.entry)?;
    record.unlinked_at = transaction.stamp();
    record.replaced = why == Change::Replaced;
    record.never_visible = never_visible::holds_for(transaction, located)?;
    if record.never_visible && !record.replaced && transaction.level() >= Level::THREE {
        transaction.put(&AbandonedKey { entry: located.entry }, &String::new());
    }
    record.rights_index = transaction.rights_index();
    leave_bin(transaction, located.entry, &mut record);
    transaction.put(&key, &record);
    transaction.count(|totals| {
        totals.unlinked_bytes = totals.unlinked_bytes.saturating_add(weight.bytes);
        Ok(())
    })?;
    transaction.put(
        &ReapKey { since: Stamp(transaction.stamp()), entry: located.entry },
        &ReapRecord::default(),
    );
    let change = TreeChange {
        to: None,
        from: feed::place_of(located),
        ..TreeChange::in_place(ChangeKind::Deleted, located, superseded)
    };
    feed::record_change(transaction, change);
    Ok(())
}

/// Moves an entry to an unused name in `folder`. Returns its new location.
pub(crate) fn relink(
    transaction: &mut Transaction<'_>,
    located: &Located,
    folder: &Located,
    name: &str,
    why: Change,
) -> Result<Located, Stop> {
    assert!(!folder.chain.contains(&located.entry), "the move would create a cycle in the tree");
    lock::delete_within(transaction, located)?;
    let weight = weight(transaction, located)?;
    let superseded = unlink(transaction, located, why)?;
    subtract(transaction, &located.chain, weight)?;
    let mut current = CurrentRecord { changed_at: transaction.stamp(), ..located.current.clone() };
    if bin_role::of_ordinary(transaction, name) == BinRole::Ordinary
        && located.is_folder()
        && current.bin_role() == BinRole::Unspecified
        && !bin_role::is_bin(transaction.state(), located)?
    {
        current.set_bin_role(BinRole::Ordinary);
    }
    link(transaction, folder.entry, name, &current)?;
    let chain = folder.chain_with_self();
    add(transaction, &chain, weight)?;
    never_visible::follow_move(transaction, &located.chain, &chain)?;
    let (key, mut record) = by_id(transaction, located.entry)?;
    if located.chain != chain && located.is_within(EntryId::ROOT) {
        record.places_mut().leave_folder(transaction, located)?;
    }
    if located.is_within(EntryId::ROOT) {
        record.places_mut().end_stay(transaction, located.entry)?;
    }
    if located.is_folder() && reach::origin::may_be_below(transaction, located.entry)? {
        reach::origin::mark(transaction, &chain)?;
    }
    record.parent = bytes_of(folder.entry);
    record.bin_role = current.bin_role;
    name.clone_into(&mut record.name);
    record.places_mut().set_origin(Vec::new(), String::new());
    record.deleted_at = 0;
    record.freed = None;
    leave_bin(transaction, located.entry, &mut record);
    record.rights_index = transaction.rights_index();
    transaction.put(&key, &record);
    let moved = Located::linked(folder.entry, name, current, chain)?;
    root::follow(transaction, located, &moved)?;
    let change = TreeChange {
        from: feed::place_of(located),
        ..TreeChange::in_place(ChangeKind::Moved, &moved, superseded)
    };
    feed::record_change(transaction, change);
    Ok(moved)
}

/// Removes an entry from the recycle queue. The caller must write `record`.
pub(crate) fn leave_bin(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    record: &mut ByIdRecord,
) {
    if record.recycled_at != 0 {
        transaction.delete(&RecycledKey { since: Stamp(record.recycled_at), entry });
        record.recycled_at = 0;
    }
}

/// Returns the by-id key and record of an entry that must exist.
pub(crate) fn by_id(
    transaction: &Transaction<'_>,
    entry: EntryId,
) -> Result<(ByIdKey, ByIdRecord), StateError> {
    let key = ByIdKey { entry };
    let record = read::expect(transaction.state(), &key)?;
    Ok((key, record))
}

/// Creates a folder under an unused name, and returns its location.
pub(crate) fn create_folder(
    transaction: &mut Transaction<'_>,
    parent: &Located,
    name: &str,
    entry: EntryId,
    mtime: u64,
) -> Result<Located, Stop> {
    let role = bin_role::of_ordinary(transaction, name);
    create_folder_as(transaction, parent, (name, role), entry, mtime)
}

/// Like [`create_folder`], for a folder that may be a recycle bin.
pub(crate) fn create_folder_as(
    transaction: &mut Transaction<'_>,
    parent: &Located,
    (name, role): (&str, BinRole),
    entry: EntryId,
    mtime: u64,
) -> Result<Located, Stop> {
    check_depth(parent, Weight::FOLDER)?;
    let record = first_record(transaction, entry, Some((parent.entry, name)), EntryKind::Folder)?;
    transaction.put(&ByIdKey { entry }, &ByIdRecord { bin_role: role.into(), ..record });
    let stamp = transaction.stamp();
    let current = CurrentRecord {
        entry: bytes_of(entry),
        kind: EntryKind::Folder.into(),
        bin_role: role.into(),
        mtime: if mtime == 0 { stamp } else { mtime },
        changed_at: stamp,
        ..CurrentRecord::default()
    };
    link(transaction, parent.entry, name, &current)?;
    transaction.set_sums(entry, empty_sums(stamp));
    let chain = parent.chain_with_self();
    add(transaction, &chain, Weight::FOLDER)?;
    let made = Located::linked(parent.entry, name, current, chain)?;
    feed::record_change(transaction, TreeChange::in_place(ChangeKind::Created, &made, false));
    reach::origin::inherit(transaction, parent, &made)?;
    if !made.current.is_bin(name) {
        reach::check_arrival(transaction, &made, None)?;
    }
    Ok(made)
}

/// Converts an id to the form stored in records.
pub(crate) fn bytes_of(entry: EntryId) -> Bytes {
    Bytes::copy_from_slice(&entry.0)
}

/// Returns the record of a file whose current version is `version`.
pub(crate) fn current_of(
    entry: EntryId,
    version: &VersionRecord,
    changed_at: u64,
) -> CurrentRecord {
    let properties = version.properties.as_ref();
    CurrentRecord {
        entry: bytes_of(entry),
        kind: EntryKind::File.into(),
        size: version.size,
        version: version.version.clone(),
        version_number: version.number,
        mtime: version.mtime,
        changed_at,
        md5: version.md5.clone(),
        blake3: version.blake3.clone(),
        checksum: properties.map(|it| it.checksum.clone()).unwrap_or_default(),
        multipart_etag: properties.map(|it| it.multipart_etag.clone()).unwrap_or_default(),
        ..CurrentRecord::default()
    }
}
