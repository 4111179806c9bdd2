//! Tests that a policy which keeps all versions keeps none of a copy that was never linked.

use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    ContentQuery, CopyEntry, DeleteEntry, DeletedStrategy, EntryPath, MoveEntry, OpenHidden,
    PruneHistory, ReapEntries, answer, query,
};

use super::collection::totals;
use super::group::{Group, id, path, stored};

fn hidden() -> Option<EntryPath> {
    Some(EntryPath { base: id(900), names: vec!["item".to_owned()] })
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

/// Creates the file `a/b/c` and a hidden folder, runs `steps`, and then deletes and reaps the
/// hidden item.
fn reaped_after(steps: Vec<What>) -> Group {
    let mut group = Group::datasource();
    group.mkdir("a").unwrap();
    group.mkdir("a/b").unwrap();
    group.put_chunks("a/b/c", &[stored(1, 10_000, 1, group.clock)]).unwrap();
    let delete = DeleteEntry { path: hidden(), permanently: true, ..DeleteEntry::default() };
    for step in [vec![open_hidden()], steps, vec![What::DeleteEntry(delete)]].concat() {
        group.tree(step).unwrap();
    }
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
