//! Compares where a chunk is stored with where it belongs.
//!
//! Writers, repairs and the scan after a change of the cluster all use this one comparison, so
//! they agree on which chunks need work.

use crate::cluster_view::ClusterView;
use crate::ids::DeviceId;
use crate::invariants::{Violation, check_domains, survives_zone};
use crate::placement_map::PlacementGroup;
use crate::pool_layout::Scheme;
use crate::profile::Code;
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
    /// failure domain, or if even its home has too many of them in one zone.
    pub below_profile: bool,
    /// True if the chunk is away or below its profile, but survives all that its scheme promises,
    /// and has no shard on a device that is leaving. Such a chunk can wait for room indefinitely.
    pub harmless: bool,
}

/// Compares a chunk with its scheme and the device set of its placement group.
pub fn assess(
    view: &ClusterView,
    scheme: Scheme,
    group: &PlacementGroup,
    record: &ChunkRecord,
) -> Assessment {
    let Scheme { profile, protects_zones } = scheme;
    let mask = |holds: &dyn Fn(DeviceId) -> bool| {
        let shards = (0..record.code.total()).zip(&record.devices);
        shards.fold(0, |mask, (shard, device)| mask | (u32::from(holds(*device)) << shard))
    };
    let gone = mask(&|device| view.state(device).is_gone());
    let leaving = mask(&|device| !view.state(device).keeps_places());
    let domains = check_domains(view, profile.domain, &record.devices);
    let shares_domain = matches!(domains, Err(Violation::SharedDomain { .. }));
    let needs_zone = protects_zones && !survives_zone(view, record.code, &record.devices);
    let is_safe = record.code.parity() >= profile.code.parity()
        && leaving == 0
        && !shares_domain
        && !needs_zone;
    if record.code != Code::for_chunk(profile, record.length) {
        return Assessment { gone, away: 0, below_profile: true, harmless: is_safe };
    }
    let home = group.home(record.code);
    let away = leaving | mask(&|device| !home.contains(&device));
    let below_profile = shares_domain || (needs_zone && away == 0);
    Assessment { gone, away, below_profile, harmless: is_safe && away != 0 }
}
