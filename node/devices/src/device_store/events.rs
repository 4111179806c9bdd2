//! Notifications from a device to its node.

use skep_placement::ids::DeviceId;
use tokio::sync::mpsc;

use super::metrics;
use super::record::Location;
use super::shard::ShardKey;

/// An event on a device that may require action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceEvent {
    /// A record is damaged. Its shard should be rebuilt from the other shards.
    Corrupt {
        /// The device that holds the record.
        device: DeviceId,
        /// The affected shard, if known.
        shard: Option<ShardKey>,
        /// The record's location on the device.
        location: Location,
    },
    /// The device no longer accepts writes.
    Failed {
        /// The failed device.
        device: DeviceId,
        /// The cause of the failure.
        reason: String,
    },
    /// The index was rebuilt from the segments.
    IndexRebuilt {
        /// The device that the index belongs to.
        device: DeviceId,
        /// The number of shards found.
        shards: u64,
    },
}

/// Sends events without blocking. If the channel is full, the event is counted and dropped.
#[derive(Clone, Debug)]
pub(super) struct Events {
    pub(super) device: DeviceId,
    pub(super) sender: Option<mpsc::Sender<DeviceEvent>>,
}

impl Events {
    pub(super) fn send(&self, event: DeviceEvent) {
        match &event {
            DeviceEvent::Corrupt { device, shard, location } => {
                let shard = shard.map(|key| key.to_string());
                tracing::warn!(
                    %device,
                    shard,
                    segment = location.segment,
                    offset = location.offset,
                    "a stored record is damaged"
                );
            }
            DeviceEvent::Failed { device, reason } => {
                tracing::error!(%device, reason, "the device no longer accepts writes");
            }
            DeviceEvent::IndexRebuilt { device, shards } => {
                tracing::info!(%device, shards, "the device's index was rebuilt");
            }
        }
        if let Some(sender) = &self.sender
            && sender.try_send(event).is_err()
        {
            metrics::counter(metrics::EVENTS_DROPPED, self.device).increment(1);
        }
    }
}
