//! Finds the passage of a text that shows why it matches.

use std::collections::VecDeque;
use std::ops::Range;

use super::limits;
use super::pattern::{SearchPattern, TypoExtent};
use super::request::SearchTerms;
use super::words::{Word, words};

/// Pieces of one line of text. The second, the fourth and so on are the matches.
pub(crate) type Passage = Vec<String>;

/// The patterns that a search looks for in texts, each with its folded words.
pub(super) struct PassageFinder {
    patterns: Vec<(SearchPattern, Vec<String>)>,
    with_typos: bool,
}

impl PassageFinder {
    pub(super) fn new(terms: &SearchTerms) -> Self {
        let with_words = |pattern: SearchPattern| {
            let folded = words(pattern.text()).map(|word| word.folded.into_owned()).collect();
            (pattern, folded)
        };
        let all = [&terms.in_text, &terms.anywhere].map(|query| SearchPattern::parse(query));
        let mut patterns: Vec<(SearchPattern, Vec<String>)> =
            all.into_iter().flatten().map(with_words).collect();
        patterns.sort_by_key(|(pattern, _)| std::cmp::Reverse(pattern.text().len()));
        Self { patterns, with_typos: terms.with_typos }
    }

    /// Returns the surroundings of the longest pattern that the text has, since that says most.
    pub(super) fn find(&self, text: &str) -> Option<Passage> {
        let mut best: Option<(usize, Range<usize>)> = None;
        for (pattern, range) in self.matches(text) {
            if best.as_ref().is_none_or(|(known, _)| pattern < *known) {
                best = Some((pattern, range));
            }
            if pattern == 0 {
                break;
            }
        }
        let line = line_around(text, &best?.1);
        let (mut pieces, mut done) = (Vec::new(), 0);
        for (_, range) in self.matches(&line) {
            let start = range.start.max(done);
            pieces.extend([line[done..start].to_owned(), line[start..range.end].to_owned()]);
            done = range.end;
        }
        pieces.push(line[done..].to_owned());
        Some(pieces)
    }

    /// Returns the number of each matching pattern with its bytes, in the order of their ends.
    fn matches<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (usize, Range<usize>)> + 'a {
        let longest = self.patterns.iter().map(|(_, folded)| folded.len()).max().unwrap_or(0);
        let mut recent: VecDeque<Word<'a>> = VecDeque::new();
        words(text).filter_map(move |word| {
            let end = word.range.end;
            recent.push_front(word);
            recent.truncate(longest);
            self.patterns.iter().enumerate().find_map(|(number, (pattern, folded))| {
                let first = recent.get(folded.len().checked_sub(1)?)?;
                let is_match = match pattern {
                    SearchPattern::Start(_) => self.begins(pattern, &first.folded),
                    SearchPattern::Phrase(_) => {
                        folded.iter().rev().zip(&recent).all(|(own, word)| *own == word.folded)
                    }
                };
                is_match.then_some((number, first.range.start..end))
            })
        })
    }

    fn begins(&self, pattern: &SearchPattern, word: &str) -> bool {
        let start = pattern.text();
        if word.starts_with(start) {
            return word == start || start.chars().count() >= limits::START_LETTERS_MIN;
        }
        self.with_typos && pattern.typo_extent().is_some_and(|extent| is_near(start, word, extent))
    }
}

/// Returns true if one letter is missing, added, wrong, or swapped with the next.
fn is_near(typed: &str, word: &str, extent: TypoExtent) -> bool {
    let same = typed.chars().zip(word.chars()).take_while(|(own, other)| own == other).count();
    let (typed, word) = (typed.chars().skip(same), word.chars().skip(same));
    let rest_fits = |of_typed: usize, of_word: usize| {
        let mut rest = word.clone().skip(of_word);
        typed.clone().skip(of_typed).all(|letter| rest.next() == Some(letter))
            && (extent == TypoExtent::StartOfWord || rest.next().is_none())
    };
    let is_swapped =
        typed.clone().next() == word.clone().nth(1) && typed.clone().nth(1) == word.clone().next();
    rest_fits(0, 1) || rest_fits(1, 0) || rest_fits(1, 1) || (is_swapped && rest_fits(2, 2))
}

fn line_around(text: &str, found: &Range<usize>) -> String {
    let mut start =
        text.floor_char_boundary(found.start.saturating_sub(limits::PASSAGE_LEAD_BYTES));
    if start > 0 {
        start += text[start..found.start].find(char::is_whitespace).unwrap_or(0);
    }
    let end = text.floor_char_boundary(start + limits::PASSAGE_BYTES);
    let ellipsis = |left_out: &str| if left_out.trim().is_empty() { "" } else { "…" };
    let line = text[start..end].split_whitespace().collect::<Vec<_>>().join(" ");
    [ellipsis(&text[..start]), &line, ellipsis(&text[end..])].concat()
}
