//! The documents of one segment that may contain a pattern in one field.
//!
//! Invariant: the set has every document that matches. After [`CandidateSet::confirm`], it has no
//! others among those that were checked.

use std::sync::Arc;

use tantivy::postings::{Postings, SegmentPostings, TermInfo};
use tantivy::query::FuzzyTermQuery;
use tantivy::schema::Field;
use tantivy::schema::IndexRecordOption::{Basic, WithFreqsAndPositions};
use tantivy::{DocId, DocSet, InvertedIndexReader, Result, SegmentReader, Term};

use super::document_set::DocumentSet;
use super::tokens::{PlacedTerm, grams};
use crate::search::limits;
use crate::search::pattern::{SearchPattern, TypoExtent};

/// Some documents, and the phrase that they have yet to be checked for.
pub(super) struct CandidateSet {
    pub(super) documents: DocumentSet,
    field: Field,
    index: Arc<InvertedIndexReader>,
    /// The terms of the phrase with their offsets, rarest first. It is empty if the set is exact.
    phrase: Vec<(usize, TermInfo)>,
}

impl CandidateSet {
    /// Returns an empty set, which one of the following methods fills.
    pub(super) fn new(segment: &SegmentReader, field: Field) -> Result<Self> {
        let documents = DocumentSet::empty(segment.max_doc());
        Ok(Self { documents, field, index: segment.inverted_index(field)?, phrase: Vec::new() })
    }

    /// Looks for terms at these distances from each other.
    pub(super) fn with_phrase(mut self, terms: Vec<PlacedTerm>) -> Result<Self> {
        for (offset, term) in terms {
            let Some(info) = self.index.terms().get(term)? else { return Ok(self) };
            self.phrase.push((offset, info));
        }
        self.phrase.sort_by_key(|(_, info)| info.doc_freq);
        let (empty, rarest) = (self.documents.clone(), self.phrase.iter().enumerate());
        for (number, (_, info)) in rarest.take(limits::FILTERING_TERMS) {
            let mut with_term = empty.clone();
            with_term.insert_all(self.index.read_block_postings_from_terminfo(info, Basic)?);
            if number > 0 {
                with_term.intersect(&self.documents);
            }
            self.documents = with_term;
        }
        if self.phrase.len() == 1 {
            self.phrase.clear();
        }
        Ok(self)
    }

    /// Looks for exactly this term.
    pub(super) fn with_term(self, term: &str) -> Result<Self> {
        self.with_phrase(vec![(0, term.to_owned())])
    }

    /// Looks for any part of a name or of tags.
    pub(super) fn with_part(self, part: &str) -> Result<Self> {
        self.with_phrase(grams(part, part.chars().count().min(limits::GRAM_LETTERS)))
    }

    /// Looks for all terms that begin in this way.
    pub(super) fn with_start(mut self, start: &str) -> Result<Self> {
        let index = Arc::clone(&self.index);
        let mut terms = index.terms().range().ge(start).into_stream()?;
        while terms.advance() && terms.key().starts_with(start.as_bytes()) {
            self.add(terms.value())?;
        }
        Ok(self)
    }

    /// Looks for all terms that are one typo away.
    pub(super) fn with_typo(mut self, pattern: &SearchPattern) -> Result<Self> {
        let term = Term::from_field_text(self.field, pattern.text());
        let near = match pattern.typo_extent() {
            Some(TypoExtent::WholeWord) => FuzzyTermQuery::new(term, 1, true),
            Some(TypoExtent::StartOfWord) => FuzzyTermQuery::new_prefix(term, 1, true),
            None => return Ok(self),
        };
        let index = Arc::clone(&self.index);
        let mut terms = index.terms().search(near.automaton()?).into_stream()?;
        while terms.advance() {
            self.add(terms.value())?;
        }
        Ok(self)
    }

    fn add(&mut self, term: &TermInfo) -> Result<()> {
        self.documents.insert_all(self.index.read_block_postings_from_terminfo(term, Basic)?);
        Ok(())
    }

    /// Reads the positions in some documents, and removes those that lack the phrase.
    pub(super) fn confirm(&mut self, ascending: &[DocId]) -> Result<()> {
        if self.phrase.is_empty() {
            return Ok(());
        }
        let mut cursors = Vec::new();
        for (offset, info) in &self.phrase {
            let postings = self.index.read_postings_from_terminfo(info, WithFreqsAndPositions)?;
            cursors.push((*offset, postings));
        }
        let mut reader = PhraseReader { cursors, starts: Vec::new(), positions: Vec::new() };
        for &document in ascending {
            if self.documents.contains(document) && !reader.occurs_in(document) {
                self.documents.remove(document);
            }
        }
        Ok(())
    }
}

/// Moves forward through the positions of a phrase's terms.
struct PhraseReader {
    cursors: Vec<(usize, SegmentPostings)>,
    /// The positions at which the phrase can still begin in the current document.
    starts: Vec<usize>,
    positions: Vec<u32>,
}

impl PhraseReader {
    fn occurs_in(&mut self, document: DocId) -> bool {
        let Self { cursors, starts, positions } = self;
        starts.clear();
        cursors.iter_mut().all(|(offset, postings)| {
            if postings.doc() > document || postings.seek(document) != document {
                return false;
            }
            postings.positions(positions);
            if starts.is_empty() {
                starts
                    .extend(positions.iter().filter_map(|at| (*at as usize).checked_sub(*offset)));
            } else {
                starts.retain(|start| {
                    positions.binary_search_by_key(&(*start + *offset), |at| *at as usize).is_ok()
                });
            }
            !starts.is_empty()
        })
    }
}
