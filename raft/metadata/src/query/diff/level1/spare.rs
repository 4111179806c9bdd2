//! Finds the entries that a restore must not delete (must *spare*). If the user may not see what a
//! name referred to in the past, the restore cannot tell whether the entry is new, so it leaves the
//! entry alone.

use skep_placement::ids::EntryId;

use crate::query::diff::{DiffWalk, LISTED_MAX, is_folder};
use crate::query::past;
use crate::state::files::path;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::CurrentRecord;

impl DiffWalk<'_> {
    /// Handles a name whose former entry `was` is hidden from the caller. Spares `is`, the entry
    /// that has the name now. Also spares `was` and its former descendants wherever they are now,
    /// and any entries that were recreated from them.
    pub(in crate::query::diff) fn spare(
        &mut self,
        was: &CurrentRecord,
        is: Option<&CurrentRecord>,
    ) -> Result<(), StateError> {
        let state = self.sight.state;
        let is = is.map(|is| read::stored_id::<EntryId>(&is.entry, "an entry id")).transpose()?;
        if self.spared.len() <= LISTED_MAX {
            self.spared.extend(is);
        }
        let mut open = Vec::from_iter(self.spare_lineage(was, is)?);
        while let Some(folder) = open.pop() {
            let is_in_tree =
                path::locate(state, folder)?.is_some_and(|it| it.is_within(EntryId::ROOT));
            if is_in_tree && past::as_now(state, folder, self.at)?.is_some() {
                continue;
            }
            for row in past::members(state, folder, "", self.at) {
                open.extend(self.spare_lineage(&row?.1, is)?);
            }
        }
        Ok(())
    }

    /// Spares the visible entries outside `kept` that are `was` or have its [`lineage`], and the
    /// folders above them. Returns the id of `was` if it is a folder whose members must be examined
    /// too.
    fn spare_lineage(
        &mut self,
        was: &CurrentRecord,
        kept: Option<EntryId>,
    ) -> Result<Option<EntryId>, StateError> {
        if self.spared.len() > LISTED_MAX {
            return Ok(None);
        }
        let (state, root) = (self.sight.state, self.root);
        let entry: EntryId = read::stored_id(&was.entry, "an entry id")?;
        for row in lineage::relatives(state, entry) {
            if let Some(located) = path::locate(state, row?.0.entry)?
                && !kept.is_some_and(|kept| located.is_within(kept))
                && self.sight.shows(&located)?
            {
                let chain = located.chain_with_self().into_iter();
                self.spared.extend(chain.skip_while(|above| *above != root).skip(1));
            }
        }
        Ok(is_folder(was).then_some(entry))
    }
}
