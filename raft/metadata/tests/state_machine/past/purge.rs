//! Tests which data a full datasource purges to make room, and which data it never purges.

use bytes::Bytes;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::content_command::What as Content;
use skep_metadata::wire::meta::v1::tree_command::What as Tree;
use skep_metadata::wire::meta::v1::{
    ContentQuery, DeleteEntry, MoveEntry, PinContent, PruneHistory, PruneVersions, PurgeDeleted,
    ReapEntries, TakeContentsApart, answer, new_content, query,
};

use super::collection::totals;
use super::group::{Group, delete_of, path, stored};

const SIZE: u32 = 10_000;
const DAY_SECONDS: u64 = 86_400;

/// Stores one version for each path, or a folder if it ends in a slash. Contents count from 1.
fn group_with(paths: &[&str]) -> Group {
    let mut group = Group::datasource();
    group.clock *= 2 * DAY_SECONDS;
    for (chunk, at) in (1..).zip(paths) {
        match at.ends_with('/') {
            true => group.mkdir(at).unwrap(),
            false => group.put_chunks(at, &[stored(chunk, SIZE, chunk, group.clock)]).unwrap(),
        };
    }
    group
}

fn destroy(group: &mut Group, at: &str) {
    let delete = delete_of(at);
    group.tree(Tree::DeleteEntry(delete)).unwrap();
}

/// Runs the purge with the smallest possible steps, and then garbage collection. Returns the
/// cursor.
fn purge(group: &mut Group, mut after: Bytes) -> Bytes {
    loop {
        let step = PurgeDeleted { after: after.clone(), bytes: u64::MAX, limit: 1 };
        let done = group.content(Content::PurgeDeleted(step)).unwrap();
        let collect = TakeContentsApart { grace_seconds: DAY_SECONDS, limit: 100 };
        group.content(Content::TakeContentsApart(collect)).unwrap();
        group.check();
        if done.count == 0 && done.cursor == after {
            return after;
        }
        after = done.cursor;
    }
}

fn is_kept(group: &Group, file: &str, at: u64) -> bool {
    let read = ContentQuery { path: path(file), at, ..ContentQuery::default() };
    match group.query(query::What::Content(read)) {
        answer::What::Content(_) => true,
        answer::What::Absence(absence) if absence.pruned => false,
        other => panic!("{file}: {other:?}"),
    }
}

#[test]
fn only_permanently_deleted_files_are_purged() {
    let mut group = group_with(&[
        "live", "live", "binned", "saved", "draft", "a/", "a/b/", "a/b/c", "a/b/c", "a/d", "e",
    ]);
    group.put("a/inline", b"takes no room on devices").unwrap();
    let before = group.next_stamp() - 1;
    let (from, to) = (path("draft"), path("saved"));
    let save = MoveEntry { from, to, overwrite: true, ..MoveEntry::default() };
    let live = group.tree(Tree::MoveEntry(save)).unwrap().entry.unwrap().entry;
    let (recycle_root, bin) = (path(""), group.id());
    let recycle = DeleteEntry { path: path("binned"), recycle_root, bin, ..DeleteEntry::default() };
    group.tree(Tree::DeleteEntry(recycle)).unwrap();
    destroy(&mut group, "a");
    let cursor = purge(&mut group, live);
    destroy(&mut group, "e");
    purge(&mut group, cursor);
    let files = ["live", "binned", "saved", "draft", "a/b/c", "a/d", "a/inline", "e"];
    let gone = Vec::from_iter(files.into_iter().filter(|file| !is_kept(&group, file, before)));
    assert_eq!(gone, ["a/b/c", "a/d", "e"]);
    assert_eq!((totals(&group).chunks, totals(&group).delete_list), (5, 4));
}

#[test]
fn a_purge_starts_with_the_oldest_deletion_and_stops_at_the_requested_amount() {
    let mut group = group_with(&["a", "b"]);
    let before = group.next_stamp() - 1;
    destroy(&mut group, "b");
    destroy(&mut group, "a");
    let step = PurgeDeleted { after: Bytes::new(), bytes: 1, limit: 100 };
    group.content(Content::PurgeDeleted(step)).unwrap();
    assert_eq!(["a", "b"].map(|file| is_kept(&group, file, before)), [true, false]);
}

#[test]
fn pinned_and_shared_contents_survive_a_purge() {
    let mut group = group_with(&["a/", "a/pinned", "a/shared"]);
    group.content(Content::PinContent(PinContent { content: 1, lease_seconds: 60 })).unwrap();
    group.put_from("copy", SIZE.into(), new_content::From::Content(2)).unwrap();
    destroy(&mut group, "a");
    purge(&mut group, Bytes::new());
    assert_eq!((totals(&group).versions, totals(&group).chunks), (1, 2));
    group.clock += 61_000_000;
    purge(&mut group, Bytes::new());
    assert_eq!(totals(&group).chunks, 1);
}

#[test]
fn purged_files_leave_the_history_like_others() {
    let mut group = group_with(&["a/", "a/b", "c", "c"]);
    destroy(&mut group, "a");
    destroy(&mut group, "c");
    let cursor = purge(&mut group, Bytes::new());
    group.clock *= 2;
    let (policy, limit) = (Some(policy::current_only()), 100);
    for step in [
        Tree::PruneVersions(PruneVersions { policy: policy.clone(), limit, files_max: 0 }),
        Tree::PruneHistory(PruneHistory { retention_seconds: 1, limit }),
        Tree::ReapEntries(ReapEntries { policy: policy.clone(), limit }),
        Tree::ReapEntries(ReapEntries { policy, limit }),
    ] {
        group.tree(step).unwrap();
        group.check();
    }
    assert_eq!((totals(&group).entries_ever, totals(&group).unlinked_bytes), (0, 0));
    assert!(purge(&mut group, cursor).is_empty());
}
