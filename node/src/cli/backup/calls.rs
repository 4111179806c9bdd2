//! The calls that off-site backups make to their node.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use skep_cluster::admin_wire::offsite_request::What;
use skep_cluster::admin_wire::{OffsiteRequest, PlanBackupRequest};
use skep_metadata::wire::meta::v1::{BackupCommand, PlacedChunk, backup_command};
use skep_placement::ids::GroupId;
use skep_ports::Warning;
use skep_raft::workers::WorkerName;

use crate::backup::offsite::run::ChunkSupply;
use crate::cli::client::Admin;
use crate::cli::errors::CliError;

/// The pause after a failed call. It doubles up to the maximum, and then the command gives up.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(32);

/// A client whose calls can all be repeated.
pub(super) struct BackupCalls(pub(super) Admin);

impl BackupCalls {
    /// Fails during a restore. A backup of that state would become the target's newest one.
    pub(super) async fn require_contents(&self) -> Result<(), CliError> {
        let plan =
            self.0.ask(async |it| it.plan_backup(PlanBackupRequest::default()).await).await?;
        if plan.awaits_contents {
            return Err(CliError::failed(Warning::restore_unfinished().text)
                .with_detail("no backup is made until then"));
        }
        Ok(())
    }

    pub(super) async fn is_paused(&self, worker: WorkerName) -> Result<bool, CliError> {
        let plan =
            self.0.ask(async |it| it.plan_backup(PlanBackupRequest::default()).await).await?;
        Ok(plan.paused_workers.iter().any(|name| name == worker.as_str()))
    }

    pub(super) async fn once(&self, request: OffsiteRequest) -> Result<Option<Bytes>, CliError> {
        Ok(self.0.ask(async |calls| calls.offsite(request).await).await?.body)
    }

    /// Retries for long enough to outlast an election or the restart of a node.
    pub(super) async fn retry(&self, request: OffsiteRequest) -> Result<Option<Bytes>, CliError> {
        let mut pause = PAUSE_MIN;
        loop {
            match self.once(request.clone()).await {
                Err(_) if pause <= PAUSE_MAX => tokio::time::sleep(pause).await,
                done => return done,
            }
            pause *= 2;
        }
    }
}

impl ChunkSupply for BackupCalls {
    type Error = CliError;

    async fn read(&self, group: GroupId, chunk: &PlacedChunk) -> Result<Option<Bytes>, CliError> {
        let read = self.retry(request(group, What::Read(chunk.encode_to_vec().into()))).await;
        read.map_err(|error| {
            error.with_detail(
                "a node may be down, or a full device has freed a deleted file meanwhile: check \
                 `skep status`, and repeat the backup",
            )
        })
    }
}

pub(super) fn request(group: GroupId, what: What) -> OffsiteRequest {
    OffsiteRequest { datasource: group.0, what: Some(what), contents: Bytes::new() }
}

/// Returns the request that changes the cluster's record of its backups.
pub(super) fn command(what: backup_command::What) -> OffsiteRequest {
    let command = BackupCommand { what: Some(what) };
    request(GroupId::SYSTEM, What::Command(command.encode_to_vec().into()))
}
