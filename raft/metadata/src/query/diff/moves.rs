//! Finds the entries that a restore can move back, so that they keep their ids and versions.
//!
//! Invariant: nothing that may have been written in a restricted folder is moved out of it.

use skep_placement::ids::EntryId;

use super::{DiffWalk, is_folder};
use crate::keys::ByIdKey;
use crate::query::past;
use crate::state::path::{self, Located};
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::CurrentRecord;

impl DiffWalk<'_> {
    /// Returns an entry's current location if it is within the compared subtree, and can be moved
    /// back from there. A file only qualifies if its version is unchanged.
    pub(super) fn moved_to(&self, was: &CurrentRecord) -> Result<Option<Located>, StateError> {
        let (state, entry) = (self.sight.state, read::stored_id(&was.entry, "an entry id")?);
        let located = path::locate(state, entry)?.filter(|it| it.chain.contains(&self.root));
        let Some(located) = located else { return Ok(None) };
        let can_move = if is_folder(was) {
            past::as_now(state, entry, self.at)?.is_some() || !self.would_uncover(&located)?
        } else {
            located.current.version == was.version
        };
        Ok(can_move.then_some(located))
    }

    /// Returns true if an entry is in a restricted folder, or was deleted from one, and was not in
    /// that folder at the instant.
    fn would_uncover(&self, located: &Located) -> Result<bool, StateError> {
        let Some(restricted) = &self.restricted else { return Ok(false) };
        let is_left = |folder: &[u8]| {
            restricted.contains(lineage::of(folder))
                && !self.former_chain.iter().any(|former| lineage::are_related(former, folder))
        };
        for entry in self.below_root(&located.chain_with_self()) {
            let record = read::get(self.sight.state, &ByIdKey { entry })?.unwrap_or_default();
            if is_left(&entry.0) || record.recycled_from.iter().any(|folder| is_left(folder)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the part of a chain that is below the compared folder.
    pub(super) fn below_root(&self, chain: &[EntryId]) -> Vec<EntryId> {
        chain.iter().copied().skip_while(|folder| *folder != self.root).skip(1).collect()
    }
}
