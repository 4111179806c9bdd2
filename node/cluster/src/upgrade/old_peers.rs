//! Refuses to start beside running nodes of an older release whose cluster is too old to be served.
//!
//! Invariant: the check only reads, and comes before the first write of a start. So the old release
//! finds the node's folders as it left them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use skep_metadata::level::Level;
use skep_placement::ids::NodeId;
use skep_ports::Warning;
use skep_raft::handle::Metadata;
use skep_raft::options::Peers;
use tokio::time::timeout;
use tonic::Code;

use crate::admin_wire::admin_client::AdminClient;
use crate::admin_wire::{FolderLevelReply, FolderLevelRequest};
use crate::config::Config;
use crate::identity::{read_level, require_member};
use crate::known_nodes;
use crate::peers::{AddressBook, NodePeers, stored_answers};
use crate::tls::{NodeCredentials, NodeTls, authority_file};

/// The time that a peer has to answer. One that is missed cannot call this node later.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// The refusal to start beside a node of an older release.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum OldPeer {
    #[error(
        "node {node} runs an older release at level {level}, and nothing was changed here. Either \
         upgrade node by node to release {PREVIOUS_RELEASE} first and run `skep upgrade finish`, \
         or stop all nodes and then start them all with this release"
    )]
    Release { node: NodeId, level: Level },
    #[error(
        "node {node} runs an older release at level {level}, and nothing was changed here. The \
         upgrade to {PREVIOUS_RELEASE} is unfinished: either start this node with that release and \
         run `skep upgrade finish`, or stop all nodes and then start them all with this release"
    )]
    Unfinished { node: NodeId, level: Level },
}

/// The release that brought [`Level::OLDEST_SERVED`].
const PREVIOUS_RELEASE: &str = "0.4.0";

/// Fails if a peer of an older release answers, and no data folder has a level that is served.
pub async fn refuse(config: &Config) -> Result<(), OldPeer> {
    let Some((peers, own)) = peers_of_old_folder(config) else { return Ok(()) };
    let others = peers.known().into_iter().filter(|node| *node != own);
    let mut answers: FuturesUnordered<_> = others.map(|node| ask(&peers, node)).collect();
    let mut verdict = Ok(());
    while let Some(answer) = answers.next().await {
        let Some((node, reply)) = answer else { continue };
        let level = Level::from_wire(reply.level);
        // This node has just joined, or its folder was put back to an old copy.
        if level.check_served().is_ok() {
            return Ok(());
        }
        if is_refused(&reply) {
            verdict = Err(OldPeer::Release { node, level });
        } else if Level::announced_in(&reply.version) < Level::NEWEST {
            verdict = verdict.and(Err(OldPeer::Unfinished { node, level }));
        }
    }
    verdict
}

/// Returns a warning for each peer that runs a release whose calls this node refuses. Such a peer
/// has started after this node, and looks like one behind a firewall.
pub(crate) async fn running(metadata: &Metadata, peers: &NodePeers) -> Vec<Warning> {
    if metadata.level().check_served().is_ok() {
        return Vec::new();
    }
    let others = peers.known().into_iter().filter(|node| *node != metadata.node());
    let answers = join_all(others.map(|node| ask(peers, node))).await.into_iter().flatten();
    let refused = answers.filter(|(_, reply)| is_refused(reply));
    refused.map(|(node, _)| Warning::old_node_running(node, PREVIOUS_RELEASE)).collect()
}

fn is_refused(reply: &FolderLevelReply) -> bool {
    Level::announced_in(&reply.version) < Level::OLDEST_SERVED
}

/// Returns `None` if the folder's level is served, or after an error, which the start then reports.
fn peers_of_old_folder(config: &Config) -> Option<(NodePeers, NodeId)> {
    let folder = &config.node.data_dir;
    read_level(folder).ok()?.check_served().err()?;
    let own = require_member(folder).ok()?.node;
    let sealing = crate::encryption::unlock_node(config).ok()?;
    let stored = NodeCredentials::load(folder, sealing.as_ref()).ok()?;
    let tls = NodeTls::new(&authority_file::valid_credentials(config, &stored)?).ok()?;
    stored_answers::load(folder);
    let book = AddressBook::new(known_nodes::load(folder).ok()?);
    let book = book.with_configured(config.rpc.peers.clone());
    Some((NodePeers::new(Arc::new(tls), Arc::new(book)), own))
}

async fn ask(peers: &NodePeers, node: NodeId) -> Option<(NodeId, FolderLevelReply)> {
    let mut client = AdminClient::new(peers.channel(node).ok()?);
    let request = FolderLevelRequest { raise_to: None };
    match timeout(PEER_TIMEOUT, client.folder_level(request)).await.ok()? {
        Ok(reply) => Some((node, reply.into_inner())),
        // The release of level 1 lacks the call.
        Err(status) if status.code() == Code::Unimplemented => {
            Some((node, FolderLevelReply::default()))
        }
        Err(_unreachable_or_starting) => None,
    }
}
