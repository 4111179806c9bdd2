//! Maps the character codes of a PDF font to text and widths. Font programs are never parsed.
//!
//! Source: ISO 32000-1, sections 9.6 (simple fonts), 9.7 (composite fonts) and 9.10 (extraction).

use std::collections::BTreeMap;

use encoding_rs::{MACINTOSH, WINDOWS_1252};
use hayro_cmap::{BfString, CMap};
use hayro_syntax::object::{Array, Dict, Name, Object, Stream};

const DIGITS: [&str; 10] =
    ["zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"];

/// The endings of the glyph names of accented letters. Search ignores the accents themselves.
const ACCENTS: [&str; 13] = [
    "acute",
    "breve",
    "caron",
    "cedilla",
    "circumflex",
    "dieresis",
    "dotaccent",
    "grave",
    "hungarumlaut",
    "ogonek",
    "ring",
    "slash",
    "tilde",
];

/// The width that is assumed for the glyphs of the standard fonts, which list no widths.
const USUAL_WIDTH: f32 = 500.0;

/// The encoding and the widths of a font.
#[derive(Default)]
pub(super) struct PdfFont {
    /// True if each code has two bytes.
    is_composite: bool,
    is_mac_roman: bool,
    to_unicode: Option<CMap>,
    /// The codes whose text differs from the base encoding.
    differences: BTreeMap<u16, String>,
    widths: BTreeMap<u16, f32>,
    default_width: f32,
    /// The unit of the widths, if the font defines its own.
    unit: Option<f32>,
}

impl PdfFont {
    pub(super) fn of(font: &Dict<'_>) -> Self {
        let encoding = font.get::<Dict<'_>>("Encoding").unwrap_or_default();
        let base = font.get::<Name<'_>>("Encoding").or_else(|| encoding.get("BaseEncoding"));
        let descendants = font.get::<Array<'_>>("DescendantFonts").unwrap_or_default();
        let descendant = descendants.iter::<Dict<'_>>().next();
        let (widths, default_width) = match &descendant {
            Some(font) => (composite_widths(font), font.get("DW").unwrap_or(1_000.0)),
            None => {
                let widths: Vec<f32> = font.get("Widths").unwrap_or_default();
                let codes = font.get("FirstChar").unwrap_or(0)..=u16::MAX;
                let widest = widths.iter().copied().reduce(f32::max);
                (codes.zip(widths).collect(), widest.unwrap_or(USUAL_WIDTH))
            }
        };
        let to_unicode = font.get::<Stream<'_>>("ToUnicode").and_then(|map| map.decoded().ok());
        Self {
            is_composite: descendant.is_some(),
            is_mac_roman: base.is_some_and(|name| name.as_str() == "MacRomanEncoding"),
            to_unicode: to_unicode.and_then(|map| CMap::parse(&map, |_| None)),
            differences: differences(&encoding),
            widths,
            default_width,
            unit: font.get::<[f32; 6]>("FontMatrix").map(|[unit, ..]| unit),
        }
    }

    pub(super) fn codes(&self, string: &[u8]) -> impl Iterator<Item = u16> {
        let codes = string.chunks_exact(if self.is_composite { 2 } else { 1 });
        codes.map(|bytes| bytes.iter().fold(0, |code, byte| code << 8 | u16::from(*byte)))
    }

    /// Returns true for the code to which word spacing applies.
    pub(super) fn is_space(&self, code: u16) -> bool {
        !self.is_composite && code == u16::from(b' ')
    }

    /// Returns the width of a glyph at font size 1.
    pub(super) fn width(&self, code: u16) -> f32 {
        self.widths.get(&code).unwrap_or(&self.default_width) * self.unit.unwrap_or(0.001)
    }

    /// Returns the width of a wide glyph at font size 1.
    pub(super) fn em(&self) -> f32 {
        self.unit.map_or(1.0, |unit| unit * self.default_width)
    }

    pub(super) fn push_text(&self, code: u16, text: &mut String) {
        let mapped = self.to_unicode.as_ref().and_then(|map| map.lookup_bf_string(code.into()));
        match (mapped, self.differences.get(&code), u8::try_from(code)) {
            (Some(BfString::Char(letter)), ..) => text.push(letter),
            (Some(BfString::String(letters)), ..) => text.push_str(&letters),
            (None, Some(letters), _) => text.push_str(letters),
            (None, None, Ok(byte)) if !self.is_composite => {
                let encoding = if self.is_mac_roman { MACINTOSH } else { WINDOWS_1252 };
                text.push_str(&encoding.decode_without_bom_handling(&[byte]).0);
            }
            (None, None, _) => {}
        }
    }
}

/// Reads a list whose items are `first [width …]` or `first last width`.
fn composite_widths(font: &Dict<'_>) -> BTreeMap<u16, f32> {
    let mut items = font.get::<Array<'_>>("W").unwrap_or_default().iter::<Object<'_>>();
    let mut widths = BTreeMap::new();
    while let Some((first, next)) = items.next().and_then(Object::into_u16).zip(items.next()) {
        if let Object::Array(list) = next {
            widths.extend((first..=u16::MAX).zip(list.iter::<f32>()));
        } else if let Some(width) = items.next().and_then(Object::into_f32) {
            widths.extend((first..=next.into_u16().unwrap_or(first)).map(|code| (code, width)));
        }
    }
    widths
}

/// Reads a list in which each code is followed by the glyph names from that code on.
fn differences(encoding: &Dict<'_>) -> BTreeMap<u16, String> {
    let (mut texts, mut code) = (BTreeMap::new(), 0_u16);
    for item in encoding.get::<Array<'_>>("Differences").unwrap_or_default().iter::<Object<'_>>() {
        if let Object::Name(name) = item {
            let letters = name.as_str().split('.').next().unwrap_or_default().split('_');
            let text: Option<String> = letters.map(glyph_text).collect();
            texts.extend(text.map(|text| (code, text)));
            code = code.saturating_add(1);
        } else {
            code = item.into_u16().unwrap_or(code);
        }
    }
    texts
}

/// Returns the letters or the digit of a Latin glyph name, and a space for other names. Returns
/// `None` for a name that only numbers the glyph.
fn glyph_text(name: &str) -> Option<String> {
    if let Some(code) = name.strip_prefix("uni").and_then(|hex| u32::from_str_radix(hex, 16).ok()) {
        return char::from_u32(code).map(String::from);
    }
    if let Some(digit) = DIGITS.iter().position(|digit| *digit == name) {
        return Some(digit.to_string());
    }
    let letters = ACCENTS.iter().find_map(|accent| name.strip_suffix(accent)).unwrap_or(name);
    let text = match letters {
        _ if name.ends_with(|last: char| last.is_ascii_digit()) => return None,
        _ if name == "slash" => " ",
        "germandbls" => "ss",
        "dotlessi" => "i",
        "hyphen" => "-",
        "ff" | "fi" | "fl" | "ffi" | "ffl" | "ae" | "AE" | "oe" | "OE" => letters,
        _ if letters.len() <= 1 => letters,
        _ => " ",
    };
    Some(text.to_owned())
}
