//! Takes units back from the connections of the largest holder when a smaller holder starves.
//!
//! A *loan* is a permit whose units are freed by closing a connection. Reclaimed units count as
//! free at once, although the connection needs a moment to close.
//!
//! Invariants:
//! - A connection is closed only for a request that the budget would otherwise refuse.
//! - In a part with a grace period, a connection is closed only if it has stalled or trickles.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use tokio::time::Instant;

use super::{Budget, BudgetPermit, GREED, Ledger};
use crate::client_connection::ClientConnection;

/// The number of grace periods after which a loan is overdue even though its connection repays
/// others. One busy HTTP/2 stream could otherwise protect many stalled ones forever.
const GRACE_PERIODS_MAX: u32 = 12;
/// A newcomer can reclaim the budget's total divided by this number, if that is more than modest.
const NEWCOMER_DIVISOR: usize = 16;

#[derive(Clone)]
pub(super) struct Loan<K> {
    holder: K,
    units: usize,
    connection: ClientConnection,
    since: Instant,
}

impl<K> Loan<K> {
    fn is_overdue(&self, grace: Duration, now: Instant) -> bool {
        let has_stalled = || self.connection.repaid_at().is_none_or(|at| at + grace <= now);
        self.since + GRACE_PERIODS_MAX * grace <= now
            || (self.since + grace <= now && has_stalled())
    }
}

impl<K: Clone + Eq + Hash> Budget<K> {
    /// Lets those who wait in [`Budget::take`] reclaim this part's loans that are older than
    /// `grace`, from connections that have repaid nothing for as long. They first wait for half of
    /// that time, because most units return by themselves.
    pub fn reclaim_after(&self, grace: Duration) {
        self.ledger().parts[self.part].grace = Some(grace);
    }

    /// Like [`Budget::try_take`], but reclaims loans instead of refusing. Without a grace period,
    /// they may be of any age.
    pub fn try_take_or_reclaim(&self, holder: &K, units: usize) -> Option<BudgetPermit<K>> {
        self.try_take(holder, units).or_else(|| {
            let mut ledger = self.ledger();
            let grace = ledger.parts[self.part].grace.unwrap_or_default();
            if !ledger.reclaim(self.part, holder, units, grace) {
                return None;
            }
            ledger.take(self.part, holder, units);
            Some(self.held(holder.clone(), units))
        })
    }
}

impl<K: Clone + Eq + Hash> BudgetPermit<K> {
    /// Makes the permit a loan to `connection`, if there is one. So is everything split off it.
    #[must_use]
    pub fn lent_to(mut self, connection: Option<&ClientConnection>) -> Self {
        if let Some(connection) = connection.filter(|_| self.units > 0 && self.loan.is_none()) {
            let (holder, connection) = (self.holder.clone(), connection.clone());
            let loan = Loan { holder, units: self.units, connection, since: Instant::now() };
            self.loan = Some(self.budget.ledger().lend(self.budget.part, loan));
        }
        self
    }

    /// Restarts the grace period of a loan that is held for a whole response.
    pub fn renew(&self) {
        let mut ledger = self.budget.ledger();
        let loans = &mut ledger.parts[self.budget.part].loans;
        if let Some(loan) = self.loan.and_then(|id| loans.get_mut(&id)) {
            loan.since = Instant::now();
        }
    }
}

impl<K: Clone + Eq + Hash> Ledger<K> {
    fn lend(&mut self, part: usize, loan: Loan<K>) -> u64 {
        let part = &mut self.parts[part];
        part.loans_made += 1;
        part.loans.insert(part.loans_made, loan);
        part.loans_made
    }

    /// Ends a loan. Returns false if it has been reclaimed.
    pub(super) fn repay(&mut self, part: usize, id: u64) -> bool {
        let part = &mut self.parts[part];
        let Some(loan) = part.loans.remove(&id) else { return false };
        if part.grace.is_some() {
            *loan.connection.repaid_at() = Some(Instant::now());
        }
        true
    }

    /// Moves units of a loan into a new one. Returns `None` if the loan has been reclaimed.
    pub(super) fn split_loan(&mut self, part: usize, id: u64, units: usize) -> Option<u64> {
        let loan = self.parts[part].loans.get_mut(&id)?;
        loan.units -= units;
        let piece = Loan { units, ..loan.clone() };
        Some(self.lend(part, piece))
    }

    /// Closes connections until the request is admitted. Returns false if that is not possible.
    ///
    /// A newcomer that asks for little takes from anybody who has more. Others take only from much
    /// larger holders, so that equals do not cut each other off.
    pub(super) fn reclaim(&mut self, part: usize, holder: &K, units: usize, age: Duration) -> bool {
        let held = self.held_by(part, holder);
        let is_little = units <= self.modest.max(self.size_of(part) / NEWCOMER_DIVISOR);
        let is_favoured = is_little && self.is_newcomer(part, holder, units);
        let floor = if is_favoured { held } else { GREED.saturating_mul(held + units) };
        while !self.admits(part, holder, units) {
            let Some(victim) = self.victim(part, floor, age) else { return false };
            let loans = self.parts[part].loans.extract_if(.., |_, loan| loan.connection == victim);
            for (_, loan) in loans.collect::<Vec<_>>() {
                self.release(part, &loan.holder, loan.units);
            }
            victim.evicted().cancel();
        }
        true
    }

    /// Returns the connection with the oldest loan of the largest holder above `floor`. While
    /// strangers have half of the lent units, only they lose any, because addresses are cheap.
    fn victim(&self, part: usize, floor: usize, age: Duration) -> Option<ClientConnection> {
        let part = &self.parts[part];
        let larger = part.held.iter().filter(|(_, held)| **held > floor);
        let larger: HashMap<&K, &usize> = larger.collect();
        if larger.is_empty() {
            return None;
        }
        let now = Instant::now();
        let due = || part.loans.values().filter(|loan| loan.units > 0 && loan.is_overdue(age, now));
        let is_strangers = |loan: &&Loan<K>| loan.connection.account().is_none();
        let lent: usize = due().map(|loan| loan.units).sum();
        let to_strangers: usize = due().filter(is_strangers).map(|loan| loan.units).sum();
        let candidates = due().filter(|loan| 2 * to_strangers < lent || is_strangers(loan));
        let ranked = candidates.filter_map(|loan| Some((**larger.get(&loan.holder)?, loan)));
        let (_, loan) = ranked.min_by_key(|(held, loan)| (std::cmp::Reverse(*held), loan.since))?;
        Some(loan.connection.clone())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use skep_placement::ids::RecordId;

    use super::{Budget, BudgetPermit, ClientConnection, Duration};

    fn lend(budget: &Budget<u8>, holder: u8, units: usize) -> (ClientConnection, BudgetPermit<u8>) {
        let connection = ClientConnection::default();
        let permit = budget.try_take(&holder, units).expect("free").lent_to(Some(&connection));
        (connection, permit)
    }

    #[test]
    fn a_huge_request_closes_no_connection() {
        let budget = Budget::new(1_000, 10);
        let loans = [1, 2].map(|holder| lend(&budget, holder, 100));
        for units in [700, 2_000] {
            assert!(budget.try_take_or_reclaim(&3, units).is_none());
        }
        assert!(loans.iter().all(|loan| !loan.0.evicted().is_cancelled()));
    }

    #[test]
    fn the_largest_holder_loses_its_oldest_connection_only_when_somebody_starves() {
        let budget = Budget::new(10, 10);
        let mut loans =
            [(1, 3), (2, 3), (2, 3)].map(|(holder, units)| lend(&budget, holder, units));
        let piece = loans[1].1.split(1);
        let fitting = budget.try_take_or_reclaim(&3, 1).expect("free");
        assert!(budget.try_take_or_reclaim(&2, 1).is_none(), "nobody has more");
        assert!(loans.iter().all(|loan| !loan.0.evicted().is_cancelled()));
        let newcomer = budget.try_take_or_reclaim(&4, 3).expect("reclaimed");
        assert_eq!(
            loans.each_ref().map(|loan| loan.0.evicted().is_cancelled()),
            [false, true, false]
        );
        drop((piece, loans[1].1.split(1)));
        assert!(budget.try_take(&5, 1).is_none(), "reclaimed units are not returned again");
        drop((loans, fitting, newcomer));
        assert!(budget.emptied().now_or_never().is_some());
        assert!(budget.ledger().parts[0].loans.is_empty());
    }

    #[test]
    fn many_small_strangers_lose_before_a_larger_user() {
        let budget = Budget::new(10, 10);
        let user = lend(&budget, 0, 4);
        user.0.sign_in(RecordId([1; 16]));
        let _strangers: Vec<_> = (1..7).map(|holder| lend(&budget, holder, 1)).collect();
        assert!(budget.try_take_or_reclaim(&9, 1).is_some());
        assert!(!user.0.evicted().is_cancelled());
    }

    #[tokio::test]
    async fn a_waiter_reclaims_only_loans_that_have_outlasted_the_grace() {
        let budget = Budget::new(10, 10);
        let (connection, _permit) = lend(&budget, 1, 10);
        assert!(!budget.ledger().reclaim(0, &2, 1, Duration::from_secs(600)));
        assert!(!connection.evicted().is_cancelled());
        budget.reclaim_after(Duration::from_millis(10));
        assert!(budget.take(&2, 1, Duration::from_secs(20)).await.is_some());
        assert!(connection.evicted().is_cancelled());
    }

    #[test]
    fn a_connection_that_makes_progress_is_spared_unless_it_trickles() {
        let grace = Duration::from_secs(5);
        let budget = Budget::new(10, 10);
        budget.reclaim_after(grace);
        let (connection, mut permit) = lend(&budget, 1, 10);
        let backdate = |by| budget.ledger().parts[0].loans.values_mut().for_each(|l| l.since -= by);
        backdate(grace);
        permit.renew();
        assert!(budget.try_take_or_reclaim(&2, 5).is_none(), "the loan was renewed");
        backdate(grace);
        drop(permit.split(1));
        assert!(budget.try_take_or_reclaim(&2, 5).is_none(), "a piece was just sent");
        assert!(!connection.evicted().is_cancelled());
        backdate(super::GRACE_PERIODS_MAX * grace);
        assert!(budget.try_take_or_reclaim(&2, 5).is_some());
        assert!(connection.evicted().is_cancelled());
    }

    #[tokio::test]
    async fn a_newcomer_is_served_before_the_waiters_of_larger_holders() {
        let budget = Budget::new(10, 4);
        let mut held = [(1, 4), (2, 4), (3, 2)].map(|(holder, units)| lend(&budget, holder, units));
        let wait = Duration::from_secs(20);
        let (mut large, mut newcomer) =
            (Box::pin(budget.take(&1, 4, wait)), Box::pin(budget.take(&4, 1, wait)));
        assert!((&mut large).now_or_never().is_none() && (&mut newcomer).now_or_never().is_none());
        drop(held[2].1.split(1));
        assert!(newcomer.await.is_some());
    }
}
