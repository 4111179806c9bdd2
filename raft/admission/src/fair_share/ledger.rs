//! Tracks the thread time that each account has used on this node. Work is booked as a debt, which
//! is paid off as time passes, at the rate of the account's share. An account whose debt exceeds a
//! burst allowance is paused.
//!
//! An account that is alone may use nearly all threads. While others are active too, it gets less
//! than half of them. So does a stranger's network, and all networks together get half. If
//! several accounts together keep nearly all threads busy, each one's share shrinks until they no
//! longer do. Times are in nanoseconds.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use skep_placement::ids::RecordId;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use super::held_memory::HeldMemory;
use super::peer_calls::PeerCallQueues;
use super::turns::TurnQueue;
use crate::{Limit, limits};

/// The first place in a queue of paused tasks.
type FirstInLine<'a> = tokio::sync::MutexGuard<'a, ()>;

/// The shares of all accounts on one node. Clones share them.
#[derive(Clone, Debug)]
pub struct FairShares(Arc<WorkLedger>);

#[derive(Debug)]
struct WorkLedger {
    began: std::time::Instant,
    start: u64,
    processors: usize,
    accounts: Mutex<AccountTable>,
    /// A digest of the account that was active last, or 0.
    latest: AtomicU64,
    /// The time until which more than one account counts as active.
    contended_until: AtomicU64,
    /// The time until which any account counts as active.
    active_until: AtomicU64,
    /// The share of all networks together, for each [`StrangerWork`].
    crowds: [Arc<AccountShare>; 4],
    /// The share of all accounts together, while several are active.
    everybody: Arc<AccountShare>,
    memory: HeldMemory,
}

#[derive(Debug, Default)]
struct AccountTable {
    shares: BTreeMap<RecordId, Arc<AccountShare>>,
    /// Idle accounts are removed the next time that the map reaches this size.
    sweep_at: usize,
}

/// The state of one account.
#[derive(Debug)]
pub(super) struct AccountShare {
    pub(super) account: RecordId,
    pub(super) requests: AtomicUsize,
    pub(super) threads: Arc<Semaphore>,
    pub(super) turns: TurnQueue,
    pub(super) peer_calls: PeerCallQueues,
    /// The time at which all work so far will have been paid off.
    paid_at: AtomicU64,
    /// The time of a recent charge. It is never in the future.
    charged_at: AtomicU64,
    /// The queue of the account's paused tasks.
    paused: tokio::sync::Mutex<()>,
    /// The share of all networks together, or `None` if this is not the share of a network.
    crowd: Option<Arc<AccountShare>>,
    /// The time until which this network has used up what it may charge to the crowd.
    passed_until: AtomicU64,
}

/// The kinds of work for strangers. Each has shares of its own, so that a flood of one kind does
/// not delay the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StrangerWork {
    /// Requests, and connections after their opening.
    Serving = 0,
    /// The TLS handshake and the first bytes of a client's connection, which are enough to sign in.
    Opening = 1,
    /// Connections to the port for other nodes, until they have shown a certificate.
    Joining = 2,
    /// The same for the addresses of nodes, which a flood from elsewhere must not delay.
    Reconnecting = 3,
}

/// The kinds of work, which are charged under different conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WorkKind {
    /// A poll. It is always charged, because Raft and sign-ins need the same threads.
    Poll,
    /// Work on a blocking thread. It is charged only while others are active.
    Blocking,
    /// A request that did not authenticate, such as a health check. It slows down no account.
    Stranger,
    /// The work of a user's connection outside of requests. It slows down no account either.
    Frames,
}

impl Default for FairShares {
    fn default() -> Self {
        Self::for_processors(std::thread::available_parallelism().map_or(1, NonZero::get), 0)
    }
}

impl FairShares {
    /// Creates a ledger whose time starts at `start`.
    pub(super) fn for_processors(processors: usize, start: u64) -> Self {
        Self(Arc::new(WorkLedger {
            began: std::time::Instant::now(),
            start,
            processors,
            accounts: Mutex::default(),
            latest: AtomicU64::new(0),
            contended_until: AtomicU64::new(0),
            active_until: AtomicU64::new(0),
            crowds: std::array::from_fn(|_| AccountShare::new(RecordId::default(), 0, None)),
            everybody: AccountShare::new(RecordId::default(), 0, None),
            memory: HeldMemory::default(),
        }))
    }

    /// Sets the memory that all requests and sockets may hold together. By default it is unlimited.
    pub fn limit_memory(&self, bytes_max: usize) {
        self.0.memory.set_limit(bytes_max);
    }

    pub(super) fn memory(&self) -> &HeldMemory {
        &self.0.memory
    }

    /// Returns true if several accounts have been active just now.
    pub fn is_contended(&self) -> bool {
        self.now() < self.0.contended_until.load(Relaxed)
    }

    /// Records that an account is active. While only one account is active, this writes to no
    /// shared memory.
    pub fn note_active(&self, account: RecordId) {
        self.note_active_at(account, || self.now());
    }

    fn note_active_at(&self, account: RecordId, now: impl FnOnce() -> u64) {
        let digest = digest_of(account);
        if self.0.latest.load(Relaxed) != digest && self.0.latest.swap(digest, Relaxed) != 0 {
            self.0.contended_until.store(now() + nanos(limits::ACCOUNT_ACTIVE), Relaxed);
        }
    }

    pub(super) fn now(&self) -> u64 {
        self.0.start + nanos(self.0.began.elapsed())
    }

    pub(super) fn of(&self, account: RecordId) -> Arc<AccountShare> {
        self.get_or_create(account, None)
    }

    /// Returns the share of a network, whose id is its address as IPv6.
    pub(super) fn of_network(
        &self,
        mut network: RecordId,
        work: StrangerWork,
    ) -> Arc<AccountShare> {
        // These bytes are equal in all IPv4 networks, and in all IPv6 networks.
        network.0[8] ^= work as u8;
        self.get_or_create(network, Some(&self.0.crowds[work as usize]))
    }

    fn get_or_create(
        &self,
        account: RecordId,
        crowd: Option<&Arc<AccountShare>>,
    ) -> Arc<AccountShare> {
        let mut table = self.0.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = table.shares.get(&account) {
            return Arc::clone(share);
        }
        if table.shares.len() >= table.sweep_at {
            let now = self.now();
            table
                .shares
                .retain(|_, it| Arc::strong_count(it) > 1 || it.paid_at.load(Relaxed) > now);
            table.sweep_at = 2 * table.shares.len();
        }
        let share = AccountShare::new(account, self.0.processors, crowd.cloned());
        table.shares.insert(account, Arc::clone(&share));
        share
    }

    /// Charges the time from `started` until now.
    pub(super) fn charge(&self, share: &AccountShare, started: u64, kind: WorkKind) {
        self.charge_until_now(share, started..self.now(), kind);
    }

    /// Like [`Self::charge`], for a caller that has just read the clock.
    pub(super) fn charge_until_now(
        &self,
        share: &AccountShare,
        time: std::ops::Range<u64>,
        kind: WorkKind,
    ) {
        let now = time.end;
        share.charged_at.store(now, Relaxed);
        if matches!(kind, WorkKind::Poll | WorkKind::Blocking) {
            self.note_active_at(share.account, || now);
            // Write rarely, because all threads read this value.
            let active = nanos(limits::ACCOUNT_ACTIVE);
            if self.0.active_until.load(Relaxed) < now + active / 2 {
                self.0.active_until.store(now + active, Relaxed);
            }
        }
        self.charge_between(share, time, kind);
    }

    pub(super) fn charge_between(
        &self,
        share: &AccountShare,
        time: std::ops::Range<u64>,
        kind: WorkKind,
    ) {
        self.charge_length(share, time.end.saturating_sub(time.start), time, kind);
    }

    /// Charges `length` of thread time for work that was done during `time`.
    pub(super) fn charge_length(
        &self,
        share: &AccountShare,
        length: u64,
        time: std::ops::Range<u64>,
        kind: WorkKind,
    ) {
        let processors = u64::try_from(self.0.processors).unwrap_or(1);
        let gives_way = kind == WorkKind::Stranger
            || (kind == WorkKind::Frames
                && self.0.latest.load(Relaxed) != digest_of(share.account)
                && time.end < self.0.active_until.load(Relaxed));
        let eighths = if gives_way {
            limits::ACCOUNT_EIGHTHS_CONTENDED * processors
        } else if time.end < self.0.contended_until.load(Relaxed) {
            (limits::ACCOUNT_EIGHTHS_CONTENDED * processors).max(limits::ACCOUNT_EIGHTHS_ALONE)
        } else if kind == WorkKind::Blocking {
            return;
        } else {
            limits::ACCOUNT_EIGHTHS_ALONE * processors
        };
        let mut cost = length.saturating_mul(8) / eighths;
        if kind == WorkKind::Poll && time.end < self.0.contended_until.load(Relaxed) {
            cost = cost.saturating_mul(self.charge_everybody(length, &time));
        }
        share.book(cost, &time);
        if let Some(crowd) = &share.crowd {
            let passed = share.pass_on(cost, time.end);
            crowd.book(passed * limits::ACCOUNT_EIGHTHS_CONTENDED / limits::CROWD_EIGHTHS, &time);
        }
    }

    /// Books a poll for all accounts together, and returns the factor by which each one's share is
    /// reduced. Otherwise a few busy accounts would each stay within their share, and never pause.
    fn charge_everybody(&self, length: u64, time: &std::ops::Range<u64>) -> u64 {
        let processors = u64::try_from(self.0.processors).unwrap_or(1);
        let everybody = &self.0.everybody;
        everybody.book(length.saturating_mul(8) / (limits::EVERYBODY_EIGHTHS * processors), time);
        1 + nanos(everybody.debt_at(time.end)) / nanos(limits::EVERYBODY_DEBT_STEP)
    }

    /// Returns the time until the account is within its share again.
    pub(super) fn debt(&self, share: &AccountShare) -> Duration {
        // Time only pays a debt off, so an earlier time can prove that there is none.
        let free_until = share.charged_at.load(Relaxed) + nanos(limits::ACCOUNT_BURST);
        if share.crowd.is_none() && share.paid_at.load(Relaxed) <= free_until {
            return Duration::ZERO;
        }
        let now = self.now();
        let of_crowd = share.crowd.as_ref().map(|crowd| crowd.debt_at(now));
        share.debt_at(now).max(of_crowd.unwrap_or_default())
    }

    /// Waits until the debt is paid, or until `latest`. An account's tasks wait in a queue, and
    /// each sleeps briefly even if its `latest` has passed. They therefore resume one at a time and
    /// cannot flood the runtime's run queue. Only the first task of each network is in the queue of
    /// the crowd, so networks take turns.
    ///
    /// The future blocks these queues while it is not polled, and so do the returned places.
    pub(super) async fn pause<'a>(
        &self,
        share: &'a AccountShare,
        latest: Option<Instant>,
    ) -> [Option<FirstInLine<'a>>; 2] {
        if self.debt(share).is_zero() {
            return [None, None];
        }
        let limit = if share.crowd.is_some() { Limit::StrangerTime } else { Limit::AccountTime };
        limit.count_wait();
        let own = Some(self.wait_in_line(share, latest).await);
        match share.crowd.as_ref().filter(|it| !it.debt_at(self.now()).is_zero()) {
            Some(crowd) => [Some(self.wait_in_line(crowd, latest).await), own],
            None => [None, own],
        }
    }

    /// Like [`Self::pause`], for a future that may stay unpolled. A task waits in its stead.
    pub(super) async fn pause_request(&self, share: &Arc<AccountShare>, latest: Instant) {
        if self.debt(share).is_zero() {
            return;
        }
        let (shares, share, (resume, resumed)) =
            (self.clone(), Arc::clone(share), oneshot::channel());
        let _waiting = AbortOnDropHandle::new(tokio::spawn(async move {
            let _places = shares.pause(&share, Some(latest)).await;
            let _abandoned = resume.send(());
            // The next in line must see the debt that this request is about to make.
            sleep(limits::ACCOUNT_RESUME_MAX).await;
        }));
        let _shutting_down = resumed.await;
    }

    async fn wait_in_line<'a>(
        &self,
        share: &'a AccountShare,
        latest: Option<Instant>,
    ) -> FirstInLine<'a> {
        let first_in_line = share.paused.lock().await;
        let (now, debt) = (Instant::now(), share.debt_at(self.now()));
        if !debt.is_zero() {
            let end = latest.map_or(now + debt, |latest| latest.min(now + debt));
            sleep_until(end.max(now + limits::ACCOUNT_PAUSE_MIN)).await;
        }
        first_in_line
    }
}

impl AccountShare {
    fn new(account: RecordId, processors: usize, crowd: Option<Arc<Self>>) -> Arc<Self> {
        Arc::new(Self {
            account,
            requests: AtomicUsize::new(0),
            threads: Arc::new(Semaphore::new(processors.max(limits::ACCOUNT_THREADS_MIN))),
            turns: TurnQueue::new(processors),
            peer_calls: PeerCallQueues::default(),
            paid_at: AtomicU64::new(0),
            charged_at: AtomicU64::new(0),
            paused: tokio::sync::Mutex::default(),
            crowd,
            passed_until: AtomicU64::new(0),
        })
    }

    fn book(&self, cost: u64, time: &std::ops::Range<u64>) {
        // Cap the debt. If the process was suspended during a poll, that poll seems very long, and
        // the account would otherwise be slowed down for a long time.
        let latest = time.end + nanos(limits::ACCOUNT_BURST + limits::ACCOUNT_DEBT_MAX);
        let add = |paid_at: u64| Some(paid_at.max(time.start).saturating_add(cost).min(latest));
        let _always_updated = self.paid_at.try_update(Relaxed, Relaxed, add);
    }

    /// Returns the part of a network's cost that also counts for the crowd. It is at most the
    /// network's share, so one network alone cannot put the crowd in debt.
    fn pass_on(&self, cost: u64, now: u64) -> u64 {
        let latest = now + nanos(limits::ACCOUNT_BURST);
        let add = |until: u64| until.max(now).saturating_add(cost).min(latest);
        let before = self.passed_until.try_update(Relaxed, Relaxed, |until| Some(add(until)));
        before.map_or(0, |until| add(until).saturating_sub(until.max(now)))
    }

    fn debt_at(&self, now: u64) -> Duration {
        let ahead = Duration::from_nanos(self.paid_at.load(Relaxed).saturating_sub(now));
        ahead.saturating_sub(limits::ACCOUNT_BURST)
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Folds an id into one word. An account and the share of its connections get the same digest,
/// because the mask that tells them apart is equal in both halves.
fn digest_of(account: RecordId) -> u64 {
    let bits = u128::from_le_bytes(account.0);
    u64::try_from((bits >> 64) ^ (bits & u128::from(u64::MAX))).unwrap_or(0)
}
