//! Decides which of S3's operations a request asks for.
//!
//! Invariant: a change that names an unknown operation is never taken for a plain PUT or DELETE.

use http::request::Parts;
use http::{HeaderMap, Method};

use super::Address;
use super::call::{Parameters, header};
use super::object::copy;

/// The parameters that select an operation even if they have a value.
const SUBRESOURCES: [&str; 8] =
    ["acl", "attributes", "delete", "location", "tagging", "uploadId", "uploads", "versions"];
/// The parameters that always select a change, but a read only if they have no value.
const CHANGES: [&str; 14] = [
    "append",
    "cors",
    "encryption",
    "legal-hold",
    "lifecycle",
    "logging",
    "notification",
    "object-lock",
    "policy",
    "renameObject",
    "replication",
    "retention",
    "versioning",
    "website",
];
/// The other parameters that select a read if they have no value.
const READS: [&str; 14] = [
    "abac",
    "accelerate",
    "analytics",
    "intelligent-tiering",
    "inventory",
    "metadataConfiguration",
    "metadataTable",
    "metrics",
    "ownershipControls",
    "policyStatus",
    "publicAccessBlock",
    "requestPayment",
    "session",
    "torrent",
];
/// The parts of the names of those parameters that never select an operation.
const OPTIONS: [&str; 11] = [
    "prefix",
    "delimiter",
    "marker",
    "continuation-token",
    "start-after",
    "encoding-type",
    "max-",
    "versionId",
    "partNumber",
    "response-",
    "fetch-owner",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    ListBuckets,
    CreateBucket,
    Bucket(OnBucket),
    Object(OnObject),
    /// MinIO's stream of events, which must not get a listing.
    Listen,
    /// Any other request without a bucket, or a change that names two operations.
    LeftOut,
}

/// An operation on a bucket that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnBucket {
    Head,
    Delete,
    ListObjects,
    ListObjectsV2,
    ListVersions,
    ListUploads,
    DeleteObjects,
    GetLocation,
    GetAcl,
    PutAcl,
    GetPolicy,
    PutPolicy,
    DeletePolicy,
    GetPolicyStatus,
    GetLifecycle,
    PutLifecycle,
    DeleteLifecycle,
    GetVersioning,
    PutVersioning,
    GetObjectLock,
    PutObjectLock,
    GetTags,
    PutTags,
    DeleteTags,
    GetEncryption,
    PutEncryption,
    DeleteEncryption,
    LeftOut,
}

/// An operation on a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnObject {
    /// GET or HEAD.
    Get,
    Put,
    Copy,
    Delete,
    CreateUpload,
    PutPart,
    CopyPart,
    ListParts,
    CompleteUpload,
    AbortUpload,
    GetAttributes,
    GetTags,
    PutTags,
    DeleteTags,
    GetAcl,
    PutAcl,
    GetRetention,
    PutRetention,
    GetLegalHold,
    PutLegalHold,
    LeftOut,
}

impl Operation {
    pub(super) fn of(parts: &Parts, parameters: &Parameters, address: &Address) -> Self {
        if !parts.method.is_safe() && names_two_changes(parameters) {
            return Self::LeftOut;
        }
        let method = parts.method.as_str();
        let selector = selector(&parts.method, parameters);
        if !address.key.is_empty() {
            return Self::Object(OnObject::of(method, selector, &parts.headers));
        }
        match (method, selector) {
            ("GET", "") if parameters.get("events").is_some() => Self::Listen,
            ("GET", _) if address.bucket.is_empty() => Self::ListBuckets,
            _ if address.bucket.is_empty() => Self::LeftOut,
            ("PUT", "") => Self::CreateBucket,
            _ => Self::Bucket(OnBucket::of(method, selector, parameters)),
        }
    }
}

impl OnBucket {
    fn of(method: &str, selector: &str, parameters: &Parameters) -> Self {
        match (method, selector) {
            ("HEAD", "") => Self::Head,
            ("DELETE", "") => Self::Delete,
            ("GET", "") if parameters.get("list-type") == Some("2") => Self::ListObjectsV2,
            ("GET", "") => Self::ListObjects,
            ("GET", "versions") => Self::ListVersions,
            ("GET", "uploads") => Self::ListUploads,
            ("POST", "delete") => Self::DeleteObjects,
            ("GET", "location") => Self::GetLocation,
            ("GET", "acl") => Self::GetAcl,
            ("PUT", "acl") => Self::PutAcl,
            ("GET", "policy") => Self::GetPolicy,
            ("PUT", "policy") => Self::PutPolicy,
            ("DELETE", "policy") => Self::DeletePolicy,
            ("GET", "policyStatus") => Self::GetPolicyStatus,
            ("GET", "lifecycle") => Self::GetLifecycle,
            ("PUT", "lifecycle") => Self::PutLifecycle,
            ("DELETE", "lifecycle") => Self::DeleteLifecycle,
            ("GET", "versioning") => Self::GetVersioning,
            ("PUT", "versioning") => Self::PutVersioning,
            ("GET", "object-lock") => Self::GetObjectLock,
            ("PUT", "object-lock") => Self::PutObjectLock,
            ("GET", "tagging") => Self::GetTags,
            ("PUT", "tagging") => Self::PutTags,
            ("DELETE", "tagging") => Self::DeleteTags,
            ("GET", "encryption") => Self::GetEncryption,
            ("PUT", "encryption") => Self::PutEncryption,
            ("DELETE", "encryption") => Self::DeleteEncryption,
            _ => Self::LeftOut,
        }
    }
}

impl OnObject {
    fn of(method: &str, selector: &str, headers: &HeaderMap) -> Self {
        match (method, selector) {
            ("GET" | "HEAD", "") => Self::Get,
            ("PUT", "") if headers.contains_key(copy::SOURCE) => Self::Copy,
            ("PUT", "") => Self::Put,
            ("DELETE", "") => Self::Delete,
            ("POST", "uploads") => Self::CreateUpload,
            ("PUT", "uploadId") if headers.contains_key(copy::SOURCE) => Self::CopyPart,
            ("PUT", "uploadId") => Self::PutPart,
            ("GET", "uploadId") => Self::ListParts,
            ("POST", "uploadId") => Self::CompleteUpload,
            ("DELETE", "uploadId") => Self::AbortUpload,
            ("GET", "attributes") => Self::GetAttributes,
            ("GET", "tagging") => Self::GetTags,
            ("PUT", "tagging") => Self::PutTags,
            ("DELETE", "tagging") => Self::DeleteTags,
            ("GET", "acl") => Self::GetAcl,
            ("PUT", "acl") => Self::PutAcl,
            ("GET", "retention") => Self::GetRetention,
            ("PUT", "retention") => Self::PutRetention,
            ("GET", "legal-hold") => Self::GetLegalHold,
            ("PUT", "legal-hold") => Self::PutLegalHold,
            _ => Self::LeftOut,
        }
    }
}

pub(super) fn is_form(method: &Method, headers: &HeaderMap) -> bool {
    let kind = || header(headers, "content-type").unwrap_or_default();
    *method == Method::POST && kind().to_ascii_lowercase().contains("multipart/form-data")
}

/// Returns the parameter that selects the operation, or an empty string.
pub(super) fn selector<'a>(method: &Method, parameters: &'a Parameters) -> &'a str {
    let selects = if method.is_safe() { selects_read } else { selects_change };
    let found = parameters.0.iter().find(|(name, value)| selects(name, value));
    found.map_or("", |(name, _)| name.as_str())
}

fn selects_read(name: &str, value: &str) -> bool {
    SUBRESOURCES.contains(&name)
        || (value.is_empty() && (CHANGES.contains(&name) || READS.contains(&name)))
}

/// An unknown name without a value counts, so that `PUT key?something` never overwrites the key.
fn selects_change(name: &str, value: &str) -> bool {
    let is_option = || {
        name.to_ascii_lowercase().starts_with("x-") || OPTIONS.iter().any(|it| name.contains(it))
    };
    SUBRESOURCES.contains(&name) || CHANGES.contains(&name) || (value.is_empty() && !is_option())
}

fn names_two_changes(parameters: &Parameters) -> bool {
    parameters.0.iter().any(|(name, _)| CHANGES.contains(&name.as_str()))
        && parameters.0.iter().filter(|(name, value)| selects_change(name, value)).count() > 1
}
