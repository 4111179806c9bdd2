//! The names of the metrics of overload control.

use metrics::describe_counter;

/// Requests and sockets that were ended to free their memory.
pub const REQUESTS_ENDED_TOTAL: &str = "skep_memory_ended_requests_total";

/// Registers the help text of every metric in this crate.
pub fn describe() {
    describe_counter!(REQUESTS_ENDED_TOTAL, "Requests and sockets ended to free their memory.");
}
