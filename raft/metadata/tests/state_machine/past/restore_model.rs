//! Tests that undoing the differences from a past instant in one command, or in steps, restores
//! that tree.

use super::group::{Group, delete_of, id, path, rename_of};
use super::level1_planner::undo;
use super::pair::{Pair, Tree, text, walk};
use super::past_model::VersionBytes;
use super::steps::{Place, Step, step};
use proptest::prelude::*;
use skep_metadata::wire::meta::v1::{
    BatchStep, ContentQuery, CurrentRecord, DeleteVersion, DiffPage, DiffQuery, Difference,
    EntryKind, HoldsStill, MoveEntry, Precondition, RestoreOptions, SetTimes, TreeBatch, answer,
    batch_step::What, query, tree_command,
};
use std::collections::BTreeMap;

fn diff(group: &Group, base: &str, at: u64, moves: bool) -> Option<DiffPage> {
    ask(group, DiffQuery { path: path(base), at, moves, ..DiffQuery::default() })
}

fn ask(group: &Group, asked: DiffQuery) -> Option<DiffPage> {
    match group.query(query::What::Diff(asked)) {
        answer::What::Diff(page) => Some(page),
        answer::What::Absence(absence) => {
            assert_eq!(absence.horizon, 0);
            None
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the steps that undo a diff, guarded by a check that the folder has not changed.
fn plan(base: &str, page: &DiffPage) -> Vec<BatchStep> {
    plan_with_ids(base, page, 9_000_000)
}

/// Like [`plan`], using ids from `first` onwards.
fn plan_with_ids(base: &str, page: &DiffPage, first: u64) -> Vec<BatchStep> {
    let mut condition = Precondition::default();
    match &page.folder {
        Some(folder) => condition.etags_any.push(folder.etag.clone()),
        None => condition.must_not_exist = true,
    }
    let still = What::HoldsStill(HoldsStill {
        path: path(base),
        condition: Some(condition),
        ..HoldsStill::default()
    });
    let steps = std::iter::once(still).chain(undone(base, &page.differences, first));
    steps.map(|what| BatchStep { what: Some(what) }).collect()
}

/// Returns the undo steps without the guard, using ids from `first` onwards.
fn undone(base: &str, differences: &[Difference], first: u64) -> Vec<What> {
    let mut numbers = first..;
    let mut draw = || *id(numbers.next().unwrap()).first_chunk::<16>().unwrap();
    undo(&path(base).unwrap(), &differences.iter().collect::<Vec<_>>(), &mut draw)
}

/// Restores the root in steps of `limit` differences. Differences that depend on each other are
/// undone together, in one larger step.
fn restore_in_steps(group: &mut Group, at: u64, limit: u32) {
    let restore = Some(RestoreOptions { in_steps: true, ..RestoreOptions::default() });
    let asked = DiffQuery { path: path("/"), at, moves: true, restore, ..DiffQuery::default() };
    for number in 0..200 {
        let mut page = ask(group, DiffQuery { limit, ..asked.clone() }).unwrap();
        if !page.is_step && page.total > page.differences.len() as u64 {
            page = ask(group, asked.clone()).unwrap();
        }
        let steps = plan_with_ids("/", &page, 9_000_000 + 1_000 * number);
        group.tree(tree_command::What::Batch(TreeBatch { steps })).unwrap();
        if !page.is_step {
            return;
        }
    }
    panic!("the steps do not end");
}

/// Returns the paths that have the same entry now as they had at the instant.
fn kept_entries(group: &Group, then: &Tree) -> Vec<Place> {
    let now = walk(group, 0).unwrap().into_iter();
    now.filter(|(at, one)| then[at].entry == one.entry).map(|(at, _)| at).collect()
}

fn is_folder(record: &CurrentRecord) -> bool {
    record.kind == i32::from(EntryKind::Folder)
}

/// Checks that exactly the deleted versions in a diff are marked as pruned. Returns true if any
/// are.
fn marks_pruned(pair: &Pair, page: &DiffPage) -> Result<bool, TestCaseError> {
    let kept = pair.known_versions();
    for one in &page.differences {
        let is_gone = one.was.as_ref().is_some_and(|was| {
            !is_folder(was) && !kept.contains(&(was.entry.clone(), was.version_number))
        });
        prop_assert_eq!(one.pruned, is_gone, "{:?}", one);
    }
    Ok(page.differences.iter().any(|one| one.pruned))
}

/// A tree without ids: modification times, and the bytes of files.
type Plain = BTreeMap<Place, (u64, Option<Vec<u8>>)>;

fn plain_then(tree: &Tree, written: &VersionBytes) -> Plain {
    let bytes = |one: &super::pair::ComparedEntry| {
        one.version.as_ref().map(|(number, _)| written.of(&one.entry, *number).to_vec())
    };
    tree.iter().map(|(at, one)| (at.clone(), (one.mtime, bytes(one)))).collect()
}

fn plain_now(group: &Group) -> Plain {
    let bytes = |at: &Place| match group.query(query::What::Content(ContentQuery {
        path: path(&text(at)),
        ..ContentQuery::default()
    })) {
        answer::What::Content(content) => content.inlined.to_vec(),
        other => panic!("{other:?}"),
    };
    let tree = walk(group, 0).unwrap();
    tree.iter()
        .map(|(at, one)| (at.clone(), (one.mtime, one.version.is_some().then(|| bytes(at)))))
        .collect()
}

/// Splits a tree into the subtree at `base` and the rest.
fn split(tree: Plain, base: &str) -> (Plain, Plain) {
    let base: Place = base.split('/').filter(|name| !name.is_empty()).map(str::to_owned).collect();
    tree.into_iter().partition(|(at, _)| at.starts_with(&base))
}

/// Applies the steps, each after its delay in seconds. Returns the pair and the bytes written.
fn taken(steps: &[(Step, u64)]) -> Result<(Pair, VersionBytes), TestCaseError> {
    let (mut pair, mut written) = (Pair::new(), VersionBytes::default());
    for (step, seconds) in steps {
        pair.group.clock += seconds * 1_000_000;
        pair.take(step)?;
        written.note(&pair);
    }
    Ok((pair, written))
}

#[test]
fn undoing_a_move_over_another_file_restores_both_files() {
    for (from, to) in [("a", "b"), ("b", "a")] {
        let mut group = Group::datasource();
        group.mkdir("/d").unwrap();
        let entries = ["a", "b"].map(|name| {
            group.put(&format!("/d/{name}"), name.as_bytes()).unwrap().entry.unwrap().entry
        });
        let at = group.next_stamp() - 1;
        let before = plain_now(&group);
        let over =
            MoveEntry { overwrite: true, ..rename_of(&format!("/d/{from}"), &format!("/d/{to}")) };
        group.tree(tree_command::What::MoveEntry(over)).unwrap();
        let page = diff(&group, "/d", at, true).unwrap();
        group.tree(tree_command::What::Batch(TreeBatch { steps: plan("/d", &page) })).unwrap();
        assert_eq!(plain_now(&group), before, "{from} was moved over {to}");
        let back = walk(&group, 0).unwrap()[&vec!["d".to_owned(), from.to_owned()]].entry.clone();
        assert_eq!(
            back,
            entries[usize::from(from == "b")],
            "what was moved is the same entry, with all its versions"
        );
        group.check();
    }
}

/// Moves one entry over another, and checks that a single restore of `/d` undoes that.
fn check_overwrite_is_undone(group: &mut Group, from: &str, to: &str) {
    let at = group.next_stamp() - 1;
    let before = split(plain_now(group), "/d").0;
    let over = MoveEntry { overwrite: true, ..rename_of(from, to) };
    group.tree(tree_command::What::MoveEntry(over)).unwrap();
    let page = diff(group, "/d", at, true).unwrap();
    group.tree(tree_command::What::Batch(TreeBatch { steps: plan("/d", &page) })).unwrap();
    assert_eq!(split(plain_now(group), "/d").0, before, "{from} was moved over {to}");
    let again = diff(group, "/d", at, true).unwrap();
    assert_eq!(plan("/d", &again).len(), 1, "a second restore has only its guard");
    group.check();
}

#[test]
fn a_file_that_was_overwritten_by_an_equal_one_is_restored() {
    for copy in ["/d/a", "/d/c", "/outside"] {
        let mut group = Group::datasource();
        group.mkdir("/d").unwrap();
        for file in ["/d/b", copy] {
            group.put(file, b"same").unwrap();
            let what = Some(What::SetTimes(SetTimes { path: path(file), mtime: 7 }));
            let steps = vec![BatchStep { what }];
            group.tree(tree_command::What::Batch(TreeBatch { steps })).unwrap();
        }
        check_overwrite_is_undone(&mut group, copy, "/d/b");
    }
}

#[test]
fn a_folder_that_was_overwritten_by_an_older_one_is_restored() {
    for (draft, name) in [("/draft", "new"), ("/draft", "old"), ("/d/draft", "old")] {
        let mut group = Group::datasource();
        for folder in ["/d", "/d/live", draft] {
            group.mkdir(folder).unwrap();
        }
        group.put("/d/live/old", b"live").unwrap();
        group.put(&format!("{draft}/{name}"), b"draft").unwrap();
        check_overwrite_is_undone(&mut group, draft, "/d/live");
    }
}

#[test]
fn a_replaced_folder_is_restored_and_unrelated_entries_stay() {
    let mut group = Group::datasource();
    for at in ["/above", "/above/plans"] {
        group.mkdir(at).unwrap();
    }
    group.put("/above/plans/plan", b"monday").unwrap();
    let at = group.next_stamp() - 1;
    group.tree(tree_command::What::DeleteEntry(delete_of("/above"))).unwrap();
    for at in ["/above", "/above/plans", "/above/new"] {
        group.mkdir(at).unwrap();
    }
    group.put("/above/plans/plan", b"tuesday").unwrap();
    assert!(diff(&group, "/above/new", at, true).is_none(), "there is nothing to bring back");
    for base in ["/above/plans/plan", "/above/plans"] {
        let page = diff(&group, base, at, true).unwrap();
        group.tree(tree_command::What::Batch(TreeBatch { steps: plan(base, &page) })).unwrap();
        let shown = &plain_now(&group)[&["above", "plans", "plan"].map(str::to_owned).to_vec()];
        assert_eq!(shown.1.as_deref(), Some(b"monday".as_slice()), "{base}");
    }
    group.check();
}

#[test]
fn a_step_is_not_taken_without_looking_at_all_differences() {
    let mut group = Group::datasource();
    for name in ["/a", "/b", "/c"] {
        group.put(name, b"one").unwrap();
    }
    let (at, file) = (group.next_stamp() - 1, group.put("/c", b"one").unwrap().entry);
    let later = group.next_stamp() - 1;
    for name in ["/a", "/b", "/c"] {
        group.put(name, b"two").unwrap();
    }
    let delete = DeleteVersion { path: path("/c"), version: file.unwrap().version };
    group.tree(tree_command::What::DeleteVersion(delete)).unwrap();
    for (at, pruned) in [(at, None), (later, Some(vec!["c".to_owned()]))] {
        let restore = Some(RestoreOptions { in_steps: true, ..RestoreOptions::default() });
        let asked = DiffQuery { path: path("/"), at, limit: 1, restore, ..DiffQuery::default() };
        let page = ask(&group, asked).unwrap();
        assert_eq!((page.is_step, page.differences.len(), page.total), (true, 1, 3));
        assert_eq!(page.first_pruned.map(|one| one.names), pruned);
    }
}

#[test]
fn an_entry_is_deleted_before_its_folder_leaves_a_newer_one() {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    let at = group.next_stamp() - 1;
    group.mkdir("/new").unwrap();
    let inside = rename_of("/d", "/new/d");
    group.tree(tree_command::What::MoveEntry(inside)).unwrap();
    let file = group.put("/new/d/f", b"x").unwrap().entry.unwrap().entry;
    let steps = undone("/", &diff(&group, "/", at, true).unwrap().differences, 9_000_000);
    let What::DeleteEntry(first) = &steps[0] else { panic!("{steps:?}") };
    assert_eq!(first.path.as_ref().unwrap().base, file);
}

#[test]
fn steps_recreate_a_folder_in_a_recycle_bin_only_once() {
    let place = |text: &str| text.split('/').map(str::to_owned).collect();
    let steps = [
        Step::MakeFolder { at: place("b/a"), recursive: true },
        Step::Recycle { at: place("b") },
        Step::Delete { at: place("recycle_bin") },
    ];
    let (mut pair, written) = taken(&steps.map(|step| (step, 0))).unwrap();
    let (at, then) = pair.past[pair.past.len() - 2].clone();
    restore_in_steps(&mut pair.group, at, 1);
    assert_eq!(plain_now(&pair.group), plain_then(&then, &written));
}

#[test]
fn steps_move_a_recycled_folder_back_before_they_take_anything_out_of_it() {
    let place = |text: &str| text.split('/').map(str::to_owned).collect();
    let steps = [
        Step::MakeFolder { at: place("a"), recursive: true },
        Step::MakeFolder { at: place("b"), recursive: true },
        Step::Move { from: place("a"), to: place("b/a"), overwrite: false },
        Step::Recycle { at: place("b") },
    ];
    let (mut pair, _written) = taken(&steps.map(|step| (step, 0))).unwrap();
    let (at, then) = pair.past[pair.past.len() - 3].clone();
    restore_in_steps(&mut pair.group, at, 1);
    assert!(kept_entries(&pair.group, &then).contains(&place("b")));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn undoing_a_diff_restores_the_past_tree(
        steps in proptest::collection::vec((step(), 0..2_u64), 1..40),
        pick in any::<usize>(),
        base in prop_oneof![
            Just("/"), Just("/a"), Just("/b"), Just("/a/b"), Just("/b/a"), Just("/a/a/b")
        ],
    ) {
        let (mut pair, written) = taken(&steps)?;
        let Some((at, then)) = pair.past.get(pick % pair.past.len().max(1)).cloned() else {
            return Ok(());
        };
        let now = pair.past.last().unwrap();
        if let Some(page) = diff(&pair.group, base, at, false)
            && then == now.1
        {
            prop_assert_eq!(page.total, 0, "nothing differs: {:?}", page);
        }
        let (then, now) = (plain_then(&then, &written), plain_then(&now.1, &written));
        for moves in [true, false] {
            let Some(page) = diff(&pair.group, base, at, moves) else {
                // A restore must not replace a file above its path, so it is refused then too.
                let is_below_file = now.iter().any(|(at, (_, bytes))| {
                    bytes.is_some() && base.starts_with(&format!("/{}/", at.join("/")))
                });
                let was_absent = base != "/" && split(then, base).0.is_empty();
                prop_assert!(was_absent || is_below_file, "{:?} was there", base);
                return Ok(());
            };
            prop_assert_eq!(page.total, page.differences.len() as u64);
            let is_pruned = marks_pruned(&pair, &page)?;
            let steps = plan(base, &page);
            let done =
                pair.group.tree(tree_command::What::Batch(TreeBatch { steps: steps.clone() }));
            let Err(rejection) = done else {
                prop_assert!(!is_pruned, "a pruned version was restored");
                break;
            };
            prop_assert_eq!(&plain_now(&pair.group), &now, "a refused batch changed something");
            if is_pruned {
                return Ok(());
            }
            prop_assert!(false, "got {:?} for steps {:?}", rejection, steps);
        }
        let (inside, outside) = split(plain_now(&pair.group), base);
        // Ancestors keep their mtime when descendants change. Missing ancestors are recreated.
        let mut outside_before = split(now, base).1;
        let names: Place =
            base.split('/').filter(|name| !name.is_empty()).map(str::to_owned).collect();
        for depth in 1..names.len() {
            let above = names[..depth].to_vec();
            if let (Some(made), false) = (outside.get(&above), outside_before.contains_key(&above))
            {
                outside_before.insert(above, made.clone());
            }
        }
        prop_assert_eq!(&outside, &outside_before, "outside of {:?} nothing changes", base);
        prop_assert_eq!(inside, split(then, base).0);
        pair.group.check();
    }

    #[test]
    fn steps_restore_as_much_as_one_command(
        steps in proptest::collection::vec((step(), 0..2_u64), 1..60),
        pick in any::<usize>(),
        limit in 1..4_u32,
    ) {
        let ((mut pair, written), (mut whole, _)) = (taken(&steps)?, taken(&steps)?);
        let Some((at, then)) = pair.past.get(pick % pair.past.len().max(1)).cloned() else {
            return Ok(());
        };
        if marks_pruned(&pair, &diff(&pair.group, "/", at, false).unwrap())? {
            return Ok(());
        }
        restore_in_steps(&mut pair.group, at, limit);
        restore_in_steps(&mut whole.group, at, 10_000);
        prop_assert_eq!(plain_now(&pair.group), plain_then(&then, &written));
        prop_assert_eq!(kept_entries(&pair.group, &then), kept_entries(&whole.group, &then));
        pair.group.check();
    }
}
