//! The node's memory budget for file contents.
//!
//! Invariants:
//! - Memory is reserved only for bytes that have arrived. The exception is a fast upload, which
//!   reserves its next chunk in advance.
//! - A reservation is released when the last reference to the bytes is dropped, which may be in a
//!   slow client's connection or a slow device's queue.
//! - A write that waits for more memory releases what it holds after [`SHORT_WAIT_MAX`], so writes
//!   cannot deadlock.
//! - There are three kinds of request: small ones, large reads and large writes. Each kind has a
//!   reserved share, which no single user can exhaust.
//! - If a user waits too long for memory, the node closes a stalled download to free what it holds.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use skep_api::budget::{Budget, BudgetPermit};
use skep_api::ports::WriteError;
use skep_placement::limits::CHUNK_LENGTH_BYTES_MAX;

use super::limits::{
    BUDGET_WAIT_MAX, CHARGED_AT_ONCE_BYTES, COPIED_PIECE_BYTES, SHORT_WAIT_MAX,
    SMALL_REQUEST_BYTES_MAX,
};

/// The record id of a user, or empty for the cluster itself.
pub(super) type User = Bytes;

/// The memory that all requests share.
#[derive(Debug)]
pub(super) struct Memory {
    small: Budget<User>,
    reading: Budget<User>,
    writing: Budget<User>,
    /// Limits the read memory handed to clients as whole chunks, since only closing the connection
    /// reclaims it from a stalled client.
    lent: Budget<User>,
}

impl Memory {
    /// Creates the budgets. A download may keep its memory for `grace` even if others starve.
    pub(super) fn new(total_bytes: usize, grace: Duration) -> Self {
        let reserved = [total_bytes / 8, total_bytes / 4, total_bytes / 4];
        let [small, reading, writing] =
            Budget::in_parts(total_bytes, 2 * CHUNK_LENGTH_BYTES_MAX, reserved);
        small.reclaim_after(grace);
        reading.reclaim_after(grace);
        let lent = Budget::new(total_bytes / 4, CHUNK_LENGTH_BYTES_MAX);
        Self { small, reading, writing, lent }
    }

    /// Returns the budget for a read of `length` bytes.
    pub(super) fn for_reading(&self, length: u64) -> &Budget<User> {
        if length <= SMALL_REQUEST_BYTES_MAX { &self.small } else { &self.reading }
    }

    /// Takes the next piece of `chunk` for a client, together with its share of `memory`.
    ///
    /// The piece is the whole chunk unless clients already hold too many. In that case it is a copy
    /// of a short prefix, because a slice would keep the whole chunk alive.
    pub(super) fn piece_of(
        &self,
        user: &User,
        chunk: &mut Bytes,
        memory: &mut BudgetPermit<User>,
    ) -> Bytes {
        match self.lent.try_take(user, chunk.len()) {
            Some(lent) => {
                let share = memory.split(chunk.len());
                charged(std::mem::take(chunk), (share, lent))
            }
            None => {
                let piece = chunk.split_to(chunk.len().min(COPIED_PIECE_BYTES));
                charged(Bytes::copy_from_slice(&piece), memory.split(piece.len()))
            }
        }
    }

    /// Creates an empty chunk buffer for a body with the declared length `announced`.
    pub(super) fn chunk_of(&self, user: &User, announced: Option<u64>) -> FillingChunk {
        let is_small = announced.is_some_and(|length| length <= SMALL_REQUEST_BYTES_MAX);
        let budget = if is_small { self.small.clone() } else { self.writing.clone() };
        FillingChunk {
            budget,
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
    pub(super) fn expect_full(&mut self) {
        if self.held.is_none()
            && let Some(held) = self.budget.try_take(&self.user, 2 * CHUNK_LENGTH_BYTES_MAX)
        {
            (self.held, self.is_prepaid) = (Some(held), true);
            self.buffer.reserve(CHUNK_LENGTH_BYTES_MAX);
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
            let patience = if self.held.is_none() { BUDGET_WAIT_MAX } else { SHORT_WAIT_MAX };
            let Some(more) = self.budget.take(&self.user, 2 * bytes, patience).await else {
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
                self.buffer.reserve(capacity - self.buffer.len());
            }
            self.buffer.extend_from_slice(&piece.split_to(bytes));
        }
        Ok(FillOutcome::Filled)
    }

    /// Returns the bytes. They keep their reservation until their last slice is dropped.
    pub(super) fn finish(self) -> Bytes {
        match self.held {
            Some(held) => charged(self.buffer.freeze(), held),
            None => Bytes::new(),
        }
    }
}

/// Attaches a reservation to `bytes`, to be released when their last slice is dropped.
fn charged<M: Send + 'static>(bytes: Bytes, memory: M) -> Bytes {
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
