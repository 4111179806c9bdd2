//! Verifies a signature in the form that SDKs send in a header. `s3s` would copy the request and
//! derive the signing key again each time.
//!
//! Invariant: this file never refuses a request. `s3s` judges all that it does not accept.
//!
//! Source: AWS, "Create a signed AWS API request".

use std::time::Duration;

use hex_simd::{AsOut, AsciiCase};
use http::HeaderMap;
use http::request::Parts;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use ring::hmac;
use time::{Date, Month, OffsetDateTime};

use super::SignatureV4;
use crate::auth::signing_keys::SigningKey;
use crate::s3::body::PAYLOAD_HASH;
use crate::s3::call::{Parameters, header};

/// The difference between clocks from which `s3s` refuses a request.
const SKEW_MAX: Duration = Duration::from_secs(15 * 60);
/// The length up to which a path cannot hold a key that is too long.
const PATH_BYTES_MAX: usize = 1_024;
const CANONICAL_BYTES_USUAL: usize = 512;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');

impl SignatureV4 {
    /// Returns true if the signature has the usual form, is recent, and was made with `key`.
    pub(in crate::s3) fn is_right_as_usual(
        &self,
        parts: &Parts,
        parameters: &Parameters,
        key: &SigningKey,
    ) -> bool {
        let both = bytes_of_hash(&self.signature).zip(self.text_to_sign(parts, parameters));
        both.is_some_and(|(sent, text)| hmac::verify(&key.hmac, text.as_bytes(), &sent).is_ok())
    }

    fn text_to_sign(&self, parts: &Parts, parameters: &Parameters) -> Option<String> {
        let (time, sent) = (self.time.as_deref()?, header(&parts.headers, "authorization")?);
        let region = self.scope.strip_prefix(time.get(..8)?)?.strip_suffix("/s3/aws4_request")?;
        let is_usual = !region.strip_prefix('/')?.is_empty()
            && sent.starts_with("AWS4-HMAC-SHA256 Credential=")
            && sent.ends_with(self.signature.as_str())
            && !self.signed.bytes().any(|byte| byte.is_ascii_uppercase())
            // No header is repeated.
            && parts.headers.len() == parts.headers.keys_len()
            && header(&parts.headers, "x-amz-date") == Some(time)
            && (OffsetDateTime::now_utc() - parse_time(time)?).unsigned_abs() < SKEW_MAX;
        if !is_usual {
            return None;
        }
        let mut text = canonical_request(parts, parameters, &self.signed)?;
        let (hash, mut digits) = (digest(&SHA256, text.as_bytes()), [0_u8; 64]);
        text.clear();
        text.extend(["AWS4-HMAC-SHA256\n", time, "\n", self.scope.as_str(), "\n"]);
        text.push_str(hex_simd::encode_as_str(
            hash.as_ref(),
            digits.as_mut_slice().as_out(),
            AsciiCase::Lower,
        ));
        Some(text)
    }
}

fn canonical_request(parts: &Parts, parameters: &Parameters, signed: &str) -> Option<String> {
    let path = percent_decode_str(parts.uri.path()).decode_utf8().ok()?;
    if path.len() > PATH_BYTES_MAX || path.strip_prefix('/')?.starts_with('/') {
        return None;
    }
    let mut text = String::with_capacity(CANONICAL_BYTES_USUAL);
    text.extend([parts.method.as_str(), "\n"]);
    text.extend(utf8_percent_encode(&path, ESCAPED_IN_PATH));
    text.push('\n');
    push_query(&mut text, parameters);
    text.push('\n');
    let mut previous = "";
    for name in signed.split(';') {
        let value = header(&parts.headers, name)?.trim_ascii();
        let has_blanks = value.bytes().fold(false, |any, byte| any | (byte <= b' '));
        let needs_folding = has_blanks && (value.contains("  ") || value.contains('\t'));
        if name <= previous || needs_folding || !value.is_ascii() {
            return None;
        }
        text.extend([name, ":", value, "\n"]);
        previous = name;
    }
    text.extend(["\n", signed, "\n", payload_hash(&parts.headers)?]);
    Some(text)
}

fn push_query(text: &mut String, parameters: &Parameters) {
    let encoded = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let mut pairs: Vec<_> =
        parameters.0.iter().map(|(name, value)| (encoded(name), encoded(value))).collect();
    pairs.sort_by(|one, other| one.0.cmp(&other.0));
    for (index, (name, value)) in pairs.iter().enumerate() {
        text.extend([if index == 0 { "" } else { "&" }, name.as_str(), "=", value.as_str()]);
    }
}

/// Returns the description of the body, if the request has the headers that belong to it.
fn payload_hash(headers: &HeaderMap) -> Option<&str> {
    let hash = header(headers, PAYLOAD_HASH)?;
    let length = header(headers, "x-amz-decoded-content-length");
    let has_length = length.is_some_and(|it| !it.starts_with('+') && it.parse::<usize>().is_ok());
    let is_complete = match hash {
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => has_length,
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" | "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => {
            has_length && header(headers, "x-amz-trailer").is_some()
        }
        _ => length.is_none() && (hash == "UNSIGNED-PAYLOAD" || bytes_of_hash(hash).is_some()),
    };
    is_complete.then_some(hash)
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

/// Parses `YYYYMMDDTHHMMSSZ`.
fn parse_time(text: &str) -> Option<OffsetDateTime> {
    let pair = |at: usize| match text.as_bytes().get(at..at + 2)? {
        &[tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => Some((tens - b'0') * 10 + (ones - b'0')),
        _ => None,
    };
    if (text.get(8..9)?, text.get(15..)?) != ("T", "Z") {
        return None;
    }
    let year = i32::from(pair(0)?) * 100 + i32::from(pair(2)?);
    let day = Date::from_calendar_date(year, Month::try_from(pair(4)?).ok()?, pair(6)?).ok()?;
    Some(day.with_hms(pair(9)?, pair(11)?, pair(13)?).ok()?.assume_utc())
}

#[cfg(test)]
mod tests {
    use http::request::Parts;
    use http::{Method, Request};
    use ring::digest::{SHA256, digest};
    use ring::hmac;
    use time::macros::format_description;
    use time::{Duration, OffsetDateTime};

    use super::{PAYLOAD_HASH, Parameters, SignatureV4, SigningKey, canonical_request};
    use crate::s3::call::set_header;
    use crate::s3::checksum::hex;

    const SIGNED: &str = "host;x-amz-content-sha256;x-amz-date;x-amz-meta-note";

    fn signed(uri: &str, payload: &str, age_minutes: i64) -> Parts {
        let time = OffsetDateTime::now_utc() - Duration::minutes(age_minutes);
        let time =
            time.format(format_description!("[year][month][day]T[hour][minute][second]Z")).unwrap();
        let scope = format!("{}/eu-1/s3/aws4_request", &time[..8]);
        let request = Request::get(uri).header("host", "localhost").header(PAYLOAD_HASH, payload);
        let request = request.header("x-amz-date", &time).header("x-amz-meta-note", "a b");
        let mut parts = request.body(()).unwrap().into_parts().0;
        let text = canonical_request(&parts, &Parameters::of(&parts.uri).unwrap(), SIGNED);
        let hash = hex(digest(&SHA256, text.unwrap_or_default().as_bytes()));
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{hash}");
        let tag = hex(hmac::sign(&SigningKey::derive("secret", &scope).hmac, text.as_bytes()));
        let fields = format!("Credential=KEY/{scope}, SignedHeaders={SIGNED}, Signature={tag}");
        set_header(&mut parts.headers, "authorization", &format!("AWS4-HMAC-SHA256 {fields}"));
        parts
    }

    /// Returns whether this file and `s3s` accept a request.
    async fn verdicts(parts: &Parts, secret: &str) -> [bool; 2] {
        let parameters = Parameters::of(&parts.uri).unwrap();
        let signature = SignatureV4::of(parts, &parameters).unwrap().unwrap();
        let key = SigningKey::derive(secret, &signature.scope);
        let is_right = signature.is_right_as_usual(parts, &parameters, &key);
        [is_right, signature.verify(parts, secret).await.is_ok()]
    }

    #[tokio::test]
    async fn every_character_is_signed_as_the_library_expects() {
        for byte in 1..128_u8 {
            let uri = format!("/b/%C3%A4%{byte:02x}+?z&a%{byte:02X}=+%{byte:02x}&aa=1");
            for payload in ["UNSIGNED-PAYLOAD".to_owned(), hex([byte; 32])] {
                let parts = signed(&uri, &payload, i64::from(byte % 29) - 14);
                assert_eq!(verdicts(&parts, "secret").await, [true; 2], "{uri}");
            }
        }
    }

    #[tokio::test]
    async fn old_and_changed_requests_are_not_accepted() {
        let at_age = |minutes| signed("/b/k?a=1", "UNSIGNED-PAYLOAD", minutes);
        assert_eq!(verdicts(&at_age(0), "another").await, [false; 2]);
        let mut wrong = [0, 0, 0, 0, 0, 0, 0, 16, -16].map(at_age);
        wrong[0].method = Method::DELETE;
        wrong[1].uri = "/b/l?a=1".parse().unwrap();
        wrong[2].uri = "/b/k?a=2".parse().unwrap();
        set_header(&mut wrong[3].headers, "x-amz-meta-note", "c");
        wrong[4].headers.append("x-amz-meta-note", "c".parse().unwrap());
        set_header(&mut wrong[5].headers, "x-amz-date", "20201399T256161Z");
        let capital = wrong[6].headers["authorization"].to_str().unwrap().replace("=host", "=Host");
        set_header(&mut wrong[6].headers, "authorization", &capital);
        for parts in &wrong {
            assert_eq!(verdicts(parts, "secret").await, [false; 2], "{parts:?}");
        }
    }
}
