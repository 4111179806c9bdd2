//! Extracts the text that a browser shows of an HTML page.
//!
//! Invariant: the time is linear in the page's length. So no tree is built, because a parser
//! searches its open elements at each tag, and attributes are not compared with each other.
//!
//! Source: the HTML Standard, section 13.2.5, which `html5gum` implements.

use std::ops::ControlFlow;

use html5gum::emitters::callback::{CallbackEmitter, CallbackEvent};
use html5gum::{Span, State, Tokenizer};

use crate::limits::{ENCODING_SAMPLE_BYTES, TEXT_BYTES_MAX};
use crate::text::decode_labelled;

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

/// Returns the text of a page. It stops once that is longer than [`TEXT_BYTES_MAX`].
pub(super) fn text(page: &str) -> String {
    let mut reader = PageReader::default();
    let emitter = CallbackEmitter::new(|event: CallbackEvent<'_>, _: Span<()>| {
        let state = reader.read(event);
        if reader.text.len() > TEXT_BYTES_MAX {
            return Some(ControlFlow::Break(()));
        }
        state.map(ControlFlow::Continue)
    });
    let mut tokenizer = Tokenizer::new_with_emitter(page, emitter);
    while let Some(Ok(ControlFlow::Continue(state))) = tokenizer.next() {
        tokenizer.set_state(state);
    }
    drop(tokenizer);
    reader.text
}

/// Collects the text from the events of the tokenizer.
#[derive(Default)]
struct PageReader {
    text: String,
    tag: StartTag,
    /// True within one of the [`UNSHOWN`] elements, in which the next tag is its end.
    is_unshown: bool,
    /// The number of open templates, whose content is not shown either.
    templates: usize,
}

/// The latest start tag, with the attributes that can give it a text.
#[derive(Default)]
struct StartTag {
    name: String,
    /// The name of the attribute whose value comes next.
    attribute: Vec<u8>,
    alt: String,
    value: String,
    kind: String,
}

impl PageReader {
    /// Returns the state in which the tokenizer must go on, if what follows is no markup.
    fn read(&mut self, event: CallbackEvent<'_>) -> Option<State> {
        match event {
            CallbackEvent::OpenStartTag { name } => {
                let name = String::from_utf8_lossy(name).into_owned();
                self.tag = StartTag { name, ..StartTag::default() };
            }
            CallbackEvent::AttributeName { name } => name.clone_into(&mut self.tag.attribute),
            CallbackEvent::AttributeValue { value } => self.tag.set(value),
            CallbackEvent::CloseStartTag { self_closing } => {
                self.show_start();
                // Otherwise XHTML's `<script/>` would swallow the rest of the page.
                return if self_closing { None } else { self.enter() };
            }
            CallbackEvent::EndTag { name } => self.leave(&String::from_utf8_lossy(name)),
            CallbackEvent::String { value } => self.show(&String::from_utf8_lossy(value)),
            _ => {}
        }
        None
    }

    fn show_start(&mut self) {
        // The links of a menu often have nothing between them.
        if self.tag.name == "a" || !INLINE.contains(&self.tag.name.as_str()) {
            self.show(&[" ", self.tag.label(), " "].concat());
        }
    }

    fn enter(&mut self) -> Option<State> {
        let name = self.tag.name.as_str();
        self.is_unshown = UNSHOWN.contains(&name);
        self.templates += usize::from(name == "template");
        match name {
            "script" => Some(State::ScriptData),
            "title" | "textarea" => Some(State::RcData),
            "plaintext" => Some(State::PlainText),
            _ => (self.is_unshown || name == "xmp").then_some(State::RawText),
        }
    }

    fn leave(&mut self, name: &str) {
        self.is_unshown = false;
        self.templates = self.templates.saturating_sub(usize::from(name == "template"));
        if !INLINE.contains(&name) {
            self.show(" ");
        }
    }

    fn show(&mut self, more: &str) {
        if !self.is_unshown && self.templates == 0 {
            push_spaced(more, &mut self.text);
        }
    }
}

impl StartTag {
    fn set(&mut self, value: &[u8]) {
        let kept = match self.attribute.as_slice() {
            b"alt" => &mut self.alt,
            b"value" => &mut self.value,
            b"type" => &mut self.kind,
            _ => return,
        };
        if kept.is_empty() {
            kept.push_str(&String::from_utf8_lossy(value));
        }
    }

    /// Returns the text that stands for a picture, or that a form's field shows.
    fn label(&self) -> &str {
        if self.name != "input" {
            return &self.alt;
        }
        let unshown = ["hidden", "password", "checkbox", "radio"];
        if unshown.iter().any(|kind| self.kind.eq_ignore_ascii_case(kind)) {
            ""
        } else {
            &self.value
        }
    }
}

/// Appends a text with one space for each run of white space.
fn push_spaced(more: &str, text: &mut String) {
    for letter in more.chars().filter(|letter| *letter != '\0') {
        if !letter.is_whitespace() {
            text.push(letter);
        } else if !text.is_empty() && !text.ends_with(' ') {
            text.push(' ');
        }
    }
}
