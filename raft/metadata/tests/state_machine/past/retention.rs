//! Tests that only a person shortens retention, and that a freeze binds every caller.

use bytes::Bytes;
use proptest::prelude::*;
use skep_metadata::state::ages::Ages;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::content_command::What as Content;
use skep_metadata::wire::meta::v1::tree_command::What as Tree;
use skep_metadata::wire::meta::v1::{
    Actor, Batch, Command, CopyFreeze, CreateFolder, DeletedPage, DeletedQuery, EmptyBins,
    Proposal, PruneHistory, PruneMeta, PruneVersions, PurgeFiles, ReapEntries, RejectionCode,
    VersioningPolicyRecord, answer, command, outcome, query,
};

use super::collection::totals;
use super::group::{Group, code, delete_of, id, path, recycle_of, stored, tree};

const SECOND: u64 = 1_000_000;
const DAY: u64 = 86_400 * SECOND;

fn new_group() -> Group {
    let mut group = Group::datasource();
    pass(&mut group, 0, 1_000 * DAY);
    group
}

/// Applies an entry of level 2 after the leader has seen `witnessed` pass, and the clock has
/// advanced by `skipped` more. Returns its stamp.
fn pass(group: &mut Group, witnessed: u64, skipped: u64) -> u64 {
    let last = group.next_stamp() - 1;
    group.clock = last + witnessed + skipped;
    let command = Some(Command { level: 2, ..Command::default() });
    let proposals = vec![Proposal { command, ..Proposal::default() }];
    group.entry(Batch { proposals, stamp_min: last + witnessed / 2, ..Batch::default() })[0].stamp
}

/// Runs the sweeps with a history of a week and recycle bins of 30 days.
fn sweep(group: &mut Group, policy: &VersioningPolicyRecord) {
    let limit = 100;
    let reap = Tree::ReapEntries(ReapEntries { policy: Some(policy.clone()), limit });
    for step in [
        Tree::EmptyBins(EmptyBins { seconds: 30 * 86_400, limit, ..EmptyBins::default() }),
        Tree::PruneHistory(PruneHistory { retention_seconds: 7 * 86_400, limit }),
        reap.clone(),
        reap,
        Tree::PruneVersions(PruneVersions { policy: Some(policy.clone()), limit, files_max: 0 }),
    ] {
        group.tree(step).unwrap();
    }
    group.check();
}

fn write(group: &mut Group, paths: &[&str]) -> Vec<Bytes> {
    paths.iter().map(|at| group.put(at, b"x").unwrap().entry.unwrap().entry).collect()
}

fn destroy(group: &mut Group, at: &str) {
    let delete = delete_of(at);
    group.tree(Tree::DeleteEntry(delete)).unwrap();
}

fn recycle(group: &mut Group, at: &str) {
    let delete = recycle_of(at, "", group.id());
    group.tree(Tree::DeleteEntry(delete)).unwrap();
}

fn deleted(group: &Group, after: Bytes, deleted_until: u64) -> DeletedPage {
    match group.query(query::What::Deleted(DeletedQuery { after, deleted_until, kept: false })) {
        answer::What::Deleted(page) => page,
        other => panic!("{other:?}"),
    }
}

/// Creates a folder with the other fields of `command`, and returns the code of a refusal.
fn refusal(group: &mut Group, command: Command) -> Option<RejectionCode> {
    let path = path(&group.index.to_string());
    let create = CreateFolder { path, entry: group.id(), ..CreateFolder::default() };
    let command = Some(Command { what: Some(tree(Tree::CreateFolder(create))), ..command });
    match group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0).what {
        Some(outcome::What::Rejection(rejection)) => Some(rejection.code()),
        _ => None,
    }
}

fn by_user(number: u64) -> Command {
    let actor = Actor { user: id(number), login: format!("user{number}") };
    Command { actor: Some(actor), ..Command::default() }
}

#[test]
fn only_time_that_a_leader_has_seen_pass_expires_anything() {
    let (mut group, thirty_days) = (new_group(), policy::built_in().remove(1));
    write(&mut group, &["a", "a", "a", "binned"]);
    recycle(&mut group, "binned");
    for (witnessed, skipped, versions, bytes) in [(0, 60, 4, 2), (29, 400, 4, 2), (2, 0, 2, 1)] {
        pass(&mut group, witnessed * DAY, skipped * DAY);
        sweep(&mut group, &thirty_days);
        assert_eq!((totals(&group).versions, totals(&group).logical_bytes), (versions, bytes));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn no_stamp_is_older_than_the_time_witnessed_since(
        steps in prop::collection::vec((1..1_000_u64, 0..3_u64), 1..300),
    ) {
        let (mut group, mut running, mut events) = (new_group(), 0, Vec::new());
        for (seconds, skipped_days) in steps {
            running += seconds * SECOND;
            events.push((pass(&mut group, seconds * SECOND, skipped_days * DAY), running));
        }
        let ages = Ages::read(&*group.store.snapshot(), group.clock).unwrap();
        for (newer, (stamp, then)) in events.into_iter().rev().enumerate() {
            let age = group.clock - ages.shifted(stamp);
            prop_assert!(age == running - then || (newer > 100 && age < running - then));
            prop_assert!(ages.cutoff(age + 1) < stamp && stamp <= ages.cutoff(age));
        }
    }
}

#[test]
fn the_new_default_frees_deleted_files_after_the_history_and_keeps_all_other_versions() {
    let mut group = new_group();
    group.mkdir("d").unwrap();
    write(&mut group, &["live", "live", "gone", "gone", "d/gone"]);
    destroy(&mut group, "gone");
    destroy(&mut group, "d");
    for (days, versions) in [(6, 5), (2, 2), (4_000, 2)] {
        pass(&mut group, days * DAY, 0);
        sweep(&mut group, &policy::keep_until_deleted());
        assert_eq!(totals(&group).versions, versions);
    }
}

#[test]
fn a_purge_frees_exactly_the_files_that_are_counted_as_deleted() {
    let (mut group, keep_all) = (new_group(), policy::built_in().remove(0));
    group.mkdir("d").unwrap();
    let files = write(&mut group, &["live", "live", "binned", "old", "d/new", "d/new"]);
    group.put_chunks("old", &[stored(1, 9_999, 1, group.clock)]).unwrap();
    destroy(&mut group, "old");
    let between = pass(&mut group, 8 * DAY, 0);
    sweep(&mut group, &keep_all);
    destroy(&mut group, "d");
    recycle(&mut group, "binned");
    let found = deleted(&group, Bytes::new(), u64::MAX);
    assert_eq!((found.files.len(), found.bytes, found.expired_bytes), (2, 10_002, 10_000));
    assert_eq!(deleted(&group, Bytes::new(), between).bytes, 10_000);
    for dropped in [4, 0] {
        let purge = Content::PurgeFiles(PurgeFiles { files: files.clone(), hidden_until: 0 });
        assert_eq!(group.content(purge).unwrap().count, dropped);
        group.check();
    }
    assert_eq!(deleted(&group, Bytes::new(), u64::MAX), DeletedPage::default());
    pass(&mut group, 8 * DAY, 0);
    sweep(&mut group, &keep_all);
    assert_eq!((totals(&group).versions, totals(&group).unlinked_bytes), (3, 0));
}

#[test]
fn deleted_files_are_found_across_pages() {
    let mut group = new_group();
    group.mkdir("d").unwrap();
    for number in 0..1_100 {
        group.put(&format!("d/{number}"), b"x").unwrap();
    }
    destroy(&mut group, "d");
    let first = deleted(&group, Bytes::new(), u64::MAX);
    let second = deleted(&group, first.cursor, u64::MAX);
    assert_eq!((first.bytes + second.bytes, second.cursor.len()), (1_100, 0));
}

#[test]
fn a_full_audit_log_keeps_its_lines_and_slows_only_the_busy_account() {
    let mut group = new_group();
    assert_eq!([1, 2].map(|user| refusal(&mut group, by_user(user))), [None, None]);
    pass(&mut group, 0, 400 * DAY);
    let prune = PruneMeta { limit: 100, audit_lines_max: 1, ..PruneMeta::default() };
    assert_eq!(group.run(command::What::PruneMeta(prune)).unwrap().count, 0);
    let refused = (0..4_000).find_map(|_| refusal(&mut group, by_user(1)));
    assert_eq!(refused, Some(RejectionCode::TooFrequent));
    assert_eq!(refusal(&mut group, by_user(2)), None);
    pass(&mut group, 2 * SECOND, 0);
    assert_eq!(refusal(&mut group, by_user(1)), None);
}

#[test]
fn a_frozen_tree_changes_only_for_a_command_that_asks_for_it() {
    let mut group = new_group();
    write(&mut group, &["a"]);
    for (frozen, as_of) in [(true, 7), (false, 6)] {
        group.tree(Tree::CopyFreeze(CopyFreeze { frozen, as_of })).unwrap();
    }
    assert_eq!(code(group.put("a", b"y")), RejectionCode::Forbidden);
    assert_eq!(refusal(&mut group, Command::default()), Some(RejectionCode::Forbidden));
    assert_eq!(refusal(&mut group, Command { even_if_frozen: true, ..Command::default() }), None);
    group.tree(Tree::CopyFreeze(CopyFreeze { frozen: false, as_of: 8 })).unwrap();
    group.put("a", b"y").unwrap();
    group.check();
}
