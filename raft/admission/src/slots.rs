//! A limited number of slots for connections or sockets. Nobody can lock others out by taking them
//! all.
//!
//! A connection counts for the account that signed in on it, or else for its client network. If
//! there is no slot for a new connection, the largest of these holders loses its oldest one:
//!
//! - A network must have more strangers' connections than the newcomer's network.
//! - An account must have many times as many connections as the newcomer's network has in all, and
//!   strangers must hold less than half of the slots.
//!
//! A trusted proxy's connection counts for the account or the network of its latest request. Nobody
//! knows yet whom its new connection is for, so that is treated like a client who has no slot.
//!
//! Invariant: an account with a modest number of connections never loses a slot.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use crate::Limit;
use crate::budget::{Budget, BudgetPermit, network_of};
use crate::client_connection::ClientConnection;

mod ranking;

use ranking::{HeldSlots, RankedSlot, SlotHolder, SlotRanking};

/// The number of a newcomer's oldest connections that are checked for an account. All others count
/// as those of strangers, so that a greedy user cannot evict everybody who has yet to sign in.
const SIGNED_IN_MAX: usize = 64;

/// A fixed number of slots, counted per client network.
#[derive(Debug)]
pub struct Slots {
    budget: Budget<IpAddr>,
    modest: usize,
    occupants: Arc<Mutex<Occupants>>,
}

#[derive(Debug, Default)]
struct Occupants {
    arrivals: u64,
    /// The occupants of each network, in the order of their arrival.
    networks: BTreeMap<IpAddr, BTreeMap<u64, Occupant>>,
    ranking: Option<SlotRanking>,
}

#[derive(Debug)]
struct Occupant {
    permit: BudgetPermit<IpAddr>,
    connection: ClientConnection,
}

/// One slot, which is freed on drop.
#[derive(Debug)]
pub struct Slot {
    occupants: Arc<Mutex<Occupants>>,
    network: IpAddr,
    arrival: u64,
    /// The connection, which must close when it is evicted.
    pub connection: ClientConnection,
}

impl Slots {
    /// Creates `total` slots. A holder of at most `modest` can take any free one.
    #[must_use]
    pub fn new(total: usize, modest: usize) -> Self {
        Self { budget: Budget::new(total, modest), modest, occupants: Arc::default() }
    }

    /// Counts refused and evicted connections for `limit`.
    #[must_use]
    pub fn named(self, limit: Limit) -> Self {
        Self { budget: self.budget.named(limit), ..self }
    }

    /// Takes a free slot, or else evicts a connection of the largest holder and takes its slot.
    #[must_use]
    pub fn take(&self, remote: IpAddr) -> Option<Slot> {
        let network = network_of(remote);
        self.take_with(network, |occupants| {
            let Some(held) = occupants.networks.get(&network) else { return HeldSlots::default() };
            let oldest = held.values().take(SIGNED_IN_MAX);
            let signed_in = oldest.filter(|it| it.connection.account().is_some()).count();
            HeldSlots { all: held.len(), of_strangers: held.len() - signed_in }
        })
    }

    /// Like [`Slots::take`], but does not count the slots that the proxy has against it.
    pub fn take_for_proxy(&self, proxy: IpAddr) -> Option<Slot> {
        self.take_with(network_of(proxy), |_| HeldSlots::default())
    }

    fn take_with(&self, network: IpAddr, held: impl Fn(&Occupants) -> HeldSlots) -> Option<Slot> {
        let mut occupants = self.occupants.lock().expect("no holder of this lock panics");
        let permit = self.budget.try_take(&network, 1).or_else(|| {
            let held = held(&occupants);
            let mut permit = occupants.evict_above(held, self.modest)?;
            permit.hand_to(network);
            Some(permit)
        })?;
        let connection = ClientConnection::default();
        let occupant = Occupant { permit, connection: connection.clone() };
        occupants.arrivals += 1;
        let arrival = occupants.arrivals;
        occupants.networks.entry(network).or_default().insert(arrival, occupant);
        Some(Slot { occupants: Arc::clone(&self.occupants), network, arrival, connection })
    }

    /// Waits until all slots are free.
    pub async fn emptied(&self) {
        self.budget.emptied().await;
    }
}

impl Occupants {
    /// Evicts a connection for a newcomer who already has `held` slots.
    fn evict_above(&mut self, held: HeldSlots, modest: usize) -> Option<BudgetPermit<IpAddr>> {
        loop {
            let ranking = match &mut self.ranking {
                Some(ranking) if ranking.is_current() => ranking,
                outdated => outdated.insert(rank(&self.networks)),
            };
            let RankedSlot { arrival: Reverse(arrival), network, holder, .. } =
                ranking.pop(held, modest)?;
            // Since the ranking, the connection may have closed or got another holder.
            let occupant = self.networks.get(&network).and_then(|all| all.get(&arrival));
            if occupant.is_some_and(|it| SlotHolder::of(&it.connection, network) == holder) {
                let Occupant { permit, connection } = self.remove(network, arrival)?;
                connection.evicted().cancel();
                return Some(permit);
            }
        }
    }

    fn remove(&mut self, network: IpAddr, arrival: u64) -> Option<Occupant> {
        let all = self.networks.get_mut(&network)?;
        let removed = all.remove(&arrival);
        if all.is_empty() {
            self.networks.remove(&network);
        }
        removed
    }
}

fn rank(networks: &BTreeMap<IpAddr, BTreeMap<u64, Occupant>>) -> SlotRanking {
    SlotRanking::new(networks.iter().flat_map(|(network, all)| {
        all.iter()
            .map(|(arrival, it)| (*arrival, *network, SlotHolder::of(&it.connection, *network)))
    }))
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut occupants = self.occupants.lock().expect("no holder of this lock panics");
        occupants.remove(self.network, self.arrival);
    }
}

#[cfg(test)]
mod tests {
    use skep_placement::ids::RecordId;

    use super::{IpAddr, Slot, Slots};

    fn take(slots: &Slots, host: u8, account: Option<u8>) -> Option<Slot> {
        let slot = slots.take(IpAddr::from([192, 0, 2, host]))?;
        if let Some(account) = account {
            slot.connection.sign_in(RecordId([account; 16]));
        }
        Some(slot)
    }

    fn is_evicted(slot: &Slot) -> bool {
        slot.connection.evicted().is_cancelled()
    }

    #[test]
    fn one_account_at_many_addresses_gives_way_to_newcomers() {
        let slots = Slots::new(10, 2);
        let others = [take(&slots, 0, None), take(&slots, 0, Some(1))];
        let greedy: Vec<_> = (1..9).filter_map(|host| take(&slots, host, Some(2))).collect();
        assert!(!greedy.iter().any(is_evicted), "nobody has been refused yet");
        let newcomers = [take(&slots, 20, None), take(&slots, 21, None)];
        assert!(
            newcomers.iter().chain(&others).all(|slot| !is_evicted(slot.as_ref().expect("room")))
        );
        assert!(greedy[..2].iter().all(is_evicted) && !greedy[2..].iter().any(is_evicted));
    }

    #[test]
    fn a_crowd_behind_a_proxy_neither_shuts_out_nor_evicts_its_users() {
        let slots = Slots::new(40, 2);
        let forward = |host| {
            let slot = slots.take_for_proxy(IpAddr::from([10, 0, 0, 1])).expect("a slot");
            slot.connection.sign_in(RecordId([9; 16]));
            slot.connection.forward_for(IpAddr::from([192, 0, 2, host]));
            slot
        };
        let user: Vec<_> = (0..8).map(|_| forward(0)).collect();
        user.iter().for_each(|slot| slot.connection.sign_in(RecordId([1; 16])));
        let crowd: Vec<_> = (1..100).map(forward).collect();
        assert!(crowd.iter().any(is_evicted) && !user.iter().any(is_evicted));
    }

    #[test]
    fn one_ranking_serves_many_newcomers_and_spares_those_who_have_signed_in_since() {
        let slots = Slots::new(4_096, 4_096);
        let proxy = IpAddr::from([10, 0, 0, 1]);
        let arrive = || slots.take_for_proxy(proxy).expect("a slot");
        let first: Vec<_> = (0..4_097).map(|_| arrive()).collect();
        first[1].connection.sign_in(RecordId([1; 16]));
        let started = std::time::Instant::now();
        let later: Vec<_> = (0..20_000).map(|_| arrive()).collect();
        // A look at every connection for each of them takes minutes.
        assert!(started.elapsed().as_secs() < 10, "{:?}", started.elapsed());
        assert!(is_evicted(&first[2]) && is_evicted(&later[0]) && !is_evicted(&first[1]));
    }

    #[test]
    fn a_user_gets_many_connections_while_a_crowd_of_strangers_holds_all() {
        let slots = Slots::new(200, 2);
        let _crowd: Vec<_> = (1..=200).filter_map(|host| take(&slots, host, None)).collect();
        let user: Vec<_> = (0..100).filter_map(|_| take(&slots, 0, Some(1))).collect();
        assert_eq!(user.len(), super::SIGNED_IN_MAX + 1);
    }

    #[test]
    fn a_crowd_of_strangers_does_not_evict_a_busy_user() {
        let slots = Slots::new(10, 2);
        let user: Vec<_> = (0..4).filter_map(|_| take(&slots, 0, Some(1))).collect();
        let crowd: Vec<_> = (1..30).filter_map(|host| take(&slots, host, None)).collect();
        assert_eq!((user.len(), crowd.len()), (4, 29));
        assert!(!user.iter().any(is_evicted));
    }
}
