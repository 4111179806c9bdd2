//! The messages of the change feed.

use std::collections::BTreeMap;

use serde::Serialize;
use utoipa::ToSchema;

/// A page of the change feed.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepChanges)]
pub(crate) struct ChangesResponse {
    /// The position to resume from. It is valid on every node.
    pub position: String,
    /// The changes, in commit order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<ChangeMessage>>,
    /// True if more changes are already available.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub more: Option<bool>,
}

/// A change event in the format of Cells.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = treeNodeChangeEvent)]
pub(crate) struct ChangeMessage {
    /// CREATE, UPDATE_CONTENT, UPDATE_PATH, UPDATE_META, UPDATE_USER_META or DELETE.
    #[serde(rename = "Type")]
    pub kind: &'static str,
    /// The node at its old path. Present only if it was moved or deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<ChangedNode>,
    /// The node after the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<ChangedNode>,
    /// `EventWorkspaceId`, `skep:login` and `skep:time` (in seconds), plus `skep:namespace` if a
    /// note changed. `skep:list` means that a folder arrived with its members, and that the client
    /// should list it.
    pub metadata: BTreeMap<String, String>,
    /// The feed position just after this change. Absent in WebSocket events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
}

/// The source or target node of a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepChangedNode)]
pub(crate) struct ChangedNode {
    /// The node id. In the feed, a source has it only if there is no target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uuid: Option<String>,
    /// The path as `slug/dir/file`, with the folder names at the time of the change. For a change
    /// to the workspace root, this is only the slug.
    pub path: String,
    /// The id of the parent folder. Clients that build a tree from changes should use it to place
    /// the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent_uuid: Option<String>,
    /// LEAF or COLLECTION.
    #[serde(rename = "Type")]
    pub kind: &'static str,
    /// The size of a file, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<String>,
    /// The modification time, in seconds since the Unix epoch.
    #[serde(rename = "MTime", skip_serializing_if = "Option::is_none")]
    pub mtime: Option<String>,
    /// The id of a file's current version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
}
