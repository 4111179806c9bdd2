//! Shares a node's converters of images by time: first between persons, and then between the
//! accounts of one person.
//!
//! Invariants:
//! - The accounts of one person hold at most one converter together.
//! - A free converter goes to the person who has had least time. A turn is charged when it ends,
//!   whether its work was finished or cancelled.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use skep_admission::Limit;
use skep_admission::time_shares::TimeShares;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::limits;

/// The converters, and the requests that use or await them.
#[derive(Debug, Default)]
pub(super) struct Converters {
    schedule: Mutex<Schedule>,
}

/// A request's place in the queue, and later its use of a converter. Both end on drop.
#[derive(Debug)]
pub(super) struct ConverterTurn<'a> {
    converters: &'a Converters,
    place: QueuePlace,
}

#[derive(Clone, Copy, Debug)]
struct QueuePlace {
    account: RecordId,
    number: u64,
}

#[derive(Debug, Default)]
struct Schedule {
    /// The number of converters for which the node lacks the memory.
    missing: usize,
    arrivals: u64,
    /// The persons who have a request that is waiting or running.
    persons: BTreeMap<RecordId, PersonRequests>,
    time: TimeShares<RecordId>,
}

#[derive(Debug, Default)]
struct PersonRequests {
    /// The account of each waiting request and the signal that starts it, in order of arrival.
    waiting: BTreeMap<u64, (RecordId, oneshot::Sender<()>)>,
    running_since: Option<Instant>,
    accounts: TimeShares<RecordId>,
}

impl Converters {
    pub(super) fn at_most(count: usize) -> Self {
        let missing = limits::THUMBNAILS_AT_ONCE.saturating_sub(count);
        Self { schedule: Mutex::new(Schedule { missing, ..Schedule::default() }) }
    }

    /// Waits for a converter. The caller must set a timeout.
    pub(super) async fn wait(&self, account: RecordId) -> ConverterTurn<'_> {
        let (place, started) = self.schedule().join(account, Instant::now());
        let turn = ConverterTurn { converters: self, place };
        let started = Limit::Thumbnails.wait_for(started).await;
        started.expect("a request stays in the queue until it starts or is dropped");
        turn
    }

    fn schedule(&self) -> MutexGuard<'_, Schedule> {
        self.schedule.lock().expect("no holder of this lock panics")
    }
}

impl Drop for ConverterTurn<'_> {
    fn drop(&mut self) {
        self.converters.schedule().leave(self.place, Instant::now());
    }
}

impl Schedule {
    fn join(&mut self, account: RecordId, now: Instant) -> (QueuePlace, oneshot::Receiver<()>) {
        self.arrivals += 1;
        let (start, started) = oneshot::channel();
        let requests = self.persons.entry(SystemView::person_of(account)).or_default();
        requests.waiting.insert(self.arrivals, (account, start));
        self.start_next(now);
        (QueuePlace { account, number: self.arrivals }, started)
    }

    fn leave(&mut self, place: QueuePlace, now: Instant) {
        let person = SystemView::person_of(place.account);
        let Some(requests) = self.persons.get_mut(&person) else { return };
        if requests.waiting.remove(&place.number).is_none()
            && let Some(since) = requests.running_since.take()
        {
            requests.accounts.charge(place.account, now - since);
            self.time.charge(person, now - since);
        }
        if requests.waiting.is_empty() && requests.running_since.is_none() {
            self.persons.remove(&person);
        }
        self.start_next(now);
    }

    /// Starts at most one request. That is enough, because an arrival or a departure makes room for
    /// no more than one.
    fn start_next(&mut self, now: Instant) {
        let running = self.persons.values().filter(|it| it.running_since.is_some()).count();
        if running + self.missing >= limits::THUMBNAILS_AT_ONCE {
            return;
        }
        // A person who is running still competes. Otherwise the others would lose their leads over
        // that person whenever the second converter became free.
        self.time.level(self.persons.keys().copied());
        let idle = self.persons.iter_mut().filter(|(_, it)| it.running_since.is_none());
        let next = idle.min_by_key(|(person, requests)| {
            (self.time.lead(**person), requests.waiting.keys().next().copied())
        });
        if let Some((_, requests)) = next {
            requests.start_next(now);
        }
    }
}

impl PersonRequests {
    fn start_next(&mut self, now: Instant) {
        self.accounts.level(self.waiting.values().map(|(account, _)| *account));
        let next = self.waiting.iter().min_by_key(|(_, (account, _))| self.accounts.lead(*account));
        let number = next.map(|(number, _)| *number);
        if let Some((_, start)) = number.and_then(|number| self.waiting.remove(&number)) {
            self.running_since = Some(now);
            // A request that is being cancelled gives the converter back when it leaves.
            let _cancelled = start.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;

    use super::{Converters, Instant, RecordId, Schedule};

    const SLOW: Duration = Duration::from_secs(9);
    const QUICK: Duration = Duration::from_millis(10);

    /// Returns the accounts of a user, of their external users and of their links' visitors.
    fn accounts(user: u8) -> [RecordId; 3] {
        [0, 0x55, 0xff].map(|mask| RecordId([user ^ mask; 16]))
    }

    /// Queues 10 slow requests for each greedy account and then 20 quick ones for `modest`. Returns
    /// the time after which the quick ones are done.
    fn time_for_quick_requests(greedy: &[RecordId], modest: RecordId) -> Duration {
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        let requests = greedy.repeat(10).into_iter().chain([modest; 20]);
        let mut waiting: Vec<_> = requests.map(|account| schedule.join(account, start)).collect();
        let (mut running, mut now, mut done) = (Vec::new(), start, 0);
        while done < 20 {
            waiting.retain_mut(|(place, started)| {
                let has_started = started.try_recv().is_ok();
                let length = if place.account == modest { QUICK } else { SLOW };
                running.extend(has_started.then_some((now + length, *place)));
                !has_started
            });
            running.sort_by_key(|(end, _)| *end);
            let (end, place) = running.remove(0);
            now = end;
            schedule.leave(place, now);
            done += usize::from(place.account == modest);
        }
        now - start
    }

    #[test]
    fn the_accounts_of_one_person_leave_a_converter_to_others() {
        assert_eq!(time_for_quick_requests(&accounts(1), accounts(2)[0]), 20 * QUICK);
    }

    #[test]
    fn quick_requests_wait_for_only_one_slow_turn() {
        let two_persons = [accounts(1), accounts(2)].concat();
        assert_eq!(time_for_quick_requests(&two_persons, accounts(3)[0]), SLOW + 20 * QUICK);
        let [owner, _, visitors] = accounts(1);
        assert_eq!(time_for_quick_requests(&[visitors], owner), SLOW + 20 * QUICK);
    }

    #[test]
    fn a_person_who_hangs_up_and_returns_is_still_charged() {
        let (mut schedule, now) = (Schedule::default(), Instant::now());
        let (cancelled, _) = schedule.join(accounts(1)[0], now);
        schedule.join(accounts(2)[0], now);
        let (quick, _) = schedule.join(accounts(3)[0], now);
        schedule.leave(cancelled, now + SLOW);
        let (_, mut again) = schedule.join(accounts(1)[2], now + SLOW);
        let (_, mut second_quick) = schedule.join(accounts(3)[0], now + SLOW);
        schedule.leave(quick, now + SLOW + QUICK);
        assert!(second_quick.try_recv().is_ok() && again.try_recv().is_err());
    }

    #[test]
    fn a_small_node_serves_one_person_at_a_time() {
        let converters = Converters::at_most(1);
        let first = converters.wait(accounts(1)[0]).now_or_never().expect("a converter is free");
        let mut second = Box::pin(converters.wait(accounts(2)[0]));
        assert!(second.as_mut().now_or_never().is_none());
        drop(first);
        assert!(second.now_or_never().is_some());
    }

    #[test]
    fn cancelled_requests_give_up_their_places_and_converters() {
        let converters = Converters::default();
        let wait = || Box::pin(converters.wait(accounts(1)[0]));
        let first = wait().now_or_never().expect("a converter is free");
        let (mut second, mut third) = (wait(), wait());
        assert!(second.as_mut().now_or_never().is_none());
        assert!(third.as_mut().now_or_never().is_none());
        drop((third, first, second));
        assert!(converters.schedule().persons.is_empty());
    }
}
