//! Verifies Signature Version 4, in a header, a URL or a form.
//!
//! Invariant: a request passes only if every `x-amz-*` header that could have an effect is signed.

mod canonical;
pub(in crate::s3) mod dates;
mod payload;

use std::borrow::Cow;
use std::time::Duration;

use hex_simd::{AsOut, AsciiCase};
use http::request::Parts;
use http::{HeaderMap, HeaderValue};
use percent_encoding::percent_decode_str;
use ring::digest::{SHA256, digest};
use ring::hmac;
use s3s::S3ErrorCode as Code;

use self::canonical::{CanonicalRequest, Spelling};
use self::payload::{EMPTY_HASH, SignedPayload};
use crate::auth::signing_keys::SigningKey;
use crate::limits;
use crate::s3::body::PAYLOAD_HASH;
use crate::s3::call::{Parameters, header};
use crate::s3::chunked::ChunkSigner;
use crate::s3::failure::{S3Result, refuse};

/// The headers that CDNs and SDKs add after signing. Skep reads none of them.
pub(in crate::s3) const IGNORED_HEADERS: [&str; 3] =
    ["x-amz-cf-id", "x-amz-cf-pop", "x-amz-user-agent"];
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const URL_FIELDS: [&str; 6] = [
    "X-Amz-Algorithm",
    "X-Amz-Credential",
    "X-Amz-Date",
    "X-Amz-Expires",
    "X-Amz-SignedHeaders",
    "X-Amz-Signature",
];
const CREDENTIAL_FORM: &str = "the credential must be KEY/DAY/REGION/s3/aws4_request";

/// The unverified fields of a signature.
pub(in crate::s3) struct SignatureV4 {
    pub(in crate::s3) access_key: String,
    /// The day, the region, the service and `aws4_request`, joined by slashes.
    pub(in crate::s3) scope: String,
    /// The names of the signed headers, joined by semicolons.
    signed: String,
    signature: String,
    time: String,
    /// The time for which a presigned URL is valid, or `None` for a signature in a header.
    lifetime: Option<Duration>,
}

impl SignatureV4 {
    /// Reads a request's signature. Returns `None` if it has none of this version.
    pub(in crate::s3) fn of(parts: &Parts, parameters: &Parameters) -> S3Result<Option<Self>> {
        let in_header = header(&parts.headers, "authorization").filter(|it| it.starts_with("AWS"));
        match (in_header, parameters.get("X-Amz-Signature"), parameters.get("Signature")) {
            (None, None, _) => Ok(None),
            (Some(text), None, None) => Self::of_header(text, &parts.headers).map(Some),
            (None, Some(_), None) => Self::of_url(parameters, &parts.headers).map(Some),
            _ => refuse(Code::InvalidArgument, "the request has more than one signature"),
        }
    }

    fn of_header(text: &str, headers: &HeaderMap) -> S3Result<Self> {
        let Some(text) = text.strip_prefix(ALGORITHM) else {
            // Clients recognise Amazon's wording, and switch.
            let why = "The authorization mechanism you have provided is not supported. \
                       Please use AWS4-HMAC-SHA256.";
            return refuse(Code::InvalidRequest, why);
        };
        let mut fields = text.split(',').filter_map(|field| field.trim_ascii().split_once('='));
        let [credential, signed, signature] = ["Credential", "SignedHeaders", "Signature"]
            .map(|name| fields.next().filter(|it| it.0 == name).map(|it| it.1));
        let (access_key, scope) = split_credential(credential.unwrap_or_default())?;
        check_all_signed(headers, signed.unwrap_or_default())?;
        let Some(time) = dates::of_signing(headers) else {
            return refuse(Code::AccessDenied, "a signature needs a valid x-amz-date or Date");
        };
        if is_repeated(headers, "authorization") {
            return refuse(Code::AccessDenied, "Authorization is repeated");
        }
        let is_well_formed = text.starts_with([' ', '\t']) && fields.next().is_none();
        let Some((signed, signature)) = signed.zip(signature).filter(|_| is_well_formed) else {
            let why = "Authorization must have Credential, SignedHeaders and Signature";
            return refuse(Code::InvalidRequest, why);
        };
        let [access_key, scope, signed, signature] =
            [access_key, scope, signed, signature].map(str::to_owned);
        Ok(Self { access_key, scope, signed, signature, time, lifetime: None })
    }

    fn of_url(parameters: &Parameters, headers: &HeaderMap) -> S3Result<Self> {
        let [algorithm, credential, time, seconds, signed, signature] =
            URL_FIELDS.map(|name| parameters.text(name));
        let lifetime = Duration::from_secs(seconds.parse().unwrap_or(u64::MAX));
        if lifetime > limits::S3_URL_LIFETIME {
            return refuse(Code::AccessDenied, "X-Amz-Expires must be at most seven days");
        }
        let (access_key, scope) = split_credential(credential)?;
        check_all_signed(headers, signed)?;
        let count = |name: &str| parameters.0.iter().filter(|(sent, _)| sent == name).count();
        if let Some(name) = URL_FIELDS.into_iter().find(|name| count(name) != 1) {
            return refuse(Code::InvalidRequest, format!("a presigned URL needs one {name}"));
        }
        if bytes_of_hash(signature).is_none() {
            return refuse(Code::InvalidRequest, "X-Amz-Signature must be 64 hexadecimal digits");
        }
        if algorithm != ALGORITHM {
            return refuse(Code::NotImplemented, format!("X-Amz-Algorithm must be {ALGORITHM}"));
        }
        let [access_key, scope, signed, signature, time] =
            [access_key, scope, signed, signature, time].map(str::to_owned);
        Ok(Self { access_key, scope, signed, signature, time, lifetime: Some(lifetime) })
    }

    /// Fails unless the signature is valid now, and was made with `key`. If it implies an empty
    /// body, the request gets that hash, because HTTP/2 can bring a body that no header announces.
    pub(in crate::s3) fn verify(
        &self,
        parts: &mut Parts,
        parameters: &Parameters,
        key: &SigningKey,
    ) -> S3Result<()> {
        check_path(parts.uri.path())?;
        dates::check(&self.time, &self.scope, self.lifetime)?;
        let payload = match self.lifetime {
            None => SignedPayload::of_header(&parts.headers, &self.signed)?,
            Some(_) => SignedPayload::of_url(&parts.headers)?,
        };
        let Some(names) = self.canonical_names() else { return mismatch() };
        let request =
            CanonicalRequest { parts, parameters, names: &names, payload_hash: payload.hash };
        let matches = Spelling::all(parameters)
            .filter_map(|spelling| request.text(spelling))
            .any(|text| is_right(key, &self.text_to_sign(text), &self.signature));
        if !matches {
            return mismatch();
        }
        payload.check_complete(&parts.headers)?;
        if self.lifetime.is_none() && header(&parts.headers, PAYLOAD_HASH).is_none() {
            parts.headers.insert(PAYLOAD_HASH, HeaderValue::from_static(EMPTY_HASH));
        }
        Ok(())
    }

    /// Returns the names of the headers as they are signed. A repeated name is invalid, because it
    /// would multiply the size of the canonical request.
    fn canonical_names(&self) -> Option<Cow<'_, str>> {
        let sent = self.signed.as_str();
        if sent.bytes().any(|byte| byte.is_ascii_uppercase()) {
            return None;
        }
        if sent.split(';').is_sorted_by(|one, next| one < next) {
            return Some(sent.into());
        }
        let mut names: Vec<&str> = sent.split(';').filter(|name| !name.is_empty()).collect();
        names.sort_unstable();
        let are_distinct = names.is_sorted_by(|one, next| one < next);
        are_distinct
            .then(|| if self.lifetime.is_some() { sent.into() } else { names.join(";").into() })
    }

    /// Turns a canonical request into the text that is signed, in the same buffer.
    fn text_to_sign(&self, mut text: String) -> String {
        let hash = digest(&SHA256, text.as_bytes());
        let mut digits = [0_u8; 64];
        text.clear();
        text.extend([ALGORITHM, "\n", self.time.as_str(), "\n", self.scope.as_str(), "\n"]);
        text.push_str(hex_simd::encode_as_str(
            hash.as_ref(),
            digits.as_mut_slice().as_out(),
            AsciiCase::Lower,
        ));
        text
    }

    pub(in crate::s3) fn chunk_signer(
        &self,
        parts: &Parts,
        key: &SigningKey,
    ) -> Option<ChunkSigner> {
        header(&parts.headers, PAYLOAD_HASH).filter(|it| it.starts_with("STREAMING-AWS4"))?;
        Some(ChunkSigner::new(key.hmac.clone(), (&self.time, &self.scope), self.signature.clone()))
    }
}

/// Returns the access key and the scope of a credential. Any region is valid.
pub(in crate::s3) fn split_credential(credential: &str) -> S3Result<(&str, &str)> {
    let (access_key, scope) = credential.split_once('/').unwrap_or_default();
    let mut after_region = scope.split('/').skip(2);
    match (after_region.next(), after_region.next(), after_region.next()) {
        (Some("s3"), Some("aws4_request"), None) => Ok((access_key, scope)),
        (Some("s3"), Some(_), None) => refuse(Code::InvalidRequest, CREDENTIAL_FORM),
        (Some(service), Some(_), None) => {
            refuse(Code::NotImplemented, format!("the service {service:?} is not offered"))
        }
        _ => refuse(Code::AuthorizationHeaderMalformed, CREDENTIAL_FORM),
    }
}

/// Returns true if `signature` is that of `text`. The comparison takes constant time.
pub(in crate::s3) fn is_right(key: &SigningKey, text: &str, signature: &str) -> bool {
    bytes_of_hash(signature)
        .is_some_and(|sent| hmac::verify(&key.hmac, text.as_bytes(), &sent).is_ok())
}

fn mismatch() -> S3Result<()> {
    let why = "the signature does not match; check the secret key, and that no proxy changes the \
               Host";
    refuse(Code::SignatureDoesNotMatch, why)
}

fn check_path(path: &str) -> S3Result<()> {
    let Some(path) = path.strip_prefix('/') else {
        return refuse(Code::InvalidURI, "the path must begin with a slash");
    };
    let key = percent_decode_str(path).skip_while(|byte| *byte != b'/').skip(1);
    if path.len() > limits::S3_PATH_KEY_BYTES && key.count() > limits::S3_PATH_KEY_BYTES {
        return refuse(Code::KeyTooLongError, "a key has at most 1,024 bytes");
    }
    Ok(())
}

/// Refuses headers that were added after signing. With them, a URL for an upload could copy a file.
fn check_all_signed(headers: &HeaderMap, signed: &str) -> S3Result<()> {
    for name in headers.keys().map(http::HeaderName::as_str) {
        let needs_signature =
            name.starts_with("x-amz-") && name != PAYLOAD_HASH && !IGNORED_HEADERS.contains(&name);
        if needs_signature && !signed.split(';').any(|it| it == name) {
            return refuse(Code::AccessDenied, format!("the header {name} is not signed"));
        }
    }
    Ok(())
}

fn is_repeated(headers: &HeaderMap, name: &str) -> bool {
    headers.len() > headers.keys_len() && headers.get_all(name).iter().count() > 1
}

/// Decodes a SHA-256 hash in lower-case hexadecimal digits.
fn bytes_of_hash(text: &str) -> Option<[u8; 32]> {
    let mut bytes = [0_u8; 32];
    if text.len() != 2 * bytes.len() || text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return None;
    }
    hex_simd::decode(text.as_bytes(), bytes.as_mut_slice().as_out()).ok()?;
    Some(bytes)
}
