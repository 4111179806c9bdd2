//! The safety invariants of placement, shared by debug assertions, property tests and chaos tests.

use std::collections::BTreeSet;

use crate::choose::Placed;
use crate::cluster_view::ClusterView;
use crate::ids::DeviceId;
use crate::profile::{Code, FailureDomain};

/// An invariant that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// Several devices share a failure domain.
    #[error("devices {devices:?} share a failure domain ({domain})")]
    SharedDomain {
        /// The devices in that domain.
        devices: Vec<DeviceId>,
        /// The kind of failure domain.
        domain: FailureDomain,
    },
    /// A device is not in the view.
    #[error("device {0} is not in the view")]
    UnknownDevice(DeviceId),
    /// The number of devices differs from the number of shards.
    #[error("{found} devices for {expected} shards")]
    WrongLength {
        /// The number of devices.
        found: usize,
        /// The number of shards in the code.
        expected: usize,
    },
    /// The list of missing shards is unsorted, has duplicates or has an index out of range.
    #[error("the missing shards {0:?} are not an ascending list of the code's shards")]
    BadMissing(Vec<u8>),
    /// The chunk was acknowledged without a write quorum.
    #[error("{durable} shards are durable, {needed} are needed")]
    BelowQuorum {
        /// The number of durable shards.
        durable: usize,
        /// The write quorum (w).
        needed: usize,
    },
}

/// Checks that all devices are in different failure domains.
///
/// # Errors
/// [`Violation`] if two devices share a domain or one is not in the view.
pub fn check_domains(
    view: &ClusterView,
    domain: FailureDomain,
    devices: &[DeviceId],
) -> Result<(), Violation> {
    let mut seen = BTreeSet::new();
    for device in devices {
        let own = view.domain_of(*device, domain).ok_or(Violation::UnknownDevice(*device))?;
        if !seen.insert(own) {
            let shares = |other: &&DeviceId| view.domain_of(**other, domain) == Some(own);
            return Err(Violation::SharedDomain {
                devices: devices.iter().filter(shares).copied().collect(),
                domain,
            });
        }
    }
    Ok(())
}

/// Returns true if no zone has more of these devices than an erasure code has parity shards.
pub fn survives_zone(view: &ClusterView, code: Code, devices: &[DeviceId]) -> bool {
    let zones = || devices.iter().map(|device| view.domain_of(*device, FailureDomain::Zone));
    zones().all(|zone| zones().filter(|other| *other == zone).count() <= code.parity().into())
}

/// Checks that a placement may be acknowledged: each shard has a device in a distinct domain, w
/// shards are durable, and the rest are listed as missing.
///
/// # Errors
/// [`Violation`] for the first rule that is broken.
pub fn check_placed(
    view: &ClusterView,
    domain: FailureDomain,
    placed: &Placed,
) -> Result<(), Violation> {
    let expected = usize::from(placed.code.total());
    if placed.devices.len() != expected {
        return Err(Violation::WrongLength { found: placed.devices.len(), expected });
    }
    check_domains(view, domain, &placed.devices)?;
    let ascending = placed.missing.is_sorted_by(|a, b| a < b);
    if !ascending || placed.missing.iter().any(|index| *index >= placed.code.total()) {
        return Err(Violation::BadMissing(placed.missing.clone()));
    }
    let (durable, needed) =
        (expected - placed.missing.len(), usize::from(placed.code.write_quorum()));
    if durable < needed { Err(Violation::BelowQuorum { durable, needed }) } else { Ok(()) }
}
