//! The names and units of this crate's metrics. Each label has a fixed set of values.
//!
//! The metrics of every request keep their handles, so the recorder must be installed before the
//! first request.

use std::sync::OnceLock;
use std::time::Duration;

use http::StatusCode;
use metrics::{
    Counter, Histogram, Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge,
    histogram,
};
use skep_placement::ids::GroupId;
use skep_ports::outside::OUTSIDE_FAILURES;
use skep_ports::protocols::Interface;

const REQUESTS: &str = "skep_api_requests_total";
const REQUEST_SECONDS: &str = "skep_api_request_seconds";
const BYTES_IN: &str = "skep_api_received_bytes_total";
const BYTES_OUT: &str = "skep_api_sent_bytes_total";
const CONNECTIONS: &str = "skep_api_connections";
const SIGN_INS: &str = "skep_api_sign_ins_total";
const JOBS_RUNNING: &str = "skep_api_jobs_running";
const JOBS_ENDED: &str = "skep_api_jobs_ended_total";
const THUMBNAILS: &str = "skep_api_thumbnails_made_total";
const FEED_QUERIES: &str = "skep_api_feed_queries_total";
const FEED_PAGES_SHARED: &str = "skep_api_feed_pages_shared_total";
const REFUSALS: &str = "skep_api_refusals_total";
const AUDITED_READS: &str = "skep_api_audited_reads_total";

const STATUS_CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

/// Registers the help text of every metric. The node calls this once.
pub fn describe() {
    describe_counter!(
        REQUESTS,
        "Requests served, by interface and outcome. 5xx means that the server failed."
    );
    describe_histogram!(
        REQUEST_SECONDS,
        Unit::Seconds,
        "Time until the response headers, by interface."
    );
    describe_counter!(BYTES_IN, Unit::Bytes, "Bytes of file contents received.");
    describe_counter!(BYTES_OUT, Unit::Bytes, "Bytes of file contents sent.");
    describe_gauge!(CONNECTIONS, "Open client connections.");
    describe_counter!(SIGN_INS, "Authentication attempts, by kind and result.");
    describe_counter!(THUMBNAILS, "Images that this node has tried to scale down.");
    describe_counter!(OUTSIDE_FAILURES, "Failed attempts to use an outside server, by its kind.");
    describe_counter!(FEED_QUERIES, "Queries of groups by sockets, change streams and polls.");
    describe_counter!(FEED_PAGES_SHARED, "Pages of changes that were delivered without a query.");
    describe_gauge!(JOBS_RUNNING, "Jobs running on this node.");
    describe_counter!(JOBS_ENDED, "Jobs finished on this node, by result.");
    describe_counter!(
        REFUSALS,
        "Requests refused by the gateway, by whether they reached the audit log."
    );
    describe_counter!(AUDITED_READS, "Reads to be audited, by whether they reached the audit log.");
}

/// Counts a request under the class of `status`.
pub(crate) fn request(interface: Interface, status: StatusCode) {
    static COUNTS: [[OnceLock<Counter>; STATUS_CLASSES.len()]; Interface::COUNT] =
        [const { [const { OnceLock::new() }; STATUS_CLASSES.len()] }; _];
    let class = usize::from(status.as_u16() / 100).clamp(1, STATUS_CLASSES.len()) - 1;
    let (face, status) = (interface.label(), STATUS_CLASSES[class]);
    COUNTS[interface as usize][class]
        .get_or_init(|| counter!(REQUESTS, "face" => face, "status" => status))
        .increment(1);
}

/// Records the time until the headers of a response.
pub(crate) fn answered_after(interface: Interface, took: Duration) {
    static TIMES: [OnceLock<Histogram>; Interface::COUNT] = [const { OnceLock::new() }; _];
    TIMES[interface as usize]
        .get_or_init(|| histogram!(REQUEST_SECONDS, "face" => interface.label()))
        .record(took.as_secs_f64());
}

/// Counts an image that was scaled down or found unsuitable.
pub(crate) fn thumbnail_made() {
    counter!(THUMBNAILS).increment(1);
}

pub(crate) fn feed_queried() {
    counter!(FEED_QUERIES).increment(1);
}

pub(crate) fn feed_page_shared() {
    counter!(FEED_PAGES_SHARED).increment(1);
}

/// Counts uploaded content bytes.
pub(crate) fn received(bytes: u64) {
    static BYTES: OnceLock<Counter> = OnceLock::new();
    BYTES.get_or_init(|| counter!(BYTES_IN)).increment(bytes);
}

/// Counts downloaded content bytes.
pub(crate) fn sent(bytes: u64) {
    static BYTES: OnceLock<Counter> = OnceLock::new();
    BYTES.get_or_init(|| counter!(BYTES_OUT)).increment(bytes);
}

/// A guard that counts a connection as open until it is dropped.
#[derive(Debug)]
pub(crate) struct OpenConnection;

impl OpenConnection {
    pub(crate) fn new() -> Self {
        gauge!(CONNECTIONS).increment(1.0);
        Self
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        gauge!(CONNECTIONS).decrement(1.0);
    }
}

/// Counts an authentication attempt.
pub(crate) fn sign_in(kind: &'static str, accepted: bool) {
    static TOKENS: OnceLock<Counter> = OnceLock::new();
    let result = if accepted { "accepted" } else { "refused" };
    let look_up = || counter!(SIGN_INS, "kind" => kind, "result" => result);
    if accepted && kind == "token" {
        TOKENS.get_or_init(look_up).increment(1);
    } else {
        look_up().increment(1);
    }
}

/// A guard that counts a job as running on this node until it is dropped.
#[derive(Debug)]
pub(crate) struct RunningJob;

impl RunningJob {
    pub(crate) fn new() -> Self {
        gauge!(JOBS_RUNNING).increment(1.0);
        Self
    }
}

impl Drop for RunningJob {
    fn drop(&mut self) {
        gauge!(JOBS_RUNNING).decrement(1.0);
    }
}

/// Counts a job that finished on this node.
pub(crate) fn job_ended(result: &'static str) {
    counter!(JOBS_ENDED, "result" => result).increment(1);
}

/// Counts refusals or reads that were written to the audit log, or dropped before they reached it.
pub(crate) fn queued_audit_lines(group: GroupId, audited: bool, count: usize) {
    let name = if group == GroupId::SYSTEM { REFUSALS } else { AUDITED_READS };
    let count = u64::try_from(count).unwrap_or(u64::MAX);
    counter!(name, "audit" => if audited { "written" } else { "dropped" }).increment(count);
}
