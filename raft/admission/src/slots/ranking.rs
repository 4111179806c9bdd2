//! The order in which connections lose their slots.
//!
//! Ranking looks at every connection, inside the loop that accepts new ones. One ranking therefore
//! serves many newcomers, so that a flood does not stall that loop.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use skep_placement::ids::RecordId;

use crate::budget::network_of;
use crate::client_connection::ClientConnection;

/// The time for which a ranking is used.
const LIFETIME: Duration = Duration::from_millis(100);

/// The holder that a connection counts for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SlotHolder {
    Account(RecordId),
    Network(IpAddr),
}

impl SlotHolder {
    /// Returns the holder of a connection whose peer is in `network`.
    pub(super) fn of(connection: &ClientConnection, network: IpAddr) -> Self {
        let network = || Self::Network(connection.forwarded_for().map_or(network, network_of));
        connection.account().map_or_else(network, Self::Account)
    }
}

/// The number of slots that a newcomer's network already has.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct HeldSlots {
    pub(super) all: usize,
    pub(super) of_strangers: usize,
}

/// A connection that may lose its slot. The greatest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RankedSlot {
    /// The number of connections that its holder has left once the older ones are gone.
    count: usize,
    pub(super) arrival: Reverse<u64>,
    pub(super) network: IpAddr,
    pub(super) holder: SlotHolder,
}

/// The connections of strangers and of accounts, each in ascending order.
#[derive(Debug)]
pub(super) struct SlotRanking {
    strangers: Vec<RankedSlot>,
    /// Empty while strangers hold half of the slots.
    users: Vec<RankedSlot>,
    /// `None` once a list is used up.
    expires_at: Option<Instant>,
}

impl SlotRanking {
    /// Ranks connections, given their arrival numbers, their peers' networks and their holders.
    pub(super) fn new(connections: impl Iterator<Item = (u64, IpAddr, SlotHolder)>) -> Self {
        let mut newest_first: Vec<_> = connections.collect();
        newest_first.sort_unstable_by_key(|(arrival, ..)| Reverse(*arrival));
        let mut counts = BTreeMap::new();
        let mut ranked = Vec::new();
        for (arrival, network, holder) in newest_first {
            let count = *counts.entry(holder).and_modify(|count| *count += 1).or_insert(1);
            ranked.push(RankedSlot { count, arrival: Reverse(arrival), network, holder });
        }
        ranked.sort_unstable_by_key(|slot| (slot.count, slot.arrival));
        let (mut users, strangers): (Vec<_>, Vec<_>) =
            ranked.into_iter().partition(|slot| matches!(slot.holder, SlotHolder::Account(_)));
        if users.len() <= strangers.len() {
            users.clear();
        }
        Self { strangers, users, expires_at: Some(Instant::now() + LIFETIME) }
    }

    pub(super) fn is_current(&self) -> bool {
        self.expires_at.is_some_and(|end| Instant::now() < end)
    }

    /// Removes the next connection that must give way to a newcomer who has `held` slots.
    pub(super) fn pop(&mut self, held: HeldSlots, modest: usize) -> Option<RankedSlot> {
        let stranger = self.strangers.last().filter(|slot| slot.count > held.of_strangers);
        let user = self.users.last().filter(|slot| slot.count > modest * (held.all + 1));
        let is_user = user > stranger;
        stranger.or(user)?;
        let list = if is_user { &mut self.users } else { &mut self.strangers };
        if list.len() == 1 {
            self.expires_at = None;
        }
        list.pop()
    }
}
