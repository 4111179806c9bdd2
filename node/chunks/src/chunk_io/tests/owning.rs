//! Tests that a gateway deletes exactly the unreferenced instances. Covers cancellation at every
//! `await`, repeated blocks, re-uploads of damaged files, device failures before the commit, and
//! lost commit replies.

use std::collections::BTreeSet;
use std::future::{Future, poll_fn};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_placement::ids::InstanceId;
use skep_placement::limits::CHUNK_LENGTH_BYTES_MAX;
use skep_ports::{ByteStream, ChunkIo, ReadRequest};
use skep_raft::errors::ProposeError;

use super::rig::{DATASOURCE, Rig, Settings, at_once, body, instance_of, large, request};
use super::scripted_groups::CommitScript;
use super::writing::eager_uploads;
use crate::chunk_io::Times;

/// Polls a future up to `polls` times, then drops it. Returns `None` if it did not finish.
async fn cut<F: Future>(future: F, polls: usize) -> Option<F::Output> {
    let mut future = Box::pin(future);
    let mut left = polls;
    poll_fn(|context| {
        if left == 0 {
            return Poll::Ready(None);
        }
        left -= 1;
        future.as_mut().poll(context).map(Some)
    })
    .await
}

/// Asserts that the devices hold exactly the instances that the group references.
fn assert_clean(rig: &Rig, when: &str) {
    let stored: BTreeSet<InstanceId> =
        rig.devices.stored().iter().map(|(_, key)| key.instance).collect();
    let named = rig.groups.named();
    assert!(
        named.is_subset(&stored),
        "{when}: referenced instances were deleted: {:?}",
        named.difference(&stored)
    );
    assert!(
        stored.is_subset(&named),
        "{when}: unreferenced instances were left behind: {:?}",
        stored.difference(&named)
    );
    let deleted: BTreeSet<InstanceId> =
        rig.devices.deleted().iter().map(|(_, key)| key.instance).collect();
    assert!(deleted.is_disjoint(&named), "{when}: shards of a named instance were deleted");
}

/// Cancels a write after 1, 2, 3, … polls until it completes. After each attempt, stores the same
/// bytes again and reads them back.
async fn cancel_at_every_await(
    settings: &Settings,
    name: &str,
    bytes: &Bytes,
    write: impl for<'a> Fn(&'a Rig, &'a Bytes) -> BoxFuture<'a, ()>,
) {
    for polls in 1..10_000 {
        let rig = Rig::new(settings);
        let is_whole = cut(write(&rig, bytes), polls).await.is_some();
        let when = format!("{name}, cut after {polls} polls");
        rig.settle().await;
        assert_clean(&rig, &when);
        let again = rig.store(bytes).await;
        rig.settle().await;
        assert_clean(&rig, &when);
        assert_eq!(rig.read_file(&again).await.as_ref(), Ok(bytes), "{when}");
        if is_whole {
            assert!(polls > 5, "{name} has more than {polls} awaits");
            return;
        }
    }
    panic!("{name} never finished");
}

/// Returns a body that yields to the runtime before each piece.
fn in_pieces(bytes: &Bytes, length: usize) -> ByteStream {
    let pieces: Vec<Bytes> = (0..bytes.len())
        .step_by(length)
        .map(|start| bytes.slice(start..bytes.len().min(start + length)))
        .collect();
    Box::pin(stream::unfold(pieces.into_iter(), |mut pieces| async move {
        tokio::task::yield_now().await;
        pieces.next().map(|piece| (Ok(piece), pieces))
    }))
}

async fn write_and_commit(rig: &Rig, body: ByteStream) {
    let written = rig.chunks.write(request(), body).await.unwrap();
    rig.commit(written).await.unwrap();
}

#[tokio::test]
async fn a_small_write_may_end_at_every_await() {
    let bytes = large().slice(..50_000);
    cancel_at_every_await(&Settings::default(), "a small write", &bytes, |rig, bytes| {
        Box::pin(write_and_commit(rig, in_pieces(bytes, 20_000)))
    })
    .await;
}

#[tokio::test]
async fn an_upload_may_end_at_every_await() {
    let times = Times { unregistered_max: Duration::ZERO, ..Times::default() };
    let bytes: Bytes = std::iter::repeat_n(large(), 15).flatten().collect();
    let settings = Settings { times, ..Settings::default() };
    cancel_at_every_await(&settings, "an upload", &bytes, |rig, bytes| {
        Box::pin(write_and_commit(rig, in_pieces(bytes, 1 << 20)))
    })
    .await;
}

#[tokio::test]
async fn a_copy_can_be_cancelled_at_every_await() {
    let bytes = large().slice(..50_000);
    cancel_at_every_await(&Settings::default(), "a copy", &bytes, |rig, bytes| {
        Box::pin(async move {
            let source = rig.store(bytes).await;
            let first = meta::ContentAnswer {
                chunks: source.iter().map(|stored| rig.groups.placed(stored)).collect(),
                ..Default::default()
            };
            let read = ReadRequest {
                datasource: DATASOURCE,
                reader: Bytes::new(),
                connection: None,
                first,
                offset: 0,
                length: u64::try_from(bytes.len()).unwrap(),
            };
            write_and_commit(rig, rig.chunks.read(read)).await;
        })
    })
    .await;
}

/// Enough chunks to force an append, given that the writer keeps several in flight.
const BLOCKS: usize = 6;

/// Returns a full chunk of identical bytes.
fn block() -> Bytes {
    Bytes::from(vec![7; CHUNK_LENGTH_BYTES_MAX])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_upload_does_not_affect_a_file_with_the_same_blocks() {
    let rig = Rig::new(&eager_uploads());
    let block = block();
    let (sender, pieces) = body();
    let chunks = rig.chunks.clone();
    let image = tokio::spawn(async move { chunks.write(request(), pieces).await });
    (0..BLOCKS).for_each(|_| sender.send(block.clone()).unwrap());
    rig.groups.until("the first append", |what| matches!(what, What::AppendUpload(_))).await;
    let other = rig.store(&block).await;
    let before = rig.devices.stored().len();
    sender.send(block.clone()).unwrap();
    rig.devices
        .until("the block is stored again", |devices| devices.stored().len() >= before + 3)
        .await;
    image.abort();
    assert!(image.await.unwrap_err().is_cancelled());
    rig.groups.until("the upload is aborted", |what| matches!(what, What::AbortUpload(_))).await;
    rig.settle().await;
    assert_clean(&rig, "after the abort");
    assert!(rig.read_file(&other).await == Ok(block), "the other file has lost bytes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reuploading_a_damaged_file_stores_fresh_shards() {
    let rig = Rig::new(&Settings::default());
    let bytes = large();
    let damaged = rig.store(&bytes).await;
    for (shard, device) in [(0, rig.set[0]), (1, rig.set[1])] {
        rig.devices.spoil(device, shard);
    }
    assert!(rig.read_file(&damaged).await.is_err(), "too few shards are right");
    for name in ["its old name", "a new name"] {
        let again = rig.store(&bytes).await;
        assert_eq!(rig.read_file(&again).await.as_ref(), Ok(&bytes), "under {name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_contents_are_as_durable_as_new_ones_while_a_device_is_out() {
    let rig = Rig::new(&Settings::default());
    let content = |seed: u8| Bytes::from(vec![seed; 200_000]);
    for seed in 0..10 {
        rig.store(&content(seed)).await;
    }
    rig.fail(rig.set[0]);
    let mut stored = Vec::new();
    for seed in 0..20 {
        stored.push((seed, rig.store(&content(seed)).await));
    }
    rig.fail(rig.set[1]);
    for (seed, chunks) in stored {
        assert_eq!(rig.read_file(&chunks).await, Ok(content(seed)), "content {seed}");
    }
}

/// One of three devices fails before the commit. The committed file must still survive one further
/// failure, since the write quorum is k + 1.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn device_failure_before_the_commit_does_not_reduce_durability() {
    for nodes in [4, 3] {
        let rig = Rig::new(&Settings { nodes, ..eager_uploads() });
        let (sender, pieces) = body();
        (0..BLOCKS).for_each(|_| sender.send(block()).unwrap());
        let chunks = rig.chunks.clone();
        let writing = tokio::spawn(async move { chunks.write(request(), pieces).await });
        rig.groups.until("the first append", |what| matches!(what, What::AppendUpload(_))).await;
        rig.fail(rig.set[0]);
        drop(sender);
        rig.commit(writing.await.unwrap().unwrap()).await.unwrap();
        rig.fail(rig.set[1]);
        let read = rig.read_file(&rig.newest_file()).await;
        assert!(read == Ok(block().repeat(BLOCKS).into()), "of {nodes} nodes two have failed");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_whose_answer_was_lost_is_repeated_and_the_file_stays() {
    let rig = Rig::new(&Settings::default());
    let bytes = large();
    rig.groups.answer_commits(CommitScript::ReplyLost);
    let written = rig.write(at_once(&bytes)).await.unwrap();
    assert!(matches!(rig.commit(written).await, Err(ProposeError::Unknown { .. })));
    let Some(meta::new_content::From::Chunks(file)) = rig.groups.committed().pop().unwrap().from
    else {
        panic!("it has a chunk")
    };
    // Retry with `If-None-Match: *`, with an idempotency key, and with the same command.
    let repeated =
        [CommitScript::Refused(meta::RejectionCode::PreconditionFailed), CommitScript::Replayed];
    for commit in repeated {
        let what = format!("{commit:?}");
        rig.groups.answer_commits(commit);
        let written = rig.write(at_once(&bytes)).await.unwrap();
        let _refused = rig.commit(written).await;
        rig.settle().await;
        assert_clean(&rig, &what);
    }
    rig.groups.answer_commits(CommitScript::Refused(meta::RejectionCode::InstanceKnown));
    let written = rig.write(at_once(&bytes)).await.unwrap();
    assert!(rig.commit(written).await.is_err());
    rig.settle().await;
    assert_eq!(rig.devices.stored().len(), 6, "instances with a record are kept");
    assert_eq!(
        rig.devices
            .stored()
            .iter()
            .filter(|(_, key)| key.instance == instance_of(&file.chunks[0]))
            .count(),
        3
    );
    assert_eq!(rig.read_file(&file.chunks).await, Ok(bytes));
}

#[tokio::test]
async fn a_process_that_may_have_been_put_back_deletes_nothing() {
    let rig = Rig::new(&Settings::default());
    let written = rig.write(at_once(&large())).await.unwrap();
    rig.groups.outdate();
    drop(written);
    rig.settle().await;
    assert!(!rig.devices.stored().is_empty() && rig.devices.deleted().is_empty());
}
