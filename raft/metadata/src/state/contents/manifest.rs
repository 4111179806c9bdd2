//! Manifests, which list a content's chunks in order. A short manifest is embedded in the content's
//! record, and a longer one is stored in fixed-size parts.
//!
//! Invariants: the record holds either all chunks or none. Every part but the last is full. Each
//! part stores the offset of its first chunk, so that a byte offset can be found by binary search.

use skep_placement::ids::ContentId;

use crate::keys::ManifestKey;
use crate::state::contents::chunk;
use crate::state::limits::{MANIFEST_IN_RECORD_CHUNKS, MANIFEST_PART_CHUNKS};
use crate::state::read;
use crate::state::transaction::{Transaction, take};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ContentRecord, ManifestChunk, ManifestPart};

/// The number of chunks in a full part.
const PART: u64 = MANIFEST_PART_CHUNKS as u64;

/// Appends chunks to a content's manifest. The caller must write `record`.
pub(crate) fn append(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &mut ContentRecord,
    added: Vec<ManifestChunk>,
) -> Result<(), StateError> {
    let is_embedded = record.chunks == 0 || !record.manifest.is_empty();
    if is_embedded && record.manifest.len() + added.len() <= MANIFEST_IN_RECORD_CHUNKS {
        record.chunks += u64::try_from(added.len()).expect("a length fits 64 bits");
        record.size += added.iter().map(|chunk| u64::from(chunk.length)).sum::<u64>();
        record.manifest.extend(added);
        return Ok(());
    }
    let moved = std::mem::take(&mut record.manifest);
    if !moved.is_empty() {
        (record.chunks, record.size) = (0, 0);
    }
    let mut last: Option<(u64, ManifestPart)> = None;
    for chunk in moved.into_iter().chain(added) {
        let number = record.chunks / PART;
        let mut part = match last.take() {
            Some((current, part)) if current == number => part,
            finished => {
                write(transaction, content, finished);
                if record.chunks.is_multiple_of(PART) {
                    ManifestPart { chunks: Vec::new(), offset: record.size }
                } else {
                    read::expect(transaction.state(), &ManifestKey { content, part: number })?
                }
            }
        };
        record.chunks += 1;
        record.size += u64::from(chunk.length);
        part.chunks.push(chunk);
        last = Some((number, part));
    }
    write(transaction, content, last);
    Ok(())
}

fn write(transaction: &mut Transaction<'_>, content: ContentId, part: Option<(u64, ManifestPart)>) {
    if let Some((number, part)) = part {
        transaction.put(&ManifestKey { content, part: number }, &part);
    }
}

/// Removes up to `most` chunks from the end of a manifest and releases them. Returns the number
/// removed. The caller must write `record`.
pub(crate) fn release_last(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &mut ContentRecord,
    most: u64,
) -> Result<u64, StateError> {
    let mut released = 0;
    while released < most && record.chunks > 0 {
        let number = (record.chunks - 1) / PART;
        let mut part = part(transaction.state(), content, record, number)?;
        let keeps = part
            .chunks
            .len()
            .saturating_sub(usize::try_from(most - released).unwrap_or(usize::MAX));
        for place in part.chunks.split_off(keeps) {
            chunk::release(transaction, chunk::stored_chunk(place.chunk)?)?;
            take(&mut record.chunks, 1, "chunks of a content")?;
            take(&mut record.size, u64::from(place.length), "bytes of a content")?;
            released += 1;
        }
        let key = ManifestKey { content, part: number };
        if !record.manifest.is_empty() {
            record.manifest = part.chunks;
        } else if part.chunks.is_empty() {
            transaction.delete(&key);
        } else {
            transaction.put(&key, &part);
        }
    }
    Ok(released)
}

/// Reads one part of a manifest. An embedded manifest counts as a single part.
pub(crate) fn part(
    state: &dyn ReadState,
    content: ContentId,
    record: &ContentRecord,
    number: u64,
) -> Result<ManifestPart, StateError> {
    if record.manifest.is_empty() {
        return read::expect(state, &ManifestKey { content, part: number });
    }
    Ok(ManifestPart { chunks: record.manifest.clone(), offset: 0 })
}

/// Returns the number of the manifest part that contains the byte at `offset`.
pub(crate) fn part_of(
    state: &dyn ReadState,
    content: ContentId,
    record: &ContentRecord,
    offset: u64,
) -> Result<u64, StateError> {
    let (mut low, mut high) = (0, record.chunks.saturating_sub(1) / PART);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if read::expect(state, &ManifestKey { content, part: middle })?.offset <= offset {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    Ok(low)
}

/// Returns how many parts a content has.
pub(crate) fn parts(record: &ContentRecord) -> u64 {
    record.chunks.div_ceil(PART)
}
