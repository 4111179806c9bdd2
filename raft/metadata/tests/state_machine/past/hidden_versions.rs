//! Tests how long a version that was deleted by its id is kept, and the policy of buckets.

use skep_metadata::level::Level;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    AttachmentsQuery, ChangeDatasource, ContentQuery, DeleteVersion, Entry, PruneHistory,
    PurgeDeleted, PurgeFiles, ReapEntries, answer, attachment, cluster_command, content_command,
    query,
};
use skep_placement::ids::DatasourceId;

use super::collection::totals;
use super::group::{Group, delete_of, path, stored};
use super::system::{cluster, init};

const MINUTE: u64 = 60_000_000;

/// Writes three versions of `f`, and later deletes the first two, a minute apart.
fn with_deleted_versions(level: Level) -> (Group, [Entry; 3]) {
    let mut group = Group::datasource_at(level);
    let versions = [1, 2, 3].map(|chunk| {
        let chunks = [stored(chunk, 10_000, chunk, group.clock)];
        group.put_chunks("f", &chunks).unwrap().entry.unwrap()
    });
    for old in &versions[..2] {
        group.clock += MINUTE;
        let delete = DeleteVersion { path: path("f"), version: old.version.clone() };
        group.tree(What::DeleteVersion(delete)).unwrap();
    }
    group.check();
    (group, versions)
}

fn is_kept(group: &Group, file: &Entry) -> bool {
    let read = ContentQuery {
        path: path("f"),
        at: file.changed_at,
        with_hidden: true,
        ..ContentQuery::default()
    };
    matches!(group.query(query::What::Content(read)), answer::What::Content(_))
}

/// Expires the history in the smallest steps, under `keep-all`. Returns the number of versions.
fn expire(group: &mut Group, retention_seconds: u64) -> u64 {
    group.tree(What::PruneHistory(PruneHistory { retention_seconds, limit: 100 })).unwrap();
    let reap = ReapEntries { policy: policy::built_in().into_iter().next(), limit: 1 };
    while !group.tree(What::ReapEntries(reap.clone())).unwrap().cursor.is_empty() {}
    group.check();
    totals(group).versions
}

#[test]
fn a_deleted_version_stays_until_the_history_has_passed_its_deletion() {
    assert_eq!(totals(&with_deleted_versions(Level::TWO).0).versions, 1);
    let (mut group, [first, ..]) = with_deleted_versions(Level::THREE);
    let full_disk = PurgeDeleted { bytes: u64::MAX, limit: 100, ..PurgeDeleted::default() };
    group.content(content_command::What::PurgeDeleted(full_disk)).unwrap();
    assert!(is_kept(&group, &first));
    assert_eq!([90, 30].map(|seconds| expire(&mut group, seconds)), [3, 2]);
    let delete = delete_of("f");
    group.tree(What::DeleteEntry(delete)).unwrap();
    group.clock += MINUTE;
    assert_eq!(expire(&mut group, 30), 1);
}

#[test]
fn a_purge_spares_the_versions_that_were_hidden_later() {
    let (mut group, versions) = with_deleted_versions(Level::THREE);
    for (hidden_until, kept) in [
        (0, [true, true, true]),
        (group.clock - MINUTE / 2, [false, true, true]),
        (u64::MAX, [false, false, true]),
    ] {
        let purge = PurgeFiles { files: vec![versions[0].entry.clone()], hidden_until };
        group.content(content_command::What::PurgeFiles(purge)).unwrap();
        group.check();
        assert_eq!(versions.each_ref().map(|file| is_kept(&group, file)), kept);
    }
}

#[test]
fn a_move_learns_of_versions_that_were_hidden_after_it_copied_them() {
    let (group, [file, ..]) = with_deleted_versions(Level::THREE);
    let asked = AttachmentsQuery { entries: vec![file.entry], ..AttachmentsQuery::default() };
    let answer::What::Attachments(page) = group.query(query::What::Attachments(asked)) else {
        panic!("no attachments")
    };
    let last = page.found[0].rows.last().unwrap();
    assert!(
        matches!(&last.what, Some(attachment::What::Version(it)) if it.previous == 0),
        "{last:?}"
    );
}

#[test]
fn the_policy_of_buckets_follows_the_length_of_the_history() {
    let mut group = Group::system();
    let mut first = init();
    first.node.as_mut().unwrap().version = Level::THREE.announce("test");
    cluster(&mut group, cluster_command::What::Init(first)).unwrap();
    for (history_seconds, kept_seconds) in [(0, 7 * 86_400), (9_000_000, 9_000_000), (60, 60)] {
        let stamp = group.next_stamp();
        let policy = policy::keep_for_history().id;
        let change = ChangeDatasource {
            datasource: 1,
            policy,
            history_seconds,
            ..ChangeDatasource::default()
        };
        cluster(&mut group, cluster_command::What::ChangeDatasource(change)).unwrap();
        let record = group.view().datasource(DatasourceId(1)).unwrap().unwrap();
        assert_eq!(group.view().policy_of(&record).unwrap().keep_all_seconds, kept_seconds);
        assert_eq!(record.policy_changed_at, stamp, "its files are not evaluated again");
    }
}
