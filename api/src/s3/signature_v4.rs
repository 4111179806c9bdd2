//! Signature Version 4, in a header or a URL. `s3s` computes it, and this file adds the checks that
//! the library lacks: the lifetime of a URL, and that every `x-amz-*` header is signed.

mod usual;

use http::request::Parts;
use http::{Extensions, HeaderMap, Method, Request, Uri};
use s3s::auth::SimpleAuth;
use s3s::route::S3Route;
use s3s::service::S3ServiceBuilder;
use s3s::validation::NameValidation;
use s3s::{Body, S3ErrorCode as Code, S3Request, S3Response};
use time::OffsetDateTime;
use time::macros::format_description;

use super::body::PAYLOAD_HASH;
use super::call::{Parameters, header, set_header};
use super::chunked::ChunkSigner;
use super::failure::{S3Failure, S3Result, refuse};
use super::sign_in::CELLS_TOKEN_PARAMETER;
use crate::auth::signing_keys::SigningKey;
use crate::exchange::http_date;
use crate::limits;

/// The unverified fields of a signature.
pub(super) struct SignatureV4 {
    pub(super) access_key: String,
    /// The day, the region, the service and `aws4_request`, joined by slashes.
    pub(super) scope: String,
    /// The names of the signed headers, joined by semicolons.
    signed: String,
    signature: String,
    /// The time of signing, or `None` for a presigned URL.
    time: Option<String>,
}

impl SignatureV4 {
    /// Reads a request's signature. Returns `None` if it has none of this version.
    pub(super) fn of(parts: &Parts, parameters: &Parameters) -> S3Result<Option<Self>> {
        const FIELDS: [&str; 3] = ["Credential", "SignedHeaders", "Signature"];
        let in_header = header(&parts.headers, "authorization").filter(|it| it.starts_with("AWS"));
        let in_url = parameters.get("X-Amz-Signature");
        if [in_header, in_url, parameters.get("Signature")].iter().flatten().count() > 1 {
            return refuse(Code::InvalidArgument, "the request has more than one signature");
        }
        let [credential, signed, signature] = if let Some(text) = in_header {
            let Some(text) = text.strip_prefix("AWS4-HMAC-SHA256") else {
                // Clients recognise Amazon's wording, and switch.
                let why = "The authorization mechanism you have provided is not supported. \
                           Please use AWS4-HMAC-SHA256.";
                return refuse(Code::InvalidRequest, why);
            };
            let mut fields = text.split(',').filter_map(|field| field.trim().split_once('='));
            FIELDS.map(|name| fields.next().filter(|it| it.0 == name).unwrap_or_default().1)
        } else if in_url.is_some() {
            let seconds = parameters.text("X-Amz-Expires").parse().unwrap_or(u64::MAX);
            if seconds > limits::S3_URL_LIFETIME.as_secs() {
                return refuse(Code::AccessDenied, "X-Amz-Expires must be at most seven days");
            }
            FIELDS.map(|name| parameters.text(&format!("X-Amz-{name}")))
        } else {
            return Ok(None);
        };
        let (access_key, scope) = credential.split_once('/').unwrap_or_default();
        check_scope(scope)?;
        check_all_signed(&parts.headers, signed)?;
        let [access_key, scope, signed, signature] =
            [access_key, scope, signed, signature].map(str::to_owned);
        let time = in_header.and_then(|_| time_of_signing(&parts.headers));
        if in_header.is_some() && time.is_none() {
            return refuse(Code::AccessDenied, "a signature needs a valid x-amz-date or Date");
        }
        Ok(Some(Self { access_key, scope, signed, signature, time }))
    }

    pub(super) async fn verify(&self, parts: &Parts, secret: &str) -> S3Result<()> {
        // Some of Cells' clients append their token after they have signed.
        if let Some(uri) = without_token(&parts.uri)
            && self.verify_at(parts, uri, secret).await.is_ok()
        {
            return Ok(());
        }
        self.verify_at(parts, parts.uri.clone(), secret).await
    }

    async fn verify_at(&self, parts: &Parts, uri: Uri, secret: &str) -> S3Result<()> {
        let mut service = S3ServiceBuilder::new(HeadCheck);
        service.set_auth(SimpleAuth::from_single(self.access_key.as_str(), secret));
        service.set_route(HeadCheck);
        service.set_validation(HeadCheck);
        let mut head = Request::new(Body::empty());
        head.method_mut().clone_from(&parts.method);
        head.headers_mut().clone_from(&parts.headers);
        if let Some(time) = &self.time {
            // `s3s` does not look at `Date`.
            set_header(head.headers_mut(), "x-amz-date", time);
        }
        *head.uri_mut() = uri;
        match service.build().call(head).await {
            Ok(response) if response.status().is_success() => Ok(()),
            Ok(response) => Err(failure_in(&response.body().bytes().unwrap_or_default())),
            Err(_unwritable) => Err(failure_in(&[])),
        }
    }

    pub(super) fn chunk_signer(&self, parts: &Parts, key: &SigningKey) -> Option<ChunkSigner> {
        header(&parts.headers, PAYLOAD_HASH).filter(|it| it.starts_with("STREAMING-AWS4"))?;
        let time = self.time.as_deref().unwrap_or_default();
        Some(ChunkSigner::new(key.hmac.clone(), (time, &self.scope), self.signature.clone()))
    }
}

/// Returns a request's time in the form that is signed. `Date` may also have that of HTTP or mail.
fn time_of_signing(headers: &HeaderMap) -> Option<String> {
    let form = format_description!("[year][month][day]T[hour][minute][second]Z");
    let sent = header(headers, "x-amz-date").or_else(|| header(headers, "date"))?;
    if sent.len() == "YYYYMMDDTHHMMSSZ".len() && sent.ends_with('Z') {
        return Some(sent.to_owned());
    }
    let nanos = i128::from(http_date::modification_time(sent)?) * 1_000;
    OffsetDateTime::from_unix_timestamp_nanos(nanos).ok()?.format(form).ok()
}

fn check_scope(scope: &str) -> S3Result<()> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match scope.split('/').collect::<Vec<_>>()[..] {
        [_day, region, "s3", _] if region.bytes().all(is_plain) => Ok(()),
        [_, _, service, _] if service != "s3" => {
            refuse(Code::NotImplemented, format!("the service {service:?} is not offered"))
        }
        _ => {
            let why = "the credential must be KEY/DAY/REGION/s3/aws4_request, with a region in \
                       lower case";
            refuse(Code::AuthorizationHeaderMalformed, why)
        }
    }
}

/// Refuses headers that were added after signing. With them, a URL for an upload could copy a file.
fn check_all_signed(headers: &HeaderMap, signed: &str) -> S3Result<()> {
    for name in headers.keys().map(http::HeaderName::as_str) {
        let needs_signature = name.starts_with("x-amz-") && name != PAYLOAD_HASH;
        if needs_signature && !signed.split(';').any(|it| it == name) {
            return refuse(Code::AccessDenied, format!("the header {name} is not signed"));
        }
    }
    Ok(())
}

fn without_token(uri: &Uri) -> Option<Uri> {
    let query = uri.query().filter(|query| query.contains(CELLS_TOKEN_PARAMETER))?;
    let is_other = |pair: &&str| pair.split('=').next() != Some(CELLS_TOKEN_PARAMETER);
    let others: Vec<&str> = query.split('&').filter(is_other).collect();
    format!("{}?{}", uri.path(), others.join("&")).parse().ok()
}

/// Reads the error with which `s3s` has answered.
fn failure_in(body: &[u8]) -> S3Failure {
    let text = String::from_utf8_lossy(body);
    let document = roxmltree::Document::parse(&text).ok();
    let field = |name: &str| {
        let element = document.as_ref()?.descendants().find(|it| it.has_tag_name(name))?;
        element.text().map(str::to_owned)
    };
    let code = field("Code").and_then(|code| Code::from_bytes(code.as_bytes()));
    let code = code.unwrap_or(Code::AccessDenied);
    let usual = if code == Code::KeyTooLongError {
        "a key has at most 1,024 bytes"
    } else {
        "the signature does not match; check the secret key, and that no proxy changes the Host"
    };
    S3Failure::new(code, field("Message").unwrap_or_else(|| usual.to_owned()))
}

/// A service that succeeds for every request whose signature is right.
struct HeadCheck;

impl s3s::S3 for HeadCheck {}

impl NameValidation for HeadCheck {
    fn validate_bucket_name(&self, _name: &str) -> bool {
        true
    }
}

#[async_trait::async_trait]
impl S3Route for HeadCheck {
    fn is_match(&self, _: &Method, _: &Uri, _: &HeaderMap, _: &mut Extensions) -> bool {
        true
    }

    async fn call(&self, request: S3Request<Body>) -> s3s::S3Result<S3Response<Body>> {
        request.credentials.ok_or(Code::AccessDenied)?;
        Ok(S3Response::new(Body::empty()))
    }
}
