//! Compares each changed folder with its own past, wherever it is now.

use std::rc::Rc;

use skep_placement::ids::EntryId;

use super::{NewerEntry, PastFolder, PastName, RestorePlanner, id_of};
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::query::past::{self, NameState};
use crate::state::files::path;
use crate::state::past::last_place::LastPlace;
use crate::state::read;
use crate::state::rights::bits;
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, EntryKind, RestoreStep, ReturnEntry, VersionRecord};

impl RestorePlanner<'_> {
    pub(super) fn compare(&mut self, folder: &PastFolder) -> Result<(), StateError> {
        let (state, at) = (self.sight.state, self.query.at);
        for row in past::names(state, folder.entry, "") {
            let (name, row) = row?;
            self.plan.looked_at += 1;
            let (was, mut is) = match row {
                NameState::Gone(gone) if gone.since <= at => continue,
                NameState::Gone(_) => (past::member(state, folder.entry, &name, at)?, None),
                NameState::Current(is) if is.changed_at <= at => (Some(is.clone()), Some(is)),
                NameState::Current(is) => (past::member(state, folder.entry, &name, at)?, Some(is)),
            };
            if folder.into != folder.entry {
                is = read::get(state, &CurrentKey::new(folder.into, &name))?;
            }
            self.note_newer(folder, &name, was.as_ref(), is.as_ref())?;
            // The workspace's own bin stays as it is, unless it is the restored path.
            let Some(was) = was.filter(|was| folder.into != self.root || !was.is_bin(&name)) else {
                continue;
            };
            if is.as_ref() != Some(&was) || self.needs_visit(&was)? {
                let trail = self.sight.member_at(&folder.trail, &name, &was, at)?;
                self.bring_back(PastName { folder, name: &name, was, is, trail })?;
            }
        }
        Ok(())
    }

    /// Notes `is` if it did not have this name. Neither a bin nor anything in one is removed.
    pub(super) fn note_newer(
        &mut self,
        folder: &PastFolder,
        name: &str,
        was: Option<&CurrentRecord>,
        is: Option<&CurrentRecord>,
    ) -> Result<(), StateError> {
        if let Some(is) = is.filter(|is| was.is_none_or(|was| was.entry != is.entry))
            && !folder.is_bin
            && !is.is_bin(name)
        {
            let (entry, folder, name) = (id_of(is)?, folder.names.clone(), name.to_owned());
            self.newer.push(NewerEntry {
                entry,
                folder,
                name,
                after: self.plan.total,
                is_in_the_way: was.is_some(),
            });
        }
        Ok(())
    }

    /// Plans the return of one entry, and queues its members.
    pub(super) fn bring_back(&mut self, past: PastName<'_>) -> Result<(), StateError> {
        let entry = id_of(&past.was)?;
        let is_in_place = past.is.as_ref().is_some_and(|is| is.entry == past.was.entry);
        if !past.trail.allows(bits::READ) {
            return self.skip_hidden(&past, is_in_place);
        }
        if past.was.kind() == EntryKind::File && self.incomplete.contains(&entry) {
            return self.skip_missing(&past, is_in_place);
        }
        if let Some(bin) =
            past.is.as_ref().filter(|is| is.is_bin(past.name) && past.was.can_be_bin())
        {
            let into = id_of(bin)?;
            return self.queue(past, into);
        }
        if let Some(is) = past.is.as_ref().filter(|_| is_in_place)
            && is.mtime == past.was.mtime
            && self.has_same_content(&past.was, is)?
        {
            return self.queue(past, entry);
        }
        let last = LastPlace::of(self.sight.state, entry)?;
        let Some(last) = last.filter(|it| entry == self.root || it.above.contains(&self.root))
        else {
            self.plan.is_elsewhere |= past.folder.names.is_none();
            return self.skip(&past, "it has left the workspace");
        };
        if past.folder.is_bin && !last.is_deleted() {
            return Ok(());
        }
        self.plan.is_elsewhere |= past.folder.names.is_none() && !is_in_place && !last.is_deleted();
        if self.lacks_content(&past, &last)? {
            return self.skip_missing(&past, is_in_place);
        }
        match self.obstacle(&past, &last, is_in_place)? {
            None => {
                if !is_in_place && !self.leave_purged_behind(&past, &last)? {
                    return self.skip_missing(&past, is_in_place);
                }
                self.add_return(&past, &last, is_in_place)?;
            }
            Some(why) if is_in_place => self.report(&past.folder.path_of(past.name), why),
            Some(why) => return self.skip(&past, why),
        }
        self.queue(past, entry)
    }

    fn add_return(
        &mut self,
        past: &PastName<'_>,
        last: &LastPlace,
        is_in_place: bool,
    ) -> Result<(), StateError> {
        let is_reverted = !self.has_same_content(&past.was, &last.located.current)?;
        let is_unlinked = last.unlinked_at != 0 && !is_in_place;
        self.plan.has_withheld |=
            (is_reverted || is_unlinked) && !past.trail.allows(bits::DOWNLOAD);
        let is_listed = self.returns.len() < self.limit();
        if is_listed || self.readers.has_room() {
            if is_reverted {
                self.readers.note_content(self.sight.state, past.folder, last, self.query.at)?;
            } else if last.is_deleted() {
                self.readers.note_surroundings(
                    self.sight.state,
                    past.folder,
                    last,
                    self.query.at,
                )?;
            }
            if !is_in_place {
                self.readers.note_move(past, last)?;
            }
        }
        if is_listed {
            let is_rewritten = last.records.iter().any(|it| it.shares_ended_at > self.query.at);
            self.plan.rewritten += u64::from(is_rewritten);
            let back = ReturnEntry {
                path: Some(path::of_id(last.located.entry)),
                to: (!is_in_place).then(|| self.address_of(past)),
                of_version: if is_reverted {
                    past.was.version.clone()
                } else {
                    bytes::Bytes::new()
                },
                mtime: past.was.mtime,
                with_hidden: self.query.with_hidden,
                ..ReturnEntry::default()
            };
            let is_undeletion = !is_in_place && last.is_deleted();
            self.returns.push(RestoreStep {
                back: Some(back),
                is_undeletion,
                ..RestoreStep::default()
            });
        }
        self.kept.extend((!is_in_place).then_some(last.located.entry));
        self.plan.total += 1;
        Ok(())
    }

    /// Queues the members of a changed folder. A folder in a bin stays as it was deleted.
    fn queue(&mut self, past: PastName<'_>, into: EntryId) -> Result<(), StateError> {
        let entry = id_of(&past.was)?;
        if !past.folder.is_bin && (entry != into || self.needs_visit(&past.was)?) {
            self.open.push(PastFolder {
                entry,
                into,
                trail: past.trail,
                chain: past.folder.chain.iter().copied().chain([into]).collect(),
                names: Some(Rc::new(past.folder.path_of(past.name))),
                is_bin: past.was.is_bin(past.name),
            });
        }
        Ok(())
    }

    /// Returns true if an entry may differ from its past, even if its own record is the same.
    fn needs_visit(&self, was: &CurrentRecord) -> Result<bool, StateError> {
        Ok(self.incomplete.contains(&id_of(was)?) || self.has_changed_below(was)?)
    }

    pub(super) fn has_changed_below(&self, was: &CurrentRecord) -> Result<bool, StateError> {
        Ok(was.kind() == EntryKind::Folder
            && past::as_now(self.sight.state, id_of(was)?, self.query.at)?.is_none())
    }

    /// Compares two records of one entry. A folder has no content, so the result is true for it.
    pub(super) fn has_same_content(
        &self,
        was: &CurrentRecord,
        is: &CurrentRecord,
    ) -> Result<bool, StateError> {
        if was.version == is.version {
            return Ok(true);
        } else if !was.blake3.is_empty() {
            return Ok(was.blake3 == is.blake3);
        }
        let both = self.version_of(was)?.zip(self.version_of(is)?);
        Ok(both.is_some_and(|(was, is)| was.content == is.content))
    }

    pub(super) fn version_of(
        &self,
        file: &CurrentRecord,
    ) -> Result<Option<VersionRecord>, StateError> {
        let key = VersionKey { entry: id_of(file)?, number: Descending(file.version_number) };
        read::get(self.sight.state, &key)
    }
}
