//! Evaluates a search in one segment of the index.
//!
//! Every word and every subtree becomes a set of bits. Combining these costs little even if all
//! documents match, which is common for the first letter that somebody types. Reading positions
//! costs more, so phrases and long parts of names are checked only for the best candidates. If the
//! words are rare, the sets of subtrees and marks are filled in only for their few candidates.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::EntryKind;
use skep_placement::ids::EntryId;
use tantivy::schema::Field;
use tantivy::schema::IndexRecordOption::Basic;
use tantivy::{DocAddress, DocId, DocSet, Result, SegmentReader, Term};

use super::candidates::CandidateSet;
use super::document_set::DocumentSet;
use super::folders::NamedFolders;
use super::matching::PatternMatches;
use super::tokens::tag_mark;
use super::{ACCOUNT, MTIME, SIZE, STORED_AT, SearchIndex, SubtreeKey, TEXT_DUE, UNREAD, term_of};
use crate::search::limits;
use crate::search::request::{SearchScope, SearchTerms};
use crate::search::text::DueTexts;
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
        folders: &NamedFolders,
        best: &mut BestMatches,
    ) -> Result<()> {
        let lacks_tags = !terms.with_tags && terms.wanted_tags().next().is_some();
        if lacks_tags || !self.has_scope(scopes)? {
            return Ok(());
        }
        let mut matches = PatternMatches::find(self, terms, folders)?;
        let few = matches.few_candidates();
        let filter = SegmentFilter { search: self, among: few.as_deref() };
        let mut found = filter.in_scopes(scopes)?;
        if found.is_empty() {
            return Ok(());
        }
        filter.keep_required(terms, &mut found)?;
        self.offer_in_rounds(terms, &mut matches, found, best)?;
        if !folders.is_empty() {
            best.settle();
            let kept = best.kept.iter().map(|Reverse((_, _, address))| *address);
            let here = kept.filter(|address| address.segment_ord == self.number);
            best.own_classes.extend(here.map(|it| (it, matches.own_classes(it.doc_id))));
        }
        Ok(())
    }

    fn offer_in_rounds(
        &self,
        terms: &SearchTerms,
        matches: &mut PatternMatches,
        mut found: DocumentSet,
        best: &mut BestMatches,
    ) -> Result<()> {
        // A check can only lower a rank. So the search ends once the results are better than the
        // best unchecked candidate could be.
        for size in [2 * best.count, limits::ROUND_GROWTH * best.count] {
            let mut leading = BestMatches { floor: best.settle(), ..BestMatches::new(size) };
            self.offer_classes(terms, matches.by_class(&found), &mut leading)?;
            let (unchecked, mut round) =
                (leading.settle(), DocumentSet::empty(self.segment.max_doc()));
            leading.into_ranks().for_each(|(_, _, address)| round.insert(address.doc_id));
            matches.confirm(&round.ascending())?;
            self.offer_classes(terms, matches.by_class(&round), best)?;
            if unchecked <= best.settle() {
                return Ok(());
            }
            found.subtract(&round);
        }
        let mut rest = DocumentSet::empty(self.segment.max_doc());
        matches.by_class(&found).iter().for_each(|(_, documents)| rest.unite(documents));
        matches.confirm(&rest.ascending())?;
        self.offer_classes(terms, matches.by_class(&rest), best)
    }

    fn offer_classes(
        &self,
        terms: &SearchTerms,
        classes: Vec<(u8, DocumentSet)>,
        best: &mut BestMatches,
    ) -> Result<()> {
        let sizes = self.fields.columns.get(self.segment, SIZE)?;
        let mtimes = self.fields.columns.get(self.segment, MTIME)?;
        let order = if terms.by_storing { STORED_AT } else { MTIME };
        let times = self.fields.columns.get(self.segment, order)?;
        let is_any_size = terms.sizes == (0..=u64::MAX);
        for (class, documents) in classes {
            if best.floor.is_some_and(|floor| (class, times.max_value()) < (floor.0, floor.1)) {
                continue;
            }
            documents.for_each(|document| {
                let mtime = mtimes.get_val(document);
                if terms.mtimes.contains(&mtime)
                    && (is_any_size || terms.sizes.contains(&sizes.get_val(document)))
                    && !self.segment.is_deleted(document)
                {
                    best.offer((
                        class,
                        times.get_val(document),
                        DocAddress::new(self.number, document),
                    ));
                }
            });
        }
        Ok(())
    }

    /// Returns the folders that have one of these parts in their names.
    pub(super) fn folders(&self, parts: &[String], scopes: &[SearchScope]) -> Result<DocumentSet> {
        let mut all = DocumentSet::empty(self.segment.max_doc());
        for part in parts {
            let mut names = CandidateSet::new(self.segment, self.fields.name)?.with_part(part)?;
            if names.documents.is_empty() {
                continue;
            }
            let filter = SegmentFilter { search: self, among: None };
            let kind = EntryKind::Folder.as_str_name();
            names.documents.intersect(&filter.with_word(self.fields.marks, kind)?);
            let folders = names.documents.ascending();
            names.confirm(&folders)?;
            if !names.documents.is_empty() {
                let are_few = names.documents.count() <= limits::FEW_CANDIDATES_MAX;
                let filter =
                    SegmentFilter { search: self, among: are_few.then_some(folders.as_slice()) };
                names.documents.intersect(&filter.in_scopes(scopes)?);
                all.unite(&names.documents);
            }
        }
        for document in all.ascending() {
            if self.segment.is_deleted(document) {
                all.remove(document);
            }
        }
        Ok(all)
    }

    /// Returns the documents of these entries.
    pub(super) fn with_keys(&self, keys: &BTreeSet<SubtreeKey>) -> Result<DocumentSet> {
        let terms = keys.iter().map(|key| term_of(self.fields.key, *key));
        SegmentFilter { search: self, among: None }.with_any(terms)
    }

    /// Returns the documents in any of these subtrees.
    pub(super) fn within(&self, tops: &[SubtreeKey]) -> Result<DocumentSet> {
        let terms = tops.iter().map(|top| term_of(self.fields.within, *top));
        SegmentFilter { search: self, among: None }.with_any(terms)
    }

    /// Visits each file whose text is due, with its account and its rank in the order of reading.
    pub(super) fn for_each_unread(
        &self,
        wanted: DueTexts,
        mut visit: impl FnMut(TextAccount, MatchRank),
    ) -> Result<()> {
        let accounts = self.fields.columns.get(self.segment, ACCOUNT)?;
        let sizes = self.fields.columns.get(self.segment, SIZE)?;
        let due = self.fields.columns.get(self.segment, TEXT_DUE)?;
        let filter = SegmentFilter { search: self, among: None };
        filter.with_word(self.fields.marks, UNREAD)?.for_each(|document| {
            let due = due.get_val(document);
            if wanted.include(due) && !self.segment.is_deleted(document) {
                // Files that have failed before come last.
                let (class, smallness) =
                    (u8::from(due == DueTexts::AT_ONCE), u64::MAX - sizes.get_val(document));
                let rank = (class, smallness, DocAddress::new(self.number, document));
                visit(TextAccount(accounts.get_val(document)), rank);
            }
        });
        Ok(())
    }

    fn has_scope(&self, scopes: &[SearchScope]) -> Result<bool> {
        let index = self.segment.inverted_index(self.fields.within)?;
        for scope in scopes {
            if index.doc_freq(&term_of(self.fields.within, scope.top))? > 0 {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Finds the documents of a segment that lie in a subtree or have a mark.
struct SegmentFilter<'a> {
    search: &'a SegmentSearch<'a>,
    /// The only documents to look at, in ascending order, or `None` for all.
    among: Option<&'a [DocId]>,
}

impl SegmentFilter<'_> {
    /// Applies the conditions that do not affect the order of the results.
    fn keep_required(&self, terms: &SearchTerms, found: &mut DocumentSet) -> Result<()> {
        if let Some(kind) = terms.kind.and_then(|kind| EntryKind::try_from(kind).ok()) {
            found.intersect(&self.with_word(self.search.fields.marks, kind.as_str_name())?);
        }
        if let Some(author) = terms.author {
            found.intersect(
                &self.with_any([Term::from_field_bytes(self.search.fields.author, &author)])?,
            );
        }
        if !terms.extensions.is_empty() {
            let term =
                |extension: &String| Term::from_field_text(self.search.fields.extension, extension);
            found.intersect(&self.with_any(terms.extensions.iter().map(term))?);
        }
        for tag in terms.wanted_tags() {
            found.intersect(&self.with_word(self.search.fields.marks, &tag_mark(&tag))?);
        }
        Ok(())
    }

    fn in_scopes(&self, scopes: &[SearchScope]) -> Result<DocumentSet> {
        let mut all = DocumentSet::empty(self.search.segment.max_doc());
        for SearchScope { top, left_out, .. } in scopes {
            let term =
                |&entry: &EntryId| term_of(self.search.fields.within, SubtreeKey { entry, ..*top });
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

    fn with_word(&self, field: Field, word: &str) -> Result<DocumentSet> {
        self.with_any([Term::from_field_text(field, word)])
    }

    fn with_any(&self, terms: impl IntoIterator<Item = Term>) -> Result<DocumentSet> {
        let mut found = DocumentSet::empty(self.search.segment.max_doc());
        for term in terms {
            let index = self.search.segment.inverted_index(term.field())?;
            let Some(among) = self.among else {
                if let Some(postings) = index.read_block_postings(&term, Basic)? {
                    found.insert_all(postings);
                }
                continue;
            };
            let Some(mut postings) = index.read_postings(&term, Basic)? else { continue };
            for &document in among {
                if postings.doc() <= document && postings.seek(document) == document {
                    found.insert(document);
                }
            }
        }
        Ok(found)
    }
}

/// A priority class, a sort key within that class, and the document. Greater is better.
type MatchRank = (u8, u64, DocAddress);

/// Keeps the best of all offered documents.
pub(super) struct BestMatches {
    count: usize,
    kept: Vec<Reverse<MatchRank>>,
    /// The best rank that has been dropped.
    floor: Option<MatchRank>,
    /// The results of [`PatternMatches::own_classes`], if the names of folders take part.
    pub(super) own_classes: BTreeMap<DocAddress, Vec<Option<u8>>>,
}

impl BestMatches {
    pub(super) fn new(count: usize) -> Self {
        Self { count, kept: Vec::new(), floor: None, own_classes: BTreeMap::new() }
    }

    pub(super) fn offer(&mut self, rank: MatchRank) {
        if self.floor.is_some_and(|floor| rank < floor) {
            return;
        }
        self.kept.push(Reverse(rank));
        if self.kept.len() > 2 * self.count {
            self.settle();
        }
    }

    /// Drops all but the best documents. Returns the best rank that has been dropped.
    fn settle(&mut self) -> Option<MatchRank> {
        if self.kept.len() > self.count {
            let (_, Reverse(dropped), _) = self.kept.select_nth_unstable(self.count);
            self.floor = Some(*dropped);
            self.kept.truncate(self.count);
        }
        self.floor
    }

    /// Returns the documents, best first.
    pub(super) fn into_ranks(mut self) -> impl Iterator<Item = MatchRank> {
        self.kept.sort_unstable();
        self.kept.into_iter().take(self.count).map(|Reverse(rank)| rank)
    }
}
