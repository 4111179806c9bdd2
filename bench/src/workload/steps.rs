//! Generates each client's sequence of requests.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::as_f64;
use super::data::{KnownFile, PreparedData, create_files, create_folders, folder_of, fresh_seed};
use super::history_data::{
    QUOTA_SPACE, STAT_BYTES, VERSIONED, VERSIONS, changed_folder, live_entries,
};
use super::own_files::OwnFiles;
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::{ListingPage, Operation, PastFiles, Protocol};
use crate::row::Workload;
use crate::side::Side;

/// The number of files prepared for a deletion round. The round stops when all are deleted.
const DELETABLE: usize = 2_000;

/// One or more requests that are timed together.
#[derive(Debug)]
pub(super) struct TimedStep {
    pub(super) operations: Vec<Operation>,
    /// The units of work that the step counts as, or `None` to count the bytes transferred.
    units: Option<f64>,
    writes: bool,
}

impl TimedStep {
    pub(super) fn units(&self, bytes: u64) -> f64 {
        self.units.unwrap_or_else(|| as_f64(bytes))
    }

    pub(super) fn written(&self, bytes: u64) -> f64 {
        if self.writes { as_f64(bytes) } else { 0.0 }
    }

    /// Creates a step that runs several operations in order.
    pub(super) fn of(operations: Vec<Operation>, units: f64) -> Self {
        let is_put = |operation: &Operation| {
            matches!(
                operation,
                Operation::Put(..) | Operation::PutIf(..) | Operation::PutLocked(..)
            )
        };
        Self { writes: operations.iter().any(is_put), operations, units: Some(units) }
    }

    /// Creates a step with one operation that counts as one unit.
    pub(super) fn one(operation: Operation) -> Self {
        Self::counting(operation, 1.0)
    }

    fn counting(operation: Operation, units: f64) -> Self {
        Self::of(vec![operation], units)
    }

    /// Counts bytes if files are large, else requests.
    fn of_content(operation: Operation, size: u64) -> Self {
        let step = Self::counting(operation, 1.0);
        if size >= 1 << 20 { Self { units: None, ..step } } else { step }
    }
}

/// The requests of one round.
#[derive(Debug)]
pub(super) struct Steps {
    work: Workload,
    clients: usize,
    folder: String,
    set: Vec<KnownFile>,
    /// The instant before the files changed.
    past: PastFiles,
    /// The feed position before the prepared changes.
    feed: String,
    /// Files and their tags.
    tagged: Vec<(String, String)>,
    own: OwnFiles,
}

/// One client's progress within a round.
#[derive(Debug)]
pub(super) struct ClientState {
    pub(super) client: usize,
    count: usize,
    random: SmallRng,
    /// The ETag or lock token saved from an earlier response.
    pub(super) held: String,
    /// The name and content that the client's own file should have after its last request.
    pub(super) left: Option<KnownFile>,
}

impl Steps {
    pub(super) fn new(work: Workload, clients: usize, folder: String, data: &PreparedData) -> Self {
        let (set, past) = match work {
            Workload::Get { size, .. }
            | Workload::Range { size, .. }
            | Workload::Copy(size)
            | Workload::Mixed(size) => (data.set(size), PastFiles::default()),
            Workload::Stat => (data.set(4 << 10), PastFiles::default()),
            Workload::StatAt => data.history.files_at(STAT_BYTES),
            Workload::GetAt(size) => data.history.files_at(size),
            Workload::ListAt { entries, changed, .. } => {
                (Vec::new(), data.history.folder_at(entries, changed))
            }
            _none => Default::default(),
        };
        let feed =
            if let Workload::Changes(_) = work { data.history.feed() } else { String::new() };
        let tagged = if work == Workload::FindTag { data.history.tagged() } else { Vec::new() };
        Self { work, clients, folder, set, past, feed, tagged, own: OwnFiles::default() }
    }

    pub(super) fn clients(&self) -> usize {
        self.clients
    }

    /// Returns whether the page cache must be dropped before the round.
    pub(super) fn are_cold(&self) -> bool {
        matches!(self.work, Workload::Get { cold: true, .. })
    }

    pub(super) fn client(&self, client: usize) -> ClientState {
        let seed = u64::try_from(client).unwrap_or(0);
        ClientState {
            client,
            count: 0,
            random: SmallRng::seed_from_u64(seed),
            held: String::new(),
            left: None,
        }
    }

    /// Creates the files and folders that only this round uses.
    pub(super) async fn set_up(&mut self, side: &Side) -> Result<(), Fault> {
        let makes_names = !matches!(
            self.work,
            Workload::Get { .. }
                | Workload::Range { .. }
                | Workload::Stat
                | Workload::List { .. }
                | Workload::ListAt { .. }
                | Workload::ListNow { .. }
                | Workload::StatAt
                | Workload::GetAt(_)
                | Workload::FindTag
                | Workload::Versions
                | Workload::Changes(_)
        );
        if matches!(self.work, Workload::PutInQuota(_)) {
            return create_folders(side, vec![format!("@{QUOTA_SPACE}/{}", self.folder)]).await;
        }
        if makes_names {
            create_folders(side, vec![self.folder.clone()]).await?;
        }
        if OwnFiles::are_used_by(self.work) {
            self.own = OwnFiles::make(side, self.work, self.clients, &self.folder).await?;
        }
        match self.work {
            Workload::RenameFile => {
                create_files(
                    side,
                    (0..self.clients).map(|client| self.renamed(client, 0)).collect(),
                )
                .await
            }
            Workload::Delete => {
                create_files(side, (0..DELETABLE).map(|file| self.deletable(file)).collect()).await
            }
            _nothing_more => Ok(()),
        }
    }

    /// Renames the folder back if the round left it under its other name, and verifies the
    /// per-client files.
    pub(super) async fn tear_down(
        &self,
        side: &Side,
        requests: u64,
        states: &[ClientState],
    ) -> Result<(), Fault> {
        match self.work {
            work if OwnFiles::are_used_by(work) => self.own.compare(side, states).await,
            Workload::RenameFolder { entries } if requests % 2 == 1 => side
                .client
                .perform(
                    &mut side.connection(0),
                    &Operation::Rename(self.away(), folder_of(entries)),
                )
                .await
                .map(|_bytes| ()),
            _nothing => Ok(()),
        }
    }

    fn away(&self) -> String {
        format!("{}/moved", self.folder)
    }

    fn renamed(&self, client: usize, count: usize) -> String {
        format!("{}/c{client}-{}", self.folder, ["a", "b"][count % 2])
    }

    fn deletable(&self, file: usize) -> String {
        format!("{}/f{file}", self.folder)
    }

    /// The next request of a client; `None` when there is nothing left.
    pub(super) fn next(&self, state: &mut ClientState) -> Option<TimedStep> {
        let (client, count) = (state.client, state.count);
        state.count += 1;
        let fresh = |suffix: &str| format!("{}/c{client}-{count}{suffix}", self.folder);
        let step = match self.work {
            Workload::Put(size) => {
                TimedStep::of_content(Operation::Put(fresh(""), content(size)), size)
            }
            Workload::CreateFiles(many) => {
                let names = (0..many).map(|index| fresh(&format!("-{index}"))).collect();
                TimedStep::counting(
                    Operation::CreateFiles(names),
                    as_f64(u64::try_from(many).ok()?),
                )
            }
            Workload::CreateFolder => {
                TimedStep::counting(Operation::CreateFolders(vec![fresh("")]), 1.0)
            }
            Workload::Batch(many) => {
                let files = (0..many)
                    .map(|index| (fresh(&format!("-{index}")), "a few bytes".to_owned()))
                    .collect();
                TimedStep::counting(Operation::Batch(files), as_f64(u64::try_from(many).ok()?))
            }
            Workload::PutInQuota(size) => TimedStep::of_content(
                Operation::Put(format!("@{QUOTA_SPACE}/{}", fresh("")), content(size)),
                size,
            ),
            work if OwnFiles::are_used_by(work) => self.own.next(work, state, count)?,
            Workload::RenameFile => {
                let names = (self.renamed(client, count), self.renamed(client, count + 1));
                TimedStep::counting(Operation::Rename(names.0, names.1), 1.0)
            }
            Workload::RenameFolder { entries } => {
                let (there, away) = (folder_of(entries), self.away());
                let (from, to) =
                    if count.is_multiple_of(2) { (there, away) } else { (away, there) };
                TimedStep::counting(Operation::Rename(from, to), 1.0)
            }
            Workload::Delete => {
                let file = count * self.clients + client;
                (file < DELETABLE)
                    .then(|| TimedStep::counting(Operation::Delete(self.deletable(file)), 1.0))?
            }
            Workload::Copy(_) => {
                TimedStep::counting(Operation::Copy(self.any(state)?.0, fresh("")), 1.0)
            }
            Workload::Mixed(size) => self.mixed(state, fresh(""), size)?,
            _read_only => self.next_read(state, count)?,
        };
        Some(step)
    }

    /// Returns step number `count` of a read-only workload.
    fn next_read(&self, state: &mut ClientState, count: usize) -> Option<TimedStep> {
        let step = match self.work {
            Workload::Get { size, cold } => {
                let place = if cold {
                    count * self.clients + state.client
                } else {
                    state.random.random_range(0..self.set.len().max(1))
                };
                let (name, content) = self.set.get(place)?.clone();
                TimedStep::of_content(Operation::Get(name, content, None), size)
            }
            Workload::Range { size, length } => {
                let (name, content) = self.any(state)?;
                let offset = state.random.random_range(0..size / length) * length;
                TimedStep {
                    units: None,
                    ..TimedStep::counting(
                        Operation::Get(name, content, Some((offset, length))),
                        1.0,
                    )
                }
            }
            Workload::Stat => TimedStep::one(Operation::Stat(self.any(state)?.0)),
            Workload::StatAt => {
                TimedStep::one(Operation::StatAt(self.any(state)?.0, self.past.clone()))
            }
            Workload::GetAt(size) => {
                let (name, content) = self.any(state)?;
                TimedStep::of_content(Operation::GetAt(name, content, self.past.at.clone()), size)
            }
            Workload::List { entries, page } => TimedStep::counting(
                Operation::List(folder_of(entries), any_page(state, entries, page)),
                as_f64(page),
            ),
            Workload::ListAt { entries, page, changed } => {
                let operation = Operation::ListAt(
                    changed_folder(entries, changed),
                    any_page(state, entries, page),
                    self.past.clone(),
                );
                TimedStep::counting(operation, as_f64(page))
            }
            Workload::ListNow { entries, page, changed } => {
                let live = live_entries(entries, changed);
                let asked = ListingPage { step: entries / live, ..any_page(state, live, page) };
                TimedStep::counting(
                    Operation::List(changed_folder(entries, changed), asked),
                    as_f64(page),
                )
            }
            Workload::Versions => {
                TimedStep::one(Operation::Versions(VERSIONED.to_owned(), VERSIONS))
            }
            Workload::Changes(page) => {
                TimedStep::counting(Operation::Changes(self.feed.clone(), page), as_f64(page))
            }
            Workload::FindTag => {
                let (name, tag) = self
                    .tagged
                    .get(state.random.random_range(0..self.tagged.len().max(1)))?
                    .clone();
                TimedStep::one(Operation::FindTag(tag, name))
            }
            _not_request_based => return None,
        };
        Some(step)
    }

    fn mixed(&self, state: &mut ClientState, fresh: String, size: u64) -> Option<TimedStep> {
        let operation = match state.random.random_range(0..10) {
            0..7 => {
                let (name, content) = self.any(state)?;
                Operation::Get(name, content, None)
            }
            7..9 => Operation::Put(fresh, content(size)),
            _rest => Operation::Stat(self.any(state)?.0),
        };
        Some(TimedStep::counting(operation, 1.0))
    }

    fn any(&self, state: &mut ClientState) -> Option<KnownFile> {
        self.set.get(state.random.random_range(0..self.set.len().max(1))).cloned()
    }
}

fn any_page(state: &mut ClientState, entries: u64, page: u64) -> ListingPage {
    ListingPage {
        offset: state.random.random_range(0..(entries / page).max(1)) * page,
        limit: page,
        step: 1,
    }
}

/// Returns whether a side's protocol supports a workload.
pub(super) fn supports(side: &Side, work: Workload) -> bool {
    let protocol = side.client.protocol();
    if !work.has_limit() {
        return matches!(protocol, Protocol::Skep);
    }
    let name = || "a".to_owned();
    let page = ListingPage { offset: 0, limit: 1, step: 1 };
    let one = match work {
        Workload::CreateFiles(many) => Operation::CreateFiles(vec![name(); many]),
        Workload::CreateFolder => Operation::CreateFolders(vec![name()]),
        Workload::List { .. } => Operation::List(name(), page),
        Workload::ListAt { .. } => Operation::ListAt(name(), page, PastFiles::default()),
        Workload::StatAt => Operation::StatAt(name(), PastFiles::default()),
        Workload::GetAt(size) => Operation::GetAt(name(), content(size), name()),
        Workload::PutIf(size) => Operation::PutIf(name(), content(size)),
        Workload::LockedPut(_) => Operation::Lock(name()),
        // Peer protocols cannot set quotas.
        Workload::PutInQuota(_) => return matches!(protocol, Protocol::Skep | Protocol::Limit),
        Workload::SetTag => Operation::SetTag(name(), name()),
        Workload::FindTag => Operation::FindTag(name(), name()),
        Workload::Recycle => Operation::Recycle(name()),
        Workload::Revert => Operation::Revert { file: name(), version: name(), length: 0 },
        Workload::Batch(_) => Operation::Batch(Vec::new()),
        Workload::Versions => Operation::Versions(name(), 1),
        Workload::Changes(_) => Operation::Changes(name(), 1),
        Workload::RenameFile | Workload::RenameFolder { .. } => Operation::Rename(name(), name()),
        Workload::Copy(_) => Operation::Copy(name(), name()),
        _of_files => return true,
    };
    side.client.supports(&one)
}

fn content(length: u64) -> Content {
    Content { seed: fresh_seed(), length }
}
