//! Tests the origins of recycled entries, and the order in which bins lose them.

use skep_metadata::query;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    DeleteEntry, EmptyBins, EntryRights, Layer, Query, Reach, RejectionCode, StatQuery, answer,
    tree_command,
};

use super::group::{Group, code, path, recycle_of};

#[test]
fn an_earlier_origin_does_not_lift_the_restriction_of_a_later_one() {
    let mut group = Group::datasource();
    let mut row = |folder: &str, rights| {
        let entry = group.mkdir(folder).unwrap().entry.unwrap().entry;
        EntryRights { entry, rights, ..EntryRights::default() }
    };
    let at = vec![row("/open", bits::ALL), row("/limited", bits::READ)];
    group.mkdir("/open/e").unwrap();
    group.mkdir("/recycle_bin (x)").unwrap();
    group.rename("/open/e", "/recycle_bin (x)/e").unwrap();
    group.rename("/recycle_bin (x)", "/limited/recycle_bin (x)").unwrap();
    group.put("/limited/recycle_bin (x)/e/plan", b"secret").unwrap();
    let delete = recycle_of("/limited/recycle_bin (x)/e", "/", group.id());
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    let layers = vec![Layer { rights: bits::ALL, at, ..Layer::default() }];
    let stat = StatQuery { path: path("/recycle_bin/e/plan"), ..StatQuery::default() };
    let question = Query {
        what: Some(skep_metadata::wire::meta::v1::query::What::Stat(stat)),
        reach: Some(Reach { layers, ..Reach::default() }),
    };
    let found = query::answer(&*group.store.snapshot(), group.kind, &question).unwrap().what;
    let Some(answer::What::Entry(entry)) = found else { panic!("{found:?}") };
    assert_eq!(entry.rights, Some(bits::READ));
}

#[test]
fn the_folders_of_an_origin_do_not_add_up_without_limit() {
    let mut group = Group::datasource();
    let deep = "/d".repeat(100);
    for depth in 1..=100 {
        group.mkdir(&deep[..2 * depth]).unwrap();
    }
    group.mkdir("/recycle_bin (x)").unwrap();
    group.put("/recycle_bin (x)/f", b"").unwrap();
    let refused = (0..20).map(|round| {
        let folder = format!("{deep}/{round}");
        group.mkdir(&folder).unwrap();
        group.rename("/recycle_bin (x)/f", &format!("{folder}/f")).unwrap();
        group.rename(&format!("{folder}/f"), "/recycle_bin (x)/f")
    });
    assert_eq!(code(refused.collect::<Result<Vec<_>, _>>()), RejectionCode::LimitReached);
    group.check();
}

#[test]
fn the_path_of_an_origin_does_not_grow_without_limit() {
    let mut group = Group::datasource();
    let name = "n".repeat(255);
    group.mkdir("/recycle_bin (0)").unwrap();
    group.mkdir(&format!("/recycle_bin (0)/{name}")).unwrap();
    let refused = (1..100).map(|round| {
        let folder = format!("/recycle_bin ({})/{name}", round - 1);
        let (entry, bin) = (format!("{folder}/{name}"), format!("{folder}/recycle_bin ({round})"));
        group.mkdir(&entry).unwrap();
        group.mkdir(&bin).unwrap();
        group.rename(&entry, &format!("{bin}/{name}"))?;
        group.rename(&bin, &format!("/recycle_bin ({round})"))
    });
    assert_eq!(code(refused.collect::<Result<Vec<_>, _>>()), RejectionCode::LimitReached);
    group.check();
}

#[test]
fn a_bin_that_grows_during_a_scan_loses_its_oldest_entry() {
    let mut group = Group::datasource();
    let add = |group: &mut Group, name: &str| {
        group.put(name, b"12345").unwrap();
        let (recycle_root, bin) = (path("/"), group.id());
        let delete = DeleteEntry { path: path(name), recycle_root, bin, ..DeleteEntry::default() };
        group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    };
    let step = |group: &mut Group, after| {
        let empty = EmptyBins { seconds: 0, bytes: 8, limit: 1, after };
        group.tree(tree_command::What::EmptyBins(empty)).unwrap()
    };
    add(&mut group, "/old");
    let first = step(&mut group, bytes::Bytes::new());
    add(&mut group, "/new");
    assert_eq!(step(&mut group, first.cursor).count, 0);
    let generous = EmptyBins { bytes: 100, limit: 1, ..EmptyBins::default() };
    let passed = group.tree(tree_command::What::EmptyBins(generous)).unwrap();
    assert_eq!(step(&mut group, passed.cursor).count, 1, "a lower limit starts the scan again");
    group.rename("/recycle_bin/new", "/new").unwrap();
}

#[test]
fn the_original_path_stays_behind_when_an_entry_changes_its_bin() {
    let mut group = Group::datasource();
    for folder in ["/cell", "/cell/recycle_bin"] {
        group.mkdir(folder).unwrap();
    }
    group.put("/secret", b"").unwrap();
    let delete = DeleteEntry {
        path: path("/secret"),
        recycle_root: path("/"),
        recycle_note_json: "\"files/secret\"".to_owned(),
        bin: group.id(),
        ..DeleteEntry::default()
    };
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    let mut notes_after = |from: &str, to: &str| {
        group.rename(from, to).unwrap();
        let stat = StatQuery { path: path(to), with_meta: true, ..StatQuery::default() };
        let found = group.query(skep_metadata::wire::meta::v1::query::What::Stat(stat));
        let answer::What::Entry(entry) = found else { panic!("{found:?}") };
        entry.meta.len()
    };
    assert_eq!(notes_after("/recycle_bin/secret", "/recycle_bin/a"), 1);
    assert_eq!(notes_after("/recycle_bin/a", "/cell/recycle_bin/a"), 0);
}

#[test]
fn a_write_into_a_deleted_entry_starts_its_period_again() {
    let mut group = Group::datasource();
    group.mkdir("/folder").unwrap();
    for name in ["/file", "/untouched"] {
        group.put(name, b"old").unwrap();
    }
    for name in ["/folder", "/file", "/untouched"] {
        let (recycle_root, bin) = (path("/"), group.id());
        let delete = DeleteEntry { path: path(name), recycle_root, bin, ..DeleteEntry::default() };
        group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    }
    group.clock += 90_000_000;
    for name in ["/recycle_bin/folder/new", "/recycle_bin/file"] {
        group.put(name, b"new").unwrap();
    }
    for (seconds, expired) in [(20, 1), (70, 0), (20, 2)] {
        group.clock += seconds * 1_000_000;
        let empty = EmptyBins { seconds: 100, limit: 10, ..EmptyBins::default() };
        assert_eq!(group.tree(tree_command::What::EmptyBins(empty)).unwrap().count, expired);
    }
    group.check();
}

#[test]
fn a_full_bin_loses_a_changed_entry_after_an_untouched_one() {
    let mut group = Group::datasource();
    for name in ["/changed", "/untouched"] {
        group.put(name, b"12345").unwrap();
        let (recycle_root, bin) = (path("/"), group.id());
        let delete = DeleteEntry { path: path(name), recycle_root, bin, ..DeleteEntry::default() };
        group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    }
    group.put("/recycle_bin/changed", b"54321").unwrap();
    let empty = EmptyBins { bytes: 8, limit: 10, ..EmptyBins::default() };
    assert_eq!(group.tree(tree_command::What::EmptyBins(empty)).unwrap().count, 1);
    group.rename("/recycle_bin/changed", "/changed").unwrap();
    group.check();
}

#[test]
fn a_full_bin_loses_a_changed_entry_before_one_that_was_deleted_later() {
    for limit in [1, 2, 10] {
        let mut group = Group::datasource();
        for name in ["/changed", "/later"] {
            group.put(name, b"12345").unwrap();
            let (recycle_root, bin, path) = (path("/"), group.id(), path(name));
            let delete = DeleteEntry { path, recycle_root, bin, ..DeleteEntry::default() };
            group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
            if name == "/changed" {
                group.put("/recycle_bin/changed", b"54321").unwrap();
            }
        }
        let mut empty = EmptyBins { bytes: 8, limit, ..EmptyBins::default() };
        let counts = (0..4).map(|_| {
            let done = group.tree(tree_command::What::EmptyBins(empty.clone())).unwrap();
            empty.after = done.cursor;
            done.count
        });
        assert_eq!(counts.sum::<u64>(), 1);
        group.rename("/recycle_bin/later", "/later").unwrap();
        group.check();
    }
}
