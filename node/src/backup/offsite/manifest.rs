//! The manifest, whose presence makes a backup complete. Its fields are only ever added to.

use bytes::Bytes;
use prost::Message;
use serde::Serialize;
use time::OffsetDateTime;
use time::macros::format_description;

use super::errors::OffsiteError;
use super::target::{BACKUPS, BackupTarget};

/// The description of one backup.
#[derive(Clone, Message)]
pub(crate) struct BackupManifest {
    #[prost(message, required, tag = "1")]
    pub(crate) summary: BackupSummary,
    #[prost(message, repeated, tag = "2")]
    pub(super) groups: Vec<ManifestGroup>,
    /// The level that a release must support to understand the rows.
    #[prost(uint32, tag = "3")]
    pub(super) level: u32,
}

/// The facts about a backup that operators see.
#[derive(Clone, Message, Serialize)]
pub(crate) struct BackupSummary {
    /// The time of the snapshots in UTC, in a form that sorts.
    #[prost(string, tag = "1")]
    pub(crate) id: String,
    /// The same time, in seconds since the Unix epoch.
    #[prost(uint64, tag = "2")]
    pub(crate) made_at: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) chunks: u64,
    /// The size of all rows and chunks.
    #[prost(uint64, tag = "4")]
    pub(crate) total_bytes: u64,
    #[prost(uint64, tag = "5")]
    pub(crate) copied_chunks: u64,
    /// The size of the packs that the run added.
    #[prost(uint64, tag = "6")]
    pub(crate) copied_bytes: u64,
    /// The chunks that the backup lacks, because the cluster had lost them.
    #[prost(uint64, tag = "7")]
    pub(crate) unreadable_chunks: u64,
}

/// The rows of one Raft group.
#[derive(Clone, Message)]
pub(super) struct ManifestGroup {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "3")]
    pub(super) pages: Vec<ManifestPage>,
}

/// A reference to a page of rows.
#[derive(Clone, Message)]
pub(super) struct ManifestPage {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) blob: Bytes,
    /// True if the page has chunk records, and so refers to further blobs.
    #[prost(bool, tag = "2")]
    pub(super) has_chunks: bool,
}

/// A backup in the list of a target.
#[derive(Debug, Serialize)]
pub(crate) struct ListedBackup {
    #[serde(flatten)]
    pub(crate) summary: BackupSummary,
    /// True if the manifest is unreadable, so that only the id is known.
    pub(crate) damaged: bool,
}

impl BackupSummary {
    pub(super) fn at(micros: u64) -> Self {
        let form =
            format_description!("[year][month][day]-[hour][minute][second]-[subsecond digits:6]");
        let moment = OffsetDateTime::UNIX_EPOCH + std::time::Duration::from_micros(micros);
        let id = moment.format(&form).expect("a moment has all these parts");
        Self { id, made_at: micros / 1_000_000, ..Self::default() }
    }
}

impl BackupManifest {
    /// Reads the backup with this id, or the newest one.
    pub(crate) async fn read(
        target: &BackupTarget,
        id: Option<&str>,
    ) -> Result<Self, OffsiteError> {
        let id = match id {
            Some(id) => id.to_owned(),
            None => ids(target).await?.pop().ok_or(OffsiteError::NoBackup)?,
        };
        let name = object_name(&id);
        let Some(sealed) = target.get(&name).await? else {
            return Err(OffsiteError::UnknownBackup(id));
        };
        let plain = target.key.open(name.as_bytes(), sealed);
        let manifest = plain.and_then(|plain| Self::decode(plain).ok());
        let manifest = manifest.ok_or(OffsiteError::DamagedManifest(id))?;
        if manifest.level > skep_metadata::level::Level::NEWEST.0 {
            return Err(OffsiteError::Format(manifest.level));
        }
        Ok(manifest)
    }

    /// Lists all backups, oldest first.
    pub(crate) async fn list(target: &BackupTarget) -> Result<Vec<ListedBackup>, OffsiteError> {
        let mut listed = Vec::new();
        for id in ids(target).await? {
            listed.push(match Self::read(target, Some(&id)).await {
                Ok(manifest) => ListedBackup { summary: manifest.summary, damaged: false },
                Err(OffsiteError::DamagedManifest(id)) => {
                    let summary = BackupSummary { id, ..BackupSummary::default() };
                    ListedBackup { summary, damaged: true }
                }
                Err(error) => return Err(error),
            });
        }
        Ok(listed)
    }

    pub(super) async fn write(&self, target: &BackupTarget) -> Result<(), OffsiteError> {
        let name = object_name(&self.summary.id);
        target.put(&name, target.key.seal(name.as_bytes(), &self.encode_to_vec()).into()).await
    }
}

pub(super) fn object_name(id: &str) -> String {
    format!("{BACKUPS}/{id}")
}

/// Returns the sorted ids, without the stray files that other programs leave in folders.
async fn ids(target: &BackupTarget) -> Result<Vec<String>, OffsiteError> {
    let mut names = target.names(BACKUPS).await?;
    names.retain(|name| name.chars().all(|it| it.is_ascii_digit() || it == '-'));
    Ok(names)
}
