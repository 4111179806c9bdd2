//! Adds devices, drains them and declares them lost.
//!
//! Invariant: the id of a lost device is never used again.

use skep_placement::ids::{DeviceId, NodeId};
use skep_placement::limits::DEVICES_MAX;

use super::node;
use super::operator::capacity::{self, Redundancy};
use super::operator::succession;
use crate::keys::{DeviceKey, DeviceNonceKey};
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::Direction;
use crate::wire::meta::v1::{
    AddDevice, DeviceRecord, DeviceState, Done, RejectionCode, SetDeviceOut, SetDeviceState,
};

/// Adds a device. A device folder that was added before, identified by its nonce, keeps its id.
pub(crate) fn add(transaction: &mut Transaction<'_>, command: &AddDevice) -> Result<Done, Stop> {
    let device = required(command.device.as_ref(), "device")?;
    let owner = node::existing(transaction, NodeId(device.node))?;
    let nonce = id(&command.nonce, "nonce")?;
    let Some(known) = transaction.get(&DeviceNonceKey { nonce })? else {
        succession::finish(transaction, &owner)?;
        let number = create(transaction, device.clone(), Some(&command.nonce))?;
        return Ok(Done { number, created: true, ..Done::default() });
    };
    let record = read::expect(transaction.state(), &DeviceKey { device: DeviceId(known) })?;
    if record.node != device.node {
        return Err(refuse(
            RejectionCode::Forbidden,
            format!("device {known} belongs to node {}", record.node),
        ));
    }
    Ok(Done { number: known, ..Done::default() })
}

/// Stores a device under a newly allocated id, and returns that id.
pub(crate) fn create(
    transaction: &mut Transaction<'_>,
    device: DeviceRecord,
    nonce: Option<&[u8]>,
) -> Result<u64, Stop> {
    check_weight(device.weight)?;
    text(&device.label, "label of the device", limits::TEXT_BYTES_MAX)?;
    let number = cluster::next(transaction, |cluster| &mut cluster.next_device)?;
    // Count the rows to enforce the limit. The new id cannot serve as the count, because the
    // recovery of a group skips ids.
    let devices = read::rows::<DeviceKey>(transaction.state(), &[], Direction::Forward)
        .try_fold(0, |count, row| row.map(|_device| count + 1))?;
    if devices >= DEVICES_MAX {
        return Err(refuse(
            RejectionCode::LimitReached,
            format!("the cluster already has {DEVICES_MAX} devices, including lost ones"),
        ));
    }
    if let Some(nonce) = nonce {
        let key = DeviceNonceKey { nonce: id(nonce, "nonce")? };
        if transaction.get(&key)?.is_some() {
            return Err(invalid("two devices have the same nonce"));
        }
        transaction.put(&key, &number);
    }
    let record = DeviceRecord {
        id: number,
        state: DeviceState::Active.into(),
        added_at: transaction.stamp(),
        ..device
    };
    transaction.put(&DeviceKey { device: DeviceId(number) }, &record);
    Ok(number)
}

/// Drains a device, reactivates it, or declares it lost.
pub(crate) fn set_state(
    transaction: &mut Transaction<'_>,
    command: &SetDeviceState,
) -> Result<Done, Stop> {
    let (key, mut record) = find(transaction, command.device)?;
    if command.state() != DeviceState::Lost {
        check_not_lost(&record)?;
    }
    record.state = command.state;
    match command.state() {
        DeviceState::Unspecified => return Err(invalid("the device state is not specified")),
        DeviceState::Active => transaction.put(&key, &DeviceRecord { leaving_since: 0, ..record }),
        DeviceState::Draining => capacity::put(transaction, &key, &record, Redundancy::Keep)?,
        DeviceState::Lost => transaction.put(&key, &record),
    }
    Ok(Done { number: command.device, ..Done::default() })
}

/// Returns a device's key and record. Rejects the command if the device is unknown.
pub(crate) fn find(
    transaction: &Transaction<'_>,
    device: u64,
) -> Result<(DeviceKey, DeviceRecord), Stop> {
    let key = DeviceKey { device: DeviceId(device) };
    let unknown = || refuse(RejectionCode::NotFound, format!("there is no device {device}"));
    let record = transaction.get(&key)?.ok_or_else(unknown)?;
    Ok((key, record))
}

pub(crate) fn check_not_lost(record: &DeviceRecord) -> Result<(), Stop> {
    if record.state() == DeviceState::Lost {
        let detail = format!("device {} was declared lost; add it again under a new id", record.id);
        return Err(refuse(RejectionCode::Stale, detail));
    }
    Ok(())
}

pub(crate) fn check_weight(weight: u64) -> Result<(), Stop> {
    if weight == 0 || u32::try_from(weight).is_err() {
        let most = u32::MAX;
        return Err(invalid(format!("invalid device weight {weight}; it must be 1 to {most} GiB")));
    }
    Ok(())
}

/// Records that a device has been unresponsive for longer than the grace period, or that it answers
/// again.
pub(crate) fn set_out(
    transaction: &mut Transaction<'_>,
    command: &SetDeviceOut,
) -> Result<Done, Stop> {
    let key = DeviceKey { device: DeviceId(command.device) };
    let record = transaction.get(&key)?.ok_or_else(|| {
        refuse(RejectionCode::NotFound, format!("there is no device {}", command.device))
    })?;
    transaction.put(&key, &DeviceRecord { out: command.out, ..record });
    Ok(Done::default())
}
