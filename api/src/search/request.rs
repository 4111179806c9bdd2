//! The terms and the scope of a query to the search index.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::EntryId;

use super::SubtreeKey;
use super::pattern::SearchPattern;
use super::words::joined;

/// The conditions that every result meets.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct SearchTerms {
    pub(crate) in_name: String,
    pub(crate) in_tags: String,
    pub(crate) in_text: String,
    pub(crate) anywhere: String,
    /// True if the caller may read tags. Otherwise no tag matches.
    pub(crate) with_tags: bool,
    /// True if a word may also match with one typo.
    pub(crate) with_typos: bool,
    /// The user who wrote the current version. This selects only files.
    pub(crate) author: Option<[u8; 16]>,
    /// The allowed extensions in lower case, or none to allow all.
    pub(crate) extensions: Vec<String>,
    /// The number of the allowed `EntryKind`.
    pub(crate) kind: Option<i32>,
    /// The allowed sizes in bytes. Folders count as empty.
    pub(crate) sizes: RangeInclusive<u64>,
    /// The allowed modification times in microseconds.
    pub(crate) mtimes: RangeInclusive<u64>,
}

impl SearchTerms {
    /// Returns true if the texts of files matter.
    pub(crate) fn need_texts(&self) -> bool {
        !self.in_text.is_empty() || !self.anywhere.is_empty()
    }

    /// Returns true if tolerating typos could find more.
    pub(crate) fn may_have_typos(&self) -> bool {
        let all =
            [&self.in_name, &self.in_text, &self.anywhere].map(|query| SearchPattern::parse(query));
        all.iter().flatten().any(|pattern| pattern.typo_extent().is_some())
    }

    /// Rechecks the search conditions on those properties of an entry that can change without a new
    /// version, and so may be stale in the index.
    pub(crate) fn admit(&self, entry: &Entry) -> bool {
        self.mtimes.contains(&entry.mtime)
            && (self.extensions.is_empty() || self.extensions.contains(&extension_of(&entry.name)))
    }

    /// Returns a test for entries that are not in the index. It looks for all words in the name.
    pub(crate) fn name_test(&self) -> impl Fn(&Entry) -> bool {
        let patterns = [&self.in_name, &self.anywhere].map(|query| SearchPattern::parse(query));
        let wanted: Vec<String> =
            patterns.iter().flatten().map(|pattern| joined(pattern.text())).collect();
        move |entry: &Entry| {
            let name = joined(&entry.name);
            self.admit(entry)
                && self.kind.is_none_or(|kind| kind == entry.kind)
                && self.sizes.contains(&entry.size)
                && wanted.iter().all(|part| name.contains(part.trim()))
        }
    }
}

/// A subtree to search. The parts that are hidden from the caller are left out, so that their
/// matches do not crowd out the visible ones.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct SearchScope {
    pub(crate) top: SubtreeKey,
    pub(crate) left_out: Vec<HiddenSubtrees>,
}

/// Subtrees that are not searched, apart from some subtrees within them.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct HiddenSubtrees {
    #[serde(with = "super::as_text::each")]
    pub(crate) hidden: Vec<EntryId>,
    #[serde(with = "super::as_text::each")]
    pub(crate) except: Vec<EntryId>,
}

/// Returns the extension of a name in lower case, without the dot.
pub(crate) fn extension_of(name: &str) -> String {
    name.rsplit_once('.').map_or_else(String::new, |(_, extension)| extension.to_lowercase())
}

/// Returns the tags among an entry's notes, separated by commas.
pub(crate) fn tags_of(entry: &Entry) -> String {
    let note = entry.meta.iter().find(|note| note.namespace == TAGS);
    note.and_then(|note| serde_json::from_str(&note.json).ok()).unwrap_or_default()
}
