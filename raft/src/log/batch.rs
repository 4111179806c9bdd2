//! The format of a batch: the records of one fdatasync, with a length, a sequence number and a
//! checksum seeded with the segment's salt.
//!
//! A batch starts on a sector boundary and is padded with zeros to the next. A batch that contains
//! a vote is written twice, and each copy is marked as first or second. The checksum covers the
//! head and the records, but not the padding.

use bytes::BufMut;

use super::cipher::SegmentCipher;
use super::record::{GroupKey, Record, take_record};
use crate::format::fields::{Fields, FormatError};

/// The first bytes of every batch.
const MAGIC: &[u8; 4] = b"SKBA";

/// The size of a batch's head: magic, length, number, copy, three zero bytes and checksum.
pub(crate) const HEAD_BYTES: usize = 24;

/// Distinguishes the copies of a batch on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BatchCopy {
    Only = 0,
    First = 1,
    Second = 2,
}

/// The encoded records of a batch that has no number or file offset yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BatchBody {
    /// Room for the head, followed by the records.
    bytes: Vec<u8>,
    /// True if the batch contains a vote and must be written twice.
    pub(crate) twice: bool,
}

impl BatchBody {
    /// Creates an empty batch that can take `bytes` of records and padding without growing.
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        let mut bytes = Vec::with_capacity(HEAD_BYTES + bytes);
        bytes.put_bytes(0, HEAD_BYTES);
        Self { bytes, twice: false }
    }

    pub(crate) fn records(&self) -> &[u8] {
        &self.bytes[HEAD_BYTES..]
    }

    /// Appends a record and returns its offset from the start of the batch.
    pub(crate) fn push(&mut self, key: GroupKey, record: &Record) -> usize {
        let start = self.bytes.len();
        record.encode(key, &mut self.bytes);
        self.twice |= matches!(record, Record::Vote(_));
        start
    }

    /// Returns the batch's size on disk.
    pub(crate) fn stored_bytes(&self, sector: u32) -> u64 {
        padded_bytes(self.records().len(), sector) * if self.twice { 2 } else { 1 }
    }

    /// Encodes the batch for writing at `offset`, as one or two padded copies.
    pub(crate) fn frame(
        self,
        number: u64,
        salt: u32,
        sector: u32,
        cipher: &SegmentCipher,
        mut offset: u64,
    ) -> Vec<u8> {
        let copies: &[BatchCopy] =
            if self.twice { &[BatchCopy::First, BatchCopy::Second] } else { &[BatchCopy::Only] };
        let length = self.records().len();
        let padded =
            usize::try_from(padded_bytes(length, sector)).expect("a batch fits into memory");
        let mut bytes = self.bytes;
        bytes.resize(padded, 0);
        if self.twice {
            bytes.extend_from_within(..);
        }
        for (frame, copy) in bytes.chunks_exact_mut(padded).zip(copies) {
            let (head, records) = frame.split_at_mut(HEAD_BYTES);
            cipher.apply(offset + HEAD_BYTES as u64, &mut records[..length]);
            offset += padded as u64;
            let (fields, stored) = head.split_at_mut(HEAD_BYTES - 4);
            let mut unwritten = &mut *fields;
            unwritten.put_slice(MAGIC);
            unwritten.put_u32_le(u32::try_from(length).expect("a batch is at most a few MiB"));
            unwritten.put_u64_le(number);
            unwritten.put_slice(&[*copy as u8, 0, 0, 0]);
            stored.copy_from_slice(&checksum(salt, fields, &records[..length]).to_le_bytes());
        }
        bytes
    }

    /// Decodes the records, each with its offset in the batch and its length.
    pub(crate) fn decode(&self) -> Result<Vec<PlacedRecord>, FormatError> {
        let mut fields = Fields::new(self.records());
        let mut placed = Vec::new();
        while fields.left() > 0 {
            let start = self.records().len() - fields.left();
            let (key, record) = take_record(&mut fields)?;
            let length = self.records().len() - fields.left() - start;
            placed.push(PlacedRecord { key, record, start: HEAD_BYTES + start, length });
        }
        Ok(placed)
    }
}

/// A record with its byte offset and length in its batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlacedRecord {
    pub(crate) key: GroupKey,
    pub(crate) record: Record,
    pub(crate) start: usize,
    pub(crate) length: usize,
}

/// A batch with a valid checksum.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FoundBatch<'a> {
    pub(crate) number: u64,
    pub(crate) copy: BatchCopy,
    pub(crate) records: &'a [u8],
}

impl FoundBatch<'_> {
    /// Returns the size of this copy, including padding.
    pub(crate) fn padded_bytes(&self, sector: u32) -> u64 {
        padded_bytes(self.records.len(), sector)
    }

    /// Decrypts the records of the copy that was found at `offset` into an owned body.
    pub(crate) fn to_body(self, cipher: &SegmentCipher, offset: u64) -> BatchBody {
        let mut bytes = [[0; HEAD_BYTES].as_slice(), self.records].concat();
        cipher.apply(offset + HEAD_BYTES as u64, &mut bytes[HEAD_BYTES..]);
        BatchBody { bytes, twice: self.copy != BatchCopy::Only }
    }
}

/// Returns the batch at the start of `bytes`, or `None` if there is no valid one.
pub(crate) fn find_batch(bytes: &[u8], salt: u32) -> Option<FoundBatch<'_>> {
    let mut fields = Fields::new(bytes);
    let head = fields.take(HEAD_BYTES).ok()?;
    let mut head_fields = Fields::new(head);
    if head_fields.take(4).ok()? != MAGIC {
        return None;
    }
    let length = usize::try_from(head_fields.u32().ok()?).ok()?;
    let number = head_fields.u64().ok()?;
    let copy = match head_fields.array::<4>().ok()? {
        [0, 0, 0, 0] => BatchCopy::Only,
        [1, 0, 0, 0] => BatchCopy::First,
        [2, 0, 0, 0] => BatchCopy::Second,
        _ => return None,
    };
    let stored = head_fields.u32().ok()?;
    let records = fields.take(length).ok()?;
    (checksum(salt, &head[..HEAD_BYTES - 4], records) == stored).then_some(FoundBatch {
        number,
        copy,
        records,
    })
}

fn checksum(salt: u32, head: &[u8], records: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(salt, head), records)
}

/// Returns the size of a batch with `records` bytes of records, rounded up to whole sectors.
fn padded_bytes(records: usize, sector: u32) -> u64 {
    let length = u64::try_from(HEAD_BYTES + records).expect("a length fits into 64 bits");
    length.next_multiple_of(u64::from(sector))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skep_cipher::{DiskKey, Purpose};
    use skep_placement::ids::{GroupId, RaftId};

    use super::super::record::{LogEntry, LogPosition, StoredVote};
    use super::*;

    const SALT: u32 = 0x0102_0304;

    fn body() -> BatchBody {
        let key = GroupKey { group: GroupId(1), raft: RaftId(2) };
        let position = LogPosition { term: 3, leader: 4, index: 5 };
        let mut body = BatchBody::with_capacity(0);
        for record in [
            Record::Vote(StoredVote { term: 6, leader: 7, committed: true }),
            Record::Entry(LogEntry { position, payload: Bytes::from_static(b"abc") }),
            Record::Truncate { from: 8 },
            Record::Purge(position),
            Record::Committed(position),
            Record::Removed,
        ] {
            body.push(key, &record);
        }
        body
    }

    #[test]
    fn version_1_is_frozen() {
        let frame = body().frame(9, SALT, 512, &SegmentCipher::PLAIN, 0);
        let hex: String = frame[..HEAD_BYTES + body().records().len()]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        assert_eq!(
            hex,
            include_str!("testdata/batch_v1.hex").trim(),
            "the bytes of a batch with every kind of record"
        );
        assert_eq!(frame.len(), 1024, "two copies, each on a sector, because it holds a vote");
    }

    #[test]
    fn version_2_is_frozen() {
        let cipher = SegmentCipher(Some(DiskKey::derive(&[7; 32]).stream(Purpose::Log, &[9; 32])));
        let frame = body().frame(9, SALT, 512, &cipher, 512);
        let hex: String = frame.iter().map(|byte| format!("{byte:02x}")).collect();
        assert!(hex.starts_with(include_str!("testdata/batch_v2.hex").trim()), "{hex}");
        assert_eq!(find_batch(&frame[512..], SALT).unwrap().to_body(&cipher, 1024), body());
    }

    #[test]
    fn batches_round_trip() {
        let frame = body().frame(9, SALT, 512, &SegmentCipher::PLAIN, 0);
        for (at, copy) in [(0, BatchCopy::First), (512, BatchCopy::Second)] {
            let found = find_batch(&frame[at..], SALT).expect("the bytes are intact");
            assert_eq!(
                (found.number, found.copy, found.to_body(&SegmentCipher::PLAIN, 0)),
                (9, copy, body()),
                "the copy at {at}"
            );
        }
        let placed = body().decode().expect("the bytes are intact");
        assert_eq!(placed.len(), 6, "every record");
        for placed in &placed {
            let bytes = &frame[placed.start..placed.start + placed.length];
            let again = take_record(&mut Fields::new(bytes)).expect("a record can be read alone");
            assert_eq!(again, (placed.key, placed.record.clone()), "the record at its offset");
        }
        assert!(find_batch(&frame, SALT + 1).is_none(), "another file's salt");
    }

    #[test]
    fn every_damaged_byte_is_noticed() {
        let frame = body().frame(9, SALT, 512, &SegmentCipher::PLAIN, 0);
        for at in 0..HEAD_BYTES + body().records().len() {
            let mut damaged = frame.clone();
            damaged[at] ^= 0x10;
            assert!(find_batch(&damaged, SALT).is_none(), "byte {at}");
        }
    }
}
