//! The changes that treat the tree as a set of S3 keys.
//!
//! Invariant: deleting a key never deletes another one, so a folder goes only if it is empty.

use bytes::Bytes;

use super::{expiry, hold, object, root_rules};
use crate::command::files::{delete_entry, folder, note};
use crate::command::past::version;
use crate::state::access::{reach, root};
use crate::state::buckets::versioned_guard;
use crate::state::files::path::Located;
use crate::state::files::{lock, path, tree};
use crate::state::implicit::{self, KEY_NOTE};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, object_id};
use crate::wire::meta::v1::key_command::What;
use crate::wire::meta::v1::{
    DeleteEntry, Done, EntryKind, EntryPath, KeyCommand, PutFolderKey, RejectionCode, ReleaseRoot,
    RemoveKey,
};

pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &KeyCommand) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::PutFolder(command) => {
            let path = command.create.as_ref().and_then(|create| create.path.as_ref());
            match command.object_id {
                Some(id) => object::set_folder_note(transaction, path, id, &command.note_json),
                None => object::write(transaction, path, true, command.hold.as_ref(), |it| {
                    put_folder(it, command)
                }),
            }
        }
        What::Remove(command) => remove(transaction, command),
        What::Tag(command) => match object::begin(transaction, command.path.as_ref(), false)? {
            Some(name) => object::tag(transaction, &name, command),
            None => version::tag(transaction, command),
        },
        What::SetHold(command) => hold::set(transaction, command),
        What::SetRules(command) => root_rules::set(transaction, command),
        What::Expire(command) => expiry::apply(transaction, command),
        What::RemoveRoot(command) => remove_root(transaction, command),
    }
}

/// Rejects the properties of a version or an upload if they are too large.
pub(crate) fn check_properties(properties: &impl prost::Message) -> Result<(), Stop> {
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
        versioned_guard::check_entry(transaction, &folder)?;
        implicit::set(transaction, folder.entry, false)?;
        expiry::renew_folder(transaction, &folder)?;
    }
    let json = (!command.note_json.is_empty()).then(|| command.note_json.clone());
    note::write(transaction, folder.entry, KEY_NOTE, json)?;
    Ok(done)
}

pub(crate) fn remove(transaction: &mut Transaction<'_>, command: &RemoveKey) -> Result<Done, Stop> {
    let delete = required(command.delete.as_ref(), "deletion")?;
    let is_folder = command.kind() == EntryKind::Folder;
    if let Some(name) = object::begin(transaction, delete.path.as_ref(), is_folder)? {
        return object::remove(transaction, &name, command);
    }
    let located = reach::existing(transaction, delete.path.as_ref())?;
    if let Some(id) = command.object_id.filter(|id| *id != object_id::NULL) {
        // A client takes an absent version for deleted, but a bucket above may have it.
        versioned_guard::check_entry(transaction, &located)?;
        return Err(version::no_version(object_id::to_version(id)));
    }
    if located.kind != command.kind()
        || located.place.is_none()
        || implicit::is_unlisted(transaction.state(), delete.path.as_ref(), &located)?
    {
        return Err(refuse(RejectionCode::NotFound, "there is no such key"));
    }
    take_out(transaction, &located, delete, &command.removable)
}

/// Takes a key out of the tree.
pub(crate) fn take_out(
    transaction: &mut Transaction<'_>,
    located: &Located,
    delete: &DeleteEntry,
    removable: &[Bytes],
) -> Result<Done, Stop> {
    if tree::weight(transaction, located)?.entries() > 1 {
        lock::check_change(transaction, located)?;
        versioned_guard::check_entry(transaction, located)?;
        implicit::set(transaction, located.entry, true)?;
        note::write(transaction, located.entry, KEY_NOTE, None)?;
        return Ok(Done::default());
    }
    let done = delete_entry::apply(transaction, delete)?;
    implicit::remove_emptied(transaction, &located.chain, removable)?;
    Ok(done)
}

/// Releases and deletes an empty root in one step, so that a racing write wins or is refused.
fn remove_root(transaction: &mut Transaction<'_>, command: &ReleaseRoot) -> Result<Done, Stop> {
    let Some(located) = path::locate(transaction.state(), id(&command.entry, "entry id")?)? else {
        return Ok(Done::default());
    };
    root_rules::remove(transaction, &located)?;
    root::release(transaction, command)?;
    let delete = DeleteEntry {
        path: Some(EntryPath::new(command.entry.clone(), Vec::new())),
        permanently: true,
        recursive_forbidden: true,
        ..DeleteEntry::default()
    };
    delete_entry::apply(transaction, &delete)
}
