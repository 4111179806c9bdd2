//! Reads what a person has typed as words and phrases.

use std::ops::Range;

use super::limits;
use super::words::words;

const QUOTES: [char; 9] = ['"', '“', '”', '„', '«', '»', '「', '」', '＂'];

/// A part of a query, which every result must contain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SearchPattern {
    /// A folded word, or the start of one.
    Start(String),
    /// Whole words in this order, as they were typed.
    Phrase(String),
}

/// The part of a word that is compared with a mistyped one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TypoExtent {
    WholeWord,
    StartOfWord,
}

impl SearchPattern {
    /// Splits a query. A quotation mark without a partner is ignored, as its phrase is still being
    /// typed.
    pub(super) fn parse(query: &str) -> Vec<Self> {
        let (parts, mut patterns) = (query.split(QUOTES).collect::<Vec<_>>(), Vec::new());
        for (number, part) in parts.iter().enumerate() {
            if number % 2 == 1 && number + 1 < parts.len() {
                patterns.extend(words(part).next().map(|_| Self::Phrase((*part).to_owned())));
                continue;
            }
            let mut runs: Vec<Range<usize>> = Vec::new();
            for word in words(part) {
                match runs.last_mut() {
                    _ if !word.is_unspaced => patterns.push(Self::Start(word.folded.into_owned())),
                    Some(run) if run.end == word.range.start => run.end = word.range.end,
                    _ => runs.push(word.range),
                }
            }
            patterns.extend(runs.into_iter().map(|run| Self::Phrase(part[run].to_owned())));
        }
        patterns.sort_unstable();
        patterns.dedup();
        patterns
    }

    pub(super) fn text(&self) -> &str {
        let (Self::Start(text) | Self::Phrase(text)) = self;
        text
    }

    /// Returns `None` for phrases, numbers and short words, whose neighbours mean something else.
    pub(super) fn typo_extent(&self) -> Option<TypoExtent> {
        let Self::Start(word) = self else { return None };
        match word.chars().count() {
            _ if word.contains(char::is_numeric) => None,
            ..limits::TYPO_LETTERS_MIN => None,
            limits::TYPO_LETTERS_MIN..limits::TYPO_START_LETTERS_MIN => Some(TypoExtent::WholeWord),
            _ => Some(TypoExtent::StartOfWord),
        }
    }
}
