//! Extracts the text that a mail program shows of saved mails, and of the mails inside them.

use std::borrow::Cow;

use mail_parser::mailbox::mbox::MessageIterator;
use mail_parser::{Encoding, Header, HeaderValue, Message, MessageParser, MessagePart, PartKind};

use crate::html;
use crate::limits::TEXT_BYTES_MAX;
use crate::text::{BOM, CUT_MARK, decode_labelled};

const SHOWN_HEADERS: [&str; 7] = ["Subject", "From", "To", "Cc", "Bcc", "Reply-To", "Date"];

/// The depth to which mails are read that are attached as files of no particular type.
const ATTACHED_DEPTH_MAX: usize = 8;

/// Returns the text of all mails in an mbox file.
pub(super) fn mailbox_text(bytes: &[u8]) -> String {
    let mails = normalised(bytes);
    if !mails.starts_with(b"From ") {
        return text(bytes);
    }
    let mut all = String::new();
    for mail in MessageIterator::new(mails.as_slice()).flatten() {
        if is_full(&all) {
            break;
        }
        all.extend(["\n", &text_at(mail.contents(), is_utf16(bytes), 0)]);
    }
    all
}

/// Returns the text of one mail. A file without a mail's headers counts as plain text.
pub(super) fn text(bytes: &[u8]) -> String {
    text_at(bytes, false, 0)
}

fn is_utf16(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

/// Undoes what editors do to a mail: UTF-16, blank lines before it, and CR as the end of a line.
fn normalised(bytes: &[u8]) -> Vec<u8> {
    let recoded = is_utf16(bytes).then(|| decode_labelled(bytes, None));
    let bytes = recoded.as_ref().map_or(bytes, String::as_bytes);
    let mut bytes = bytes.strip_prefix(BOM.as_bytes()).unwrap_or(bytes).trim_ascii_start();
    let first = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    // An EMLX file has the length of the mail before it, and the program's notes after it.
    if let Ok(length) = String::from_utf8_lossy(first).parse::<usize>() {
        bytes = bytes[first.len()..].trim_ascii_start();
        bytes = bytes.get(..length).unwrap_or(bytes);
    }
    if !first.contains(&b'\r') {
        return bytes.to_vec();
    }
    bytes.iter().map(|&byte| if byte == b'\r' { b'\n' } else { byte }).collect()
}

/// `is_recoded` is true if the bytes have been turned into UTF-8, whatever their labels say.
fn text_at(bytes: &[u8], is_recoded: bool, depth: usize) -> String {
    let (source, is_recoded) = (normalised(bytes), is_recoded || is_utf16(bytes));
    let is_mail = |mail: &Message<'_>| mail.headers().iter().any(|it| !it.name().is_other());
    let Some(mail) = MessageParser::default().parse(source.as_slice()).filter(is_mail) else {
        return decode_labelled(bytes, None);
    };
    let mut text = String::new();
    for mail in mail.messages() {
        for header in mail.headers().iter() {
            if SHOWN_HEADERS.contains(&header.name().as_static_str()) {
                text.extend([header_text(&header).as_str(), "\n"]);
            }
        }
        for part in mail.parts() {
            text.extend(part.attachment_name().into_iter().flat_map(|name| [name, "\n"]));
            if let Some(body) =
                body_text(&part, is_recoded).or_else(|| attached_text(&part, depth).map(Cow::Owned))
            {
                text.extend(["\n", &*body]);
                if is_full(&text) {
                    return text;
                }
                text.push('\n');
            }
        }
    }
    text
}

fn is_full(text: &str) -> bool {
    text.len() > TEXT_BYTES_MAX || text.ends_with(CUT_MARK)
}

fn header_text(header: &Header<'_>) -> String {
    let text = match header.value() {
        HeaderValue::Text(text) => text.to_owned(),
        HeaderValue::Address(all) => {
            let people = all.mailboxes().flat_map(|one| [one.name(), one.address()]);
            let groups = all.groups().map(|(name, _members)| name);
            groups.chain(people).flatten().collect::<Vec<_>>().join(" ")
        }
        _ => String::new(),
    };
    // Old programs wrote headers in their own encoding, and did not name it.
    let is_lost = text.is_empty() || text.contains(char::REPLACEMENT_CHARACTER);
    if is_lost { text + " " + &decode_labelled(header.raw_value(), None) } else { text }
}

/// Reads an attachment whose name, unlike its type, says that it is a text, a page or a mail.
fn attached_text(part: &MessagePart<'_>, depth: usize) -> Option<String> {
    let (PartKind::Binary | PartKind::InlineBinary) = part.kind() else { return None };
    match part.attachment_name()?.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
        "txt" | "md" | "csv" | "log" => Some(decode_labelled(&part.decoded(), None)),
        "html" | "htm" => Some(html::text(&html::decode(&part.decoded(), None))),
        "eml" if depth < ATTACHED_DEPTH_MAX => Some(text_at(&part.decoded(), false, depth + 1)),
        _ => None,
    }
}

/// Returns `None` unless the part is a text or a page.
fn body_text<'a>(part: &MessagePart<'a>, is_recoded: bool) -> Option<Cow<'a, str>> {
    let is_html = match part.kind() {
        PartKind::Html => true,
        PartKind::Text if !part.is_content_type("text", "css") => false,
        // A part whose boundary is missing is shown as it stands.
        PartKind::Multipart | PartKind::Binary if is_unopened(part) => {
            return Some(decode_labelled(part.raw_body(), None).into());
        }
        _ => return None,
    };
    let (mut text, problems) = part.text_checked()?;
    let is_utf8 = is_recoded && part.encoding() == Encoding::None;
    if is_utf8 || !problems.is_empty() {
        let label = part.content_type().and_then(|kind| kind.attribute("charset"));
        let label = if is_utf8 { Some("utf-8") } else { label };
        let decode = if is_html { html::decode } else { decode_labelled };
        text = decode(&salvage(part), label).into();
    }
    Some(if is_html { html::text(&text).into() } else { text })
}

fn is_unopened(part: &MessagePart<'_>) -> bool {
    let is_multipart = part.content_type().is_some_and(|kind| kind.ctype() == "multipart");
    is_multipart && part.children().next().is_none()
}

/// Undoes a transfer encoding, and keeps the footers that mailing lists append unencoded.
fn salvage<'a>(part: &MessagePart<'a>) -> Cow<'a, [u8]> {
    if part.encoding() != Encoding::Base64 {
        return part.decoded();
    }
    let decoded = |line: &[u8]| match Encoding::Base64.decode_checked(line) {
        (bytes, false) => bytes.into_owned(),
        (_, true) => [line, b"\n"].concat(),
    };
    part.raw_body().split(|byte| *byte == b'\n').flat_map(decoded).collect()
}
