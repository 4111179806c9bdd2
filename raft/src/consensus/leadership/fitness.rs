//! Finds the nodes that only half work: their calls go one way, or their log does not sync.
//!
//! Raft replaces only a leader that falls silent. So all nodes exchange reports ([`exchange`]),
//! from which each draws the same conclusions ([`view`]) and acts on them ([`monitor`]).
//!
//! Invariant: **fitness only moves leaders and informs the operator.** It never decides a read or a
//! commit, so a wrong conclusion costs time, but no data.

mod disk_probe;
pub(crate) mod exchange;
pub(crate) mod monitor;
mod node_fault;
mod slow_link;
pub(crate) mod view;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use skep_placement::ids::NodeId;
use tokio::time::Instant;

use self::slow_link::RoundTrips;
use self::view::{FitnessView, PeerView};
use crate::consensus::replica::config;
use crate::consensus::transport::latency::lower_median;
use crate::options::MetadataOptions;
use crate::wire::raft::v1::FitnessReport;

/// A busy peer can be silent for this long, however short the election timeout is.
const PATIENCE_MIN: Duration = Duration::from_secs(2);
/// A busy disk can be this slow, however short the election timeout is.
const SLOW_SYNC_MIN: Duration = Duration::from_millis(600);

/// The reports of the peers, and this node's latest conclusions.
#[derive(Debug)]
pub(crate) struct Fitness {
    /// The silence after which calls in one direction count as failing.
    patience: Duration,
    peers: Mutex<BTreeMap<NodeId, Contact>>,
    view: Mutex<Arc<FitnessView>>,
}

#[derive(Debug, Default)]
struct Contact {
    answers: Streak,
    calls: Streak,
    round_trips: RoundTrips,
    report: Option<FitnessReport>,
    /// The time at which the peer last answered a padded call.
    took_padding_at: Option<Instant>,
}

/// A series of messages without a gap that exceeds the patience.
#[derive(Debug, Default)]
struct Streak(Option<std::ops::Range<Instant>>);

/// The state of the calls in one direction between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flow {
    Silent,
    /// Calls have only just begun to succeed, so those in the other direction may soon follow.
    Beginning,
    Steady,
}

impl Streak {
    fn extend(&mut self, now: Instant, patience: Duration) {
        let unbroken = self.0.take().filter(|streak| now - streak.end <= patience);
        self.0 = Some(unbroken.map_or(now, |streak| streak.start)..now);
    }

    fn flow(&self, now: Instant, patience: Duration) -> Flow {
        match self.0.as_ref().filter(|streak| now - streak.end <= patience) {
            None => Flow::Silent,
            Some(streak) if streak.end - streak.start < patience * 2 => Flow::Beginning,
            Some(_) => Flow::Steady,
        }
    }
}

impl Fitness {
    pub(crate) fn new(options: &MetadataOptions) -> Self {
        let view = FitnessView {
            node: options.node,
            slow_sync: config::vote_timeout(options).max(SLOW_SYNC_MIN),
            own: FitnessReport::default(),
            peers: BTreeMap::new(),
        };
        Self {
            patience: options.election_timeout_max.max(PATIENCE_MIN) + exchange::INTERVAL,
            peers: Mutex::default(),
            view: Mutex::new(Arc::new(view)),
        }
    }

    /// Returns the conclusions of the last heartbeat.
    pub(crate) fn view(&self) -> Arc<FitnessView> {
        Arc::clone(&self.view.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Draws new conclusions. `own` says how this node's log syncs.
    fn conclude(&self, own: FitnessReport) -> Arc<FitnessView> {
        let now = Instant::now();
        let peer_view = |(node, contact): (&NodeId, &Contact)| {
            let answers = contact.answers.flow(now, self.patience);
            let mut calls = contact.calls.flow(now, self.patience);
            // The two directions of a dying peer end at slightly different times.
            if answers == Flow::Silent && contact.calls.flow(now, self.patience / 2) == answers {
                calls = Flow::Silent;
            }
            let is_heard = answers != Flow::Silent || calls != Flow::Silent;
            (
                *node,
                PeerView { answers, calls, report: contact.report.clone().filter(|_| is_heard) },
            )
        };
        let peers = self.peers().iter().map(peer_view).collect();
        let view = Arc::new(FitnessView { own, peers, ..*self.view() }.with_own_links());
        *self.view.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&view);
        view
    }

    /// Returns the time within which half of the peers that answer usually do so.
    fn round_trip(&self) -> Duration {
        let now = Instant::now();
        let answers = |contact: &&Contact| contact.answers.flow(now, self.patience) != Flow::Silent;
        lower_median(self.peers().values().filter(answers).map(|it| it.round_trips.usual()))
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Contact>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
