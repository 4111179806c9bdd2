//! The write rule: where each shard of a chunk goes, when the chunk is acknowledged, and what
//! happens if a device fails during the write.
//!
//! [`WritePlan`] is a state machine without I/O. It receives events (a shard is durable, a device
//! failed) and returns decisions. An erasure code has k data shards, m parity shards and a write
//! quorum w.
//!
//! Invariants:
//! - A chunk is acknowledged only when w shards of *one* instance are durable in w different
//!   failure domains.
//! - An instance has one code and one id. Changing the code, or sending a device a different shard
//!   than before, requires a new instance id. Shards stored under the old id never count again.
//! - The plan never reuses a failed device and ignores its late replies, because another shard may
//!   have been placed in its domain.
//!
//! The caller handles timeouts by reporting `Slow`, and must delete nothing if the outcome of a
//! commit is unknown. After the acknowledgement, the plan only reports late shards. Shards that
//! stay missing are left to the repair queue.
//!
//! An *instance* is one encoding of a chunk into k+m shards.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster_view::ClusterView;
use crate::ids::{DeviceId, InstanceId};
use crate::layout::{Candidates, Layout, Spread};
use crate::placement_map::PlacementGroup;
use crate::pool_layout::Scheme;
use crate::profile::{Code, FailureDomain};

/// The reason for skipping a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeviceFailure {
    /// The device refused or dropped the connection, or is presumed dead.
    Down,
    /// The device is out of space.
    Full,
    /// The device took longer than max(1 s, 4 × p99). It is still used if the write would fail
    /// otherwise.
    Slow,
}

/// The inputs for placing one chunk.
#[derive(Clone, Copy, Debug)]
pub struct PlacementRequest<'a> {
    /// The pool's profile and its limit per zone.
    pub scheme: Scheme,
    /// Length of the chunk, in bytes.
    pub length: u64,
    /// If true, a write with fewer than 1+m live domains spreads over devices instead of failing.
    pub degraded_to_devices: bool,
    /// The device set of the chunk's placement group.
    pub group: &'a PlacementGroup,
    /// The preference list of the chunk's placement group (see
    /// [`crate::placement_map::preference_list`]).
    pub preference: &'a [DeviceId],
    /// All devices of the cluster.
    pub view: &'a ClusterView,
    /// Device failures that this node has observed, in addition to the states in `view`.
    pub failures: &'a BTreeMap<DeviceId, DeviceFailure>,
}

/// An input to a [`WritePlan`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A device has made a shard durable.
    Durable {
        /// The instance it belongs to.
        instance: InstanceId,
        /// The index of the shard.
        index: u8,
        /// The device that stores the shard.
        device: DeviceId,
    },
    /// A device failed. This affects every shard that was sent to it.
    Failed {
        /// The device that failed.
        device: DeviceId,
        /// The kind of failure.
        failure: DeviceFailure,
    },
}

/// An action that the caller of a [`WritePlan`] must perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteDecision {
    /// Send a shard.
    Send {
        /// The instance that the shard belongs to.
        instance: InstanceId,
        /// The index of the shard.
        index: u8,
        /// The destination device.
        device: DeviceId,
    },
    /// The write quorum is durable, so the commit may be proposed. This is returned once. A caller
    /// that waits for more shards should call [`WritePlan::placed`] again before it commits.
    Acknowledge(Placed),
    /// A shard became durable after the acknowledgement. If the commit listed it as missing,
    /// propose "shard repaired" for this instance.
    Late {
        /// The instance that the shard belongs to.
        instance: InstanceId,
        /// The index of the shard.
        index: u8,
    },
    /// Delete the abandoned instance, re-encode the chunk with `code`, and continue with the
    /// following `Send` decisions under the new instance id.
    Restart {
        /// The instance to delete.
        abandoned: InstanceId,
        /// The devices that it was sent to.
        delete_from: Vec<DeviceId>,
        /// The new instance.
        instance: InstanceId,
        /// The erasure code of the new instance.
        code: Code,
    },
    /// A device stored its shard after the plan had already chosen another device instead. Delete
    /// the shard, since no record will refer to it.
    Discard {
        /// The instance that the shard belongs to.
        instance: InstanceId,
        /// The device that stores the shard.
        device: DeviceId,
    },
    /// The chunk cannot be written: fail with 503 and this reason. Nothing was acknowledged, and
    /// the plan is finished.
    Unavailable(Unavailable),
}

/// The location of an instance's shards, as recorded by a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    /// The instance that was written.
    pub instance: InstanceId,
    /// The erasure code of the instance.
    pub code: Code,
    /// The device of each shard, in the order of the indexes.
    pub devices: Vec<DeviceId>,
    /// The shards that are not durable yet and go to the repair queue.
    pub missing: Vec<u8>,
}

/// The error for a write with too few writable failure domains.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{live} failure domains ({domain}) can be written, {needed} are needed")]
pub struct Unavailable {
    /// The number of writable domains.
    pub live: usize,
    /// The minimum number of domains (1+m).
    pub needed: usize,
    /// The kind of failure domain.
    pub domain: FailureDomain,
    /// Devices of the set that cannot be written.
    pub out: Vec<DeviceId>,
    /// A partly written instance, and the devices from which the caller must delete it.
    pub abandoned: Option<(InstanceId, Vec<DeviceId>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Shard {
    device: DeviceId,
    durable: bool,
    /// True if the device failed after the acknowledgement, which leaves the shard to repair.
    given_up: bool,
}

impl Shard {
    fn on(device: DeviceId) -> Self {
        Self { device, durable: false, given_up: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Writing,
    Acknowledged,
    Refused,
}

/// The state machine for writing one chunk.
#[derive(Clone, Debug)]
pub struct WritePlan {
    wanted: Code,
    degraded_to_devices: bool,
    candidates: Candidates,
    instance: InstanceId,
    code: Code,
    spread: Spread,
    shards: Vec<Shard>,
    /// The shard index sent to each device under the current instance id.
    sent: BTreeMap<DeviceId, u8>,
    phase: Phase,
}

impl WritePlan {
    /// Creates a plan to store a chunk as `instance`, and returns its first decisions.
    pub fn begin(
        request: &PlacementRequest<'_>,
        instance: InstanceId,
    ) -> (Self, Vec<WriteDecision>) {
        let wanted = Code::for_chunk(request.scheme.profile, request.length);
        let mut plan = Self {
            wanted,
            degraded_to_devices: request.degraded_to_devices,
            candidates: Candidates::new(request),
            instance,
            code: wanted,
            spread: Spread::of(request.scheme),
            shards: Vec::new(),
            sent: BTreeMap::new(),
            phase: Phase::Writing,
        };
        let decisions = match plan.candidates.lay_out(wanted, plan.degraded_to_devices) {
            Some(layout) => plan.adopt(layout),
            None => vec![plan.refuse()],
        };
        (plan, decisions)
    }

    /// Like [`Self::begin`], but needs no preference list, whose cost grows with the cluster.
    /// Returns `None` unless every shard goes to its home, as it then would with any list. Call
    /// [`Self::add_substitutes`] before the first [`Event::Failed`].
    pub fn begin_at_home(
        request: &PlacementRequest<'_>,
        instance: InstanceId,
    ) -> Option<(Self, Vec<WriteDecision>)> {
        let (plan, decisions) =
            Self::begin(&PlacementRequest { preference: &[], ..*request }, instance);
        let home = request.group.acting.get(..usize::from(plan.wanted.total()))?;
        let is_at_home = plan.spread == Spread::of(request.scheme)
            && plan.shards.iter().map(|shard| &shard.device).eq(home)
            && !home.iter().any(|device| request.failures.contains_key(device));
        is_at_home.then_some((plan, decisions))
    }

    /// Gives a plan from [`Self::begin_at_home`] the same request again, with its preference list.
    pub fn add_substitutes(&mut self, request: &PlacementRequest<'_>) {
        self.candidates = Candidates::new(request);
    }

    /// Handles an event. `fresh` must return an unused instance id, and is called only for a
    /// [`WriteDecision::Restart`].
    pub fn handle(
        &mut self,
        event: Event,
        fresh: &mut dyn FnMut() -> InstanceId,
    ) -> Vec<WriteDecision> {
        match event {
            Event::Durable { instance, index, device } if instance == self.instance => {
                self.durable(index, device)
            }
            Event::Durable { .. } => Vec::new(),
            Event::Failed { device, failure } => self.failed(device, failure, fresh),
        }
    }

    /// Returns the current instance id.
    pub fn instance(&self) -> InstanceId {
        self.instance
    }

    /// Returns the current erasure code.
    pub fn code(&self) -> Code {
        self.code
    }

    /// Returns the current kind of failure domain. It is `Device` for a degraded write, where too
    /// few of the profile's domains are up.
    pub fn domain(&self) -> FailureDomain {
        self.spread.domain
    }

    /// Returns the current location of the shards.
    pub fn placed(&self) -> Placed {
        let devices: Vec<DeviceId> = self.shards.iter().map(|shard| shard.device).collect();
        let missing = (0..)
            .zip(&self.shards)
            .filter(|(_, shard)| !shard.durable)
            .map(|(index, _)| index)
            .collect();
        Placed { instance: self.instance, code: self.code, devices, missing }
    }

    /// Returns true if the plan is finished: the write was refused, or every shard is durable or on
    /// a failed device.
    pub fn is_over(&self) -> bool {
        match self.phase {
            Phase::Writing => false,
            Phase::Acknowledged => self.shards.iter().all(|shard| shard.durable || shard.given_up),
            Phase::Refused => true,
        }
    }

    fn durable(&mut self, index: u8, device: DeviceId) -> Vec<WriteDecision> {
        let instance = self.instance;
        match self.shards.get_mut(usize::from(index)) {
            Some(shard) if shard.device == device && shard.durable => {
                return Vec::new();
            }
            Some(shard) if shard.device == device => shard.durable = true,
            Some(_) if self.sent.get(&device) == Some(&index) => {
                return vec![WriteDecision::Discard { instance, device }];
            }
            Some(_) | None => return Vec::new(),
        }
        match self.phase {
            Phase::Writing => self.acknowledgement().into_iter().collect(),
            Phase::Acknowledged => vec![WriteDecision::Late { instance, index }],
            Phase::Refused => Vec::new(),
        }
    }

    fn failed(
        &mut self,
        device: DeviceId,
        failure: DeviceFailure,
        fresh: &mut dyn FnMut() -> InstanceId,
    ) -> Vec<WriteDecision> {
        if self.phase != Phase::Writing {
            let given_up = failure != DeviceFailure::Slow;
            self.shards
                .iter_mut()
                .filter(|shard| shard.device == device)
                .for_each(|shard| shard.given_up |= given_up);
            return Vec::new();
        }
        self.candidates.exclude(device, failure);
        let concerned = (0_u8..).zip(&self.shards).find(|(_, shard)| {
            shard.device == device && !(shard.durable && failure == DeviceFailure::Slow)
        });
        let Some((index, _)) = concerned else { return Vec::new() };
        // Replace the shard even if it was already durable on the failed device. It no longer
        // counts towards the quorum, because the acknowledgement promises that the chunk survives
        // w−k *further* losses.
        if let Some(substitute) = self.substitute(device, false) {
            return vec![self.send(index, substitute)];
        }
        match (self.candidates.lay_out(self.wanted, self.degraded_to_devices), failure) {
            (Some(layout), DeviceFailure::Down | DeviceFailure::Full)
                if layout.code == self.code && layout.spread == self.spread =>
            {
                match self.substitute(device, true) {
                    Some(substitute) => vec![self.send(index, substitute)],
                    None => self.restart(layout, fresh),
                }
            }
            // There is no better layout, so wait for the slow device.
            (Some(layout), DeviceFailure::Slow) if layout.uses_slow => Vec::new(),
            (None, DeviceFailure::Slow) => Vec::new(),
            (Some(layout), _) => self.restart(layout, fresh),
            (None, DeviceFailure::Down | DeviceFailure::Full) => vec![self.refuse()],
        }
    }

    /// Returns the most preferred device that is in an unused domain and has not been sent a shard
    /// of this instance.
    fn substitute(&self, failed: DeviceId, slow_too: bool) -> Option<DeviceId> {
        let others =
            self.shards.iter().map(|shard| shard.device).filter(|device| *device != failed);
        self.candidates.substitute(self.spread, others, &self.sent, slow_too)
    }

    fn send(&mut self, index: u8, device: DeviceId) -> WriteDecision {
        let shard =
            self.shards.get_mut(usize::from(index)).expect("an index of this instance's shards");
        *shard = Shard::on(device);
        self.sent.insert(device, index);
        WriteDecision::Send { instance: self.instance, index, device }
    }

    fn adopt(&mut self, layout: Layout) -> Vec<WriteDecision> {
        self.code = layout.code;
        self.spread = layout.spread;
        self.shards = layout.devices.iter().map(|device| Shard::on(*device)).collect();
        self.sent = layout.devices.iter().copied().zip(0..).collect();
        let instance = self.instance;
        (0..)
            .zip(layout.devices)
            .map(|(index, device)| WriteDecision::Send { instance, index, device })
            .collect()
    }

    fn restart(
        &mut self,
        layout: Layout,
        fresh: &mut dyn FnMut() -> InstanceId,
    ) -> Vec<WriteDecision> {
        let abandoned = self.instance;
        let delete_from = self.sent.keys().copied().collect();
        let instance = fresh();
        assert_ne!(
            instance, abandoned,
            "an instance id was allocated twice: shards of different codes would be mixed"
        );
        self.instance = instance;
        let sends = self.adopt(layout);
        let mut decisions =
            vec![WriteDecision::Restart { abandoned, delete_from, instance, code: self.code }];
        decisions.extend(sends);
        decisions
    }

    fn refuse(&mut self) -> WriteDecision {
        self.phase = Phase::Refused;
        let sent: Vec<DeviceId> = std::mem::take(&mut self.sent).into_keys().collect();
        let abandoned = (!sent.is_empty()).then_some((self.instance, sent));
        WriteDecision::Unavailable(self.candidates.shortage(
            self.wanted,
            self.degraded_to_devices,
            abandoned,
        ))
    }

    fn acknowledgement(&mut self) -> Option<WriteDecision> {
        let durable: Vec<DeviceId> =
            self.shards.iter().filter(|shard| shard.durable).map(|shard| shard.device).collect();
        let domains: BTreeSet<u32> = durable
            .iter()
            .filter_map(|device| self.candidates.domain_number(*device, self.spread.domain))
            .collect();
        if domains.len() < usize::from(self.code.write_quorum()) {
            return None;
        }
        self.phase = Phase::Acknowledged;
        Some(WriteDecision::Acknowledge(self.placed()))
    }
}
