//! Compares where a chunk is stored with where it belongs.
//!
//! Writers, repairs and the scan after a change of the cluster all use this one comparison, so
//! they agree on which chunks need work.

use crate::cluster_view::ClusterView;
use crate::ids::DeviceId;
use crate::invariants::{Violation, check_domains};
use crate::placement_map::PlacementGroup;
use crate::profile::{Code, Profile};
use crate::repair_plan::ChunkRecord;

/// The differences between a chunk and its profile. In a mask, bit i stands for shard i.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Assessment {
    /// The mask of the shards on devices that are lost, or out (unresponsive beyond their grace
    /// period).
    pub gone: u32,
    /// The mask of the shards that belong on other devices. It is 0 if the erasure code has to
    /// change.
    pub away: u32,
    /// True if the chunk has a different erasure code from its profile, or two shards in one
    /// failure domain.
    pub below_profile: bool,
}

/// Compares a chunk with its profile and the device set of its placement group.
pub fn assess(
    view: &ClusterView,
    profile: Profile,
    group: &PlacementGroup,
    record: &ChunkRecord,
) -> Assessment {
    let mask = |holds: &dyn Fn(DeviceId) -> bool| {
        let shards = (0..record.code.total()).zip(&record.devices);
        shards.fold(0, |mask, (shard, device)| mask | (u32::from(holds(*device)) << shard))
    };
    let gone = mask(&|device| view.state(device).is_gone());
    if record.code != Code::for_chunk(profile, record.length) {
        return Assessment { gone, away: 0, below_profile: true };
    }
    let home = group.home(record.code);
    let away = mask(&|device| !home.contains(&device) || !view.state(device).keeps_places());
    let domains = check_domains(view, profile.domain, &record.devices);
    Assessment { gone, away, below_profile: matches!(domains, Err(Violation::SharedDomain { .. })) }
}
