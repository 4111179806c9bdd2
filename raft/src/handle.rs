//! [`Metadata`], the only entry point to the replicated metadata: commands, queries, leadership and
//! the gRPC services for other nodes.

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use skep_metadata::keys::TotalsKey;
use skep_metadata::level::Level;
use skep_metadata::state::read;
use skep_metadata::store::ReadState;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Answer, ClusterCommand, Command, CreateFolder, Done, EntryPath, GroupTotals, InitCluster,
    Outcome, Query, RootOf, ScrubRecord, TreeCommand, cluster_command, command, outcome,
    tree_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId, NodeId, Stamp};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::integrity::log_opening::{open_or_abandon_log, unusable};
use crate::consensus::integrity::{
    device_marks, diverged, rebuild, rejoin, rollback, spare_keeper,
};
use crate::consensus::leadership::hand_over::{HandOver, hand_over};
use crate::consensus::leadership::{clock_monitor, full_leader, pulse};
use crate::consensus::parts::{allowances, growth};
use crate::consensus::placement::{first_voters, groups, reconciler, system_placement};
use crate::consensus::replica::{recount, replicated, status};
use crate::consensus::requests::read::wait_until_fresh;
use crate::consensus::requests::{forwarder, read_rounds};
use crate::consensus::transport::{direct_line, line};
use crate::consensus::{EarlyRead, Leadership, MetadataService, RaftService, limits};
use crate::errors::{ProposeError, QueryError, StartError};
use crate::fair_share::FairShares;
use crate::options::{LineConnection, MetadataOptions, PeerIdentity, Peers};
use crate::recovery::{Choice, RecoverError, Recovered, Survey};
use crate::types::MemberNode;
use crate::wire::raft::v1::metadata_server::MetadataServer;
use crate::wire::raft::v1::raft_server::RaftServer;
use crate::wire::raft::v1::{ElectionReason, ReplicaStatus};
use crate::workers::{WorkerHandle, WorkerName, Workers};

/// The datasource that `InitCluster` creates for the common files.
pub(crate) const FIRST_DATASOURCE: DatasourceId = DatasourceId(1);
/// The name of the common files folder in that datasource.
const COMMON_FOLDER: &str = "common-files";
/// The datasource that `InitCluster` creates for the homes.
const PERSONAL_DATASOURCE: DatasourceId = DatasourceId(2);

/// The result of a successful command.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposed {
    /// The command's stamp.
    pub stamp: Stamp,
    /// The index of the command's entry in the group's log.
    pub index: u64,
    /// The value that the state machine returned.
    pub done: Done,
}

/// A handle to a node's metadata. Clones share their state. Call [`Metadata::close`] before
/// dropping the last one.
#[derive(Clone)]
pub struct Metadata {
    context: Arc<Context>,
    tasks: Arc<Mutex<JoinSet<()>>>,
    /// Held while this node divides a datasource's quota among its parts.
    division: Arc<tokio::sync::Mutex<()>>,
}

impl fmt::Debug for Metadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metadata").field("context", &self.context).finish_non_exhaustive()
    }
}

impl Metadata {
    /// Opens the log and starts every replica that exists on this node.
    ///
    /// # Errors
    /// The options are invalid, or the log or a replica's folder is unusable. The message is meant
    /// for the operator, and the node must not serve requests.
    pub async fn start(
        options: MetadataOptions,
        peers: Arc<dyn Peers>,
    ) -> Result<Self, StartError> {
        options.validate().map_err(|faults| StartError::Options { faults })?;
        rollback::check_start(&options)?;
        let log = open_or_abandon_log(&options, peers.as_ref()).await?;
        let floor = rejoin::floor(&options).await.map_err(|error| unusable(&options, &error))?;
        let context = Arc::new(Context::new(options, peers, log, floor));
        let metadata = Self { context, tasks: Arc::default(), division: Arc::default() };
        match metadata.start_replicas().await {
            Ok(()) => Ok(metadata),
            Err(error) => {
                metadata.close().await;
                Err(error)
            }
        }
    }

    async fn start_replicas(&self) -> Result<(), StartError> {
        let rounds = read_rounds::run(Arc::clone(&self.context));
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner).spawn(rounds);
        system_placement::start(&self.context).await?;
        groups::start_known(&self.context).await?;
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.spawn(forwarder::run(Arc::clone(&self.context)));
        tasks.spawn(line::run(Arc::clone(&self.context.lines), self.context.stop.subscribe()));
        tasks.spawn(pulse::run(Arc::clone(&self.context)));
        tasks.spawn(groups::run(Arc::clone(&self.context)));
        tasks.spawn(rebuild::run(Arc::clone(&self.context)));
        tasks.spawn(rejoin::run(Arc::clone(&self.context)));
        tasks.spawn(device_marks::run(Arc::clone(&self.context)));
        tasks.spawn(spare_keeper::run(Arc::clone(&self.context)));
        tasks.spawn(diverged::run(Arc::clone(&self.context)));
        tasks.spawn(growth::run(Arc::clone(&self.context)));
        tasks.spawn(full_leader::run(Arc::clone(&self.context)));
        tasks.spawn(reconciler::run(Arc::clone(&self.context)));
        tasks.spawn(clock_monitor::run(Arc::clone(&self.context)));
        Ok(())
    }

    /// Returns the registry of this node's background workers.
    #[must_use]
    pub fn workers(&self) -> &Workers {
        &self.context.workers
    }

    /// Returns the bytes that this node's data folder can still take before it counts as full.
    #[must_use]
    pub fn room_bytes(&self) -> u64 {
        self.context.space.room_bytes()
    }

    /// Returns the accounts' shares of this node's threads.
    #[must_use]
    pub fn shares(&self) -> &FairShares {
        &self.context.shares
    }

    /// Returns the handle through which a background worker reports and is controlled.
    #[must_use]
    pub fn worker(&self, name: WorkerName) -> WorkerHandle {
        self.context.workers.get(name)
    }

    /// Initialises a cluster: makes this node the only member of the system group and applies
    /// `command` as its first command.
    ///
    /// # Errors
    /// See [`Metadata::propose`]. An initialised cluster rejects the command. After any error,
    /// start over with an empty folder.
    pub async fn init_cluster(&self, command: InitCluster) -> Result<Proposed, ProposeError> {
        let replica = self
            .context
            .replica(GroupId::SYSTEM)
            .ok_or_else(|| ProposeError::unavailable("this node is closed"))?;
        let node = MemberNode::from(self.context.options.node);
        self.context.clocks.begin_cluster();
        replica
            .initialize(node)
            .await
            .map_err(|fatal| ProposeError::unavailable(fatal.to_string()))?;
        let (workspace, folder) = (command.common_workspace.clone(), command.common_folder.clone());
        let cluster = ClusterCommand { what: Some(cluster_command::What::Init(command)) };
        let command = Command { what: Some(command::What::Cluster(cluster)), ..Command::default() };
        let begun = self
            .propose(GroupId::SYSTEM, command, Instant::now() + limits::CHANGE_DEADLINE)
            .await?;
        self.make_common_folder(workspace, folder).await?;
        Ok(begun)
    }

    /// Creates the root folder of the common files workspace. Its datasource has only just been
    /// created, so this retries until the group is available.
    async fn make_common_folder(&self, workspace: Bytes, entry: Bytes) -> Result<(), ProposeError> {
        let path = EntryPath {
            base: Bytes::copy_from_slice(&EntryId::ROOT.0),
            names: vec![COMMON_FOLDER.to_owned()],
        };
        let root_of = Some(RootOf { workspace, slug: COMMON_FOLDER.to_owned() });
        let folder = CreateFolder {
            path: Some(path),
            entry,
            existing_ok: true,
            root_of,
            ..CreateFolder::default()
        };
        let tree = TreeCommand { what: Some(tree_command::What::CreateFolder(folder)) };
        let command = Command { what: Some(command::What::Tree(tree)), ..Command::default() };
        let deadline = Instant::now() + limits::FIRST_DATASOURCE_WAIT;
        loop {
            let made = self.propose(FIRST_DATASOURCE.into(), command.clone(), deadline).await;
            match made {
                // Retrying is safe: creating the folder with the same id is idempotent.
                Err(
                    ProposeError::NoSuchGroup(_)
                    | ProposeError::Unavailable { .. }
                    | ProposeError::Unknown { .. },
                ) if Instant::now() < deadline
                    && self
                        .context
                        .sleep_until(Instant::now() + limits::FIRST_DATASOURCE_LOOK)
                        .await => {}
                made => return made.map(|_done| ()),
            }
        }
    }

    /// Applies a command exactly once, forwarding it to the group's leader if necessary.
    ///
    /// # Errors
    /// See [`ProposeError`]. After `Unknown` the command may have taken effect. After any other
    /// error it has not.
    ///
    /// # Cancel safety
    /// If the future is dropped, the command may or may not be applied, but never after this
    /// process's next command in the same group.
    pub async fn propose(
        &self,
        group: GroupId,
        command: Command,
        deadline: Instant,
    ) -> Result<Proposed, ProposeError> {
        // Without the box, this large future would enlarge that of every request that may write.
        let answered = if allowances::apply_to(&self.context, group) {
            allowances::propose(&self.context, &self.division, group, command, deadline).await
        } else {
            Box::pin(self.context.propose(group, command, deadline)).await
        };
        match answered? {
            Outcome { stamp, index, what: Some(outcome::What::Done(done)) } => {
                Ok(Proposed { stamp: Stamp(stamp), index, done })
            }
            Outcome { what: Some(outcome::What::Rejection(rejection)), .. } => {
                Err(ProposeError::Rejected(rejection))
            }
            Outcome { stamp, index, what: Some(outcome::What::SessionOpened(opened)) } => {
                let done = Done { number: opened.session, ..Done::default() };
                Ok(Proposed { stamp: Stamp(stamp), index, done })
            }
            Outcome { what, .. } => Err(ProposeError::Unknown {
                why: format!("the outcome {what:?} does not fit the command"),
            }),
        }
    }

    /// Runs a linearizable query: it sees every command acknowledged before this call.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn query(
        &self,
        group: GroupId,
        query: Query,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        self.context.query(group, query, deadline).await
    }

    /// Begins a linearizable read whose query is not known yet. Returns `None` while this node has
    /// no state of the system group.
    #[must_use]
    pub fn begin_read(&self, group: GroupId) -> Option<EarlyRead> {
        EarlyRead::begin(&self.context, group)
    }

    /// Returns an immutable view of the system group that includes every command acknowledged
    /// before this call.
    ///
    /// # Errors
    /// No such view is available before the deadline.
    pub async fn system(&self, deadline: Instant) -> Result<SystemView, QueryError> {
        self.context.system(deadline).await
    }

    /// Returns a possibly stale view of the local system replica. Use it for the cluster map,
    /// placement and status, but never to check rights.
    #[must_use]
    pub fn system_stale(&self) -> SystemView {
        self.context.system_stale()
    }

    /// Returns all rows of a group, including every command acknowledged before this call.
    ///
    /// # Errors
    /// This node has no intact replica of the group, or it does not catch up before the deadline.
    pub async fn snapshot(
        &self,
        group: GroupId,
        deadline: Instant,
    ) -> Result<Box<dyn ReadState>, QueryError> {
        let absent = || QueryError::unavailable("this node has no replica of the group");
        let replica = self.context.replica(group).ok_or_else(absent)?;
        if let Some(damage) = replica.alarm.damage() {
            return Err(QueryError::unavailable(format!(
                "the replica is damaged: {}",
                damage.cause
            )));
        }
        wait_until_fresh(&replica, deadline).await?;
        Ok(replica.watched_state())
    }

    /// Returns true from the abandoning of a log until the groups have their voters again.
    #[must_use]
    pub fn is_rejoining(&self) -> bool {
        self.context.is_rejoining.load(Ordering::Acquire)
    }

    /// Returns the cluster's level as this node knows it. The real level may already be higher.
    #[must_use]
    pub fn level(&self) -> Level {
        self.context.directory().level
    }

    /// Returns the id of this node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.context.options.node
    }

    /// Watches the applied index of the local system replica.
    #[must_use]
    pub fn watch_system(&self) -> watch::Receiver<u64> {
        self.context.system_applied.subscribe()
    }

    /// Watches the applied index of a group's local replica. Returns `None` if there is none.
    #[must_use]
    pub fn watch_applied(&self, group: GroupId) -> Option<watch::Receiver<u64>> {
        self.context.replica(group).map(|replica| replica.state.applied())
    }

    /// Returns the status of this node's replicas.
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replicas themselves"
    )]
    pub async fn replicas(&self) -> Vec<ReplicaStatus> {
        status::of_all(&self.context)
    }

    /// Waits for a limited time until a datasource that this node has created is replicated.
    pub async fn wait_for_first_voters(&self, datasource: DatasourceId) {
        first_voters::wait(&self.context, datasource.into()).await;
    }

    /// Returns the same as [`Self::replicas`], for callers that cannot wait.
    #[must_use]
    pub fn local_replicas(&self) -> Vec<ReplicaStatus> {
        status::of_all(&self.context)
    }

    /// Returns the possibly stale totals of a group's local replica, if there is a readable one.
    #[must_use]
    pub fn totals_stale(&self, group: GroupId) -> Option<GroupTotals> {
        let state = self.context.replica(group)?.watched_state();
        read::get(state.as_ref(), &TotalsKey {}).ok().map(Option::unwrap_or_default)
    }

    /// Spreads the personal files of a new cluster, and waits for their parts.
    ///
    /// # Errors
    /// See [`Metadata::propose`]. The call can be repeated.
    pub async fn spread_homes(&self) -> Result<(), ProposeError> {
        let deadline = Instant::now() + limits::FIRST_DATASOURCE_WAIT;
        growth::spread(&self.context, PERSONAL_DATASOURCE, deadline).await?;
        let are_open = growth::wait(&self.context, deadline).await;
        are_open.then_some(()).ok_or_else(|| ProposeError::unavailable("the parts did not start"))
    }

    /// Waits for a limited time until all datasources have their parts. Returns true if they do.
    pub async fn wait_for_parts(&self) -> bool {
        growth::wait(&self.context, Instant::now() + limits::FIRST_VOTERS_WAIT).await
    }

    /// Returns the possibly stale scrub record of a group's local replica, if there is one.
    #[must_use]
    pub fn scrub_record(&self, group: GroupId) -> Option<ScrubRecord> {
        self.context.replica(group)?.scrub_record()
    }

    /// Returns true if this node believes that it leads the group.
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replica itself"
    )]
    pub async fn is_leader(&self, group: GroupId) -> bool {
        self.context.replica(group).is_some_and(|replica| replica.leads())
    }

    /// Returns the log index that every voter of a group has reached, or `None` unless this node
    /// leads the group.
    ///
    /// Ignores voters that have been unresponsive for longer than the grace period
    /// (`collect_after`).
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replicas themselves"
    )]
    pub async fn replicated_index(&self, group: GroupId) -> Option<u64> {
        replicated::by_all_voters(
            self.context.replica(group)?.as_ref(),
            self.context.options.collect_after,
        )
    }

    /// Watches this node's leadership of a group, for workers that run only on the leader.
    #[must_use]
    pub fn watch_leader(&self, group: GroupId) -> watch::Receiver<Leadership> {
        self.context.leadership(group).subscribe()
    }

    /// Returns the time that the nodes' clocks agree on, in microseconds since the Unix epoch, or
    /// `None` until it is known. One wrong clock does not move it.
    #[must_use]
    pub fn cluster_time(&self) -> Option<u64> {
        self.context.clocks.now()
    }

    /// Returns how far this node's clock is ahead of its peers' median, in microseconds, or `None`
    /// until a peer has reported its time.
    #[must_use]
    pub fn clock_offset_micros(&self) -> Option<i64> {
        self.context.clocks.offsets().own()
    }

    /// Returns how far a node's clock is ahead of the median of all sampled clocks, in
    /// microseconds.
    #[must_use]
    pub fn clock_offset_micros_of(&self, node: NodeId) -> Option<i64> {
        if node == self.context.options.node {
            self.clock_offset_micros()
        } else {
            self.context.clocks.offsets().of(node)
        }
    }

    /// Returns the service that replicas on other nodes call.
    #[must_use]
    pub fn raft_service(&self) -> RaftServer<RaftService> {
        let service = RaftServer::new(RaftService { context: Arc::clone(&self.context) });
        service
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX)
    }

    /// Returns the service that gateways on other nodes call.
    #[must_use]
    pub fn metadata_service(&self) -> MetadataServer<MetadataService> {
        let service = MetadataServer::new(MetadataService { context: Arc::clone(&self.context) });
        service
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX)
    }

    /// Serves the small calls of another node on a connection of their own, until it closes.
    pub async fn serve_line(&self, caller: PeerIdentity, connection: impl LineConnection) {
        direct_line::serve(Arc::clone(&self.context), caller, connection).await;
    }

    /// Collects the state of a group's replicas from every node. Needs no quorum in any group.
    pub async fn survey(&self, group: GroupId) -> Survey {
        self.context.survey_group(group).await
    }

    /// Recovers a group that has lost its quorum from the replica that a survey chose. Entries that
    /// only other replicas had are lost.
    ///
    /// # Errors
    /// See [`RecoverError`]. After `Refused` or `Changed`, nothing was modified. After `Failed`,
    /// repeating the call resumes the recovery.
    pub async fn recover(&self, group: GroupId, choice: Choice) -> Result<Recovered, RecoverError> {
        self.context.recover_group(group, choice).await
    }

    /// Transfers the leadership of each group that this node leads to an up-to-date member, if any.
    pub async fn drain(&self) {
        let mut transfers = Vec::new();
        for replica in self.context.replicas() {
            transfers.extend(replica.leads().then_some(async move {
                let result = hand_over(&replica, ElectionReason::Shutdown, |_any_voter| true).await;
                if matches!(result, HandOver::NoSuccessor | HandOver::NotTaken) {
                    tracing::warn!(group = %replica.group, "leadership could not be handed over");
                }
            }));
        }
        futures_util::future::join_all(transfers).await;
    }

    /// Recounts the references and indexes of each local replica, and returns the violated
    /// invariants by group. It holds a group's whole tree in memory.
    pub async fn recount(&self) -> Vec<(GroupId, Vec<String>)> {
        let mut found = Vec::new();
        for replica in self.context.replicas() {
            found.push((replica.group, recount::recount(replica).await));
        }
        found
    }

    /// Closes incoming call streams once their pending calls are answered. Without this, a graceful
    /// server shutdown would never finish.
    pub fn end_lines(&self) {
        self.context.lines_end.send_replace(true);
    }

    /// Stops all tasks, all replicas and the log, and waits for them.
    pub async fn close(&self) {
        self.context.stop.send_replace(true);
        let mut tasks =
            std::mem::take(&mut *self.tasks.lock().unwrap_or_else(PoisonError::into_inner));
        while tasks.join_next().await.is_some() {}
        let groups: Vec<GroupId> =
            self.context.replicas().iter().map(|replica| replica.group).collect();
        for group in groups {
            if let Some(replica) = self.context.take_replica(group) {
                replica.stop().await;
                self.context.leadership(group).send_replace(Leadership::default());
            }
        }
        let context = Arc::clone(&self.context);
        if tokio::task::spawn_blocking(move || context.log.close()).await.is_err() {
            tracing::error!("the log did not close cleanly");
        }
    }
}
