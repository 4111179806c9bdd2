//! Tracks *closed* devices: those that are about to be retired, and on which a datasource therefore
//! records no further shards.
//!
//! Invariant: once a device is closed for a topology version, the group rejects any new shard on it
//! whose placement was chosen under that version or an older one. So if a later search finds no
//! chunk record that uses the device, none can appear afterwards, however long a writer or a mover
//! was paused. Cancelling the removal raises the topology version, so new writes can use the device
//! again.

use crate::keys::ClosedDevicesKey;
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{CloseDevices, Done, RejectionCode};

/// Closes devices for a topology and all older ones.
pub(crate) fn close(
    transaction: &mut Transaction<'_>,
    command: &CloseDevices,
) -> Result<Done, Stop> {
    if command.devices.len() > limits::INSTANCES_NAMED_MAX {
        return Err(invalid("the command lists too many devices"));
    }
    let mut record = transaction.get(&ClosedDevicesKey {})?.unwrap_or_default();
    for device in &command.devices {
        let topology = record.topologies.entry(*device).or_default();
        *topology = command.topology.max(*topology);
    }
    transaction.put(&ClosedDevicesKey {}, &record);
    Ok(Done::default())
}

/// Rejects new shards on `devices`, which were chosen for `topology`, if one of them is closed.
pub(crate) fn check<'a>(
    transaction: &Transaction<'_>,
    devices: impl IntoIterator<Item = &'a u64>,
    topology: u64,
) -> Result<(), Stop> {
    let Some(record) = transaction.get(&ClosedDevicesKey {})? else { return Ok(()) };
    let is_closed =
        |device: &&u64| record.topologies.get(*device).is_some_and(|last| topology <= *last);
    devices.into_iter().find(is_closed).map_or(Ok(()), |device| {
        let detail = format!("device {device} is being removed; write the chunk again");
        Err(refuse(RejectionCode::InstanceTooOld, detail))
    })
}
