//! `audit/index/sub`: the audit log of changes and rejections, in commit order.

use super::state_key;
use crate::wire::meta::v1::AuditRecord;

state_key!(
    /// The key of an audit record.
    AuditKey {
        /// The index of the log entry that wrote the record.
        index: u64,
        /// The sequence number within that log entry.
        sub: u32,
    } in Meta, Audit holds AuditRecord
);
