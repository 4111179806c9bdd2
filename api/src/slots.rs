//! A limited number of slots for connections or sockets. Unauthenticated clients cannot lock others
//! out by taking them all.
//!
//! If there is no slot for a new connection, the client network with the most unauthenticated
//! connections loses the oldest of them. This happens only if that network has more unauthenticated
//! connections than the newcomer's network has slots in total.
//!
//! Invariant: a connection on which a user has authenticated is never evicted.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

use crate::budget::{Budget, BudgetPermit, network_of};

/// Tells the server that a user has authenticated on a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct SignInMark {
    connection: Arc<AtomicBool>,
}

impl SignInMark {
    pub(crate) fn set(&self) {
        self.connection.store(true, Ordering::Relaxed);
    }
}

/// A fixed number of slots, counted per client network.
#[derive(Debug)]
pub(crate) struct Slots {
    budget: Budget<IpAddr>,
    occupants: Arc<Mutex<Occupants>>,
}

#[derive(Debug, Default)]
struct Occupants {
    arrivals: u64,
    /// The occupants of each network, in the order of their arrival.
    networks: BTreeMap<IpAddr, BTreeMap<u64, Occupant>>,
}

#[derive(Debug)]
struct Occupant {
    permit: BudgetPermit<IpAddr>,
    signed_in: Arc<AtomicBool>,
    evicted: CancellationToken,
}

/// One slot, which is freed on drop.
#[derive(Debug)]
pub(crate) struct Slot {
    occupants: Arc<Mutex<Occupants>>,
    network: IpAddr,
    arrival: u64,
    pub(crate) mark: SignInMark,
    /// Cancelled when the slot has gone to a newcomer. The connection must then close at once.
    pub(crate) evicted: CancellationToken,
}

impl Slots {
    pub(crate) fn new(total: usize, modest: usize) -> Self {
        Self { budget: Budget::new(total, modest), occupants: Arc::default() }
    }

    /// Takes a free slot, or else evicts an unauthenticated connection and takes its slot.
    pub(crate) fn take(&self, remote: IpAddr) -> Option<Slot> {
        let network = network_of(remote);
        let mut occupants = self.occupants.lock().expect("no holder of this lock panics");
        let permit = self.budget.try_take(&network, 1).or_else(|| occupants.evict_for(network))?;
        let (mark, evicted) = (SignInMark::default(), CancellationToken::new());
        let occupant =
            Occupant { permit, signed_in: Arc::clone(&mark.connection), evicted: evicted.clone() };
        occupants.arrivals += 1;
        let arrival = occupants.arrivals;
        occupants.networks.entry(network).or_default().insert(arrival, occupant);
        Some(Slot { occupants: Arc::clone(&self.occupants), network, arrival, mark, evicted })
    }

    /// Waits until all slots are free.
    pub(crate) async fn emptied(&self) {
        self.budget.emptied().await;
    }
}

impl Occupants {
    fn evict_for(&mut self, newcomer: IpAddr) -> Option<BudgetPermit<IpAddr>> {
        let held = self.networks.get(&newcomer).map_or(0, BTreeMap::len);
        let larger = self.networks.iter().filter(|(_, all)| all.len() > held);
        let candidates = larger.filter_map(|(network, all)| {
            let mut strangers =
                all.iter().filter(|(_, one)| !one.signed_in.load(Ordering::Relaxed));
            let oldest = *strangers.next()?.0;
            let count = 1 + strangers.count();
            (count > held).then_some((count, Reverse(oldest), *network))
        });
        let (_, Reverse(oldest), network) = candidates.max()?;
        let Occupant { mut permit, evicted, .. } = self.remove(network, oldest)?;
        evicted.cancel();
        permit.hand_to(newcomer);
        Some(permit)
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

impl Drop for Slot {
    fn drop(&mut self) {
        let mut occupants = self.occupants.lock().expect("no holder of this lock panics");
        occupants.remove(self.network, self.arrival);
    }
}
