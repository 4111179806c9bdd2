//! The names of the device store's failpoints. With the `failpoints` feature, each can crash or
//! disturb the process at one step of the sequence write, sync, index, acknowledge.

/// Before the first byte of a record is written.
pub(super) const BEFORE_WRITE: &str = "device-before-write";
/// After a batch is written, before its fdatasync.
pub(super) const BEFORE_SYNC: &str = "device-before-sync";
/// After the fdatasync, before the batch is in the index.
pub(super) const BEFORE_INDEX: &str = "device-before-index";
/// After the batch is in the index, before any reply is sent.
pub(super) const BEFORE_ACKNOWLEDGE: &str = "device-before-acknowledge";
/// After a new segment is written under its temporary name, before it is renamed.
pub(super) const SEGMENT_CREATION: &str = "device-segment-creation";
/// After a deletion is durable, before the payload is punched.
pub(super) const DELETE: &str = "device-delete";

/// Every failpoint of this module.
pub const FAILPOINTS: &[&str] =
    &[BEFORE_WRITE, BEFORE_SYNC, BEFORE_INDEX, BEFORE_ACKNOWLEDGE, SEGMENT_CREATION, DELETE];

/// Skips the fdatasync but reports success, so tests can prove that they detect the data loss.
pub const SKIP_SYNC: &str = "device-skip-sync";
