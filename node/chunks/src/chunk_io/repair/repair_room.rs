//! Plans a repair within the room of the devices.
//!
//! Invariants:
//! - Background work leaves room for uploads. Only a shard that returns to its device, or goes to
//!   that device's successor, may fill it, because the cluster is then no fuller than before. So
//!   may a chunk whose upload has just had to give a shard up.
//! - Work that frees a device never waits because the device is full.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_devices::device_store::Fullness;
use skep_placement::choose::{DeviceFailure, PlacementRequest};
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::DeviceId;
use skep_placement::invariants::survives_zone;
use skep_placement::profile::Code;
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, plan_repair, plan_repair_within};

use crate::chunk_rpc::wire::{DeviceCondition, DeviceUsage, FillLimit};
use crate::cluster_map::ClusterMap;

/// The reason of a chunk that waits for room. The status recognises it.
pub const LACKS_ROOM: &str = "the devices have too little room";

/// The room for the shards of one chunk. A device without a report counts as large enough.
pub(crate) struct RepairRoom {
    pub(crate) map: Arc<ClusterMap>,
    pub(crate) usage: BTreeMap<DeviceId, DeviceUsage>,
    pub(crate) record: ChunkRecord,
    /// True if the chunk was uploaded a few minutes ago at most.
    pub(crate) is_fresh: bool,
}

impl RepairRoom {
    /// Returns the next step, or `None` if there is one, but no room for it.
    pub(crate) fn plan(&self, request: &PlacementRequest<'_>) -> Option<RepairPlan> {
        // The limits decide about a device that reports itself as full.
        let mut failures = request.failures.clone();
        failures.retain(|device, failure| {
            let condition = self.usage.get(device).map(DeviceUsage::condition);
            *failure != DeviceFailure::Full || condition != Some(DeviceCondition::Full)
        });
        let request = PlacementRequest { failures: &failures, ..*request };
        let has_room = |device, code| self.fits(device, code, self.limit(device, code));
        match plan_repair_within(&request, &self.record, &has_room) {
            RepairPlan::Wait(_) => match plan_repair(&request, &self.record) {
                RepairPlan::ReEncode { code, .. } => self.make_room(&request, code),
                RepairPlan::Fill(_) => None,
                plan @ (RepairPlan::Nothing | RepairPlan::Wait(_)) => Some(plan),
            },
            plan => Some(plan),
        }
    }

    /// Returns how far a shard of an erasure code may fill a device.
    pub(crate) fn limit(&self, device: DeviceId, code: Code) -> FillLimit {
        if self.is_fresh && self.lacks_shard_of_full_device() {
            return FillLimit::Full;
        }
        if code == self.record.code {
            let had_room = self.record.devices.iter().any(|old| self.is_in_place_of(device, *old));
            return if had_room { FillLimit::Full } else { FillLimit::NearlyFull };
        }
        let frees_as_much = code.data() >= self.record.code.data()
            && self.stored_shards().any(|(_, holder)| holder == device);
        if !frees_as_much {
            self.limit_of_growth(code)
        } else if self.fits(device, code, FillLimit::NearlyFull) {
            FillLimit::NearlyFull
        } else {
            FillLimit::HalfReserve
        }
    }

    /// Returns the least room for uploads from which a re-encoding would borrow until the old
    /// shards are deleted, or `None` if it borrows none.
    pub(crate) fn borrowed_room(&self, devices: &[DeviceId], code: Code) -> Option<u64> {
        let tight = devices.iter().filter(|id| self.limit(**id, code) == FillLimit::HalfReserve);
        let rooms = tight.filter_map(|id| self.fullness(*id)).map(Fullness::upload_room);
        rooms.filter(|bytes| *bytes > 0).min()
    }

    /// Returns the limit of a device that holds more after a re-encoding than before.
    fn limit_of_growth(&self, new: Code) -> FillLimit {
        let old = self.record.code;
        let takes_more = u32::from(new.total()) * u32::from(old.data())
            > u32::from(old.total()) * u32::from(new.data());
        if takes_more { FillLimit::FourFifths } else { FillLimit::NearlyFull }
    }

    /// Moves a shard off a device that is too full for re-encodings to `code`. Otherwise a sixth
    /// node would stay empty beside five full ones, because 4+2 needs room on all of them.
    fn make_room(&self, request: &PlacementRequest<'_>, code: Code) -> Option<RepairPlan> {
        let domain = |device| request.view.domain_of(device, request.scheme.profile.domain);
        // The target must be well below the lowest limit, or shards would move back and forth.
        let is_roomy = |fullness: Fullness| {
            let margin = fullness.capacity(FillLimit::Full) / 10;
            fullness.room(FillLimit::FourFifths) >= margin + self.record.length
        };
        let targets = request.preference.iter().copied().filter(|device| {
            request.view.state(*device) == DeviceState::Up
                && !request.failures.contains_key(device)
                && !self.record.devices.contains(device)
                && self.fullness(*device).is_some_and(is_roomy)
        });
        let limit = self.limit_of_growth(code);
        let mut crowded = self.stored_shards().filter(|(_, from)| !self.fits(*from, code, limit));
        crowded.find_map(|(shard, from)| {
            let staying = || self.record.devices.iter().filter(|device| **device != from);
            let is_apart = |to: &DeviceId| staying().all(|other| domain(*other) != domain(*to));
            let keeps_zones = |to: &DeviceId| {
                let devices = self.record.filled(&[(shard, *to)]).devices;
                !request.scheme.protects_zones
                    || survives_zone(request.view, self.record.code, &devices)
            };
            let to = targets.clone().find(|to| is_apart(to) && keeps_zones(to))?;
            Some(RepairPlan::Fill(vec![(shard, to)]))
        })
    }

    /// Returns true if a shard is missing, and its device has no room for it. An upload that gave
    /// that shard up could have used any room, and any k.
    fn lacks_shard_of_full_device(&self) -> bool {
        (0..).zip(&self.record.devices).any(|(shard, device)| {
            self.record.lacks(shard)
                && self.map.view.state(*device) == DeviceState::Up
                && !self.fits(*device, self.record.code, FillLimit::Full)
        })
    }

    /// Returns true if a device is `old` or its replacement, or is on the successor of its node.
    fn is_in_place_of(&self, device: DeviceId, old: DeviceId) -> bool {
        let ClusterMap { view, nodes, .. } = &*self.map;
        let old_node = view.device(old).and_then(|old| nodes.get(&old.node));
        let succeeds = old_node.zip(view.device(device));
        view.have_same_positions(device, old)
            || succeeds.is_some_and(|(old_node, new)| old_node.successor == new.node.0)
    }

    fn stored_shards(&self) -> impl Iterator<Item = (u8, DeviceId)> {
        let shards = (0..self.record.code.total()).zip(self.record.devices.iter().copied());
        shards.filter(|(shard, _)| !self.record.lacks(*shard))
    }

    fn fits(&self, device: DeviceId, code: Code, limit: FillLimit) -> bool {
        let shard_bytes = self.record.length.div_ceil(code.data().into());
        self.fullness(device).is_none_or(|fullness| fullness.room(limit) >= shard_bytes)
    }

    fn fullness(&self, device: DeviceId) -> Option<Fullness> {
        self.usage.get(&device).and_then(Fullness::reported)
    }
}
