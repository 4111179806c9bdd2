//! `device/id`: devices. `device-nonce/nonce` recognizes a device folder that was added before.

use skep_placement::ids::DeviceId;

use crate::keys::state_key;
use crate::wire::meta::v1::DeviceRecord;

state_key!(
    /// The key of a device record.
    DeviceKey {
        /// The id of the device.
        device: DeviceId,
    } in Meta, Device holds DeviceRecord
);

state_key!(
    /// Maps a device folder's nonce to the device id.
    DeviceNonceKey {
        /// The nonce stored in the device folder.
        nonce: [u8; 16],
    } in Meta, DeviceNonce holds u64
);
