//! A fixed pool of units (bytes of memory, connections, slots), shared so that no single holder can
//! exhaust it.
//!
//! Invariants:
//! - Held and free units always add up to the total, regardless of cancellation.
//! - Each part of a budget can always get its reserved units, whatever the other parts hold.
//! - A holder's request is granted only if, afterwards, the holder has at most [`GREED`] times as
//!   many units as are still free for its part. Modest holders are exempt.
//!
//! That rule is applied only at the time of a grant. Each greedy holder leaves a quarter of what it
//! found, so a few in a row leave nothing. A newcomer is sure to find room only in a budget whose
//! permits are lent to connections ([`BudgetPermit::lent_to`]), because those can be reclaimed,
//! or in one with an allowance ([`Budget::with_allowance`]), until many holders have used theirs.
//!
//! Units are charged to a *holder*, such as a user or a client address. A budget can be divided
//! into *parts*, each with some units reserved for it or with a ceiling.
//!
//! Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet
//! Switches", 1998.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt;
use std::hash::Hash;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use skep_placement::ids::RecordId;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use crate::Limit;

mod loans;
#[cfg(test)]
mod tests;

/// The maximum ratio of one holder's units to the units that remain free.
const GREED: usize = 3;

/// The number of holders who can use their whole allowance at once, whatever the others hold.
const ALLOWANCES: usize = 64;

/// The maximum number of waiters per budget. Further requests fail immediately.
const WAITING_MAX: usize = 4_096;

/// Maps an address to its holder: an IPv4 address or an IPv6 /48. Anybody can get a whole /48, and
/// would count as 65,536 holders if each /64 in it were one.
#[must_use]
pub fn network_of(address: IpAddr) -> IpAddr {
    with_prefix(address, 48)
}

/// Returns an IPv4 address or an IPv6 /64. It is for what a client earns or loses alone, such as
/// trust or a lockout, which must not extend to the other customers in a provider's /48.
#[must_use]
pub fn subnet_of(address: IpAddr) -> IpAddr {
    with_prefix(address, 64)
}

fn with_prefix(address: IpAddr, ipv6_bits: u32) -> IpAddr {
    let mask = u128::MAX << (Ipv6Addr::BITS - ipv6_bits);
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & mask)),
        address @ IpAddr::V4(_) => address,
    }
}

/// Returns the id under which the work for an address's network is charged.
#[must_use]
pub fn id_of_network(address: IpAddr) -> RecordId {
    let network = match network_of(address) {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };
    RecordId(network.octets())
}

/// One part of a budget. Clones share the same units.
pub struct Budget<K: Clone + Eq + Hash> {
    shared: Arc<BudgetState<K>>,
    part: usize,
    limit: Option<Limit>,
}

struct BudgetState<K: Clone + Eq + Hash> {
    ledger: Mutex<Ledger<K>>,
    /// Notified when all units are free again.
    emptied: Notify,
}

struct Ledger<K: Clone + Eq + Hash> {
    /// The number of units, without those that are `kept`.
    total: usize,
    free: usize,
    /// The number of units per holder that are exempt from the fairness rule.
    modest: usize,
    /// The number of free units that are left to holders within their allowance.
    kept: usize,
    parts: Vec<BudgetPart<K>>,
    /// Within a part, newcomers go first. Otherwise it is first come, first served.
    waiting: VecDeque<BudgetWaiter<K>>,
}

struct BudgetPart<K> {
    reserved: usize,
    /// The most units that the part may use, without allowances.
    ceiling: Option<usize>,
    /// The number of units per holder that may come from `kept`.
    allowance: usize,
    used: usize,
    held: HashMap<K, usize>,
    /// The held units that can be reclaimed, by the id of their loan.
    loans: BTreeMap<u64, loans::Loan<K>>,
    loans_made: u64,
    /// The time for which a borrower may stall, or `None` if waiters never reclaim loans.
    grace: Option<Duration>,
}

struct BudgetWaiter<K: Clone + Eq + Hash> {
    part: usize,
    holder: K,
    units: usize,
    granted: oneshot::Sender<BudgetPermit<K>>,
}

/// Units taken from a [`Budget`]. They are returned on drop.
pub struct BudgetPermit<K: Clone + Eq + Hash> {
    budget: Budget<K>,
    holder: K,
    units: usize,
    /// The id of the loan. If the ledger no longer has it, the units have been reclaimed.
    loan: Option<u64>,
}

impl<K: Clone + Eq + Hash> Clone for Budget<K> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), ..*self }
    }
}

impl<K: Clone + Eq + Hash> fmt::Debug for Budget<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Budget").field("part", &self.part).finish_non_exhaustive()
    }
}

impl<K: Clone + Eq + Hash> fmt::Debug for BudgetPermit<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held").field("units", &self.units).finish_non_exhaustive()
    }
}

impl<K: Clone + Eq + Hash> Budget<K> {
    /// Creates a budget with one part. The fairness rule does not apply to holders of at most
    /// `modest` units.
    #[must_use]
    pub fn new(total: usize, modest: usize) -> Self {
        let [budget] = Self::in_parts(total, modest, [0]);
        budget
    }

    /// Creates a budget with units reserved for each part. All parts share the remainder.
    #[must_use]
    pub fn in_parts<const N: usize>(
        total: usize,
        modest: usize,
        reserved: [usize; N],
    ) -> [Self; N] {
        let part = |reserved| BudgetPart {
            reserved,
            ceiling: None,
            allowance: 0,
            used: 0,
            held: HashMap::new(),
            loans: BTreeMap::new(),
            loans_made: 0,
            grace: None,
        };
        let parts = reserved.map(part).into();
        let (kept, waiting) = (0, VecDeque::new());
        let ledger = Mutex::new(Ledger { total, free: total, modest, kept, parts, waiting });
        let shared = Arc::new(BudgetState { ledger, emptied: Notify::new() });
        std::array::from_fn(|part| Self { shared: Arc::clone(&shared), part, limit: None })
    }

    /// Counts this part's refusals and waits for `limit`.
    #[must_use]
    pub fn named(self, limit: Limit) -> Self {
        Self { limit: Some(limit), ..self }
    }

    /// Gives a new part a ceiling. The fairness rule then applies twice: to a holder's units within
    /// this ceiling, and to its units in all parts together.
    #[must_use]
    pub fn at_most(self, ceiling: usize) -> Self {
        self.ledger().parts[self.part].ceiling = Some(ceiling);
        self
    }

    /// Adds units to a new budget that only holders of at most `allowance` units can take, so that
    /// greedy holders cannot make their requests fail.
    #[must_use]
    pub fn with_allowance(self, allowance: usize) -> Self {
        let mut ledger = self.ledger();
        ledger.parts[self.part].allowance = allowance;
        ledger.kept += ALLOWANCES * allowance;
        ledger.free += ALLOWANCES * allowance;
        drop(ledger);
        self
    }

    /// Takes units if they are available and no request in this part is waiting for free units.
    #[must_use]
    pub fn try_take(&self, holder: &K, units: usize) -> Option<BudgetPermit<K>> {
        self.count_refusal(self.take_if_free(holder, units))
    }

    /// Like [`Budget::try_take`], for units that the caller can do without. Counts no refusal.
    #[must_use]
    pub fn take_if_free(&self, holder: &K, units: usize) -> Option<BudgetPermit<K>> {
        let mut ledger = self.ledger();
        let units = units.min(ledger.size_of(self.part));
        if ledger.has_blocked_waiter(self.part) || !ledger.admits(self.part, holder, units) {
            return None;
        }
        ledger.take(self.part, holder, units);
        drop(ledger);
        Some(self.held(holder.clone(), units))
    }

    /// Takes units, waiting if necessary. Returns `None` on timeout or if the queue is full.
    ///
    /// A caller that already holds units of the same part must release them if this fails, so that
    /// others can make progress.
    ///
    /// # Cancel safety
    /// Dropping the future takes no units.
    pub async fn take(
        &self,
        holder: &K,
        units: usize,
        wait_max: Duration,
    ) -> Option<BudgetPermit<K>> {
        if let Some(held) = self.take_if_free(holder, units) {
            return Some(held);
        }
        self.limit.inspect(|limit| limit.count_wait());
        // The box keeps the future small for the many calls that do not wait.
        self.count_refusal(Box::pin(self.wait(holder, units, wait_max)).await)
    }

    fn count_refusal(&self, taken: Option<BudgetPermit<K>>) -> Option<BudgetPermit<K>> {
        if let (None, Some(limit)) = (&taken, self.limit) {
            limit.count_refusal();
        }
        taken
    }

    async fn wait(&self, holder: &K, units: usize, wait_max: Duration) -> Option<BudgetPermit<K>> {
        let (granted, mut answer) = oneshot::channel();
        let grace = {
            let mut ledger = self.ledger();
            if ledger.waiting.len() >= WAITING_MAX {
                return None;
            }
            let units = units.min(ledger.size_of(self.part));
            ledger.waiting.push_back(BudgetWaiter {
                part: self.part,
                holder: holder.clone(),
                units,
                granted,
            });
            ledger.parts[self.part].grace
        };
        // Units may have been released before this request was queued.
        self.serve_waiting();
        let Some(grace) = grace else { return timeout(wait_max, answer).await.ok()?.ok() };
        let reclaiming = async {
            loop {
                if let Ok(answer) = timeout(grace / 2, &mut answer).await {
                    return answer.ok();
                }
                self.ledger().reclaim(self.part, holder, units, grace);
                self.serve_waiting();
            }
        };
        timeout(wait_max, reclaiming).await.ok()?
    }

    /// Returns the most units that one holder gets, bit by bit, of a budget with one part.
    #[must_use]
    pub fn most_for_one(&self) -> usize {
        let ledger = self.ledger();
        let fair = ledger.total * GREED / (GREED + 1);
        fair.max(ledger.modest).min(ledger.total).max(ledger.parts[self.part].allowance)
    }

    /// Returns the number of units that a holder has in this part.
    #[must_use]
    pub fn held_by(&self, holder: &K) -> usize {
        self.ledger().held_by(self.part, holder)
    }

    /// Waits until all units are free.
    pub async fn emptied(&self) {
        loop {
            let emptied = self.shared.emptied.notified();
            if self.ledger().is_unused() {
                return;
            }
            emptied.await;
        }
    }

    fn ledger(&self) -> MutexGuard<'_, Ledger<K>> {
        self.shared.ledger.lock().expect("no holder of this lock panics")
    }

    fn held(&self, holder: K, units: usize) -> BudgetPermit<K> {
        BudgetPermit { budget: self.clone(), holder, units, loan: None }
    }

    fn serve_waiting(&self) {
        let granted = self.ledger().grant();
        for BudgetWaiter { part, holder, units, granted } in granted {
            let budget = Self { shared: Arc::clone(&self.shared), part, limit: None };
            // If the waiter has given up, the permit is dropped here, which returns its units.
            let _gone = granted.send(budget.held(holder, units));
        }
    }
}

impl<K: Clone + Eq + Hash> BudgetPermit<K> {
    /// Merges in a permit that the same holder took from the same budget. Neither may be a loan.
    pub fn join(&mut self, mut more: Self) {
        debug_assert!(self.loan.is_none() && more.loan.is_none(), "loans cannot be joined");
        self.units += std::mem::take(&mut more.units);
    }

    /// Charges the units to another holder, even if that exceeds the holder's fair share.
    pub(crate) fn hand_to(&mut self, holder: K) {
        let mut ledger = self.budget.ledger();
        ledger.release(self.budget.part, &self.holder, self.units);
        ledger.take(self.budget.part, &holder, self.units);
        self.holder = holder;
    }

    /// Splits off up to `units` units into a separate permit.
    #[must_use]
    pub fn split(&mut self, units: usize) -> Self {
        let units = units.min(self.units);
        self.units -= units;
        let mut piece = self.budget.held(self.holder.clone(), units);
        if let Some(id) = self.loan {
            // A piece of a reclaimed loan is reclaimed too.
            piece.loan = self.budget.ledger().split_loan(self.budget.part, id, units).or(Some(id));
        }
        piece
    }
}

impl<K: Clone + Eq + Hash> Drop for BudgetPermit<K> {
    fn drop(&mut self) {
        if self.units == 0 && self.loan.is_none() {
            return;
        }
        let mut ledger = self.budget.ledger();
        if self.loan.is_some_and(|id| !ledger.repay(self.budget.part, id)) {
            return;
        }
        ledger.release(self.budget.part, &self.holder, self.units);
        let (is_unused, is_awaited) = (ledger.is_unused(), !ledger.waiting.is_empty());
        drop(ledger);
        if is_unused {
            self.budget.shared.emptied.notify_waiters();
        }
        if is_awaited {
            self.budget.serve_waiting();
        }
    }
}

impl<K: Clone + Eq + Hash> Ledger<K> {
    fn is_unused(&self) -> bool {
        self.free == self.total + self.kept
    }

    /// Returns the units available to a part: all free units minus the other parts' unused
    /// reserves.
    fn free_for(&self, part: usize) -> usize {
        let others = self.parts.iter().enumerate().filter(|(other, _)| *other != part);
        let kept: usize = others.map(|(_, other)| other.reserved.saturating_sub(other.used)).sum();
        self.free.saturating_sub(kept)
    }

    fn size_of(&self, part: usize) -> usize {
        self.parts[part].ceiling.map_or(self.total, |ceiling| ceiling.min(self.total))
    }

    fn admits(&self, part: usize, holder: &K, units: usize) -> bool {
        let BudgetPart { ceiling, allowance, used, .. } = self.parts[part];
        let in_part = self.held_by(part, holder) + units;
        let fits = |held: usize, free: usize, kept: usize| {
            let Some(left) = free.checked_sub(units) else { return false };
            let is_fair = |left: usize| held <= self.modest || held <= left.saturating_mul(GREED);
            in_part <= allowance || left.checked_sub(kept).is_some_and(is_fair)
        };
        let Some(ceiling) = ceiling else { return fits(in_part, self.free_for(part), self.kept) };
        let in_all: usize = (0..self.parts.len()).map(|part| self.held_by(part, holder)).sum();
        let kept = ALLOWANCES * allowance;
        fits(in_part, ceiling + kept - used, kept)
            && fits(in_all + units, self.free_for(part), self.kept)
    }

    fn held_by(&self, part: usize, holder: &K) -> usize {
        self.parts[part].held.get(holder).copied().unwrap_or(0)
    }

    /// Returns true if the holder has nothing, or would still be modest with these units.
    fn is_newcomer(&self, part: usize, holder: &K, units: usize) -> bool {
        let held = self.held_by(part, holder);
        held == 0 || held + units <= self.modest
    }

    /// Returns true if a request in this part is waiting because too few units are free. Requests
    /// that wait because they exceed their fair share do not count.
    fn has_blocked_waiter(&self, part: usize) -> bool {
        let free = self.free_for(part);
        self.waiting.iter().any(|waiting| {
            waiting.part == part && waiting.units > free && !waiting.granted.is_closed()
        })
    }

    fn take(&mut self, part: usize, holder: &K, units: usize) {
        // Do not record a holder for zero units. An empty permit releases nothing on drop, so the
        // holder would never be removed from the map.
        if units == 0 {
            return;
        }
        self.free -= units;
        let part = &mut self.parts[part];
        part.used += units;
        *part.held.entry(holder.clone()).or_default() += units;
    }

    fn release(&mut self, part: usize, holder: &K, units: usize) {
        self.free += units;
        let part = &mut self.parts[part];
        part.used -= units;
        if let Some(held) = part.held.get_mut(holder) {
            *held -= units;
            if *held == 0 {
                part.held.remove(holder);
            }
        }
    }

    /// Grants units to newcomers and then to the other waiters, each in FIFO order. A waiter that
    /// exceeds its fair share is skipped. A waiter that lacks free units blocks those behind it in
    /// its part, so that small requests do not starve large ones.
    fn grant(&mut self) -> Vec<BudgetWaiter<K>> {
        self.waiting.retain(|waiting| !waiting.granted.is_closed());
        let mut granted = Vec::new();
        let mut short = vec![false; self.parts.len()];
        for newcomers_only in [true, false] {
            let mut place = 0;
            while let Some(waiting) = self.waiting.get(place) {
                let (part, units, holder) = (waiting.part, waiting.units, waiting.holder.clone());
                let has_turn = !newcomers_only || self.is_newcomer(part, &holder, units);
                short[part] |= has_turn && units > self.free_for(part);
                if !has_turn || short[part] || !self.admits(part, &holder, units) {
                    place += 1;
                    continue;
                }
                self.take(part, &holder, units);
                granted.extend(self.waiting.remove(place));
            }
        }
        granted
    }
}
