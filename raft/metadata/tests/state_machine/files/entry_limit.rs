//! Tests a datasource at the limits of its counters.

use prost::Message;
use skep_metadata::keys::{StateKey, TotalsKey};
use skep_metadata::state::policy;
use skep_metadata::store::Changes;
use skep_metadata::wire::meta::v1::{
    BatchStep, CreateFolder, DeleteEntry, DeletedStrategy, GroupTotals, PruneHistory, ReapEntries,
    RejectionCode, TreeBatch, VersioningPolicyRecord, batch_step, tree_command,
};

use super::group::{Group, code, path};

/// The maximum number of entries in a datasource.
const ENTRIES_MAX: u64 = 100_000_000;

/// Adjusts the group's entry counter to simulate additional entries.
fn shift(group: &mut Group, by: i64) {
    change_totals(group, |totals| {
        totals.entries_ever = totals.entries_ever.checked_add_signed(by).unwrap();
    });
}

fn change_totals(group: &mut Group, change: impl FnOnce(&mut GroupTotals)) {
    let bytes = group
        .store
        .snapshot()
        .get(TotalsKey::FAMILY, &TotalsKey {}.to_bytes())
        .unwrap()
        .unwrap_or_default();
    let mut totals = <TotalsKey as StateKey>::Record::decode(bytes).unwrap();
    change(&mut totals);
    let mut changes = Changes::new();
    changes.put(TotalsKey::FAMILY, TotalsKey {}.to_bytes(), totals.encode_to_vec().into());
    group.store.commit(changes).unwrap();
}

/// Reaps permanently deleted entries.
fn reap(group: &mut Group) {
    group.clock += 10_000_000;
    group.put("/b", b"another version").unwrap();
    for _ in 0..20 {
        group.clock += 2_000_000;
        group
            .tree(tree_command::What::PruneHistory(PruneHistory {
                retention_seconds: 1,
                limit: 1_000,
            }))
            .unwrap();
        let nothing_kept = |policy| VersioningPolicyRecord {
            node_deleted: DeletedStrategy::KeepNone.into(),
            ..policy
        };
        let policy = policy::built_in().into_iter().next().map(nothing_kept);
        let done = group
            .tree(tree_command::What::ReapEntries(ReapEntries { policy, limit: 1_000 }))
            .unwrap();
        if done.count == 0 && done.cursor.is_empty() {
            return;
        }
    }
    panic!("reaping does not finish");
}

#[test]
fn a_file_is_reaped_after_the_count_of_deleted_bytes_was_full() {
    let mut group = Group::datasource();
    group.put("/a", b"too much to count").unwrap();
    // Copies share their content, so their sizes can add up to more than any disk holds.
    change_totals(&mut group, |totals| totals.unlinked_bytes += u64::MAX - 1);
    let delete = DeleteEntry { path: path("/a"), permanently: true, ..DeleteEntry::default() };
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    change_totals(&mut group, |totals| totals.unlinked_bytes -= u64::MAX - 1);
    reap(&mut group);
    group.check();
}

#[test]
fn the_entry_limit_is_exact() {
    let mut group = Group::datasource();
    let others = i64::try_from(ENTRIES_MAX).unwrap() - 2;
    shift(&mut group, others);
    group.mkdir("/a").unwrap();
    group.put("/b", b"the last").unwrap();
    let refused = group.mkdir("/c").unwrap_err();
    assert_eq!(refused.code(), RejectionCode::LimitReached);
    assert!(refused.detail.contains("100000000"), "the limit is reported: {}", refused.detail);
    assert_eq!(code(group.put("/c", b"a file")), RejectionCode::LimitReached);
    let entry = group.id();
    let create = CreateFolder { path: path("/c"), entry, ..CreateFolder::default() };
    let steps = [
        batch_step::What::DeleteEntry(DeleteEntry {
            path: path("/a"),
            permanently: true,
            ..DeleteEntry::default()
        }),
        batch_step::What::CreateFolder(create),
    ];
    let steps = steps.map(|what| BatchStep { what: Some(what) }).to_vec();
    assert_eq!(
        code(group.tree(tree_command::What::Batch(TreeBatch { steps }))),
        RejectionCode::LimitReached
    );
    assert_eq!(
        code(group.mkdir("/a")),
        RejectionCode::AlreadyExists,
        "nothing of the batch was done"
    );
    group.put("/b", b"a new version of what is there").unwrap();
    group
        .tree(tree_command::What::DeleteEntry(DeleteEntry {
            path: path("/a"),
            permanently: true,
            ..DeleteEntry::default()
        }))
        .unwrap();
    assert_eq!(
        code(group.mkdir("/c")),
        RejectionCode::LimitReached,
        "a deleted entry counts until it is reaped"
    );
    reap(&mut group);
    group.mkdir("/c").unwrap();
    assert_eq!(code(group.mkdir("/d")), RejectionCode::LimitReached, "only one entry was freed");
    shift(&mut group, -others);
    group.check();
}
