//! A model of the move of a home to another part, in which its route changes.
//!
//! **Modelled.** Two writes and a read are authorized against the system group, and reach their
//! part at any later time. A request that finds no home creates an empty one. The job's worker may
//! pause before any step, and the job may be stopped at any time. Then a sweeper cleans up, while
//! the worker goes on.
//!
//! **Abstracted.** Groups are atomic objects. A home is the set of its writes, and copying it is
//! one step. Recoveries are left out.
//!
//! **Invariants.** While the home is open, its route leads to every acknowledged write. A read
//! shows all writes that were acknowledged before it. In the end, the home is open.
//!
//! **Bounds.** Two writes, one read, one worker, one sweeper.

use stateright::{Model, Property};

const WRITES: usize = 2;

/// A fault that a run plants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The old part is not told of the closing, so it accepts late requests.
    NoFence,
    /// Requests are authorized although the home is closed.
    ClosedIsServed,
    /// The sweeper does not stop a removal that is under way.
    LateRemoval,
    /// A job that has ended can close the home.
    LateClosing,
}

/// The model, with at most one planted fault.
pub struct HomeMove {
    fault: Option<Fault>,
}

impl HomeMove {
    /// Returns every run with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let runs = [
            ("repaired", None),
            ("planted: the old part accepts late requests", Some(Fault::NoFence)),
            ("planted: a closed home is served", Some(Fault::ClosedIsServed)),
            ("planted: a stopped job removes the source", Some(Fault::LateRemoval)),
            ("planted: a stopped job closes the home", Some(Fault::LateClosing)),
        ];
        runs.map(|(name, fault)| (name, Self { fault })).into()
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Request {
    #[default]
    Unsent,
    Authorized {
        is_for_new_part: bool,
        revision: u8,
        acknowledged_before: u8,
    },
    Answered,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum WorkerStep {
    #[default]
    Close,
    Fence,
    Link,
    CheckLease,
    Remove,
    Switch,
    Done,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum SweeperStep {
    #[default]
    Fence,
    Decide,
    Reopen,
    DeleteCopy,
    Done,
}

/// A part's folder with the home's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Part {
    /// The writes in the folder, one bit each.
    home: Option<u8>,
    /// The highest revision of rights that the part has seen.
    revision: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    is_closed: bool,
    has_switched: bool,
    is_stopped: bool,
    revision: u8,
    old: Part,
    new: Part,
    is_source_hidden: bool,
    /// True once the sweeper has changed the ETag that the removal compares.
    is_removal_fenced: bool,
    /// The writes, and then the read.
    requests: [Request; WRITES + 1],
    acknowledged: u8,
    has_read_too_little: bool,
    worker: WorkerStep,
    sweeper: SweeperStep,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Action {
    Advance { request: usize },
    Work,
    Stop,
    Sweep,
}

impl State {
    fn open(&mut self) {
        self.is_closed = false;
        self.revision += 1;
    }

    fn switch(&mut self) {
        if self.is_closed {
            self.has_switched = true;
            self.open();
        }
    }
}

impl HomeMove {
    fn advance(&self, state: &mut State, request: usize) {
        state.requests[request] = match state.requests[request] {
            Request::Unsent if state.is_closed && !self.has(Fault::ClosedIsServed) => return,
            Request::Unsent => Request::Authorized {
                is_for_new_part: state.has_switched,
                revision: state.revision,
                acknowledged_before: state.acknowledged,
            },
            Request::Authorized { is_for_new_part, revision, acknowledged_before } => {
                let part = if is_for_new_part { &mut state.new } else { &mut state.old };
                if revision < part.revision {
                    Request::Unsent
                } else if request < WRITES {
                    part.revision = revision;
                    *part.home.get_or_insert(0) |= 1 << request;
                    state.acknowledged |= 1 << request;
                    Request::Answered
                } else {
                    state.has_read_too_little = acknowledged_before & !part.home.unwrap_or(0) != 0;
                    Request::Answered
                }
            }
            Request::Answered => return,
        };
    }

    fn work(&self, state: &mut State) {
        state.worker = match state.worker {
            WorkerStep::Close if state.is_stopped && !self.has(Fault::LateClosing) => {
                WorkerStep::Done
            }
            WorkerStep::Close => {
                state.is_closed = true;
                state.revision += 1;
                WorkerStep::Fence
            }
            WorkerStep::Fence => {
                if !self.has(Fault::NoFence) {
                    state.old.revision = state.revision;
                }
                WorkerStep::Link
            }
            // The sweeper has deleted the staged copy.
            WorkerStep::Link if state.sweeper == SweeperStep::Done => WorkerStep::Done,
            WorkerStep::Link => {
                state.new.home = state.old.home;
                WorkerStep::CheckLease
            }
            WorkerStep::CheckLease if state.is_stopped => WorkerStep::Done,
            WorkerStep::CheckLease => WorkerStep::Remove,
            WorkerStep::Remove if state.is_removal_fenced => WorkerStep::Done,
            WorkerStep::Remove if state.old.home != state.new.home && !state.is_stopped => {
                WorkerStep::Link
            }
            WorkerStep::Remove => {
                state.old.home = None;
                state.is_source_hidden = true;
                WorkerStep::Switch
            }
            WorkerStep::Switch => {
                state.switch();
                WorkerStep::Done
            }
            WorkerStep::Done => WorkerStep::Done,
        };
    }

    fn sweep(&self, state: &mut State) {
        state.sweeper = match state.sweeper {
            SweeperStep::Fence if !state.is_closed => SweeperStep::DeleteCopy,
            SweeperStep::Fence => {
                state.is_removal_fenced = !self.has(Fault::LateRemoval);
                SweeperStep::Decide
            }
            SweeperStep::Decide if state.is_source_hidden => {
                state.switch();
                SweeperStep::Done
            }
            SweeperStep::Decide => SweeperStep::Reopen,
            SweeperStep::Reopen => {
                state.open();
                SweeperStep::DeleteCopy
            }
            SweeperStep::DeleteCopy => {
                if !state.has_switched && !state.is_source_hidden {
                    state.new.home = None;
                }
                SweeperStep::Done
            }
            SweeperStep::Done => SweeperStep::Done,
        };
    }
}

impl Model for HomeMove {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { old: Part { home: Some(0), revision: 0 }, ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend((0..=WRITES).map(|request| Action::Advance { request }));
        actions.push(Action::Work);
        actions.push(if state.is_stopped { Action::Sweep } else { Action::Stop });
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Advance { request } => self.advance(&mut state, request),
            Action::Work => self.work(&mut state),
            Action::Stop => state.is_stopped = true,
            Action::Sweep => self.sweep(&mut state),
        }
        Some(state).filter(|state| state != last)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("the route leads to every write", |_, state: &State| {
                let part = if state.has_switched { state.new } else { state.old };
                state.is_closed || part.home == Some(state.acknowledged)
            }),
            Property::always("a read shows earlier writes", |_, state: &State| {
                !state.has_read_too_little
            }),
            Property::always("in the end the home is open", |_, state: &State| {
                let is_swept = !state.is_stopped || state.sweeper == SweeperStep::Done;
                !(state.worker == WorkerStep::Done && is_swept && state.is_closed)
            }),
            Property::sometimes("both parts take a write", |_, state: &State| {
                state.has_switched && state.acknowledged == 3 && state.new.revision > 0
            }),
            Property::sometimes("a stopped move is taken back", |_, state: &State| {
                state.is_removal_fenced && !state.has_switched && !state.is_closed
            }),
        ]
    }
}
