//! Warns about a device that refuses writes, or soon will.
//!
//! The state "full" is not enough for that. It means that no further shard fits, but a refused
//! upload frees its shards at once. So a device can refuse every large file and never stay full.

use indicatif::HumanBytes;
use skep_chunks::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use skep_chunks::measurements::is_nearly_full;
use skep_ports::Warning;

/// Returns the warning about a device. That about full ones comes with the size of deleted files.
pub(super) fn of(usage: &DeviceUsage) -> Option<Warning> {
    let DeviceUsage { device, reason, .. } = usage;
    if let Some(percent) = usage.opening_percent {
        return Some(Warning::device_reindexing(device, percent));
    }
    match usage.condition() {
        DeviceCondition::Failed => Some(Warning::device_failed(device, reason)),
        DeviceCondition::Working if !reason.is_empty() => {
            Some(Warning::device_refuses_writes(device, reason))
        }
        DeviceCondition::Working => {
            let room = HumanBytes(usage.room_bytes.filter(|_| is_nearly_full(usage))?);
            let step = "add a disk, or delete files permanently and run `skep purge`";
            Some(Warning::device_nearly_full(
                device,
                format!(", and takes only {room} more: {step}"),
            ))
        }
        DeviceCondition::Full | DeviceCondition::Unspecified => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_named_before_it_is_full() {
        let usage = |total_mib: u64, room_mib: u64| DeviceUsage {
            condition: DeviceCondition::Working.into(),
            total_bytes: total_mib << 20,
            room_bytes: Some(room_mib << 20),
            ..DeviceUsage::default()
        };
        assert!(of(&usage(200, 15)).unwrap().text.contains("only 15.00 MiB"));
        assert!(of(&usage(100_000, 4_000)).is_some());
        assert_eq!(of(&usage(200, 60)), None);
        assert_eq!(of(&usage(100_000, 6_000)), None);
        assert!(of(&DeviceUsage { reason: "a quota".into(), ..usage(200, 60) }).is_some());
    }
}
