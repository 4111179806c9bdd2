//! Reduces the XML of an office document to its text.

use std::borrow::Cow;

use quick_xml::escape::unescape;

/// The elements that separate words. Others only format text, and may lie in the middle of a word.
const BREAKS: [&str; 20] = [
    "p",
    "h",
    "s",
    "si",
    "c",
    "br",
    "cr",
    "tab",
    "ptab",
    "line-break",
    "comment",
    "rPh",
    "rt",
    "sym",
    "noBreakHyphen",
    "note-citation",
    "annotation",
    "creator",
    "title",
    "desc",
];

/// An opening or closing tag, and the text up to the next one.
pub(super) struct Tag<'a> {
    /// The name without its namespace.
    pub(super) name: &'a str,
    inside: &'a str,
    following: &'a str,
}

/// Splits markup at its tags. An XML parser would refuse markup that was cut off at the size limit.
pub(super) fn tags(markup: &str) -> impl Iterator<Item = Tag<'_>> {
    markup.split('<').filter_map(|piece| piece.split_once('>')).map(|(inside, following)| {
        let name = inside.split_whitespace().next().unwrap_or_default().trim_matches('/');
        Tag { name: name.rsplit(':').next().unwrap_or_default(), inside, following }
    })
}

impl<'a> Tag<'a> {
    pub(super) fn is_closing(&self) -> bool {
        self.inside.starts_with('/')
    }

    pub(super) fn text(&self) -> Cow<'a, str> {
        unescaped(self.following)
    }

    /// Returns the value of an attribute in any namespace, or else an empty text.
    pub(super) fn attribute(&self, name: &str) -> Cow<'a, str> {
        let mut rest = self.inside;
        while let Some((before, after)) = rest.split_once('=')
            && let Some((quote, after)) = after.trim_start().split_at_checked(1)
            && let Some((value, after)) = after.split_once(quote)
        {
            if before.trim_end().rsplit([' ', '\t', '\n', ':']).next() == Some(name) {
                return unescaped(value);
            }
            rest = after;
        }
        Cow::default()
    }
}

/// Drops all tags. Tracked deletions come last, so that they interrupt no phrase.
pub(super) fn without_markup(markup: &str) -> String {
    let mut text = String::new();
    let mut deleted = String::from(" ");
    let mut is_shared_string = false;
    let mut is_spreadsheet = false;
    let mut is_style = false;
    for tag in tags(markup) {
        if BREAKS.contains(&tag.name) && !text.ends_with(' ') {
            text.push(' ');
        }
        match tag.name {
            // The number formats among these contain text.
            "styles" | "automatic-styles" => {
                is_style = !tag.is_closing() && !tag.inside.ends_with('/');
            }
            _ if is_style => {}
            "c" => is_shared_string = tag.attribute("t") == "s",
            "spreadsheet" => is_spreadsheet = true,
            "table" if is_spreadsheet => text.extend([" ", &tag.attribute("name"), " "]),
            "sheet" => text.extend([" ", &tag.attribute("name"), " "]),
            "delText" => deleted += &tag.text(),
            "del" => deleted.push(' '),
            // Such a cell holds only the number of its text.
            "v" if is_shared_string => {}
            "f" | "formula" | "formula1" | "formula2" | "oddHeader" | "oddFooter" => {}
            "instrText" | "posOffset" | "align" | "attrName" | "tableStyleId" | "definedName" => {}
            "t" => push_decoded(&tag.text(), &mut text),
            _ => text += &tag.text(),
        }
    }
    text + &deleted
}

fn unescaped(text: &str) -> Cow<'_, str> {
    unescape(text).unwrap_or(Cow::Borrowed(text))
}

/// Appends a text in which Office has written some characters like `_x000D_`.
fn push_decoded(mut encoded: &str, text: &mut String) {
    while let Some((before, after)) = encoded.split_once("_x") {
        text.push_str(before);
        let code = after.get(..5).and_then(|code| code.strip_suffix('_'));
        if let Some(sign) =
            code.and_then(|code| char::from_u32(u32::from_str_radix(code, 16).ok()?))
        {
            text.push(sign);
            encoded = &after[5..];
        } else {
            text.push_str("_x");
            encoded = after;
        }
    }
    text.push_str(encoded);
}
