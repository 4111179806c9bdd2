//! Plans the next step for a chunk that does not match its profile: rebuild shards, move them to
//! its home, re-encode it, or wait.
//!
//! Invariants:
//! - A record lists no device twice, and a plan never adds a shard to a failure domain in which
//!   another shard stays.
//! - A shard that is on any device of its home stays there, so no more data moves than necessary.
//!
//! A chunk's *home* is the device set of its placement group. An *instance* is one encoding of the
//! chunk.

use std::collections::BTreeSet;

use crate::assessment::{Assessment, assess};
use crate::choose::{DeviceFailure, PlacementRequest};
use crate::cluster_view::{DeviceState, Domain};
use crate::ids::DeviceId;
use crate::invariants::check_domains;
use crate::layout::{Candidates, Layout};
use crate::profile::Code;

/// The placement fields of a chunk's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkRecord {
    /// The erasure code of the current instance.
    pub code: Code,
    /// Length of the chunk, in bytes.
    pub length: u64,
    /// The device of each shard.
    pub devices: Vec<DeviceId>,
    /// A mask in which bit i is set if shard i is not durable.
    pub missing: u32,
}

impl ChunkRecord {
    /// Returns true if a shard is not durable.
    pub const fn lacks(&self, shard: u8) -> bool {
        self.missing & (1 << shard) != 0
    }

    /// Returns the record after these shards have become durable on these devices.
    #[must_use]
    pub fn filled(&self, shards: &[(u8, DeviceId)]) -> Self {
        let mut filled = self.clone();
        for (shard, device) in shards {
            if let Some(place) = filled.devices.get_mut(usize::from(*shard)) {
                *place = *device;
                filled.missing &= !(1 << shard);
            }
        }
        filled
    }
}

/// The next repair action for a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepairPlan {
    /// The chunk needs no repair.
    Nothing,
    /// Store each of these shards of the same instance on its device, by copying or rebuilding it.
    Fill(Vec<(u8, DeviceId)>),
    /// Replace the instance with a new one.
    ReEncode {
        /// The new erasure code.
        code: Code,
        /// The device of each new shard.
        devices: Vec<DeviceId>,
    },
    /// Nothing can be done now.
    Wait(WaitReason),
}

/// The reason why a repair must wait.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WaitReason {
    /// Fewer than k shards can be read: wait for devices to come back.
    #[error("{found} shards can be read, {needed} are needed")]
    TooFewShards {
        /// Shards that can be read.
        found: usize,
        /// Shards needed (k).
        needed: usize,
    },
    /// The profile's erasure code needs more live domains.
    #[error("code {wanted} needs {} failure domains that can be written", wanted.total())]
    TooFewDomains {
        /// The profile's erasure code.
        wanted: Code,
    },
    /// Every usable device is in a domain that already holds a shard.
    #[error("no free failure domain for shards {indexes:?}")]
    NoFreeDomain {
        /// The shards that could not be placed.
        indexes: Vec<u8>,
    },
    /// Devices of the home set cannot be written.
    #[error("devices of the home set cannot be written: {devices:?}")]
    HomeNotWritable {
        /// The unwritable devices.
        devices: Vec<DeviceId>,
    },
}

/// Plans the next repair action for a chunk. `request` is the same as for writing a new instance of
/// it.
pub fn plan_repair(request: &PlacementRequest<'_>, record: &ChunkRecord) -> RepairPlan {
    plan_repair_within(request, record, &|_device, _code| true)
}

/// Plans like [`plan_repair`], but gives a device a shard of an erasure code only if `has_room`
/// agrees. A lack of room never reduces k, because that would take even more room.
pub fn plan_repair_within(
    request: &PlacementRequest<'_>,
    record: &ChunkRecord,
    has_room: &dyn Fn(DeviceId, Code) -> bool,
) -> RepairPlan {
    let wanted = Code::for_chunk(request.profile, record.length);
    Repair { request, record, wanted, has_room }.plan()
}

struct Repair<'a> {
    request: &'a PlacementRequest<'a>,
    record: &'a ChunkRecord,
    has_room: &'a dyn Fn(DeviceId, Code) -> bool,
    wanted: Code,
}

impl<'a> Repair<'a> {
    fn plan(&self) -> RepairPlan {
        let PlacementRequest { view, profile, group, .. } = *self.request;
        let record = self.record;
        if record.missing == 0 && assess(view, profile, group, record) == Assessment::default() {
            return RepairPlan::Nothing;
        }
        let found = self.shards(|shard, device| !record.lacks(shard) && self.answers(device)).len();
        let needed = usize::from(record.code.data());
        if found < needed {
            return RepairPlan::Wait(WaitReason::TooFewShards { found, needed });
        }
        let lost = self.shards(|shard, device| record.lacks(shard) || view.state(device).is_gone());
        // If the profile has no parity, re-encoding a damaged chunk would add no protection. So if
        // several of its shards remain, keep them until there are devices on which to rebuild the
        // missing ones.
        let is_worth_it =
            self.wanted.parity() > 0 || lost.is_empty() || lost.len() + 1 == record.devices.len();
        if record.code != self.wanted
            && is_worth_it
            && let Some(layout) = self.layout().filter(|layout| layout.code == self.wanted)
        {
            return RepairPlan::ReEncode { code: layout.code, devices: layout.devices };
        }
        if lost.is_empty() {
            return self.bring_home();
        }
        let plan = self.fill(&lost).or_else(|| self.shrink());
        plan.unwrap_or(RepairPlan::Wait(WaitReason::NoFreeDomain { indexes: lost }))
    }

    /// Finds devices for as many of the `displaced` shards as possible.
    fn fill(&self, displaced: &[u8]) -> Option<RepairPlan> {
        let devices = &self.record.devices;
        let staying = (0_u8..).zip(devices).filter(|(shard, _)| !displaced.contains(shard));
        let mut used: BTreeSet<_> = staying.map(|(_, device)| self.domain_of(*device)).collect();
        let home = self.request.group.home(self.record.code);
        let mut shards = Vec::new();
        for shard in displaced {
            // A shard that stays missing is still listed with its old device, so no other shard may
            // take that device.
            let others = home.iter().chain(self.request.preference);
            let others = others.filter(|device| !devices.contains(device));
            let mut choices = devices.get(usize::from(*shard)).into_iter().chain(others).copied();
            let chosen = choices
                .find(|device| self.takes_shards(*device) && used.insert(self.domain_of(*device)));
            shards.extend(chosen.map(|device| (*shard, device)));
        }
        (!shards.is_empty()).then_some(RepairPlan::Fill(shards))
    }

    /// Restores the parity with fewer data shards, if too few failure domains are left for the
    /// current erasure code.
    fn shrink(&self) -> Option<RepairPlan> {
        let left = self.request.view.devices().filter(|device| device.state.keeps_places());
        let domains: BTreeSet<_> = left.map(|device| self.domain_of(device.id)).collect();
        if domains.len() >= self.record.devices.len() || self.wanted.parity() == 0 {
            return None;
        }
        let Layout { code, devices, .. } = self.layout()?;
        Some(RepairPlan::ReEncode { code, devices })
    }

    fn bring_home(&self) -> RepairPlan {
        let PlacementRequest { view, profile, group, failures, .. } = *self.request;
        let home = group.home(self.wanted);
        let away = self.shards(|_, device| !home.contains(&device));
        if self.record.code != self.wanted
            || away.is_empty()
            || home.len() < self.record.devices.len()
            || check_domains(view, profile.domain, home).is_err()
        {
            return self.evacuate_or(WaitReason::TooFewDomains { wanted: self.wanted });
        }
        let vacant = || home.iter().copied().filter(|id| !self.record.devices.contains(id));
        let devices: Vec<_> = vacant().filter(|device| !self.takes_shards(*device)).collect();
        let is_full = |device: &DeviceId| {
            failures.get(device) == Some(&DeviceFailure::Full)
                || !(self.has_room)(*device, self.record.code)
        };
        if devices.is_empty() {
            RepairPlan::Fill(away.into_iter().zip(vacant()).collect())
        } else if devices.iter().any(is_full) {
            self.evacuate_or(WaitReason::HomeNotWritable { devices })
        } else {
            // Wait, because a slow or unresponsive device will soon either recover or be marked
            // out. Using another device meanwhile would move the data twice.
            RepairPlan::Wait(WaitReason::HomeNotWritable { devices })
        }
    }

    /// Moves the shards on draining devices to any other device, or else waits.
    fn evacuate_or(&self, reason: WaitReason) -> RepairPlan {
        let view = self.request.view;
        let draining = self.shards(|_, device| view.state(device) == DeviceState::Draining);
        self.fill(&draining).unwrap_or(RepairPlan::Wait(reason))
    }

    /// Returns the layout of a new instance, unless it needs a slow, draining or full device.
    fn layout(&self) -> Option<Layout> {
        let mut candidates = Candidates::new(self.request);
        let code = candidates.lay_out(self.wanted, false)?.code;
        for device in self.request.view.devices() {
            if !(self.has_room)(device.id, code) {
                candidates.exclude(device.id, DeviceFailure::Full);
            }
        }
        let layout = candidates.lay_out(self.wanted, false).filter(|layout| layout.code == code)?;
        layout.devices.iter().all(|device| self.works(*device)).then_some(layout)
    }

    fn shards(&self, holds: impl Fn(u8, DeviceId) -> bool) -> Vec<u8> {
        let shards = (0..self.record.code.total()).zip(&self.record.devices);
        shards.filter(|(shard, device)| holds(*shard, **device)).map(|(shard, _)| shard).collect()
    }

    fn domain_of(&self, device: DeviceId) -> Option<Domain<'a>> {
        self.request.view.domain_of(device, self.request.profile.domain)
    }

    fn answers(&self, device: DeviceId) -> bool {
        self.request.view.state(device).is_readable()
            && self.request.failures.get(&device) != Some(&DeviceFailure::Down)
    }

    /// Returns true if a device can take a shard of the current instance.
    fn takes_shards(&self, device: DeviceId) -> bool {
        self.works(device) && (self.has_room)(device, self.record.code)
    }

    fn works(&self, device: DeviceId) -> bool {
        self.request.view.state(device) == DeviceState::Up
            && !self.request.failures.contains_key(&device)
    }
}
