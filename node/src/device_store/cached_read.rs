//! Reads a short shard on the caller's thread, which costs less than waking a reader thread.
//!
//! Invariant: this never waits for the disk, and reports no fault. If anything is uncached or fails
//! a check, the read is left to a reader thread.

use std::io::IoSliceMut;
use std::ops::Range;

use skep_placement::checksum::verify_blocks;

use super::cipher::RecordCipher;
use super::limits::CACHED_READ_BYTES_MAX;
use super::metrics::SHARD_BLOCKS_READ;
use super::reader::is_record_of;
use super::record::{HEADER_LENGTH, RecordHeader, nonce_of, payload_offset};
use super::shard::{BlockCheck, ShardBlocks, ShardKey};
use super::shared::DeviceContext;

/// Returns a shard, if `blocks` covers all of it and it is short and in memory.
pub(super) fn read(
    shared: &DeviceContext,
    key: ShardKey,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> Option<ShardBlocks> {
    let entry = shared.index.get_cached(key)?;
    let (shard, location) = (entry.header, entry.location);
    let is_whole = blocks.start == 0 && (1..=blocks.end).contains(&shard.blocks());
    if !is_whole || shard.payload_length > CACHED_READ_BYTES_MAX {
        return None;
    }
    let segment = shared.segments.get_if_open(location.segment)?;
    let payload_at = usize::try_from(payload_offset(&shard, segment.header.class)).ok()?;
    let (mut front, mut payload) = (vec![0; payload_at], vec![0; shard.payload_length as usize]);
    let mut parts = [IoSliceMut::new(&mut front), IoSliceMut::new(&mut payload)];
    if !segment.file.read_cached_at(&mut parts, location.offset) {
        return None;
    }
    let header = RecordHeader::decode(&front, segment.seed(location.offset))?;
    let cipher = RecordCipher::new(shared.segments.key.as_ref(), key, nonce_of(&front)?);
    let table = front.get_mut(HEADER_LENGTH..HEADER_LENGTH + header.table_length())?;
    if !is_record_of(shared, &entry, &header) || crc32c::crc32c(table) != header.table_checksum {
        return None;
    }
    let checksums = cipher.decrypt_table(0, table);
    cipher.apply(0, &mut payload);
    if check == BlockCheck::Verify {
        verify_blocks(key.address(), 0, &payload, &checksums).ok()?;
    }
    shared.count(&shared.counts.blocks_read, SHARD_BLOCKS_READ, shard.blocks().into());
    Some(ShardBlocks { header: shard, first_block: 0, payload: payload.into(), checksums })
}
