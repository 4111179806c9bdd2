//! Tests that a policy which keeps all versions keeps none of a copy that was never linked.

use skep_metadata::level::Level;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, ChunkList, ContentQuery, CopyEntry, DeleteEntry, DeletedStrategy, EntryPath,
    MoveEntry, OpenHidden, PruneHistory, PutFile, ReapEntries, ReturnEntry, TakeContentsApart,
    TreeBatch, answer, batch_step, content_command, new_content, query,
};

use super::collection::totals;
use super::group::{Group, id, path, put_of, stored};

fn hidden() -> Option<EntryPath> {
    Some(EntryPath::new(id(900), vec!["item".to_owned()]))
}

fn open_hidden() -> What {
    What::OpenHidden(OpenHidden { entry: id(900) })
}

fn staging() -> What {
    let (from, to) = (path("a"), hidden());
    What::CopyEntry(CopyEntry { from, to, seed: id(901), ..CopyEntry::default() })
}

fn moving(from: Option<EntryPath>, to: Option<EntryPath>) -> What {
    What::MoveEntry(MoveEntry { from, to, ..MoveEntry::default() })
}

/// Creates the file `a/b/c` and a hidden folder, runs `steps`, and then deletes the hidden item.
fn deleted_after(level: Level, steps: Vec<What>) -> Group {
    let mut group = Group::datasource_at(level);
    group.mkdir("a").unwrap();
    group.mkdir("a/b").unwrap();
    group.put_chunks("a/b/c", &[stored(1, 10_000, 1, group.clock)]).unwrap();
    let delete = DeleteEntry { path: hidden(), permanently: true, ..DeleteEntry::default() };
    for step in [vec![open_hidden()], steps, vec![What::DeleteEntry(delete)]].concat() {
        group.tree(step).unwrap();
    }
    group
}

fn reaped_after(steps: Vec<What>) -> Group {
    let mut group = deleted_after(Level::ONE, steps);
    group.clock += 60_000_000;
    group.tree(What::PruneHistory(PruneHistory { retention_seconds: 1, limit: 100 })).unwrap();
    let mut keep_all = policy::current_only();
    keep_all.set_node_deleted(DeletedStrategy::KeepAll);
    for _ in 0..4 {
        let reap = ReapEntries { policy: Some(keep_all.clone()), limit: 100 };
        group.tree(What::ReapEntries(reap)).unwrap();
        group.check();
    }
    assert_eq!(totals(&group).unlinked_bytes, 0, "the item was not reaped");
    group
}

#[test]
fn a_copy_that_was_never_linked_keeps_no_version_and_spares_its_source() {
    let group = reaped_after(vec![staging(), open_hidden()]);
    assert_eq!((totals(&group).versions, totals(&group).chunks), (1, 1));
    let read = ContentQuery { path: path("a/b/c"), ..ContentQuery::default() };
    assert!(matches!(group.query(query::What::Content(read)), answer::What::Content(_)));
}

#[test]
fn the_hidden_source_of_a_move_keeps_its_versions() {
    let group = reaped_after(vec![moving(path("a"), hidden()), open_hidden()]);
    assert_eq!(totals(&group).versions, 1);
}

#[test]
fn a_copy_that_was_hidden_again_keeps_its_versions() {
    let (link, unlink) = (moving(hidden(), path("copy")), moving(path("copy"), hidden()));
    let group = reaped_after(vec![staging(), link, unlink, open_hidden()]);
    assert_eq!(totals(&group).versions, 2);
}

/// Runs the upkeep in its smallest steps, before the history or a grace period has passed anything.
fn sweep(group: &mut Group) {
    let reap = ReapEntries { policy: Some(policy::keep_until_deleted()), limit: 1 };
    while !group.tree(What::ReapEntries(reap.clone())).unwrap().cursor.is_empty() {
        group.check();
    }
    let collect = TakeContentsApart { grace_seconds: 60, limit: 100 };
    group.content(content_command::What::TakeContentsApart(collect)).unwrap();
    group.check();
}

#[test]
fn only_a_copy_that_was_never_visible_is_freed_at_once() {
    let chunks =
        new_content::From::Chunks(ChunkList { chunks: vec![stored(2, 10_000, 2, 1_000_000)] });
    let mut inside = hidden().unwrap();
    inside.names.push("own".to_owned());
    let own = PutFile { path: Some(inside), ..put_of("", id(902), id(903), 10_000, chunks) };
    let staged = vec![staging(), What::PutFile(own)];
    let shown = vec![moving(hidden(), path("copy")), moving(path("copy"), hidden())];
    for (level, steps, left) in [
        (Level::THREE, staged.clone(), (1, 1)),
        (Level::TWO, staged.clone(), (3, 2)),
        (Level::THREE, [staged, shown].concat(), (3, 2)),
        (Level::THREE, vec![moving(path("a"), hidden())], (1, 1)),
    ] {
        let mut group = deleted_after(level, steps);
        group.clock += 600_000_000;
        sweep(&mut group);
        assert_eq!((totals(&group).versions, totals(&group).chunks), left);
        group.tree(What::PruneHistory(PruneHistory { retention_seconds: 1, limit: 100 })).unwrap();
        sweep(&mut group);
        assert_eq!(totals(&group).unlinked_bytes, 0);
    }
}

#[test]
fn what_was_deleted_from_a_copy_before_it_was_linked_cannot_return() {
    let mut group = deleted_after(Level::THREE, vec![staging()]);
    let again = CopyEntry { from: path("a"), to: hidden(), seed: id(902), ..CopyEntry::default() };
    group.tree(What::CopyEntry(again)).unwrap();
    let mut inside = hidden().unwrap();
    inside.names.push("b".to_owned());
    let delete = DeleteEntry { path: Some(inside), permanently: true, ..DeleteEntry::default() };
    let base = group.tree(What::DeleteEntry(delete)).unwrap().entry.unwrap().entry;
    group.tree(moving(hidden(), path("copy"))).unwrap();
    let back = ReturnEntry {
        path: Some(EntryPath::new(base, Vec::new())),
        to: path("copy/b"),
        planned_at: group.next_stamp(),
        ..ReturnEntry::default()
    };
    sweep(&mut group);
    let steps = vec![BatchStep { what: Some(batch_step::What::ReturnEntry(back)) }];
    group.tree(What::Batch(TreeBatch { steps })).unwrap_err();
}
