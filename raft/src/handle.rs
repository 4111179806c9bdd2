//! [`Metadata`], the only entry point to the replicated metadata. This file has its commands and
//! queries.

mod expiry;
mod lifecycle;
mod new_cluster;
mod observation;
mod repair;
mod services;

use std::fmt;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use futures_util::future::BoxFuture;
use skep_admission::fair_share::FairShares;
use skep_admission::out_of_line;
use skep_metadata::level::Level;
use skep_metadata::store::ReadState;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Answer, Command, Done, Outcome, Query, outcome};
use skep_placement::ids::{DatasourceId, GroupId, NodeId, Stamp};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::consensus::EarlyRead;
use crate::consensus::context::Context;
use crate::consensus::parts::allowances;
use crate::consensus::placement::first_voters;
use crate::consensus::requests::read::wait_until_fresh;
use crate::errors::{ProposeError, QueryError};
use crate::workers::{WorkerHandle, WorkerName, Workers};

/// The datasource that `InitCluster` creates for the common files.
pub(crate) const FIRST_DATASOURCE: DatasourceId = DatasourceId(1);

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
    /// Returns the registry of this node's background workers.
    #[must_use]
    pub fn workers(&self) -> &Workers {
        &self.context.workers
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
        let mut shares_quota = false;
        let mut is_open = group == GroupId::SYSTEM;
        if !is_open && let Ok(Some(record)) = self.system_stale().datasource(DatasourceId(group.0))
        {
            shares_quota = record.has_divided_quota();
            is_open = !record.awaits_voters;
        }
        if !is_open {
            out_of_line::boxed(|| first_voters::wait_until_open(&self.context, group, deadline))
                .await?;
        }
        // Without the box, this large future would enlarge that of every request that may write.
        let answered = if shares_quota {
            let work = allowances::propose(&self.context, &self.division, group, command, deadline);
            out_of_line::pinned(pin!(work)).await
        } else {
            self.propose_boxed(group, command, deadline).await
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

    /// Compiles the path of a command in this crate. See [`out_of_line`].
    fn propose_boxed(
        &self,
        group: GroupId,
        command: Command,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Outcome, ProposeError>> {
        out_of_line::boxed(|| self.context.propose(group, command, deadline))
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
        out_of_line::pinned(pin!(self.context.query(group, query, deadline))).await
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
        out_of_line::pinned(pin!(self.context.system(deadline))).await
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
        out_of_line::boxed(|| wait_until_fresh(&replica, deadline)).await?;
        Ok(replica.alarm.watch(replica.state.store().snapshot_for_walk()))
    }

    /// Returns the cluster's level as this node knows it. The real level may already be higher.
    #[must_use]
    pub fn level(&self) -> Level {
        self.context.directory().level
    }

    /// Returns the reason why this node must not act for clients at its known level, if any.
    #[must_use]
    pub fn level_refusal(&self) -> Option<String> {
        let directory = self.context.directory();
        let too_old = directory.level.check_served().err()?;
        Some(if directory.nodes.is_empty() {
            "this node has not received the cluster's metadata yet".to_owned()
        } else {
            too_old.to_string()
        })
    }

    /// Waits until this node knows a level at which it serves clients.
    pub async fn wait_until_served(&self) {
        while self.level().check_served().is_err() {
            tokio::time::sleep(crate::consensus::limits::RECONCILER_STEP_PAUSE).await;
        }
    }

    /// Returns the id of this node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.context.options.node
    }
}
