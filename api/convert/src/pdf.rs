//! Extracts the text of PDF documents, in the order in which it is drawn.
//!
//! A PDF page stores the positions of glyphs and often omits space characters, so a gap between two
//! glyphs is treated as the end of a word.
//!
//! Source: ISO 32000-1, sections 9.3 (text state) and 9.4 (text objects).

use std::collections::BTreeMap;
use std::rc::Rc;

use hayro_syntax::Pdf;
use hayro_syntax::content::UntypedIter;
use hayro_syntax::object::{Dict, Name, Object, Stream};
use hayro_syntax::page::Resources;
use unicode_normalization::UnicodeNormalization;

use crate::limits;

mod annotations;
mod font;

use font::PdfFont;

/// The smallest gap that separates two words, as a fraction of the font size.
const WORD_GAP: f32 = 0.15;

/// The distance by which kerning and accents may move a glyph back or up within a word.
const KERNING_MAX: f32 = 0.6;

pub(super) fn text(bytes: Vec<u8>) -> Option<String> {
    let document = Pdf::new(bytes).ok()?;
    let mut reader = PageReader::default();
    for page in document.pages().iter() {
        if reader.is_full() || reader.is_exhausted() {
            break;
        }
        reader.content_bytes += page.page_stream().map_or(0, <[u8]>::len);
        reader.state = TextState::default();
        reader.read(page.operations(), page.resources(), 0);
        annotations::read(&mut reader, page);
    }
    let is_cut = reader.is_full() || reader.is_exhausted();
    reader.repeat_hyphenated_words();
    // This takes ligatures apart.
    Some(reader.text.nfkc().chain(is_cut.then_some(crate::text::CUT_MARK)).collect())
}

/// An affine transformation, in the order of PDF's operands.
#[derive(Clone, Copy)]
struct Matrix([f32; 6]);

impl Default for Matrix {
    fn default() -> Self {
        Self([1.0, 0.0, 0.0, 1.0, 0.0, 0.0])
    }
}

impl Matrix {
    fn then(self, next: Self) -> Self {
        let ([a, b, c, d, x, y], [e, f, g, h, u, v]) = (self.0, next.0);
        Self([
            a * e + b * g,
            a * f + b * h,
            c * e + d * g,
            c * f + d * h,
            x * e + y * g + u,
            x * f + y * h + v,
        ])
    }

    fn shifted(self, x: f32, y: f32) -> Self {
        Self([1.0, 0.0, 0.0, 1.0, x, y]).then(self)
    }
}

/// The part of the graphics state that affects the positions of glyphs.
#[derive(Clone, Default)]
struct TextState {
    to_page: Matrix,
    font: Rc<PdfFont>,
    size: f32,
    /// The horizontal scaling, minus one.
    stretch: f32,
    character_spacing: f32,
    word_spacing: f32,
    leading: f32,
}

#[derive(Default)]
struct PageReader {
    text: String,
    /// The offsets in the text at which a hyphen at the end of a line was dropped.
    hyphens: Vec<usize>,
    /// The size of the pages and forms that have been begun.
    content_bytes: usize,
    state: TextState,
    /// The fonts seen so far, keyed by the raw bytes of their dictionaries.
    fonts: BTreeMap<Vec<u8>, Rc<PdfFont>>,
    line: Matrix,
    cursor: Matrix,
    /// The point on the page at which the previous glyph ended.
    end: (f32, f32),
}

impl PageReader {
    fn is_full(&self) -> bool {
        self.text.len() >= limits::TEXT_BYTES_MAX
    }

    fn is_exhausted(&self) -> bool {
        self.content_bytes >= limits::PDF_CONTENT_BYTES_MAX
    }

    fn read(&mut self, mut content: UntypedIter<'_>, resources: &Resources<'_>, depth: usize) {
        let mut saved = Vec::new();
        while let Some(instruction) = content.next().filter(|_| !self.is_full()) {
            let operands: Vec<&Object<'_>> = instruction.operands().collect();
            let operator: &[u8] = instruction.operator;
            let numbers = operands.iter().filter_map(|operand| (*operand).clone().into_f32());
            self.adjust(operator, &numbers.collect::<Vec<f32>>());
            match (operator, operands.as_slice()) {
                (b"q", _) => saved.push(self.state.clone()),
                (b"Q", _) => self.state = saved.pop().unwrap_or_default(),
                (b"Tf", [Object::Name(name), _]) => {
                    let font = resources.get_font(name).unwrap_or_default();
                    let known = self.fonts.entry(font.data().to_vec());
                    self.state.font = Rc::clone(known.or_insert_with(|| PdfFont::of(&font).into()));
                }
                (b"Tj" | b"'" | b"\"", [.., shown]) => self.show(shown),
                (b"TJ", [Object::Array(pieces)]) => {
                    pieces.iter::<Object<'_>>().for_each(|piece| self.show(&piece));
                }
                (b"Do", [Object::Name(name)]) if depth < limits::PDF_FORM_DEPTH_MAX => {
                    self.read_form(name, resources, depth + 1);
                }
                _ => {}
            }
        }
        self.end_word();
    }

    /// Reads a form, which is a reusable piece of a page.
    fn read_form(&mut self, name: &Name<'_>, outer: &Resources<'_>, depth: usize) {
        if let Some(form) = outer.get_x_object(name)
            && form.dict().get::<Name<'_>>("Subtype").is_some_and(|kind| kind.as_str() == "Form")
        {
            self.read_stream(&form, outer, depth);
        }
    }

    fn read_stream(&mut self, form: &Stream<'_>, outer: &Resources<'_>, depth: usize) {
        if !self.is_exhausted()
            && let Ok(content) = form.decoded()
        {
            self.content_bytes += content.len();
            let own = form.dict().get::<Dict<'_>>("Resources").map(Resources::new);
            let before = self.state.clone();
            self.read(UntypedIter::new(&content), own.as_ref().unwrap_or(outer), depth);
            self.state = before;
        }
    }

    /// Applies an operator's effect on positions and distances.
    fn adjust(&mut self, operator: &[u8], numbers: &[f32]) {
        let state = &mut self.state;
        match (operator, numbers) {
            (b"cm", &[a, b, c, d, x, y]) => {
                state.to_page = Matrix([a, b, c, d, x, y]).then(state.to_page);
            }
            (b"Tf", &[size]) => state.size = size,
            (b"Tz", &[percent]) => state.stretch = percent / 100.0 - 1.0,
            (b"Tc", &[spacing]) => state.character_spacing = spacing,
            (b"Tw", &[spacing]) => state.word_spacing = spacing,
            (b"TL", &[leading]) => state.leading = leading,
            (b"TD", &[_, y]) => state.leading = -y,
            (b"\"", &[word, character]) => {
                (state.word_spacing, state.character_spacing) = (word, character);
            }
            _ => {}
        }
        self.line = match (operator, numbers) {
            (b"BT", _) => Matrix::default(),
            (b"Tm", &[a, b, c, d, x, y]) => Matrix([a, b, c, d, x, y]),
            (b"Td" | b"TD", &[x, y]) => self.line.shifted(x, y),
            (b"T*" | b"'" | b"\"", _) => self.line.shifted(0.0, -state.leading),
            _ => return,
        };
        self.cursor = self.line;
    }

    /// Appends the text of a string operand. A number operand instead moves the cursor back, in
    /// thousandths of the font size.
    fn show(&mut self, piece: &Object<'_>) {
        let TextState { font, size, character_spacing, word_spacing, .. } = self.state.clone();
        match piece {
            Object::Number(back) => self.advance(-back.as_f32() / 1_000.0 * size),
            Object::String(codes) => {
                for code in font.codes(codes) {
                    self.separate();
                    font.push_text(code, &mut self.text);
                    self.advance(font.width(code) * size);
                    let [.., x, y] = self.cursor.then(self.state.to_page).0;
                    self.end = (x, y);
                    self.advance(character_spacing);
                    if font.is_space(code) {
                        self.advance(word_spacing);
                    }
                }
            }
            _ => {}
        }
    }

    fn advance(&mut self, distance: f32) {
        self.cursor = self.cursor.shifted(distance * (1.0 + self.state.stretch), 0.0);
    }

    /// Ends the word if the cursor is not at the end of the previous glyph.
    fn separate(&mut self) {
        let [right, up, _, _, x, y] = self.cursor.then(self.state.to_page).0;
        let (x, y) = (x - self.end.0, y - self.end.1);
        let unit = (right * right + up * up) * self.state.size * self.state.font.em();
        let (ahead, aside) = ((x * right + y * up) / unit, (y * right - x * up) / unit);
        let is_new_line = aside.abs() > KERNING_MAX;
        let before_hyphen = self.text.strip_suffix(['-', '\u{ad}', '\u{2010}']);
        if is_new_line && before_hyphen.is_some_and(|text| text.ends_with(char::is_lowercase)) {
            self.text.pop();
            self.hyphens.push(self.text.len());
        } else if is_new_line || !(-KERNING_MAX..WORD_GAP).contains(&ahead) {
            self.end_word();
        }
    }

    /// Adds the other reading of a hyphen at the end of a line, as in "well-known".
    fn repeat_hyphenated_words(&mut self) {
        for offset in std::mem::take(&mut self.hyphens) {
            if !self.is_full()
                && let Some((before, after)) = self.text.split_at_checked(offset)
            {
                let first = before.rsplit(' ').next().unwrap_or_default();
                let second = after.split(' ').next().unwrap_or_default();
                let word = format!("{first}-{second} ");
                self.text.push_str(&word);
            }
        }
    }

    fn end_word(&mut self) {
        if !self.text.ends_with(' ') {
            self.text.push(' ');
        }
    }
}
