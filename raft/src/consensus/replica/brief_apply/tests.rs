//! Compares a replica on RocksDB that applies entries briefly with one in memory that never does.

use std::sync::Arc;

use openraft::EntryPayload;
use skep_metadata::keys::TotalsKey;
use skep_metadata::level::encode_entry;
use skep_metadata::state::read;
use skep_metadata::wire::meta::v1::{
    Batch, Command, CreateFolder, DeleteEntry, EntryPath, MoveEntry, NewContent, PutFile,
    TreeCommand, new_content,
};
use skep_placement::ids::DatasourceId;

use super::*;
use crate::consensus::replica::apply::apply_entry;
use crate::consensus::replica::memory::MemoryStores;
use crate::consensus::replica::rocks::RocksStores;
use crate::store::{RocksOptions, RocksShared};
use crate::types::{LeaderId, LogId};

const KIND: GroupKind = GroupKind::Datasource(DatasourceId(1));

fn upload(number: u8) -> Entry {
    let id = Bytes::from(vec![number; 16]);
    let put = PutFile {
        path: Some(EntryPath::new(vec![0; 16].into(), vec![(number % 7).to_string()])),
        entry: id.clone(),
        version: id.clone(),
        size: 16,
        blake3: vec![number; 32].into(),
        content: Some(NewContent { from: Some(new_content::From::Inlined(id)), key_version: 0 }),
        ..PutFile::default()
    };
    entry_of(number, tree_command::What::PutFile(put))
}

fn entry_of(number: u8, what: tree_command::What) -> Entry {
    let tree = TreeCommand { what: Some(what) };
    let command = Some(Command { what: Some(command::What::Tree(tree)), ..Command::default() });
    let proposals = vec![Proposal { command, ..Proposal::default() }];
    let payload = encode_entry(&Batch { proposals, ..Batch::default() });
    Entry {
        log_id: LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index: number.into() },
        payload: EntryPayload::Normal(crate::types::Proposal { payload }),
    }
}

#[test]
fn the_rows_do_not_depend_on_what_is_in_memory() {
    let folder = tempfile::tempdir().unwrap();
    let rocks = RocksStores::new(RocksShared::new(RocksOptions::default(), None).unwrap());
    let tried = ReplicaState::open(folder.path().join("tried"), Arc::new(rocks)).unwrap();
    let plain = ReplicaState::open(folder.path().join("plain"), Arc::new(MemoryStores)).unwrap();
    let (writes, mut repeated) = (RecentWrites::default(), Vec::new());
    let (out_of_reads, after_flush) = (5, 20);
    for number in 1..=30 {
        if number == after_flush {
            tried.store().checkpoint(&folder.path().join("flushed")).unwrap();
            tried.recent_rows.clear();
        }
        let reads = if number == out_of_reads { limits::BRIEF_APPLY_READS_MAX - 8 } else { 0 };
        if try_commit(&tried, KIND, &upload(number), &AtomicUsize::new(reads)).unwrap().is_none() {
            assert_eq!(tried.marks(), plain.marks(), "a failed attempt has no effect");
            apply_entry(&tried, KIND, upload(number), None, &writes).unwrap();
            repeated.push(number);
        }
        plain.recent_rows.clear();
        apply_entry(&plain, KIND, upload(number), None, &writes).unwrap();
        assert_eq!(tried.marks(), plain.marks(), "the checksums after entry {number}");
    }
    assert!(repeated.starts_with(&[out_of_reads, after_flush]), "{repeated:?}");
    let totals = read::get(tried.snapshot().as_ref(), &TotalsKey {}).unwrap();
    assert_eq!(totals.unwrap().versions, 30);
}

/// Returns an upload, or a change of one of the names that uploads take.
fn change(number: u8) -> Entry {
    let id = Bytes::from(vec![number; 16]);
    let at = |name: Option<u8>| {
        let names = name.map(|name| (name % 7).to_string());
        Some(EntryPath::new(vec![0; 16].into(), names.into_iter().collect()))
    };
    let path = at(Some(number));
    let what = match number % 5 {
        0 => tree_command::What::MoveEntry(MoveEntry {
            from: path,
            to: at(Some(number / 5)),
            overwrite: true,
            ..MoveEntry::default()
        }),
        1 => tree_command::What::DeleteEntry(DeleteEntry {
            path,
            permanently: number.is_multiple_of(2),
            recycle_root: at(None),
            bin: id,
            ..DeleteEntry::default()
        }),
        2 => tree_command::What::CreateFolder(CreateFolder {
            path,
            entry: id,
            ..CreateFolder::default()
        }),
        _ => return upload(number),
    };
    entry_of(number, what)
}

#[test]
fn every_kind_of_change_can_be_given_up_at_any_read() {
    let folder = tempfile::tempdir().unwrap();
    let rocks = RocksStores::new(RocksShared::new(RocksOptions::default(), None).unwrap());
    let tried = ReplicaState::open(folder.path().join("tried"), Arc::new(rocks)).unwrap();
    let plain = ReplicaState::open(folder.path().join("plain"), Arc::new(MemoryStores)).unwrap();
    for number in 1..=70 {
        let is_committed = (0..limits::BRIEF_APPLY_READS_MAX).rev().any(|spent| {
            assert_eq!(tried.marks(), plain.marks(), "a failed attempt has no effect");
            try_commit(&tried, KIND, &change(number), &AtomicUsize::new(spent)).unwrap().is_some()
        });
        assert!(is_committed, "entry {number} needs a blocking thread");
        apply_entry(&plain, KIND, change(number), None, &RecentWrites::default()).unwrap();
        assert_eq!(tried.marks(), plain.marks(), "the checksums after entry {number}");
    }
}
