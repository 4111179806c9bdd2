//! Copies a backup of the metadata, and the chunks that it names, to a target.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use prost::Message;
use skep_chunks::chunk_io::{instance_id, instance_record};
use skep_cluster::admin_wire::BackupPage;
use skep_cluster::encryption::AtRest;
use skep_metadata::wire::meta::v1::{ChunkRecord, PlacedChunk};
use skep_placement::ids::GroupId;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

use super::catalog::{BlobMark, Catalog, is_chunk};
use super::errors::OffsiteError;
use super::limits::{BATCH_BYTES, REQUESTS_MAX};
use super::lock::TargetLock;
use super::manifest::{BackupManifest, BackupNumber, BackupSummary, ManifestGroup, ManifestPage};
use super::pack::PackWriter;
use super::pages::{self, PageCutter};
use super::work_meter::WorkMeter;
use crate::backup::folder::{BackedUpGroup, Backup};

/// The cluster from which a run reads.
pub(crate) trait ChunkSupply {
    type Error: From<OffsiteError>;

    /// Returns the bytes of a chunk, or `None` if the cluster has lost them.
    async fn read(&self, group: GroupId, chunk: &PlacedChunk)
    -> Result<Option<Bytes>, Self::Error>;
}

/// One run of a backup.
pub(crate) struct BackupRun<'a> {
    catalog: &'a Catalog,
    metadata: &'a Backup,
    meter: &'a WorkMeter,
    packs: PackWriter,
    summary: BackupSummary,
    lacking_chunks: u64,
    lacking_bytes: u64,
    /// The limit on what is copied, or 0 for none.
    pub(crate) bytes_per_second: u64,
    next_write_at: Instant,
}

impl<'a> BackupRun<'a> {
    pub(crate) fn new(
        catalog: &'a Catalog,
        number: BackupNumber,
        metadata: &'a Backup,
        meter: &'a WorkMeter,
    ) -> Self {
        Self {
            catalog,
            metadata,
            meter,
            packs: PackWriter::new(&catalog.target),
            summary: BackupSummary::new(number, metadata.made_at),
            lacking_chunks: 0,
            lacking_bytes: 0,
            bytes_per_second: 0,
            next_write_at: Instant::now(),
        }
    }

    /// Copies what the target lacks. The catalog must have been loaded under `lock`.
    pub(crate) async fn copy<S: ChunkSupply>(
        mut self,
        supply: &S,
        lock: &TargetLock<'_>,
    ) -> Result<BackupSummary, S::Error> {
        let (metadata, mut groups) = (self.metadata, Vec::new());
        self.meter.begin("copying metadata", 0);
        for group in &metadata.groups {
            groups.push(self.copy_rows(group).await?);
        }
        // Pages are outdated much sooner than chunks, so they get packs of their own.
        self.packs.flush().await?;
        self.meter.begin("copying contents", self.lacking_bytes);
        for group in &metadata.groups {
            self.copy_chunks(GroupId(group.id), supply).await?;
        }
        self.packs.flush().await?;
        self.summary.copied_bytes = self.packs.written_bytes;
        if self.summary.copied_chunks == self.lacking_chunks {
            // Equal chunks have stood in for any that were lost.
            self.summary.unreadable_chunks = 0;
        } else {
            assert!(self.summary.unreadable_chunks > 0, "a readable chunk was left out");
        }
        let manifest = BackupManifest {
            summary: self.summary,
            groups,
            encrypted: metadata.at_rest() == AtRest::Encrypted,
            level: metadata.level().0,
        };
        assert!(self.packs.is_flushed(), "a manifest is written only after its packs");
        lock.confirm().await?;
        manifest.write(&self.catalog.target).await?;
        Ok(manifest.summary)
    }

    async fn copy_rows(&mut self, group: &BackedUpGroup) -> Result<ManifestGroup, OffsiteError> {
        let mut file = self.metadata.open_rows(GroupId(group.id))?;
        let (mut cutter, mut pages) = (PageCutter::default(), Vec::new());
        while let Some(rows) = file.read::<BackupPage>()? {
            for page in cutter.push(rows) {
                pages.push(self.copy_page(&page).await?);
            }
            // The leases are renewed on this thread.
            yield_now().await;
        }
        if let Some(page) = cutter.cut() {
            pages.push(self.copy_page(&page).await?);
        }
        Ok(ManifestGroup { id: group.id, name: group.name.clone(), pages })
    }

    /// Also marks and counts the page's chunks that the target lacks.
    async fn copy_page(&mut self, page: &BackupPage) -> Result<ManifestPage, OffsiteError> {
        let (catalog, chunks, bytes) = (self.catalog, pages::chunks(page)?, page.encode_to_vec());
        for (_, record) in &chunks {
            let blob = catalog.target.key.chunk_id(record);
            self.summary.chunks += 1;
            self.summary.total_bytes += u64::from(record.length);
            if !catalog.has(&blob)? && catalog.mark(BlobMark::Needed, &blob)? {
                self.lacking_chunks += 1;
                self.lacking_bytes += u64::from(record.length);
            }
        }
        let blob = catalog.target.key.page_id(&bytes);
        self.summary.total_bytes += bytes.len() as u64;
        if !catalog.has(&blob)? {
            self.write_once(blob.clone(), &bytes).await?;
        }
        Ok(ManifestPage { blob, has_chunks: !chunks.is_empty() })
    }

    async fn copy_chunks<S: ChunkSupply>(
        &mut self,
        group: GroupId,
        supply: &S,
    ) -> Result<(), S::Error> {
        let mut file = self.metadata.open_rows(group).map_err(OffsiteError::from)?;
        while let Some(page) = file.read::<BackupPage>().map_err(OffsiteError::from)? {
            for batch in batches(self.lacking(&page)?) {
                let read =
                    try_join_all(batch.iter().map(|chunk| supply.read(group, chunk))).await?;
                for (chunk, bytes) in batch.into_iter().zip(read) {
                    self.add_chunk(chunk, bytes).await?;
                }
            }
            yield_now().await;
        }
        Ok(())
    }

    fn lacking(&self, page: &BackupPage) -> Result<Vec<PlacedChunk>, OffsiteError> {
        let (catalog, mut lacking) = (self.catalog, Vec::new());
        for (key, record) in pages::chunks(page)? {
            let blob = catalog.target.key.chunk_id(&record);
            if catalog.is_marked(BlobMark::Needed, &blob)?
                && !catalog.is_marked(BlobMark::Written, &blob)?
            {
                let chunk = Some(instance_record(key.chunk.0));
                lacking.push(PlacedChunk { chunk, record: Some(record) });
            }
        }
        Ok(lacking)
    }

    async fn add_chunk(
        &mut self,
        placed: PlacedChunk,
        bytes: Option<Bytes>,
    ) -> Result<(), OffsiteError> {
        let record: ChunkRecord = placed.record.unwrap_or_default();
        let Some(bytes) = bytes else {
            self.summary.unreadable_chunks += 1;
            return Ok(());
        };
        if !is_chunk(&record, &bytes) {
            let chunk = instance_id(&placed.chunk.unwrap_or_default());
            return Err(OffsiteError::WrongChunk(chunk.to_string()));
        }
        let blob = self.catalog.target.key.chunk_id(&record);
        let is_new = self.write_once(blob, &bytes).await?;
        self.summary.copied_chunks += u64::from(is_new);
        Ok(())
    }

    /// Adds a blob to a pack. Returns false if this run has already done so.
    async fn write_once(&mut self, blob: Bytes, bytes: &[u8]) -> Result<bool, OffsiteError> {
        if !self.catalog.mark(BlobMark::Written, &blob)? {
            return Ok(false);
        }
        let length = bytes.len() as u64;
        if let Some(micros) = (length * 1_000_000).checked_div(self.bytes_per_second) {
            self.next_write_at += Duration::from_micros(micros);
            sleep_until(self.next_write_at).await;
        }
        self.packs.add(blob, bytes).await?;
        self.meter.advance(length);
        Ok(true)
    }
}

/// Divides chunks into batches that may be in memory at once.
fn batches(chunks: Vec<PlacedChunk>) -> Vec<Vec<PlacedChunk>> {
    let (mut batches, mut batch, mut bytes) = (Vec::new(), Vec::new(), 0_u64);
    for chunk in chunks {
        bytes += chunk.record.as_ref().map_or(0, |record| u64::from(record.length));
        batch.push(chunk);
        if bytes >= BATCH_BYTES || batch.len() == REQUESTS_MAX {
            batches.push(std::mem::take(&mut batch));
            bytes = 0;
        }
    }
    batches.push(batch);
    batches
}
