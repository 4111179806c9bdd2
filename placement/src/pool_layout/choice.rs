//! Chooses a pool's scheme: the strongest one that the hardware allows and that leaves enough room.
//!
//! Surviving the loss of a zone ranks above a further parity shard.
//!
//! Invariants:
//! - Room only vetoes a step up. A pool gets weaker only when hardware leaves, and room never
//!   lowers m.
//! - A fixed profile never changes. Only its limit per zone is chosen here.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::capacity::{Bottleneck, Capacities};
use super::scheme::Scheme;
use super::usage::{Fill, Usage, weight_bytes};
use crate::cluster_view::ClusterView;
use crate::profile::{FailureDomain, Profile};

/// The part of the capacity that must remain after a step up.
const STEP_PERCENT_MIN: u128 = 75;
/// The same for the first parity shard, which costs more than half on any two disks that differ.
/// Three nodes take it at any price.
const FIRST_PARITY_PERCENT_MIN: u128 = 33;
/// The same for a larger k, which protects no better and must pay for encoding everything again.
const LARGER_K_PERCENT_MIN: u128 = 107;
/// How full a step up may make the devices, in thousandths. Re-encodings stop there.
const STEP_FILL_PERMILLE_MAX: u128 = 800;
/// How full the devices may be after the protection that an upgraded pool takes by itself.
const UNASKED_FILL_PERMILLE_MAX: u128 = 667;
/// How full the devices may be after a step down. Moves stop there.
const MOVE_FILL_PERMILLE_MAX: u128 = 950;

/// The stored settings of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolState {
    /// The scheme in force.
    pub scheme: Scheme,
    /// True if the profile follows the hardware.
    pub automatic: bool,
    /// False for a pool of an earlier release, until its hardware grows or it is rebalanced. Such
    /// a pool keeps the sets of the hash, and takes no protection that its release lacked.
    pub balanced: bool,
}

/// The scheme that a pool should have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The chosen scheme.
    pub scheme: Scheme,
    /// The strongest scheme that the hardware allows, if room rules it out.
    pub veto: Option<Veto>,
}

/// A step up that was not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Veto {
    /// The stronger scheme.
    pub scheme: Scheme,
    /// The reason against it.
    pub reason: VetoReason,
    /// The hardware to enlarge. If it is empty, any more room helps.
    pub bottlenecks: Vec<Bottleneck>,
}

/// The reason against a step up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VetoReason {
    /// Too little of the capacity would remain, going by the weights.
    Capacity {
        /// The part that would remain.
        percent: u128,
    },
    /// The stored data would leave too little room.
    Contents(Fill),
    /// The size of the stored data is unknown at the moment.
    Unmeasured,
}

/// Returns the scheme for a pool on these devices.
pub fn choose(view: &ClusterView, pool: PoolState, usage: &Usage) -> Choice {
    let chooser = Chooser { view, pool, usage };
    let options = chooser.options();
    let mut scheme = chooser.kept(&options);
    loop {
        let steps: Vec<_> = options.iter().copied().filter(|to| is_step_up(scheme, *to)).collect();
        let judged = || steps.iter().map(|to| (*to, chooser.objection(scheme, *to, &steps)));
        if let Some((stronger, _)) = judged().find(|(_, objection)| objection.is_none()) {
            scheme = stronger;
            continue;
        }
        let veto = judged().find(|(to, _)| strength(*to) > strength(scheme));
        let veto = veto.and_then(|(to, objection)| Some(chooser.veto(to, objection?)));
        return Choice { scheme, veto };
    }
}

/// Returns the scheme that a pool should take although no hardware has changed. That is a step
/// whose veto has ended, or the protection that a pool of an earlier release lacks.
pub fn due_scheme(view: &ClusterView, pool: PoolState, usage: &Usage) -> Option<Scheme> {
    let wanted = choose(view, PoolState { balanced: true, ..pool }, usage).scheme;
    if pool.balanced || choose(view, pool, usage).scheme != pool.scheme {
        return (wanted != pool.scheme).then_some(wanted);
    }
    let protects = wanted.protects_more_than(pool.scheme, view);
    let fill = usage.fill(view, wanted)?;
    (protects && fill.permille() <= UNASKED_FILL_PERMILLE_MAX).then_some(wanted)
}

/// Orders schemes by the failures that they survive.
fn strength(scheme: Scheme) -> (bool, FailureDomain, u8) {
    (scheme.protects_zones, scheme.profile.domain, scheme.profile.code.parity())
}

fn rank(scheme: Scheme) -> impl Ord {
    (strength(scheme), scheme.profile.code.data())
}

fn is_step_up(from: Scheme, to: Scheme) -> bool {
    rank(to) > rank(from) && to.profile.code.parity() >= from.profile.code.parity()
}

struct Chooser<'a> {
    view: &'a ClusterView,
    pool: PoolState,
    usage: &'a Usage,
}

impl Chooser<'_> {
    fn nodes(&self) -> usize {
        self.view.members().map(|device| device.node).collect::<BTreeSet<_>>().len()
    }

    /// Returns the schemes that the hardware allows, the highest in rank first.
    fn options(&self) -> Vec<Scheme> {
        let mut options = BTreeSet::new();
        for scheme in self.profiles().into_iter().map(Scheme::from) {
            options.insert(scheme);
            // A smaller k lets fewer or smaller zones hold a chunk.
            let smaller = scheme.with_each_k().filter(|it| self.pool.automatic || *it == scheme);
            let smaller = smaller.filter(|_| self.pool.balanced);
            options.extend(smaller.filter_map(|scheme| scheme.protected(self.view)));
        }
        let mut options: Vec<_> = options.into_iter().collect();
        options.sort_by_key(|scheme| Reverse(rank(*scheme)));
        options
    }

    fn profiles(&self) -> BTreeSet<Profile> {
        let current = self.pool.scheme.profile;
        if !self.pool.automatic {
            return BTreeSet::from([current]);
        }
        let nodes = self.nodes();
        let devices = self.view.members().count();
        let mut profiles: BTreeSet<_> = (2..=nodes).map(|n| Profile::auto(n, devices)).collect();
        if nodes < 2 {
            profiles.extend([Profile::auto(1, 1), Profile::auto(1, devices)]);
            // A device that has failed names no file system, and its pool must stay as it is.
            let has_parity = current.code.parity() > 0;
            let are_apart = self.usage.share_file_system(self.view).map_or(has_parity, |it| !it);
            if self.pool.balanced && devices >= 2 && are_apart {
                profiles.insert(Profile { domain: FailureDomain::Device, ..Profile::auto(2, 2) });
            }
        }
        // The current profile may stay while there is enough hardware for its m and its shards.
        let strongest = Profile::auto(nodes, devices);
        let stays = match current.domain {
            FailureDomain::Device => nodes >= 2 && devices >= usize::from(current.code.total()),
            FailureDomain::Node | FailureDomain::Zone => {
                nodes >= usize::from(current.code.total())
                    && current.code.parity() <= strongest.code.parity()
            }
        };
        profiles.extend(stays.then_some(current));
        profiles
    }

    /// Returns the current scheme, or else the strongest weaker one in which the data fits.
    fn kept(&self, options: &[Scheme]) -> Scheme {
        let current = self.pool.scheme;
        if options.contains(&current) {
            return current;
        }
        let not_stronger = |option: &Scheme| {
            option.profile.code.parity() <= current.profile.code.parity()
                && option.protects_zones <= current.protects_zones
        };
        let mut weaker: Vec<_> = options.iter().copied().filter(not_stronger).collect();
        let parity = weaker.iter().map(|option| option.profile.code.parity()).max();
        weaker.retain(|option| Some(option.profile.code.parity()) == parity);
        // Another k encodes every chunk again, and a larger one must first show its gain.
        weaker.sort_by_key(|option| option.profile.code.data() > current.profile.code.data());
        let permille = |option: &Scheme| self.usage.fill(self.view, *option).map(Fill::permille);
        let fitting = weaker.iter().find(|it| permille(it) <= Some(MOVE_FILL_PERMILLE_MAX));
        let roomiest = || weaker.iter().min_by_key(|option| permille(option));
        fitting.or_else(roomiest).or_else(|| options.last()).copied().unwrap_or(current)
    }

    /// Returns the reason against one of the `steps` that lead up from a scheme, if there is one.
    fn objection(&self, from: Scheme, to: Scheme, steps: &[Scheme]) -> Option<VetoReason> {
        let had = self.capacity(from);
        let left = self.capacity(to);
        let best = steps.iter().map(|step| self.capacity(*step)).max().unwrap_or(0);
        let is_first_parity =
            from.profile.code.parity() == 0 || to.profile.domain > from.profile.domain;
        // Rounding to the nearest keeps a single byte from deciding at exactly a limit.
        let percent_of = |whole: u128| (left * 100 + whole / 2) / whole.max(1);
        let is_worth_it = if strength(to) == strength(from) {
            percent_of(had) >= LARGER_K_PERCENT_MIN
        } else if is_first_parity {
            percent_of(best) >= STEP_PERCENT_MIN
                && (percent_of(had) >= FIRST_PARITY_PERCENT_MIN || self.nodes() > 2)
        } else {
            percent_of(best.max(had)) >= STEP_PERCENT_MIN
        };
        if !is_worth_it {
            return Some(VetoReason::Capacity { percent: percent_of(best.max(had)) });
        }
        let Some((was, is)) = self.usage.fill(self.view, from).zip(self.usage.fill(self.view, to))
        else {
            return Some(VetoReason::Unmeasured);
        };
        let fits = is.permille() <= was.permille().max(STEP_FILL_PERMILLE_MAX);
        (!fits).then_some(VetoReason::Contents(is))
    }

    fn veto(&self, scheme: Scheme, reason: VetoReason) -> Veto {
        let capacities = match reason {
            VetoReason::Capacity { .. } => self.weights(scheme),
            VetoReason::Contents(_) | VetoReason::Unmeasured => {
                self.usage.capacities(self.view, scheme)
            }
        };
        Veto { scheme, reason, bottlenecks: capacities.bottlenecks(scheme) }
    }

    /// Returns the bytes of files that fit with a scheme's own code, going by the weights.
    fn capacity(&self, scheme: Scheme) -> u128 {
        self.weights(scheme).depth(scheme) * u128::from(scheme.profile.code.data())
    }

    fn weights(&self, scheme: Scheme) -> Capacities<'_> {
        Capacities::of(self.view.members(), scheme, weight_bytes)
    }
}

#[cfg(test)]
mod tests;
