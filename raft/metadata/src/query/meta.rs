//! Finds notes by exact value, by namespace, by user or by entry.

use skep_placement::ids::{EntryId, RecordId};

use super::{Found, absent, look_up_within, page, path_bytes};
use crate::command::by_value;
use crate::keys::{ByIdKey, EntryMetaKey, MetaValueKey, TerminatedName, TrailingName, UserNoteKey};
use crate::state::access::reach::Sight;
use crate::state::files::entry;
use crate::state::files::path::{self, Located};
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{Absence, EntryMetaRecord, FoundMeta, MetaPage, MetaQuery};

pub(super) fn meta(sight: &Sight<'_>, query: &MetaQuery) -> Result<Found, StateError> {
    let within = match &query.within {
        None => EntryId::ROOT,
        Some(path) => match look_up_within(sight, path)? {
            Ok(folder) => folder.entry,
            Err(absence) => return Ok(Found::Absence(absence)),
        },
    };
    // No stored namespace contains NUL, and a key cannot be built from one that does.
    if query.namespace.contains('\0') {
        return Ok(Found::Meta(MetaPage::default()));
    }
    let mut search = NoteSearch { sight: *sight, within, page: MetaPage::default(), page_bytes: 0 };
    if !query.entries.is_empty() {
        if !query.tested.is_empty() && is_any_forgotten(sight, query)? {
            return Ok(Found::Absence(Absence { pruned: true, ..Absence::default() }));
        }
        search.of_entries(query)?;
    } else if let Ok(user) = RecordId::try_from(query.user.as_ref()) {
        search.of_user(query, user)?;
    } else if query.namespace.is_empty() {
        return Ok(absent(0));
    } else if query.json.is_empty() {
        search.of_namespace(query)?;
    } else {
        search.by_value(query)?;
    }
    Ok(Found::Meta(search.page))
}

/// Returns true if one of the query's entries has been removed for good, together with its notes.
fn is_any_forgotten(sight: &Sight<'_>, query: &MetaQuery) -> Result<bool, StateError> {
    for entry in query.entries.iter().filter_map(|id| EntryId::try_from(id.as_ref()).ok()) {
        if entry != EntryId::ROOT && read::get(sight.state, &ByIdKey { entry })?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

struct NoteSearch<'a> {
    sight: Sight<'a>,
    within: EntryId,
    page: MetaPage,
    /// The size of the paths and notes in the page.
    page_bytes: usize,
}

impl NoteSearch<'_> {
    /// Finds the notes of the given entries, optionally restricted to one namespace. Only the
    /// first note of each entry has its path, which can be long.
    fn of_entries(&mut self, query: &MetaQuery) -> Result<(), StateError> {
        for wanted in query.entries.iter().take(page(query.limit)) {
            let Ok(entry) = EntryId::try_from(wanted.as_ref()) else { continue };
            let mut notes = Vec::new();
            if query.namespace.is_empty() {
                for row in
                    read::rows::<EntryMetaKey>(self.sight.state, &[&entry], Direction::Forward)
                {
                    let (key, record) = row?;
                    notes.push((key.namespace.0, record, RecordId::default()));
                }
            } else {
                let key = EntryMetaKey { entry, namespace: TrailingName(query.namespace.clone()) };
                notes.extend(
                    read::get(self.sight.state, &key)?
                        .map(|record| (query.namespace.clone(), record, RecordId::default())),
                );
            }
            if let Ok(user) = RecordId::try_from(query.user.as_ref()) {
                let key =
                    UserNoteKey { user, namespace: TerminatedName(query.namespace.clone()), entry };
                notes.extend(
                    read::get(self.sight.state, &key)?
                        .map(|record| (query.namespace.clone(), record, user)),
                );
            }
            // Most entries have no notes, so avoid the cost of locating them.
            if notes.is_empty() {
                continue;
            }
            let Some(located) = self.locate_within(entry)? else {
                notes.retain(|(namespace, ..)| query.tested.contains(namespace));
                self.page.found.extend(notes.into_iter().map(|(namespace, record, _)| FoundMeta {
                    entry: wanted.clone(),
                    namespace,
                    record: Some(record),
                    ..FoundMeta::default()
                }));
                continue;
            };
            notes.retain(|(_, record, _)| query.json.is_empty() || record.json == query.json);
            for (number, (namespace, record, user)) in notes.into_iter().enumerate() {
                self.found(&located, namespace, record, user)?;
                if let Some(later) = self.page.found.last_mut().filter(|_| number > 0) {
                    later.names = Vec::new();
                }
            }
        }
        Ok(())
    }

    /// Finds a user's private notes in a namespace.
    fn of_user(&mut self, query: &MetaQuery, user: RecordId) -> Result<(), StateError> {
        let namespace = TerminatedName(query.namespace.clone());
        let after = EntryId::try_from(query.after.as_ref()).ok();
        let limit = page(query.limit);
        let state = self.sight.state;
        let first = UserNoteKey {
            user,
            namespace: namespace.clone(),
            entry: after.unwrap_or(EntryId([0; 16])),
        };
        let rows = read::rows_from::<UserNoteKey>(state, &[&user, &namespace], &first);
        let rows =
            rows.filter(|row| row.as_ref().map_or(true, |(key, _)| Some(key.entry) != after));
        for (count, row) in rows.enumerate() {
            let (key, record) = row?;
            if (query.json.is_empty() || record.json == query.json)
                && let Some(located) = self.locate_within(key.entry)?
            {
                self.found(&located, query.namespace.clone(), record, user)?;
            }
            if count + 1 == limit || self.page_bytes >= limits::PAGE_NOTES_BYTES {
                self.page.cursor = key.entry.0.to_vec().into();
                break;
            }
        }
        Ok(())
    }

    /// Finds the entries whose note has exactly this value.
    fn by_value(&mut self, query: &MetaQuery) -> Result<(), StateError> {
        let after = EntryId::try_from(query.after.as_ref()).ok();
        let first = by_value(after.unwrap_or(EntryId([0; 16])), &query.namespace, &query.json);
        let limit = page(query.limit);
        let rows = read::rows_from::<MetaValueKey>(
            self.sight.state,
            &[&first.namespace, &first.hash],
            &first,
        );
        let rows =
            rows.filter(|row| row.as_ref().map_or(true, |(key, ())| Some(key.entry) != after));
        for (count, row) in rows.enumerate() {
            let (key, ()) = row?;
            let note =
                EntryMetaKey { entry: key.entry, namespace: TrailingName(query.namespace.clone()) };
            let record =
                read::get(self.sight.state, &note)?.filter(|record| record.json == query.json);
            if let (Some(record), Some(located)) = (record, self.locate_within(key.entry)?) {
                self.found(&located, query.namespace.clone(), record, RecordId::default())?;
            }
            if count + 1 == limit || self.page_bytes >= limits::PAGE_NOTES_BYTES {
                self.page.cursor = key.entry.0.to_vec().into();
                break;
            }
        }
        Ok(())
    }

    /// Finds the entries that have any indexed note in a namespace. The cursor is a value hash
    /// followed by an entry id.
    fn of_namespace(&mut self, query: &MetaQuery) -> Result<(), StateError> {
        let namespace = TerminatedName(query.namespace.clone());
        let after = query.after.split_first_chunk::<16>();
        let after = after.and_then(|(hash, entry)| Some((*hash, EntryId::try_from(entry).ok()?)));
        let (hash, entry) = after.unwrap_or_default();
        let first = MetaValueKey { namespace: namespace.clone(), hash, entry };
        let limit = page(query.limit);
        let rows = read::rows_from::<MetaValueKey>(self.sight.state, &[&namespace], &first);
        let rows = rows.filter(|row| {
            row.as_ref().map_or(true, |(key, ())| Some((key.hash, key.entry)) != after)
        });
        for (count, row) in rows.enumerate() {
            let (key, ()) = row?;
            let note =
                EntryMetaKey { entry: key.entry, namespace: TrailingName(query.namespace.clone()) };
            if let (Some(record), Some(located)) =
                (read::get(self.sight.state, &note)?, self.locate_within(key.entry)?)
            {
                self.found(&located, query.namespace.clone(), record, RecordId::default())?;
            }
            if count + 1 == limit || self.page_bytes >= limits::PAGE_NOTES_BYTES {
                self.page.cursor = [key.hash, key.entry.0].concat().into();
                break;
            }
        }
        Ok(())
    }

    /// Locates an entry if it is linked within the queried folder and the caller may read it.
    fn locate_within(&self, entry: EntryId) -> Result<Option<Located>, StateError> {
        let Some(located) = path::locate(self.sight.state, entry)? else { return Ok(None) };
        Ok((located.is_within(self.within) && self.sight.shows(&located)?).then_some(located))
    }

    fn found(
        &mut self,
        located: &Located,
        namespace: String,
        record: EntryMetaRecord,
        user: RecordId,
    ) -> Result<(), StateError> {
        let at = located
            .chain
            .iter()
            .position(|folder| *folder == self.within)
            .map_or(located.chain.len(), |at| at + 1);
        let mut names = Vec::new();
        for folder in located.chain.iter().skip(at) {
            names.push(read::expect(self.sight.state, &ByIdKey { entry: *folder })?.name);
        }
        if located.entry != self.within {
            names.extend(located.place.as_ref().map(|(_, name)| name.clone()));
        }
        let user =
            if user == RecordId::default() { bytes::Bytes::new() } else { user.0.to_vec().into() };
        let shown = entry::show(self.sight.state, located, false)?;
        let shown = Some(self.sight.present(shown, &self.sight.trail(located)?));
        let entry = located.entry.0.to_vec().into();
        self.page_bytes += path_bytes(&names) + namespace.len() + record.json.len();
        self.page.found.push(FoundMeta {
            entry,
            namespace,
            record: Some(record),
            user,
            shown,
            names,
        });
        Ok(())
    }
}
