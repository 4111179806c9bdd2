//! `skep backup fill`: stores every chunk again that the running cluster cannot read.
//!
//! The repair queues say what is left to do, so an interrupted command continues where it stopped.
//!
//! Invariant: a restore ends only when no chunk is missing, or the operator accepts the loss.

use std::iter;
use std::path::PathBuf;

use bytes::Bytes;
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use prost::Message;
use serde::Serialize;
use skep_cluster::admin_wire::offsite_request::What;
use skep_cluster::admin_wire::{OffsiteRequest, PlanBackupRequest, StatusRequest};
use skep_cluster::config::Config;
use skep_cluster::master_key::MasterKey;
use skep_metadata::wire::meta::v1::{
    ChunkRecord, FinishRestore, PlacedChunk, RepairPage, RepairQuery, backup_command,
};
use skep_placement::ids::GroupId;
use skep_raft::workers::{OUTWARD_WORKERS, WorkerName};
use tokio::sync::Semaphore;

use super::access::{TargetOptions, read_sheet};
use super::calls::{BackupCalls, command, request};
use super::destination;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::catalog::wanted::WantedChunk;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::target::IfNew;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::files::unreadable::silent_devices;
use crate::cli::{ConfigSource, output};

const FIRST_PAGE: RepairQuery = RepairQuery { after: None, limit: 1_000 };
/// The number of chunks that the node stores at once, and their total size.
const REFILLS_MAX: u32 = 64;
const REFILL_BYTES_MAX: u32 = 16 << 20;

#[derive(Debug, Args)]
pub(super) struct FillArguments {
    /// A folder, or s3://BUCKET/PREFIX.
    #[arg(required_unless_present = "accept_loss")]
    target: Option<TargetLocation>,
    /// Ends a restore although contents are missing. Without a target, nothing more is restored.
    #[arg(long)]
    accept_loss: bool,
    /// A file with the target's recovery sheet, if the cluster was restored with --new-key.
    #[arg(long, value_name = "FILE", requires = "target")]
    sheet: Option<PathBuf>,
    #[command(flatten)]
    options: TargetOptions,
    #[command(flatten)]
    source: ConfigSource,
}

#[derive(Default, Serialize)]
struct FilledChunks {
    restored_chunks: u64,
    restored_bytes: u64,
    missing_chunks: u64,
}

impl FillArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let config = self.source.load()?;
        let calls = BackupCalls(Admin::of(&config, None)?);
        let done = self.restore(&config, &calls).await?;
        let status = calls.0.ask(async |it| it.status(StatusRequest {}).await).await?;
        if let Some(why) = silent_devices(&serde_json::from_str(&status.json).unwrap_or_default()) {
            output::note(&format!("more files may need a fill, because {why}"));
        }
        let is_restoring = calls.require_contents().await.is_err();
        // A restore leaves this worker paused, so its last step can be repeated.
        if done.restored_chunks + done.missing_chunks == 0
            && !is_restoring
            && !calls.is_paused(WorkerName::Backup).await?
        {
            return Err(CliError::failed(
                "nothing was restored, because this cluster is not being restored, and knows of \
                 no unreadable file; a restore or a drill begins on empty nodes",
            ));
        }
        let is_finished = done.missing_chunks == 0 || self.accept_loss;
        if is_finished {
            calls.retry(command(backup_command::What::FinishRestore(FinishRestore {}))).await?;
        }
        self.options.print(&done, || {
            let size = output::bytes(done.restored_bytes);
            output::line(format!("restored {} chunks ({size})", done.restored_chunks));
        });
        let loss = format!(
            "{} chunks are damaged or missing in the target; `skep unreadable` lists their files. \
             The status is critical and backups fail until they are back or gone. First try old \
             disks and other targets. Only if nothing helps, delete those files or old versions, \
             also from the recycle bin, and run `skep purge`",
            done.missing_chunks
        );
        if !is_finished {
            let end = ". Before you delete anything, end the restore with --accept-loss";
            return Err(CliError::failed(loss + if is_restoring { end } else { "" }));
        }
        if done.missing_chunks > 0 {
            output::note(&loss);
        }
        name_paused_workers(&calls, &config).await
    }

    async fn restore(
        &self,
        config: &Config,
        calls: &BackupCalls,
    ) -> Result<FilledChunks, CliError> {
        let meter = WorkMeter::default();
        let plan =
            calls.0.ask(async |it| it.plan_backup(PlanBackupRequest::default()).await).await?;
        let mut groups: Vec<GroupId> = plan.groups.iter().map(|it| GroupId(it.group)).collect();
        groups.retain(|group| *group != GroupId::SYSTEM);
        let Some(location) = &self.target else { return count_missing(calls, &groups).await };
        let master = match &self.sheet {
            Some(sheet) => read_sheet(sheet)?,
            None => MasterKey::load(&config.node.master_key_file)?,
        };
        let target = self.options.open(location, &master, IfNew::Refuse).await?;
        destination::remember(location, config);
        let scratch = self.options.scratch.as_ref().unwrap_or(&config.node.data_dir);
        let work = self.options.watch(&meter, async {
            let catalog = Catalog::load(&target, scratch, &meter).await?;
            fill(calls, &catalog, &groups, &meter).await
        });
        work.await
    }
}

async fn name_paused_workers(calls: &BackupCalls, config: &Config) -> Result<(), CliError> {
    let mut commands = Vec::new();
    for worker in OUTWARD_WORKERS {
        if calls.is_paused(worker).await? {
            commands
                .push(format!("  skep worker resume {worker} --config {}", config.file.display()));
        }
    }
    if !commands.is_empty() {
        output::note(&format!(
            "a restored cluster sends no mail, posts to no webhook and makes no backup, so that a \
             drill affects nothing else. If this is no drill, run these commands, and then `skep \
             backup schedule TARGET`:\n{}",
            commands.join("\n")
        ));
    }
    Ok(())
}

async fn count_missing(calls: &BackupCalls, groups: &[GroupId]) -> Result<FilledChunks, CliError> {
    let mut done = FilledChunks::default();
    for &group in groups {
        let mut next = Some(FIRST_PAGE);
        while let Some(chunks) = unreadable(calls, group, &mut next).await? {
            done.missing_chunks += chunks.len() as u64;
        }
    }
    Ok(done)
}

async fn fill(
    calls: &BackupCalls,
    catalog: &Catalog,
    groups: &[GroupId],
    meter: &WorkMeter,
) -> Result<FilledChunks, CliError> {
    meter.begin("finding unreadable chunks", 0);
    for &group in groups {
        let mut next = Some(FIRST_PAGE);
        while let Some(chunks) = unreadable(calls, group, &mut next).await? {
            meter.advance(catalog.want(group, chunks)?);
        }
    }
    meter.begin("restoring contents", meter.step().done_bytes);
    let refiller =
        &Refiller { calls, catalog, meter, room: Semaphore::new(REFILL_BYTES_MAX as usize) };
    let mut cursor = None;
    let packs = iter::from_fn(move || catalog.next_wanted(&mut cursor).transpose());
    let packs = stream::iter(packs).map(|chunks| async move { refiller.pack(chunks?).await });
    // One pack is being stored while the others are read.
    let mut packs = packs.buffer_unordered(catalog.target.location.packs_in_flight() + 1);
    let mut done = FilledChunks::default();
    while let Some(pack) = packs.try_next().await? {
        done.restored_chunks += pack.restored_chunks;
        done.restored_bytes += pack.restored_bytes;
        done.missing_chunks += pack.missing_chunks;
    }
    Ok(done)
}

/// Returns the unreadable chunks in the page `next` of a repair queue, and advances `next`.
async fn unreadable(
    calls: &BackupCalls,
    group: GroupId,
    next: &mut Option<RepairQuery>,
) -> Result<Option<Vec<PlacedChunk>>, CliError> {
    let Some(query) = *next else { return Ok(None) };
    let body = calls.retry(request(group, What::RepairQueue(query.encode_to_vec().into()))).await?;
    let RepairPage { mut chunks, more } = RepairPage::decode(body.unwrap_or_default())
        .map_err(|error| CliError::failed(format!("cannot parse the node's response: {error}")))?;
    *next = chunks.last().filter(|_| more).map(|last| RepairQuery { after: last.chunk, ..query });
    chunks.retain(|chunk| chunk.record.as_ref().is_some_and(ChunkRecord::is_unreadable));
    Ok(Some(chunks))
}

/// Moves chunks from the target to the node.
struct Refiller<'a> {
    calls: &'a BackupCalls,
    catalog: &'a Catalog,
    meter: &'a WorkMeter,
    /// The bytes that may still be sent to the node.
    room: Semaphore,
}

impl Refiller<'_> {
    async fn pack(&self, chunks: Vec<WantedChunk>) -> Result<FilledChunks, CliError> {
        let mut done = FilledChunks::default();
        let mut found = Vec::new();
        for (chunk, contents) in chunks.iter().zip(self.catalog.read_wanted(&chunks).await?) {
            if let Some(contents) = contents {
                done.restored_chunks += 1;
                done.restored_bytes += u64::from(chunk.record.length);
                found.push((chunk, contents));
            } else {
                done.missing_chunks += 1;
                self.meter.advance(u64::from(chunk.record.length));
            }
        }
        let refills = stream::iter(found).map(|(chunk, contents)| self.chunk(chunk, contents));
        refills.buffer_unordered(REFILLS_MAX as usize).try_collect::<()>().await?;
        Ok(done)
    }

    async fn chunk(&self, chunk: &WantedChunk, contents: Bytes) -> Result<(), CliError> {
        let share = chunk.record.length.clamp(REFILL_BYTES_MAX / REFILLS_MAX, REFILL_BYTES_MAX);
        let _room = self.room.acquire_many(share).await.expect("the semaphore is never closed");
        let refill = request(GroupId(chunk.group), What::Refill(chunk.id.encode_to_vec().into()));
        let stored = self.calls.retry(OffsiteRequest { contents, ..refill }).await;
        let advice =
            "check that the nodes and their space suffice for the profile, and repeat this";
        stored.map_err(|error| error.with_detail(advice))?;
        self.meter.advance(u64::from(chunk.record.length));
        Ok(())
    }
}
