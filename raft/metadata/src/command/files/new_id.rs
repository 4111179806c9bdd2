//! Moves a file or folder under a new id, so that it joins or leaves a lineage.
//!
//! Invariant: the old id is discarded in the command that gives all its versions or members to the
//! new one.

use std::rc::Rc;

use skep_placement::ids::{ContentId, EntryId};

use super::copy_entry::derive;
use super::{adopt, note, put_file};
use crate::keys::{ByIdKey, ClosedNameKey, CurrentKey, VersionByIdKey, VersionKey};
use crate::state::access::reach::{self, former_places, origin};
use crate::state::access::root;
use crate::state::buckets::versioned_guard;
use crate::state::contents::content;
use crate::state::files::path::{self, Located};
use crate::state::files::tree::{self, Target};
use crate::state::files::{closed_name, lock};
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::past::stays::Itinerary;
use crate::state::rejection::{Stop, id, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, Change, CurrentRecord, Done, RejectionCode, RenewLineage, VersionRecord,
};

/// The rows that go over to the new id.
pub(super) enum EntryParts {
    Versions(Vec<VersionRecord>),
    Members(Vec<(CurrentKey, CurrentRecord)>),
}

/// Gives an entry a lineage of its own, or only names the id that it would get. That id stays the
/// same until it is used, so an interrupted caller can start again.
pub(crate) fn renew_lineage(
    transaction: &mut Transaction<'_>,
    command: &RenewLineage,
) -> Result<Done, Stop> {
    let refusal = |cause: &str| {
        refuse(RejectionCode::Unsafe, format!("it cannot be opened alone, because it {cause}"))
    };
    let gone = || refusal("has been deleted");
    let source = path::locate_base(transaction.state(), id(&command.entry, "entry id")?)?;
    let source = source.ok_or_else(gone)?;
    let (parent, name) = source.place.clone().ok_or_else(gone)?;
    let folder = path::locate(transaction.state(), parent)?.ok_or_else(gone)?;
    if bin_role::is_within_bin(transaction.state(), &source)? {
        return Err(gone());
    }
    lock::check_removal(transaction, &source)?;
    versioned_guard::check_entry(transaction, &source)?;
    let parts = parts_of(transaction, &source, refusal)?;
    let mut entry = source.entry;
    while transaction.get(&ByIdKey { entry })?.is_some() {
        entry = EntryId(lineage::successor(&derive(&[], b"lineage", entry), source.entry.0));
    }
    let done = Done { chosen_entry: tree::bytes_of(entry), ..Done::default() };
    if command.successor.is_empty() {
        return Ok(done);
    }
    if command.successor != done.chosen_entry {
        return Err(refusal("has changed meanwhile"));
    }
    let shares_ended_at = tree::by_id(transaction, source.entry)?.1.shares_ended_at;
    let target = Target { folder: Rc::new(folder), name, existing: None };
    closed_name::reopen(transaction, &source)?;
    move_as(transaction, &source, parts, &target, entry)?;
    let (key, record) = tree::by_id(transaction, entry)?;
    transaction.put(&key, &ByIdRecord { shares_ended_at, ..record });
    command.attachments.iter().try_for_each(|row| adopt::adopt(transaction, entry, row))?;
    Ok(done)
}

/// Reads an entry's parts. `refusal` gets the reason if it cannot have a new id.
pub(super) fn parts_of(
    transaction: &Transaction<'_>,
    source: &Located,
    refusal: impl FnOnce(&str) -> Stop,
) -> Result<EntryParts, Stop> {
    let state = transaction.state();
    if !source.is_folder() {
        let rows = read::rows::<VersionKey>(state, &[&source.entry], Direction::Forward);
        let versions = rows.take(limits::HEIR_VERSIONS_MAX + 1).map(|row| row.map(|(_, it)| it));
        let versions = versions.collect::<Result<Vec<VersionRecord>, StateError>>()?;
        if versions.len() > limits::HEIR_VERSIONS_MAX {
            return Err(refusal("has too many versions"));
        }
        return Ok(EntryParts::Versions(versions));
    }
    // The members of a bin would lose their origins.
    if origin::may_be_bin(source) || root::mark_on(state, source.entry)?.is_some() {
        return Err(refusal("is a recycle bin or the root of a workspace"));
    }
    let rows = read::rows::<CurrentKey>(state, &[&source.entry], Direction::Forward);
    let members =
        rows.take(limits::HEIR_MEMBERS_MAX + 1).collect::<Result<Vec<_>, StateError>>()?;
    if members.len() > limits::HEIR_MEMBERS_MAX {
        return Err(refusal("has too many members"));
    }
    Ok(EntryParts::Members(members))
}

/// Moves `source` to a free name, or to its own, where it has the id `entry`.
pub(super) fn move_as(
    transaction: &mut Transaction<'_>,
    source: &Located,
    parts: EntryParts,
    target: &Target,
    entry: EntryId,
) -> Result<Located, Stop> {
    match parts {
        EntryParts::Versions(versions) => move_file(transaction, source, &versions, target, entry),
        EntryParts::Members(members) => move_folder(transaction, source, members, target, entry),
    }
}

/// Hands the members and notes of a folder to a new one. The members keep their ids.
fn move_folder(
    transaction: &mut Transaction<'_>,
    source: &Located,
    members: Vec<(CurrentKey, CurrentRecord)>,
    target: &Target,
    entry: EntryId,
) -> Result<Located, Stop> {
    // The source may still have the name.
    let mut name = target.name.clone();
    while transaction.get(&CurrentKey::new(target.folder.entry, &name))?.is_some() {
        name = EntryId(derive(name.as_bytes(), b"name", entry)).to_string();
    }
    let mtime = source.current.mtime;
    let mut folder = tree::create_folder(transaction, &target.folder, &name, entry, mtime)?;
    for (key, current) in members {
        let member = Located::linked(source.entry, &key.name.0, current, source.chain_with_self())?;
        tree::relink(transaction, &member, &folder, &key.name.0, Change::MovedAway)?;
        transaction.check_size()?;
    }
    note::copy(transaction, source.entry, entry)?;
    if transaction.follows(PastRule::DELETIONS_CLOSE_NAMES) {
        let state = transaction.state();
        let closed = read::rows::<ClosedNameKey>(state, &[&source.entry], Direction::Forward);
        for (key, record) in closed.collect::<Result<Vec<_>, StateError>>()? {
            transaction.put(&ClosedNameKey { folder: entry, ..key }, &record);
        }
    }
    let left = read::count::<CurrentKey>(transaction.state(), &[&source.entry])?;
    assert_eq!(left, 0, "members would be discarded with the old id of their folder");
    tree::discard_duplicate(transaction, source, Change::Replaced)?;
    if name != target.name {
        let why = Change::MovedAway;
        folder = tree::relink(transaction, &folder, &target.folder, &target.name, why)?;
    }
    origin::add(transaction, source, &folder)?;
    reach::check_arrival(transaction, &folder, Some(source))?;
    Ok(folder)
}

/// Moves a file with its notes and versions. Those keep their numbers and dates, and the file its
/// former places, so shares hide what they would hide after a plain move.
fn move_file(
    transaction: &mut Transaction<'_>,
    source: &Located,
    versions: &[VersionRecord],
    target: &Target,
    entry: EntryId,
) -> Result<Located, Stop> {
    let Some((current, older)) = versions.split_first() else {
        return Err(StateError::corrupt(format!("file {} has no version", source.entry)).into());
    };
    for version in versions {
        content::share(transaction, ContentId(version.content))?;
    }
    let places = former_places::for_successor(transaction.state(), source, transaction.stamp())?;
    let stays = Itinerary::ending(transaction, source.entry)?;
    tree::discard_duplicate(transaction, source, Change::Replaced)?;
    let mut current = VersionRecord { mtime: source.current.mtime, ..current.clone() };
    let before = current.number.saturating_sub(1);
    let file = put_file::new_file_after(transaction, target, entry, before, &mut current)?;
    for version in older {
        let id = read::stored_id(&version.version, "a version id")?;
        put_file::store_version(transaction, &VersionByIdKey { entry, version: id }, version)?;
    }
    let (key, mut record) = tree::by_id(transaction, entry)?;
    record.places_mut().take_over(places, &stays);
    transaction.put(&key, &record);
    note::copy(transaction, source.entry, entry)?;
    // The source stays in the history, where the same restrictions must protect its content.
    origin::add(transaction, source, &file)?;
    Ok(file)
}
