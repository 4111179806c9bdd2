//! Keeps the restrictions on an entry in force when another one takes its place.
//!
//! Invariant: an overwrite never removes an access restriction. If a file would replace a
//! restricted file, its content is added to that file as a new version instead. Any other overwrite
//! that would remove a restriction is refused.

use skep_placement::ids::{ContentId, EntryId};

use crate::command::files::copy_entry::derive;
use crate::command::files::{note, put_file};
use crate::keys::{CurrentKey, Descending, EntryMetaKey, TrailingName, VersionByIdKey, VersionKey};
use crate::state::access::reach;
use crate::state::contents::content;
use crate::state::files::lock;
use crate::state::files::path::{self, Located};
use crate::state::files::tree::Target;
use crate::state::past::rule::PastRule;
use crate::state::past::version_number;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::rights::entry_rules::opens;
use crate::state::transaction::Transaction;
use crate::state::{lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{EntryKind, RejectionCode, VersionRecord};

/// The entry that will replace an existing one, described by what it inherits. Restrictions depend
/// on an entry's notes and on its *lineage*, the id prefix that it shares with the entries that are
/// recreated from it.
#[derive(Clone, Copy)]
pub(crate) enum Replacement {
    /// The replacement has the lineage and the notes of this entry.
    Successor(EntryId),
    /// The replacement has only the notes of this entry.
    Copy(EntryId),
    /// The replacement has nothing in common with any entry.
    Unrelated,
}

impl Replacement {
    /// Returns true if a restriction on `existing`, or on an entry below it, would no longer apply.
    pub(crate) fn lifts_restriction(
        self,
        transaction: &Transaction<'_>,
        existing: &Located,
    ) -> Result<bool, Stop> {
        if !existing.is_folder() && self.lacks_note(transaction, existing.entry)? {
            return Ok(true);
        }
        if matches!(self, Self::Successor(of) if lineage::are_related(&of.0, &existing.entry.0)) {
            return Ok(false);
        }
        for named in &transaction.restrictions().entries {
            if lineage::are_related(named, &existing.entry.0) {
                return Ok(true);
            }
            let named = EntryId::try_from(named.as_ref()).ok().filter(|_| existing.is_folder());
            let Some(named) = named else { continue };
            for entry in
                lineage::index::below(transaction.state(), named, |it| it == existing.entry)?
            {
                let inner = path::locate(transaction.state(), entry?)?;
                if inner.is_some_and(|inner| inner.is_within(existing.entry)) {
                    return Ok(true);
                }
            }
        }
        // If a folder is replaced by a copy of its own past state, the copied files get the latest
        // notes of their originals. No note is lost then, so the files need not be checked.
        let is_own_past =
            matches!(self, Self::Copy(of) if lineage::are_related(&of.0, &existing.entry.0));
        Ok(existing.is_folder() && !is_own_past && holds_tested_note(transaction, existing.entry)?)
    }

    /// Returns true if `file` has a note that a security policy tests, and the replacement lacks
    /// that note or has a different value.
    pub(crate) fn lacks_note(
        self,
        transaction: &Transaction<'_>,
        file: EntryId,
    ) -> Result<bool, StateError> {
        for namespace in &transaction.restrictions().namespaces {
            let note_of = |entry| {
                let key = EntryMetaKey { entry, namespace: TrailingName(namespace.clone()) };
                Ok::<_, StateError>(transaction.get(&key)?.map(|note| note.json))
            };
            let kept = match self {
                Self::Successor(of) | Self::Copy(of) => note_of(of)?,
                Self::Unrelated => None,
            };
            if note_of(file)?.is_some_and(|note| Some(note) != kept) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns true if the folder `existing` holds a restricted lineage that the folder `source` lacks.
/// Even a folder's own past must not replace it then.
pub(crate) fn lacks_restricted_member(
    transaction: &Transaction<'_>,
    source: &Located,
    existing: &Located,
) -> Result<bool, Stop> {
    if !existing.is_folder() {
        return Ok(false);
    }
    for named in &transaction.restrictions().entries {
        let Ok(named) = EntryId::try_from(named.as_ref()) else { continue };
        let mut is_held = lineage::are_related(&named.0, &existing.entry.0);
        let mut is_kept = lineage::are_related(&named.0, &source.entry.0);
        let is_sought = |folder| folder == existing.entry || folder == source.entry;
        for entry in lineage::index::below(transaction.state(), named, is_sought)? {
            transaction.count_inspection()?;
            let Some(it) = path::locate(transaction.state(), entry?)? else { continue };
            is_held |= it.is_within(existing.entry);
            is_kept |= it.is_within(source.entry);
        }
        if is_held && !is_kept {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns true if a file below `folder` has a note that a policy tests.
fn holds_tested_note(transaction: &Transaction<'_>, folder: EntryId) -> Result<bool, Stop> {
    if transaction.restrictions().namespaces.is_empty() {
        return Ok(false);
    }
    let mut open = vec![folder];
    while let Some(folder) = open.pop() {
        for row in read::rows::<CurrentKey>(transaction.state(), &[&folder], Direction::Forward) {
            let (_, member) = row?;
            transaction.count_inspection()?;
            let entry = read::stored_id(&member.entry, "an entry id")?;
            if member.kind() == EntryKind::Folder {
                open.push(entry);
            } else if Replacement::Unrelated.lacks_note(transaction, entry)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns true if a file is the root of a link or a cell.
pub(crate) fn is_shared(transaction: &Transaction<'_>, file: &Located) -> bool {
    transaction.restrictions().shared.contains(&file.current.entry)
}

/// Writes the content of `source` as a new version of the file `existing`.
pub(crate) fn add_as_version(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
    existing: &Located,
) -> Result<Located, Stop> {
    let is_level_1 = !transaction.follows(PastRule::OVERWRITES_ADD_VERSIONS);
    if source.is_folder()
        || existing.is_folder()
        || (is_level_1 && !source.is_within(EntryId::ROOT))
    {
        return Err(refusal());
    }
    transaction.as_source(|transaction| reach::check(transaction, source, bits::DOWNLOAD))?;
    lock::check_change(transaction, existing)?;
    carry_notes(transaction, source.entry, existing.entry)?;
    if !is_level_1 {
        note::merge(transaction, source.entry, existing.entry)?;
    }
    let key = VersionKey { entry: source.entry, number: Descending(source.current.version_number) };
    let used = read::expect(transaction.state(), &key)?;
    content::share(transaction, ContentId(used.content))?;
    let stamp = transaction.stamp();
    let mut version = VersionRecord {
        version: derive(&stamp.to_be_bytes(), b"version", source.entry).to_vec().into(),
        author: Some(transaction.actor().clone()),
        created_at: stamp,
        mtime: source.current.mtime,
        rights_index: transaction.rights_index(),
        ..used
    };
    if !is_level_1 {
        // Clients expect a renamed file to keep its ETag.
        let key = VersionByIdKey {
            entry: existing.entry,
            version: read::stored_id(&source.current.version, "a version id")?,
        };
        if version_number::find_counted(transaction, &key)?.is_none() {
            version.version.clone_from(&source.current.version);
        }
    }
    put_file::add_version(transaction, target, existing, &mut version)
}

/// Copies notes when a content moves from one file into another, so that the security policies that
/// test those notes still apply. Rejects the command if `into` has a different value for such a
/// note, or lacks one that could open its other versions.
pub(crate) fn carry_notes(
    transaction: &mut Transaction<'_>,
    from: EntryId,
    into: EntryId,
) -> Result<(), Stop> {
    add_restricting_notes(transaction, from, into)?;
    if Replacement::Copy(into).lacks_note(transaction, from)? { Err(refusal()) } else { Ok(()) }
}

/// Gives `into` the notes of `from` if it lacks a tested one, except for those that could open it.
pub(crate) fn add_restricting_notes(
    transaction: &mut Transaction<'_>,
    from: EntryId,
    into: EntryId,
) -> Result<(), StateError> {
    if Replacement::Copy(into).lacks_note(transaction, from)? {
        note::copy_into_existing(transaction, from, into)?;
    }
    Ok(())
}

/// Like [`carry_notes`], for a restore. Nobody has chosen `into` for this content, so the command
/// is also rejected if a note of `into` could open it.
pub(crate) fn carry_restored_notes(
    transaction: &mut Transaction<'_>,
    from: EntryId,
    into: EntryId,
) -> Result<(), Stop> {
    let restrictions = transaction.restrictions();
    for namespace in &restrictions.namespaces {
        let key = |entry| EntryMetaKey { entry, namespace: TrailingName(namespace.clone()) };
        if transaction.get(&key(into))?.is_some_and(|note| opens(restrictions, namespace, &note))
            && transaction.get(&key(from))?.is_none()
        {
            return Err(refusal());
        }
    }
    carry_notes(transaction, from, into)
}

/// Returns the rejection of an overwrite that would lift a restriction.
pub(crate) fn refusal() -> Stop {
    let detail = "replacing it would lift a restriction on access to it or to something in it; \
                  change its contents instead, or delete it first";
    refuse(RejectionCode::Forbidden, detail)
}
