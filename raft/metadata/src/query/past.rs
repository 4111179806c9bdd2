//! Reads the tree as it was at a past instant.
//!
//! A current record is valid for every instant since its last change. For an earlier instant, one
//! seek in the history finds the record. Invariant: a read at a command's stamp sees all of that
//! command's changes. Reads cannot go back beyond the history horizon (the earliest retained
//! instant), which callers check with [`reaches`].

use std::cmp::Ordering;

use skep_placement::ids::EntryId;

use super::{absence, not_a_folder};
use crate::keys::{
    self, ByIdKey, CurrentKey, Descending, GoneKey, HistoryHorizonKey, HistoryKey, StateKey,
    SumsKey, TerminatedName,
};
use crate::state::access::reach::{Sight, Trail};
use crate::state::files::path::{Located, PathStart};
use crate::state::rights::bits;
use crate::state::{name, read};
use crate::store::{LastRow, ReadState, StateError};
use crate::wire::meta::v1::{
    Absence, ByIdRecord, CurrentRecord, Entry, EntryKind, EntryPath, FolderSums, GoneRecord,
    HistoryRecord,
};
use prost::Message;

/// Returns `None` if the history reaches back to `at`, and otherwise an absence that reports the
/// horizon.
pub(super) fn reaches(sight: &Sight<'_>, at: u64) -> Result<Option<Absence>, StateError> {
    let horizon = read::get(sight.state, &HistoryHorizonKey {})?.unwrap_or(0).max(sight.since());
    let horizon = horizon.max(sight.reopened_after(at).unwrap_or(0));
    Ok((at < horizon).then(|| Absence { horizon, ..absence(0) }))
}

/// Returns an absence if the members that a folder had at `members_at` are no longer known. A share
/// does not hide that instant, because it is the present of the request that is still running.
pub(super) fn has_forgotten(
    state: &dyn ReadState,
    folder: EntryId,
    members_at: u64,
) -> Result<Option<Absence>, StateError> {
    if members_at == 0 || as_now(state, folder, members_at)?.is_some() {
        return Ok(None);
    }
    reaches(&Sight::new(state, None), members_at)
}

/// Computes the rights on a member in a query with these values of `at` and `members_at`.
pub(super) fn member_trail(
    sight: &Sight<'_>,
    folder: &Trail,
    (name, current): (&str, &CurrentRecord),
    (at, members_at): (u64, u64),
) -> Result<Trail, StateError> {
    if members_at == 0 {
        sight.member_at(folder, name, current, at)
    } else {
        sight.former_member(folder, name, current, members_at)
    }
}

/// Returns the record that a name had at an instant.
pub(super) fn member(
    state: &dyn ReadState,
    parent: EntryId,
    name: &str,
    at: u64,
) -> Result<Option<CurrentRecord>, StateError> {
    match read::get(state, &CurrentKey::new(parent, name))? {
        Some(current) if current.changed_at <= at => Ok(Some(current)),
        Some(_) | None => superseded(&mut state.last_rows(HistoryKey::FAMILY), parent, name, at),
    }
}

/// Looks up a name in the history, given that its current record is missing or newer than `at`. The
/// result is the first record superseded after `at`, if it already existed at `at`.
fn superseded(
    history: &mut LastRow<'_>,
    parent: EntryId,
    name: &str,
    at: u64,
) -> Result<Option<CurrentRecord>, StateError> {
    // No stored name contains NUL, and a key cannot be built from one that does.
    if name.contains('\0') {
        return Ok(None);
    }
    let name = TerminatedName(name.to_owned());
    let prefix = keys::prefix::<HistoryKey>(&[&parent, &name]);
    let end = HistoryKey { parent, name, until: Descending(at) }.to_bytes();
    let Some((_, value)) = history(&prefix, &end)? else { return Ok(None) };
    let record = HistoryRecord::decode(value)
        .map_err(|error| StateError::corrupt(format!("cannot decode a history record: {error}")))?;
    Ok(record.was.filter(|was| was.changed_at <= at))
}

/// An iterator over a folder's members, in byte order of their names.
pub(super) type Members<'a> =
    Box<dyn Iterator<Item = Result<(String, CurrentRecord), StateError>> + 'a>;

/// Iterates over a folder's members at instant `at` (0 for the present), starting after the name
/// `after`.
pub(super) fn members<'a>(
    state: &'a dyn ReadState,
    folder: EntryId,
    after: &str,
    at: u64,
) -> Members<'a> {
    match as_now(state, folder, at) {
        Err(error) => Box::new(std::iter::once(Err(error))),
        Ok(Some(_)) => {
            match members_now(state, folder, after, read::SkippedRows { rows: 0, mark_every: 1 }) {
                Ok((_, members)) => members,
                Err(error) => Box::new(std::iter::once(Err(error))),
            }
        }
        Ok(None) => Box::new(
            changed_members(state, folder, after, at).map(|row| row.map(|it| (it.name, it.record))),
        ),
    }
}

/// A member of a folder at some instant.
pub(super) struct PastMember {
    pub(super) name: String,
    pub(super) record: CurrentRecord,
    /// True if the same entry has this name in this folder now.
    pub(super) is_still_there: bool,
}

type TracedMembers<'a> = Box<dyn Iterator<Item = Result<PastMember, StateError>> + 'a>;

/// Like [`members`], and tells which of them are still there.
pub(super) fn traced_members<'a>(
    state: &'a dyn ReadState,
    folder: EntryId,
    after: &str,
    at: u64,
) -> Result<TracedMembers<'a>, StateError> {
    if as_now(state, folder, at)?.is_none() {
        return Ok(changed_members(state, folder, after, at));
    }
    let staying = |(name, record)| PastMember { name, record, is_still_there: true };
    Ok(Box::new(members(state, folder, after, 0).map(move |row| row.map(staying))))
}

/// Returns a folder's sums if its subtree is unchanged since `at`. Its members at that instant are
/// then the current ones.
pub(super) fn as_now(
    state: &dyn ReadState,
    folder: EntryId,
    at: u64,
) -> Result<Option<FolderSums>, StateError> {
    let sums = read::get(state, &SumsKey { folder })?.unwrap_or_default();
    Ok((at == 0 || sums.changed_at <= at).then_some(sums))
}

/// Iterates over a folder's current members after the name `after`, leaving out the first
/// `skip.rows`. Also returns the names of every `skip.mark_every`th skipped member, as resume
/// points for later pages.
pub(super) fn members_now<'a>(
    state: &'a dyn ReadState,
    folder: EntryId,
    after: &str,
    skip: read::SkippedRows,
) -> Result<(Vec<String>, Members<'a>), StateError> {
    let (marks, rows) =
        read::rows_after_skipping(state, &[&folder], &CurrentKey::new(folder, after), skip)?;
    let rows = rows
        .map(|row| row.map(|(key, current): (CurrentKey, CurrentRecord)| (key.name.0, current)));
    Ok((marks.into_iter().map(|key: CurrentKey| key.name.0).collect(), Box::new(rows)))
}

/// Reconstructs the past members of a folder that has changed since `at`.
fn changed_members<'a>(
    state: &'a dyn ReadState,
    folder: EntryId,
    after: &str,
    at: u64,
) -> TracedMembers<'a> {
    let mut history = state.last_rows(HistoryKey::FAMILY);
    Box::new(names(state, folder, after).filter_map(move |row| {
        let (name, present) = match row {
            Err(error) => return Some(Err(error)),
            Ok((name, NameState::Current(record))) if record.changed_at <= at => {
                return Some(Ok(PastMember { name, record, is_still_there: true }));
            }
            Ok((_, NameState::Gone(gone))) if gone.since <= at => return None,
            Ok((name, NameState::Current(current))) => (name, Some(current.entry)),
            Ok((name, NameState::Gone(_))) => (name, None),
        };
        let was = superseded(&mut history, folder, &name, at).transpose()?;
        Some(was.map(|record| {
            let is_still_there = present.as_ref() == Some(&record.entry);
            PastMember { name, record, is_still_there }
        }))
    }))
}

/// The current state of a name in a folder.
#[expect(clippy::large_enum_variant, reason = "a box would cost an allocation per listed name")]
pub(super) enum NameState {
    /// The name refers to this entry.
    Current(CurrentRecord),
    /// The name has only a tombstone.
    Gone(GoneRecord),
}

/// Iterates in order over a folder's current and former names, starting after `after`.
pub(super) fn names<'a>(
    state: &'a dyn ReadState,
    folder: EntryId,
    after: &str,
) -> impl Iterator<Item = Result<(String, NameState), StateError>> + use<'a> {
    let mut current =
        read::rows_after::<CurrentKey>(state, &[&folder], &CurrentKey::new(folder, after))
            .peekable();
    let mut gone =
        read::rows_after::<GoneKey>(state, &[&folder], &GoneKey::new(folder, after)).peekable();
    std::iter::from_fn(move || {
        let order = match (current.peek(), gone.peek()) {
            (None, None) => return None,
            (Some(_), None) | (Some(Err(_)), Some(_)) => Ordering::Less,
            (None, Some(_)) | (Some(Ok(_)), Some(Err(_))) => Ordering::Greater,
            (Some(Ok((one, _))), Some(Ok((other, _)))) => one.name.cmp(&other.name),
        };
        if order == Ordering::Greater {
            gone.next().map(|row| row.map(|(key, record)| (key.name.0, NameState::Gone(record))))
        } else {
            current
                .next()
                .map(|row| row.map(|(key, record)| (key.name.0, NameState::Current(record))))
        }
    })
}

/// Resolves a path at a past instant. The base, such as a workspace root, is identified by id,
/// but keeps the restrictions of the place where it was then.
pub(super) fn look_up(
    sight: &Sight<'_>,
    path: Option<&EntryPath>,
    at: u64,
) -> Result<Result<(Located, Trail), Absence>, StateError> {
    if let Some(absence) = reaches(sight, at)? {
        return Ok(Err(absence));
    }
    let Some(path) = path else { return Ok(Err(absence(0))) };
    let Ok(base) = EntryId::try_from(path.base.as_ref()) else { return Ok(Err(absence(0))) };
    let Some(mut here) = base_at(sight.state, base, at)? else { return Ok(Err(absence(0))) };
    let mut trail = sight.base_trail(base, at)?;
    if let Some((_, name)) = &here.place {
        trail = sight.with_record(trail, name, &here.current)?;
    }
    // For a missing path, report only the depth of the last folder that the caller may read.
    let mut known = 0;
    for (depth, name) in path.names.iter().enumerate() {
        if trail.allows(bits::READ) {
            known = depth;
            if !here.is_folder() {
                return Ok(Err(not_a_folder(depth)));
            }
        }
        let spelling = PathStart::of(base, path).spelling(depth);
        let found = name::find(name, spelling, |name| member(sight.state, here.entry, name, at))?;
        let Some((name, current)) = found else {
            return Ok(Err(absence(known)));
        };
        trail = sight.member_at(&trail, &name, &current, at)?;
        let chain = here.chain_with_self();
        here = Located::linked(here.entry, &name, current, chain)?;
    }
    Ok(if trail.allows(bits::READ) { Ok((here, trail)) } else { Err(absence(known)) })
}

fn base_at(state: &dyn ReadState, base: EntryId, at: u64) -> Result<Option<Located>, StateError> {
    let folder = |created_at| CurrentRecord {
        entry: base.0.to_vec().into(),
        kind: EntryKind::Folder.into(),
        mtime: created_at,
        changed_at: created_at,
        ..CurrentRecord::default()
    };
    if base == EntryId::ROOT {
        return Ok(Some(Located {
            entry: base,
            kind: EntryKind::Folder,
            place: None,
            current: folder(0),
            chain: Vec::new(),
        }));
    }
    let Some(record) = read::get(state, &ByIdKey { entry: base })? else { return Ok(None) };
    if record.created_at > at || deleted_by(state, &record, at)? {
        return Ok(None);
    }
    if record.kind == i32::from(EntryKind::Folder) {
        let current = folder(record.created_at);
        return Ok(Some(Located {
            entry: base,
            kind: EntryKind::Folder,
            place: None,
            current,
            chain: Vec::new(),
        }));
    }
    // The base is a file. Look for its record at its current or last location.
    let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else { return Ok(None) };
    match member(state, parent, &record.name, at)? {
        Some(current) if current.entry.as_ref() == base.0.as_slice() => {
            Located::linked(parent, &record.name, current, vec![parent]).map(Some)
        }
        Some(_) | None => Ok(None),
    }
}

/// Returns true if an entry or one of its ancestors had been permanently deleted by `at`. It is
/// enough to check the current ancestors, because nothing in a permanently deleted subtree can move
/// afterwards.
fn deleted_by(state: &dyn ReadState, record: &ByIdRecord, at: u64) -> Result<bool, StateError> {
    let mut here = record.clone();
    loop {
        if here.unlinked_at != 0 && here.unlinked_at <= at {
            return Ok(true);
        }
        // A root has no parent.
        let Ok(entry) = EntryId::try_from(here.parent.as_ref()) else { return Ok(false) };
        if entry == EntryId::ROOT {
            return Ok(false);
        }
        here = read::expect(state, &ByIdKey { entry })?;
    }
}

/// Builds the client view of a past entry. Folder sums are omitted, because only the current ones
/// are stored.
pub(super) fn show(
    place: Option<(EntryId, &str)>,
    current: &CurrentRecord,
) -> Result<Entry, StateError> {
    let is_folder = current.kind == i32::from(EntryKind::Folder);
    let etag = if is_folder {
        current.changed_at.to_string()
    } else {
        read::stored_id::<skep_placement::ids::VersionId>(&current.version, "a version id")?
            .to_string()
    };
    Ok(Entry {
        entry: current.entry.clone(),
        parent: place.map_or_else(bytes::Bytes::new, |(parent, _)| parent.0.to_vec().into()),
        name: place.map_or_else(String::new, |(_, name)| name.to_owned()),
        kind: current.kind,
        bin_role: current.bin_role,
        size: current.size,
        version: current.version.clone(),
        version_number: current.version_number,
        mtime: current.mtime,
        changed_at: current.changed_at,
        md5: current.md5.clone(),
        blake3: current.blake3.clone(),
        checksum: current.checksum.clone(),
        sums: None,
        meta: Vec::new(),
        etag,
        created_at: 0,
        author: bytes::Bytes::new(),
        stored_at: 0,
        content: 0,
        rights: None,
        visible_since: 0,
        blocked: 0,
        expiry: None,
        object_id: None,
        is_null: false,
    })
}

#[cfg(test)]
mod tests {
    use super::{EntryId, member};
    use crate::store::{MemoryStore, StateStore};

    #[test]
    fn a_name_with_nul_never_existed() {
        let state = MemoryStore::new().snapshot();
        assert_eq!(member(&*state, EntryId::ROOT, "a\0b", 1).unwrap(), None);
    }
}
