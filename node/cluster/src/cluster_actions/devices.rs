//! Adds, drains, removes and replaces devices.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::cluster_command::What::{AddDevice, SetDeviceState};
use skep_metadata::wire::meta::v1::{self as meta, DeviceState, operator_command::What};
use skep_placement::ids::{DeviceId, NodeId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ActionMode, PreparedAction};
use tokio::time::timeout;

use super::{ActionRequest, ClusterActions, conflict, nodes, prepared, size};
use crate::admin_wire::admin_client::AdminClient;
use crate::admin_wire::{OfferFolderReply, OfferFolderRequest};

/// The time that a node has to inspect a folder.
const OFFER_TIMEOUT: Duration = Duration::from_secs(15);

impl ActionRequest<'_> {
    pub(super) async fn add_device(
        &self,
        node: Option<String>,
        path: String,
        weight: Option<u64>,
    ) -> Result<PreparedAction, Failure> {
        let node = nodes::find(self.view, &node.unwrap_or_else(|| self.actions.node.to_string()))?;
        let message = format!("{path} is a new device of {}", nodes::title(&node));
        let command = |device: meta::DeviceRecord, nonce| {
            let device = meta::DeviceRecord { weight: weight.unwrap_or(device.weight), ..device };
            AddDevice(meta::AddDevice { device: Some(device), nonce })
        };
        let request = OfferFolderRequest { path, ..OfferFolderRequest::default() };
        Ok(prepared(self.with_folder(node.id, request, command).await?, message))
    }

    pub(super) fn drain_device(&self, device: u64) -> Result<PreparedAction, Failure> {
        self.current_device(device)?;
        let set = meta::SetDeviceState { device, state: DeviceState::Draining.into() };
        self.check_command(SetDeviceState(set))?;
        let drained_bytes = self.stored_on(&[DeviceId(device)]);
        let bytes = size(drained_bytes);
        let message = format!("device {device} is draining: {bytes} will move away");
        Ok(PreparedAction { drained_bytes, ..prepared(SetDeviceState(set), message) })
    }

    pub(super) fn undrain_device(&self, device: u64) -> Result<PreparedAction, Failure> {
        let node = self.view.node(NodeId(self.current_device(device)?.node))?.unwrap_or_default();
        let message = match node.state() {
            meta::NodeState::Active => format!("device {device} is in service"),
            _ => format!("device {device} returns to service with `skep node undrain {}`", node.id),
        };
        let set = meta::SetDeviceState { device, state: DeviceState::Active.into() };
        Ok(prepared(SetDeviceState(set), message))
    }

    pub(super) fn set_weight(&self, device: u64, weight: u64) -> Result<PreparedAction, Failure> {
        self.current_device(device)?;
        let message = format!("device {device} has the weight {weight}");
        Ok(prepared(What::SetWeight(meta::SetWeight { device, weight }), message))
    }

    pub(super) async fn remove_device(&self, id: u64) -> Result<PreparedAction, Failure> {
        let device = self.device(id)?;
        if !self.device_responds(&device).await {
            return self.abandon_device(&device).await;
        }
        let removal = self.begin_removal(id);
        self.check_command(What::RemoveDevice(removal).into())?;
        let drained_bytes = self.stored_on(&[DeviceId(id)]);
        let bytes = size(drained_bytes);
        let message = format!(
            "device {id} is leaving: {bytes} will move away; keep it mounted until the cluster has \
             removed it"
        );
        Ok(PreparedAction { drained_bytes, ..prepared(What::RemoveDevice(removal), message) })
    }

    pub(super) async fn declare_device_lost(&self, id: u64) -> Result<PreparedAction, Failure> {
        let device = self.device(id)?;
        if self.device_responds(&device).await {
            return Err(conflict(format!(
                "device {id} still answers, so it is not lost; `skep device remove` empties it"
            )));
        }
        self.abandon_device(&device).await
    }

    pub(super) async fn replace_device(
        &self,
        id: u64,
        path: Option<String>,
    ) -> Result<PreparedAction, Failure> {
        let old = self.device(id)?;
        let is_successor = |new: &meta::DeviceRecord| {
            let is_there = path.as_ref().is_none_or(|path| *path == new.label);
            new.replaces == id && new.state() != DeviceState::Lost && is_there
        };
        if let Some(new) = self.view.devices()?.into_iter().find(is_successor)
            && old.state() == DeviceState::Lost
        {
            // The node may have recognised the new disk before the operator ran the command.
            let message = format!("device {id} has been replaced by device {} already", new.id);
            return Ok(PreparedAction { message, ..self.abandon_device(&old).await? });
        }
        let loss;
        let (removal, fate) = if !self.device_responds(&old).await {
            loss = self.forced_loss(&[DeviceId(id)]).await?;
            let fate = loss.as_deref().unwrap_or("its data is rebuilt");
            (self.abandon(id, &[DeviceId(id)]).await?, fate)
        } else if path.as_ref().is_some_and(|path| *path != old.label) {
            (self.begin_removal(id), "keep it mounted until the cluster has removed it")
        } else {
            return Err(conflict(format!(
                "device {id} still works; name the new disk with --path, so that the data can move \
                 there, or first run `skep device remove {id}`"
            )));
        };
        let place = path.as_ref().unwrap_or(&old.label);
        let message = format!("a new device at {place} replaces device {id}; {fate}");
        let command = |device, nonce| {
            // Give the new device the old one's weight, so that only the old device's data moves.
            let device = meta::DeviceRecord { weight: old.weight, ..device };
            let replace = meta::ReplaceDevice { old: Some(removal), device: Some(device), nonce };
            What::ReplaceDevice(replace).into()
        };
        let path = path.unwrap_or_default();
        // If the old device still works, its data must fit on the new disk, or its removal would
        // never finish. If it is dead, accept any size, because a small disk is better than none.
        let usage = self.actions.health.usage().remove(&DeviceId(id));
        let moving = usage.filter(|_| removal.step() == meta::RemovalStep::Begin);
        let needed_bytes = moving.map_or(0, |usage| usage.live_bytes);
        let request = OfferFolderRequest { path, replaces: id, dry_run: false, needed_bytes };
        Ok(prepared(self.with_folder(old.node, request, command).await?, message))
    }

    /// Asks a node to offer a folder (to check it and reserve it for a new device), and returns the
    /// command that turns the folder into a device.
    async fn with_folder(
        &self,
        node: u64,
        request: OfferFolderRequest,
        command: impl Fn(meta::DeviceRecord, Bytes) -> meta::cluster_command::What,
    ) -> Result<meta::cluster_command::What, Failure> {
        let record =
            |label, weight| meta::DeviceRecord { node, label, weight, ..Default::default() };
        // Offering a folder creates it, so first check that the command would be accepted.
        self.check_command(command(record(request.path.clone(), 1), vec![0; 16].into()))?;
        let request = OfferFolderRequest { dry_run: self.mode == ActionMode::DryRun, ..request };
        let offer = timeout(OFFER_TIMEOUT, self.actions.offer(NodeId(node), request)).await;
        let offer = offer.map_err(|_elapsed| silent(NodeId(node)))??;
        Ok(command(record(offer.path, offer.weight), offer.nonce))
    }

    async fn abandon_device(&self, device: &meta::DeviceRecord) -> Result<PreparedAction, Failure> {
        let removal = self.abandon(device.id, &[DeviceId(device.id)]).await?;
        let loss = self.forced_loss(&[DeviceId(device.id)]).await?;
        let fate = loss.as_deref().unwrap_or("its data is rebuilt on the other devices");
        let outcome = match device.state() {
            DeviceState::Lost => "has been removed already".to_owned(),
            _ => format!("does not answer and is declared lost; {fate}"),
        };
        Ok(prepared(What::RemoveDevice(removal), format!("device {} {outcome}", device.id)))
    }

    async fn device_responds(&self, device: &meta::DeviceRecord) -> bool {
        if device.state() == DeviceState::Lost {
            return false;
        }
        let working = self.actions.devices_of(NodeId(device.node)).await;
        working.unwrap_or_default().contains(&device.id)
    }

    fn device(&self, id: u64) -> Result<meta::DeviceRecord, Failure> {
        self.view.device(DeviceId(id))?.ok_or_else(|| unknown(id))
    }

    fn current_device(&self, id: u64) -> Result<meta::DeviceRecord, Failure> {
        let device = self.device(id)?;
        if device.state() == DeviceState::Lost { Err(unknown(id)) } else { Ok(device) }
    }
}

impl ClusterActions {
    /// Asks a node, which may be this one, to offer one of its folders as a device.
    pub async fn offer(
        &self,
        node: NodeId,
        request: OfferFolderRequest,
    ) -> Result<OfferFolderReply, Failure> {
        if node == self.node {
            let offer = self.disks.run(move |disks| disks.offer(&request)).await;
            return offer.map_err(|refusal| conflict(refusal.to_string()));
        }
        let channel = self.peers.channel(node).map_err(|_unknown| silent(node))?;
        match AdminClient::new(channel).offer_folder(request).await {
            Ok(reply) => Ok(reply.into_inner()),
            Err(status) if status.code() == tonic::Code::FailedPrecondition => {
                Err(conflict(status.message().to_owned()))
            }
            Err(_unreachable) => Err(silent(node)),
        }
    }
}

fn unknown(device: u64) -> Failure {
    let why = format!("there is no device {device}; `skep status` lists all devices");
    Failure::new(ErrorCode::NotFound, why)
}

fn silent(node: NodeId) -> Failure {
    conflict(format!("node {node} does not answer, so it cannot check the folder; start it first"))
}
