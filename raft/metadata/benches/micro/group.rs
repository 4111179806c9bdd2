//! The benchmark fixture: a datasource group with a thousand files, one session and no log.

use bytes::Bytes;
use prost::Message;
use skep_metadata::apply::apply_batch;
use skep_metadata::query;
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{Changes, Direction, Family, MemoryStore, StateStore};
use skep_metadata::wire::meta::v1::{
    Actor, Answer, Batch, Command, CreateFolder, EntryPath, NewContent, OpenSession, Proposal,
    PutFile, Query, TreeCommand, command, new_content, outcome, query as asked, tree_command,
};
use skep_placement::ids::DatasourceId;
use std::ops::Bound;
use std::sync::OnceLock;

const KIND: GroupKind = GroupKind::Datasource(DatasourceId(1));
/// The number of files created before measuring, all in one folder.
pub(crate) const FILES: u64 = 1_000;
/// Commands that the leader packs into one entry.
const COMMANDS_PER_ENTRY: usize = 8;
/// The number of outcomes in flight to the gateway.
const UNANSWERED: u64 = 16;

/// A file's content and its size in bytes.
pub(crate) struct SizedContent {
    pub(crate) size: u64,
    pub(crate) from: new_content::From,
}

pub(crate) struct Group {
    store: MemoryStore,
    progress: GroupProgress,
}

/// A group's log index, clock and session counters.
#[derive(Clone, Copy, Default)]
struct GroupProgress {
    index: u64,
    /// The leader's clock, in microseconds.
    clock: u64,
    session: u64,
    /// The number of the last command.
    number: u64,
}

impl Group {
    /// Returns a group with [`FILES`] files. They are created once per process and then copied.
    pub(crate) fn with_files() -> Self {
        static FILLED: OnceLock<(Changes, GroupProgress)> = OnceLock::new();
        let (rows, progress) = FILLED.get_or_init(|| {
            let group = Self::filled();
            (group.rows(), group.progress)
        });
        let store = MemoryStore::new();
        store.commit(rows.clone()).expect("memory does not fail");
        Self { store, progress: *progress }
    }

    fn filled() -> Self {
        let mut group = Self { store: MemoryStore::new(), progress: GroupProgress::default() };
        group.progress.session = group.open_session();
        group.run(&[folder(&["team"], 1), folder(&["team", "photos"], 2)]);
        let files: Vec<Command> = (0..FILES)
            .map(|number| put(&file_name(number), 1_000 + number, small_content(number)))
            .collect();
        group.run(&files);
        group
    }

    /// Packs commands into log entries within the session and applies them. All must succeed.
    pub(crate) fn run(&mut self, commands: &[Command]) {
        for commands in commands.chunks(COMMANDS_PER_ENTRY) {
            let proposals = commands.iter().map(|command| self.proposal(command)).collect();
            for outcome in self.apply(proposals) {
                assert!(
                    matches!(outcome, outcome::What::Done(_)),
                    "a command that is measured is refused: {outcome:?}"
                );
            }
        }
    }

    pub(crate) fn query(&self, what: asked::What) -> Answer {
        query::answer(&*self.store.snapshot(), KIND, &Query { what: Some(what), reach: None })
            .expect("memory does not fail")
    }

    fn proposal(&mut self, command: &Command) -> Proposal {
        self.progress.number += 1;
        let lowest_unanswered = self.progress.number.saturating_sub(UNANSWERED).max(1);
        Proposal {
            session: self.progress.session,
            number: self.progress.number,
            lowest_unanswered,
            command: Some(command.clone()),
        }
    }

    fn apply(&mut self, proposals: Vec<Proposal>) -> impl Iterator<Item = outcome::What> + use<> {
        self.progress.index += 1;
        self.progress.clock += 1_000;
        let position = ApplyPosition { index: self.progress.index, term: 1 };
        let snapshot = self.store.snapshot();
        // Decode the batch as if from the log, so that its ids and names share one buffer.
        let entry = Bytes::from(
            Batch { clock: self.progress.clock, proposals, ..Batch::default() }.encode_to_vec(),
        );
        let batch = Batch::decode(entry).expect("it was encoded just now");
        let (changes, outcomes) =
            apply_batch(&*snapshot, KIND, position, &batch).expect("memory does not fail");
        // A live snapshot would force the store to copy all its rows on commit.
        drop(snapshot);
        self.store.commit(changes).expect("memory does not fail");
        outcomes.outcomes.into_iter().filter_map(|outcome| outcome.what)
    }

    fn open_session(&mut self) -> u64 {
        let open = Command {
            what: Some(command::What::OpenSession(OpenSession { node: 1, boot: 1 })),
            ..Command::default()
        };
        match self.apply(vec![Proposal { command: Some(open), ..Proposal::default() }]).next() {
            Some(outcome::What::SessionOpened(opened)) => opened.session,
            other => panic!("no session was opened: {other:?}"),
        }
    }

    fn rows(&self) -> Changes {
        let (snapshot, mut all) = (self.store.snapshot(), Changes::new());
        for family in Family::ALL {
            for row in snapshot.scan(family, Bound::Unbounded, Bound::Unbounded, Direction::Forward)
            {
                let (key, value) = row.expect("memory does not fail");
                all.put(family, key, value);
            }
        }
        all
    }
}

/// Builds a user's command with the fields that a gateway sets.
pub(crate) fn by_user(what: tree_command::What) -> Command {
    Command {
        actor: Some(Actor { user: id(77), login: "ada".to_owned() }),
        request_id: "0f9c1e5a-6c1b-4c39-9d61-0a3b5c7d9e1f".to_owned(),
        from: "192.0.2.17".to_owned(),
        what: Some(command::What::Tree(TreeCommand { what: Some(what) })),
        ..Command::default()
    }
}

/// Builds a command that creates a file or a new version in the fixture's folder.
pub(crate) fn put(name: &str, number: u64, content: SizedContent) -> Command {
    by_user(tree_command::What::PutFile(put_file(name, number, content)))
}

pub(crate) fn put_file(name: &str, number: u64, content: SizedContent) -> PutFile {
    let SizedContent { size, from } = content;
    PutFile {
        path: Some(path(&["team", "photos", name])),
        entry: id(number),
        version: id(number + (1 << 32)),
        size,
        blake3: vec![5; 32].into(),
        md5: vec![6; 16].into(),
        media_type: "image/jpeg".to_owned(),
        content: Some(NewContent { from: Some(from), key_version: 0 }),
        ..PutFile::default()
    }
}

/// Returns 1 KiB of inline content and its size.
pub(crate) fn small_content(number: u64) -> SizedContent {
    let bytes = Bytes::from(vec![number.to_le_bytes()[0]; 1_024]);
    SizedContent { size: 1_024, from: new_content::From::Inlined(bytes) }
}

fn folder(names: &[&str], number: u64) -> Command {
    by_user(tree_command::What::CreateFolder(CreateFolder {
        path: Some(path(names)),
        entry: id(number),
        ..CreateFolder::default()
    }))
}

pub(crate) fn path(names: &[&str]) -> EntryPath {
    EntryPath::new(vec![0; 16].into(), names.iter().map(|name| (*name).to_owned()).collect())
}

pub(crate) fn file_name(number: u64) -> String {
    format!("photo-{number:04}.jpg")
}

fn id(number: u64) -> Bytes {
    Bytes::copy_from_slice(&u128::from(number).to_be_bytes())
}
