//! Tests of what only an encrypted device promises, and a switch that repeats others with a key.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;

use super::*;
use crate::device_store::segment::DATA_START;

thread_local! {
    /// True while a test is repeated by `also_encrypted!`.
    pub(super) static IS_ENCRYPTED: Cell<bool> = const { Cell::new(false) };
}

/// Repeats tests of the calling module with encryption.
macro_rules! also_encrypted {
    ($($test:ident),+ $(,)?) => {
        mod encrypted {
            use crate::device_store::tests::encryption::IS_ENCRYPTED;
            $(#[test]
            fn $test() {
                IS_ENCRYPTED.set(true);
                super::$test();
                IS_ENCRYPTED.set(false);
            })+
        }
    };
}
pub(super) use also_encrypted;

fn disk_key(master: u8) -> DiskKey {
    DiskKey::derive(&[master; 32])
}

pub(super) fn key_of_test() -> Option<DiskKey> {
    IS_ENCRYPTED.get().then(|| disk_key(7))
}

fn device(master: Option<u8>) -> TestDevice {
    TestDevice { key: master.map(disk_key), ..TestDevice::new() }
}

/// Returns a device whose only record the next start will verify.
async fn crashed(master: Option<u8>) -> TestDevice {
    let mut bench = device(master);
    let store = bench.open();
    store.put(shard(1, 300)).await.unwrap();
    store.crash().await;
    bench.lose_index();
    bench
}

#[tokio::test]
async fn neither_payloads_nor_their_checksums_are_readable() {
    for master in [None, Some(7)] {
        for length in [300, 70_000, limits::UNCACHED_CHUNK_BYTES_MIN / 2 + 5] {
            let bench = device(master);
            let options = DeviceOptions { files: Arc::new(SystemFiles), ..bench.options() };
            let store = bench.open_with(options).unwrap();
            let written = shard(1, length);
            store.put(written.clone()).await.unwrap();
            assert_stored(&store, &written).await;
            let stored = fs::read(&bench.segment_paths()[0]).unwrap();
            let shows = |part: &[u8]| stored.windows(part.len()).any(|found| found == part);
            assert_eq!(shows(&written.payload[..16]), master.is_none());
            assert_eq!(shows(written.payload.last_chunk::<16>().unwrap()), master.is_none());
            let table = &stored[usize::try_from(DATA_START).unwrap() + record::HEADER_LENGTH..];
            assert_eq!(
                table.starts_with(&record::encode_table(&written.checksums)),
                master.is_none()
            );
        }
    }
}

/// A full disk, or one that was put back, gets the same shard at the same offset again.
#[tokio::test]
async fn no_keystream_is_used_twice_even_at_the_same_offset() {
    let mut bench = crashed(Some(7)).await;
    let path = bench.segment_path("small");
    let old = fs::read(&path).unwrap();
    let mut seen = BTreeSet::new();
    for _start in 0..2 {
        fs::write(&path, &old).unwrap();
        bench.lose_index();
        let store = bench.open();
        for _put in 0..2 {
            store.put(shard(2, 300)).await.unwrap();
            assert!(seen.insert(*fs::read(&path).unwrap().last_chunk::<16>().unwrap()));
            store.delete(key(2)).await.unwrap();
        }
        store.crash().await;
    }
}

#[tokio::test]
async fn a_key_that_does_not_fit_is_refused_also_after_an_adoption() {
    for (written, opened) in [(Some(7), Some(8)), (Some(7), None), (None, Some(7))] {
        let bench = crashed(written).await;
        let folder = bench.folder.path();
        let before = fs::read(bench.segment_path("small")).unwrap();
        let assert_refused = || {
            let opened = DeviceStore::open(bench.options(), opened.map(disk_key));
            assert!(opened.unwrap_err().to_string().contains("encrypted"));
            assert!(fs::read(bench.segment_path("small")).unwrap() == before);
        };
        assert_refused();
        adopt(folder).unwrap();
        assert_refused();
        fs::remove_file(folder.join(IDENTITY_FILE)).unwrap();
        adopt(folder).unwrap();
        assert_refused();
        assert_stored(&bench.open(), &shard(1, 300)).await;
    }
}

#[tokio::test]
async fn a_flipped_bit_in_the_identity_is_never_taken_for_a_wrong_key() {
    let bench = crashed(Some(7)).await;
    let path = bench.folder.path().join(IDENTITY_FILE);
    for bit in 0..8 * fs::metadata(&path).unwrap().len() {
        flip_bit(&path, bit);
        let found = identity_of(bench.folder.path());
        assert!(matches!(found, Ok(_) | Err(OpenError::IdentityDamaged { .. })), "{found:?}");
        check_key(bench.folder.path(), bench.key.as_ref()).unwrap();
        flip_bit(&path, bit);
    }
}

#[tokio::test]
async fn a_segment_with_another_key_is_left_alone() {
    let bench = crashed(Some(7)).await;
    let path = bench.segment_path("small");
    let foreign = fs::read(crashed(Some(8)).await.segment_path("small")).unwrap();
    fs::write(&path, &foreign).unwrap();
    let store = bench.open();
    store.put(shard(2, 300)).await.unwrap();
    assert!(fs::read(&path).unwrap() == foreign);
    assert!(inspect_segment(&path, None).unwrap().records[0].fault.is_none());
}

#[tokio::test]
async fn a_damaged_shard_is_replaced_only_by_the_same_bytes() {
    let bench = crashed(Some(7)).await;
    let store = bench.open();
    flip_bit(&bench.segment_path("small"), 8 * (DATA_START + 200));
    let payload = shard(2, 300).payload;
    let checksums = block_checksums(key(1).address(), &payload);
    let other = ShardRecord { payload, checksums, ..shard(1, 300) };
    assert_eq!(store.put(other).await, Err(PutError::Conflict));
    // The repair must also work if the nonce is lost.
    flip_bit(&bench.segment_path("small"), 8 * (DATA_START + 150));
    store.put(shard(1, 300)).await.unwrap();
    assert_stored(&store, &shard(1, 300)).await;
}
