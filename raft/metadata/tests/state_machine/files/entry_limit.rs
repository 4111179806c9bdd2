//! Tests a datasource at the limits of its counters.

use prost::Message;
use skep_metadata::ceilings;
use skep_metadata::keys::{Counter, CounterKey, LimitsKey, StateKey, TotalsKey};
use skep_metadata::level::Level;
use skep_metadata::state::{policy, read};
use skep_metadata::store::Changes;
use skep_metadata::wire::meta::v1::{
    BatchStep, CreateFolder, DeletedStrategy, GroupTotals, PruneHistory, PruneMeta, ReapEntries,
    RejectionCode, TreeBatch, VersioningPolicyRecord, batch_step, command, tree_command,
};
use skep_placement::ids::GroupId;

use super::group::{Group, code, delete_of, path};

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
    let delete = delete_of("/a");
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
    let steps =
        [batch_step::What::DeleteEntry(delete_of("/a")), batch_step::What::CreateFolder(create)];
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
    group.tree(tree_command::What::DeleteEntry(delete_of("/a"))).unwrap();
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

fn near_ceilings(group: &Group, room_bytes: u64) -> Vec<String> {
    let near = ceilings::near(&*group.store.snapshot(), GroupId(1).into(), room_bytes).unwrap();
    near.iter().map(ToString::to_string).collect()
}

#[test]
fn a_limit_is_reported_from_four_fifths() {
    let mut group = Group::datasource_at(Level::NEWEST);
    change_totals(&mut group, |totals| totals.entries_ever = 79_999_999);
    assert!(near_ceilings(&group, 0).is_empty());
    shift(&mut group, 1);
    change_totals(&mut group, |totals| totals.locks = 9_000);
    let near = near_ceilings(&group, 0);
    assert!(near[0].starts_with("80000000 entries") && near[1].starts_with("9000 locks"));
}

#[test]
fn the_audit_log_is_full_only_when_its_room_runs_out() {
    let mut group = Group::datasource_at(Level::NEWEST);
    let mut changes = Changes::new();
    let key = CounterKey { which: Counter::AuditWritten };
    changes.put(CounterKey::FAMILY, key.to_bytes(), 100_000_000_u64.encode_to_vec().into());
    group.store.commit(changes).unwrap();
    for (room_gib, warnings, is_full) in [(100, 0, false), (26, 1, false), (20, 1, true)] {
        let audit_lines_max = ceilings::audit_lines_max(room_gib << 30);
        let prune = PruneMeta { limit: 1, audit_lines_max, ..PruneMeta::default() };
        group.run(command::What::PruneMeta(prune)).unwrap();
        let limits = read::get(&*group.store.snapshot(), &LimitsKey {}).unwrap();
        assert_eq!(limits.unwrap_or_default().audit_is_full, is_full);
        assert_eq!(near_ceilings(&group, room_gib << 30).len(), warnings);
    }
    assert_eq!(ceilings::audit_lines_max(0), 10_000_000, "level 1 would delete more lines");
}
