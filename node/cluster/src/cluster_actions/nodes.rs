//! Drains and removes nodes.

use std::collections::BTreeSet;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, NodeState, operator_command::What};
use skep_placement::ids::{DeviceId, NodeId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ActionMode, PreparedAction};

use super::{ActionRequest, conflict, prepared, room, size};
use crate::status::backup_writer;

/// The size of the largest quorum that a group can need.
const QUORUM_MAX: usize = 3;

impl ActionRequest<'_> {
    pub(super) fn drain_node(&self, name: &str) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        let set = meta::SetNodeState { node: node.id, state: NodeState::Draining.into() };
        let bytes = self.check_departure(&node, What::SetNodeState(set))?;
        let message = format!("{} is draining: {} will move away", title(&node), size(bytes));
        Ok(PreparedAction { drained_bytes: bytes, ..prepared(What::SetNodeState(set), message) })
    }

    pub(super) fn undrain_node(&self, name: &str) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        let set = meta::SetNodeState { node: node.id, state: NodeState::Active.into() };
        Ok(prepared(What::SetNodeState(set), format!("{} is in service", title(&node))))
    }

    pub(super) fn set_zone(&self, name: &str, zone: String) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        let zone = zone.trim().to_owned();
        let mut message = format!("{} is in zone {zone}", title(&node));
        let nodes = self.view.nodes()?;
        let members = || nodes.iter().filter(|it| it.state() != NodeState::Removed);
        if members().all(|other| other.zone != zone) {
            let zones: BTreeSet<_> = members().map(|it| &*it.zone).collect();
            let zones = zones.into_iter().collect::<Vec<_>>().join(", ");
            message += &format!("; that zone is new, and the zones so far are {zones}");
        }
        Ok(prepared(What::SetZone(meta::SetZone { node: node.id, zone }), message))
    }

    pub(super) async fn remove_node(&self, name: &str) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        if !self.node_responds(&node).await {
            return self.abandon_node(&node).await;
        }
        let what = What::RemoveNode(self.begin_removal(node.id));
        let drained_bytes = self.check_departure(&node, what.clone())?;
        let (node, bytes) = (title(&node), size(drained_bytes));
        let message = format!(
            "{node} is leaving: {bytes} will move away; keep it running until the cluster has \
             removed it"
        );
        Ok(PreparedAction { drained_bytes, ..prepared(what, message) })
    }

    pub(super) async fn declare_node_lost(&self, name: &str) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        if self.node_responds(&node).await {
            return Err(conflict(format!(
                "node {} still answers, so it is not lost; `skep node remove` empties it first",
                node.name
            )));
        }
        self.abandon_node(&node).await
    }

    pub(super) async fn replace_node(&self, name: &str) -> Result<PreparedAction, Failure> {
        let node = find(self.view, name)?;
        if self.view.level()?.check_served().is_err() {
            return Err(conflict(format!(
                "a node can be replaced only when the upgrade is finished; until then, let its \
                 successor join under another name, or run `skep node remove {name}`"
            )));
        }
        if node.state() == NodeState::Removed && !node.awaits_successor() {
            return self.abandon_without_successor(&node).await;
        }
        if self.node_responds(&node).await {
            return Err(conflict(format!(
                "{} still answers; let its successor join under another name, and then empty it \
                 with `skep node remove {name}`",
                title(&node)
            )));
        }
        let devices = self.devices_on(&node)?;
        if devices.is_empty() && node.state() != NodeState::Removed {
            return self.abandon_without_successor(&node).await;
        }
        let removal = self.abandon(node.id, &devices).await?;
        let removal = meta::Removal { awaits_successor: true, ..removal };
        let mut message = format!(
            "{} is declared lost, and its name is free; the profiles are kept until a new node has \
             joined",
            title(&node)
        );
        message.extend(self.forced_loss(&devices).await?.map(|loss| format!("; {loss}")));
        Ok(prepared(What::RemoveNode(removal), message))
    }

    pub(super) fn forget_node(&self, name: &str) -> Result<PreparedAction, Failure> {
        // A current node may have been given the same name since, so look among the removed nodes
        // first.
        let listed = self.view.nodes()?.into_iter().rfind(|node| {
            let is_named = node.name == name || node.id.to_string() == name;
            is_named && node.state() == NodeState::Removed && !node.forgotten
        });
        let node = listed.map_or_else(|| find(self.view, name), Ok)?;
        let mut message = format!("{} is no longer listed, and still cannot return", title(&node));
        if node.awaits_successor() {
            message += "; the profiles are no longer kept for its successor";
        }
        Ok(prepared(What::ForgetNode(meta::ForgetNode { node: node.id }), message))
    }

    /// Replaces a node that has no place to keep.
    async fn abandon_without_successor(
        &self,
        node: &meta::NodeRecord,
    ) -> Result<PreparedAction, Failure> {
        let mut action = self.abandon_node(node).await?;
        action.message += ", and no profile is kept for it";
        Ok(action)
    }

    async fn abandon_node(&self, node: &meta::NodeRecord) -> Result<PreparedAction, Failure> {
        let devices = self.devices_on(node)?;
        let removal = self.abandon(node.id, &devices).await?;
        let loss = self.forced_loss(&devices).await?;
        let fate = loss.as_deref().unwrap_or("its data is rebuilt on the other nodes");
        let outcome = match node.state() {
            NodeState::Removed => "has been removed already".to_owned(),
            _ => format!("does not answer and is declared lost; {fate}"),
        };
        let mut message = format!("{} {outcome}", title(node));
        let replacement = What::RemoveNode(meta::Removal { awaits_successor: true, ..removal });
        if node.state() != NodeState::Removed
            && self.view.level()?.check_served().is_ok()
            && self.check_command(replacement.into()).is_ok()
        {
            let hint = "; if a new node will take its place, use `skep node replace` instead";
            if let Err(mut refusal) = self.check_command(What::RemoveNode(removal).into()) {
                refusal.detail += hint;
                return Err(refusal);
            }
            if self.mode == ActionMode::DryRun && loss.is_none() {
                message += hint;
            }
        }
        Ok(prepared(What::RemoveNode(removal), message))
    }

    async fn node_responds(&self, node: &meta::NodeRecord) -> bool {
        node.state() != NodeState::Removed
            && self.actions.devices_of(NodeId(node.id)).await.is_some()
    }

    /// Checks that the other nodes can take over a node's votes. Returns the bytes of its data.
    fn check_departure(&self, node: &meta::NodeRecord, what: What) -> Result<u64, Failure> {
        self.check_command(what.into())?;
        let alive = self.actions.health.alive();
        let is_silent = |node: &meta::NodeRecord| alive.get(&NodeId(node.id)) == Some(&false);
        let mut staying = self.view.nodes()?;
        staying.retain(|other| other.id != node.id && other.state() == NodeState::Active);
        let (silent, responding): (Vec<_>, Vec<_>) = staying.into_iter().partition(is_silent);
        if let Some(silent) = silent.first()
            && responding.len() < QUORUM_MAX
        {
            return Err(conflict(format!(
                "{} does not answer, so the others could lose their quorum without {}; first \
                 start that node, or remove it if it is gone for good",
                title(silent),
                title(node)
            )));
        }
        Ok(self.stored_on(&self.devices_on(node)?))
    }

    fn devices_on(&self, node: &meta::NodeRecord) -> Result<Vec<DeviceId>, Failure> {
        let mut devices = self.view.devices()?;
        devices
            .retain(|device| device.node == node.id && device.state() != meta::DeviceState::Lost);
        Ok(devices.iter().map(|device| DeviceId(device.id)).collect())
    }
}

/// Adds a warning to the removal of the node that writes the scheduled backups.
pub(super) fn warn_of_backups(view: &SystemView, mut action: PreparedAction) -> PreparedAction {
    if let Some(What::RemoveNode(removal)) = room::operation(&action.command) {
        action.message.extend(backup_writer::removal_warning(view, NodeId(removal.id)));
    }
    action
}

/// Looks up a node by id, or else by name. If a current node and a removed one share the name, the
/// current node is chosen.
pub fn find(view: &SystemView, name: &str) -> Result<meta::NodeRecord, Failure> {
    let mut nodes = view.nodes()?;
    if let Some(node) = nodes.iter().find(|node| node.id.to_string() == name) {
        return Ok(node.clone());
    }
    nodes.retain(|node| node.name == name);
    let is_current = |node: &meta::NodeRecord| node.state() != NodeState::Removed;
    if nodes.iter().filter(|node| is_current(node)).count() > 1 {
        return Err(conflict(format!("several nodes are named {name}; use the id instead")));
    }
    nodes.into_iter().max_by_key(is_current).ok_or_else(|| {
        let why = format!("there is no node {name}; `skep status` lists all nodes");
        Failure::new(ErrorCode::NotFound, why)
    })
}

pub(super) fn title(node: &meta::NodeRecord) -> String {
    format!("node {} ({})", node.id, node.name)
}
