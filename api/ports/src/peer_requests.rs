//! The requests that one node's API makes of another's.
//!
//! They arrive only over the RPC port, from nodes of the cluster. The sending node has already
//! checked the user's rights.

use serde::{Deserialize, Serialize};
use skep_placement::ids::NodeId;

/// A request to another node. That node never passes it on.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum PeerRequest {
    /// Asks for a file of the web page, by its path.
    Asset(String),
    /// Asks who is in the chat of the cell with this id.
    ChatPresence([u8; 16]),
    /// Asks for a thumbnail.
    Thumbnail(ThumbnailJob),
    /// Asks a search index a question, which is written as JSON.
    Search(String),
    /// Asks for an answer once the node's replica of a group has changed, or after a heartbeat.
    Applied {
        /// The id of the group.
        group: u64,
        /// The log index that the asking node knows.
        after: u64,
    },
    /// Reports uploads whose clients may follow a failure with a harmful request.
    FailedUploads(Vec<UploadReport>),
}

/// An upload that has failed, or has been running for a while.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct UploadReport {
    /// A hash of the path that was written.
    pub path_hash: [u8; 32],
    /// The number by which all nodes know the attempt.
    pub tag: u64,
    /// A hash of the client's address and user agent.
    pub client: [u8; 32],
    /// The id of the uploading user, if there is one.
    pub user: Option<[u8; 16]>,
    /// The length of the whole file.
    pub whole_length: u64,
    /// True if the attempt has not ended yet.
    pub is_running: bool,
    /// True if the attempt no longer counts.
    pub is_settled: bool,
}

/// The nodes that are responding.
#[derive(Clone, Debug)]
pub struct LiveNodes {
    /// This node.
    pub own: NodeId,
    /// All others.
    pub others: Vec<NodeId>,
}

/// A request to make one thumbnail. Any node can carry it out.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct ThumbnailJob {
    /// The thumbnail to make.
    pub key: ThumbnailKey,
    /// The size of the picture that it is made from.
    pub source_bytes: u64,
    /// The number of further bytes in the middle of the file, which are not read.
    #[serde(default)]
    pub omitted_bytes: u64,
    /// The account that the thumbnail is charged to in fair scheduling.
    pub requester: [u8; 16],
}

/// Names a thumbnail in the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
pub struct ThumbnailKey {
    /// The datasource that stores the picture.
    pub datasource: u64,
    /// The id of the picture's content.
    pub content: u64,
    /// The size of the thumbnail.
    pub pixels: u32,
    /// The page's number, from 1. With it, the result also has the number of pages. Such a job is
    /// never sent to another node, since an older one would draw the first page.
    #[serde(skip)]
    pub page: Option<u32>,
}
