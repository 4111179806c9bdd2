//! Plans the next step for a chunk that does not match its profile: rebuild shards, move them to
//! its home, re-encode it, or wait.
//!
//! Invariants:
//! - A record lists no device twice, and a plan never adds a shard to a failure domain in which
//!   another shard stays.
//! - A plan exceeds the limit per zone only to restore parity or to empty a device, and only if no
//!   other zone can take the shard.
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
use crate::layout::{Candidates, Layout, Spread};
use crate::profile::{Code, FailureDomain};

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
/// agrees. A smaller k takes even more room, so a lack of room reduces k only for a chunk that lost
/// a shard because its device filled up.
pub fn plan_repair_within(
    request: &PlacementRequest<'_>,
    record: &ChunkRecord,
    has_room: &dyn Fn(DeviceId, Code) -> bool,
) -> RepairPlan {
    let wanted = Code::for_chunk(request.scheme.profile, record.length);
    Repair { request, record, wanted, has_room }.plan()
}

/// The choice of whether a step may exceed the limit per zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ZoneLimit {
    Obey,
    Ignore,
}

struct Repair<'a> {
    request: &'a PlacementRequest<'a>,
    record: &'a ChunkRecord,
    has_room: &'a dyn Fn(DeviceId, Code) -> bool,
    wanted: Code,
}

impl<'a> Repair<'a> {
    fn plan(&self) -> RepairPlan {
        let PlacementRequest { view, scheme, group, .. } = *self.request;
        let record = self.record;
        if record.missing == 0 && assess(view, scheme, group, record) == Assessment::default() {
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
        let plan = self
            .fill(&lost, ZoneLimit::Obey)
            .or_else(|| self.leave_full_device(&lost))
            .or_else(|| self.fill(&lost, ZoneLimit::Ignore))
            .or_else(|| self.shrink());
        plan.unwrap_or(RepairPlan::Wait(WaitReason::NoFreeDomain { indexes: lost }))
    }

    /// Finds devices for as many of the `displaced` shards as possible.
    fn fill(&self, displaced: &[u8], limit: ZoneLimit) -> Option<RepairPlan> {
        let devices = &self.record.devices;
        let staying = (0_u8..).zip(devices).filter(|(shard, _)| !displaced.contains(shard));
        let mut placed: Vec<_> = staying.map(|(_, device)| *device).collect();
        let home = self.request.group.home(self.record.code);
        let mut shards = Vec::new();
        for shard in displaced {
            // A shard that stays missing is still listed with its old device, so no other shard may
            // take that device.
            let others = home.iter().chain(self.request.preference);
            let others = others.filter(|device| !devices.contains(device));
            let mut choices = devices.get(usize::from(*shard)).into_iter().chain(others).copied();
            let chosen = choices.find(|device| {
                self.takes_shards(*device)
                    && placed.iter().all(|other| self.domain_of(*other) != self.domain_of(*device))
                    && (limit == ZoneLimit::Ignore || self.zone_takes(&placed, *device))
            });
            placed.extend(chosen);
            shards.extend(chosen.map(|device| (*shard, device)));
        }
        (!shards.is_empty()).then_some(RepairPlan::Fill(shards))
    }

    /// Returns true if the limit per zone lets a device have a shard beside these others.
    fn zone_takes(&self, others: &[DeviceId], device: DeviceId) -> bool {
        let zone = |id| self.request.view.domain_of(id, FailureDomain::Zone);
        let neighbours = others.iter().filter(|other| zone(**other) == zone(device));
        !self.request.scheme.protects_zones || neighbours.count() < self.record.code.parity().into()
    }

    /// Restores the parity with fewer data shards, as an upload would, if a shard is missing only
    /// because its device is full. A dead device never leads here, or its loss could fill the rest.
    fn leave_full_device(&self, lost: &[u8]) -> Option<RepairPlan> {
        let is_full = |device: DeviceId| {
            self.request.view.state(device).keeps_places()
                && self.answers(device)
                && self.is_full(device)
        };
        if self.shards(|shard, device| lost.contains(&shard) && is_full(device)) != lost {
            return None;
        }
        let shards = usize::from(self.wanted.domains_min())..=usize::from(self.wanted.total());
        let mut codes = shards.rev().filter_map(|shards| self.wanted.shrunk_to(shards));
        let within = Spread::of(self.request.scheme);
        let Layout { code, devices, .. } = codes.find_map(|code| {
            let layout = self.layout_of(code).filter(|_| code != self.record.code)?;
            (layout.spread == within).then_some(layout)
        })?;
        Some(RepairPlan::ReEncode { code, devices })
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
        let PlacementRequest { view, scheme, group, .. } = *self.request;
        let home = group.home(self.wanted);
        let away = self.shards(|_, device| !home.contains(&device));
        if self.record.code != self.wanted
            || away.is_empty()
            || home.len() < self.record.devices.len()
            || check_domains(view, scheme.profile.domain, home).is_err()
        {
            return self.evacuate_or(WaitReason::TooFewDomains { wanted: self.wanted });
        }
        let vacant = || home.iter().copied().filter(|id| !self.record.devices.contains(id));
        let devices: Vec<_> = vacant().filter(|device| !self.takes_shards(*device)).collect();
        if devices.is_empty() {
            RepairPlan::Fill(away.into_iter().zip(vacant()).collect())
        } else if devices.iter().any(|device| self.is_full(*device)) {
            self.evacuate_or(WaitReason::HomeNotWritable { devices })
        } else {
            // Wait, because a slow or unresponsive device will soon either recover or be marked
            // out. Using another device meanwhile would move the data twice.
            RepairPlan::Wait(WaitReason::HomeNotWritable { devices })
        }
    }

    /// Moves the shards on draining devices to any other device, and those that are too many for
    /// their zone to another zone. Otherwise it waits.
    fn evacuate_or(&self, reason: WaitReason) -> RepairPlan {
        let view = self.request.view;
        let draining = self.shards(|_, device| view.state(device) == DeviceState::Draining);
        let crowded = self.shards(|shard, device| {
            let earlier = self.record.devices.get(..usize::from(shard)).unwrap_or_default();
            !self.zone_takes(earlier, device)
        });
        self.fill(&draining, ZoneLimit::Obey)
            .or_else(|| self.fill(&draining, ZoneLimit::Ignore))
            .or_else(|| self.fill(&crowded, ZoneLimit::Obey))
            .unwrap_or(RepairPlan::Wait(reason))
    }

    /// Returns the layout of a new instance, unless it needs a slow, draining or full device.
    fn layout(&self) -> Option<Layout> {
        let roomy = Candidates::new(self.request).lay_out(self.wanted, false)?;
        // A lack of room must not make a re-encoding give up the limit per zone.
        self.layout_of(roomy.code).filter(|layout| layout.spread == roomy.spread)
    }

    fn layout_of(&self, code: Code) -> Option<Layout> {
        let mut candidates = Candidates::new(self.request);
        for device in self.request.view.devices() {
            if !(self.has_room)(device.id, code) {
                candidates.exclude(device.id, DeviceFailure::Full);
            }
        }
        let layout = candidates.lay_out(code, false).filter(|layout| layout.code == code)?;
        layout.devices.iter().all(|device| self.works(*device)).then_some(layout)
    }

    fn is_full(&self, device: DeviceId) -> bool {
        self.request.failures.get(&device) == Some(&DeviceFailure::Full)
            || !(self.has_room)(device, self.record.code)
    }

    fn shards(&self, holds: impl Fn(u8, DeviceId) -> bool) -> Vec<u8> {
        let shards = (0..self.record.code.total()).zip(&self.record.devices);
        shards.filter(|(shard, device)| holds(*shard, **device)).map(|(shard, _)| shard).collect()
    }

    fn domain_of(&self, device: DeviceId) -> Option<Domain<'a>> {
        self.request.view.domain_of(device, self.request.scheme.profile.domain)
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
