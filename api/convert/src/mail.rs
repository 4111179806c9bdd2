//! Extracts the text that a mail program shows of saved mails, and of the mails inside them.

use std::borrow::Cow;

use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::quoted_printable::quoted_printable_decode_char;
use mail_parser::mailbox::mbox::MessageIterator;
use mail_parser::{
    Encoding, Header, HeaderValue, Message, MessageParser, MessagePart, MimeHeaders, PartType,
};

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
    let is_mail =
        |mail: &Message<'_>| mail.headers().iter().any(|it| !it.name.as_static_str().is_empty());
    let Some(mail) = MessageParser::default().parse(source.as_slice()).filter(is_mail) else {
        return decode_labelled(bytes, None);
    };
    let mut text = String::new();
    let mut waiting = vec![&mail];
    while let Some(mail) = waiting.pop() {
        for header in mail.parts.iter().take(1).flat_map(|root| &root.headers) {
            if SHOWN_HEADERS.contains(&header.name.as_static_str()) {
                text.extend([header_text(header, &mail.raw_message).as_str(), "\n"]);
            }
        }
        for part in &mail.parts {
            text.extend(part.attachment_name().into_iter().flat_map(|name| [name, "\n"]));
            if let PartType::Message(inner) = &part.body {
                waiting.push(inner);
            } else if let Some(body) = body_text(part, &mail.raw_message, is_recoded)
                .or_else(|| attached_text(part, depth).map(Cow::Owned))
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

fn header_text(header: &Header<'_>, mail: &[u8]) -> String {
    let raw = mail.get(header.offset_start as usize..header.offset_end as usize);
    let text = match &header.value {
        HeaderValue::Text(text) => text.to_string(),
        HeaderValue::Address(all) => {
            let people = all.iter().flat_map(|one| [one.name(), one.address()]);
            let groups = all.as_group().unwrap_or_default().iter().map(|it| it.name.as_deref());
            groups.chain(people).flatten().collect::<Vec<_>>().join(" ")
        }
        _ => String::new(),
    };
    // Old programs wrote headers in their own encoding, and did not name it.
    let is_lost = text.is_empty() || text.contains(char::REPLACEMENT_CHARACTER);
    if is_lost { text + " " + &decode_labelled(raw.unwrap_or_default(), None) } else { text }
}

/// Reads an attachment whose name, unlike its type, says that it is a text, a page or a mail.
fn attached_text(part: &MessagePart<'_>, depth: usize) -> Option<String> {
    let (PartType::Binary(bytes) | PartType::InlineBinary(bytes)) = &part.body else { return None };
    match part.attachment_name()?.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
        "txt" | "md" | "csv" | "log" => Some(decode_labelled(bytes, None)),
        "html" | "htm" => html::text(&html::decode(bytes, None)),
        "eml" if depth < ATTACHED_DEPTH_MAX => Some(text_at(bytes, false, depth + 1)),
        _ => None,
    }
}

/// Returns `None` unless the part is a text or a page.
fn body_text<'a>(part: &'a MessagePart<'_>, mail: &[u8], is_recoded: bool) -> Option<Cow<'a, str>> {
    let (PartType::Text(parsed) | PartType::Html(parsed)) = &part.body else { return None };
    let kind = part.content_type();
    // The parser calls every damaged part a text.
    if kind.is_some_and(|kind| !matches!(kind.ctype(), "text" | "multipart" | "message"))
        || part.is_content_type("text", "css")
    {
        return None;
    }
    let is_html = part.is_content_type("text", "html");
    let mut text = Cow::Borrowed(&**parsed);
    let is_utf8 = is_recoded && matches!(part.encoding, Encoding::None);
    if is_utf8 || part.is_encoding_problem || parsed.contains(char::REPLACEMENT_CHARACTER) {
        let raw = mail.get(part.offset_body as usize..part.offset_end as usize)?;
        let bytes = salvage(raw, part.content_transfer_encoding().unwrap_or_default());
        let label = kind.and_then(|kind| kind.attribute("charset"));
        let label = if is_utf8 { Some("utf-8") } else { label };
        let decode = if is_html { html::decode } else { decode_labelled };
        text = decode(&bytes, label).into();
    }
    if is_html { html::text(&text).map(Cow::Owned) } else { Some(text) }
}

/// Undoes a transfer encoding, and passes over its mistakes.
fn salvage(raw: &[u8], encoding: &str) -> Vec<u8> {
    if encoding.eq_ignore_ascii_case("base64") {
        // Mailing lists append their footers unencoded.
        let lines = raw.split(|byte| *byte == b'\n');
        let decoded = |line: &[u8]| base64_decode(line).unwrap_or_else(|| [line, b"\n"].concat());
        return lines.flat_map(decoded).collect();
    }
    if !encoding.eq_ignore_ascii_case("quoted-printable") {
        return raw.to_vec();
    }
    let mut pieces = raw.split(|byte| *byte == b'=');
    let mut bytes = pieces.next().unwrap_or_default().to_vec();
    for piece in pieces {
        let escaped = piece
            .first_chunk::<2>()
            .and_then(|&[high, low]| quoted_printable_decode_char(high, low));
        match (escaped, piece) {
            (Some(byte), _) => bytes.extend([byte].iter().chain(&piece[2..])),
            (None, [b'\r', b'\n', rest @ ..] | [b'\n', rest @ ..]) => bytes.extend(rest),
            (None, _) => bytes.extend(b"=".iter().chain(piece)),
        }
    }
    bytes
}
