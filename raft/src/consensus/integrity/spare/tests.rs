//! Tests which damage the renewal of a large spare finds.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use skep_cipher::DiskKey;
use skep_metadata::store::{Changes, Family};
use skep_placement::chunk::hash;
use skep_placement::ids::{BootNumber, ClusterId, NodeId};

use super::*;
use crate::consensus::replica::replica_state::ReplicaState;
use crate::consensus::replica::rocks::RocksStores;
use crate::consensus::replica::table_hashes::is_table;
use crate::options::{MetadataOptions, NodeIdentity};
use crate::store::{RocksOptions, RocksShared};

/// Adds rows of 1 KiB to each family. All but the inline ones lie between the earlier rows.
fn checkpoint(state: &ReplicaState, index: u8, rows: u16) -> BuiltSnapshot {
    let mut changes = Changes::new();
    for row in 0..rows {
        let [high, low] = row.to_be_bytes();
        let value: Vec<u8> = (0..32).flat_map(|part| hash(&[index, high, low, part])).collect();
        for family in [Family::Meta, Family::Tree, Family::Data] {
            changes.put(family, hash(&value).to_vec().into(), value.clone().into());
        }
        changes.put(Family::Inline, vec![index, high, low].into(), value.into());
    }
    let last_log_id = Some(LogPosition { term: 1, leader: 1, index: index.into() }.into());
    state.commit(changes, SnapshotMeta { last_log_id, ..SnapshotMeta::default() }).unwrap();
    state.build_snapshot().unwrap()
}

/// Damages a file as a disk would, or undoes that.
fn flip(path: &Path) {
    let file = File::options().write(true).open(path).unwrap();
    let modified = file.metadata().unwrap().modified().unwrap();
    let bytes = fs::read(path).unwrap();
    let place = bytes.len() / 2;
    file.write_all_at(&[!bytes[place]], place as u64).unwrap();
    file.set_modified(modified).unwrap();
}

fn check_renewals(disk_key: Option<DiskKey>) {
    let folder = tempfile::tempdir().unwrap();
    let data_dir = folder.path().join("data");
    let shared = RocksShared::new(RocksOptions::default(), disk_key).unwrap();
    let stores = Arc::new(RocksStores::new(shared));
    let state = ReplicaState::open(data_dir.clone(), stores.clone()).unwrap();
    let identity = NodeIdentity {
        cluster: ClusterId([1; 16]),
        node: NodeId(1),
        boot: BootNumber(1),
        data_dir,
    };
    let options = MetadataOptions::new(identity, stores, Arc::new(|| 0), Arc::new(|_: &str| {}));
    let reader = RowReader::offline(&options);
    let key = GroupKey { group: GroupId(1), raft: RaftId(1) };
    let device = folder.path().join("device");
    // A reader keeps RocksDB from rewriting the tables.
    let _reader = state.snapshot();
    let first = Spare::write(key, &checkpoint(&state, 1, 2_000), &device, None, &reader).unwrap();
    let next = checkpoint(&state, 2, 800);
    let renew = || Spare::write(key, &next, &device, Some(&first), &reader);
    let tables = |folder| state_files::children(folder).into_iter().filter(|it| is_table(it));
    let is_new = |table: &PathBuf| !first.folder.join(table.file_name().unwrap()).exists();
    let new: Vec<PathBuf> = tables(next.folder.path()).filter(is_new).collect();
    assert_eq!(new.len(), 5, "each family has a table, and one has blobs");
    for table in new {
        flip(&table);
        assert!(renew().is_err(), "{} is damaged", table.display());
        flip(&table);
    }
    tables(&first.folder).for_each(|table| flip(&table));
    let second = renew().expect("old files are not read");
    second.verify(&second.folder, &reader).expect_err("the daily check reads them");
    tables(&first.folder).for_each(|table| flip(&table));
    second.verify(&second.folder, &reader).unwrap();
}

#[test]
fn a_renewal_reads_exactly_the_new_files() {
    check_renewals(None);
    check_renewals(Some(DiskKey::derive(&[1; 32])));
}
