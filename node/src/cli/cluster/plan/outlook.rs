//! Lays out the pools of a model before and after the changes, and estimates what moves.
//!
//! The status does not list the device sets, so those before the changes are computed afresh. They
//! differ from the real ones, but give each device as many places.

use skep_placement::cluster_view::Device;
use skep_placement::placement_map::{PlacementGroup, initial_map};
use skep_placement::pool_layout::{Fill, PoolState, Room, Veto, choose, next_sets, room};
use skep_placement::profile::Code;

use super::changes::Changes;
use super::margin::{self, Failures};
use super::model::{ClusterModel, PoolModel};

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) before: Outlook,
    /// The cluster once all data has followed the changes, or `None` if there are none.
    pub(super) after: Option<Outlook>,
}

#[derive(Debug)]
pub(super) struct Outlook {
    pub(super) model: ClusterModel,
    /// The figures of each of the model's pools.
    pub(super) pools: Vec<PoolOutlook>,
}

#[derive(Debug)]
pub(super) struct PoolOutlook {
    /// The room of the empty devices.
    pub(super) room: Room,
    pub(super) fill: Fill,
    pub(super) without_loss: Failures,
    pub(super) without_outage: Failures,
    pub(super) veto: Option<Veto>,
    pub(super) moves: Option<Moves>,
}

/// The shards that must be written for a pool to follow the changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Moves {
    pub(super) bytes: u64,
    /// Their part of all shards, which is known even for an empty pool.
    pub(super) percent: u64,
    /// True if the erasure code changes.
    pub(super) encodes_again: bool,
}

impl Plan {
    pub(super) fn new(before: ClusterModel, changes: &Changes) -> Result<Self, String> {
        if changes.is_empty() {
            return Ok(Self { before: Outlook::of(before), after: None });
        }
        let mut model = changes.applied_to(&before)?;
        let choices: Vec<_> = (0..model.pools.len())
            .map(|index| choose(&model.view, model.pools[index].state, &model.usage(index)))
            .collect();
        for (pool, choice) in model.pools.iter_mut().zip(choices) {
            pool.state.scheme = choice.scheme;
        }
        let mut after = Outlook::of(model);
        for (index, pool) in after.pools.iter_mut().enumerate() {
            pool.moves = Some(Moves::between(&before, &after.model, index));
        }
        Ok(Self { before: Outlook::of(before), after: Some(after) })
    }
}

impl Outlook {
    fn of(model: ClusterModel) -> Self {
        let pools = (0..model.pools.len()).map(|index| PoolOutlook::of(&model, index)).collect();
        Self { model, pools }
    }
}

impl PoolOutlook {
    fn of(model: &ClusterModel, index: usize) -> Self {
        let state = model.pools[index].state;
        let usage = model.usage(index);
        let capacity = |device: &Device| match model.disks.get(&device.id) {
            Some(disk) => disk.capacity_bytes,
            None => u64::from(device.weight) << 30,
        };
        Self {
            room: room(&model.view, state.scheme, capacity),
            fill: usage.fill(&model.view, state.scheme).expect("a model knows its contents"),
            without_loss: margin::without_loss(model, state.scheme),
            without_outage: margin::without_outage(model, state.scheme),
            veto: choose(&model.view, state, &usage).veto,
            moves: None,
        }
    }
}

impl Moves {
    fn between(before: &ClusterModel, after: &ClusterModel, index: usize) -> Self {
        let was = &before.pools[index];
        let is = &after.pools[index];
        let code = is.state.scheme.profile.code;
        let encodes_again = code != was.state.scheme.profile.code;
        let old = first_sets(before, was);
        let new = if is.id == was.id {
            let state = PoolState { scheme: was.state.scheme, ..is.state };
            next_sets(&after.view, is.id, state, is.state.scheme, &old)
        } else {
            first_sets(after, is)
        };
        // A chunk with a new code keeps none of its shards. Whole copies depend only on m.
        let gains = |code: Code, keeps_shards: bool| {
            let gained = old.iter().zip(&new).map(|(old, new)| {
                let kept = if keeps_shards { old.home(code) } else { &[] };
                new.home(code).iter().filter(|id| !kept.contains(id)).count() as u128
            });
            gained.sum::<u128>()
        };
        let shards = gains(code, !encodes_again);
        let keeps_copies = code.parity() == was.state.scheme.profile.code.parity();
        let copies = gains(code.whole_copies(), keeps_copies);
        let groups = old.len() as u128;
        let bytes = (u128::from(is.contents.coded_bytes) * shards / u128::from(code.data())
            + u128::from(is.contents.copied_bytes) * copies)
            / groups;
        let percent = (shards * 100).div_ceil(groups * u128::from(code.total()));
        Self {
            bytes: u64::try_from(bytes).unwrap_or(u64::MAX),
            percent: u64::try_from(percent).unwrap_or(u64::MAX),
            encodes_again,
        }
    }
}

/// Returns the sets of a pool that was created on this hardware.
fn first_sets(model: &ClusterModel, pool: &PoolModel) -> Vec<PlacementGroup> {
    let scheme = pool.state.scheme;
    let hashed = initial_map(&model.view, pool.id, scheme.profile);
    next_sets(&model.view, pool.id, pool.state, scheme, &hashed)
}
