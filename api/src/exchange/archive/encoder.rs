//! Encodes a zip archive in one pass. Source: PKWARE's APPNOTE, and RFC 1951 for the blocks.
//!
//! A file's checksum is known only after its bytes. Readers that do not seek, such as Java's, allow
//! that only for deflated files, so the bytes go into deflate's uncompressed blocks. The `zip`
//! crate cannot write those.

use bytes::BufMut;
use crc_fast::{CrcAlgorithm, Digest};
use time::OffsetDateTime;

const BLOCK_BYTES: u64 = 0xffff;
const BLOCK_HEADER_BYTES: u64 = 5;
/// The value of a size or an offset that refers to the Zip64 field.
const SEE_ZIP64: u64 = 0xffff_ffff;

const VERSION_DEFLATE: u16 = 20;
const VERSION_ZIP64: u16 = 45;
const MADE_ON_UNIX: u16 = 3 << 8;
const HAS_DESCRIPTOR: u16 = 1 << 3;
const NAME_IS_UTF8: u16 = 1 << 11;
const STORED: u16 = 0;
const DEFLATED: u16 = 8;
const FILE_ATTRIBUTES: u32 = 0o100_644 << 16;
const FOLDER_ATTRIBUTES: u32 = (0o040_755 << 16) | 0x10;
const ZIP64_FIELD: u16 = 1;
const NTFS_FIELD: u16 = 0x000a;
const UNIX_TIME_FIELD: u16 = 0x5455;

/// The first and the last time that the DOS format has: those of 1980 and of 2107.
const DOS_SECONDS_MIN: u64 = 315_532_800;
const DOS_SECONDS_MAX: u64 = 4_354_819_199;
const SECONDS_FROM_1601_TO_1970: u64 = 11_644_473_600;

/// The reason why an archive cannot be continued.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ZipError {
    #[error("a path is too long")]
    LongName,
    #[error("a file differs from its recorded size")]
    WrongSize,
}

/// A file, or a folder if its name ends with a slash.
pub(super) struct ZipEntry {
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) mtime_seconds: u64,
}

/// An unfinished archive. Each method returns its next bytes.
#[derive(Default)]
pub(super) struct ZipEncoder {
    position: u64,
    entries: u64,
    directory: Vec<u8>,
    open: Option<Box<OpenEntry>>,
}

impl ZipEncoder {
    /// Ends the previous entry, and starts another.
    pub(super) fn start(&mut self, entry: ZipEntry) -> Result<Vec<u8>, ZipError> {
        if u16::try_from(entry.name.len()).is_err() {
            return Err(ZipError::LongName);
        }
        let mut output = self.close()?;
        let open = OpenEntry {
            entry,
            offset: self.position + output.len() as u64,
            written: 0,
            checksum: Digest::new(CrcAlgorithm::Crc32IsoHdlc),
        };
        open.put_local_header(&mut output);
        if open.is_padded() {
            put_block_header(&mut output, 0, false);
        }
        self.open = Some(Box::new(open));
        self.position += output.len() as u64;
        Ok(output)
    }

    /// Adds bytes to the current file.
    pub(super) fn write(&mut self, mut bytes: &[u8]) -> Result<Vec<u8>, ZipError> {
        let open = self.open.as_mut().ok_or(ZipError::WrongSize)?;
        if bytes.len() as u64 > open.entry.size - open.written {
            return Err(ZipError::WrongSize);
        }
        open.checksum.update(bytes);
        let mut output = Vec::with_capacity(bytes.len() + 32);
        while !bytes.is_empty() {
            let room = BLOCK_BYTES - open.written % BLOCK_BYTES;
            if room == BLOCK_BYTES {
                let left = open.entry.size - open.written;
                put_block_header(&mut output, capped_16(left), left <= BLOCK_BYTES);
            }
            let count = bytes.len().min(capped_16(room).into());
            output.put_slice(&bytes[..count]);
            open.written += count as u64;
            bytes = &bytes[count..];
        }
        self.position += output.len() as u64;
        Ok(output)
    }

    /// Ends the last entry, and adds the central directory.
    pub(super) fn finish(&mut self) -> Result<Vec<u8>, ZipError> {
        let descriptor = self.close()?;
        let start = self.position + descriptor.len() as u64;
        let length = self.directory.len() as u64;
        let mut output = std::mem::take(&mut self.directory);
        output.splice(..0, descriptor);
        if capped_16(self.entries) == u16::MAX || start + length >= SEE_ZIP64 {
            output.put_slice(b"PK\x06\x06");
            output.put_u64_le(44); // The length of the rest of this record.
            output.put_u16_le(MADE_ON_UNIX | VERSION_ZIP64);
            output.put_u16_le(VERSION_ZIP64);
            output.put_bytes(0, 8); // Two disk numbers.
            for number in [self.entries, self.entries, length, start] {
                output.put_u64_le(number);
            }
            output.put_slice(b"PK\x06\x07");
            output.put_u32_le(0); // The disk of the record above.
            output.put_u64_le(start + length);
            output.put_u32_le(1); // The number of disks.
        }
        output.put_slice(b"PK\x05\x06");
        output.put_bytes(0, 4); // Two disk numbers.
        output.put_u16_le(capped_16(self.entries));
        output.put_u16_le(capped_16(self.entries));
        output.put_u32_le(capped_32(length));
        output.put_u32_le(capped_32(start));
        output.put_u16_le(0); // The length of the comment.
        Ok(output)
    }

    /// Adds the current entry to the directory, and returns its data descriptor, if any.
    fn close(&mut self) -> Result<Vec<u8>, ZipError> {
        let mut output = Vec::new();
        let Some(open) = self.open.take() else { return Ok(output) };
        if open.written != open.entry.size {
            return Err(ZipError::WrongSize);
        }
        if open.entry.size > 0 {
            let width = if open.is_large() { 8 } else { 4 };
            output.put_slice(b"PK\x07\x08");
            output.put_u32_le(capped_32(open.checksum.finalize()));
            output.put_uint_le(open.deflated_size(), width);
            output.put_uint_le(open.entry.size, width);
        }
        open.put_central_header(&mut self.directory);
        self.entries += 1;
        Ok(output)
    }
}

struct OpenEntry {
    entry: ZipEntry,
    offset: u64,
    written: u64,
    checksum: Digest,
}

impl OpenEntry {
    fn size_in_blocks(&self) -> u64 {
        self.entry.size + self.entry.size.div_ceil(BLOCK_BYTES) * BLOCK_HEADER_BYTES
    }

    /// Returns true if the file starts with an empty block. That avoids the one size at which
    /// readers disagree about the width of the descriptor.
    fn is_padded(&self) -> bool {
        self.size_in_blocks() == SEE_ZIP64
    }

    fn deflated_size(&self) -> u64 {
        self.size_in_blocks() + if self.is_padded() { BLOCK_HEADER_BYTES } else { 0 }
    }

    /// Returns true if the sizes need 64 bits. Java 17 fails on a smaller file that uses them.
    fn is_large(&self) -> bool {
        self.deflated_size() > SEE_ZIP64
    }

    fn needs_zip64(&self) -> bool {
        self.is_large() || self.offset >= SEE_ZIP64
    }

    fn put_local_header(&self, output: &mut Vec<u8>) {
        let extra = self.extra_fields(if self.is_large() { &[0, 0] } else { &[] });
        output.put_slice(b"PK\x03\x04");
        self.put_description(output);
        output.put_u32_le(0); // The checksum and both sizes follow in the descriptor.
        output.put_bytes(if self.is_large() { 0xff } else { 0 }, 8);
        output.put_u16_le(capped_16(self.entry.name.len()));
        output.put_u16_le(capped_16(extra.len()));
        output.put_slice(self.entry.name.as_bytes());
        output.put_slice(&extra);
    }

    fn put_central_header(&self, output: &mut Vec<u8>) {
        let wide = [self.entry.size, self.deflated_size(), self.offset];
        let extra = self.extra_fields(if self.needs_zip64() { &wide } else { &[] });
        let narrow = |number| if self.needs_zip64() { u32::MAX } else { capped_32(number) };
        let is_folder = self.entry.name.ends_with('/');
        output.put_slice(b"PK\x01\x02");
        output.put_u16_le(MADE_ON_UNIX | VERSION_ZIP64);
        self.put_description(output);
        output.put_u32_le(capped_32(self.checksum.finalize()));
        output.put_u32_le(narrow(self.deflated_size()));
        output.put_u32_le(narrow(self.entry.size));
        output.put_u16_le(capped_16(self.entry.name.len()));
        output.put_u16_le(capped_16(extra.len()));
        output.put_bytes(0, 6); // The comment's length, the disk and the internal attributes.
        output.put_u32_le(if is_folder { FOLDER_ATTRIBUTES } else { FILE_ATTRIBUTES });
        output.put_u32_le(narrow(self.offset));
        output.put_slice(self.entry.name.as_bytes());
        output.put_slice(&extra);
    }

    /// Adds the fields that both headers have.
    fn put_description(&self, output: &mut Vec<u8>) {
        let is_empty = self.entry.size == 0;
        output.put_u16_le(if self.needs_zip64() { VERSION_ZIP64 } else { VERSION_DEFLATE });
        output.put_u16_le(if is_empty { NAME_IS_UTF8 } else { NAME_IS_UTF8 | HAS_DESCRIPTOR });
        output.put_u16_le(if is_empty { STORED } else { DEFLATED });
        output.put_u32_le(dos_time(self.entry.mtime_seconds));
    }

    /// Encodes the numbers for Zip64, and the time in forms that do not depend on a time zone.
    fn extra_fields(&self, wide: &[u64]) -> Vec<u8> {
        let mut extra = Vec::new();
        if !wide.is_empty() {
            extra.put_u16_le(ZIP64_FIELD);
            extra.put_u16_le(capped_16(size_of_val(wide)));
            extra.extend(wide.iter().flat_map(|number| number.to_le_bytes()));
        }
        let seconds = self.entry.mtime_seconds;
        if let Ok(seconds) = u32::try_from(seconds) {
            extra.put_u16_le(UNIX_TIME_FIELD);
            extra.put_u16_le(5);
            extra.put_u8(1); // Only the time of the last change follows.
            extra.put_u32_le(seconds);
        }
        // Java reads the field above as signed, which fails from 2038. A later field overrides it.
        if i32::try_from(seconds).is_err() {
            let since_1601 = seconds.saturating_add(SECONDS_FROM_1601_TO_1970);
            extra.put_u16_le(NTFS_FIELD);
            extra.put_u16_le(32);
            extra.put_u32_le(0); // Reserved.
            extra.put_u16_le(1); // The times of change, access and creation follow.
            extra.put_u16_le(24);
            extra.extend(since_1601.saturating_mul(10_000_000).to_le_bytes().repeat(3));
        }
        extra
    }
}

fn put_block_header(output: &mut Vec<u8>, length: u16, is_last: bool) {
    output.put_u8(is_last.into());
    output.put_u16_le(length);
    output.put_u16_le(!length);
}

/// Encodes the nearest time that DOS has. It is in UTC, but readers take it for local time.
fn dos_time(seconds: u64) -> u32 {
    let seconds = seconds.clamp(DOS_SECONDS_MIN, DOS_SECONDS_MAX);
    let time = OffsetDateTime::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
    (time.year().abs_diff(1980) << 25)
        | (u32::from(u8::from(time.month())) << 21)
        | (u32::from(time.day()) << 16)
        | (u32::from(time.hour()) << 11)
        | (u32::from(time.minute()) << 5)
        | u32::from(time.second() / 2)
}

fn capped_16(number: impl TryInto<u16>) -> u16 {
    number.try_into().unwrap_or(u16::MAX)
}

fn capped_32(number: u64) -> u32 {
    number.try_into().unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
