//! Lets a word of a search match the name of a folder above an entry.
//!
//! Entries are indexed with the ids of their folders and not with their names, so renaming a folder
//! stays cheap. A search first looks up the folders for each of its words.
//!
//! Invariant: the caller may be unable to see such a folder. So each hit says how its entry itself
//! has matched, and [`SearchHit::rank_for`] accepts only the names in the caller's own path to it.

use tantivy::Result;

use super::document_set::DocumentSet;
use super::matching::MatchClass;
use super::segment_search::SegmentSearch;
use super::{SearchHit, SearchIndex, SubtreeKey};
use crate::search::limits;
use crate::search::request::{SearchScope, SearchTerms};

/// The folders for each pattern of a search. The list is empty if there are none at all.
pub(super) struct NamedFolders(Vec<Vec<SubtreeKey>>);

impl NamedFolders {
    pub(super) fn find(
        index: &SearchIndex,
        terms: &SearchTerms,
        scopes: &[SearchScope],
    ) -> Result<Self> {
        let patterns = terms.parts_of_folders();
        let mut all = Vec::new();
        for parts in &patterns {
            all.push(named(index, parts, scopes)?);
        }
        // Every customer may have a folder `2024`, so look again in the folders of the rarest word.
        let rarest = all.iter().filter(|keys| !keys.is_empty()).min_by_key(|keys| keys.len());
        let scope =
            |&top: &SubtreeKey| SearchScope { top, left_out: Vec::new(), path: String::new() };
        let rarest: Vec<SearchScope> = rarest.into_iter().flatten().map(scope).collect();
        for (parts, keys) in patterns.iter().zip(&mut all) {
            if keys.len() >= limits::NAMED_FOLDERS_MAX && rarest.len() < keys.len() {
                keys.extend(named(index, parts, &rarest)?);
            }
            keys.extend(scopes.iter().filter(|it| has_any(&it.path, parts)).map(|it| it.top));
        }
        if all.iter().all(Vec::is_empty) {
            all.clear();
        }
        Ok(Self(all))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the entries of one segment in the folders of each pattern.
    pub(super) fn contents(&self, search: &SegmentSearch<'_>) -> Result<Vec<DocumentSet>> {
        self.0.iter().map(|keys| search.within(keys)).collect()
    }
}

/// Returns the folders with one of these parts in their names, apart from the outermost tops.
fn named(index: &SearchIndex, parts: &[String], scopes: &[SearchScope]) -> Result<Vec<SubtreeKey>> {
    let mut hits = index.best(limits::NAMED_FOLDERS_MAX, |segment, best| {
        segment.offer_folders(parts, scopes, best)
    })?;
    hits.retain(|hit| {
        scopes.iter().any(|it| it.top != hit.key && hit.chain.contains(&it.top.entry))
    });
    Ok(hits.into_iter().map(|hit| hit.key).collect())
}

fn has_any(path: &str, parts: &[String]) -> bool {
    parts.iter().any(|part| path.contains(part.as_str()))
}

impl SearchHit {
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
