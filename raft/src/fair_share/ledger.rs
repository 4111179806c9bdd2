//! Tracks the thread time that each account has used on this node. Work is booked as a debt, which
//! is paid off as time passes, at the rate of the account's share. An account whose debt exceeds a
//! burst allowance is paused.
//!
//! An account that is alone may use nearly all threads. While others are active too, it gets less
//! than half of them. So does a stranger's network while any account is active. Times are in
//! nanoseconds.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use skep_placement::ids::RecordId;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

use crate::consensus::limits;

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
    /// The time at which all work so far will have been paid off.
    paid_at: AtomicU64,
    /// The queue of the account's paused tasks.
    paused: tokio::sync::Mutex<()>,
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
    /// The frames of a user's connection. They slow down no account either.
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
        }))
    }

    /// Returns true if several accounts have been active just now.
    pub(crate) fn is_contended(&self) -> bool {
        self.now() < self.0.contended_until.load(Relaxed)
    }

    /// Records that an account is active. While only one account is active, this writes to no
    /// shared memory.
    pub(crate) fn note_active(&self, account: RecordId) {
        let digest = digest_of(account);
        if self.0.latest.load(Relaxed) != digest && self.0.latest.swap(digest, Relaxed) != 0 {
            self.0.contended_until.store(self.now() + nanos(limits::ACCOUNT_ACTIVE), Relaxed);
        }
    }

    pub(super) fn now(&self) -> u64 {
        self.0.start + nanos(self.0.began.elapsed())
    }

    pub(super) fn of(&self, account: RecordId) -> Arc<AccountShare> {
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
        let share = Arc::new(AccountShare {
            account,
            requests: AtomicUsize::new(0),
            threads: Arc::new(Semaphore::new(self.0.processors.max(limits::ACCOUNT_THREADS_MIN))),
            paid_at: AtomicU64::new(0),
            paused: tokio::sync::Mutex::default(),
        });
        table.shares.insert(account, Arc::clone(&share));
        share
    }

    /// Charges the time from `started` until now.
    pub(super) fn charge(&self, share: &AccountShare, started: u64, kind: WorkKind) {
        let now = self.now();
        if matches!(kind, WorkKind::Poll | WorkKind::Blocking) {
            self.note_active(share.account);
            // Write rarely, because all threads read this value.
            let active = nanos(limits::ACCOUNT_ACTIVE);
            if self.0.active_until.load(Relaxed) < now + active / 2 {
                self.0.active_until.store(now + active, Relaxed);
            }
        }
        self.charge_between(share, started..now, kind);
    }

    pub(super) fn charge_between(
        &self,
        share: &AccountShare,
        time: std::ops::Range<u64>,
        kind: WorkKind,
    ) {
        let processors = u64::try_from(self.0.processors).unwrap_or(1);
        let is_of_another = kind == WorkKind::Stranger
            || (kind == WorkKind::Frames
                && self.0.latest.load(Relaxed) != digest_of(share.account));
        let gives_way = is_of_another && time.end < self.0.active_until.load(Relaxed);
        let eighths = if gives_way {
            limits::ACCOUNT_EIGHTHS_CONTENDED * processors
        } else if time.end < self.0.contended_until.load(Relaxed) {
            (limits::ACCOUNT_EIGHTHS_CONTENDED * processors).max(limits::ACCOUNT_EIGHTHS_ALONE)
        } else if kind == WorkKind::Blocking {
            return;
        } else {
            limits::ACCOUNT_EIGHTHS_ALONE * processors
        };
        let cost = time.end.saturating_sub(time.start).saturating_mul(8) / eighths;
        // Cap the debt. If the process was suspended during a poll, that poll seems very long, and
        // the account would otherwise be slowed down for a long time.
        let latest = time.end + nanos(limits::ACCOUNT_BURST + limits::ACCOUNT_DEBT_MAX);
        let add = |paid_at: u64| Some((paid_at.max(time.start) + cost).min(latest));
        let _always_updated = share.paid_at.fetch_update(Relaxed, Relaxed, add);
    }

    /// Returns the time until the account is within its share again.
    pub(super) fn debt(&self, share: &AccountShare) -> Duration {
        let ahead = Duration::from_nanos(share.paid_at.load(Relaxed).saturating_sub(self.now()));
        ahead.saturating_sub(limits::ACCOUNT_BURST)
    }

    /// Waits until the debt is paid, or until `latest`. An account's tasks wait in a queue, and
    /// each sleeps briefly even if its `latest` has passed. They therefore resume one at a time and
    /// cannot flood the runtime's run queue.
    pub(super) async fn pause(&self, share: &AccountShare, latest: impl Into<Option<Instant>>) {
        if self.debt(share).is_zero() {
            return;
        }
        let _first_in_line = share.paused.lock().await;
        let (now, debt) = (Instant::now(), self.debt(share));
        if !debt.is_zero() {
            let end = latest.into().map_or(now + debt, |latest| latest.min(now + debt));
            sleep_until(end.max(now + limits::ACCOUNT_PAUSE_MIN)).await;
        }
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
