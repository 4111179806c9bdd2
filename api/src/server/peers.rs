//! Answers the requests of other nodes.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::Failure;
use skep_ports::peer_requests::PeerRequest;

use crate::app::App;
use crate::service::group_watch::applied;

impl App {
    /// Answers another node. The answer is empty if there is no such asset or thumbnail.
    ///
    /// # Errors
    /// Fails if this node is busy or cannot read the image.
    pub async fn answer_peer(&self, request: PeerRequest) -> Result<Bytes, Failure> {
        self.answer_peer_boxed(request).await
    }

    /// Compiles the work in this crate. See [`out_of_line`].
    fn answer_peer_boxed(&self, request: PeerRequest) -> BoxFuture<'_, Result<Bytes, Failure>> {
        out_of_line::boxed(move || async move {
            match request {
                PeerRequest::Asset(path) => Ok(crate::pages::page::own_asset(&path)),
                PeerRequest::ChatPresence(cell) => {
                    Ok(self.chat_presence().on_this_node(RecordId(cell)))
                }
                PeerRequest::Thumbnail(job) => self.thumbnails().make(&job).await,
                PeerRequest::Search(call) => self.search().answer_peer(&call).await,
                PeerRequest::FailedUploads(reports) => {
                    self.failed_uploads().hear(reports, self.service().now_micros());
                    Ok(Bytes::new())
                }
                PeerRequest::Applied { group, after } => {
                    let waiting = applied::wait_here(self.service(), GroupId(group), after);
                    Ok(self
                        .draining()
                        .run_until_cancelled(waiting)
                        .await
                        .flatten()
                        .unwrap_or_default())
                }
            }
        })
    }
}
