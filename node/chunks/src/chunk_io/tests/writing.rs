//! Tests for writes with slow or failed devices, slow clients, and groups that reject
//! commands or do not reply.

use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_placement::ids::{DatasourceId, DeviceId, NodeId};
use skep_ports::{ChunkIo, ContentWriteRequest, WriteError};
use skep_raft::errors::ProposeError;

use super::rig::{
    DATASOURCE, DeviceFault, Rig, Settings, at_once, body, instance_of, large, map, request,
};
use crate::chunk_io::Times;
use crate::chunk_rpc::wire::DeviceUsage;

fn code(stored: &meta::StoredChunk) -> (u32, u32) {
    stored.code.map(|code| (code.data, code.parity)).unwrap()
}

fn devices(stored: &meta::StoredChunk) -> Vec<DeviceId> {
    stored.devices.iter().copied().map(DeviceId).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_device_is_replaced_by_the_next() {
    let rig = Rig::new(&Settings::default());
    rig.devices.set(rig.set[1], DeviceFault::Silent);
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    assert_eq!((code(&stored), stored.missing, stored.below_profile), ((2, 1), 0, false));
    assert_eq!(
        devices(&stored),
        [rig.set[0], rig.set[3], rig.set[2]],
        "the record lists the substitute device"
    );
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    // A device that was slow is skipped for a while.
    let next = rig.store(&Bytes::from(vec![1; 200_000])).await.remove(0);
    assert!(!devices(&next).contains(&rig.set[1]), "{next:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_substitute_k_shrinks_under_a_new_instance_id() {
    let rig = Rig::new(&Settings { nodes: 3, ..Settings::default() });
    rig.devices.set(rig.set[2], DeviceFault::Down);
    let bytes = large();
    let stored = rig.store(&bytes).await.remove(0);
    assert_eq!((code(&stored), stored.missing, stored.below_profile), ((1, 1), 0, true), "m stays");
    assert_eq!(rig.read(&stored, 0..300_001).await.unwrap(), bytes);
    rig.devices.until("the first instance is deleted", |devices| devices.stored().len() == 2).await;
    let instance = instance_of(&stored);
    assert!(
        rig.devices.stored().iter().all(|(_, key)| key.instance == instance),
        "shards of one instance are left"
    );
    assert!(
        rig.devices.deleted().iter().all(|(_, key)| key.instance != instance),
        "and none of it was deleted"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_too_few_domains_the_write_is_refused_and_nothing_is_left() {
    let rig = Rig::new(&Settings { nodes: 3, ..Settings::default() });
    rig.devices.set(rig.set[1], DeviceFault::Down);
    rig.devices.set(rig.set[2], DeviceFault::Down);
    let refused = rig.write(at_once(&large())).await;
    assert!(
        matches!(
            &refused,
            Err(WriteError::Unavailable { why, .. }) if why.contains("failure domains")
        ),
        "{refused:?}"
    );
    rig.devices.until("what was sent is deleted", |devices| devices.stored().is_empty()).await;
    // The writer does not know that the devices are back, so it must probe them before failing.
    rig.devices.heal(rig.set[1]);
    rig.devices.heal(rig.set[2]);
    let stored = rig.store(&large()).await.remove(0);
    assert_eq!((code(&stored), stored.missing), ((2, 1), 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_that_breaks_off_leaves_nothing() {
    let rig = Rig::new(&Settings::default());
    let (sender, pieces) = body();
    // The first chunk is stored before the body ends short of its declared length.
    sender.send(Bytes::from(vec![1; 5 << 20])).unwrap();
    let announced = ContentWriteRequest { expected_length: Some(6 << 20), ..request() };
    let (chunks, devices) = (rig.chunks.clone(), std::sync::Arc::clone(&rig.devices));
    let writing = tokio::spawn(async move { chunks.write(announced, pieces).await });
    devices.until("the first chunk is stored", |devices| devices.stored().len() == 3).await;
    drop(sender);
    assert!(matches!(writing.await.unwrap(), Err(WriteError::LengthMismatch { .. })));
    devices.until("it is deleted", |devices| devices.stored().is_empty()).await;
}

/// Returns settings that turn any body with a pause into a registered upload of several chunks.
pub(super) fn eager_uploads() -> Settings {
    let times = Times {
        chunk_fill_max: Duration::from_millis(20),
        unregistered_max: Duration::ZERO,
        append_after: Duration::ZERO,
        ..Times::default()
    };
    Settings { times, ..Settings::default() }
}

/// Writes a body slowly enough to open an upload, and returns the result.
async fn upload(rig: &Rig) -> Result<skep_ports::Written, WriteError> {
    let (sender, pieces) = body();
    sender.send(large()).unwrap();
    let chunks = rig.chunks.clone();
    let writing = tokio::spawn(async move { chunks.write(request(), pieces).await });
    rig.groups.until("the upload is opened", |what| matches!(what, What::OpenUpload(_))).await;
    // The receiver is gone if the write has already failed.
    let _taken = sender.send(Bytes::from_static(b"the rest"));
    drop(sender);
    writing.await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_body_becomes_an_upload() {
    let rig = Rig::new(&eager_uploads());
    rig.groups.answer(|what| match what {
        What::OpenUpload(_) => Ok(meta::Done { number: 9, ..meta::Done::default() }),
        _any => Ok(meta::Done::default()),
    });
    let written = upload(&rig).await.unwrap();
    rig.commit(written).await.unwrap();
    assert_eq!(
        rig.groups.committed().pop().unwrap().from,
        Some(meta::new_content::From::Upload(9))
    );
    let proposed = rig.groups.proposed();
    let parts: Vec<u64> = proposed
        .iter()
        .filter_map(|what| if let What::AppendUpload(part) = what { Some(part.part) } else { None })
        .collect();
    assert!(
        parts.iter().copied().eq(0..u64::try_from(parts.len()).unwrap()) && !parts.is_empty(),
        "{parts:?}"
    );
    rig.settle().await;
    assert!(rig.devices.deleted().is_empty(), "the group has all of it");
    assert!(
        !rig.groups.proposed().iter().any(|what| matches!(what, What::AbortUpload(_))),
        "an upload that is a file is not aborted"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_an_unknown_answer_nothing_is_deleted() {
    let rig = Rig::new(&eager_uploads());
    rig.groups.answer(|what| match what {
        What::AppendUpload(_) => Err(ProposeError::Unknown { why: "injected fault".to_owned() }),
        _any => Ok(meta::Done { number: 9, ..meta::Done::default() }),
    });
    let failed = upload(&rig).await;
    assert!(
        matches!(failed, Err(WriteError::Metadata(ProposeError::Unknown { .. }))),
        "{failed:?}"
    );
    rig.settle().await;
    assert!(
        rig.devices.deleted().is_empty(),
        "the group may reference these shards: {:?}",
        rig.devices.deleted()
    );
    assert!(!rig.devices.stored().is_empty());
    let is_abort = |what: &What| matches!(what, What::AbortUpload(abort) if abort.upload == 9);
    assert!(rig.groups.proposed().iter().any(is_abort), "the group frees what it may have");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_refusal_everything_is_deleted() {
    let rig = Rig::new(&eager_uploads());
    rig.groups.answer(|what| match what {
        What::OpenUpload(_) => Ok(meta::Done { number: 9, ..meta::Done::default() }),
        What::AppendUpload(_) => Err(ProposeError::Rejected(meta::Rejection::default())),
        _any => Ok(meta::Done::default()),
    });
    let failed = upload(&rig).await;
    assert!(matches!(failed, Err(WriteError::Metadata(ProposeError::Rejected(_)))), "{failed:?}");
    rig.groups
        .until(
            "the upload is aborted",
            |what| matches!(what, What::AbortUpload(abort) if abort.upload == 9),
        )
        .await;
    rig.devices.until("what was written is deleted", |devices| devices.stored().is_empty()).await;
}

/// The budget fits one chunk. A slow client holds it only until its partial chunk is stored.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partial_chunk_of_a_slow_client_is_stored_to_release_memory() {
    let times = Times { chunk_fill_max: Duration::from_millis(100), ..Times::default() };
    let rig = Rig::new(&Settings { budget_bytes: 8 << 20, times, ..Settings::default() });
    let (sender, pieces) = body();
    sender.send(large()).unwrap();
    let chunks = rig.chunks.clone();
    let trickling = tokio::spawn(async move { chunks.write(request(), pieces).await });
    rig.devices
        .until("the trickling client's chunk is cut and stored", |devices| {
            devices.stored().len() >= 3
        })
        .await;
    let other = Bytes::from(vec![7; 1 << 20]);
    let stored = rig.store(&other).await.remove(0);
    assert_eq!(
        rig.read(&stored, 0..1 << 20).await.unwrap(),
        other,
        "another client is not blocked"
    );
    sender.send(Bytes::from_static(b"the end")).unwrap();
    drop(sender);
    rig.commit(trickling.await.unwrap().unwrap()).await.unwrap();
    let Some(meta::new_content::From::Chunks(list)) = rig.groups.committed().pop().unwrap().from
    else {
        panic!("no chunks")
    };
    let lengths: Vec<u32> = list.chunks.iter().map(|chunk| chunk.length).collect();
    assert_eq!(
        (lengths.first(), lengths.iter().sum::<u32>()),
        (Some(&300_001), 300_008),
        "cut where it stopped: {lengths:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_bodies_stay_inline_and_get_an_md5_on_request() {
    let rig = Rig::new(&Settings::default());
    let asked = ContentWriteRequest { want_md5: true, ..request() };
    for length in [0, 5, 4_096, 4_097, 300_001] {
        let bytes = large().slice(..length);
        let written = rig.chunks.write(asked.clone(), at_once(&bytes)).await.unwrap();
        assert_eq!(
            written.md5,
            Some(<md5::Md5 as md5::Digest>::digest(&bytes).into()),
            "{length} bytes"
        );
        assert_eq!(written.blake3, skep_placement::chunk::hash(&bytes), "{length} bytes");
        rig.commit(written).await.unwrap();
        let content = rig.groups.committed().pop().unwrap();
        let inlined = matches!(
            &content.from,
            Some(meta::new_content::From::Inlined(inlined)) if *inlined == bytes
        );
        assert_eq!(inlined, length <= 4_096, "{length} bytes");
    }
    let written = rig.write(at_once(&large())).await.unwrap();
    assert_eq!(written.md5, None, "not asked for, not computed");
}

#[tokio::test]
async fn a_commit_names_the_shards_that_are_missing() {
    let rig = Rig::new(&Settings { profile: "2+2", ..Settings::default() });
    rig.devices.set(rig.set[3], DeviceFault::Silent);
    let stored = rig.store(&large()).await.remove(0);
    assert_eq!((code(&stored), stored.missing), ((2, 2), 0b1000));
}

#[tokio::test]
async fn a_write_to_a_new_datasource_waits_for_the_map() {
    let rig = Rig::new(&Settings::default());
    let datasource = DatasourceId(3);
    let write = |bytes: &Bytes| {
        rig.chunks.write(ContentWriteRequest { datasource, ..request() }, at_once(bytes))
    };
    let mut inline = write(&Bytes::from_static(b"small"));
    let mut chunked = write(&large());
    let mut completion = rig.chunks.check_upload(datasource, 1);
    assert!((&mut inline).now_or_never().is_none(), "the small write waits");
    assert!((&mut chunked).now_or_never().is_none(), "the large write waits");
    assert!((&mut completion).now_or_never().is_none(), "the completion waits");
    assert!(!rig.maps.wait_for(datasource, Duration::ZERO).await, "the wait has a limit");

    let mut newer = map(&Settings::default(), 2, 1, None);
    newer.datasources.insert(datasource, newer.datasources[&DATASOURCE].clone());
    rig.maps.publish(newer);
    let _inlined = inline.await.unwrap();
    let _written = chunked.await.unwrap();
    assert!(rig.devices.stored().len() >= 2, "a write quorum of shards is stored");
}

#[tokio::test]
async fn more_chunks_are_in_flight_if_syncs_are_slow() {
    let rig = Rig::new(&Settings { budget_bytes: 168 << 20, ..Settings::default() });
    let usage = DeviceUsage { device: 1, sync_micros: 8_000, ..DeviceUsage::default() };
    rig.health.record_ping(NodeId(1), &[], Ok(vec![usage]));
    // No chunk becomes durable, and no device is given up as slow.
    rig.health.note_latency(Duration::from_secs(60));
    rig.set[1..].iter().for_each(|device| rig.devices.set(*device, DeviceFault::Silent));
    tokio::select! {
        _ended = rig.write(at_once(&vec![7; 40 << 20].into())) => panic!("the devices hang"),
        () = rig.devices.until("eight chunks", |devices| devices.stored().len() == 8) => {}
    }
}
