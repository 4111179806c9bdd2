//! The tree as a set of keys, as S3 sees it. A file is a key, and so is a folder unless it is
//! *implicit*: created only because other keys lead through it.

pub(crate) mod bucket_tags;
pub(crate) mod buckets;
mod expiry_rights;
pub(crate) mod findings;
pub(crate) mod folders;
pub(crate) mod holds;
pub(crate) mod key_folder;
mod listing;
pub(crate) mod overview;
pub(crate) mod public;
pub(crate) mod read_only;
mod removal;
pub(crate) mod rules;
mod scoped;
pub(crate) mod spelling;
mod unlisted;
pub(crate) mod versioned;
pub(crate) mod write_scope;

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
use skep_ports::error_code::{ErrorCode, Failure};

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

/// A version of a folder's key.
pub(crate) struct FolderKey {
    pub(crate) record: CurrentRecord,
    pub(crate) properties: VersionProperties,
    /// Its id in a versioned bucket. It is absent for a current `null` that was not asked for.
    pub(crate) id: Option<u64>,
}

/// Returns a version of a folder's key, or the current one.
pub(crate) async fn folder(
    caller: &Caller,
    object: &ObjectPath,
    version: Option<VersionId>,
) -> Result<FolderKey, Failure> {
    let mut record = None;
    if version.is_none() {
        record = current(caller, object).await?;
        // Clients often probe for absent folders, so no second query looks for a marker.
        if record.is_none() {
            return Err(Failure::not_found(&object.path.to_string()));
        }
    }
    if record.as_ref().is_none_or(|it| it.object_id != 0)
        && let Some(found) = versioned::find(caller, object, version).await?
    {
        let id = Some(versioned::existing(object, version, found.version)?);
        let properties = properties_in(&found.note_json);
        return Ok(FolderKey { record: found.record.unwrap_or_default(), properties, id });
    }
    if !versioned::is_null(version) {
        return Err(Failure::new(ErrorCode::VersionNotFound, "a folder has no versions"));
    }
    if record.is_none() {
        record = current(caller, object).await?;
    }
    let record = record.ok_or_else(|| Failure::not_found(&object.path.to_string()))?;
    let (proof, request) = (caller.at::<ReadTree>(&object.path)?, StatRequest { with_meta: true });
    let entry = caller.service().stat(proof, request, caller.context()).await?;
    let note = entry.meta.iter().find(|note| note.namespace == KEY_NOTE);
    let properties = properties_in(note.map_or("", |note| &note.json));
    Ok(FolderKey { record, properties, id: None })
}

fn properties_in(note: &str) -> VersionProperties {
    let FolderKeyNote { metadata, headers, tags } = serde_json::from_str(note).unwrap_or_default();
    VersionProperties { metadata, headers, tags, ..VersionProperties::default() }
}

fn note_of(properties: VersionProperties) -> String {
    let VersionProperties { metadata, headers, tags, .. } = properties;
    let note = FolderKeyNote { metadata, headers, tags };
    if note == FolderKeyNote::default() {
        String::new()
    } else {
        serde_json::json!(note).to_string()
    }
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
    let put = key_command::What::PutFolder(PutFolderKey {
        create: Some(CreateFolder {
            path: Some(place.entry()),
            entry: id_bytes(service.draw_entry().0),
            recursive: true,
            parents: service.parent_ids(place, true),
            existing_ok: true,
            ..CreateFolder::default()
        }),
        hold: properties.hold.as_deref().copied(),
        note_json: note_of(properties),
        object_id: None,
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

/// Replaces the tags of a version, or of the current one. Returns its id in a versioned bucket.
pub(crate) async fn set_tags(
    caller: &Caller,
    object: &ObjectPath,
    version: Option<VersionId>,
    tags: BTreeMap<String, String>,
) -> Result<Option<u64>, Failure> {
    let proof = caller.at::<WriteContent>(&object.path)?;
    let path = Some(proof.subject().entry());
    let tag = if object.is_folder {
        let found = folder(caller, object, version).await?;
        let properties = VersionProperties { tags, ..found.properties };
        if found.id.is_none() && versioned::find(caller, object, version).await?.is_none() {
            return put_folder(caller, object, properties, None).await.map(|it| it.object_id);
        }
        key_command::What::PutFolder(PutFolderKey {
            create: Some(CreateFolder { path, ..CreateFolder::default() }),
            note_json: note_of(properties),
            object_id: Some(found.record.object_id),
            ..PutFolderKey::default()
        })
    } else {
        let version = version.map(|version| id_bytes(version.0)).unwrap_or_default();
        key_command::What::Tag(TagVersion { path, version, tags })
    };
    let done = caller.service().propose_tree(&proof, on_keys(tag), caller.context()).await?.done;
    done.object.map(|found| versioned::existing(object, version, Some(found))).transpose()
}

fn on_keys(what: key_command::What) -> tree_command::What {
    tree_command::What::Key(KeyCommand { what: Some(what) })
}
