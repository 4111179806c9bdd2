//! Reads and writes S3's XML messages, and the values that several of them have.

use std::time::{Duration, UNIX_EPOCH};

use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use s3s::S3ErrorCode as Code;
use s3s::dto::{Owner, Timestamp};
use s3s::xml::{Deserialize, Deserializer, SerResult, Serialize, Serializer};

use super::failure::{S3Failure, S3Result};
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
    let mut bytes = Vec::new();
    {
        let mut xml = Serializer::new(&mut bytes);
        xml.decl().and_then(|()| write(&mut xml)).expect("writing to memory cannot fail");
    }
    ([(CONTENT_TYPE, "application/xml")], bytes).into_response()
}

pub(super) fn parse<T: for<'xml> Deserialize<'xml>>(bytes: &[u8]) -> S3Result<T> {
    let mut xml = Deserializer::new(bytes);
    let parsed = T::deserialize(&mut xml).and_then(|message| xml.expect_eof().map(|()| message));
    parsed.map_err(|why| S3Failure::new(Code::MalformedXML, format!("the XML is wrong: {why}")))
}

pub(super) fn date(micros: u64) -> Timestamp {
    (UNIX_EPOCH + Duration::from_micros(micros).min(LAST_DATE)).into()
}

/// Returns the caller, who is shown as the owner of everything.
pub(super) fn owner(caller: &Caller) -> Owner {
    let login = Some(caller.login().to_owned());
    Owner { display_name: login.clone(), id: login }
}
