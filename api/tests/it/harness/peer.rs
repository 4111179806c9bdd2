//! A second gateway on a test node's groups, which reports its failed uploads to that node.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use http::{Request, StatusCode};
use skep_placement::ids::NodeId;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::Node;
use super::port::FakePort;

pub(crate) struct PeerGateway {
    router: Router,
    stop: CancellationToken,
    reporter: JoinHandle<()>,
}

impl Node {
    pub(crate) fn peer(&self) -> PeerGateway {
        let port = Arc::new(FakePort { listener: Some(self.app.clone()), ..FakePort::default() });
        port.peers.lock().expect("not poisoned").entry(NodeId(2)).or_default();
        let app = self.app_behind(port);
        let stop = CancellationToken::new();
        let reporter = tokio::spawn(app.clone().report_failed_uploads(stop.clone()));
        PeerGateway { router: skep_api::server::routes(app), stop, reporter }
    }
}

impl PeerGateway {
    pub(crate) async fn send(&self, request: Request<Body>) -> StatusCode {
        self.router.clone().oneshot(request).await.expect("the routes answer").status()
    }

    /// Ends its reports, while its requests stay open.
    pub(crate) fn fall_silent(&self) {
        self.stop.cancel();
    }

    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.reporter.await.expect("the task ends");
    }
}
