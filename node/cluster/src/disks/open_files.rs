//! Shares a part of the process's limit on open files among its devices.

use rustix::process::{Resource, getrlimit};
use skep_devices::device_store::limits::INDEX_FILES_MAX;

/// The number of segments that a device may keep open, however low the limit is.
const SEGMENTS_MIN: usize = 16;
/// The descriptors that all devices together get, if that is at most a quarter of the limit.
const DEVICE_FILES_MIN: usize = 2_048;

/// Returns how many segments each of a node's devices may keep open.
pub(crate) fn segments_per_device(devices: usize) -> usize {
    let limit = getrlimit(Resource::Nofile).current.and_then(|it| usize::try_from(it).ok());
    let share = device_files(limit.unwrap_or(usize::MAX)) / devices.max(1);
    share.saturating_sub(INDEX_FILES_MAX.into()).max(SEGMENTS_MIN)
}

/// Returns the descriptors for the segments and indexes of all devices.
pub fn device_files(limit: usize) -> usize {
    DEVICE_FILES_MIN.clamp(limit / 8, limit / 4)
}
