//! Server-side encryption with `AES256`, which is the encryption at rest of the whole cluster.
//!
//! Invariant: only an encrypted cluster accepts or reports it. Nothing is stored about it, because
//! a cluster is encrypted from its start or never.

use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, StatusCode};
use roxmltree::Node;
use s3s::S3ErrorCode as Code;

use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::operation::{OnObject, Operation};
use crate::s3::xml::request::{self, RequestXml, check_children, check_name, child, text};
use crate::s3::{left_out, xml};

/// The header that names the algorithm. All others about encryption begin like it.
pub(in crate::s3) const HEADER: &str = "x-amz-server-side-encryption";
const AES256: &str = "AES256";
const ROOT: &str = "ServerSideEncryptionConfiguration";
const BY_DEFAULT: &str = "ApplyServerSideEncryptionByDefault";
const NO_OTHER_KEYS: &str = "Skep encrypts only with the cluster's key; ask for AES256 alone";

fn is_encrypted(call: &Call) -> bool {
    call.caller.service().node().disk_key().is_some()
}

fn check_encrypted(call: &Call) -> S3Result<()> {
    if is_encrypted(call) {
        return Ok(());
    }
    refuse(Code::NotImplemented, "this cluster was created without encryption at rest")
}

/// Judges a header whose name begins with [`HEADER`].
pub(in crate::s3) fn check_header(call: &Call, name: &str, value: &str) -> S3Result<()> {
    // A bucket key only saves calls to a key server.
    if name.strip_prefix(HEADER) == Some("-bucket-key-enabled") {
        return Ok(());
    }
    check_encrypted(call)?;
    if name != HEADER {
        let contradicts = call.header(HEADER) == Some(AES256);
        let code = if contradicts { Code::InvalidArgument } else { Code::NotImplemented };
        return refuse(code, NO_OTHER_KEYS);
    }
    if call.operation == Operation::Object(OnObject::Get) {
        return refuse(Code::InvalidArgument, format!("a download takes no {HEADER}"));
    }
    check_algorithm(value, Code::InvalidArgument)
}

fn check_algorithm(name: &str, if_unknown: Code) -> S3Result<()> {
    match name {
        AES256 => Ok(()),
        "aws:kms" | "aws:kms:dsse" => refuse(Code::NotImplemented, NO_OTHER_KEYS),
        _ => refuse(if_unknown, "the only encryption is AES256"),
    }
}

/// Names the algorithm in the answer to a request that has written or read an object.
pub(in crate::s3) fn announced(call: &Call, mut response: Response) -> Response {
    use OnObject::{CompleteUpload, Copy, CopyPart, CreateUpload, Get, Put, PutPart};
    let is_about_content = matches!(
        call.operation,
        Operation::Object(Get | Put | Copy | CreateUpload | PutPart | CopyPart | CompleteUpload)
    );
    if is_about_content && response.status().is_success() && is_encrypted(call) {
        let name = const { HeaderName::from_static(HEADER) };
        response.headers_mut().insert(name, HeaderValue::from_static(AES256));
    }
    response
}

pub(in crate::s3) fn get(call: &Call) -> Response {
    if !is_encrypted(call) {
        return left_out::not_configured(call, "ServerSideEncryptionConfigurationNotFoundError");
    }
    xml::written(|out| {
        out.element_with_ns(ROOT, xml::NAMESPACE, |out| {
            out.element("Rule", |out| {
                out.element(BY_DEFAULT, |out| out.content("SSEAlgorithm", AES256))?;
                out.content("BucketKeyEnabled", "false")
            })
        })
    })
}

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    check_encrypted(call)?;
    request::parse::<SentAes256>(body.read(call).await?).await?;
    Ok(StatusCode::OK.into_response())
}

/// Returns a bucket to the cluster's default, which it has never left.
pub(in crate::s3) fn delete() -> Response {
    StatusCode::NO_CONTENT.into_response()
}

/// A configuration that asks for no more than `AES256`.
struct SentAes256;

impl RequestXml for SentAes256 {
    const ITEM: &'static str = "Rule";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, ROOT)?;
        check_children(root, &[Self::ITEM])?;
        let Some(rule) = child(root, Self::ITEM)? else { return xml::malformed("it has no Rule") };
        // The only type that can be blocked is SSE-C, which Skep always refuses.
        check_children(rule, &[BY_DEFAULT, "BlockedEncryptionTypes", "BucketKeyEnabled"])?;
        let Some(default) = child(rule, BY_DEFAULT)? else { return Ok(Self) };
        check_children(default, &["KMSMasterKeyID", "SSEAlgorithm"])?;
        let algorithm = text(default, "SSEAlgorithm")?.unwrap_or_default();
        check_algorithm(algorithm.trim_ascii(), Code::MalformedXML)?;
        if text(default, "KMSMasterKeyID")?.is_some_and(|key| !key.is_empty()) {
            return refuse(Code::InvalidArgument, NO_OTHER_KEYS);
        }
        Ok(Self)
    }
}
