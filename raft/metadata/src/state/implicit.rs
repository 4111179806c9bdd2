//! Implicit folders, which exist only because S3 keys lead through them. To every other protocol
//! they are ordinary folders.
//!
//! Invariant: an implicit folder is removed only by the command that deletes its last member, so no
//! cleanup races with a write. It stays if anything is attached to it.

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use crate::keys::scope::TokenByScopeKey;
use crate::keys::{CurrentKey, EntryMetaKey, LockKey, NoteUserKey, StateKey, SumsKey};
use crate::level::Level;
use crate::state::access::root;
use crate::state::files::path::{self, Located};
use crate::state::files::{closed_name, lock, tree};
use crate::state::indexes::derived::GrantEffect;
use crate::state::past::bin_role;
use crate::state::read;
use crate::state::rejection::{Stop, invalid};
use crate::state::rights::by_entry;
use crate::state::transaction::Transaction;
use crate::store::{Direction, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Change, CurrentRecord, EntryPath};

/// The namespace of the note that holds the properties of a folder's key.
pub const KEY_NOTE: &str = "skep:s3";

/// Returns true if S3 shows an entry as a key. An empty folder must be one, or it would be unseen.
pub(crate) fn is_key(state: &dyn ReadState, current: &CurrentRecord) -> Result<bool, StateError> {
    Ok(!current.implicit || is_empty(state, read::stored_id(&current.entry, "an entry id")?)?)
}

fn is_empty(state: &dyn ReadState, folder: EntryId) -> Result<bool, StateError> {
    let sums = read::get(state, &SumsKey { folder })?.unwrap_or_default();
    Ok(sums.files == 0 && sums.folders == 0)
}

/// Returns true if a path leads into a recycle bin, such as that of a cell. No listing goes there.
pub(crate) fn is_unlisted(
    state: &dyn ReadState,
    path: Option<&EntryPath>,
    located: &Located,
) -> Result<bool, StateError> {
    let has_name = path.is_some_and(|path| bin_role::has_bin_name(&path.names));
    Ok(has_name && bin_role::is_within_bin(state, located)?)
}

/// Rejects a key that has just been written where it would never be listed.
pub(crate) fn check_listed(
    state: &dyn ReadState,
    path: Option<&EntryPath>,
    written: &Located,
) -> Result<(), Stop> {
    if is_unlisted(state, path, written)? {
        return Err(invalid("the key leads into a recycle bin"));
    }
    Ok(())
}

/// Marks those folders of a chain as implicit that the command has created with one of `new_ids`.
pub(crate) fn mark_new(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    new_ids: &[Bytes],
) -> Result<(), StateError> {
    let is_new = |folder: &&EntryId| new_ids.iter().any(|id| *id == folder.0.as_slice());
    chain.iter().skip(1).rev().take_while(is_new).try_for_each(|new| set(transaction, *new, true))
}

/// Sets the flag of a folder that has a parent. This is not a change that history or the feed show.
pub(crate) fn set(
    transaction: &mut Transaction<'_>,
    folder: EntryId,
    implicit: bool,
) -> Result<(), StateError> {
    let (_, place) = tree::by_id(transaction, folder)?;
    let key = CurrentKey::new(read::stored_id(&place.parent, "a parent id")?, &place.name);
    let current = read::expect(transaction.state(), &key)?;
    transaction.put(&key, &CurrentRecord { implicit, object_id: 0, is_null: false, ..current });
    Ok(())
}

/// The folders of a workspace that a share, a grant, a policy or a token's scope names. They
/// outlive their last key, because the next write would recreate them without those.
#[derive(Debug)]
pub struct NamedFolders<'a> {
    view: &'a SystemView,
    datasource: DatasourceId,
    workspace: RecordId,
}

impl<'a> NamedFolders<'a> {
    /// Prepares the lookups in a workspace.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn of(
        view: &'a SystemView,
        datasource: DatasourceId,
        workspace: RecordId,
    ) -> Result<Self, StateError> {
        Ok(Self { view, datasource, workspace })
    }

    /// Returns a key's parents, which are given from the deepest up, until the first named one.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn removable(
        &self,
        parents: impl Iterator<Item = Bytes>,
    ) -> Result<Vec<Bytes>, StateError> {
        let mut removable = Vec::new();
        for folder in parents {
            if self.contains(&folder)? {
                break;
            }
            removable.push(folder);
        }
        Ok(removable)
    }

    /// Returns true if a token or a key that was made at level 4 is limited to this folder.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn is_scope(&self, folder: &[u8]) -> Result<bool, StateError> {
        let entry = EntryId::try_from(folder).unwrap_or_default();
        has_rows::<TokenByScopeKey>(self.view.state(), entry)
    }

    /// Returns true if the deletion of an entry must leave a closed name.
    pub(crate) fn closes_name(&self, entry: &[u8]) -> Result<bool, StateError> {
        Ok(Level::of(self.view.state())? >= Level::FIVE
            && by_entry::is_restricted(self.view, entry)?)
    }

    pub(crate) fn contains(&self, folder: &[u8]) -> Result<bool, StateError> {
        for row in by_entry::rows_naming(self.view, GrantEffect::Gives, folder)? {
            if row?.workspace == self.workspace {
                return Ok(true);
            }
        }
        let entry = EntryId::try_from(folder).unwrap_or_default();
        Ok(self.view.is_root(self.datasource, entry)?
            || self.is_scope(folder)?
            || by_entry::is_restricted(self.view, folder)?)
    }
}

/// Deletes the empty implicit folders at the end of a chain, as far as they are in `removable`.
pub(crate) fn remove_emptied(
    transaction: &mut Transaction<'_>,
    chain: &[EntryId],
    removable: &[Bytes],
) -> Result<(), Stop> {
    for id in chain.iter().rev().take_while(|id| removable.contains(&tree::bytes_of(**id))) {
        let Some(folder) = path::locate(transaction.state(), *id)? else { break };
        if !folder.current.implicit || is_in_use(transaction, &folder)? {
            break;
        }
        match lock::check_removal(transaction, &folder) {
            // Nothing is destroyed, so the folder skips the recycle bin even in a share.
            Ok(()) => {
                closed_name::leave(transaction, &folder)?;
                tree::discard_duplicate(transaction, &folder, Change::Deleted)?;
            }
            Err(Stop::Refused(_)) => break,
            Err(failed) => return Err(failed),
        }
    }
    Ok(())
}

fn is_in_use(transaction: &Transaction<'_>, folder: &Located) -> Result<bool, StateError> {
    let state = transaction.state();
    Ok(tree::weight(transaction, folder)?.entries() > 1
        || has_rows::<EntryMetaKey>(state, folder.entry)?
        || has_rows::<NoteUserKey>(state, folder.entry)?
        || has_rows::<LockKey>(state, folder.entry)?
        || root::first_within(state, folder)?.is_some())
}

fn has_rows<K: StateKey + 'static>(state: &dyn ReadState, of: EntryId) -> Result<bool, StateError> {
    Ok(read::rows::<K>(state, &[&of], Direction::Forward).next().transpose()?.is_some())
}
