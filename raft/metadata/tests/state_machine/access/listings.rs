//! Tests that listings which judge few members equal those that judge all, and counts their reads.

use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use skep_metadata::keys::KeyKind;
use skep_metadata::level::Level;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::bits::{ALL, CHANGE, DOWNLOAD, READ, READING};
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};
use skep_metadata::wire::meta::v1::{
    Actor, Command, ContentQuery, CreateFolder, EntryPage, EntryPath, EntryProperty, EntryRights,
    EntryRule, EntryTest, Layer, ListQuery, Proposal, Query, Reach, StampRange, answer,
    new_content, query, tree_command,
};

use super::group::{Group, delete_of, entry_id, id, path, put_of, recycle_of, rename_of, tree};

const FOLDERS: [&str; 8] =
    ["", "a", "b", "a/a", "a/b", "recycle_bin", "recycle_bin/a", "a/recycle_bin"];

/// A random tree with its history.
struct RandomTree {
    group: Group,
    random: TestRng,
    /// The ids that were offered to new entries.
    ids: Vec<Bytes>,
    stamps: Vec<u64>,
}

impl RandomTree {
    fn grow(seed: u8) -> Self {
        let mut grown = Self {
            group: Group::datasource_at(Level::NEWEST),
            random: TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]),
            ids: Vec::new(),
            stamps: Vec::new(),
        };
        for at in ["a", "b", "a/a", "a/b"] {
            let create = grown.folder(at);
            grown.group.tree(create).unwrap();
        }
        grown.stamps.push(grown.group.next_stamp() - 1);
        for step in 0..60 {
            if step == 30 && seed.is_multiple_of(2) {
                super::lineages::index_all(&mut grown.group);
            }
            grown.change();
        }
        grown.group.check();
        grown
    }

    fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.random.next_u32()).unwrap() % end
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    fn old_id(&mut self) -> Bytes {
        // The first ones are folders with many members.
        let end = self.pick(&[4, usize::MAX, usize::MAX]).min(self.ids.len());
        let place = self.below(end);
        self.ids[place].clone()
    }

    /// Returns an unused id, which sometimes has the lineage of another.
    fn new_id(&mut self) -> Bytes {
        let mut new = entry_id(self.ids.len() as u64 + 1);
        if self.ids.len() > 4 && self.below(8) == 0 {
            let successor = lineage::successor(&self.old_id(), new[..].try_into().unwrap());
            new = Bytes::copy_from_slice(&successor);
        }
        self.ids.push(new.clone());
        new
    }

    fn stamp(&mut self) -> u64 {
        let place = self.below(self.stamps.len());
        self.stamps[place]
    }

    fn place(&mut self) -> String {
        format!("{}/{}", self.pick(&FOLDERS[..5]), self.pick(&["a", "b", "c", "d", "s", "t"]))
    }

    fn folder(&mut self, at: &str) -> tree_command::What {
        let create = CreateFolder { path: path(at), entry: self.new_id(), ..Default::default() };
        tree_command::What::CreateFolder(create)
    }

    fn change(&mut self) {
        let at = self.place();
        let what = match self.below(12) {
            0..=5 => {
                let bytes = new_content::From::Inlined(Bytes::from_static(b"1"));
                tree_command::What::PutFile(put_of(&at, self.new_id(), self.group.id(), 1, bytes))
            }
            6 | 7 => self.folder(&at),
            8 | 9 => tree_command::What::MoveEntry(rename_of(&at, &self.place())),
            10 => {
                let root = self.pick(&["", "a"]);
                tree_command::What::DeleteEntry(recycle_of(&at, root, self.new_id()))
            }
            _ => tree_command::What::DeleteEntry(delete_of(&at)),
        };
        if self.group.tree(what).is_ok() {
            self.stamps.push(self.group.next_stamp() - 1);
        }
    }

    fn layer(&mut self) -> Layer {
        let mut at = Vec::new();
        for _row in 0..self.below(7) {
            let rights = self.pick(&[0, 0, READ, READING, CHANGE, ALL]);
            at.push(EntryRights { entry: self.old_id(), rights, ..EntryRights::default() });
        }
        at.sort_by(|one, other| one.entry.cmp(&other.entry));
        at.dedup_by(|one, other| one.entry == other.entry);
        Layer {
            within: if self.below(5) == 0 { self.old_id() } else { Bytes::new() },
            rights: self.pick(&[ALL, ALL, ALL, READING, READ, 0]),
            inherits: self.below(2) == 0,
            at,
            ..Layer::default()
        }
    }

    fn reach(&mut self) -> Reach {
        let mut reach = Reach { layers: vec![self.layer()], ..Reach::default() };
        reach.purpose = self.pick(&[0, 2, 3]);
        if self.below(4) == 0 {
            reach.layers.push(self.layer());
        }
        match self.below(8) {
            0 => reach.since = u64::MAX,
            1 => reach.since = self.stamp(),
            2 => {
                let from = self.stamp();
                reach.closed.push(StampRange { from, until: from + 15 });
            }
            _ => {}
        }
        if reach.since != 0 && self.below(2) == 0 {
            reach.share_root = self.old_id();
        }
        if self.below(5) == 0 {
            reach.entry_rules.push(rule_on("c", self.pick(&[READ, DOWNLOAD, CHANGE])));
        }
        reach
    }

    fn question(&mut self) -> ListQuery {
        let by_id = Some(EntryPath::new(self.old_id(), Vec::new()));
        let instants = [0, 0, self.stamp(), self.stamp(), self.group.next_stamp()];
        let at = self.pick(&instants);
        ListQuery {
            path: if self.below(4) == 0 { by_id } else { path(self.pick(&FOLDERS)) },
            after: self.pick(&["", "", "a", "c"]).to_owned(),
            limit: self.pick(&[1, 2, 100]),
            kind: self.pick(&[0, 0, 1, 2]),
            skip: self.pick(&[0, 0, 1, 2, 3]),
            count_total: self.below(4) != 0,
            at,
            members_at: if at == 0 && self.below(4) == 0 { self.stamp() } else { 0 },
            ..ListQuery::default()
        }
    }
}

fn rule_on(name: &str, denied: u32) -> EntryRule {
    let property = EntryProperty::Name.into();
    let test = EntryTest { property, pattern: format!("^{name}$"), ..EntryTest::default() };
    EntryRule { denied, tests: vec![test], ..EntryRule::default() }
}

/// A state that counts the rows that are looked up or scanned.
pub(super) struct CountedState {
    state: Box<dyn ReadState>,
    pub(super) rows: AtomicUsize,
    /// The lookups of by-id and version rows, which lie in random places.
    scattered: AtomicUsize,
}

impl CountedState {
    pub(super) fn of(group: &Group) -> Self {
        Self { state: group.store.snapshot(), rows: 0.into(), scattered: 0.into() }
    }

    pub(super) fn ask(
        &self,
        group: &Group,
        reach: Option<Reach>,
        what: query::What,
    ) -> answer::What {
        let asked = Query { what: Some(what), reach };
        skep_metadata::query::answer(self, group.kind, &asked).unwrap().what.unwrap()
    }
}

impl ReadState for CountedState {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let kinds = [KeyKind::ById, KeyKind::Version].map(KeyKind::number);
        let is_scattered = family != Family::Inline && kinds.contains(&key[0]);
        self.scattered.fetch_add(usize::from(is_scattered), Ordering::Relaxed);
        self.rows.fetch_add(1, Ordering::Relaxed);
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        Box::new(self.state.scan(family, start, end, direction).inspect(|_row| {
            self.rows.fetch_add(1, Ordering::Relaxed);
        }))
    }
}

/// Returns a page without the sums of folders, which any rule on files withholds.
fn page_of(group: &Group, reach: Reach, question: &ListQuery) -> Option<EntryPage> {
    let asked = query::What::List(question.clone());
    let answer::What::List(mut page) = CountedState::of(group).ask(group, Some(reach), asked)
    else {
        return None;
    };
    for entry in page.entries.iter_mut().chain(&mut page.folder) {
        (entry.sums, entry.size) = (None, 0);
    }
    Some(page)
}

#[test]
fn every_page_equals_that_of_a_walk_that_judges_each_member() {
    let mut with_hidden = 0;
    for seed in 0..40 {
        let mut grown = RandomTree::grow(seed);
        for _question in 0..250 {
            let reach = grown.reach();
            let question = grown.question();
            // This rule matches nothing, but only a walk can tell.
            let mut walking = reach.clone();
            walking.entry_rules.push(EntryRule { within: id(1 << 40), ..rule_on("none", READ) });
            let walked = page_of(&grown.group, walking, &question);
            let page = page_of(&grown.group, reach.clone(), &question);
            assert_eq!(page, walked, "seed {seed}: {question:?} with {reach:?}");
            let all = page_of(&grown.group, Reach::default(), &question);
            with_hidden += usize::from(page.zip(all).is_some_and(|(it, all)| it.total < all.total));
        }
    }
    assert!(with_hidden > 200, "only {with_hidden} totals have left out a member");
}

/// Returns a datasource with this many files in `a/b/c`, and a reach that hides the second one.
fn crowded(files: u64) -> (Group, Reach) {
    let mut group = Group::datasource_at(Level::NEWEST);
    for at in ["a", "a/b", "a/b/c"] {
        group.mkdir(at).unwrap();
    }
    for number in 1..=files {
        let bytes = new_content::From::Inlined(Bytes::from_static(b"1"));
        let put = put_of(&format!("a/b/c/{number:05}"), entry_id(number), group.id(), 1, bytes);
        let command = Some(Command {
            what: Some(tree(tree_command::What::PutFile(put))),
            actor: Some(Actor { user: id(900), ..Actor::default() }),
            ..Command::default()
        });
        group.batch(vec![Proposal { command, ..Proposal::default() }]);
    }
    let at = vec![EntryRights { entry: entry_id(2), ..EntryRights::default() }];
    let layers = vec![Layer { rights: ALL, at, ..Layer::default() }];
    (group, Reach { layers, ..Reach::default() })
}

#[test]
fn a_page_with_its_total_reads_as_much_at_a_hundred_times_the_size() {
    let [small, large] = [20, 2_000].map(|files| {
        let (mut group, reach) = crowded(files);
        let then = group.next_stamp() - 1;
        let reads = |group: &Group, at| {
            let state = CountedState::of(group);
            let asked = query::What::List(ListQuery {
                path: path("a/b/c"),
                skip: 3,
                limit: 10,
                count_total: true,
                at,
                ..ListQuery::default()
            });
            let answer::What::List(page) = state.ask(group, Some(reach.clone()), asked) else {
                panic!("no page")
            };
            assert_eq!((page.total, page.entries[0].name.as_str()), (files - 1, "00005"));
            state.rows.into_inner()
        };
        let unchanged = [reads(&group, 0), reads(&group, then)];
        group.put("a/b/c/later", b"1").unwrap();
        (unchanged, reads(&group, then))
    });
    assert_eq!(small.0, large.0);
    assert_eq!(large.1 - small.1, 1_980, "counting a changed folder reads one row per member");
}

#[test]
fn indexing_a_folder_looks_up_nothing_by_the_ids_of_its_files() {
    let [small, large] = [2, 200].map(|files| {
        let (mut group, _) = crowded(files);
        let stored_at = group.next_stamp() - 1;
        group.rename(&format!("a/b/c/{files:05}"), "a/b/c/renamed").unwrap();
        let state = CountedState::of(&group);
        let asked = query::What::List(ListQuery {
            path: path("a/b/c"),
            limit: 256,
            with_meta: true,
            with_author: true,
            ..ListQuery::default()
        });
        let answer::What::List(page) = state.ask(&group, None, asked) else { panic!("no page") };
        assert_eq!(page.entries.last().unwrap().stored_at, stored_at);
        for entry in page.entries {
            let asked = ContentQuery { content: entry.content, ..ContentQuery::default() };
            let answer::What::Content(text) = state.ask(&group, None, query::What::Content(asked))
            else {
                panic!("no content")
            };
            assert_eq!((entry.author, &text.inlined[..]), (id(900), &b"1"[..]));
        }
        state.scattered.into_inner()
    });
    assert_eq!(small, large);
}
