//! The parts of S3 that Skep does not have. Tools probe them, so reading a setting says that it is
//! not configured. Asking for one is refused, and never ignored.

use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode};
use s3s::S3ErrorCode as Code;
use s3s::dto::{AccessControlPolicy, Grant, Grantee, Permission, Type};

use super::body::RequestBody;
use super::bucket::encryption;
use super::bucket::policy::is_public_read;
use super::call::Call;
use super::failure::{S3Failure, S3Result, refuse};
use super::object::StoredObject;
use super::object_lock;
use super::operation::{OnObject, Operation};
use super::xml;
use super::xml::request::{self, SentGrant, SentGrants};

/// The beginnings of the names of headers that ask for something that is left out. Some are other
/// stores' conditions, which programs rely on to prevent an overwrite.
const HEADERS: &[&str] = &[
    "cf-copy-destination-if-",
    "x-amz-copy-source-server-side-encryption",
    "x-amz-delete-if-unmodified-since",
    "x-amz-grant-",
    "x-amz-if-match-initiated-time",
    "x-amz-object-lock-",
    "x-amz-rename-source",
    "x-amz-website-redirect-location",
    "x-amz-write-offset-bytes",
    "x-goog-if-",
    "x-minio-source-",
];
/// The headers that ask for something that is left out, unless they are `false`.
const SWITCHES: [&str; 5] = [
    "x-amz-bucket-object-lock-enabled",
    "x-amz-meta-snowball-auto-extract",
    "x-cos-forbid-overwrite",
    "x-minio-extract",
    "x-oss-forbid-overwrite",
];
/// The canned ACLs that only let others read. They are accepted for an object that is public
/// anyway, because there they would grant nothing more.
const READING_ACLS: [&str; 3] = ["authenticated-read", "aws-exec-read", "public-read"];
const NO_ACLS: &str = "Skep has no ACLs; grant rights on the workspace, or set a bucket policy";

pub(super) fn operation(call: &Call) -> S3Result {
    if call.selector().is_empty() {
        return refuse(Code::MethodNotAllowed, format!("S3 has no {} here", call.method));
    }
    not_offered(&format!("{} ?{}", call.method, call.selector()))
}

/// Refuses a request that would otherwise succeed without a part of what it asks for.
pub(super) fn check(call: &Call) -> S3Result<()> {
    for (name, value) in &call.headers {
        check_header(call, name.as_str(), value.to_str().unwrap_or("?"))?;
    }
    for (name, value) in &call.parameters.0 {
        // A presigned URL has its headers in the query.
        if name.starts_with(['x', 'X']) {
            check_header(call, &name.to_ascii_lowercase(), value)?;
        }
    }
    let is_write = matches!(call.operation, Operation::Object(OnObject::Put | OnObject::Copy));
    if is_write && call.parameters.get("partNumber").is_some() {
        return refuse(Code::InvalidArgument, "a part needs an uploadId");
    }
    if is_write && !matches!(call.parameters.text("versionId"), "" | "null") {
        return refuse(Code::InvalidArgument, "a PUT cannot choose the id of its version");
    }
    Ok(())
}

fn check_header(call: &Call, name: &str, value: &str) -> S3Result<()> {
    let is_on = !value.eq_ignore_ascii_case("false");
    match (name, value) {
        (_, "")
        | ("x-amz-acl", "private" | "bucket-owner-read" | "bucket-owner-full-control")
        | ("x-amz-storage-class", xml::STANDARD | "REDUCED_REDUNDANCY") => Ok(()),
        ("x-amz-acl", acl) if READING_ACLS.contains(&acl) && is_public_read(call) => Ok(()),
        ("x-amz-acl", acl) if acl.ends_with("-read") || acl.ends_with("-write") => {
            refuse(Code::NotImplemented, NO_ACLS)
        }
        ("x-amz-acl", _) => refuse(Code::InvalidArgument, "there is no such canned ACL"),
        ("x-amz-storage-class", _) => {
            refuse(Code::InvalidStorageClass, "the only storage class is STANDARD")
        }
        ("transfer-encoding", coding) if !coding.eq_ignore_ascii_case("chunked") => {
            refuse(Code::NotImplemented, "the only Transfer-Encoding is chunked")
        }
        ("x-amz-copy-source-range", _) if call.selector() != "uploadId" => {
            refuse(Code::InvalidArgument, "only a part can be copied from a range")
        }
        ("if-unmodified-since", _) if !call.method.is_safe() => {
            refuse(Code::NotImplemented, "a change cannot depend on a date; use If-Match")
        }
        // It asks to delete all keys below a prefix. A bucket that is not empty is refused anyway.
        ("x-minio-force-delete", _) if is_on && !call.address.key.is_empty() => not_offered(name),
        ("x-amz-meta-draft-mode", mode) if is_draft(call, mode) => {
            not_offered("drafts; without x-amz-meta-draft-mode, a file is published at once")
        }
        _ if name.starts_with(encryption::HEADER) => encryption::check_header(call, name, value),
        _ if object_lock::obeys(call, name) => Ok(()),
        _ if is_on && SWITCHES.contains(&name) => not_offered(name),
        _ if HEADERS.iter().any(|start| name.starts_with(start)) => not_offered(name),
        _ => Ok(()),
    }
}

/// Returns true if a client of Cells expects this write to stay hidden. In other buckets than `io`,
/// the header is ordinary metadata.
fn is_draft(call: &Call, mode: &str) -> bool {
    let is_write = matches!(call.method, Method::PUT | Method::POST);
    is_write && call.address.bucket == "io" && mode.trim().eq_ignore_ascii_case("true")
}

pub(super) fn not_offered<T>(what: &str) -> S3Result<T> {
    refuse(Code::NotImplemented, format!("Skep does not offer {what}"))
}

/// Answers the read of a bucket's setting as Amazon does for a new bucket.
pub(super) fn setting(call: &Call) -> S3Result {
    let message = |name: &str, fields: &[(&str, &str)]| -> S3Result {
        Ok(xml::written(|out| {
            out.element_with_ns(name, xml::NAMESPACE, |out| {
                fields.iter().try_for_each(|(name, value)| out.content(name, value))
            })
        }))
    };
    let code = match call.selector() {
        "accelerate" => return message("AccelerateConfiguration", &[]),
        "logging" => return message("BucketLoggingStatus", &[]),
        "notification" => return message("NotificationConfiguration", &[]),
        "requestPayment" => {
            return message("RequestPaymentConfiguration", &[("Payer", "BucketOwner")]);
        }
        "cors" => "NoSuchCORSConfiguration",
        "ownershipControls" => "OwnershipControlsNotFoundError",
        "publicAccessBlock" => "NoSuchPublicAccessBlockConfiguration",
        "replication" => "ReplicationConfigurationNotFoundError",
        "website" => "NoSuchWebsiteConfiguration",
        _ => return operation(call),
    };
    Ok(not_configured(call, code))
}

/// Answers 404 with the error code of a setting that is absent.
pub(super) fn not_configured(call: &Call, code: &'static str) -> Response {
    let absent = S3Failure::new(Code::Custom(code.into()), "this is not configured");
    (StatusCode::NOT_FOUND, absent.respond(&call.caller.context().request_id)).into_response()
}

/// Shows the one ACL that there is, and accepts a request to set the same one.
pub(super) async fn acl(call: &Call, body: &mut RequestBody) -> S3Result {
    if !call.address.key.is_empty() {
        StoredObject::of(call).await?;
    }
    let owner = xml::owner(&call.caller);
    if call.method == Method::GET {
        let grantee = Some(Grantee {
            display_name: owner.display_name.clone(),
            email_address: None,
            id: owner.id.clone(),
            type_: Type::from_static(Type::CANONICAL_USER),
            uri: None,
        });
        let permission = Some(Permission::from_static(Permission::FULL_CONTROL));
        let grants = Some(vec![Grant { grantee, permission }]);
        return Ok(xml::response(&AccessControlPolicy { grants, owner: Some(owner) }));
    }
    let text = body.read(call).await?;
    let would_hide = !text.is_empty() || call.header("x-amz-acl") != Some("public-read");
    if would_hide && !call.address.key.is_empty() && is_public_read(call) {
        let why = "the bucket's policy makes this key public, and no ACL can hide it";
        return refuse(Code::NotImplemented, why);
    }
    if !text.is_empty() {
        let SentGrants(grants) = request::parse(text).await?;
        let permission = Some(Permission::FULL_CONTROL.to_owned());
        if grants != [SentGrant { user: owner.id, permission }] {
            return refuse(Code::NotImplemented, NO_ACLS);
        }
    }
    Ok(StatusCode::OK.into_response())
}
