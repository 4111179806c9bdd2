//! A node's configuration: one TOML file, with overrides from environment variables and flags.
//!
//! Invariants:
//! - The order of precedence is flag, environment, file, default.
//! - An unknown key is an error.
//! - All errors are reported together, each with the value's origin, its key and the reason.
//! - The configuration contains no secrets, only the paths of files that hold them.

pub mod example;
mod keys;
pub mod logging;
mod machine_memory;
mod memory_plan;
mod read;
mod service_links;
mod source;
mod values;

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipnet::IpNet;
use skep_chunks::chunk_io::CollectionConfig;
use skep_placement::ids::NodeId;

pub use example::example;
pub use memory_plan::MemoryPlan;
pub use source::{Fault, Faults, Overrides};

use self::logging::LoggingOptions;

/// The complete, validated configuration of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The absolute path of the configuration file.
    pub file: PathBuf,
    /// The node's name, zone and local files.
    pub node: NodeConfig,
    /// The port for clients.
    pub api: ApiConfig,
    /// The port for traffic between nodes.
    pub rpc: RpcConfig,
    /// The address of a port that serves only the metrics.
    pub metrics_listen: Option<SocketAddr>,
    /// The data directories, at least one.
    pub devices: Vec<DeviceConfig>,
    /// Timing of consensus and the size of its log.
    pub raft: RaftConfig,
    /// Memory limits.
    pub memory: MemoryConfig,
    /// The timing of garbage collection.
    pub collection: CollectionConfig,
    /// How long a device may be silent before its shards are rebuilt elsewhere.
    pub healing_grace: Duration,
    /// The period in which the scrub reads every stored byte once.
    pub scrub_period: Duration,
    /// The log level and format.
    pub log: LoggingOptions,
    /// Limits on connections, shutdown time and disk usage.
    pub limits: LimitsConfig,
}

/// The node's name, zone and local files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// The node's name, unique in the cluster.
    pub name: String,
    /// The failure domain that contains the node, such as a rack or a site.
    pub zone: String,
    /// The folder for the log, metadata, identity and certificate.
    pub data_dir: PathBuf,
    /// The file with the cluster's master key. It is outside all data folders.
    pub master_key_file: PathBuf,
}

/// The port for clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiConfig {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// The host:port that clients connect to, or `None` to use `listen`.
    pub advertise: Option<String>,
    /// The certificate chain and key, or `None` for plain HTTP.
    pub tls: Option<ApiTls>,
    /// The cluster's public URL without a trailing slash, or `None` to derive it from each request.
    pub public_url: Option<String>,
    /// The proxies that are trusted to report a client's address.
    pub trusted_proxies: Vec<IpNet>,
    /// The origins of the browser applications that may use WebDAV and REST.
    pub cors_origins: Vec<String>,
    /// True if `/metrics` needs no authentication.
    pub metrics_public: bool,
}

/// The operator's certificate of the API port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiTls {
    /// The PEM file with the certificate chain.
    pub certificate_file: PathBuf,
    /// The PEM file with the private key.
    pub key_file: PathBuf,
}

/// The port for traffic between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RpcConfig {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// The host:port that other nodes connect to, or `None` to use `listen`.
    pub advertise: Option<String>,
    /// RPC addresses of other nodes, for starting without a cluster map.
    pub peers: Vec<(NodeId, String)>,
    /// The file with the secret that lets nodes join without a token.
    pub join_secret_file: Option<PathBuf>,
}

/// One data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceConfig {
    /// The device's folder.
    pub path: PathBuf,
    /// The device's relative share of the data in GiB, or `None` for the size of its file system.
    pub weight: Option<u64>,
}

/// Timing of consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftConfig {
    /// The interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// The minimum election timeout.
    pub election_min: Duration,
    /// The maximum election timeout.
    pub election_max: Duration,
    /// How long a voter may be unresponsive before it is replaced.
    pub silent_voter: Duration,
    /// The interval between pruning passes.
    pub prune_interval: Duration,
    /// The size of a log segment file.
    pub segment_bytes: u64,
    /// The maximum size of the log of all groups together.
    pub log_bytes_max: u64,
    /// The amount of log that triggers a snapshot.
    pub snapshot_bytes: u64,
    /// The number of commands that triggers a snapshot.
    pub snapshot_commands: u64,
}

/// Memory limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryConfig {
    /// The memory for file data and request bodies in flight.
    pub budget_bytes: u64,
    /// The block cache of the metadata databases.
    pub block_cache_bytes: u64,
    /// The memory for metadata that is not yet flushed.
    pub write_buffer_bytes: u64,
    /// The block cache that the devices' indexes share.
    pub index_cache_bytes: u64,
}

impl MemoryConfig {
    /// Returns the part of the budget for request bodies other than file data.
    pub fn requests_bytes(&self) -> usize {
        usize::try_from(self.budget_bytes / 8).unwrap_or(usize::MAX)
    }

    /// Returns the memory that all requests and sockets may hold. It includes the budget, because
    /// request bodies and the pieces of archives count towards both.
    pub fn held_bytes(&self) -> usize {
        let budget = usize::try_from(self.budget_bytes).unwrap_or(usize::MAX);
        budget.saturating_add(skep_ports::limits::HELD_BYTES)
    }

    /// Returns the memory for large batches.
    pub fn batches_bytes(&self) -> usize {
        usize::try_from(self.budget_bytes * 2).unwrap_or(usize::MAX)
    }

    /// Returns the free memory that the allocators may keep for reuse.
    pub fn kept_bytes(&self) -> usize {
        usize::try_from(self.budget_bytes / 3 * 4).unwrap_or(usize::MAX)
    }

    /// Returns the part of the budget for file data.
    pub fn files_bytes(&self) -> usize {
        usize::try_from(self.budget_bytes - self.budget_bytes / 8).unwrap_or(usize::MAX)
    }
}

/// Limits on connections, shutdown time and disk usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitsConfig {
    /// The maximum number of concurrent client connections.
    pub connections_max: usize,
    /// The maximum number of change streams, sockets and long polls.
    pub feeds_max: usize,
    /// How long requests may take to finish during shutdown.
    pub drain: Duration,
    /// How long a stopping node reports not ready before it stops accepting connections.
    pub drain_notice: Duration,
    /// The free space below which a device accepts no new shards.
    pub device_reserve_bytes: u64,
}

impl Config {
    /// Reads the file and applies the overrides.
    ///
    /// # Errors
    /// [`Faults`], which lists every error in the configuration.
    pub fn load(file: &Path, overrides: &Overrides) -> Result<Self, Faults> {
        read::load(file, overrides)
    }

    /// Returns the URL scheme of the API: `https` or `http`.
    pub fn api_scheme(&self) -> &'static str {
        if self.api.tls.is_some() { "https" } else { "http" }
    }

    /// Returns a warning about the failures that a single node with these devices cannot survive.
    pub fn lone_node_warning(&self) -> String {
        match self.devices.len() {
            1 => "One node with one device stores every chunk once (1+0): if the device fails, \
                 all files are lost. Add a second node for 1+1 redundancy, or two more for 2+1. \
                 Until then, keep a backup elsewhere."
                .to_owned(),
            2 => "One node with two devices stores every chunk once (1+0): if a device fails, \
                 its files are lost. Add a third device for 2+1 redundancy within this node, or \
                 more nodes to survive the loss of this one."
                .to_owned(),
            _ => "One node spreads chunks over its devices (2+1): files survive the loss of one \
                 device, but not of this node. If its data folder is lost, so are the last \
                 changes. Add more nodes to protect against that."
                .to_owned(),
        }
    }
}

/// Returns true if the address is reachable only from this machine.
fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}
