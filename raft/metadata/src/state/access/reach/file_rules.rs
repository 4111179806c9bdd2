//! Applies the security rules that test a file's name, path, size, time or notes.
//!
//! Invariant: if a move added a file's content to another file as a new version, and put the source
//! file in a recycle bin, then the rules that match the other file also apply to the recycled one.
//! Otherwise the same content could be read from the bin.

use super::{Sight, Trail};
use crate::keys::ByIdKey;
use crate::state::files::path::Located;
use crate::state::files::tree::bytes_of;
use crate::state::rights::{bits, entry_rules};
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, EntryKind, VersionRecord};

impl Sight<'_> {
    /// Returns true if the caller may read a file with the size and time of one of its versions.
    pub(crate) fn shows_with(
        &self,
        file: &Located,
        version: &VersionRecord,
    ) -> Result<bool, StateError> {
        let mut then = file.clone();
        then.current.size = version.size;
        then.current.mtime = version.mtime;
        self.shows(&then)
    }

    /// Returns true if a rule hides an old version of a file. Older ones may still be visible.
    pub(crate) fn hides_by_rule(
        &self,
        file: &Located,
        version: &VersionRecord,
    ) -> Result<bool, StateError> {
        Ok(self.has_entry_rule_on(bits::READ)
            && version.version != file.current.version
            && !self.shows_with(file, version)?)
    }

    /// Returns the rights that rules on the properties of files take away from one file.
    pub(super) fn denied_by_rules(
        &self,
        trail: &Trail,
        name: &str,
        current: &CurrentRecord,
    ) -> Result<u32, StateError> {
        let mut denied = self.denied_as(trail, name, current)?;
        let may_be_saved = trail.is_recycled() && current.kind() == EntryKind::File;
        if !may_be_saved || !self.has_entry_rule_on(bits::ALL) {
            return Ok(denied);
        }
        // The entry's origin (see `origin`) normally lists only folders. A file in it is one that
        // received the entry's content as a new version, so apply that file's rules too.
        for &entry in trail.judged_chain().iter().rev().skip(1) {
            let record = read::get(self.state, &ByIdKey { entry })?.unwrap_or_default();
            if record.kind() == EntryKind::File {
                let saved = CurrentRecord { entry: bytes_of(entry), ..current.clone() };
                denied |= self.denied_as(&self.last_place(entry)?, &record.name, &saved)?;
            }
            // The records of a deleted file's folders can be pruned before its own.
            let is_gone = record.kind() != EntryKind::File || record.unlinked_at != 0;
            if is_gone
                && let Some(path) =
                    trail.saved_into.iter().find_map(|it| it.strip_prefix(entry.0.as_slice()))
            {
                denied |= self.denied_at(trail, &String::from_utf8_lossy(path), current)?;
            }
        }
        Ok(denied)
    }

    /// Tests a recycled file as if it had another path, within all folders of its origin.
    pub(super) fn denied_at(
        &self,
        trail: &Trail,
        path: &str,
        current: &CurrentRecord,
    ) -> Result<u32, StateError> {
        let place = Trail {
            chain: trail.judged_chain().to_vec(),
            deleted_path: Some(path.to_owned()),
            ..Trail::UNRESTRICTED
        };
        self.denied_as(&place, path.rsplit('/').next().unwrap_or(path), current)
    }

    fn denied_as(
        &self,
        trail: &Trail,
        name: &str,
        current: &CurrentRecord,
    ) -> Result<u32, StateError> {
        let mut denied = 0;
        let paths = || self.tested_paths(trail, name);
        let rules = self.reach.map_or(&[][..], |reach| &reach.entry_rules);
        self.state.charge(rules.len() * trail.judged_chain().len() / limits::COMPARISONS_PER_READ);
        for rule in rules {
            for name in trail.tested_names(name) {
                if trail.is_within(&rule.within)
                    && entry_rules::record_passes(self.state, &rule.tests, name, current, paths)?
                {
                    denied |= rule.denied;
                }
            }
        }
        Ok(denied)
    }
}
