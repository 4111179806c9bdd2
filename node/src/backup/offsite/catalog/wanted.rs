//! The chunks that a cluster lacks, sorted on disk by their places in the target.

use std::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;
use prost::Message;
use skep_metadata::store::{Changes, Direction, Family, StateStore};
use skep_metadata::wire::meta::v1::{ChunkRecord, InstanceId, PlacedChunk};
use skep_placement::ids::GroupId;

use super::{Catalog, decode, is_chunk};
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::limits::{CHUNKS_PER_READ_MAX, PACK_BYTES};

/// Maps (name of a pack, offset, group, chunk) to a [`WantedChunk`].
const BY_PLACE: Family = Family::Inline;

/// A chunk that is to be restored.
#[derive(Clone, Message)]
pub(crate) struct WantedChunk {
    #[prost(uint64, tag = "1")]
    pub(crate) group: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) id: InstanceId,
    #[prost(message, required, tag = "3")]
    pub(crate) record: ChunkRecord,
    /// Empty if the target lacks the chunk.
    #[prost(string, tag = "4")]
    pack: String,
}

impl Catalog {
    /// Adds chunks to the wanted ones, and returns their size.
    pub(crate) fn want(
        &self,
        group: GroupId,
        chunks: Vec<PlacedChunk>,
    ) -> Result<u64, OffsiteError> {
        let mut changes = Changes::new();
        let mut bytes = 0;
        for placed in chunks {
            let id = placed.chunk.unwrap_or_default();
            let record = placed.record.unwrap_or_default();
            let places = self.places(&self.target.key.chunk_id(&record))?;
            let (pack, place) = places.into_iter().next().unwrap_or_default();
            let mut key = pack.clone().into_bytes();
            key.extend(place.offset.to_be_bytes());
            key.extend(group.0.to_be_bytes());
            key.extend(id.encode_to_vec());
            bytes += u64::from(record.length);
            let wanted = WantedChunk { group: group.0, id, record, pack };
            changes.put(BY_PLACE, key.into(), wanted.encode_to_vec().into());
        }
        self.rows.commit(changes)?;
        Ok(bytes)
    }

    /// Returns the wanted chunks of the next pack, and advances `cursor`, which begins as `None`.
    pub(crate) fn next_wanted(
        &self,
        cursor: &mut Option<Bytes>,
    ) -> Result<Option<Vec<WantedChunk>>, OffsiteError> {
        let state = self.rows.snapshot();
        let after = cursor.clone();
        let start = after.as_deref().map_or(Unbounded, Excluded);
        let mut chunks = Vec::<WantedChunk>::new();
        let mut bytes = 0;
        for row in state.scan(BY_PLACE, start, Unbounded, Direction::Forward) {
            let (key, value) = row?;
            let chunk: WantedChunk = decode(value)?;
            // Any number of equal chunks can share one blob.
            let is_full = bytes >= PACK_BYTES || chunks.len() == CHUNKS_PER_READ_MAX;
            if is_full || chunks.last().is_some_and(|last| last.pack != chunk.pack) {
                break;
            }
            bytes += chunk.record.length as usize;
            chunks.push(chunk);
            *cursor = Some(key);
        }
        Ok(Some(chunks).filter(|chunks| !chunks.is_empty()))
    }

    /// Returns the verified bytes of each chunk, or `None` if the target has no intact copy.
    pub(crate) async fn read_wanted(
        &self,
        chunks: &[WantedChunk],
    ) -> Result<Vec<Option<Bytes>>, OffsiteError> {
        let blobs = chunks.iter().map(|chunk| self.target.key.chunk_id(&chunk.record));
        let found = self.read_all(blobs.collect()).await?.into_iter().zip(chunks);
        Ok(found.map(|(bytes, chunk)| bytes.filter(|it| is_chunk(&chunk.record, it))).collect())
    }
}
