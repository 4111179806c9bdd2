//! Checks that the rows in use stay in memory, in a store that is larger than its caches.

use bytes::Bytes;
use skep_metadata::store::{Changes, Family, StateStore};
use skep_raft::store::{RocksOptions, RocksShared, RocksStore};

const ROWS: u32 = 20_000;

#[test]
fn scattered_rows_stay_cached_while_the_write_buffers_fill() {
    let dir = tempfile::tempdir().expect("a folder");
    let options = RocksOptions { block_cache_bytes: 2 << 20, ..RocksOptions::default() };
    let shared = RocksShared::new(options, None).expect("the options are valid");
    let store = RocksStore::open(dir.path(), &shared).expect("the folder is empty");
    let fill = |family, byte| {
        let mut changes = Changes::new();
        for row in 0..ROWS {
            changes.put(family, row.to_be_bytes().to_vec().into(), Bytes::from(vec![byte; 300]));
        }
        store.commit(changes).expect("the disk has room");
    };
    for byte in [1, 2] {
        fill(Family::Data, byte);
        fill(Family::Inline, byte);
        store.flush().expect("the disk has room");
        fill(Family::Meta, byte);
        let state = store.snapshot();
        let in_memory = state.in_memory().expect("RocksDB has such a view");
        for view in [state.as_ref(), in_memory.as_ref()] {
            for key in (0..ROWS).step_by(50).map(u32::to_be_bytes) {
                for family in [Family::Data, Family::Inline] {
                    assert_eq!(view.get(family, &key), Ok(Some(Bytes::from(vec![byte; 300]))));
                }
            }
        }
    }
}
