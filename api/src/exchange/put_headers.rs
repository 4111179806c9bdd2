//! Parses the headers that describe an upload.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderValue};

use super::conditions;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::service::content::PutRequest;

/// The header in which some clients send the modification time, in seconds.
pub(crate) const MTIME: &str = "x-oc-mtime";
/// The header in which some clients announce the length of a chunked body.
const EXPECTED_LENGTH: &str = "x-expected-entity-length";

pub(crate) fn request_of(headers: &HeaderMap) -> Result<PutRequest, Failure> {
    if headers.contains_key(CONTENT_RANGE) {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            "Content-Range: partial uploads are not supported; send the whole file",
        ));
    }
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).map(str::trim);
    check_transfer_coding(headers)?;
    let expected_length = length_of(text(CONTENT_LENGTH.as_str()), text(EXPECTED_LENGTH))?;
    let expected_md5 = text("content-md5").map(md5).transpose()?;
    let seconds: u64 = text(MTIME)
        .map(str::parse)
        .transpose()
        .map_err(|_not_one| bad("X-OC-Mtime: expected seconds since the Unix epoch"))?
        .unwrap_or(0);
    let media_type =
        text(CONTENT_TYPE.as_str()).filter(|kind| is_specific(kind)).unwrap_or_default().to_owned();
    Ok(PutRequest {
        description: String::new(),
        expected_length,
        expected_md5,
        media_type,
        mtime: seconds.saturating_mul(1_000_000),
        condition: conditions::for_change(headers)?,
        recursive: false,
    })
}

/// Refuses a transfer coding that the server does not remove, because the file would be stored in
/// its encoded form (RFC 9112, section 6.1).
fn check_transfer_coding(headers: &HeaderMap) -> Result<(), Failure> {
    let mut codings = headers.get_all(TRANSFER_ENCODING).iter();
    let is_chunked = |coding: &HeaderValue| coding.as_bytes().eq_ignore_ascii_case(b"chunked");
    if codings.next().is_none_or(is_chunked) && codings.next().is_none() {
        return Ok(());
    }
    Err(Failure::new(ErrorCode::Unsupported, "Transfer-Encoding: only chunked is supported"))
}

/// Returns the length that the body must have. The two headers differ if a proxy has dropped a
/// chunked body.
fn length_of(stated: Option<&str>, announced: Option<&str>) -> Result<Option<u64>, Failure> {
    let parse = |name: &str, text: Option<&str>| {
        let length = text.map(str::parse::<u64>).transpose();
        length.map_err(|_not_one| bad(&format!("{name}: this is not a number of bytes")))
    };
    match (parse("Content-Length", stated)?, parse("X-Expected-Entity-Length", announced)?) {
        (Some(stated), Some(announced)) if stated != announced => {
            Err(bad("X-Expected-Entity-Length: the body has another length"))
        }
        (stated, announced) => Ok(stated.or(announced)),
    }
}

/// Returns false for the generic media types that many clients send for every file. Guessing from
/// the file name gives a better result.
fn is_specific(media_type: &str) -> bool {
    let essence = media_type.split(';').next().unwrap_or_default().trim();
    !matches!(
        essence,
        "" | "application/octet-stream"
            | "application/x-www-form-urlencoded"
            | "binary/octet-stream"
    ) && media_type.len() <= limits::NAME_BYTES
}

fn md5(sent: &str) -> Result<[u8; 16], Failure> {
    let bytes = STANDARD.decode(sent).ok().and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    bytes.ok_or_else(|| bad("Content-MD5: expected 16 bytes in base64"))
}

fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::request_of;
    use crate::service::content::PutRequest;

    fn request(pairs: &[(&'static str, &'static str)]) -> Result<PutRequest, String> {
        let headers: HeaderMap = pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        request_of(&headers).map_err(|failure| failure.detail)
    }

    #[test]
    fn upload_headers_are_parsed() {
        let read = request(&[
            ("content-length", "12"),
            ("content-type", "text/plain; charset=utf-8"),
            ("x-oc-mtime", "1751000000"),
            ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg=="),
            ("if-none-match", "*"),
        ])
        .expect("valid headers");
        assert_eq!((read.expected_length, read.mtime), (Some(12), 1_751_000_000_000_000));
        assert_eq!(read.expected_md5.map(|md5| md5[0]), Some(0xd4));
        assert_eq!(read.media_type, "text/plain; charset=utf-8");
        assert!(read.condition.is_some_and(|condition| condition.must_not_exist));
    }

    #[test]
    fn a_body_that_is_not_the_file_is_refused() {
        let (coding, announced) = ("transfer-encoding", "x-expected-entity-length");
        let length = |pairs: &[_]| request(pairs).map(|read| read.expected_length);
        assert_eq!(length(&[]), Ok(None));
        assert_eq!(length(&[("content-length", "0")]), Ok(Some(0)));
        assert_eq!(length(&[("content-length", "5"), (announced, "5")]), Ok(Some(5)));
        assert_eq!(length(&[(coding, "Chunked"), (announced, "0")]), Ok(Some(0)));
        for (bad, named) in [
            (&[("content-length", "0"), (announced, "5")][..], "X-Expected"),
            (&[(coding, "gzip, chunked")], "Transfer-Encoding"),
            (&[(coding, "gzip"), (coding, "chunked")], "Transfer-Encoding"),
            (&[(coding, "chunked"), (coding, "chunked")], "Transfer-Encoding"),
        ] {
            assert!(length(bad).expect_err("refused").starts_with(named), "{bad:?}");
        }
    }

    #[test]
    fn generic_media_type_is_ignored_and_invalid_headers_are_rejected() {
        let read = request(&[
            ("content-type", "application/octet-stream"),
            ("x-expected-entity-length", "5"),
        ])
        .expect("valid headers");
        assert_eq!((read.media_type.as_str(), read.expected_length), ("", Some(5)));
        for (bad, named) in [
            (("content-range", "bytes 0-1/2"), "Content-Range"),
            (("content-md5", "abc"), "Content-MD5"),
            (("x-oc-mtime", "now"), "X-OC"),
        ] {
            assert!(request(&[bad]).expect_err("refused").starts_with(named));
        }
    }
}
