//! Names of the device store's metrics; each carries the label [`LABEL_DEVICE`].

use ::metrics::{Counter, Unit, describe_counter};
use skep_placement::ids::DeviceId;

/// The id of the device.
pub const LABEL_DEVICE: &str = "device";
/// Counter: 64 KiB shard blocks that were read and passed their checksum.
pub const SHARD_BLOCKS_READ: &str = "skep_device_shard_blocks_read_total";
/// Counter, bytes: record bytes written, headers and checksums included.
pub const BYTES_WRITTEN: &str = "skep_device_written_bytes_total";
/// Counter: calls of fdatasync on segments.
pub const FSYNCS: &str = "skep_device_fsyncs_total";
/// Counter: shards whose write was acknowledged.
pub const SHARDS_WRITTEN: &str = "skep_device_shards_written_total";
/// Counter: shards that were deleted.
pub const SHARDS_DELETED: &str = "skep_device_shards_deleted_total";
/// Counter: corrupt records found by a read or a scan.
pub const RECORDS_CORRUPT: &str = "skep_device_records_corrupt_total";
/// Counter: events dropped because the channel was full.
pub const EVENTS_DROPPED: &str = "skep_device_events_dropped_total";
/// Counter: failed attempts to punch out a deleted payload.
pub const PUNCHES_FAILED: &str = "skep_device_punches_failed_total";

/// Registers the help texts. The node calls this once.
pub fn describe() {
    describe_counter!(SHARD_BLOCKS_READ, "64 KiB shard blocks read and verified, by device.");
    describe_counter!(
        BYTES_WRITTEN,
        Unit::Bytes,
        "Bytes of records written, headers and checksums included, by device."
    );
    describe_counter!(FSYNCS, "Calls of fdatasync on segments, by device.");
    describe_counter!(SHARDS_WRITTEN, "Shards whose write was acknowledged, by device.");
    describe_counter!(SHARDS_DELETED, "Shards deleted, by device.");
    describe_counter!(RECORDS_CORRUPT, "Corrupt records found by reads or scans, by device.");
    describe_counter!(
        EVENTS_DROPPED,
        "Events dropped because the queue was full, by device. The next read reports damage again."
    );
    describe_counter!(
        PUNCHES_FAILED,
        "Failed attempts to free the space of a deleted payload, by device."
    );
}

/// Returns the named counter for one device.
pub(super) fn counter(name: &'static str, device: DeviceId) -> Counter {
    ::metrics::counter!(name, LABEL_DEVICE => device.to_string())
}
