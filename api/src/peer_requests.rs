//! The requests that one node's API makes of another's.
//!
//! They arrive only over the RPC port, from nodes of the cluster. The sending node has already
//! checked the user's rights.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_placement::ids::{NodeId, RecordId};

use crate::app::App;
use crate::error_code::Failure;
pub use crate::thumbnails::ThumbnailJob;

/// A request to another node. That node never passes it on.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum PeerRequest {
    /// Asks for a file of the web page, by its path.
    Asset(String),
    /// Asks who is in the chat of the cell with this id.
    ChatPresence([u8; 16]),
    /// Asks for a thumbnail.
    Thumbnail(ThumbnailJob),
}

/// The nodes that are responding.
#[derive(Clone, Debug)]
pub struct LiveNodes {
    /// This node.
    pub own: NodeId,
    /// All others.
    pub others: Vec<NodeId>,
}

impl App {
    /// Answers another node. The answer is empty if there is no such asset or thumbnail.
    ///
    /// # Errors
    /// Fails if this node is busy or cannot read the image.
    pub async fn answer_peer(&self, request: PeerRequest) -> Result<Bytes, Failure> {
        match request {
            PeerRequest::Asset(path) => Ok(crate::page::own_asset(&path)),
            PeerRequest::ChatPresence(cell) => {
                Ok(self.chat_presence().on_this_node(RecordId(cell)))
            }
            PeerRequest::Thumbnail(job) => self.thumbnails().make(&job).await,
        }
    }
}
