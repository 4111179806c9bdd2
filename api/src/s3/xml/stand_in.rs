//! Stand-ins for the characters that a name can have but XML cannot, such as U+FFFF.
//!
//! A stand-in is [`MARK`] and the character's number in four hexadecimal digits.
//!
//! Invariant: a key with a stand-in names no object, because a key has no control characters. So a
//! client that acts on a listing never reaches another key by mistake.
//!
//! Source: XML 1.0, section 2.2.

use std::borrow::Cow;

/// The tab sorts before every character of a key, so a client that merges sorted listings skips no
/// other key. DEL remains if a client trims white space.
const MARK: &str = "\t\u{7f}";
const DEL: char = '\u{7f}';

/// Returns true for a character that XML cannot hold, not even as a reference.
pub(super) fn is_forbidden(character: char) -> bool {
    matches!(character, '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
        && !matches!(character, '\t' | '\n' | '\r')
}

/// Returns true for a character that must be replaced for [`decode`] to restore any text exactly.
pub(super) fn is_reserved(character: char) -> bool {
    is_forbidden(character) || character == DEL
}

pub(super) fn of(character: char) -> String {
    format!("{MARK}{:04X}", u32::from(character))
}

/// Returns true if a client has taken this key from a listing that could not show it.
pub(in crate::s3) fn is_in(key: &str) -> bool {
    decode(key) != key
}

/// Replaces each stand-in with its character.
pub(in crate::s3) fn decode(text: &str) -> Cow<'_, str> {
    let Some((start, marked)) = text.split_once(MARK) else { return Cow::Borrowed(text) };
    let mut decoded = start.to_owned();
    for piece in marked.split(MARK) {
        if let Some((digits, rest)) = piece.split_at_checked(4)
            && let Some(character) = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32)
            && is_reserved(character)
        {
            decoded.push(character);
            decoded.push_str(rest);
        } else {
            decoded.extend([MARK, piece]);
        }
    }
    Cow::Owned(decoded)
}
