//! The parts of S3 that Skep does not have. Tools probe them, so reading a setting says that it is
//! not configured. Asking for one is refused, and never ignored.

use axum::response::IntoResponse;
use http::header::TRANSFER_ENCODING;
use http::{HeaderMap, Method, StatusCode};
use s3s::S3ErrorCode as Code;
use s3s::dto::{AccessControlPolicy, Grant, Grantee, Permission, Type};

use super::body::RequestBody;
use super::call::{Call, header};
use super::failure::{S3Failure, S3Result, refuse};
use super::object::StoredObject;
use super::xml;

/// The beginnings of the names of headers that ask for something that is left out.
const HEADERS: [&str; 7] = [
    "x-amz-copy-source-server-side-encryption",
    "x-amz-grant-",
    "x-amz-object-lock-",
    "x-amz-rename-source",
    "x-amz-server-side-encryption",
    "x-amz-website-redirect-location",
    "x-amz-write-offset-bytes",
];
const NO_ACLS: &str = "Skep has no ACLs; grant rights on the workspace, or create a public link";

pub(super) fn operation(call: &Call) -> S3Result {
    if call.parameters.subresource().is_empty() {
        return refuse(Code::MethodNotAllowed, format!("S3 has no {} here", call.method));
    }
    let why = format!("Skep does not offer {} ?{}", call.method, call.parameters.subresource());
    refuse(Code::NotImplemented, why)
}

pub(super) fn is_form(method: &Method, headers: &HeaderMap) -> bool {
    let kind = || header(headers, "content-type").unwrap_or_default();
    *method == Method::POST && kind().to_ascii_lowercase().contains("multipart/form-data")
}

pub(super) fn check_headers(headers: &HeaderMap) -> S3Result<()> {
    for (name, value) in headers.iter().filter(|(_, value)| !value.is_empty()) {
        if !name.as_str().starts_with("x-amz-") && name != TRANSFER_ENCODING {
            continue;
        }
        match (name.as_str(), value.to_str().unwrap_or_default()) {
            ("x-amz-acl", "private" | "bucket-owner-full-control")
            | ("x-amz-storage-class", xml::STANDARD) => {}
            ("x-amz-acl", acl) if acl.ends_with("-read") || acl.ends_with("-write") => {
                return refuse(Code::NotImplemented, NO_ACLS);
            }
            ("x-amz-acl", _) => {
                return refuse(Code::InvalidArgument, "there is no such canned ACL");
            }
            ("x-amz-storage-class", _) => {
                return refuse(Code::InvalidStorageClass, "the only storage class is STANDARD");
            }
            ("transfer-encoding", coding) if !coding.eq_ignore_ascii_case("chunked") => {
                return refuse(Code::NotImplemented, "the only Transfer-Encoding is chunked");
            }
            ("x-amz-bucket-object-lock-enabled", "true" | "True") => {
                return refuse(Code::NotImplemented, "Skep has no object lock");
            }
            (name, _) if HEADERS.iter().any(|start| name.starts_with(start)) => {
                return refuse(Code::NotImplemented, format!("Skep does not offer {name}"));
            }
            _ => {}
        }
    }
    Ok(())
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
    let code = match call.parameters.subresource() {
        "accelerate" => return message("AccelerateConfiguration", &[]),
        "logging" => return message("BucketLoggingStatus", &[]),
        "notification" => return message("NotificationConfiguration", &[]),
        "policyStatus" => return message("PolicyStatus", &[("IsPublic", "false")]),
        "requestPayment" => {
            return message("RequestPaymentConfiguration", &[("Payer", "BucketOwner")]);
        }
        "versioning" => return message("VersioningConfiguration", &[]),
        "cors" => "NoSuchCORSConfiguration",
        "encryption" => "ServerSideEncryptionConfigurationNotFoundError",
        "lifecycle" => "NoSuchLifecycleConfiguration",
        "object-lock" => "ObjectLockConfigurationNotFoundError",
        "ownershipControls" => "OwnershipControlsNotFoundError",
        "policy" => "NoSuchBucketPolicy",
        "publicAccessBlock" => "NoSuchPublicAccessBlockConfiguration",
        "replication" => "ReplicationConfigurationNotFoundError",
        "tagging" => "NoSuchTagSet",
        "website" => "NoSuchWebsiteConfiguration",
        _ => return operation(call),
    };
    let absent = S3Failure::new(Code::Custom(code.into()), "this is not configured");
    Ok((StatusCode::NOT_FOUND, absent.respond(&call.caller.context().request_id)).into_response())
}

/// Shows the one ACL that there is, and accepts a request to set the same one.
pub(super) async fn acl(call: &Call, body: &mut RequestBody) -> S3Result {
    if !call.address.key.is_empty() {
        StoredObject::of(call).await?;
    }
    let owner = xml::owner(&call.caller);
    let permission = Some(Permission::from_static(Permission::FULL_CONTROL));
    if call.method == Method::GET {
        let grantee = Some(Grantee {
            display_name: owner.display_name.clone(),
            email_address: None,
            id: owner.id.clone(),
            type_: Type::from_static(Type::CANONICAL_USER),
            uri: None,
        });
        let grants = Some(vec![Grant { grantee, permission }]);
        return Ok(xml::response(&AccessControlPolicy { grants, owner: Some(owner) }));
    }
    let text = body.read(call).await?;
    if !text.is_empty() {
        let grants = xml::parse::<AccessControlPolicy>(&text)?.grants.unwrap_or_default();
        let is_same = matches!(&grants[..], [Grant { grantee: Some(to), permission: given }]
            if to.id == owner.id && *given == permission);
        if !is_same {
            return refuse(Code::NotImplemented, NO_ACLS);
        }
    }
    Ok(StatusCode::OK.into_response())
}
