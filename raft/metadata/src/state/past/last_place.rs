//! Finds an entry by its id, even if it was deleted permanently. Its rows last as long as the
//! history.

use skep_placement::ids::EntryId;

use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::state::files::path::Located;
use crate::state::files::tree;
use crate::state::past::bin_role;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord};

/// The place where an entry is, or where it was when it was deleted permanently.
pub(crate) struct LastPlace {
    /// The entry. A permanently deleted one, or such a folder above it, counts as a root.
    pub(crate) located: Located,
    /// All its ancestors, from the top down.
    pub(crate) above: Vec<EntryId>,
    /// The records of the entry and of its ancestors, from the bottom up.
    pub(crate) records: Vec<ByIdRecord>,
    /// The stamp of the permanent deletion, or 0.
    pub(crate) unlinked_at: u64,
}

impl LastPlace {
    /// Returns `None` if the entry's rows are gone, or if it is a root.
    pub(crate) fn of(state: &dyn ReadState, entry: EntryId) -> Result<Option<Self>, StateError> {
        let records = bin_role::records_upward(state, entry)?;
        let parents = records.iter().filter_map(|it| EntryId::try_from(it.parent.as_ref()).ok());
        let above: Vec<EntryId> = parents.rev().collect();
        let (Some(own), Some(&parent)) = (records.first(), above.last()) else { return Ok(None) };
        let linked = records.iter().take_while(|it| it.unlinked_at == 0).count();
        let chain = above.iter().copied().skip(above.len().saturating_sub(linked)).collect();
        let located = if linked == 0 {
            Located {
                entry,
                kind: own.kind(),
                place: None,
                current: last_record(state, entry, own)?,
                chain,
            }
        } else {
            Located::linked(
                parent,
                &own.name,
                read::expect(state, &CurrentKey::new(parent, &own.name))?,
                chain,
            )?
        };
        let unlinked_at = records.get(linked).map_or(0, |it| it.unlinked_at);
        Ok(Some(Self { located, above, records, unlinked_at }))
    }

    /// Returns true if the entry is in a recycle bin, or was deleted permanently.
    pub(crate) fn is_deleted(&self) -> bool {
        self.unlinked_at != 0 || self.records.iter().skip(1).any(ByIdRecord::is_bin)
    }
}

/// Rebuilds the record of an unlinked entry. A file's has no version if that was purged or hidden.
fn last_record(
    state: &dyn ReadState,
    entry: EntryId,
    own: &ByIdRecord,
) -> Result<CurrentRecord, StateError> {
    let version = read::get(state, &VersionKey { entry, number: Descending(own.last_version) })?;
    let version = version.filter(|version| !version.is_hidden());
    Ok(CurrentRecord {
        kind: own.kind,
        bin_role: own.bin_role,
        ..tree::current_of(entry, &version.unwrap_or_default(), own.unlinked_at)
    })
}
