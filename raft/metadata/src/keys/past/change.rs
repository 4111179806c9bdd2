//! `change/index/sub`: the changes of a tree in commit order.

use crate::keys::state_key;
use crate::wire::meta::v1::ChangeRecord;

state_key!(
    /// The key of a change in the feed.
    ChangeKey {
        /// The index of the log entry that caused the change.
        index: u64,
        /// The sequence number within that log entry. Numbers increase but may have gaps.
        sub: u32,
    } in Tree, Change holds ChangeRecord
);
