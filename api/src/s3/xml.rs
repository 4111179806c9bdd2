//! Reads and writes S3's XML messages, and the values that several of them have.
//!
//! Invariant: every answer is well-formed, whatever a name or a request contains.

pub(super) mod request;
mod screen;
pub(super) mod stand_in;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::time::{Duration, UNIX_EPOCH};

use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use s3s::S3ErrorCode as Code;
use s3s::dto::{Owner, Timestamp};
use s3s::xml::{SerResult, Serialize, Serializer};

use super::failure::{S3Result, refuse};
use crate::app::Caller;

pub(super) const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
/// The only storage class.
pub(super) const STANDARD: &str = "STANDARD";
/// The end of the year 9999, after which a date cannot be written.
const LAST_DATE: Duration = Duration::from_secs(253_402_300_799);

pub(super) fn response(message: &impl Serialize) -> Response {
    written(|xml| message.serialize(xml))
}

pub(super) fn written(write: impl FnOnce(&mut Serializer<&mut Vec<u8>>) -> SerResult) -> Response {
    ([(CONTENT_TYPE, "application/xml")], document(write)).into_response()
}

fn document(write: impl FnOnce(&mut Serializer<&mut Vec<u8>>) -> SerResult) -> String {
    let mut bytes = Vec::new();
    {
        let mut xml = Serializer::new(&mut bytes);
        xml.decl().and_then(|()| write(&mut xml)).expect("writing to memory cannot fail");
    }
    well_formed(String::from_utf8(bytes).expect("only strings were written"))
}

/// Replaces the characters that the serializer passes on although no parser would return them.
fn well_formed(xml: String) -> String {
    // U+FFFE and U+FFFF begin with this byte.
    if !xml.bytes().any(|byte| byte < b' ' || byte == 0xef) {
        return xml;
    }
    let mut mended = String::with_capacity(xml.len());
    for character in xml.chars() {
        match character {
            // A parser would turn it into a line feed.
            '\r' => mended.push_str("&#13;"),
            _ if stand_in::is_forbidden(character) => mended.push_str(&stand_in::of(character)),
            _ => mended.push(character),
        }
    }
    mended
}

pub(super) fn malformed<T>(why: impl Display) -> S3Result<T> {
    refuse(Code::MalformedXML, format!("the XML is wrong: {why}"))
}

pub(super) fn date(micros: u64) -> Timestamp {
    (UNIX_EPOCH + Duration::from_micros(micros).min(LAST_DATE)).into()
}

/// Returns the caller, who is shown as the owner of everything.
pub(super) fn owner(caller: &Caller) -> Owner {
    let login = Some(caller.login().to_owned());
    Owner { display_name: login.clone(), id: login }
}
