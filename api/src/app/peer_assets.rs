//! Fetches the assets of another build of the page from the nodes that run it.
//!
//! Behind a load balancer, a browser may get the page from one node and ask another for its
//! scripts. Their names contain a hash of their content, so any node's copy is the right one.

use std::net::IpAddr;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_admission::Limit;
use skep_admission::budget::network_of;
use skep_admission::fair_queue::FairQueue;
use skep_ports::peer_requests::PeerRequest;
use tokio::time::timeout;

use crate::byte_cache::ByteCache;
use crate::limits;
use crate::service::Service;

/// The folder of the files whose names contain a hash of their content.
pub(crate) const HASHED: &str = "_/a/";

/// The assets that this node has fetched.
#[derive(Debug)]
pub(crate) struct PeerAssets {
    /// Limits the calls to peers, because any anonymous client can trigger them.
    turns: FairQueue<IpAddr>,
    fetched: ByteCache<String>,
}

impl Default for PeerAssets {
    fn default() -> Self {
        let turns = FairQueue::new(Limit::PeerAssets, limits::PEER_ASSETS_AT_ONCE);
        Self { turns, fetched: ByteCache::new(limits::PEER_ASSETS_KEPT_BYTES) }
    }
}

impl PeerAssets {
    /// Returns an asset, or `None` if no peer supplies it in time.
    pub(crate) async fn get(&self, service: &Service, path: &str, client: IpAddr) -> Option<Bytes> {
        if !path.starts_with(HASHED) || path.len() > limits::ASSET_PATH_BYTES {
            return None;
        }
        let (path, port) = (path.to_owned(), service.node());
        if let Some(known) = self.fetched.get(&path) {
            return Some(known);
        }
        let fetching = async {
            let _turn = self.turns.wait(network_of(client)).await;
            let mut answers = FuturesUnordered::new();
            for node in port.live_nodes().others {
                answers.push(port.ask_peer(node, PeerRequest::Asset(path.clone())));
            }
            loop {
                if let Some(asset) = answers.next().await?.filter(|asset| !asset.is_empty()) {
                    return Some(asset);
                }
            }
        };
        let fetched = timeout(limits::PEER_ASSET_WAIT, fetching).await;
        let asset = fetched.inspect_err(|_elapsed| Limit::PeerAssets.count_refusal()).ok()??;
        self.fetched.keep(path, &asset);
        Some(asset)
    }
}
