//! The terms and the scope of a query to the search index.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::EntryId;

use super::pattern::{SearchPattern, with_values_quoted};
use super::words::{folded_tags, joined, searchable, words};
use super::{SubtreeKey, limits};

/// The conditions that every result meets.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct SearchTerms {
    pub(crate) in_name: String,
    /// Whole tags, separated by commas.
    pub(crate) in_tags: String,
    pub(crate) in_text: String,
    pub(crate) anywhere: String,
    /// True if the caller may read tags. Otherwise no tag matches.
    pub(crate) with_tags: bool,
    /// True if a word may also match with one typo.
    pub(crate) with_typos: bool,
    /// True if some words of `anywhere` may be in the names of the folders above an entry. The
    /// asker must then check each hit with [`super::SearchHit::rank_for`].
    pub(crate) with_folders: bool,
    /// True if the asker makes that check for any number of words, which release 0.4.0 does not.
    #[serde(default)]
    pub(crate) checks_all_words: bool,
    /// True if the asker drops entries whose name or tags have a phrase only inside longer words.
    pub(crate) with_whole_words: bool,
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
    /// True if equal matches are ordered by the time of storing, instead of that of modification.
    pub(crate) by_storing: bool,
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
        all.iter().flatten().flatten().any(|pattern| pattern.typo_extent().is_some())
    }

    /// Returns a stricter search, in which each value with punctuation must occur as it was typed.
    pub(crate) fn with_whole_values(&self) -> Option<Self> {
        let mut strict = Self { with_whole_words: true, ..self.clone() };
        let mut differs = false;
        for query in [&mut strict.in_name, &mut strict.in_text, &mut strict.anywhere] {
            differs |= query.contains('"');
            if let Some(quoted) = with_values_quoted(query) {
                *query = quoted;
                differs = true;
            }
        }
        differs.then_some(strict)
    }

    /// Returns true if whole words are wanted, and an entry's name or tags have only a longer
    /// value, such as `RE-0049` for `RE-004`.
    pub(crate) fn is_only_part_of(&self, entry: &Entry) -> bool {
        if !self.with_whole_words {
            return false;
        }
        let own = format!("{} {}", entry.name, tags_of(entry));
        let own_words: Vec<_> = words(&own).map(|word| word.folded).collect();
        let patterns = [&self.in_name, &self.anywhere].map(|query| SearchPattern::parse(query));
        patterns.iter().flatten().flatten().any(|pattern| {
            let wanted: Vec<_> = words(pattern.text()).map(|word| word.folded).collect();
            wanted.len() > 1
                && joined(&own).contains(joined(pattern.text()).trim())
                && !own_words.windows(wanted.len()).any(|run| run == wanted.as_slice())
        })
    }

    /// Returns, for each pattern of `anywhere`, the parts of which a folder's name must have one.
    /// The list is empty if folders do not count.
    pub(crate) fn parts_of_folders(&self) -> Vec<Vec<String>> {
        let patterns = SearchPattern::parse(&self.anywhere);
        let is_checked = self.checks_all_words || patterns.len() <= limits::FOLDER_WORDS_MAX;
        if !self.with_folders || !is_checked || patterns.len() < 2 {
            return Vec::new();
        }
        patterns.iter().map(|all| all.iter().map(SearchPattern::part_of_label).collect()).collect()
    }

    /// Returns true if the filter on tags has only commas and quotation marks, as no tag does.
    pub(crate) fn has_only_empty_tags(&self) -> bool {
        !self.in_tags.trim().is_empty() && folded_tags(&self.in_tags).next().is_none()
    }

    /// Returns the folded tags that a result must have.
    pub(super) fn wanted_tags(&self) -> impl Iterator<Item = String> {
        folded_tags(&self.in_tags).filter(|tag| tag != "*")
    }

    /// Rechecks the search conditions on those properties of an entry that can change without a new
    /// version, and so may be stale in the index.
    pub(crate) fn admit(&self, entry: &Entry) -> bool {
        self.mtimes.contains(&entry.mtime)
            && (self.extensions.is_empty() || self.extensions.contains(&extension_of(&entry.name)))
            && self.wanted_tags().all(|tag| folded_tags(&tags_of(entry)).any(|own| own == tag))
    }

    /// Returns a test for entries that are not in the index. It looks for all words in the name.
    pub(crate) fn name_test(&self) -> impl Fn(&Entry) -> bool {
        let patterns = [&self.in_name, &self.anywhere].map(|query| SearchPattern::parse(query));
        let parts = |all: &Vec<SearchPattern>| all.iter().map(|it| joined(it.text())).collect();
        let wanted: Vec<Vec<String>> = patterns.iter().flatten().map(parts).collect();
        move |entry: &Entry| {
            let name = searchable([&entry.name]);
            self.admit(entry)
                && self.kind.is_none_or(|kind| kind == entry.kind)
                && self.sizes.contains(&entry.size)
                && wanted.iter().all(|parts| parts.iter().any(|part| name.contains(part.trim())))
        }
    }
}

/// A subtree to search. The parts that are hidden from the caller are left out, so that their
/// matches do not crowd out the visible ones.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct SearchScope {
    pub(crate) top: SubtreeKey,
    pub(crate) left_out: Vec<HiddenSubtrees>,
    /// The searchable names under which the caller sees the top. Its real name may be a secret.
    pub(crate) path: String,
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
