//! Writes the canonical request, which is the text whose hash a client signs.
//!
//! Source: AWS, "Create a signed AWS API request".

use std::borrow::Cow;

use http::HeaderMap;
use http::request::Parts;
use percent_encoding::{
    AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode, utf8_percent_encode,
};

use crate::s3::auth::sign_in::CELLS_TOKEN_PARAMETER;
use crate::s3::call::{Parameters, header};

const BYTES_USUAL: usize = 512;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');

/// One of the ways in which clients write the same request.
#[derive(Clone, Copy)]
pub(super) struct Spelling {
    /// Some clients, such as curl, sign the path as they send it.
    has_raw_path: bool,
    /// Some of Cells' clients append their token after they have signed.
    omits_token: bool,
}

impl Spelling {
    /// Lists those that a request may have, the standard one first.
    pub(super) fn all(parameters: &Parameters) -> impl Iterator<Item = Self> {
        let all = [
            Self { has_raw_path: false, omits_token: false },
            Self { has_raw_path: false, omits_token: true },
            Self { has_raw_path: true, omits_token: false },
            Self { has_raw_path: true, omits_token: true },
        ];
        all.into_iter()
            .filter(|it| !it.omits_token || parameters.get(CELLS_TOKEN_PARAMETER).is_some())
    }
}

/// All that a signature covers.
pub(super) struct CanonicalRequest<'a> {
    pub(super) parts: &'a Parts,
    pub(super) parameters: &'a Parameters,
    /// The names of the signed headers, in lower case and joined by semicolons.
    pub(super) names: &'a str,
    pub(super) payload_hash: &'a str,
}

impl CanonicalRequest<'_> {
    /// Returns `None` if a signed header is missing or not UTF-8.
    pub(super) fn text(&self, spelling: Spelling) -> Option<String> {
        let mut text = String::with_capacity(BYTES_USUAL);
        text.extend([self.parts.method.as_str(), "\n"]);
        let path = self.parts.uri.path();
        if spelling.has_raw_path {
            text.push_str(path);
        } else {
            let decoded: Cow<'_, [u8]> = percent_decode_str(path).into();
            text.extend(percent_encode(&decoded, ESCAPED_IN_PATH));
        }
        text.push('\n');
        push_query(&mut text, self.parameters, spelling);
        text.push('\n');
        for name in self.names.split_terminator(';') {
            push_header(&mut text, &self.parts.headers, name)?;
        }
        text.extend(["\n", self.names, "\n", self.payload_hash]);
        Some(text)
    }
}

fn push_query(text: &mut String, parameters: &Parameters, spelling: Spelling) {
    let encoded = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let is_omitted = |name: &str| {
        name == "X-Amz-Signature" || (spelling.omits_token && name == CELLS_TOKEN_PARAMETER)
    };
    let signed = parameters.0.iter().filter(|(name, _)| !is_omitted(name));
    let mut pairs: Vec<_> = signed.map(|(name, value)| (encoded(name), encoded(value))).collect();
    // The values of one name keep their order, because only the first has an effect.
    pairs.sort_by(|one, other| one.0.cmp(&other.0));
    for (index, (name, value)) in pairs.iter().enumerate() {
        text.extend([if index == 0 { "" } else { "&" }, name.as_str(), "=", value.as_str()]);
    }
}

fn push_header(text: &mut String, headers: &HeaderMap, name: &str) -> Option<()> {
    text.extend([name, ":"]);
    push_folded(text, header(headers, name)?);
    // A repeated date is signed once, and only the first is read.
    if headers.len() > headers.keys_len() && name != "x-amz-date" {
        for value in headers.get_all(name).iter().skip(1) {
            text.push(',');
            push_folded(text, str::from_utf8(value.as_bytes()).ok()?);
        }
    }
    text.push('\n');
    Some(())
}

/// Appends a value with single spaces between its words.
fn push_folded(text: &mut String, value: &str) {
    // Without an early exit, the compiler tests many bytes at once.
    if value.bytes().fold(true, |all, byte| all & byte.is_ascii_graphic()) {
        text.push_str(value);
        return;
    }
    for (index, word) in value.split_whitespace().enumerate() {
        text.extend([if index == 0 { "" } else { " " }, word]);
    }
}
