//! Reads what lies on top of a page: the fields of forms, stamps and comments.
//!
//! Source: ISO 32000-1, sections 12.5 (annotations) and 12.7 (interactive forms).

use encoding_rs::WINDOWS_1252;
use hayro_syntax::object::{self, Array, Dict, Stream};
use hayro_syntax::page::Page;

use super::{PageReader, TextState};
use crate::limits;

/// The flags of an annotation that keep it off the screen.
const UNSEEN: u32 = (1 << 1) | (1 << 5);
/// The flag of a field whose value is shown as dots.
const PASSWORD: u32 = 1 << 13;

/// The characters of PDFDocEncoding from 0x80 to 0xA0. The later ones are those of Latin-1.
const OWN_CHARACTERS: &str = "•†‡…—–ƒ⁄‹›−‰„“”‘’‚™ﬁﬂŁŒŠŸŽıłœšž €";

pub(super) fn read(reader: &mut PageReader, page: &Page<'_>) {
    let Some(annotations) = page.raw().get::<Array<'_>>("Annots") else { return };
    for annotation in annotations.filter_iter::<Dict<'_>>() {
        // A field inherits from those above it.
        let above = std::iter::successors(Some(annotation.clone()), |field| field.get("Parent"));
        let fields: Vec<Dict<'_>> = above.take(limits::PDF_FORM_DEPTH_MAX).collect();
        let field_flags = fields.iter().find_map(|field| field.get::<u32>("Ff")).unwrap_or(0);
        let flags = annotation.get::<u32>("F").unwrap_or(0);
        if reader.is_full() || flags & UNSEEN != 0 || field_flags & PASSWORD != 0 {
            continue;
        }
        let start = reader.text.len();
        let looks = annotation.get::<Dict<'_>>("AP");
        if let Some(look) = looks.and_then(|looks| looks.get::<Stream<'_>>("N")) {
            reader.state = TextState::default();
            reader.read_stream(&look, page.resources(), 1);
        }
        // Many programs store only the value, and leave its drawing to the viewer.
        let value = fields.iter().find_map(|field| text_of(field, "V"));
        for text in value.into_iter().chain(text_of(&annotation, "Contents")) {
            if reader.text.get(start..).map(str::trim) != Some(text.trim()) {
                reader.text.push_str(&text);
                reader.end_word();
            }
        }
    }
}

fn text_of(dictionary: &Dict<'_>, key: &str) -> Option<String> {
    let string = dictionary.get::<object::String<'_>>(key)?;
    let (text, encoding, _) = WINDOWS_1252.decode(string.as_bytes());
    if encoding != WINDOWS_1252 {
        // A byte order mark has named it.
        return Some(text.into_owned());
    }
    let own = |byte: u8| OWN_CHARACTERS.chars().nth(byte.checked_sub(0x80)?.into());
    Some(string.as_bytes().iter().map(|byte| own(*byte).unwrap_or(*byte as char)).collect())
}
