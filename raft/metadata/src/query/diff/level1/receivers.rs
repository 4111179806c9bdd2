//! Finds the current entries that a restore puts something into. The gateway looks up their shares.
//!
//! Invariant: the receivers of every listed difference are found. Those of unlisted ones are found
//! up to a limit, so that a restore in steps is usually refused before its first step.

use skep_placement::ids::EntryId;

use crate::keys::ByIdKey;
use crate::query::diff::{DiffWalk, LISTED_MAX, is_folder};
use crate::state::access::reach::BIN;
use crate::state::files::path::Located;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::CurrentRecord;

impl DiffWalk<'_> {
    /// Notes the entries that get contents or members if `was` returns to the current position.
    pub(in crate::query::diff) fn note_receivers(
        &mut self,
        was: &CurrentRecord,
        is: Option<&CurrentRecord>,
        moved: Option<&Located>,
    ) -> Result<(), StateError> {
        if self.is_full() && self.receivers.len() >= LISTED_MAX {
            return Ok(());
        }
        if let Some(is) = is.filter(|is| moved.is_none() && is.kind == was.kind) {
            if is_folder(was) {
                // Only its time differs. Its members are reported separately.
                if self.is_restored_in_place(was, is)? {
                    return Ok(());
                }
            } else if lineage::are_related(&was.entry, &is.entry) {
                self.receivers.insert(read::stored_id(&is.entry, "an entry id")?);
            }
        }
        let showing = moved.map_or(Ok(&[][..]), |moved| self.folders_showing(moved))?;
        let above = self.base_chain.iter().chain(self.stand_ins.iter().map(|(_, is)| is));
        self.receivers.extend(above.filter(|folder| !showing.contains(folder)));
        Ok(())
    }

    /// Returns the folders whose shares show an entry already. None do if it is in a recycle bin,
    /// or in a restricted folder that it is about to leave.
    fn folders_showing<'l>(&self, located: &'l Located) -> Result<&'l [EntryId], StateError> {
        for &entry in &located.chain {
            if self.leaves_restriction(entry)
                || read::get(self.sight.state, &ByIdKey { entry })?.is_some_and(|it| it.name == BIN)
            {
                return Ok(&[]);
            }
        }
        Ok(&located.chain)
    }

    /// Returns true if `folder` has a restriction that does not apply at the current position.
    fn leaves_restriction(&self, folder: EntryId) -> bool {
        self.restricted.as_ref().is_some_and(|all| all.contains(lineage::of(&folder.0)))
            && !self.base_chain.contains(&folder)
            && !self.stand_ins.iter().any(|(_, is)| *is == folder)
            && !self.former_chain.iter().any(|former| lineage::are_related(former, &folder.0))
    }
}
