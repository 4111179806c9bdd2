//! Finds the paths and the ancestors of entries.

use skep_placement::ids::EntryId;

use super::{Found, absent, look_up};
use crate::keys::ByIdKey;
use crate::state::access::reach::Sight;
use crate::state::files::path::{self, Located};
use crate::state::files::{entry, freed_name, predecessor};
use crate::state::past::bin_role;
use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    EntryKind, EntryPath, LocateAnswer, LocateManyAnswer, LocateManyQuery, LocateQuery,
};

/// The length of the prefix by which entries are found.
const PREFIX_BYTES: usize = 6;
/// The most entries that one prefix finds. Nearly always, they are of one lineage.
const PREFIX_MATCHES_MAX: usize = 64;

pub(super) fn one(sight: &Sight<'_>, query: &LocateQuery) -> Result<Found, StateError> {
    let Ok(entry) = EntryId::try_from(query.entry.as_ref()) else { return Ok(absent(0)) };
    let shown = show(sight, path::locate(sight.state, entry)?)?;
    Ok(shown.map_or_else(|| absent(0), Found::Locate))
}

pub(super) fn many(sight: &Sight<'_>, query: &LocateManyQuery) -> Result<Found, StateError> {
    // Resolve the paths without checking rights, because `show` checks them for each entry.
    let unrestricted = Sight { reach: None, ..*sight };
    let mut found = Vec::new();
    for path in query.paths.iter().take(limits::PAGE_MAX) {
        let mut one = show(sight, look_up(&unrestricted, Some(path))?.ok())?.unwrap_or_default();
        if let Some(shown) = &mut one.entry {
            if query.with_author {
                entry::add_author(sight.state, shown)?;
            }
            if query.with_tags {
                let id = read::stored_id(&shown.entry, "an entry id")?;
                shown.meta.extend(entry::tags(sight.state, id)?);
            }
        }
        if query.with_save_partners && sight.reach.is_none() {
            one.save_partner = freed_name::partner(sight.state, path)?;
        }
        if query.with_predecessors && sight.reach.is_none() {
            one.predecessor = freed_name::predecessor(sight.state, path)?;
        }
        if let Some(age) = query.request_micros.filter(|_| sight.reach.is_none()) {
            predecessor::add_candidates(sight.state, path, age, query.inherits, &mut one)?;
        }
        if query.without_names {
            (one.names, one.recycled_from) = Default::default();
        }
        found.push(one);
    }
    for entry in query.file_lineages.iter().take(limits::PAGE_MAX) {
        if found.len() >= limits::PAGE_MAX {
            break;
        }
        found.extend(files_of_lineage(sight, entry)?);
    }
    Ok(Found::LocateMany(LocateManyAnswer { found }))
}

/// Finds the files of an entry's lineage that are in the tree, and outside recycle bins.
fn files_of_lineage(sight: &Sight<'_>, entry: &[u8]) -> Result<Vec<LocateAnswer>, StateError> {
    let mut files = Vec::new();
    let Ok(entry) = EntryId::try_from(entry) else { return Ok(files) };
    for row in lineage::relatives(sight.state, entry) {
        let (key, record) = row?;
        if record.kind() == EntryKind::File && files.len() < PREFIX_MATCHES_MAX {
            let shown = show(sight, path::locate(sight.state, key.entry)?)?;
            files.extend(shown.filter(|file| !file.is_of_bin()));
        }
    }
    Ok(files)
}

pub(super) fn by_prefix(sight: &Sight<'_>, prefix: &[u8]) -> Result<Found, StateError> {
    let Ok(prefix) = <[u8; PREFIX_BYTES]>::try_from(prefix) else { return Ok(absent(0)) };
    let mut found = Vec::new();
    let rows = read::rows::<ByIdKey>(sight.state, &[&prefix], Direction::Forward);
    for row in rows.take(limits::PAGE_MAX) {
        found.extend(show(sight, path::locate(sight.state, row?.0.entry)?)?);
        if found.len() == PREFIX_MATCHES_MAX {
            break;
        }
    }
    Ok(Found::LocateMany(LocateManyAnswer { found }))
}

/// Finds the entry at the last path that another had outside a recycle bin. For an entry that was
/// not deleted, that is the entry itself.
pub(super) fn namesake(sight: &Sight<'_>, entry: &[u8]) -> Result<Found, StateError> {
    let mut next = EntryId::try_from(entry).ok().filter(|_| sight.reach.is_none());
    let mut names = Vec::new();
    while next != Some(EntryId::ROOT) {
        let Some(entry) = next else { return Ok(absent(0)) };
        let Some(record) = read::get(sight.state, &ByIdKey { entry })? else {
            return Ok(absent(0));
        };
        if let Some(former) = record.places().origin().path.strip_prefix('/') {
            names.extend(former.rsplit('/').map(str::to_owned));
            break;
        }
        next = EntryId::try_from(record.parent.as_ref()).ok();
        names.push(record.name);
    }
    names.reverse();
    let last_path = EntryPath { names, ..path::of_id(EntryId::ROOT) };
    let shown = show(sight, look_up(sight, Some(&last_path))?.ok())?;
    Ok(shown.map_or_else(|| absent(0), Found::Locate))
}

/// Describes an entry, unless it is outside the tree or hidden from the caller.
fn show(sight: &Sight<'_>, located: Option<Located>) -> Result<Option<LocateAnswer>, StateError> {
    let Some(located) = located else { return Ok(None) };
    let trail = sight.trail(&located)?;
    if !located.is_within(EntryId::ROOT) || !trail.allows(bits::READ) {
        return Ok(None);
    }
    let mut names = Vec::with_capacity(located.chain.len());
    let mut is_in_bin = false;
    for folder in located.chain.iter().skip(1) {
        let above = read::expect(sight.state, &ByIdKey { entry: *folder })?;
        is_in_bin |= above.is_bin();
        names.push(above.name);
    }
    names.extend(located.place.as_ref().map(|(_, name)| name.clone()));
    let record = read::get(sight.state, &ByIdKey { entry: located.entry })?.unwrap_or_default();
    let origin = record.places().origin().folders;
    Ok(Some(LocateAnswer {
        save_partner: bytes::Bytes::new(),
        predecessor: bytes::Bytes::new(),
        path_predecessors: Vec::new(),
        had_folder: false,
        shares_ended_at: record.shares_ended_at,
        has_only_bin_name: bin_role::has_bin_name(&names) && !is_in_bin && !record.is_bin(),
        recycled_at: record.recycled_at,
        recycled_from: origin.iter().filter(|id| !id.is_empty()).cloned().collect(),
        deleted_by: record.deleted_by,
        names,
        ancestors: located.chain.iter().map(|folder| folder.0.to_vec().into()).collect(),
        entry: Some(sight.present(entry::show(sight.state, &located, false)?, &trail)),
    }))
}
