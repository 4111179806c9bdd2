//! The messages of the REST API, with the field names that Cells clients expect.
//!
//! 64-bit numbers are encoded as strings, and enum values by name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::exchange::wire::number;

mod accounts;
mod changes;
mod jobs;
pub(super) mod tree_node;
mod user_meta;

pub(crate) use accounts::{
    AuthToken, DoneResponse, GrantRequest, PersonalTokenRequest, PersonalTokenResponse,
    SessionRequest, SessionResponse, TokenMessage, TokensRequest, TokensResponse,
};
pub(crate) use changes::{ChangeMessage, ChangedNode, ChangesResponse};
pub(crate) use jobs::{
    ControlJobRequest, ControlJobResponse, JobMessage, JobsCollection, ListJobsRequest,
    StartJobRequest, StartJobResponse, TaskMessage,
};
pub(crate) use tree_node::{AppearsIn, MetaStore, Text, TreeNode};
pub(crate) use user_meta::{
    BookmarksRequest, MetaNamesRequest, MetaValuesRequest, NamespaceCollection, NamespaceMessage,
    PolicyMessage, PutTagRequest, SearchUserMetaRequest, TagsChangedResponse, TagsResponse,
    UpdateNamespacesRequest, UpdateUserMetaRequest, UpdateUserMetaResponse, UserMetaCollection,
    UserMetaMessage,
};

/// A node in a request.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct SentNode {
    /// The path, as `slug/dir/file`.
    pub path: String,
    /// LEAF or COLLECTION. A new node without a type or contents is a folder.
    #[serde(rename = "Type")]
    pub kind: Option<String>,
    /// The node id. It cannot be used in place of the path. If it is set, a deletion or a restore
    /// is refused when another node has the path.
    pub uuid: String,
    /// JSON values by key. `Contents` holds the text of a new file.
    pub meta_store: BTreeMap<String, String>,
    /// The modification time in seconds since the Unix epoch, or 0 for the current time.
    #[serde(rename = "MTime", deserialize_with = "number")]
    pub mtime: i64,
}

/// A request for nodes, folder listings or file versions.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restGetBulkMetaRequest)]
pub(crate) struct BulkRequest {
    /// The paths to look up. `p/*` selects the members of the folder `p`.
    pub node_paths: Vec<String>,
    /// Includes the notes (user metadata) of each node.
    pub all_meta_providers: bool,
    /// Returns the versions of a file, newest first, instead of the file.
    pub versions: bool,
    /// The number of members to skip.
    #[serde(deserialize_with = "number")]
    pub offset: i64,
    /// The maximum number of members, or 0 for all.
    #[serde(deserialize_with = "number")]
    pub limit: i64,
    /// Filters by name. The only filter is `type`: LEAF or COLLECTION.
    pub filters: BTreeMap<String, String>,
    /// The sort key: name, natural, mtime, size or type.
    pub sort_field: String,
    /// Sorts in descending order.
    pub sort_dir_desc: bool,
    /// The instant to read at, as RFC 3339 or Unix time, or empty for the current state.
    pub at: String,
}

/// The position of a page within a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restPagination)]
pub(crate) struct Pagination {
    /// The requested limit.
    pub limit: i32,
    /// The requested offset.
    pub current_offset: i32,
    /// The total number of members.
    pub total: i32,
    /// The page number, starting at 1.
    pub current_page: i32,
    /// The number of pages, at least 1.
    pub total_pages: i32,
    /// The offset of the previous page, or 0 on the first page.
    pub prev_offset: i32,
    /// The offset of the next page, or 0 on the last page.
    pub next_offset: i32,
}

impl Pagination {
    /// Computes the pagination of a page, which may be empty or past the end.
    pub(crate) fn of(limit: u64, offset: u64, total: u64) -> Self {
        let page = if limit == 0 { total.max(1) } else { limit };
        let next = offset.saturating_add(page);
        let number = |value: u64| i32::try_from(value).unwrap_or(i32::MAX);
        Self {
            limit: number(limit),
            current_offset: number(offset),
            total: number(total),
            current_page: number((offset / page).saturating_add(1)),
            total_pages: number(total.div_ceil(page).max(1)),
            prev_offset: number(offset.saturating_sub(page)),
            next_offset: if next < total { number(next) } else { 0 },
        }
    }
}

/// A page of nodes.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restBulkMetaResponse)]
pub(crate) struct BulkResponse {
    /// The requested nodes, in order.
    pub nodes: Vec<TreeNode>,
    /// The position of this page. Always present.
    pub pagination: Pagination,
}

/// The response to a stat request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restHeadNodeResponse)]
pub(crate) struct HeadNodeResponse {
    /// The requested node.
    pub node: TreeNode,
}

/// A request to create files and folders.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restCreateNodesRequest)]
pub(crate) struct CreateNodesRequest {
    /// The nodes to create.
    pub nodes: Vec<SentNode>,
    /// Creates missing parent folders, and accepts folders that already exist.
    pub recursive: bool,
    /// Not supported.
    #[serde(rename = "TemplateUUID")]
    pub template_uuid: String,
}

/// The response to a create request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restNodesCollection)]
pub(crate) struct NodesCollection {
    /// The created nodes.
    pub children: Vec<TreeNode>,
}

/// A request to delete nodes.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restDeleteNodesRequest)]
pub(crate) struct DeleteNodesRequest {
    /// The nodes to delete.
    pub nodes: Vec<SentNode>,
    /// Bypasses the recycle bin.
    pub remove_permanently: bool,
    /// Ignored, because folders are always deleted recursively.
    pub recursive: bool,
}

/// The response to a delete request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restDeleteNodesResponse)]
pub(crate) struct DeleteNodesResponse {
    /// The jobs that record the deletion, which has already taken effect.
    pub delete_jobs: Vec<BackgroundJob>,
}

/// A request to restore nodes from the recycle bin.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restRestoreNodesRequest)]
pub(crate) struct RestoreNodesRequest {
    /// The nodes to restore, by their paths in the recycle bin.
    pub nodes: Vec<SentNode>,
    /// For a node whose moved folder could give it new readers: true lets it follow that folder,
    /// and false refuses the restore. Without this field, it returns to its old path.
    pub into_shares: Option<bool>,
}

/// The response to a restore request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restRestoreNodesResponse)]
pub(crate) struct RestoreNodesResponse {
    /// The jobs that record the restore, which has already taken effect.
    pub restore_jobs: Vec<BackgroundJob>,
}

/// A reference to a job.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restBackgroundJobResult)]
pub(crate) struct BackgroundJob {
    /// The job's id.
    pub uuid: String,
    /// A human-readable label.
    pub label: String,
    /// The id of the first affected node.
    pub node_uuid: String,
}

#[cfg(test)]
mod tests {
    use super::{BulkRequest, CreateNodesRequest, Pagination, SessionRequest, TreeNode};
    use crate::exchange::rest_error::RestError;
    use skep_ports::error_code::{ErrorCode, Failure};

    #[test]
    fn pages_are_counted_also_at_and_past_the_end() {
        let page = |limit, offset, total| Pagination::of(limit, offset, total);
        let middle = page(100, 100, 250);
        assert_eq!(
            (middle.current_page, middle.total_pages, middle.prev_offset, middle.next_offset),
            (2, 3, 0, 200)
        );
        let end = page(100, 200, 200);
        assert_eq!(
            (end.total, end.current_offset, end.total_pages, end.next_offset),
            (200, 200, 2, 0)
        );
        let empty = page(100, 0, 0);
        assert_eq!((empty.total, empty.total_pages, empty.current_page), (0, 1, 1));
        let all = page(0, 0, 7);
        assert_eq!((all.limit, all.total_pages, all.next_offset), (0, 1, 0));
        assert_eq!(page(1, u64::MAX, u64::MAX).total, i32::MAX);
    }

    #[test]
    fn a_node_has_its_type_and_strings_for_large_numbers() {
        let node = TreeNode {
            kind: "LEAF",
            size: "9007199254740993".to_owned(),
            mtime: "1".to_owned(),
            ..TreeNode::default()
        };
        let json = serde_json::to_value(&node).expect("plain fields");
        assert_eq!(json["Type"], "LEAF");
        assert_eq!(json["Size"], "9007199254740993");
        assert_eq!(json["MTime"], "1");
        assert!(
            json.get("MetaStore").is_some()
                && json.get("Uuid").is_some()
                && json.get("Etag").is_some()
        );
    }

    #[test]
    fn an_error_has_the_fields_of_rest_error() {
        let error = RestError::of(&Failure::new(ErrorCode::NotFound, "common-files/none: nothing"));
        let json = serde_json::to_value(&error).expect("plain fields");
        assert_eq!(json["Code"], "404");
        assert_eq!(json["Title"], "Node not found");
        assert_eq!(json["Meta"]["code"], "not-found");
        assert_eq!(json.as_object().map(|object| object.len()), Some(5));
    }

    #[test]
    fn requests_are_read_as_clients_send_them() {
        let bulk: BulkRequest = serde_json::from_str(
            r#"{"NodePaths":["a","a/*"],"Limit":100,"Offset":"200","Unknown":1}"#,
        )
        .expect("read");
        assert_eq!((bulk.node_paths.len(), bulk.limit, bulk.offset), (2, 100, 200));
        let create: CreateNodesRequest =
            serde_json::from_str(r#"{"Nodes":[{"Path":"a/b","Type":"COLLECTION"}]}"#)
                .expect("read");
        assert_eq!(create.nodes.first().and_then(|node| node.kind.as_deref()), Some("COLLECTION"));
        let session: SessionRequest = serde_json::from_str(
            r#"{"AuthInfo":{"type":"credentials","login":"a","password":"b"},"ClientTime":1}"#,
        )
        .expect("read");
        assert_eq!(session.auth_info.get("login").map(String::as_str), Some("a"));
    }
}
