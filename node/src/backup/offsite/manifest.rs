//! The manifest, whose presence makes a backup complete. Its fields are only ever added to.
//!
//! Invariant: **backups are ordered by their numbers, never by a clock.** The number is part of the
//! object's name, so a damaged manifest keeps its place. Backups of equal number are ordered by
//! time: those without one, which count as 0, and those of overlapping runs.

use bytes::Bytes;
use prost::Message;
use serde::Serialize;
use skep_metadata::level::Level;
use time::OffsetDateTime;
use time::macros::format_description;

use super::errors::OffsiteError;
use super::target::{BACKUPS, BackupTarget};

/// The parts of an id that give the time: the day, the time of day and the microseconds.
const TIME_PARTS: usize = 3;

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
    /// True if the cluster is encrypted at rest, so that a restored one must be too.
    #[prost(bool, tag = "420")]
    pub(crate) encrypted: bool,
}

/// The facts about a backup that operators see.
#[derive(Clone, Message, Serialize)]
pub(crate) struct BackupSummary {
    /// The time of the snapshots in UTC, followed by the number unless that is 0.
    #[prost(string, tag = "1")]
    pub(crate) id: String,
    /// The time of the snapshots, in seconds since the Unix epoch.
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
    /// The place in the order of the target's backups.
    #[prost(uint64, tag = "8")]
    pub(crate) number: u64,
}

/// The place of a backup in the order of its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BackupNumber(pub(super) u64);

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
    /// True if the manifest is unreadable, so that only the id and the number are known.
    pub(crate) damaged: bool,
}

impl BackupSummary {
    pub(super) fn new(number: BackupNumber, micros: u64) -> Self {
        let form =
            format_description!("[year][month][day]-[hour][minute][second]-[subsecond digits:6]");
        let moment = OffsetDateTime::UNIX_EPOCH + std::time::Duration::from_micros(micros);
        let time = moment.format(&form).expect("a moment has all these parts");
        let BackupNumber(number) = number;
        let id = if number == 0 { time } else { format!("{time}-{number}") };
        Self { id, made_at: micros / 1_000_000, number, ..Self::default() }
    }
}

impl BackupNumber {
    /// Returns the target's highest number. The cluster cannot count, because a restore rewinds
    /// it. Call this before the snapshots, so that a slow run never outranks a later one.
    pub(crate) async fn highest(target: &BackupTarget) -> Result<Self, OffsiteError> {
        Ok(ids(target).await?.last().map_or(Self(0), |id| Self::of(id)))
    }

    /// Returns the number for the next backup.
    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    fn of(id: &str) -> Self {
        Self(id.split('-').nth(TIME_PARTS).and_then(|number| number.parse().ok()).unwrap_or(0))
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
        let open = |sealed| Self::decode(target.key.open(name.as_bytes(), sealed)?).ok();
        let Some(manifest) = target.read(&name, None, open).await? else {
            return Err(match target.get(&name).await? {
                Some(_) => OffsiteError::DamagedManifest(id),
                None => OffsiteError::UnknownBackup(id),
            });
        };
        if manifest.level > Level::NEWEST.0 {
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
                    let BackupNumber(number) = BackupNumber::of(&id);
                    let summary = BackupSummary { id, number, ..BackupSummary::default() };
                    ListedBackup { summary, damaged: true }
                }
                Err(error) => return Err(error),
            });
        }
        Ok(listed)
    }

    pub(super) async fn write(&self, target: &BackupTarget) -> Result<(), OffsiteError> {
        let name = object_name(&self.summary.id);
        let sealed = target.key.seal(name.as_bytes(), &self.encode_to_vec());
        target.put(&name, sealed.clone().into()).await?;
        target.confirm(&name, None, sealed).await
    }
}

pub(super) fn object_name(id: &str) -> String {
    format!("{BACKUPS}/{id}")
}

/// Returns the ids, oldest first, without the stray files that other programs leave in folders.
pub(super) async fn ids(target: &BackupTarget) -> Result<Vec<String>, OffsiteError> {
    let mut names = target.names(BACKUPS).await?;
    names.retain(|name| name.chars().all(|it| it.is_ascii_digit() || it == '-'));
    // The sort is stable, and the names are in the order of their times.
    names.sort_by_key(|id| BackupNumber::of(id));
    Ok(names)
}
