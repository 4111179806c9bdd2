//! Counts search results by their properties.
//!
//! Invariant: only results that were read with the caller's rights are counted. Counts from the
//! index would reveal hidden files.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use skep_metadata::state::people::label_of;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::search::{folded_tag, limits, tags_of};
use crate::service::files::tree::is_folder;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::Outsiders;

const SIZES_BYTES: [u64; 3] = [1_000_000, 100_000_000, 1_000_000_000];
const AGES_DAYS: [u64; 4] = [1, 7, 31, 365];
const DAY_MICROS: u64 = 86_400_000_000;

/// The numbers of results with certain properties. Numbers that are 0 are left out of the maps.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepSearchCounts)]
pub(crate) struct SearchCounts {
    /// The number of results that were counted.
    all: usize,
    /// True if there are more results than were counted.
    has_more: bool,
    folders: usize,
    /// The files by their extension in lower case.
    extensions: BTreeMap<String, usize>,
    /// The results by the slug of the workspace through which they were found.
    workspaces: BTreeMap<String, usize>,
    /// The files that have at least this many bytes.
    sizes: BTreeMap<String, usize>,
    /// The results that were modified within this many days.
    days: BTreeMap<String, usize>,
    /// The most frequent tags, in that order.
    tags: Vec<CountedValue>,
    /// The most frequent authors of the files' current versions, in that order.
    authors: Vec<CountedValue>,
}

/// A tag or an author, with the number of its results.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepCountedValue)]
pub(crate) struct CountedValue {
    /// The tag, or the login.
    value: String,
    /// The name for people.
    label: String,
    count: usize,
}

impl SearchCounts {
    pub(super) fn of(
        found: &[(Entry, Place)],
        now_micros: u64,
        caller: &Caller,
    ) -> Result<Self, Failure> {
        let mut counts = Self { has_more: found.len() > limits::COUNTED_MAX, ..Self::default() };
        let (mut tags, mut authors) = (Vec::new(), Vec::new());
        // Tags that the filter takes for the same are counted under their first spelling.
        let mut spellings: BTreeMap<String, String> = BTreeMap::new();
        for (entry, place) in found.iter().take(limits::COUNTED_MAX) {
            let text = tags_of(entry);
            let mut own = BTreeSet::new();
            for tag in text.split(',').map(str::trim).take(limits::COUNTED_TAGS_MAX) {
                own.insert(
                    spellings.entry(folded_tag(tag)).or_insert_with(|| tag.to_owned()).clone(),
                );
            }
            tags.extend(own.into_iter().filter(|tag| !tag.is_empty()));
            authors.extend(RecordId::try_from(entry.author.as_ref()).ok());
            counts.all += 1;
            *counts.workspaces.entry(place.workspace().slug.clone()).or_default() += 1;
            let age_micros = now_micros.saturating_sub(entry.mtime);
            for days in AGES_DAYS.into_iter().filter(|days| age_micros <= days * DAY_MICROS) {
                *counts.days.entry(days.to_string()).or_default() += 1;
            }
            if is_folder(entry) {
                counts.folders += 1;
                continue;
            }
            if let Some((_, extension)) = entry.name.rsplit_once('.') {
                *counts.extensions.entry(extension.to_lowercase()).or_default() += 1;
            }
            for bytes in SIZES_BYTES.into_iter().filter(|bytes| entry.size >= *bytes) {
                *counts.sizes.entry(bytes.to_string()).or_default() += 1;
            }
        }
        for (tag, count) in most_frequent(tags) {
            counts.tags.push(CountedValue { label: tag.clone(), value: tag, count });
        }
        let outsiders = Outsiders::of(caller.view(), caller.who())?;
        for (id, count) in most_frequent(authors) {
            let Some(user) = caller.view().user(id)? else { continue };
            if outsiders.include(id)? {
                continue;
            }
            let label = label_of(&user).to_owned();
            counts.authors.push(CountedValue { value: user.login, label, count });
        }
        Ok(counts)
    }
}

fn most_frequent<T: Ord>(values: Vec<T>) -> Vec<(T, usize)> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.truncate(limits::FACET_VALUES_MAX);
    counts
}
