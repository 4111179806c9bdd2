//! Decides in which fields each pattern of a search may occur, and how good such a match is.

use tantivy::schema::Field;
use tantivy::{DocId, Result};

use super::candidates::CandidateSet;
use super::document_set::DocumentSet;
use super::folders::NamedFolders;
use super::segment_search::SegmentSearch;
use super::tokens::{name_marks, phrase_words};
use crate::search::limits;
use crate::search::pattern::SearchPattern;
use crate::search::request::SearchTerms;
use crate::search::words::joined;

/// The quality of a match, worst first. A document has the class of its worst pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MatchClass {
    /// A phrase, a part of a word, or a similar word in the text.
    TextDetail,
    TextWord,
    /// A tag, or the name of a folder above the entry.
    Tag,
    Name,
}

/// The ways in which one pattern can match.
type Alternatives = Vec<(MatchClass, CandidateSet)>;

/// The candidates for all patterns of a search in one segment.
pub(super) struct PatternMatches {
    patterns: Vec<Alternatives>,
    /// The entries below the folders that have each of the first patterns in their names.
    below_folders: Vec<DocumentSet>,
    /// The names that have a word which begins like each pattern.
    openings: Vec<DocumentSet>,
    /// The names that equal the query, with or without their extension.
    equal_names: DocumentSet,
    segment_documents: u32,
}

impl PatternMatches {
    pub(super) fn find(
        search: &SegmentSearch<'_>,
        terms: &SearchTerms,
        folders: &NamedFolders,
    ) -> Result<Self> {
        let (mut patterns, mut openings) = (Vec::new(), Vec::new());
        let lookup = PatternLookup { search, terms };
        for spellings in SearchPattern::parse(&terms.anywhere) {
            let mut all = Vec::new();
            for pattern in &spellings {
                all.extend(lookup.in_name(pattern)?);
                all.extend(lookup.in_tags(pattern)?);
                all.extend(lookup.in_text(pattern)?);
            }
            patterns.push(all);
            openings.push(lookup.opening(&spellings)?);
        }
        for spellings in SearchPattern::parse(&terms.in_name) {
            patterns.push(of_each(&spellings, |pattern| lookup.in_name(pattern))?);
            openings.push(lookup.opening(&spellings)?);
        }
        for spellings in SearchPattern::parse(&terms.in_text) {
            patterns.push(of_each(&spellings, |pattern| lookup.in_text(pattern))?);
        }
        let name = if terms.in_name.is_empty() { &terms.anywhere } else { &terms.in_name };
        let marks = if openings.is_empty() { Vec::new() } else { name_marks(name) };
        Ok(Self {
            patterns,
            below_folders: folders.contents(search)?,
            openings,
            equal_names: lookup.with_any(search.fields.marks, marks)?,
            segment_documents: search.segment.max_doc(),
        })
    }

    /// Returns the candidates of one pattern in ascending order, if any pattern has only a few.
    pub(super) fn few_candidates(&self) -> Option<Vec<DocId>> {
        self.patterns.iter().enumerate().find_map(|(number, alternatives)| {
            let mut any = self.union(alternatives, MatchClass::TextDetail);
            self.below_folders.get(number).into_iter().for_each(|below| any.unite(below));
            (any.count() <= limits::FEW_CANDIDATES_MAX).then(|| any.ascending())
        })
    }

    /// Returns the class with which a confirmed document itself matches each pattern that may also
    /// be in a folder's name.
    pub(super) fn own_classes(&self, document: DocId) -> Vec<Option<u8>> {
        let best = |alternatives: &Alternatives| {
            let own = alternatives.iter().filter(|(_, set)| set.documents.contains(document));
            own.map(|(class, _)| *class as u8).max()
        };
        self.patterns.iter().take(self.below_folders.len()).map(best).collect()
    }

    /// Makes [`PatternMatches::by_class`] exact for these documents.
    pub(super) fn confirm(&mut self, ascending: &[DocId]) -> Result<()> {
        self.patterns.iter_mut().flatten().try_for_each(|(_, set)| set.confirm(ascending))
    }

    /// Divides the candidates among some documents by the best class that they can have, and
    /// numbers the classes. Names with the right openings, and equal names, get two further ones.
    pub(super) fn by_class(&self, among: &DocumentSet) -> Vec<(u8, DocumentSet)> {
        use MatchClass::{Name, Tag, TextDetail, TextWord};
        let mut better = self.at_least(Name, among);
        self.openings.iter().for_each(|opening| better.intersect(opening));
        let mut equal = better.clone();
        equal.intersect(&self.equal_names);
        let mut opened = better.clone();
        opened.subtract(&equal);
        let mut classes = vec![(Name as u8 + 2, equal), (Name as u8 + 1, opened)];
        for class in [Name, Tag, TextWord, TextDetail] {
            let mut own = self.at_least(class, among);
            own.subtract(&better);
            better.unite(&own);
            classes.push((class as u8, own));
        }
        classes
    }

    fn at_least(&self, worst: MatchClass, among: &DocumentSet) -> DocumentSet {
        let mut all = among.clone();
        // Without one match of its own, everything in a matching folder would be a result.
        let mut with_own = DocumentSet::empty(self.segment_documents);
        for (number, alternatives) in self.patterns.iter().enumerate() {
            let mut any = self.union(alternatives, worst);
            if let Some(below) = self.below_folders.get(number) {
                with_own.unite(&any);
                if worst <= MatchClass::Tag {
                    any.unite(below);
                }
            }
            all.intersect(&any);
        }
        if !self.below_folders.is_empty() {
            all.intersect(&with_own);
        }
        all
    }

    fn union(&self, alternatives: &Alternatives, worst: MatchClass) -> DocumentSet {
        let mut any = DocumentSet::empty(self.segment_documents);
        for (_, set) in alternatives.iter().filter(|(class, _)| *class >= worst) {
            any.unite(&set.documents);
        }
        any
    }
}

fn of_each(
    spellings: &[SearchPattern],
    find: impl Fn(&SearchPattern) -> Result<Alternatives>,
) -> Result<Alternatives> {
    let all: Vec<Alternatives> = spellings.iter().map(find).collect::<Result<_>>()?;
    Ok(all.into_iter().flatten().collect())
}

struct PatternLookup<'a> {
    search: &'a SegmentSearch<'a>,
    terms: &'a SearchTerms,
}

impl PatternLookup<'_> {
    fn in_name(&self, pattern: &SearchPattern) -> Result<Alternatives> {
        let SegmentSearch { segment, fields, .. } = *self.search;
        let names = CandidateSet::new(segment, fields.name)?;
        let mut all = vec![(MatchClass::Name, names.with_part(joined(pattern.text()).trim())?)];
        if self.terms.with_typos {
            let near = CandidateSet::new(segment, fields.name_words)?.with_typo(pattern)?;
            all.push((MatchClass::Name, near));
        }
        Ok(all)
    }

    fn opening(&self, spellings: &[SearchPattern]) -> Result<DocumentSet> {
        let first =
            |it: &SearchPattern| joined(it.text()).chars().take(limits::GRAM_LETTERS).collect();
        self.with_any(self.search.fields.name, spellings.iter().map(first).collect())
    }

    fn with_any(&self, field: Field, terms: Vec<String>) -> Result<DocumentSet> {
        let mut any = DocumentSet::empty(self.search.segment.max_doc());
        for term in terms {
            any.unite(&CandidateSet::new(self.search.segment, field)?.with_term(&term)?.documents);
        }
        Ok(any)
    }

    fn in_tags(&self, pattern: &SearchPattern) -> Result<Alternatives> {
        let SegmentSearch { segment, fields, .. } = *self.search;
        if !self.terms.with_tags {
            return Ok(Vec::new());
        }
        let tags = CandidateSet::new(segment, fields.tags)?;
        let mut all = vec![(MatchClass::Tag, tags.with_part(&pattern.part_of_label())?)];
        if self.terms.with_typos {
            let near = CandidateSet::new(segment, fields.tag_words)?.with_typo(pattern)?;
            all.push((MatchClass::Tag, near));
        }
        Ok(all)
    }

    fn in_text(&self, pattern: &SearchPattern) -> Result<Alternatives> {
        let SegmentSearch { segment, fields, .. } = *self.search;
        let texts = || CandidateSet::new(segment, fields.text);
        let words = phrase_words(pattern.text());
        let class = if words.len() == 1 { MatchClass::TextWord } else { MatchClass::TextDetail };
        let mut all = vec![(class, texts()?.with_phrase(words)?)];
        if let SearchPattern::Start(start) = pattern {
            let longer = if start.chars().count() <= limits::PREFIX_LETTERS_MAX {
                CandidateSet::new(segment, fields.text_starts)?.with_term(start)?
            } else {
                texts()?.with_start(start)?
            };
            all.push((MatchClass::TextDetail, longer));
        }
        if pattern.matches_inside() {
            let ends = CandidateSet::new(segment, fields.text_starts)?;
            all.push((MatchClass::TextDetail, ends.with_start(pattern.text())?));
        }
        if self.terms.with_typos {
            all.push((MatchClass::TextDetail, texts()?.with_typo(pattern)?));
        }
        Ok(all)
    }
}
