//! Tells whether an audit line concerns an item or something in it, under whatever path a
//! workspace, cell or link showed it. An entry counts where it is now, and where it was deleted.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use crate::keys::ByIdKey;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{AuditField, AuditRecord, AuditSearch};

/// The items that a search asks for, and the entries that it has looked up.
pub(super) struct Ancestry<'a> {
    state: &'a dyn ReadState,
    /// The ids, each with the value of its term.
    sought: Vec<(EntryId, &'a str)>,
    /// True if an item also counts under the ids that it has had in other parts and datasources.
    follows_lineage: bool,
    known: BTreeMap<EntryId, Vec<&'a str>>,
}

impl<'a> Ancestry<'a> {
    pub(super) fn of(state: &'a dyn ReadState, search: &'a AuditSearch) -> Self {
        let terms = search.clauses.iter().flat_map(|clause| &clause.terms);
        let sought = terms
            .filter(|term| term.field() == AuditField::Within)
            .filter_map(|term| Some((term.value.parse().ok()?, term.value.as_str())));
        let follows_lineage = search.follows_lineage;
        Self { state, sought: sought.collect(), follows_lineage, known: BTreeMap::new() }
    }

    /// Returns the values of the terms that name the line's entry or a folder above it.
    pub(super) fn sought_above(&mut self, line: &AuditRecord) -> Result<Vec<&'a str>, StateError> {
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
            let own = record.recycled_from.iter().chain([&next]);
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
