//! Scans the records of a segment from a given offset.
//!
//! A record is valid if its header and table pass their checksums and its payload is within the
//! file. Payloads are not verified. After a corrupt region, the scan tries every aligned offset
//! until it finds a record. Unreadable bytes are treated as zeros and flagged in [`ScanTail`].

use super::limits::PAYLOAD_BYTES_MAX;
use super::record::{HEADER_LENGTH, MAGIC, RecordHeader};
use super::segment::{Segment, SegmentClass};

const FRONT_MAX: usize = HEADER_LENGTH + 4 * (PAYLOAD_BYTES_MAX as usize).div_ceil(64 * 1024);
const SEARCH_BYTES: usize = 1 << 20;
const PIECE_BYTES: usize = 4096;

/// A record or a corrupt region in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScanItem {
    /// A record; the next one may begin at `end`.
    Record { offset: u64, header: RecordHeader, end: u64 },
    /// A corrupt region that is followed by a valid record.
    Bad { offset: u64 },
}

/// The problems known at the end of a scan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScanTail {
    /// True if non-zero bytes follow the last record.
    pub(super) garbage: bool,
    /// True if any part of the scanned range could not be read.
    pub(super) unreadable: bool,
}

/// Iterates over a segment's records.
#[derive(Debug)]
pub(super) struct SegmentScan<'a> {
    segment: &'a Segment,
    at: u64,
    length: u64,
    found: Option<ScanItem>,
    window: Vec<u8>,
    window_at: u64,
    tail: ScanTail,
}

impl<'a> SegmentScan<'a> {
    /// Starts a scan at the record boundary `from`. `length` is the file length.
    pub(super) fn new(segment: &'a Segment, from: u64, length: u64) -> Self {
        Self {
            segment,
            at: from,
            length,
            found: None,
            window: Vec::new(),
            window_at: 0,
            tail: ScanTail::default(),
        }
    }

    /// Returns the state of the tail. It is valid only after the iteration has finished.
    pub(super) fn tail(&self) -> ScanTail {
        self.tail
    }

    fn record_at(&mut self, offset: u64) -> Option<ScanItem> {
        let class = self.segment.header.class;
        let seed = self.segment.seed(offset);
        let front = self.front(offset);
        let header = RecordHeader::decode(front, seed)?;
        let table = front.get(HEADER_LENGTH..HEADER_LENGTH + header.table_length())?;
        let payload_end =
            offset + header.payload_at(class) + u64::from(header.shard.payload_length);
        let is_whole = crc32c::crc32c(table) == header.table_checksum && payload_end <= self.length;
        is_whole.then(|| ScanItem::Record { offset, header, end: offset + header.length(class) })
    }

    /// Returns enough bytes at `offset` for the largest header and table, or fewer at the end of
    /// the file.
    fn front(&mut self, offset: u64) -> &[u8] {
        let window_end = self.window_at + self.window.len() as u64;
        let wanted_end = (offset + FRONT_MAX as u64).min(self.length);
        if offset < self.window_at || wanted_end > window_end {
            let ahead = match self.segment.header.class {
                SegmentClass::Large => PIECE_BYTES,
                SegmentClass::Small => 64 * PIECE_BYTES,
            };
            self.window = self.read(offset, ahead);
            self.window_at = offset;
        }
        let skip = usize::try_from(offset - self.window_at).expect("the window holds the offset");
        let front = &self.window[skip.min(self.window.len())..];
        &front[..front.len().min(FRONT_MAX)]
    }

    /// Reads up to `wanted` bytes, fewer at the end of the file.
    fn read(&mut self, offset: u64, wanted: usize) -> Vec<u8> {
        let rest = usize::try_from(self.length.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut bytes = vec![0; wanted.min(rest)];
        if self.segment.file.read_exact_at(&mut bytes, offset).is_err() {
            bytes.fill(0);
            for (number, piece) in bytes.chunks_mut(PIECE_BYTES).enumerate() {
                let at = offset + (number * PIECE_BYTES) as u64;
                if self.segment.file.read_exact_at(piece, at).is_err() {
                    piece.fill(0);
                    self.tail.unreadable = true;
                }
            }
        }
        bytes
    }

    /// Finds the first valid record at or after the aligned offset `from`.
    fn search(&mut self, from: u64) -> Option<ScanItem> {
        let step =
            usize::try_from(self.segment.header.class.alignment()).expect("an alignment is small");
        let mut at = from;
        let mut garbage = false;
        while at < self.length {
            let bytes = self.read(at, SEARCH_BYTES);
            garbage |= bytes.iter().any(|byte| *byte != 0);
            let places =
                (0..bytes.len()).step_by(step).filter(|place| bytes[*place..].starts_with(&MAGIC));
            for place in places {
                let record = self.record_at(at + place as u64);
                if record.is_some() {
                    return record;
                }
            }
            at += SEARCH_BYTES as u64;
        }
        self.tail.garbage = garbage;
        None
    }
}

impl Iterator for SegmentScan<'_> {
    type Item = ScanItem;

    fn next(&mut self) -> Option<ScanItem> {
        let (offset, item) = (self.at, self.found.take());
        if item.is_none() && offset >= self.length {
            return None;
        }
        let item = item.or_else(|| self.record_at(offset));
        if let Some(ScanItem::Record { end, .. }) = item {
            self.at = end;
            return item;
        }
        // Search from the bad offset itself, so that the garbage check covers the whole tail.
        self.found = self.search(offset);
        if self.found.is_none() {
            self.at = self.length;
            return None;
        }
        Some(ScanItem::Bad { offset })
    }
}
