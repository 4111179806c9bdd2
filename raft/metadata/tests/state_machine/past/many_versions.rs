//! Tests the upkeep of a file that has more versions than one step may read.

use skep_metadata::keys::{ByIdKey, VersionKey};
use skep_metadata::state::{policy, read};
use skep_metadata::store::Direction;
use skep_metadata::wire::meta::v1::{
    BatchStep, PruneHistory, PruneVersions, ReapEntries, TreeBatch, VersioningPolicyRecord,
    batch_step, new_content, tree_command,
};
use skep_placement::ids::EntryId;

use super::group::{Group, delete_of, put_of};

const DAY: u64 = 86_400_000_000;
const VERSIONS: u64 = 25_000;

/// Returns a group whose file `/a` has many versions of one byte, all two days old.
fn with_many_versions() -> (Group, EntryId) {
    let mut group = Group::datasource();
    let entry = group.id();
    for _ in 0..VERSIONS / 5_000 {
        let step = |_| {
            let byte = new_content::From::Inlined(vec![1].into());
            let put = put_of("/a", entry.clone(), group.id(), 1, byte);
            BatchStep { what: Some(batch_step::What::PutFile(put)) }
        };
        let steps = (0..5_000).map(step).collect();
        group.tree(tree_command::What::Batch(TreeBatch { steps })).unwrap();
    }
    group.clock += 2 * DAY;
    (group, EntryId::try_from(entry.as_ref()).unwrap())
}

fn numbers(group: &Group, entry: EntryId) -> Vec<u64> {
    let state = group.store.snapshot();
    let rows = read::rows::<VersionKey>(&*state, &[&entry], Direction::Backward);
    rows.map(|row| row.unwrap().0.number.0).collect()
}

fn prune(policy: VersioningPolicyRecord) -> tree_command::What {
    tree_command::What::PruneVersions(PruneVersions {
        policy: Some(policy),
        limit: 1_000,
        files_max: 0,
    })
}

fn finish(group: &mut Group, step: &tree_command::What) {
    let is_finished = (0..200).any(|_| group.tree(step.clone()).unwrap().cursor.is_empty());
    assert!(is_finished, "the steps do not end");
    group.check();
}

#[test]
fn a_size_limit_counts_the_versions_of_all_windows() {
    let (mut group, entry) = with_many_versions();
    let limited = VersioningPolicyRecord { max_total_size: 22_000, ..policy::built_in().remove(0) };
    let first = group.tree(prune(limited.clone())).unwrap();
    assert_eq!((first.count, first.cursor.is_empty()), (0, false), "one step read all versions");
    // The pass has already left the newest window, so this version needs a pass of its own.
    group.put("/a", b"1").unwrap();
    finish(&mut group, &prune(limited));
    assert_eq!(numbers(&group, entry), (3_002..=VERSIONS + 1).collect::<Vec<_>>());
}

#[test]
fn a_period_keeps_its_number_of_versions_in_the_end() {
    let (mut group, entry) = with_many_versions();
    finish(&mut group, &prune(policy::built_in().remove(2)));
    assert_eq!(numbers(&group, entry).len(), 10 + 1);
}

#[test]
fn a_deleted_file_loses_all_its_versions() {
    let (mut group, entry) = with_many_versions();
    let delete = delete_of("/a");
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    group.clock += DAY;
    let forget = PruneHistory { retention_seconds: 1, limit: 1_000 };
    finish(&mut group, &tree_command::What::PruneHistory(forget));
    let reap = ReapEntries { policy: Some(policy::current_only()), limit: 1_000 };
    finish(&mut group, &tree_command::What::ReapEntries(reap));
    assert_eq!(numbers(&group, entry), [0; 0]);
    assert_eq!(read::get(&*group.store.snapshot(), &ByIdKey { entry }).unwrap(), None);
}
