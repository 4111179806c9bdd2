//! A model of one shard that moves between devices. Only the chunk's record says where the shard
//! is.
//!
//! Invariants:
//! - The device that the record names has the shard, on the leader and on a lagging voter.
//! - A reader never gives up on the shard.
//! - When the scan for a topology is complete, the shard is on the device that the topology assigns
//!   to it (its home), or in the repair queue.
//!
//! Two movers (workers that move the shard) may each use an arbitrarily stale topology, and may
//! pause or die at any step. A deletion that was sent may arrive at any later time, and many times.
//! The shards of a chunk move independently, so it is enough to model one. Failing devices and
//! re-encodings are in the `write_rule` model.

use stateright::{Model, Property};

const DEVICES: usize = 3;
/// The shard's home in each topology. It returns to its first device.
const HOMES: [usize; 4] = [0, 1, 0, 2];

/// A deliberate mistake in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    DeletionIgnoresRevision,
    OldCopyAdopted,
    MoveComparesDevice,
    ReleaseKeepsRevision,
    NoVoterAwaited,
    ReaderComparesDevice,
    OlderTopologyTrusted,
    ScanNotBegun,
}

/// The part of the protocol that runs beside the movers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Recovery,
    Reader,
    Scan,
}

/// The model under one rule set.
#[derive(Clone, Copy, Debug)]
pub struct ShardMove {
    part: Part,
    fault: Option<Fault>,
    /// The number of copies that may be listed as surplus in one run.
    listings_max: u8,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Record {
    device: usize,
    revision: u8,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Replica {
    index: u8,
    record: Option<Record>,
    /// For each device, the log index at which its copy was listed as surplus, that is, for
    /// deletion.
    surplus: [Option<u8>; DEVICES],
    is_queued: bool,
    begun: usize,
    scanned: usize,
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct Mover {
    seen: Record,
    topology: usize,
    has_written: bool,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum Reader {
    #[default]
    Idle,
    Knows(Record),
    Missed(Record),
    GaveUp,
}

/// The state of the group, the devices and everything in flight.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub struct State {
    leader: Replica,
    voter: Replica,
    /// The highest log index ever used for a listing. It does not go back after a lost quorum.
    listings: u8,
    topology: usize,
    /// The revision that each device's copy was written for.
    copies: [Option<u8>; DEVICES],
    /// The highest revision for which a deletion was sent to each device.
    deletions: [Option<u8>; DEVICES],
    movers: [Option<Mover>; 2],
    reader: Reader,
    /// The scanner's current page of results: the topology that it scans for, and the record it
    /// read.
    page: Option<(usize, Option<Record>)>,
}

/// One step of one participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    CommitFirstWrite,
    /// A mover reads the record, and abandons any earlier attempt.
    Plan {
        mover: usize,
        topology: usize,
    },
    Write(usize),
    Commit(usize),
    Release(usize),
    SendDeletion(usize),
    Delete(usize),
    Replicate,
    Recover,
    Read,
    ChangeTopology,
    BeginScan,
    ReadPage,
    FinishScan,
}

impl ShardMove {
    /// Returns every rule set with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        use Fault::*;
        use Part::{Reader, Recovery, Scan};
        let planted = |part, fault| Self { part, fault: Some(fault), listings_max: 2 };
        vec![
            ("repaired, recovery", Self { part: Recovery, fault: None, listings_max: 2 }),
            ("repaired, three moves", Self { part: Recovery, fault: None, listings_max: 3 }),
            ("repaired, reader", Self { part: Reader, fault: None, listings_max: 2 }),
            ("repaired, scan", Self { part: Scan, fault: None, listings_max: 3 }),
            ("planted: a deletion ignores the revision", planted(Reader, DeletionIgnoresRevision)),
            ("planted: an old copy is adopted as it is", planted(Reader, OldCopyAdopted)),
            ("planted: a move compares only the device", planted(Reader, MoveComparesDevice)),
            ("planted: a release keeps the revision", planted(Reader, ReleaseKeepsRevision)),
            ("planted: freeing waits for no voter", planted(Recovery, NoVoterAwaited)),
            ("planted: a reader compares only the device", planted(Reader, ReaderComparesDevice)),
            ("planted: an older topology is trusted", planted(Scan, OlderTopologyTrusted)),
            ("planted: records read before the scan begins", planted(Scan, ScanNotBegun)),
        ]
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    /// Records a placement that its sender chose for this topology.
    fn place(&self, state: &mut State, record: Record, topology: usize) {
        state.leader.record = Some(record);
        state.leader.is_queued =
            topology < state.leader.begun && !self.has(Fault::OlderTopologyTrusted);
    }

    fn write(&self, state: &mut State, mover: usize) -> Option<()> {
        let mover = state.movers[mover].as_mut()?;
        mover.has_written = true;
        let copy = &mut state.copies[HOMES[mover.topology]];
        if copy.is_none() || !self.has(Fault::OldCopyAdopted) {
            *copy = (*copy).max(Some(mover.seen.revision + 1));
        }
        Some(())
    }

    fn commit(&self, state: &mut State, mover: usize) -> Option<()> {
        let Mover { seen, topology, .. } =
            state.movers[mover].take_if(|mover| mover.has_written)?;
        let now = state.leader.record.filter(|now| match self.has(Fault::MoveComparesDevice) {
            true => now.device == seen.device,
            false => now.revision == seen.revision,
        })?;
        let device = HOMES[topology];
        let revision = if device == now.device { now.revision } else { list(state, now.device) };
        self.place(state, Record { device, revision }, topology);
        Some(())
    }

    fn release(&self, state: &mut State, device: usize) -> Option<()> {
        state.copies[device]?;
        let record = state.leader.record.filter(|record| record.device != device)?;
        let revision = list(state, device);
        if !self.has(Fault::ReleaseKeepsRevision) {
            state.leader.record = Some(Record { revision, ..record });
        }
        Some(())
    }

    fn read(&self, state: &State) -> Option<Reader> {
        let now = state.leader.record?;
        let is_same = |seen: Record| match self.has(Fault::ReaderComparesDevice) {
            true => seen.device == now.device,
            false => seen.revision == now.revision,
        };
        Some(match state.reader {
            Reader::Knows(seen) if state.copies[seen.device].is_none() => Reader::Missed(seen),
            Reader::Missed(seen) if is_same(seen) => Reader::GaveUp,
            _ => Reader::Knows(now),
        })
    }

    fn step(&self, state: &mut State, action: Action) -> Option<()> {
        match action {
            Action::CommitFirstWrite => self.place(state, Record::default(), 0),
            Action::Plan { mover, topology } => {
                let seen = state.leader.record?;
                state.movers[mover] = Some(Mover { seen, topology, has_written: false });
            }
            Action::Write(mover) => self.write(state, mover)?,
            Action::Commit(mover) => self.commit(state, mover)?,
            Action::Release(device) => self.release(state, device)?,
            Action::SendDeletion(device) => {
                let waits = self.part == Part::Recovery && !self.has(Fault::NoVoterAwaited);
                let listed = state.leader.surplus[device];
                let listed = listed.filter(|index| !waits || *index <= state.voter.index);
                state.deletions[device] = state.deletions[device].max(listed);
            }
            Action::Delete(device) => {
                let (up_to, any) =
                    (state.deletions[device]?, self.has(Fault::DeletionIgnoresRevision));
                state.copies[device].take_if(|revision| any || *revision <= up_to);
            }
            Action::Replicate => state.voter = state.leader,
            Action::Recover => state.leader = state.voter.record.and(Some(state.voter))?,
            Action::Read => state.reader = self.read(state)?,
            Action::ChangeTopology => state.topology = (state.topology + 1).min(HOMES.len() - 1),
            Action::BeginScan => state.leader.begun = state.topology,
            Action::ReadPage => {
                let topology =
                    if self.has(Fault::ScanNotBegun) { state.topology } else { state.leader.begun };
                state.page = Some((topology, state.leader.record));
            }
            Action::FinishScan => {
                let (topology, seen) = state.page.take_if(|page| page.0 == state.leader.begun)?;
                let is_away = seen.is_some_and(|seen| seen.device != HOMES[topology]);
                let keeps = state.leader.is_queued && seen != state.leader.record;
                (state.leader.is_queued, state.leader.scanned) = (is_away || keeps, topology);
            }
        }
        Some(())
    }
}

/// Puts a device's copy on the surplus list, and returns the index of that entry.
fn list(state: &mut State, device: usize) -> u8 {
    state.listings += 1;
    state.leader.index = state.listings;
    state.leader.surplus[device] = Some(state.listings);
    state.listings
}

impl Model for ShardMove {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { copies: [Some(0), None, None], ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        use Action::*;
        if state.leader.record.is_none() {
            actions.push(CommitFirstWrite);
        }
        // Keep the state space small. Without the scan, a mover's topology only selects its
        // destination, so topologies 1 to 3 cover all devices. With the scan, one mover with a
        // stale topology is enough.
        let (movers, known) =
            if self.part == Part::Scan { (1, 0..=state.topology) } else { (2, 1..=3) };
        for mover in 0..movers {
            actions.extend(known.clone().map(|topology| Plan { mover, topology }));
            actions.extend([Write(mover), Commit(mover)]);
        }
        match self.part {
            Part::Scan => return actions.extend([ChangeTopology, BeginScan, ReadPage, FinishScan]),
            Part::Recovery => actions.extend([Replicate, Recover]),
            Part::Reader => actions.push(Read),
        }
        for device in 0..DEVICES {
            actions.extend([Release(device), SendDeletion(device), Delete(device)]);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        self.step(&mut next, action)?;
        // The movers are interchangeable.
        if self.part != Part::Scan {
            next.movers.sort_by_key(|mover| {
                mover.map(|it| (it.seen.revision, it.topology, it.has_written))
            });
        }
        (next.listings <= self.listings_max).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("every record names a stored copy", |_, state: &State| {
                let mut records = [state.leader.record, state.voter.record].into_iter().flatten();
                records.all(|record| state.copies[record.device].is_some())
            }),
            Property::always("no reader gives up", |_, state: &State| {
                state.reader != Reader::GaveUp
            }),
            Property::always("the scan leaves nothing behind", |model: &Self, state: &State| {
                let Replica { record, is_queued, scanned, .. } = state.leader;
                let is_away = record.is_some_and(|record| record.device != HOMES[scanned]);
                model.part != Part::Scan || scanned < state.topology || is_queued || !is_away
            }),
            Property::sometimes("the shard moves back", |model: &Self, state: &State| {
                state.leader.record == Some(Record { device: 0, revision: 2 })
                    && match model.part {
                        Part::Scan => state.leader.scanned == 2 && !state.leader.is_queued,
                        _ => state.deletions[0].is_some() && state.copies[1..] == [None, None],
                    }
            }),
        ]
    }
}
