//! Checks that the packs of a target are intact, and that its backups lack nothing.

use std::iter;
use std::path::Path;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::PutPayload;
use serde::Serialize;
use skep_chunks::clock::System;

use super::catalog::{BlobMark, Catalog};
use super::errors::OffsiteError;
use super::limits::REQUESTS_MAX;
use super::manifest::{BackupManifest, ListedBackup, ManifestPage};
use super::pack::{self, Pack};
use super::pages;
use super::target::{BackupTarget, DAMAGED};
use super::work_meter::WorkMeter;

/// The result of a verification.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Verification {
    pub(crate) stored_bytes: u64,
    pub(crate) read_bytes: u64,
    pub(crate) damaged_packs: Vec<String>,
    /// The reason why the damage could not be noted in the target, for the next run to mend.
    pub(crate) not_noted: Option<String>,
    pub(crate) backups: Vec<BackupCondition>,
}

/// The parts of one backup that are missing or damaged.
#[derive(Debug, Default, Serialize)]
pub(crate) struct BackupCondition {
    pub(crate) id: String,
    pub(crate) damaged_metadata: bool,
    pub(crate) missing_chunks: u64,
}

impl BackupCondition {
    pub(crate) fn is_intact(&self) -> bool {
        !self.damaged_metadata && self.missing_chunks == 0
    }
}

struct CheckedPack {
    pack: Pack,
    is_read: bool,
    is_damaged: bool,
}

/// Like [`verify`], but loads the catalog. An incomplete listing looks like damage, so the check
/// is repeated if a second listing shows more.
pub(crate) async fn verify_target(
    target: &BackupTarget,
    scratch: &Path,
    backups: &[ListedBackup],
    percent: u8,
    meter: &WorkMeter,
) -> Result<Verification, OffsiteError> {
    let mut catalog = Box::pin(Catalog::load(target, scratch, meter)).await?;
    let found = Box::pin(verify(&mut catalog, backups, percent, meter)).await?;
    if found.backups.iter().all(BackupCondition::is_intact) {
        return Ok(found);
    }
    drop(catalog);
    let mut catalog = Box::pin(Catalog::load(target, scratch, meter)).await?;
    if catalog.stored_bytes <= found.stored_bytes {
        return Ok(found);
    }
    Box::pin(verify(&mut catalog, backups, percent, meter)).await
}

/// Reads a random `percent` of the packs, and checks `backups`. They must have been listed before
/// the catalog was loaded, because a run may finish meanwhile.
pub(crate) async fn verify(
    catalog: &mut Catalog,
    backups: &[ListedBackup],
    percent: u8,
    meter: &WorkMeter,
) -> Result<Verification, OffsiteError> {
    let mut found = Verification { stored_bytes: catalog.stored_bytes, ..Verification::default() };
    meter.begin("checking packs", catalog.stored_bytes);
    let damaged = check_packs(catalog, percent, meter, &mut found).await?;
    catalog.damaged.extend(damaged);
    meter.begin("checking backups", 0);
    for backup in backups {
        found.backups.push(trace(catalog, &backup.summary.id).await?);
    }
    Ok(found)
}

/// Returns the names of the damaged packs, which it also notes in the target.
async fn check_packs(
    catalog: &Catalog,
    percent: u8,
    meter: &WorkMeter,
    found: &mut Verification,
) -> Result<Vec<String>, OffsiteError> {
    let mut cursor = String::new();
    let packs = iter::from_fn(move || catalog.next_pack(&mut cursor).transpose());
    // The pack with this byte is read in any case, so that a small sample is not empty.
    let (sure_byte, mut end) = (random_below(catalog.stored_bytes.max(1)), 0_u64);
    let checks = stream::iter(packs).map(move |pack| {
        let start = end;
        end += pack.as_ref().map_or(0, |pack| pack.size_bytes);
        let is_sure = percent > 0 && (start..end).contains(&sure_byte);
        async move {
            let pack: Pack = pack?;
            let is_drawn = is_sure || random_below(100) < u64::from(percent);
            let is_read = is_drawn || catalog.damaged.contains(&pack.name);
            let is_damaged = pack.is_broken || (is_read && !is_intact(catalog, &pack).await?);
            Ok::<_, OffsiteError>(CheckedPack { pack, is_read, is_damaged })
        }
    });
    let mut checks = checks.buffer_unordered(catalog.target.location.packs_in_flight());
    let mut damaged = Vec::new();
    while let Some(CheckedPack { pack, is_read, is_damaged }) = checks.try_next().await? {
        found.read_bytes += if is_read { pack.size_bytes } else { 0 };
        meter.advance(pack.size_bytes);
        if is_damaged {
            found.damaged_packs.push(pack::object_name(&pack.name));
            let note = format!("{DAMAGED}/{}", pack.name);
            if !catalog.damaged.contains(&pack.name)
                && let Err(error) = catalog.target.put(&note, PutPayload::default()).await
            {
                found.not_noted = Some(error.to_string());
            }
            damaged.push(pack.name);
        }
    }
    found.damaged_packs.sort();
    Ok(damaged)
}

/// Looks up every blob of a backup, and marks it as needed.
pub(crate) async fn trace(catalog: &Catalog, id: &str) -> Result<BackupCondition, OffsiteError> {
    let mut condition = BackupCondition { id: id.to_owned(), ..BackupCondition::default() };
    let manifest = match BackupManifest::read(&catalog.target, Some(id)).await {
        Err(OffsiteError::DamagedManifest(_)) => {
            return Ok(BackupCondition { damaged_metadata: true, ..condition });
        }
        other => other?,
    };
    let pages = stream::iter(manifest.groups.iter().flat_map(|group| &group.pages));
    let mut traces = pages.map(|page| trace_page(catalog, page)).buffer_unordered(REQUESTS_MAX);
    while let Some(traced) = traces.next().await {
        match traced {
            Err(OffsiteError::MissingPage) => condition.damaged_metadata = true,
            missing => condition.missing_chunks += missing?,
        }
        tokio::task::yield_now().await;
    }
    Ok(condition)
}

/// Returns the number of missing chunks. A page that backups share is read only once.
async fn trace_page(catalog: &Catalog, page: &ManifestPage) -> Result<u64, OffsiteError> {
    if catalog.is_marked(BlobMark::Complete, &page.blob)? {
        return Ok(0);
    }
    if !need(catalog, &page.blob).await? {
        return Err(OffsiteError::MissingPage);
    }
    let mut missing = 0;
    if page.has_chunks {
        for (_, record) in pages::chunks(&catalog.page(page).await?)? {
            missing += u64::from(!need(catalog, &catalog.target.key.chunk_id(&record)).await?);
        }
    }
    if missing == 0 {
        catalog.mark(BlobMark::Complete, &page.blob)?;
    }
    Ok(missing)
}

/// Marks a blob as needed, and returns true if it is there. In a damaged pack, it is read.
async fn need(catalog: &Catalog, blob: &[u8]) -> Result<bool, OffsiteError> {
    catalog.mark(BlobMark::Needed, blob)?;
    Ok(catalog.has(blob)? || catalog.read(blob).await?.is_some())
}

async fn is_intact(catalog: &Catalog, pack: &Pack) -> Result<bool, OffsiteError> {
    let target = &catalog.target;
    let check = |bytes: Bytes| {
        pack.blobs.iter().all(|blob| blob.open(target, &bytes).is_some()).then_some(())
    };
    Ok(target.read(&pack::object_name(&pack.name), None, check).await?.is_some())
}

fn random_below(limit: u64) -> u64 {
    let mut random = [0; 8];
    System.fill(&mut random);
    u64::from_le_bytes(random) % limit
}
