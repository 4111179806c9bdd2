//! Tests that slow or stalled clients do not affect other clients.

use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use skep_admission::client_connection::ClientConnection;
use skep_metadata::wire::meta::v1 as meta;
use skep_ports::{ByteStream, ChunkIo, ContentWriteRequest, ReadRequest};
use tokio::time::{Instant, timeout};

use super::rig::{DATASOURCE, Rig, Settings, at_once, body, large, read_to_end, request};
use crate::chunk_io::Times;

const MIB: usize = 1 << 20;
/// Much shorter than any timeout that a blocked request would have to wait for.
const SOON: Duration = Duration::from_secs(5);

fn by(user: &'static str) -> ContentWriteRequest {
    ContentWriteRequest {
        actor: meta::Actor { user: Bytes::from_static(user.as_bytes()), login: user.to_owned() },
        account: Bytes::from_static(user.as_bytes()),
        ..request()
    }
}

fn small() -> Settings {
    let times = Times { unread_max: Duration::from_millis(50), ..Times::default() };
    Settings { budget_bytes: 24 * MIB, times, ..Settings::default() }
}

/// Stores a file of several chunks and returns its bytes and manifest.
async fn store_film(rig: &Rig, mib: usize) -> (Bytes, Vec<meta::PlacedChunk>) {
    let bytes: Bytes = (0..mib * MIB / 8).flat_map(|word| word.to_le_bytes()).collect();
    let chunks = rig.store(&bytes).await;
    let placed = chunks.iter().map(|stored| meta::PlacedChunk {
        chunk: stored.chunk,
        record: Some(meta::ChunkRecord::from(stored)),
    });
    (bytes.clone(), placed.collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn memory_is_charged_only_for_received_bytes() {
    let rig = Rig::new(&small());
    let trickling: Vec<_> = (0..200)
        .map(|_| {
            let (sender, pieces) = body();
            sender.send(Bytes::from_static(b"a")).unwrap();
            let chunks = rig.chunks.clone();
            (sender, tokio::spawn(async move { chunks.write(by("alice"), pieces).await }))
        })
        .collect();
    let bytes = Bytes::from(vec![7; 6 * MIB]);
    let written = timeout(SOON, rig.chunks.write(by("bob"), at_once(&bytes)))
        .await
        .expect("other clients do not block this one")
        .unwrap();
    assert_eq!(written.size, 6 << 20);
    assert!(trickling.iter().all(|(_, writing)| !writing.is_finished()));
    trickling.iter().for_each(|(_, writing)| writing.abort());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_that_exceed_the_budget_do_not_deadlock() {
    let rig = Rig::new(&small());
    let halves = Bytes::from(vec![3; 2 * MIB]);
    // Together these writes need 64 MiB of budget to fill one chunk each.
    let writing: Vec<_> = (0..8)
        .map(|_| {
            let pieces: ByteStream =
                Box::pin(futures_util::stream::iter([Ok(halves.clone()), Ok(halves.clone())]));
            let chunks = rig.chunks.clone();
            tokio::spawn(async move { chunks.write(by("alice"), pieces).await })
        })
        .collect();
    for writing in writing {
        let written =
            timeout(4 * SOON, writing).await.expect("the write finishes").unwrap().unwrap();
        assert_eq!(written.size, 4 << 20);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_pieces_are_reclaimed_for_a_user_who_has_nothing() {
    let rig = Rig::new(&small());
    let (film, chunks) = store_film(&rig, 4).await;
    let mut stalled = Vec::new();
    // Together, the first pieces of these reads exceed the budget for reading.
    for user in 0..150_u8 {
        let connection = ClientConnection::default();
        let mut reading = rig.chunks.read(ReadRequest {
            datasource: DATASOURCE,
            reader: Bytes::from(vec![user]),
            connection: Some(connection.clone()),
            first: meta::ContentAnswer { chunks: chunks.clone(), ..Default::default() },
            offset: 0,
            length: 512 << 10,
        });
        let piece = timeout(SOON, reading.next()).await.expect("a newcomer gets memory");
        stalled.push((connection, piece.unwrap().unwrap()));
    }
    let other = rig.open(Bytes::from_static(b"bob"), chunks, 0..4 << 20);
    let read = timeout(SOON, read_to_end(other)).await.expect("memory is reclaimed");
    assert!(read.unwrap() == film);
    let closed = stalled.iter().filter(|(connection, _)| connection.evicted().is_cancelled());
    assert!((1..stalled.len()).contains(&closed.count()), "only as many as needed are closed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn downloads_continue_in_pieces_while_others_hold_all_whole_chunks() {
    // No read is discarded and no connection is closed for a stall during this test.
    let times = Times { unread_max: 2 * SOON, ..Times::default() };
    let rig = Rig::new(&Settings { times, ..small() });
    let (film, chunks) = store_film(&rig, 9).await;
    let open = |user: u8, offset: usize| {
        rig.chunks.read(ReadRequest {
            datasource: DATASOURCE,
            reader: Bytes::from(vec![user]),
            connection: Some(ClientConnection::default()),
            first: meta::ContentAnswer { chunks: chunks.clone(), ..Default::default() },
            offset: u64::try_from(offset).unwrap(),
            length: u64::try_from(film.len() - offset).unwrap(),
        })
    };
    let mut readings: Vec<_> = (0..12).map(|user| open(user % 4, usize::from(user))).collect();
    for (offset, reading) in readings.iter_mut().enumerate() {
        let piece = timeout(SOON, reading.next()).await.expect("no read waits for a whole chunk");
        assert!(film[offset..].starts_with(&piece.unwrap().unwrap()));
    }
    let read = timeout(4 * SOON, read_to_end(open(0, 77))).await.expect("the download finishes");
    assert!(read.unwrap() == film[77..]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_reads_release_memory_and_can_resume() {
    let rig = Rig::new(&small());
    let (film, manifest) = store_film(&rig, 12).await;
    let mut paused = Vec::new();
    for _ in 0..20 {
        let mut reading = rig.open(Bytes::from_static(b"alice"), manifest.clone(), 0..12 << 20);
        let first = timeout(SOON, reading.next())
            .await
            .expect("others hold no memory for long")
            .unwrap()
            .unwrap();
        paused.push((first, reading));
    }
    let begun = Instant::now();
    let other = rig.open(Bytes::from_static(b"bob"), manifest.clone(), 0..12 << 20);
    let read = timeout(SOON, read_to_end(other))
        .await
        .expect("other clients do not block this one")
        .unwrap();
    assert!(read == film, "after {:?}", begun.elapsed());
    let written = timeout(SOON, rig.chunks.write(by("bob"), at_once(&large())))
        .await
        .expect("other clients do not block this one")
        .unwrap();
    assert_eq!(written.size, 300_001);

    let (first, rest) = paused.pop().unwrap();
    drop(paused);
    let rest = timeout(SOON, read_to_end(rest)).await.expect("the paused read resumes").unwrap();
    assert!([&first[..], &rest[..]].concat() == film, "the pause does not change the bytes");
}
