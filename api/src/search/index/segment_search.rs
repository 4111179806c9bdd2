//! Evaluates a search in one segment of the index.
//!
//! Every word and every subtree becomes a set of bits. Combining these costs little even if all
//! documents match, which is common for the first letter that somebody types.

use std::cmp::Reverse;

use skep_placement::ids::EntryId;
use tantivy::postings::BlockSegmentPostings;
use tantivy::schema::Field;
use tantivy::schema::IndexRecordOption::Basic;
use tantivy::{DocAddress, Result, SegmentReader, Term};

use super::document_set::DocumentSet;
use super::{ACCOUNT, MTIME, SIZE, SearchIndex, SubtreeKey, TEXT_DUE, UNREAD, split, term_of};
use crate::search::limits;
use crate::search::request::{SearchScope, SearchTerms};
use crate::search::text_turns::TextAccount;

/// One segment that is being searched.
pub(super) struct SegmentSearch<'a> {
    pub(super) fields: &'a SearchIndex,
    pub(super) segment: &'a SegmentReader,
    pub(super) number: u32,
}

impl SegmentSearch<'_> {
    pub(super) fn offer_matches(
        &self,
        terms: &SearchTerms,
        scopes: &[SearchScope],
        best: &mut BestMatches,
    ) -> Result<()> {
        let mut found = self.in_scopes(scopes)?;
        if found.is_empty() {
            return Ok(());
        }
        self.keep_required(terms, &mut found)?;
        let (mut by_name, mut without_text) = (found.clone(), found.clone());
        for word in split(&terms.anywhere) {
            let mut with_word = self.starting_with(self.fields.name, &word)?;
            by_name.intersect(&with_word);
            with_word.unite(&self.tagged(terms, &word)?);
            without_text.intersect(&with_word);
            with_word.unite(&self.with_word(self.fields.text, &word)?);
            found.intersect(&with_word);
        }
        let sizes = self.segment.fast_fields().u64(SIZE)?.first_or_default_col(0);
        let mtimes = self.segment.fast_fields().u64(MTIME)?.first_or_default_col(0);
        let is_any_size = terms.sizes == (0..=u64::MAX);
        found.for_each(|document| {
            let mtime = mtimes.get_val(document);
            if terms.mtimes.contains(&mtime)
                && (is_any_size || terms.sizes.contains(&sizes.get_val(document)))
                && !self.segment.is_deleted(document)
            {
                let class = u8::from(by_name.contains(document))
                    + u8::from(without_text.contains(document));
                best.offer((class, mtime, DocAddress::new(self.number, document)));
            }
        });
        Ok(())
    }

    /// Visits each file whose text is due, with its account and its rank in the order of reading.
    pub(super) fn for_each_unread(
        &self,
        now_micros: u64,
        mut visit: impl FnMut(TextAccount, MatchRank),
    ) -> Result<()> {
        let accounts = self.segment.fast_fields().u64(ACCOUNT)?.first_or_default_col(0);
        let sizes = self.segment.fast_fields().u64(SIZE)?.first_or_default_col(0);
        let due = self.segment.fast_fields().u64(TEXT_DUE)?.first_or_default_col(0);
        self.with_word(self.fields.marks, UNREAD)?.for_each(|document| {
            let due = due.get_val(document);
            if due <= now_micros && !self.segment.is_deleted(document) {
                // Files that have failed before come last.
                let (class, smallness) = (u8::from(due == 0), u64::MAX - sizes.get_val(document));
                let rank = (class, smallness, DocAddress::new(self.number, document));
                visit(TextAccount(accounts.get_val(document)), rank);
            }
        });
        Ok(())
    }

    /// Applies the conditions that do not affect the order of the results.
    fn keep_required(&self, terms: &SearchTerms, found: &mut DocumentSet) -> Result<()> {
        for word in split(&terms.in_name) {
            found.intersect(&self.starting_with(self.fields.name, &word)?);
        }
        for word in split(&terms.in_tags) {
            found.intersect(&self.tagged(terms, &word)?);
        }
        for word in split(&terms.in_text) {
            found.intersect(&self.with_word(self.fields.text, &word)?);
        }
        if let Some(kind) = terms.kind {
            found.intersect(&self.with_word(self.fields.marks, kind.as_str_name())?);
        }
        if let Some(author) = terms.author {
            found.intersect(
                &self.with_any([Term::from_field_bytes(self.fields.author, &author.0)])?,
            );
        }
        if !terms.extensions.is_empty() {
            let term = |extension: &String| Term::from_field_text(self.fields.extension, extension);
            found.intersect(&self.with_any(terms.extensions.iter().map(term))?);
        }
        Ok(())
    }

    fn in_scopes(&self, scopes: &[SearchScope]) -> Result<DocumentSet> {
        let mut all = DocumentSet::empty(self.segment.max_doc());
        for SearchScope { top, left_out } in scopes {
            let term = |&entry: &EntryId| term_of(self.fields.within, SubtreeKey { entry, ..*top });
            let mut inside = self.with_any([term(&top.entry)])?;
            if inside.is_empty() {
                continue;
            }
            for subtrees in left_out.iter().filter(|subtrees| !subtrees.hidden.is_empty()) {
                let mut hidden = self.with_any(subtrees.hidden.iter().map(term))?;
                hidden.subtract(&self.with_any(subtrees.except.iter().map(term))?);
                inside.subtract(&hidden);
            }
            all.unite(&inside);
        }
        Ok(all)
    }

    fn tagged(&self, terms: &SearchTerms, word: &str) -> Result<DocumentSet> {
        if terms.with_tags { self.starting_with(self.fields.tags, word) } else { self.with_any([]) }
    }

    fn starting_with(&self, field: Field, word: &str) -> Result<DocumentSet> {
        if word.chars().count() <= limits::PREFIX_LETTERS_MAX {
            return self.with_word(field, word);
        }
        let mut found = DocumentSet::empty(self.segment.max_doc());
        let index = self.segment.inverted_index(field)?;
        let mut terms = index.terms().range().ge(word).into_stream()?;
        while terms.advance() && terms.key().starts_with(word.as_bytes()) {
            insert_all(&mut found, index.read_block_postings_from_terminfo(terms.value(), Basic)?);
        }
        Ok(found)
    }

    fn with_word(&self, field: Field, word: &str) -> Result<DocumentSet> {
        self.with_any([Term::from_field_text(field, word)])
    }

    fn with_any(&self, terms: impl IntoIterator<Item = Term>) -> Result<DocumentSet> {
        let mut found = DocumentSet::empty(self.segment.max_doc());
        for term in terms {
            let index = self.segment.inverted_index(term.field())?;
            if let Some(postings) = index.read_block_postings(&term, Basic)? {
                insert_all(&mut found, postings);
            }
        }
        Ok(found)
    }
}

fn insert_all(set: &mut DocumentSet, mut postings: BlockSegmentPostings) {
    while !postings.docs().is_empty() {
        postings.docs().iter().for_each(|document| set.insert(*document));
        postings.advance();
    }
}

/// A priority class, a sort key within that class, and the document. Greater is better.
type MatchRank = (u8, u64, DocAddress);

/// Keeps the best of all offered documents.
pub(super) struct BestMatches {
    count: usize,
    kept: Vec<Reverse<MatchRank>>,
    /// The best rank that has been dropped.
    dropped: Option<MatchRank>,
}

impl BestMatches {
    pub(super) fn new(count: usize) -> Self {
        Self { count, kept: Vec::new(), dropped: None }
    }

    pub(super) fn offer(&mut self, rank: MatchRank) {
        if self.dropped.is_some_and(|dropped| rank < dropped) {
            return;
        }
        self.kept.push(Reverse(rank));
        if self.kept.len() > 2 * self.count {
            let (_, Reverse(dropped), _) = self.kept.select_nth_unstable(self.count);
            self.dropped = Some(*dropped);
            self.kept.truncate(self.count);
        }
    }

    /// Returns the documents, best first.
    pub(super) fn into_addresses(mut self) -> impl Iterator<Item = DocAddress> {
        self.kept.sort_unstable();
        self.kept.into_iter().take(self.count).map(|Reverse((_, _, address))| address)
    }
}
