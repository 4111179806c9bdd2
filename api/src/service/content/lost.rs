//! Refuses to read contents that have lost more shards than their parity replaces.
//!
//! A download that has sent its status can only break off, so the loss is looked for first.
//! Invariant: only a read that has failed is refused, never one that a record merely calls lost.

use std::ops::Range;

use futures_util::TryStreamExt;
use skep_metadata::wire::meta::v1::ContentAnswer;
use skep_placement::ids::DatasourceId;
use skep_ports::ReadRequest;
use skep_ports::error_code::{ErrorCode, Failure};

use super::unrestored;
use crate::service::Service;

/// Fails if a range is known to be lost, or still awaits a restore. `first` is the page of the
/// manifest at its start, and later pages are not searched for losses. `shown` returns the path.
///
/// Public: the caller has read the manifest, and learns nothing else about the file.
pub(crate) async fn check_range(
    service: &Service,
    datasource: DatasourceId,
    first: &ContentAnswer,
    range: Range<u64>,
    shown: impl FnOnce() -> String,
) -> Result<(), Failure> {
    unrestored::check_range(service, datasource, first, range.clone()).await?;
    let Some((page, part)) = first_lost(first, &range) else { return Ok(()) };
    if Box::pin(is_readable(service, datasource, page, part)).await {
        return Ok(());
    }
    let is_current = first.entry.as_ref().zip(first.version.as_ref());
    let is_current = is_current.is_none_or(|(entry, version)| entry.version == version.version);
    let why = format!(
        "{}: {} are lost, because too many disks have failed; ask an administrator, who can list \
         such files with `skep unreadable` and may have a backup",
        shown(),
        if is_current { "its stored contents" } else { "an earlier version's contents" },
    );
    Err(Failure::new(ErrorCode::Internal, why))
}

/// Returns a page with only the first lost chunk in a range, and the part of the range in it.
fn first_lost(page: &ContentAnswer, range: &Range<u64>) -> Option<(ContentAnswer, Range<u64>)> {
    let mut start = page.first_offset;
    for chunk in &page.chunks {
        let record = chunk.record.as_ref()?;
        let end = start + u64::from(record.length);
        let part = start.max(range.start)..end.min(range.end);
        if record.is_unreadable() && !part.is_empty() {
            let only = ContentAnswer {
                content: page.content,
                chunks: vec![chunk.clone()],
                first_offset: start,
                ..ContentAnswer::default()
            };
            return Some((only, part));
        }
        start = end;
    }
    None
}

/// Tries the read, because a shard that is recorded as missing may have come back.
async fn is_readable(
    service: &Service,
    datasource: DatasourceId,
    first: ContentAnswer,
    part: Range<u64>,
) -> bool {
    let (reader, offset, length) =
        (crate::request::account::bytes(), part.start, part.end - part.start);
    let request = ReadRequest { datasource, reader, connection: None, first, offset, length };
    service.chunks().read(request).try_for_each(async |_piece| Ok(())).await.is_ok()
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{ChunkRecord, PlacedChunk};

    use super::*;

    #[test]
    fn only_the_part_of_a_range_in_its_first_lost_chunk_is_tried() {
        let chunk = |missing| PlacedChunk {
            record: Some(ChunkRecord { length: 10, missing, ..ChunkRecord::default() }),
            ..PlacedChunk::default()
        };
        let chunks = vec![chunk(0), chunk(1), chunk(0), chunk(1)];
        let page = ContentAnswer { chunks, first_offset: 100, ..ContentAnswer::default() };
        let tried = |range| first_lost(&page, &range).map(|(only, part)| (only.first_offset, part));
        assert_eq!(tried(100..110), None);
        assert_eq!(tried(120..130), None);
        assert_eq!(tried(105..900), Some((110, 110..120)));
        assert_eq!(tried(112..115), Some((110, 112..115)));
        assert_eq!(tried(125..135), Some((130, 130..135)));
    }
}
