//! Read-only queries on a group's state. Each answer is read from one snapshot and includes that
//! snapshot's index and stamp. A missing item is reported as an [`Absence`], never as a default.
//!
//! Invariant: the page limits bound the size of an answer, however large the tree is.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod attachments;
mod audit_search;
mod closed_names;
mod contained;
mod content;
mod deleted;
mod diff;
mod expiry;
mod feed;
mod list;
mod list_keys;
mod list_versions;
mod locate;
mod locks;
mod losses;
mod meta;
mod multipart;
mod object;
mod orphans;
mod past;
mod people;
mod prune;
mod queues;
mod restore;
mod scanning;
mod unreadable;
mod versions;
mod visible;
mod walk;

use skep_placement::ids::{ChunkId, EntryId};

pub use self::closed_names::closed_names;
pub use self::expiry::ExpirySweep;
use crate::keys::{
    AppliedIndexKey, ChunkKey, DownloadCountKey, RightsIndexKey, ScrubKey, StampKey, TimeGapsKey,
    TotalsKey,
};
use crate::state::access::reach::{self, Sight, Trail};
use crate::state::files::path::{Located, Lookup, PathStart};
use crate::state::files::{allowance, entry, tree};
use crate::state::rights::bits;
use crate::state::{GroupKind, idempotent, limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::answer::What as Found;
use crate::wire::meta::v1::query::What;
use crate::wire::meta::v1::{
    Absence, Answer, ChunkQuery, Entry, EntryPath, ListQuery, Query, StatQuery,
};

/// Answers a query.
///
/// The answer's `rights_index` is the highest one among all commands applied to the group. It is
/// therefore at least as high as that of any command that wrote the returned data.
///
/// # Errors
/// After a [`StateError`] the node must stop. A malformed query is not an error: its answer is an
/// absence.
pub fn answer(state: &dyn ReadState, kind: GroupKind, query: &Query) -> Result<Answer, StateError> {
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let found = match kind {
        GroupKind::Datasource(_) => {
            let reach = reach::in_force(state, query.reach.as_ref(), stamp)?;
            let sight = Sight::new(state, reach.as_deref());
            let is_on_a_file = matches!(query.what, Some(What::Content(_) | What::Versions(_)));
            find(&if is_on_a_file { sight } else { sight.with_totals()? }, query)?
        }
        GroupKind::System => match &query.what {
            Some(What::Audit(query)) => feed::audit(state, query)?,
            Some(What::Receipt(key)) => receipt(state, key)?,
            Some(_) | None => absent(0),
        },
    };
    Ok(Answer {
        index: read::get(state, &AppliedIndexKey {})?.unwrap_or(0),
        rights_index: read::get(state, &RightsIndexKey {})?.unwrap_or(0),
        stamp,
        what: Some(found),
    })
}

fn find(sight: &Sight<'_>, query: &Query) -> Result<Found, StateError> {
    let state = sight.state;
    match &query.what {
        None => Ok(absent(0)),
        Some(What::Stat(query)) => stat(sight, query),
        Some(What::List(query)) => list_with_authors(sight, query),
        Some(What::Versions(query)) => versions::versions(sight, query),
        Some(What::Content(query)) => content::content(sight, query),
        Some(What::Totals(_)) => {
            Ok(Found::Totals(read::get(state, &TotalsKey {})?.unwrap_or_default()))
        }
        Some(What::TimeGaps(_)) => {
            Ok(Found::TimeGaps(read::get(state, &TimeGapsKey {})?.unwrap_or_default()))
        }
        Some(What::Scrub(_)) => {
            Ok(Found::Scrub(read::get(state, &ScrubKey {})?.unwrap_or_default()))
        }
        Some(What::Downloads(query)) => Ok(match query.link.as_ref().try_into() {
            Ok(link) => {
                Found::Downloads(read::get(state, &DownloadCountKey { link })?.unwrap_or(0))
            }
            Err(_no_id) => absent(0),
        }),
        Some(What::People(query)) => people::answer(state, query).map(Found::People),
        Some(What::Chunk(query)) => chunk(state, query),
        Some(What::Repair(query)) => queues::repair(state, query),
        Some(What::Locate(query)) => locate::one(sight, query),
        Some(What::LocateMany(query)) => locate::many(sight, query),
        Some(What::LocateByPrefix(prefix)) => locate::by_prefix(sight, prefix),
        Some(What::Namesake(entry)) => locate::namesake(sight, entry),
        Some(What::Walk(query)) => walk::walk(sight, query),
        Some(What::RootRules(root)) => object::rules(state, root),
        Some(What::Object(query)) => object::version(sight, query).map(Found::Object),
        Some(What::Keys(query)) if query.with_versions => list_versions::list(sight, query),
        Some(What::Keys(query)) => list_keys::list(sight, query),
        Some(What::Multipart(query)) => multipart::answer(state, query).map(Found::Multipart),
        Some(What::PathChanges(pin)) => Ok(crate::state::access::path_pin::changes(state, pin)?
            .map_or_else(|| absent(0), Found::PathChanges)),
        Some(What::Damaged(query)) => queues::damaged(state, query),
        Some(What::Unreadable(query)) => unreadable::versions(state, query),
        Some(What::Surplus(query)) => queues::surplus(state, query),
        Some(What::Placed(query)) => queues::placed(state, query),
        Some(What::OnDevices(query)) => queues::on_devices(state, query),
        Some(What::Condemned(query)) => queues::delete_list(state, query),
        Some(What::Orphans(query)) => orphans::orphans(state, query),
        Some(What::Changes(query)) => feed::changes(sight, query),
        Some(What::Audit(query)) => feed::audit(state, query),
        Some(What::Diff(query)) => diff::diff(sight, query),
        Some(What::Deleted(query)) => deleted::page(state, query).map(Found::Deleted),
        Some(What::Restore(query)) => restore::plan(sight, query),
        Some(What::Undo(query)) => restore::by_author::page(state, query),
        Some(What::Prune(query)) => prune::preview(state, query),
        Some(What::Attachments(query)) => attachments::page(state, query).map(Found::Attachments),
        Some(What::Receipt(key)) => receipt(state, key),
        Some(What::Contained(query)) => contained::find(state, query).map(Found::Contained),
        Some(What::ClosedNames(after)) => closed_names(state, after).map(Found::ClosedNames),
        Some(What::Leaving(query)) => closed_names::leaving(state, query).map(Found::Leaving),
        Some(What::Allowance(_)) => allowance::answer(state).map(Found::Allowance),
        Some(What::DueScans(wanted)) => scanning::due(state, wanted).map(Found::DueScans),
        Some(What::DueRechecks(round)) => scanning::rechecks(state, *round).map(Found::DueScans),
        Some(What::Infected(_)) => scanning::infected(state).map(Found::Infected),
        Some(What::Periods(entry)) => periods(sight, entry),
        Some(What::Meta(query)) => meta::meta(sight, query),
        Some(What::Locks(query)) => locks::locks(sight, query),
    }
}

fn list_with_authors(sight: &Sight<'_>, query: &ListQuery) -> Result<Found, StateError> {
    let mut found = list::list(sight, query)?;
    if let Found::List(page) = &mut found
        && query.with_author
        && query.at == 0
    {
        page.entries.iter_mut().try_for_each(|shown| entry::add_author(sight.state, shown))?;
    }
    if let Found::List(page) = &mut found
        && query.with_meta
    {
        scanning::mark_blocked(sight.state, &mut page.entries)?;
    }
    Ok(found)
}

fn stat(sight: &Sight<'_>, query: &StatQuery) -> Result<Found, StateError> {
    let state = sight.state;
    if query.at != 0 {
        return Ok(match past::look_up(sight, query.path.as_ref(), query.at)? {
            // A copy reuses this version by its id, and cannot judge where the file was then.
            Ok((file, trail)) if !file.is_folder() && !trail.allows(sight.listing_needs()) => {
                Found::Absence(Absence { forbidden: true, ..absence(file.chain.len()) })
            }
            Ok((located, trail)) => Found::Entry(sight.present(
                past::show(
                    located.place.as_ref().map(|(parent, name)| (*parent, name.as_str())),
                    &located.current,
                )?,
                &trail,
            )),
            Err(absence) => Found::Absence(absence),
        });
    }
    let located = match look_up(sight, query.path.as_ref())? {
        Ok(located) => located,
        Err(absence) => match sight.look_up_way(query.path.as_ref())? {
            Some(way) => way,
            None => {
                let folder = deepest_folder(sight, query.path.as_ref())?;
                let folder = folder.map(tree::bytes_of).unwrap_or_default();
                return Ok(Found::Absence(Absence { folder, ..absence }));
            }
        },
    };
    let mut shown = entry::show(state, &located, false)?;
    let by_id = entry::ByIdFields::of(state, &located.current)?;
    if query.with_meta {
        shown.meta = entry::notes(state, located.entry, by_id)?;
        shown.meta.extend(entry::own_note(state, located.entry, &query.user)?);
    }
    if query.with_author {
        entry::add_author(state, &mut shown)?;
    }
    shown.created_at = by_id.created_at;
    let mut shown = sight.present(shown, &sight.trail(&located)?);
    shown.visible_since = sight.since_of(located.entry)?;
    if query.with_meta {
        scanning::mark_blocked(state, std::slice::from_mut(&mut shown))?;
    }
    Ok(Found::Entry(shown))
}

/// Returns the folder in which a write to this path would create its first missing name.
fn deepest_folder(
    sight: &Sight<'_>,
    path: Option<&EntryPath>,
) -> Result<Option<EntryId>, StateError> {
    let Some(path) = path else { return Ok(None) };
    let (Ok(base), Some((_, way))) =
        (EntryId::try_from(path.base.as_ref()), path.names.split_last())
    else {
        return Ok(None);
    };
    Ok(match sight.look_up(PathStart::of(base, path), way, bits::ALL)? {
        Lookup::Found(folder) | Lookup::Missing { folder, .. } => {
            folder.is_folder().then_some(folder.entry)
        }
        Lookup::NoBase | Lookup::NotAFolder { .. } => None,
    })
}

fn periods(sight: &Sight<'_>, entry: &[u8]) -> Result<Found, StateError> {
    let Ok(entry) = EntryId::try_from(entry) else { return Ok(absent(0)) };
    sight.periods_of(entry).map(Found::Periods)
}

fn receipt(state: &dyn ReadState, key: &[u8]) -> Result<Found, StateError> {
    Ok(idempotent::find(state, key)?.map_or_else(|| absent(0), Found::Receipt))
}

fn chunk(state: &dyn ReadState, query: &ChunkQuery) -> Result<Found, StateError> {
    let Some(chunk) = query.chunk.map(|id| ChunkId(id.into())) else { return Ok(absent(0)) };
    Ok(read::get(state, &ChunkKey { chunk })?.map_or_else(|| absent(0), Found::Chunk))
}

/// Resolves a query's path to an entry that the caller may read, or to the absence to report.
fn look_up(
    sight: &Sight<'_>,
    path: Option<&EntryPath>,
) -> Result<Result<Located, Absence>, StateError> {
    let Some(path) = path else { return Ok(Err(absence(0))) };
    let Ok(base) = EntryId::try_from(path.base.as_ref()) else { return Ok(Err(absence(0))) };
    Ok(match sight.look_up(PathStart::of(base, path), &path.names, bits::READ)? {
        Lookup::Found(located) => Ok(located),
        Lookup::Missing { at, .. } => Err(absence(at)),
        Lookup::NoBase => Err(absence(0)),
        Lookup::NotAFolder { at } => Err(not_a_folder(at + 1)),
    })
}

/// Resolves a query's path to a folder, or to the absence to report.
fn look_up_folder(
    sight: &Sight<'_>,
    path: Option<&EntryPath>,
) -> Result<Result<Located, Absence>, StateError> {
    let names = path.map_or(0, |path| path.names.len());
    Ok(look_up(sight, path)?.and_then(|located| {
        if located.is_folder() { Ok(located) } else { Err(not_a_folder(names)) }
    }))
}

/// Resolves the subtree to which a query is limited: a folder, or a file that is a root.
fn look_up_within(
    sight: &Sight<'_>,
    path: &EntryPath,
) -> Result<Result<Located, Absence>, StateError> {
    let resolve = if path.names.is_empty() { look_up } else { look_up_folder };
    let found = resolve(sight, Some(path))?;
    // A caller can have rights on entries inside a folder without any on the folder itself. Accept
    // the folder in that case. This reveals nothing, because the rights on each result are checked
    // separately.
    if found.is_err()
        && sight.reach.is_some()
        && let Ok(folder) = resolve(&Sight { reach: None, ..*sight }, Some(path))?
        && sight.shows_below(&folder)?
    {
        return Ok(Ok(folder));
    }
    Ok(found)
}

/// Resolves a query's path at the instant `at`, which is 0 for the present.
fn look_up_at(
    sight: &Sight<'_>,
    path: Option<&EntryPath>,
    at: u64,
) -> Result<Result<(Located, Trail), Absence>, StateError> {
    if at != 0 {
        return past::look_up(sight, path, at);
    }
    match look_up(sight, path)? {
        Ok(located) => sight.trail(&located).map(|trail| Ok((located, trail))),
        Err(absence) => Ok(Err(absence)),
    }
}

fn absent(depth: usize) -> Found {
    Found::Absence(absence(depth))
}

fn absence(depth: usize) -> Absence {
    Absence { depth: u64::try_from(depth).unwrap_or(u64::MAX), ..Absence::default() }
}

fn not_a_folder(depth: usize) -> Absence {
    Absence { not_a_folder: true, ..absence(depth) }
}

/// Returns the page size for a requested limit. A limit of 0, or one that is too large, selects the
/// maximum.
fn page(limit: u32) -> usize {
    match usize::try_from(limit) {
        Ok(limit @ 1..=limits::PAGE_MAX) => limit,
        Ok(_) | Err(_) => limits::PAGE_MAX,
    }
}

/// Returns the memory that the names of a path take.
#[must_use]
pub fn path_bytes(names: &[String]) -> usize {
    size_of_val(names) + names.iter().map(String::len).sum::<usize>()
}

/// Returns the memory that the notes of an entry take.
#[must_use]
pub fn notes_bytes(entry: &Entry) -> usize {
    let texts = entry.meta.iter().map(|note| note.namespace.len() + note.json.len());
    size_of_val(entry.meta.as_slice()) + texts.sum::<usize>()
}
