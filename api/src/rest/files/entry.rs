//! Converts entries, workspaces and versions to the tree nodes of the REST API.

use std::borrow::Cow;
use std::sync::Arc;

use serde_json::Value;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, VersionRecord, WorkspaceRecord};
use skep_placement::ids::{EntryId, RecordId, VersionId};
use skep_ports::error_code::Failure;

use crate::exchange::digest::hex;
use crate::exchange::media_type::guessed;
use crate::exchange::wire::seconds;
use crate::rest::messages::tree_node::json::push_string;
use crate::rest::messages::{AppearsIn, MetaStore, Text, TreeNode};
use crate::service::files::tree::is_folder;
use crate::service::paths::name::name_of;
use crate::service::paths::place::{Place, has_named_roots};
use crate::service::paths::user_path::UserPath;
use crate::service::workspaces::{SeenWorkspace, scope_name};

const LEAF: &str = "LEAF";
const COLLECTION: &str = "COLLECTION";
const FILE_MODE: i32 = 0o644;
const FOLDER_MODE: i32 = 0o755;
/// The number of `MetaStore` keys of a file without notes.
const KEYS_USUAL: usize = 8;
/// The thumbnails that Cells' clients can fetch through S3.
const THUMBNAILS: &str = concat!(
    r#"{"Processing":false,"thumbnails":[{"id":"sm","size":256,"format":"jpg"},"#,
    r#"{"id":"md","size":1024,"format":"jpg"}]}"#
);

/// Returns the virtual root node, whose members are the workspaces.
pub(crate) fn root_node() -> TreeNode {
    TreeNode {
        uuid: "ROOT".into(),
        kind: COLLECTION,
        size: "0".to_owned(),
        mtime: "0".to_owned(),
        mode: FOLDER_MODE,
        ..TreeNode::default()
    }
}

/// Converts a workspace to a member of the virtual root.
pub(crate) fn workspace_node(seen: &SeenWorkspace) -> TreeNode {
    let fields = WorkspaceFields::of(&seen.record, seen.writable);
    let mut meta = MetaStore::default();
    fields.write(&mut meta);
    write_workspace(&seen.record, &fields, &mut meta);
    meta.insert("name", text(&seen.record.slug));
    TreeNode {
        uuid: fields.uuid,
        path: seen.record.slug.clone(),
        kind: COLLECTION,
        size: "0".to_owned(),
        mtime: seconds(seen.record.changed_at).to_string(),
        mode: FOLDER_MODE,
        etag: seen.record.changed_at.to_string(),
        meta_store: meta,
        appears_in: Vec::new(),
    }
}

/// Converts an entry to a node. A workspace root also carries the workspace's attributes.
pub(crate) fn entry_node(entry: &Entry, place: &Place, writable: bool) -> TreeNode {
    node_in(&WorkspaceFields::of(place.workspace(), writable), entry, place)
}

/// Converts many entries like [`entry_node`], sharing the workspace fields between them.
pub(crate) fn entry_nodes<'a>(
    entries: impl Iterator<Item = (&'a Entry, &'a Place)>,
    writable: bool,
) -> Vec<TreeNode> {
    let mut known: Option<(&Place, WorkspaceFields)> = None;
    let node = |(entry, place): (&Entry, &'a Place)| {
        let (_, fields) = match known.take() {
            Some(known @ (of, ..)) if place.shares_workspace(of) => known,
            _ => (place, WorkspaceFields::of(place.workspace(), writable)),
        };
        let node = node_in(&fields, entry, place);
        known = Some((place, fields));
        node
    };
    entries.map(node).collect()
}

fn node_in(fields: &WorkspaceFields, entry: &Entry, place: &Place) -> TreeNode {
    let name = place.path().last().unwrap_or_default();
    let mut node = fields.node(entry, name, place.path().names().join("/"), below(place.path()));
    if place.is_whole_workspace() {
        write_workspace(place.workspace(), fields, &mut node.meta_store);
        if let Some(sums) = &entry.sums {
            node.meta_store.insert("ws_quota_usage", sums.for_quota().bytes.to_string());
        }
        node.uuid = fields.uuid.clone();
    }
    node
}

/// Converts a version of a file to a node.
pub(crate) fn version_node(
    entry: &Entry,
    version: &VersionRecord,
    place: &Place,
    writable: bool,
) -> TreeNode {
    let mut node = entry_node(entry, place, writable);
    let id = VersionId::try_from(version.version.as_ref()).unwrap_or_default().to_string();
    node.size = version.size.to_string();
    node.mtime = seconds(version.mtime).to_string();
    node.etag.clone_from(&id);
    let author = version.author.as_ref().map(|author| author.login.as_str()).unwrap_or_default();
    // A link's visitors must not learn logins.
    let described = if place.workspace().link.is_some() {
        format!("version {}", version.number)
    } else if version.description.is_empty() {
        format!("version {} by {author}", version.number)
    } else {
        version.description.clone()
    };
    node.meta_store.insert("versionId", text(&id));
    node.meta_store.insert("versionDescription", text(&described));
    node.meta_store.insert("skep:version", version.number.to_string());
    if !version.blake3.is_empty() {
        node.meta_store.insert("skep:blake3", quoted(&hex(&version.blake3)));
    }
    node
}

/// Converts the members of one folder to nodes.
#[derive(Debug)]
pub(crate) struct NodeFolder {
    fields: WorkspaceFields,
    /// The folder's full path. Like `below`, its path within the workspace, it is empty or ends
    /// with a slash.
    path: String,
    below: String,
}

impl NodeFolder {
    pub(crate) fn of(place: &Place, writable: bool) -> Self {
        let with_slash = |path: String| if path.is_empty() { path } else { path + "/" };
        Self {
            fields: WorkspaceFields::of(place.workspace(), writable),
            path: with_slash(place.path().to_string()),
            below: with_slash(below(place.path())),
        }
    }

    /// Converts a member of the folder to a node.
    ///
    /// # Errors
    /// [`skep_ports::error_code::ErrorCode::NameInvalid`] for an invalid name.
    pub(crate) fn member(&self, entry: &Entry) -> Result<TreeNode, Failure> {
        Ok(self.descendant(entry, &name_of(&entry.name)?))
    }

    /// Converts the entry at a path below the folder to a node.
    pub(crate) fn descendant(&self, entry: &Entry, path: &str) -> TreeNode {
        let joined = |folder: &str| [folder, path].concat();
        self.fields.node(entry, &entry.name, joined(&self.path), joined(&self.below))
    }
}

/// The fields that all nodes of a workspace share.
#[derive(Debug)]
struct WorkspaceFields {
    uuid: Text,
    label: Text,
    slug: Text,
    scope: &'static str,
    /// This field and the following ones hold JSON-encoded values for `MetaStore`.
    uuid_json: Text,
    label_json: Text,
    slug_json: Text,
    permissions_json: &'static str,
}

impl WorkspaceFields {
    fn of(record: &WorkspaceRecord, writable: bool) -> Self {
        let uuid = RecordId::try_from(record.id.as_ref()).unwrap_or_default().to_string();
        let texts = [&uuid, &record.label, &record.slug];
        let mut whole = String::with_capacity(texts.iter().map(|text| 2 * text.len() + 2).sum());
        let [uuid, label, slug] = texts.map(|text| {
            let plain = whole.len()..whole.len() + text.len();
            whole.push_str(text);
            push_string(&mut whole, text);
            let json = plain.end..whole.len();
            (plain, json)
        });
        let whole = Arc::new(whole);
        Self {
            uuid: Text::shared(&whole, uuid.0),
            label: Text::shared(&whole, label.0),
            slug: Text::shared(&whole, slug.0),
            scope: scope_name(record),
            uuid_json: Text::shared(&whole, uuid.1),
            label_json: Text::shared(&whole, label.1),
            slug_json: Text::shared(&whole, slug.1),
            permissions_json: if writable { "\"rw\"" } else { "\"r\"" },
        }
    }

    fn write(&self, meta: &mut MetaStore) {
        meta.insert("repository_id", self.uuid_json.clone());
        meta.insert("repository_display", self.label_json.clone());
        meta.insert("ws_permissions", self.permissions_json);
        meta.insert("ws_slug", self.slug_json.clone());
    }

    /// Builds the node for an entry. `path` is its full path, and `below` its path within the
    /// workspace.
    fn node(&self, entry: &Entry, name: &str, path: String, below: String) -> TreeNode {
        let mut meta = MetaStore::with_capacity(KEYS_USUAL + entry.meta.len());
        // Insert notes first, so that they can never override the server's own keys.
        for noted in &entry.meta {
            meta.insert(Cow::Owned(noted.namespace.clone()), noted.json.clone());
        }
        self.write(&mut meta);
        if let Some(rights) = entry.rights {
            meta.insert("skep:rights", Value::from(bits::names(rights)).to_string());
            if rights & bits::WRITING == 0 {
                meta.insert("ws_permissions", "\"r\"");
            }
        }
        let folder = is_folder(entry);
        meta.insert("name", text(name));
        if folder {
            if let Some(sums) = &entry.sums {
                meta.insert("skep:files", sums.files.to_string());
                meta.insert("skep:folders", sums.folders.to_string());
            }
        } else {
            let media_type = guessed(name);
            meta.insert("mime", quoted(media_type));
            if matches!(media_type, "image/jpeg" | "image/png" | "image/gif" | "image/webp") {
                meta.insert("is_image", "true");
                meta.insert("ImageThumbnails", THUMBNAILS);
            } else if crate::thumbnails::has_thumbnail(name, entry.size) {
                meta.insert("ImageThumbnails", THUMBNAILS);
            }
            if !entry.blake3.is_empty() {
                meta.insert("skep:blake3", quoted(&hex(&entry.blake3)));
            }
            if let Some((key, json)) = crate::service::content::verdict::blocked_note(entry) {
                meta.insert(key, json);
            }
            meta.insert("skep:version", entry.version_number.to_string());
        }
        TreeNode {
            uuid: EntryId::try_from(entry.entry.as_ref()).unwrap_or_default().to_string().into(),
            path,
            kind: if folder { COLLECTION } else { LEAF },
            size: entry.size.to_string(),
            mtime: seconds(entry.mtime).to_string(),
            mode: if folder { FOLDER_MODE } else { FILE_MODE },
            etag: entry.etag.clone(),
            meta_store: meta,
            appears_in: vec![AppearsIn {
                ws_uuid: self.uuid.clone(),
                ws_label: self.label.clone(),
                path: below,
                ws_slug: self.slug.clone(),
                ws_scope: self.scope.into(),
            }],
        }
    }
}

/// Adds the keys that only a workspace root has.
fn write_workspace(record: &WorkspaceRecord, fields: &WorkspaceFields, meta: &mut MetaStore) {
    meta.insert("ws_uuid", fields.uuid_json.clone());
    meta.insert("ws_label", fields.label_json.clone());
    meta.insert("ws_description", text(&record.description));
    meta.insert("ws_scope", quoted(fields.scope));
    meta.insert("ws_root", "true");
    if has_named_roots(record) {
        meta.insert("virtual_root", "true");
    }
    if record.quota_bytes != 0 {
        meta.insert("ws_quota", record.quota_bytes.to_string());
    }
    if record.skip_recycle {
        meta.insert("ws_skip_recycle", "true");
    }
}

fn below(path: &UserPath) -> String {
    path.below().join("/")
}

/// Encodes a string as JSON.
fn text(value: &str) -> String {
    let mut json = String::with_capacity(value.len() + 2);
    push_string(&mut json, value);
    json
}

/// Encodes a string that needs no escaping as JSON.
fn quoted(plain: &str) -> String {
    ["\"", plain, "\""].concat()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{entry_node, entry_nodes, root_node, workspace_node};
    use crate::auth::authenticator::SignedIn;
    use crate::service::paths::place::Place;
    use crate::service::paths::place::tests::workspace;
    use crate::service::workspaces::SeenWorkspace;

    fn place(path: &str) -> Place {
        Place::in_workspace(
            workspace("files", false),
            &SignedIn::operator(),
            path.parse().expect("a path"),
        )
        .expect("a place")
    }

    #[test]
    fn file_node_has_the_fields_that_clients_display() {
        let entry = Entry {
            entry: Bytes::copy_from_slice(&[1; 16]),
            kind: EntryKind::File.into(),
            size: 48_211,
            mtime: 1_751_000_000_123_456,
            etag: "v".to_owned(),
            ..Entry::default()
        };
        let node = entry_node(&entry, &place("files/a \"b\".pdf"), true);
        assert_eq!(
            (node.kind, node.size.as_str(), node.mtime.as_str()),
            ("LEAF", "48211", "1751000000")
        );
        assert_eq!(node.uuid, "01010101-0101-0101-0101-010101010101");
        assert_eq!(node.meta_store.get("name").expect("the key is set"), r#""a \"b\".pdf""#);
        assert_eq!(node.meta_store.get("mime").expect("the key is set"), "\"application/pdf\"");
        assert_eq!(node.meta_store.get("ws_permissions").expect("the key is set"), "\"rw\"");
        assert_eq!(node.appears_in[0].path, "a \"b\".pdf");
        for value in node.meta_store.values() {
            serde_json::from_str::<serde_json::Value>(value).expect("every value is a JSON text");
        }
    }

    #[test]
    fn bulk_conversion_matches_single_conversion() {
        let entry = |byte: u8| Entry {
            entry: Bytes::copy_from_slice(&[byte; 16]),
            kind: EntryKind::File.into(),
            ..Entry::default()
        };
        let other = workspace("plans", false);
        let other =
            Place::in_workspace(other, &SignedIn::operator(), "plans/b".parse().expect("a path"))
                .expect("a place");
        let first = place("files/a");
        let places = [first.clone(), other, first.with_path("files/c".parse().expect("a path"))];
        let entries = [entry(1), entry(2), entry(3)];
        let nodes = entry_nodes(entries.iter().zip(&places), false);
        let alone: Vec<_> = entries
            .iter()
            .zip(&places)
            .map(|(entry, place)| entry_node(entry, place, false))
            .collect();
        assert_eq!(nodes, alone);
    }

    #[test]
    fn workspaces_are_recognised_by_their_scope() {
        let node =
            workspace_node(&SeenWorkspace { record: workspace("files", false), writable: false });
        assert_eq!((node.path.as_str(), node.kind), ("files", "COLLECTION"));
        assert_eq!(node.meta_store.get("ws_scope").expect("the key is set"), "\"ADMIN\"");
        assert_eq!(node.meta_store.get("ws_permissions").expect("the key is set"), "\"r\"");
        let root = entry_node(
            &Entry { kind: EntryKind::Folder.into(), ..Entry::default() },
            &place("files"),
            true,
        );
        assert_eq!(root.uuid, node.uuid, "listing and stat return the same workspace id");
        assert_eq!((root_node().path.as_str(), root_node().kind), ("", "COLLECTION"));
    }
}
