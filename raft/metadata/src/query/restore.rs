//! Plans a restore, which only undeletes, moves back, reverts and recycles entries, by their ids.
//!
//! Newer entries are recycled first, so that they keep the restrictions of the place where they
//! were written. Then the others return, each folder before its members. An entry can be fetched
//! from anywhere, even from a folder that was just recycled, so no step waits for a later one.
//!
//! Invariant: an entry that cannot return is *skipped*. It stays where it is, and so do the entry
//! that has its name and the folders that hold it.

pub(super) mod by_author;
mod missing;
mod readers;
mod skipping;
mod walk;

use std::collections::BTreeSet;
use std::rc::Rc;

use skep_placement::ids::EntryId;

pub(super) use skipping::noted_path;

use super::{Found, absent, look_up, not_a_folder, past, path_bytes};
use crate::keys::ByIdKey;
use crate::level::Level;
use crate::state::access::reach::{Sight, Trail};
use crate::state::files::entry;
use crate::state::files::path::{self, Located, Lookup};
use crate::state::files::tree::bytes_of;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, EntryPath, RestorePlan, RestoreQuery, RestoreStep};

pub(super) fn plan(sight: &Sight<'_>, query: &RestoreQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let is_exact = Level::of(state)? >= Level::THREE;
    let respelled = if is_exact { with_exact_path(sight, query)? } else { None };
    let query = respelled.as_ref().unwrap_or(query);
    let past_path = query.former_path.as_ref().or(query.path.as_ref());
    let (was, trail) = match past::look_up(sight, past_path, query.at)? {
        Ok(found) => found,
        Err(absence) => return Ok(Found::Absence(absence)),
    };
    let root = look_up(&Sight::new(state, None), query.root.as_ref())?;
    let (Ok(root), Ok((base, names))) = (root, path::checked(query.path.as_ref())) else {
        return Ok(absent(0));
    };
    let (chain, is) = match path::look_up(state, base, names)? {
        Lookup::Found(is) => (is.chain.clone(), Some(is)),
        Lookup::Missing { folder, .. } => (folder.chain_with_self(), None),
        Lookup::NoBase => return Ok(absent(0)),
        Lookup::NotAFolder { at } => return Ok(Found::Absence(not_a_folder(at + 1))),
    };
    let former_name = was.place.as_ref().map(|(_, name)| name.clone());
    let was = match query.former_path {
        Some(_) => relocated(was, (base.entry, names), &chain, is.as_ref()),
        None => Some(was),
    };
    let Some(was) = was else { return Ok(absent(0)) };
    let mut planner = RestorePlanner {
        sight: *sight,
        query,
        is_exact,
        root: root.entry,
        plan: RestorePlan::default(),
        open: Vec::new(),
        returns: Vec::new(),
        newer: Vec::new(),
        kept: BTreeSet::new(),
        spared: BTreeSet::new(),
        incomplete: BTreeSet::new(),
        readers: readers::ReaderChanges::default(),
    };
    planner.start((was, trail), is, chain)?;
    while let Some(folder) = planner.open.pop() {
        planner.compare(&folder)?;
    }
    if query.former_path.is_some() && planner.plan.total != 0 {
        planner.readers.note_new_path(former_name.zip(names.last().cloned()));
    }
    planner.finish().map(Found::Restore)
}

/// Puts an entry of the past at the path `names`, to which the folders of `chain` lead as far as
/// they exist. Returns `None` unless the entry is there, or that is its place in a moved folder.
fn relocated(
    was: Located,
    (base, names): (EntryId, &[String]),
    chain: &[EntryId],
    is: Option<&Located>,
) -> Option<Located> {
    let mut above: Vec<EntryId> = chain.iter().copied().skip_while(|it| *it != base).collect();
    let mut name = &was.place.as_ref()?.1;
    if let Some(is) = is.filter(|is| is.entry == was.entry) {
        name = &is.place.as_ref()?.1;
    } else {
        let depth_then = |folder: &EntryId| was.chain.iter().position(|it| it == folder);
        let (now, then) =
            above.iter().enumerate().rev().find_map(|(now, it)| Some((now, depth_then(it)?)))?;
        above.truncate(now);
        above.extend(was.chain.iter().skip(then));
    }
    let place = Some((*above.last()?, name.clone()));
    (above.len() == names.len()).then_some(Located { place, chain: above, ..was })
}

/// Takes a path byte for byte if it existed so. Its composed form may now name another entry.
fn with_exact_path(
    sight: &Sight<'_>,
    query: &RestoreQuery,
) -> Result<Option<RestoreQuery>, StateError> {
    let path = query.path.clone().map(EntryPath::exact);
    let existed = path != query.path && past::look_up(sight, path.as_ref(), query.at)?.is_ok();
    Ok(existed.then(|| RestoreQuery { path, ..query.clone() }))
}

struct RestorePlanner<'a> {
    sight: Sight<'a>,
    query: &'a RestoreQuery,
    /// True if steps can ask for a name's exact bytes.
    is_exact: bool,
    /// The root of the workspace.
    root: EntryId,
    plan: RestorePlan,
    /// The folders whose members are still to be compared.
    open: Vec<PastFolder>,
    /// The first steps that return an entry, in order.
    returns: Vec<RestoreStep>,
    newer: Vec<NewerEntry>,
    /// The entries that return elsewhere, or that have been counted as skipped.
    kept: BTreeSet<EntryId>,
    /// The entries that must stay because of a skipped one.
    spared: BTreeSet<EntryId>,
    /// The purged files and all folders of the deleted trees that return without those files.
    incomplete: BTreeSet<EntryId>,
    readers: readers::ReaderChanges,
}

/// A folder whose past members are to return.
struct PastFolder {
    entry: EntryId,
    /// The folder that gets the members. It differs only for a recycle bin that was made again.
    into: EntryId,
    /// The caller's rights on the folder's past.
    trail: Trail,
    /// The ids down to `into`, as they will be.
    chain: Vec<EntryId>,
    /// The path below the restored one, or `None` for the parent of that.
    names: Option<Rc<Vec<String>>>,
    is_bin: bool,
}

impl PastFolder {
    fn path_of(&self, name: &str) -> Vec<String> {
        path_in(self.names.as_ref(), name)
    }
}

fn path_in(folder: Option<&Rc<Vec<String>>>, name: &str) -> Vec<String> {
    folder.map(|names| names.iter().cloned().chain([name.to_owned()]).collect()).unwrap_or_default()
}

/// A name that had an entry at the instant.
struct PastName<'a> {
    folder: &'a PastFolder,
    name: &'a str,
    was: CurrentRecord,
    is: Option<CurrentRecord>,
    /// The caller's rights on `was`.
    trail: Trail,
}

/// An entry that did not have its name at the instant. It is recycled unless it returns elsewhere.
struct NewerEntry {
    entry: EntryId,
    folder: Option<Rc<Vec<String>>>,
    name: String,
    /// The number of returns that were found before it.
    after: u64,
    /// True if another entry had the name at the instant.
    is_in_the_way: bool,
}

impl RestorePlanner<'_> {
    /// Handles the restored path itself. `chain` has the folders that exist on the way to it.
    fn start(
        &mut self,
        (mut was, trail): (Located, Trail),
        is: Option<Located>,
        mut chain: Vec<EntryId>,
    ) -> Result<(), StateError> {
        let state = self.sight.state;
        let last_bin = |chain: &[EntryId]| {
            for (height, &entry) in chain.iter().rev().enumerate() {
                if read::get(state, &ByIdKey { entry })?.is_some_and(|it| it.is_bin()) {
                    return Ok(Some(height));
                }
            }
            Ok::<_, StateError>(None)
        };
        let bins = (last_bin(&was.chain)?, last_bin(&chain)?);
        self.plan.is_in_deleted_folder = !matches!(bins, (None, None) | (Some(0), Some(0)));
        self.plan.former_parents = was.chain.iter().skip(1).copied().map(bytes_of).collect();
        if let Some(is) = &is {
            self.plan.etag = entry::etag(state, is)?;
            // The base of a path has no past time of its own.
            if was.place.is_none() {
                was.current = is.current.clone();
            }
        }
        // Missing parents are made again, with the restrictions of the former ones.
        let into = chain.last().copied().unwrap_or(EntryId::ROOT);
        chain.extend(was.chain.iter().skip(1));
        let folder = &PastFolder {
            entry: into,
            into,
            trail: trail.clone(),
            chain,
            names: None,
            is_bin: bins.0.is_some(),
        };
        let (name, is) = (was.place.as_ref().map_or("", |(_, name)| name), is.map(|is| is.current));
        self.note_newer(folder, name, Some(&was.current), is.as_ref())?;
        self.bring_back(PastName { folder, name, was: was.current, is, trail })
    }

    fn limit(&self) -> usize {
        usize::try_from(self.query.limit).unwrap_or(usize::MAX).clamp(1, limits::BATCH_STEPS_MAX)
    }

    /// Returns the path by which a step names the place of a past entry.
    fn address_of(&self, past: &PastName<'_>) -> EntryPath {
        match past.folder.names {
            Some(_) => {
                let path = EntryPath::new(bytes_of(past.folder.into), vec![past.name.to_owned()]);
                if self.is_exact { path.exact() } else { path }
            }
            None => self.query.path.clone().unwrap_or_default(),
        }
    }

    /// Adds the removals, and lists the first steps.
    fn finish(mut self) -> Result<RestorePlan, StateError> {
        let mut removals = Vec::new();
        for newer in std::mem::take(&mut self.newer) {
            if let Some(last) = self.removable(&newer)? {
                // A member of a permanently deleted folder must wait until that has returned. An
                // outer entry goes first, because a removal from it would count as a later change.
                let after = if last.unlinked_at == 0 { 0 } else { newer.after };
                removals.push(((after, last.above.len()), newer));
                self.plan.total += 1;
            }
        }
        removals.sort_by_key(|(order, _)| *order);
        let (limit, mut taken, mut bytes) = (self.limit(), 0, 0);
        let (mut removals, mut returns) =
            (removals.into_iter().peekable(), self.returns.into_iter());
        while self.plan.steps.len() < limit && bytes < limits::PAGE_PATHS_BYTES {
            if let Some((_, newer)) = removals.next_if(|((after, _), _)| *after <= taken) {
                let names = path_in(newer.folder.as_ref(), &newer.name);
                bytes += path_bytes(&names);
                self.plan.steps.push(RestoreStep {
                    removed: bytes_of(newer.entry),
                    names,
                    ..RestoreStep::default()
                });
            } else {
                let Some(step) = returns.next() else { break };
                self.plan.steps.push(step);
                taken += 1;
            }
        }
        if self.sight.reach.is_some() {
            self.plan.looked_at = 0;
        }
        Ok(self.readers.put_into(self.plan))
    }
}

fn id_of(record: &CurrentRecord) -> Result<EntryId, StateError> {
    read::stored_id(&record.entry, "an entry id")
}
