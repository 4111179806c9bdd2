//! Reads all rows of a state from its files, which also verifies the store's checksums.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use skep_metadata::keys::KeyKind;
use skep_metadata::store::{Direction, Family, ReadState, StateError};
use skep_placement::chunk::FileHasher;
use tokio::sync::watch;

use super::blocking;
use crate::consensus::context::Context;
use crate::consensus::replica::snapshot::{SnapshotFolder, read_applied};
use crate::options::MetadataOptions;
use crate::store::StoreFactory;
use crate::types::SnapshotMeta;

/// Returns the hash of all rows in a checkpoint. Fails if a row is unreadable or the node stops.
pub(super) async fn hash(context: &Context, folder: Arc<SnapshotFolder>) -> io::Result<Bytes> {
    let reader = RowReader::of(context);
    blocking(move || {
        reader.hash(reader.stores.peek(folder.path()).map_err(io::Error::other)?.as_ref())
    })
    .await
}

/// A reader of whole states. Its methods block, and fail as soon as the node stops.
pub(crate) struct RowReader {
    stores: Arc<dyn StoreFactory>,
    stop: watch::Receiver<bool>,
}

impl RowReader {
    pub(super) fn of(context: &Context) -> Self {
        Self { stores: Arc::clone(&context.options.stores), stop: context.stop.subscribe() }
    }

    /// Returns a reader for the folders of a stopped node.
    pub(crate) fn offline(options: &MetadataOptions) -> Self {
        Self { stores: Arc::clone(&options.stores), stop: watch::channel(false).1 }
    }

    /// Reads every row of the state in a folder, and returns its applied position.
    pub(crate) fn verify(&self, folder: &Path) -> io::Result<SnapshotMeta> {
        let state = self.stores.peek(folder).map_err(io::Error::other)?;
        self.hash(state.as_ref())?;
        read_applied(state.as_ref())
    }

    /// Like [`Self::verify`], but tries to read only these files, because the others are verified.
    pub(super) fn verify_files(
        &self,
        folder: &Path,
        files: &BTreeSet<PathBuf>,
    ) -> io::Result<SnapshotMeta> {
        let scratch = folder.join("scratch");
        fs::create_dir(&scratch)?;
        let verified = self.stores.verify_files(folder, files, &scratch, &|| *self.stop.borrow());
        fs::remove_dir_all(scratch)?;
        fs::File::open(folder)?.sync_all()?;
        if let Err(error) = verified {
            tracing::info!(%error, "cannot verify the new files of a copy, so all are read");
            return self.verify(folder);
        }
        read_applied(self.stores.peek(folder).map_err(io::Error::other)?.as_ref())
    }

    fn hash(&self, state: &dyn ReadState) -> io::Result<Bytes> {
        let mut hasher = FileHasher::new();
        for family in Family::ALL {
            for row in state.scan(family, Bound::Unbounded, Bound::Unbounded, Direction::Forward) {
                if *self.stop.borrow() {
                    return Err(io::Error::other("this node is shutting down"));
                }
                let (key, value) = row.map_err(io::Error::other)?;
                hasher.update(&[family as u8]);
                for part in [key, value] {
                    hasher.update(&(part.len() as u64).to_le_bytes());
                    hasher.update(&part);
                }
            }
        }
        Ok(Bytes::copy_from_slice(&hasher.hash()))
    }
}

/// Reads the system group's rows, except for the audit log, which can be large. Blocks.
pub(super) fn read_system(state: &dyn ReadState) -> Result<(), StateError> {
    let audit = KeyKind::Audit.number();
    state.count(Family::Meta, Bound::Unbounded, Bound::Excluded(&[audit]))?;
    state.count(Family::Meta, Bound::Included(&[audit + 1]), Bound::Unbounded)?;
    Ok(())
}
