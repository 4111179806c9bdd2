//! The commands for people, shares, security policies and the audit log. They make the same REST
//! calls as the web page, but over the RPC port and as the operator.

pub(super) mod account;
pub(super) mod audit;
pub(super) mod cell;
pub(super) mod connector;
pub(super) mod deletion;
pub(super) mod group;
mod hand_over;
pub(super) mod invite;
pub(super) mod link;
pub(super) mod policy;
pub(super) mod role;
pub(super) mod s3_key;
pub(super) mod token;
pub(super) mod user;

use std::time::{SystemTime, UNIX_EPOCH};

const DAY_SECONDS: u64 = 24 * 3_600;

fn now_seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Returns the `AccessEnd` of a share that lasts this many days. It is 0 for one without an end.
fn access_end(days: Option<u32>) -> String {
    days.map_or(0, |days| now_seconds() + u64::from(days) * DAY_SECONDS).to_string()
}
