//! `skep backup fill`: stores every chunk again that the running cluster cannot read.
//!
//! The repair queues say what is left to do, so an interrupted command continues where it stopped.

use clap::Args;
use futures_util::future::try_join_all;
use prost::Message;
use serde::Serialize;
use skep_metadata::wire::meta::v1::{
    ChunkRecord, FinishRestore, PlacedChunk, RepairPage, RepairQuery, backup_command,
};
use skep_placement::ids::GroupId;

use super::access::TargetOptions;
use super::calls::{BackupCalls, command, request};
use crate::admin_rpc::wire::offsite_request::What;
use crate::admin_rpc::wire::{OffsiteRequest, PlanBackupRequest};
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::run::batches;
use crate::backup::offsite::target::IfNew;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, output};
use crate::master_key::MasterKey;

const FIRST_PAGE: RepairQuery = RepairQuery { after: None, limit: 1_000 };

#[derive(Debug, Args)]
pub(super) struct FillArguments {
    /// A folder, or s3://BUCKET/PREFIX.
    target: TargetLocation,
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
        let (calls, meter) = (BackupCalls(Admin::of(&config, None)?), WorkMeter::default());
        let plan =
            calls.0.ask(async |it| it.plan_backup(PlanBackupRequest::default()).await).await?;
        let mut groups: Vec<GroupId> = plan.groups.iter().map(|it| GroupId(it.group)).collect();
        groups.retain(|group| *group != GroupId::SYSTEM);
        let master = MasterKey::load(&config.node.master_key_file)?;
        let target = self.options.open(&self.target, &master, IfNew::Refuse).await?;
        let scratch = self.options.scratch.as_ref().unwrap_or(&config.node.data_dir);
        let work = self.options.watch(&meter, async {
            let catalog = Catalog::load(&target, scratch, &meter).await?;
            fill(&calls, &catalog, &groups, &meter).await
        });
        let done = work.await?;
        calls.retry(command(backup_command::What::FinishRestore(FinishRestore {}))).await?;
        self.options.print(&done, || {
            let size = output::bytes(done.restored_bytes);
            output::line(format!("restored {} chunks ({size})", done.restored_chunks));
        });
        match done.missing_chunks {
            0 => Ok(()),
            count => Err(CliError::failed(format!(
                "{count} chunks are damaged or missing in the target; `skep unreadable` lists \
                 their files"
            ))),
        }
    }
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
            meter.advance(chunks.iter().map(length).sum());
        }
    }
    meter.begin("restoring contents", meter.step().done_bytes);
    let mut done = FilledChunks::default();
    for &group in groups {
        let mut next = Some(FIRST_PAGE);
        while let Some(chunks) = unreadable(calls, group, &mut next).await? {
            for batch in batches(chunks) {
                let refills = batch.iter().map(|chunk| refill(calls, catalog, group, chunk));
                for (chunk, is_restored) in batch.iter().zip(try_join_all(refills).await?) {
                    done.restored_chunks += u64::from(is_restored);
                    done.restored_bytes += u64::from(is_restored) * length(chunk);
                    done.missing_chunks += u64::from(!is_restored);
                    meter.advance(length(chunk));
                }
            }
        }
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

/// Returns false if the target lacks the chunk.
async fn refill(
    calls: &BackupCalls,
    catalog: &Catalog,
    group: GroupId,
    placed: &PlacedChunk,
) -> Result<bool, CliError> {
    let (Some(chunk), Some(record)) = (&placed.chunk, &placed.record) else { return Ok(false) };
    let Some(contents) = catalog.chunk(record).await? else { return Ok(false) };
    let what = What::Refill(chunk.encode_to_vec().into());
    let stored = calls.retry(OffsiteRequest { contents, ..request(group, what) }).await;
    let advice = "check that the nodes and their space suffice for the profile, and repeat this";
    stored.map(|_| true).map_err(|error| error.with_detail(advice))
}

fn length(chunk: &PlacedChunk) -> u64 {
    chunk.record.as_ref().map_or(0, |record| u64::from(record.length))
}
