//! Resolves the destination of a write.

use std::rc::Rc;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::create_folder;
use crate::keys::CurrentKey;
use crate::state::access::reach;
use crate::state::files::path::{self, Located, Lookup, PathStart};
use crate::state::files::{lock, predecessor};
use crate::state::name;
use crate::state::rejection::{Stop, id, invalid, refuse, refuse_at};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{EntryPath, RejectionCode};

/// The destination of a write: a folder, a name, and the entry that now has that name, if any.
pub(crate) struct Target {
    pub(crate) folder: Rc<Located>,
    pub(crate) name: String,
    pub(crate) existing: Option<Located>,
}

impl Target {
    /// Rejects the command if the name belongs to a hidden entry. Only a caller who may add names
    /// to the folder learns that this one is taken.
    pub(crate) fn check_visible(&self, transaction: &Transaction<'_>) -> Result<(), Stop> {
        let is_hidden = match &self.existing {
            Some(existing) if transaction.sight().shows(existing)? => return Ok(()),
            existing => existing.is_some(),
        };
        reach::check(transaction, &self.folder, bits::ADD)?;
        if is_hidden { Err(taken(&self.name)) } else { Ok(()) }
    }

    /// Checks that rights and locks allow changing the existing entry, or adding the new name.
    pub(crate) fn check_locks(&self, transaction: &mut Transaction<'_>) -> Result<(), Stop> {
        match &self.existing {
            Some(existing) => lock::check_change(transaction, existing),
            None => lock::check_new_member(transaction, &self.folder),
        }
    }
}

/// The options for creating a target's missing ancestors.
#[derive(Clone, Copy)]
pub(crate) struct Parents<'a> {
    /// True if missing ancestors should be created.
    pub(crate) recursive: bool,
    /// The ids for the new folders, from the top down.
    pub(crate) ids: &'a [Bytes],
}

impl Parents<'_> {
    pub(crate) const MUST_EXIST: Parents<'static> = Parents { recursive: false, ids: &[] };
}

/// Resolves the destination of a write, creating missing ancestors if requested.
pub(crate) fn target(
    transaction: &mut Transaction<'_>,
    path: Option<&EntryPath>,
    parents: Parents<'_>,
) -> Result<Target, Stop> {
    let (base, names) = path::checked(path)?;
    let Some((name, way)) = names.split_last() else {
        return base_as_target(transaction, base.entry);
    };
    let spelling = base.spelling(way.len());
    // A caller can have rights on an entry without any on its folder. So if the caller may read the
    // entry, look up the folder without checking rights.
    let sight = transaction.sight();
    if sight.reach.is_some()
        && let Lookup::Found(existing) = sight.look_up(base, names, bits::READ)?
        && let Lookup::Found(folder) = path::look_up(sight.state, base, way)?
        && existing
            .place
            .as_ref()
            .is_some_and(|(_, stored)| stored == name || existing.is_within(EntryId::ROOT))
    {
        let (name, folder) =
            (name::for_write(transaction, &folder, name, spelling)?, Rc::new(folder));
        return Ok(Target { folder, name, existing: Some(existing) });
    }
    let folder = match transaction.cached_folder(base, way) {
        Some(folder) => folder,
        None => folder_of_target(transaction, base, way, parents)?,
    };
    let name = name::for_write(transaction, &folder, name, spelling)?;
    let current = transaction.get(&CurrentKey::new(folder.entry, &name))?;
    let existing = current
        .map(|current| Located::linked(folder.entry, &name, current, folder.chain_with_self()))
        .transpose()?;
    Ok(Target { folder, name, existing })
}

/// Resolves the target's parent folder, creating missing folders if requested.
fn folder_of_target(
    transaction: &mut Transaction<'_>,
    base: PathStart,
    way: &[String],
    parents: Parents<'_>,
) -> Result<Rc<Located>, Stop> {
    let folder = match transaction.sight().look_up(base, way, bits::ALL)? {
        Lookup::Found(folder) if folder.is_folder() => folder,
        Lookup::Found(_file) if way.is_empty() => {
            return Err(refuse_at(RejectionCode::NotAFolder, "the path begins at a file", 0));
        }
        Lookup::Found(_file) => return Err(path::not_a_folder(way, way.len().saturating_sub(1))),
        Lookup::Missing { at, .. } if !parents.recursive => {
            return Err(path::missing(RejectionCode::ParentNotFound, way, at));
        }
        Lookup::Missing { at, folder } => {
            let mut ids = parents.ids.iter();
            let mut folder = folder;
            lock::check_new_member(transaction, &folder)?;
            if let Some(name) = way.get(at).filter(|_| transaction.sight().reach.is_some())
                && name::member(transaction.state(), folder.entry, name, base.spelling(at))?
                    .is_some()
            {
                return Err(taken(name));
            }
            for (at, missing) in way.iter().enumerate().skip(at) {
                let entry = ids.next().ok_or_else(|| {
                    invalid("more folders are missing than the command has ids for")
                })?;
                let name = name::for_write(transaction, &folder, missing, base.spelling(at))?;
                let drawn = id(entry, "entry id")?;
                let entry = predecessor::folder_id(transaction, &folder, &name, drawn)?;
                folder = create_folder(transaction, &folder, &name, entry, 0)?;
            }
            folder
        }
        Lookup::NoBase => return Err(path::no_base(RejectionCode::ParentNotFound, base.entry)),
        Lookup::NotAFolder { at } => return Err(path::not_a_folder(way, at)),
    };
    let folder = Rc::new(folder);
    transaction.cache_folder(base, way, &folder);
    Ok(folder)
}

/// Returns the path's base entry as the destination. This is needed to write to a file that is
/// itself the root of a workspace or share.
fn base_as_target(transaction: &Transaction<'_>, base: EntryId) -> Result<Target, Stop> {
    if let Some(file) = path::locate_base(transaction.state(), base)?.filter(|it| !it.is_folder())
        && let Some((parent, name)) = file.place.clone()
        && let Some(folder) = path::locate(transaction.state(), parent)?
        && transaction.sight().shows(&file)?
    {
        return Ok(Target { folder: Rc::new(folder), name, existing: Some(file) });
    }
    if !transaction.sight().shows_id(base)? {
        return Err(path::no_base(RejectionCode::NotFound, base));
    }
    let detail = "the path refers to its base folder, which cannot be created or replaced";
    Err(refuse(RejectionCode::Root, detail))
}

fn taken(name: &str) -> Stop {
    refuse(RejectionCode::AlreadyExists, format!("an entry {name:?} already exists"))
}
