//! Checks an operator's changes to the cluster and turns them into commands. The command line and
//! the REST API both use it, and then propose the commands on behalf of their callers.
//!
//! Invariant: a node or device that responds cannot be declared lost. Its shards would still be
//! good, and a lost node can never return under the same id.

mod chunk_search;
mod data_checks;
mod devices;
mod forecast;
mod groups;
mod nodes;
pub mod retiring;
mod room;
mod scheme_changes;
mod settings;
mod stop_check;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use skep_chunks::chunk_rpc::ShardTransport;
use skep_chunks::chunk_rpc::wire::DeviceCondition;
use skep_chunks::clock::System;
use skep_chunks::cluster_map::ClusterMaps;
use skep_chunks::device_health::DeviceHealth;
use skep_chunks::workers::placement::profile_record;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, cluster_command::What};
use skep_placement::ids::{ClusterId, GroupId, NodeId};
use skep_placement::profile::Profile;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use skep_ports::{ActionMode, ClusterAction, NewDatasource, NodeReplacement, PreparedAction};
use skep_raft::handle::Metadata;
use tokio::time::{Instant, timeout};
use zeroize::Zeroizing;

use crate::disks::Disks;
use crate::join::JoinToken;
use crate::join::token::LIFETIME_SECONDS;
use crate::peers::NodePeers;
use crate::tls::authority::sha256;
pub use chunk_search::UNFINISHED;
pub(crate) use data_checks::{ChunkScope, is_beyond_repair};
pub use nodes::find as find_node;

/// Deadline of a command or a query.
pub(crate) const DEADLINE: Duration = Duration::from_secs(4);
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
    /// This node.
    pub node: NodeId,
    /// The cluster of this node.
    pub cluster: ClusterId,
    /// The current cluster map.
    pub maps: ClusterMaps,
    /// Reaches the devices of all nodes.
    pub transport: Arc<dyn ShardTransport>,
    /// The handle to the Raft groups.
    pub metadata: Metadata,
    /// This node's view of each device's health.
    pub health: DeviceHealth,
    /// The connections to the other nodes.
    pub peers: NodePeers,
    /// The device folders of this node.
    pub disks: Arc<Disks>,
    /// The searches of chunk records that a later call continues.
    pub searches: Arc<chunk_search::PausedSearches>,
}

impl fmt::Debug for ClusterActions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterActions(node {})", self.node)
    }
}

impl ClusterActions {
    /// Checks an action and returns its command.
    pub async fn prepare(
        &self,
        view: &SystemView,
        action: ClusterAction,
        mode: ActionMode,
    ) -> Result<PreparedAction, Failure> {
        use ClusterAction as Action;
        let request = ActionRequest { actions: self, view, mode, force: action.is_forced() };
        let action = match action {
            Action::CreateJoinToken { lifetime_seconds } => {
                let (token, put) = self.join_token(view, lifetime_seconds)?;
                let join_token = Some(Secret::new(token.to_text().to_string()));
                let put = prepared(What::PutJoinToken(put), "one node may join".to_owned());
                Ok(PreparedAction { join_token, ..put })
            }
            Action::CreateDatasource(new) => {
                let message = format!("datasource {} is created", new.name);
                Ok(prepared(self.create_datasource(new)?, message))
            }
            Action::DrainNode { node } => request.drain_node(&node),
            Action::UndrainNode { node } => request.undrain_node(&node),
            Action::RemoveNode { node, .. } => request.remove_node(&node).await,
            Action::DeclareNodeLost { node, .. } => request.declare_node_lost(&node).await,
            Action::ForgetNode { node } => request.forget_node(&node),
            Action::SetZone { node, zone } => request.set_zone(&node, zone),
            Action::AddDevice { node, path, weight } => {
                request.add_device(node, path, weight).await
            }
            Action::DrainDevice { device } => request.drain_device(device),
            Action::UndrainDevice { device } => request.undrain_device(device),
            Action::RemoveDevice { device, .. } => request.remove_device(device).await,
            Action::DeclareDeviceLost { device, .. } => request.declare_device_lost(device).await,
            Action::ReplaceDevice { device, path, .. } => {
                request.replace_device(device, path).await
            }
            Action::SetWeight { device, weight } => request.set_weight(device, weight),
            Action::SetProfile { datasource, profile } => {
                request.set_profile(&datasource, &profile).await
            }
            Action::Rebalance {} => request.rebalance(),
            Action::SetFrozen { datasource, frozen } => request.set_frozen(&datasource, frozen),
            Action::Spread { datasource } => request.spread(&datasource),
            Action::SetLeader { group, node } => request.set_leader(&group, node.as_deref()),
            Action::ReplaceVoter { group, node } => request.replace_voter(&group, &node),
            Action::PauseWorker { worker } => {
                settings::pause(meta::PauseWorker { worker, paused: true })
            }
            Action::ResumeWorker { worker } => {
                settings::pause(meta::PauseWorker { worker, paused: false })
            }
            Action::Scrub {} => {
                let scrub = meta::operator_command::What::Scrub(meta::RequestScrub::default());
                Ok(prepared(scrub, "all shards and replicas are being checked".to_owned()))
            }
            Action::ThrottleWorker { worker, per_second } => settings::throttle(worker, per_second),
        }?;
        if mode == ActionMode::DryRun {
            request.check_command(action.command.clone())?;
        }
        Ok(nodes::warn_of_backups(view, request.check_room(action).await?))
    }

    /// Checks the replacement of a dead node and returns its command.
    pub async fn prepare_replacement(
        &self,
        view: &SystemView,
        replacement: NodeReplacement,
        mode: ActionMode,
    ) -> Result<PreparedAction, Failure> {
        let request = ActionRequest { actions: self, view, mode, force: replacement.force };
        let action = request.replace_node(&replacement.node).await?;
        Ok(nodes::warn_of_backups(view, request.check_room(action).await?))
    }

    /// Proposes a command on behalf of the cluster itself, not of a user.
    pub async fn propose(&self, what: What) -> Result<(), Failure> {
        let what = meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) });
        let command = meta::Command { what: Some(what), ..meta::Command::default() };
        self.metadata.propose(GroupId::SYSTEM, command, Instant::now() + DEADLINE).await?;
        Ok(())
    }

    /// Generates a join token, and returns it with the command that makes it valid.
    pub fn join_token(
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
    pub fn create_datasource(&self, new: NewDatasource) -> Result<What, Failure> {
        let profile = if new.profile.is_empty() { "auto" } else { &new.profile };
        Ok(What::CreateDatasource(meta::CreateDatasource {
            name: new.name,
            profile: Some(self.parse_profile(profile)?),
            encrypted: false,
            quota_bytes: new.quota_bytes,
            bootstrap_node: self.node.0,
            degraded_writes_device: new.degraded_writes_device,
        }))
    }

    fn parse_profile(&self, text: &str) -> Result<meta::Profile, Failure> {
        if text == "auto" {
            return Ok(profile_record(self.maps.current().view.auto_profile(), true));
        }
        let profile = text.parse::<Profile>().map_err(|error| {
            let why = format!("`{text}` is neither auto nor a valid profile: {error}");
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        Ok(profile_record(profile, false))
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

/// The context in which one action is checked.
struct ActionRequest<'a> {
    actions: &'a ClusterActions,
    view: &'a SystemView,
    mode: ActionMode,
    force: bool,
}

impl ActionRequest<'_> {
    /// Fails if the system group would refuse a command now. The group decides again when it
    /// applies the command.
    fn check_command(&self, what: What) -> Result<(), Failure> {
        let rejection = skep_metadata::command::dry_run(self.view, what)?;
        rejection.map_or(Ok(()), |rejection| Err(rejection.into()))
    }
}

fn prepared(command: impl Into<What>, message: String) -> PreparedAction {
    PreparedAction { command: command.into(), message, join_token: None, drained_bytes: 0 }
}

fn conflict(why: String) -> Failure {
    Failure::new(ErrorCode::Conflict, why)
}

fn size(bytes: u64) -> String {
    indicatif::HumanBytes(bytes).to_string()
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
