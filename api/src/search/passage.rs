//! Finds the passage of a text that shows why it matches.

use std::collections::VecDeque;
use std::ops::Range;

use super::limits;
use super::pattern::{SearchPattern, TypoExtent};
use super::request::SearchTerms;
use super::words::{Word, words};

/// Pieces of one line of text. The second, the fourth and so on are the matches.
pub(crate) type Passage = Vec<String>;

/// The patterns that a search looks for in texts, each with its number and its folded words.
/// The spellings of a pattern share their number.
pub(super) struct PassageFinder {
    patterns: Vec<(usize, SearchPattern, Vec<String>)>,
    with_typos: bool,
}

impl PassageFinder {
    pub(super) fn new(terms: &SearchTerms) -> Self {
        let strict = terms.with_whole_values();
        let queries = strict.iter().chain([terms]).flat_map(|it| [&it.in_text, &it.anywhere]);
        let mut all: Vec<_> = queries.flat_map(|query| SearchPattern::parse(query)).collect();
        all.sort_by_key(|spellings| std::cmp::Reverse(spellings[0].text().len()));
        let mut patterns = Vec::new();
        for (number, spellings) in all.into_iter().enumerate() {
            for pattern in spellings {
                let folded = words(pattern.text()).map(|word| word.folded.into_owned()).collect();
                patterns.push((number, pattern, folded));
            }
        }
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
        let mut ranges: Vec<Range<usize>> = Vec::new();
        for (_, range) in self.matches(&line) {
            // A phrase includes the matches of its words.
            ranges.retain(|earlier| earlier.start < range.start);
            ranges.push(range);
        }
        let (mut pieces, mut done) = (Vec::new(), 0);
        for range in ranges {
            let start = range.start.max(done);
            pieces.extend([line[done..start].to_owned(), line[start..range.end].to_owned()]);
            done = range.end;
        }
        pieces.push(line[done..].to_owned());
        Some(pieces)
    }

    /// Returns the number of each matching pattern with its bytes, in the order of their ends.
    fn matches<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (usize, Range<usize>)> + 'a {
        let longest = self.patterns.iter().map(|(_, _, folded)| folded.len()).max().unwrap_or(0);
        let mut recent: VecDeque<Word<'a>> = VecDeque::new();
        words(text).filter_map(move |word| {
            let end = word.range.end;
            recent.push_front(word);
            recent.truncate(longest);
            self.patterns.iter().find_map(|(number, pattern, folded)| {
                let first = recent.get(folded.len().checked_sub(1)?)?;
                let is_match = match pattern {
                    SearchPattern::Start(_) => first.spellings().any(|it| self.fits(pattern, it)),
                    SearchPattern::Phrase(_) => {
                        let mut pairs = folded.iter().rev().zip(&recent);
                        pairs.all(|(own, word)| word.spellings().any(|it| it == own.as_str()))
                    }
                };
                is_match.then_some((*number, first.range.start..end))
            })
        })
    }

    fn fits(&self, pattern: &SearchPattern, word: &str) -> bool {
        let start = pattern.text();
        if word.starts_with(start) {
            return word == start || start.chars().count() >= limits::START_LETTERS_MIN;
        }
        if word.len() > start.len() && word.contains(start) && pattern.matches_inside() {
            return true;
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
