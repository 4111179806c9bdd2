//! Plans the repair of a chunk that does not match its profile: rebuild shards, re-encode it, move
//! it to its home set, or wait.
//!
//! Invariants:
//! - A repair applies to one instance. It does not touch a record whose instance has since changed.
//! - A device holds at most one shard of an instance, and shards are in different failure domains.
//! - Re-encoding creates a new instance. A compare-and-swap command replaces the old one only when
//!   all k+m new shards are durable, and only that command causes the old shards to be deleted.

use std::collections::{BTreeMap, BTreeSet};

use crate::choose::{DeviceFailure, PlacementRequest};
use crate::cluster_view::{DeviceState, Domain};
use crate::ids::{DeviceId, Epoch, InstanceId};
use crate::layout::Candidates;
use crate::profile::Code;

/// The placement fields of a chunk's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkRecord {
    /// The current instance.
    pub instance: InstanceId,
    /// The code of that instance.
    pub code: Code,
    /// The epoch of its placement group that it was written at.
    pub epoch: Epoch,
    /// Length of the chunk, in bytes.
    pub length: u64,
    /// The device of each shard, if it is not at home.
    pub devices: Option<Vec<DeviceId>>,
    /// Shards that are not durable.
    pub missing: Vec<u8>,
}

/// The shards of one instance that a repair made durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardsRepaired {
    /// The instance they belong to.
    pub instance: InstanceId,
    /// Each shard with the device it is on now.
    pub shards: Vec<(u8, DeviceId)>,
}

impl ChunkRecord {
    /// Returns the record after a repair, or `None` if the repair is for another instance or has a
    /// shard index out of range. `home` is the set at the record's epoch.
    pub fn repaired(&self, done: &ShardsRepaired, home: &[DeviceId]) -> Option<Self> {
        if done.instance != self.instance {
            return None;
        }
        let home = home.get(..usize::from(self.code.total()));
        let mut devices = self.devices.clone().or_else(|| home.map(<[DeviceId]>::to_vec))?;
        let mut missing = self.missing.clone();
        for (index, device) in &done.shards {
            *devices.get_mut(usize::from(*index))? = *device;
            missing.retain(|other| other != index);
        }
        let devices = (Some(devices.as_slice()) != home).then_some(devices);
        Some(Self { devices, missing, ..self.clone() })
    }
}

/// Shards that can be read, with the device of each.
pub type Sources = Vec<(u8, DeviceId)>;

/// The next repair action for a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepairPlan {
    /// The chunk needs no repair.
    Nothing,
    /// Rebuild these shards from k others, store them under the same instance, then propose
    /// [`ShardsRepaired`].
    Fill {
        /// The instance to repair.
        instance: InstanceId,
        /// The index and destination of each shard to rebuild.
        shards: Vec<(u8, DeviceId)>,
        /// The readable shards.
        sources: Sources,
    },
    /// Re-encode the chunk (see [`ReEncoding`]).
    ReEncode {
        /// The instance that is replaced.
        replaces: InstanceId,
        /// The new code.
        code: Code,
        /// The device of each new shard.
        devices: Vec<DeviceId>,
        /// The readable shards.
        sources: Sources,
    },
    /// Copy these shards to the home set, then propose [`ShardsRepaired`]. If there are none, the
    /// command only removes the record's device list.
    BringHome {
        /// The instance to move.
        instance: InstanceId,
        /// The shards to copy.
        shards: Vec<ShardMove>,
    },
    /// Nothing can be done now.
    Wait(WaitReason),
}

/// A shard that moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardMove {
    /// The index of the shard.
    pub index: u8,
    /// The source device.
    pub from: DeviceId,
    /// The destination device.
    pub to: DeviceId,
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
    /// The profile's code needs more live domains.
    #[error("code {wanted} needs {} failure domains that can be written", wanted.total())]
    TooFewDomains {
        /// The profile's code.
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
    /// The placement group is moving, and the mover handles chunks that are at home in older sets.
    #[error("the placement group is moving")]
    Moving,
}

/// Plans the next repair action for a chunk. `request` is the same as for writing a new instance of
/// it.
pub fn plan_repair(request: &PlacementRequest<'_>, record: &ChunkRecord) -> RepairPlan {
    Repair::of(request, record).plan()
}

/// Returns how many more shards the chunk can lose, or `None` if it is currently unreadable. Fewer
/// spare shards make a repair more urgent.
pub fn spare_shards(request: &PlacementRequest<'_>, record: &ChunkRecord) -> Option<usize> {
    Repair::of(request, record).sources.len().checked_sub(usize::from(record.code.data()))
}

struct Repair<'a> {
    request: &'a PlacementRequest<'a>,
    record: &'a ChunkRecord,
    wanted: Code,
    devices: Vec<DeviceId>,
    sources: Sources,
    /// The shards that need a new device: missing, lost, or on a draining device that no move of
    /// the group will empty.
    displaced: Vec<u8>,
    /// True if the chunk is at home in a set that the mover is emptying.
    moving: bool,
}

impl<'a> Repair<'a> {
    fn of(request: &'a PlacementRequest<'a>, record: &'a ChunkRecord) -> Self {
        let group = request.group;
        let home = if record.epoch >= group.epoch { group.write_set() } else { &group.acting };
        let moving = record.devices.is_none() && record.epoch < group.epoch && !group.is_clean();
        let total = usize::from(record.code.total());
        let devices: Vec<DeviceId> =
            record.devices.as_deref().unwrap_or(home).iter().copied().take(total).collect();
        let state = |device: DeviceId| request.view.state(device);
        let on = |index: u8| {
            devices.get(usize::from(index)).copied().filter(|_| !record.missing.contains(&index))
        };
        let answers = |device: DeviceId| {
            state(device).is_readable()
                && request.failures.get(&device) != Some(&DeviceFailure::Down)
        };
        let sources: Sources = (0..record.code.total())
            .filter_map(|index| on(index).map(|device| (index, device)))
            .filter(|(_, device)| answers(*device))
            .collect();
        let leaves = |device| match state(device) {
            DeviceState::Lost => true,
            DeviceState::Draining => record.devices.is_some(),
            DeviceState::Up | DeviceState::Down | DeviceState::Full => false,
        };
        let displaced =
            (0..record.code.total()).filter(|index| on(*index).is_none_or(leaves)).collect();
        Self {
            request,
            record,
            wanted: Code::for_chunk(request.profile, record.length),
            devices,
            sources,
            displaced,
            moving,
        }
    }

    fn plan(self) -> RepairPlan {
        if self.moving {
            return RepairPlan::Wait(WaitReason::Moving);
        }
        let needed = usize::from(self.record.code.data());
        if self.displaced.is_empty()
            && self.record.code == self.wanted
            && self.record.devices.is_none()
        {
            return RepairPlan::Nothing;
        }
        if self.sources.len() < needed {
            return RepairPlan::Wait(WaitReason::TooFewShards {
                found: self.sources.len(),
                needed,
            });
        }
        // Re-encoding a damaged chunk without parity would add no protection. Keep its remaining
        // shards until there are devices to rebuild the others on.
        let is_worth_it = self.wanted.parity() > 0 || self.displaced.is_empty();
        if self.record.code != self.wanted && is_worth_it {
            let layout = Candidates::new(self.request).lay_out(self.wanted, false);
            if let Some(layout) =
                layout.filter(|layout| layout.code == self.wanted && !layout.uses_slow)
            {
                return self.re_encode(layout.devices);
            }
        }
        if !self.displaced.is_empty() {
            return self.fill();
        }
        if self.record.code == self.wanted {
            return self.bring_home();
        }
        RepairPlan::Wait(WaitReason::TooFewDomains { wanted: self.wanted })
    }

    fn re_encode(self, devices: Vec<DeviceId>) -> RepairPlan {
        RepairPlan::ReEncode {
            replaces: self.record.instance,
            code: self.wanted,
            devices,
            sources: self.sources,
        }
    }

    fn fill(self) -> RepairPlan {
        let mut used: BTreeSet<Domain<'_>> = BTreeSet::new();
        let mut holders: BTreeSet<DeviceId> = BTreeSet::new();
        for (index, device) in (0_u8..).zip(&self.devices) {
            let stays = !self.displaced.contains(&index);
            used.extend(self.domain_of(*device).filter(|_| stays));
            if !self.record.missing.contains(&index) {
                holders.insert(*device);
            }
        }
        let home = self.request.group.write_set();
        let (mut shards, mut unplaced) = (Vec::new(), Vec::new());
        for index in &self.displaced {
            let place = usize::from(*index);
            let first = self.devices.get(place).into_iter().chain(home.get(place));
            let mut choices = first
                .chain(self.request.preference)
                .copied()
                .filter(|device| self.takes_shards(*device));
            // A shard that stays missing keeps its device, and a record lists no device twice.
            let is_reserved = |device: &DeviceId| {
                self.devices.contains(device) && self.devices.get(place) != Some(device)
            };
            let free = |device: &DeviceId| {
                !holders.contains(device)
                    && !is_reserved(device)
                    && self.domain_of(*device).is_some_and(|domain| !used.contains(&domain))
            };
            match choices.find(free) {
                Some(device) => {
                    used.extend(self.domain_of(device));
                    holders.insert(device);
                    shards.push((*index, device));
                }
                None => unplaced.push(*index),
            }
        }
        if shards.is_empty() {
            return RepairPlan::Wait(WaitReason::NoFreeDomain { indexes: unplaced });
        }
        RepairPlan::Fill { instance: self.record.instance, shards, sources: self.sources }
    }

    fn bring_home(self) -> RepairPlan {
        let Some(home) = self.request.group.write_set().get(..self.devices.len()) else {
            return RepairPlan::Wait(WaitReason::TooFewDomains { wanted: self.wanted });
        };
        let away =
            || (0_u8..).zip(self.devices.iter().zip(home)).filter(|(_, (from, to))| from != to);
        let closed: Vec<DeviceId> =
            away().map(|(_, (_, to))| *to).filter(|to| !self.takes_shards(*to)).collect();
        if !closed.is_empty() {
            return RepairPlan::Wait(WaitReason::HomeNotWritable { devices: closed });
        }
        if away().any(|(_, (_, to))| self.devices.contains(to)) {
            // A home device holds a different shard of this instance, so only a new instance can
            // put every shard at its position.
            let devices = home.to_vec();
            return self.re_encode(devices);
        }
        let shards =
            away().map(|(index, (from, to))| ShardMove { index, from: *from, to: *to }).collect();
        RepairPlan::BringHome { instance: self.record.instance, shards }
    }

    fn domain_of(&self, device: DeviceId) -> Option<Domain<'a>> {
        self.request.view.domain_of(device, self.request.profile.domain)
    }

    fn takes_shards(&self, device: DeviceId) -> bool {
        self.request.view.state(device) == DeviceState::Up
            && !self.request.failures.contains_key(&device)
    }
}

/// A re-encoding in progress, which writes a new instance to replace an old one.
#[derive(Clone, Debug)]
pub struct ReEncoding {
    replaces: InstanceId,
    instance: InstanceId,
    code: Code,
    devices: Vec<DeviceId>,
    durable: BTreeMap<u8, DeviceId>,
}

/// The command that commits a re-encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replace {
    /// The instance that the record must still refer to.
    pub replaces: InstanceId,
    /// The new instance. All of its shards are durable.
    pub instance: InstanceId,
    /// The code of the new instance.
    pub code: Code,
    /// The device of each shard.
    pub devices: Vec<DeviceId>,
}

/// The outcome of a [`Replace`] command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplaceOutcome {
    /// The record refers to the new instance, and the old one is on the group's delete list.
    Replaced,
    /// The record's instance has changed, or the new one was started before the collection horizon.
    Refused,
    /// No response arrived, so the command may or may not have been applied.
    Unknown,
}

impl ReEncoding {
    /// Starts tracking the write of `code`'s shards to `devices` under an unused instance id.
    ///
    /// # Panics
    /// If `instance` equals `replaces`, or if there is not exactly one device per shard.
    pub fn begin(
        replaces: InstanceId,
        instance: InstanceId,
        code: Code,
        devices: Vec<DeviceId>,
    ) -> Self {
        assert_ne!(
            instance, replaces,
            "a re-encoding under the old instance id would mix shards of two codes"
        );
        assert_eq!(devices.len(), usize::from(code.total()), "one device for each shard of {code}");
        Self { replaces, instance, code, devices, durable: BTreeMap::new() }
    }

    /// Records a durable shard. Ignores one from another instance or an unexpected device.
    pub fn durable(&mut self, instance: InstanceId, index: u8, device: DeviceId) {
        if instance == self.instance && self.devices.get(usize::from(index)) == Some(&device) {
            self.durable.insert(index, device);
        }
    }

    /// Returns the command to propose, once all k+m shards are durable. The chunk already has its
    /// promised redundancy, so there is no hurry, and committing earlier could reduce it.
    pub fn replace(&self) -> Option<Replace> {
        let all = self.durable.len() == self.devices.len();
        let (replaces, instance, code) = (self.replaces, self.instance, self.code);
        all.then(|| Replace { replaces, instance, code, devices: self.devices.clone() })
    }

    /// Returns the instance that the worker must delete: the new one, if the command was refused.
    /// The worker never deletes the old one, and deletes nothing if the outcome is unknown.
    pub fn delete_after(&self, outcome: ReplaceOutcome) -> Option<(InstanceId, &[DeviceId])> {
        match outcome {
            ReplaceOutcome::Refused => Some((self.instance, &self.devices)),
            ReplaceOutcome::Replaced | ReplaceOutcome::Unknown => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootNumber, NodeId};

    fn instance(counter: u64) -> InstanceId {
        InstanceId { node: NodeId(1), boot: BootNumber(1), counter }
    }

    fn devices(ids: &[u64]) -> Vec<DeviceId> {
        ids.iter().copied().map(DeviceId).collect()
    }

    #[test]
    fn a_re_encoding_is_committed_with_all_shards_not_with_w() {
        let code: Code = "2+2".parse().unwrap();
        let mut work = ReEncoding::begin(instance(1), instance(2), code, devices(&[1, 2, 3, 4]));
        for index in 0..3 {
            work.durable(instance(2), index, DeviceId(u64::from(index) + 1));
        }
        assert_eq!(code.write_quorum(), 3);
        assert_eq!(work.replace(), None);
        // Shards of the old instance, shards on other devices and duplicates do not count.
        work.durable(instance(1), 3, DeviceId(4));
        work.durable(instance(2), 3, DeviceId(3));
        work.durable(instance(2), 2, DeviceId(3));
        assert_eq!(work.replace(), None);
        work.durable(instance(2), 3, DeviceId(4));
        let command = Replace {
            replaces: instance(1),
            instance: instance(2),
            code,
            devices: devices(&[1, 2, 3, 4]),
        };
        assert_eq!(work.replace(), Some(command));
    }

    #[test]
    fn a_re_encoding_never_deletes_what_it_replaces() {
        let work =
            ReEncoding::begin(instance(1), instance(2), "1+1".parse().unwrap(), devices(&[1, 2]));
        assert_eq!(
            work.delete_after(ReplaceOutcome::Refused),
            Some((instance(2), devices(&[1, 2]).as_slice()))
        );
        assert_eq!(work.delete_after(ReplaceOutcome::Replaced), None);
        assert_eq!(work.delete_after(ReplaceOutcome::Unknown), None);
    }

    #[test]
    #[should_panic(expected = "mix shards of two codes")]
    fn a_re_encoding_takes_a_new_instance_id() {
        drop(ReEncoding::begin(instance(1), instance(1), "1+1".parse().unwrap(), devices(&[1, 2])));
    }

    #[test]
    fn a_repair_applies_only_to_its_instance() {
        let code = "2+1".parse().unwrap();
        let record = ChunkRecord {
            instance: instance(1),
            code,
            epoch: Epoch(1),
            length: 1 << 20,
            devices: None,
            missing: vec![1, 2],
        };
        let home = devices(&[1, 2, 3]);
        let done = |counter, shards: &[(u8, u64)]| ShardsRepaired {
            instance: instance(counter),
            shards: shards.iter().map(|(index, device)| (*index, DeviceId(*device))).collect(),
        };
        assert_eq!(record.repaired(&done(2, &[(1, 2)]), &home), None);
        assert_eq!(record.repaired(&done(1, &[(3, 2)]), &home), None);
        let filled = record.repaired(&done(1, &[(1, 2)]), &home).unwrap();
        assert_eq!((filled.devices, filled.missing), (None, vec![2]));
        let elsewhere = record.repaired(&done(1, &[(1, 9), (2, 3)]), &home).unwrap();
        assert_eq!(
            (elsewhere.devices.clone(), elsewhere.missing.clone()),
            (Some(devices(&[1, 9, 3])), vec![])
        );
        let back = elsewhere.repaired(&done(1, &[(1, 2)]), &home).unwrap();
        assert_eq!(back.devices, None);
    }
}
