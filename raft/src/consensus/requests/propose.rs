//! Delivers a command to its group's leader and returns the outcome.
//!
//! The same (session, number) is retried until there is an outcome or the deadline passes, and the
//! group applies it at most once. The retry loop tracks whether any attempt *may* have been
//! proposed. If so, a failure is reported as "unknown", and otherwise as "unavailable".

use std::sync::Arc;

use prost::Message;
use skep_admission::Limit;
use skep_admission::fair_share::{Urgency, wait_for_turn};
use skep_metadata::wire::meta::v1::{
    Command, OpenSession, Outcome, Proposal, SessionOpened, command, outcome,
};
use skep_placement::ids::{GroupId, NodeId};
use tokio::time::Instant;

use super::forward::{Destination, ForwardError};
use super::without_log;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::reconciler::status_of;
use crate::consensus::replica::batcher::NoOutcome;
use crate::consensus::replica::leader_of;
use crate::consensus::transport::codec::optional_node;
use crate::errors::{ProposeError, QueryError};
use crate::wire::raft::v1::Status;

/// The result of one attempt.
enum ProposalAttempt {
    Outcome(Box<Outcome>),
    /// This attempt certainly did not propose the command.
    NotProposed(String),
    /// This other node is believed to lead.
    Redirect(NodeId),
    /// The command may have been proposed.
    MaybeProposed(String),
    /// This attempt did not propose the command, and an immediate retry would not help.
    Refused(ProposeError),
}

impl Context {
    /// Proposes a command in this process's session.
    pub(crate) fn propose(
        self: &Arc<Self>,
        group: GroupId,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<Outcome, ProposeError>> {
        // A command is large, so the futures and the leader's queue share one copy.
        let proposal = Arc::new(Proposal { command: Some(command), ..Proposal::default() });
        self.propose_and_count(group, proposal, deadline)
    }

    async fn propose_and_count(
        self: &Arc<Self>,
        group: GroupId,
        mut proposal: Arc<Proposal>,
        deadline: Instant,
    ) -> Result<Outcome, ProposeError> {
        if let Some(why) = self.removal.get() {
            return Err(ProposeError::unavailable(why));
        }
        let started = Instant::now();
        let result = self.propose_in_session(group, &mut proposal, deadline).await;
        let kind = match result.as_deref() {
            Ok(Outcome { what: Some(outcome::What::Rejection(_)), .. }) => "rejected",
            Ok(_) => "done",
            Err(ProposeError::Unavailable { .. }) => "unavailable",
            Err(ProposeError::Unknown { .. }) => "unknown",
            Err(ProposeError::TooBusy) => {
                Limit::Commands.count_refusal();
                "busy"
            }
            Err(_) => "other",
        };
        self.command_metrics.record(group, kind, started.elapsed());
        result.map(|outcome| *outcome)
    }

    async fn propose_in_session(
        self: &Arc<Self>,
        group: GroupId,
        proposal: &mut Arc<Proposal>,
        deadline: Instant,
    ) -> Result<Box<Outcome>, ProposeError> {
        let bytes = proposal.command.as_ref().map_or(0, Message::encoded_len);
        if bytes > limits::COMMAND_BYTES_MAX {
            let number = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
            return Err(ProposeError::TooLarge {
                bytes: number(bytes),
                limit: number(limits::COMMAND_BYTES_MAX),
            });
        }
        match self.ensure_group(group, deadline).await {
            Ok(()) => {}
            Err(QueryError::NoSuchGroup(group)) => return Err(ProposeError::NoSuchGroup(group)),
            Err(QueryError::Unavailable { why, retry_after }) => {
                return Err(ProposeError::Unavailable { why, retry_after });
            }
            Err(QueryError::TooLarge) => return Err(ProposeError::TooBusy),
        }
        if let Some(command) = &mut Arc::make_mut(proposal).command {
            self.admit_command(command, deadline).await?;
        }
        // An account's command is turned away without effect if the account has had its share of a
        // queue or a log entry. It is then proposed again, under a new number.
        let is_of_account = proposal.command.as_ref().and_then(Command::charged_account).is_some();
        let last_attempt =
            (deadline - limits::BUSY_DEADLINE_KEPT).min(Instant::now() + limits::BUSY_WAIT_MAX);
        let mut pause = limits::RETRY_PAUSE;
        let mut result = Err(ProposeError::TooBusy);
        loop {
            // Repeated attempts must not use up the session's numbers, which all accounts share.
            if pause == limits::RETRY_PAUSE || self.sessions.has_spare_numbers(group) {
                result = self.propose_with_new_number(group, proposal, deadline).await;
                // The outcomes of a whole batch arrive at once, and none of them needed a turn.
                wait_for_turn().await;
            }
            let next = Instant::now() + pause;
            let is_deferred = is_of_account && matches!(result, Err(ProposeError::TooBusy));
            if !is_deferred || next >= last_attempt || !self.sleep_until(next).await {
                return result;
            }
            Limit::Commands.count_wait();
            pause += pause / 2;
        }
    }

    async fn propose_with_new_number(
        self: &Arc<Self>,
        group: GroupId,
        proposal: &mut Arc<Proposal>,
        deadline: Instant,
    ) -> Result<Box<Outcome>, ProposeError> {
        let _urgency = Urgency::begin();
        let ticket =
            self.sessions.allocate(group, || Box::pin(self.open_session(group, deadline))).await?;
        let numbered = Arc::make_mut(proposal);
        (numbered.session, numbered.number) = (ticket.id, ticket.number);
        numbered.lowest_unanswered = ticket.lowest_unanswered;
        let outcome = self.propose_with_retries(group, proposal, deadline).await?;
        match outcome.what {
            Some(outcome::What::SessionExpired(_)) => {
                self.sessions.forget(group, ticket.id);
                Err(ProposeError::Unknown {
                    why: "the group has closed the session of this node".to_owned(),
                })
            }
            Some(outcome::What::GivenUp(_)) => Err(ProposeError::Unknown {
                why: "the command had already been abandoned".to_owned(),
            }),
            Some(outcome::What::Busy(_)) => Err(ProposeError::TooBusy),
            Some(_) => Ok(outcome),
            None => Err(ProposeError::Unknown { why: "the outcome is empty".to_owned() }),
        }
    }

    async fn open_session(
        self: &Arc<Self>,
        group: GroupId,
        deadline: Instant,
    ) -> Result<u64, ProposeError> {
        let open = OpenSession { node: self.options.node.0, boot: self.options.boot.0 };
        let command =
            Command { what: Some(command::What::OpenSession(open)), ..Command::default() };
        let opened =
            self.propose_without_session(group, command, deadline).await.map_err(|error| {
                match error {
                    // Only the opening of the session is in doubt. The caller's command was not
                    // proposed, and an unused session simply expires.
                    ProposeError::Unknown { why } => ProposeError::unavailable(why),
                    error => error,
                }
            })?;
        match opened.what {
            Some(outcome::What::SessionOpened(SessionOpened { session })) => Ok(session),
            Some(outcome::What::Rejection(rejection)) => Err(ProposeError::Rejected(rejection)),
            _ => Err(ProposeError::unavailable("the group did not open a session")),
        }
    }

    /// Proposes an idempotent command without a session.
    pub(crate) async fn propose_without_session(
        self: &Arc<Self>,
        group: GroupId,
        mut command: Command,
        deadline: Instant,
    ) -> Result<Outcome, ProposeError> {
        self.admit_command(&mut command, deadline).await?;
        let proposal = Arc::new(Proposal { command: Some(command), ..Proposal::default() });
        self.propose_with_retries(group, &proposal, deadline).await.map(|outcome| *outcome)
    }

    /// Retries until there is an outcome or the deadline passes.
    async fn propose_with_retries(
        self: &Arc<Self>,
        group: GroupId,
        proposal: &Arc<Proposal>,
        deadline: Instant,
    ) -> Result<Box<Outcome>, ProposeError> {
        let mut route = LeaderSearch::default();
        let mut maybe_proposed = None;
        let mut hops = 0;
        loop {
            let tried = tokio::time::timeout_at(
                deadline,
                self.try_once(group, proposal, &mut route, deadline),
            )
            .await;
            let mut pause = Instant::now() + limits::RETRY_PAUSE;
            let why = match tried {
                Ok(ProposalAttempt::Outcome(outcome)) => return Ok(outcome),
                Ok(ProposalAttempt::Redirect(node)) => {
                    hops += 1;
                    if hops % limits::HOPS_MAX != 0 {
                        pause = Instant::now();
                    }
                    format!("redirected to node {node}, which is not the leader yet")
                }
                Ok(ProposalAttempt::NotProposed(why)) => why,
                Ok(ProposalAttempt::Refused(error)) => match maybe_proposed {
                    None => return Err(error),
                    Some(_) => error.to_string(),
                },
                Ok(ProposalAttempt::MaybeProposed(why)) => {
                    maybe_proposed = Some(why.clone());
                    why
                }
                // The interrupted attempt may have proposed the command.
                Err(_elapsed) => {
                    return Err(ProposeError::Unknown {
                        why: maybe_proposed.unwrap_or_else(|| "no answer in time".to_owned()),
                    });
                }
            };
            if pause >= deadline {
                return Err(match maybe_proposed {
                    Some(why) => ProposeError::Unknown { why },
                    None => ProposeError::unavailable(why),
                });
            }
            if self.is_stopping() {
                return Err(match maybe_proposed {
                    Some(why) => ProposeError::Unknown { why },
                    None => ProposeError::unavailable("this node is shutting down"),
                });
            }
            tokio::time::sleep_until(pause).await;
        }
    }

    async fn try_once(
        self: &Arc<Self>,
        group: GroupId,
        proposal: &Arc<Proposal>,
        route: &mut LeaderSearch,
        deadline: Instant,
    ) -> ProposalAttempt {
        let Some(target) = route.next(self, group) else {
            route.tried += 1;
            return ProposalAttempt::NotProposed("the group has no leader".to_owned());
        };
        let tried = if target == self.options.node {
            self.propose_local(group, Arc::clone(proposal)).await
        } else {
            Box::pin(self.propose_remote(target, group, proposal, deadline)).await
        };
        match &tried {
            ProposalAttempt::Outcome(_) => self.set_leader_hint(group, Some(target)),
            ProposalAttempt::Redirect(node) => route.hint = Some(*node),
            ProposalAttempt::NotProposed(_) | ProposalAttempt::MaybeProposed(_) => {
                route.tried += 1;
                route.failed = Some(target);
                self.set_leader_hint(group, None);
            }
            ProposalAttempt::Refused(_) => {}
        }
        tried
    }

    async fn propose_local(&self, group: GroupId, proposal: Arc<Proposal>) -> ProposalAttempt {
        match self.propose_at_leader(group, proposal).await {
            Ok(outcome) => ProposalAttempt::Outcome(Box::new(outcome)),
            Err(NoOutcome::NotLeader(Some(node))) if node != self.options.node => {
                ProposalAttempt::Redirect(node)
            }
            Err(NoOutcome::NotLeader(_) | NoOutcome::NoReplica) => ProposalAttempt::NotProposed(
                "the group has no leader that a quorum follows".to_owned(),
            ),
            Err(NoOutcome::Busy) => ProposalAttempt::Refused(ProposeError::TooBusy),
            Err(NoOutcome::NoSpace) => ProposalAttempt::Refused(ProposeError::NoSpace),
            Err(NoOutcome::LogGone) => {
                ProposalAttempt::Refused(ProposeError::unavailable(without_log::REFUSAL))
            }
            Err(NoOutcome::Unknown(why)) => ProposalAttempt::MaybeProposed(why),
        }
    }

    /// Proposes a command if the local replica leads its group.
    pub(crate) async fn propose_at_leader(
        &self,
        group: GroupId,
        proposal: Arc<Proposal>,
    ) -> Result<Outcome, NoOutcome> {
        let replica = self.replica(group).filter(|replica| !replica.alarm.is_halted());
        let replica = replica.ok_or(NoOutcome::NoReplica)?;
        match leader_of(&replica.raft) {
            Some((leader, _)) if leader == replica.id => {}
            other => return Err(NoOutcome::NotLeader(other.map(|(_, node)| node))),
        }
        let is_log_gone = self.is_log_gone.load(std::sync::atomic::Ordering::Relaxed);
        if is_log_gone && !proposal.command.as_ref().is_some_and(without_log::admits) {
            return Err(NoOutcome::LogGone);
        }
        if self.log.pressure().borrow().full {
            return Err(NoOutcome::Busy);
        }
        let room = replica.quorum_room_bytes.load(std::sync::atomic::Ordering::Relaxed);
        let command = proposal.command.as_ref().filter(|command| self.space.admits(command, room));
        let disk_room = self.space.set_room_aside(command.ok_or(NoOutcome::NoSpace)?, room);
        replica.waits.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        replica.batcher.propose(proposal, disk_room.ok_or(NoOutcome::Busy)?).await
    }

    /// Waits until this node learns of a new leader other than the destination. Without
    /// this, an attempt sent to a hung leader just before an election would use up the deadline.
    async fn wait_for_other_leader(self: &Arc<Self>, destination: Destination) {
        if self.replica(destination.group).is_none() {
            tokio::time::sleep(self.options.election_timeout_min / 2).await;
            return Box::pin(self.ask_for_other_leader(destination)).await;
        }
        let leader = || Some(leader_of(&self.replica(destination.group)?.raft)?.1);
        let before = leader();
        loop {
            tokio::time::sleep(limits::LEADER_CHECK_INTERVAL).await;
            if leader().is_some_and(|node| node != destination.node && Some(node) != before) {
                return;
            }
        }
    }

    /// Asks the group's other replicas until one of them leads.
    async fn ask_for_other_leader(self: &Arc<Self>, Destination { group, node }: Destination) {
        loop {
            let mut others = self.directory().holders(group, self.options.node);
            others.retain(|other| *other != node);
            for other in others {
                let status = status_of(self, other, group).await;
                if status.is_some_and(|status| status.leader == status.raft_id) {
                    return;
                }
            }
            tokio::time::sleep(self.options.heartbeat).await;
        }
    }

    async fn propose_remote(
        self: &Arc<Self>,
        node: NodeId,
        group: GroupId,
        proposal: &Proposal,
        deadline: Instant,
    ) -> ProposalAttempt {
        let destination = Destination { group, node };
        let sent = tokio::select! {
            biased;
            sent = self.forwards.send(destination, Box::new(proposal.clone()), deadline) => sent,
            () = self.wait_for_other_leader(destination) => {
                Err(ForwardError::MaybeProposed(format!("node {node} is no longer the leader")))
            }
        };
        let reply = match sent {
            Ok(reply) => reply,
            Err(ForwardError::NotProposed(why)) => return ProposalAttempt::NotProposed(why),
            Err(ForwardError::MaybeProposed(why)) => return ProposalAttempt::MaybeProposed(why),
            Err(ForwardError::Busy) => return ProposalAttempt::Refused(ProposeError::TooBusy),
        };
        let status = reply.status();
        let said = || {
            format!(
                "node {node}: {}",
                if reply.detail.is_empty() { status.as_str_name() } else { &reply.detail }
            )
        };
        match (status, reply.outcome) {
            (Status::Ok, Some(outcome)) => ProposalAttempt::Outcome(Box::new(outcome)),
            (Status::NotLeader, _) => match optional_node(reply.leader_node) {
                Some(leader) if leader != node => ProposalAttempt::Redirect(leader),
                _ => ProposalAttempt::NotProposed(said()),
            },
            (Status::TooBusy, _) => ProposalAttempt::Refused(ProposeError::TooBusy),
            (Status::NoSpace, _) => ProposalAttempt::Refused(ProposeError::NoSpace),
            (
                Status::NoReplica
                | Status::Unavailable
                | Status::WrongGeneration
                | Status::TooLarge,
                _,
            ) => ProposalAttempt::NotProposed(said()),
            (Status::Ok | Status::Unknown | Status::Unspecified, _) => {
                ProposalAttempt::MaybeProposed(said())
            }
        }
    }
}

/// The state of the search for a group's leader.
#[derive(Default)]
pub(crate) struct LeaderSearch {
    /// The node named by the last redirect.
    hint: Option<NodeId>,
    /// The number of attempts that found no leader.
    tried: usize,
    /// The target of the last failed attempt. It may hang, so another node is asked next.
    failed: Option<NodeId>,
}

impl LeaderSearch {
    /// Returns the next node to try: the redirect target, else the known leader, else each node
    /// with a replica in turn.
    fn next(&mut self, context: &Context, group: GroupId) -> Option<NodeId> {
        if let Some(hint) = self.hint.take() {
            return Some(hint);
        }
        // A lagging replica may name a stale leader, so ignore it on every second attempt.
        if self.tried.is_multiple_of(2) {
            let known = context
                .replica(group)
                .and_then(|replica| leader_of(&replica.raft))
                .map(|(_, node)| node);
            if let Some(node) = known.or_else(|| context.leader_hint(group)) {
                return Some(node);
            }
        }
        self.next_holder(context, group)
    }

    /// Cycles through the nodes with a replica, starting in this node's zone.
    pub(crate) fn next_holder(&mut self, context: &Context, group: GroupId) -> Option<NodeId> {
        let own = context.options.node;
        let directory = context.directory();
        let mut holders = directory.holders(group, own);
        // A new node gets the map only once the leader can call it, so it must be able to correct
        // its address without one. Every node has a replica of the system group.
        if group == GroupId::SYSTEM && !directory.nodes.contains_key(&own) {
            holders.extend(context.peers.known().into_iter().filter(|node| *node != own));
        }
        if holders.len() > 1 {
            holders.retain(|node| Some(*node) != self.failed);
        }
        let turn = (self.tried / 2).checked_rem(holders.len())?;
        holders.get(turn).copied()
    }
}
