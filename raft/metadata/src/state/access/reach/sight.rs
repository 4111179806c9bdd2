//! The tree as one caller may see it. The caller's *reach* describes the caller's rights on every
//! entry. If there is no reach, the caller is unrestricted, and the functions here cost no more
//! than a plain lookup.
//!
//! Invariant: deleting an entry never reveals it. In a recycle bin its rights are also evaluated as
//! if it were still below the folders that it was deleted from.

use skep_placement::ids::EntryId;

use super::past_base::left_by;
use super::past_readers::judges_only_the_past;
use super::{BIN, CLOSED, PRESENT_ONLY, Trail, charged_rights_at, former_places, judge};
use crate::keys::{ByIdKey, Descending, HistoryKey, TerminatedName, VersionKey};
use crate::state::files::path::{self, Located, Lookup, PathStart};
use crate::state::files::tree;
use crate::state::rights::bits;
use crate::state::{lineage, name, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, CurrentRecord, Entry, EntryKind, Reach, ReadPurpose, VersionRecord,
};

/// A group's state, and the reach that is in force for the caller.
#[derive(Clone, Copy)]
pub(crate) struct Sight<'a> {
    pub(crate) state: &'a dyn ReadState,
    /// `None` if the caller is not restricted.
    pub(crate) reach: Option<&'a Reach>,
    /// True if all entries that the reach hides are known to be outside this datasource.
    pub(crate) are_rows_elsewhere: bool,
}

impl<'a> Sight<'a> {
    pub(crate) fn new(state: &'a dyn ReadState, reach: Option<&'a Reach>) -> Self {
        Self { state, reach, are_rows_elsewhere: false }
    }

    /// Checks whether any entry that the reach hides is in this datasource. Without this call,
    /// folder totals are withheld even if all hidden entries are in other datasources.
    pub(crate) fn with_totals(self) -> Result<Self, StateError> {
        let stored = |entry| lineage::relatives(self.state, entry);
        let are_rows_elsewhere =
            self.rows_without(bits::READ).flat_map(stored).next().transpose()?.is_none();
        Ok(Self { are_rows_elsewhere, ..self })
    }

    /// Returns the stamp before which the past is hidden.
    pub(crate) fn since(&self) -> u64 {
        self.reach.map_or(0, |reach| reach.since)
    }

    /// Returns the stamp before which the past of one entry is hidden. A share also hides the time
    /// before the entry was moved into it.
    pub(crate) fn since_of(&self, entry: EntryId) -> Result<u64, StateError> {
        if self.since() == 0 {
            return Ok(0);
        }
        let located = path::locate(self.state, entry)?;
        self.since_along(&located.map(|located| located.chain_with_self()).unwrap_or_default())
    }

    pub(super) fn since_along(&self, chain: &[EntryId]) -> Result<u64, StateError> {
        let root = self.reach.and_then(|reach| EntryId::try_from(reach.share_root.as_ref()).ok());
        let root = root.filter(|_| self.since() != PRESENT_ONLY);
        let Some((root, (entry, above))) = root.zip(chain.split_last()) else {
            return Ok(self.since());
        };
        Ok(self.since().max(former_places::entered_at(self.state, root, (*entry, above))?))
    }

    /// Returns true if any single layer of the reach forbids downloading at `from` but allows it at
    /// `to`. This counts even if another layer still forbids it at `to`, because that layer may
    /// apply only to this request.
    pub(super) fn lifts_download_ban(&self, from: &Trail, to: &Trail) -> bool {
        self.reach.into_iter().flat_map(|reach| &reach.layers).any(|layer| {
            let allows =
                |trail: &Trail| trail.in_all_places(|chain| judge(layer, chain).0) & bits::DOWNLOAD;
            allows(from) < allows(to)
        })
    }

    /// Returns true if the caller may read an entry.
    pub(crate) fn shows(&self, located: &Located) -> Result<bool, StateError> {
        Ok(self.trail(located)?.allows(bits::READ))
    }

    /// Returns true if an entry exists and the caller may read it, or if there is no reach.
    pub(crate) fn shows_id(&self, entry: EntryId) -> Result<bool, StateError> {
        if self.reach.is_none() {
            return Ok(true);
        }
        path::locate_base(self.state, entry)?.map_or(Ok(false), |located| self.shows(&located))
    }

    /// Returns true if a row of the reach lets the caller read something below a folder.
    pub(crate) fn shows_below(&self, folder: &Located) -> Result<bool, StateError> {
        for entry in self.rows(|rights| rights & bits::READ != 0) {
            if let Some(located) = path::locate(self.state, entry)?
                && located.is_within(folder.entry)
                && self.shows(&located)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the rights that an entry needs to appear in listings.
    pub(crate) fn listing_needs(&self) -> u32 {
        if self.is_for(ReadPurpose::Download) { bits::READING } else { bits::READ }
    }

    /// Returns the rights that are needed to read a file's bytes.
    pub(crate) fn content_needs(&self) -> u32 {
        if self.is_for(ReadPurpose::Preview) { bits::READ } else { bits::READING }
    }

    fn is_for(&self, purpose: ReadPurpose) -> bool {
        self.reach.is_some_and(|reach| reach.purpose() == purpose)
    }

    /// Computes the caller's rights on an entry at its location.
    pub(crate) fn trail(&self, located: &Located) -> Result<Trail, StateError> {
        match &located.place {
            Some((_, name)) => self.member(&self.along(&located.chain)?, name, &located.current),
            None => self.along(&[located.entry]),
        }
    }

    /// Computes the rights on the last entry of a chain. Detached folders belong to jobs and are
    /// not restricted, unless the reach allows nothing at all.
    pub(crate) fn along(&self, chain: &[EntryId]) -> Result<Trail, StateError> {
        let (Some(_), [EntryId::ROOT, below @ ..]) = (self.reach, chain) else {
            let chain = if self.reach == Some(&*CLOSED) { chain.to_vec() } else { Vec::new() };
            let rights = if chain.is_empty() { bits::ALL } else { 0 };
            return Ok(Trail { rights, chain, ..Trail::UNRESTRICTED });
        };
        let mut trail = Trail { chain: vec![EntryId::ROOT], ..Trail::UNRESTRICTED };
        for entry in below {
            let record = read::get(self.state, &ByIdKey { entry: *entry })?.unwrap_or_default();
            // A permanently deleted entry that has an origin was in a recycle bin. Treat its parent
            // as a bin even if that folder has been renamed since.
            trail.is_bin |= record.unlinked_at != 0 && !record.places().origin().folders.is_empty();
            self.extend(&mut trail, *entry, (&record.name, record.can_be_bin()), 0)?;
            trail.is_hidden |= (1..self.since()).contains(&record.unlinked_at);
            trail.is_hidden |= self.was_closed(record.unlinked_at);
        }
        Ok(self.judged(trail))
    }

    /// Computes the rights on an entry where it is now, or where it was when it was permanently
    /// deleted. If a job has taken it out of the tree, there is no record of who could see it, so
    /// it is hidden.
    pub(crate) fn last_trail(&self, entry: EntryId) -> Result<Trail, StateError> {
        if self.reach.is_none_or(judges_only_the_past) {
            return Ok(Trail::UNRESTRICTED);
        }
        if !self.has_entry_rule_on(bits::ALL) {
            return self.last_place(entry);
        }
        match path::locate(self.state, entry)? {
            Some(located) if located.is_within(EntryId::ROOT) => self.trail(&located),
            Some(_) | None => self.deleted_trail(entry),
        }
    }

    /// Computes the rights on an entry that has left the tree. The rules on the properties of files
    /// test its last name, path and version.
    fn deleted_trail(&self, entry: EntryId) -> Result<Trail, StateError> {
        let trail = self.last_place(entry)?;
        let record = read::get(self.state, &ByIdKey { entry })?;
        let Some(record) = record.filter(|_| trail.rights != 0) else { return Ok(trail) };
        let last = VersionKey { entry, number: Descending(record.last_version) };
        let version = read::get(self.state, &last)?.unwrap_or_default();
        let current = CurrentRecord {
            entry: tree::bytes_of(entry),
            kind: record.kind,
            size: record.purged_size.unwrap_or(version.size),
            mtime: version.mtime,
            ..CurrentRecord::default()
        };
        self.with_record(trail, &record.name, &current)
    }

    /// Like [`Self::last_trail`], without the rules on the properties of files.
    pub(super) fn last_place(&self, entry: EntryId) -> Result<Trail, StateError> {
        let (mut chain, mut here) = (vec![entry], entry);
        while here != EntryId::ROOT {
            let record = read::get(self.state, &ByIdKey { entry: here })?.unwrap_or_default();
            let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else {
                return Ok(Trail { rights: 0, chain, is_hidden: true, ..Trail::UNRESTRICTED });
            };
            chain.push(parent);
            here = parent;
        }
        chain.reverse();
        self.along(&chain)
    }

    /// Computes the rights on a member of a folder.
    pub(crate) fn member(
        &self,
        folder: &Trail,
        name: &str,
        current: &CurrentRecord,
    ) -> Result<Trail, StateError> {
        self.former_member(folder, name, current, 0)
    }

    /// Computes the rights on a member from the location that it had at the instant `at`, which is
    /// 0 for the present.
    pub(crate) fn former_member(
        &self,
        folder: &Trail,
        name: &str,
        current: &CurrentRecord,
        at: u64,
    ) -> Result<Trail, StateError> {
        if folder.chain.is_empty() {
            return Ok(Trail::UNRESTRICTED);
        }
        let entry = read::stored_id(&current.entry, "an entry id")?;
        self.with_record(
            self.descend(folder.clone(), entry, (name, current.can_be_bin()), at)?,
            name,
            current,
        )
    }

    /// Turns a folder's trail into its member's, without the rules on the properties of files.
    fn descend(
        &self,
        mut trail: Trail,
        entry: EntryId,
        named: (&str, bool),
        at: u64,
    ) -> Result<Trail, StateError> {
        self.state.charge(trail.origin_reads() + trail.former.len());
        self.extend(&mut trail, entry, named, at)?;
        let former = trail.former.into_iter().map(|former| self.descend(former, entry, named, at));
        Ok(self.judged(Trail { at, former: former.collect::<Result<_, _>>()?, ..trail }))
    }

    /// Computes the rights on a member that a folder had at the instant `at`, which is 0 for the
    /// present. The caller also needs the rights at the entry's latest location, so moving an entry
    /// to a hidden place also hides its past.
    pub(crate) fn member_at(
        &self,
        folder: &Trail,
        name: &str,
        current: &CurrentRecord,
        at: u64,
    ) -> Result<Trail, StateError> {
        let mut trail = self.former_member(folder, name, current, at)?;
        // Hide entries that were recycled before the earliest time that the caller may see. Use
        // `changed_at` for this, because an entry that has since left the bin no longer records
        // when it was recycled.
        let is_unseen = |stamp| (1..=self.since()).contains(&stamp) || self.was_closed(stamp);
        if at != 0 && folder.is_bin && is_unseen(current.changed_at) {
            (trail.is_hidden, trail.rights) = (true, 0);
        }
        if let Some(entry) = trail.chain.last().filter(|_| at != 0) {
            trail.rights &= self.last_trail(*entry)?.rights;
        }
        Ok(trail)
    }

    /// Applies the rules that depend on a file's name, size, time or notes.
    pub(crate) fn with_record(
        &self,
        trail: Trail,
        name: &str,
        current: &CurrentRecord,
    ) -> Result<Trail, StateError> {
        let mut denied = self.denied_by_rules(&trail, name, current)?;
        for place in &trail.former {
            denied |= !left_by(!self.denied_by_rules(place, name, current)?);
        }
        if current.kind() == EntryKind::Folder {
            // A rule that forbids creating this folder does not forbid adding files to it.
            denied &= !bits::ADD;
        }
        Ok(Trail { rights: trail.rights & !denied, ..trail })
    }

    fn extend(
        &self,
        trail: &mut Trail,
        entry: EntryId,
        (name, can_be_bin): (&str, bool),
        at: u64,
    ) -> Result<(), StateError> {
        if let Some(path) = &mut trail.deleted_path {
            path.extend(["/", name]);
        }
        if trail.is_bin {
            let record = self.record_in_bin(trail, entry, name, at)?;
            trail.is_hidden |= self.hides_deletion(trail, entry, &record)?;
            let origin = record.places().origin();
            if !origin.path.is_empty() {
                trail.deleted_path = Some(origin.path.to_owned());
            }
            trail.add_origin(origin.folders)?;
            trail.saved_into = origin.saved_into.to_vec();
        }
        trail.chain.push(entry);
        if let Some(with_origin) = &mut trail.with_origin {
            with_origin.push(entry);
        }
        // A bin that is itself recycled may get a number after its name.
        trail.is_bin =
            can_be_bin && (name == BIN || (trail.is_bin && super::origin::is_bin_name(name)));
        let is_visitor = self.since() == PRESENT_ONLY;
        trail.is_hidden |= trail.is_bin && is_visitor;
        Ok(())
    }

    /// Returns the record of a member of a bin, with the origin that it had at the instant `at`.
    fn record_in_bin(
        &self,
        bin: &Trail,
        entry: EntryId,
        name: &str,
        at: u64,
    ) -> Result<ByIdRecord, StateError> {
        let mut record = read::get(self.state, &ByIdKey { entry })?.unwrap_or_default();
        let Some(&parent) = bin.chain.last().filter(|_| at != 0) else { return Ok(record) };
        let name = TerminatedName(name.to_owned());
        let instant = HistoryKey { parent, name, until: Descending(at) };
        let next = read::rows_before(self.state, &instant).next().transpose()?;
        let next = next.filter(|(key, _)| key.parent == parent && key.name.0 == instant.name.0);
        if let Some((_, then)) = next.filter(|(_, then)| !then.recycled_as.is_empty()) {
            record.deleted_at = then.deleted_at;
            record.places_mut().set_origin(then.recycled_from, then.recycled_as);
        }
        Ok(record)
    }

    pub(super) fn judged(&self, trail: Trail) -> Trail {
        let rights = trail.in_all_places(|chain| charged_rights_at(self.state, self.reach, chain));
        let rights = trail.former.iter().fold(rights, |all, former| all & left_by(former.rights));
        Trail { rights: if trail.is_hidden { 0 } else { rights }, ..trail }
    }

    /// Resolves a path for the caller. An entry counts as missing unless the caller has one of the
    /// rights `any_of` on it, or the path continues through it to such an entry. **A name that is
    /// reported as missing may be in use.**
    pub(crate) fn look_up(
        &self,
        base: impl Into<PathStart>,
        names: &[String],
        any_of: u32,
    ) -> Result<Lookup, StateError> {
        if self.reach.is_none() {
            return path::look_up(self.state, base, names);
        }
        let base: PathStart = base.into();
        let mut missing = Lookup::NoBase;
        let Some(mut here) = path::locate_base(self.state, base.entry)? else { return Ok(missing) };
        let mut trail = self.trail(&here)?;
        for (at, name) in names.iter().enumerate() {
            let (parent, chain) = (here.entry, here.chain_with_self());
            if trail.rights & any_of != 0 {
                if !here.is_folder() {
                    return Ok(Lookup::NotAFolder { at: at.saturating_sub(1) });
                }
                missing = Lookup::Missing { at, folder: here };
            }
            let Some((name, current)) = name::member(self.state, parent, name, base.spelling(at))?
            else {
                return Ok(missing);
            };
            trail = self.member(&trail, &name, &current)?;
            here = Located::linked(parent, &name, current, chain)?;
        }
        Ok(if trail.rights & any_of == 0 { missing } else { Lookup::Found(here) })
    }

    /// Returns the entries on which a row of the reach withholds one of these rights.
    pub(crate) fn rows_without(&self, needs: u32) -> impl Iterator<Item = EntryId> {
        self.rows(move |rights| rights & needs != needs)
    }

    /// Returns true if a row of the reach withholds one of these rights on an entry below a folder.
    pub(crate) fn withholds_below(&self, folder: EntryId, needs: u32) -> Result<bool, StateError> {
        for named in self.rows_without(needs) {
            for entry in lineage::index::below(self.state, named, |it| it == folder)? {
                if let Some(inner) = path::locate(self.state, entry?)?
                    && inner.chain.contains(&folder)
                    && !self.trail(&inner)?.allows(needs)
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn rows(&self, wanted: impl Fn(u32) -> bool) -> impl Iterator<Item = EntryId> {
        let rows = self.reach.into_iter().flat_map(|reach| &reach.layers).flat_map(|one| &one.at);
        rows.filter(move |row| wanted(row.rights))
            .filter_map(|row| EntryId::try_from(row.entry.as_ref()).ok())
    }

    /// Returns true if a rule on the properties of files can take one of these rights away.
    pub(crate) fn has_entry_rule_on(&self, needs: u32) -> bool {
        self.reach.is_some_and(|reach| reach.entry_rules.iter().any(|one| one.denied & needs != 0))
    }

    /// Returns true if a version of a file was still current at the earliest time that the caller
    /// may see. If the next version has been pruned, there is no way to tell, so the version is
    /// hidden.
    pub(crate) fn shows_version(
        &self,
        entry: EntryId,
        version: &VersionRecord,
    ) -> Result<bool, StateError> {
        if self.hides_as_closed(entry, version)? {
            return Ok(false);
        }
        if let Some(place) = &version.ended_in {
            let is_shown = !self.hides_draft(version);
            return Ok(is_shown && self.shows_foreign_draft(entry, version, place)?);
        }
        if let Some(past) = self.moved_past(entry)? {
            return past.shows_version(version);
        }
        if self.hides_draft(version) {
            return Ok(false);
        }
        self.was_current_since(entry, version)
    }

    /// Returns true if a version was still current after its file came into the caller's sight.
    pub(crate) fn was_current_since(
        &self,
        entry: EntryId,
        version: &VersionRecord,
    ) -> Result<bool, StateError> {
        let since = self.since_of(entry)?;
        if version.created_at > since {
            return Ok(true);
        }
        let next = VersionKey { entry, number: Descending(version.number.saturating_add(1)) };
        Ok(match read::get(self.state, &next)? {
            Some(next) => next.created_at > since,
            None => read::get(self.state, &ByIdKey { entry })?
                .is_some_and(|record| record.last_version == version.number),
        })
    }

    /// Returns true if the caller comes through a share, in which this version was never current.
    pub(crate) fn hides_draft(&self, version: &VersionRecord) -> bool {
        version.is_draft && self.since() != 0
    }

    /// Adds the caller's rights to an entry, and removes what the caller must not learn.
    pub(crate) fn present(&self, mut entry: Entry, trail: &Trail) -> Entry {
        entry.rights = self.reach.map(|_| trail.rights);
        entry.visible_since = self.since();
        if !trail.allows(bits::READ) {
            (entry.sums, entry.size, entry.meta) = (None, 0, Vec::new());
        }
        self.hide_totals(&mut entry);
        entry
    }

    /// Removes a folder's totals if they could include hidden entries.
    pub(crate) fn hide_totals(&self, entry: &mut Entry) {
        let has_rows =
            || !self.are_rows_elsewhere && self.rows_without(bits::READ).next().is_some();
        if entry.sums.is_some() && (has_rows() || self.has_entry_rule_on(bits::READ)) {
            (entry.sums, entry.size) = (None, 0);
        }
    }
}
