//! Reads a whole shard with one call. The index knows the record's length, and three calls in a row
//! would make the kernel fetch the next record too.
//!
//! Invariant: this reports no damage. If a check fails, the record is read again part by part.

use std::io;
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use skep_placement::checksum::verify_blocks;

use super::cipher::RecordCipher;
use super::index::IndexEntry;
use super::limits::{CACHED_READ_BYTES_MAX, UNCACHED_CHUNK_BYTES_MIN};
use super::metrics::SHARD_BLOCKS_READ;
use super::reader::is_record_of;
use super::record::{HEADER_LENGTH, RecordHeader, nonce_of, payload_offset};
use super::segment::Segment;
use super::shard::{BlockCheck, ShardBlocks, ShardKey};
use super::shared::DeviceContext;

/// Returns a shard, if `blocks` covers all of it and it is short and in memory. This never waits
/// for the disk, so it runs on the caller's thread, which costs less than waking a reader thread.
pub(super) fn read_cached(
    shared: &DeviceContext,
    key: ShardKey,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> Option<ShardBlocks> {
    let entry = shared.index.get_cached(key)?;
    if !is_whole(&entry, blocks) || entry.header.payload_length > CACHED_READ_BYTES_MAX {
        return None;
    }
    let segment = shared.segments.get_if_open(entry.location.segment)?;
    let length = record_length(&segment, &entry);
    let record = segment.file.read_cached_vec_at(length, entry.location.offset)?;
    decode(shared, &segment, &entry, Bytes::from(record).into(), check)
}

/// Returns a shard, if `blocks` covers all of it and it is intact. Blocks.
pub(super) fn read(
    shared: &DeviceContext,
    entry: &IndexEntry,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> io::Result<Option<ShardBlocks>> {
    let segment = is_whole(entry, blocks).then(|| shared.segments.get(entry.location.segment));
    let Some(Ok(segment)) = segment else { return Ok(None) };
    match read_record(&segment, entry) {
        Ok(record) => Ok(decode(shared, &segment, entry, record, check)),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        // A failing disk may take long over each attempt.
        Err(error) => Err(error),
    }
}

fn read_record(segment: &Segment, entry: &IndexEntry) -> io::Result<BytesMut> {
    let length = record_length(segment, entry);
    if entry.header.plaintext_length >= UNCACHED_CHUNK_BYTES_MIN
        && let Some(record) = segment.file.read_uncached_at(length, entry.location.offset)?
    {
        return Ok(record);
    }
    Ok(Bytes::from(segment.file.read_vec_at(length, entry.location.offset)?).into())
}

fn is_whole(entry: &IndexEntry, blocks: &Range<u32>) -> bool {
    blocks.start == 0 && (1..=blocks.end).contains(&entry.header.blocks())
}

fn record_length(segment: &Segment, entry: &IndexEntry) -> usize {
    let payload_at = payload_offset(&entry.header, segment.header.class);
    usize::try_from(payload_at + u64::from(entry.header.payload_length))
        .expect("a payload is at most 8 MiB")
}

/// Checks and decrypts a record in place.
fn decode(
    shared: &DeviceContext,
    segment: &Segment,
    entry: &IndexEntry,
    mut record: BytesMut,
    check: BlockCheck,
) -> Option<ShardBlocks> {
    let shard = entry.header;
    let payload_at = record.len() - shard.payload_length as usize;
    let (front, payload) = record.split_at_mut(payload_at);
    let header = RecordHeader::decode(front, segment.seed(entry.location.offset))?;
    let cipher = RecordCipher::new(shared.segments.key.as_ref(), shard.key(), nonce_of(front)?);
    let table = front.get_mut(HEADER_LENGTH..HEADER_LENGTH + header.table_length())?;
    if !is_record_of(shared, entry, &header) || crc32c::crc32c(table) != header.table_checksum {
        return None;
    }
    let checksums = cipher.decrypt_table(0, table);
    cipher.apply(0, payload);
    if check == BlockCheck::Verify {
        verify_blocks(shard.key().address(), 0, payload, &checksums).ok()?;
    }
    shared.count(&shared.counts.blocks_read, SHARD_BLOCKS_READ, shard.blocks().into());
    let payload = record.freeze().split_off(payload_at);
    Some(ShardBlocks { header: shard, first_block: 0, payload, checksums })
}
