//! Refuses to start from a copy of the data folder of a node that is running.
//!
//! The check runs before the first Raft call, because that call carries a higher boot number and
//! peers would then reject the running process. The check also runs before the ports are bound, so
//! if anything answers with this node's certificate, it is another process. If none answers, the
//! node starts.
//!
//! Invariant: a folder that was refused once stays refused. The copy lacks the original's later
//! votes and log entries, so it must not take over while the original is restarting.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_cluster::admin_wire::OwnAddressRequest;
use skep_cluster::admin_wire::admin_client::AdminClient;
use skep_cluster::node_errors::NodeStartError;
use skep_cluster::peers::{NodePeers, dial_address};
use skep_cluster::tls::Alpn;
use skep_cluster::tls::verify::Expected;
use skep_devices::durable_file;
use skep_devices::durable_file::MODE_PLAIN;
use skep_placement::ids::NodeId;
use skep_raft::options::Peers;
use tokio::time::timeout;

use super::NodeBase;

/// The file that marks a refused folder. It holds the address of the other process.
const MARK_FILE: &str = "refused-copy";
const MARK_BYTES_MAX: u64 = 4_096;
/// The time that a starting node waits for the first answer of a peer.
const PEERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Fails if another process answers as this node, or did so at an earlier start.
pub(super) async fn refuse_copy(base: &NodeBase) -> Result<(), NodeStartError> {
    let (node, mark) = (base.identity.node, base.folder.path().join(MARK_FILE));
    if let Some(address) = durable_file::read(&mark, MARK_BYTES_MAX)? {
        let address = String::from_utf8_lossy(&address).into_owned();
        return Err(NodeStartError::Copied { node, address, mark });
    }
    // Ask the peers for this node's address. The original may have moved to another address since
    // the copy was made, and the copy would not know.
    let registered = timeout(PEERS_TIMEOUT, registered_address(base)).await.ok().flatten();
    let remembered = base.book.get(node).filter(|address| Some(address) != registered.as_ref());
    for address in registered.into_iter().chain(remembered) {
        if dial_address(&base.tls, &address, Expected::Node(node), Alpn::Control).await.is_ok() {
            durable_file::write(&mark, address.as_bytes(), MODE_PLAIN)?;
            return Err(NodeStartError::Copied { node, address, mark });
        }
    }
    Ok(())
}

/// Returns this node's address according to the first peer that answers.
async fn registered_address(base: &NodeBase) -> Option<String> {
    // Use a separate connection pool, so that abandoned attempts do not affect the channels that
    // Raft will use.
    let peers = NodePeers::new(base.tls.clone(), base.book.clone());
    let mut others = peers.known();
    others.retain(|node| *node != base.identity.node);
    let mut answers: FuturesUnordered<_> =
        others.into_iter().map(|node| ask(&peers, node)).collect();
    loop {
        if let Some(address) = answers.next().await? {
            return Some(address);
        }
    }
}

async fn ask(peers: &NodePeers, node: NodeId) -> Option<String> {
    let mut client = AdminClient::new(peers.channel(node).ok()?);
    Some(client.own_address(OwnAddressRequest {}).await.ok()?.into_inner().rpc_address)
}
