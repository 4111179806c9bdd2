//! Extracts the text that a browser shows of an HTML page.
//!
//! `html2text` parses the page. Its layout is not used, because that leaves out titles, captions
//! and the footers of tables, and joins the words of neighbouring sections.

use html2text::{Element, Handle, config};

use crate::limits::{ENCODING_SAMPLE_BYTES, HTML_TAGS_MAX};
use crate::text::{CUT_MARK, decode_labelled};

/// The elements that may lie in the middle of a word. All others separate words.
const INLINE: [&str; 29] = [
    "a", "abbr", "b", "bdi", "bdo", "big", "cite", "code", "data", "del", "dfn", "em", "font", "i",
    "ins", "kbd", "mark", "nobr", "s", "samp", "small", "span", "strike", "strong", "sub", "tt",
    "u", "var", "wbr",
];

/// The elements whose content is not shown.
const UNSHOWN: [&str; 5] = ["script", "style", "iframe", "noembed", "noframes"];

/// Decodes a page by the encoding that `label` names, or else by the one that the page names.
pub(super) fn decode(bytes: &[u8], label: Option<&str>) -> String {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(ENCODING_SAMPLE_BYTES)]);
    let start = start.to_ascii_lowercase();
    let own = start.split('<').find_map(|tag| {
        let attribute = if tag.starts_with("?xml") { "encoding" } else { "charset" };
        let tag = tag.split_once('>')?.0;
        let value = tag.split_once(attribute).filter(|_| tag.starts_with(['?', 'm']))?.1;
        value.split([' ', '=', '"', '\'', ';', '/']).find(|word| !word.is_empty())
    });
    // A page in UTF-16 could not have been read this far.
    decode_labelled(bytes, label.or_else(|| own.filter(|own| !own.starts_with("utf-16"))))
}

pub(super) fn text(page: &str) -> Option<String> {
    let end = page.match_indices('<').nth(HTML_TAGS_MAX).map_or(page.len(), |(end, _)| end);
    let tree = config::plain().parse_html(with_closing_tags(&page[..end]).as_bytes()).ok()?;
    let mut text = String::new();
    // `None` stands for the end of an element that separates words.
    let mut waiting = vec![Some(Handle::clone(&tree.document))];
    while let Some(next) = waiting.pop() {
        let Some(node) = next else {
            push_spaced(" ", &mut text);
            continue;
        };
        match node.element_name().as_deref() {
            Some(name) if UNSHOWN.contains(&name) => continue,
            // The links of a menu often have nothing between them.
            Some("a") => push_spaced(" ", &mut text),
            Some(name) if INLINE.contains(&name) => {}
            Some(_) => {
                push_spaced(&format!(" {} ", label_of(&node).unwrap_or_default()), &mut text);
                waiting.push(None);
            }
            None => push_spaced(&content_of(&node).unwrap_or_default(), &mut text),
        }
        waiting.extend(node.children.borrow().iter().rev().cloned().map(Some));
    }
    text.extend((end < page.len()).then_some(CUT_MARK));
    Some(text)
}

/// Closes elements like XHTML's `<script/>`, which would otherwise swallow the rest of the page.
fn with_closing_tags(page: &str) -> String {
    let mut closed = String::with_capacity(page.len());
    for piece in page.split_inclusive('>') {
        closed.push_str(piece);
        if let Some((_, tag)) = piece.strip_suffix("/>").and_then(|open| open.rsplit_once('<'))
            && let Some(name) = tag.split_whitespace().next()
            && (UNSHOWN.contains(&name) || matches!(name, "title" | "textarea"))
        {
            closed.extend(["</", name, ">"]);
        }
    }
    closed
}

/// Returns the text that stands for a picture, or that a form's field shows.
fn label_of(node: &Handle) -> Option<String> {
    let Element { name, attrs, .. } = &node.data else { return None };
    let attribute = |wanted: &str| {
        let all = attrs.borrow();
        all.iter().find(|one| &*one.name.local == wanted).map(|one| one.value.to_string())
    };
    if &*name.local != "input" {
        return attribute("alt");
    }
    let kind = attribute("type").unwrap_or_default().to_ascii_lowercase();
    attribute("value").filter(|_| !matches!(&*kind, "hidden" | "password" | "checkbox" | "radio"))
}

/// Returns the characters of a text node, which the library hands out only as markup.
fn content_of(node: &Handle) -> Option<String> {
    if matches!(node.data, html2text::Document) {
        return None;
    }
    let mut markup = Vec::new();
    node.serialize(&mut markup).ok()?;
    let markup = String::from_utf8(markup).ok().filter(|markup| !markup.starts_with('<'))?;
    let escapes = [("&nbsp;", " "), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    Some(escapes.iter().fold(markup, |text, (escape, sign)| text.replace(*escape, sign)))
}

/// Appends a text with one space for each run of white space.
fn push_spaced(more: &str, text: &mut String) {
    for letter in more.chars() {
        if !letter.is_whitespace() {
            text.push(letter);
        } else if !text.is_empty() && !text.ends_with(' ') {
            text.push(' ');
        }
    }
}
