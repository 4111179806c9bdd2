//! Collects the entries through which a restore could give anything new readers. The gateway looks
//! up their shares and restrictions, and asks for consent.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::{PastFolder, PastName, id_of};
use crate::keys::CurrentKey;
use crate::state::access::reach::former_places;
use crate::state::files::tree::bytes_of;
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{RestorePlan, RestoredName};

/// The fields of the same names in a [`RestorePlan`].
#[derive(Default)]
pub(super) struct ReaderChanges {
    receivers: BTreeSet<EntryId>,
    left: BTreeSet<EntryId>,
    entered: BTreeSet<EntryId>,
    changes_paths: bool,
    changes_notes: bool,
    renamed: Vec<RestoredName>,
}

impl ReaderChanges {
    /// Returns true if unlisted steps still count, so that the question comes before the first one.
    pub(super) fn has_room(&self) -> bool {
        self.receivers.len() + self.left.len() + self.entered.len() < 3 * limits::BATCH_STEPS_MAX
    }

    /// Notes that a file gets the content that it had at the stamp `at`.
    pub(super) fn note_content(
        &mut self,
        state: &dyn ReadState,
        folder: &PastFolder,
        last: &LastPlace,
        at: u64,
    ) -> Result<(), StateError> {
        self.receivers.extend(folder.chain.iter().copied().chain([last.located.entry]));
        self.changes_notes |= last.records.first().is_some_and(|own| own.notes_changed_at > at);
        self.note_surroundings(state, folder, last, at)
    }

    /// Notes how the folders above an entry have changed since `at`, when it last showed what it is
    /// about to show again. Nobody moves those folders back, so the steps do not tell.
    pub(super) fn note_surroundings(
        &mut self,
        state: &dyn ReadState,
        folder: &PastFolder,
        last: &LastPlace,
        at: u64,
    ) -> Result<(), StateError> {
        if folder.is_bin {
            return Ok(());
        }
        let to = &folder.chain;
        let lacks = |chain: &[EntryId], folder: &EntryId| {
            !chain.iter().any(|other| lineage::are_related(&other.0, &folder.0))
        };
        for then in former_places::chains_since(state, (last.located.entry, &last.above), at)? {
            self.entered.extend(to.iter().filter(|it| !then.contains(it)));
            self.left.extend(then.iter().filter(|it| lacks(to, it)));
        }
        for above in last.records.iter().skip(1).filter(|it| !it.is_bin()) {
            let Ok(parent) = EntryId::try_from(above.parent.as_ref()) else { continue };
            // A folder's own record changes when it is renamed or moved, but not with its members.
            self.changes_paths = self.changes_paths
                || read::get(state, &CurrentKey::new(parent, &above.name))?
                    .is_some_and(|current| current.changed_at > at);
        }
        Ok(())
    }

    /// Notes that an entry returns from elsewhere. A deleted one counts as being where it was.
    pub(super) fn note_move(
        &mut self,
        past: &PastName<'_>,
        last: &LastPlace,
    ) -> Result<(), StateError> {
        // In a bin, an entry keeps the restrictions of every place that it comes from.
        if past.folder.is_bin {
            return Ok(());
        }
        let (to, is_deleted) = (&past.folder.chain, last.is_deleted());
        let origins = last.records.iter().flat_map(|record| record.places().origin().folders);
        let mut from: BTreeSet<_> =
            origins.filter_map(|id| EntryId::try_from(id.as_ref()).ok()).collect();
        from.extend(&last.above);
        for (folder, record) in last.above.iter().rev().zip(last.records.iter().skip(1)) {
            if record.is_bin() {
                from.remove(folder);
            }
        }
        self.receivers.extend(to.iter().filter(|it| is_deleted || !from.contains(*it)));
        // If its folder has moved since the deletion, older shares have never shown it.
        let deleted_at =
            last.records.iter().map(|it| it.deleted_at).fold(last.unlinked_at, u64::max);
        let mut folders = last.records.iter().skip(1);
        let is_unseen = is_deleted && folders.any(|it| it.places().has_moved_since(deleted_at));
        self.entered.extend(to.iter().filter(|it| is_unseen || !from.contains(*it)));
        self.left.extend(
            from.iter().filter(|it| !to.iter().any(|to| lineage::are_related(&to.0, &it.0))),
        );
        let displaced =
            past.is.as_ref().filter(|is| !lineage::are_related(&is.entry, &past.was.entry));
        self.left.extend(displaced.map(id_of).transpose()?);
        let has_name = last.records.first().is_some_and(|own| {
            own.name == past.name || own.places().name_before_bin() == Some(past.name)
        });
        if !has_name
            && self.renamed.len() < limits::RESTORED_NAMES_MAX
            && let Some(own) = last.records.first()
        {
            let last = own.places().name_before_bin().unwrap_or(&own.name).to_owned();
            self.renamed.push(RestoredName { last, restored: past.name.to_owned() });
        }
        self.changes_paths |= !has_name || from != to.iter().copied().collect::<BTreeSet<_>>();
        Ok(())
    }

    /// Notes that the past returns under another path, with the entry's old and new names.
    pub(super) fn note_new_path(&mut self, names: Option<(String, String)>) {
        self.changes_paths = true;
        let changed = names.filter(|(last, restored)| last != restored);
        self.renamed.extend(changed.map(|(last, restored)| RestoredName { last, restored }));
    }

    pub(super) fn put_into(self, plan: RestorePlan) -> RestorePlan {
        let [receivers, left, entered] = [self.receivers, self.left, self.entered]
            .map(|ids| ids.into_iter().map(bytes_of).collect::<Vec<_>>());
        RestorePlan {
            receivers,
            left,
            entered,
            changes_paths: self.changes_paths,
            changes_notes: self.changes_notes,
            renamed: self.renamed,
            ..plan
        }
    }
}
