//! Decodes text as people save it: by its byte order mark, or else as `chardetng` guesses.
//!
//! Search, previews, the editor and imports all use this decoder, so they agree about a file. Its
//! time and memory are linear in the input, so it needs no child process.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::limits::ENCODING_SAMPLE_BYTES;

/// The byte order mark.
pub const BOM: &str = "\u{feff}";

/// The end of an extracted text that is only a beginning. Unicode reserves it for such uses.
pub const CUT_MARK: char = '\u{fdd0}';

/// The part of a file that some bytes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextExtent {
    /// All of the file.
    Whole,
    /// Its beginning, which may end inside a character.
    Beginning,
}

impl TextExtent {
    /// Compares the first bytes of a file with its size.
    #[must_use]
    pub fn of(bytes: &[u8], file_bytes: u64) -> Self {
        if (bytes.len() as u64) < file_bytes { Self::Beginning } else { Self::Whole }
    }
}

/// The way in which a text is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextEncoding(&'static Encoding);

/// Decodes a file whose encoding must not be guessed. Returns `None` unless it is valid UTF-8, or
/// the encoding that its byte order mark names.
#[must_use]
pub fn decode_unicode(bytes: &[u8]) -> Option<String> {
    let (text, _encoding, is_malformed) = UTF_8.decode(bytes);
    (!is_malformed).then(|| text.into_owned())
}

/// Decodes a text whose encoding `label` may name. Labels are often wrong, so a byte order mark
/// and valid UTF-8 take precedence.
pub(crate) fn decode_labelled(bytes: &[u8], label: Option<&str>) -> String {
    let is_utf8 = !bytes.is_ascii() && std::str::from_utf8(bytes).is_ok();
    let label = label.filter(|_| !is_utf8 && Encoding::for_bom(bytes).is_none());
    let named = label.and_then(TextEncoding::named);
    let encoding = named.or_else(|| TextEncoding::detect(bytes, TextExtent::Beginning));
    encoding.map(|encoding| encoding.decode(bytes, TextExtent::Beginning)).unwrap_or_default()
}

impl TextEncoding {
    /// Finds the encoding of a file. Returns `None` if it is not text.
    #[must_use]
    pub fn detect(bytes: &[u8], extent: TextExtent) -> Option<Self> {
        let sample = &bytes[..bytes.len().min(ENCODING_SAMPLE_BYTES)];
        match Encoding::for_bom(bytes) {
            Some((marked, _)) => {
                (!is_binary(marked.decode(sample).0.as_bytes())).then_some(Self(marked))
            }
            None => (!is_binary(sample)).then(|| Self(guess(bytes, extent))),
        }
    }

    /// Looks up a label of the WHATWG Encoding Standard, such as `latin1`.
    #[must_use]
    pub fn named(label: &str) -> Option<Self> {
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }

    /// Returns the standard name, such as `windows-1252`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Returns true if the bytes begin with this encoding's byte order mark.
    #[must_use]
    pub fn has_bom(self, bytes: &[u8]) -> bool {
        Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding == self.0)
    }

    /// Returns the text without its byte order mark. Malformed bytes become U+FFFD.
    #[must_use]
    pub fn decode(self, bytes: &[u8], extent: TextExtent) -> String {
        let mut text = self.0.decode_with_bom_removal(bytes).0.into_owned();
        if extent == TextExtent::Beginning && text.ends_with(char::REPLACEMENT_CHARACTER) {
            text.pop();
        }
        text
    }

    /// Returns the bytes of a text. It has a byte order mark only if it begins with [`BOM`].
    ///
    /// # Errors
    /// Returns the first character that would not be read back as it is.
    pub fn encode(self, text: &str) -> Result<Vec<u8>, char> {
        if self.0 == UTF_16LE {
            return Ok(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        }
        if self.0 == UTF_16BE {
            return Ok(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
        }
        let bytes = self.0.encode(text).0.into_owned();
        let read_back = self.0.decode_without_bom_handling(&bytes).0.into_owned();
        let changed = text.chars().zip(read_back.chars()).find(|(wanted, read)| wanted != read);
        changed.map_or(Ok(bytes), |(wanted, _)| Err(wanted))
    }
}

/// Texts have few control characters apart from white space and terminal codes.
fn is_binary(sample: &[u8]) -> bool {
    let controls = sample.iter().filter(|byte| matches!(**byte, 0..=6 | 14..=25 | 28..=31));
    controls.count() > 1 + sample.len() / 32
}

fn guess(bytes: &[u8], extent: TextExtent) -> &'static Encoding {
    let end = bytes.len().min(Encoding::ascii_valid_up_to(bytes) + ENCODING_SAMPLE_BYTES);
    // The detector would say the same, but only after it has scored every other encoding.
    if Encoding::utf8_valid_up_to(bytes) >= end {
        return UTF_8;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&bytes[..end], end == bytes.len() && extent == TextExtent::Whole);
    detector.guess(None, Utf8Detection::Allow)
}
