//! Tests which reads rely on a chunk's CRC-64, and that it lets no wrong byte through.

use bytes::Bytes;
use skep_metadata::wire::meta::v1 as meta;
use skep_ports::{BodyError, ChunkIo, ReadRequest};

use super::reading::without_hedging;
use super::rig::{DATASOURCE, Rig, Settings, chunk_of, large, read_to_end};
use crate::chunk_io::fast_checksum;
use crate::chunk_io::write::durability_check::rewrite_chunk;

async fn download(rig: &Rig, file: &[meta::StoredChunk]) -> Result<Bytes, BodyError> {
    let placed = |stored: &meta::StoredChunk| meta::PlacedChunk {
        chunk: stored.chunk,
        record: Some(stored.into()),
    };
    let chunks = file.iter().map(placed).collect();
    let request = ReadRequest {
        datasource: DATASOURCE,
        reader: Bytes::new(),
        connection: None,
        first: meta::ContentAnswer { chunks, ..Default::default() },
        offset: 0,
        length: file.iter().map(|stored| u64::from(stored.length)).sum(),
    };
    read_to_end(rig.chunks.read_for_client(request)).await
}

/// Returns a chunk that only its CRC-64 vouches for.
fn with_wrong_hash(stored: meta::StoredChunk) -> meta::StoredChunk {
    meta::StoredChunk { blake3: vec![1; 32].into(), ..stored }
}

#[test]
fn the_checksum_is_frozen() {
    let pieces = ["1234", "", "56789"].map(Bytes::from);
    assert_eq!(fast_checksum::of(&pieces), 0xae8b_1486_0a79_9888, "the check value of CRC-64/NVME");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_chunk_of_a_download_passes_without_its_hash() {
    let rig = Rig::new(&without_hedging());
    let bytes = Bytes::from(large().repeat(15));
    let file: Vec<_> = rig.store(&bytes).await.into_iter().map(with_wrong_hash).collect();
    assert_eq!(file.len(), 2);
    assert!(download(&rig, &file).await.unwrap() == bytes);
    rig.fail(rig.set[0]);
    assert!(download(&rig, &file).await.unwrap() == bytes, "decoded from parity");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_download_sends_no_wrong_shard() {
    for has_checksum in [true, false] {
        let mut rig = Rig::new(&without_hedging());
        let mut file = rig.store(&large()).await;
        file[0].crc64 = file[0].crc64.filter(|_| has_checksum);
        rig.devices.spoil(rig.set[0], 0);
        assert!(download(&rig, &file).await.unwrap() == large());
        assert_eq!(rig.damage().await.missing, 0b001);
        rig.devices.spoil(rig.set[2], 2);
        assert!(download(&rig, &file).await.is_err(), "it would be decoded from wrong parity");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_checksum_alone_is_no_damage() {
    let mut rig = Rig::new(&without_hedging());
    let mut file = rig.store(&large()).await;
    file[0].crc64 = Some(!file[0].crc64.unwrap());
    assert!(download(&rig, &file).await.unwrap() == large());
    assert_eq!(rig.devices.reads().len(), 2, "no shard is read again");
    assert!(rig.damages.try_recv().is_err() && rig.devices.deleted().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_that_store_verify_the_hash() {
    let rig = Rig::new(&without_hedging());
    let stored = rig.store(&large()).await.remove(0);
    let (shared, chunk) = (&rig.chunks.shared, chunk_of(&stored));
    let again = rewrite_chunk(shared, DATASOURCE, chunk, &(&stored).into()).await.unwrap();
    assert_eq!(again.chunk.crc64, Some(fast_checksum::of(&[large()])));

    let stored = with_wrong_hash(stored);
    let record = meta::ChunkRecord::from(&stored);
    assert!(rig.read(&stored, 0..300_001).await.is_err(), "a copy");
    assert!(rig.chunks.read_whole(DATASOURCE, chunk, &record).await.is_err(), "a backup");
    assert!(rewrite_chunk(shared, DATASOURCE, chunk, &record).await.is_err(), "a new instance");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_encrypted_cluster_keeps_to_the_hash() {
    let rig = Rig::new(&Settings { is_encrypted: true, ..without_hedging() });
    let stored = rig.store(&large()).await.remove(0);
    assert_eq!(stored.crc64, None);
    // The backup of a plain cluster can be restored into an encrypted one.
    let restored = meta::StoredChunk { crc64: Some(fast_checksum::of(&[large()])), ..stored };
    assert!(download(&rig, &[with_wrong_hash(restored)]).await.is_err());
}
