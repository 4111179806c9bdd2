//! Splits names, texts and queries into words, and removes their case and accents.
//!
//! In a script without spaces, each character counts as a word, and a query is a phrase of them.

use std::borrow::Cow;
use std::ops::Range;

use tantivy::tokenizer::{AsciiFoldingFilter, RawTokenizer, TokenFilter, TokenStream, Tokenizer};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

pub(super) const QUOTES: [char; 9] = ['"', '“', '”', '„', '«', '»', '「', '」', '＂'];

/// A word of a text.
#[derive(Clone, Debug)]
pub(super) struct Word<'a> {
    /// The word without case and accents.
    pub(super) folded: Cow<'a, str>,
    /// The same with its umlauts spelled out, if it has any.
    pub(super) spelled_out: Option<String>,
    /// Its bytes in the text.
    pub(super) range: Range<usize>,
    /// True for a character of a script without spaces.
    pub(super) is_unspaced: bool,
}

impl Word<'_> {
    pub(super) fn spellings(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&*self.folded).chain(self.spelled_out.as_deref())
    }
}

/// Returns the words of a text in their order.
pub(super) fn words(text: &str) -> impl Iterator<Item = Word<'_>> {
    let mut letters = text.char_indices().peekable();
    let all = std::iter::from_fn(move || {
        let (start, first) = letters.find(|(_, letter)| letter.is_alphanumeric())?;
        let is_unspaced = lacks_spaces(first);
        let continues = |&(_, letter): &(usize, char)| {
            (!is_unspaced && letter.is_alphanumeric() && !lacks_spaces(letter)) || attaches(letter)
        };
        while letters.next_if(continues).is_some() {}
        let end = letters.peek().map_or(text.len(), |(end, _)| *end);
        let word = &text[start..end];
        let spelled_out = spell_out(word).map(|other| fold(&other).into_owned());
        Some(Word { folded: fold(word), spelled_out, range: start..end, is_unspaced })
    });
    all.filter(|word| !word.folded.is_empty())
}

/// Returns the words in one string. Each begins with a space, unless its script has none.
pub(crate) fn joined(text: &str) -> String {
    let mut joined = String::new();
    for word in words(text) {
        joined.push_str(if word.is_unspaced { "" } else { " " });
        joined.push_str(&word.folded);
    }
    joined
}

/// Returns a text in which any part of one of these names can be looked up, in either spelling.
pub(crate) fn searchable<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let all = names.into_iter().flat_map(|name| [Some(name.clone()), spell_out(name)]);
    all.flatten().map(|name| joined(&name) + "/").collect()
}

/// Returns a text as people write it on a keyboard without umlauts, or `None` if it has none.
pub(super) fn spell_out(text: &str) -> Option<String> {
    if text.is_ascii() || !text.contains(|letter| "äöüøåÄÖÜØÅ\u{308}\u{30a}".contains(letter))
    {
        return None;
    }
    let mut other = String::new();
    for letter in text.nfc() {
        match letter {
            'ä' | 'Ä' => other.push_str("ae"),
            'ö' | 'Ö' | 'ø' | 'Ø' => other.push_str("oe"),
            'ü' | 'Ü' => other.push_str("ue"),
            'å' | 'Å' => other.push_str("aa"),
            _ => other.push(letter),
        }
    }
    Some(other)
}

/// Returns a tag without case and accents. It keeps its signs, because `C++` is not `C#`.
pub(crate) fn folded_tag(tag: &str) -> String {
    let tag = tag.trim().trim_matches(QUOTES);
    let mut folded = String::new();
    let mut done = 0;
    for word in words(tag) {
        folded.extend([&tag[done..word.range.start], &*word.folded]);
        done = word.range.end;
    }
    folded.push_str(&tag[done..]);
    folded.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the folded tags of a list with commas.
pub(super) fn folded_tags(list: &str) -> impl Iterator<Item = String> {
    list.split(',').map(folded_tag).filter(|tag| !tag.is_empty())
}

fn fold(word: &str) -> Cow<'_, str> {
    if word.is_ascii() {
        let has_capitals = word.bytes().any(|byte| byte.is_ascii_uppercase());
        return if has_capitals { word.to_ascii_lowercase().into() } else { word.into() };
    }
    // The steps below are slow, and change no ideograph and no Hangul syllable.
    if word.chars().all(|letter| matches!(u32::from(letter), 0x4E00..=0x9FFF | 0xAC00..=0xD7A3)) {
        return word.into();
    }
    let bare = word.nfkd().filter(|letter| !is_optional(*letter));
    // The way through the capitals unites ß with ss, ς with σ, and ı with i.
    let capitals = bare.flat_map(char::to_lowercase).flat_map(char::to_uppercase);
    let lower: String = capitals.flat_map(char::to_lowercase).nfc().collect();
    // Unicode does not decompose letters such as ø and ł.
    let mut latin = AsciiFoldingFilter.transform(RawTokenizer::default());
    let mut stream = latin.token_stream(&lower);
    stream.next().map(|token| token.text.to_ascii_lowercase()).unwrap_or_default().into()
}

/// Returns true if a character belongs to the one before it.
fn attaches(letter: char) -> bool {
    !letter.is_ascii()
        && (is_combining_mark(letter)
            || is_optional(letter)
            // The later parts of a decomposed Hangul syllable, and narrow voicing marks.
            || matches!(u32::from(letter), 0x1160..=0x11FF | 0xFF9E..=0xFF9F))
}

/// Returns true for marks that people leave out. The vowels of Indic scripts and Thai, and the
/// voicing marks of Japanese, make other words and are kept.
fn is_optional(letter: char) -> bool {
    match u32::from(letter) {
        // Accents of Latin, Greek and Cyrillic.
        0x300..=0x36F | 0x483..=0x489 | 0x1AB0..=0x1AFF | 0x1DC0..=0x1DFF | 0xFE20..=0xFE2F => true,
        // Vowel points of Hebrew, Arabic and Syriac.
        0x591..=0x74A if is_combining_mark(letter) => true,
        // The nukta of Indic scripts.
        0x93C | 0x9BC | 0xA3C | 0xABC | 0xB3C | 0xCBC => true,
        // The soft hyphen, the tatweel, joiners and variation selectors.
        0xAD | 0x640 | 0x200C | 0x200D | 0x2060 | 0xFE00..=0xFE0F | 0xE_0100..=0xE_01EF => true,
        _ => false,
    }
}

fn lacks_spaces(letter: char) -> bool {
    match u32::from(letter) {
        // Thai, Lao, Tibetan, Burmese and Khmer.
        0xE00..=0x109F | 0x1780..=0x17FF => true,
        // Korean has spaces, but none inside compounds or before particles.
        0x1100..=0x11FF | 0xAC00..=0xD7FF => true,
        // Chinese, Japanese and Yi.
        0x2E80..=0xA4CF | 0xF900..=0xFAFF | 0xFF66..=0xFFDC | 0x2_0000..=0x3_FFFF => true,
        _ => false,
    }
}
