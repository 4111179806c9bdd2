//! The changes to the cluster that only the node can prepare, because they need its keys, its
//! cluster map or its connections to other nodes.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::cluster_command;
use utoipa::ToSchema;

use crate::secret::Secret;

/// An administrator's change to nodes, devices, datasources or workers.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum ClusterAction {
    /// Creates a token with which a new node joins the cluster.
    CreateJoinToken {
        /// The token's lifetime, at most one week. 0 means one hour.
        #[serde(default)]
        lifetime_seconds: u64,
    },
    /// Moves all data and votes off a node.
    DrainNode {
        /// The node's id or name.
        node: String,
    },
    /// Returns a node to service, which also cancels its removal.
    UndrainNode {
        /// The node's id or name.
        node: String,
    },
    /// Removes a node for good. One that responds is emptied first.
    RemoveNode {
        /// The node's id or name.
        node: String,
        /// If true, accepts a loss of files or of all redundancy.
        #[serde(default)]
        force: bool,
    },
    /// Removes a node only if it does not respond.
    DeclareNodeLost {
        /// The node's id or name.
        node: String,
        /// If true, accepts a loss of files or of all redundancy.
        #[serde(default)]
        force: bool,
    },
    /// Takes a removed node off the list of removed nodes. It still cannot return.
    ForgetNode {
        /// The node's id or name.
        node: String,
    },
    /// Assigns a node to a zone.
    SetZone {
        /// The node's id or name.
        node: String,
        /// The zone's name.
        zone: String,
    },
    /// Adds an empty folder of a running node as a device.
    AddDevice {
        /// The node's id or name. The default is the responding node.
        node: Option<String>,
        /// The absolute path of the folder.
        path: String,
        /// The weight in GiB. The default is the size of the file system.
        weight: Option<u64>,
    },
    /// Moves all data off a device.
    DrainDevice {
        /// The device's id.
        device: u64,
    },
    /// Returns a device to service, which also cancels its removal.
    UndrainDevice {
        /// The device's id.
        device: u64,
    },
    /// Removes a device for good. One that responds is emptied first.
    RemoveDevice {
        /// The device's id.
        device: u64,
        /// If true, accepts a loss of files or of all redundancy.
        #[serde(default)]
        force: bool,
    },
    /// Removes a device only if it does not respond.
    DeclareDeviceLost {
        /// The device's id.
        device: u64,
        /// If true, accepts a loss of files or of all redundancy.
        #[serde(default)]
        force: bool,
    },
    /// Removes a device, and adds an empty folder of the same node in its place.
    ReplaceDevice {
        /// The device's id.
        device: u64,
        /// The absolute path of the new folder. The default is the old one.
        path: Option<String>,
        /// If true, accepts a loss of files or of all redundancy.
        #[serde(default)]
        force: bool,
    },
    /// Changes a device's share of the data.
    SetWeight {
        /// The device's id.
        device: u64,
        /// The weight in GiB, at least 1.
        weight: u64,
    },
    /// Changes the profile of a datasource, whose data is then re-encoded.
    SetProfile {
        /// The datasource's name.
        datasource: String,
        /// `auto`, `K+M` or `K+M/DOMAIN`.
        profile: String,
    },
    /// Levels the pools of an earlier release, and lets them survive the loss of a zone.
    Rebalance {},
    /// Reads every shard and compares all replicas now.
    Scrub {},
    /// Makes a datasource read-only for everybody, or writable again.
    SetFrozen {
        /// The datasource's name.
        datasource: String,
        /// True for read-only.
        frozen: bool,
    },
    /// Lets a datasource keep its future homes and buckets in further Raft groups, for good.
    Spread {
        /// The datasource's name.
        datasource: String,
    },
    /// Lets a voter lead a Raft group whenever it is online and up to date.
    SetLeader {
        /// `system`, or a datasource's name.
        group: String,
        /// The node's id or name. With `None`, the cluster chooses.
        node: Option<String>,
    },
    /// Hands a node's vote in a Raft group to another node.
    ReplaceVoter {
        /// `system`, or a datasource's name.
        group: String,
        /// The id or name of the node that should stop voting.
        node: String,
    },
    /// Pauses a background worker on all nodes.
    PauseWorker {
        /// The worker's name.
        worker: String,
    },
    /// Lets a paused worker continue.
    ResumeWorker {
        /// The worker's name.
        worker: String,
    },
    /// Limits the rate of a worker on each node.
    ThrottleWorker {
        /// The worker's name.
        worker: String,
        /// Bytes or items. 0 means no limit, and `None` the worker's default.
        per_second: Option<u64>,
    },
    /// Creates a datasource with its own Raft group.
    CreateDatasource(NewDatasource),
}

impl ClusterAction {
    /// Returns true if the administrator accepts a loss of files or of redundancy.
    #[must_use]
    pub fn is_forced(&self) -> bool {
        match self {
            Self::RemoveNode { force, .. }
            | Self::DeclareNodeLost { force, .. }
            | Self::RemoveDevice { force, .. }
            | Self::DeclareDeviceLost { force, .. }
            | Self::ReplaceDevice { force, .. } => *force,
            _ => false,
        }
    }
}

/// The removal of a dead node that keeps the profiles until a successor has joined.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeReplacement {
    /// The node's id or name.
    pub node: String,
    /// If true, accepts a loss of files.
    #[serde(default)]
    pub force: bool,
}

/// The choice between carrying an action out and only checking it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionMode {
    /// The action takes effect.
    Apply,
    /// The action is checked and described, and nothing changes.
    DryRun,
}

/// The settings of a new datasource.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewDatasource {
    /// The name, of the characters a-z, 0-9, - and _.
    pub name: String,
    /// The profile: `auto` (the default), `K+M` or `K+M/DOMAIN`.
    pub profile: String,
    /// The limit on stored bytes. 0 means unlimited.
    pub quota_bytes: u64,
    /// If true, writes may use several devices of one failure domain while too few domains are up.
    pub degraded_writes_device: bool,
}

/// A checked [`ClusterAction`]. Nothing changes until its command is proposed.
#[derive(Debug)]
pub struct PreparedAction {
    /// The command for the system group.
    pub command: cluster_command::What,
    /// A sentence that describes the effect.
    pub message: String,
    /// The join token that the command makes valid, if any.
    pub join_token: Option<Secret>,
    /// The bytes that have to move off a node or device that is drained. Otherwise 0.
    pub drained_bytes: u64,
}
