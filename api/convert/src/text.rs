//! Decodes text as people save it: by its byte order mark, else as UTF-8, else by a guess.
//!
//! Search, previews, the editor and imports all use this decoder, so they agree about a file. Its
//! time and memory are linear in the input, so it needs no child process.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::limits::ENCODING_SAMPLE_BYTES;

mod western;

/// The byte order mark.
pub const BOM: &str = "\u{feff}";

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

/// Decodes a whole file. Returns `None` if it is not text.
#[must_use]
pub fn decode_file(bytes: &[u8]) -> Option<String> {
    Some(TextEncoding::detect(bytes, TextExtent::Whole)?.decode(bytes, TextExtent::Whole))
}

impl TextEncoding {
    /// Finds the encoding of a file. Returns `None` if it is not text.
    #[must_use]
    pub fn detect(bytes: &[u8], extent: TextExtent) -> Option<Self> {
        let sample = &bytes[..bytes.len().min(ENCODING_SAMPLE_BYTES)];
        let marked = Encoding::for_bom(bytes).map(|(encoding, _)| encoding);
        if let Some(encoding) = marked.or_else(|| unmarked_utf16(sample)).map(Self) {
            let text = encoding.decode(sample, TextExtent::Beginning);
            return (!is_binary(text.as_bytes())).then_some(encoding);
        }
        (!is_binary(sample))
            .then(|| Self(if is_mostly_utf8(bytes, extent) { UTF_8 } else { code_page(bytes) }))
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

/// Recognises UTF-16 by the zero halves of its spaces, digits and Latin letters.
fn unmarked_utf16(sample: &[u8]) -> Option<&'static Encoding> {
    let zeros = |first| sample.iter().skip(first).step_by(2).filter(|byte| **byte == 0).count();
    let (even, odd) = (zeros(0), zeros(1));
    let (most, least) = (even.max(odd), even.min(odd));
    let is_lopsided = most > 1 && most > sample.len() / 25 && most > 10 * least;
    (is_lopsided && sample.len().is_multiple_of(2)).then_some(if odd > even {
        UTF_16LE
    } else {
        UTF_16BE
    })
}

/// Texts have few control characters apart from white space and terminal codes.
fn is_binary(sample: &[u8]) -> bool {
    let controls = sample.iter().filter(|byte| matches!(**byte, 0..=6 | 14..=25 | 28..=31));
    controls.count() > 1 + sample.len() / 32
}

/// One damaged byte must not turn all other accents of a UTF-8 text into nonsense.
fn is_mostly_utf8(bytes: &[u8], extent: TextExtent) -> bool {
    let (mut valid, mut invalid, mut is_cut) = (0, 0, false);
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|letter| !letter.is_ascii()).count();
        is_cut = !chunk.invalid().is_empty();
        invalid += usize::from(is_cut);
    }
    valid >= 4 * (invalid - usize::from(is_cut && extent == TextExtent::Beginning))
}

fn code_page(bytes: &[u8]) -> &'static Encoding {
    let ascii = Encoding::ascii_valid_up_to(bytes);
    let end = bytes.len().min(ascii + ENCODING_SAMPLE_BYTES);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&bytes[..end], false);
    let guess = detector.guess(None, Utf8Detection::Deny);
    western::corrected(guess, &bytes[ascii.saturating_sub(1)..end])
}
