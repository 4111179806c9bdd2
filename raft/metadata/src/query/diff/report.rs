//! Writes the differences that the walk finds into the page.
//!
//! Invariant: every difference is counted, even if the page has no room left to list it.

use bytes::Bytes;
use skep_placement::ids::VersionId;

use super::{DiffWalk, LISTED_MAX, is_folder};
use crate::keys::{ByIdKey, VersionByIdKey};
use crate::query::path_bytes;
use crate::state::files::path::Located;
use crate::state::files::tree::bytes_of;
use crate::state::past::version_number;
use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, DiffPage, Difference};

impl DiffWalk<'_> {
    /// Reports a difference at the current position. `moved` is the present location of `was`, if
    /// it can be moved back.
    pub(super) fn report(
        &mut self,
        was: Option<CurrentRecord>,
        is: Option<CurrentRecord>,
        moved: Option<Located>,
    ) -> Result<(), StateError> {
        self.page.total += 1;
        let is_restore = self.restricted.is_some();
        if self.is_full() && !is_restore {
            return Ok(());
        }
        if is_restore && let Some(was) = &was {
            self.note_receivers(was, is.as_ref(), moved.as_ref())?;
            // The step that reuses a content judges only its present path, which may be more open.
            self.page.has_withheld |=
                !is_folder(was) && moved.is_none() && !self.former_trail.allows(bits::DOWNLOAD);
        }
        let pruned = match &was {
            Some(was) if !is_folder(was) => {
                let version: VersionId = read::stored_id(&was.version, "a version id")?;
                let entry = read::stored_id(&was.entry, "an entry id")?;
                version_number::find(self.sight.state, &VersionByIdKey { entry, version })?
                    .is_none()
            }
            Some(_) | None => false,
        };
        if is_restore && pruned && self.page.first_pruned.is_none() {
            let names = self.names.clone();
            self.page.first_pruned = Some(Difference { names, pruned, ..Difference::default() });
        }
        if self.is_full() {
            return Ok(());
        }
        let displaced = match (&was, &is) {
            (Some(was), Some(is)) if is_folder(was) && is_folder(is) => {
                !self.is_restored_in_place(was, is)?
            }
            (Some(was), Some(is)) => is_restore && self.is_namesake_in_bin(&was.entry, is)?,
            _ => false,
        };
        let namesakes = if is_restore && was.is_some() { self.namesakes()? } else { Vec::new() };
        self.paths_bytes += size_of_val(namesakes.as_slice());
        let mut difference = Difference {
            names: self.names.clone(),
            was,
            is,
            pruned,
            displaced,
            namesakes,
            ..Difference::default()
        };
        if let Some(located) = moved {
            difference.moved = true;
            difference.mtime_now = located.current.mtime;
            difference.above = self.below_root(&located.chain).into_iter().map(bytes_of).collect();
        }
        self.paths_bytes +=
            path_bytes(&difference.names) + size_of_val(difference.above.as_slice());
        self.page.differences.push(difference);
        Ok(())
    }

    /// Returns true if further differences are only counted.
    pub(super) fn is_full(&self) -> bool {
        self.page.differences.len() >= self.limit || self.paths_bytes >= limits::PAGE_PATHS_BYTES
    }

    /// Completes the page after the walk.
    pub(super) fn finish(mut self) -> DiffPage {
        if let (Some(first), None) = (self.page.differences.first_mut(), &self.page.folder) {
            first.former_parents.clone_from(&self.page.former_parents);
        }
        self.page.receivers = self.receivers.iter().copied().map(bytes_of).collect();
        self.page.is_incomplete |= self.spared.len() > LISTED_MAX;
        self.page.spared = self.spared.iter().copied().map(bytes_of).collect();
        if self.page.is_incomplete {
            // A total above `LISTED_MAX` tells callers that the list is incomplete.
            self.page.total =
                self.page.total.max(u64::try_from(LISTED_MAX + 1).unwrap_or(u64::MAX));
        }
        if self.sight.reach.is_some() {
            // Withhold this count, because it includes names that are hidden from the caller.
            self.page.looked_at = 0;
        }
        self.page
    }

    /// Returns the ancestors of the current position that have only the name of the folder that
    /// they replaced (its *namesakes*). A relative counts too if both existed at the instant,
    /// because each had its own readers then.
    fn namesakes(&self) -> Result<Vec<Bytes>, StateError> {
        let mut namesakes = Vec::new();
        for &(was, entry) in self.stand_ins.iter().filter(|(was, is)| was != is) {
            if !lineage::are_related(&was.0, &entry.0)
                || read::expect(self.sight.state, &ByIdKey { entry })?.created_at <= self.at
            {
                namesakes.push(bytes_of(entry));
            }
        }
        Ok(namesakes)
    }
}
