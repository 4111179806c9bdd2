//! The CRC-64 of a chunk's plaintext, which a download verifies instead of the slower BLAKE3.
//!
//! Its polynomial shares no factor with that of the blocks' CRC32C, so damage that one of them
//! misses is no likelier to pass the other.
//!
//! Invariants:
//! - A download sends no byte of a whole chunk before the chunk has matched the CRC-64 or the
//!   BLAKE3 in its record.
//! - Bytes that are stored again are never accepted by their CRC-64.
//! - Only BLAKE3 declares a chunk damaged.
//! - The checksum of given bytes never changes, because it is stored.

use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};

use super::ChunkIoContext;
use super::metrics::FAST_CHECKS;

/// Returns true if new chunks get the checksum, and downloads rely on it.
///
/// An encrypted cluster keeps to BLAKE3: its cipher does not authenticate, and a change that
/// preserves a CRC can be made without the key.
pub(super) fn is_used(shared: &ChunkIoContext) -> bool {
    !shared.is_encrypted
}

/// Returns the checksum of the concatenation of `pieces`.
pub(super) fn of(pieces: &[Bytes]) -> u64 {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    for piece in pieces {
        digest.update(piece);
    }
    digest.finalize()
}

/// Returns true if `pieces` have this checksum, and counts the result.
pub(super) fn matches(expected: u64, pieces: &[Bytes]) -> bool {
    let has_passed = of(pieces) == expected;
    let result = if has_passed { "passed" } else { "failed" };
    metrics::counter!(FAST_CHECKS, "result" => result).increment(1);
    has_passed
}
