//! Counts search results by their properties.
//!
//! Invariant: only results that were read with the caller's rights are counted. Counts from the
//! index would reveal hidden files.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_metadata::wire::meta::v1::Entry;
use utoipa::ToSchema;

use crate::search::limits;
use crate::service::place::Place;
use crate::service::tree::is_folder;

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
}

impl SearchCounts {
    pub(super) fn of(found: &[(Entry, Place)], now_micros: u64) -> Self {
        let mut counts = Self { has_more: found.len() > limits::COUNTED_MAX, ..Self::default() };
        for (entry, place) in found.iter().take(limits::COUNTED_MAX) {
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
        counts
    }
}
