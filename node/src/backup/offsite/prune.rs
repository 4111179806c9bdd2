//! Removes backups, and the blobs that no other backup needs.
//!
//! Invariant: wherever the command stops, every backup that is still listed has all its blobs.
//! Manifests go first, and a pack goes only after the blobs in use are durable in another.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;

use super::catalog::{BlobMark, Catalog};
use super::errors::OffsiteError;
use super::limits::{PACK_USE_PERCENT_MIN, REQUESTS_MAX};
use super::location::TargetLocation;
use super::lock::TargetLock;
use super::manifest::{self, ListedBackup};
use super::pack::{self, Pack, PackWriter, PackedBlob};
use super::retention::BackupRetention;
use super::target::{BACKUPS, DAMAGED, PACKS};
use super::verify::trace;
use super::work_meter::WorkMeter;

/// The changes that `prune` makes.
#[derive(Debug, Default, Serialize)]
pub(crate) struct PrunePlan {
    pub(crate) kept: Vec<String>,
    pub(crate) removed: Vec<String>,
    pub(crate) freed_bytes: u64,
    /// The size of the blobs that move out of sparse or damaged packs.
    pub(crate) rewritten_bytes: u64,
}

/// The treatment of one pack.
enum PackFate {
    Keep,
    Delete,
    /// These blobs move to a new pack.
    Rewrite(Vec<PackedBlob>),
}

impl PrunePlan {
    /// Finds out what is needed. It changes nothing in the target.
    pub(crate) async fn make(
        catalog: &Catalog,
        backups: Vec<ListedBackup>,
        retention: &BackupRetention,
    ) -> Result<Self, OffsiteError> {
        let (kept, mut plan) = (retention.kept(&backups)?, Self::default());
        for ListedBackup { summary, .. } in backups {
            if !kept.contains(&summary.id) {
                plan.removed.push(summary.id);
                continue;
            }
            let found = trace(catalog, &summary.id).await?;
            if found.damaged_metadata || found.missing_chunks > summary.unreadable_chunks {
                return Err(OffsiteError::KeepsDamaged(summary.id));
            }
            plan.kept.push(summary.id);
        }
        let mut cursor = String::new();
        while let Some(pack) = catalog.next_pack(&mut cursor)? {
            let moved = match fate(catalog, &pack).await? {
                PackFate::Keep => continue,
                PackFate::Delete => 0,
                PackFate::Rewrite(blobs) => size(&blobs),
            };
            plan.rewritten_bytes += moved;
            plan.freed_bytes += pack.size_bytes - moved;
        }
        Ok(plan)
    }

    /// Carries out the plan, which must have been made with this catalog and under this lock.
    pub(crate) async fn apply(
        &self,
        catalog: &Catalog,
        lock: &TargetLock<'_>,
        meter: &WorkMeter,
    ) -> Result<(), OffsiteError> {
        meter.begin("freeing space", self.freed_bytes + self.rewritten_bytes);
        // A wrong size would have hidden blobs of a pack.
        if !catalog.is_listed_again().await? {
            return Err(catalog.target.contradiction(PACKS));
        }
        lock.confirm().await?;
        for id in &self.removed {
            assert!(!self.kept.contains(id), "backup {id} is to be kept");
            catalog.target.delete_and_confirm(&manifest::object_name(id)).await?;
        }
        // Any backup that the plan has not traced would lose its packs.
        if manifest::ids(&catalog.target).await? != self.kept {
            return Err(catalog.target.contradiction(BACKUPS));
        }
        if let TargetLocation::Folder(folder) = &catalog.target.location {
            let backups = folder.join(BACKUPS);
            durable_file::sync_folder(&backups).map_err(FileError::at("sync", &backups))?;
            remove_partial_packs(&folder.join(PACKS))?;
        }
        // Deletions come first, because a full target has no room for a rewritten pack.
        let mut unused = Vec::new();
        let mut cursor = String::new();
        while let Some(pack) = catalog.next_pack(&mut cursor)? {
            if matches!(fate(catalog, &pack).await?, PackFate::Delete) {
                assert!(!has_last_copy(catalog, &pack)?, "a kept backup needs {}", pack.name);
                unused.push(pack.name);
                meter.advance(pack.size_bytes);
            }
            if unused.len() == REQUESTS_MAX {
                delete(catalog, lock, std::mem::take(&mut unused)).await?;
            }
        }
        delete(catalog, lock, unused).await?;
        rewrite(catalog, lock, meter).await
    }
}

async fn fate(catalog: &Catalog, pack: &Pack) -> Result<PackFate, OffsiteError> {
    tokio::task::yield_now().await;
    let mut used = Vec::new();
    for blob in &pack.blobs {
        if !needs_old_copy(catalog, blob)? {
            continue;
        }
        catalog.choose_survivor(&blob.id).await?;
        if !catalog.survives_outside(&blob.id, &pack.name)? {
            used.push(blob.clone());
        }
    }
    let is_sparse = size(&used) * 100 < size(&pack.blobs) * PACK_USE_PERCENT_MIN;
    Ok(if used.is_empty() {
        PackFate::Delete
    } else if is_sparse || pack.is_broken || catalog.damaged.contains(&pack.name) {
        PackFate::Rewrite(used)
    } else {
        PackFate::Keep
    })
}

/// Returns true if a kept backup needs a blob that has not moved to a new pack.
fn needs_old_copy(catalog: &Catalog, blob: &PackedBlob) -> Result<bool, OffsiteError> {
    Ok(catalog.is_marked(BlobMark::Needed, &blob.id)?
        && !catalog.is_marked(BlobMark::Written, &blob.id)?)
}

/// Returns true if a kept backup needs a blob that is not recorded to survive in another pack.
fn has_last_copy(catalog: &Catalog, pack: &Pack) -> Result<bool, OffsiteError> {
    for blob in &pack.blobs {
        if needs_old_copy(catalog, blob)? && !catalog.survives_outside(&blob.id, &pack.name)? {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn rewrite(
    catalog: &Catalog,
    lock: &TargetLock<'_>,
    meter: &WorkMeter,
) -> Result<(), OffsiteError> {
    let (target, mut cursor) = (&catalog.target, String::new());
    let (mut writer, mut emptied) = (PackWriter::new(target), Vec::new());
    while let Some(pack) = catalog.next_pack(&mut cursor)? {
        let PackFate::Rewrite(blobs) = fate(catalog, &pack).await? else { continue };
        let open = |bytes: Bytes| -> Option<Vec<Bytes>> {
            blobs.iter().map(|blob| blob.open(target, &bytes)).collect()
        };
        let opened = target.read(&pack::object_name(&pack.name), None, open).await?;
        // A pack with a damaged blob that is in use stays, for `verify` to report.
        let Some(opened) = opened else { continue };
        let written_before = writer.written_bytes;
        for (blob, plain) in blobs.into_iter().zip(opened) {
            catalog.mark(BlobMark::Written, &blob.id)?;
            writer.add(blob.id, &plain).await?;
        }
        meter.advance(pack.size_bytes);
        assert!(!has_last_copy(catalog, &pack)?, "a kept backup needs {}", pack.name);
        emptied.push(pack.name);
        if writer.written_bytes > written_before {
            writer.flush().await?;
            assert!(writer.is_flushed(), "a pack goes only after its blobs are in another");
            delete(catalog, lock, std::mem::take(&mut emptied)).await?;
        }
    }
    writer.flush().await?;
    assert!(writer.is_flushed(), "a pack goes only after its blobs are in another");
    delete(catalog, lock, emptied).await
}

async fn delete(
    catalog: &Catalog,
    lock: &TargetLock<'_>,
    packs: Vec<String>,
) -> Result<(), OffsiteError> {
    let deletions = stream::iter(packs).map(|name| async move {
        lock.confirm().await?;
        catalog.target.delete_and_confirm(&pack::object_name(&name)).await?;
        if catalog.damaged.contains(&name) {
            catalog.target.delete(&format!("{DAMAGED}/{name}")).await?;
        }
        Ok::<(), OffsiteError>(())
    });
    deletions.buffer_unordered(REQUESTS_MAX).try_collect().await
}

/// Removes the files `PACK#NUMBER` that killed commands were writing. The store does not list them.
fn remove_partial_packs(packs: &Path) -> Result<(), FileError> {
    let children =
        |folder: &Path| Vec::from_iter(fs::read_dir(folder).into_iter().flatten().flatten());
    for file in children(packs).into_iter().flat_map(|folder| children(&folder.path())) {
        let (name, path) = (file.file_name().to_string_lossy().into_owned(), file.path());
        if name.split_once('#').is_some_and(|(pack, _)| pack::parse_name(pack).is_some()) {
            fs::remove_file(&path).map_err(FileError::at("remove", &path))?;
        }
    }
    Ok(())
}

fn size(blobs: &[PackedBlob]) -> u64 {
    blobs.iter().map(|blob| u64::from(blob.length)).sum()
}
