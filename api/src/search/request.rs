//! The terms and the scope of a query to the search index.

use std::ops::RangeInclusive;

use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use skep_placement::ids::EntryId;

use super::SubtreeKey;

/// The conditions that every result meets.
#[derive(Clone, Debug)]
pub(crate) struct SearchTerms {
    pub(crate) in_name: String,
    pub(crate) in_tags: String,
    pub(crate) in_text: String,
    pub(crate) anywhere: String,
    /// True if the caller may read tags. Otherwise no tag matches.
    pub(crate) with_tags: bool,
    /// The allowed extensions in lower case, or none to allow all.
    pub(crate) extensions: Vec<String>,
    pub(crate) kind: Option<EntryKind>,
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

    /// Rechecks the properties of an entry that can change without a new version.
    pub(crate) fn admit(&self, entry: &Entry) -> bool {
        self.mtimes.contains(&entry.mtime)
            && (self.extensions.is_empty() || self.extensions.contains(&extension_of(&entry.name)))
    }
}

/// A subtree to search. The parts that are hidden from the caller are left out, so that their
/// matches do not crowd out the visible ones.
#[derive(Clone, Debug)]
pub(crate) struct SearchScope {
    pub(crate) top: SubtreeKey,
    pub(crate) left_out: Vec<HiddenSubtrees>,
}

/// Subtrees that are not searched, apart from some subtrees within them.
#[derive(Clone, Debug, Default)]
pub(crate) struct HiddenSubtrees {
    pub(crate) hidden: Vec<EntryId>,
    pub(crate) except: Vec<EntryId>,
}

/// Returns the extension of a name in lower case, without the dot.
pub(super) fn extension_of(name: &str) -> String {
    name.rsplit_once('.').map_or_else(String::new, |(_, extension)| extension.to_lowercase())
}
