//! `surplus/instance/shard/device`: the surplus list, which holds the old copies of moved shards.

use skep_placement::ids::{DeviceId, InstanceId};

use crate::keys::state_key;
use crate::wire::meta::v1::{ShardCopy, SurplusRecord};

state_key!(
    /// A copy on the surplus list.
    SurplusKey {
        /// The id of the instance.
        instance: InstanceId,
        /// The index of the shard.
        shard: u32,
        /// The device that holds the copy.
        device: DeviceId,
    } in Data, Surplus holds SurplusRecord
);

impl From<ShardCopy> for SurplusKey {
    fn from(copy: ShardCopy) -> Self {
        let instance = copy.instance.unwrap_or_default().into();
        Self { instance, shard: copy.shard, device: DeviceId(copy.device) }
    }
}
