//! The terms under which names, tags and texts are indexed.

use std::collections::HashSet;

use tantivy::tokenizer::{Token, TokenStream, Tokenizer};

use crate::search::limits;
use crate::search::words::{folded_tags, joined, spell_out, words};

/// A term and its position in a name or a text.
pub(super) type PlacedTerm = (usize, String);

/// Returns the mark for a whole, folded tag.
pub(super) fn tag_mark(tag: &str) -> String {
    format!("#{tag}")
}

/// Returns the marks for the whole tags of an entry.
pub(super) fn tag_marks(tags: &str) -> impl Iterator<Item = String> {
    folded_tags(tags).map(|tag| tag_mark(&tag))
}

/// Returns the marks for a whole name, one for each spelling.
pub(super) fn name_marks(name: &str) -> Vec<String> {
    let spellings = [Some(joined(name)), spell_out(name).map(|other| joined(&other))];
    spellings.into_iter().flatten().map(|name| format!("={name}")).collect()
}

/// Returns the runs of `length` characters.
pub(super) fn grams(text: &str, length: usize) -> Vec<PlacedTerm> {
    let starts = || text.char_indices().map(|(start, _)| start).chain([text.len()]);
    let bounds = starts().zip(starts().skip(length));
    bounds.map(|(start, end)| text[start..end].to_owned()).enumerate().collect()
}

/// Returns all short runs of characters. Any longer part of a name is a phrase of them.
pub(super) fn name_grams(name: &str) -> Vec<PlacedTerm> {
    let name = joined(name);
    (1..=limits::GRAM_LETTERS).flat_map(|length| grams(&name, length)).collect()
}

/// Returns the words that a typo is compared with, also those inside `QuarterlyBudget2027`.
pub(super) fn name_words(name: &str) -> Vec<PlacedTerm> {
    let name = name.replace(char::is_numeric, " ");
    let mut apart = format!("{name} ");
    for letter in name.chars() {
        if letter.is_uppercase() && apart.ends_with(char::is_lowercase) {
            apart.push(' ');
        }
        apart.push(letter);
    }
    let spaced = words(&apart).filter(|word| !word.is_unspaced);
    spaced.map(|word| (0, word.folded.into_owned())).collect()
}

/// Returns the terms of a text, in which a word with umlauts has both of its spellings.
pub(super) fn text_words(text: &str) -> Vec<PlacedTerm> {
    placed_words(text, usize::MAX)
}

/// Returns the terms that a text must have to contain a phrase.
pub(super) fn phrase_words(phrase: &str) -> Vec<PlacedTerm> {
    placed_words(phrase, 1)
}

/// Returns the words. Scripts without spaces also get their pairs of characters, which are rarer.
fn placed_words(text: &str, spellings: usize) -> Vec<PlacedTerm> {
    let (mut terms, mut all) = (Vec::new(), words(text).enumerate().peekable());
    while let Some((position, word)) = all.next() {
        if let Some((_, next)) = all.peek().filter(|(_, next)| word.is_unspaced && next.is_unspaced)
        {
            terms.push((position, format!("{}{}", word.folded, next.folded)));
        }
        for word in word.spellings().take(spellings) {
            let end = word.floor_char_boundary(limits::WORDS_BYTES_MAX);
            terms.push((position, word[..end].to_owned()));
        }
    }
    terms
}

/// Returns the short starts of the words, and their long ends. Without the former, a search for two
/// digits would visit a hundredth of all numbers. Without the latter, a search inside words would
/// visit every word of every text.
pub(super) fn word_starts(text: &str) -> Vec<PlacedTerm> {
    let mut terms = HashSet::new();
    let mut known: HashSet<String> = HashSet::new();
    let mut room = limits::INNER_TERMS_MAX;
    for word in words(text).filter(|word| !word.is_unspaced) {
        for word in word.spellings().filter(|word| known.insert((*word).to_owned())) {
            let ends = word.char_indices().map(|(start, letter)| start + letter.len_utf8());
            let ends = ends.take(limits::PREFIX_LETTERS_MAX).skip(limits::START_LETTERS_MIN - 1);
            terms.extend(ends.map(|end| word[..end].to_owned()));
            for end in long_ends(word).take(room) {
                terms.insert(end.to_owned());
                room -= 1;
            }
        }
    }
    drop(known);
    terms.into_iter().map(|term| (0, term)).collect()
}

/// Returns the ends of a word's runs of letters. Any match inside the word starts one of them.
fn long_ends(word: &str) -> impl Iterator<Item = &str> {
    let is_compound = word.chars().count() <= limits::COMPOUND_LETTERS_MAX;
    let inside = word.char_indices().nth(1).filter(|_| is_compound).map(|(at, _)| &word[at..]);
    inside.unwrap_or_default().split(char::is_numeric).flat_map(|run| {
        let starts = run.char_indices().rev().skip(limits::INNER_LETTERS_MIN - 1);
        starts.map(move |(start, _)| &run[start..])
    })
}

/// Makes a tokenizer of one of the functions above.
#[derive(Clone, Copy)]
pub(super) struct TermSplitter(pub(super) fn(&str) -> Vec<PlacedTerm>);

/// The terms that a [`TermSplitter`] has found.
pub(super) struct SplitTerms {
    rest: std::vec::IntoIter<PlacedTerm>,
    current: Token,
}

impl Tokenizer for TermSplitter {
    type TokenStream<'a> = SplitTerms;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> Self::TokenStream<'a> {
        SplitTerms { rest: self.0(text).into_iter(), current: Token::default() }
    }
}

impl TokenStream for SplitTerms {
    fn advance(&mut self) -> bool {
        let Some(next) = self.rest.next() else { return false };
        (self.current.position, self.current.text) = next;
        true
    }

    fn token(&self) -> &Token {
        &self.current
    }

    fn token_mut(&mut self) -> &mut Token {
        &mut self.current
    }
}
