//! The node's memory budget for file contents.
//!
//! Invariants:
//! - Memory is reserved only for bytes that have arrived. The exception is a fast upload, which
//!   reserves its next chunk in advance.
//! - A reservation is released when the last reference to the bytes is dropped, which may be in a
//!   slow client's connection or a slow device's queue.
//! - A write that waits for more memory releases what it holds after [`SHORT_WAIT_MAX`], so writes
//!   cannot deadlock. It does so sooner if its user's memory is nearly all in partial chunks,
//!   because waiting would then free nothing.
//! - There are four uses: small requests, whole chunks of large reads, short pieces of large reads,
//!   and large writes. Each has a reserved share, which no single user can exhaust.
//! - A read needs no more than a short piece to continue. Whole chunks only make it faster, so no
//!   connection is closed for them.
//! - If a user waits too long for a piece, the node closes a stalled download to free its pieces.

use std::pin::pin;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use skep_admission::Limit;
use skep_admission::budget::{Budget, BudgetPermit};
use skep_heap::uncounted;
use skep_placement::limits::CHUNK_LENGTH_BYTES_MAX;
use skep_ports::WriteError;
use tokio::time::timeout;

use super::limits::{
    BUDGET_WAIT_MAX, CHARGED_AT_ONCE_BYTES, CHUNKS_STORING_MIN, SHORT_WAIT_MAX,
    SMALL_REQUEST_BYTES_MAX, STORING_CHECK_INTERVAL,
};

/// The record id of a user, or empty for the cluster itself.
pub(super) type User = Bytes;

/// The memory that all requests share.
#[derive(Debug)]
pub(super) struct Memory {
    small: Budget<User>,
    chunks: Budget<User>,
    pieces: Budget<User>,
    writing: Budget<User>,
    /// Limits the read memory handed to clients without copying, since a slow client keeps it for
    /// long.
    lent: Budget<User>,
    /// Counts each user's finished chunks that still hold memory. It limits nothing.
    storing: Budget<User>,
}

/// The part of the budget that a read is charged to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadPart {
    /// All bytes of a small read.
    Small,
    /// A large read's chunks, or as much of each as the read needs.
    Chunks,
    /// A large read's short pieces.
    Pieces,
}

impl Memory {
    /// Creates the budgets. A download may stall for `grace` even if others starve.
    pub(super) fn new(total_bytes: usize, grace: Duration) -> Self {
        let reserved = [total_bytes / 8, total_bytes / 8, total_bytes / 8, total_bytes / 4];
        let [small, chunks, pieces, writing] =
            Budget::in_parts(total_bytes, 2 * CHUNK_LENGTH_BYTES_MAX, reserved)
                .map(|part| part.named(Limit::FileContents));
        small.reclaim_after(grace);
        pieces.reclaim_after(grace);
        let lent = Budget::new(total_bytes / 4, CHUNK_LENGTH_BYTES_MAX);
        let storing = Budget::new(usize::MAX, usize::MAX);
        Self { small, chunks, pieces, writing, lent, storing }
    }

    pub(super) fn for_reading(&self, part: ReadPart) -> &Budget<User> {
        match part {
            ReadPart::Small => &self.small,
            ReadPart::Chunks => &self.chunks,
            ReadPart::Pieces => &self.pieces,
        }
    }

    /// Allows `bytes` to be handed to a client without copying, unless clients hold too many.
    pub(super) fn try_lend(&self, user: &User, bytes: usize) -> Option<BudgetPermit<User>> {
        self.lent.try_take(user, bytes)
    }

    /// Creates an empty chunk buffer for a body with the declared length `announced`.
    pub(super) fn chunk_of(&self, user: &User, announced: Option<u64>) -> FillingChunk {
        let is_small = announced.is_some_and(|length| length <= SMALL_REQUEST_BYTES_MAX);
        let budget = if is_small { self.small.clone() } else { self.writing.clone() };
        FillingChunk {
            budget,
            storing: (!is_small).then(|| self.storing.clone()),
            user: user.clone(),
            buffer: BytesMut::new(),
            held: None,
            is_prepaid: false,
        }
    }
}

/// The outcome of [`FillingChunk::fill`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FillOutcome {
    /// The piece is used up or the chunk is full.
    Filled,
    /// Memory is short. The caller must store the partial chunk, which releases its memory.
    NoMemory,
}

/// A buffer for the next chunk of a body, with its memory reservation.
pub(super) struct FillingChunk {
    budget: Budget<User>,
    /// The count of finished chunks, or `None` for a small body, which is stored in one chunk.
    storing: Option<Budget<User>>,
    user: User,
    buffer: BytesMut,
    held: Option<BudgetPermit<User>>,
    /// True if `held` already covers a full chunk.
    is_prepaid: bool,
}

impl FillingChunk {
    pub(super) fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.buffer.len() >= CHUNK_LENGTH_BYTES_MAX
    }

    /// Allocates a full chunk at once if memory is plentiful, which saves copying a growing buffer.
    ///
    /// If the user's other chunks are about to release theirs, it waits for that. Uploads that all
    /// began without enough would end in partial chunks.
    pub(super) async fn expect_full(&mut self) {
        if self.held.is_some() {
            return;
        }
        let (user, bytes) = (&self.user, 2 * CHUNK_LENGTH_BYTES_MAX);
        let storing = self.storing.as_ref().map_or(0, |storing| storing.held_by(user));
        let taken = if storing < CHUNKS_STORING_MIN {
            self.budget.take_if_free(user, bytes)
        } else {
            // The budget would count a timeout of its own as a refusal.
            let taking = self.budget.take(user, bytes, BUDGET_WAIT_MAX);
            timeout(SHORT_WAIT_MAX, taking).await.ok().flatten()
        };
        if let Some(held) = taken {
            (self.held, self.is_prepaid) = (Some(held), true);
            uncounted(|| self.buffer.reserve(CHUNK_LENGTH_BYTES_MAX));
        }
    }

    /// Moves bytes from the front of `piece` until it is empty or the chunk is full.
    ///
    /// # Errors
    /// [`WriteError::TooBusy`] if there is no memory for the chunk's first byte.
    pub(super) async fn fill(&mut self, piece: &mut Bytes) -> Result<FillOutcome, WriteError> {
        if self.is_prepaid {
            let bytes = piece.len().min(CHUNK_LENGTH_BYTES_MAX - self.buffer.len());
            self.buffer.extend_from_slice(&piece.split_to(bytes));
        }
        while !self.is_full() && !piece.is_empty() {
            let bytes = piece
                .len()
                .min(CHUNK_LENGTH_BYTES_MAX - self.buffer.len())
                .min(CHARGED_AT_ONCE_BYTES);
            // Reserve twice the size: the buffer grows by doubling, and parity is added later.
            let Some(more) = self.reserve(2 * bytes).await else {
                return if self.held.is_some() {
                    Ok(FillOutcome::NoMemory)
                } else {
                    Err(WriteError::TooBusy)
                };
            };
            match &mut self.held {
                Some(held) => held.join(more),
                None => self.held = Some(more),
            }
            let capacity = (self.buffer.len() + bytes).next_power_of_two();
            if self.buffer.capacity() < capacity {
                uncounted(|| self.buffer.reserve(capacity - self.buffer.len()));
            }
            self.buffer.extend_from_slice(&piece.split_to(bytes));
        }
        Ok(FillOutcome::Filled)
    }

    async fn reserve(&self, bytes: usize) -> Option<BudgetPermit<User>> {
        if self.held.is_none() {
            return self.budget.take(&self.user, bytes, BUDGET_WAIT_MAX).await;
        }
        let taking = self.budget.take(&self.user, bytes, SHORT_WAIT_MAX);
        let Some(storing) = &self.storing else { return taking.await };
        let mut taking = pin!(taking);
        loop {
            match timeout(STORING_CHECK_INTERVAL, &mut taking).await {
                Ok(taken) => return taken,
                Err(_elapsed) if storing.held_by(&self.user) < CHUNKS_STORING_MIN => return None,
                Err(_elapsed) => {}
            }
        }
    }

    /// Returns the bytes. They keep their reservation until their last slice is dropped.
    pub(super) fn finish(self) -> Bytes {
        let Some(held) = self.held else { return Bytes::new() };
        let counted = self.storing.and_then(|storing| storing.try_take(&self.user, 1));
        charged(self.buffer.freeze(), (held, counted))
    }
}

/// Attaches a reservation to `bytes`, to be released when their last slice is dropped.
pub(super) fn charged<M: Send + 'static>(bytes: Bytes, memory: M) -> Bytes {
    struct Charged<M> {
        bytes: Bytes,
        _memory: M,
    }
    impl<M> AsRef<[u8]> for Charged<M> {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    Bytes::from_owner(Charged { bytes, _memory: memory })
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// Fills a chunk until memory is short, and returns it with the time that this took.
    async fn fill_up(memory: &Memory, user: &User) -> (FillingChunk, Duration) {
        let (mut chunk, began) = (memory.chunk_of(user, None), Instant::now());
        let filled = chunk.fill(&mut Bytes::from(vec![0; CHUNK_LENGTH_BYTES_MAX])).await;
        assert!(matches!(filled, Ok(FillOutcome::NoMemory)), "{filled:?}");
        (chunk, began.elapsed())
    }

    #[tokio::test]
    async fn a_fast_upload_waits_for_a_whole_chunk_while_others_are_being_stored() {
        let (memory, user) = (Memory::new(40 << 20, Duration::MAX), User::from_static(b"ana"));
        let [mut first, mut second, mut third] = [(); 3].map(|()| memory.chunk_of(&user, None));
        for chunk in [&mut first, &mut second, &mut third] {
            chunk.expect_full().await;
        }
        assert!(second.is_prepaid && !third.is_prepaid);
        let storing = [first.finish(), second.finish()];
        tokio::join!(third.expect_full(), async { drop(storing) });
        assert!(third.is_prepaid);
    }

    #[tokio::test]
    async fn a_write_waits_only_for_memory_that_is_about_to_be_released() {
        let (memory, user) = (Memory::new(24 << 20, Duration::MAX), User::from_static(b"ana"));
        let mut partial = Vec::new();
        for _ in 0..CHUNKS_STORING_MIN {
            let mut chunk = memory.chunk_of(&user, None);
            chunk.fill(&mut Bytes::from(vec![0; 2 << 20])).await.expect("there is room");
            partial.push(chunk);
        }
        assert!(fill_up(&memory, &user).await.1 < SHORT_WAIT_MAX, "nothing is being stored");
        let _storing: Vec<Bytes> = partial.into_iter().map(FillingChunk::finish).collect();
        assert!(fill_up(&memory, &user).await.1 >= SHORT_WAIT_MAX, "the devices are slow");
    }
}
