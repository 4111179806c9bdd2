//! Tests that small commands and queries cannot produce huge changes or answers.

use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    Actor, BatchStep, Command, CopyEntry, CreateFolder, DeleteEntry, DiffQuery, Done, HoldsStill,
    Layer, OpenSession, Proposal, Reach, Rejection, RejectionCode, SetMeta, TreeBatch, WalkQuery,
    answer, command, outcome, query, tree_command,
};

use super::group::{Group, code, delete_of, id, path, rename_of, tree};

/// Sets a note of the maximum size on each path, in one batch.
fn set_notes(group: &mut Group, paths: &[&str]) -> Result<Done, Rejection> {
    let json = "1".repeat(64 << 10);
    let steps = paths.iter().map(|at| {
        let note = SetMeta {
            path: path(at),
            namespace: "n".to_owned(),
            json: json.clone(),
            ..SetMeta::default()
        };
        BatchStep { what: Some(What::SetMeta(note)) }
    });
    group.tree(tree_command::What::Batch(TreeBatch { steps: steps.collect() }))
}

#[test]
fn a_batch_or_copy_that_writes_too_much_is_rejected() {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    assert_eq!(code(set_notes(&mut group, &vec!["/d"; 1_025])), RejectionCode::TooManyEntries);
    for number in 0..1_025 {
        let folder = format!("/d/{number}");
        group.mkdir(&folder).unwrap();
        set_notes(&mut group, &[&folder]).unwrap();
    }
    let copy =
        CopyEntry { from: path("/d"), to: path("/e"), seed: group.id(), ..CopyEntry::default() };
    assert_eq!(
        code(group.tree(tree_command::What::CopyEntry(copy))),
        RejectionCode::TooManyEntries
    );
}

#[test]
fn the_outcome_of_a_batch_has_no_notes() {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    let done = set_notes(&mut group, &["/d", "/d"]).unwrap();
    assert!(done.steps.into_iter().all(|step| step.entry.unwrap().meta.is_empty()));
}

#[test]
fn answers_about_a_deep_tree_are_bounded_and_marked_incomplete() {
    const DEPTH: usize = 300;
    for (name_bytes, has_more_pages) in [(1, false), (255, true)] {
        let mut group = Group::datasource();
        let top = format!("/{}", "a".repeat(name_bytes));
        let at = group.next_stamp();
        create_nested(&mut group, &top, DEPTH).unwrap();
        let walk = WalkQuery { path: path("/"), ..WalkQuery::default() };
        let answer::What::Walk(page) = group.query(query::What::Walk(walk)) else {
            panic!("expected a page")
        };
        assert_eq!(page.more, has_more_pages);

        let delete = delete_of(&top);
        group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
        let diff = DiffQuery { path: path("/"), at, ..DiffQuery::default() };
        let answer::What::Diff(page) = group.query(query::What::Diff(diff)) else {
            panic!("expected differences")
        };
        assert!(page.differences.len() < DEPTH && page.total > 10_000 && page.is_incomplete);
    }
}

fn create_nested(group: &mut Group, top: &str, depth: usize) -> Result<Done, Rejection> {
    let create = CreateFolder {
        path: path(&top.repeat(depth)),
        entry: group.id(),
        recursive: true,
        parents: (1..depth).map(|_| group.id()).collect(),
        ..CreateFolder::default()
    };
    group.tree(tree_command::What::CreateFolder(create))
}

#[test]
fn folders_cannot_be_nested_without_limit() {
    let moving = |from: &str, to: &str| tree_command::What::MoveEntry(rename_of(from, to));
    let mut group = Group::datasource();
    assert_eq!(code(create_nested(&mut group, "/a", 513)), RejectionCode::LimitReached);
    create_nested(&mut group, "/a", 511).unwrap();
    group.mkdir("/b").unwrap();
    group.mkdir("/c").unwrap();
    group.tree(moving("/a", "/b/a")).unwrap();
    assert_eq!(code(group.tree(moving("/b", "/c/b"))), RejectionCode::LimitReached);
    group.tree(moving("/b/a", "/a")).unwrap();
    group.tree(moving("/b", "/c/b")).unwrap();
}

#[test]
fn a_log_entry_that_has_written_too_much_turns_further_commands_away() {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    for number in 0..400 {
        let folder = format!("/d/{number}");
        group.mkdir(&folder).unwrap();
        set_notes(&mut group, &[&folder]).unwrap();
    }
    let opened = group.propose(command::What::OpenSession(OpenSession { node: 1, boot: 1 }));
    let Some(outcome::What::SessionOpened(opened)) = opened.what else { panic!("no session") };
    let copies = [1, 2, 3, 4].map(|number| {
        let to = path(&format!("/copy-{number}"));
        let copy = CopyEntry { from: path("/d"), to, seed: group.id(), ..CopyEntry::default() };
        let what = Some(tree(tree_command::What::CopyEntry(copy)));
        let command = Some(Command { what, ..Command::default() });
        Proposal { session: opened.session, number, lowest_unanswered: 1, command }
    });
    // The second round retries the same proposals. They must get the same outcomes, because a
    // refusal is stored like any other outcome.
    for _round in 0..2 {
        let outcomes = group.batch(copies.to_vec());
        let is_busy = outcomes.iter().map(|one| one.what == Some(outcome::What::Busy(true)));
        assert_eq!(is_busy.collect::<Vec<_>>(), [false, false, false, true]);
    }
}

#[test]
fn a_batch_that_reads_too_much_is_rejected_and_its_user_must_pause() {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    set_notes(&mut group, &["/d"]).unwrap();
    let (namespace, json) = ("small".to_owned(), "1".to_owned());
    let note = SetMeta { path: path("/d"), namespace, json, ..SetMeta::default() };
    let refusal = |group: &mut Group, user: u64, count: usize| {
        let steps = vec![BatchStep { what: Some(What::SetMeta(note.clone())) }; count];
        let what = Some(tree(tree_command::What::Batch(TreeBatch { steps })));
        let actor = Some(Actor { user: id(user), ..Actor::default() });
        let command = Some(Command { what, actor, ..Command::default() });
        match group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0).what {
            Some(outcome::What::Rejection(rejection)) => Some(rejection.code()),
            _ => None,
        }
    };
    assert_eq!(refusal(&mut group, 1, 100), None);
    assert_eq!(refusal(&mut group, 1, 10_000), Some(RejectionCode::TooManyEntries));
    assert_eq!(refusal(&mut group, 1, 100), Some(RejectionCode::TooFrequent));
    assert_eq!(refusal(&mut group, 2, 100), None);
    group.clock += 45_000_000;
    assert_eq!(refusal(&mut group, 1, 100), None);
}

#[test]
fn the_search_for_a_free_name_does_not_overflow() {
    let mut group = Group::datasource();
    for folder in ["/a", "/recycle_bin", "/recycle_bin/a"] {
        group.mkdir(folder).unwrap();
    }
    for power in 1..u64::BITS {
        group.mkdir(&format!("/recycle_bin/a ({})", 1_u64 << power)).unwrap();
    }
    let delete =
        DeleteEntry { path: path("/a"), recycle_root: path("/"), ..DeleteEntry::default() };
    let refused = group.tree(tree_command::What::DeleteEntry(delete));
    assert_eq!(code(refused), RejectionCode::LimitReached);
}

#[test]
fn judging_deep_folders_counts_as_reading() {
    let mut group = Group::datasource();
    let mut deep = String::new();
    for _ in 0..200 {
        deep.push_str("/d");
        group.mkdir(&deep).unwrap();
    }
    let still = HoldsStill { path: path(&deep), ..HoldsStill::default() };
    let steps = vec![BatchStep { what: Some(What::HoldsStill(still)) }; 2_000];
    let what = Some(tree(tree_command::What::Batch(TreeBatch { steps })));
    let layers = vec![Layer { rights: bits::ALL, ..Layer::default() }; 4];
    for reach in [None, Some(Reach { layers, ..Reach::default() })] {
        let is_judged = reach.is_some();
        let command = Some(Command { what: what.clone(), reach, ..Command::default() });
        let outcome = group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0);
        assert_eq!(matches!(outcome.what, Some(outcome::What::Rejection(_))), is_judged);
    }
}
