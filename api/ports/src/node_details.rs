//! The facts that only a node itself knows, and reports for the cluster status.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The status of one client protocol on one node. Counters start at zero with each process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProtocolStatus {
    /// `rest`, `webdav`, or `events` for the event and chat sockets.
    pub name: String,
    /// The id of the node.
    pub node: u64,
    /// `running`, or `silent` if the node does not respond.
    pub state: String,
    /// The number of requests whose response has not begun, and of open sockets.
    pub open: u64,
    /// The number of answered requests.
    pub requests: u64,
    /// The average number of requests over the last few seconds.
    pub rate_per_second: u64,
    /// The number of responses with a status of 500 or more.
    pub errors: u64,
    /// The latest such failure.
    pub last_error: Option<String>,
    /// The age of the latest failure.
    pub last_error_seconds_ago: Option<u64>,
}

/// The addresses, certificate and limits with which a node's process was started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeSetup {
    /// The id of the node.
    pub node: u64,
    /// The path of its configuration file.
    pub file: String,
    /// The address on which it listens for clients.
    pub api_listen: String,
    /// The address on which it listens for other nodes.
    pub rpc_listen: String,
    /// The cluster's URL behind a proxy or load balancer.
    pub public_url: Option<String>,
    /// The networks of the proxies that may report a client's address.
    pub trusted_proxies: Vec<String>,
    /// The file with the certificate for HTTPS, or `None` for plain HTTP.
    pub https_certificate_file: Option<String>,
    /// The expiry of that certificate, in seconds since the Unix epoch.
    pub https_certificate_expires_at: Option<u64>,
    /// The maximum number of client connections.
    pub connections_max: usize,
    /// The memory for file data and request bodies in flight.
    pub memory_budget_bytes: u64,
    /// The bytes that its data folder can take before it counts as full, if the node reports them.
    pub data_folder_room_bytes: Option<u64>,
}

/// The devices that repairs and moves have worked on within the last minute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransferStatus {
    /// The ids of the devices whose shards are rebuilt or moved. They may be lost.
    pub sources: BTreeSet<u64>,
    /// The ids of the devices that receive those shards.
    pub targets: BTreeSet<u64>,
}
