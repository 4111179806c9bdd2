//! Tests shard moves, the old copies that they leave, and the scan after a topology change.

use super::collection::{record, repairs, totals};
use super::group::{Group, code, drawn, stored};
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    BeginScan, CloseDevices, Code, ContinueScan, DamagedQuery, Reencoded, RejectionCode,
    ReleaseCopy, ReportDamage, ScanFinding, ShardCopy, ShardRepaired, StoredChunk, SurplusDeleted,
    SurplusQuery, SurplusRecord, answer, query,
};

/// Returns a group with the chunks 1 and 2, each as whole copies on the devices 1 and 2.
fn two_chunks() -> Group {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 5_000, 1, 900), stored(2, 7_000, 2, 900)]).unwrap();
    group
}

/// Reads the record of chunk 1, and returns the command that moves its second shard.
fn move_to(group: &Group, device: u64, topology: u64) -> What {
    What::ShardRepaired(ShardRepaired {
        chunk: drawn(1),
        instance: drawn(1),
        devices: vec![1, device],
        revision_was: record(group, 1).unwrap().revision,
        topology,
        ..ShardRepaired::default()
    })
}

fn surplus(group: &Group) -> Vec<SurplusRecord> {
    match group.query(query::What::Surplus(SurplusQuery { after: None, limit: 10 })) {
        answer::What::Surplus(page) => page.copies,
        other => panic!("{other:?}"),
    }
}

fn whole_scan(topology: u64, findings: Vec<ScanFinding>) -> What {
    What::ContinueScan(ContinueScan { topology, after: None, last: None, findings })
}

#[test]
fn a_move_that_began_before_a_round_trip_is_refused() {
    let mut group = two_chunks();
    let paused = move_to(&group, 3, 0);
    group.content(move_to(&group, 3, 0)).unwrap();
    group.content(move_to(&group, 2, 0)).unwrap();
    assert_eq!(code(group.content(paused)), RejectionCode::Stale, "its copy may be deleted");
    let stale = ReportDamage { chunk: drawn(1), instance: drawn(1), missing: 2, revision: Some(0) };
    assert_eq!(code(group.content(What::ReportDamage(stale))), RejectionCode::Stale);
    group.check();
}

#[test]
fn a_copy_that_is_listed_again_outlives_the_earlier_deletion() {
    let mut group = two_chunks();
    group.content(move_to(&group, 3, 0)).unwrap();
    let first = surplus(&group);
    assert_eq!((first.len(), first[0].copy.unwrap().device), (1, 2));
    group.content(move_to(&group, 2, 0)).unwrap();
    group.content(move_to(&group, 3, 0)).unwrap();
    group
        .content(What::SurplusDeleted(SurplusDeleted { copies: first, leaves_shards: false }))
        .unwrap();
    assert_eq!(totals(&group).surplus_bytes, 10_000);
    group.check();
    group
        .content(What::SurplusDeleted(SurplusDeleted {
            copies: surplus(&group),
            leaves_shards: false,
        }))
        .unwrap();
    assert_eq!(totals(&group).surplus_copies, 0);
    group.check();
}

#[test]
fn releasing_a_stray_copy_stops_the_move_that_wrote_it() {
    let mut group = two_chunks();
    let release = |device| {
        let copy = Some(ShardCopy { instance: drawn(1), shard: 1, device });
        What::ReleaseCopy(ReleaseCopy { chunk: drawn(1), copy, revision: 0 })
    };
    assert_eq!(code(group.content(release(2))), RejectionCode::Invalid, "the record names it");
    let paused = move_to(&group, 3, 0);
    group.content(release(3)).unwrap();
    assert_eq!(code(group.content(paused)), RejectionCode::Stale);
    group.check();
}

#[test]
fn a_chunk_that_is_placed_behind_the_scan_is_queued() {
    let mut group = two_chunks();
    assert_eq!(code(group.content(whole_scan(5, vec![]))), RejectionCode::Stale, "not begun");
    group.content(What::BeginScan(BeginScan { topology: 5 })).unwrap();
    group.content(whole_scan(5, vec![])).unwrap();
    group.content(What::BeginScan(BeginScan { topology: 4 })).unwrap();
    let placed = |chunk, topology| StoredChunk { topology, ..stored(chunk, 5_000, chunk, 900) };
    group.put_chunks("/b", &[placed(3, 4), placed(4, 5)]).unwrap();
    group.content(move_to(&group, 3, 4)).unwrap();
    assert_eq!((repairs(&group), totals(&group).scanned_topology), (vec![1, 3], 5));
    group.check();
}

#[test]
fn a_closed_device_gets_no_shard_from_a_paused_writer_or_mover() {
    let mut group = two_chunks();
    let close = |topology| What::CloseDevices(CloseDevices { devices: vec![2, 3], topology });
    group.content(close(5)).unwrap();
    group.content(close(4)).unwrap();
    let placed = |topology| StoredChunk { topology, ..stored(3, 5_000, 3, 900) };
    let instance = Some(stored(1, 5_000, 9, 900));
    let reencoded = Reencoded { chunk: drawn(1), replaces: drawn(1), instance };
    let refused = RejectionCode::InstanceTooOld;
    assert_eq!(code(group.put_chunks("/b", &[placed(5)])), refused);
    assert_eq!(code(group.content(What::Reencoded(reencoded))), refused);
    assert_eq!(code(group.content(move_to(&group, 3, 5))), refused);
    group.content(move_to(&group, 2, 5)).expect("a chunk that is still there can be repaired");
    group.put_chunks("/b", &[placed(6)]).expect("the removal was cancelled");
    group.check();
}

#[test]
fn the_scan_leaves_no_gap_and_the_group_counts_the_progress() {
    let mut group = two_chunks();
    group.content(What::BeginScan(BeginScan { topology: 5 })).unwrap();
    let page = |after, chunk, last| {
        let (chunk, instance) = (drawn(chunk), drawn(chunk));
        let findings = vec![ScanFinding { chunk, instance, away: 2, ..ScanFinding::default() }];
        What::ContinueScan(ContinueScan { topology: 5, after, last, findings })
    };
    assert_eq!(code(group.content(page(drawn(1), 2, None))), RejectionCode::Stale);
    group.content(page(None, 1, drawn(1))).unwrap();
    assert_eq!(totals(&group).scanned_topology, 0);
    group.content(page(drawn(1), 2, None)).unwrap();
    group.content(move_to(&group, 3, 5)).unwrap();
    let seen = totals(&group);
    assert_eq!((seen.scanned_topology, seen.moved_bytes, seen.misplaced_bytes), (5, 5_000, 7_000));
    group.check();
}

#[test]
fn damaged_chunks_are_listed_by_their_number_of_spare_shards() {
    let mut group = Group::datasource();
    for (chunk, missing) in [(1, 0b1), (2, 0b111), (3, 0b11), (4, 0b1111)] {
        let (code, devices) = (Some(Code { data: 8, parity: 3 }), (1..=11).collect());
        let wide = StoredChunk { code, devices, ..stored(chunk, 900_000, chunk, 900) };
        group.put_chunks("/a", &[wide]).unwrap();
        let (chunk, instance) = (drawn(chunk), drawn(chunk));
        let damage = ReportDamage { chunk, instance, missing, revision: None };
        group.content(What::ReportDamage(damage)).unwrap();
    }
    let listed = [0, 1, 2].map(|spare| {
        let query = query::What::Damaged(DamagedQuery { spare, after: None, limit: 10 });
        let answer::What::Repair(page) = group.query(query) else { panic!("no page") };
        page.chunks.iter().map(|placed| placed.chunk.unwrap().counter).collect::<Vec<_>>()
    });
    assert_eq!(listed, [vec![2, 4], vec![3], vec![1]]);
    group.check();
}
