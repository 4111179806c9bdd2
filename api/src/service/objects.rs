//! The tree as a set of keys, as S3 sees it. A file is a key, and so is a folder unless it is
//! *implicit*: created only because other keys lead through it.

pub(crate) mod buckets;
mod listing;
mod removal;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_metadata::state::implicit::KEY_NOTE;
use skep_metadata::wire::meta::v1::{
    CreateFolder, CurrentRecord, Entry, EntryKind, KeyCommand, Precondition, PutFolderKey,
    TagVersion, VersionProperties, key_command, tree_command,
};
use skep_placement::ids::VersionId;

pub(crate) use self::listing::{KeyRoot, current, list, older_versions};
pub(crate) use self::removal::remove;
use super::content::{PutRequest, refuse_early};
use super::files::tree::{StatRequest, entry_of};
use super::id_bytes;
use super::paths::user_path::UserPath;
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteContent, WriteTree};
use crate::error_code::{ErrorCode, Failure};

/// The entry that a key names. `a` and `a/` have one path, but never name the same entry.
#[derive(Clone, Debug)]
pub(crate) struct ObjectPath {
    pub(crate) path: UserPath,
    pub(crate) is_folder: bool,
}

impl ObjectPath {
    fn kind(&self) -> EntryKind {
        if self.is_folder { EntryKind::Folder } else { EntryKind::File }
    }
}

/// The properties of a folder's key, as they are stored in a note.
#[derive(Default, Deserialize, PartialEq, Serialize)]
struct FolderKeyNote {
    metadata: BTreeMap<String, String>,
    headers: BTreeMap<String, String>,
    tags: BTreeMap<String, String>,
}

/// Returns a folder that is a key, with the key's properties.
pub(crate) async fn folder(
    caller: &Caller,
    object: &ObjectPath,
) -> Result<(CurrentRecord, VersionProperties), Failure> {
    let missing = || Failure::not_found(&object.path.to_string());
    let record = current(caller, object).await?.ok_or_else(missing)?;
    let (proof, request) = (caller.at::<ReadTree>(&object.path)?, StatRequest { with_meta: true });
    let entry = caller.service().stat(proof, request, caller.context()).await?;
    let note = entry.meta.iter().find(|note| note.namespace == KEY_NOTE);
    let note: Option<FolderKeyNote> = note.and_then(|note| serde_json::from_str(&note.json).ok());
    let FolderKeyNote { metadata, headers, tags } = note.unwrap_or_default();
    Ok((record, VersionProperties { metadata, headers, tags, ..VersionProperties::default() }))
}

/// Makes a folder a key, and creates it if it is missing.
pub(crate) async fn put_folder(
    caller: &Caller,
    object: &ObjectPath,
    properties: VersionProperties,
    condition: Option<Precondition>,
) -> Result<Entry, Failure> {
    let (service, mut proof) = (caller.service(), caller.at::<WriteTree>(&object.path)?);
    let context = caller.context();
    service.ensure_home(&mut proof, context).await?;
    let place = proof.subject();
    if place.is_root_folder() {
        return service.stat(caller.at(&object.path)?, StatRequest::default(), context).await;
    }
    let VersionProperties { metadata, headers, tags, .. } = properties;
    let note = Some(FolderKeyNote { metadata, headers, tags });
    let note = note.filter(|note| *note != FolderKeyNote::default());
    let put = key_command::What::PutFolder(PutFolderKey {
        create: Some(CreateFolder {
            path: Some(place.entry()),
            entry: id_bytes(service.draw_entry().0),
            recursive: true,
            parents: service.parent_ids(place, true),
            existing_ok: true,
            ..CreateFolder::default()
        }),
        note_json: note.map(|note| serde_json::json!(note).to_string()).unwrap_or_default(),
        must_not_exist: condition.is_some_and(|condition| condition.must_not_exist),
    });
    entry_of(service.propose_tree(&proof, on_keys(put), context).await?, place)
}

/// Fails if a file could not be written at this key now, so that its parts are not sent in vain.
pub(crate) async fn check_file_fits(caller: &Caller, object: &ObjectPath) -> Result<(), Failure> {
    let (service, mut proof) = (caller.service(), caller.at::<WriteContent>(&object.path)?);
    let found =
        service.stat_creating_home(&mut proof, StatRequest::default(), caller.context()).await?;
    let request = PutRequest { recursive: true, ..PutRequest::default() };
    refuse_early(&proof, &request, &found).map(drop)
}

/// Replaces the tags of a version, or of the current one.
pub(crate) async fn set_tags(
    caller: &Caller,
    object: &ObjectPath,
    version: Option<VersionId>,
    tags: BTreeMap<String, String>,
) -> Result<(), Failure> {
    if object.is_folder {
        if version.is_some() {
            return Err(Failure::new(ErrorCode::VersionNotFound, "a folder has no versions"));
        }
        let properties = VersionProperties { tags, ..folder(caller, object).await?.1 };
        return put_folder(caller, object, properties, None).await.map(drop);
    }
    let proof = caller.at::<WriteContent>(&object.path)?;
    let version = version.map(|version| id_bytes(version.0)).unwrap_or_default();
    let tag =
        key_command::What::Tag(TagVersion { path: Some(proof.subject().entry()), version, tags });
    caller.service().propose_tree(&proof, on_keys(tag), caller.context()).await.map(drop)
}

fn on_keys(what: key_command::What) -> tree_command::What {
    tree_command::What::Key(KeyCommand { what: Some(what) })
}
