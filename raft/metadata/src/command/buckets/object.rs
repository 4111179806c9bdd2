//! Writes and deletes the keys of a versioned bucket, whose rows `state::buckets::object`
//! describes.
//!
//! Invariant: the command that supersedes a version keeps it. Only [`delete_version`] ends one,
//! and a [`suspension`] the former `null`.

mod promotion;
mod rows;
mod suspension;

use bytes::Bytes;

use super::{hold, key};
use crate::command::files::note;
use crate::command::past::version;
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::level::Level;
use crate::state::access::reach::Trail;
use crate::state::buckets::object::{FoundVersion, ObjectName};
use crate::state::files::path::{self, Located};
use crate::state::files::{lock, precondition, tree};
use crate::state::implicit::KEY_NOTE;
use crate::state::rejection::{Stop, invalid, refuse, text};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, object_id};
use crate::store::StateError;
use crate::wire::meta::v1::{
    CurrentRecord, DeleteEntry, Done, EntryPath, HoldChange, KeptVersion, ObjectVersion,
    RejectionCode, RemoveKey, TagVersion,
};

/// Returns the key of an S3 command if it is versioned, and then lets the command change it.
pub(crate) fn begin(
    transaction: &mut Transaction<'_>,
    path: Option<&EntryPath>,
    is_folder: bool,
) -> Result<Option<ObjectName>, StateError> {
    if transaction.level() < Level::THREE {
        return Ok(None);
    }
    let name = ObjectName::of(&transaction.sight(), path, is_folder)?;
    if name.is_some() {
        transaction.allow_object_changes();
    }
    Ok(name)
}

/// Lets `put` write a key into the tree. In a versioned root, this keeps what the key had.
pub(crate) fn write(
    transaction: &mut Transaction<'_>,
    path: Option<&EntryPath>,
    is_folder: bool,
    wanted_hold: Option<&HoldChange>,
    put: impl FnOnce(&mut Transaction<'_>) -> Result<Done, Stop>,
) -> Result<Done, Stop> {
    let name = begin(transaction, path, is_folder)?;
    hold::begin(transaction, name.as_ref(), wanted_hold)?;
    let Some(name) = name else { return put(transaction) };
    let current = name.current(transaction.state())?;
    supersede(transaction, &name, current.as_ref())?;
    let mut done = put(transaction)?;
    let is_null = suspension::writes_null(transaction, &name)?;
    let version = ObjectVersion { id: transaction.stamp(), is_null, ..ObjectVersion::default() };
    let written = finish_write(transaction, &name, version)?;
    let shown = done.entry.as_mut().filter(|shown| shown.entry == written.current.entry);
    let shown = shown.ok_or_else(other_spelling)?;
    shown.object_id = Some(transaction.stamp());
    shown.is_null = is_null;
    if is_null {
        suspension::replace_null(transaction, &name)?;
    }
    Ok(done)
}

/// Gives the version that has just been written its id.
fn finish_write(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    version: ObjectVersion,
) -> Result<Located, Stop> {
    let written = name.current(transaction.state())?.ok_or_else(other_spelling)?;
    let mtime = if written.is_folder() { version.id } else { written.current.mtime };
    set_id(transaction, &written, version, mtime)?;
    Ok(written)
}

fn other_spelling() -> Stop {
    refuse(RejectionCode::NameInvalid, "the key would be stored in another spelling")
}

fn set_id(
    transaction: &mut Transaction<'_>,
    located: &Located,
    version: ObjectVersion,
    mtime: u64,
) -> Result<(), StateError> {
    if let Some((parent, name)) = &located.place {
        let record = CurrentRecord {
            object_id: version.id,
            is_null: version.is_null,
            mtime,
            implicit: false,
            ..located.current.clone()
        };
        tree::put_current(transaction, &CurrentKey::new(*parent, name), &record)?;
    }
    Ok(())
}

/// Makes the latest version or marker of a key a noncurrent one. Returns its entries.
fn supersede(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    current: Option<&Located>,
) -> Result<Vec<Bytes>, Stop> {
    let superseded_at = transaction.stamp();
    // An empty implicit folder is listed as a key, but nobody has written it.
    if let Some(current) = current.filter(|it| !it.current.implicit) {
        let kept = KeptVersion { superseded_at, ..name.row_of(transaction.state(), current)? };
        rows::add(transaction, name, current.current.object_id, &kept)?;
        return Ok(kept.entries);
    }
    let Some((key, mut marker)) = name.newest_kept(transaction.state())? else {
        return Ok(Vec::new());
    };
    marker.superseded_at = superseded_at;
    transaction.put(&key, &marker);
    Ok(marker.entries)
}

/// Writes a marker, or deletes the version that the command names.
pub(crate) fn remove(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    command: &RemoveKey,
) -> Result<Done, Stop> {
    let Some(id) = command.object_id else {
        let current = name.find(&transaction.sight(), None)?.and_then(|found| found.current);
        let condition = command.delete.as_ref().and_then(|delete| delete.condition.as_ref());
        precondition::check(transaction, condition, current.as_ref(), None)?;
        return put_marker(transaction, name, &command.removable);
    };
    let id = if command.is_exact_id { id } else { suspension::stored_id(transaction, name, id)? };
    let found = required(transaction, name, Some(id))?;
    if found.kept.superseded_at == 0 {
        promotion::check_restrictions(transaction, name, id, command.restricted.as_ref())?;
    }
    // If a promotion has brought the folders back meanwhile, they would stay behind as empty keys.
    let place = found.current.and_then(|it| it.place);
    if place.is_some_and(|(it, _)| it != name.root && command.seen_parent != it.0.as_slice()) {
        return Err(refuse(RejectionCode::PreconditionFailed, "the key has just changed"));
    }
    if command.bypass_governance {
        hold::bypass_governance(transaction, name, id)?;
    }
    delete_version(transaction, name, id, &command.removable)
}

/// Puts a marker on top of a key, which may be absent. A command may do so once for each key.
pub(crate) fn put_marker(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    removable: &[Bytes],
) -> Result<Done, Stop> {
    transaction.allow_object_changes();
    let id = transaction.stamp();
    let current = name.current(transaction.state())?;
    let entries = supersede(transaction, name, current.as_ref())?;
    let is_null = suspension::writes_null(transaction, name)?;
    let marker = KeptVersion { entries, is_null, ..KeptVersion::default() };
    let done = if let Some(current) = &current {
        take_out(transaction, current, removable)?
    } else {
        check(&transaction.sight().kept_trail(name, id, &marker)?, bits::REMOVE)?;
        Done::default()
    };
    rows::add(transaction, name, id, &marker)?;
    if is_null {
        suspension::replace_null(transaction, name)?;
    }
    Ok(Done { object: Some(marker.shown(id)), ..done })
}

/// Deletes a version or a marker. If it was the latest, the one before takes its place.
pub(crate) fn delete_version(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
    removable: &[Bytes],
) -> Result<Done, Stop> {
    transaction.allow_object_changes();
    let FoundVersion { kept, current, trail, .. } = required(transaction, name, Some(id))?;
    check(&trail, bits::REMOVE)?;
    hold::release(transaction, name, id)?;
    if kept.is_null {
        transaction.delete(&name.null_row());
    }
    if current.is_none() {
        rows::remove(transaction, name, id, &kept)?;
    }
    if kept.superseded_at == 0 {
        promotion::replace_latest(transaction, name, current.as_ref(), removable)?;
    }
    rows::hide_in_tree(transaction, name, id, &kept)?;
    Ok(Done { object: Some(kept.shown(id)), ..Done::default() })
}

fn take_out(
    transaction: &mut Transaction<'_>,
    current: &Located,
    removable: &[Bytes],
) -> Result<Done, Stop> {
    let path = Some(path::of_id(current.entry));
    let delete = DeleteEntry { path, permanently: true, ..DeleteEntry::default() };
    key::take_out(transaction, current, &delete, removable)
}

/// Replaces the tags of a file's version. For a marker, the outcome only says that it is one.
pub(crate) fn tag(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    command: &TagVersion,
) -> Result<Done, Stop> {
    let id = Some(&command.version).filter(|sent| !sent.is_empty());
    let id = id.map(|sent| object_id::of_version(sent).unwrap_or(u64::MAX));
    let mut found = changeable(transaction, name, id)?;
    if let Some(version) = &mut found.kept.version {
        let properties = version.properties.get_or_insert_default();
        properties.tags.clone_from(&command.tags);
        key::check_properties(properties)?;
        store(transaction, name, &found);
    }
    Ok(Done { object: Some(found.kept.shown(found.id)), ..Done::default() })
}

/// Replaces the properties of a version of a folder's key.
pub(crate) fn set_folder_note(
    transaction: &mut Transaction<'_>,
    path: Option<&EntryPath>,
    id: u64,
    json: &str,
) -> Result<Done, Stop> {
    text(json, "note", limits::NOTE_BYTES_MAX)?;
    let name = begin(transaction, path, true)?.ok_or_else(|| invalid("the key has no versions"))?;
    let mut found = changeable(transaction, &name, Some(id))?;
    let json = (!json.is_empty()).then(|| json.to_owned());
    if let Some(folder) = &found.current {
        note::write(transaction, folder.entry, KEY_NOTE, json)?;
    } else if !found.kept.is_marker() {
        found.kept.notes.remove(KEY_NOTE);
        found.kept.notes.extend(json.map(|json| (KEY_NOTE.to_owned(), json)));
        store(transaction, &name, &found);
    }
    Ok(Done { object: Some(found.kept.shown(id)), ..Done::default() })
}

/// Finds a version or marker that rights and locks let the caller change.
pub(crate) fn changeable(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: Option<u64>,
) -> Result<FoundVersion, Stop> {
    let id = id.map(|id| suspension::stored_id(transaction, name, id)).transpose()?;
    let found = required(transaction, name, id)?;
    match &found.current {
        Some(current) => lock::check_change(transaction, current)?,
        None => check(&found.trail, bits::CHANGE)?,
    }
    Ok(found)
}

/// Writes back a changed version. The current version of a folder's key has no record.
pub(crate) fn store(transaction: &mut Transaction<'_>, name: &ObjectName, found: &FoundVersion) {
    if found.current.is_none() {
        transaction.put(&name.kept(found.id), &found.kept);
    } else if let Some(version) = found.kept.file() {
        let key = VersionKey { entry: found.kept.entry(), number: Descending(version.number) };
        transaction.put(&key, version);
    }
}

fn required(
    transaction: &Transaction<'_>,
    name: &ObjectName,
    id: Option<u64>,
) -> Result<FoundVersion, Stop> {
    let missing = || id.map(object_id::to_version).map_or_else(no_key, version::no_version);
    name.find(&transaction.sight(), id)?.ok_or_else(missing)
}

fn check(trail: &Trail, needs: u32) -> Result<(), Stop> {
    if !trail.allows(bits::READ) {
        return Err(no_key());
    }
    if !trail.allows(needs) {
        let missing = bits::names(needs & !trail.rights).join(" and ");
        return Err(refuse(RejectionCode::Forbidden, format!("this needs the right to {missing}")));
    }
    Ok(())
}

fn no_key() -> Stop {
    refuse(RejectionCode::NotFound, "there is no such key")
}
