//! Counts the fields in the header blocks of an HTTP/2 connection, without decoding them.
//!
//! The HTTP/2 library limits only the size of a block. That size allows thousands of short fields,
//! and each of them costs far more time and memory than the single byte that it needs on the wire.
//!
//! Source: RFC 9113, sections 4.1 and 6.2, and RFC 7541, sections 5 and 6.

use super::queue_tables::Arrivals;
use crate::limits;

pub(in crate::server) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEADER_BYTES: usize = 9;
const PRIORITY_BYTES: usize = 5;

const KIND_DATA: u8 = 0;
const KIND_HEADERS: u8 = 1;
const KIND_PUSH_PROMISE: u8 = 5;
const KIND_CONTINUATION: u8 = 9;

const FLAG_END_HEADERS: u8 = 0x04;
const FLAG_PADDED: u8 = 0x08;
const FLAG_PRIORITY: u8 = 0x20;

/// The reason why a connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(in crate::server) enum BlockRefused {
    #[error("a header block has too many fields")]
    TooManyFields,
    #[error("the trailers of a request are too large")]
    LargeTrailers,
    #[error("a header block is malformed")]
    Malformed,
}

/// The scanner of all bytes that one client sends. It ignores HTTP/1.
#[derive(Debug, Default)]
pub(in crate::server) struct HeaderBlocks {
    preface_bytes: usize,
    is_http1: bool,
    frame_header: [u8; FRAME_HEADER_BYTES],
    frame_header_bytes: usize,
    payload: FramePayload,
    /// The highest stream with a head. A later block on this or a lower stream holds trailers.
    last_stream: u32,
    begun: usize,
    frames: usize,
    arrived: Arrivals,
    /// The bytes of all frames that have begun, and of those of the latest block.
    total_bytes: usize,
    block_bytes: usize,
    is_continued: bool,
    fields: FieldCounter,
}

/// The parts of a frame's payload that have not arrived yet, in their order.
#[derive(Debug, Default)]
struct FramePayload {
    has_pad_length: bool,
    priority_bytes: usize,
    /// The bytes of the priority that have arrived.
    priority: u64,
    stream: u32,
    block_bytes: usize,
    ignored_bytes: usize,
    ends_block: bool,
}

impl HeaderBlocks {
    /// Returns the number of blocks that the client has begun.
    pub(in crate::server) fn begun(&self) -> usize {
        self.begun
    }

    /// Returns everything that the HTTP/2 library may have kept of the client's frames.
    pub(in crate::server) fn arrived(&self) -> Arrivals {
        self.arrived
    }

    /// Returns true once the client's first bytes have differed from the preface of HTTP/2.
    pub(in crate::server) fn is_http1(&self) -> bool {
        self.is_http1
    }

    /// Returns true once the client has sent the preface of HTTP/2.
    pub(in crate::server) fn is_http2(&self) -> bool {
        !self.is_http1 && self.preface_bytes == PREFACE.len()
    }

    /// Returns the number of frames that have begun since the previous call.
    pub(in crate::server) fn take_frames(&mut self) -> usize {
        std::mem::take(&mut self.frames)
    }

    /// Returns true while a block of several frames is unfinished.
    pub(in crate::server) fn is_continued(&self) -> bool {
        self.is_continued
    }

    /// Scans the next bytes, which may end anywhere in a frame.
    pub(in crate::server) fn scan(&mut self, mut bytes: &[u8]) -> Result<(), BlockRefused> {
        while let Some(&byte) = bytes.first().filter(|_| !self.is_http1) {
            let mut used = 1;
            if let Some(&expected) = PREFACE.get(self.preface_bytes) {
                self.is_http1 = byte != expected;
                self.preface_bytes += 1;
            } else if self.frame_header_bytes < FRAME_HEADER_BYTES {
                self.frame_header[self.frame_header_bytes] = byte;
                self.frame_header_bytes += 1;
                if self.frame_header_bytes == FRAME_HEADER_BYTES {
                    self.begin_frame()?;
                }
            } else {
                used = self.payload.scan(bytes, &mut self.fields)?;
            }
            bytes = &bytes[used..];
            if self.frame_header_bytes == FRAME_HEADER_BYTES && self.payload.is_complete() {
                self.frame_header_bytes = 0;
                self.is_continued &= !self.payload.ends_block;
                if self.payload.ends_block && self.fields.has_indexed {
                    self.arrived.indexed_bytes = self.total_bytes;
                }
            }
        }
        Ok(())
    }

    fn begin_frame(&mut self) -> Result<(), BlockRefused> {
        self.frames += 1;
        let [high, middle, low, kind, flags, stream @ ..] = self.frame_header;
        let length = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
        self.total_bytes = self.total_bytes.saturating_add(FRAME_HEADER_BYTES + length);
        if matches!(kind, KIND_HEADERS | KIND_CONTINUATION) {
            self.block_bytes = length + if kind == KIND_HEADERS { 0 } else { self.block_bytes };
            self.arrived.block_bytes_max = self.arrived.block_bytes_max.max(self.block_bytes);
        }
        if kind == KIND_PUSH_PROMISE || (kind == KIND_CONTINUATION) != self.is_continued {
            return Err(BlockRefused::Malformed);
        }
        let (mut payload, ends_block) = (FramePayload::default(), flags & FLAG_END_HEADERS != 0);
        match kind {
            KIND_HEADERS => {
                let stream = u32::from_be_bytes(stream) & (u32::MAX >> 1);
                let is_trailers = stream <= self.last_stream;
                if is_trailers && (!ends_block || length > limits::TRAILER_BYTES) {
                    return Err(BlockRefused::LargeTrailers);
                }
                let left = if is_trailers { limits::TRAILER_FIELDS } else { limits::HEAD_FIELDS };
                let is_table_off = self.fields.is_table_off;
                self.fields = FieldCounter { left, is_table_off, ..FieldCounter::default() };
                self.last_stream = self.last_stream.max(stream);
                self.begun = self.begun.saturating_add(1);
                self.arrived.entries.streams += usize::from(!is_trailers);
                (self.is_continued, payload.ends_block) = (!ends_block, ends_block);
                payload.has_pad_length = flags & FLAG_PADDED != 0;
                if flags & FLAG_PRIORITY != 0 {
                    (payload.priority_bytes, payload.stream) = (PRIORITY_BYTES, stream);
                }
                let prefix = usize::from(payload.has_pad_length) + payload.priority_bytes;
                payload.block_bytes = length.checked_sub(prefix).ok_or(BlockRefused::Malformed)?;
            }
            KIND_CONTINUATION => (payload.block_bytes, payload.ends_block) = (length, ends_block),
            KIND_DATA => {
                self.arrived.entries.frames += usize::from(length > 0);
                payload.ignored_bytes = length;
            }
            _ => payload.ignored_bytes = length,
        }
        self.payload = payload;
        Ok(())
    }
}

impl FramePayload {
    fn is_complete(&self) -> bool {
        !self.has_pad_length && self.priority_bytes + self.block_bytes + self.ignored_bytes == 0
    }

    /// Scans the next part of the payload, and returns the number of bytes that belong to it.
    fn scan(&mut self, bytes: &[u8], fields: &mut FieldCounter) -> Result<usize, BlockRefused> {
        if std::mem::take(&mut self.has_pad_length) {
            self.ignored_bytes = bytes.first().copied().map_or(0, usize::from);
            let rest = self.block_bytes.checked_sub(self.ignored_bytes);
            self.block_bytes = rest.ok_or(BlockRefused::Malformed)?;
            Ok(1)
        } else if self.priority_bytes > 0 {
            self.priority = self.priority << 8 | bytes.first().copied().map_or(0, u64::from);
            self.priority_bytes -= 1;
            // If a stream depends on itself, the library skips its block but keeps the connection.
            // Its decoder and this scanner would then disagree.
            let dependency = self.priority >> 8 & u64::from(u32::MAX >> 1);
            if self.priority_bytes == 0 && dependency == u64::from(self.stream) {
                return Err(BlockRefused::Malformed);
            }
            Ok(1)
        } else if self.block_bytes > 0 {
            let used = consume(&mut self.block_bytes, bytes);
            fields.scan(&bytes[..used]).map(|()| used)
        } else {
            Ok(consume(&mut self.ignored_bytes, bytes))
        }
    }
}

/// The scanner of one block. A field is an integer, followed by up to two strings. A string is an
/// integer, followed by that many bytes.
#[derive(Debug, Default)]
struct FieldCounter {
    /// The number of fields that may still begin.
    left: usize,
    /// The strings of the current field that have not begun yet.
    strings: usize,
    /// The missing bytes of the current string.
    string_bytes: usize,
    /// The position of the next bits, while an integer is unfinished.
    shift: Option<u32>,
    has_begun: bool,
    /// True if the client has set the size of the compression table to 0, in any block so far.
    is_table_off: bool,
    /// True if this block has added a field to that table.
    has_indexed: bool,
}

impl FieldCounter {
    /// The position of the last bits of the longest integer that the decoder accepts.
    const SHIFT_MAX: u32 = 21;

    fn scan(&mut self, mut bytes: &[u8]) -> Result<(), BlockRefused> {
        while let Some(&byte) = bytes.first() {
            let mut used = 1;
            if let Some(shift) = self.shift {
                if shift > Self::SHIFT_MAX {
                    return Err(BlockRefused::Malformed);
                }
                // An unfinished length is never 0. Other integers are indexes, which we ignore.
                if self.string_bytes > 0 {
                    self.string_bytes += usize::from(byte & 0x7f) << shift;
                }
                self.shift = (byte & 0x80 != 0).then_some(shift + 7);
            } else if self.string_bytes > 0 {
                used = consume(&mut self.string_bytes, bytes);
            } else if self.strings > 0 {
                self.strings -= 1;
                self.string_bytes = usize::from(byte & 0x7f);
                self.shift = (byte & 0x7f == 0x7f).then_some(0);
            } else {
                self.begin_field(byte)?;
            }
            bytes = &bytes[used..];
        }
        Ok(())
    }

    fn begin_field(&mut self, byte: u8) -> Result<(), BlockRefused> {
        self.left = self.left.checked_sub(1).ok_or(BlockRefused::TooManyFields)?;
        let (mask, is_literal) = match byte {
            0x80.. => (0x7f, false),
            0x40..0x80 => (0x3f, true),
            // A change of the table's size counts as a field too.
            0x20..0x40 => (0x1f, false),
            0..0x20 => (0x0f, true),
        };
        match byte {
            // The decoder is certain to obey only a change of size that comes first in its block.
            0x20 => self.is_table_off |= !self.has_begun,
            0x21..0x40 => self.is_table_off = false,
            0x40..0x80 => self.has_indexed |= !self.is_table_off,
            _ => {}
        }
        self.has_begun = true;
        if is_literal {
            self.strings = if byte & mask == 0 { 2 } else { 1 };
        }
        self.shift = (byte & mask == mask).then_some(0);
        Ok(())
    }
}

/// Subtracts the available bytes from `missing`, and returns how many of them were needed.
fn consume(missing: &mut usize, bytes: &[u8]) -> usize {
    let used = bytes.len().min(*missing);
    *missing -= used;
    used
}

#[cfg(test)]
pub(in crate::server) mod tests {
    use super::{BlockRefused, HeaderBlocks, PREFACE, limits};

    pub(in crate::server) fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).expect("a short payload").to_be_bytes();
        [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
    }

    /// Returns the preface and empty settings, followed by `frames`.
    pub(in crate::server) fn opening(frames: &[Vec<u8>]) -> Vec<u8> {
        [PREFACE, &frame(4, 0, 0, &[]), &frames.concat()].concat()
    }

    /// Scans the frames at once and byte by byte, which must make no difference.
    fn scan(frames: &[Vec<u8>]) -> Result<(), BlockRefused> {
        let (bytes, mut blocks) = (opening(frames), HeaderBlocks::default());
        let result = bytes.chunks(1).try_for_each(|byte| blocks.scan(byte));
        assert_eq!(HeaderBlocks::default().scan(&bytes), result, "pieces do not matter");
        result
    }

    #[test]
    fn a_stream_must_not_depend_on_itself() {
        for (dependency, expected) in [(1, Ok(())), (3, Err(BlockRefused::Malformed))] {
            assert_eq!(scan(&[frame(1, 0x25, 3, &[0x80, 0, 0, dependency, 16, 0x20])]), expected);
        }
    }

    #[test]
    fn fields_of_every_form_count_once() {
        let long = [&b"\x0f\x11\xff\x81\x01"[..], &[0x82; 256]].concat();
        let forms =
            [&b"\x82"[..], b"\xff\x01", b"\x40\x01a\0", b"\x7f\0\x01b", b"\x10\x01a\x01b", &long];
        for field in forms.into_iter().chain([&b"\x3f\xe1\x1f"[..]]) {
            for (extra, expected) in [(0, Ok(())), (1, Err(BlockRefused::TooManyFields))] {
                let block = field.repeat(limits::HEAD_FIELDS + extra);
                let (first, rest) = block.split_at(101);
                let padded = [&[3, 0x82, 0x82, 0x82, 0x82, 0x82], first, &[0x82; 3]].concat();
                let data = frame(0, 0, 1, &[0x82; 999]);
                let frames = [frame(1, 0x28, 1, &padded), frame(9, 4, 1, rest), data];
                assert_eq!(scan(&frames), expected, "{field:?}");
            }
        }
    }

    #[test]
    fn trailers_must_be_small() {
        let with_trailers = |flags, block: &[u8]| {
            let head = |stream| frame(1, 4, stream, &[0x82; limits::HEAD_FIELDS]);
            scan(&[head(1), head(3), frame(1, flags, 1 | 1 << 31, block)])
        };
        let fields = [0x82; limits::TRAILER_FIELDS + 1];
        assert_eq!(with_trailers(5, &fields[1..]), Ok(()));
        assert_eq!(with_trailers(5, &fields), Err(BlockRefused::TooManyFields));
        assert_eq!(with_trailers(1, &[]), Err(BlockRefused::LargeTrailers));
        let large = [0; limits::TRAILER_BYTES + 1];
        assert_eq!(with_trailers(5, &large), Err(BlockRefused::LargeTrailers));
    }

    #[test]
    fn malformed_blocks_are_refused() {
        for frames in [
            vec![frame(5, 0, 1, &[0; 9])],
            vec![frame(9, 4, 1, &[])],
            vec![frame(1, 0, 1, &[]), frame(1, 4, 3, &[])],
            vec![frame(1, 0x24, 1, &[0; 4])],
            vec![frame(1, 0x0c, 1, &[2, 0])],
            vec![frame(1, 4, 1, &[0xff; 20])],
        ] {
            assert_eq!(scan(&frames), Err(BlockRefused::Malformed), "{frames:?}");
        }
    }

    #[test]
    fn http1_is_ignored() {
        let request = [&b"PUT / HTTP/1.1\r\n\r\n"[..], &opening(&[frame(5, 0, 1, &[])])].concat();
        assert_eq!(HeaderBlocks::default().scan(&request), Ok(()));
    }
}
