//! Verifies Signature Version 2, with which boto3 presigns URLs and forms by default.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::request::Parts;
use ring::hmac;
use s3s::S3ErrorCode as Code;

use super::signature_v4::IGNORED_HEADERS;
use crate::limits;
use crate::s3::Address;
use crate::s3::call::{Parameters, header};
use crate::s3::failure::{S3Result, refuse};
use crate::s3::operation::selector;

pub(in crate::s3) fn verify(
    parts: &Parts,
    parameters: &Parameters,
    address: &Address,
    secret: &str,
) -> S3Result<()> {
    let expires = Duration::from_secs(parameters.text("Expires").parse().unwrap_or(0));
    let Some(left) = expires.checked_sub(UNIX_EPOCH.elapsed().unwrap_or_default()) else {
        return refuse(Code::AccessDenied, "Request has expired");
    };
    if left > limits::S3_URL_LIFETIME + limits::S3_CLOCK_SKEW {
        return refuse(Code::AccessDenied, "Expires must be at most seven days from now");
    }
    let resource = signed_resource(parts, parameters, address);
    let matches_without = |unsigned: &[&str]| {
        let text = signed_head(parts, parameters, unsigned) + &resource;
        is_right(secret, &text, parameters.text("Signature"))
    };
    if !matches_without(&IGNORED_HEADERS) && !matches_without(&[]) {
        let why = "the signature does not match; it also covers the method and the Content-Type";
        return refuse(Code::SignatureDoesNotMatch, why);
    }
    Ok(())
}

/// Returns true if `signature` is that of `text`. The comparison takes constant time.
pub(in crate::s3) fn is_right(secret: &str, text: &str, signature: &str) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
    STANDARD.decode(signature).is_ok_and(|sent| hmac::verify(&key, text.as_bytes(), &sent).is_ok())
}

fn signed_head(parts: &Parts, parameters: &Parameters, unsigned: &[&str]) -> String {
    let [md5, kind] =
        ["content-md5", "content-type"].map(|it| header(&parts.headers, it).unwrap_or_default());
    let mut text = format!("{}\n{md5}\n{kind}\n{}\n", parts.method, parameters.text("Expires"));
    let mut sorted: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (name, value) in parts.headers.iter().filter(|it| it.0.as_str().starts_with("x-amz-")) {
        sorted.entry(name.as_str()).or_default().push(String::from_utf8_lossy(value.as_bytes()));
    }
    sorted.retain(|name, _| !unsigned.contains(name));
    text.extend(sorted.iter().map(|(name, values)| format!("{name}:{}\n", values.join(","))));
    text
}

fn signed_resource(parts: &Parts, parameters: &Parameters, address: &Address) -> String {
    let mut text = match (address.bucket.as_str(), address.key.as_str()) {
        ("", _) => parts.uri.path().to_owned(),
        (bucket, "") => format!("/{bucket}/"),
        (bucket, _) if address.is_in_host => format!("/{bucket}{}", parts.uri.path()),
        _ => parts.uri.path().to_owned(),
    };
    let selecting = [selector(&parts.method, parameters), "partNumber", "versionId"];
    let is_signed = |name: &str| selecting.contains(&name) || name.starts_with("response-");
    let mut signed: Vec<_> = parameters.0.iter().filter(|it| is_signed(&it.0)).collect();
    signed.sort();
    for (place, (name, value)) in signed.into_iter().enumerate() {
        let before = if place == 0 { "?" } else { "&" };
        text.extend([
            before,
            name.as_str(),
            if value.is_empty() { "" } else { "=" },
            value.as_str(),
        ]);
    }
    text
}
