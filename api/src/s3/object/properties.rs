//! The headers that are stored with an object: its content headers, user metadata and tags.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::VersionProperties;

use super::tags;
use crate::exchange::put_headers::is_specific;
use crate::limits;
use crate::s3::call::{Parameters, header, set_header};
use crate::s3::failure::{S3Result, refuse};

const METADATA_PREFIX: &str = "x-amz-meta-";
/// The characters that always fit into the 75 bytes of an encoded word.
const WORD_CHARACTERS: usize = 11;
pub(in crate::s3) const CONTENT_HEADERS: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];

/// Reads the properties that a request gives to its object.
pub(in crate::s3) fn sent_in(headers: &HeaderMap) -> S3Result<VersionProperties> {
    let mut sent = VersionProperties::default();
    for name in headers.keys().map(http::HeaderName::as_str) {
        if let Some(own) = name.strip_prefix(METADATA_PREFIX) {
            sent.metadata.insert(own.to_owned(), joined(headers, name)?);
        } else if CONTENT_HEADERS.contains(&name) {
            sent.headers.insert(name.to_owned(), joined(headers, name)?);
        }
    }
    if let Some(codings) = sent.headers.get_mut("content-encoding") {
        let kept: Vec<&str> = codings.split(',').filter(|it| it.trim() != "aws-chunked").collect();
        let kept = kept.join(",");
        kept.trim().clone_into(codings);
    }
    sent.headers.retain(|_, value| !value.is_empty());
    check_size(&sent.metadata, "user metadata", limits::S3_METADATA_BYTES)?;
    check_size(&sent.headers, "content headers", limits::S3_HEADERS_BYTES)?;
    sent.tags = tags::checked(Parameters::parse(header(headers, "x-amz-tagging").unwrap_or("")).0)?;
    Ok(sent)
}

/// Returns the media type for the other protocols, which is empty if they should guess it.
pub(in crate::s3) fn media_type(properties: &VersionProperties) -> String {
    properties.headers.get("content-type").filter(|it| is_specific(it)).cloned().unwrap_or_default()
}

pub(in crate::s3) fn add_to(headers: &mut HeaderMap, properties: &VersionProperties) {
    for (name, value) in &properties.headers {
        set_header(headers, name.as_str(), value);
    }
    for (name, value) in &properties.metadata {
        set_header(headers, format!("{METADATA_PREFIX}{name}"), &in_ascii(value));
    }
    if !properties.tags.is_empty() {
        headers.insert("x-amz-tagging-count", properties.tags.len().into());
    }
}

/// Encodes other text than ASCII by RFC 2047, because some clients refuse it in a header.
fn in_ascii(value: &str) -> String {
    if value.is_ascii() {
        return value.to_owned();
    }
    let characters: Vec<char> = value.chars().collect();
    let words = characters.chunks(WORD_CHARACTERS).map(|word| word.iter().collect::<String>());
    words.map(|word| format!("=?UTF-8?B?{}?=", STANDARD.encode(word))).collect::<Vec<_>>().join(" ")
}

fn joined(headers: &HeaderMap, name: &str) -> S3Result<String> {
    let values: Vec<&[u8]> = headers.get_all(name).iter().map(|it| it.as_bytes()).collect();
    String::from_utf8(values.join(&b','))
        .or_else(|_| refuse(Code::InvalidArgument, format!("the header {name} is not UTF-8")))
}

fn check_size(values: &BTreeMap<String, String>, what: &str, most: usize) -> S3Result<()> {
    if values.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > most {
        return refuse(Code::MetadataTooLarge, format!("the {what} may have at most {most} bytes"));
    }
    Ok(())
}
