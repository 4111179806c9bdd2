//! The chunk records of a backup are matched with the shards that the devices hold now.

use skep_metadata::state::restored::{self, ChunkCounts, FoundShard};
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    Reencoded, ReportDamage, ShardRepaired, UnreadableQuery, answer, query,
};
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, Revision, Stamp};

use super::collection::{deletes, record, totals};
use super::group::{Group, drawn, stored};

/// Returns a group whose file has the chunk 1, as whole copies on the devices 1 and 2.
fn backup() -> Group {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    group.put_chunks("/d/f", &[stored(1, 5_000, 1, 900)]).unwrap();
    group
}

/// Restores with these surviving copies, each (instance, shard, device). Only instance 1 has the
/// erasure code 1+1.
fn restore(group: &Group, copies: &[(u64, u8, u64)]) -> ChunkCounts {
    let found = |&(instance, shard, device): &(u64, u8, u64)| FoundShard {
        device: DeviceId(device),
        instance: drawn(instance).unwrap().into(),
        shard,
        code: (if instance == 1 { "1+1" } else { "2+1" }).parse().unwrap(),
        began: Stamp(900),
        revision: Revision(0),
    };
    let find = |_chunk| Ok(copies.iter().map(found).collect());
    let (mut counts, mut after) = (ChunkCounts::default(), ChunkId::default());
    while let Some((changes, last)) =
        restored::relocate(&*group.store.snapshot(), DatasourceId(1), after, &find, &mut counts)
            .unwrap()
    {
        group.store.commit(changes).unwrap();
        after = last;
    }
    group.check();
    counts
}

fn losses(group: &Group) -> Vec<(String, bool)> {
    let mut lost = Vec::new();
    let state = group.store.snapshot();
    restored::lost_versions(&*state, &mut |one| lost.push((one.path, one.is_current))).unwrap();
    lost
}

#[test]
fn a_record_follows_its_shards_to_distinct_devices() {
    let group = backup();
    assert_eq!(restore(&group, &[(1, 0, 1), (1, 1, 2)]).in_place, 1);
    assert_eq!(restore(&group, &[(1, 0, 1), (1, 0, 3), (1, 1, 1)]).moved, 1);
    let record = record(&group, 1).unwrap();
    assert_eq!((record.devices, record.missing), (vec![3, 1], 0));
}

#[test]
fn a_reencoded_chunk_continues_as_its_new_instance() {
    let group = backup();
    assert_eq!(restore(&group, &[(7, 1, 1), (7, 2, 2), (8, 0, 3)]).reencoded, 1);
    let record = record(&group, 1).unwrap();
    assert_eq!((record.instance, record.missing), (drawn(7), 0b001));
    assert!(record.devices[0] > 3 && record.devices[1..] == [1, 2], "{record:?}");
    assert_eq!((totals(&group).repair_queue, losses(&group)), (1, vec![]));
}

#[test]
fn shards_of_two_instances_do_not_add_up() {
    let mut group = backup();
    assert_eq!(restore(&group, &[(7, 0, 1), (8, 1, 2)]).lost, 1);
    assert_eq!(losses(&group), [("/d/f".to_owned(), true)]);
    group.put("/d/f", b"newer").unwrap();
    assert_eq!(losses(&group), [("/d/f".to_owned(), false)]);
}

#[test]
fn the_last_copy_is_taken_off_the_lists_of_the_backup() {
    let mut group = backup();
    let (chunk, instance) = (drawn(1), drawn(1));
    let moved = ShardRepaired { chunk, instance, devices: vec![1, 3], ..ShardRepaired::default() };
    group.content(What::ShardRepaired(moved)).unwrap();
    let new = Some(stored(1, 5_000, 2, 900));
    group.content(What::Reencoded(Reencoded { chunk, replaces: instance, instance: new })).unwrap();
    assert_eq!((deletes(&group), totals(&group).surplus_copies), (vec![1], 1));
    restore(&group, &[(1, 1, 2)]);
    assert_eq!(record(&group, 1).unwrap().instance, instance);
    assert_eq!((deletes(&group), totals(&group).surplus_copies), (vec![], 0));
}

#[test]
fn unreadable_chunks_are_counted_and_their_files_are_named() {
    let mut group = backup();
    group.put("/d/f", b"newer").unwrap();
    group.put_chunks("/g", &[stored(2, 5_000, 2, 900)]).unwrap();
    group.put_chunks("/h", &[stored(3, 5_000, 3, 900)]).unwrap();
    for (id, missing) in [(1, 0b11), (2, 0b11), (3, 0b01)] {
        let report =
            ReportDamage { chunk: drawn(id), instance: drawn(id), missing, revision: None };
        group.content(What::ReportDamage(report)).unwrap();
    }
    assert_eq!((totals(&group).damaged_chunks, totals(&group).unreadable_chunks), (3, 2));
    let (mut named, mut next) =
        (Vec::new(), Some(UnreadableQuery { limit: 1, ..UnreadableQuery::default() }));
    while let Some(asked) = next {
        let answer::What::Unreadable(page) = group.query(query::What::Unreadable(asked)) else {
            panic!("the answer has the wrong type");
        };
        named.extend(page.versions.into_iter().map(|one| (one.path, one.is_current)));
        next = page.next;
    }
    named.sort();
    assert_eq!(named, [("/d/f".to_owned(), false), ("/g".to_owned(), true)]);

    let (chunk, instance, devices) = (drawn(2), drawn(2), record(&group, 2).unwrap().devices);
    let found = ShardRepaired {
        chunk,
        instance,
        devices,
        missing_was: 0b11,
        damage_reports_was: 1,
        below_profile: true,
        ..ShardRepaired::default()
    };
    group.content(What::ShardRepaired(found)).unwrap();
    assert_eq!((totals(&group).unreadable_chunks, totals(&group).below_profile_chunks), (1, 1));
    group.check();
}
