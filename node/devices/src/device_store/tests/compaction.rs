//! Tests that compaction reclaims space, and that a crash at any step neither loses nor resurrects
//! a shard.

use futures_util::future::join_all;

use super::*;

const LIMIT: Duration = Duration::from_secs(60);
const SMALL: u32 = 3_000;
const LARGE: u32 = 66_000;
/// The reclaimable space in these tests is above this value before compaction and below it after.
const RECLAIMED: u64 = 128 * 1024;

/// Stores test shards concurrently, given their numbers and lengths.
async fn put_all(store: &DeviceStore, shards: impl IntoIterator<Item = (u64, u32)>) {
    let puts = shards.into_iter().map(|(number, length)| store.put(shard(number, length)));
    join_all(puts).await.into_iter().for_each(|stored| stored.expect("stored"));
}

async fn delete_all(store: &DeviceStore, numbers: impl IntoIterator<Item = u64>) {
    let deletions = numbers.into_iter().map(|number| store.delete(key(number)));
    join_all(deletions).await.into_iter().for_each(|deleted| assert_eq!(deleted, Ok(true)));
}

async fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let started = std::time::Instant::now();
    while !condition() {
        assert!(started.elapsed() < LIMIT, "{what} takes too long");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn space_of_deleted_shards_is_reclaimed() {
    let mut bench = TestDevice::new();
    let store = bench.open();
    let length = |number: u64| {
        [5_000, 9_000, 40_000, 70_000, 300_000][usize::try_from(number % 5).expect("below 5")]
    };
    let numbers = 0..500;
    put_all(&store, numbers.clone().map(|number| (number, length(number)))).await;
    // Delete four out of five shards of each size.
    delete_all(&store, numbers.clone().filter(|number| number / 5 % 5 != 0)).await;
    let left: Vec<u64> = numbers.filter(|number| number / 5 % 5 == 0).collect();
    let live_bytes: u64 = left.iter().map(|number| u64::from(length(*number))).sum();
    assert_eq!(store.usage().expect("a usage").live_bytes, live_bytes);
    store.close().await.expect("closed");
    let store = bench.compacting().expect("opens");
    let segment_bytes = bench.options().segment_bytes;
    wait_until("giving the space back", || {
        let usage = store.usage().expect("a usage");
        usage.allocated_bytes < live_bytes + live_bytes / 10 + segment_bytes / 2
    })
    .await;
    store.close().await.expect("closed");
    bench.lose_index();
    let store = bench.open();
    assert_eq!(store.usage().expect("a usage").records, left.len() as u64);
    for number in left {
        assert_stored(&store, &shard(number, length(number))).await;
    }
    assert!(
        !bench.taken_events().iter().any(|event| matches!(event, DeviceEvent::Corrupt { .. })),
        "nothing is damaged"
    );
}

#[tokio::test]
async fn a_segment_without_headers_is_removed_once_it_has_no_live_records() {
    let mut bench = TestDevice::new();
    let store = bench.open();
    put_all(&store, [(1, 300_000), (2, SMALL)]).await;
    store.close().await.expect("closed");
    let path = bench.segment_path("large");
    let file = SystemFiles.open(&path).expect("the segment");
    file.write_all_at(&[0; 8192], 0).expect("overwritten");
    let store = bench.compacting().expect("opens");
    delete_all(&store, [1]).await;
    wait_until("the removal", || !path.exists()).await;
    store.put(shard(3, LARGE)).await.expect("stored");
    store.close().await.expect("closed");
    bench.lose_index();
    let store = bench.open();
    assert_stored(&store, &shard(2, SMALL)).await;
    assert_stored(&store, &shard(3, LARGE)).await;
}

/// Returns the number, length and deletion flag of each shard in the tests below.
fn few() -> impl Iterator<Item = (u64, u32, bool)> {
    (0..40).map(|number| {
        (number, if number % 4 == 3 { LARGE } else { SMALL }, number % 8 > 1 && number != 11)
    })
}

/// Returns a device on which each class has a mostly dead segment with some live records.
async fn device_to_compact() -> TestDevice {
    let bench = TestDevice::new();
    bench.files.plan().is_unpunchable = true;
    let store = bench.open();
    put_all(&store, few().map(|(number, length, _is_deleted)| (number, length))).await;
    delete_all(&store, few().filter(|(.., is_deleted)| *is_deleted).map(|(number, ..)| number))
        .await;
    store.close().await.expect("closed");
    bench
}

async fn check_few(store: &DeviceStore, when: &str) {
    for (number, length, is_deleted) in few() {
        if is_deleted {
            assert!(
                matches!(read_all(store, key(number)).await, Err(ReadError::NotFound)),
                "shard {number} came back {when}"
            );
        } else {
            assert!(read_all(store, key(number)).await.is_ok(), "shard {number} is lost {when}");
            assert_stored(store, &shard(number, length)).await;
        }
    }
}

/// Compacts until done or until the simulated crash. Returns whether compaction finished.
async fn compact(bench: &TestDevice) -> bool {
    // The crash may also happen during startup.
    let Ok(store) = bench.compacting() else { return false };
    let is_dead = || bench.files.plan().steps_left == Some(0);
    let is_done = || {
        store.shared.segments.emptying().is_none()
            && store.usage().expect("a usage").reclaimable_bytes < RECLAIMED
    };
    wait_until("the compaction", || is_dead() || is_done()).await;
    let is_done = is_done() && !is_dead();
    store.crash().await;
    is_done
}

#[tokio::test]
async fn crash_at_any_step_of_a_compaction_loses_nothing() {
    for steps in 0.. {
        let mut bench = device_to_compact().await;
        bench.files.plan().steps_left = Some(steps);
        let is_done = compact(&bench).await;
        bench.files.plan().steps_left = None;
        // Unsynced data survives fully, by half, with a hole, or not at all.
        let (keep, hole) = [(256, 256), (128, 256), (256, 100), (0, 0)]
            [usize::try_from(steps % 4).expect("below 4")];
        bench.files.lose_unsynced(keep, hole);
        let store = bench.open();
        check_few(&store, &format!("after a crash at step {steps}")).await;
        store.crash().await;
        bench.lose_index();
        let store = bench.open();
        check_few(&store, &format!("without the index after a crash at step {steps}")).await;
        // Later operations must not resurrect an original either.
        delete_all(&store, [0, 11]).await;
        store.put(shard(0, SMALL)).await.expect("stored");
        store.put(shard(11, LARGE)).await.expect("stored");
        store.crash().await;
        assert!(compact(&bench).await, "compaction resumes after a restart");
        bench.lose_index();
        check_few(&bench.open(), &format!("at the end after a crash at step {steps}")).await;
        if is_done {
            assert!(steps > 20, "it took {steps} steps only");
            return;
        }
    }
}

#[tokio::test]
async fn readers_get_the_right_bytes_while_segments_are_compacted() {
    let bench = device_to_compact().await;
    let store = bench.open();
    let location = |store: &DeviceStore| {
        store.shared.index.get(key(0)).expect("an index").expect("the shard").location
    };
    let before = location(&store);
    store.close().await.expect("closed");
    let store = Arc::new(bench.compacting().expect("opens"));
    let reader = {
        let store = Arc::clone(&store);
        tokio::spawn(async move {
            loop {
                for (number, length, _deleted) in few().filter(|(.., is_deleted)| !is_deleted) {
                    assert_stored(&store, &shard(number, length)).await;
                }
                if store.shared.segments.removed() >= 2 {
                    return;
                }
            }
        })
    };
    tokio::time::timeout(LIMIT, reader)
        .await
        .expect("segments are removed")
        .expect("every read is right");
    assert_ne!(location(&store), before, "the shard was moved");
}

#[tokio::test]
async fn damaged_shard_is_reported_and_does_not_block_compaction() {
    let mut bench = device_to_compact().await;
    let store = bench.open();
    let place = |number| {
        store.shared.index.get(key(number)).expect("an index").expect("the shard").location
    };
    let (payload, header) = (place(0), place(8));
    store.close().await.expect("closed");
    let path = bench.segment_path("small");
    flip_bit(&path, (payload.offset + 1_000) * 8);
    flip_bit(&path, (header.offset + 20) * 8);
    assert!(compact(&bench).await);
    let store = bench.open();
    assert!(
        matches!(read_all(&store, key(0)).await, Err(ReadError::Corrupt(RecordFault::Block(0)))),
        "it was copied as it is"
    );
    assert!(
        matches!(read_all(&store, key(8)).await, Err(ReadError::NotFound)),
        "nothing of it could be found"
    );
    assert_stored(&store, &shard(1, SMALL)).await;
    let reported = |number: u64| DeviceEvent::is_about(key(number));
    let events = bench.taken_events();
    assert!(events.iter().any(reported(0)) && events.iter().any(reported(8)), "{events:?}");
    for number in [0, 8] {
        store.put(shard(number, SMALL)).await.expect("repaired");
        assert_stored(&store, &shard(number, SMALL)).await;
    }
}

impl TestDevice {
    /// Opens the device with continuous compaction.
    fn compacting(&self) -> Result<DeviceStore, OpenError> {
        self.open_with(DeviceOptions {
            compaction_interval: Duration::from_millis(1),
            ..self.options()
        })
    }
}

impl DeviceEvent {
    /// Returns a predicate for events that report damage to the shard.
    fn is_about(key: ShardKey) -> impl Fn(&DeviceEvent) -> bool {
        move |event| {
            matches!(
                event,
                DeviceEvent::Corrupt { shard: Some(shard), .. } if *shard == key
            )
        }
    }
}

#[tokio::test]
async fn a_full_disk_frees_segments_that_are_less_than_half_dead() {
    let bench = TestDevice::new();
    let store = bench.open();
    put_all(&store, (0..100).map(|number| (number, 20_000))).await;
    delete_all(&store, (0..100).filter(|number| number % 3 == 0)).await;
    let live_bytes = store.usage().expect("a usage").live_bytes;
    store.close().await.expect("closed");
    bench.files.plan().free_bytes = Some(1 << 20);
    let store = bench.compacting().expect("opens");
    wait_until("giving the space back", || {
        (live_bytes..live_bytes / 5 * 6).contains(&store.usage().expect("a usage").allocated_bytes)
    })
    .await;
    assert_stored(&store, &shard(1, 20_000)).await;
}

#[tokio::test]
async fn a_disk_that_has_lost_its_reserve_is_still_compacted() {
    let bench = TestDevice::new();
    let store = bench.open();
    put_all(&store, (0..100).map(|number| (number, 20_000))).await;
    delete_all(&store, (0..100).filter(|number| number % 3 == 0)).await;
    store.close().await.expect("closed");
    bench.files.plan().free_bytes = Some(1 << 20);
    let mut options = bench.options();
    options.reserve_bytes = 4 << 20;
    options.compaction_interval = Duration::from_millis(1);
    let store = bench.open_with(options).expect("opens");
    wait_until("a compaction", || store.shared.segments.removed() > 0).await;
    assert_stored(&store, &shard(1, 20_000)).await;
}

/// Makes the header of a large shard unreadable.
fn spoil_header(bench: &TestDevice, store: &DeviceStore, number: u64) -> Location {
    let place = store.shared.index.get(key(number)).expect("an index").expect("the shard").location;
    let path = store.shared.segments.path(place.segment).expect("the segment");
    bench.files.plan().bad_bytes.push((path, place.offset));
    place
}

#[tokio::test]
async fn an_unreadable_segment_is_kept_and_does_not_block_the_others() {
    let mut bench = device_to_compact().await;
    let store = bench.open();
    let spoiled = spoil_header(&bench, &store, 11).segment;
    store.shared.segments.begin_emptying(spoiled).expect("marked");
    store.close().await.expect("closed");
    let store = bench.compacting().expect("opens");
    wait_until("the report", || bench.taken_events().iter().any(DeviceEvent::is_about(key(11))))
        .await;
    assert_ne!(store.shared.segments.emptying(), Some(spoiled));
    wait_until("another compaction", || store.shared.segments.removed() > 0).await;
    store.crash().await;
    bench.files.plan().bad_bytes.clear();
    bench.lose_index();
    check_few(&bench.open(), "once the segment is readable").await;
}

#[tokio::test]
async fn records_that_become_readable_beside_a_bad_header_are_indexed_once() {
    let mut bench = TestDevice::new();
    let store = bench.open();
    put_all(&store, [(1, 300_000), (2, LARGE), (3, LARGE), (4, 500_000)]).await;
    spoil_header(&bench, &store, 1);
    spoil_header(&bench, &store, 2);
    store.close().await.expect("closed");
    bench.lose_index();
    bench.open().crash().await;
    bench.files.plan().bad_bytes.pop();
    for is_rebuilt in [true, false] {
        let store = bench.compacting().expect("opens");
        // The live shards are read when the attempts have failed.
        let has_given_up = || store.shared.counts.blocks_read.load(Ordering::Relaxed) > 0;
        wait_until("the attempts", || {
            assert_eq!(store.shared.segments.removed(), 0, "the unread shard may be intact");
            store.shared.failure().is_some() || has_given_up()
        })
        .await;
        store.crash().await;
        assert_eq!(needs_rebuild(bench.folder.path()), is_rebuilt);
        let store = bench.open();
        assert_stored(&store, &shard(2, LARGE)).await;
        store.crash().await;
    }
}

also_encrypted!(
    space_of_deleted_shards_is_reclaimed,
    a_segment_without_headers_is_removed_once_it_has_no_live_records,
    crash_at_any_step_of_a_compaction_loses_nothing,
    readers_get_the_right_bytes_while_segments_are_compacted,
    damaged_shard_is_reported_and_does_not_block_compaction,
    a_full_disk_frees_segments_that_are_less_than_half_dead,
    an_unreadable_segment_is_kept_and_does_not_block_the_others,
    records_that_become_readable_beside_a_bad_header_are_indexed_once,
);
