//! Limits the memory that all requests and sockets hold together, whatever they hold it for.
//!
//! The allocator counts what each of them has allocated, so no route has to declare it. If the sum
//! exceeds the limit, the account that holds the most loses its largest request, until there is
//! room again. All strangers count as one account. This is the last resort: the API's budgets
//! refuse the known kinds of large work earlier, and before it has had any effect.
//!
//! Invariants:
//! - The sum exceeds the limit by at most one step of growth, and by what the polls that are
//!   running allocate.
//! - The first [`limits::HELD_BYTES_FREE`] of each request are not counted, so an ordinary request
//!   is never ended, and takes no lock here.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::task::Waker;

use futures_util::task::AtomicWaker;
use skep_heap::Tally;
use skep_placement::ids::RecordId;
use tokio_util::sync::CancellationToken;

use crate::metrics::REQUESTS_ENDED_TOTAL;
use crate::{Limit, limits};

/// The sum is checked whenever requests have grown by this fraction of the limit.
const STEPS: usize = 32;

/// The memory of all requests and sockets on one node.
#[derive(Debug)]
pub(super) struct HeldMemory {
    bytes_max: AtomicUsize,
    /// The growth since the last check.
    grown_bytes: AtomicUsize,
    /// The holdings that have exceeded their free part at some time.
    large: Mutex<Vec<Weak<Holding>>>,
}

/// The memory of one request with its response, or of one socket.
#[derive(Debug, Default)]
pub(super) struct Holding {
    tally: Tally,
    pub(super) account: OnceLock<RecordId>,
    is_listed: AtomicBool,
    is_ended: AtomicBool,
    waker: AtomicWaker,
    /// Closes the connection. A response that waits for its client is not polled, so only that can
    /// free its memory.
    closer: Mutex<Option<CancellationToken>>,
}

/// The request was ended to free its memory. It may have had effects before that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the request was ended, because this node is short of memory and your account's requests held \
     the most; send fewer or smaller requests at once"
)]
pub struct OutOfMemory;

impl Default for HeldMemory {
    fn default() -> Self {
        Self { bytes_max: usize::MAX.into(), grown_bytes: 0.into(), large: Mutex::default() }
    }
}

impl HeldMemory {
    pub(super) fn set_limit(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Relaxed);
    }

    /// Runs `work` and adds its allocations to a holding. That may end any holding, also this one.
    pub(super) fn count<T>(&self, holding: &Arc<Holding>, work: impl FnOnce() -> T) -> T {
        let before = holding.counted_bytes();
        let result = holding.tally.count(work);
        let growth = holding.counted_bytes().saturating_sub(before);
        if growth > 0 {
            skep_heap::uncounted(|| self.note_growth(holding, growth));
        }
        result
    }

    fn note_growth(&self, holding: &Arc<Holding>, bytes: usize) {
        let large = || self.large.lock().unwrap_or_else(PoisonError::into_inner);
        if !holding.is_listed.swap(true, Relaxed) {
            let mut large = large();
            if large.len() == large.capacity() {
                large.retain(|it| it.strong_count() > 0);
                let room = large.len();
                large.reserve(room);
            }
            large.push(Arc::downgrade(holding));
        }
        let bytes_max = self.bytes_max.load(Relaxed);
        if self.grown_bytes.fetch_add(bytes, Relaxed).saturating_add(bytes) > bytes_max / STEPS {
            self.grown_bytes.store(0, Relaxed);
            // The lock is kept, so that two threads do not both make room for the same excess.
            make_room(&large(), bytes_max);
        }
    }
}

/// Ends holdings until the others fit.
fn make_room(large: &[Weak<Holding>], bytes_max: usize) {
    let running = large.iter().filter_map(Weak::upgrade).filter(|it| !it.is_ended.load(SeqCst));
    let mut sized: Vec<_> = running.map(|it| (it.counted_bytes(), it)).collect();
    let mut total: usize = sized.iter().map(|(bytes, _)| bytes).sum();
    if total <= bytes_max {
        return;
    }
    sized.sort_unstable_by_key(|(bytes, _)| *bytes);
    // Rank each holding by what its account still has once all its larger ones have been ended.
    let mut sums = BTreeMap::<_, usize>::new();
    let rank = |(bytes, holding): (usize, Arc<Holding>)| {
        let sum = sums.entry(holding.account.get().copied()).or_default();
        *sum += bytes;
        (*sum, bytes, holding)
    };
    let mut ranked: Vec<_> = sized.into_iter().map(rank).collect();
    ranked.sort_unstable_by_key(|(sum, ..)| *sum);
    while total > bytes_max
        && let Some((_, bytes, holding)) = ranked.pop()
    {
        holding.end();
        total -= bytes;
    }
}

impl Holding {
    pub(super) fn counted_bytes(&self) -> usize {
        self.tally.bytes().saturating_sub(limits::HELD_BYTES_FREE)
    }

    /// Fails if the holding has been ended. Otherwise `waker` is woken when it is.
    pub(super) fn check(&self, waker: &Waker) -> Result<(), OutOfMemory> {
        self.waker.register(waker);
        if self.is_ended.load(SeqCst) { Err(OutOfMemory) } else { Ok(()) }
    }

    /// Cancels `closer` when the holding is ended, or now if it has been.
    pub(super) fn close_with(&self, closer: &CancellationToken) {
        *self.closer.lock().unwrap_or_else(PoisonError::into_inner) = Some(closer.clone());
        if self.is_ended.load(SeqCst) {
            closer.cancel();
        }
    }

    fn end(&self) {
        metrics::counter!(REQUESTS_ENDED_TOTAL).increment(1);
        Limit::HeldMemory.count_refusal();
        self.is_ended.store(true, SeqCst);
        self.waker.wake();
        if let Some(closer) = &*self.closer.lock().unwrap_or_else(PoisonError::into_inner) {
            closer.cancel();
        }
    }
}
