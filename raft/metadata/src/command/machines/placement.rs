//! Pools and the device sets of their placement groups.
//!
//! A device set says where chunks belong, and each chunk's record says where that chunk actually
//! is. A replaced set is therefore not needed any more, and is not kept.
//!
//! Invariant: the sets of a pool change together with the topology that the pool records.

use std::collections::BTreeSet;

use skep_placement::chunk::PgCount;
use skep_placement::cluster_view::{self, ClusterView};
use skep_placement::ids::{DeviceId, PoolId};
use skep_placement::limits::SHARDS_MAX;
use skep_placement::placement_map;
use skep_placement::profile::{self, FailureDomain};

use crate::keys::{ClusterKey, PgKey, PoolKey};
use crate::level::Level;
use crate::state::contents::chunk;
use crate::state::machines::cluster;
use crate::state::machines::topology::view;
use crate::state::rejection::{Stop, invalid, refuse, refuse_at};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    Code, DomainKind, Done, PgChange, PgRecord, PoolRecord, Profile, RejectionCode, ResizePool,
    SetPlacement,
};

/// Returns the pool for a profile, creating it and its placement groups if necessary.
pub(crate) fn pool_of(transaction: &mut Transaction<'_>, wanted: &Profile) -> Result<PoolId, Stop> {
    let view = view(transaction.state())?;
    let profile = if wanted.automatic { view.auto_profile() } else { profile(wanted)? };
    let stored = stored_profile(profile, wanted.automatic);
    let pools = read::rows::<PoolKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    for (key, pool) in pools {
        let has = pool.profile.unwrap_or_default();
        if has.automatic == wanted.automatic && (wanted.automatic || has == stored) {
            return Ok(key.pool);
        }
    }
    let pool = PoolId(cluster::next(transaction, |cluster| &mut cluster.next_pool)?);
    let groups = placement_map::initial_map(&view, pool, profile);
    let count = PgCount::NEW_POOL.get();
    let topology = read::expect(transaction.state(), &ClusterKey {})?.topology;
    let balanced = transaction.level() >= Level::FIVE;
    let record = PoolRecord {
        id: pool.0,
        profile: Some(stored),
        placement_groups: count,
        // An older topology makes the placement worker level these sets.
        topology: topology.saturating_sub(balanced.into()),
        balanced,
        protects_zones: false,
    };
    transaction.put(&PoolKey { pool }, &record);
    for (index, group) in (0..count).zip(groups) {
        let acting = group.acting.iter().map(|device| device.0).collect();
        let record = PgRecord { epoch: group.epoch.0, acting, intended: Vec::new() };
        transaction.put(&PgKey { pool, index }, &record);
    }
    Ok(pool)
}

/// Assigns new device sets to placement groups, provided that each is still at the epoch that the
/// proposer saw.
pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetPlacement) -> Result<Done, Stop> {
    let key = PoolKey { pool: PoolId(command.pool) };
    let mut pool = existing(transaction, &key)?;
    if command.topology < pool.topology {
        return Err(refuse(RejectionCode::Stale, "the pool was placed for a later topology"));
    }
    pool.topology = command.topology;
    pool.protects_zones = command.protects_zones;
    if let Some(wanted) = &command.profile {
        pool.profile = Some(stored_profile(profile(wanted)?, wanted.automatic));
    }
    transaction.put(&key, &pool);
    let view = view(transaction.state())?;
    let mut count = 0;
    for (place, change) in command.changes.iter().enumerate() {
        let key = PgKey { pool: key.pool, index: change.index };
        let group = transaction.get(&key)?;
        let no_group = || {
            refuse_at(
                RejectionCode::NotFound,
                format!("the pool has no placement group {}", change.index),
                place,
            )
        };
        let mut group = group.ok_or_else(no_group)?;
        check_set(&view, &group, change, place)?;
        if group.epoch != change.epoch_was {
            let detail = format!(
                "placement group {} is at epoch {}, not {}",
                change.index, group.epoch, change.epoch_was
            );
            return Err(refuse_at(RejectionCode::Stale, detail, place));
        }
        if group.acting == change.acting && group.intended == change.intended {
            continue;
        }
        group.acting.clone_from(&change.acting);
        group.intended.clone_from(&change.intended);
        group.epoch += 1;
        transaction.put(&key, &group);
        count += 1;
    }
    Ok(Done { count, ..Done::default() })
}

fn check_set(
    view: &ClusterView,
    group: &PgRecord,
    change: &PgChange,
    place: usize,
) -> Result<(), Stop> {
    let distinct: BTreeSet<&u64> = change.acting.iter().collect();
    if change.acting.is_empty()
        || change.acting.len().max(change.intended.len()) > usize::from(SHARDS_MAX)
        || distinct.len() != change.acting.len()
    {
        return Err(refuse_at(
            RejectionCode::Invalid,
            "a set must have 1 to 32 distinct devices",
            place,
        ));
    }
    // Check only new devices: a lost device may stay in the set until there is a substitute for it.
    match change
        .acting
        .iter()
        .filter(|device| !group.acting.contains(device))
        .find(|device| view.state(DeviceId(**device)) == cluster_view::DeviceState::Lost)
    {
        Some(device) => Err(refuse_at(
            RejectionCode::Invalid,
            format!("device {device} is lost or unknown"),
            place,
        )),
        None => Ok(()),
    }
}

/// Splits every placement group of a pool in two, on the same devices.
pub(crate) fn resize(
    transaction: &mut Transaction<'_>,
    command: &ResizePool,
) -> Result<Done, Stop> {
    let key = PoolKey { pool: PoolId(command.pool) };
    let mut pool = existing(transaction, &key)?;
    if pool.placement_groups == command.placement_groups {
        return Ok(Done::default());
    }
    if pool.placement_groups.checked_mul(2) != Some(command.placement_groups) {
        return Err(refuse(
            RejectionCode::Stale,
            format!(
                "the pool has {} placement groups and can only be doubled",
                pool.placement_groups
            ),
        ));
    }
    if command.placement_groups > limits::PLACEMENT_GROUPS_MAX {
        return Err(refuse(
            RejectionCode::LimitReached,
            format!("a pool has at most {} placement groups", limits::PLACEMENT_GROUPS_MAX),
        ));
    }
    // Group i becomes groups 2i and 2i+1. Iterate backwards, so that no group is overwritten before
    // it is read.
    for index in (0..pool.placement_groups).rev() {
        let group = read::expect(transaction.state(), &PgKey { pool: key.pool, index })?;
        for half in [2 * index, 2 * index + 1] {
            transaction.put(&PgKey { pool: key.pool, index: half }, &group);
        }
    }
    pool.placement_groups = command.placement_groups;
    transaction.put(&key, &pool);
    Ok(Done { count: u64::from(pool.placement_groups), ..Done::default() })
}

fn existing(transaction: &Transaction<'_>, key: &PoolKey) -> Result<PoolRecord, Stop> {
    transaction
        .get(key)?
        .ok_or_else(|| refuse(RejectionCode::NotFound, format!("there is no pool {}", key.pool)))
}

pub(crate) fn profile(profile: &Profile) -> Result<profile::Profile, Stop> {
    let domain = match DomainKind::try_from(profile.domain).unwrap_or_default() {
        DomainKind::Device => FailureDomain::Device,
        DomainKind::Node => FailureDomain::Node,
        DomainKind::Zone => FailureDomain::Zone,
        DomainKind::Unspecified => return Err(invalid("the profile has no failure domain")),
    };
    Ok(profile::Profile { code: chunk::code(profile.code.as_ref(), 0)?, domain })
}

fn stored_profile(profile: profile::Profile, automatic: bool) -> Profile {
    let domain = match profile.domain {
        FailureDomain::Device => DomainKind::Device,
        FailureDomain::Node => DomainKind::Node,
        FailureDomain::Zone => DomainKind::Zone,
    };
    let code =
        Code { data: u32::from(profile.code.data()), parity: u32::from(profile.code.parity()) };
    Profile { automatic, code: Some(code), domain: domain.into() }
}
