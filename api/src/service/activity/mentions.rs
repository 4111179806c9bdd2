//! Finds the places in a message at which `@` may be followed by a login. A login can contain
//! spaces and punctuation, so only the accounts can tell where it ends.

use std::ops::Range;

/// The most ends that are tried for one login.
const ENDS_MAX: usize = 16;

/// Returns the offset of each `@` that is part of neither a word nor a web address.
pub(super) fn starts(text: &str) -> impl Iterator<Item = usize> {
    text.match_indices('@').map(|(at, _)| at).filter(move |at| {
        let word = text[..*at].rsplit(char::is_whitespace).next().unwrap_or_default();
        !word.ends_with(joins) && !word.contains("://")
    })
}

/// Returns the parts of a text that could be the login after the `@` at `start`, longest first.
pub(super) fn logins(text: &str, start: usize) -> impl Iterator<Item = Range<usize>> {
    let from = start + 1;
    let line = text[from..].split(char::is_control).next().unwrap_or_default();
    let is_end = |end: &usize| {
        let (login, rest) = line.split_at(*end);
        // `@dan.smith` and `@dan@example.org` do not name `dan`.
        let next = rest.strip_prefix(['.', '-', '+', '@']).unwrap_or(rest);
        !login.ends_with(char::is_whitespace) && !next.starts_with(joins)
    };
    let ends = line.char_indices().map(|(at, sign)| at + sign.len_utf8()).filter(is_end);
    let ends: Vec<usize> = ends.take(ENDS_MAX).collect();
    ends.into_iter().rev().map(move |end| from..from + end)
}

/// Returns true for a sign that continues a word. Most scripts without spaces have no case either.
fn joins(sign: char) -> bool {
    sign.is_lowercase() || sign.is_uppercase() || sign.is_numeric() || sign == '_'
}
