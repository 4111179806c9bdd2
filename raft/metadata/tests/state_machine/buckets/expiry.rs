//! Tests that an expiry is judged when it is applied, and that searches are rare and bounded.

use bytes::Bytes;
use prost::Message;
use skep_metadata::keys::{StateKey, WorkspaceByRootKey, WorkspaceKey};
use skep_metadata::level::Level;
use skep_metadata::query::ExpirySweep;
use skep_metadata::store::Changes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::expiry_rule::Expiration;
use skep_metadata::wire::meta::v1::set_root_rules::Part;
use skep_metadata::wire::meta::v1::{
    Actor, Batch, Command, CopyFreeze, CreateFolder, DeleteEntry, EntryKind, EntryPath,
    ExpiryFilter, ExpiryRule, ExpiryRules, KeyCommand, LockKind, MultipartRecord, Proposal,
    PutFile, PutFolderKey, RemoveKey, RootOf, SetLock, SetRootRules, WorkspaceRecord, command,
    content_command, key_command, new_content, tree_command,
};
use skep_placement::ids::{DatasourceId, RecordId};

use super::group::{Group, content, path, put_of, tree};

const HOUR: u64 = 3_600_000_000;
const DAY: u64 = 24 * HOUR;
const WORKSPACE: RecordId = RecordId([7; 16]);

struct Bucket {
    group: Group,
    root: Bytes,
    view: SystemView,
    sweep: ExpirySweep,
    pages: usize,
}

fn rule(expiration: Expiration) -> ExpiryRule {
    ExpiryRule { is_enabled: true, expiration: Some(expiration), ..ExpiryRule::default() }
}

fn view_with_bucket(root: &[u8]) -> SystemView {
    let attributes = [("S3_BUCKET".to_owned(), String::new())].into();
    let record = WorkspaceRecord { attributes, ..WorkspaceRecord::default() };
    let entry = root.try_into().unwrap();
    let by_root = WorkspaceByRootKey { entry, datasource: DatasourceId(1), workspace: WORKSPACE };
    let by_id = WorkspaceKey { workspace: WORKSPACE };
    let mut changes = Changes::new();
    changes.put(WorkspaceByRootKey::FAMILY, by_root.to_bytes(), Bytes::new());
    changes.put(WorkspaceKey::FAMILY, by_id.to_bytes(), Bytes::from(record.encode_to_vec()));
    let system = Group::system();
    system.store.commit(changes).unwrap();
    system.view()
}

impl Bucket {
    /// Creates a bucket one second after a midnight.
    fn with(rule: ExpiryRule) -> Self {
        let mut group = Group::datasource_at(Level::THREE);
        let root = group.id();
        let root_of = Some(RootOf { workspace: WORKSPACE.0.to_vec().into(), slug: "b".to_owned() });
        let create =
            CreateFolder { path: path("/b"), entry: root.clone(), root_of, ..Default::default() };
        group.tree(tree_command::What::CreateFolder(create)).unwrap();
        let view = view_with_bucket(&root);
        let mut bucket = Self { group, root, view, sweep: ExpirySweep::default(), pages: 0 };
        bucket.set_rule(rule);
        bucket
    }

    fn change(&mut self, what: key_command::What) {
        self.group.tree(tree_command::What::Key(KeyCommand { what: Some(what) })).unwrap();
    }

    fn run_as_user(&mut self, what: command::What) {
        let actor = Some(Actor { user: self.group.id(), login: "ana".to_owned() });
        let command = Some(Command { actor, what: Some(what), ..Command::default() });
        self.group.batch(vec![Proposal { command, ..Proposal::default() }]);
    }

    fn set(&mut self, part: Part) {
        let set = SetRootRules { root: self.root.clone(), part: Some(part) };
        self.change(key_command::What::SetRules(set));
    }

    fn set_rule(&mut self, rule: ExpiryRule) {
        self.set(Part::Expiry(ExpiryRules { rules: vec![rule] }));
    }

    fn path(&self, name: &str) -> Option<EntryPath> {
        Some(EntryPath::new(self.root.clone(), vec![name.to_owned()]))
    }

    fn put(&mut self, name: &str) {
        let content = new_content::From::Inlined("x".into());
        let file = put_of(name, self.group.id(), self.group.id(), 1, content);
        let file = PutFile { path: self.path(name), implicit_parents: true, ..file };
        self.group.tree(tree_command::What::PutFile(file)).unwrap();
    }

    fn put_folder(&mut self, name: &str) {
        let entry = self.group.id();
        let create = Some(CreateFolder {
            path: self.path(name),
            entry,
            existing_ok: true,
            ..Default::default()
        });
        self.change(key_command::What::PutFolder(PutFolderKey { create, ..Default::default() }));
    }

    fn delete(&mut self, name: &str) {
        let delete = Some(DeleteEntry { path: self.path(name), ..DeleteEntry::default() });
        let remove = RemoveKey { delete, kind: EntryKind::File.into(), ..RemoveKey::default() };
        self.change(key_command::What::Remove(remove));
    }

    fn freeze(&mut self, frozen: bool) {
        self.group.tree(tree_command::What::CopyFreeze(CopyFreeze { frozen, as_of: 1 })).unwrap();
    }

    /// Sets the clock, and runs the pass that is due then.
    fn search_at(&mut self, clock: u64) -> Vec<Command> {
        self.group.clock = clock;
        let state = self.group.store.snapshot();
        let mut due = Vec::new();
        self.pages = 0;
        self.sweep.plan(&*state, clock).unwrap();
        while self.sweep.is_searching() {
            self.pages += 1;
            due.extend(self.sweep.page(&*state, &self.view, DatasourceId(1), clock).unwrap());
        }
        due
    }

    /// Returns the number of commands that succeed.
    fn apply(&mut self, commands: &[Command]) -> usize {
        let done = commands.iter().filter(|it| self.group.run(it.what.clone().unwrap()).is_ok());
        let count = done.count();
        self.group.check();
        count
    }

    fn expire_at(&mut self, clock: u64) -> usize {
        let due = self.search_at(clock);
        self.apply(&due)
    }
}

#[test]
fn a_late_command_spares_a_newer_write_and_obeys_newer_rules() {
    let mut bucket = Bucket::with(rule(Expiration::Date(0)));
    bucket.put("rewritten");
    bucket.put("old");
    let due = bucket.search_at(HOUR);
    assert_eq!(due.len(), 2);
    bucket.set_rule(ExpiryRule { is_enabled: false, ..rule(Expiration::Date(0)) });
    assert_eq!(bucket.apply(&due), 0);
    bucket.set_rule(rule(Expiration::Date(0)));
    bucket.put("rewritten");
    assert_eq!(bucket.apply(&due), 1);
    assert_eq!(bucket.apply(&due), 0);
}

#[test]
fn a_folder_key_that_is_written_again_is_new() {
    let mut bucket = Bucket::with(rule(Expiration::Days(1)));
    bucket.put_folder("folder");
    let due = bucket.search_at(2 * DAY + HOUR);
    bucket.put_folder("folder");
    assert_eq!((due.len(), bucket.apply(&due)), (1, 0));
    assert_eq!(bucket.expire_at(4 * DAY), 1);
}

#[test]
fn a_jump_of_the_clock_brings_no_deadline_closer() {
    for expiration in [Expiration::Days(2), Expiration::Date(3 * 86_400)] {
        for jump in [5 * HOUR, 400 * DAY + 5 * HOUR] {
            let mut bucket = Bucket::with(rule(expiration));
            bucket.put("key");
            let stamp_min = bucket.group.next_stamp();
            // The search comes first, so it does not know of the gap yet.
            let misled = bucket.search_at(jump);
            let proposals = vec![Proposal::default()];
            bucket.group.entry(Batch { stamp_min, proposals, ..Batch::default() });
            bucket.set_rule(rule(expiration));
            assert_eq!(bucket.apply(&misled), 0);
            assert_eq!(bucket.expire_at(jump + 3 * DAY - HOUR), 0);
            assert_eq!(bucket.expire_at(jump + 3 * DAY), 1);
        }
    }
}

#[test]
fn a_marker_goes_only_after_its_versions_and_not_in_a_freeze() {
    let markers = rule(Expiration::LoneMarkers(true));
    let mut bucket = Bucket::with(ExpiryRule { noncurrent_days: 1, ..markers });
    bucket.set(Part::Versioned(true));
    (0..300).for_each(|_| bucket.put("key"));
    bucket.delete("key");
    assert_eq!(bucket.expire_at(2 * DAY - 1), 0);
    let due = bucket.search_at(2 * DAY);
    bucket.freeze(true);
    assert_eq!(bucket.apply(&due), 0);
    bucket.freeze(false);
    assert_eq!(bucket.apply(&due), 300);
    assert_eq!(bucket.expire_at(3 * DAY), 1);
}

#[test]
fn a_locked_file_and_its_versions_wait_for_a_later_pass() {
    let mut bucket = Bucket::with(ExpiryRule { noncurrent_days: 1, ..rule(Expiration::Days(1)) });
    bucket.set(Part::Versioned(true));
    (0..2).for_each(|_| bucket.put("key"));
    let lock = SetLock {
        path: bucket.path("key"),
        token: bucket.group.id(),
        lifetime_seconds: 2 * 86_400,
        kind: LockKind::Content.into(),
        ..SetLock::default()
    };
    bucket.run_as_user(tree(tree_command::What::SetLock(lock)));
    assert_eq!(bucket.expire_at(2 * DAY), 0);
    assert_eq!(bucket.expire_at(3 * DAY), 2);
}

#[test]
fn only_the_uploads_of_the_bucket_are_aborted() {
    let aborting = ExpiryRule { is_enabled: true, upload_days: 1, ..ExpiryRule::default() };
    let mut bucket = Bucket::with(aborting);
    for workspace in [WORKSPACE.0, [8; 16]] {
        let id = bucket.group.id();
        bucket.run_as_user(content(content_command::What::OpenMultipart(MultipartRecord {
            version: id.clone(),
            id,
            workspace: workspace.to_vec().into(),
            path: "b/key".to_owned(),
            ..MultipartRecord::default()
        })));
    }
    assert_eq!(bucket.expire_at(2 * DAY - 1), 0);
    assert_eq!(bucket.expire_at(2 * DAY), 1);
}

#[test]
fn markers_do_not_displace_the_versions_that_a_rule_keeps() {
    let keeping = ExpiryRule { is_enabled: true, noncurrent_kept: 2, ..ExpiryRule::default() };
    let mut bucket = Bucket::with(keeping);
    bucket.set(Part::Versioned(true));
    (0..3).for_each(|_| bucket.put("key"));
    (0..3).for_each(|_| bucket.delete("key"));
    assert_eq!(bucket.expire_at(HOUR), 1);
}

#[test]
fn keys_are_searched_in_pages_and_only_if_some_can_be_due() {
    let mut bucket = Bucket::with(rule(Expiration::Days(5)));
    (0..300).for_each(|number| bucket.put(&format!("{number:03}")));
    // Each pass has one page for markers.
    for (clock, pages) in [(HOUR, 3), (9 * HOUR, 0), (DAY, 1), (6 * DAY - 1, 1)] {
        assert_eq!((bucket.search_at(clock).len(), bucket.pages), (0, pages), "at {clock}");
    }
    assert_eq!(bucket.search_at(6 * DAY).len(), 300);
    let filter = Some(ExpiryFilter { prefix: Some("29".to_owned()), ..ExpiryFilter::default() });
    bucket.set_rule(ExpiryRule { filter, ..rule(Expiration::Days(5)) });
    assert_eq!((bucket.search_at(6 * DAY).len(), bucket.pages), (10, 2));
    bucket.view = Group::system().view();
    assert_eq!(bucket.search_at(7 * DAY).len(), 0, "the rules have outlived their workspace");
}
