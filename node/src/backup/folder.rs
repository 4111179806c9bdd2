//! The folder of a backup: a file of rows for each group, and a manifest.
//!
//! Invariant: the manifest is written last, so a folder that has one holds a complete backup.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_cipher::DiskKey;
use skep_cluster::admin_wire::BackupPage;
use skep_cluster::encryption;
use skep_cluster::encryption::AtRest;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_SECRET};
use skep_devices::folder_format::{FORMAT, format_at, level_of};
use skep_metadata::keys::{FormatKey, StateKey};
use skep_metadata::level::Level;
use skep_metadata::store::{Changes, Family, MemoryStore, StateError, StateStore};
use skep_placement::ids::GroupId;

use super::BackupError;
use super::message_file::{MessageReader, MessageWriter};

const MANIFEST: &str = "skep-backup.json";
const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// A backup. Its serialized form is the manifest.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Backup {
    #[serde(skip)]
    folder: PathBuf,
    /// The key of the folder's files, or `None` if they are plain or not unlocked yet.
    #[serde(skip)]
    pub(super) file_key: Option<DiskKey>,
    format: u32,
    /// Present only if the cluster is encrypted, which it then is after a restore too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key_fingerprint: Option<String>,
    pub(crate) cluster: String,
    /// Microseconds since the Unix epoch.
    pub(crate) made_at: u64,
    pub(crate) groups: Vec<BackedUpGroup>,
}

/// Only the format field. It is parsed first, so that a newer format is not reported as damage.
#[derive(Deserialize)]
struct ManifestFormat {
    format: u32,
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
    /// Begins a backup in a new or empty folder. An encrypted cluster gives its key.
    pub(crate) fn begin(folder: &Path, key: Option<DiskKey>) -> Result<Self, BackupError> {
        durable_file::create_folder(folder)?;
        if fs::read_dir(folder).map_err(FileError::at("list", folder))?.next().is_some() {
            return Err(BackupError::NotEmpty(folder.to_owned()));
        }
        Ok(Self {
            folder: folder.to_owned(),
            format: if key.is_some() { format_at(encryption::LEVEL) } else { FORMAT },
            key_fingerprint: key.as_ref().map(encryption::fingerprint),
            file_key: key,
            ..Self::default()
        })
    }

    /// Returns the way in which the backup's cluster stores its files.
    pub(crate) fn at_rest(&self) -> AtRest {
        AtRest::encrypted_if(self.key_fingerprint.is_some())
    }

    /// Makes the rows of an opened backup readable. Only an encrypted one needs the key file.
    pub(crate) fn unlock(mut self, key_file: &Path) -> Result<Self, BackupError> {
        if let Some(expected) = &self.key_fingerprint {
            self.file_key = Some(encryption::unlock(&self.folder, expected, key_file)?.disk_key());
        }
        Ok(self)
    }

    pub(crate) fn create_rows(&self, group: GroupId) -> Result<MessageWriter, FileError> {
        MessageWriter::create(self.rows_path(group), self.file_key.as_ref())
    }

    pub(super) fn open_rows(&self, group: GroupId) -> Result<MessageReader, BackupError> {
        MessageReader::open(self.rows_path(group), self.file_key.as_ref())
    }

    /// Removes the rows that a failed attempt has written.
    pub(crate) fn start_over(&mut self) -> Result<(), FileError> {
        self.groups.clear();
        let files = fs::read_dir(&self.folder).map_err(FileError::at("list", &self.folder))?;
        for path in files.flatten().map(|file| file.path()) {
            if path.extension().is_some_and(|extension| extension == "rows") {
                fs::remove_file(&path).map_err(FileError::at("remove", &path))?;
            }
        }
        Ok(())
    }

    /// Returns the level that a release must support to restore this backup.
    pub(crate) fn level(&self) -> Level {
        level_of(self.format).expect("the format was checked when it was set")
    }

    /// Raises the backup's level to that of a group, if this page of its rows has that level.
    pub(crate) fn note_level(&mut self, page: &BackupPage) -> Result<(), BackupError> {
        let (key, family) = (FormatKey {}.to_bytes(), FormatKey::FAMILY);
        if Family::ALL.get(page.family as usize) == Some(&family)
            && let Some(row) = page.rows.iter().find(|row| row.key == key)
        {
            let (store, mut changes) = (MemoryStore::new(), Changes::new());
            changes.put(family, key, row.value.clone());
            store.commit(changes)?;
            self.format = format_at(Level::of(store.snapshot().as_ref())?.max(self.level()));
        }
        Ok(())
    }

    /// Writes the manifest. It is plain, so that of an encrypted backup names no datasource.
    pub(crate) fn finish(mut self) -> Result<(), FileError> {
        if self.file_key.is_some() {
            self.groups.iter_mut().for_each(|group| group.name.clear());
        }
        durable_file::sync_folder(&self.folder).map_err(FileError::at("sync", &self.folder))?;
        let text = serde_json::to_vec_pretty(&self).expect("plain fields always serialize");
        durable_file::write(&self.folder.join(MANIFEST), &text, MODE_SECRET)
    }

    pub(crate) fn open(folder: &Path) -> Result<Self, BackupError> {
        let path = folder.join(MANIFEST);
        let text = durable_file::read(&path, MANIFEST_BYTES_MAX)?;
        let text = text.ok_or_else(|| BackupError::Incomplete(folder.to_owned()))?;
        let damaged = |_malformed| BackupError::Damaged(path.clone());
        let ManifestFormat { format } = serde_json::from_slice(&text).map_err(damaged)?;
        if level_of(format).is_none() {
            return Err(BackupError::Format { folder: folder.to_owned(), found: format });
        }
        Ok(Self { folder: folder.to_owned(), ..serde_json::from_slice(&text).map_err(damaged)? })
    }

    /// Passes the rows of a group to `take`, page by page. The caller may trust the rows only if
    /// the whole call succeeds.
    pub(super) fn read_rows(
        &self,
        group: GroupId,
        take: impl Fn(Changes) -> Result<(), StateError>,
    ) -> Result<(), BackupError> {
        let mut file = self.open_rows(group)?;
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
