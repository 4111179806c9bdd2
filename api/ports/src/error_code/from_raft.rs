//! Converts metadata and chunk I/O errors into client-facing failures.

use skep_admission::Limit;
use skep_metadata::store::StateError;
use skep_metadata::wire::meta::v1::{Rejection, RejectionCode};
use skep_raft::errors::{ProposeError, QueryError};

use super::{AuditRule, ErrorCode, Failure};
use crate::{BodyError, WriteError};

const ALREADY_COMMITTED: &str = "this content was already committed; \
    check whether the file exists before you send it again";
const WORKSPACES_OVERLAP: &str = "two workspaces would show the same files, \
    so access to one would also expose the other; \
    choose another folder, or allow the overlap";
const HOLDS_WORKSPACE: &str = "a workspace would lose its folder, or lie inside another one; \
    delete the workspace first, or leave this folder where it is";

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Unavailable { why, retry_after } => Self::new(
                ErrorCode::Unavailable,
                format!("the metadata cannot be read now: {why}; try again"),
            )
            .retry_after(retry_after),
            QueryError::TooLarge => Self::new(ErrorCode::TooLarge, error.to_string()),
            QueryError::NoSuchGroup(group) => Self::new(
                ErrorCode::NotFound,
                format!("there is no datasource with the number {group}"),
            ),
        }
    }
}

impl From<StateError> for Failure {
    fn from(error: StateError) -> Self {
        if error == StateError::TooManyReads {
            let why =
                "this request involves too many shares, members or teams; ask for less at once";
            return Self::new(ErrorCode::TooLarge, why);
        }
        tracing::error!(%error, "the metadata of this node cannot be read");
        Self::new(
            ErrorCode::Internal,
            "the metadata of this node cannot be read; see the node's log for details",
        )
    }
}

impl From<ProposeError> for Failure {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Rejected(rejection) => rejection.into(),
            ProposeError::Unavailable { why, retry_after } => {
                Self::new(ErrorCode::Unavailable, format!("nothing was changed: {why}; try again"))
                    .retry_after(retry_after)
            }
            ProposeError::Unknown { why } => Self::new(
                ErrorCode::Unknown,
                format!(
                    "the outcome is unknown, the change may or may not have happened: {why}; \
                     check before trying again"
                ),
            ),
            ProposeError::TooBusy => Self::new(
                ErrorCode::TooBusy,
                "nothing was changed: too many changes are queued; try again",
            ),
            ProposeError::TooLarge { bytes, limit } => Self::new(
                ErrorCode::TooLarge,
                format!("a change of {bytes} bytes is over the limit of {limit} bytes"),
            ),
            ProposeError::NoSpace => {
                let sentence = "nothing was changed: the disks of the nodes' data folders are \
                                nearly full, or your recent changes have taken more of them than \
                                is left; an administrator must make room on them";
                Self::new(ErrorCode::NoSpace, sentence)
            }
            ProposeError::NoSuchGroup(group) => Self::new(
                ErrorCode::NotFound,
                format!("there is no datasource with the number {group}"),
            ),
        }
    }
}

impl From<Rejection> for Failure {
    fn from(rejection: Rejection) -> Self {
        if rejection.code() == RejectionCode::TooFrequent {
            Limit::CommandPace.count_refusal();
        }
        let (code, sentence) = sentence_of(rejection.code());
        // These codes have several causes, which their sentences do not cover.
        let detail_says_all = matches!(
            rejection.code(),
            RejectionCode::Unsafe
                | RejectionCode::TooFrequent
                | RejectionCode::NotEmpty
                | RejectionCode::IntoItself
        );
        let detail = if rejection.detail.is_empty() || rejection.detail == sentence {
            sentence.to_owned()
        } else if detail_says_all {
            rejection.detail
        } else {
            format!("{sentence} ({})", rejection.detail)
        };
        Self::new(code, detail).audit(AuditRule::Already)
    }
}

fn sentence_of(code: RejectionCode) -> (ErrorCode, &'static str) {
    use RejectionCode as R;
    match code {
        R::NotFound => (ErrorCode::NotFound, "it does not exist"),
        R::ParentNotFound => {
            (ErrorCode::ParentNotFound, "the parent folder does not exist; create it first")
        }
        R::NotAFolder => (ErrorCode::NotAFolder, "a component of the path is a file, not a folder"),
        R::IsAFolder => (ErrorCode::IsAFolder, "this is a folder, not a file"),
        R::AlreadyExists => (ErrorCode::AlreadyExists, "this name is already in use"),
        R::NameInvalid => (
            ErrorCode::NameInvalid,
            "a name has 1 to 255 characters, no slash or control character, and is not . or ..",
        ),
        R::PreconditionFailed => (
            ErrorCode::PreconditionFailed,
            "it has changed since, or another condition of the request does not hold",
        ),
        R::IntoItself => (ErrorCode::IntoItself, "a folder cannot be moved or copied into itself"),
        R::NotEmpty => (ErrorCode::NotEmpty, "the folder is not empty"),
        R::TooManyEntries => (ErrorCode::TooLarge, "too many entries for one step; use a copy job"),
        R::LimitReached => (ErrorCode::LimitReached, "a limit of the cluster is reached"),
        R::QuotaExceeded => (ErrorCode::QuotaExceeded, "the quota is used up"),
        R::InstanceTooOld
        | R::InstanceGone
        | R::UploadNotFound
        | R::UploadExpired
        | R::UploadOutOfOrder => (
            ErrorCode::Unavailable,
            "the upload took too long or was collected meanwhile; nothing was changed, send the \
             file again",
        ),
        R::InstanceKnown => (ErrorCode::Unknown, ALREADY_COMMITTED),
        R::SizeMismatch => {
            (ErrorCode::Internal, "the stored size does not match the content; nothing was changed")
        }
        R::Stale => (ErrorCode::Conflict, "it was changed concurrently; reload it and try again"),
        R::RightsStale | R::TooFrequent => (
            ErrorCode::TooBusy,
            "permissions kept changing during the request; nothing was changed, try again",
        ),
        R::Unsafe => (ErrorCode::Conflict, "the cluster has too few failure domains for this"),
        R::InUse => (ErrorCode::NotEmpty, "it is still in use"),
        R::Overlap => (ErrorCode::AlreadyExists, WORKSPACES_OVERLAP),
        R::TokenUsed => (ErrorCode::Conflict, "the token was used already"),
        R::TokenExpired => (ErrorCode::Conflict, "the token has expired"),
        R::LeaseLost => (ErrorCode::Conflict, "another node works on this job now"),
        R::Root => (
            ErrorCode::Forbidden,
            "the root of a workspace or datasource cannot be changed in this way",
        ),
        R::Forbidden => (ErrorCode::Forbidden, "this is not allowed"),
        R::Locked => (ErrorCode::Locked, "it is locked by someone else"),
        R::LockLost => (
            ErrorCode::LockLost,
            "the lock has expired or now belongs to someone else; nothing was changed",
        ),
        R::KeyReused => (ErrorCode::KeyReused, "nothing was changed"),
        R::HoldsWorkspace => (ErrorCode::Conflict, HOLDS_WORKSPACE),
        R::VersionNotFound => (ErrorCode::VersionNotFound, "the file has no such version"),
        R::Pruned => (ErrorCode::Gone, "this version is not kept any more"),
        R::Invalid => (ErrorCode::BadRequest, "the change is malformed"),
        R::WrongGroup | R::Unspecified => {
            (ErrorCode::Internal, "the change was sent to the wrong group; nothing was changed")
        }
    }
}

impl From<BodyError> for Failure {
    fn from(error: BodyError) -> Self {
        let code = match error {
            BodyError::Broken(_) => ErrorCode::BodyIncomplete,
            BodyError::TooSlow(_) => ErrorCode::BodyTooSlow,
            BodyError::TooLong { .. } => ErrorCode::TooLarge,
            BodyError::OverQuota | BodyError::QuotaInFlight => ErrorCode::QuotaExceeded,
            BodyError::WrongDigest(_) => ErrorCode::ChecksumMismatch,
            BodyError::Unreadable(_) => ErrorCode::Unavailable,
        };
        Self::new(code, format!("nothing was stored: {error}"))
    }
}

impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Body(error) => error.into(),
            WriteError::LengthMismatch { expected, got } => Self::new(
                ErrorCode::BodyIncomplete,
                format!(
                    "nothing was stored: {expected} bytes were announced but {got} were \
                     received; send the file again"
                ),
            ),
            WriteError::Unavailable { why, retry_after } => {
                Self::new(ErrorCode::Unavailable, format!("nothing was stored: {why}; try again"))
                    .retry_after(retry_after)
            }
            WriteError::NoSpace { why } => Self::new(
                ErrorCode::NoSpace,
                format!(
                    "nothing was stored: {why}; ask an administrator to add a disk, or to free \
                     permanently deleted files with `skep purge`"
                ),
            ),
            WriteError::TooBusy => Self::new(
                ErrorCode::TooBusy,
                "nothing was stored: too many writes are waiting for memory; try again",
            ),
            WriteError::Metadata(error) => error.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use skep_metadata::wire::meta::v1::{Rejection, RejectionCode};
    use skep_raft::errors::ProposeError;

    use crate::WriteError;
    use crate::error_code::{ErrorCode, Failure};

    #[test]
    fn an_unknown_outcome_is_reported_as_unknown() {
        let failure = Failure::from(ProposeError::Unknown { why: "no answer in time".to_owned() });
        assert_eq!(failure.code, ErrorCode::Unknown);
        assert!(failure.detail.contains("unknown"), "{failure}");
        assert_eq!(
            failure.retry_after, None,
            "an unknown outcome is not to be tried again blindly"
        );
    }

    #[test]
    fn every_rejection_has_a_message() {
        for number in (0..=31).chain(33..=36) {
            let rejection =
                Rejection { code: number, detail: "plan.pdf".to_owned(), ..Rejection::default() };
            assert!(RejectionCode::try_from(number).is_ok(), "no code {number}");
            let failure = Failure::from(rejection);
            assert!(failure.detail.contains("plan.pdf"), "{failure}");
        }
    }

    #[test]
    fn unavailable_writes_report_a_retry_delay() {
        let failure = Failure::from(WriteError::Unavailable {
            why: "node n2 is down".to_owned(),
            retry_after: Duration::from_secs(3),
        });
        assert_eq!(
            (failure.code, failure.retry_after_seconds()),
            (ErrorCode::Unavailable, Some(3))
        );
        assert!(failure.detail.contains("n2"), "{failure}");
    }
}
