//! Parses the text fields of a form, which are in memory.
//!
//! The parser of the other forms owns its input and lends out the file. Here the sender is known
//! only after the fields, and the rest of the body must then be charged to their account.
//!
//! Source: RFC 2046, section 5.1.1, and RFC 7578.

use std::collections::BTreeMap;
use std::io::BufRead;

use s3s::S3ErrorCode as Code;

use crate::limits::S3_FORM_FIELDS_BYTES;
use crate::s3::failure::{S3Failure, S3Result, refuse};

const FILE_NAME: &str = "${filename}";
/// RFC 2046 allows 70 bytes, which some libraries exceed.
const BOUNDARY_BYTES: usize = 256;

/// The bytes that end each part of a form.
pub(super) struct Delimiter(Vec<u8>);

/// A text field, whose name is in lower case.
pub(super) struct TextPart<'a> {
    name: String,
    value: &'a [u8],
}

/// The thing that follows a run of text fields.
pub(super) enum AfterFields<'a> {
    File {
        name: String,
        /// The input from the file's first byte on.
        rest: &'a [u8],
    },
    EndOfForm,
    EndOfInput,
}

impl Delimiter {
    pub(super) fn of(content_type: &str) -> S3Result<Self> {
        match parameter(content_type, "boundary") {
            Some(boundary) if (1..=BOUNDARY_BYTES).contains(&boundary.len()) => {
                Ok(Self(format!("\r\n--{boundary}").into_bytes()))
            }
            _ => malformed("its Content-Type has no valid boundary"),
        }
    }

    pub(super) fn length(&self) -> usize {
        self.0.len()
    }

    /// Returns the bytes before and after the first delimiter.
    pub(super) fn split<'a>(&self, bytes: &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
        split_once(bytes, &self.0)
    }

    /// Skips the first delimiter of a body, which needs no line break before it.
    pub(super) fn after_first<'a>(&self, body: &'a [u8]) -> &'a [u8] {
        body.strip_prefix(&self.0[2..]).or_else(|| Some(self.split(body)?.1)).unwrap_or_default()
    }

    /// Reads the text fields that follow a delimiter.
    pub(super) fn parts<'a>(
        &self,
        mut rest: &'a [u8],
    ) -> S3Result<(Vec<TextPart<'a>>, AfterFields<'a>)> {
        let mut parts = Vec::new();
        loop {
            let line = rest.split(|byte| *byte == b'\n').next().unwrap_or_default();
            match line.trim_ascii_end() {
                b"--" => return Ok((parts, AfterFields::EndOfForm)),
                b"" => {}
                _ => return malformed("its boundary is in the middle of a part"),
            }
            let Some((head, content)) = split_once(rest, b"\r\n\r\n") else { break };
            let disposition = disposition_in(head)?;
            let Some(name) = parameter(disposition, "name") else {
                return malformed("a part has no name");
            };
            if name.eq_ignore_ascii_case("file") {
                let path = parameter(disposition, "filename").unwrap_or_default();
                let name = path.rsplit(['/', '\\']).next().unwrap_or_default().to_owned();
                return Ok((parts, AfterFields::File { name, rest: content }));
            }
            let Some((value, next)) = self.split(content) else { break };
            parts.push(TextPart { name: name.to_ascii_lowercase(), value });
            rest = next;
        }
        Ok((parts, AfterFields::EndOfInput))
    }
}

/// The fields before a form's file, by their names in lower case. They hold a signature.
pub(super) struct FormFields(pub(super) BTreeMap<String, String>);

impl FormFields {
    /// Collects the fields that count, and replaces `${filename}` in them.
    pub(super) fn of(parts: Vec<TextPart<'_>>, file_name: &str) -> S3Result<Self> {
        let mut fields = BTreeMap::<String, String>::new();
        let mut inserted_bytes = 0;
        for TextPart { name, value } in parts {
            if name.starts_with("x-ignore-") {
                continue;
            }
            let Ok(value) = str::from_utf8(value) else {
                return refuse(Code::InvalidArgument, format!("the field {name} is not UTF-8"));
            };
            inserted_bytes += value.matches(FILE_NAME).count() * file_name.len();
            if inserted_bytes > S3_FORM_FIELDS_BYTES {
                return too_long();
            }
            let value = value.replace(FILE_NAME, file_name);
            let whole = match fields.remove(&name) {
                None => value,
                Some(earlier) if name.starts_with("x-amz-meta-") => format!("{earlier},{value}"),
                Some(_) => {
                    return refuse(Code::InvalidArgument, format!("the field {name} is repeated"));
                }
            };
            fields.insert(name, whole);
        }
        Ok(Self(fields))
    }

    /// Returns a value, unless it is absent or empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(super) fn required(&self, name: &str) -> S3Result<&str> {
        self.get(name).ok_or_else(|| {
            let why = format!("the form needs the field {name}, before its file");
            S3Failure::new(Code::InvalidArgument, why)
        })
    }
}

fn split_once<'a>(bytes: &'a [u8], needle: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let mut rest = bytes;
    while rest.len() >= needle.len() {
        // This is the standard library's fast search for a byte.
        rest.skip_until(needle[0]).ok()?;
        if let Some(after) = rest.strip_prefix(&needle[1..]) {
            return Some((&bytes[..bytes.len() - rest.len() - 1], after));
        }
    }
    None
}

fn disposition_in(head: &[u8]) -> S3Result<&str> {
    let Ok(head) = str::from_utf8(head) else { return malformed("a part's head is not UTF-8") };
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    let found = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-disposition"));
    Ok(found.map_or("", |(_, value)| value))
}

/// Returns a parameter of a header. Browsers do not escape backslashes, so only `\"` is an escape.
fn parameter(header: &str, wanted: &str) -> Option<String> {
    let mut rest = header;
    loop {
        let (name, after) = rest.split_once(';')?.1.split_once('=')?;
        let value = if let Some(quoted) = after.trim_start().strip_prefix('"') {
            let mut quotes = quoted.match_indices('"').map(|(at, _)| at);
            let end = quotes.find(|at| !quoted[..*at].ends_with('\\'))?;
            rest = &quoted[end..];
            &quoted[..end]
        } else {
            rest = after;
            after.split(';').next()?.trim()
        };
        if name.trim().eq_ignore_ascii_case(wanted) {
            return Some(value.replace("\\\"", "\""));
        }
    }
}

pub(super) fn malformed<T>(why: &str) -> S3Result<T> {
    refuse(Code::MalformedPOSTRequest, format!("the form cannot be read: {why}"))
}

pub(super) fn too_long<T>() -> S3Result<T> {
    let why = format!("a form may have at most {S3_FORM_FIELDS_BYTES} bytes before its file");
    refuse(Code::MaxPostPreDataLengthExceededError, why)
}

pub(super) fn not_one_file<T>() -> S3Result<T> {
    refuse(Code::InvalidArgument, "a form needs exactly one field with the name file")
}
