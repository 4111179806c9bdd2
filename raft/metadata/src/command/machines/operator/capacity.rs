//! Checks that the cluster has enough failure domains for the profiles of its datasources.
//!
//! A cluster may already have too few, for example while it is being set up. A change is refused
//! only if it makes the shortage worse.

use std::collections::BTreeSet;

use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::PoolId;
use skep_placement::profile::FailureDomain;

use crate::command::machines::placement;
use crate::keys::{DatasourceKey, PoolKey, StateKey};
use crate::state::machines::topology;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::store::Direction;
use crate::wire::meta::v1::{Profile, RejectionCode};

/// The choice of what to do if a change would reduce the redundancy that the storage profile `auto`
/// can provide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Redundancy {
    /// The change is refused.
    Keep,
    /// The change is accepted. Fixed profiles must still have enough failure domains.
    MayEnd,
}

/// Stores the record of a node or device, unless too few failure domains would remain.
pub(crate) fn put<K: StateKey>(
    transaction: &mut Transaction<'_>,
    key: &K,
    record: &K::Record,
    redundancy: Redundancy,
) -> Result<(), Stop> {
    let before = topology::view(transaction.state())?;
    transaction.put(key, record);
    let after = topology::view(transaction.state())?;
    // Unresponsive devices may or may not return, and the change must be safe in both cases.
    compare(transaction, (&before, &after), redundancy)?;
    compare(transaction, (&all_returned(&before), &all_returned(&after)), redundancy)
}

fn compare(
    transaction: &Transaction<'_>,
    (before, after): (&ClusterView, &ClusterView),
    redundancy: Redundancy,
) -> Result<(), Stop> {
    if domains(after, FailureDomain::Zone) == 0 && domains(before, FailureDomain::Zone) > 0 {
        return Err(refuse(
            RejectionCode::Unsafe,
            "this would take the last zone out of service, and the data would have nowhere to \
             go; first join another node or add a device",
        ));
    }
    for row in read::rows::<DatasourceKey>(transaction.state(), &[], Direction::Forward) {
        let (_key, datasource) = row?;
        let pool = read::expect(transaction.state(), &PoolKey { pool: PoolId(datasource.pool) })?;
        let stored = pool.profile.unwrap_or_default();
        let profile = placement::profile(&stored)?;
        let (name, domain, needed) = (datasource.name, profile.domain, profile.code.total());
        let left = domains(after, domain);
        if left >= domains(before, domain) || left >= usize::from(needed) {
            continue;
        }
        if !stored.automatic {
            let detail = format!(
                "datasource {name} has the profile {profile}, which needs {needed} {domain}s, but \
                 only {left} would stay in service; first add a {domain}, or choose a smaller \
                 profile with `skep datasource set-profile`"
            );
            return Err(refuse(RejectionCode::Unsafe, detail));
        }
        if redundancy == Redundancy::Keep && (left < 2 || after.auto_profile().code.parity() == 0) {
            let detail = format!(
                "the files of datasource {name} would no longer survive the loss of a {domain}; \
                 first add a {domain}, or use `remove --force` to give up that redundancy"
            );
            return Err(refuse(RejectionCode::Unsafe, detail));
        }
    }
    Ok(())
}

/// Refuses a profile that needs more failure domains than are in service.
pub(crate) fn check_profile(transaction: &Transaction<'_>, wanted: &Profile) -> Result<(), Stop> {
    if wanted.automatic {
        return Ok(());
    }
    let profile = placement::profile(wanted)?;
    let (domain, needed) = (profile.domain, profile.code.total());
    let found = domains(&topology::view(transaction.state())?, domain);
    if found >= usize::from(needed) {
        return Ok(());
    }
    let detail = format!(
        "the profile {profile} needs {needed} {domain}s, but the cluster has {found} in service; \
         first add {domain}s, or choose `auto` or a profile with fewer shards"
    );
    Err(refuse(RejectionCode::Unsafe, detail))
}

/// Returns the cluster view as it would be if all devices marked out came back. Those that were
/// draining have weight 0 and stay out.
fn all_returned(view: &ClusterView) -> ClusterView {
    ClusterView::new(view.devices().cloned().map(|device| {
        let returns = device.state == DeviceState::Out && device.weight > 0;
        if returns { Device { state: DeviceState::Up, ..device } } else { device }
    }))
}

/// Counts the failure domains that can take new data.
fn domains(view: &ClusterView, domain: FailureDomain) -> usize {
    let serving = view.devices().filter(|device| device.state.keeps_places());
    serving.map(|device| device.domain(domain)).collect::<BTreeSet<_>>().len()
}
