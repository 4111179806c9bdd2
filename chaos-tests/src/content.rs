//! Contents generated from a seed, so that tests can verify them without keeping a copy.

use bytes::Bytes;

/// Returns deterministic pseudo-random bytes.
pub fn random_bytes(seed: u64, length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    // The generators of `rand` are generic, and so would be compiled with this crate's assertions.
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes.into()
}

/// Returns a length that cycles through the size classes as the seed increases: inline, replicated,
/// erasure-coded and multi-chunk.
pub fn length_of(seed: u64) -> usize {
    let spread = usize::try_from(seed % 997).expect("below a thousand");
    match seed % 8 {
        0 | 1 => spread,
        2 | 3 => 4 + spread,
        4 | 5 => 5_000 + 100 * spread,
        6 => 140_000 + 300 * spread,
        _large => (5 << 20) + 1_000 * spread,
    }
}
