//! A limited number of slots for connections or sockets. Nobody can lock others out by taking them
//! all.
//!
//! A connection counts for the account that signed in on it, or else for its client network. If
//! there is no slot for a new connection, the largest of these holders loses its oldest one:
//!
//! - A network must have more strangers' connections than the newcomer's network has slots in all.
//! - An account must have many times as many, and strangers must hold less than half of the slots.
//! - A trusted proxy's connection counts for the network of its latest request instead. That
//!   network must have more than a modest number, and more than the newcomer's.
//!
//! Invariant: an account with a modest number of direct connections never loses a slot.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use skep_placement::ids::RecordId;

use crate::budget::{Budget, BudgetPermit, network_of};
use crate::client_connection::ClientConnection;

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
}

#[derive(Debug)]
struct Occupant {
    permit: BudgetPermit<IpAddr>,
    connection: ClientConnection,
}

/// The holder that a connection counts for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SlotHolder {
    Account(RecordId),
    Network(IpAddr),
    /// A network behind a trusted proxy. The proxy reuses a connection for any of its clients, so
    /// an earlier sign-in on it says nothing.
    Forwarded(IpAddr),
}

impl SlotHolder {
    fn of(connection: &ClientConnection, network: IpAddr) -> Self {
        match (*connection.forwarded_for(), connection.account()) {
            (Some(client), _) => Self::Forwarded(network_of(client)),
            (None, Some(account)) => Self::Account(account),
            (None, None) => Self::Network(network),
        }
    }

    fn is_forwarded(self) -> bool {
        matches!(self, Self::Forwarded(_))
    }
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

    /// Takes a free slot, or else evicts a connection of the largest holder and takes its slot.
    ///
    /// # Panics
    /// Never: no holder of the lock panics.
    pub fn take(&self, remote: IpAddr) -> Option<Slot> {
        let network = network_of(remote);
        let mut occupants = self.occupants.lock().expect("no holder of this lock panics");
        let permit = self
            .budget
            .try_take(&network, 1)
            .or_else(|| occupants.evict_for(network, self.modest))?;
        let connection = ClientConnection::default();
        let occupant = Occupant { permit, connection: connection.clone() };
        occupants.arrivals += 1;
        let arrival = occupants.arrivals;
        occupants.networks.entry(network).or_default().insert(arrival, occupant);
        Some(Slot { occupants: Arc::clone(&self.occupants), network, arrival, connection })
    }

    /// Waits until all slots are free.
    pub(crate) async fn emptied(&self) {
        self.budget.emptied().await;
    }
}

impl Occupants {
    fn evict_for(&mut self, newcomer: IpAddr, modest: usize) -> Option<BudgetPermit<IpAddr>> {
        // A holder is ranked by its number of connections, and then by its oldest one.
        let mut ranks = BTreeMap::new();
        let (mut held, mut strangers, mut users) = (0, 0, 0);
        for (network, all) in &self.networks {
            for (arrival, one) in all {
                let holder = SlotHolder::of(&one.connection, *network);
                held += usize::from(*network == newcomer && !holder.is_forwarded());
                match holder {
                    SlotHolder::Account(_) => users += 1,
                    SlotHolder::Network(_) | SlotHolder::Forwarded(_) => strangers += 1,
                }
                let this = Reverse((*arrival, *network));
                let (count, oldest) = ranks.entry(holder).or_insert((0, this));
                (*count, *oldest) = (*count + 1, this.max(*oldest));
            }
        }
        let candidates = ranks.into_iter().filter(|(holder, (count, _))| match holder {
            SlotHolder::Network(_) => *count > held,
            SlotHolder::Forwarded(_) => *count > held.max(modest),
            SlotHolder::Account(_) => users > strangers && *count > modest * (held + 1),
        });
        let (_, Reverse((oldest, network))) = candidates.map(|(_, rank)| rank).max()?;
        let Occupant { mut permit, connection } = self.remove(network, oldest)?;
        connection.evicted().cancel();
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
    fn a_crowd_of_strangers_does_not_evict_a_busy_user() {
        let slots = Slots::new(10, 2);
        let user: Vec<_> = (0..4).filter_map(|_| take(&slots, 0, Some(1))).collect();
        let crowd: Vec<_> = (1..30).filter_map(|host| take(&slots, host, None)).collect();
        assert_eq!((user.len(), crowd.len()), (4, 29));
        assert!(!user.iter().any(is_evicted));
    }
}
