//! The terms under which names, tags and texts are indexed.

use tantivy::tokenizer::{Token, TokenStream, Tokenizer};

use crate::search::limits;
use crate::search::words::{joined, words};

/// A term and its position in a name or a text.
pub(super) type PlacedTerm = (usize, String);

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

/// Returns the words. Scripts without spaces also get their pairs of characters, which are rarer.
pub(super) fn text_words(text: &str) -> Vec<PlacedTerm> {
    let (mut terms, mut all) = (Vec::new(), words(text).enumerate().peekable());
    while let Some((position, word)) = all.next() {
        if let Some((_, next)) = all.peek().filter(|(_, next)| word.is_unspaced && next.is_unspaced)
        {
            terms.push((position, format!("{}{}", word.folded, next.folded)));
        }
        let end = word.folded.floor_char_boundary(limits::WORDS_BYTES_MAX);
        terms.push((position, word.folded[..end].to_owned()));
    }
    terms
}

/// Returns the short starts of the words. Otherwise a search for two digits would have to visit a
/// hundredth of all numbers.
pub(super) fn word_starts(text: &str) -> Vec<PlacedTerm> {
    let mut terms = Vec::new();
    for word in words(text).filter(|word| !word.is_unspaced) {
        let ends = word.folded.char_indices().map(|(start, letter)| start + letter.len_utf8());
        let ends = ends.take(limits::PREFIX_LETTERS_MAX).skip(limits::START_LETTERS_MIN - 1);
        terms.extend(ends.map(|end| (0, word.folded[..end].to_owned())));
    }
    terms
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
