//! Decides in which fields each pattern of a search may occur, and how good such a match is.

use tantivy::{DocId, Result};

use super::candidates::CandidateSet;
use super::document_set::DocumentSet;
use super::segment_search::SegmentSearch;
use super::tokens::text_words;
use crate::search::limits;
use crate::search::pattern::SearchPattern;
use crate::search::request::SearchTerms;
use crate::search::words::joined;

/// The quality of a match, worst first. A document has the class of its worst pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MatchClass {
    /// A phrase, the start of a word, or a similar word in the text.
    TextDetail,
    TextWord,
    Tag,
    Name,
}

/// The ways in which one pattern can match.
type Alternatives = Vec<(MatchClass, CandidateSet)>;

/// The candidates for all patterns of a search in one segment.
pub(super) struct PatternMatches {
    patterns: Vec<Alternatives>,
    /// The names that have a word which begins like each pattern.
    openings: Vec<CandidateSet>,
    segment_documents: u32,
}

impl PatternMatches {
    pub(super) fn find(search: &SegmentSearch<'_>, terms: &SearchTerms) -> Result<Self> {
        let (mut patterns, mut openings) = (Vec::new(), Vec::new());
        let lookup = PatternLookup { search, terms };
        for pattern in SearchPattern::parse(&terms.anywhere) {
            let mut all = lookup.in_name(&pattern)?;
            all.extend(lookup.in_tags(&pattern, MatchClass::Tag)?);
            all.extend(lookup.in_text(&pattern)?);
            if terms.with_tags && terms.with_typos {
                let near = CandidateSet::new(search.segment, search.fields.tag_words)?;
                all.push((MatchClass::Tag, near.with_typo(&pattern)?));
            }
            patterns.push(all);
            openings.push(lookup.opening(&pattern)?);
        }
        for pattern in SearchPattern::parse(&terms.in_name) {
            patterns.push(lookup.in_name(&pattern)?);
            openings.push(lookup.opening(&pattern)?);
        }
        for pattern in SearchPattern::parse(&terms.in_tags) {
            // A filter must not lower the class that the other words give.
            patterns.push(lookup.in_tags(&pattern, MatchClass::Name)?);
        }
        for pattern in SearchPattern::parse(&terms.in_text) {
            patterns.push(lookup.in_text(&pattern)?);
        }
        Ok(Self { patterns, openings, segment_documents: search.segment.max_doc() })
    }

    /// Returns the candidates of one pattern in ascending order, if any pattern has only a few.
    pub(super) fn few_candidates(&self) -> Option<Vec<DocId>> {
        self.patterns.iter().find_map(|alternatives| {
            let mut any = DocumentSet::empty(self.segment_documents);
            alternatives.iter().for_each(|(_, set)| any.unite(&set.documents));
            (any.count() <= limits::FEW_CANDIDATES_MAX).then(|| any.ascending())
        })
    }

    /// Makes [`PatternMatches::by_class`] exact for these documents.
    pub(super) fn confirm(&mut self, ascending: &[DocId]) -> Result<()> {
        self.patterns.iter_mut().flatten().try_for_each(|(_, set)| set.confirm(ascending))
    }

    /// Divides the candidates among some documents by the best class that they can have, and
    /// numbers the classes. Names with the right openings get a further one.
    pub(super) fn by_class(&self, among: &DocumentSet) -> Vec<(u8, DocumentSet)> {
        use MatchClass::{Name, Tag, TextDetail, TextWord};
        let mut better = self.at_least(Name, among);
        self.openings.iter().for_each(|opening| better.intersect(&opening.documents));
        let mut classes = vec![(Name as u8 + 1, better.clone())];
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
        for alternatives in &self.patterns {
            let mut any = DocumentSet::empty(self.segment_documents);
            for (_, set) in alternatives.iter().filter(|(class, _)| *class >= worst) {
                any.unite(&set.documents);
            }
            all.intersect(&any);
        }
        all
    }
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

    fn opening(&self, pattern: &SearchPattern) -> Result<CandidateSet> {
        let first: String = joined(pattern.text()).chars().take(limits::GRAM_LETTERS).collect();
        CandidateSet::new(self.search.segment, self.search.fields.name)?.with_term(&first)
    }

    fn in_tags(&self, pattern: &SearchPattern, class: MatchClass) -> Result<Alternatives> {
        if !self.terms.with_tags {
            return Ok(Vec::new());
        }
        let tags = CandidateSet::new(self.search.segment, self.search.fields.tags)?;
        Ok(vec![(class, tags.with_part(&joined(pattern.text()))?)])
    }

    fn in_text(&self, pattern: &SearchPattern) -> Result<Alternatives> {
        let SegmentSearch { segment, fields, .. } = *self.search;
        let texts = || CandidateSet::new(segment, fields.text);
        let words = text_words(pattern.text());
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
        if self.terms.with_typos {
            all.push((MatchClass::TextDetail, texts()?.with_typo(pattern)?));
        }
        Ok(all)
    }
}
