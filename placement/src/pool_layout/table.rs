//! Fills and levels the device sets of a pool, much as Ceph's balancer does.
//!
//! A device's *fill* is its number of places divided by its weight. A place moves from the fullest
//! device to the emptiest one that its set can admit, and only if the receiver then is still
//! emptier than the giver was. So the moves end, a level table stays as it is, and a node or zone
//! that is too large for the scheme gets as much as it can use.
#![expect(clippy::indexing_slicing, reason = "the table makes all of its indexes itself")]

use std::collections::{BTreeMap, BTreeSet};

use super::scheme::Scheme;
use crate::cluster_view::{ClusterView, Device};
use crate::ids::DeviceId;
use crate::rendezvous::hash_numbers;

/// The state from which one set is computed.
pub(super) struct Start<'a> {
    /// The devices that keep their positions if they can.
    pub(super) set: Vec<DeviceId>,
    /// The devices that hold the group's data now, and so are the first to get a vacant place.
    pub(super) holders: &'a [DeviceId],
}

/// The sets of a pool, over the devices that may have places.
pub(super) struct SetTable {
    members: Vec<Member>,
    /// The member at each position of each set.
    sets: Vec<Vec<Option<usize>>>,
    /// The sets as they were. A device stays at its position if no member can take that.
    starts: Vec<Vec<DeviceId>>,
    domain_places: Vec<usize>,
    zone_places: Vec<usize>,
    zone_shards_max: usize,
    /// The number of first positions, which also hold the whole copies of small chunks.
    copies: usize,
}

struct Member {
    id: DeviceId,
    weight: u32,
    domain: usize,
    zone: usize,
    /// The sets in which it has a place.
    groups: Vec<usize>,
    /// The number of those places that hold whole copies.
    copy_places: usize,
}

impl Member {
    fn fill(&self, places: usize) -> u64 {
        ((places as u64) << 40) / u64::from(self.weight)
    }

    fn fill_now(&self) -> u64 {
        self.fill(self.groups.len())
    }

    fn fill_with_one_more(&self) -> u64 {
        self.fill(self.groups.len() + 1)
    }

    /// Returns true if a place with whole copies is better off on `other`.
    fn has_more_copies_than(&self, other: &Self) -> bool {
        other.fill(other.copy_places + 1) < self.fill(self.copy_places)
    }
}

impl SetTable {
    /// Keeps each place that is still valid, and gives the others to the emptiest devices.
    pub(super) fn new<'a>(
        view: &'a ClusterView,
        scheme: Scheme,
        devices: impl Iterator<Item = &'a Device>,
        starts: impl Iterator<Item = Start<'a>>,
    ) -> Self {
        let mut table = Self::empty(scheme, devices);
        // A replacement has the same rank as its predecessor, and so inherits its places.
        let ranks = table.members.iter().map(|member| view.ranked_as(member.id));
        let by_rank: BTreeMap<_, _> = ranks.zip(0..).collect();
        let by_id: BTreeMap<_, _> = table.members.iter().map(|it| it.id).zip(0..).collect();
        let member_of = |id: &DeviceId| by_id.get(id).or_else(|| by_rank.get(&view.ranked_as(*id)));
        let shards = usize::from(scheme.profile.code.total());
        for (group, Start { set, holders }) in starts.enumerate() {
            table.sets.push(vec![None; shards]);
            for (position, id) in set.iter().enumerate() {
                table.offer(group, position, member_of(id).copied());
            }
            for position in 0..shards {
                table.offer(group, position, holders.iter().filter_map(member_of).copied());
            }
            table.starts.push(set);
        }
        for group in 0..table.sets.len() {
            for position in 0..shards {
                if table.sets[group][position].is_none() {
                    let emptiest = table.emptiest_for(group, position);
                    table.offer(group, position, emptiest);
                }
            }
        }
        table
    }

    pub(super) fn levelled(mut self) -> Self {
        while self.level_places() {}
        while self.level_copies() {}
        self
    }

    pub(super) fn into_sets(self) -> Vec<Vec<DeviceId>> {
        let sets = self.sets.iter().zip(&self.starts).map(|(set, start)| {
            let ids: Vec<_> = set.iter().map(|place| Some(self.members[(*place)?].id)).collect();
            let stays = |position: usize| {
                start.get(position).copied().filter(|id| !ids.contains(&Some(*id)))
            };
            ids.iter().enumerate().filter_map(|(at, id)| id.or_else(|| stays(at))).collect()
        });
        sets.collect()
    }

    fn empty<'a>(scheme: Scheme, devices: impl Iterator<Item = &'a Device>) -> Self {
        fn number<K: Ord>(numbers: &mut BTreeMap<K, usize>, key: K) -> usize {
            let next = numbers.len();
            *numbers.entry(key).or_insert(next)
        }
        let mut domains = BTreeMap::new();
        let mut zones = BTreeMap::new();
        let member = |device: &'a Device| Member {
            id: device.id,
            weight: device.weight,
            domain: number(&mut domains, device.domain(scheme.profile.domain)),
            zone: number(&mut zones, &device.zone),
            groups: Vec::new(),
            copy_places: 0,
        };
        let code = scheme.profile.code;
        Self {
            members: devices.map(member).collect(),
            sets: Vec::new(),
            starts: Vec::new(),
            domain_places: vec![0; domains.len()],
            zone_places: vec![0; zones.len()],
            zone_shards_max: scheme.zone_shards_max().unwrap_or_else(|| code.total()).into(),
            copies: code.domains_min().into(),
        }
    }

    /// Gives a vacant position to the first of these members that the set admits.
    fn offer(&mut self, group: usize, position: usize, members: impl IntoIterator<Item = usize>) {
        if self.sets[group][position].is_none()
            && let Some(member) = members.into_iter().find(|it| self.admits(group, position, *it))
        {
            self.put(group, position, member);
        }
    }

    fn emptiest_for(&self, group: usize, position: usize) -> Option<usize> {
        let mut best = None;
        for (index, member) in self.members.iter().enumerate() {
            let fill = member.fill_with_one_more();
            if best.is_none_or(|(least, _, _)| fill <= least) && self.admits(group, position, index)
            {
                // Without the hash, equal devices would keep meeting the same few others.
                let candidate = (fill, hash_numbers(&[group as u64, member.id.0]), index);
                best = Some(best.map_or(candidate, |best| candidate.min(best)));
            }
        }
        best.map(|(_, _, index)| index)
    }

    /// Returns true if a member may be at a position, in the place of whichever is there now.
    fn admits(&self, group: usize, position: usize, member: usize) -> bool {
        let Member { domain, zone, .. } = self.members[member];
        let others = self.sets[group].iter().enumerate().filter(|(at, _)| *at != position);
        let others = others.filter_map(|(_, other)| Some(&self.members[(*other)?]));
        others.clone().all(|other| other.domain != domain)
            && others.filter(|other| other.zone == zone).count() < self.zone_shards_max
    }

    fn put(&mut self, group: usize, position: usize, index: usize) {
        let is_copy = usize::from(position < self.copies);
        if let Some(old) = self.sets[group][position].replace(index) {
            let old = &mut self.members[old];
            old.groups.retain(|other| *other != group);
            old.copy_places -= is_copy;
            self.domain_places[old.domain] -= 1;
            self.zone_places[old.zone] -= 1;
        }
        let new = &mut self.members[index];
        new.groups.push(group);
        new.copy_places += is_copy;
        self.domain_places[new.domain] += 1;
        self.zone_places[new.zone] += 1;
    }

    /// Lets each member give places away for as long as it can. Returns true if any has moved.
    fn level_places(&mut self) -> bool {
        let indexed = || self.members.iter().zip(0..);
        let mut givers: BTreeSet<_> = indexed().map(|(it, index)| (it.fill_now(), index)).collect();
        let mut takers: BTreeSet<_> =
            indexed().map(|(it, index)| (it.fill_with_one_more(), index)).collect();
        let mut has_moved = false;
        while let Some((fill, from)) = givers.pop_last() {
            let mut emptier = takers.iter().take_while(|(after, _)| *after < fill);
            let found = emptier.find_map(|(_, to)| Some((*to, self.place_to_give(from, *to)?)));
            let Some((to, (group, position))) = found else { continue };
            for index in [from, to] {
                givers.remove(&(self.members[index].fill_now(), index));
                takers.remove(&(self.members[index].fill_with_one_more(), index));
            }
            self.put(group, position, to);
            for index in [from, to] {
                givers.insert((self.members[index].fill_now(), index));
                takers.insert((self.members[index].fill_with_one_more(), index));
            }
            has_moved = true;
        }
        has_moved
    }

    /// Returns a set and a position that one member can hand to another.
    fn place_to_give(&self, from: usize, to: usize) -> Option<(usize, usize)> {
        let giver = &self.members[from];
        let taker = &self.members[to];
        let is_domain_full = self.domain_places[taker.domain] == self.sets.len();
        let is_zone_full = self.zone_places[taker.zone] == self.sets.len() * self.zone_shards_max;
        if (is_domain_full && taker.domain != giver.domain)
            || (is_zone_full && taker.zone != giver.zone)
        {
            return None;
        }
        let hash = hash_numbers(&[giver.id.0, taker.id.0, taker.groups.len() as u64]);
        let middle = usize::try_from(hash.checked_rem(giver.groups.len() as u64)?).ok()?;
        let (last, first) = giver.groups.split_at(middle);
        let mut places = first.iter().chain(last).filter_map(|group| {
            let position = self.sets[*group].iter().position(|it| *it == Some(from))?;
            self.admits(*group, position, to).then_some((*group, position))
        });
        // The right kind of position levels the whole copies with the same move.
        let with_copies = giver.has_more_copies_than(taker);
        let best = places.clone().find(|(_, position)| (*position < self.copies) == with_copies);
        best.or_else(|| places.next())
    }

    /// Swaps positions within sets, which moves only whole copies. Returns true if it swapped any.
    fn level_copies(&mut self) -> bool {
        let mut has_swapped = false;
        for set in &mut self.sets {
            let members = &mut self.members;
            let places = || set.iter().enumerate().filter_map(|(at, it)| Some((at, (*it)?)));
            let fill = |index: usize, more| members[index].fill(members[index].copy_places + more);
            let with = places().filter(|(at, _)| *at < self.copies);
            let without = places().filter(|(at, _)| *at >= self.copies);
            if let Some((first, from)) = with.max_by_key(|(_, index)| fill(*index, 0))
                && let Some((second, to)) = without.min_by_key(|(_, index)| fill(*index, 1))
                && members[from].has_more_copies_than(&members[to])
            {
                set.swap(first, second);
                members[from].copy_places -= 1;
                members[to].copy_places += 1;
                has_swapped = true;
            }
        }
        has_swapped
    }
}
