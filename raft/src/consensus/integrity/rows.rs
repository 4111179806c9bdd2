//! Reads all rows of a state from its files, which also verifies the store's checksums.

use std::io;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::keys::KeyKind;
use skep_metadata::store::{Direction, Family, ReadState, StateError};
use skep_placement::chunk::FileHasher;

use super::blocking;
use crate::consensus::context::Context;
use crate::consensus::replica::snapshot::SnapshotFolder;

/// Returns the hash of all rows in a checkpoint. Fails if a row is unreadable or the node stops.
pub(super) async fn hash(context: &Context, folder: Arc<SnapshotFolder>) -> io::Result<Bytes> {
    let (stores, stop) = (Arc::clone(&context.options.stores), context.stop.subscribe());
    blocking(move || {
        let state = stores.peek(folder.path()).map_err(io::Error::other)?;
        let mut hasher = FileHasher::new();
        for family in Family::ALL {
            for row in state.scan(family, Bound::Unbounded, Bound::Unbounded, Direction::Forward) {
                if *stop.borrow() {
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
    })
    .await
}

/// Reads the system group's rows, except for the audit log, which can be large. Blocks.
pub(super) fn read_system(state: &dyn ReadState) -> Result<(), StateError> {
    let audit = KeyKind::Audit.number();
    state.count(Family::Meta, Bound::Unbounded, Bound::Excluded(&[audit]))?;
    state.count(Family::Meta, Bound::Included(&[audit + 1]), Bound::Unbounded)?;
    Ok(())
}
