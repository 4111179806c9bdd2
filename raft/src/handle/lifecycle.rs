//! Starts and stops the replicas and tasks of a node.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_placement::ids::GroupId;

use super::Metadata;
use crate::consensus::Leadership;
use crate::consensus::context::Context;
use crate::consensus::housekeeping::store_files;
use crate::consensus::integrity::log_opening::{open_or_abandon_log, unusable};
use crate::consensus::integrity::{
    device_marks, diverged, rebuild, rejoin, rollback, spare_keeper,
};
use crate::consensus::leadership::hand_over::{HandOver, hand_over};
use crate::consensus::leadership::{clock_monitor, fitness, full_leader, pulse};
use crate::consensus::parts::growth;
use crate::consensus::placement::{groups, reconciler, system_placement};
use crate::consensus::requests::{forwarder, read_rounds};
use crate::consensus::transport::line;
use crate::errors::StartError;
use crate::options::{MetadataOptions, Peers};
use crate::wire::raft::v1::ElectionReason;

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
        Self::open_boxed(options, peers).await
    }

    /// Compiles Raft's core in this crate. See [`out_of_line`].
    fn open_boxed(
        options: MetadataOptions,
        peers: Arc<dyn Peers>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        out_of_line::boxed(|| Self::open(options, peers))
    }

    async fn open(options: MetadataOptions, peers: Arc<dyn Peers>) -> Result<Self, StartError> {
        options.validate().map_err(|faults| StartError::Options { faults })?;
        rollback::check_start(&options)?;
        let log = open_or_abandon_log(&options, peers.as_ref()).await?;
        let floor = rejoin::floor(&options).await.map_err(|error| unusable(&options, &error))?;
        let context = Arc::new(Context::new(options, peers, log, floor));
        clock_monitor::recall_removal(&context)
            .map_err(|error| unusable(&context.options, &error))?;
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
        let rounds = out_of_line::boxed(|| read_rounds::run(Arc::clone(&self.context)));
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner).spawn(rounds);
        system_placement::start(&self.context).await?;
        groups::start_known(&self.context).await?;
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.spawn(out_of_line::boxed(|| forwarder::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| {
            line::run(Arc::clone(&self.context.lines), self.context.stop.subscribe())
        }));
        tasks.spawn(out_of_line::boxed(|| pulse::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| groups::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| rebuild::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| rejoin::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| device_marks::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| spare_keeper::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| store_files::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| diverged::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| growth::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| full_leader::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| fitness::monitor::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| reconciler::run(Arc::clone(&self.context))));
        tasks.spawn(out_of_line::boxed(|| clock_monitor::run(Arc::clone(&self.context))));
        Ok(())
    }

    /// Transfers the leadership of each group that this node leads to an up-to-date member, if any.
    /// From then on, the node starts no election in a group that has other voters.
    pub async fn drain(&self) {
        self.context.is_draining.store(true, Ordering::Release);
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

    /// Closes incoming call streams once their pending calls are answered. Without this, a graceful
    /// server shutdown would never finish.
    pub fn end_lines(&self) {
        self.context.lines_end.send_replace(true);
    }

    /// Records whether the files of the log have vanished. Meanwhile, the groups that this node
    /// leads take only the commands that reading and a backup need.
    pub fn set_log_gone(&self, is_gone: bool) {
        self.context.is_log_gone.store(is_gone, Ordering::Relaxed);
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
