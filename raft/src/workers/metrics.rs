//! The metrics of background workers. Each has the label `worker` and describes this node.

use metrics::{counter, describe_counter, describe_gauge, gauge};

use super::{WorkUnit, WorkerReport, WorkerState};

const STATE: &str = "skep_worker_state";
const QUEUE: &str = "skep_worker_queue";
const DONE_TOTAL: &str = "skep_worker_done_total";
const RATE: &str = "skep_worker_rate";
const LIMIT: &str = "skep_worker_limit";
const ERRORS_TOTAL: &str = "skep_worker_errors_total";
const ERROR_AGE: &str = "skep_worker_last_error_age_seconds";
const PROGRESS_DONE: &str = "skep_worker_progress_done_bytes";
const PROGRESS_TOTAL: &str = "skep_worker_progress_total_bytes";
const SECONDS_LEFT: &str = "skep_worker_seconds_left";

pub(crate) fn describe() {
    describe_gauge!(STATE, "The state of a worker: 0 idle, 1 running, 2 paused.");
    describe_gauge!(QUEUE, "Items that are waiting for a worker on this node.");
    describe_counter!(DONE_TOTAL, "Bytes or items that a worker has finished.");
    describe_gauge!(RATE, "Bytes or items that a worker finishes per second.");
    describe_gauge!(LIMIT, "The limit on a worker's rate, or 0 if it has none.");
    describe_counter!(ERRORS_TOTAL, "Failures of a worker.");
    describe_gauge!(ERROR_AGE, "Seconds since a worker's last error; the status has its text.");
    describe_gauge!(PROGRESS_DONE, "Finished bytes of a worker's current work.");
    describe_gauge!(PROGRESS_TOTAL, "All bytes of a worker's current work.");
    describe_gauge!(SECONDS_LEFT, "The estimated time left of a worker, or 0 without an estimate.");
}

pub(super) fn export(report: &WorkerReport) {
    let worker = report.name.as_str();
    let set = |name: &'static str, value: u64| gauge!(name, "worker" => worker).set(value as f64);
    let state = match report.state {
        WorkerState::Idle => 0,
        WorkerState::Running => 1,
        WorkerState::Paused => 2,
    };
    set(STATE, state);
    set(QUEUE, report.queue);
    set(RATE, report.rate_per_second);
    set(LIMIT, report.limit_per_second.unwrap_or(0));
    counter!(DONE_TOTAL, "worker" => worker).absolute(report.done);
    counter!(ERRORS_TOTAL, "worker" => worker).absolute(report.errors);
    if let Some((_text, age)) = &report.last_error {
        set(ERROR_AGE, age.as_secs());
    }
    if report.name.unit() == WorkUnit::Bytes {
        set(PROGRESS_DONE, report.progress.done_bytes);
        set(PROGRESS_TOTAL, report.progress.total_bytes);
        set(SECONDS_LEFT, report.progress.seconds_left(report.rate_per_second).unwrap_or(0));
    }
}
