//! Chooses a device in a distinct failure domain for every shard of an instance (one encoding of a
//! chunk). A shard goes to its home (its position in the placement group's set) if that is
//! writable, and otherwise to the most preferred device.
//!
//! Invariant: a [`Layout`] has k+m devices in k+m different domains. m is as requested, and k is
//! never larger than requested.

use std::collections::{BTreeMap, BTreeSet};

use crate::choose::{DeviceFailure, PlacementRequest, Unavailable};
use crate::cluster_view::DeviceState;
use crate::ids::{DeviceId, InstanceId};
use crate::profile::{Code, FailureDomain};

/// An erasure code and the device of each of its shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) code: Code,
    pub(crate) domain: FailureDomain,
    pub(crate) devices: Vec<DeviceId>,
    /// True if no layout was possible without slow devices.
    pub(crate) uses_slow: bool,
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    device: DeviceId,
    /// The index of the device's failure domain among all domains in the cluster view.
    domain: u32,
    /// The device's own number. It serves as the domain in a degraded write, which spreads over
    /// devices because too few failure domains are up.
    own: u32,
    draining: bool,
}

/// A chunk's home set, and all writable devices in order of preference.
#[derive(Clone, Debug)]
pub(crate) struct Candidates {
    profile_domain: FailureDomain,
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
            let next = u32::try_from(numbers.len())
                .expect("fewer domains than devices, whose number is limited");
            let domain = *numbers.entry(device.domain(request.profile.domain)).or_insert(next);
            let own = u32::try_from(by_device.len()).expect("the number of devices is limited");
            let candidate = Candidate {
                device: *id,
                domain,
                own,
                draining: device.state == DeviceState::Draining,
            };
            by_device.insert(*id, candidate);
            preferred.push(candidate);
        }
        // A draining device is a substitute of last resort.
        preferred.sort_by_key(|candidate| candidate.draining);
        Self {
            profile_domain: request.profile.domain,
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

    /// Returns the best possible layout. It prefers the profile's domains to a degraded write, and
    /// then avoids slow devices.
    pub(crate) fn lay_out(&self, wanted: Code, degraded_to_devices: bool) -> Option<Layout> {
        let domains =
            [Some(self.profile_domain), degraded_to_devices.then_some(FailureDomain::Device)];
        let mut ways =
            domains.into_iter().flatten().flat_map(|domain| [(domain, false), (domain, true)]);
        ways.find_map(|(domain, slow_too)| {
            let code = wanted.shrunk_to(self.live_domains(domain, slow_too))?;
            let devices = self.devices_for(code, code == wanted, domain, slow_too)?;
            Some(Layout { code, domain, devices, uses_slow: slow_too })
        })
    }

    /// Returns the first usable device that is in an unused domain and is not in `sent`.
    pub(crate) fn substitute(
        &self,
        domain: FailureDomain,
        others: impl Iterator<Item = DeviceId>,
        sent: &BTreeMap<DeviceId, u8>,
        slow_too: bool,
    ) -> Option<DeviceId> {
        let used: BTreeSet<u32> =
            others.filter_map(|device| self.domain_number(device, domain)).collect();
        let free = |candidate: &&Candidate| {
            !used.contains(&self.number(candidate, domain)) && !sent.contains_key(&candidate.device)
        };
        self.usable(slow_too).find(free).map(|candidate| candidate.device)
    }

    /// Builds the error for a write that has no layout.
    pub(crate) fn shortage(
        &self,
        wanted: Code,
        degraded_to_devices: bool,
        abandoned: Option<(InstanceId, Vec<DeviceId>)>,
    ) -> Unavailable {
        let domain = if degraded_to_devices { FailureDomain::Device } else { self.profile_domain };
        let out = self.home.iter().copied().filter(|device| {
            !self.by_device.get(device).is_some_and(|found| self.is_usable(found, true))
        });
        Unavailable {
            live: self.live_domains(domain, true),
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
        domain: FailureDomain,
        slow_too: bool,
    ) -> Option<Vec<DeviceId>> {
        let total = usize::from(code.total());
        let mut used = BTreeSet::new();
        let mut places: Vec<Option<DeviceId>> = vec![None; total];
        let home = self.home.iter().filter_map(|device| {
            self.by_device.get(device).filter(|found| self.is_usable(found, slow_too))
        });
        if at_home {
            for (place, id) in places.iter_mut().zip(&self.home) {
                let candidate =
                    self.by_device.get(id).filter(|found| self.is_usable(found, slow_too));
                *place = candidate
                    .filter(|found| used.insert(self.number(found, domain)))
                    .map(|found| found.device);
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
                *place = rest
                    .find(|candidate| used.insert(self.number(candidate, domain)))
                    .map(|candidate| candidate.device);
            }
        }
        places.into_iter().collect()
    }

    fn live_domains(&self, domain: FailureDomain, slow_too: bool) -> usize {
        self.usable(slow_too)
            .map(|candidate| self.number(candidate, domain))
            .collect::<BTreeSet<u32>>()
            .len()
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
        if domain == self.profile_domain { candidate.domain } else { candidate.own }
    }
}
