//! Reduces the XML of an office document to its text.

use quick_xml::escape::unescape;

/// Drops all tags. An XML parser would refuse markup that was cut off at the size limit.
pub(super) fn without_markup(markup: &[u8]) -> String {
    let markup = String::from_utf8_lossy(markup);
    let (mut text, mut is_shared_string) = (String::new(), false);
    for (tag, following) in markup.split('<').filter_map(|piece| piece.split_once('>')) {
        let name = tag.split_whitespace().next().unwrap_or_default().trim_matches('/');
        let name = name.rsplit(':').next().unwrap_or_default();
        if name == "c" {
            is_shared_string = tag.contains("t=\"s\"") || tag.contains("t='s'");
        }
        // Other tags only format text, and may lie in the middle of a word.
        let is_break = matches!(
            name,
            "p" | "h" | "s" | "si" | "c" | "br" | "cr" | "tab" | "line-break" | "comment" | "rPh"
        );
        if is_break && !text.ends_with(' ') {
            text.push(' ');
        }
        let is_hidden = match name {
            // Such a cell holds only the number of its text.
            "v" => is_shared_string,
            "f" | "formula" | "formula1" | "formula2" | "oddHeader" | "oddFooter" => true,
            "instrText" | "delText" | "posOffset" | "align" | "attrName" | "tableStyleId" => true,
            _ => false,
        };
        if !is_hidden {
            text.push_str(unescape(following).as_deref().unwrap_or(following));
        }
    }
    text
}
