//! Resolves paths to entries, and entries to their ancestors.
//!
//! Invariant: an entry is found only if it is connected to a root through linked entries.
//! Descendants of a permanently deleted folder are never found. A path into a detached folder must
//! begin at that folder, whose id only its job knows.

mod spelling;

use bytes::Bytes;
use skep_placement::ids::EntryId;

pub(crate) use self::spelling::PathStart;
use crate::keys::{ByIdKey, CurrentKey};
use crate::state::rejection::{Stop, id, invalid, refuse_at, required};
use crate::state::{limits, name, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord, EntryKind, EntryPath, RejectionCode};

/// An entry and its location in the tree.
#[derive(Clone, Debug)]
pub(crate) struct Located {
    pub(crate) entry: EntryId,
    pub(crate) kind: EntryKind,
    /// The parent and name, or `None` for a root.
    pub(crate) place: Option<(EntryId, String)>,
    /// The current record. For a root, it is synthesized.
    pub(crate) current: CurrentRecord,
    /// The ancestors, from the root down to the parent. Empty for a root.
    pub(crate) chain: Vec<EntryId>,
}

impl Located {
    fn root(entry: EntryId, created_at: u64) -> Self {
        let is_top = entry == EntryId::ROOT;
        let current = CurrentRecord {
            entry: if is_top {
                Bytes::from_static(&EntryId::ROOT.0)
            } else {
                entry.0.to_vec().into()
            },
            kind: EntryKind::Folder.into(),
            mtime: created_at,
            changed_at: created_at,
            ..CurrentRecord::default()
        };
        Self { entry, kind: EntryKind::Folder, place: None, current, chain: Vec::new() }
    }

    pub(crate) fn linked(
        parent: EntryId,
        name: &str,
        current: CurrentRecord,
        chain: Vec<EntryId>,
    ) -> Result<Self, StateError> {
        let entry = read::stored_id(&current.entry, "an entry id")?;
        let kind = EntryKind::try_from(current.kind).unwrap_or_default();
        if kind == EntryKind::Unspecified {
            return Err(StateError::corrupt(format!("entry {entry} is neither file nor folder")));
        }
        Ok(Self { entry, kind, place: Some((parent, name.to_owned())), current, chain })
    }

    pub(crate) fn is_folder(&self) -> bool {
        self.kind == EntryKind::Folder
    }

    /// Returns the ids from the root down to this entry, inclusive.
    pub(crate) fn chain_with_self(&self) -> Vec<EntryId> {
        let mut chain = self.chain.clone();
        chain.push(self.entry);
        chain
    }

    /// Returns true if this is `entry` or one of its descendants.
    pub(crate) fn is_within(&self, entry: EntryId) -> bool {
        self.entry == entry || self.chain.contains(&entry)
    }
}

/// The result of resolving a path.
#[derive(Debug)]
pub(crate) enum Lookup {
    /// The path exists.
    Found(Located),
    /// A name in the path does not exist.
    Missing {
        /// The index of the missing name in the path.
        at: usize,
        /// The deepest folder that exists.
        folder: Located,
    },
    /// The base does not exist or was deleted.
    NoBase,
    /// A name before the end of the path refers to a file.
    NotAFolder {
        /// The index of that name in the path.
        at: usize,
    },
}

/// Resolves `names` relative to `base`.
pub(crate) fn look_up(
    state: &dyn ReadState,
    base: impl Into<PathStart>,
    names: &[String],
) -> Result<Lookup, StateError> {
    let base: PathStart = base.into();
    let Some(mut here) = locate_base(state, base.entry)? else { return Ok(Lookup::NoBase) };
    for (at, name) in names.iter().enumerate() {
        if !here.is_folder() {
            // If the base itself is a file, it has no index in the path, so report 0.
            return Ok(Lookup::NotAFolder { at: at.saturating_sub(1) });
        }
        let Some((name, current)) = name::member(state, here.entry, name, base.spelling(at))?
        else {
            return Ok(Lookup::Missing { at, folder: here });
        };
        let mut chain = std::mem::take(&mut here.chain);
        chain.push(here.entry);
        here = Located::linked(here.entry, &name, current, chain)?;
    }
    Ok(Lookup::Found(here))
}

/// Locates the base of a path. An entry that a job has moved into a detached folder counts as
/// deleted. Otherwise a share of it could still write there, and the job would delete those files.
pub(crate) fn locate_base(
    state: &dyn ReadState,
    base: EntryId,
) -> Result<Option<Located>, StateError> {
    Ok(locate(state, base)?.filter(|it| it.place.is_none() || it.is_within(EntryId::ROOT)))
}

/// Locates an entry by id. Returns `None` if it is unknown, or if it or an ancestor was deleted.
pub(crate) fn locate(state: &dyn ReadState, entry: EntryId) -> Result<Option<Located>, StateError> {
    if entry == EntryId::ROOT {
        return Ok(Some(Located::root(entry, 0)));
    }
    let Some(record) = linked_record(state, entry)? else { return Ok(None) };
    if record.parent.is_empty() {
        return Ok(Some(Located::root(entry, record.created_at)));
    }
    let parent = read::stored_id(&record.parent, "a parent id")?;
    let Some(chain) = chain_of(state, parent)? else { return Ok(None) };
    let current = read::expect(state, &CurrentKey::new(parent, &record.name))?;
    if current.entry.as_ref() != entry.0.as_slice() {
        return Err(StateError::corrupt(format!(
            "the recorded name of entry {entry} belongs to another entry"
        )));
    }
    Located::linked(parent, &record.name, current, chain).map(Some)
}

/// Returns the path from the root to an entry. It is empty for a root and for a deleted entry.
pub(crate) fn names_of(state: &dyn ReadState, entry: EntryId) -> Result<Vec<String>, StateError> {
    let mut names = Vec::new();
    let mut here = entry;
    while here != EntryId::ROOT {
        let Some(record) = linked_record(state, here)? else { return Ok(Vec::new()) };
        if record.parent.is_empty() {
            break;
        }
        names.push(record.name);
        here = read::stored_id(&record.parent, "a parent id")?;
    }
    names.reverse();
    Ok(names)
}

/// Returns the ids from the root down to `folder`, or `None` if one of them was deleted.
fn chain_of(state: &dyn ReadState, folder: EntryId) -> Result<Option<Vec<EntryId>>, StateError> {
    let mut chain = vec![folder];
    let mut here = folder;
    while here != EntryId::ROOT {
        let Some(record) = linked_record(state, here)? else { return Ok(None) };
        if record.parent.is_empty() {
            break;
        }
        here = read::stored_id(&record.parent, "a parent id")?;
        chain.push(here);
    }
    chain.reverse();
    Ok(Some(chain))
}

fn linked_record(state: &dyn ReadState, entry: EntryId) -> Result<Option<ByIdRecord>, StateError> {
    Ok(read::get(state, &ByIdKey { entry })?.filter(|record| record.unlinked_at == 0))
}

/// Returns the path that names an entry by its id.
pub(crate) fn of_id(entry: EntryId) -> EntryPath {
    EntryPath::new(entry.0.to_vec().into(), Vec::new())
}

/// Validates a command's path, and returns its base and names.
pub(crate) fn checked(path: Option<&EntryPath>) -> Result<(PathStart, &[String]), Stop> {
    let path = required(path, "path")?;
    let base = id(&path.base, "base of the path")?;
    if path.names.len() > limits::PATH_NAMES_MAX {
        return Err(invalid(format!(
            "a path of {} names is deeper than {}",
            path.names.len(),
            limits::PATH_NAMES_MAX
        )));
    }
    for (at, name) in path.names.iter().enumerate() {
        if let Some(fault) = name::fault(name).and_then(|_| name_fault(name)) {
            return Err(refuse_at(RejectionCode::NameInvalid, fault, at));
        }
    }
    Ok((PathStart::of(base, path), &path.names))
}

/// Returns the reason why `name` is invalid at level 1, which counts bytes, or `None`.
pub(crate) fn name_fault(name: &str) -> Option<String> {
    match name {
        "" => Some("a name is empty".to_owned()),
        "." | ".." => Some(format!("no entry can be named {name}")),
        _ if name.len() > limits::NAME_BYTES_MAX => {
            Some(format!("a name has {} bytes, more than {}", name.len(), limits::NAME_BYTES_MAX))
        }
        _ if name.contains(['/', '\0']) => {
            Some("a name contains a slash or a NUL character".to_owned())
        }
        _ => None,
    }
}

/// Resolves a path regardless of the caller's rights. Rejects the command if it does not exist.
pub(crate) fn existing(state: &dyn ReadState, path: Option<&EntryPath>) -> Result<Located, Stop> {
    let (base, names) = checked(path)?;
    look_up(state, base, names)?.required(base, names)
}

impl Lookup {
    /// Returns the entry, or the rejection for the path that was looked up.
    pub(crate) fn required(self, base: PathStart, names: &[String]) -> Result<Located, Stop> {
        match self {
            Lookup::Found(located) => Ok(located),
            Lookup::Missing { at, .. } => Err(missing(RejectionCode::NotFound, names, at)),
            Lookup::NoBase => Err(no_base(RejectionCode::NotFound, base.entry)),
            Lookup::NotAFolder { at } => Err(not_a_folder(names, at)),
        }
    }
}

/// Resolves a command's path, which must refer to an existing folder.
pub(crate) fn existing_folder(
    state: &dyn ReadState,
    path: Option<&EntryPath>,
) -> Result<Located, Stop> {
    let located = existing(state, path)?;
    if located.is_folder() { Ok(located) } else { Err(Stop::from_not_a_folder(path)) }
}

impl Stop {
    fn from_not_a_folder(path: Option<&EntryPath>) -> Self {
        let names = path.map_or(&[][..], |path| &path.names);
        not_a_folder(names, names.len().saturating_sub(1))
    }
}

pub(crate) fn missing(code: RejectionCode, names: &[String], at: usize) -> Stop {
    let name = names.get(at).map_or("", String::as_str);
    refuse_at(code, format!("there is no {name:?}"), at)
}

pub(crate) fn no_base(code: RejectionCode, base: EntryId) -> Stop {
    refuse_at(code, format!("there is no entry {base}"), 0)
}

pub(crate) fn not_a_folder(names: &[String], at: usize) -> Stop {
    let name = names.get(at).map_or("", String::as_str);
    refuse_at(RejectionCode::NotAFolder, format!("{name:?} is a file"), at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_entry_names() {
        let long = "é".repeat(127) + "x";
        for name in ["a", " ", "...", "a\\b", "tab\there", "名前", long.as_str()] {
            assert_eq!(name_fault(name), None, "{name:?}");
        }
        for name in ["", ".", "..", "a/b", "/", "nul\0", &(long + "y")] {
            assert!(name_fault(name).is_some(), "{name:?}");
        }
    }
}
