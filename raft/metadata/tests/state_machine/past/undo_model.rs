//! Tests the undo against a model that notes who changed each entry, with three authors.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::*;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, BatchStep, Command, Credential, CredentialKind, DeleteEntry, Precondition, ReturnEntry,
    TreeBatch, UndoObstacle, UndoPage, UndoPass, UndoQuery, UndoScope, answer, batch_step, query,
};
use skep_placement::ids::RecordId;

use super::group::{Group, path};
use super::identity::{apply, entries, parse, play};

/// The author whose changes are undone.
const ANA: u8 = 1;
const BOB: u8 = 2;

fn by(user: u8) -> Command {
    Command {
        actor: Some(Actor { user: vec![user; 16].into(), login: format!("user{user}") }),
        credential: Some(Credential::new(CredentialKind::Token, RecordId([user; 16]))),
        level: Level::FOUR.to_wire(),
        ..Command::default()
    }
}

fn by_undo(job: u8) -> Command {
    Command {
        credential: Some(Credential::new(CredentialKind::Undo, RecordId([job; 16]))),
        ..by(ANA)
    }
}

/// Returns a group in which Bob has played a script, and the query for Ana's later changes.
fn scene(script: &str) -> (Group, UndoQuery) {
    let mut group = Group::datasource_at(Level::FOUR);
    play(&mut group, script, &by(BOB));
    let asked = UndoQuery {
        pass: UndoPass::Returns.into(),
        user: vec![ANA; 16].into(),
        since: group.next_stamp(),
        until: u64::MAX,
        scopes: vec![UndoScope { root: path("/"), ..UndoScope::default() }],
        limit: 100,
        ..UndoQuery::default()
    };
    (group, asked)
}

/// Plans a page and its batch, as a gateway does.
fn plan(group: &mut Group, asked: &UndoQuery) -> (UndoPage, What) {
    let answer::What::Undo(page) = group.query(query::What::Undo(asked.clone())) else {
        panic!("no plan")
    };
    let planned_at = group.next_stamp() - 1;
    let mut steps = Vec::new();
    for step in &page.steps {
        let back = ReturnEntry { version: group.id(), planned_at, ..step.back.clone().unwrap() };
        let removal = DeleteEntry {
            path: back.path.clone(),
            condition: Some(Precondition {
                etags_any: vec![step.etag.clone()],
                ..Precondition::default()
            }),
            recycle_root: path("/"),
            bin: group.id(),
            stays_in_bin: true,
            ..DeleteEntry::default()
        };
        steps.push(batch_step::What::ReturnEntry(back));
        steps.extend((step.removed != 0).then_some(batch_step::What::DeleteEntry(removal)));
    }
    let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
    (page, What::Batch(TreeBatch { steps }))
}

/// Runs all passes, and returns the conflicts by name. Every third checkpoint is lost.
fn undo(group: &mut Group, asked: &UndoQuery, job: u8) -> BTreeMap<String, UndoObstacle> {
    let mut asked = asked.clone();
    let mut conflicts = BTreeMap::new();
    for round in 0..2_000 {
        let (page, batch) = plan(group, &asked);
        if !page.steps.is_empty() && apply(group, batch, by_undo(job)).is_none() {
            assert!(asked.limit > 1, "a single entry was rejected: {page:?}");
            asked.limit = 1;
        } else if round % 3 != 2 {
            for skip in &page.skips {
                conflicts.insert(skip.path.clone().unwrap().names.pop().unwrap(), skip.obstacle());
            }
            asked.cursor = page.next;
            match (page.next, asked.pass()) {
                (Some(_), _) => {}
                (None, UndoPass::Returns) => asked.set_pass(UndoPass::Bins),
                (None, UndoPass::Bins) => asked.set_pass(UndoPass::Removals),
                (None, _) => return conflicts,
            }
        }
    }
    panic!("the undo does not end");
}

/// Returns the paths, ids and contents outside the bin.
fn living(group: &Group) -> Vec<(String, Bytes, Bytes)> {
    let all = entries(group).into_iter().filter(|(path, _)| !path.starts_with("recycle_bin"));
    all.map(|(path, it)| (path, it.entry, it.blake3)).collect()
}

#[derive(Clone, Debug, PartialEq)]
struct EntryState {
    parent: Bytes,
    name: String,
    content: Bytes,
}

/// Returns the state and the version of each entry, by id.
fn states(group: &Group) -> BTreeMap<Bytes, (EntryState, Bytes)> {
    let all = entries(group);
    let states = all.iter().map(|(path, it)| {
        let folder = path.rsplit_once('/').map(|(folder, _)| all[folder].entry.clone());
        let state = EntryState {
            parent: folder.unwrap_or_default(),
            name: it.name.clone(),
            content: it.blake3.clone(),
        };
        (it.entry.clone(), (state, it.version.clone()))
    });
    states.collect()
}

/// The latest unbroken run of one author's changes to an entry.
struct AuthorRun {
    author: u8,
    before: Option<EntryState>,
    after: Option<EntryState>,
}

fn play_noting(group: &mut Group, script: &[(u8, String)]) -> BTreeMap<Bytes, AuthorRun> {
    let mut runs: BTreeMap<Bytes, AuthorRun> = BTreeMap::new();
    for (author, line) in script {
        let was = states(group);
        let what = parse(group, line);
        apply(group, what, by(*author));
        let is = states(group);
        for id in was.keys().chain(is.keys()).filter(|id| was.get(*id) != is.get(*id)) {
            let before = was.get(id).map(|(state, _)| state.clone());
            let after = is.get(id).map(|(state, _)| state.clone());
            let parent = before.as_ref().map(|it| it.parent.clone()).unwrap_or_default();
            // An entry that only goes with its folder has not been changed itself.
            if after.is_some() || parent.is_empty() || is.contains_key(&parent) {
                let run = runs.remove(id).filter(|run| run.author == *author);
                let before = run.map_or(before, |run| run.before);
                runs.insert(id.clone(), AuthorRun { author: *author, before, after });
            }
        }
    }
    runs
}

fn step() -> impl Strategy<Value = (u8, String)> {
    let author = prop::sample::select(vec![ANA, ANA, ANA, BOB, 3]);
    let verb = prop::sample::select(vec!["put", "put", "mkdir", "mv", "mv", "cp", "rm", "destroy"]);
    (author, verb, "(/[a-c]){1,2}", "(/[a-d]){1,2}").prop_map(|(author, verb, from, to)| {
        let has_target = matches!(verb, "mv" | "cp");
        (author, if has_target { format!("{verb} {from} {to}") } else { format!("{verb} {from}") })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn each_entry_returns_or_is_named_and_the_work_of_others_stays(
        script in prop::collection::vec(step(), 1..30),
        limit in 1..12_u32,
    ) {
        let (mut group, asked) = scene("mkdir /a, mkdir /b, put /c, put /a/a, put /a/b, put /b/c");
        let asked = UndoQuery { limit, ..asked };
        let runs = play_noting(&mut group, &script);
        let was = states(&group);
        let was_living = living(&group);
        let is_foreign = |id: &Bytes| runs.get(id).is_none_or(|run| run.author != ANA);
        for job in [1, 2] {
            let conflicts = undo(&mut group, &asked, job);
            let is = states(&group);
            for (id, state) in &was {
                prop_assert!(is.contains_key(id), "{:?} was deleted permanently", state);
                prop_assert!(!is_foreign(id) || is[id] == *state, "{:?} was changed", state);
            }
            let is_living = living(&group);
            for (path, id, _) in was_living.iter().filter(|(_, id, _)| is_foreign(id)) {
                prop_assert!(is_living.iter().any(|it| it.1 == *id), "{} was recycled", path);
            }
            for (id, run) in runs.iter().filter(|(id, _)| !is_foreign(id)) {
                if let Some(goal) = run.before.as_ref().filter(|_| run.before != run.after) {
                    let is_back = is.get(id).is_some_and(|(state, _)| state == goal);
                    prop_assert!(is_back || conflicts.contains_key(&goal.name), "{:?}", goal);
                }
            }
        }
        group.check();
    }
}

#[test]
fn an_accident_is_undone_whole_and_so_is_the_undo() {
    for damage in [
        "put /x, mv /x /x.locked, put /note",
        "mv /x /t, mv /y /x, mv /t /y",
        "rm /d/e/f, rm /d/e, rm /d",
        "destroy /d, mkdir /d, put /d/new",
        "mv /d/e /e, mv /d /e/d",
    ] {
        let (mut group, asked) = scene("put /x, put /y, mkdir /d, mkdir /d/e, put /d/e/f");
        let before = living(&group);
        play(&mut group, damage, &by(ANA));
        let damaged = living(&group);
        for job in [1, 2] {
            assert_eq!(undo(&mut group, &asked, job), BTreeMap::new(), "{damage}");
            assert_eq!(living(&group), before, "{damage}");
        }
        undo(&mut group, &UndoQuery { credential: by_undo(1).credential, ..asked.clone() }, 3);
        assert_eq!(living(&group), damaged, "{damage}");
        assert_eq!(undo(&mut group, &asked, 4), BTreeMap::new(), "{damage}");
        assert_eq!(living(&group), before, "{damage}");
        group.check();
    }
}

#[test]
fn an_undo_can_follow_one_for_a_later_time_or_another_author() {
    for (later, author) in [
        ("mv /x /x.locked, rm /y", ANA),
        ("destroy /x, put /y", ANA),
        ("put /x, rm /y", 3),
        ("mv /x /t, mv /y /x, mv /t /y", 3),
    ] {
        let (mut group, asked) = scene("put /x, put /y");
        let before = living(&group);
        play(&mut group, "put /x, put /y", &by(ANA));
        let since = group.next_stamp();
        play(&mut group, later, &by(author));
        let first = UndoQuery { since, user: vec![author; 16].into(), ..asked.clone() };
        assert_eq!(undo(&mut group, &first, 1), BTreeMap::new(), "{later}");
        assert_ne!(living(&group), before, "{later}");
        assert_eq!(undo(&mut group, &asked, 2), BTreeMap::new(), "{later}");
        assert_eq!(living(&group), before, "{later}");
        group.check();
    }
}

#[test]
fn a_colleagues_work_that_an_undo_has_brought_back_stays() {
    // The second leaves the file in the very shape that Ana gave it.
    for work in ["put /x", "mv /x /y, mv /y /x"] {
        let (mut group, asked) = scene("put /x");
        play(&mut group, "put /x", &by(ANA));
        play(&mut group, work, &by(BOB));
        let by_bob = living(&group);
        play(&mut group, "put /x", &by(3));
        undo(&mut group, &UndoQuery { user: vec![3; 16].into(), ..asked.clone() }, 1);
        let conflict = BTreeMap::from([("x".to_owned(), UndoObstacle::ChangedLater)]);
        assert_eq!(undo(&mut group, &asked, 2), conflict);
        assert_eq!(living(&group), by_bob);
    }
}

#[test]
fn bins_are_refilled_after_all_other_returns() {
    let (mut group, asked) = scene("put /x, put /old, rm /old");
    play(&mut group, "put /x, destroy /recycle_bin/old", &by(ANA));
    let (page, _) = plan(&mut group, &asked);
    let names: Vec<_> = page.steps.iter().flat_map(|it| it.path.clone().unwrap().names).collect();
    assert!(names == ["x"] && page.has_deferred, "{page:?}");
    assert_eq!(undo(&mut group, &asked, 1), BTreeMap::new());
    assert!(entries(&group).contains_key("recycle_bin/old"));
}

#[test]
fn later_work_is_a_named_conflict() {
    let editor = Some(Credential::new(CredentialKind::Editor, RecordId([9; 16])));
    for (damage, later, who, name, obstacle) in [
        ("put /x", "put /x", by(BOB), "x", UndoObstacle::ChangedLater),
        ("rm /x", "put /x", by(BOB), "x", UndoObstacle::NameTaken),
        ("mv /x /d/x", "rm /d", by(BOB), "x", UndoObstacle::ChangedLater),
        ("mkdir /n", "put /n/x", by(BOB), "n", UndoObstacle::HoldsOthersWork),
        (
            "put /x",
            "put /x",
            Command { credential: editor, ..by(ANA) },
            "x",
            UndoObstacle::ChangedLater,
        ),
        (
            "mv /x /y, mv /y /x",
            "put /n",
            Command { is_arrival: true, ..by(ANA) },
            "n",
            UndoObstacle::MovedBetweenWorkspaces,
        ),
    ] {
        let (mut group, asked) = scene("put /x, mkdir /d");
        play(&mut group, damage, &by(ANA));
        play(&mut group, later, &who);
        let before = states(&group);
        assert_eq!(undo(&mut group, &asked, 1), BTreeMap::from([(name.to_owned(), obstacle)]));
        assert_eq!(states(&group), before, "{damage}");
    }
}

#[test]
fn a_step_guards_only_its_entry_and_its_places() {
    for (meanwhile, is_applied) in
        [("put /d/other", true), ("put /y", false), ("put /d/x", false), ("mv /d /e", false)]
    {
        let (mut group, asked) = scene("mkdir /d, put /d/x");
        play(&mut group, "mv /d/x /y", &by(ANA));
        let (_, batch) = plan(&mut group, &asked);
        play(&mut group, meanwhile, &by(BOB));
        assert_eq!(apply(&mut group, batch, by_undo(1)).is_some(), is_applied, "{meanwhile}");
    }
}
