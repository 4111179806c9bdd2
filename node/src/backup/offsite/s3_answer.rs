//! Tells the answers of an S3 server from those of a proxy in front of it.
//!
//! `object_store` takes any XML for a listing, any 404 for a missing object, and any 200 with an
//! ETag for a stored one. The checks ask only for what all S3 servers send.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Response, StatusCode};
use object_store::client::HttpRequest;

use super::errors::element;

/// The kind of answer that a request must get.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ExpectedAnswer {
    Listing,
    Object,
    /// The request goes to a source of credentials, which does not speak S3.
    Any,
}

/// An answer that no working S3 server gives. It counts as an outage.
#[derive(Debug, thiserror::Error)]
pub(super) enum ForeignAnswer {
    #[error("the answer is a 404 without an S3 code; does AWS_ENDPOINT_URL name the S3 API?")]
    NotFound,
    #[error("the answer is a web page; does AWS_ENDPOINT_URL name the S3 API?")]
    Page,
    #[error("the answer is not a whole S3 listing")]
    Listing,
}

impl ExpectedAnswer {
    pub(super) fn of(request: &HttpRequest) -> Self {
        debug_assert!(request.method() != Method::HEAD, "a 404 to HEAD has no code, so use GET");
        if request.uri().query().is_some_and(|query| query.contains("list-type=")) {
            Self::Listing
        } else if request.headers().contains_key("x-amz-content-sha256") {
            Self::Object
        } else {
            Self::Any
        }
    }

    pub(super) fn check(self, response: &Response<Bytes>) -> Result<(), ForeignAnswer> {
        let text = || String::from_utf8_lossy(response.body());
        let is_success = response.status().is_success();
        let is_missing = response.status() == StatusCode::NOT_FOUND;
        match self {
            Self::Any => Ok(()),
            _ if is_missing && element(&text(), "Code").is_none() => Err(ForeignAnswer::NotFound),
            Self::Listing if is_success && !is_whole_listing(&text()) => {
                Err(ForeignAnswer::Listing)
            }
            Self::Object if is_success && is_page(response) => Err(ForeignAnswer::Page),
            Self::Listing | Self::Object => Ok(()),
        }
    }
}

/// Some servers leave out `KeyCount`, or do not count prefixes, so it is only a lower bound.
fn is_whole_listing(xml: &str) -> bool {
    let is_truncated = element(xml, "IsTruncated") == Some("true");
    let has_token = element(xml, "NextContinuationToken").is_some_and(|token| !token.is_empty());
    let announced = element(xml, "KeyCount").and_then(|count| count.parse::<usize>().ok());
    let entries = xml.matches("</Contents>").count() + xml.matches("</CommonPrefixes>").count();
    xml.trim_end().ends_with("</ListBucketResult>")
        && (has_token || !is_truncated)
        && entries >= announced.unwrap_or(0)
}

/// The type alone is no proof, because a server may give it to any object or empty answer.
fn is_page(response: &Response<Bytes>) -> bool {
    response.status() != StatusCode::PARTIAL_CONTENT
        && response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|it| it.as_bytes().starts_with(b"text/html"))
        && str::from_utf8(response.body()).is_ok_and(|text| text.trim_start().starts_with('<'))
}

#[cfg(test)]
mod tests {
    use super::is_whole_listing;

    #[test]
    fn a_listing_must_be_whole_and_consistent() {
        let token = "<NextContinuationToken>a</NextContinuationToken>";
        let continued = format!("<IsTruncated>true</IsTruncated>{token}");
        for (inner, is_valid) in [
            ("<IsTruncated>false</IsTruncated><NextContinuationToken/>", true),
            ("<KeyCount>0</KeyCount><CommonPrefixes></CommonPrefixes>", true),
            ("<KeyCount>2</KeyCount><Contents></Contents><CommonPrefixes></CommonPrefixes>", true),
            (continued.as_str(), true),
            ("<IsTruncated>true</IsTruncated>", false),
            ("<KeyCount>2</KeyCount><Contents></Contents>", false),
        ] {
            let cut = format!("<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"s3\">{inner}");
            assert!(!is_whole_listing(&cut), "{inner}");
            assert_eq!(
                is_whole_listing(&format!("{cut}</ListBucketResult>\n")),
                is_valid,
                "{inner}"
            );
        }
    }
}
