//! Writes one version of a backup as a plain file.
//!
//! Invariant: a file gets its name only when it is complete, and never replaces another.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use futures_util::{StreamExt, TryStreamExt, stream};
use skep_chunks::chunk_io::instance_id;
use skep_chunks::clock::System;
use skep_cluster::tls::authority::hex;
use skep_devices::durable_file::FileError;
use skep_metadata::keys::{self, ChunkKey, ContentKey, ManifestKey, StateKey};
use skep_metadata::state::limits::MANIFEST_PART_CHUNKS;
use skep_metadata::state::read;
use skep_metadata::store::{Family, ReadState, StateError};
use skep_placement::chunk::hash;
use skep_placement::ids::{ChunkId, ContentId};

use super::catalog::Catalog;
use super::errors::OffsiteError;
use super::work_meter::WorkMeter;

/// The longest name that Linux allows. Skep counts characters instead.
const NAME_BYTES_MAX: usize = 255;

/// A file that is to be written.
#[derive(Debug)]
pub(super) struct PlainFile {
    pub(super) path: PathBuf,
    pub(super) content: ContentId,
    pub(super) mtime_micros: u64,
}

impl PlainFile {
    /// Returns false, and leaves no file, if the target lacks a chunk.
    pub(super) async fn write(
        &self,
        state: &dyn ReadState,
        catalog: &Catalog,
        meter: &WorkMeter,
    ) -> Result<bool, OffsiteError> {
        let partial = self.path.with_file_name(format!(".skep-partial-{}", hex(&System.new_id())));
        let file = File::create_new(&partial).map_err(FileError::at("create", &self.path))?;
        let written = self.fill(&file, state, catalog, meter).await;
        if matches!(written, Ok(true)) {
            self.publish(&file, &partial).map_err(FileError::at("write", &self.path))?;
        } else {
            fs::remove_file(&partial).map_err(FileError::at("remove", &partial))?;
        }
        written
    }

    async fn fill(
        &self,
        mut file: &File,
        state: &dyn ReadState,
        catalog: &Catalog,
        meter: &WorkMeter,
    ) -> Result<bool, OffsiteError> {
        let (content, mut size) = (self.content, 0_u64);
        let record = require(state, &ContentKey { content })?;
        let mut append = |bytes: &[u8]| {
            size += bytes.len() as u64;
            meter.advance(bytes.len() as u64);
            file.write_all(bytes).map_err(FileError::at("write", &self.path))
        };
        if record.inlined {
            append(&state.get(Family::Inline, &keys::inline(content))?.unwrap_or_default())?;
        }
        for part in 0..record.chunks.div_ceil(MANIFEST_PART_CHUNKS as u64) {
            let chunks = match record.manifest.is_empty() {
                true => require(state, &ManifestKey { content, part })?.chunks,
                false => record.manifest.clone(),
            };
            let reads = stream::iter(chunks).map(|listed| async move {
                let chunk = ChunkId(instance_id(&listed.chunk.unwrap_or_default()));
                let stored = require(state, &ChunkKey { chunk })?;
                catalog.chunk(&stored).await
            });
            let mut reads = reads.buffered(catalog.target.location.packs_in_flight());
            while let Some(found) = reads.try_next().await? {
                let Some(bytes) = found else { return Ok(false) };
                append(&bytes)?;
            }
        }
        Ok(size == record.size)
    }

    fn publish(&self, file: &File, partial: &Path) -> std::io::Result<()> {
        file.set_modified(UNIX_EPOCH + Duration::from_micros(self.mtime_micros))?;
        // Two names are the same on a file system that ignores case, for example.
        let mut path = self.path.clone();
        while path.try_exists()? {
            path.as_mut_os_string().push("~");
        }
        fs::rename(partial, path)
    }
}

/// Returns the path of a name in a folder. A name that cannot be a file's is replaced by one with
/// its hash, so the path never leaves the folder.
pub(super) fn child_path(folder: &Path, name: &str) -> PathBuf {
    if name.len() <= NAME_BYTES_MAX && skep_metadata::state::name::fault(name).is_none() {
        return folder.join(name);
    }
    let letters: Vec<char> = name.replace(['/', '\0'], "_").chars().collect();
    let (start, rest) = letters.split_at(letters.len().min(45));
    let (start, end) = (String::from_iter(start), &rest[rest.len().saturating_sub(12)..]);
    folder.join(format!("{start}~{}~{}", hex(&hash(name.as_bytes())[..8]), String::from_iter(end)))
}

/// Reads a record that another one refers to.
pub(super) fn require<K: StateKey>(
    state: &dyn ReadState,
    key: &K,
) -> Result<K::Record, StateError> {
    read::get(state, key)?.ok_or_else(|| StateError::corrupt(format!("a missing {:?}", K::KIND)))
}
