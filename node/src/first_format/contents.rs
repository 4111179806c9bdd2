//! Converts the contents of a datasource, and copies their chunks to the new devices.
//!
//! Format 1 named a chunk by its keyed hash, so contents shared equal chunks. They still do. Open
//! uploads and unreferenced chunks are left behind.

use std::collections::BTreeMap;
use std::pin::pin;

use futures_util::future::try_join_all;
use futures_util::{StreamExt, stream};
use skep_chunks::chunk_io::write::encoded::{Encoded, InstanceHeader};
use skep_cluster::master_key::{MasterKey, SealPurpose};
use skep_metadata::keys::{ChunkKey, ContentKey, DatasourceKey, ManifestKey, PoolKey, StateKey};
use skep_metadata::state::limits::{MANIFEST_IN_RECORD_CHUNKS, MANIFEST_PART_CHUNKS};
use skep_metadata::store::{Family, ReadState, StateError};
use skep_metadata::wire::meta::v1::{ChunkRecord, ManifestChunk, ManifestPart, PoolRecord};
use skep_placement::chunk::{ChunkChecksum, PgCount};
use skep_placement::ids::{ChunkId, DatasourceId, PoolId, Revision, Stamp};
use skep_placement::profile::Code;

use super::MigrationError;
use super::old_records::{OldChunk, OldDatasource, OldManifestPart, require};
use super::old_shards::{FoundChunk, OldDevice, WantedChunk, read_chunk};
use super::output::Output;
use super::rows::{NewRows, all};

/// The chunks that are written at once, so that they share the syncs of a device.
const CHUNKS_IN_FLIGHT: usize = 16;

/// The converter for the contents of one datasource.
pub(super) struct ContentCopier<'a> {
    datasource: DatasourceId,
    pool: PoolId,
    placement_groups: PgCount,
    hash_key: [u8; 32],
    devices: &'a [OldDevice],
    output: &'a Output,
}

impl<'a> ContentCopier<'a> {
    pub(super) fn new(
        datasource: DatasourceId,
        system: &dyn ReadState,
        master: &MasterKey,
        devices: &'a [OldDevice],
        output: &'a Output,
    ) -> Result<Self, MigrationError> {
        let record: OldDatasource =
            require(system, Family::Meta, &DatasourceKey { datasource }.to_bytes())?;
        let opened = master.open(SealPurpose::DatasourceKey, &record.chunk_key_sealed).ok();
        let hash_key = opened.and_then(|key| key.as_slice().try_into().ok()).ok_or_else(|| {
            MigrationError::Refused("the master key does not open the old data".to_owned())
        })?;
        let pool = PoolId(record.pool);
        let record: PoolRecord = require(system, Family::Meta, &PoolKey { pool }.to_bytes())?;
        let placement_groups = PgCount::new(record.placement_groups)
            .map_err(|error| StateError::corrupt(error.to_string()))?;
        Ok(Self { datasource, pool, placement_groups, hash_key, devices, output })
    }

    /// Returns the number of unreadable chunks. `progress` receives thousandths.
    pub(super) async fn convert(
        &self,
        old: &dyn ReadState,
        new: &NewRows,
        progress: &dyn Fn(u64),
    ) -> Result<u64, MigrationError> {
        let references = convert_manifests(old, new)?;
        let copies = references.iter().map(|(hash, count)| self.copy(old, new, hash, *count));
        let mut copies = pin!(stream::iter(copies).buffer_unordered(CHUNKS_IN_FLIGHT));
        let (mut done, mut unreadable) = (0, 0);
        while let Some(is_copied) = copies.next().await {
            unreadable += u64::from(!is_copied?);
            done += 1;
            progress(1000 * done / references.len() as u64);
        }
        Ok(unreadable)
    }

    /// Writes a chunk's record, and its shards if it is readable. The restore finds out which
    /// shards are missing, and the running cluster then moves the others to where they belong.
    async fn copy(
        &self,
        old: &dyn ReadState,
        new: &NewRows,
        hash: &[u8],
        references: u64,
    ) -> Result<bool, MigrationError> {
        let was = OldChunk::named(old, hash)?;
        let header = self.header_of(&was)?;
        let InstanceHeader { chunk, instance, code, .. } = header;
        let mut record = ChunkRecord {
            instance: Some(was.write),
            begun: was.begun,
            recorded_at: was.begun,
            length: was.length,
            code: Some(was.code),
            contents: references,
            blake3: vec![0; 32].into(),
            ..ChunkRecord::default()
        };
        let wanted = WantedChunk { hash, instance, code, length: was.length as usize };
        let found = read_chunk(self.devices, &self.hash_key, &wanted);
        let is_readable = found.is_some();
        if let Some(FoundChunk { plaintext, holders }) = found {
            record.blake3 = ChunkChecksum::of(&plaintext).to_bytes().into();
            record.devices = holders.iter().copied().map_while(|holder| holder).collect();
            let encoded = Encoded::new(header, plaintext.into()).await;
            let puts = (0..).zip(holders).filter_map(|(index, holder)| {
                Some(self.output.put(holder?, encoded.record(index, Revision(0))?))
            });
            try_join_all(puts).await?;
        }
        new.put(&ChunkKey { chunk }, &record)?;
        Ok(is_readable)
    }

    fn header_of(&self, old: &OldChunk) -> Result<InstanceHeader, StateError> {
        let shards = u8::try_from(old.code.data).ok().zip(u8::try_from(old.code.parity).ok());
        let code = shards.and_then(|(data, parity)| Code::new(data, parity).ok());
        let chunk = ChunkId(old.write.into());
        Ok(InstanceHeader {
            datasource: self.datasource,
            chunk,
            instance: chunk.0,
            code: code.ok_or_else(|| StateError::corrupt("an erasure code"))?,
            began: Stamp(old.begun),
            pg: self.placement_groups.group_of(self.pool, &chunk),
        })
    }
}

/// Rewrites the contents that have versions. Returns the number of references to each old chunk.
fn convert_manifests(
    old: &dyn ReadState,
    new: &NewRows,
) -> Result<BTreeMap<Vec<u8>, u64>, StateError> {
    let mut references = BTreeMap::new();
    for row in all::<ContentKey>(old) {
        let (key, mut content) = row?;
        if content.upload.is_some() || content.references == 0 {
            continue;
        }
        for part in 0..content.chunks.div_ceil(MANIFEST_PART_CHUNKS as u64) {
            let part_key = ManifestKey { content: key.content, part };
            let listed: OldManifestPart = require(old, Family::Data, &part_key.to_bytes())?;
            let mut chunks = Vec::new();
            for place in listed.chunks {
                let OldChunk { write, length, .. } = OldChunk::named(old, &place.hash)?;
                chunks.push(ManifestChunk { chunk: Some(write), length });
                *references.entry(place.hash).or_default() += 1;
            }
            if content.chunks <= MANIFEST_IN_RECORD_CHUNKS as u64 {
                content.manifest = chunks;
            } else {
                new.put(&part_key, &ManifestPart { chunks, offset: listed.offset })?;
            }
        }
        new.put(&key, &content)?;
    }
    Ok(references)
}
