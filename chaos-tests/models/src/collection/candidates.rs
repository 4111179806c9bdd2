//! A model of the shards that the sweep looks at. The parent model shows that it may delete any
//! orphan at any time. This one shows that it overlooks none, even without its regular full pass.
//!
//! **Modelled.** One copy of a shard on one device. It may arrive at any time, also again. Its
//! record may name this device or another. Deletions are carried out or abandoned, the group may
//! continue from any earlier record, queries fail, and the node restarts.
//!
//! **Abstracted.** The delete list and the surplus list are one. Releasing a stray copy counts as
//! deleting it.

use stateright::{Model, Property};

/// The group's knowledge of the copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Record {
    #[default]
    Absent,
    Here,
    /// The instance is queued for repair, or listed for deletion from other devices.
    Elsewhere,
    Listed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    record: Record,
    is_stored: bool,
    is_below_horizon: bool,
    is_candidate: bool,
    /// The running sweep has taken the copy on.
    is_taken: bool,
    /// The device will get a full pass, which the node knows or will read from the group.
    is_pass_due: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Action {
    Write,
    Commit(Record),
    Delete,
    Abandon,
    Recover,
    Restart,
    AdvanceHorizon,
    Begin,
    Ask,
    FailQuery,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    OldWrite,
    YoungShard,
    SparedShard,
    FailedQuery,
    AbandonedDeletion,
    Recovery,
    Restart,
}

/// The model, with the event that a planted fault ignores.
pub struct Candidates(Option<Fault>);

impl Candidates {
    /// Returns every run with its name.
    pub fn all() -> [(&'static str, Self); 8] {
        [
            ("repaired: candidates", None),
            ("planted: a late shard is no candidate", Some(Fault::OldWrite)),
            ("planted: a young candidate is dropped", Some(Fault::YoungShard)),
            ("planted: a spared candidate is dropped", Some(Fault::SparedShard)),
            ("planted: a failed query drops candidates", Some(Fault::FailedQuery)),
            ("planted: an abandoned deletion adds no candidates", Some(Fault::AbandonedDeletion)),
            ("planted: a recovery adds no candidates", Some(Fault::Recovery)),
            ("planted: a restart loses candidates", Some(Fault::Restart)),
        ]
        .map(|(name, fault)| (name, Self(fault)))
    }

    fn heeds(&self, event: Fault) -> bool {
        self.0 != Some(event)
    }

    fn ask(&self, state: &mut State) {
        match state.record {
            _ if !state.is_stored => {}
            _ if !state.is_below_horizon => state.is_candidate |= self.heeds(Fault::YoungShard),
            Record::Here => {}
            Record::Absent => state.is_stored = false,
            Record::Elsewhere | Record::Listed => {
                state.is_candidate |= self.heeds(Fault::SparedShard);
            }
        }
    }
}

impl Model for Candidates {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Write, Action::Recover, Action::Restart, Action::AdvanceHorizon]);
        match state.is_taken {
            true => actions.extend([Action::Ask, Action::FailQuery]),
            false => actions.push(Action::Begin),
        }
        match state.record {
            Record::Absent => actions.extend([Record::Here, Record::Elsewhere].map(Action::Commit)),
            Record::Elsewhere => actions.extend([Record::Here, Record::Absent].map(Action::Commit)),
            Record::Here => actions.push(Action::Commit(Record::Listed)),
            Record::Listed => actions.extend([Action::Delete, Action::Abandon]),
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = *last;
        match action {
            Action::Write => {
                state.is_stored = true;
                state.is_candidate |= !state.is_below_horizon || self.heeds(Fault::OldWrite);
            }
            Action::Commit(record) => state.record = record,
            Action::Delete => {
                state.record = Record::Absent;
                state.is_stored = false;
            }
            Action::Abandon => {
                state.record = Record::Absent;
                state.is_pass_due |= self.heeds(Fault::AbandonedDeletion);
            }
            Action::Recover => {
                state.record = Record::Absent;
                state.is_pass_due |= self.heeds(Fault::Recovery);
            }
            Action::Restart => {
                state.is_candidate = false;
                state.is_taken = false;
                state.is_pass_due |= self.heeds(Fault::Restart);
            }
            Action::AdvanceHorizon => state.is_below_horizon = true,
            Action::Begin => {
                state.is_taken = state.is_candidate || state.is_pass_due;
                state.is_candidate = false;
                state.is_pass_due = false;
            }
            Action::Ask => {
                state.is_taken = false;
                self.ask(&mut state);
            }
            Action::FailQuery => {
                state.is_taken = false;
                state.is_candidate |= self.heeds(Fault::FailedQuery);
            }
        }
        Some(state).filter(|state| state != last)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no orphan is overlooked", |_, state: &State| {
                !(state.is_skipped() && state.record == Record::Absent)
            }),
            Property::sometimes("a recorded shard is skipped", |_, state: &State| {
                state.is_skipped() && state.record == Record::Here
            }),
        ]
    }
}

impl State {
    fn is_skipped(&self) -> bool {
        self.is_stored && !(self.is_candidate || self.is_taken || self.is_pass_due)
    }
}
