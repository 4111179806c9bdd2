//! Cuts a content that is too large for the scanner into overlapping pieces.
//!
//! Invariant: every run of bytes that is no longer than the overlap lies wholly in one piece.

use std::ops::Range;

use skep_metadata::wire::meta::v1::ScannerSettings;

use super::limits;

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

pub(super) fn piece_bytes(settings: &ScannerSettings) -> u64 {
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
