//! Shares a node's threads and memory fairly between accounts, whatever their requests do.
//!
//! Each request, socket, streamed response and job runs under a [`Meter`], which measures its polls
//! and its work on blocking threads, and charges them to one account. No route declares a cost, so
//! a new route cannot forget to. An account that has used more than its share is slowed down in
//! [`pause`], which is called on every read of the metadata. The meters of requests and sockets
//! also count their memory (`held_memory.rs`), and make them take turns (`turns.rs`).
//!
//! Invariants:
//! - A pause never fails a request. It ends early enough for the request to meet its deadline.
//! - A poll cannot be interrupted, so one that reads too much of the system group fails instead.
//!   Users decide how many cells, members and links there are, and thus how long any loop over them
//!   runs.
//! - A request never pauses or waits for a turn while it holds a sequence number of a Raft client
//!   session. All accounts share the session, so their commands would have to wait too.
//! - A request waits for a pause or a thread in a task of its own. Its future may stay unpolled for
//!   any time, such as for a stalled client, and must not block its account's queue meanwhile.
//!
//! The state machines are shared by all gateways, so they count their work themselves
//! (`apply/pace.rs` in `skep_metadata`).
//!
//! Source: the virtual scheduling algorithm of ITU-T I.371, annex A.

mod connection_meter;
mod held_memory;
mod ledger;
mod peer_calls;
#[cfg(test)]
mod tests;
mod turns;

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

use skep_placement::ids::RecordId;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

pub use self::connection_meter::ConnectionMeter;
use self::held_memory::Holding;
pub use self::held_memory::OutOfMemory;
use self::ledger::{AccountShare, WorkKind};
pub use self::ledger::{FairShares, StrangerWork};
pub use self::peer_calls::PeerCall;
use self::turns::LastingTask;
pub use self::turns::{MeteredStream, Urgency, wait_for_turn};
use crate::{Limit, limits};

tokio::task_local! {
    static METER: Meter;
}

thread_local! {
    /// The total time for which this thread has polled under a [`Meter`].
    static METERED_NANOS: Cell<u64> = const { Cell::new(0) };
    /// The number of reads of the system group since this thread began its last metered poll.
    static POLL_READS: Cell<usize> = const { Cell::new(0) };
}

/// The meter of one request, socket or job. Clones share it.
#[derive(Clone, Debug)]
pub struct Meter(Arc<MeterState>);

#[derive(Debug)]
struct MeterState {
    shares: FairShares,
    share: OnceLock<Arc<AccountShare>>,
    /// The client's network, which pays for the work if no account is ever named.
    network: Option<RecordId>,
    /// The memory of a request or socket. Other work is never ended, and not counted.
    holding: Option<Arc<Holding>>,
    /// The work that was done before the account was known.
    uncharged_nanos: AtomicU64,
    is_in_flight: AtomicBool,
    /// Set once a socket has left flight, but still counts as one of its account's tasks.
    lasting: OnceLock<LastingTask>,
    may_read_freely: AtomicBool,
    /// The number of live [`Urgency`] values.
    urgencies: AtomicUsize,
}

/// The account already has [`limits::ACCOUNT_REQUESTS_MAX`] requests in flight on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("your account has too many requests in progress on this node; try again")]
pub struct TooManyRequests;

/// One poll has read too much of the system group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyReads;

impl Meter {
    /// Creates a meter whose account is not known yet.
    #[must_use]
    pub fn new(shares: &FairShares) -> Self {
        Self::from_parts(shares, None, None)
    }

    /// Like [`Meter::new`], but also counts memory. Use it with [`Meter::run_while_it_fits`].
    #[must_use]
    pub fn of_socket(shares: &FairShares) -> Self {
        Self::from_parts(shares, None, Some(Arc::default()))
    }

    /// Like [`Meter::of_socket`], but the network pays if the request ends or is cancelled without
    /// an account. Users in the same network are not slowed down.
    #[must_use]
    pub fn of_network(shares: &FairShares, network: RecordId) -> Self {
        Self::from_parts(shares, Some(network), Some(Arc::default()))
    }

    fn from_parts(
        shares: &FairShares,
        network: Option<RecordId>,
        holding: Option<Arc<Holding>>,
    ) -> Self {
        Self(Arc::new(MeterState {
            shares: shares.clone(),
            share: OnceLock::new(),
            network,
            holding,
            uncharged_nanos: AtomicU64::new(0),
            is_in_flight: AtomicBool::new(false),
            lasting: OnceLock::new(),
            may_read_freely: AtomicBool::new(false),
            urgencies: AtomicUsize::new(0),
        }))
    }

    /// Creates a meter for an account's work that does not count as a request in flight.
    #[must_use]
    pub fn of_account(shares: &FairShares, account: RecordId) -> Self {
        let meter = Self::new(shares);
        meter.0.share.get_or_init(|| shares.of(account));
        meter
    }

    /// Creates the meter for streaming this request's response, which no longer counts as in
    /// flight. `closer` is cancelled if the node needs the memory, and must close the connection.
    #[must_use]
    pub fn for_response(&self, closer: &CancellationToken) -> Self {
        let MeterState { shares, share, holding, .. } = &*self.0;
        holding.iter().for_each(|holding| holding.close_with(closer));
        let meter = Self::from_parts(shares, None, holding.clone());
        if let Some(share) = share.get() {
            meter.0.share.get_or_init(|| Arc::clone(share));
        }
        meter
    }

    /// Returns true if the request holds enough memory to count towards the node's limit.
    #[must_use]
    pub fn holds_much(&self) -> bool {
        self.0.holding.as_ref().is_some_and(|holding| holding.counted_bytes() > 0)
    }

    /// Returns the account, or `None` before [`admit`].
    #[must_use]
    pub fn account(&self) -> Option<RecordId> {
        self.0.share.get().map(|share| share.account)
    }

    /// Runs a future under this meter. Pass a large future as a pinned reference, to keep the
    /// returned future small.
    pub async fn run<F: Future>(self, work: F) -> F::Output {
        let mut work = pin!(work);
        poll_fn(|context| self.measure(|| work.as_mut().poll(context))).await
    }

    /// Like [`Meter::run`], but takes turns with the account's other requests, and stops polling
    /// the future if the node needs its memory.
    ///
    /// # Errors
    /// The caller must drop the future. The work may have been done in part or in full.
    pub async fn run_while_it_fits<F: Future>(&self, work: F) -> Result<F::Output, OutOfMemory> {
        let (mut work, mut turn) = (pin!(work), None);
        poll_fn(|context| {
            let polled = self.poll_in_turn(&mut turn, context, |it| work.as_mut().poll(it));
            match (polled, &self.0.holding) {
                (Poll::Ready(output), _) => Poll::Ready(Ok(output)),
                (Poll::Pending, Some(holding)) => {
                    holding.check(context.waker()).map(|()| Poll::Pending)?
                }
                (Poll::Pending, None) => Poll::Pending,
            }
        })
        .await
    }

    /// Runs one poll under this meter.
    pub fn measure<T>(&self, poll: impl FnOnce() -> T) -> T {
        let MeterState { shares, share, holding, uncharged_nanos, .. } = &*self.0;
        let (started, metered) = (shares.now(), METERED_NANOS.get());
        if METER.try_with(|_outer| ()).is_err() {
            POLL_READS.set(0);
        }
        let polled =
            count_memory(shares, holding.as_ref(), || METER.sync_scope(self.clone(), poll));
        let now = shares.now();
        let length = now.saturating_sub(started);
        METERED_NANOS.set(metered + length);
        match share.get() {
            Some(share) => {
                share.turns.note_poll(length);
                let earlier = uncharged_nanos.swap(0, Relaxed);
                shares.charge_until_now(
                    share,
                    started.saturating_sub(earlier)..now,
                    WorkKind::Poll,
                );
            }
            None => {
                uncharged_nanos.fetch_add(length, Relaxed);
            }
        }
        polled
    }

    /// Charges a request that has no account to its network, and pauses if that has used more than
    /// its share.
    pub async fn settle_as_stranger(&self) {
        if let Some(share) = self.0.charge_network() {
            self.0.shares.pause_request(&share, Instant::now() + limits::ACCOUNT_PAUSE_MAX).await;
        }
    }

    fn is_in_debt(&self) -> bool {
        self.0.share.get().is_some_and(|share| !self.0.shares.debt(share).is_zero())
    }
}

impl MeterState {
    /// Charges the work so far to the network and returns its share, unless there is an account.
    fn charge_network(&self) -> Option<Arc<AccountShare>> {
        let network = self.network.filter(|_| self.share.get().is_none())?;
        let share = self.shares.of_network(network, StrangerWork::Serving);
        let started = self.shares.now().saturating_sub(self.uncharged_nanos.swap(0, Relaxed));
        self.shares.charge(&share, started, WorkKind::Stranger);
        Some(share)
    }
}

impl Drop for MeterState {
    fn drop(&mut self) {
        if *self.uncharged_nanos.get_mut() > 0 {
            self.charge_network();
        }
        if let Some(share) = self.share.get().filter(|_| self.is_in_flight.load(Relaxed)) {
            share.requests.fetch_sub(1, Relaxed);
        }
    }
}

fn count_memory<T>(
    shares: &FairShares,
    holding: Option<&Arc<Holding>>,
    work: impl FnOnce() -> T,
) -> T {
    match holding {
        Some(holding) => shares.memory().count(holding, work),
        None => work(),
    }
}

/// Sets the account that the current request is charged to, and counts the request as in flight
/// until its meter is dropped. If the meter already has an account, this does nothing.
///
/// # Errors
/// The client should repeat the request later.
pub fn admit(account: RecordId) -> Result<(), TooManyRequests> {
    let admitted = METER.try_with(|Meter(meter)| {
        if meter.share.get().is_some() {
            return Ok(());
        }
        let share = meter.shares.of(account);
        let add = |others| (others < limits::ACCOUNT_REQUESTS_MAX).then_some(others + 1);
        share.requests.try_update(Relaxed, Relaxed, add).map_err(|_full| {
            Limit::AccountRequests.count_refusal();
            TooManyRequests
        })?;
        meter.share.get_or_init(|| share);
        meter.is_in_flight.store(true, Relaxed);
        if let Some(holding) = &meter.holding {
            holding.account.get_or_init(|| account);
        }
        Ok(())
    });
    admitted.unwrap_or(Ok(()))
}

/// Stops counting the current request as in flight. A long-lived socket calls this once it counts
/// against the separate limit on sockets.
pub fn leave_flight() {
    let _unmetered = METER.try_with(|Meter(meter)| {
        if let Some(share) = meter.share.get().filter(|_| meter.is_in_flight.swap(false, Relaxed)) {
            meter.lasting.get_or_init(|| LastingTask::new(share));
            share.requests.fetch_sub(1, Relaxed);
        }
    });
}

/// Counts reads of the system group, and fails if the current poll has made too many.
///
/// # Errors
/// The caller must stop reading and fail its request.
pub fn count_reads(reads: usize) -> Result<(), TooManyReads> {
    POLL_READS.set(POLL_READS.get().saturating_add(reads));
    if has_read(limits::POLL_READS_MAX) {
        Limit::SystemReads.count_refusal();
        return Err(TooManyReads);
    }
    Ok(())
}

/// Returns true if the current poll has read so much that it should leave out optional work.
#[must_use]
pub fn is_short_of_reads() -> bool {
    has_read(limits::POLL_READS_MAX / 2)
}

fn has_read(reads: usize) -> bool {
    let is_limited = |Meter(meter): &Meter| !meter.may_read_freely.load(Relaxed);
    POLL_READS.get() > reads && METER.try_with(is_limited).unwrap_or(false)
}

/// Lifts the limit on reads for the current request. Administrators list everything that exists.
pub fn allow_all_reads() {
    let _unmetered = METER.try_with(|Meter(meter)| meter.may_read_freely.store(true, Relaxed));
}

/// Returns the account that the current task works for, or `None` for the cluster's own work.
#[must_use]
pub fn current_account() -> Option<RecordId> {
    METER.try_with(Meter::account).ok().flatten()
}

/// Keeps a future under the current meter, although another task will run it.
pub fn inherit<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let (meter, work) = (METER.try_with(Meter::clone).ok(), Box::pin(work));
    async move {
        match meter {
            Some(meter) => meter.run(work).await,
            None => work.await,
        }
    }
}

/// Waits briefly if the current account has used more than its share.
pub async fn pause() {
    pause_within(None).await;
}

/// Waits if the network of the current request has used more than its share. Call this before work
/// for a client that is known to be a stranger, because it can hang up instead of pausing later.
pub async fn pause_as_stranger() {
    if let Ok(meter) = METER.try_with(Meter::clone) {
        meter.settle_as_stranger().await;
    }
}

/// Like [`pause`], but leaves time for the rest of a request.
pub async fn pause_within(deadline: Option<Instant>) {
    if has_read(limits::POLL_READS_BEFORE_YIELD) {
        tokio::task::yield_now().await;
    }
    let in_debt = METER.try_with(|meter| meter.is_in_debt().then(|| meter.clone()));
    let Ok(Some(Meter(meter))) = in_debt else { return };
    let Some(share) = meter.share.get() else { return };
    let now = Instant::now();
    let left = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(now));
    let longest = left.saturating_sub(limits::ACCOUNT_DEADLINE_KEPT).min(limits::ACCOUNT_PAUSE_MAX);
    Box::pin(meter.shares.pause_request(share, now + longest)).await;
}

/// Runs work on one of the few blocking threads that the current account may use at a time.
///
/// # Errors
/// The work panicked.
///
/// # Cancel safety
/// Work that has started runs to its end, even if the future is dropped. Until then it occupies its
/// thread and is charged to the account.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    let account = METER.try_with(|Meter(meter)| {
        Some((meter.shares.clone(), Arc::clone(meter.share.get()?), meter.holding.clone()))
    });
    let Ok(Some((shares, share, holding))) = account else { return spawn_blocking(work).await };
    let free = Arc::clone(&share.threads).try_acquire_owned().ok();
    let must_wait = free.is_none() || !shares.debt(&share).is_zero();
    let running = async move {
        // The semaphore is never closed.
        let thread = match free {
            Some(thread) => Some(thread),
            None => {
                Limit::AccountThreads.count_wait();
                Arc::clone(&share.threads).acquire_owned().await.ok()
            }
        };
        let debt = shares.debt(&share);
        if !debt.is_zero() {
            Limit::AccountTime.count_wait();
            sleep(debt).await;
        }
        let charged = move || {
            let started = shares.now();
            let result = count_memory(&shares, holding.as_ref(), work);
            shares.charge(&share, started, WorkKind::Blocking);
            drop(thread);
            result
        };
        spawn_blocking(charged).await
    };
    if must_wait { AbortOnDropHandle::new(tokio::spawn(running)).await? } else { running.await }
}
