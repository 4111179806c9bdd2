//! Tests that no command deletes or replaces a workspace root, directly or through an ancestor.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    BatchStep, CopyEntry, CreateFolder, DeleteEntry, EntryPath, HoldsStill, MoveEntry, Rejection,
    RejectionCode, ReleaseRoot, RootOf, TreeBatch, batch_step, tree_command,
};

use super::group::{Group, id, path, rename_of};

const MINUTE: u64 = 60_000_000;

fn workspace() -> Bytes {
    id(77)
}

/// Builds a workspace rooted at `/above/board` and an unrelated folder.
fn group() -> (Group, Bytes) {
    let mut group = Group::datasource();
    for folder in ["/above", "/other"] {
        group.mkdir(folder).unwrap();
    }
    let root_of = Some(RootOf { workspace: workspace(), slug: "board".to_owned() });
    let command = CreateFolder {
        path: path("/above/board"),
        entry: group.id(),
        root_of,
        ..CreateFolder::default()
    };
    let root = group.tree(tree_command::What::CreateFolder(command)).unwrap().entry.unwrap().entry;
    (group, root)
}

fn delete(at: &str, permanently: bool) -> DeleteEntry {
    let recycle_root = path("/").filter(|_| !permanently);
    DeleteEntry {
        path: path(at),
        permanently,
        recycle_root,
        bin: id(500),
        ..DeleteEntry::default()
    }
}

fn release(group: &mut Group, root: &Bytes, was_made: bool) -> Result<(), Rejection> {
    let release = ReleaseRoot { entry: root.clone(), workspace: workspace(), was_made };
    group.tree(tree_command::What::ReleaseRoot(release)).map(|_done| ())
}

#[test]
fn no_command_removes_a_workspace_root() {
    let (mut group, root) = group();
    let over = |to: &str| MoveEntry { overwrite: true, ..rename_of("/other", to) };
    let copy = |to: &str| CopyEntry {
        from: path("/other"),
        to: path(to),
        overwrite: true,
        seed: id(600),
        ..CopyEntry::default()
    };
    let batch =
        |what| tree_command::What::Batch(TreeBatch { steps: vec![BatchStep { what: Some(what) }] });
    for at in ["/above", "/above/board"] {
        let leaves = HoldsStill { path: path(at), removable: true, ..HoldsStill::default() };
        for command in [
            tree_command::What::DeleteEntry(delete(at, true)),
            tree_command::What::DeleteEntry(delete(at, false)),
            tree_command::What::MoveEntry(over(at)),
            tree_command::What::CopyEntry(copy(at)),
            batch(batch_step::What::DeleteEntry(delete(at, true))),
            batch(batch_step::What::HoldsStill(leaves)),
        ] {
            let refused = group.tree(command.clone()).unwrap_err();
            assert_eq!(refused.code(), RejectionCode::HoldsWorkspace, "{command:?}");
            assert!(refused.detail.contains("board"), "the workspace is reported: {refused:?}");
            let held = refused.held.unwrap();
            assert_eq!((held.entry, held.workspace), (root.clone(), workspace()));
        }
    }
    group.tree(tree_command::What::DeleteEntry(delete("/other", true))).unwrap();
    group.check();
}

#[test]
fn protection_follows_the_current_ancestors_of_a_root() {
    let (mut group, root) = group();
    let rename = |from: &str, to: &str| tree_command::What::MoveEntry(rename_of(from, to));
    group.tree(rename("/above", "/other/inside")).unwrap();
    group.check();
    let refused = group.tree(tree_command::What::DeleteEntry(delete("/other", true))).unwrap_err();
    assert_eq!(refused.code(), RejectionCode::HoldsWorkspace);
    let by_id = Some(EntryPath::new(root, Vec::new()));
    group
        .tree(tree_command::What::MoveEntry(MoveEntry {
            from: by_id,
            to: path("/board"),
            ..MoveEntry::default()
        }))
        .unwrap();
    group.tree(tree_command::What::DeleteEntry(delete("/other", true))).unwrap();
    group.check();
}

#[test]
fn a_root_is_released_unless_its_workspace_may_still_be_created() {
    let (mut group, root) = group();
    assert_eq!(release(&mut group, &root, false).unwrap_err().code(), RejectionCode::Stale);
    group.clock += 2 * MINUTE;
    release(&mut group, &root, false).unwrap();
    release(&mut group, &root, false).unwrap();
    group.tree(tree_command::What::DeleteEntry(delete("/above", false))).unwrap();
    group.check();

    let (mut group, root) = self::group();
    release(&mut group, &root, true).unwrap();
    group.tree(tree_command::What::DeleteEntry(delete("/above/board", true))).unwrap();
    group.check();
}
