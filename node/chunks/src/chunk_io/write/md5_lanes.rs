//! Computes the MD5 of concurrent uploads in the lanes of one vector.
//!
//! Each block of an MD5 depends on the one before, so a single stream cannot use a vector. Eight
//! streams can, in the time that two take alone. Nothing ever waits for a lane to fill: streams
//! share a vector only while there are more of them than threads.
//!
//! Invariant: while a piece is unfinished, a thread is running that will finish it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Buf, Bytes};
use md5_many::{Md5Many, Md5State};
use tokio::sync::oneshot;

use crate::chunk_io::limits::{MD5_INLINE_BYTES_MAX, MD5_LANES, MD5_SHARING_MIN, MD5_STEP_BYTES};

/// The MD5 of one stream of bytes.
#[derive(Debug)]
pub(crate) struct RunningMd5 {
    lanes: Arc<Md5Lanes>,
    state: Md5State,
    /// Delivers the state after the last piece, while that is being hashed.
    next_state: Option<oneshot::Receiver<Md5State>>,
}

impl RunningMd5 {
    pub(crate) fn new(lanes: Arc<Md5Lanes>) -> Self {
        Self { lanes, state: Md5State::new(), next_state: None }
    }

    /// Waits for the previous piece, and starts to hash the next.
    pub(crate) async fn push(&mut self, bytes: &Bytes) {
        self.catch_up().await;
        if bytes.len() <= MD5_INLINE_BYTES_MAX {
            self.state.update(bytes);
        } else {
            self.next_state = Some(self.lanes.submit(self.state, bytes.clone()));
        }
    }

    /// Returns the hash of all pieces.
    pub(crate) async fn finish(mut self) -> [u8; 16] {
        self.catch_up().await;
        self.state.finalize()
    }

    async fn catch_up(&mut self) {
        if let Some(next_state) = &mut self.next_state {
            self.state = next_state.await.expect("a thread finishes every piece");
            self.next_state = None;
        }
    }
}

/// The pieces that a node is hashing, and the threads that do so.
#[derive(Debug)]
pub(crate) struct Md5Lanes {
    cores: usize,
    queue: Mutex<PieceQueue>,
}

#[derive(Debug, Default)]
struct PieceQueue {
    waiting: VecDeque<Md5Piece>,
    /// The number of pieces that are waiting or in a thread's lanes.
    unfinished: usize,
    threads: usize,
}

#[derive(Debug)]
struct Md5Piece {
    state: Md5State,
    rest: Bytes,
    done: oneshot::Sender<Md5State>,
}

impl Md5Lanes {
    pub(crate) fn new(cores: usize) -> Arc<Self> {
        Arc::new(Self { cores: cores.max(1), queue: Mutex::default() })
    }

    fn submit(self: &Arc<Self>, state: Md5State, rest: Bytes) -> oneshot::Receiver<Md5State> {
        let (done, next_state) = oneshot::channel();
        let mut queue = self.lock();
        queue.waiting.push_back(Md5Piece { state, rest, done });
        queue.unfinished += 1;
        if queue.threads < self.threads_for(queue.unfinished) {
            queue.threads += 1;
            drop(queue);
            let lanes = Arc::clone(self);
            tokio::task::spawn_blocking(move || lanes.work());
        }
        next_state
    }

    /// Returns the number of threads for this many pieces. A piece is faster alone, so each gets a
    /// thread until those take half of the cores.
    fn threads_for(&self, pieces: usize) -> usize {
        let alone = pieces.min(self.cores.div_ceil(2));
        alone.max(pieces.div_ceil(MD5_LANES)).min(self.cores)
    }

    /// Hashes pieces until this thread is no longer needed. After each step it returns its pieces
    /// to the queue, so that new ones join at once and all get the same share.
    fn work(&self) {
        let engine = Md5Many::new();
        let mut held = Vec::with_capacity(MD5_LANES);
        loop {
            let is_over = |piece: &mut Md5Piece| piece.rest.is_empty() || piece.done.is_closed();
            let over: Vec<Md5Piece> = held.extract_if(.., is_over).collect();
            let goes_on = self.exchange(&mut held, over.len());
            for Md5Piece { state, done, .. } in over {
                let _cancelled = done.send(state);
            }
            if !goes_on {
                return;
            }
            hash_step(engine, &mut held);
        }
    }

    /// Swaps a thread's pieces for its next share. Returns false if the thread must end instead.
    fn exchange(&self, held: &mut Vec<Md5Piece>, finished: usize) -> bool {
        let mut queue = self.lock();
        queue.unfinished -= finished;
        queue.waiting.extend(held.drain(..));
        if queue.waiting.is_empty() || queue.threads > self.threads_for(queue.unfinished) {
            queue.threads -= 1;
            assert!(queue.threads > 0 || queue.unfinished == 0, "a piece would have no thread");
            return false;
        }
        let share = queue.unfinished.div_ceil(queue.threads).min(MD5_LANES);
        let taken = share.min(queue.waiting.len());
        held.extend(queue.waiting.drain(..taken));
        true
    }

    fn lock(&self) -> MutexGuard<'_, PieceQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Hashes the same number of bytes of each piece.
fn hash_step(engine: Md5Many, pieces: &mut [Md5Piece]) {
    let length = pieces.iter().map(|piece| piece.rest.len()).fold(MD5_STEP_BYTES, usize::min);
    if pieces.len() < MD5_SHARING_MIN {
        pieces.iter_mut().for_each(|piece| piece.state.update(&piece.rest[..length]));
    } else {
        // The library is fast only with full vectors, so spare lanes repeat the first piece.
        let in_lane = |lane: usize| pieces.get(lane).unwrap_or(&pieces[0]);
        let mut states: [Md5State; MD5_LANES] = std::array::from_fn(|lane| in_lane(lane).state);
        let inputs: [&[u8]; MD5_LANES] = std::array::from_fn(|lane| &in_lane(lane).rest[..length]);
        engine.update_many(&mut states, &inputs);
        pieces.iter_mut().zip(states).for_each(|(piece, state)| piece.state = state);
    }
    pieces.iter_mut().for_each(|piece| piece.rest.advance(length));
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use md5::{Digest, Md5};

    use super::*;

    struct Seeded(u64);

    impl Seeded {
        fn bytes(&mut self, length: usize) -> Bytes {
            let mut bytes = vec![0; length];
            for part in bytes.chunks_mut(251) {
                self.0 += 1;
                let drawn = Md5::digest(self.0.to_le_bytes()).0.repeat(16);
                part.copy_from_slice(&drawn[..part.len()]);
            }
            bytes.into()
        }

        /// Returns a piece of whole blocks, or of any length.
        fn piece(&mut self) -> Bytes {
            let drawn = self.bytes(3);
            let blocks = usize::from(drawn[0]) * 24;
            let tail = if drawn[1] < 128 { 0 } else { usize::from(drawn[2]) };
            self.bytes(blocks * 64 + tail)
        }
    }

    #[test]
    fn a_step_gives_every_lane_its_own_hash() {
        let mut random = Seeded(0);
        for count in (1..=MD5_LANES).cycle().take(5 * MD5_LANES) {
            let mut expected = Vec::new();
            let mut pieces = Vec::new();
            for _ in 0..count {
                let before = random.piece();
                let rest = random.bytes(MD5_STEP_BYTES);
                expected.push(Md5::new().chain_update(&before).chain_update(&rest).finalize());
                let mut state = Md5State::new();
                state.update(&before);
                pieces.push(Md5Piece { state, rest, done: oneshot::channel().0 });
            }
            hash_step(Md5Many::new(), &mut pieces);
            for (piece, expected) in pieces.iter().zip(expected) {
                assert!(piece.rest.is_empty());
                assert_eq!(piece.state.finalize(), expected.0, "{count} lanes");
            }
        }
    }

    #[tokio::test]
    async fn concurrent_streams_get_their_hashes_while_others_are_cancelled() {
        for (cores, streams) in [(1, 1), (1, 20), (2, 5), (2, 30), (16, 12)] {
            let lanes = Md5Lanes::new(cores);
            let stream = async |seed: u64| {
                let mut random = Seeded(seed << 32);
                let mut running = RunningMd5::new(Arc::clone(&lanes));
                let mut expected = Md5::new();
                for _ in 0..seed % 7 {
                    let piece = random.piece();
                    expected.update(&piece);
                    running.push(&piece).await;
                }
                if seed % 5 != 4 {
                    assert_eq!(running.finish().await, expected.finalize().0, "seed {seed}");
                }
            };
            join_all((1..=streams).map(stream)).await;
            while Arc::strong_count(&lanes) > 1 {
                tokio::task::yield_now().await;
            }
            let queue = lanes.lock();
            assert_eq!((queue.unfinished, queue.threads), (0, 0));
        }
    }

    #[test]
    fn streams_share_threads_only_beyond_half_of_the_cores() {
        let threads = |cores| [0, 1, 2, 8, 9, 100].map(|n| Md5Lanes::new(cores).threads_for(n));
        assert_eq!(threads(1), [0, 1, 1, 1, 1, 1]);
        assert_eq!(threads(2), [0, 1, 1, 1, 2, 2]);
        assert_eq!(threads(16), [0, 1, 2, 8, 8, 13]);
    }
}
