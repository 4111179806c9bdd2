//! A fake [`NodePort`], the interface through which the API calls the rest of the node. It is
//! always ready, and converts files in this process.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::TryStreamExt;
use futures_util::future::BoxFuture;
use skep_api::app::{App, AppOptions, AppParts};
use skep_api::converter::ConverterTask;
use skep_api::node_port::NodePort;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::NodeId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::OutsideOutages;
use skep_ports::peer_requests::{LiveNodes, PeerRequest};
use skep_ports::protocols::ProtocolMeters;
use skep_ports::{ByteStream, ClusterAction, ClusterStatus, NodeStatus, PreparedAction, Readiness};

use super::{Node, OsRandom};

#[derive(Default)]
pub(crate) struct FakePort {
    /// The status to report instead of that of a single node.
    pub(crate) status: Option<ClusterStatus>,
    /// The assets of each peer, by path. Peers fail to make thumbnails.
    pub(crate) peers: Mutex<BTreeMap<NodeId, BTreeMap<String, Bytes>>>,
    pub(crate) disk_key: Option<skep_cipher::DiskKey>,
    pub(crate) protocols: ProtocolMeters,
    pub(crate) outages: OutsideOutages,
    /// The sizes of the files that have been converted, in order.
    pub(crate) converted: Mutex<Vec<usize>>,
    /// The calls to peers wait while this is true. Each open call is one of its receivers.
    pub(crate) peers_held: tokio::sync::watch::Sender<bool>,
    /// The gateway that gets the reports of failed uploads.
    pub(crate) listener: Option<App>,
}

impl Node {
    pub(crate) async fn start_behind(port: Arc<FakePort>) -> Self {
        let node = Self::start().await;
        let app = node.app_behind(port);
        Self { router: skep_api::server::routes(app.clone()), app, ..node }
    }

    pub(super) fn app_behind(&self, port: Arc<FakePort>) -> App {
        let parts = AppParts {
            metadata: self.metadata.clone(),
            chunks: self.chunks.clone(),
            node: port,
            clock: self.clock.port(),
            random: Arc::new(OsRandom),
        };
        App::new(parts, AppOptions::default())
    }
}

impl NodePort for FakePort {
    fn ready(&self) -> Readiness {
        Readiness { ready: true, reasons: Vec::new() }
    }

    fn outages(&self) -> OutsideOutages {
        self.outages.clone()
    }

    fn causes(&self, _status: &ClusterStatus) -> Vec<skep_ports::WarningCause> {
        Vec::new()
    }

    fn protocols(&self) -> &ProtocolMeters {
        &self.protocols
    }

    fn tasks(&self) -> Vec<String> {
        Vec::new()
    }

    fn prepare<'a>(
        &'a self,
        _view: &'a SystemView,
        _action: ClusterAction,
        _mode: skep_ports::ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>> {
        Box::pin(async { Err(Failure::new(ErrorCode::Conflict, "the test node has no hardware")) })
    }

    fn prepare_replacement<'a>(
        &'a self,
        _view: &'a SystemView,
        _replacement: skep_ports::NodeReplacement,
        _mode: skep_ports::ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>> {
        Box::pin(async { Err(Failure::new(ErrorCode::Conflict, "the test node has no hardware")) })
    }

    fn converters_max(&self) -> usize {
        usize::MAX
    }

    fn recent_status(&self) -> BoxFuture<'_, ClusterStatus> {
        self.status()
    }

    fn disk_key(&self) -> Option<skep_cipher::DiskKey> {
        self.disk_key.clone()
    }

    fn sealing_key(&self) -> zeroize::Zeroizing<[u8; 32]> {
        zeroize::Zeroizing::new([3; 32])
    }

    fn metrics_text(&self) -> String {
        "# HELP skep_up This node runs.\nskep_up 1\n".to_owned()
    }

    fn status(&self) -> BoxFuture<'_, ClusterStatus> {
        let (name, state) = ("n1".to_owned(), "active".to_owned());
        let node = NodeStatus { id: 1, name, state, alive: true, ..NodeStatus::default() };
        let alone = ClusterStatus { nodes: vec![node], ..ClusterStatus::default() };
        Box::pin(async { self.status.clone().unwrap_or(alone) })
    }

    fn convert(
        &self,
        task: ConverterTask,
        source: ByteStream,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(async move {
            let source = source.map_ok(Vec::from).try_concat().await?;
            self.converted.lock().expect("not poisoned").push(source.len());
            Ok(task.run(source, || Ok(())).expect("the program starts").into())
        })
    }

    fn live_nodes(&self) -> LiveNodes {
        let others = self.peers.lock().expect("not poisoned").keys().copied().collect();
        LiveNodes { own: NodeId(1), others }
    }

    fn ask_peer(&self, node: NodeId, request: PeerRequest) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move {
            self.peers_held.subscribe().wait_for(|held| !held).await.ok()?;
            if matches!(request, PeerRequest::FailedUploads(_)) {
                return self.listener.as_ref()?.answer_peer(request).await.ok();
            }
            let PeerRequest::Asset(path) = request else { return None };
            Some(self.peers.lock().ok()?.get(&node)?.get(&path).cloned().unwrap_or_default())
        })
    }
}
