//! The folder of a backup: a file of rows for each group, and a manifest.
//!
//! Invariant: the manifest is written last, so a folder that has one holds a complete backup.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_metadata::store::{Changes, Family, StateError};
use skep_placement::ids::GroupId;

use super::BackupError;
use super::message_file::{MessageReader, MessageWriter};
use crate::admin_rpc::wire::BackupPage;
use crate::durable_file::{self, FileError, MODE_SECRET};
use crate::folder_format::FORMAT;

const MANIFEST: &str = "skep-backup.json";
const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// A backup. Its serialized form is the manifest.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Backup {
    #[serde(skip)]
    folder: PathBuf,
    format: u32,
    pub(crate) cluster: String,
    /// Microseconds since the Unix epoch.
    pub(crate) made_at: u64,
    pub(crate) groups: Vec<BackedUpGroup>,
}

/// The manifest's entry for one file of rows.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackedUpGroup {
    pub(crate) id: u64,
    pub(crate) name: String,
    pub(crate) rows: usize,
    pub(crate) crc32c: u32,
}

impl Backup {
    /// Begins a backup in a new or empty folder.
    pub(crate) fn begin(folder: &Path) -> Result<Self, BackupError> {
        durable_file::create_folder(folder)?;
        if fs::read_dir(folder).map_err(FileError::at("list", folder))?.next().is_some() {
            return Err(BackupError::NotEmpty(folder.to_owned()));
        }
        Ok(Self { folder: folder.to_owned(), format: FORMAT, ..Self::default() })
    }

    pub(crate) fn create_rows(&self, group: GroupId) -> Result<MessageWriter, FileError> {
        MessageWriter::create(self.rows_path(group))
    }

    /// Writes the manifest.
    pub(crate) fn finish(&self) -> Result<(), FileError> {
        durable_file::sync_folder(&self.folder).map_err(FileError::at("sync", &self.folder))?;
        let text = serde_json::to_vec_pretty(self).expect("plain fields always serialize");
        durable_file::write(&self.folder.join(MANIFEST), &text, MODE_SECRET)
    }

    pub(crate) fn open(folder: &Path) -> Result<Self, BackupError> {
        let path = folder.join(MANIFEST);
        let text = durable_file::read(&path, MANIFEST_BYTES_MAX)?;
        let text = text.ok_or_else(|| BackupError::Incomplete(folder.to_owned()))?;
        match serde_json::from_slice::<Self>(&text) {
            Ok(found) if found.format == FORMAT => Ok(Self { folder: folder.to_owned(), ..found }),
            Ok(_) | Err(_) => Err(BackupError::Damaged(path)),
        }
    }

    /// Passes the rows of a group to `take`, page by page. The caller may trust the rows only if
    /// the whole call succeeds.
    pub(super) fn read_rows(
        &self,
        group: GroupId,
        take: impl Fn(Changes) -> Result<(), StateError>,
    ) -> Result<(), BackupError> {
        let mut file = MessageReader::open(self.rows_path(group))?;
        while let Some(page) = file.read::<BackupPage>()? {
            let family = *Family::ALL.get(page.family as usize).ok_or_else(|| file.damaged())?;
            let mut changes = Changes::new();
            page.rows.into_iter().for_each(|row| changes.put(family, row.key, row.value));
            take(changes)?;
        }
        let is_it = |listed: &BackedUpGroup| (listed.id, listed.crc32c) == (group.0, file.checksum);
        if self.groups.iter().any(is_it) { Ok(()) } else { Err(file.damaged()) }
    }

    /// Returns the folder in which a restore collects the nodes' inventories.
    pub(crate) fn inventories(&self) -> PathBuf {
        self.folder.join("inventories")
    }

    fn rows_path(&self, group: GroupId) -> PathBuf {
        self.folder.join(format!("group-{group}.rows"))
    }
}
