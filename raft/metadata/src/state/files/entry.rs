//! Builds the client view of an entry from its stored records.

use skep_placement::ids::{EntryId, RecordId, VersionId};

use crate::keys::{
    ByIdKey, Descending, EntryMetaKey, StampKey, SumsKey, TerminatedName, TotalsKey, TrailingName,
    UserNoteKey, VersionKey,
};
use crate::state::files::lock;
use crate::state::files::path::Located;
use crate::state::{namespace, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, Entry, EntryKind, EntryMeta, FolderSums, LockKind};

/// Builds the client view of a located entry.
pub(crate) fn show(
    state: &dyn ReadState,
    located: &Located,
    with_meta: bool,
) -> Result<Entry, StateError> {
    let place = located.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
    show_record(state, place, &located.current, with_meta)
}

/// Builds the client view of an entry from its current record.
pub(crate) fn show_record(
    state: &dyn ReadState,
    place: Option<(EntryId, &str)>,
    current: &CurrentRecord,
    with_meta: bool,
) -> Result<Entry, StateError> {
    let entry: EntryId = read::stored_id(&current.entry, "an entry id")?;
    let is_folder = current.kind == i32::from(EntryKind::Folder);
    let sums = if is_folder {
        Some(read::get(state, &SumsKey { folder: entry })?.unwrap_or_default())
    } else {
        None
    };
    let size = sums.as_ref().map_or(current.size, |sums| sums.bytes);
    let etag = match &sums {
        Some(sums) => folder_etag(sums, place.map(|_| entry)),
        None => version_etag(&current.version)?,
    };
    let (parent, name) = place.map_or((bytes::Bytes::new(), String::new()), |(parent, name)| {
        (parent.0.to_vec().into(), name.to_owned())
    });
    let by_id = if with_meta { ByIdFields::of(state, current)? } else { ByIdFields::default() };
    Ok(Entry {
        entry: current.entry.clone(),
        parent,
        name,
        kind: current.kind,
        bin_role: current.bin_role,
        size,
        version: current.version.clone(),
        version_number: current.version_number,
        mtime: current.mtime,
        changed_at: current.changed_at,
        md5: current.md5.clone(),
        blake3: current.blake3.clone(),
        checksum: current.checksum.clone(),
        sums,
        meta: if with_meta { notes(state, entry, by_id)? } else { Vec::new() },
        etag,
        created_at: by_id.created_at,
        author: bytes::Bytes::new(),
        stored_at: 0,
        content: 0,
        rights: None,
        visible_since: 0,
        blocked: 0,
        expiry: None,
        object_id: Some(current.object_id).filter(|id| *id != 0),
        is_null: current.is_null,
    })
}

/// The fields of a by-id record that the client view needs.
#[derive(Clone, Copy, Default)]
pub(crate) struct ByIdFields {
    pub(crate) created_at: u64,
    unnoted: bool,
}

impl ByIdFields {
    /// Takes the fields from a current record, or looks them up if it has no copies.
    pub(crate) fn of(state: &dyn ReadState, current: &CurrentRecord) -> Result<Self, StateError> {
        if current.created_at != 0 {
            return Ok(Self { created_at: current.created_at, unnoted: current.unnoted });
        }
        let entry = read::stored_id(&current.entry, "an entry id")?;
        let record = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
        Ok(Self { created_at: record.created_at, unnoted: record.unnoted })
    }
}

/// Like [`add_author`], as far as a current record has copies. This reads nothing.
pub(crate) fn add_copied_author(current: &CurrentRecord, shown: &mut Entry) {
    shown.author.clone_from(&current.author);
    shown.stored_at = current.stored_at;
    shown.content = current.content;
}

/// Adds the author, stamp and content id of a file's version, unless the entry has them.
pub(crate) fn add_author(state: &dyn ReadState, shown: &mut Entry) -> Result<(), StateError> {
    if shown.kind() == EntryKind::File && shown.stored_at == 0 {
        let entry = read::stored_id(&shown.entry, "an entry id")?;
        let key = VersionKey { entry, number: Descending(shown.version_number) };
        let version = read::get(state, &key)?.unwrap_or_default();
        shown.author = version.author.unwrap_or_default().user;
        shown.stored_at = version.created_at;
        shown.content = version.content;
    }
    Ok(())
}

/// Returns the note with an entry's tags, or `None` if it has none.
pub(crate) fn tags(state: &dyn ReadState, entry: EntryId) -> Result<Option<EntryMeta>, StateError> {
    let key = EntryMetaKey { entry, namespace: TrailingName(namespace::TAGS.to_owned()) };
    let record = read::get(state, &key)?;
    Ok(record.map(|record| EntryMeta { namespace: key.namespace.0, json: record.json }))
}

/// Returns an entry's ETag: the version id for a file, and the stamp of the last change for a
/// folder.
pub(crate) fn etag(state: &dyn ReadState, located: &Located) -> Result<String, StateError> {
    if located.is_folder() {
        let sums = read::get(state, &SumsKey { folder: located.entry })?.unwrap_or_default();
        Ok(folder_etag(&sums, located.place.as_ref().map(|_| located.entry)))
    } else {
        version_etag(&located.current.version)
    }
}

/// Builds a folder's ETag. `named` is `None` for a root, whose path never leads to another folder.
fn folder_etag(sums: &FolderSums, named: Option<EntryId>) -> String {
    match named.filter(|_| sums.etag_has_id) {
        Some(folder) => format!("{}-{folder}", sums.changed_at),
        None => sums.changed_at.to_string(),
    }
}

fn version_etag(version: &[u8]) -> Result<String, StateError> {
    read::stored_id::<VersionId>(version, "a version id").map(|version| version.to_string())
}

/// Returns an entry's shared notes, plus the notes for its locks. Skips the scan if `by_id`
/// shows that the entry never had a note.
pub(crate) fn notes(
    state: &dyn ReadState,
    entry: EntryId,
    by_id: ByIdFields,
) -> Result<Vec<EntryMeta>, StateError> {
    let mut notes = Vec::new();
    if !by_id.unnoted {
        let rows = read::rows::<EntryMetaKey>(state, &[&entry], Direction::Forward)
            .map(|row| {
                row.map(|(key, record)| EntryMeta { namespace: key.namespace.0, json: record.json })
            })
            // Only the lock record is authoritative for the lock's holder.
            .filter(|note| {
                note.as_ref().map_or(true, |note| note.namespace != namespace::CONTENT_LOCK)
            });
        notes = rows.collect::<Result<Vec<EntryMeta>, StateError>>()?;
    }
    notes.extend(lock_notes(state, entry)?);
    Ok(notes)
}

/// Returns a user's bookmark on an entry. Returns `None` if there is none, or if `user` is not a
/// valid id.
pub(crate) fn own_note(
    state: &dyn ReadState,
    entry: EntryId,
    user: &[u8],
) -> Result<Option<EntryMeta>, StateError> {
    let Ok(user) = RecordId::try_from(user) else { return Ok(None) };
    let key =
        UserNoteKey { user, namespace: TerminatedName(namespace::BOOKMARK.to_owned()), entry };
    Ok(read::get(state, &key)?
        .map(|record| EntryMeta { namespace: namespace::BOOKMARK.to_owned(), json: record.json }))
}

/// Presents locks as notes. Cells clients expect the holder's login in that of the content lock.
fn lock_notes(state: &dyn ReadState, entry: EntryId) -> Result<Vec<EntryMeta>, StateError> {
    if read::get(state, &TotalsKey {})?.is_none_or(|totals| totals.locks == 0) {
        return Ok(Vec::new());
    }
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let mut held = lock::on(state, entry)?;
    held.retain(|(_, lock)| lock::is_shown(lock) && lock::is_live(lock, stamp));
    let notes = held.into_iter().filter_map(|(_, lock)| {
        let (name, json) = match lock.kind() {
            LockKind::Content => (namespace::CONTENT_LOCK, json_text(&lock.owner?.login)),
            LockKind::Editor | LockKind::Webdav | LockKind::Unspecified => {
                (namespace::EDITOR_LOCK, "true".to_owned())
            }
        };
        Some(EntryMeta { namespace: name.to_owned(), json })
    });
    Ok(notes.collect())
}

/// Encodes text as a JSON string.
fn json_text(text: &str) -> String {
    let mut json = String::with_capacity(text.len() + 2);
    json.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => json.extend(['\\', character]),
            control if control.is_control() => {
                json.push_str(&format!("\\u{:04x}", u32::from(control)));
            }
            plain => json.push(plain),
        }
    }
    json.push('"');
    json
}

#[cfg(test)]
mod tests {
    use super::json_text;

    #[test]
    fn logins_are_escaped_as_json_strings() {
        assert_eq!(json_text("ana"), "\"ana\"");
        assert_eq!(json_text("a\"b\\c\n"), "\"a\\\"b\\\\c\\u000a\"");
    }
}
