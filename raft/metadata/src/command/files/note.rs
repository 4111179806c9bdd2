//! Sets an entry's notes (metadata values, one per namespace) and its modification time.
//!
//! Invariants:
//! - The value index only refers to notes that exist. In a namespace that the group indexes (see
//!   `note_index`), it contains all of them.
//! - No note outlives its entry.
//! - An entry whose by-id record has `unnoted` set has no shared notes.

use skep_placement::chunk::FileHasher;
use skep_placement::ids::EntryId;

use super::note_index;
use crate::command::past::recycle;
use crate::keys::{
    ByIdKey, CurrentKey, EntryMetaKey, MetaValueKey, NoteUserKey, TerminatedName, TrailingName,
    UserNoteKey,
};
use crate::state::access::reach;
use crate::state::files::path::{self, Located, Lookup};
use crate::state::files::{entry, lock, tree};
use crate::state::past::feed::{self, TreeChange};
use crate::state::rejection::{Stop, id, invalid, refuse, text};
use crate::state::rights::entry_rules::opens;
use crate::state::transaction::Transaction;
use crate::state::{limits, namespace, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, Change, ChangeKind, CurrentRecord, Done, EntryMetaRecord, RejectionCode, SetMeta,
    SetTimes,
};

/// Writes or deletes a note.
pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetMeta) -> Result<Done, Stop> {
    let mut located = reach::existing(transaction, command.path.as_ref())?;
    text(&command.namespace, "namespace", limits::NAME_BYTES_MAX)?;
    text(&command.json, "note", limits::NOTE_BYTES_MAX)?;
    if command.namespace.is_empty() {
        return Err(invalid("a note needs a namespace"));
    }
    // JSON would need six bytes for each of them.
    if !command.json.is_empty() && command.namespace.contains(char::is_control) {
        return Err(invalid("the name of a namespace must not contain control characters"));
    }
    if !command.user.is_empty() {
        return set_own(transaction, &located, command);
    }
    lock::check_change(transaction, &located)?;
    check_room(transaction, located.entry, command)?;
    let json = (!command.json.is_empty()).then(|| command.json.clone());
    write(transaction, located.entry, &command.namespace, json)?;
    located.current.unnoted = false;
    if !namespace::is_reserved(&command.namespace) {
        mark_changed(transaction, &located)?;
    }
    let is_found =
        command.searchable || note_index::is_indexed_on_write(transaction, &command.namespace)?;
    if is_found && !command.json.is_empty() {
        transaction.put(&by_value(located.entry, &command.namespace, &command.json), &());
    }
    let changed =
        if located.is_folder() { located.chain_with_self() } else { located.chain.clone() };
    tree::touch(transaction, &changed)?;
    feed::record_note_change(
        transaction,
        TreeChange::in_place(ChangeKind::Meta, &located, false),
        &command.namespace,
    );
    let mut shown = entry::show(transaction.state(), &located, true)?;
    // Outcomes are stored, and those of level 1 have no creation time.
    shown.created_at = 0;
    Ok(Done { entry: Some(shown), ..Done::default() })
}

/// Records a change that a file's ETag does not show. A folder's ETag shows all changes.
fn mark_changed(transaction: &mut Transaction<'_>, located: &Located) -> Result<(), StateError> {
    if !located.is_folder() {
        let key = ByIdKey { entry: located.entry };
        let record = read::expect(transaction.state(), &key)?;
        transaction.put(&key, &ByIdRecord { notes_changed_at: transaction.stamp(), ..record });
    }
    Ok(())
}

/// Enforces the limits on the number and total size of an entry's notes, since listings read all of
/// them.
fn check_room(
    transaction: &Transaction<'_>,
    entry: EntryId,
    command: &SetMeta,
) -> Result<(), Stop> {
    if command.json.is_empty() {
        return Ok(());
    }
    let (mut count, mut bytes) = (1, command.json.len());
    for (_, note) in
        of_entry(transaction, entry)?.iter().filter(|(key, _)| key.namespace.0 != command.namespace)
    {
        count += 1;
        bytes += note.json.len();
    }
    if count > limits::NOTES_PER_ENTRY_MAX || bytes > limits::ENTRY_NOTES_BYTES_MAX {
        let most = format!(
            "{} notes and properties of {} bytes",
            limits::NOTES_PER_ENTRY_MAX,
            limits::ENTRY_NOTES_BYTES_MAX
        );
        return Err(refuse(
            RejectionCode::LimitReached,
            format!("an entry can have at most {most} in total"),
        ));
    }
    Ok(())
}

/// Replaces or deletes a note, and removes its old value from the value index.
pub(crate) fn write(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    namespace: &str,
    json: Option<String>,
) -> Result<(), StateError> {
    let key = EntryMetaKey { entry, namespace: TrailingName(namespace.to_owned()) };
    if let Some(was) = transaction.get(&key)? {
        transaction.delete(&by_value(entry, namespace, &was.json));
    }
    match json {
        Some(json) => {
            let author = Some(transaction.actor().clone());
            let changed_at = transaction.stamp();
            transaction.put(&key, &EntryMetaRecord { json, author, changed_at });
            mark_has_notes(transaction, entry)?;
        }
        None => transaction.delete(&key),
    }
    Ok(())
}

/// Clears an entry's `unnoted` flag, so that readers scan for its notes.
fn mark_has_notes(transaction: &mut Transaction<'_>, entry: EntryId) -> Result<(), StateError> {
    let key = ByIdKey { entry };
    if let Some(record) = transaction.get(&key)?.filter(|record| record.unnoted) {
        let record = ByIdRecord { unnoted: false, ..record };
        transaction.put(&key, &record);
        tree::refresh_current(transaction, &record)?;
    }
    Ok(())
}

/// Returns an entry's shared notes, as opposed to users' private ones.
fn of_entry(
    transaction: &Transaction<'_>,
    entry: EntryId,
) -> Result<Vec<(EntryMetaKey, EntryMetaRecord)>, StateError> {
    if transaction.get(&ByIdKey { entry })?.is_some_and(|record| record.unnoted) {
        return Ok(Vec::new());
    }
    read::rows::<EntryMetaKey>(transaction.state(), &[&entry], Direction::Forward).collect()
}

/// Copies an entry's shared notes and their index rows to `copy`, which keeps the notes that it
/// has. Private notes are not copied.
pub(crate) fn copy(
    transaction: &mut Transaction<'_>,
    source: EntryId,
    copy: EntryId,
) -> Result<(), StateError> {
    let notes = of_entry(transaction, source)?;
    copy_notes(transaction, (source, copy), notes)
}

/// Like [`copy`], for a file with contents of its own. It gets no note that could open those.
pub(crate) fn copy_into_existing(
    transaction: &mut Transaction<'_>,
    source: EntryId,
    file: EntryId,
) -> Result<(), StateError> {
    let mut notes = of_entry(transaction, source)?;
    notes.retain(|(key, note)| !opens(transaction.restrictions(), &key.namespace.0, note));
    copy_notes(transaction, (source, file), notes)
}

/// Like [`copy_into_existing`], for only the notes that policies test. Returns false, and copies
/// nothing, if `file` has another value for one of them.
pub(crate) fn copy_tested(
    transaction: &mut Transaction<'_>,
    source: EntryId,
    file: EntryId,
) -> Result<bool, StateError> {
    let mut notes = of_entry(transaction, source)?;
    let restrictions = transaction.restrictions();
    notes.retain(|(key, note)| {
        restrictions.namespaces.contains(&key.namespace.0)
            && !opens(restrictions, &key.namespace.0, note)
    });
    for (key, note) in &notes {
        let own = EntryMetaKey { entry: file, namespace: key.namespace.clone() };
        if transaction.get(&own)?.is_some_and(|own| own.json != note.json) {
            return Ok(false);
        }
    }
    copy_notes(transaction, (source, file), notes).map(|()| true)
}

/// Like [`copy_into_existing`], unless the notes of both files would exceed the limits for one.
pub(crate) fn merge(
    transaction: &mut Transaction<'_>,
    source: EntryId,
    file: EntryId,
) -> Result<(), StateError> {
    let both = [of_entry(transaction, source)?, of_entry(transaction, file)?].concat();
    let bytes: usize = both.iter().map(|(_, note)| note.json.len()).sum();
    if both.len() > limits::NOTES_PER_ENTRY_MAX || bytes > limits::ENTRY_NOTES_BYTES_MAX {
        return Ok(());
    }
    copy_into_existing(transaction, source, file)
}

fn copy_notes(
    transaction: &mut Transaction<'_>,
    (source, copy): (EntryId, EntryId),
    notes: Vec<(EntryMetaKey, EntryMetaRecord)>,
) -> Result<(), StateError> {
    let has_left = !notes.is_empty() && has_left_home(transaction, source)?;
    for (key, mut note) in notes {
        if has_left && !transaction.restrictions().namespaces.contains(&key.namespace.0) {
            continue;
        }
        // The restore location of a recycled entry does not apply to its copy.
        let own = EntryMetaKey { entry: copy, namespace: key.namespace.clone() };
        if key.namespace.0 == recycle::NOTE || transaction.get(&own)?.is_some() {
            continue;
        }
        let is_found = transaction.get(&by_value(source, &key.namespace.0, &note.json))?.is_some();
        if is_found || note_index::is_indexed_on_write(transaction, &key.namespace.0)? {
            transaction.put(&by_value(copy, &key.namespace.0, &note.json), &());
        }
        transaction.state().charge(limits::READS_PER_COPIED_NOTE);
        note.changed_at = transaction.stamp();
        transaction.put(&own, &note);
        mark_has_notes(transaction, copy)?;
    }
    Ok(())
}

/// Returns true if the command takes an entry from the past of a personal folder that it has left.
/// Its notes may then have been written where the caller cannot read.
fn has_left_home(transaction: &Transaction<'_>, entry: EntryId) -> Result<bool, StateError> {
    let Some(home) = &transaction.restrictions().source_home else { return Ok(false) };
    let base = EntryId::try_from(home.base.as_ref()).unwrap_or_default();
    let Lookup::Found(home) = path::look_up(transaction.state(), base, &home.names)? else {
        return Ok(true);
    };
    let mut here = entry;
    while here != home.entry {
        let record = transaction.get(&ByIdKey { entry: here })?.unwrap_or_default();
        let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else { return Ok(true) };
        here = parent;
    }
    Ok(false)
}

/// Writes or deletes a user's private note. Other users see no change, not even in the feed.
fn set_own(
    transaction: &mut Transaction<'_>,
    located: &Located,
    command: &SetMeta,
) -> Result<Done, Stop> {
    let user = id(&command.user, "user id")?;
    let key = UserNoteKey {
        user,
        namespace: TerminatedName(command.namespace.clone()),
        entry: located.entry,
    };
    let of_entry = NoteUserKey {
        entry: located.entry,
        user,
        namespace: TrailingName(command.namespace.clone()),
    };
    if command.json.is_empty() {
        transaction.delete(&key);
        transaction.delete(&of_entry);
    } else {
        let author = Some(transaction.actor().clone());
        transaction.put(
            &key,
            &EntryMetaRecord {
                json: command.json.clone(),
                author,
                changed_at: transaction.stamp(),
            },
        );
        transaction.put(&of_entry, &());
    }
    feed::record_private_note_change(
        transaction,
        TreeChange::in_place(ChangeKind::Meta, located, false),
        &command.namespace,
        user,
    );
    let shown = entry::show(transaction.state(), located, false)?;
    Ok(Done { entry: Some(shown), ..Done::default() })
}

/// Deletes all shared and private notes of an entry.
pub(crate) fn forget_all(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
) -> Result<(), StateError> {
    for (key, _) in of_entry(transaction, entry)? {
        write(transaction, entry, &key.namespace.0, None)?;
    }
    let of_users = read::rows::<NoteUserKey>(transaction.state(), &[&entry], Direction::Forward);
    for (key, ()) in of_users.collect::<Result<Vec<_>, StateError>>()? {
        transaction.delete(&UserNoteKey {
            user: key.user,
            namespace: TerminatedName(key.namespace.0.clone()),
            entry,
        });
        transaction.delete(&key);
    }
    Ok(())
}

/// Returns the value index key for a note.
pub(crate) fn by_value(entry: EntryId, namespace: &str, json: &str) -> MetaValueKey {
    let mut hasher = FileHasher::new();
    hasher.update(json.as_bytes());
    let hash = hasher.hash();
    let (first, _) = hash.split_first_chunk::<16>().expect("a hash has 32 bytes");
    MetaValueKey { namespace: TerminatedName(namespace.to_owned()), hash: *first, entry }
}

/// Sets the modification time.
pub(crate) fn set_times(
    transaction: &mut Transaction<'_>,
    command: &SetTimes,
) -> Result<Done, Stop> {
    let mut located = reach::existing(transaction, command.path.as_ref())?;
    let Some((parent, name)) = located.place.clone() else {
        return Err(refuse(RejectionCode::Root, "the root of a tree has no modification time"));
    };
    lock::check_change(transaction, &located)?;
    reach::check_new_time(transaction, &located, command.mtime)?;
    let superseded =
        tree::save_history(transaction, parent, &name, &located.current, Change::Times)?;
    let current =
        CurrentRecord { mtime: command.mtime, changed_at: transaction.stamp(), ..located.current };
    tree::put_current(transaction, &CurrentKey::new(parent, &name), &current)?;
    located.current = current;
    mark_changed(transaction, &located)?;
    let changed =
        if located.is_folder() { located.chain_with_self() } else { located.chain.clone() };
    tree::touch(transaction, &changed)?;
    feed::record_change(transaction, TreeChange::in_place(ChangeKind::Times, &located, superseded));
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), ..Done::default() })
}
