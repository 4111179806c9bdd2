//! Chunks, uploads and the repair queue.

use super::group::{Group, code, drawn, path, put_of, stored};
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    AbortUpload, AdvanceHorizon, AppendUpload, ChunkQuery, ChunkRecord, Code, CondemnedQuery, Done,
    ExpireUploads, GroupTotals, InstanceId, OpenUpload, Reencoded, Rejection, RejectionCode,
    RenewUpload, RepairQuery, ReportDamage, ShardRepaired, StoredChunk, TakeContentsApart, answer,
    new_content, query, tree_command,
};

const LEASE: u64 = 60;

pub(crate) fn record(group: &Group, chunk: u64) -> Option<ChunkRecord> {
    match group.query(query::What::Chunk(ChunkQuery { chunk: drawn(chunk) })) {
        answer::What::Chunk(record) => Some(record),
        answer::What::Absence(_) => None,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn totals(group: &Group) -> GroupTotals {
    match group.query(query::What::Totals(Default::default())) {
        answer::What::Totals(totals) => totals,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn open(group: &mut Group) -> u64 {
    let open = OpenUpload {
        claim: None,
        begun: group.clock,
        lease_seconds: LEASE,
        job: bytes::Bytes::new(),
        progress: bytes::Bytes::new(),
    };
    group.content(What::OpenUpload(open)).unwrap().number
}

pub(crate) fn append(
    group: &mut Group,
    upload: u64,
    part: u64,
    chunks: Vec<StoredChunk>,
) -> Result<Done, Rejection> {
    group.content(What::AppendUpload(AppendUpload {
        upload,
        part,
        chunks,
        lease_seconds: LEASE,
        progress: bytes::Bytes::new(),
    }))
}

pub(crate) fn horizon(group: &mut Group, collection: u64) {
    group.content(What::AdvanceHorizon(AdvanceHorizon { collection })).unwrap();
}

fn counter(id: Option<InstanceId>) -> u64 {
    id.map_or(0, |id| id.counter)
}

pub(crate) fn repairs(group: &Group) -> Vec<u64> {
    match group.query(query::What::Repair(RepairQuery { limit: 1_000, ..RepairQuery::default() })) {
        answer::What::Repair(page) => {
            page.chunks.iter().map(|placed| counter(placed.chunk)).collect()
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the counters of the instances on the delete list, read in pages of two.
pub(crate) fn deletes(group: &Group) -> Vec<u64> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let answer::What::Condemned(page) =
            group.query(query::What::Condemned(CondemnedQuery { after, limit: 2 }))
        else {
            panic!("no page of the delete list")
        };
        found.extend(
            page.instances.iter().map(|record| counter(record.instance.as_ref().unwrap().instance)),
        );
        after = page.instances.last().and_then(|record| record.instance.as_ref()?.instance);
        if !page.more {
            return found;
        }
    }
}

#[test]
fn a_refused_commit_leaves_nothing() {
    let mut group = Group::datasource();
    let before = group.rows().len();
    let bad = [stored(1, 5_000, 1, 900), StoredChunk { length: 0, ..stored(2, 1, 2, 900) }];
    assert_eq!(code(group.put_chunks("/a", &bad)), RejectionCode::Invalid);
    // Only the stamp, applied index and format version may have been written.
    assert!(group.rows().len() <= before + 3, "{:?}", group.rows());
    assert_eq!(record(&group, 1), None);
    group.check();
}

#[test]
fn committed_chunks_are_validated() {
    let mut group = Group::datasource();
    let good = stored(1, 5_000, 1, 900);
    let bad = [
        StoredChunk { chunk: None, ..good.clone() },
        StoredChunk { chunk: drawn(0), ..good.clone() },
        StoredChunk { length: (4 << 20) + 1, ..good.clone() },
        StoredChunk { instance: None, ..good.clone() },
        StoredChunk { instance: Some(InstanceId { node: 0, boot: 1, counter: 1 }), ..good.clone() },
        StoredChunk { blake3: vec![1; 31].into(), ..good.clone() },
        StoredChunk { nonce: vec![1; 11].into(), ..good.clone() },
        StoredChunk { code: None, ..good.clone() },
        StoredChunk { code: Some(Code { data: 0, parity: 1 }), ..good.clone() },
        StoredChunk { code: Some(Code { data: 300, parity: 1 }), ..good.clone() },
        StoredChunk { missing: 0b100, ..good.clone() },
        StoredChunk { missing: 0b01, ..good.clone() },
        StoredChunk { devices: Vec::new(), ..good.clone() },
        StoredChunk { devices: vec![1], ..good.clone() },
        StoredChunk { devices: vec![1, 1], ..good.clone() },
    ];
    for stored in bad {
        assert_eq!(
            code(group.put_chunks("/a", std::slice::from_ref(&stored))),
            RejectionCode::Invalid,
            "{stored:?}"
        );
    }
    assert_eq!(
        code(group.put_chunks("/a", &[])),
        RejectionCode::Invalid,
        "the chunk list must not be empty"
    );
    let wide =
        StoredChunk { code: Some(Code { data: 4, parity: 2 }), devices: (1..=6).collect(), ..good };
    assert_eq!(
        code(group.put_chunks("/a", &[StoredChunk { missing: 0b11, ..wide.clone() }])),
        RejectionCode::Invalid
    );
    group.put_chunks("/a", &[StoredChunk { missing: 0b10, ..wide }]).unwrap();
    let sized = new_content::From::Chunks(skep_metadata::wire::meta::v1::ChunkList {
        chunks: vec![stored(7, 10, 7, 900)],
    });
    assert_eq!(code(group.put_from("/c", 11, sized)), RejectionCode::SizeMismatch);
    let long: Vec<StoredChunk> =
        (10..27).map(|counter| stored(counter, 4 << 20, counter, 900)).collect();
    assert_eq!(
        code(group.put_chunks("/d", &long)),
        RejectionCode::Invalid,
        "a file above 64 MiB must be committed as an upload"
    );
    group.check();
}

#[test]
fn an_upload_takes_its_parts_in_order_and_becomes_a_file() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    let part = |from: u64| {
        (from..from + 3).map(|chunk| stored(chunk, 1_000, chunk, 900)).collect::<Vec<_>>()
    };
    assert_eq!(code(append(&mut group, upload, 1, part(1))), RejectionCode::UploadOutOfOrder);
    append(&mut group, upload, 0, part(1)).unwrap();
    assert_eq!(code(append(&mut group, upload, 0, part(4))), RejectionCode::UploadOutOfOrder);
    append(&mut group, upload, 1, part(4)).unwrap();
    assert_eq!(totals(&group).uploads_open, 1);
    group.check();
    assert_eq!(
        code(group.put_from("/f", 5_999, new_content::From::Upload(upload))),
        RejectionCode::SizeMismatch
    );
    group.put_from("/f", 6_000, new_content::From::Upload(upload)).unwrap();
    assert_eq!(
        code(group.put_from("/g", 6_000, new_content::From::Upload(upload))),
        RejectionCode::UploadNotFound
    );
    assert_eq!(code(append(&mut group, upload, 2, part(7))), RejectionCode::UploadNotFound);
    group.put_from("/g", 6_000, new_content::From::Content(upload)).unwrap();
    assert_eq!(totals(&group).uploads_open, 0);
    group.check();
}

#[test]
fn an_upload_expires_unless_it_is_renewed() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    append(&mut group, upload, 0, vec![stored(1, 5_000, 1, 900)]).unwrap();
    group.clock += (LEASE - 1) * 1_000_000;
    group.content(What::RenewUpload(RenewUpload { upload, lease_seconds: LEASE })).unwrap();
    group.clock += (LEASE - 1) * 1_000_000;
    assert_eq!(group.content(What::ExpireUploads(ExpireUploads { limit: 10 })).unwrap().count, 0);
    group.clock += 2_000_000;
    let expired = RejectionCode::UploadExpired;
    assert_eq!(code(append(&mut group, upload, 1, vec![stored(2, 5_000, 2, 900)])), expired);
    assert_eq!(
        code(group.content(What::RenewUpload(RenewUpload { upload, lease_seconds: LEASE }))),
        expired
    );
    assert_eq!(
        code(group.put_from("/f", 5_000, new_content::From::Upload(upload))),
        expired,
        "an expired upload is rejected even before it is cleaned up"
    );
    assert_eq!(group.content(What::ExpireUploads(ExpireUploads { limit: 10 })).unwrap().count, 1);
    assert_eq!(
        (totals(&group).uploads_open, totals(&group).chunks, deletes(&group)),
        (0, 0, vec![1]),
        "its chunks are free at once"
    );
    group.check();
}

#[test]
fn a_long_upload_is_released_in_steps_without_a_grace_period() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    for part in 0..5 {
        let chunks = (part * 1_000..(part + 1) * 1_000)
            .map(|number| stored(number + 1, 1_000, number + 1, 900))
            .collect();
        append(&mut group, upload, part, chunks).unwrap();
    }
    group.check();
    group.content(What::AbortUpload(AbortUpload { upload })).unwrap();
    group.check();
    let left = totals(&group).chunks;
    assert!((1..5_000).contains(&left), "one command releases a part of them: {left} are left");
    assert_eq!(
        code(group.put_from("/f", 1, new_content::From::Upload(upload))),
        RejectionCode::UploadNotFound
    );
    assert_eq!(
        code(group.put_from("/f", 1, new_content::From::Content(upload))),
        RejectionCode::InstanceGone
    );
    let mut steps = 0;
    while totals(&group).chunks > 0 {
        let apart = TakeContentsApart { grace_seconds: 1_000_000, limit: 700 };
        let done = group.content(What::TakeContentsApart(apart)).unwrap();
        assert!(done.count <= 700, "{} chunks in one step", done.count);
        assert_eq!(
            done.cursor.is_empty(),
            totals(&group).chunks == 0,
            "the outcome says whether more is left"
        );
        group.check();
        steps += 1;
    }
    assert_eq!((steps, totals(&group).delete_list), (left.div_ceil(700), 5_000));
    assert_eq!(totals(&group).condemned_contents, 0);
}

#[test]
fn an_upload_without_a_byte_is_an_empty_file() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    group.put_from("/empty", 0, new_content::From::Upload(upload)).unwrap();
    group.check();
    let asked =
        skep_metadata::wire::meta::v1::ContentQuery { path: path("/empty"), ..Default::default() };
    assert!(matches!(group.query(query::What::Content(asked)), answer::What::Content(content)
            if content.is_inlined && content.inlined.is_empty()));
}

#[test]
fn a_user_cannot_commit_another_users_upload() {
    use skep_metadata::wire::meta::v1::{Actor, Command, Proposal, outcome};
    let mut group = Group::datasource();
    let mut by = |user: u8, what: skep_metadata::wire::meta::v1::command::What| {
        let actor = Some(Actor { user: vec![user; 16].into(), login: "u".to_owned() });
        let command = Command { actor, what: Some(what), ..Command::default() };
        match group
            .batch(vec![Proposal { command: Some(command), ..Proposal::default() }])
            .remove(0)
            .what
        {
            Some(outcome::What::Done(done)) => Ok(done),
            Some(outcome::What::Rejection(rejection)) => Err(rejection),
            other => panic!("{other:?}"),
        }
    };
    let open = OpenUpload {
        claim: None,
        begun: 1,
        lease_seconds: LEASE,
        job: bytes::Bytes::new(),
        progress: bytes::Bytes::new(),
    };
    let upload = by(1, super::group::content(What::OpenUpload(open))).unwrap().number;
    let put = put_of(
        "/f",
        super::group::id(1),
        super::group::id(2),
        0,
        new_content::From::Upload(upload),
    );
    let put = super::group::tree(tree_command::What::PutFile(put));
    assert_eq!(code(by(2, put.clone())), RejectionCode::Forbidden);
    by(1, put).unwrap();
}

#[test]
fn damage_that_is_reported_during_a_repair_is_not_forgotten() {
    let mut group = Group::datasource();
    let lacking = StoredChunk {
        code: Some(Code { data: 4, parity: 2 }),
        devices: (1..=6).collect(),
        missing: 0b10,
        ..stored(1, 900_000, 1, 900)
    };
    group.put_chunks("/a", &[lacking]).unwrap();
    let repaired = |damage_reports_was| {
        let (chunk, instance) = (drawn(1), drawn(1));
        let (missing_was, missing) = (0b10, 0);
        What::ShardRepaired(ShardRepaired {
            chunk,
            instance,
            missing_was,
            missing,
            devices: (1..=6).collect(),
            topology: 1,
            damage_reports_was,
            ..ShardRepaired::default()
        })
    };
    // Report damage to the shard under repair, which leaves the mask unchanged.
    group
        .content(What::ReportDamage(ReportDamage {
            chunk: drawn(1),
            instance: drawn(1),
            missing: 0b10,
            revision: None,
        }))
        .unwrap();
    assert_eq!(code(group.content(repaired(0))), RejectionCode::Stale);
    assert_eq!((repairs(&group), record(&group, 1).unwrap().missing), (vec![1], 0b10));
    group.content(repaired(1)).unwrap();
    assert!(repairs(&group).is_empty(), "the next repair began after the report");
    group.check();
}

#[test]
fn the_repair_queue_follows_what_is_missing() {
    let mut group = Group::datasource();
    let wide = |chunk, counter| StoredChunk {
        code: Some(Code { data: 4, parity: 2 }),
        devices: (1..=6).collect(),
        ..stored(chunk, 900_000, counter, 900)
    };
    group.put_chunks("/a", &[wide(1, 1), StoredChunk { missing: 0b10, ..wide(2, 2) }]).unwrap();
    assert_eq!(repairs(&group), [2]);
    let repaired = |counter, missing_was, missing| {
        let (chunk, instance) = (drawn(2), drawn(counter));
        let damage_reports_was = u32::from(missing_was == 0b111);
        What::ShardRepaired(ShardRepaired {
            chunk,
            instance,
            missing_was,
            missing,
            devices: (1..=6).collect(),
            topology: 2,
            damage_reports_was,
            ..ShardRepaired::default()
        })
    };
    assert_eq!(
        code(group.content(repaired(9, 0b10, 0))),
        RejectionCode::InstanceGone,
        "the repair refers to another instance"
    );
    assert_eq!(
        code(group.content(repaired(2, 0b11, 0))),
        RejectionCode::Stale,
        "the repair is based on a stale mask of missing shards"
    );
    group.content(repaired(2, 0b10, 0)).unwrap();
    assert_eq!((repairs(&group), record(&group, 2).unwrap().topology), (vec![], 2));
    let damage =
        ReportDamage { chunk: drawn(2), instance: drawn(2), missing: 0b111, revision: None };
    group.content(What::ReportDamage(damage)).unwrap();
    assert_eq!((repairs(&group), record(&group, 2).unwrap().missing), (vec![2], 0b111));
    group.content(repaired(2, 0b111, 0b100)).unwrap();
    assert_eq!(repairs(&group), [2]);
    group.check();
}

#[test]
fn misplaced_and_under_protected_chunks_are_queued() {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[StoredChunk { away: 0b10, ..stored(1, 900, 1, 900) }]).unwrap();
    group
        .put_chunks("/b", &[StoredChunk { below_profile: true, ..stored(2, 900_000, 2, 900) }])
        .unwrap();
    group.put_chunks("/c", &[stored(3, 900_000, 3, 900)]).unwrap();
    assert_eq!(repairs(&group), [1, 2]);
    group.check();
}

#[test]
fn a_queued_chunk_counts_as_harmless_only_while_it_is_whole_and_freshly_assessed() {
    let mut group = Group::datasource_at(skep_metadata::level::Level::FIVE);
    let waiting =
        |number| StoredChunk { away: 1, harmless: true, ..stored(number, 900, number, 900) };
    group.put_chunks("/a", &[waiting(1)]).unwrap();
    let code = Some(Code { data: 1, parity: 2 });
    let short = StoredChunk { code, devices: vec![1, 2, 3], missing: 1, ..waiting(2) };
    group.put_chunks("/b", &[short]).unwrap();
    let scan = skep_metadata::wire::meta::v1::BeginScan { topology: 7 };
    group.content(What::BeginScan(scan)).unwrap();
    group.put_chunks("/c", &[waiting(3)]).unwrap();
    assert_eq!((totals(&group).repair_queue, totals(&group).harmless_chunks), (3, 1));
    group.check();
}

/// `status` reports usage per storage class, so every byte must be attributed to a class.
#[test]
fn totals_tell_inline_copies_and_coded_chunks_apart() {
    let mut group = Group::datasource();
    let code = |data, parity| Some(Code { data, parity });
    group.put("/inline", b"12345").unwrap();
    group
        .put_chunks(
            "/copies",
            &[StoredChunk {
                code: code(1, 2),
                devices: (1..=3).collect(),
                ..stored(1, 1_000, 1, 900)
            }],
        )
        .unwrap();
    let large = [
        StoredChunk { code: code(4, 2), devices: (1..=6).collect(), ..stored(2, 900_000, 2, 900) },
        StoredChunk { code: code(1, 2), devices: (1..=3).collect(), ..stored(3, 10, 3, 900) },
    ];
    group.put_chunks("/large", &large).unwrap();
    let seen = totals(&group);
    assert_eq!((seen.inline_bytes, seen.inline_plain_bytes), (5, 5));
    assert_eq!((seen.chunk_bytes, seen.coded_bytes), (901_010, 900_000));
    assert_eq!(
        (seen.stored_bytes, seen.coded_stored_bytes),
        (5 + 3 * 1_010 + 1_350_000, 1_350_000)
    );
    group.check();
    let smaller = StoredChunk { code: code(1, 1), ..stored(2, 900_000, 9, 900) };
    group
        .content(What::Reencoded(Reencoded {
            chunk: drawn(2),
            replaces: drawn(2),
            instance: Some(smaller),
        }))
        .unwrap();
    let seen = totals(&group);
    assert_eq!(
        (seen.coded_bytes, seen.coded_stored_bytes, seen.stored_bytes),
        (0, 0, 5 + 3 * 1_010 + 1_800_000),
        "the re-encoded chunk counts as replicated"
    );
    group.check();
}

#[test]
fn a_reencoding_swaps_instances_and_the_old_one_is_to_be_deleted() {
    let mut group = Group::datasource();
    group
        .put_chunks("/a", &[StoredChunk { below_profile: true, ..stored(1, 900_000, 1, 900) }])
        .unwrap();
    let wide = StoredChunk {
        code: Some(Code { data: 2, parity: 1 }),
        devices: (1..=3).collect(),
        ..stored(1, 900_000, 5, 900)
    };
    let swap = |replaces, instance: &StoredChunk| {
        What::Reencoded(Reencoded {
            chunk: drawn(1),
            replaces: drawn(replaces),
            instance: Some(instance.clone()),
        })
    };
    assert_eq!(code(group.content(swap(2, &wide))), RejectionCode::InstanceGone);
    let partial = StoredChunk {
        code: Some(Code { data: 4, parity: 2 }),
        devices: (1..=6).collect(),
        missing: 1,
        ..wide.clone()
    };
    assert_eq!(
        code(group.content(swap(1, &partial))),
        RejectionCode::Invalid,
        "all shards must be durable"
    );
    group.content(swap(1, &wide)).unwrap();
    assert_eq!(deletes(&group), [1]);
    assert_eq!(counter(record(&group, 1).unwrap().instance), 5);
    assert!(repairs(&group).is_empty());
    assert_eq!(
        code(group.content(swap(1, &wide))),
        RejectionCode::InstanceKnown,
        "the worker must not delete what the record names"
    );
    assert_eq!(totals(&group).stored_bytes, 1_350_000);
    group.check();
}

#[test]
fn the_group_dates_its_chunks_and_the_start_of_a_scrub() {
    use skep_metadata::wire::meta::v1::{
        AdvanceScrub, ScrubCommand, ScrubPass, ScrubQuery, command, scrub_command,
    };
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 900_000, 1, 900)]).unwrap();
    let mut advance = |was, is| {
        let what = Some(scrub_command::What::Advance(AdvanceScrub { was, is: Some(is) }));
        group.run(command::What::Scrub(ScrubCommand { what })).unwrap();
        match group.query(query::What::Scrub(ScrubQuery {})) {
            answer::What::Scrub(record) => record.pass.unwrap(),
            other => panic!("{other:?}"),
        }
    };
    let begun = advance(None, ScrubPass { number: 1, started_at: 5, ..ScrubPass::default() });
    let continued = advance(Some(begun), ScrubPass { done_bytes: 1, ..begun });
    assert_eq!(continued.start_stamp, begun.start_stamp);
    group.put_chunks("/b", &[stored(2, 900_000, 2, 900)]).unwrap();
    let [before, after] = [1, 2].map(|chunk| record(&group, chunk).unwrap().recorded_at);
    assert!(0 < before && before < begun.start_stamp && begun.start_stamp < after);
}
