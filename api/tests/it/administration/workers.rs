//! The registry of background workers, and the progress that the status derives from it.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use skep_metadata::wire::meta::v1::WorkerSettings;
use skep_ports::{ProgressStatus, WorkerStatus};
use skep_raft::workers::{Progress, WorkerHandle, WorkerName, WorkerReport, Workers};

fn set(workers: &Workers, settings: WorkerSettings) {
    workers.configure(&BTreeMap::from([("move".to_owned(), settings)]));
}

fn limited(limit: u64) -> WorkerSettings {
    WorkerSettings { paused: false, limit_per_second: Some(limit) }
}

#[tokio::test]
async fn a_waiting_worker_follows_new_settings_at_once() {
    let workers = Workers::default();
    let worker = workers.get(WorkerName::Move);
    set(&workers, limited(1));
    assert!(worker.try_admit(u64::MAX), "no piece is too large");
    let mut waiting = pin!(worker.admit(1));
    assert!(waiting.as_mut().now_or_never().is_none(), "the limit holds it back");
    set(&workers, WorkerSettings { paused: true, ..limited(0) });
    assert!(waiting.as_mut().now_or_never().is_none(), "the pause holds it back");
    assert!(workers.get(WorkerName::Repair).try_admit(1), "other workers continue");
    set(&workers, limited(0));
    assert!(waiting.now_or_never().is_some(), "nothing holds it back");
}

#[tokio::test]
async fn concurrent_work_shares_one_limit() {
    let workers = Workers::default();
    set(&workers, limited(1_000));
    let (worker, started) = (workers.get(WorkerName::Move), Instant::now());
    futures_util::future::join_all((0..11).map(|_| worker.admit(30))).await;
    assert!(started.elapsed() >= Duration::from_millis(300), "{:?}", started.elapsed());
}

#[test]
fn the_progress_adds_up_moves_and_repairs() {
    let row = |name| {
        let worker = WorkerHandle::unregistered(name);
        worker.set_progress(Progress { done_bytes: 0, total_bytes: 1_100 });
        worker.done(400);
        worker.failed("the disk is full");
        WorkerStatus::of(1, WorkerReport { rate_per_second: 50, ..worker.report() })
    };
    let rows = [WorkerName::Move, WorkerName::Repair, WorkerName::Scrub].map(row);
    let sum = ProgressStatus::of_cluster(&rows).unwrap();
    assert_eq!((sum.done_bytes, sum.total_bytes, sum.seconds_left), (800, 2_200, Some(14)));
    assert_eq!((rows[0].errors, rows[0].last_error.as_deref()), (1, Some("the disk is full")));
}

#[test]
fn the_queue_adds_up_the_parts_of_running_tasks() {
    let worker = WorkerHandle::unregistered(WorkerName::Compaction);
    let (mut first, second) = (worker.queue_part(5), worker.queue_part(20));
    first.set(3);
    worker.set_queue(100);
    assert_eq!(worker.report().queue, 123);
    drop(second);
    assert_eq!(worker.report().queue, 103);
}
