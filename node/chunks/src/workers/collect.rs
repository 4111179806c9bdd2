//! Processes the delete lists, which hold the instances (encodings of chunks) that no content needs
//! any more.
//!
//! The leader of each datasource's group does this work. The list is replicated, so a new leader
//! continues where the old one stopped.
//!
//! Invariant: an instance is deleted only after every voter has the command that listed it. A
//! deletion cannot be undone, and a group that loses its quorum may be recovered from an older
//! replica. An instance that was listed before such a recovery needs an extra check, because the
//! command that replaced it may never have been committed. It is deleted only after the instance
//! that replaced it has been read successfully.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use skep_devices::device_store::ShardKey;
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, Revision};
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::calls::GroupCalls;
use super::totals_cache::TotalsCache;
use crate::chunk_io::{Chunks, Groups, clock_stamp, instance_id, instance_record};
use crate::chunk_rpc::ShardTransport;
use crate::clock::cluster_now;
use crate::cluster_map::ClusterMaps;

/// The polling interval for the delete lists.
const INTERVAL: Duration = Duration::from_secs(1);
/// The number of instances fetched, deleted and removed from the list as one batch.
pub(super) const PAGE: u32 = 1_000;
/// The number of concurrent deletions. Concurrency lets devices share a sync among them.
pub(super) const CONCURRENCY: usize = 32;
/// Deadline of a command or a query.
const DEADLINE: Duration = Duration::from_secs(4);
/// How long an instance stays listed while one of its devices is unreachable. The orphan sweep
/// cleans up the device if it returns later.
const WAITED_FOR_MAX: Duration = Duration::from_secs(600);

/// The worker that deletes the instances on the delete lists.
#[derive(Clone, Debug)]
pub struct CollectWorker {
    metadata: Arc<dyn Groups>,
    pub(super) maps: ClusterMaps,
    pub(super) transport: Arc<dyn ShardTransport>,
    chunks: Chunks,
    worker: WorkerHandle,
}

/// The outcome of deleting listed shards, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ShardDeletion {
    /// They are deleted, or their device is lost.
    Done,
    /// The wait for a device was too long, which leaves its shard to the orphan sweep.
    Abandoned,
    Pending,
}

impl CollectWorker {
    /// Creates the worker without starting it.
    pub fn new(
        metadata: Arc<dyn Groups>,
        maps: ClusterMaps,
        transport: Arc<dyn ShardTransport>,
        chunks: Chunks,
    ) -> Self {
        let worker = WorkerHandle::unregistered(WorkerName::Collection);
        Self { metadata, maps, transport, chunks, worker }
    }

    /// Runs until `stop` is cancelled, for the groups that `raft` leads.
    pub async fn run(mut self, raft: Metadata, stop: CancellationToken) {
        self.worker = raft.worker(WorkerName::Collection);
        let mut cache = TotalsCache::default();
        while stop.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_some() {
            let datasources: Vec<DatasourceId> =
                self.maps.current().datasources.keys().copied().collect();
            let mut queue = 0;
            for datasource in datasources {
                let group = GroupId::from(datasource);
                let work = async {
                    let Some(replicated) = raft.replicated_index(group).await else { return Ok(0) };
                    let totals = cache.get(&raft, group).await;
                    let totals = totals.map_err(|error| error.to_string())?;
                    let listed = totals.delete_list + totals.surplus_copies;
                    queue += listed;
                    if listed == 0 || self.worker.is_paused() || self.awaits_backup(&raft) {
                        return Ok(0);
                    }
                    self.worker.set_queue(queue);
                    self.process(group, replicated).await
                };
                match stop.run_until_cancelled(work).await {
                    Some(Ok(0)) => {}
                    Some(Ok(deleted)) => {
                        tracing::debug!(%datasource, deleted, "deleted condemned instances");
                    }
                    Some(Err(error)) => {
                        tracing::info!(
                            %datasource,
                            %error,
                            "failed to process the delete list; will retry"
                        );
                        self.worker.failed(error);
                    }
                    None => return,
                }
            }
            self.worker.set_queue(queue);
        }
    }

    /// Returns true while an off-site backup may need listed shards. A full device overrides that:
    /// the backup may then fail, but uploads go on.
    fn awaits_backup(&self, raft: &Metadata) -> bool {
        let cluster = raft.system_stale().cluster().ok().flatten();
        let runs = cluster.and_then(|cluster| cluster.backup).unwrap_or_default().running;
        let is_running = runs.values().any(|run| run.held_until > cluster_now(raft));
        is_running && !self.chunks.has_full_device()
    }

    /// Deletes the instances and copies that were listed at or before the log index `replicated`,
    /// and returns their number. Every voter has the log up to that index.
    pub(crate) async fn process(&self, group: GroupId, replicated: u64) -> Result<usize, String> {
        let (mut after, mut deleted) = (None, 0);
        let calls = GroupCalls::new(&*self.metadata, group);
        let totals = calls.totals().await.map_err(|error| error.to_string())?;
        if totals.surplus_copies > 0 {
            deleted =
                self.free_surplus(calls, replicated).await.map_err(|error| error.to_string())?;
        }
        if totals.delete_list == 0 {
            return Ok(deleted);
        }
        loop {
            let page = self.page(group, after).await?;
            let mut deletions: Vec<BoxFuture<'_, _>> = Vec::new();
            for record in page.instances.iter().filter(|record| record.index <= replicated) {
                deletions.push(Box::pin(self.delete(group, record, replicated)));
            }
            let deletions = stream::iter(deletions).buffer_unordered(CONCURRENCY);
            let outcomes = deletions.filter_map(std::future::ready).collect().await;
            let (instances, leaves_shards) = Self::unlisted(outcomes);
            deleted += instances.len();
            self.remove_from_list(group, meta::DeletesDone { instances, leaves_shards }).await?;
            after = page.instances.last().and_then(|record| record.instance.as_ref()?.instance);
            if !page.more || after.is_none() {
                return Ok(deleted);
            }
        }
    }

    /// Returns the items that leave their list, and whether the sweeps must be told about them.
    pub(super) fn unlisted<T>(mut outcomes: Vec<(T, ShardDeletion)>) -> (Vec<T>, bool) {
        outcomes.retain(|(_, outcome)| *outcome != ShardDeletion::Pending);
        let leaves_shards =
            outcomes.iter().any(|(_, outcome)| *outcome == ShardDeletion::Abandoned);
        (outcomes.into_iter().map(|(item, _)| item).collect(), leaves_shards)
    }

    /// Deletes all shards of an instance. Returns `None` if it must be kept.
    async fn delete(
        &self,
        group: GroupId,
        record: &meta::DeleteRecord,
        replicated: u64,
    ) -> Option<(meta::InstanceId, ShardDeletion)> {
        let stored = record.instance.as_ref()?;
        if precedes_recovery(record.index, replicated)
            && !self.chunks.secure_successor(DatasourceId(group.0), stored).await
        {
            return None;
        }
        let instance = instance_id(stored.instance.as_ref()?);
        let mut worst = ShardDeletion::Done;
        for (shard, device) in (0..).zip(&stored.devices) {
            let key = ShardKey { instance, shard };
            let outcome =
                self.delete_shard(DeviceId(*device), key, Revision::MAX, record.since).await;
            worst = worst.max(outcome);
        }
        Some((instance_record(instance), worst))
    }

    /// Deletes a shard that was listed for deletion at the stamp `since`.
    pub(super) async fn delete_shard(
        &self,
        device: DeviceId,
        key: ShardKey,
        up_to: Revision,
        since: u64,
    ) -> ShardDeletion {
        let state = self.maps.current().view.state(device);
        if !state.is_gone() {
            self.worker.admit(1).await;
            match self.transport.delete_up_to(device, key, up_to).await {
                Ok(()) => {
                    self.worker.done(1);
                    return ShardDeletion::Done;
                }
                Err(error) => tracing::debug!(%device, %key, %error, "a shard is not deleted yet"),
            }
        }
        let waited = Duration::from_micros(clock_stamp().0.saturating_sub(since));
        match state {
            DeviceState::Lost => ShardDeletion::Done,
            _ if waited > WAITED_FOR_MAX => ShardDeletion::Abandoned,
            _ => ShardDeletion::Pending,
        }
    }

    async fn page(
        &self,
        group: GroupId,
        after: Option<meta::InstanceId>,
    ) -> Result<meta::DeletePage, String> {
        let query = meta::Query {
            what: Some(meta::query::What::Condemned(meta::CondemnedQuery { after, limit: PAGE })),
            reach: None,
        };
        let answer = self.metadata.query(group, query, Instant::now() + DEADLINE).await;
        match answer.map_err(|error| error.to_string())?.what {
            Some(meta::answer::What::Condemned(page)) => Ok(page),
            _other => Err("the group returned an unexpected reply type".into()),
        }
    }

    async fn remove_from_list(
        &self,
        group: GroupId,
        gone: meta::DeletesDone,
    ) -> Result<(), String> {
        if gone.instances.is_empty() {
            return Ok(());
        }
        let what = meta::content_command::What::DeletesDone(gone);
        let content = meta::ContentCommand { what: Some(what) };
        let command = meta::Command {
            what: Some(meta::command::What::Content(content)),
            ..meta::Command::default()
        };
        let done = self.metadata.propose(group, command, Instant::now() + DEADLINE).await;
        done.map(|_done| ()).map_err(|error| error.to_string())
    }
}

/// Returns true if the group was recovered from a loss of quorum between two log indexes. A
/// recovery skips `LOST_ENTRIES_MAX` indexes, far more than normal operation could use, so a gap of
/// that size reveals one.
pub(super) fn precedes_recovery(listed: u64, replicated: u64) -> bool {
    replicated.saturating_sub(listed) >= LOST_ENTRIES_MAX
}
