//! The changes to the cluster that only the node can prepare, because they need its keys, its
//! cluster map or its connections to other nodes.

use serde::Deserialize;
use skep_metadata::wire::meta::v1::cluster_command;
use utoipa::ToSchema;

use crate::auth::secret::Secret;

/// An administrator's change to nodes, devices or datasources.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum ClusterAction {
    /// Creates a token with which a new node joins the cluster.
    CreateJoinToken {
        /// The token's lifetime, at most one week. 0 means one hour.
        #[serde(default)]
        lifetime_seconds: u64,
    },
    /// Declares an unresponsive node permanently lost.
    DeclareNodeLost {
        /// The node's name or id.
        node: String,
    },
    /// Declares an unresponsive device permanently lost.
    DeclareDeviceLost {
        /// The device's id.
        device: u64,
    },
    /// Creates a datasource with its own Raft group.
    CreateDatasource(NewDatasource),
}

/// The settings of a new datasource.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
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
    /// The join token that the command makes valid, if any.
    pub join_token: Option<Secret>,
}
