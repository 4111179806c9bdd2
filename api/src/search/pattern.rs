//! Reads what a person has typed as words and phrases.

use std::ops::Range;

use super::limits;
use super::words::{QUOTES, joined, spell_out, words};

/// A part of a query, which every result must contain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SearchPattern {
    /// A folded word, or the start of one.
    Start(String),
    /// Whole words in this order, as they were typed.
    Phrase(String),
}

/// A pattern, followed by its other spelling if it has umlauts. A result must contain one of them.
pub(super) type Spellings = Vec<SearchPattern>;

/// The part of a word that is compared with a mistyped one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TypoExtent {
    WholeWord,
    StartOfWord,
}

impl SearchPattern {
    /// Splits a query.
    pub(super) fn parse(query: &str) -> Vec<Spellings> {
        let mut patterns: Vec<Spellings> = Vec::new();
        for (part, is_quoted) in parts_of(query) {
            if is_quoted {
                patterns.extend(words(part).next().map(|_| Self::phrase(part)));
                continue;
            }
            let mut runs: Vec<Range<usize>> = Vec::new();
            for word in words(part) {
                match runs.last_mut() {
                    _ if !word.is_unspaced => {
                        patterns
                            .push(word.spellings().map(str::to_owned).map(Self::Start).collect());
                    }
                    Some(run) if run.end == word.range.start => run.end = word.range.end,
                    _ => runs.push(word.range),
                }
            }
            patterns.extend(runs.into_iter().map(|run| Self::phrase(&part[run])));
        }
        patterns.sort_unstable();
        patterns.dedup();
        patterns
    }

    fn phrase(text: &str) -> Spellings {
        [Some(text.to_owned()), spell_out(text)].into_iter().flatten().map(Self::Phrase).collect()
    }

    pub(super) fn text(&self) -> &str {
        let (Self::Start(text) | Self::Phrase(text)) = self;
        text
    }

    /// Returns true if the pattern is long enough to match inside a word.
    pub(super) fn matches_inside(&self) -> bool {
        let Self::Start(word) = self else { return false };
        word.chars().count() >= limits::INNER_LETTERS_MIN && !word.contains(char::is_numeric)
    }

    /// Returns the part that the joined words of a tag or of a folder's name must contain.
    pub(super) fn part_of_label(&self) -> String {
        if self.matches_inside() { self.text().to_owned() } else { joined(self.text()) }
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

/// Makes a phrase of each value such as `RE-2026-0042`, whose words have no space between them.
/// Returns `None` if there is no such value.
pub(super) fn with_values_quoted(query: &str) -> Option<String> {
    let is_value =
        |run: &str| words(run).nth(1).is_some() && words(run).any(|word| !word.is_unspaced);
    let mut quoted = Vec::new();
    let mut has_value = false;
    for (part, is_quoted) in parts_of(query) {
        if is_quoted {
            quoted.push(format!("\"{part}\""));
            continue;
        }
        for run in part.split_whitespace() {
            has_value |= is_value(run);
            quoted.push(if is_value(run) { format!("\"{run}\"") } else { run.to_owned() });
        }
    }
    has_value.then(|| quoted.join(" "))
}

/// Returns the parts between quotation marks, and whether each is quoted. A mark without a partner
/// is ignored, as its phrase is still being typed.
fn parts_of(query: &str) -> impl Iterator<Item = (&str, bool)> {
    let marks = query.matches(QUOTES).count();
    let parts = query.split(QUOTES).enumerate();
    parts.map(move |(number, part)| (part, number % 2 == 1 && number < marks))
}
