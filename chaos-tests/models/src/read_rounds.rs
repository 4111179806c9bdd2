//! A read round in a Raft group that meanwhile writes, elects leaders and changes its members.
//!
//! **Modelled.** The round begins at any time. It asks any replicas, each at any later time, so it
//! trusts neither the cluster map nor a timer. A sole voter's shortcut is a round that asks only
//! that voter. Replicas answer as in `requests/standing.rs`, and the answers count as in
//! `requests/read_rounds/quorum.rs`. A leader's metrics lag, and it may never learn that it was
//! deposed or removed. With "split commits", it commits, applies and announces in separate steps.
//! Votes are granted one by one, without leases. Members change through a joint configuration,
//! but one voter comes or goes in one step, once the leader has committed an entry of its own.
//!
//! **Abstracted.** Rounds change nothing and share nothing, so one stands for all. Only its worst
//! case is searched: the reader arrives just before the first answer, and answers that would raise
//! the read id far enough, or would not count, are lost. A call between replicas is one step, and
//! so is reading a standing. An append brings the leader's whole log. The fallback to openraft's
//! own read index, recovered groups, and machines that are put back to a snapshot are not modelled.
//!
//! **Invariants.** A read id covers all that any replica had applied when the read began, and is
//! committed. No committed entry is replaced, which checks the model's own Raft.
//!
//! [`requests`] builds on this result, with rounds that overlap and read ids that are kept.

mod group;
pub mod requests;

use group::{Budget, Change, Group, REPLICAS, Replica, Set, Step, Vote, require};
use stateright::{Model, Property};

/// A deliberate mistake in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Minority,
    OtherVote,
    Learner,
    LateReader,
    NoOwnCommit,
    StoredIgnored,
    AnnouncedIgnored,
    JointIgnored,
    VotersFromMap,
    TwoVotersAtOnce,
}

/// The model under one rule set.
#[derive(Clone, Copy, Debug)]
pub struct ReadRounds {
    /// The number of replicas, with the learners.
    size: usize,
    voters: Set,
    /// The voters after the change of members.
    goal: Set,
    budget: Budget,
    /// If false, a leader applies a commit at once, and followers never learn of it.
    splits_commits: bool,
    fault: Option<Fault>,
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct Standing {
    vote: Vote,
    committed: u8,
    /// Only a steady leader lists them.
    voters: Option<Set>,
}

type Standings = [Option<Standing>; REPLICAS];

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Round {
    /// The highest index that was visible when the last reader arrived.
    needed: u8,
    standings: Standings,
}

/// A read id, with the leader and the voters that have confirmed it.
struct Confirmed {
    index: u8,
    leader: Vote,
    voters: Set,
}

/// The state of the group and of the round.
#[derive(Clone, Debug, Hash, PartialEq, Eq)]
pub struct State {
    group: Group,
    round: Round,
}

/// One step of the reader's node, or of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    JoinLate,
    Ask(usize),
    Replica(usize, Step),
}

impl ReadRounds {
    /// Every rule set, with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let three = Set::of([0, 1, 2]);
        let election = Budget { campaigns: 1, writes: 0, restarts: 0 };
        let fixed = Self {
            size: 3,
            voters: three,
            goal: three,
            budget: election,
            splits_commits: false,
            fault: None,
        };
        let writing = Self { budget: Budget { writes: 1, ..election }, ..fixed };
        let restarting = Self { budget: Budget { restarts: 1, ..writing.budget }, ..fixed };
        let rivals = Self { budget: Budget { campaigns: 2, ..election }, ..fixed };
        let learner = Self { size: 4, ..fixed };
        let growing = Self { voters: Set::of([0]), ..fixed };
        let shrinking = Self { goal: Set::of([1]), ..fixed };
        let replacing = Self { goal: Set::of([1, 2, 3]), ..learner };
        let second = Self { goal: Set::of([0, 1]), ..growing };
        let third = Self { voters: second.goal, ..fixed };
        let split = |model| Self { splits_commits: true, ..model };
        let writing = split(writing);
        let plant = |fault, model| Self { fault: Some(fault), ..model };
        vec![
            ("repaired, a write, split commits", writing),
            ("repaired, a write and a restart", restarting),
            ("repaired, two elections", rivals),
            ("repaired, a learner", learner),
            ("repaired, one voter becomes three", growing),
            ("repaired, three voters become one", shrinking),
            ("repaired, growth, split commits", split(growing)),
            ("repaired, growth, two elections", Self { voters: growing.voters, ..rivals }),
            ("repaired, shrinking, two elections", Self { goal: shrinking.goal, ..rivals }),
            ("repaired, the leader is replaced", replacing),
            ("repaired, a second voter joins", split(second)),
            ("repaired, a third voter joins", split(third)),
            ("repaired, a follower leaves", Self { goal: second.goal, ..fixed }),
            ("repaired, the leader leaves", Self { goal: Set::of([1, 2]), ..fixed }),
            ("planted: two voters join in one step", plant(Fault::TwoVotersAtOnce, growing)),
            ("planted: less than a majority confirms", plant(Fault::Minority, fixed)),
            ("planted: a vote for another leader counts", plant(Fault::OtherVote, fixed)),
            ("planted: a learner counts", plant(Fault::Learner, learner)),
            ("planted: a reader joins a running round", plant(Fault::LateReader, writing)),
            ("planted: a new leader answers at once", plant(Fault::NoOwnCommit, writing)),
            ("planted: metrics lack a stored commit", plant(Fault::StoredIgnored, writing)),
            ("planted: metrics lack an announced commit", plant(Fault::AnnouncedIgnored, writing)),
            ("planted: the old voters confirm alone", plant(Fault::JointIgnored, growing)),
            ("planted: the cluster map names the voters", plant(Fault::VotersFromMap, growing)),
        ]
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    /// Mirrors `standing::of`.
    fn standing(&self, id: usize, replica: &Replica) -> Standing {
        let vote = replica.vote;
        let stored = if self.has(Fault::StoredIgnored) { 0 } else { replica.stored };
        let announced = if self.has(Fault::AnnouncedIgnored) { 0 } else { replica.announced };
        let committed = stored.max(announced);
        if let Some(metrics) = replica.metrics
            && usize::from(vote.candidate) == id
            && (metrics.committed_by == vote || self.has(Fault::NoOwnCommit))
            && metrics.committed >= committed
            && metrics.are_members_committed
            && (metrics.members.old == metrics.members.new || self.has(Fault::JointIgnored))
            && metrics.members.old.has(id)
        {
            let voters = Some(metrics.members.old);
            return Standing { vote, committed: metrics.committed, voters };
        }
        Standing { vote, committed, voters: None }
    }

    /// Mirrors `Tally::add`, if the answer of `leader` is the first to list voters.
    fn tally(&self, standings: Standings, leader: Standing) -> Option<Confirmed> {
        let listed = leader.voters?;
        let voters = if self.has(Fault::VotersFromMap) { self.voters } else { listed };
        let backers = (0..self.size)
            .filter(|id| voters.has(*id) || self.has(Fault::Learner))
            .filter_map(|id| standings[id])
            .filter(|it| it.vote == leader.vote || self.has(Fault::OtherVote));
        let count = backers.clone().count() + usize::from(self.has(Fault::Minority));
        require(count > voters.count() / 2)?;
        let index = backers.map(|it| it.committed).max()?;
        Some(Confirmed { index, leader: leader.vote, voters })
    }

    /// Returns true if these answers, in some order of arrival, confirm such a read id.
    fn confirms(&self, standings: Standings, such: impl Fn(Confirmed) -> bool) -> bool {
        standings.into_iter().flatten().filter_map(|it| self.tally(standings, it)).any(such)
    }

    /// Returns the answers that all replicas would give now.
    fn standings(&self, group: &Group) -> Standings {
        std::array::from_fn(|id| Some(self.standing(id, group.replicas.get(id)?)))
    }

    /// Returns false if an answer cannot be among those that confirm a stale read id.
    fn can_mislead(&self, round: Round, standing: Standing) -> bool {
        let agrees = round.standings.iter().flatten().all(|it| it.vote == standing.vote);
        (standing.committed < round.needed || self.has(Fault::LateReader))
            && (agrees || self.has(Fault::OtherVote))
    }
}

impl Model for ReadRounds {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            group: Group::new(self.size, self.voters, self.budget),
            round: Round::default(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        use Step::*;
        actions.push(Action::JoinLate);
        for id in 0..self.size {
            actions.push(Action::Ask(id));
            let own = [Campaign, Write, ChangeMembers, Commit, Apply, PublishMetrics, Restart];
            let others = (0..self.size).filter(|other| *other != id);
            let calls =
                others.flat_map(|it| [GetVoteOf(it), SendEntriesTo(it), AnnounceCommitTo(it)]);
            let steps = own.into_iter().chain(calls).filter(|step| state.group.suits(id, *step));
            actions.extend(steps.map(|step| Action::Replica(id, step)));
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::JoinLate => {
                require(self.has(Fault::LateReader))?;
                state.round.needed = state.group.visible;
            }
            Action::Ask(id) => {
                let standing = self.standing(id, &state.group.replicas[id]);
                require(self.can_mislead(state.round, standing))?;
                state.round.standings[id].get_or_insert(standing);
            }
            Action::Replica(id, step) => {
                require(self.splits_commits || !matches!(step, Step::AnnounceCommitTo(_)))?;
                let direct_max = if self.has(Fault::TwoVotersAtOnce) { 2 } else { 1 };
                let change = Change { goal: self.goal, direct_max };
                state.group.take(id, step, change)?;
                if !self.splits_commits {
                    state.group.take(id, Step::Apply, change)?;
                }
                if state.round.standings == [None; REPLICAS] {
                    state.round.needed = state.group.visible;
                }
            }
        }
        Some(state).filter(|state| state != last)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no read is stale", |model: &Self, state: &State| {
                !model.confirms(state.round.standings, |read| read.index < state.round.needed)
            }),
            Property::always("a reported index is committed", |model: &Self, state: &State| {
                let mut standings = model.standings(&state.group).into_iter().flatten();
                standings.all(|it| state.group.has_committed(it.committed))
            }),
            Property::always("no committed entry is replaced", |_, state: &State| {
                !state.group.has_replaced_commit
            }),
            Property::sometimes(
                "new voters confirm a new leader",
                |model: &Self, state: &State| {
                    model.confirms(model.standings(&state.group), |read| {
                        read.leader.term > 0 && read.voters == model.goal
                    })
                },
            ),
            Property::sometimes("an outdated replica answers", |_, state: &State| {
                state.round.standings.iter().any(Option::is_some)
            }),
        ]
    }
}
