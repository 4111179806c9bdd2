//! Hands over the groups of a node that has become a poor leader.
//!
//! Without a better voter, the node logs a warning and keeps leading: a group whose leadership
//! keeps bouncing serves no requests.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use skep_placement::ids::GroupId;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::clocks::ClockOffsets;
use super::hand_over::{HandOver, Successor, hand_over};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::wire::raft::v1::ElectionReason;

/// The reason why this node is a poor leader.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shortcoming {
    Clock,
    DiskFull,
    SlowDisk,
    Unreachable,
    /// Another voter can talk to more nodes.
    FewerLinks,
}

impl Shortcoming {
    fn reason(self) -> ElectionReason {
        match self {
            Self::Clock => ElectionReason::Clock,
            Self::DiskFull => ElectionReason::DiskFull,
            Self::SlowDisk => ElectionReason::SlowDisk,
            Self::Unreachable | Self::FewerLinks => ElectionReason::Unreachable,
        }
    }

    /// Returns the time between two attempts in one group.
    fn pause(self) -> Duration {
        match self {
            Self::Clock => limits::CLOCK_HAND_OVER_PAUSE,
            Self::DiskFull => limits::SPACE_HAND_OVER_PAUSE,
            Self::SlowDisk | Self::Unreachable | Self::FewerLinks => limits::HAND_OVER_DEADLINE * 2,
        }
    }
}

impl fmt::Display for Shortcoming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Clock => "this node's clock is off",
            Self::DiskFull => "this node's data folder is nearly full",
            Self::SlowDisk => "this node's log syncs far more slowly than the others'",
            Self::Unreachable => "this node's calls are slow or go only one way",
            Self::FewerLinks => "this node cannot talk to all running nodes",
        })
    }
}

/// The attempts of one monitor. They run side by side, so that no group waits for another.
#[derive(Default)]
pub(super) struct Resignations {
    paused_until: BTreeMap<GroupId, Instant>,
    running: JoinSet<()>,
}

impl Resignations {
    /// Begins to hand a group over if this node leads it, unless it has just tried.
    pub(super) fn begin(&mut self, context: &Context, replica: Arc<Replica>, why: Shortcoming) {
        while self.running.try_join_next().is_some() {}
        let now = Instant::now();
        let is_paused = self.paused_until.get(&replica.group).is_some_and(|until| now < *until);
        if replica.leads() && !is_paused {
            self.paused_until.insert(replica.group, now + why.pause());
            self.running.spawn(resign(replica, why, context.clocks.offsets()));
        }
    }
}

async fn resign(replica: Arc<Replica>, why: Shortcoming, offsets: ClockOffsets) {
    let group = replica.group;
    let view = replica.fitness.view();
    let is_better = |successor: &Successor| {
        let links = view.compare_links(successor.node);
        successor.behind.is_some_and(|behind| behind <= limits::CAUGHT_UP_ENTRIES)
            && view.may_lead(successor.node)
            && match why {
                // Even a wrong clock or a full disk is better than a leader that serves nobody.
                Shortcoming::SlowDisk | Shortcoming::Unreachable => true,
                Shortcoming::FewerLinks => offsets.may_lead(successor.node) && links.is_gt(),
                Shortcoming::Clock | Shortcoming::DiskFull => {
                    offsets.may_lead(successor.node) && links.is_ge()
                }
            }
    };
    match hand_over(&replica, why.reason(), is_better).await {
        HandOver::Done | HandOver::TakenByAnother => {
            tracing::warn!(%group, "{why}; handed leadership over");
        }
        HandOver::NoSuccessor => {
            tracing::warn!(%group, "{why}, and no up-to-date voter is fit to take over");
        }
        HandOver::NotTaken => {
            tracing::warn!(%group, "{why}; asked a voter to take over, but heard of no new leader");
        }
    }
}
