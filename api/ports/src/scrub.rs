//! The report about the checks of stored data.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The last comparison of a group's replicas, and the current or last pass over its shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScrubStatus {
    /// The group's id.
    pub group: u64,
    /// True while a requested scrub or a comparison is unfinished.
    pub pending: bool,
    /// The number of passes that have begun.
    pub passes: u64,
    /// The bytes of file data that the pass has checked.
    pub done_bytes: u64,
    /// The bytes of file data that it checks in all.
    pub total_bytes: u64,
    /// The shards with wrong bytes that it has found.
    pub damaged_shards: u64,
    /// The shards that it has not found on their devices.
    pub absent_shards: u64,
    /// The shards that it has skipped, because their devices did not answer.
    pub unread_shards: u64,
    /// The end of the pass in seconds since the Unix epoch, if it has ended.
    pub finished_at: Option<u64>,
    /// The log index at which the replicas were last compared, or 0.
    pub compared_index: u64,
    /// The number of replicas that agreed there and have not restarted since.
    pub equal_replicas: usize,
}
