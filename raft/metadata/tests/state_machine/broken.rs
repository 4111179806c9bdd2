//! Tests the invariant checker: changing, adding or removing one row must report the right
//! violation.

use super::group::{Group, content, id, path, put_of, recycle_of, stored, tree};
use super::pair::ask;
use prost::Message;
use skep_metadata::invariants;
use skep_metadata::keys::{
    AuditKey, ByIdKey, ChangeKey, ChunkKey, CondemnedKey, ContentKey, CurrentKey, DamagedKey,
    DeleteKey, EntryMetaKey, FeedBeginKey, GoneKey, HistoryHorizonKey, HistoryKey,
    IdempotentExpiryKey, IdempotentKey, LockBelowKey, LockExpiryKey, LockKey, ManifestKey,
    MetaValueKey, NoteUserKey, PinKey, PruneDueKey, ReapKey, RecycledKey, RepairKey, StateKey,
    SumsKey, TotalsKey, UploadExpiryKey, UserNoteKey, VersionByIdKey, VersionKey,
};
use skep_metadata::store::Changes;
use skep_metadata::wire::meta::v1::{
    Actor, Command, DeleteEntry, DeleteRecord, FeedPosition, FolderSums, GoneRecord, Idempotency,
    IndexNotes, LockKind, OpenUpload, PinRecord, PruneHistory, ReapRecord, SetLock, SetMeta,
    StoredChunk, content_command, new_content, tree_command,
};
use skep_placement::ids::{ContentId, EntryId, Stamp, VersionId};

/// Builds a group with a row of every kind.
fn full() -> Group {
    let mut group = Group::datasource();
    group.mkdir("/old").unwrap();
    group.put("/old/away", b"x").unwrap();
    delete(&mut group, "/old/away", true);
    group.clock += 10_000_000;
    group
        .tree(tree_command::What::PruneHistory(PruneHistory { retention_seconds: 5, limit: 100 }))
        .unwrap();
    group.mkdir("/a").unwrap();
    group.put("/a/f", b"one").unwrap();
    group.put("/a/f", b"three").unwrap();
    let code = Some(skep_metadata::wire::meta::v1::Code { data: 2, parity: 2 });
    let lacking =
        StoredChunk { missing: 1, code, devices: vec![1, 2, 3, 4], ..stored(1, 5_000, 1, 900) };
    group.put_chunks("/a/big", &[lacking]).unwrap();
    group.put_chunks("/a/brief", &[stored(2, 5_000, 2, 900)]).unwrap();
    group.put("/a/gone", b"gone").unwrap();
    for (at, permanently) in [("/a/gone", true), ("/a/brief", true), ("/old", false)] {
        delete(&mut group, at, permanently);
    }
    condemn(&mut group);
    group
        .put_chunks(
            "/a/long",
            &(10..30).map(|number| stored(number, 100, number, 900)).collect::<Vec<_>>(),
        )
        .unwrap();
    add_notes(&mut group);
    let lock = SetLock {
        path: path("/a/f"),
        token: id(5),
        lifetime_seconds: 60,
        kind: LockKind::Webdav.into(),
        ..SetLock::default()
    };
    let owner = Some(Actor { user: id(7), login: "ana".to_owned() });
    ask(
        &mut group,
        Command {
            actor: owner.clone(),
            what: Some(tree(tree_command::What::SetLock(lock))),
            ..Command::default()
        },
    )
    .unwrap();
    let open = OpenUpload {
        claim: None,
        begun: 1,
        lease_seconds: 60,
        job: bytes::Bytes::new(),
        progress: bytes::Bytes::new(),
    };
    group.run(content(content_command::What::OpenUpload(open))).unwrap();
    let put = put_of(
        "/repeated",
        group.id(),
        group.id(),
        1,
        new_content::From::Inlined(b"x".to_vec().into()),
    );
    let idempotency = Some(Idempotency {
        key: vec![1; 32].into(),
        request: vec![2; 32].into(),
        step: vec![3; 32].into(),
    });
    let what = Some(tree(tree_command::What::PutFile(put)));
    ask(&mut group, Command { actor: owner, idempotency, what, ..Command::default() }).unwrap();
    group
}

/// Adds a shared and a private note, and indexes their namespace.
fn add_notes(group: &mut Group) {
    let note = SetMeta {
        path: path("/a"),
        namespace: "usermeta-tags".to_owned(),
        json: "1".to_owned(),
        searchable: true,
        ..Default::default()
    };
    group.tree(tree_command::What::SetMeta(note.clone())).unwrap();
    group.tree(tree_command::What::SetMeta(SetMeta { user: id(7), ..note })).unwrap();
    let index = IndexNotes {
        namespaces: vec!["usermeta-tags".to_owned()],
        limit: 100,
        ..IndexNotes::default()
    };
    group.tree(tree_command::What::IndexNotes(index)).unwrap();
}

fn delete(group: &mut Group, at: &str, permanently: bool) {
    let delete = DeleteEntry { permanently, ..recycle_of(at, "/", group.id()) };
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
}

/// Puts an instance on the delete list by aborting an upload, and condemns a content.
fn condemn(group: &mut Group) {
    let open = content_command::What::OpenUpload(OpenUpload {
        claim: None,
        begun: 1,
        lease_seconds: 60,
        job: bytes::Bytes::new(),
        progress: bytes::Bytes::new(),
    });
    let upload = group.content(open).unwrap().number;
    let chunks = vec![stored(3, 5_000, 3, 900)];
    let append = skep_metadata::wire::meta::v1::AppendUpload {
        upload,
        part: 0,
        chunks,
        lease_seconds: 60,
        progress: bytes::Bytes::new(),
    };
    group.content(content_command::What::AppendUpload(append)).unwrap();
    group
        .content(content_command::What::AbortUpload(skep_metadata::wire::meta::v1::AbortUpload {
            upload,
        }))
        .unwrap();
    let version =
        group.put_chunks("/a/f", &[stored(4, 5_000, 4, 900)]).unwrap().entry.unwrap().version;
    group.put("/a/f", b"three").unwrap();
    let delete = skep_metadata::wire::meta::v1::DeleteVersion { path: path("/a/f"), version };
    group.tree(tree_command::What::DeleteVersion(delete)).unwrap();
}

/// Returns all rows of a kind.
fn rows<K: StateKey>(group: &Group) -> Vec<(K, K::Record)> {
    let rows = group
        .rows()
        .into_iter()
        .filter(|(family, key, _)| *family == K::FAMILY && key[0] == K::KIND.number());
    let rows: Vec<_> = rows
        .map(|(_, key, value)| {
            (K::from_bytes(&key).unwrap(), K::Record::decode(value.as_slice()).unwrap())
        })
        .collect();
    assert!(!rows.is_empty(), "the full group has no row of {:?}", K::KIND);
    rows
}

fn last<K: StateKey>(group: &Group) -> (K, K::Record) {
    rows(group).pop().unwrap()
}

/// Removes the last row of a kind.
fn without<K: StateKey>(group: &Group) -> Changes {
    let mut changes = Changes::new();
    changes.delete(K::FAMILY, last::<K>(group).0.to_bytes());
    changes
}

/// Writes a row.
fn with<K: StateKey>(key: &K, record: &K::Record) -> Changes {
    let mut changes = Changes::new();
    changes.put(K::FAMILY, key.to_bytes(), record.encode_to_vec().into());
    changes
}

/// Changes the last row of a kind.
fn changed<K: StateKey>(group: &Group, change: impl FnOnce(&mut K::Record)) -> Changes {
    let (key, mut record) = last::<K>(group);
    change(&mut record);
    with(&key, &record)
}

/// Corrupts a full group and asserts that a reported violation contains `words`.
fn assert_detected(words: &str, broken: impl FnOnce(&Group) -> Changes) {
    let group = full();
    group.check();
    group.store.commit(broken(&group)).unwrap();
    let found = invariants::violations(&*group.store.snapshot()).unwrap();
    assert!(found.iter().any(|found| found.contains(words)), "{words:?} is not among {found:#?}");
}

#[test]
fn reap_queue_corruption_is_detected() {
    assert_detected("is not queued for reaping", without::<ReapKey>);
    assert_detected("its record has 0", |group| {
        let linked = rows::<ByIdKey>(group)
            .into_iter()
            .find(|(_, record)| record.unlinked_at == 0)
            .unwrap()
            .0
            .entry;
        with(&ReapKey { since: Stamp(5), entry: linked }, &ReapRecord::default())
    });
    assert_detected("is queued twice for reaping", |group| {
        let entry = last::<ReapKey>(group).0.entry;
        with(&ReapKey { since: Stamp(5), entry }, &ReapRecord::default())
    });
}

#[test]
fn recycle_index_corruption_is_detected() {
    assert_detected("0 entries are queued as recycled, 1 are in bins", without::<RecycledKey>);
    assert_detected("is not in a bin", |group| {
        with(&RecycledKey { since: Stamp(5), entry: last::<RecycledKey>(group).0.entry }, &())
    });
}

#[test]
fn idempotency_corruption_is_detected() {
    assert_detected("0 expiry rows for 1 idempotent requests", without::<IdempotentExpiryKey>);
    assert_detected("has an expiry row with the wrong stamp", |group| {
        let key = last::<IdempotentExpiryKey>(group).0.key;
        with(&IdempotentExpiryKey { since: Stamp(5), key }, &())
    });
    assert_detected("belongs to no request", |group| {
        let (key, _) = rows::<IdempotentKey>(group).remove(0);
        assert_eq!(key.step, [0; 32]);
        let mut changes = Changes::new();
        changes.delete(IdempotentKey::FAMILY, key.to_bytes());
        changes
    });
    assert_detected("belongs to no request", |group| {
        changed::<IdempotentKey>(group, |record| record.request = vec![9; 32].into())
    });
}

#[test]
fn feed_and_horizon_corruption_is_detected() {
    assert_detected("is outside the feed", |group| {
        with(
            &FeedBeginKey {},
            &FeedPosition { index: last::<ChangeKey>(group).0.index, sub: u32::MAX },
        )
    });
    assert_detected("the feed begins at", |group| {
        with(&FeedBeginKey {}, &FeedPosition { index: group.index + 1, sub: 0 })
    });
    assert_detected("history reaches back to", |_| with(&HistoryHorizonKey {}, &u64::MAX));
    assert_detected("has the stamp 1 following", |group| {
        changed::<ChangeKey>(group, |change| change.stamp = 1)
    });
    assert_detected("of the audit has the stamp", |group| {
        changed::<AuditKey>(group, |line| line.stamp = 1)
    });
    assert_detected("which is not in the feed", without::<ChangeKey>);
    assert_detected("belongs to no change", |group| {
        let (key, _) =
            rows::<ChangeKey>(group).into_iter().find(|(_, change)| change.superseded).unwrap();
        let mut changes = Changes::new();
        changes.delete(ChangeKey::FAMILY, key.to_bytes());
        changes
    });
}

#[test]
fn name_corruption_is_detected() {
    assert_detected("which is not in the feed", |group| {
        changed::<GoneKey>(group, |gone| gone.since += 1)
    });
    assert_detected("the folder has no_name_gone set", |group| {
        let key = SumsKey { folder: last::<GoneKey>(group).0.parent };
        let sums = rows::<SumsKey>(group).into_iter().find(|(of, _)| *of == key).unwrap().1;
        with(&key, &FolderSums { no_name_gone: true, ..sums })
    });
    assert_detected("has history but no entry or tombstone", without::<GoneKey>);
    assert_detected("has both an entry and a tombstone", |group| {
        let (key, _) = last::<CurrentKey>(group);
        with(&GoneKey::new(key.parent, &key.name.0), &GoneRecord { since: 5, was_borrowed: false })
    });
    assert_detected("refer to missing history rows", without::<HistoryKey>);
    assert_detected("linked entries", without::<CurrentKey>);
    assert_detected("does not point back to", |group| {
        changed::<CurrentKey>(group, |current| current.entry = id(12_345))
    });
    assert_detected("does not point back to", |group| {
        let (key, record) =
            rows::<ByIdKey>(group).into_iter().find(|(_, record)| record.unlinked_at == 0).unwrap();
        with(
            &key,
            &skep_metadata::wire::meta::v1::ByIdRecord { name: "other".to_owned(), ..record },
        )
    });
}

#[test]
fn wrong_sums_and_totals_are_detected() {
    assert_detected("sums of", |group| changed::<SumsKey>(group, |sums| sums.bytes += 1));
    assert_detected("sums of", |group| changed::<SumsKey>(group, |sums| sums.member_files += 1));
    assert_detected("sums of", |group| changed::<SumsKey>(group, |sums| sums.member_folders += 1));
    assert_detected("totals are", |group| {
        changed::<TotalsKey>(group, |totals| totals.logical_bytes += 1)
    });
    assert_detected("totals are", |group| {
        changed::<TotalsKey>(group, |totals| totals.unlinked_bytes += 1)
    });
    assert_detected("totals are", |group| {
        changed::<TotalsKey>(group, |totals| totals.entries_ever += 1)
    });
}

#[test]
fn wrong_reference_counts_are_detected() {
    assert_detected("version ids for", |group| {
        let (key, number) = last::<VersionByIdKey>(group);
        with(&VersionByIdKey { entry: key.entry, version: VersionId([9; 16]) }, &number)
    });
    assert_detected("has an inconsistent number", |group| {
        changed::<VersionByIdKey>(group, |number| *number += 1)
    });
    assert_detected("version ids for", without::<VersionKey>);
    assert_detected("counts 2, found 1", |group| {
        changed::<ContentKey>(group, |content| content.references += 1)
    });
    assert_detected("refer to missing contents", |group| {
        let inlined =
            rows::<ContentKey>(group).into_iter().find(|(_, content)| content.inlined).unwrap().0;
        let mut changes = Changes::new();
        changes.delete(ContentKey::FAMILY, inlined.to_bytes());
        changes
    });
    assert_detected("has the wrong inline flag", |group| {
        changed::<ContentKey>(group, |content| content.inlined = !content.inlined)
    });
    assert_detected("its record", without::<ManifestKey>);
    assert_detected("counts", |group| changed::<ChunkKey>(group, |chunk| chunk.contents += 1));
    assert_detected("has no references and is not listed", without::<CondemnedKey>);
    assert_detected("is live and on the delete list", |group| {
        let (key, record) = last::<ChunkKey>(group);
        let instance = Some(StoredChunk {
            chunk: Some(key.chunk.0.into()),
            instance: record.instance,
            ..stored(1, 1, 1, 900)
        });
        with(
            &DeleteKey { instance: record.instance.unwrap().into() },
            &DeleteRecord { instance, ..DeleteRecord::default() },
        )
    });
    assert_detected("two chunks have the instance", |group| {
        let (key, record) = rows::<ChunkKey>(group).remove(0);
        assert_ne!(key, last::<ChunkKey>(group).0);
        with(&last::<ChunkKey>(group).0, &record)
    });
    assert_detected("totals are", without::<DeleteKey>);
    assert_detected("is pinned and cannot be read", |_| {
        with(&PinKey { content: ContentId(99) }, &PinRecord { expires_at: u64::MAX })
    });
    assert_detected("wants repair: true, is queued: false", without::<RepairKey>);
    assert_detected("is not listed as damaged", without::<DamagedKey>);
    assert_detected("never expires", without::<UploadExpiryKey>);
    assert_detected("is queued for pruning at", without::<PruneDueKey>);
    assert_detected("unknown file is queued for pruning", |_| {
        with(&PruneDueKey { due: Stamp(5), entry: EntryId([9; 16]) }, &())
    });
}

#[test]
fn note_and_lock_corruption_is_detected() {
    assert_detected("is indexed under a stale value", without::<EntryMetaKey>);
    assert_detected("is indexed under a stale value", |group| {
        let (key, ()) = last::<MetaValueKey>(group);
        with(&MetaValueKey { hash: [9; 16], ..key }, &())
    });
    assert_detected("which is indexed", without::<MetaValueKey>);
    assert_detected("would outlive entry", without::<NoteUserKey>);
    assert_detected("notes of users by their entries", without::<UserNoteKey>);
    assert_detected("has no expiry row", without::<LockExpiryKey>);
    assert_detected("has no index row for the lock", without::<LockBelowKey>);
    assert_detected("rows for 0 locks", without::<LockKey>);
}
