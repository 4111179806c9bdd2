//! Interprets the text fields of a job record: its kind, its client-facing name and its parameters.

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::JobRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::submitted::{StoredConditions, StoredPrecondition};

/// The kinds of job that this version can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobKind {
    /// Copies entries.
    Copy,
    /// Moves entries.
    Move,
    /// Records a deletion that has already happened.
    Delete,
    /// Records a restore from the recycle bin that has already happened.
    Recycled,
    /// Restores a file or folder to a past instant.
    Restore,
    /// Records the request to resynchronise a datasource, which needs no work.
    Resync,
}

impl JobKind {
    /// Returns the name stored in the job record.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Copy => "copy",
            Self::Move => "move",
            Self::Delete => "delete",
            Self::Recycled => "restore",
            Self::Restore => "restore-instant",
            Self::Resync => "datasource-resync",
        }
    }

    /// Returns false if the job only records a change that has already happened.
    pub(crate) fn has_work(self) -> bool {
        !matches!(self, Self::Delete | Self::Recycled | Self::Resync)
    }

    pub(crate) fn of(job: &JobRecord) -> Option<Self> {
        if let Some(named) = [UNDO, FROM_BIN].iter().find(|it| it.name == job.name) {
            return Some(named.kind);
        }
        [Self::Copy, Self::Move, Self::Delete, Self::Recycled, Self::Restore, Self::Resync]
            .into_iter()
            .find(|kind| kind.name() == job.name)
    }
}

/// The name that a job is stored under, and the kind by which it is limited and scheduled.
#[derive(Clone, Copy)]
pub(super) struct NamedKind {
    pub(super) kind: JobKind,
    pub(super) name: &'static str,
}

pub(super) const UNDO: NamedKind = NamedKind { kind: JobKind::Restore, name: "undo" };
pub(super) const FROM_BIN: NamedKind =
    NamedKind { kind: JobKind::Restore, name: "restore-recycled" };

impl From<JobKind> for NamedKind {
    fn from(kind: JobKind) -> Self {
        Self { kind, name: kind.name() }
    }
}

/// Returns a job's client-facing id: a prefix for its kind, followed by its UUID.
///
/// Public: it is a pure function of a record that the caller may see.
#[must_use]
pub fn job_name(job: &JobRecord) -> String {
    let prefix = match JobKind::of(job) {
        Some(JobKind::Copy | JobKind::Move) => "copy-move",
        Some(JobKind::Delete) => "delete",
        Some(JobKind::Recycled | JobKind::Restore) => "restore",
        Some(JobKind::Resync) => "resync-ds",
        None => "job",
    };
    format!("{prefix}-{}", RecordId::try_from(job.id.as_ref()).unwrap_or_default())
}

/// Parses a client-facing job id.
///
/// Public: it is a pure function.
#[must_use]
pub fn parse_job_name(name: &str) -> Option<RecordId> {
    let start = name.len().checked_sub(36)?;
    let uuid = name.get(start..)?;
    uuid.parse().ok()
}

/// The parameters of copies and moves, in the form clients send them and records keep them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferParameters {
    /// The paths to copy or move.
    #[serde(default)]
    pub nodes: Vec<String>,
    /// The entry id that each path in `nodes` must have. An empty or missing id matches every
    /// entry.
    #[serde(default, rename = "nodeIds", skip_serializing_if = "Vec::is_empty")]
    pub node_ids: Vec<String>,
    /// The target path.
    #[serde(default)]
    pub target: String,
    /// True if `target` is the folder to put the items into.
    #[serde(default, rename = "targetParent")]
    pub target_parent: bool,
    /// The id of the folder that gets the items, or an empty string. Clients send it as
    /// `targetFolderId`, and the server looks it up if they do not.
    #[serde(default, alias = "targetFolderId", skip_serializing_if = "String::is_empty")]
    pub target_folder: String,
    /// Replaces an existing target atomically.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overwrite: bool,
    /// The precondition on the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<StoredPrecondition>,
    /// The precondition on the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_condition: Option<StoredPrecondition>,
    /// Set if the job moves a home to its heir. Only a hand-over sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) home_move: Option<super::HomeMove>,
    /// Set if the job copies the past of a home. Only the operator's restore sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) home_copy: Option<super::homes::home_past::HomeCopy>,
    /// The lock tokens and state conditions of the original request.
    #[serde(default, skip_serializing_if = "StoredConditions::is_nothing")]
    pub(crate) submitted: StoredConditions,
}

impl TransferParameters {
    /// Serializes the parameters for storage.
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain strings and a bool have a JSON form")
    }

    /// Parses the parameters from JSON.
    ///
    /// Public: it is a pure function.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] with the parse error.
    pub fn from_json(text: &str) -> Result<Self, Failure> {
        serde_json::from_str(text).map_err(|error| {
            Failure::new(ErrorCode::BadRequest, format!("JsonParameters: {error}"))
        })
    }
}

/// The stored parameters of a restore to a past instant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreParameters {
    /// The path to restore.
    pub node: String,
    /// The path that its entry had at that time, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) former: Option<String>,
    /// The stamp to restore it to.
    pub at: u64,
    /// Allows contents to enter cells and links that were created after `at`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub into_shares: bool,
    /// The user in whose home `node` was at that time. Only the operator's restore sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) home_of: Option<[u8; 16]>,
    /// True if the operator restores a bucket, in which no user may have a right.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) by_operator: bool,
    /// The lock tokens and state conditions of the original request.
    #[serde(default, skip_serializing_if = "StoredConditions::is_nothing")]
    pub(crate) submitted: StoredConditions,
}

impl RestoreParameters {
    /// Serializes the parameters for storage.
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a string and a number have a JSON form")
    }

    /// Parses stored parameters.
    pub(crate) fn from_json(text: &str) -> Result<Self, Failure> {
        serde_json::from_str(text).map_err(|error| {
            Failure::new(
                ErrorCode::Internal,
                format!("the job's parameters cannot be read: {error}"),
            )
        })
    }
}

/// Derives an id from a job and one of its steps, so that a retry produces the same id.
pub(crate) fn derived_id(job: RecordId, item: usize, purpose: &str, about: &[u8]) -> [u8; 16] {
    let mut text = Vec::with_capacity(64);
    text.extend_from_slice(b"skep job id 1");
    text.extend_from_slice(&job.0);
    text.extend_from_slice(&u64::try_from(item).expect("an index fits 64 bits").to_be_bytes());
    text.extend_from_slice(purpose.as_bytes());
    text.push(0);
    text.extend_from_slice(about);
    let hash = digest(&SHA256, &text);
    let head = hash
        .as_ref()
        .get(..16)
        .and_then(|head| <[u8; 16]>::try_from(head).ok())
        .expect("SHA-256 has 32 bytes");
    uuid::Builder::from_random_bytes(head).into_uuid().into_bytes()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skep_metadata::wire::meta::v1::JobRecord;
    use skep_placement::ids::RecordId;

    use super::{TransferParameters, derived_id, job_name, parse_job_name};

    #[test]
    fn names_carry_the_id_and_the_prefix_clients_expect() {
        let job = JobRecord {
            id: Bytes::copy_from_slice(&[1; 16]),
            name: "move".to_owned(),
            ..JobRecord::default()
        };
        assert_eq!(job_name(&job), "copy-move-01010101-0101-0101-0101-010101010101");
        assert_eq!(parse_job_name(&job_name(&job)), Some(RecordId([1; 16])));
        for bad in ["", "copy-move-", "copy-move-0101", "éééééééééééééééééééé"]
        {
            assert_eq!(parse_job_name(bad), None, "{bad}");
        }
    }

    #[test]
    fn parameters_are_read_as_clients_send_them() {
        let parsed = TransferParameters::from_json(
            r#"{"target":"ws/b","nodes":["ws/a"],"targetParent":true}"#,
        )
        .expect("read");
        let expected = TransferParameters {
            nodes: vec!["ws/a".to_owned()],
            target: "ws/b".to_owned(),
            target_parent: true,
            ..TransferParameters::default()
        };
        assert_eq!(parsed, expected);
        assert_eq!(parsed.to_json(), r#"{"nodes":["ws/a"],"target":"ws/b","targetParent":true}"#);
        assert_eq!(TransferParameters::from_json(&parsed.to_json()).expect("read"), parsed);
        assert!(
            TransferParameters::from_json("{\"nodes\":7}")
                .expect_err("refused")
                .detail
                .contains("JsonParameters")
        );
    }

    #[test]
    fn derived_ids_depend_on_every_part_and_stay_the_same() {
        let id = |item, purpose, about: &[u8]| derived_id(RecordId([1; 16]), item, purpose, about);
        assert_eq!(id(0, "hidden", b""), id(0, "hidden", b""));
        assert_ne!(id(0, "hidden", b""), id(1, "hidden", b""));
        assert_ne!(id(0, "hidden", b""), id(0, "folder", b""));
        assert_ne!(id(0, "folder", b"a"), id(0, "folder", b"b"));
        assert_eq!(RecordId(id(0, "hidden", b"")).to_string().len(), 36);
    }
}
