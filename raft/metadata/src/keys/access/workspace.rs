//! `workspace/id`: workspaces, with an index by slug.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::WorkspaceRecord;

state_key!(
    /// The key of a workspace record.
    WorkspaceKey {
        /// The id of the workspace.
        workspace: RecordId,
    } in Meta, Workspace holds WorkspaceRecord
);

state_key!(
    /// Maps a slug to the workspace id.
    WorkspaceBySlugKey {
        /// The workspace's unique name in URLs.
        slug: TrailingName,
    } in Meta, WorkspaceBySlug holds Bytes
);
