//! The names of the metrics of overload control.

use metrics::{counter, describe_counter};

use crate::Limit;

/// Work that a limit on load has refused or ended, by `limit`.
pub const LIMIT_REFUSALS_TOTAL: &str = "skep_limit_refusals_total";
/// Times that a limit on load has made work wait, by `limit`.
pub const LIMIT_WAITS_TOTAL: &str = "skep_limit_waits_total";
/// Requests and sockets that were ended to free their memory.
pub const REQUESTS_ENDED_TOTAL: &str = "skep_memory_ended_requests_total";

/// Registers the help text of every metric in this crate, and starts the limits' counters at 0.
pub fn describe() {
    describe_counter!(REQUESTS_ENDED_TOTAL, "Requests and sockets ended to free their memory.");
    describe_counter!(LIMIT_REFUSALS_TOTAL, "Work refused or ended because of load, by limit.");
    describe_counter!(LIMIT_WAITS_TOTAL, "Times that work waited because of load, by limit.");
    for limit in Limit::ALL {
        counter!(LIMIT_REFUSALS_TOTAL, "limit" => limit.name()).increment(0);
        counter!(LIMIT_WAITS_TOTAL, "limit" => limit.name()).increment(0);
    }
}
