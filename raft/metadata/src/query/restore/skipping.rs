//! Decides which entries a restore must leave alone, and reports them without naming hidden ones.

use skep_placement::ids::EntryId;

use super::{NewerEntry, PastName, RestorePlanner, id_of, path_in};
use crate::query::past;
use crate::state::files::path;
use crate::state::lineage;
use crate::state::past::bin_role;
use crate::state::past::last_place::LastPlace;
use crate::state::rights::bits;
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, EntryKind};

/// The maximum number of skipped entries that a plan names, and of characters in each path.
const NOTES_MAX: usize = 1_000;
const NOTED_PATH_CHARACTERS_MAX: usize = 250;

const CHANGED: &str = "it was changed during the restore";
const FORBIDDEN: &str = "you may not change it";

/// Formats a relative path for a report.
pub(in crate::query) fn noted_path(path: &str) -> String {
    format!("./{path:.NOTED_PATH_CHARACTERS_MAX$}")
}

impl RestorePlanner<'_> {
    /// Returns the reason why an entry cannot return, if there is one.
    pub(super) fn obstacle(
        &self,
        past: &PastName<'_>,
        last: &LastPlace,
        is_in_place: bool,
    ) -> Result<Option<&'static str>, StateError> {
        let is_reverted = !self.has_same_content(&past.was, &last.located.current)?;
        let lacks = |trail: &super::Trail, needs| self.query.checks_rights && !trail.allows(needs);
        if self.is_changed(last) {
            return Ok(Some(CHANGED));
        }
        if (is_in_place || is_reverted) && lacks(&past.trail, bits::CHANGE) {
            return Ok(Some(FORBIDDEN));
        }
        if is_reverted
            && let Some(version) = self.version_of(&past.was)?
            && !self.sight.shows_version(last.located.entry, &version)?
        {
            return Ok(Some("its past is hidden from you"));
        }
        if is_in_place {
            return Ok(None);
        }
        if lacks(&past.folder.trail, bits::ADD) || !self.may_move(last)? {
            return Ok(Some(FORBIDDEN));
        }
        if let Some(is) = &past.is
            && let Some(other) = LastPlace::of(self.sight.state, id_of(is)?)?
            && (is.is_bin(past.name) || self.is_changed(&other) || !self.may_move(&other)?)
        {
            return Ok(Some("the entry that has its name must stay"));
        }
        Ok(None)
    }

    /// Returns the place of a newer entry if it is to be recycled.
    pub(super) fn removable(
        &mut self,
        newer: &NewerEntry,
    ) -> Result<Option<LastPlace>, StateError> {
        let (state, entry) = (self.sight.state, newer.entry);
        if self.kept.contains(&entry) || !self.sight.last_trail(entry)?.allows(bits::READ) {
            return Ok(None);
        }
        let Some(last) = LastPlace::of(state, entry)? else { return Ok(None) };
        let why = if self.spared.contains(&entry) && newer.is_in_the_way {
            "it is or holds something that cannot return, and stays under a numbered name"
        } else if self.spared.contains(&entry) {
            "it is or holds something that cannot return"
        } else if self.is_changed(&last) || self.holds_later_entry(entry)? {
            CHANGED
        } else if self.may_move(&last)? {
            return Ok(Some(last));
        } else {
            FORBIDDEN
        };
        self.report(&path_in(newer.folder.as_ref(), &newer.name), why);
        Ok(None)
    }

    pub(super) fn skip(&mut self, past: &PastName<'_>, why: &str) -> Result<(), StateError> {
        self.report(&past.folder.path_of(past.name), why);
        self.spare(past)
    }

    /// Skips an entry whose past the caller may not see. It counts only if it was visible then.
    pub(super) fn skip_hidden(
        &mut self,
        past: &PastName<'_>,
        is_in_place: bool,
    ) -> Result<(), StateError> {
        let then =
            self.sight.former_member(&past.folder.trail, past.name, &past.was, self.query.at)?;
        if !is_in_place && then.allows(bits::READ) && !past.folder.is_bin {
            let folder = past.folder.names.clone().unwrap_or_default();
            self.report(&folder, "an entry has gone from there to a place outside your view");
        }
        self.spare(past)
    }

    pub(super) fn report(&mut self, names: &[String], why: &str) {
        self.plan.skipped += 1;
        if self.plan.skipped_notes.len() < NOTES_MAX {
            self.plan.skipped_notes.push(format!("{}: {why}", noted_path(&names.join("/"))));
        }
    }

    /// Keeps a skipped entry, its former descendants and the entry at its name from being removed.
    fn spare(&mut self, past: &PastName<'_>) -> Result<(), StateError> {
        let state = self.sight.state;
        self.kept.insert(id_of(&past.was)?);
        self.kept.extend(past.is.as_ref().map(id_of).transpose()?);
        let mut open = Vec::from_iter(self.spare_one(&past.was)?);
        while let Some(folder) = open.pop() {
            for row in past::members(state, folder, "", self.query.at) {
                open.extend(self.spare_one(&row?.1)?);
            }
        }
        Ok(())
    }

    /// Spares an entry, also if it has come back from another datasource with a new id. Returns its
    /// id if it is a folder whose members may be elsewhere.
    fn spare_one(&mut self, was: &CurrentRecord) -> Result<Option<EntryId>, StateError> {
        let (state, entry, mut is_in_tree) = (self.sight.state, id_of(was)?, false);
        for row in lineage::relatives(state, entry) {
            if let Some(located) = path::locate(state, row?.0.entry)? {
                is_in_tree |= located.entry == entry;
                self.spared.extend(located.chain_with_self());
            }
        }
        let is_whole =
            was.kind() == EntryKind::File || (is_in_tree && !self.has_changed_below(was)?);
        Ok((!is_whole).then_some(entry))
    }

    /// Returns true if somebody has changed an entry since the restore began.
    fn is_changed(&self, last: &LastPlace) -> bool {
        let changed_at = last.located.current.changed_at.max(last.unlinked_at);
        (1..changed_at).contains(&self.query.began_at)
            && last.records.first().is_some_and(|own| own.set_aside_at != changed_at)
    }

    /// Returns true if something was written below a folder since the restore began. Its ETag
    /// cannot tell, because the restore itself may have fetched entries from it.
    fn holds_later_entry(&self, folder: EntryId) -> Result<bool, StateError> {
        let (state, began_at, mut open) = (self.sight.state, self.query.began_at, vec![folder]);
        while let Some(folder) = open.pop() {
            if past::as_now(state, folder, began_at)?.is_some() {
                continue;
            }
            for row in past::members(state, folder, "", 0) {
                let (_, member) = row?;
                if member.changed_at > began_at {
                    return Ok(true);
                } else if member.kind() == EntryKind::Folder {
                    open.push(id_of(&member)?);
                }
            }
        }
        Ok(false)
    }

    /// Returns false if the caller may not take an entry, or something in it, from its place.
    fn may_move(&self, last: &LastPlace) -> Result<bool, StateError> {
        let (sight, needs, located) = (self.sight, bits::READ | bits::REMOVE, &last.located);
        if !self.query.checks_rights {
            return Ok(true);
        }
        if !sight.last_trail(located.entry)?.allows(needs)
            || bin_role::is_bin(sight.state, located)?
        {
            return Ok(false);
        }
        for named in sight.rows_without(needs).filter(|_| located.is_folder()) {
            for inner in lineage::index::below(sight.state, named, |it| it == located.entry)? {
                let inner = inner?;
                if LastPlace::of(sight.state, inner)?
                    .is_some_and(|it| it.located.is_within(located.entry))
                    && !sight.last_trail(inner)?.allows(needs)
                {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}
