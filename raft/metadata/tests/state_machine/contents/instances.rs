//! Tests when instances may be deleted. Checks the rules of the `collection` model against the real
//! code, with one test per modelled fault.

use super::collection::{append, deletes, horizon, open, record, totals};
use super::group::{Group, code, drawn, path, put_of, stored, tree};
use super::pair::ask;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    AbortUpload, BatchStep, ChunkList, Command, ContentAnswer, ContentQuery, DeleteVersion,
    DeletesDone, FoundInstance, Idempotency, OrphansQuery, PinContent, PlacedQuery, Precondition,
    PutFile, QuotaLimit, Reencoded, RejectionCode, StoredChunk, TakeContentsApart, TreeBatch,
    answer, batch_step, new_content, query, tree_command,
};

const KNOWN: RejectionCode = RejectionCode::InstanceKnown;
/// Seconds that condemned contents are kept.
const GRACE: u64 = 10;
/// The grace period in microseconds, plus a margin because every command advances the stamp.
const GRACE_PASSED: u64 = GRACE * 1_000_000 + 1_000;

fn take_apart(group: &mut Group) -> u64 {
    let done = group
        .content(What::TakeContentsApart(TakeContentsApart { grace_seconds: GRACE, limit: 100 }))
        .unwrap();
    group.check();
    done.count
}

/// Queries a content by id, as a reader does in the middle of a download.
fn read(group: &Group, content: u64) -> Option<ContentAnswer> {
    match group.query(query::What::Content(ContentQuery { content, ..ContentQuery::default() })) {
        answer::What::Content(answer) => Some(answer),
        answer::What::Absence(_) => None,
        other => panic!("{other:?}"),
    }
}

/// Creates a chunked file and returns its content and version ids.
fn file(group: &mut Group, at: &str, chunks: &[StoredChunk]) -> (u64, bytes::Bytes) {
    let version = group.put_chunks(at, chunks).unwrap().entry.unwrap().version;
    match group
        .query(query::What::Content(ContentQuery { path: path(at), ..ContentQuery::default() }))
    {
        answer::What::Content(answer) => (answer.content, version),
        other => panic!("{other:?}"),
    }
}

/// Creates a content and removes its only version.
fn condemned(group: &mut Group, at: &str, chunks: &[StoredChunk]) -> u64 {
    let (content, version) = file(group, at, chunks);
    group.put(at, b"new").unwrap();
    group
        .tree(tree_command::What::DeleteVersion(DeleteVersion { path: path(at), version }))
        .unwrap();
    group.check();
    content
}

fn reencoded(replaces: u64, with: StoredChunk) -> What {
    What::Reencoded(Reencoded {
        chunk: with.chunk,
        replaces: drawn(replaces),
        instance: Some(with),
    })
}

/// Returns the indexes of the instances that the sweep may delete.
fn orphans(group: &Group, found: &[(u64, u64, u64)]) -> Vec<u32> {
    let instance = |(chunk, instance, begun): &(u64, u64, u64)| FoundInstance {
        chunk: drawn(*chunk),
        instance: drawn(*instance),
        begun: *begun,
        ..FoundInstance::default()
    };
    let instances = found.iter().map(instance).collect();
    match group.query(query::What::Orphans(OrphansQuery { instances })) {
        answer::What::Orphans(answer) => answer.places,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_known_chunk_is_refused_before_anything_else_is_looked_at() {
    let mut group = Group::datasource();
    let chunks = vec![stored(1, 5_000, 1, 900)];
    let key = Some(Idempotency {
        key: vec![1; 32].into(),
        request: vec![2; 32].into(),
        step: vec![3; 32].into(),
    });
    let put = |number: u64, chunks: &[StoredChunk]| {
        let list = ChunkList { chunks: chunks.to_vec() };
        put_of(
            "/f",
            super::group::id(number),
            super::group::id(number + 1),
            5_000,
            new_content::From::Chunks(list),
        )
    };
    let keyed = |put: PutFile| Command {
        idempotency: key.clone(),
        what: Some(tree(tree_command::What::PutFile(put))),
        ..Command::default()
    };
    ask(&mut group, keyed(put(10, &chunks))).unwrap();
    let again = keyed(put(20, &chunks));
    assert_eq!(
        code(ask(&mut group, again.clone())),
        KNOWN,
        "the stored answer would have the writer delete the file's chunk"
    );
    let written_anew = keyed(put(30, &[stored(2, 5_000, 2, 900)]));
    assert!(
        ask(&mut group, written_anew).unwrap().replayed,
        "the writer deletes what it wrote for the repetition"
    );
    let must_be_new = Some(Precondition { must_not_exist: true, ..Precondition::default() });
    let refused =
        tree(tree_command::What::PutFile(PutFile { condition: must_be_new, ..put(40, &chunks) }));
    assert_eq!(code(group.run(refused)), KNOWN, "known chunks are checked before the precondition");
    let full = vec![QuotaLimit {
        root: path("/"),
        bytes_max: 1,
        name: "a workspace".to_owned(),
        ..QuotaLimit::default()
    }];
    assert_eq!(
        code(ask(&mut group, Command { quotas: full, idempotency: None, ..again })),
        KNOWN,
        "known chunks are checked before the quota"
    );
    let step = BatchStep { what: Some(batch_step::What::PutFile(put(50, &chunks))) };
    assert_eq!(
        code(group.tree(tree_command::What::Batch(TreeBatch { steps: vec![step] }))),
        KNOWN,
        "in a batch"
    );
    let upload = open(&mut group);
    assert_eq!(
        code(append(&mut group, upload, 7, chunks)),
        KNOWN,
        "known chunks are checked before the order of upload parts"
    );
    assert_eq!(
        code(group.put_chunks("/g", &[stored(3, 5_000, 3, 900), stored(3, 5_000, 3, 900)])),
        KNOWN,
        "twice in one command"
    );
    assert_eq!(record(&group, 1).unwrap().contents, 1);
    group.check();
}

#[test]
fn a_commit_that_arrives_again_after_its_file_is_gone_makes_no_record() {
    let mut group = Group::datasource();
    let chunks = [stored(1, 5_000, 1, 900)];
    condemned(&mut group, "/f", &chunks);
    assert_eq!(code(group.put_chunks("/f", &chunks)), KNOWN, "while the content is condemned");
    group.clock += GRACE_PASSED;
    assert_eq!((take_apart(&mut group), record(&group, 1)), (1, None));
    assert_eq!(
        code(group.put_chunks("/f", &chunks)),
        KNOWN,
        "while devices may be deleting its instance"
    );
    group.check();
}

#[test]
fn every_command_with_a_new_instance_begun_before_the_horizon_is_refused() {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 5_000, 1, 900)]).unwrap();
    let upload = open(&mut group);
    horizon(&mut group, 1_000);
    let old = RejectionCode::InstanceTooOld;
    let rejection = group.put_chunks("/b", &[stored(2, 5_000, 2, 999)]).unwrap_err();
    assert_eq!(rejection.value, 1_000, "the writer learns the horizon");
    assert_eq!(code(group.put_chunks("/b", &[stored(2, 5_000, 2, 999)])), old);
    assert_eq!(
        code(append(&mut group, upload, 0, vec![stored(2, 5_000, 2, 999)])),
        old,
        "an upload is no exception"
    );
    assert_eq!(
        code(group.content(reencoded(1, stored(1, 5_000, 3, 999)))),
        old,
        "a re-encoding is no exception"
    );
    group.put_chunks("/b", &[stored(2, 5_000, 2, 1_000)]).unwrap();
    append(&mut group, upload, 0, vec![stored(4, 5_000, 4, 1_000)]).unwrap();
    group.content(reencoded(1, stored(1, 5_000, 3, 1_000))).unwrap();
    group.check();
}

#[test]
fn a_reencoding_neither_drops_nor_changes_the_fast_checksum() {
    for first in [Some(7), None] {
        let mut group = Group::datasource_at(skep_metadata::level::Level::FIVE);
        let instance = |number, crc64| StoredChunk { crc64, ..stored(1, 5_000, number, 900) };
        group.put_chunks("/a", &[instance(1, first)]).unwrap();
        for (replaces, sent) in [(1, None), (2, Some(8))] {
            group.content(reencoded(replaces, instance(replaces + 1, sent))).unwrap();
            assert_eq!(record(&group, 1).unwrap().crc64, first);
        }
        group.check();
    }
}

#[test]
fn of_two_reencodings_one_is_refused() {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 5_000, 1, 900)]).unwrap();
    let other_bytes = StoredChunk { blake3: vec![7; 32].into(), ..stored(1, 5_000, 2, 900) };
    assert_eq!(
        code(group.content(reencoded(1, other_bytes))),
        RejectionCode::SizeMismatch,
        "the new instance has a different hash"
    );
    group.content(reencoded(1, stored(1, 5_000, 2, 900))).unwrap();
    assert_eq!(
        code(group.content(reencoded(1, stored(1, 5_000, 3, 900)))),
        RejectionCode::InstanceGone,
        "the source instance has already been replaced"
    );
    group.content(reencoded(2, stored(1, 5_000, 4, 900))).unwrap();
    assert_eq!(deletes(&group), [1, 2]);
    assert_eq!(
        code(group.content(reencoded(4, stored(1, 5_000, 2, 900)))),
        KNOWN,
        "a late retry of the first re-encoding is rejected"
    );
    group.check();
}

#[test]
fn the_sweep_deletes_only_what_no_command_can_name_any_more() {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 5_000, 1, 900)]).unwrap();
    group.content(reencoded(1, stored(1, 5_000, 2, 900))).unwrap();
    // In order: a live instance, a replaced one on the delete list, one that was never recorded,
    // and an abandoned re-encoding of a live chunk.
    let found = [(1, 2, 900), (1, 1, 900), (3, 3, 900), (1, 4, 900)];
    assert!(orphans(&group, &found).is_empty(), "a commit of the last two may be under way");
    horizon(&mut group, 901);
    assert_eq!(orphans(&group, &found), [2, 3]);
    assert!(
        orphans(&group, &[(3, 3, 901)]).is_empty(),
        "a write that began at the horizon can still commit"
    );
    assert_eq!(
        code(group.put_chunks("/b", &[stored(3, 5_000, 3, 900)])),
        RejectionCode::InstanceTooOld
    );
    let upload = open(&mut group);
    append(&mut group, upload, 0, vec![stored(5, 5_000, 5, 901)]).unwrap();
    horizon(&mut group, 1_000);
    assert!(orphans(&group, &[(5, 5, 901)]).is_empty(), "an open upload references the instance");
    group
        .content(What::DeletesDone(DeletesDone {
            instances: vec![drawn(1).unwrap(), drawn(9).unwrap()],
            leaves_shards: false,
        }))
        .unwrap();
    group.check();
    assert_eq!(
        (orphans(&group, &found), deletes(&group)),
        (vec![1, 2, 3], vec![]),
        "a device that returns later is cleaned by the sweep"
    );
}

#[test]
fn the_delete_list_names_the_log_index_that_all_voters_must_reach() {
    let mut group = Group::datasource();
    group.put_chunks("/a", &[stored(1, 5_000, 1, 900)]).unwrap();
    group.content(reencoded(1, stored(1, 5_000, 2, 900))).unwrap();
    let listed_at = group.index;
    group.mkdir("/later").unwrap();
    let answer::What::Condemned(page) = group.query(query::What::Condemned(Default::default()))
    else {
        panic!("no delete list")
    };
    assert_eq!((page.instances.len(), page.instances[0].index), (1, listed_at));
}

#[test]
fn only_a_content_with_versions_is_shared() {
    let mut group = Group::datasource();
    let gone = RejectionCode::InstanceGone;
    let (content, _) = file(&mut group, "/a", &[stored(1, 5_000, 1, 900)]);
    group.put_from("/copy", 5_000, new_content::From::Content(content)).unwrap();
    assert_eq!(
        record(&group, 1).unwrap().contents,
        1,
        "the content counts its versions, the chunk its contents"
    );
    let content = condemned(&mut group, "/b", &[stored(2, 5_000, 2, 900)]);
    assert!(read(&group, content).is_some(), "a reader may continue");
    assert_eq!(
        code(group.put_from("/copy", 5_000, new_content::From::Content(content))),
        gone,
        "a condemned content cannot be shared"
    );
    let upload = open(&mut group);
    append(&mut group, upload, 0, vec![stored(3, 5_000, 3, 900)]).unwrap();
    assert_eq!(
        code(group.put_from("/copy", 5_000, new_content::From::Content(upload))),
        gone,
        "an open upload cannot be shared"
    );
    group.check();
}

#[test]
fn an_upload_without_a_commit_is_freed_at_once() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    append(&mut group, upload, 0, vec![stored(1, 5_000, 1, 900), stored(2, 5_000, 2, 900)])
        .unwrap();
    group.content(What::AbortUpload(AbortUpload { upload })).unwrap();
    group.check();
    assert_eq!(
        (
            deletes(&group),
            totals(&group).condemned_contents,
            totals(&group).delete_list_stored_bytes
        ),
        (vec![1, 2], 0, 20_000)
    );
    assert_eq!(
        code(append(&mut group, upload, 1, vec![stored(3, 5_000, 3, 900)])),
        RejectionCode::UploadNotFound,
        "an append comes too late"
    );
}

#[test]
fn a_content_is_kept_for_the_grace_period() {
    let mut group = Group::datasource();
    let content = condemned(&mut group, "/f", &[stored(1, 5_000, 1, 900)]);
    assert_eq!(
        (totals(&group).condemned_contents, totals(&group).condemned_bytes, totals(&group).chunks),
        (1, 5_000, 1)
    );
    group.clock += GRACE * 1_000_000 - 1_000;
    assert_eq!(take_apart(&mut group), 0);
    assert_eq!(read(&group, content).unwrap().chunks.len(), 1);
    group.clock += 2_000;
    assert_eq!(take_apart(&mut group), 1);
    assert_eq!(
        (read(&group, content), deletes(&group), totals(&group).condemned_contents),
        (None, vec![1], 0)
    );
    assert_eq!(
        code(group.content(What::TakeContentsApart(TakeContentsApart::default()))),
        RejectionCode::Invalid,
        "no grace period at all"
    );
}

#[test]
fn a_pinned_content_is_kept_until_the_pin_ends() {
    let mut group = Group::datasource();
    let (pinned, other) = (
        condemned(&mut group, "/f", &[stored(1, 5_000, 1, 900)]),
        condemned(&mut group, "/g", &[stored(2, 5_000, 2, 900)]),
    );
    let pin = |lease_seconds| What::PinContent(PinContent { content: pinned, lease_seconds });
    group.clock += GRACE * 1_000_000 / 2;
    group.content(pin(GRACE)).unwrap();
    group.clock += GRACE_PASSED / 2 + 1_000;
    assert_eq!(take_apart(&mut group), 1, "only the unpinned content is released");
    assert!(read(&group, pinned).is_some() && read(&group, other).is_none());
    group.content(pin(GRACE)).unwrap();
    group.clock += GRACE * 1_000_000 - 1_000;
    assert_eq!(take_apart(&mut group), 0, "the pin was renewed");
    group.clock += 2_000;
    assert_eq!(take_apart(&mut group), 1, "an expired pin does not protect the content");
    assert_eq!(code(group.content(pin(GRACE))), RejectionCode::InstanceGone);
    assert_eq!(code(group.content(pin(0))), RejectionCode::Invalid);
}

#[test]
fn a_large_content_is_released_in_steps_and_unreadable_meanwhile() {
    let mut group = Group::datasource();
    let upload = open(&mut group);
    for part in 0..2 {
        let chunks = (part * 1_024..(part + 1) * 1_024)
            .map(|number| stored(number + 1, 1_000, number + 1, 900))
            .collect();
        append(&mut group, upload, part, chunks).unwrap();
    }
    let version = group
        .put_from("/f", 2_048_000, new_content::From::Upload(upload))
        .unwrap()
        .entry
        .unwrap()
        .version;
    group.put("/f", b"new").unwrap();
    group
        .tree(tree_command::What::DeleteVersion(DeleteVersion { path: path("/f"), version }))
        .unwrap();
    assert_eq!(totals(&group).delete_list, 0, "a deletion touches no chunk");
    group.clock += GRACE_PASSED;
    assert_eq!(take_apart(&mut group), 100);
    assert_eq!(read(&group, upload), None);
    assert_eq!(
        code(group.content(What::PinContent(PinContent { content: upload, lease_seconds: 60 }))),
        RejectionCode::InstanceGone
    );
    let steps =
        std::iter::from_fn(|| Some(take_apart(&mut group)).filter(|released| *released > 0))
            .count();
    assert_eq!((steps, totals(&group).delete_list, totals(&group).chunks), (20, 2_048, 0));
}

#[test]
fn a_short_manifest_is_stored_in_the_content_record() {
    use skep_metadata::keys::{ManifestKey, StateKey};
    let parts = |group: &Group| {
        group.rows().iter().filter(|(_, key, _)| ManifestKey::from_bytes(key).is_ok()).count()
    };
    let mut group = Group::datasource();
    let chunks = |numbers: std::ops::Range<u64>| {
        numbers.map(|number| stored(number, 1_000, number, 900)).collect::<Vec<StoredChunk>>()
    };
    let (short, _) = file(&mut group, "/short", &chunks(100..116));
    assert_eq!((parts(&group), read(&group, short).unwrap().chunks.len()), (0, 16));
    let upload = open(&mut group);
    append(&mut group, upload, 0, chunks(200..216)).unwrap();
    assert_eq!(parts(&group), 0);
    append(&mut group, upload, 1, chunks(216..218)).unwrap();
    group.check();
    assert_eq!(parts(&group), 1, "the chunk list moves to a manifest row");
    group.put_from("/long", 18_000, new_content::From::Upload(upload)).unwrap();
    let answer = read(&group, upload).unwrap();
    let counters: Vec<u64> =
        answer.chunks.iter().map(|placed| placed.chunk.unwrap().counter).collect();
    assert_eq!(counters, (200..218).collect::<Vec<u64>>());
    let answer::What::Placed(page) =
        group.query(query::What::Placed(PlacedQuery { after: drawn(110), limit: 7 }))
    else {
        panic!("no chunks")
    };
    let counters: Vec<u64> =
        page.chunks.iter().map(|placed| placed.chunk.unwrap().counter).collect();
    assert_eq!((counters, page.more), (vec![111, 112, 113, 114, 115, 200, 201], true));
}
