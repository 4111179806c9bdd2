//! S3's errors, and their mapping from Skep's.

use axum::response::{IntoResponse, Response};
use http::header::{ALLOW, LAST_MODIFIED, RETRY_AFTER};
use http::{HeaderMap, StatusCode};
use s3s::S3ErrorCode as Code;
use skep_metadata::state::object_id;
use skep_ports::error_code::{ErrorCode, Failure};

use super::bucket::buckets::REGION;
use super::call::set_header;
use super::{version_id, xml};
use crate::app::refusals::Refused;
use crate::exchange::http_date;
use crate::exchange::wire::seconds;

pub(super) type S3Result<T = Response> = Result<T, S3Failure>;

/// The error of one request, or of one key in it.
#[derive(Clone, Debug)]
pub(super) struct S3Failure {
    pub(super) code: Code,
    /// The message, and the form in which the audit log gets the failure.
    pub(super) cause: Box<Failure>,
}

/// Fails with one of S3's codes.
pub(super) fn refuse<T>(code: Code, why: impl Into<String>) -> S3Result<T> {
    Err(S3Failure::new(code, why))
}

impl S3Failure {
    pub(super) fn new(code: Code, why: impl Into<String>) -> Self {
        let kind = match code.status_code() {
            Some(StatusCode::FORBIDDEN) => ErrorCode::Unauthorized,
            Some(StatusCode::PRECONDITION_FAILED) => ErrorCode::PreconditionFailed,
            _ => ErrorCode::BadRequest,
        };
        Self { code, cause: Box::new(Failure::new(kind, why)) }
    }

    /// Converts a failure, with a code of its own if it is of the given kind.
    pub(super) fn mapping(kind: ErrorCode, code: Code) -> impl FnOnce(Failure) -> Self {
        move |cause| {
            let code = if cause.code == kind { code } else { code_of(cause.code) };
            Self { code, cause: Box::new(cause) }
        }
    }

    /// Converts the failure of a write. It creates its parents, so only a hidden one is missing.
    pub(super) fn of_write(cause: Failure) -> Self {
        Self::mapping(ErrorCode::NotFound, Code::AccessDenied)(cause)
    }

    /// Converts the failure of a read or deletion, for which an entry of another kind is absent.
    pub(super) fn of_lookup(cause: Failure) -> Self {
        use ErrorCode::{IsAFolder, NameInvalid, NotAFolder};
        if matches!(cause.code, IsAFolder | NotAFolder | NameInvalid) {
            return Self { code: Code::NoSuchKey, cause: Box::new(cause) };
        }
        cause.into()
    }

    /// Returns the message without the characters that XML cannot hold.
    pub(super) fn message(&self) -> String {
        self.cause.detail.replace(char::is_control, "\u{fffd}")
    }

    pub(super) fn respond(self, request_id: &str) -> Response {
        let body = xml::written(|xml| {
            xml.element("Error", |xml| {
                xml.content("Code", self.code.as_str())?;
                xml.content("Message", &self.message())?;
                if self.code == Code::AuthorizationHeaderMalformed {
                    xml.content("Region", REGION)?;
                }
                xml.content("RequestId", request_id)
            })
        });
        let status = self.code.status_code().unwrap_or(StatusCode::BAD_REQUEST);
        let mut response = (status, body).into_response();
        if let Some(seconds) = self.cause.retry_after_seconds() {
            response.headers_mut().insert(RETRY_AFTER, seconds.into());
        }
        if self.cause.marker != 0 {
            self.describe_marker(response.headers_mut());
        }
        response.extensions_mut().insert(Refused(*self.cause));
        response
    }

    fn describe_marker(&self, headers: &mut HeaderMap) {
        set_header(headers, version_id::MARKER_HEADER, "true");
        let id = if self.cause.is_null_marker { object_id::NULL } else { self.cause.marker };
        set_header(headers, version_id::HEADER, &version_id::shown(id));
        if self.code == Code::MethodNotAllowed {
            set_header(headers, ALLOW, "DELETE");
            let written = http_date::format(seconds(self.cause.marker));
            set_header(headers, LAST_MODIFIED, written.as_deref().unwrap_or_default());
        }
    }
}

impl From<Failure> for S3Failure {
    fn from(cause: Failure) -> Self {
        if cause.marker != 0 && cause.code == ErrorCode::VersionNotFound {
            let cause = Failure { detail: "this version is a delete marker".to_owned(), ..cause };
            return Self { code: Code::MethodNotAllowed, cause: Box::new(cause) };
        }
        Self { code: code_of(cause.code), cause: Box::new(cause) }
    }
}

fn code_of(kind: ErrorCode) -> Code {
    use ErrorCode as E;
    match kind {
        E::NameInvalid | E::NotAFolder | E::IsAFolder | E::AlreadyExists => Code::InvalidArgument,
        E::BadRequest | E::IntoItself | E::IntoShares | E::KeyReused | E::AcrossDatasources => {
            Code::InvalidRequest
        }
        E::ChecksumMismatch => Code::BadDigest,
        E::BodyIncomplete => Code::IncompleteBody,
        E::BodyTooSlow => Code::RequestTimeout,
        E::TooLarge => Code::EntityTooLarge,
        E::Unauthorized => Code::InvalidAccessKeyId,
        E::Forbidden
        | E::ParentNotFound
        | E::Locked
        | E::QuotaExceeded
        | E::LimitReached
        | E::NoSpace => Code::AccessDenied,
        E::NotFound => Code::NoSuchKey,
        E::Gone | E::VersionNotFound | E::OutsideRetention => Code::NoSuchVersion,
        E::Conflict => Code::OperationAborted,
        E::NotEmpty => Code::BucketNotEmpty,
        E::PreconditionFailed | E::LockLost => Code::PreconditionFailed,
        E::RangeNotSatisfiable => Code::InvalidRange,
        E::MethodNotAllowed => Code::MethodNotAllowed,
        E::Unsupported => Code::NotImplemented,
        E::TooBusy | E::TooManyAttempts => Code::SlowDown,
        E::Unavailable => Code::ServiceUnavailable,
        // SDKs repeat a request after this code too, but know that it may have had an effect.
        E::Unknown | E::Internal => Code::InternalError,
    }
}
