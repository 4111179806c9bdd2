//! Lets a word of a search match the name of a folder above an entry.
//!
//! Entries are indexed with the ids of their folders and not with their names, so renaming a folder
//! stays cheap. A search first looks up the folders for each of its words.
//!
//! A word may be in the names of very many folders. Reading them all is then put off: the word
//! first matches every candidate, and only the folders above the leading candidates are read.
//!
//! Invariants:
//! - The hits are those that reading all folders would give.
//! - The caller may be unable to see such a folder. So each hit says how its entry itself has
//!   matched, and [`SearchHit::rank_for`] accepts only the names in the caller's own path to it.

use std::collections::BTreeSet;

use tantivy::{DocAddress, Result, Searcher};

use super::document_set::DocumentSet;
use super::matching::MatchClass;
use super::segment_search::SegmentSearch;
use super::{SearchHit, SearchIndex, SubtreeKey};
use crate::search::limits;
use crate::search::request::{SearchScope, SearchTerms};

/// Returns the best `count` matches.
pub(super) fn best_matches(
    index: &SearchIndex,
    terms: &SearchTerms,
    scopes: &[SearchScope],
    count: usize,
) -> Result<Vec<SearchHit>> {
    let best = |folders: NamedFolders, count| {
        index.best(count, |segment, best| segment.offer_matches(terms, scopes, &folders, best))
    };
    let lookup = FolderLookup::new(index, terms, scopes)?;
    for most in limits::NAMED_FOLDERS_ROUNDS {
        if lookup.words.iter().all(|word| word.count <= most) {
            break;
        }
        let everywhere = |_: &FolderWord| Ok(scopes.iter().map(|scope| scope.top).collect());
        let leading = best(lookup.named(most, everywhere)?, count + most)?;
        let above: BTreeSet<SubtreeKey> = leading.iter().flat_map(SearchHit::subtrees).collect();
        let hits = best(lookup.named(most, |word| lookup.read(word, Some(&above)))?, count)?;
        if leading.len() < count + most || (hits.len() == count && are_final(&hits, &leading)) {
            return Ok(hits);
        }
    }
    best(lookup.named(0, |word| lookup.read(word, None))?, count)
}

/// Returns true if the last hit is better than any candidate behind the leading ones can be.
fn are_final(hits: &[SearchHit], leading: &[SearchHit]) -> bool {
    hits.last().zip(leading.last()).is_none_or(|(last, floor)| {
        last.rank > floor.rank
            || leading.iter().any(|hit| hit.key == last.key && hit.rank == last.rank)
    })
}

/// The folders for each pattern of a search. The list is empty if there are none at all.
pub(super) struct NamedFolders(Vec<Vec<SubtreeKey>>);

impl NamedFolders {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the entries of one segment in the folders of each pattern.
    pub(super) fn contents(&self, search: &SegmentSearch<'_>) -> Result<Vec<DocumentSet>> {
        self.0.iter().map(|keys| search.within(keys)).collect()
    }
}

/// The folders for each pattern as sets of documents, which are cheap until their keys are read.
struct FolderLookup<'a> {
    index: &'a SearchIndex,
    searcher: Searcher,
    scopes: &'a [SearchScope],
    words: Vec<FolderWord>,
}

struct FolderWord {
    parts: Vec<String>,
    /// The folders with one of the parts in their names, for each segment.
    folders: Vec<DocumentSet>,
    count: usize,
}

impl<'a> FolderLookup<'a> {
    fn new(index: &'a SearchIndex, terms: &SearchTerms, scopes: &'a [SearchScope]) -> Result<Self> {
        let mut lookup = Self { index, searcher: index.reader.searcher(), scopes, words: vec![] };
        for parts in terms.parts_of_folders() {
            let folders = lookup.segments().map(|segment| segment.folders(&parts, scopes));
            let folders: Vec<DocumentSet> = folders.collect::<Result<_>>()?;
            let count = folders.iter().map(|set| set.count() as usize).sum();
            lookup.words.push(FolderWord { parts, folders, count });
        }
        Ok(lookup)
    }

    fn segments(&self) -> impl Iterator<Item = SegmentSearch<'_>> {
        let all = (0..).zip(self.searcher.segment_readers());
        all.map(|(number, segment)| SegmentSearch { fields: self.index, segment, number })
    }

    /// Reads the folders of each word that has at most `most`, and asks `instead` for the others.
    fn named(
        &self,
        most: usize,
        instead: impl Fn(&FolderWord) -> Result<Vec<SubtreeKey>>,
    ) -> Result<NamedFolders> {
        let mut all = Vec::new();
        for word in &self.words {
            let mut keys = if word.count <= most { self.read(word, None)? } else { instead(word)? };
            let tops = self.scopes.iter().filter(|scope| has_any(&scope.path, &word.parts));
            keys.extend(tops.map(|scope| scope.top));
            all.push(keys);
        }
        if all.iter().all(Vec::is_empty) {
            all.clear();
        }
        Ok(NamedFolders(all))
    }

    /// Returns the folders of a word, or those `among` some, apart from the outermost tops.
    fn read(
        &self,
        word: &FolderWord,
        among: Option<&BTreeSet<SubtreeKey>>,
    ) -> Result<Vec<SubtreeKey>> {
        let mut keys = Vec::new();
        for (segment, folders) in self.segments().zip(&word.folders) {
            let mut folders = folders.clone();
            if let Some(among) = among.filter(|_| !folders.is_empty()) {
                folders.intersect(&segment.with_keys(among)?);
            }
            for document in folders.ascending() {
                let stored = self.searcher.doc(DocAddress::new(segment.number, document))?;
                let hit = self.index.hit(&stored, (0, 0))?;
                let is_below =
                    |it: &SearchScope| it.top != hit.key && hit.chain.contains(&it.top.entry);
                keys.extend(self.scopes.iter().any(is_below).then_some(hit.key));
            }
        }
        Ok(keys)
    }
}

fn has_any(path: &str, parts: &[String]) -> bool {
    parts.iter().any(|part| path.contains(part.as_str()))
}

impl SearchHit {
    fn subtrees(&self) -> impl Iterator<Item = SubtreeKey> {
        self.chain.iter().map(|&entry| SubtreeKey { entry, ..self.key })
    }

    /// Returns the rank of the match for a caller who sees the folders above it under the names in
    /// `path`, or `None` if it is no match for that caller. `patterns` are the
    /// [`SearchTerms::parts_of_folders`].
    pub(crate) fn rank_for(
        &self,
        patterns: &[Vec<String>],
        path: impl Fn() -> String,
    ) -> Option<(u8, u64)> {
        let folder = MatchClass::Tag as u8;
        if self.own_classes.is_empty() || self.rank.0 > folder {
            return Some(self.rank);
        }
        let path = path();
        let mut class = self.rank.0.min(self.own_classes.iter().copied().max()??);
        for (parts, own) in patterns.iter().zip(&self.own_classes) {
            class = class.min(has_any(&path, parts).then_some(folder).max(*own)?);
        }
        Some((class, self.rank.1))
    }
}
