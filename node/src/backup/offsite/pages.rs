//! Cuts the rows of a group into pages that mostly stay the same from one backup to the next.
//!
//! A row decides by itself if it ends a page, so a changed row changes only the page around it.

use prost::Message;
use skep_cluster::admin_wire::{BackupPage, BackupRow};
use skep_metadata::keys::{ChunkKey, StateKey};
use skep_metadata::store::{Family, StateError};
use skep_metadata::wire::meta::v1::ChunkRecord;
use skep_placement::chunk::hash;

use super::limits::{PAGE_BYTES_MAX, PAGE_BYTES_MEAN};

/// The page that is being filled.
#[derive(Default)]
pub(super) struct PageCutter {
    page: BackupPage,
    filled_bytes: usize,
}

impl PageCutter {
    /// Takes the next rows, and returns the pages that they complete.
    pub(super) fn push(&mut self, rows: BackupPage) -> Vec<BackupPage> {
        let mut pages = Vec::new();
        if rows.family != self.page.family {
            pages.extend(self.cut());
        }
        for row in rows.rows {
            let ([a, b, c, ..], bytes) = (hash(&row.key), row.key.len() + row.value.len());
            let is_end = u32::from_le_bytes([a, b, c, 0]) as usize % PAGE_BYTES_MEAN < bytes;
            self.page.family = rows.family;
            self.page.rows.push(row);
            self.filled_bytes += bytes;
            if is_end || self.filled_bytes >= PAGE_BYTES_MAX {
                pages.extend(self.cut());
            }
        }
        pages
    }

    /// Ends the page, and returns it unless it is empty.
    pub(super) fn cut(&mut self) -> Option<BackupPage> {
        Some(std::mem::take(self).page).filter(|page| !page.rows.is_empty())
    }
}

/// Returns true if a row of this column family has the kind `K`.
pub(super) fn is_of_kind<K: StateKey>(family: u32, row: &BackupRow) -> bool {
    Family::ALL.get(family as usize) == Some(&K::FAMILY) && row.key.first() == Some(&K::NUMBER)
}

pub(super) fn decode<M: Message + Default>(row: &BackupRow) -> Result<M, StateError> {
    M::decode(row.value.clone()).map_err(|error| StateError::corrupt(error.to_string()))
}

/// Returns the chunk records among the rows of a page.
pub(super) fn chunks(page: &BackupPage) -> Result<Vec<(ChunkKey, ChunkRecord)>, StateError> {
    let rows = page.rows.iter().filter(|row| is_of_kind::<ChunkKey>(page.family, row));
    rows.map(|row| Ok((ChunkKey::from_bytes(&row.key)?, decode(row)?))).collect()
}
