//! Contents drawn from a small set, so that identical and nearly identical bytes recur.

use bytes::{Bytes, BytesMut};
use rand::RngExt;
use rand::rngs::StdRng;

use crate::content::random_bytes;

/// How many different contents there are of each length.
const SEEDS: u64 = 3;
/// Lengths that cover each class: inline, replicated, erasure-coded, multi-chunk and registered
/// upload.
const LENGTHS: [usize; 8] = [0, 700, 9_000, 120_000, 300_000, 5 << 20, 9 << 20, 68 << 20];
/// The probability of each length, in percent.
const SHARES: [u32; 8] = [2, 18, 28, 20, 18, 8, 4, 2];
/// The length of a block that some contents repeat, as disk images do.
const BLOCK: usize = 4 << 20;

/// The parameters from which a content can be regenerated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StockContent {
    seed: u64,
    length: usize,
    /// True if the content repeats a single block.
    repeats: bool,
    /// The offset of the one byte that differs from the base content, if any.
    changed_at: Option<usize>,
}

impl StockContent {
    pub(super) fn draw(random: &mut StdRng) -> Self {
        let mut share = random.random_range(0..100);
        let mut class = 0;
        while class + 1 < SHARES.len() && share >= SHARES[class] {
            share -= SHARES[class];
            class += 1;
        }
        let length = LENGTHS[class];
        let changed_at =
            (length > 0 && random.random_bool(0.3)).then(|| random.random_range(0..length));
        Self {
            seed: random.random_range(0..SEEDS),
            length,
            repeats: length > BLOCK && random.random_bool(0.5),
            changed_at,
        }
    }

    pub(super) fn length(&self) -> usize {
        self.length
    }

    pub(super) fn bytes(&self) -> Bytes {
        let whole = if self.repeats {
            let block = random_bytes(self.seed, BLOCK);
            let mut whole = BytesMut::with_capacity(self.length);
            while whole.len() < self.length {
                whole.extend_from_slice(&block[..BLOCK.min(self.length - whole.len())]);
            }
            whole.freeze()
        } else {
            random_bytes(self.seed, self.length)
        };
        let Some(place) = self.changed_at else { return whole };
        let mut changed = BytesMut::from(whole);
        changed[place] ^= 1;
        changed.freeze()
    }
}
