//! Defines what the API asks of the node that runs it, apart from storing contents.

use std::fmt;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::NodeId;
use skep_ports::error_code::Failure;
use skep_ports::outside::OutsideOutages;
use skep_ports::peer_requests::{LiveNodes, PeerRequest};
use skep_ports::protocols::ProtocolMeters;
use skep_ports::{
    ActionMode, ByteStream, ClusterAction, ClusterStatus, NodeReplacement, PreparedAction,
    Readiness, WarningCause,
};

use crate::converter::ConverterTask;

/// Reports the state of the node and the cluster.
pub trait NodePort: Send + Sync {
    /// Reports whether this node should receive requests.
    fn ready(&self) -> Readiness;

    /// Renders all metrics in the Prometheus text format, with help texts.
    fn metrics_text(&self) -> String;

    /// Returns the key for all that is written to this node's disks, if the cluster is encrypted.
    fn disk_key(&self) -> Option<skep_cipher::DiskKey>;

    /// Returns the key that seals secrets in the metadata. All nodes have the same one.
    fn sealing_key(&self) -> zeroize::Zeroizing<[u8; 32]>;

    /// Converts a file in a process of its own, with limited memory and time. The result is empty
    /// if the file is malformed or exceeds a limit.
    ///
    /// # Errors
    /// Fails for temporary reasons: the source cannot be read, the process was killed, or the
    /// machine is overloaded or too small.
    ///
    /// # Cancel safety
    /// Dropping the future ends the process.
    fn convert(
        &self,
        task: ConverterTask,
        source: ByteStream,
    ) -> BoxFuture<'_, Result<Bytes, Failure>>;

    /// Returns the number of conversions that fit into the node's memory. Further ones wait.
    fn converters_max(&self) -> usize;

    /// Returns the nodes that are responding.
    fn live_nodes(&self) -> LiveNodes;

    /// Returns another node's answer, or `None` if it failed. The caller must set a timeout.
    fn ask_peer(&self, node: NodeId, request: PeerRequest) -> BoxFuture<'_, Option<Bytes>>;

    /// Returns the cluster status as this node sees it. Takes bounded time: components that do not
    /// respond are reported as silent.
    fn status<'a>(&'a self) -> BoxFuture<'a, ClusterStatus>;

    /// Like [`NodePort::status`], but may reuse a status that is up to a second old.
    fn recent_status(&self) -> BoxFuture<'_, ClusterStatus>;

    /// Groups the warnings of a status by their causes, worst first.
    fn causes(&self, status: &ClusterStatus) -> Vec<WarningCause>;

    /// Returns the meters in which the API counts its requests for the status.
    fn protocols(&self) -> &ProtocolMeters;

    /// Returns the record in which the API notes failing outside servers for the status.
    fn outages(&self) -> OutsideOutages;

    /// Returns the names of the node's running background tasks.
    fn tasks(&self) -> Vec<String>;

    /// Checks an action and returns the command that carries it out.
    ///
    /// # Errors
    /// Fails for invalid settings, unknown nodes and devices, and changes that endanger data.
    fn prepare<'a>(
        &'a self,
        view: &'a SystemView,
        action: ClusterAction,
        mode: ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>>;

    /// Checks the replacement of a node, and returns the command that begins it.
    ///
    /// # Errors
    /// As [`Self::prepare`]. It also fails if the node still answers.
    fn prepare_replacement<'a>(
        &'a self,
        view: &'a SystemView,
        replacement: NodeReplacement,
        mode: ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>>;
}

impl fmt::Debug for dyn NodePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodePort")
    }
}
