//! Tests that a device notices when a whole segment is lost.

use super::*;

/// Damages the active segment of a running device, which must stop and then recover every shard.
async fn assert_survives(damage: impl Fn(&Path)) {
    let mut bench =
        TestDevice { compaction_interval: Duration::from_millis(1), ..TestDevice::new() };
    let store = bench.open();
    // The large shards fill more segments than the device keeps open.
    let records = [shard(1, 300), shard(2, 400_000), shard(3, 400_000), shard(4, 400_000)];
    for record in &records {
        store.put(record.clone()).await.expect("stored");
    }
    damage(&bench.segment_path("small"));
    let event = tokio::time::timeout(Duration::from_secs(20), bench.events.recv()).await;
    assert!(matches!(event, Ok(Some(DeviceEvent::Failed { .. }))), "{event:?}");
    assert!(matches!(store.put(shard(5, 300)).await, Err(PutError::Failed { .. })));
    store.crash().await;
    assert!(needs_rebuild(bench.folder.path()), "the node must open the device again");
    let store = bench.open();
    assert!(store.has_unreported_loss(), "records may be damaged too");
    for record in &records {
        assert_stored(&store, record).await;
    }
    store.put(shard(5, 300)).await.expect("stored");
}

#[tokio::test]
async fn an_open_segment_that_is_deleted_is_restored() {
    assert_survives(|path| std::fs::remove_file(path).expect("removed")).await;
}

#[tokio::test]
async fn an_open_segment_that_is_replaced_is_restored() {
    assert_survives(|path| {
        let copy = path.with_extension("copy");
        std::fs::copy(path, &copy).expect("copied");
        std::fs::rename(copy, path).expect("renamed");
    })
    .await;
}

#[tokio::test]
async fn an_open_segment_gets_its_lost_header_back() {
    assert_survives(|path| {
        let file = SystemFiles.open(path).expect("the segment");
        file.write_all_at(&[0; 8192], 0).expect("overwritten");
    })
    .await;
}

#[tokio::test]
async fn the_newest_segment_is_missed_after_a_crash() {
    for is_begun_by_recovery in [false, true] {
        let bench = TestDevice::new();
        let mut store = bench.open();
        store.put(shard(1, 300)).await.expect("stored");
        if is_begun_by_recovery {
            store.crash().await;
            let file = SystemFiles.open(&bench.segment_path("small")).expect("the segment");
            file.write_all_at(b"torn", file.length().expect("a length")).expect("appended");
            store = bench.open();
            store.put(shard(2, 300)).await.expect("stored");
        }
        assert!(!store.has_unreported_loss());
        assert!(store.take_check_request() && !store.take_check_request(), "one per opening");
        store.crash().await;
        std::fs::remove_file(bench.segment_paths().pop().expect("a segment")).expect("removed");
        assert!(bench.open().has_unreported_loss(), "{is_begun_by_recovery}");
    }
}

#[tokio::test]
async fn a_device_that_opens_without_its_index_assumes_a_loss() {
    let bench = TestDevice::new();
    let folder = bench.folder.path();
    bench.open().crash().await;
    let reports_loss = async || {
        let options = DeviceOptions { initialize: false, ..bench.options() };
        let store = bench.open_with(options).expect("the device opens");
        let has_loss = store.has_unreported_loss();
        store.note_loss_reported().await;
        store.crash().await;
        has_loss
    };
    assert!(!reports_loss().await, "an empty device has an index too");
    bench.indexes.destroy(&folder.join("index")).expect("removed");
    assert!(reports_loss().await);
    assert!(!reports_loss().await);
    crate::device_store::recovery::mark_for_rebuild(folder).expect("marked");
    assert!(reports_loss().await);
}

#[tokio::test]
async fn an_append_does_not_hide_that_a_segment_was_truncated() {
    let bench = TestDevice::new();
    let store = bench.open();
    store.put(shard(1, 3_000)).await.expect("stored");
    let file = SystemFiles.open(&bench.segment_path("small")).expect("the segment");
    file.set_length(8_300).expect("truncated");
    assert!(matches!(store.put(shard(2, 300)).await, Err(PutError::Failed { .. })));
}

/// Stores three shards, each in a segment of its own, and crashes.
async fn with_three_segments() -> (TestDevice, [ShardRecord; 3]) {
    let (bench, records) = (TestDevice::new(), [1, 2, 3].map(|number| shard(number, 400_000)));
    let store = bench.open();
    for record in &records {
        store.put(record.clone()).await.expect("stored");
    }
    store.crash().await;
    (bench, records)
}

#[tokio::test]
async fn shards_that_were_unreadable_at_one_start_are_found_again() {
    // The errors begin in the header of a segment, in that of a record, and in a payload.
    for readable_bytes in [0, 8_192, 100_000] {
        let (mut bench, records) = with_three_segments().await;
        bench.lose_index();
        bench.files.plan().readable_bytes = readable_bytes;
        bench.files.plan().read_error = Some(rustix::io::Errno::IO.raw_os_error());
        bench.open().crash().await;
        bench.files.plan().read_error = None;
        bench.taken_events();
        bench.compaction_interval = Duration::from_millis(1);
        let store = bench.open();
        let event = tokio::time::timeout(Duration::from_secs(20), bench.events.recv()).await;
        assert!(matches!(event, Ok(Some(DeviceEvent::Failed { .. }))), "{event:?}");
        store.crash().await;
        let store = bench.open();
        for record in &records {
            assert_stored(&store, record).await;
        }
        assert!(bench.segment_paths().iter().all(|it| it.extension() != Some("unread".as_ref())));
    }
}

#[tokio::test]
async fn a_segment_that_was_missing_at_one_start_is_indexed_when_it_returns() {
    let (bench, records) = with_three_segments().await;
    let (path, away) = (bench.segment_paths().remove(0), bench.folder.path().join("away"));
    std::fs::rename(&path, &away).expect("moved");
    bench.open().crash().await;
    std::fs::rename(&away, &path).expect("moved");
    assert_stored(&bench.open(), &records[0]).await;
}

also_encrypted!(
    an_open_segment_that_is_deleted_is_restored,
    an_open_segment_that_is_replaced_is_restored,
    an_open_segment_gets_its_lost_header_back,
    the_newest_segment_is_missed_after_a_crash,
    a_device_that_opens_without_its_index_assumes_a_loss,
    an_append_does_not_hide_that_a_segment_was_truncated,
    shards_that_were_unreadable_at_one_start_are_found_again,
    a_segment_that_was_missing_at_one_start_is_indexed_when_it_returns,
);

#[tokio::test]
async fn a_cancelled_rebuild_is_completed_at_the_next_opening() {
    let mut bench = TestDevice::new();
    let store = bench.open();
    let records = [shard(1, 300), shard(2, 400_000), shard(3, 400_000), shard(4, 400_000)];
    for record in &records {
        store.put(record.clone()).await.expect("stored");
    }
    store.crash().await;
    bench.lose_index();
    let cancelled = OpenProgress::default();
    cancelled.cancel();
    DeviceStore::open_watched(bench.options(), None, &cancelled).expect_err("it is cancelled");
    let progress = OpenProgress::default();
    let store = DeviceStore::open_watched(bench.options(), None, &progress).expect("it opens");
    let now = std::time::Instant::now();
    assert!(matches!(progress.percent(now), Some(1..100)));
    assert_eq!(progress.percent(now + Duration::from_secs(3_600)), None, "that would be a hang");
    for record in &records {
        assert_stored(&store, record).await;
    }
}
