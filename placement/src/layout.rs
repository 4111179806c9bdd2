//! Chooses a device in a distinct failure domain for every shard of an instance (one encoding of a
//! chunk). A shard goes to its home (its position in the placement group's set) if that is
//! writable, and otherwise to the most preferred device.
//!
//! Invariant: a [`Layout`] has k+m devices in k+m different domains. m is as requested, and k is
//! never larger than requested. It obeys the limit per zone if any k allows that, so the limit
//! never refuses a write.

use std::collections::{BTreeMap, BTreeSet};

use crate::choose::{DeviceFailure, PlacementRequest, Unavailable};
use crate::cluster_view::DeviceState;
use crate::ids::{DeviceId, InstanceId};
use crate::pool_layout::Scheme;
use crate::profile::{Code, FailureDomain};

/// An erasure code and the device of each of its shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) code: Code,
    pub(crate) spread: Spread,
    pub(crate) devices: Vec<DeviceId>,
    /// True if no layout was possible without slow devices.
    pub(crate) uses_slow: bool,
}

/// The rules that keep the shards of one instance apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Spread {
    pub(crate) domain: FailureDomain,
    zone_shards_max: Option<u8>,
}

impl Spread {
    pub(crate) fn of(scheme: Scheme) -> Self {
        Self { domain: scheme.profile.domain, zone_shards_max: scheme.zone_shards_max() }
    }

    fn over(domain: FailureDomain) -> Self {
        Self { domain, zone_shards_max: None }
    }
}

/// The domains and zones that the shards of an instance have taken so far.
struct Taken<'a> {
    candidates: &'a Candidates,
    spread: Spread,
    domains: BTreeSet<u32>,
    zones: BTreeMap<u32, u8>,
}

impl Taken<'_> {
    /// Gives a device a shard and returns true, if the rules allow that.
    fn take(&mut self, candidate: &Candidate) -> bool {
        let domain = self.candidates.number(candidate, self.spread.domain);
        let Some(most) = self.spread.zone_shards_max else { return self.domains.insert(domain) };
        let shards = self.zones.entry(candidate.zone).or_default();
        let is_free = *shards < most && self.domains.insert(domain);
        *shards += u8::from(is_free);
        is_free
    }
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    device: DeviceId,
    /// The index of the device's failure domain among all domains in the cluster view.
    domain: u32,
    /// The device's own number. It serves as the domain in a degraded write, which spreads over
    /// devices because too few failure domains are up.
    own: u32,
    /// The number of the device's zone, if the pool has a limit per zone.
    zone: u32,
    draining: bool,
}

/// A chunk's home set, and all writable devices in order of preference.
#[derive(Clone, Debug)]
pub(crate) struct Candidates {
    spread: Spread,
    home: Vec<DeviceId>,
    preferred: Vec<Candidate>,
    by_device: BTreeMap<DeviceId, Candidate>,
    out: BTreeMap<DeviceId, DeviceFailure>,
}

impl Candidates {
    pub(crate) fn new(request: &PlacementRequest<'_>) -> Self {
        let home = request.group.acting.clone();
        let mut numbers = BTreeMap::new();
        let mut by_device = BTreeMap::new();
        let mut preferred = Vec::new();
        for id in request.preference.iter().chain(&home) {
            let Some(device) = request.view.device(*id) else { continue };
            if by_device.contains_key(id) || !device.state.is_writable() {
                continue;
            }
            let mut number = |kind| {
                let next = u32::try_from(numbers.len()).expect("the number of devices is limited");
                *numbers.entry(device.domain(kind)).or_insert(next)
            };
            let domain = number(request.scheme.profile.domain);
            let zone = if request.scheme.protects_zones { number(FailureDomain::Zone) } else { 0 };
            let own = u32::try_from(by_device.len()).expect("the number of devices is limited");
            let candidate = Candidate {
                device: *id,
                domain,
                own,
                zone,
                draining: device.state == DeviceState::Draining,
            };
            by_device.insert(*id, candidate);
            preferred.push(candidate);
        }
        // A draining device is a substitute of last resort.
        preferred.sort_by_key(|candidate| candidate.draining);
        Self {
            spread: Spread::of(request.scheme),
            home,
            preferred,
            by_device,
            out: request.failures.clone(),
        }
    }

    /// Excludes a device. The most severe failure wins, so `Slow` never replaces `Down`.
    pub(crate) fn exclude(&mut self, device: DeviceId, failure: DeviceFailure) {
        let worst = self.out.entry(device).or_insert(failure);
        *worst = (*worst).min(failure);
    }

    pub(crate) fn domain_number(&self, device: DeviceId, domain: FailureDomain) -> Option<u32> {
        self.by_device.get(&device).map(|candidate| self.number(candidate, domain))
    }

    /// Returns the best possible layout. It prefers the limit per zone to a larger k, and the
    /// profile's domains to a degraded write. Within each of these, it avoids slow devices.
    pub(crate) fn lay_out(&self, wanted: Code, degraded_to_devices: bool) -> Option<Layout> {
        let spreads = [
            Some(self.spread),
            self.spread.zone_shards_max.map(|_| Spread::over(self.spread.domain)),
            degraded_to_devices.then_some(Spread::over(FailureDomain::Device)),
        ];
        let mut ways =
            spreads.into_iter().flatten().flat_map(|spread| [(spread, false), (spread, true)]);
        ways.find_map(|(spread, slow_too)| {
            let code = wanted.shrunk_to(self.live_domains(spread, slow_too))?;
            let devices = self.devices_for(code, code == wanted, spread, slow_too)?;
            Some(Layout { code, spread, devices, uses_slow: slow_too })
        })
    }

    /// Returns the first usable device that may join the `others` and is not in `sent`.
    pub(crate) fn substitute(
        &self,
        spread: Spread,
        others: impl Iterator<Item = DeviceId>,
        sent: &BTreeMap<DeviceId, u8>,
        slow_too: bool,
    ) -> Option<DeviceId> {
        let mut taken = self.nothing_taken(spread);
        for other in others.filter_map(|device| self.by_device.get(&device)) {
            taken.take(other);
        }
        let mut unsent = self.usable(slow_too).filter(|it| !sent.contains_key(&it.device));
        unsent.find(|candidate| taken.take(candidate)).map(|candidate| candidate.device)
    }

    /// Builds the error for a write that has no layout.
    pub(crate) fn shortage(
        &self,
        wanted: Code,
        degraded_to_devices: bool,
        abandoned: Option<(InstanceId, Vec<DeviceId>)>,
    ) -> Unavailable {
        let domain = if degraded_to_devices { FailureDomain::Device } else { self.spread.domain };
        let out = self.home.iter().copied().filter(|device| {
            !self.by_device.get(device).is_some_and(|found| self.is_usable(found, true))
        });
        Unavailable {
            live: self.live_domains(Spread::over(domain), true),
            needed: usize::from(wanted.domains_min()),
            domain,
            out: out.collect(),
            abandoned,
        }
    }

    /// Assigns each shard to its home device, then fills the gaps by preference. Home positions are
    /// the shard indexes of the profile's erasure code, so they do not apply to any other code.
    fn devices_for(
        &self,
        code: Code,
        at_home: bool,
        spread: Spread,
        slow_too: bool,
    ) -> Option<Vec<DeviceId>> {
        let total = usize::from(code.total());
        let mut used = self.nothing_taken(spread);
        let mut places: Vec<Option<DeviceId>> = vec![None; total];
        let home = self.home.iter().filter_map(|device| {
            self.by_device.get(device).filter(|found| self.is_usable(found, slow_too))
        });
        if at_home {
            for (place, id) in places.iter_mut().zip(&self.home) {
                let candidate =
                    self.by_device.get(id).filter(|found| self.is_usable(found, slow_too));
                *place = candidate.filter(|found| used.take(found)).map(|found| found.device);
            }
        }
        let taken: BTreeSet<DeviceId> = places.iter().copied().flatten().collect();
        // With a reduced k, prefer the placement group's devices, so that less data moves when the
        // chunk is re-encoded.
        let in_set = home.filter(|candidate| !at_home && !candidate.draining);
        let rest: Vec<&Candidate> = in_set
            .chain(self.usable(slow_too))
            .filter(|candidate| !taken.contains(&candidate.device))
            .collect();
        let mut rest = rest.into_iter();
        for place in &mut places {
            if place.is_none() {
                *place =
                    rest.find(|candidate| used.take(candidate)).map(|candidate| candidate.device);
            }
        }
        places.into_iter().collect()
    }

    /// Returns the most shards that the usable devices can take.
    fn live_domains(&self, spread: Spread, slow_too: bool) -> usize {
        let mut taken = self.nothing_taken(spread);
        self.usable(slow_too).filter(|candidate| taken.take(candidate)).count()
    }

    fn nothing_taken(&self, spread: Spread) -> Taken<'_> {
        Taken { candidates: self, spread, domains: BTreeSet::new(), zones: BTreeMap::new() }
    }

    fn usable(&self, slow_too: bool) -> impl Iterator<Item = &Candidate> {
        // Slow devices come last. Both parts are in order of preference.
        let quick = self.preferred.iter().filter(|candidate| self.is_usable(candidate, false));
        let slow = self.preferred.iter().filter(move |candidate| {
            slow_too && self.out.get(&candidate.device) == Some(&DeviceFailure::Slow)
        });
        quick.chain(slow)
    }

    fn is_usable(&self, candidate: &Candidate, slow_too: bool) -> bool {
        match self.out.get(&candidate.device) {
            None => true,
            Some(DeviceFailure::Slow) => slow_too,
            Some(DeviceFailure::Down | DeviceFailure::Full) => false,
        }
    }

    fn number(&self, candidate: &Candidate, domain: FailureDomain) -> u32 {
        if domain == self.spread.domain { candidate.domain } else { candidate.own }
    }
}
