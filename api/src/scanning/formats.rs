//! Recognises the archives that `clamd` calls clean without unpacking them, whatever its settings.
//!
//! It sees only the stored bytes, so it misses such an archive inside a compressed one.
//!
//! Source: PKWARE's APPNOTE.TXT, 4.3.7, and trials with ClamAV 1.4.

use std::ops::Range;

use memchr::memmem;
use skep_ports::scanning::ScannerAbilities;

/// The first bytes of gzip, bzip2, xz, zstd and 7z, whose later pieces cannot be unpacked.
const STREAMS: [&[u8]; 5] =
    [b"\x1f\x8b\x08", b"BZh", b"\xfd7zXZ\0", b"\x28\xb5\x2f\xfd", b"7z\xbc\xaf\x27\x1c"];
/// The first bytes of zstd, LZ4, lzip, LZMA and compress, which `clamd` does not know.
const UNKNOWN_STREAMS: [&[u8]; 5] =
    [b"\x28\xb5\x2f\xfd", b"\x04\x22\x4d\x18", b"LZIP\x01", b"\x5d\0\0\x80\0", b"\x1f\x9d\x90"];
const RAR: &[u8] = b"Rar!\x1a\x07";
/// The length of the longest of these signatures.
pub(super) const SIGNATURE_BYTES: usize = 6;
/// The length of a zip member's header, up to and with the length of its name.
const ZIP_HEADER_BYTES: usize = 28;

/// The facts about a content that its bytes have shown so far.
#[derive(Debug, Default, PartialEq)]
pub(super) struct FormatSurvey {
    start: Vec<u8>,
    /// The last bytes, at which a whole header does not fit yet.
    unsearched: Vec<u8>,
    searched_bytes: u64,
    has_second_bzip2_stream: bool,
    has_skipped_member: bool,
    /// True if it has an encrypted zip member, which the scanner misses in a piece.
    pub(super) has_encrypted_member: bool,
}

impl FormatSurvey {
    /// Surveys the next bytes, and returns the offsets of the zip members that it has found.
    pub(super) fn feed(&mut self, bytes: &[u8]) -> Vec<u64> {
        self.start.extend(bytes.iter().take(SIGNATURE_BYTES - self.start.len()));
        let mut window = std::mem::take(&mut self.unsearched);
        window.extend_from_slice(bytes);
        let mut members = Vec::new();
        for at in memmem::find_iter(&window, b"PK\x03\x04") {
            if window[at..].first_chunk().is_some_and(|header| self.note_member(header)) {
                members.push(self.searched_bytes + at as u64);
            }
        }
        if self.start.starts_with(b"BZh") {
            // A stream begins with "BZh", a digit, and the signature of a block.
            let is_later_stream = |at: usize| {
                self.searched_bytes + at as u64 > 0
                    && window[at..].get(4..10).is_some_and(|block| block == b"1AY&SY")
            };
            let is_found = memmem::find_iter(&window, b"BZh").any(is_later_stream);
            self.has_second_bzip2_stream |= is_found;
        }
        let searched = window.len().saturating_sub(ZIP_HEADER_BYTES - 1);
        self.searched_bytes += searched as u64;
        self.unsearched = window.split_off(searched);
        members
    }

    /// Returns false if the version, the method or the length of the name show that these are
    /// packed bytes, and no member's header.
    fn note_member(&mut self, header: &[u8; ZIP_HEADER_BYTES]) -> bool {
        let [_, _, _, _, 0..=63, _, flags, _, method, 0, .., 0..=15] = *header else {
            return false;
        };
        if !matches!(method, 0..=10 | 12 | 14 | 93..=99) {
            return false;
        }
        let is_unpacked = matches!(method, 0 | 6 | 8 | 9 | 12);
        // With a data descriptor, the scanner takes the size from the central directory.
        let has_only_zip64_size = flags & 8 == 0 && header[18..22] == [0xff; 4];
        self.has_encrypted_member |= flags & 1 == 1;
        self.has_skipped_member |= !is_unpacked || has_only_zip64_size;
        true
    }

    /// Returns true if the content is compressed as a whole.
    pub(super) fn is_stream(&self) -> bool {
        STREAMS.iter().any(|signature| self.start.starts_with(signature))
    }

    /// Returns why the scanner cannot have read all of the content, or `None`.
    pub(super) fn skipped(&self, scanner: ScannerAbilities) -> Option<&'static str> {
        if UNKNOWN_STREAMS.iter().any(|signature| self.start.starts_with(signature)) {
            Some("the scanner does not know its compression")
        } else if scanner.skips_rar && self.start.starts_with(RAR) {
            Some("the scanner lacks libclamunrar for RAR archives")
        } else if self.has_second_bzip2_stream {
            Some("the scanner unpacks only the first of its bzip2 streams")
        } else {
            self.has_skipped_member
                .then_some("the scanner skips zip members with Zip64 sizes or a rare compression")
        }
    }
}

/// Gathers the members of a zip archive into runs that each fit into a piece.
///
/// Invariant: every member that is no longer than `bytes_max` lies wholly in one run.
#[derive(Debug)]
pub(super) struct MemberRuns {
    bytes_max: u64,
    open: Range<u64>,
    closed: Vec<Range<u64>>,
}

impl MemberRuns {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self { bytes_max, open: 0..0, closed: Vec::new() }
    }

    /// Notes that a member ends at this offset.
    pub(super) fn end_member(&mut self, end: u64) {
        if end - self.open.start > self.bytes_max {
            let start = if end - self.open.end > self.bytes_max { end } else { self.open.end };
            self.closed.extend((!self.open.is_empty()).then(|| self.open.clone()));
            self.open.start = start;
        }
        self.open.end = end;
    }

    pub(super) fn finish(mut self, size_bytes: u64) -> Vec<Range<u64>> {
        self.end_member(size_bytes);
        self.closed.extend((!self.open.is_empty()).then_some(self.open));
        self.closed
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::RngSeed;

    use super::{FormatSurvey, MemberRuns, Range};

    const PARTS: [&[u8]; 6] = [
        b"PK\x03\x04\x14\0\0\0\x08\0",
        b"PK\x03\x04\x14\0\x01\0\x0e\0",
        b"BZh91AY&SY",
        b"\0\0\0\0\0\0\0\0",
        b"\xff\xff\xff\xff",
        b"P",
    ];

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_survey_does_not_depend_on_how_the_bytes_arrive(
            parts in vec(select(PARTS.to_vec()), 0..20),
            length in 1..40_usize,
        ) {
            let bytes = parts.concat();
            let mut whole = FormatSurvey::default();
            let mut cut = FormatSurvey::default();
            let members = Vec::from_iter(bytes.chunks(length).flat_map(|it| cut.feed(it)));
            prop_assert_eq!(members, whole.feed(&bytes));
            prop_assert_eq!(cut, whole);
        }

        #[test]
        fn each_member_that_fits_lies_in_one_run(lengths in vec(1..150_u64, 1..20)) {
            let mut runs = MemberRuns::new(100);
            let mut members = Vec::new();
            let mut size = 0;
            for length in lengths {
                runs.end_member(size);
                members.push(size..size + length);
                size += length;
            }
            let runs = runs.finish(size);
            prop_assert!(runs.iter().all(|run| run.end - run.start <= 100));
            for member in members.iter().filter(|it| it.end - it.start <= 100) {
                let holds = |run: &Range<u64>| run.start <= member.start && member.end <= run.end;
                prop_assert!(runs.iter().any(holds));
            }
        }
    }
}
