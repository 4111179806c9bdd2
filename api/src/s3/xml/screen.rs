//! One cheap pass over a request's XML, before a tree is built from it.
//!
//! It refuses a body whose tree would be costly. It also gives stand-ins to the characters that XML
//! forbids, because SDKs send them in keys regardless. The parser judges everything else.

use super::{malformed, stand_in};
use crate::limits::{S3_XML_ATTRIBUTES, S3_XML_DEPTH, S3_XML_NODES_PER_ITEM};
use crate::request::xml_piece::{Piece, first_piece};
use crate::s3::failure::S3Result;

/// The element that a message repeats, and how often it may.
#[derive(Clone, Copy)]
pub(super) struct Items {
    pub(super) name: &'static str,
    pub(super) most: usize,
}

/// Returns the body as the parser should see it. Its texts need [`stand_in::decode`].
pub(super) fn screen(mut xml: &str, items: Items) -> S3Result<String> {
    let mut screened = String::with_capacity(xml.len());
    let mut items_seen = 0;
    let mut nodes = 0;
    let mut depth = 0_usize;
    while !xml.is_empty() {
        let (kind, length) = first_piece(xml);
        let (piece, rest) = xml.split_at(length);
        xml = rest;
        match kind {
            Piece::Text => push_text(&mut screened, piece),
            Piece::Cdata => push_literal(&mut screened, piece),
            Piece::Remark | Piece::StartTag { .. } | Piece::EndTag => screened.push_str(piece),
        }
        match kind {
            Piece::Text => {}
            Piece::Cdata | Piece::Remark => nodes += 1,
            Piece::EndTag => depth = depth.saturating_sub(1),
            Piece::StartTag { attributes } if attributes > S3_XML_ATTRIBUTES => {
                return malformed("an element has too many attributes");
            }
            Piece::StartTag { .. } => {
                nodes += 1;
                depth += usize::from(!piece.ends_with("/>"));
                items_seen += usize::from(local_name(piece) == items.name);
            }
        }
        if items_seen > items.most {
            return malformed(format!("it has more than {} of {}", items.most, items.name));
        }
        if nodes > (items.most + 1) * S3_XML_NODES_PER_ITEM || depth > S3_XML_DEPTH {
            return malformed("it has too many elements, or nests them too deeply");
        }
    }
    Ok(screened)
}

fn local_name(start_tag: &str) -> &str {
    let name = start_tag[1..].split([' ', '\t', '\r', '\n', '/', '>']).next().unwrap_or_default();
    name.split_once(':').map_or(name, |(_prefix, local)| local)
}

/// Appends text in which a character may also be written as a reference, such as `&#xFFFF;`.
fn push_text(screened: &mut String, text: &str) {
    let mut pieces = text.split("&#");
    push_literal(screened, pieces.next().unwrap_or_default());
    for piece in pieces {
        if let Some((number, rest)) = piece.split_once(';')
            && let Some(character) = referenced(number).filter(|it| stand_in::is_reserved(*it))
        {
            screened.push_str(&stand_in::of(character));
            push_literal(screened, rest);
        } else {
            screened.push_str("&#");
            push_literal(screened, piece);
        }
    }
}

fn referenced(number: &str) -> Option<char> {
    let (digits, radix) = number.strip_prefix('x').map_or((number, 10), |digits| (digits, 16));
    char::from_u32(u32::from_str_radix(digits, radix).ok()?)
}

fn push_literal(screened: &mut String, text: &str) {
    for character in text.chars() {
        if stand_in::is_reserved(character) {
            screened.push_str(&stand_in::of(character));
        } else {
            screened.push(character);
        }
    }
}
