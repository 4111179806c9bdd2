//! The changes that treat the tree as a set of S3 keys.
//!
//! Invariant: deleting a key never deletes another one, so a folder goes only if it is empty.

use super::{delete_entry, folder, note, version};
use crate::state::implicit::{self, KEY_NOTE};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, lock, path, reach, root, tree};
use crate::wire::meta::v1::key_command::What;
use crate::wire::meta::v1::{
    DeleteEntry, Done, EntryPath, KeyCommand, PutFolderKey, RejectionCode, ReleaseRoot, RemoveKey,
};

pub(super) fn apply(transaction: &mut Transaction<'_>, command: &KeyCommand) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::PutFolder(command) => put_folder(transaction, command),
        What::Remove(command) => remove(transaction, command),
        What::Tag(command) => version::tag(transaction, command),
        What::RemoveRoot(command) => remove_root(transaction, command),
    }
}

/// Rejects the properties of a version or an upload if they are too large.
pub(super) fn check_properties(properties: &impl prost::Message) -> Result<(), Stop> {
    if properties.encoded_len() > limits::PROPERTIES_BYTES_MAX {
        let most = limits::PROPERTIES_BYTES_MAX;
        return Err(invalid(format!("the metadata, headers and tags exceed {most} bytes")));
    }
    Ok(())
}

fn put_folder(transaction: &mut Transaction<'_>, command: &PutFolderKey) -> Result<Done, Stop> {
    let create = required(command.create.as_ref(), "folder")?;
    text(&command.note_json, "note", limits::NOTE_BYTES_MAX)?;
    let done = folder::create(transaction, create)?;
    let folder = path::existing(transaction.state(), create.path.as_ref())?;
    implicit::check_listed(transaction.state(), create.path.as_ref(), &folder)?;
    if done.created {
        implicit::mark_new(transaction, &folder.chain, &create.parents)?;
    } else if command.must_not_exist && implicit::is_key(transaction.state(), &folder.current)? {
        return Err(refuse(RejectionCode::PreconditionFailed, "the key already exists"));
    } else {
        lock::check_change(transaction, &folder)?;
        implicit::set(transaction, folder.entry, false)?;
    }
    let json = (!command.note_json.is_empty()).then(|| command.note_json.clone());
    note::write(transaction, folder.entry, KEY_NOTE, json)?;
    Ok(done)
}

fn remove(transaction: &mut Transaction<'_>, command: &RemoveKey) -> Result<Done, Stop> {
    let delete = required(command.delete.as_ref(), "deletion")?;
    let located = reach::existing(transaction, delete.path.as_ref())?;
    if located.kind != command.kind()
        || located.place.is_none()
        || implicit::is_unlisted(transaction.state(), delete.path.as_ref(), &located)?
    {
        return Err(refuse(RejectionCode::NotFound, "there is no such key"));
    }
    if tree::weight(transaction, &located)?.entries() > 1 {
        lock::check_change(transaction, &located)?;
        implicit::set(transaction, located.entry, true)?;
        note::write(transaction, located.entry, KEY_NOTE, None)?;
        return Ok(Done::default());
    }
    let done = delete_entry::apply(transaction, delete)?;
    implicit::remove_emptied(transaction, &located.chain, &command.removable)?;
    Ok(done)
}

/// Releases and deletes an empty root in one step, so that a racing write wins or is refused.
fn remove_root(transaction: &mut Transaction<'_>, command: &ReleaseRoot) -> Result<Done, Stop> {
    if path::locate(transaction.state(), id(&command.entry, "entry id")?)?.is_none() {
        return Ok(Done::default());
    }
    root::release(transaction, command)?;
    let delete = DeleteEntry {
        path: Some(EntryPath { base: command.entry.clone(), names: Vec::new() }),
        permanently: true,
        recursive_forbidden: true,
        ..DeleteEntry::default()
    };
    delete_entry::apply(transaction, &delete)
}
