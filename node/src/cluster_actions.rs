//! Checks an operator's changes to the cluster and turns them into commands. The command line and
//! the REST API both use it, and each proposes the commands in the name of its own caller.
//!
//! Invariant: a node or device that responds cannot be declared lost. Its shards would still be
//! good, and a lost node can never return under the same id.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use skep_api::auth::secret::Secret;
use skep_api::error_code::{ErrorCode, Failure};
use skep_api::ports::{ClusterAction, NewDatasource, PreparedAction};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, cluster_command::What};
use skep_placement::ids::{ClusterId, NodeId};
use skep_placement::profile::Profile;
use tokio::time::timeout;
use zeroize::Zeroizing;

use crate::chunk_rpc::ShardTransport;
use crate::chunk_rpc::wire::DeviceCondition;
use crate::clock::System;
use crate::cluster_map::ClusterMaps;
use crate::join::JoinToken;
use crate::join::token::LIFETIME_SECONDS;
use crate::tls::authority::sha256;
use crate::workers::placement::profile_record;

/// The time that a node has to respond to a ping.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of pings in a row that must fail before a node counts as unresponsive.
const PROBES_MAX: usize = 3;
const PROBE_PAUSE: Duration = Duration::from_secs(1);
/// The maximum lifetime of a join token.
const LIFETIME_SECONDS_MAX: u64 = 7 * 24 * 3600;
/// The maximum number of node addresses in a join token.
const ADDRESSES_MAX: usize = 8;

/// Prepares changes to nodes, devices and datasources.
#[derive(Clone)]
pub struct ClusterActions {
    pub(crate) node: NodeId,
    pub(crate) cluster: ClusterId,
    pub(crate) maps: ClusterMaps,
    pub(crate) transport: Arc<dyn ShardTransport>,
}

impl fmt::Debug for ClusterActions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterActions(node {})", self.node)
    }
}

impl ClusterActions {
    /// Checks an action and returns its command.
    pub(crate) async fn prepare(
        &self,
        view: &SystemView,
        action: ClusterAction,
    ) -> Result<PreparedAction, Failure> {
        let mut join_token = None;
        let command = match action {
            ClusterAction::CreateJoinToken { lifetime_seconds } => {
                let (token, put) = self.join_token(view, lifetime_seconds)?;
                join_token = Some(Secret::new(token.to_text().to_string()));
                What::PutJoinToken(put)
            }
            ClusterAction::DeclareNodeLost { node } => {
                let node = self.unresponsive_node(view, &node).await?.id;
                What::DeclareNodeLost(meta::DeclareNodeLost { node })
            }
            ClusterAction::DeclareDeviceLost { device } => {
                self.unresponsive_device(view, device).await?;
                let state = meta::DeviceState::Lost.into();
                What::SetDeviceState(meta::SetDeviceState { device, state })
            }
            ClusterAction::CreateDatasource(new) => self.create_datasource(new)?,
        };
        Ok(PreparedAction { command, join_token })
    }

    /// Draws a join token, and returns it with the command that makes it valid.
    pub(crate) fn join_token(
        &self,
        view: &SystemView,
        lifetime_seconds: u64,
    ) -> Result<(JoinToken, meta::PutJoinToken), Failure> {
        let lifetime_seconds = match lifetime_seconds {
            0 => LIFETIME_SECONDS,
            seconds if seconds <= LIFETIME_SECONDS_MAX => seconds,
            _too_long => {
                let why = "a join token can be valid for at most one week";
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
        };
        let cluster = view.cluster()?.ok_or_else(|| {
            let why = "this node has not received the cluster's metadata yet";
            Failure::new(ErrorCode::Unavailable, why)
        })?;
        let mut secret = Zeroizing::new([0; 32]);
        System.fill(secret.as_mut_slice());
        let token = JoinToken {
            addresses: self.addresses(view)?,
            authority_sha256: sha256(&cluster.ca_certificate),
            cluster: self.cluster,
            secret,
        };
        let hash = Bytes::copy_from_slice(&token.hash());
        Ok((token, meta::PutJoinToken { hash, lifetime_seconds }))
    }

    /// Returns the command that creates a datasource. The profile `auto` follows the cluster size.
    pub(crate) fn create_datasource(&self, new: NewDatasource) -> Result<What, Failure> {
        let automatic = matches!(new.profile.as_str(), "" | "auto");
        let profile = if automatic {
            self.maps.current().view.auto_profile()
        } else {
            new.profile.parse::<Profile>().map_err(|error| {
                let why = format!("`{}` is neither auto nor a valid profile: {error}", new.profile);
                Failure::new(ErrorCode::BadRequest, why)
            })?
        };
        Ok(What::CreateDatasource(meta::CreateDatasource {
            name: new.name,
            profile: Some(profile_record(profile, automatic)),
            encrypted: false,
            quota_bytes: new.quota_bytes,
            bootstrap_node: self.node.0,
            degraded_writes_device: new.degraded_writes_device,
        }))
    }

    /// Looks up a node by name or id, and fails if it responds.
    pub(crate) async fn unresponsive_node(
        &self,
        view: &SystemView,
        name: &str,
    ) -> Result<meta::NodeRecord, Failure> {
        let mut nodes = view.nodes()?;
        nodes.retain(|node| node.state() != meta::NodeState::Removed);
        let node = nodes.into_iter().find(|node| node.name == name || node.id.to_string() == name);
        let node = node.ok_or_else(|| {
            let why = format!("there is no node {name}; `skep status` lists all nodes");
            Failure::new(ErrorCode::NotFound, why)
        })?;
        if self.devices_of(NodeId(node.id)).await.is_some() {
            let why = format!(
                "node {} still answers, so it is not lost; to remove it, stop it first",
                node.name
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        Ok(node)
    }

    /// Looks up a device, and fails if it responds.
    pub(crate) async fn unresponsive_device(
        &self,
        view: &SystemView,
        id: u64,
    ) -> Result<meta::DeviceRecord, Failure> {
        let mut devices = view.devices()?;
        devices.retain(|device| device.id == id && device.state() != meta::DeviceState::Lost);
        let device = devices.pop().ok_or_else(|| {
            let why = format!("there is no device {id}; `skep status` lists all devices");
            Failure::new(ErrorCode::NotFound, why)
        })?;
        if self.devices_of(NodeId(device.node)).await.unwrap_or_default().contains(&id) {
            let why = format!("device {id} still answers, so it is not lost");
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        Ok(device)
    }

    /// Returns the RPC addresses that a joining node should try, starting with this node's.
    fn addresses(&self, view: &SystemView) -> Result<Vec<String>, Failure> {
        let mut nodes = view.nodes()?;
        nodes
            .retain(|node| node.state() == meta::NodeState::Active && !node.rpc_address.is_empty());
        nodes.sort_by_key(|node| (node.id != self.node.0, node.id));
        Ok(nodes.into_iter().map(|node| node.rpc_address).take(ADDRESSES_MAX).collect())
    }

    /// Returns the working devices of a node, or `None` if the node does not respond.
    async fn devices_of(&self, node: NodeId) -> Option<Vec<u64>> {
        let report = probe(PROBE_PAUSE, || self.transport.ping(node)).await?;
        let works =
            |condition| matches!(condition, DeviceCondition::Working | DeviceCondition::Full);
        Some(
            report
                .devices
                .into_iter()
                .filter(|device| works(device.condition()))
                .map(|device| device.device)
                .collect(),
        )
    }
}

/// Returns the first successful reply to `ping`, or `None` after [`PROBES_MAX`] failures.
async fn probe<T, E, F: Future<Output = Result<T, E>>>(
    pause: Duration,
    mut ping: impl FnMut() -> F,
) -> Option<T> {
    for attempt in 0..PROBES_MAX {
        if attempt > 0 {
            tokio::time::sleep(pause).await;
        }
        if let Ok(Ok(reply)) = timeout(PROBE_TIMEOUT, ping()).await {
            return Some(reply);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_node_is_unresponsive_only_if_every_ping_fails() {
        for last in [Ok(7), Err(())] {
            let mut replies = std::iter::repeat_n(Err(()), PROBES_MAX - 1).chain([last]);
            let ping = || std::future::ready(replies.next().unwrap());
            assert_eq!(probe(Duration::ZERO, ping).await, last.ok());
        }
    }
}
