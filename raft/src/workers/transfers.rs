//! The devices between which a worker has lately rebuilt or moved shards.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use skep_placement::ids::DeviceId;

/// The time for which a device is still reported after its last transfer began. A worker has few
/// chunks in flight, so a list of only their devices would change all the time.
const SHOWN_FOR: Duration = Duration::from_secs(60);

/// The two ends of some transfers of shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transfers {
    /// The devices whose shards are being replaced. They need not be readable.
    pub sources: BTreeSet<DeviceId>,
    /// The devices that receive the new shards.
    pub targets: BTreeSet<DeviceId>,
}

/// The time of each device's last transfer.
#[derive(Debug, Default)]
pub(super) struct RecentTransfers {
    sources: BTreeMap<DeviceId, Instant>,
    targets: BTreeMap<DeviceId, Instant>,
}

impl RecentTransfers {
    pub(super) fn add(&mut self, transfers: Transfers, now: Instant) {
        self.sources.extend(transfers.sources.into_iter().map(|device| (device, now)));
        self.targets.extend(transfers.targets.into_iter().map(|device| (device, now)));
    }

    /// Forgets old transfers, and returns the others.
    pub(super) fn current(&mut self, now: Instant) -> Transfers {
        let recent = |times: &mut BTreeMap<DeviceId, Instant>| {
            times.retain(|_, at| now - *at < SHOWN_FOR);
            times.keys().copied().collect()
        };
        Transfers { sources: recent(&mut self.sources), targets: recent(&mut self.targets) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_forgotten_some_time_after_its_last_transfer() {
        let (mut recent, start) = (RecentTransfers::default(), Instant::now());
        let to = |id| Transfers { sources: [DeviceId(1)].into(), targets: [DeviceId(id)].into() };
        recent.add(to(2), start);
        recent.add(to(3), start + SHOWN_FOR / 2);
        assert_eq!(recent.current(start + SHOWN_FOR / 2).targets.len(), 2);
        assert_eq!(recent.current(start + SHOWN_FOR), to(3));
    }
}
