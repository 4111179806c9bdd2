//! Compares the subtree at a path between a past instant and the present. Unchanged folders are
//! skipped.
//!
//! Invariant: the path is resolved separately at both times. The differences are therefore exactly
//! what a restore must change for the path to look as it did, even if its ancestors were replaced
//! in between. A path that did not exist at the instant is reported as absent. If the caller may
//! not see what a name referred to in the past, that name is left out. Otherwise a restore would
//! treat its entry as new and delete it.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::past::{self, NameState};
use super::{Found, absent, not_a_folder};
use crate::keys::{ByIdKey, CurrentKey, SumsKey};
use crate::state::access::reach::{BIN, Sight, Trail, origin};
use crate::state::files::entry;
use crate::state::files::path::{self, Lookup};
use crate::state::files::tree::bytes_of;
use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::StateError;
use crate::undo::is_same_file;
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord, DiffPage, DiffQuery, EntryKind};

mod level1;
mod report;

pub(super) use level1::steps::diff;
use level1::steps::{DiffPass, PendingMoves};

/// The maximum number of differences listed in one answer.
const LISTED_MAX: usize = 10_000;

fn walk(
    sight: &Sight<'_>,
    query: &DiffQuery,
    pass: DiffPass,
    pending: &mut PendingMoves,
) -> Result<Found, StateError> {
    let state = sight.state;
    let (was, former_trail) = match past::look_up(sight, query.path.as_ref(), query.at)? {
        Ok(found) => found,
        Err(absence) => return Ok(Found::Absence(absence)),
    };
    let names = query.path.as_ref().map_or(&[][..], |path| &path.names);
    let base = query
        .path
        .as_ref()
        .map_or(EntryId::ROOT, |path| EntryId::try_from(path.base.as_ref()).unwrap_or_default());
    let is = match query.until {
        0 => match sight.look_up(base, names, bits::READ)? {
            Lookup::Found(is) => Some(is),
            Lookup::Missing { .. } => None,
            Lookup::NoBase => return Ok(absent(0)),
            Lookup::NotAFolder { at } => return Ok(Found::Absence(not_a_folder(at + 1))),
        },
        until => match past::look_up(sight, query.path.as_ref(), until)? {
            Ok((is, _)) => Some(is),
            Err(absence) if names.is_empty() => return Ok(Found::Absence(absence)),
            Err(_absence) => None,
        },
    };
    let restore = query.restore.as_ref();
    let mut walk = DiffWalk {
        sight: *sight,
        at: query.at,
        until: query.until,
        root: is.as_ref().map_or(EntryId::ROOT, |is| is.entry),
        // Entries can only be moved back within a folder that still exists.
        moves: query.moves
            && query.until == 0
            && is.as_ref().is_some_and(|is| is.is_folder() && was.is_folder()),
        shallow: query.shallow,
        without_bin: restore.is_some_and(|restore| restore.without_bin),
        restricted: restore.map(|it| it.restricted.iter().map(|id| lineage::of(id)).collect()),
        shared_at: restore.map_or(0, |restore| restore.shared_at),
        pass,
        pending,
        limit: match usize::try_from(query.limit) {
            Ok(limit @ 1..=LISTED_MAX) => limit,
            Ok(_) | Err(_) => LISTED_MAX,
        },
        page: DiffPage::default(),
        names: Vec::new(),
        former_trail,
        former_chain: Vec::new(),
        stand_ins: Vec::new(),
        base_chain: path::locate(state, base)?.map(|it| it.chain_with_self()).unwrap_or_default(),
        receivers: BTreeSet::new(),
        spared: BTreeSet::new(),
        paths_bytes: 0,
    };
    walk.note_replaced_ancestors(&was.chain, names)?;
    walk.page.former_parents = was.chain.iter().skip(1).copied().map(bytes_of).collect();
    if let Some(is) = &is {
        walk.page.is_in_bin_namesake |= walk.is_namesake_in_bin(&was.entry.0, &is.current)?;
        let place = is.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
        walk.page.folder = Some(if query.until == 0 {
            sight.present(entry::show(state, is, false)?, &sight.trail(is)?)
        } else {
            past::show(place, &is.current)?
        });
    }
    match &is {
        // Compare only the members: the base itself has no past mtime to restore.
        Some(is) if names.is_empty() && is.is_folder() => walk.compare(was.entry, is.entry)?,
        Some(_) | None => walk.pair(Some(was.current), is.map(|is| is.current))?,
    }
    Ok(Found::Diff(walk.finish()))
}

/// A folder, and the record that a name has in it.
type FolderMember = (EntryId, Option<CurrentRecord>);

struct DiffWalk<'a> {
    sight: Sight<'a>,
    at: u64,
    /// The instant of the newer side of the comparison (`is`), or 0 for the present.
    until: u64,
    root: EntryId,
    moves: bool,
    shallow: bool,
    without_bin: bool,
    /// For a restore, the lineages (see [`lineage`]) that have access restrictions.
    restricted: Option<BTreeSet<&'a [u8]>>,
    /// For a restore, the stamp of the newest share that it may fill.
    shared_at: u64,
    pass: DiffPass,
    pending: &'a mut PendingMoves,
    limit: usize,
    page: DiffPage,
    /// The path from the root to the current position.
    names: Vec<String>,
    /// The caller's rights on the entry that was at the current position at the instant.
    former_trail: Trail,
    /// The ids that the names in `names` had at the instant.
    former_chain: Vec<Bytes>,
    /// The ancestors of the current position that are restored in place. Each pair is a former
    /// folder and the current folder that receives its members.
    stand_ins: Vec<(EntryId, EntryId)>,
    /// The base of the compared path, and the folders above it.
    base_chain: Vec<EntryId>,
    /// The current entries that a restore puts something into.
    receivers: BTreeSet<EntryId>,
    /// The current entries that a restore must not delete.
    spared: BTreeSet<EntryId>,
    /// The memory that the listed paths take.
    paths_bytes: usize,
}

impl DiffWalk<'_> {
    /// Lists the former ancestors of the path that have since been replaced by unrelated folders.
    /// For a restore, only restricted ancestors are listed.
    fn note_replaced_ancestors(
        &mut self,
        former: &[EntryId],
        names: &[String],
    ) -> Result<(), StateError> {
        let Some((&(mut here), below)) = former.split_first() else { return Ok(()) };
        for (was, name) in below.iter().zip(names) {
            let Some(is) = read::get(self.sight.state, &CurrentKey::new(here, name))? else {
                break;
            };
            self.note_if_replaced(&bytes_of(*was), &is);
            self.page.is_in_bin_namesake |= self.is_namesake_in_bin(&was.0, &is)?;
            here = read::stored_id(&is.entry, "an entry id")?;
            self.stand_ins.push((*was, here));
        }
        Ok(())
    }

    /// Lists `was` as replaced if `is` has another lineage. In that case, the access restrictions
    /// on `was` do not carry over to `is`.
    fn note_if_replaced(&mut self, was: &Bytes, is: &CurrentRecord) {
        let is_free = self.restricted.as_ref().is_some_and(|all| !all.contains(lineage::of(was)));
        if is_free || lineage::are_related(was, &is.entry) {
            return;
        }
        if self.page.replaced.len() < LISTED_MAX {
            self.page.replaced.push(was.clone());
        } else {
            self.page.is_incomplete = true;
        }
    }

    /// Returns true if `is` is a member of a recycle bin, and has only the name of `was`. Each
    /// member has the restrictions of its own origin, so it must never get the past of another.
    fn is_namesake_in_bin(&self, was: &[u8], is: &CurrentRecord) -> Result<bool, StateError> {
        if self.until != 0 || lineage::are_related(was, &is.entry) {
            return Ok(false);
        }
        let record_of = |id: &[u8]| match EntryId::try_from(id) {
            Ok(entry) => {
                read::get(self.sight.state, &ByIdKey { entry }).map(Option::unwrap_or_default)
            }
            Err(_no_parent) => Ok(ByIdRecord::default()),
        };
        Ok(origin::is_bin_name(&record_of(&record_of(&is.entry)?.parent)?.name))
    }

    /// Compares the old members of folder `was` with the new members of `is`, which is the same
    /// folder or its replacement.
    fn compare(&mut self, was: EntryId, is: EntryId) -> Result<(), StateError> {
        self.stand_ins.push((was, is));
        if was == is && self.until == 0 {
            self.compare_itself(is)?;
        } else {
            self.compare_two(was, is)?;
        }
        self.stand_ins.pop();
        Ok(())
    }

    fn compare_itself(&mut self, folder: EntryId) -> Result<(), StateError> {
        let state = self.sight.state;
        for row in past::names(state, folder, "") {
            let (name, row) = row?;
            self.page.looked_at += 1;
            let is = match row {
                NameState::Gone(gone) if gone.since <= self.at => continue,
                NameState::Gone(_) => None,
                NameState::Current(current) => Some(current),
            };
            let unchanged = is.as_ref().is_some_and(|is| is.changed_at <= self.at);
            let was =
                if unchanged { is.clone() } else { past::member(state, folder, &name, self.at)? };
            self.member(name, was, (folder, is))?;
        }
        Ok(())
    }

    fn compare_two(&mut self, then: EntryId, now: EntryId) -> Result<(), StateError> {
        let folder = now;
        let mut then = past::members(self.sight.state, then, "", self.at).peekable();
        let mut now = past::members(self.sight.state, now, "", self.until).peekable();
        loop {
            let order = match (then.peek(), now.peek()) {
                (None, None) => return Ok(()),
                (Some(Ok((was, _))), Some(Ok((is, _)))) => was.cmp(is),
                (Some(_), None) | (Some(Err(_)), Some(_)) => Ordering::Less,
                (None, Some(_)) | (Some(Ok(_)), Some(Err(_))) => Ordering::Greater,
            };
            let was = if order.is_le() { then.next().transpose()? } else { None };
            let is = if order.is_ge() { now.next().transpose()? } else { None };
            self.page.looked_at += 1;
            let name =
                was.as_ref().or(is.as_ref()).map(|(name, _)| name.clone()).unwrap_or_default();
            let (was, is) = (was.map(|(_, was)| was), is.map(|(_, is)| is));
            self.member(name, was, (folder, is))?;
        }
    }

    fn member(
        &mut self,
        name: String,
        was: Option<CurrentRecord>,
        is: FolderMember,
    ) -> Result<(), StateError> {
        let is_left_out = self.without_bin && self.names.is_empty() && name == BIN;
        if is_left_out || (self.pass == DiffPass::Ready && self.is_full()) {
            return Ok(());
        }
        if self.names.len() >= limits::DIFF_DEPTH_MAX {
            self.page.is_incomplete = true;
            return Ok(());
        }
        if was == is.1 && !is.1.as_ref().is_some_and(is_folder) {
            return Ok(());
        }
        let above = self.former_trail.clone();
        if let Some(record) = &was {
            self.former_trail = self.sight.member_at(&above, &name, record, self.at)?;
        }
        let is_shown = self.former_trail.allows(self.sight.listing_needs());
        let is = self.visible(&name, is, self.until)?;
        self.names.push(name);
        self.former_chain.push(was.as_ref().map(|was| was.entry.clone()).unwrap_or_default());
        match was {
            Some(was) if !is_shown && self.until == 0 => self.spare(&was, is.as_ref())?,
            was => self.pair(was.filter(|_| is_shown), is)?,
        }
        self.names.pop();
        self.former_chain.pop();
        self.former_trail = above;
        Ok(())
    }

    /// Returns a member's record unless it is hidden.
    fn visible(
        &self,
        name: &str,
        (folder, record): FolderMember,
        at: u64,
    ) -> Result<Option<CurrentRecord>, StateError> {
        let Some(record) = record else { return Ok(None) };
        let trail = self.sight.member_at(&self.sight.base_trail(folder, at)?, name, &record, at)?;
        Ok(trail.allows(self.sight.listing_needs()).then_some(record))
    }

    fn pair(
        &mut self,
        was: Option<CurrentRecord>,
        is: Option<CurrentRecord>,
    ) -> Result<(), StateError> {
        match (was, is) {
            (None, None) => Ok(()),
            (Some(was), Some(is))
                if is_folder(&was) && is_folder(&is) && self.is_restored_in_place(&was, &is)? =>
            {
                let (then, now) = (
                    read::stored_id(&was.entry, "an entry id")?,
                    read::stored_id(&is.entry, "an entry id")?,
                );
                let sums =
                    read::get(self.sight.state, &SumsKey { folder: now })?.unwrap_or_default();
                self.note_if_replaced(&was.entry, &is);
                let may_differ_below = then != now || sums.changed_at > self.at;
                let is_reported_whole = self.is_reported_whole();
                if was.mtime != is.mtime || (is_reported_whole && may_differ_below) {
                    self.report(Some(was), Some(is), None)?;
                }
                if may_differ_below && !is_reported_whole {
                    self.compare(then, now)
                } else {
                    Ok(())
                }
            }
            (Some(was), Some(is))
                if !is_folder(&was) && !is_folder(&is) && self.is_unchanged_file(&was, &is)? =>
            {
                if self.until != 0 {
                    self.note_if_replaced(&was.entry, &is);
                }
                Ok(())
            }
            (_, is) if self.must_wait(is.as_ref()) => Ok(()),
            (was, is) => self.differs(was, is),
        }
    }

    /// Returns true if folder `is` can be restored in place to the state of `was`, because it is
    /// the same folder or a replacement. That is not possible if `is` existed elsewhere at the
    /// instant, or if `was` can be moved back here.
    fn is_restored_in_place(
        &self,
        was: &CurrentRecord,
        is: &CurrentRecord,
    ) -> Result<bool, StateError> {
        if was.entry == is.entry || self.names.is_empty() {
            return Ok(true);
        }
        if self.restricted.is_some() && self.is_namesake_in_bin(&was.entry, is)? {
            return Ok(false);
        }
        Ok(!self.moves || (self.is_new(is)? && self.moved_to(was)?.is_none()))
    }

    /// Returns true if file `is` already equals `was` and needs no restoring. An equal file that
    /// existed elsewhere at the instant does not count, because it may be moved back there.
    fn is_unchanged_file(
        &self,
        was: &CurrentRecord,
        is: &CurrentRecord,
    ) -> Result<bool, StateError> {
        let stays = was.entry == is.entry || !self.moves || self.both_stay(was, is);
        Ok(is_same_file(was, is) && (stays || self.is_new(is)?))
    }

    /// Returns true if an entry was created after the instant.
    fn is_new(&self, is: &CurrentRecord) -> Result<bool, StateError> {
        let entry = read::stored_id(&is.entry, "an entry id")?;
        let record = read::get(self.sight.state, &ByIdKey { entry })?;
        Ok(record.is_some_and(|record| record.created_at > self.at))
    }

    fn differs(
        &mut self,
        was: Option<CurrentRecord>,
        is: Option<CurrentRecord>,
    ) -> Result<(), StateError> {
        let folder = match was.as_ref().filter(|was| is_folder(was)) {
            Some(was) => Some(read::stored_id::<EntryId>(&was.entry, "an entry id")?),
            None => None,
        };
        let moved = match &was {
            Some(was) if self.moves => self.moved_to(was)?,
            Some(_) | None => None,
        };
        let is_moved = moved.is_some();
        if let Some(moved) = &moved {
            if self.must_stay(moved) {
                return Ok(());
            }
            self.note_move(moved)?;
        }
        if let (Some(was), Some(is), 0) = (&was, &is, self.until)
            && !is_moved
            && was.kind == is.kind
        {
            self.note_if_replaced(&was.entry, is);
        }
        self.report(was, is, moved)?;
        match folder {
            Some(_) if self.is_reported_whole() => Ok(()),
            Some(folder) if is_moved => self.compare(folder, folder),
            Some(folder) => self.all_below(folder),
            None => Ok(()),
        }
    }

    /// Returns true if a folder at the current position is reported as a whole, without descending
    /// into it.
    fn is_reported_whole(&self) -> bool {
        self.shallow && !self.names.is_empty()
    }

    /// Reports all former descendants of a folder that no longer exists.
    fn all_below(&mut self, folder: EntryId) -> Result<(), StateError> {
        let state = self.sight.state;
        for row in past::members(state, folder, "", self.at) {
            let (name, was) = row?;
            self.page.looked_at += 1;
            self.note_restricted_replacement(folder, &name, &was)?;
            self.member(name, Some(was), (folder, None))?;
        }
        Ok(())
    }
}

fn is_folder(record: &CurrentRecord) -> bool {
    record.kind == i32::from(EntryKind::Folder)
}
