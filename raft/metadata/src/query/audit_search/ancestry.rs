//! Tells whether an audit line concerns an item or something in it, under whatever path a
//! workspace, cell or link showed it. An entry counts where it is now, and where it was deleted.
//! An item also shares the fate of the folders that were above it at the time of the line.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use crate::keys::ByIdKey;
use crate::state::past::stays::Itinerary;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{AuditField, AuditRecord, AuditSearch};

/// The actions on a folder that also act on everything in it.
const ACTIONS_ON_MEMBERS: [&str; 5] = ["copy", "delete", "move", "recycle", "restore"];
/// The most ids of one item whose places are read.
const RELATIVES_MAX: usize = 8;

/// The places that a sought item has had under one of its ids.
struct SoughtPlaces<'a> {
    term: &'a str,
    created_at: u64,
    places: Itinerary,
}

/// The items that a search asks for, and the entries that it has looked up.
pub(super) struct Ancestry<'a> {
    state: &'a dyn ReadState,
    /// The ids, each with the value of its term.
    sought: Vec<(EntryId, &'a str)>,
    /// True if an item also counts under the ids that it has had in other parts and datasources.
    follows_lineage: bool,
    known: BTreeMap<EntryId, Vec<&'a str>>,
    places: Vec<SoughtPlaces<'a>>,
}

impl<'a> Ancestry<'a> {
    pub(super) fn of(
        state: &'a dyn ReadState,
        search: &'a AuditSearch,
    ) -> Result<Self, StateError> {
        let terms = search.clauses.iter().flat_map(|clause| &clause.terms);
        let sought: Vec<(EntryId, &'a str)> = terms
            .filter(|term| term.field() == AuditField::Within)
            .filter_map(|term| Some((term.value.parse().ok()?, term.value.as_str())))
            .collect();
        let follows_lineage = search.follows_lineage;
        let mut places = Vec::new();
        for &(item, term) in &sought {
            for row in lineage::relatives(state, item).take(RELATIVES_MAX) {
                let (key, record) = row?;
                let had = Itinerary::of(state, key.entry)?;
                places.push(SoughtPlaces { term, created_at: record.created_at, places: had });
            }
        }
        Ok(Self { state, sought, follows_lineage, known: BTreeMap::new(), places })
    }

    /// Returns the values of the terms whose items a line concerns.
    pub(super) fn concerned(&mut self, line: &AuditRecord) -> Result<Vec<&'a str>, StateError> {
        let mut terms = self.sought_above(line)?;
        terms.extend(line.changes.iter().flat_map(|change| self.terms_of(&change.entry)));
        if !line.entry.is_empty() && ACTIONS_ON_MEMBERS.contains(&line.action.as_str()) {
            let was_below = |item: &&SoughtPlaces<'a>| {
                item.created_at <= line.stamp
                    && item.places.at(line.stamp).folders.contains(&line.entry)
            };
            terms.extend(self.places.iter().filter(was_below).map(|item| item.term));
        }
        Ok(terms)
    }

    /// Returns the values of the terms that name the line's entry or a folder above it.
    fn sought_above(&mut self, line: &AuditRecord) -> Result<Vec<&'a str>, StateError> {
        if self.sought.is_empty() || !line.within.is_empty() {
            return Ok(line.within.iter().flat_map(|id| self.terms_of(id)).collect());
        }
        let (mut next, mut walked) = (line.entry.clone(), Vec::new());
        let mut found = Vec::new();
        while let Ok(entry) = EntryId::try_from(next.as_ref())
            && walked.len() <= limits::PATH_NAMES_MAX
        {
            if let Some(known) = self.known.get(&entry) {
                found.clone_from(known);
                break;
            }
            let record = read::get(self.state, &ByIdKey { entry })?.unwrap_or_default();
            let own = record.places().origin().folders.iter().chain([&next]);
            walked.push((entry, own.flat_map(|id| self.terms_of(id)).collect::<Vec<_>>()));
            next = record.parent;
        }
        for (entry, own) in walked.into_iter().rev() {
            found.extend(own);
            self.known.insert(entry, found.clone());
        }
        Ok(found)
    }

    fn terms_of(&self, id: &[u8]) -> impl Iterator<Item = &'a str> {
        let is_named = move |sought: &[u8]| {
            sought == id || (self.follows_lineage && lineage::are_related(sought, id))
        };
        self.sought.iter().filter(move |(sought, _)| is_named(&sought.0)).map(|(_, value)| *value)
    }
}
