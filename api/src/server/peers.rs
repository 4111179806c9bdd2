//! Answers the requests of other nodes.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::app::App;
use crate::error_code::Failure;
use crate::ports::peer_requests::PeerRequest;

impl App {
    /// Answers another node. The answer is empty if there is no such asset or thumbnail.
    ///
    /// # Errors
    /// Fails if this node is busy or cannot read the image.
    pub async fn answer_peer(&self, request: PeerRequest) -> Result<Bytes, Failure> {
        match request {
            PeerRequest::Asset(path) => Ok(crate::pages::page::own_asset(&path)),
            PeerRequest::ChatPresence(cell) => {
                Ok(self.chat_presence().on_this_node(RecordId(cell)))
            }
            PeerRequest::Thumbnail(job) => self.thumbnails().make(&job).await,
        }
    }
}
