//! Checks the headers by which a signed request describes its body.

use http::HeaderMap;
use s3s::S3ErrorCode as Code;

use super::{bytes_of_hash, is_repeated};
use crate::s3::body::PAYLOAD_HASH;
use crate::s3::call::header;
use crate::s3::failure::{S3Result, refuse};

/// The SHA-256 of no bytes.
pub(super) const EMPTY_HASH: &str =
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";
const DECODED_LENGTH: &str = "x-amz-decoded-content-length";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Plain,
    Chunks,
    ChunksAndTrailer,
}

/// The description of the body in a canonical request.
pub(super) struct SignedPayload<'a> {
    pub(super) hash: &'a str,
    encoding: Encoding,
}

impl<'a> SignedPayload<'a> {
    /// Reads that of a signature in a header, which covers the `signed` headers.
    pub(super) fn of_header(headers: &'a HeaderMap, signed: &str) -> S3Result<Self> {
        let has_body = || {
            header(headers, "content-length").is_some_and(|length| length != "0")
                || headers.contains_key("transfer-encoding")
        };
        match header(headers, PAYLOAD_HASH) {
            Some(hash) if !is_repeated(headers, PAYLOAD_HASH) => Self::parse(hash),
            None if !has_body() && !signed.contains(PAYLOAD_HASH) => Self::parse(EMPTY_HASH),
            _ => refuse(Code::InvalidRequest, format!("this request needs one {PAYLOAD_HASH}")),
        }
    }

    /// Returns that of a presigned URL, which never covers the body.
    pub(super) fn of_url(headers: &'a HeaderMap) -> S3Result<Self> {
        let sent = Self::parse(header(headers, PAYLOAD_HASH).unwrap_or(UNSIGNED))?;
        if sent.encoding != Encoding::Plain {
            return refuse(Code::NotImplemented, "a presigned URL takes no body in aws-chunked");
        }
        Self::parse(UNSIGNED)
    }

    fn parse(hash: &'a str) -> S3Result<Self> {
        let encoding = match hash {
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => Encoding::Chunks,
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" | "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => {
                Encoding::ChunksAndTrailer
            }
            _ if hash == UNSIGNED || bytes_of_hash(hash).is_some() => Encoding::Plain,
            _ if hash.starts_with("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD") => {
                return refuse(Code::NotImplemented, "Skep verifies no ECDSA signatures");
            }
            _ => return refuse(Code::SignatureDoesNotMatch, format!("{PAYLOAD_HASH} is invalid")),
        };
        Ok(Self { hash, encoding })
    }

    /// Fails unless the request has the headers that its encoding needs.
    pub(super) fn check_complete(&self, headers: &HeaderMap) -> S3Result<()> {
        let single = |name: &str| header(headers, name).filter(|_| !is_repeated(headers, name));
        if self.encoding == Encoding::ChunksAndTrailer && single("x-amz-trailer").is_none() {
            return refuse(Code::InvalidRequest, "a body with a trailer needs one x-amz-trailer");
        }
        match single(DECODED_LENGTH) {
            Some(length) if length.parse::<u64>().is_err() => {
                refuse(Code::InvalidRequest, format!("{DECODED_LENGTH} must be a number"))
            }
            None if self.encoding != Encoding::Plain => {
                refuse(Code::MissingContentLength, format!("chunks need one {DECODED_LENGTH}"))
            }
            _ => Ok(()),
        }
    }
}
