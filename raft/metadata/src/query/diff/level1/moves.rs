//! Finds the entries that a restore can move back, so that they keep their ids and versions.
//!
//! Invariant: a restore gives no new readers to contents that were written after the instant. A
//! changed file is never moved back. A changed folder is moved back only if it thereby enters no
//! folder, since any folder may have readers of its own, and leaves no restricted one. Otherwise
//! it is recreated, and only its unchanged members are moved. This holds after each step.
//!
//! A folder in a recycle bin counts as being where it was deleted from, provided that the shares
//! which will show it have shown all of it before: it is unchanged since its deletion, none of
//! them is younger than that, and no folder above it has moved since. The caller must also be
//! allowed to remove all of it.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, CurrentKey};
use crate::query::diff::{DiffWalk, is_folder};
use crate::query::past;
use crate::state::access::reach::BIN;
use crate::state::files::path::{self, Located};
use crate::state::past::bin_role;
use crate::state::rights::bits;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::CurrentRecord;

impl DiffWalk<'_> {
    /// Returns an entry's current location if it is within the compared subtree, and can be moved
    /// back from there. A file only qualifies if its version is unchanged.
    pub(in crate::query::diff) fn moved_to(
        &self,
        was: &CurrentRecord,
    ) -> Result<Option<Located>, StateError> {
        let (state, entry) = (self.sight.state, read::stored_id(&was.entry, "an entry id")?);
        let located = path::locate(state, entry)?.filter(|it| it.chain.contains(&self.root));
        let Some(located) = located else { return Ok(None) };
        // A recycle bin is recreated instead, and its members are moved.
        if bin_role::is_bin(state, &located)? {
            return Ok(None);
        }
        let can_move = if is_folder(was) {
            past::as_now(state, entry, self.at)?.is_some() || !self.would_uncover(&located)?
        } else {
            located.current.version == was.version
        };
        Ok(can_move.then_some(located))
    }

    /// Returns true if more people may be able to read a folder after it is moved back to the
    /// current position.
    fn would_uncover(&self, located: &Located) -> Result<bool, StateError> {
        let Some(restricted) = &self.restricted else { return Ok(false) };
        let around = self.folders_around(located)?;
        if self.is_covered_by_bin(located, &around)? {
            return Ok(true);
        }
        let is_entered = |former: &Bytes| {
            let mut stand_ins = self.stand_ins.iter().filter(|(was, _)| former[..] == was.0);
            !EntryId::try_from(former.as_ref()).is_ok_and(|former| around.contains(&former))
                && !stand_ins.any(|(_, is)| around.contains(is))
        };
        if self.former_chain.iter().any(is_entered) {
            return Ok(true);
        }
        let is_left = |folder: &EntryId| {
            !self.former_chain.iter().any(|former| lineage::are_related(former, &folder.0))
                && !self.stand_ins.iter().any(|(_, is)| is == folder)
        };
        for entry in around.into_iter().filter(is_left) {
            let record = read::get(self.sight.state, &ByIdKey { entry })?.unwrap_or_default();
            // If this ancestor has itself moved since the instant, an earlier step of the restore
            // may move it back, with the entry inside. Return true in that case, so that the result
            // does not depend on which steps have already run.
            let has_moved = record.places().has_moved_since(self.at);
            if has_moved || restricted.contains(lineage::of(&entry.0)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns true if a folder is in a recycle bin, and may hold something that the shares of its
    /// former place have never shown, or that the caller may not take out.
    fn is_covered_by_bin(
        &self,
        located: &Located,
        around: &BTreeSet<EntryId>,
    ) -> Result<bool, StateError> {
        let state = self.sight.state;
        let record_of = |entry| read::get(state, &ByIdKey { entry }).map(Option::unwrap_or_default);
        let Some(deleted_at) = self.deleted_at(located)? else { return Ok(false) };
        // A move may have brought the bin into a share that is older than the deletion.
        for folder in &located.chain {
            if record_of(*folder)?.places().has_moved_since(deleted_at) {
                return Ok(true);
            }
        }
        // If it has passed through several bins, only the time of its last deletion is known.
        let mut bins = 0;
        for folder in around {
            bins += usize::from(record_of(*folder)?.name.starts_with(BIN));
        }
        Ok(bins > 1
            || deleted_at <= self.shared_at
            || past::as_now(state, located.entry, deleted_at)?.is_none()
            || !self.is_removable(located)?)
    }

    /// Returns the time at which an entry was deleted, or `None` if it is in no recycle bin. The
    /// time is 0 if it was moved into the bin instead.
    pub(in crate::query::diff) fn deleted_at(
        &self,
        located: &Located,
    ) -> Result<Option<u64>, StateError> {
        let state = self.sight.state;
        let record_of = |entry| read::get(state, &ByIdKey { entry }).map(Option::unwrap_or_default);
        let chain = self.below_root(&located.chain_with_self());
        for (folder, member) in chain.iter().zip(chain.iter().skip(1)).rev() {
            if record_of(*folder)?.name == BIN {
                return Ok(Some(record_of(*member)?.deleted_at));
            }
        }
        Ok(None)
    }

    /// Returns false if a row or a rule may keep the caller from removing all of a folder. The
    /// default rights do not count, because an unrestricted caller compares with read rights only.
    fn is_removable(&self, folder: &Located) -> Result<bool, StateError> {
        let (sight, needs) = (self.sight, bits::READ | bits::REMOVE);
        let is_named =
            sight.rows_without(needs).any(|it| lineage::are_related(&it.0, &folder.entry.0));
        Ok(!(sight.has_entry_rule_on(needs)
            || (is_named && !sight.trail(folder)?.allows(needs))
            || sight.withholds_below(folder.entry, needs)?))
    }

    /// Returns an entry, its ancestors below the compared folder, and the folders that any of them
    /// was deleted from if it is in a recycle bin.
    fn folders_around(&self, located: &Located) -> Result<BTreeSet<EntryId>, StateError> {
        let mut around = BTreeSet::new();
        for entry in self.below_root(&located.chain_with_self()) {
            let record = read::get(self.sight.state, &ByIdKey { entry })?.unwrap_or_default();
            for folder in record.places().origin().folders.iter().filter(|id| !id.is_empty()) {
                around.insert(read::stored_id::<EntryId>(folder, "an entry id")?);
            }
            around.insert(entry);
        }
        Ok(around)
    }

    /// Notes if a restricted entry has since taken the name of `was` in `folder`, which the restore
    /// recreates. The name would lose its restriction in the new folder.
    pub(in crate::query::diff) fn note_restricted_replacement(
        &mut self,
        folder: EntryId,
        name: &str,
        was: &CurrentRecord,
    ) -> Result<(), StateError> {
        let state = self.sight.state;
        if self.restricted.as_ref().is_some_and(|restricted| !restricted.is_empty())
            && let Some(is) = read::get(state, &CurrentKey::new(folder, name))?
            && !lineage::are_related(&was.entry, &is.entry)
            && path::locate(state, folder)?.is_some_and(|it| it.is_within(self.root))
        {
            self.note_if_replaced(&is.entry, was);
        }
        Ok(())
    }

    /// Returns the part of a chain that is below the compared folder.
    pub(in crate::query::diff) fn below_root(&self, chain: &[EntryId]) -> Vec<EntryId> {
        chain.iter().copied().skip_while(|folder| *folder != self.root).skip(1).collect()
    }
}
