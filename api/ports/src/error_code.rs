//! The closed list of client-facing errors, and their mapping to REST and WebDAV statuses.
//!
//! A [`Failure`] explains what went wrong, where, and what to do. Each front end renders it in its
//! own format. Failures are logged once, when the response is built.

use std::time::Duration;

use http::StatusCode;
use skep_admission::Limit;
use skep_metadata::state::rights::gate::Closed;
use skep_metadata::wire::meta::v1::EntryPath;
use skep_placement::ids::{GroupId, RecordId};

mod from_raft;

/// The kinds of error that clients can distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorCode {
    /// The request is malformed.
    BadRequest,
    /// A name or path is invalid.
    NameInvalid,
    /// The client's checksum does not match the bytes received.
    ChecksumMismatch,
    /// The body did not have the declared length, or was interrupted.
    BodyIncomplete,
    /// The client sent nothing for too long.
    BodyTooSlow,
    /// The body size or the number of items exceeds a limit.
    TooLarge,
    /// The credentials are missing or wrong.
    Unauthorized,
    /// Too many failed sign-ins, or requests for links.
    TooManyAttempts,
    /// The caller is not allowed to do this.
    Forbidden,
    /// The resource does not exist, or is hidden from the caller.
    NotFound,
    /// The parent folder does not exist.
    ParentNotFound,
    /// A folder was expected, but the entry is a file.
    NotAFolder,
    /// A file was expected, but the entry is a folder.
    IsAFolder,
    /// The name is already taken, or the version to delete is the current one.
    AlreadyExists,
    /// The resource was changed concurrently.
    Conflict,
    /// A folder would be moved or copied into itself.
    IntoItself,
    /// A restore or undo could give contents new readers, as through a later share.
    IntoShares,
    /// The folder is not empty.
    NotEmpty,
    /// A condition of the request does not hold.
    PreconditionFailed,
    /// The requested range is outside the file.
    RangeNotSatisfiable,
    /// The quota of the workspace, user or datasource is used up.
    QuotaExceeded,
    /// A limit of the cluster is reached.
    LimitReached,
    /// The version's content was pruned.
    Gone,
    /// Someone else holds a lock.
    Locked,
    /// The lock that the caller relied on has expired or was released.
    LockLost,
    /// The idempotency key was already used for a different request.
    KeyReused,
    /// The file has no such version.
    VersionNotFound,
    /// The instant is older than the retained history.
    OutsideRetention,
    /// The resource does not support this method.
    MethodNotAllowed,
    /// The server does not support this feature.
    Unsupported,
    /// The source and the target are in different datasources.
    AcrossDatasources,
    /// No device has room.
    NoSpace,
    /// There is no quorum or no leader, or too few devices are up. Nothing was changed.
    Unavailable,
    /// The server is overloaded. Nothing was changed.
    TooBusy,
    /// The change may or may not have happened.
    Unknown,
    /// An internal server error.
    Internal,
}

impl ErrorCode {
    /// Every code.
    pub const ALL: [ErrorCode; 36] = [
        Self::BadRequest,
        Self::NameInvalid,
        Self::ChecksumMismatch,
        Self::BodyIncomplete,
        Self::BodyTooSlow,
        Self::TooLarge,
        Self::Unauthorized,
        Self::TooManyAttempts,
        Self::Forbidden,
        Self::NotFound,
        Self::ParentNotFound,
        Self::NotAFolder,
        Self::IsAFolder,
        Self::AlreadyExists,
        Self::Conflict,
        Self::IntoItself,
        Self::IntoShares,
        Self::NotEmpty,
        Self::PreconditionFailed,
        Self::RangeNotSatisfiable,
        Self::QuotaExceeded,
        Self::LimitReached,
        Self::Gone,
        Self::Locked,
        Self::LockLost,
        Self::KeyReused,
        Self::VersionNotFound,
        Self::OutsideRetention,
        Self::MethodNotAllowed,
        Self::Unsupported,
        Self::AcrossDatasources,
        Self::NoSpace,
        Self::Unavailable,
        Self::TooBusy,
        Self::Unknown,
        Self::Internal,
    ];

    /// Returns the name that clients see in `Meta.code`. These names must never change.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::BadRequest => "bad-request",
            Self::NameInvalid => "name-invalid",
            Self::ChecksumMismatch => "checksum-mismatch",
            Self::BodyIncomplete => "body-incomplete",
            Self::BodyTooSlow => "body-too-slow",
            Self::TooLarge => "too-large",
            Self::Unauthorized => "unauthorized",
            Self::TooManyAttempts => "too-many-attempts",
            Self::Forbidden => "forbidden",
            Self::NotFound => "not-found",
            Self::ParentNotFound => "parent-not-found",
            Self::NotAFolder => "not-a-folder",
            Self::IsAFolder => "is-a-folder",
            Self::AlreadyExists => "already-exists",
            Self::Conflict => "conflict",
            Self::IntoItself => "into-itself",
            Self::IntoShares => "into-shares",
            Self::NotEmpty => "not-empty",
            Self::PreconditionFailed => "precondition-failed",
            Self::RangeNotSatisfiable => "range-not-satisfiable",
            Self::QuotaExceeded => "quota-exceeded",
            Self::LimitReached => "limit-reached",
            Self::Gone => "gone",
            Self::Locked => "locked",
            Self::LockLost => "lock-lost",
            Self::KeyReused => "idempotency-key-reused",
            Self::VersionNotFound => "version-not-found",
            Self::OutsideRetention => "outside-retention",
            Self::MethodNotAllowed => "method-not-allowed",
            Self::Unsupported => "unsupported",
            Self::AcrossDatasources => "across-datasources",
            Self::NoSpace => "no-space",
            Self::Unavailable => "unavailable",
            Self::TooBusy => "too-busy",
            Self::Unknown => "unknown",
            Self::Internal => "internal",
        }
    }

    /// Looks up a code by name. Returns `None` if this version does not know the name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.name() == name)
    }

    /// Returns a short, human-readable title.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::BadRequest => "Malformed request",
            Self::NameInvalid => "Invalid name",
            Self::ChecksumMismatch => "Checksum mismatch",
            Self::BodyIncomplete => "Incomplete body",
            Self::BodyTooSlow => "The client was too slow",
            Self::TooLarge => "Too large",
            Self::Unauthorized => "Not signed in",
            Self::TooManyAttempts => "Too many attempts",
            Self::Forbidden => "Not allowed",
            Self::NotFound => "Node not found",
            Self::ParentNotFound => "Parent folder not found",
            Self::NotAFolder => "Not a folder",
            Self::IsAFolder => "Is a folder",
            Self::AlreadyExists => "Already exists",
            Self::Conflict => "Changed in between",
            Self::IntoItself => "Into itself",
            Self::IntoShares => "Shared since then",
            Self::NotEmpty => "Folder not empty",
            Self::PreconditionFailed => "Precondition failed",
            Self::RangeNotSatisfiable => "Range not satisfiable",
            Self::QuotaExceeded => "Quota exceeded",
            Self::LimitReached => "Limit reached",
            Self::Gone => "No longer kept",
            Self::Locked => "Locked",
            Self::LockLost => "Lock lost",
            Self::KeyReused => "Idempotency-Key used before",
            Self::VersionNotFound => "Version not found",
            Self::OutsideRetention => "Outside the retention",
            Self::MethodNotAllowed => "Method not allowed",
            Self::Unsupported => "Not supported",
            Self::AcrossDatasources => "Across datasources",
            Self::NoSpace => "No space left",
            Self::Unavailable => "Not available now",
            Self::TooBusy => "Too busy",
            Self::Unknown => "Outcome unknown",
            Self::Internal => "Server fault",
        }
    }

    /// Returns the HTTP status for a REST response.
    #[must_use]
    pub fn rest_status(self) -> StatusCode {
        match self {
            Self::BadRequest
            | Self::NameInvalid
            | Self::ChecksumMismatch
            | Self::BodyIncomplete
            | Self::NotAFolder
            | Self::IsAFolder
            | Self::IntoItself
            | Self::Unsupported
            | Self::AcrossDatasources => StatusCode::BAD_REQUEST,
            Self::BodyTooSlow => StatusCode::REQUEST_TIMEOUT,
            Self::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Unauthorized => StatusCode::UNAUTHORIZED,
            Self::TooManyAttempts => StatusCode::TOO_MANY_REQUESTS,
            Self::Forbidden => StatusCode::FORBIDDEN,
            Self::NotFound | Self::ParentNotFound | Self::VersionNotFound => StatusCode::NOT_FOUND,
            Self::AlreadyExists | Self::Conflict | Self::IntoShares | Self::NotEmpty => {
                StatusCode::CONFLICT
            }
            Self::PreconditionFailed | Self::LockLost => StatusCode::PRECONDITION_FAILED,
            Self::RangeNotSatisfiable => StatusCode::RANGE_NOT_SATISFIABLE,
            Self::QuotaExceeded | Self::LimitReached | Self::KeyReused => {
                StatusCode::UNPROCESSABLE_ENTITY
            }
            Self::Gone | Self::OutsideRetention => StatusCode::GONE,
            Self::Locked => StatusCode::LOCKED,
            Self::MethodNotAllowed => StatusCode::METHOD_NOT_ALLOWED,
            Self::NoSpace => StatusCode::INSUFFICIENT_STORAGE,
            Self::Unavailable | Self::TooBusy => StatusCode::SERVICE_UNAVAILABLE,
            Self::Unknown => StatusCode::GATEWAY_TIMEOUT,
            Self::Internal => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }

    /// Returns the HTTP status for a WebDAV response. Source: RFC 4918, sections 9 and 11.
    #[must_use]
    pub fn dav_status(self) -> StatusCode {
        match self {
            Self::ParentNotFound | Self::NotAFolder | Self::Conflict | Self::NotEmpty => {
                StatusCode::CONFLICT
            }
            Self::AlreadyExists => StatusCode::PRECONDITION_FAILED,
            Self::IsAFolder => StatusCode::METHOD_NOT_ALLOWED,
            Self::IntoItself => StatusCode::FORBIDDEN,
            Self::QuotaExceeded | Self::LimitReached => StatusCode::INSUFFICIENT_STORAGE,
            Self::Unsupported => StatusCode::NOT_IMPLEMENTED,
            Self::AcrossDatasources => StatusCode::BAD_GATEWAY,
            other => other.rest_status(),
        }
    }

    /// Returns true if the request was refused because of rights, a condition, a lock or a limit.
    /// Malformed requests, missing resources and server errors are not refusals.
    #[must_use]
    pub fn is_refusal(self) -> bool {
        matches!(
            self,
            Self::Unauthorized
                | Self::TooManyAttempts
                | Self::Forbidden
                | Self::AlreadyExists
                | Self::IntoItself
                | Self::NotEmpty
                | Self::PreconditionFailed
                | Self::QuotaExceeded
                | Self::LimitReached
                | Self::Locked
                | Self::LockLost
                | Self::NoSpace
        )
    }

    /// Returns the retry delay for failures that do not set their own.
    fn retry_after_default(self) -> Option<Duration> {
        match self {
            Self::Unavailable | Self::TooBusy => Some(Duration::from_secs(2)),
            _ => None,
        }
    }
}

/// The error of one request, as reported to the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {detail}", code.title())]
pub struct Failure {
    /// The kind of error.
    pub code: ErrorCode,
    /// A message that explains where and why the request failed, and what to do.
    pub detail: String,
    /// The delay after which the client may retry.
    pub retry_after: Option<Duration>,
    /// Controls whether the failure is written to the audit log.
    pub audit: AuditRule,
    /// The reason, if a security policy refused the request.
    pub closed: Option<Box<Closed>>,
    /// The item, if a right on it was missing.
    pub item: Option<Box<RefusedItem>>,
    /// The number of the request's items that had been carried out before this one failed.
    pub items_done: u32,
    /// The id of the delete marker that was found instead of a version, or 0.
    pub marker: u64,
    /// The reason, if virus scanning keeps a content from its reader.
    pub scan: Option<ScanRefusal>,
    /// True if that marker is called `null`.
    pub is_null_marker: bool,
    /// True if the server is busy only for this account, which asks for more than its share.
    pub is_over_share: bool,
}

/// The reason why virus scanning keeps a content from its reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanRefusal {
    /// Its verdict forbids reading it.
    Blocked,
    /// It has no verdict, and the scanner fails or is busy.
    NotScanned,
}

/// The item of a refused request, for the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedItem {
    /// The group of the item's datasource.
    pub group: GroupId,
    /// The workspace through which it was reached.
    pub workspace: RecordId,
    /// The item's path.
    pub path: EntryPath,
    /// The rights that were asked for, as bits.
    pub needs: u32,
}

/// The rule for writing a failure to the audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditRule {
    /// Record the failure if its code is a refusal.
    ByCode,
    /// Record the failure regardless of its code.
    Always,
    /// The group that rejected the command has already recorded it.
    Already,
}

impl Failure {
    /// Creates a failure with a message for the client.
    #[must_use]
    pub fn new(code: ErrorCode, detail: impl Into<String>) -> Self {
        Self {
            code,
            detail: detail.into(),
            retry_after: code.retry_after_default(),
            audit: AuditRule::ByCode,
            closed: None,
            item: None,
            items_done: 0,
            marker: 0,
            scan: None,
            is_null_marker: false,
            is_over_share: false,
        }
    }

    /// Refuses a request because of load, and counts the refusal.
    pub fn overloaded(limit: Limit, detail: impl Into<String>) -> Self {
        limit.count_refusal();
        Self::new(ErrorCode::TooBusy, detail)
    }

    /// Sets the delay after which the client may retry.
    #[must_use]
    pub fn retry_after(mut self, wait: Duration) -> Self {
        self.retry_after = Some(wait);
        self
    }

    /// Prefixes the message with `place`, unless the message already contains it.
    #[must_use]
    pub fn at(mut self, place: &str) -> Self {
        if !place.is_empty() && !self.detail.contains(place) {
            self.detail = format!("{place}: {}", self.detail);
        }
        self
    }

    /// Sets the audit rule.
    #[must_use]
    pub fn audit(self, audit: AuditRule) -> Self {
        Self { audit, ..self }
    }

    /// Returns `Retry-After` in whole seconds, rounded up to at least one.
    #[must_use]
    pub fn retry_after_seconds(&self) -> Option<u64> {
        self.retry_after
            .map(|wait| wait.as_secs() + u64::from(wait.subsec_nanos() > 0))
            .map(|seconds| seconds.max(1))
    }

    /// Creates the failure for a resource that does not exist or is hidden from the caller.
    #[must_use]
    pub fn not_found(place: &str) -> Self {
        Self::new(
            ErrorCode::NotFound,
            format!("{place}: it does not exist, or you are not allowed to see it"),
        )
    }

    /// Returns true if monitoring counts the request as failed: after a fault, or an overload.
    pub fn counts_as_failed(&self) -> bool {
        self.is_fault() || (self.code == ErrorCode::TooBusy && !self.is_over_share)
    }

    /// Returns true if the server is at fault, in which case the failure should be logged.
    #[must_use]
    pub fn is_fault(&self) -> bool {
        matches!(
            self.code,
            ErrorCode::Internal | ErrorCode::Unknown | ErrorCode::Unavailable | ErrorCode::NoSpace
        )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{ErrorCode, Failure};
    use std::time::Duration;

    #[test]
    fn every_code_is_an_error_in_every_protocol_and_has_a_name_of_its_own() {
        let names: BTreeSet<_> = ErrorCode::ALL.iter().map(|code| code.name()).collect();
        assert_eq!(names.len(), ErrorCode::ALL.len(), "a name is used twice");
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::of_name(code.name()), Some(code));
            assert!(code.rest_status().as_u16() >= 400, "{code:?}");
            assert!(code.dav_status().as_u16() >= 400, "{code:?}");
            assert!(!code.title().is_empty(), "{code:?}");
        }
    }

    #[test]
    fn the_codes_that_clients_decide_on_are_fixed() {
        assert_eq!(ErrorCode::NotFound.rest_status(), 404);
        assert_eq!(ErrorCode::Unknown.rest_status(), 504);
        assert_eq!(ErrorCode::Unknown.dav_status(), 504);
        assert_eq!(ErrorCode::Unavailable.rest_status(), 503);
        assert_eq!(ErrorCode::QuotaExceeded.rest_status(), 422);
        assert_eq!(ErrorCode::QuotaExceeded.dav_status(), 507);
        assert_eq!(ErrorCode::ParentNotFound.dav_status(), 409);
        assert_eq!(ErrorCode::AlreadyExists.dav_status(), 412);
    }

    #[test]
    fn retry_after_is_rounded_up_to_whole_seconds() {
        let failure = Failure::new(ErrorCode::Unavailable, "no leader")
            .retry_after(Duration::from_millis(1_200));
        assert_eq!(failure.retry_after_seconds(), Some(2));
        assert_eq!(failure.retry_after(Duration::ZERO).retry_after_seconds(), Some(1));
        assert_eq!(Failure::new(ErrorCode::NotFound, "x").retry_after_seconds(), None);
    }
}
