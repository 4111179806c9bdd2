//! Cuts a content that is too large for the scanner into overlapping pieces.
//!
//! Invariant: every run of bytes that is no longer than the overlap lies wholly in one piece.

use std::ops::Range;

use futures_util::TryStreamExt;
use skep_metadata::wire::meta::v1::ScannerSettings;
use skep_ports::{BodyError, ByteStream};

use super::limits;

/// The first bytes of gzip, bzip2, xz, zstd and 7z, whose later pieces cannot be unpacked.
const STREAMS: [&[u8]; 5] =
    [b"\x1f\x8b\x08", b"BZh", b"\xfd7zXZ\0", b"\x28\xb5\x2f\xfd", b"7z\xbc\xaf\x27\x1c"];
/// The length of the longest of them.
pub(super) const SIGNATURE_BYTES: u64 = 6;
/// The length of a zip member's header, up to and with the length of its name.
const ZIP_HEADER_BYTES: usize = 28;

/// Returns true if a content with this start is compressed as a whole.
pub(super) fn begins_stream(start: &[u8]) -> bool {
    STREAMS.iter().any(|signature| start.starts_with(signature))
}

/// Returns true if a zip archive has an encrypted member. The scanner misses it in a piece.
pub(super) async fn has_encrypted_member(mut archive: ByteStream) -> Result<bool, BodyError> {
    // The version, the method and the length of the name tell a member's header from packed bytes.
    let is_encrypted = |header: &[u8]| {
        matches!(header, [b'P', b'K', 3, 4, 0..=63, _, flags, _, method, 0, .., 0..=15]
            if flags & 1 == 1 && matches!(method, 0..=9 | 12 | 14 | 93..=99))
    };
    let mut unsearched = Vec::new();
    while let Some(bytes) = archive.try_next().await? {
        unsearched.extend_from_slice(&bytes);
        if unsearched.windows(ZIP_HEADER_BYTES).any(is_encrypted) {
            return Ok(true);
        }
        unsearched.drain(..unsearched.len().saturating_sub(ZIP_HEADER_BYTES));
    }
    Ok(false)
}

/// Cuts a piece into two that overlap, unless it is too short for that.
pub(super) fn halves(piece: Range<u64>) -> Option<[Range<u64>; 2]> {
    let (middle, shared) = (piece.start.midpoint(piece.end), limits::PIECE_OVERLAP_BYTES / 2);
    (piece.end - piece.start > 2 * limits::PIECE_OVERLAP_BYTES)
        .then(|| [piece.start..middle + shared, middle - shared..piece.end])
}

/// Returns true if a content of this size takes more than one piece.
pub(super) fn is_large(settings: &ScannerSettings, size_bytes: u64) -> bool {
    size_bytes > piece_bytes(settings)
}

/// Returns the ranges that are scanned, in order.
pub(super) fn of(
    settings: &ScannerSettings,
    size_bytes: u64,
) -> impl Iterator<Item = Range<u64>> + use<> {
    let length = piece_bytes(settings);
    let piece_at = move |start: u64| start..size_bytes.min(start + length);
    std::iter::successors(Some(piece_at(0)), move |last| {
        (last.end < size_bytes).then(|| piece_at(last.end - limits::PIECE_OVERLAP_BYTES))
    })
}

fn piece_bytes(settings: &ScannerSettings) -> u64 {
    settings.bytes_max.max(2 * limits::PIECE_OVERLAP_BYTES)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{ScannerSettings, is_large, limits, of};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn each_short_run_lies_in_one_piece(
            bytes_max in 1..30_u64 << 20,
            size in 1..100_u64 << 20,
            offset: u64,
        ) {
            let settings = ScannerSettings { bytes_max, ..ScannerSettings::default() };
            let pieces = Vec::from_iter(of(&settings, size));
            let start = offset % size;
            let end = size.min(start + limits::PIECE_OVERLAP_BYTES);
            prop_assert!(pieces.iter().any(|piece| piece.start <= start && end <= piece.end));
            prop_assert!(pieces.iter().all(|it| it.end - it.start <= bytes_max.max(2 << 20)));
            prop_assert_eq!(pieces.len() > 1, is_large(&settings, size));
        }
    }
}
