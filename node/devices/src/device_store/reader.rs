//! The reader threads. They keep working after the device stops accepting writes.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use tokio::sync::mpsc;

use super::errors::{IndexError, ReadError};
use super::index::IndexEntry;
use super::limits::LIST_LIMIT_MAX;
use super::record::{RecordHeader, RecordKind};
use super::requests::ReaderRequest;
use super::segment::{RecordBlocks, RecordFault};
use super::shard::{BlockCheck, ShardBlocks, ShardKey};
use super::shared::DeviceContext;
use super::{metrics, whole_shard};

/// The request queue shared by all reader threads.
pub(super) type ReadQueue = Arc<Mutex<mpsc::Receiver<ReaderRequest>>>;

/// Serves requests until all senders are dropped.
pub(super) fn run(shared: &DeviceContext, queue: &ReadQueue) {
    loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).blocking_recv();
        let Some(request) = next else { return };
        answer(shared, request);
    }
}

/// Serves one request. The reply is dropped if the caller is gone.
fn answer(shared: &DeviceContext, request: ReaderRequest) {
    match request {
        ReaderRequest::Read { key, blocks, check, answer } => {
            if !answer.is_closed() {
                let _gone = answer.send(read(shared, key, &blocks, check));
            }
        }
        ReaderRequest::Stat { key, answer } => {
            let found = shared.index.get(key).map(|entry| entry.map(|entry| entry.header));
            let _gone = answer.send(found.map_err(|error| index_failed(shared, error)));
        }
        ReaderRequest::Find { instance, answer } => {
            let found = shared.index.find(instance, LIST_LIMIT_MAX);
            let _gone = answer.send(found.map_err(|error| index_failed(shared, error)));
        }
        ReaderRequest::List { after, limit, answer } => {
            let limit = limit.min(LIST_LIMIT_MAX);
            let found = shared.index.list_all(after, limit);
            let _gone = answer.send(found.map_err(|error| index_failed(shared, error)));
        }
    }
}

/// Reads blocks of a shard, and reports it if it is damaged.
pub(super) fn read(
    shared: &DeviceContext,
    key: ShardKey,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> Result<ShardBlocks, ReadError> {
    let mut entry = look_up(shared, key)?.ok_or(ReadError::NotFound)?;
    loop {
        let count = entry.header.blocks();
        if blocks.start >= count || blocks.start >= blocks.end {
            return Err(ReadError::OutOfRange { blocks: count });
        }
        let fault = match read_blocks(shared, &entry, blocks, check) {
            Ok(found) => return Ok(found),
            Err(fault) => fault,
        };
        // A concurrent deletion or repair may have punched out the payload. Report damage only if
        // the index entry is unchanged.
        let now = look_up(shared, key)?.ok_or(ReadError::NotFound)?;
        if now == entry {
            if !fault.is_damage() {
                return Err(ReadError::Unreadable(fault));
            }
            shared.report_corrupt(key, entry.location);
            return Err(ReadError::Corrupt(fault));
        }
        entry = now;
    }
}

fn read_blocks(
    shared: &DeviceContext,
    entry: &IndexEntry,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> Result<ShardBlocks, RecordFault> {
    if let Some(whole) = whole_shard::read(shared, entry, blocks, check)? {
        return Ok(whole);
    }
    let RecordBlocks { header, payload, checksums, .. } = read_entry(shared, entry, blocks, check)?;
    shared.count(&shared.counts.blocks_read, metrics::SHARD_BLOCKS_READ, checksums.len() as u64);
    let payload = Bytes::from(payload);
    Ok(ShardBlocks { header: header.shard, first_block: blocks.start, payload, checksums })
}

fn look_up(shared: &DeviceContext, key: ShardKey) -> Result<Option<IndexEntry>, ReadError> {
    shared.index.get(key).map_err(|error| index_failed(shared, error))
}

/// Marks the device as failed until its index is rebuilt. With a broken index, the device cannot
/// tell which shards it stores.
fn index_failed(shared: &DeviceContext, error: IndexError) -> ReadError {
    shared.fail_index(&error.to_string());
    ReadError::Index(error)
}

/// Reads blocks of the record that `entry` points to, and checks that the record matches `entry`.
pub(super) fn read_entry(
    shared: &DeviceContext,
    entry: &IndexEntry,
    blocks: &Range<u32>,
    check: BlockCheck,
) -> Result<RecordBlocks, RecordFault> {
    let segment = shared.segments.get(entry.location.segment)?;
    let offset = entry.location.offset;
    let found = match check {
        BlockCheck::Verify => segment.read_record(offset, blocks.start, blocks.end)?,
        BlockCheck::Skip => segment.read_unverified(offset, blocks.start, blocks.end)?,
    };
    if is_record_of(shared, entry, &found.header) { Ok(found) } else { Err(RecordFault::Header) }
}

/// Returns true if a header belongs to the record that `entry` describes.
pub(super) fn is_record_of(
    shared: &DeviceContext,
    entry: &IndexEntry,
    header: &RecordHeader,
) -> bool {
    header.kind == RecordKind::Shard
        && header.device == shared.identity.device
        && header.shard == entry.header
}
