//! Tests that no command and no wrong clock takes a held version, and that holds end on time.

use proptest::prelude::*;
use skep_metadata::level::Level;
use skep_metadata::state::{object_id, policy};
use skep_metadata::wire::meta::v1::RetentionMode::{Compliance, Governance, Unspecified};
use skep_metadata::wire::meta::v1::content_command::What as Content;
use skep_metadata::wire::meta::v1::key_command::What as Key;
use skep_metadata::wire::meta::v1::set_root_rules::Part;
use skep_metadata::wire::meta::v1::tree_command::What as Tree;
use skep_metadata::wire::meta::v1::{
    self as meta, Done, EntryPath, HoldChange, LegalHold, Rejection, RetentionMode,
    WantedRetention, answer, new_content, query,
};

use super::group::{Group, entry_id, id, path, put_of, stored};

const SECOND: u64 = 1_000_000;
const HOUR: u64 = 3_600 * SECOND;
const DAY: u64 = 24 * HOUR;
const KEYS: &[&str] = &["a", "b", "d/c"];
const ROOT: u64 = 9_000;

/// A locked bucket at `/above/bucket`, whose default is `COMPLIANCE` for a day.
struct Bucket {
    group: Group,
    /// The true time, which the group never learns.
    now: u64,
    versions: Vec<Promise>,
}

/// A version, and the true times until which it was promised to stay.
#[derive(Clone, Copy, Debug, Default)]
struct Promise {
    key: &'static str,
    id: u64,
    /// The number of its only chunk, or 0 for a marker.
    chunk: u64,
    compliance_end: u64,
    governance_end: u64,
    is_legal: bool,
}

#[derive(Clone, Debug)]
enum Step {
    Write { key: &'static str, mode: RetentionMode, hours: u64 },
    Mark(&'static str),
    Delete { version: usize, bypass: bool },
    Retain { version: usize, mode: RetentionMode, hours: u64, bypass: bool },
    Legal { version: usize, is_on: bool, is_admin: bool },
    Pass { hours: u64, error_days: i64 },
    OtherProtocols(&'static str),
    Sweep,
}

fn at(key: &str) -> Option<EntryPath> {
    Some(EntryPath::new(entry_id(ROOT), key.split('/').map(str::to_owned).collect()))
}

fn release() -> meta::ReleaseRoot {
    meta::ReleaseRoot { entry: entry_id(ROOT), workspace: id(1), was_made: true }
}

impl Bucket {
    fn new() -> Self {
        let mut group = Group::datasource_at(Level::THREE);
        group.clock = 1_000 * DAY;
        group.mkdir("above").unwrap();
        let create = meta::CreateFolder {
            path: path("above/bucket"),
            entry: entry_id(ROOT),
            root_of: Some(meta::RootOf { workspace: id(1), slug: "bucket".to_owned() }),
            ..Default::default()
        };
        group.tree(Tree::CreateFolder(create)).unwrap();
        let mut bucket = Self { now: group.clock, group, versions: Vec::new() };
        let lock = Part::Lock(meta::LockRule { mode: Compliance.into(), days: 1, years: 0 });
        let results = [lock.clone(), Part::Versioned(true), lock].map(|part| {
            let set = meta::SetRootRules { root: entry_id(ROOT), part: Some(part) };
            bucket.on_keys(Key::SetRules(set)).is_ok()
        });
        assert_eq!(results, [false, true, true]);
        bucket
    }

    fn on_keys(&mut self, what: Key) -> Result<Done, Rejection> {
        self.group.tree(Tree::Key(meta::KeyCommand { what: Some(what) }))
    }

    /// Lets time pass, after which the cluster's clock is wrong by `error_days`.
    fn pass(&mut self, micros: u64, error_days: i64) {
        let stamp_min = self.group.next_stamp() - 1 + micros / 2;
        self.now += micros;
        self.group.clock = self.now.saturating_add_signed(error_days * DAY.cast_signed());
        let proposals = vec![meta::Proposal::default()];
        self.group.entry(meta::Batch { proposals, stamp_min, ..Default::default() });
    }

    fn retention(&self, mode: RetentionMode, micros: u64) -> HoldChange {
        let until = self.group.clock + micros;
        let retention = Some(WantedRetention { mode: mode.into(), until, clock_lead: 0 });
        HoldChange { retention, ..HoldChange::default() }
    }

    fn write(&mut self, key: &'static str, hold: Option<HoldChange>) -> usize {
        let chunk = self.group.index;
        let chunks = vec![stored(chunk, 10_000, chunk, self.group.clock)];
        let from = new_content::From::Chunks(meta::ChunkList { chunks });
        let hold = hold.map(Box::new);
        let put = meta::PutFile {
            path: at(key),
            recursive: true,
            implicit_parents: true,
            parents: vec![entry_id(ROOT + chunk)],
            properties: Some(meta::VersionProperties { hold, ..Default::default() }),
            ..put_of("", entry_id(chunk), entry_id(chunk), 10_000, from)
        };
        let id = self.group.tree(Tree::PutFile(put)).unwrap().entry.unwrap().object_id.unwrap();
        self.versions.push(Promise { key, id, chunk, ..Promise::default() });
        self.versions.len() - 1
    }

    fn remove(&mut self, key: &str, object_id: Option<u64>, bypass: bool) -> Option<Done> {
        let stat = meta::StatQuery { path: at("d"), ..Default::default() };
        let seen_parent = match self.group.query(query::What::Stat(stat)) {
            answer::What::Entry(folder) => folder.entry,
            _ => id(0),
        };
        let remove = meta::RemoveKey {
            delete: Some(meta::DeleteEntry { path: at(key), ..Default::default() }),
            kind: meta::EntryKind::File.into(),
            removable: vec![seen_parent.clone()],
            seen_parent,
            object_id,
            bypass_governance: bypass,
            ..Default::default()
        };
        self.on_keys(Key::Remove(remove)).ok()
    }

    fn deletes(&mut self, version: usize, bypass: bool) -> bool {
        let Promise { key, id, .. } = self.versions[version];
        self.remove(key, Some(id), bypass).is_some()
    }

    fn sets(&mut self, version: usize, change: HoldChange, is_admin: bool) -> bool {
        let Promise { key, id, .. } = self.versions[version];
        let set = meta::SetHold {
            version: Some(meta::ObjectQuery { path: at(key), is_folder: false, id: Some(id) }),
            change: Some(change),
            bypass_governance: is_admin,
            may_lift_legal_hold: is_admin,
        };
        self.on_keys(Key::SetHold(set)).is_ok()
    }

    fn promise(&mut self, version: usize, mode: RetentionMode, micros: u64) {
        let end = match mode {
            Unspecified => return,
            Compliance => &mut self.versions[version].compliance_end,
            Governance => &mut self.versions[version].governance_end,
        };
        *end = (self.now + micros).max(*end);
    }

    fn take(&mut self, step: &Step) {
        let count = self.versions.len();
        match *step {
            Step::Write { key, mode: Unspecified, .. } => {
                let version = self.write(key, None);
                self.promise(version, Compliance, DAY);
            }
            Step::Write { key, mode, hours } => {
                let version = self.write(key, Some(self.retention(mode, hours * HOUR)));
                self.promise(version, mode, hours * HOUR);
            }
            Step::Mark(key) => {
                let id = self.remove(key, None, true).unwrap().object.unwrap().id;
                self.versions.push(Promise { key, id, ..Promise::default() });
            }
            Step::Pass { hours, error_days } => self.pass(hours * HOUR, error_days),
            Step::OtherProtocols(key) => self.try_other_protocols(key),
            Step::Sweep => self.sweep(),
            _ if count == 0 => {}
            Step::Delete { version, bypass } => {
                if self.deletes(version % count, bypass) && bypass {
                    self.versions[version % count].governance_end = 0;
                }
            }
            Step::Retain { version, mode, hours, bypass } => {
                if self.sets(version % count, self.retention(mode, hours * HOUR), bypass) {
                    if bypass {
                        self.versions[version % count].governance_end = 0;
                    }
                    self.promise(version % count, mode, hours * HOUR);
                }
            }
            Step::Legal { version, is_on, is_admin } => {
                let legal = if is_on { LegalHold::On } else { LegalHold::Off };
                let change = HoldChange { retention: None, legal: legal.into() };
                if self.sets(version % count, change, is_admin) && (is_on || is_admin) {
                    self.versions[version % count].is_legal = is_on;
                }
            }
        }
    }

    /// Releases the root, and then deletes, moves and replaces a key and the folders above it.
    fn try_other_protocols(&mut self, key: &str) {
        self.group.put("other", b"x").unwrap();
        let mut commands = vec![Tree::ReleaseRoot(release())];
        for target in [at(key), at("d"), path("above/bucket"), path("above")] {
            let delete = meta::DeleteEntry {
                path: target.clone(),
                recycle_root: path(""),
                bin: self.group.id(),
                ..Default::default()
            };
            let moving = |from, to| {
                Tree::MoveEntry(meta::MoveEntry { from, to, overwrite: true, ..Default::default() })
            };
            commands.extend([
                Tree::DeleteEntry(meta::DeleteEntry { permanently: true, ..delete.clone() }),
                Tree::DeleteEntry(delete),
                moving(target.clone(), path("out")),
                moving(path("other"), target),
            ]);
        }
        commands.extend(self.versions.iter().map(|it| {
            Tree::DeleteVersion(meta::DeleteVersion { path: at(key), version: entry_id(it.chunk) })
        }));
        for command in commands {
            let _judged_by_reading = self.group.tree(command);
        }
        assert!(self.group.put(&format!("above/bucket/{key}"), b"x").is_err());
        if self.held().next().is_some() {
            assert!(self.on_keys(Key::RemoveRoot(release())).is_err());
        }
    }

    /// Frees all that a purge, full disks, the shortest history and the strictest policy can.
    fn sweep(&mut self) {
        let limit = 100;
        let files: Vec<_> = self.versions.iter().map(|it| entry_id(it.chunk)).collect();
        let full_disks = meta::PurgeDeleted { bytes: u64::MAX, limit, ..Default::default() };
        self.group.content(Content::PurgeDeleted(full_disks)).unwrap();
        for hidden_until in [0, u64::MAX] {
            let purge = meta::PurgeFiles { files: files.clone(), hidden_until };
            self.group.content(Content::PurgeFiles(purge)).unwrap();
        }
        let policy = Some(policy::current_only());
        for step in [
            Tree::EmptyBins(meta::EmptyBins { seconds: 1, limit, ..Default::default() }),
            Tree::PruneHistory(meta::PruneHistory { retention_seconds: 1, limit }),
            Tree::ReapEntries(meta::ReapEntries { policy: policy.clone(), limit }),
            Tree::PruneVersions(meta::PruneVersions { policy, limit, files_max: 0 }),
        ] {
            self.group.tree(step).unwrap();
        }
        // Among the invariants: no content that a version refers to awaits collection.
        self.group.check();
    }

    fn held(&self) -> impl Iterator<Item = &Promise> {
        let is_retained = |it: &Promise| it.compliance_end.max(it.governance_end) > self.now;
        self.versions.iter().filter(move |it| it.is_legal || is_retained(it))
    }

    fn read_all_held(&self) {
        for held in self.held() {
            let version = object_id::to_version(held.id).0.to_vec().into();
            let read = meta::ContentQuery {
                path: at(held.key),
                version,
                chunks_max: 1,
                ..Default::default()
            };
            let answer::What::Content(found) = self.group.query(query::What::Content(read)) else {
                panic!("{held:?} is gone at {}", self.now)
            };
            assert_eq!(found.chunks[0].chunk.unwrap().counter, held.chunk);
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    let key = || prop::sample::select(KEYS);
    let mode = || prop::sample::select(vec![Unspecified, Governance, Compliance]);
    prop_oneof![
        2 => (key(), mode(), 1..60_u64)
            .prop_map(|(key, mode, hours)| Step::Write { key, mode, hours }),
        1 => key().prop_map(Step::Mark),
        5 => any::<(usize, bool)>().prop_map(|(version, bypass)| Step::Delete { version, bypass }),
        3 => (any::<usize>(), mode(), 0..60_u64, any::<bool>()).prop_map(
            |(version, mode, hours, bypass)| Step::Retain { version, mode, hours, bypass }
        ),
        2 => any::<(usize, bool, bool)>()
            .prop_map(|(version, is_on, is_admin)| Step::Legal { version, is_on, is_admin }),
        3 => (0..15_u64, prop::sample::select(vec![0_i64, 0, 1, 400, -1, -400]))
            .prop_map(|(hours, error_days)| Step::Pass { hours, error_days }),
        1 => key().prop_map(Step::OtherProtocols),
        1 => Just(Step::Sweep),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_held_version_can_be_read(steps in prop::collection::vec(step(), 1..100)) {
        let mut bucket = Bucket::new();
        for step in &steps {
            bucket.take(step);
            bucket.read_all_held();
        }
        bucket.pass(1_000 * DAY, 0);
        for version in 0..bucket.versions.len() {
            bucket.take(&Step::Legal { version, is_on: false, is_admin: true });
            bucket.deletes(version, false);
        }
        bucket.on_keys(Key::RemoveRoot(release())).unwrap();
        bucket.sweep();
    }
}

#[test]
fn a_retention_ends_when_both_its_date_and_its_period_have_passed() {
    let mut bucket = Bucket::new();
    bucket.pass(SECOND, 0);
    let [short, long] = [3 * SECOND, HOUR]
        .map(|period| bucket.write("a", Some(bucket.retention(Compliance, period))));
    bucket.pass(3 * SECOND - 500, 0);
    assert!(!bucket.deletes(short, true));
    bucket.pass(1_000, 0);
    assert!(bucket.deletes(short, false));

    bucket.pass(SECOND, 60);
    assert!(bucket.sets(long, bucket.retention(Compliance, SECOND), false));
    bucket.pass(2 * SECOND, 60);
    assert!(!bucket.deletes(long, true), "a later date has shortened the period");

    // Stamps are now ahead of the corrected clock, and advance at half speed.
    bucket.pass(SECOND, 0);
    let later = bucket.write("a", Some(bucket.retention(Compliance, 3 * SECOND)));
    bucket.pass(7 * SECOND, -1);
    assert!(!bucket.deletes(later, false), "its date has not come");
    bucket.pass(SECOND, 0);
    assert!(bucket.deletes(later, false));
}

#[test]
fn a_clock_that_is_always_ahead_of_the_clients_shortens_nothing() {
    let mut bucket = Bucket::new();
    let mut hold = bucket.retention(Compliance, SECOND);
    hold.retention.as_mut().unwrap().clock_lead = 600 * SECOND;
    let version = bucket.write("a", Some(hold));
    for (seconds, has_ended) in [(600, false), (2, true)] {
        bucket.pass(seconds * SECOND, 0);
        assert_eq!(bucket.deletes(version, false), has_ended);
    }
}
