//! Computes the device sets of a pool from its present ones, so that little data moves.
//!
//! A balanced pool keeps two sets for each placement group. The *intended* set is levelled over all
//! devices that may serve again, including those that are out or draining. The *acting* set has
//! substitutes in the places of these. So a device that returns gets exactly its old places back,
//! and when one leaves for good, its substitutes keep them.
//!
//! Invariants: a set has its devices in distinct failure domains, and obeys the limit per zone. A
//! device for which there is no such substitute stays in its place.

use super::choice::PoolState;
use super::scheme::Scheme;
use super::table::{SetTable, Start};
use crate::cluster_view::{ClusterView, Device, DeviceState};
use crate::ids::{DeviceId, PgId, PoolId};
use crate::placement_map::{PlacementGroup, ideal_set, next_set};

/// Returns the groups of the pool `id` under a scheme, with their epochs unchanged.
pub fn next_sets(
    view: &ClusterView,
    id: PoolId,
    pool: PoolState,
    scheme: Scheme,
    groups: &[PlacementGroup],
) -> Vec<PlacementGroup> {
    let Scheme { profile, .. } = scheme;
    let shards = usize::from(profile.code.total());
    let start = |(index, group): (u32, &PlacementGroup)| {
        let pg = PgId { pool: id, index };
        // A set begins again if the code changes, since every chunk is encoded again, or if it was
        // never full. Keeping positions would leave a device at the same one in every group.
        if profile.code != pool.scheme.profile.code || group.acting.len() != shards {
            ideal_set(view, pg, profile)
        } else if pool.balanced {
            if group.intended.is_empty() { &group.acting } else { &group.intended }.clone()
        } else {
            next_set(view, pg, profile, &group.acting)
        }
    };
    let mut intended: Vec<_> = (0..).zip(groups).map(start).collect();
    let mut acting = intended.clone();
    if pool.balanced {
        let may_serve = |device: &Device| device.state != DeviceState::Lost;
        intended = filled(view, scheme, may_serve, intended, groups).levelled().into_sets();
        let serves = |device: &Device| device.state.keeps_places();
        acting = filled(view, scheme, serves, intended.clone(), groups).into_sets();
    }
    let next = groups.iter().zip(acting).zip(intended).map(|((group, acting), intended)| {
        // A cluster with too few domains keeps its sets, rather than shrink them.
        if acting.len() < group.acting.len().min(shards) {
            return group.clone();
        }
        let intended = if intended == acting { Vec::new() } else { intended };
        PlacementGroup { epoch: group.epoch, acting, intended }
    });
    next.collect()
}

/// Returns a table in which the chosen devices have taken the places of all others.
fn filled(
    view: &ClusterView,
    scheme: Scheme,
    is_chosen: impl Fn(&Device) -> bool,
    sets: Vec<Vec<DeviceId>>,
    groups: &[PlacementGroup],
) -> SetTable {
    let devices = view.devices().filter(|device| device.weight > 0 && is_chosen(device));
    let starts = sets.into_iter().zip(groups).map(|(set, it)| Start { set, holders: &it.acting });
    SetTable::new(view, scheme, devices, starts)
}
