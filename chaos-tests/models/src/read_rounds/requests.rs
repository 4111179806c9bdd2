//! Two requests that share overlapping rounds, and keep their read ids for several queries.
//!
//! **Modelled.** A round begins at any time, whether or not another is in flight, and rounds end in
//! any order. A query goes to any replica that has applied the request's read id. Between queries,
//! a request sends commands, waits for its client, and reads rights, which may have changed. Other
//! clients write meanwhile. There is no clock.
//!
//! **Abstracted.** A round returns the lowest index that [`super::ReadRounds`] allows: what had
//! been applied anywhere when it began. Replica 0 applies each commit at once. A command takes a
//! log entry, also if it is refused or its outcome is unknown. The system group's own read id and
//! recovered groups are not modelled.
//!
//! **Invariant.** A query sees all that was visible when its request arrived or last waited, or
//! when its rights were written. It also sees the request's earlier answers and commands.

use super::group::require;
use stateright::{Model, Property};

const ROUNDS: usize = 2;
const REQUESTS: usize = 2;
const ENTRIES: u8 = 3;

/// A deliberate mistake in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    AnyRoundAnswers,
    AnswerIgnored,
    KeptAfterCommand,
    KeptAfterWait,
    KeptForNewRights,
}

/// The model under one rule set.
#[derive(Clone, Copy, Debug)]
pub struct Requests {
    fault: Option<Fault>,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum ReadId {
    #[default]
    Missing,
    Queued,
    InRound(usize),
    Kept(u8),
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Request {
    read_id: ReadId,
    /// True if the rights had already changed when the read id was asked for.
    follows_new_rights: bool,
    /// The index that the next query must see. The real request does not know it.
    needed: u8,
}

/// The state of the group, and of the gateway's rounds and requests.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub struct State {
    applied: [u8; 2],
    /// The index that was visible when the rights changed.
    rights_changed_at: Option<u8>,
    /// The index that each round in flight will confirm.
    rounds: [Option<u8>; ROUNDS],
    requests: [Option<Request>; REQUESTS],
    has_stale_answer: bool,
}

impl State {
    fn visible(&self) -> u8 {
        self.applied[0]
    }

    fn write(&mut self) -> Option<u8> {
        require(self.visible() < ENTRIES)?;
        self.applied[0] += 1;
        Some(self.visible())
    }
}

/// One step of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    AskForReadId,
    QueryAt(usize),
    Command,
    Wait,
    ReadRights,
}

/// One step of the cluster or of the gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Write,
    FollowerApplies,
    ChangeRights,
    BeginRound(usize),
    EndRound(usize),
    Arrive(usize),
    Request(usize, Step),
}

impl Requests {
    /// Every rule set, with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let plant = |fault| Self { fault: Some(fault) };
        vec![
            ("repaired, overlapping rounds and kept read ids", Self { fault: None }),
            ("planted: a round answers a later round's readers", plant(Fault::AnyRoundAnswers)),
            ("planted: an answer does not raise the read id", plant(Fault::AnswerIgnored)),
            ("planted: a read id outlives a command", plant(Fault::KeptAfterCommand)),
            ("planted: a read id outlives a wait", plant(Fault::KeptAfterWait)),
            ("planted: a read id meets newer rights", plant(Fault::KeptForNewRights)),
        ]
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    fn take(&self, state: &mut State, mut request: Request, step: Step) -> Option<Request> {
        match step {
            Step::AskForReadId => {
                require(request.read_id == ReadId::Missing)?;
                request.read_id = ReadId::Queued;
                request.follows_new_rights = state.rights_changed_at.is_some();
            }
            Step::QueryAt(replica) => {
                let seen = state.applied[replica];
                require(matches!(request.read_id, ReadId::Kept(index) if index <= seen))?;
                state.has_stale_answer |= seen < request.needed;
                request.needed = seen;
                if !self.has(Fault::AnswerIgnored) {
                    request.read_id = ReadId::Kept(seen);
                }
            }
            Step::Command => {
                request.needed = state.write()?;
                if !self.has(Fault::KeptAfterCommand) {
                    request.read_id = ReadId::Missing;
                }
            }
            Step::Wait => {
                request.needed = state.visible();
                if !self.has(Fault::KeptAfterWait) {
                    request.read_id = ReadId::Missing;
                }
            }
            Step::ReadRights => {
                request.needed = request.needed.max(state.rights_changed_at?);
                if !request.follows_new_rights && !self.has(Fault::KeptForNewRights) {
                    request.read_id = ReadId::Missing;
                }
            }
        }
        Some(request)
    }
}

impl Model for Requests {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _state: &State, actions: &mut Vec<Action>) {
        use Step::*;
        actions.extend([Action::Write, Action::FollowerApplies, Action::ChangeRights]);
        actions.extend((0..ROUNDS).flat_map(|it| [Action::BeginRound(it), Action::EndRound(it)]));
        for id in 0..REQUESTS {
            actions.push(Action::Arrive(id));
            let steps = [AskForReadId, QueryAt(0), QueryAt(1), Command, Wait, ReadRights];
            actions.extend(steps.map(|it| Action::Request(id, it)));
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        let visible = state.visible();
        match action {
            Action::Write => {
                state.write()?;
            }
            Action::FollowerApplies => state.applied[1] = visible.min(state.applied[1] + 1),
            Action::ChangeRights => require(state.rights_changed_at.replace(visible).is_none())?,
            Action::BeginRound(round) => {
                require(state.rounds[round].replace(visible).is_none())?;
                for request in state.requests.iter_mut().flatten() {
                    if request.read_id == ReadId::Queued {
                        request.read_id = ReadId::InRound(round);
                    }
                }
            }
            Action::EndRound(round) => {
                let index = state.rounds[round].take()?;
                for request in state.requests.iter_mut().flatten() {
                    if let ReadId::InRound(joined) = request.read_id
                        && (joined == round || self.has(Fault::AnyRoundAnswers))
                    {
                        request.read_id = ReadId::Kept(index);
                    }
                }
            }
            Action::Arrive(id) => {
                state.requests[id].get_or_insert(Request { needed: visible, ..Request::default() });
            }
            Action::Request(id, step) => {
                state.requests[id] = Some(self.take(&mut state, last.requests[id]?, step)?);
            }
        }
        Some(state).filter(|state| state != last)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no answer is stale", |_, state: &State| !state.has_stale_answer),
            Property::sometimes("rounds with different read ids overlap", |_, state: &State| {
                let read_ids = state.requests.map(|it| it.unwrap_or_default().read_id);
                read_ids == [0, 1].map(ReadId::InRound) && state.rounds[0] != state.rounds[1]
            }),
            Property::sometimes("a read id is kept during a write", |_, state: &State| {
                let mut requests = state.requests.iter().flatten();
                requests.any(|it| matches!(it.read_id, ReadId::Kept(at) if at < state.visible()))
            }),
        ]
    }
}
