//! A Raft group of three, in which one replica is rebuilt while the group keeps working.
//!
//! **Modelled.** The replica's state is damaged, perhaps together with an entry of its log. It
//! keeps running, fetches the state of any peer, stops, swaps the copy in, aligns its log and
//! starts. It may crash between any two steps. Alternatively it loses its whole log, and rejoins
//! under a new Raft id. Both can happen any number of times.
//!
//! **Abstracted.** An election and a replication are single steps between two replicas. A log entry
//! is represented by its term alone. Purged entries stay in the list, but cannot be applied.
//! Finding the damage and verifying the copy are not modelled.
//!
//! **Invariants.** A term has one leader. No committed entry is replaced. A rebuilt replica has no
//! gap or conflict between its state and its log.

use stateright::{Model, Property};

const REPLICAS: usize = 3;
/// The replica that gets damaged.
const VICTIM: usize = 0;
const TERMS_MAX: u8 = 3;
const ENTRIES_MAX: usize = 2;

/// A deliberate mistake in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    LogDropped,
    VoteDropped,
    DamagedEntryIgnored,
    LatePurgeIgnored,
    StartDoesNotAlign,
    IdReused,
}

/// The model under one rule set.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaRebuild {
    fault: Option<Fault>,
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
struct Replica {
    /// The last term in which the replica has voted or followed a leader.
    term: u8,
    leads: bool,
    log: Vec<u8>,
    applied: Vec<u8>,
}

/// The victim's progress.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
enum Phase {
    #[default]
    Intact,
    Damaged,
    Fetched(Vec<u8>),
    /// The victim is stopped, and has the new state beside its unchanged log.
    Swapped,
    LogLost,
    /// The victim has a new Raft id, which does not vote yet.
    Learner,
}

/// The state of the group.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub struct State {
    replicas: [Replica; REPLICAS],
    phase: Phase,
    /// The number of entries that the victim has purged.
    purged: usize,
    /// The position after the victim's last unreadable entry.
    readable_from: usize,
    committed: Vec<u8>,
    /// The number of leaders that each term has had.
    leaders: [u8; TERMS_MAX as usize + 1],
    has_replaced_commit: bool,
}

/// One step of a replica, or a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Elect { candidate: usize, voter: usize },
    Append(usize),
    Replicate { leader: usize, follower: usize },
    Apply(usize),
    Purge,
    Damage { readable_from: usize },
    Fetch(usize),
    Swap,
    AlignAndStart,
    Crash,
    LoseLog,
    Rejoin,
}

impl State {
    fn votes(&self, replica: usize) -> bool {
        replica != VICTIM
            || matches!(self.phase, Phase::Intact | Phase::Damaged | Phase::Fetched(_))
    }

    fn elect(&mut self, candidate: usize, voter: usize) -> Option<()> {
        let term = self.replicas[candidate].term + 1;
        let end = |replica: &Replica| (replica.log.last().copied(), replica.log.len());
        require(self.votes(candidate) && self.votes(voter) && term <= TERMS_MAX)?;
        if term <= self.replicas[voter].term {
            // The refusal tells the candidate the newer term.
            self.follow(candidate, self.replicas[voter].term);
            return Some(());
        }
        require(end(&self.replicas[candidate]) >= end(&self.replicas[voter]))?;
        self.follow(voter, term);
        (self.replicas[candidate].term, self.replicas[candidate].leads) = (term, true);
        self.leaders[usize::from(term)] += 1;
        Some(())
    }

    fn follow(&mut self, replica: usize, term: u8) {
        (self.replicas[replica].term, self.replicas[replica].leads) = (term, false);
    }

    fn replicate(&mut self, leader: usize, follower: usize) -> Option<()> {
        let Replica { term, leads, log, .. } = self.replicas[leader].clone();
        require(leads && term >= self.replicas[follower].term)?;
        if !self.votes(follower) {
            require(self.phase == Phase::Learner)?;
            self.phase = Phase::Intact;
        } else if log.last() == Some(&term) {
            self.has_replaced_commit |= !log.starts_with(&self.committed);
            self.committed.clone_from(&log);
        }
        self.follow(follower, term);
        if !self.replicas[follower].log.starts_with(&log) {
            self.replicas[follower].log = log;
        }
        Some(())
    }

    fn apply(&mut self, replica: usize) -> Option<()> {
        require(self.votes(replica))?;
        let Replica { log, applied, .. } = &mut self.replicas[replica];
        require(replica != VICTIM || applied.len() >= self.readable_from)?;
        *applied =
            log.get(..=applied.len()).filter(|next| self.committed.starts_with(next))?.to_vec();
        Some(())
    }

    /// Fits the victim's log to its state, as `log_alignment.rs` does.
    fn align(&mut self) {
        let Replica { term, log, applied, .. } = &mut self.replicas[VICTIM];
        if !log.starts_with(applied) {
            *term = applied.iter().copied().fold(*term, u8::max);
            log.clone_from(applied);
            self.purged = applied.len();
        }
    }
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl ReplicaRebuild {
    /// Returns every rule set with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let planted = |fault| Self { fault: Some(fault) };
        vec![
            ("repaired", Self { fault: None }),
            ("planted: the log is dropped with the state", planted(Fault::LogDropped)),
            ("planted: the vote is dropped with the state", planted(Fault::VoteDropped)),
            ("planted: the copy ends before a damaged entry", planted(Fault::DamagedEntryIgnored)),
            ("planted: a purge during the copy is ignored", planted(Fault::LatePurgeIgnored)),
            ("planted: a start does not align the log", planted(Fault::StartDoesNotAlign)),
            ("planted: a Raft id outlives its log", planted(Fault::IdReused)),
        ]
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    fn swap(&self, state: &mut State, copy: Vec<u8>) -> Option<Phase> {
        require(copy.len() >= state.purged || self.has(Fault::LatePurgeIgnored))?;
        let victim = &mut state.replicas[VICTIM];
        (victim.applied, victim.leads) = (copy, false);
        if self.has(Fault::LogDropped) {
            victim.log.clear();
        }
        if self.has(Fault::VoteDropped) {
            victim.term = 0;
        }
        Some(Phase::Swapped)
    }

    /// Takes a step of the victim, and returns its next phase.
    fn rebuild(&self, state: &mut State, action: Action) -> Option<Phase> {
        match (action, state.phase.clone()) {
            (Action::Damage { readable_from }, Phase::Intact) => {
                require(readable_from <= state.replicas[VICTIM].log.len())?;
                state.readable_from = state.readable_from.max(readable_from);
                Some(Phase::Damaged)
            }
            (Action::Fetch(peer), Phase::Damaged) => {
                let copy = state.replicas[peer].applied.clone();
                require(copy.len() >= state.readable_from || self.has(Fault::DamagedEntryIgnored))?;
                (copy.len() >= state.purged).then_some(Phase::Fetched(copy))
            }
            (Action::Swap, Phase::Fetched(copy)) => self.swap(state, copy),
            (Action::AlignAndStart | Action::Crash, Phase::Swapped) => {
                if action != Action::Crash || !self.has(Fault::StartDoesNotAlign) {
                    state.align();
                }
                Some(Phase::Intact)
            }
            (Action::Crash, Phase::Damaged | Phase::Fetched(_)) => {
                state.replicas[VICTIM].leads = false;
                Some(Phase::Damaged)
            }
            (Action::LoseLog, _) => {
                state.replicas[VICTIM] = Replica::default();
                (state.purged, state.readable_from) = (0, 0);
                Some(if self.has(Fault::IdReused) { Phase::Intact } else { Phase::LogLost })
            }
            // The other two must commit the removal of the old id without its vote.
            (Action::Rejoin, Phase::LogLost) => {
                state.replicate(1, 2).or_else(|| state.replicate(2, 1))?;
                Some(Phase::Learner)
            }
            _ => None,
        }
    }
}

impl Model for ReplicaRebuild {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _state: &State, actions: &mut Vec<Action>) {
        use Action::*;
        for one in 0..REPLICAS {
            actions.extend([Append(one), Apply(one)]);
            for other in (0..REPLICAS).filter(|other| *other != one) {
                actions.push(Elect { candidate: one, voter: other });
                actions.push(Replicate { leader: one, follower: other });
            }
        }
        actions.extend((0..=ENTRIES_MAX).map(|readable_from| Damage { readable_from }));
        actions.extend([Purge, Fetch(1), Fetch(2), Swap, AlignAndStart, Crash, LoseLog, Rejoin]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Elect { candidate, voter } => state.elect(candidate, voter)?,
            Action::Replicate { leader, follower } => state.replicate(leader, follower)?,
            Action::Apply(replica) => state.apply(replica)?,
            Action::Append(leader) => {
                let Replica { term, leads, log, .. } = &mut state.replicas[leader];
                require(*leads && log.len() < ENTRIES_MAX)?;
                log.push(*term);
            }
            Action::Purge if state.votes(VICTIM) => {
                state.purged = state.replicas[VICTIM].applied.len()
            }
            _ => state.phase = self.rebuild(&mut state, action)?,
        }
        Some(state).filter(|state| state != last)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("a term has one leader", |_, state: &State| {
                state.leaders.iter().all(|leaders| *leaders <= 1)
            }),
            Property::always("no committed entry is replaced", |_, state: &State| {
                !state.has_replaced_commit
            }),
            Property::always("the log continues the state", |_, state: &State| {
                let Replica { log, applied, .. } = &state.replicas[VICTIM];
                let has_gap = applied.len() < state.purged.max(state.readable_from);
                state.phase != Phase::Intact || (log.starts_with(applied) && !has_gap)
            }),
            Property::sometimes("a copy contradicts the log", |_, state: &State| {
                let Replica { log, applied, .. } = &state.replicas[VICTIM];
                log.iter().zip(applied).any(|(own, copied)| own != copied)
            }),
            Property::sometimes("a rebuilt replica leads", |_, state: &State| {
                state.phase == Phase::Intact
                    && state.readable_from > 0
                    && state.replicas[VICTIM].leads
            }),
            Property::sometimes("a node rejoins a group with entries", |_, state: &State| {
                state.phase == Phase::Learner && !state.committed.is_empty()
            }),
        ]
    }
}
