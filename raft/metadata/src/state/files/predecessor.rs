//! Decides, from level 4, what the last holder of a path passes on to the next one.
//! From level 5, an original also passes that on to the copy that an editor writes beside it.
//!
//! Invariant: a command without restrictions reads nothing here.

use skep_placement::ids::EntryId;

use crate::keys::{CurrentKey, StampKey};
use crate::state::files::editor_copy;
use crate::state::files::path::{self, Located, Lookup};
use crate::state::files::path_past::{Departure, Horizon, PathPast};
use crate::state::files::tree::bytes_of;
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{EntryKind, EntryPath, LocateAnswer, RejectionCode};

/// The entry that has lately left a path, and that the caller could have edited.
#[derive(Clone, Copy)]
pub(crate) struct Predecessor {
    pub(crate) entry: EntryId,
    /// True if its lineage was restricted when it left, and still is.
    pub(crate) passes_lineage: bool,
    /// True if it is a file that may have left with notes.
    pub(crate) passes_notes: bool,
}

impl Predecessor {
    /// Returns the id for a new entry at its path.
    pub(crate) fn heir_id(
        self,
        transaction: &mut Transaction<'_>,
        drawn: EntryId,
    ) -> Result<EntryId, StateError> {
        if !self.passes_lineage {
            return Ok(drawn);
        }
        lineage::index::extend(transaction, self.entry)?;
        Ok(EntryId(lineage::successor(&self.entry.0, drawn.0)))
    }

    /// Returns true if an entry with this id would lack its restrictions.
    pub(crate) fn excludes(self, entry: &[u8]) -> bool {
        self.passes_lineage && !lineage::are_related(&self.entry.0, entry)
    }
}

/// Returns true if the command's arrivals may inherit anything.
fn is_possible(transaction: &Transaction<'_>) -> bool {
    let restrictions = transaction.restrictions();
    transaction.follows(PastRule::PATHS_RESTRICT)
        && (transaction.saver().is_some() || restrictions.inherits)
        && (restricted(transaction).next().is_some() || !restrictions.namespaces.is_empty())
}

/// Iterates over the entries whose lineages are known to be restricted.
pub(crate) fn restricted<'a>(transaction: &'a Transaction<'_>) -> impl Iterator<Item = &'a [u8]> {
    let sent = transaction.restrictions();
    let dates = if sent.inherits { sent.dates.as_slice() } else { &[] };
    sent.entries.iter().chain(dates.iter().map(|date| &date.entry)).map(|id| &id[..])
}

pub(crate) fn is_restricted(transaction: &Transaction<'_>, entry: EntryId) -> bool {
    restricted(transaction).any(|named| lineage::are_related(named, &entry.0))
}

/// Returns the past of a folder's path, unless nothing can be inherited there.
pub(crate) fn past_of(
    transaction: &Transaction<'_>,
    folder: &Located,
) -> Result<Option<PathPast>, StateError> {
    let with_closed_names = transaction.restrictions().inherits;
    // A job's hidden copy inherits when it is linked.
    let is_staged = with_closed_names && !folder.is_within(EntryId::ROOT);
    if !is_possible(transaction)
        || is_staged
        || bin_role::is_within_bin(transaction.state(), folder)?
    {
        return Ok(None);
    }
    let age = transaction.saver().map_or(0, |it| it.request_micros);
    let horizon = Horizon { began_at: transaction.stamp().saturating_sub(age), with_closed_names };
    PathPast::of(transaction.state(), folder, horizon).map(Some)
}

/// Returns the predecessor of a file or folder that is about to get a name.
pub(crate) fn find(
    transaction: &Transaction<'_>,
    folder: &Located,
    name: &str,
    kind: EntryKind,
) -> Result<Option<Predecessor>, StateError> {
    let Some(past) = past_of(transaction, folder)? else { return Ok(None) };
    let mut found = Vec::new();
    let originals = editor_copy::originals(name, kind);
    for original in originals.into_iter().filter(|_| transaction.restrictions().inherits) {
        found.extend(match member(transaction, folder, original)? {
            // The editor may have set the original aside.
            None => find_in(transaction, &past, folder, original, EntryKind::File)?,
            present => present,
        });
    }
    found.extend(find_in(transaction, &past, folder, name, kind)?);
    Ok(strictest(&found))
}

/// Returns what a present file passes on, if the caller could edit it.
fn member(
    transaction: &Transaction<'_>,
    folder: &Located,
    name: &str,
) -> Result<Option<Predecessor>, StateError> {
    let current = transaction.get(&CurrentKey::new(folder.entry, name))?;
    let Some(current) = current.filter(|it| it.kind() == EntryKind::File) else { return Ok(None) };
    let sight = transaction.sight();
    let trail = sight.member(&sight.trail(folder)?, name, &current)?;
    let entry = read::stored_id(&current.entry, "an entry id")?;
    Ok(trail.allows(bits::READ | bits::CHANGE).then(|| Predecessor {
        entry,
        passes_lineage: is_restricted(transaction, entry),
        passes_notes: true,
    }))
}

fn strictest(found: &[Predecessor]) -> Option<Predecessor> {
    found.iter().find(|it| it.passes_lineage).or_else(|| found.first()).copied()
}

/// Like [`find`], with the past of the folder's path, and only for the name itself.
pub(crate) fn find_in(
    transaction: &Transaction<'_>,
    past: &PathPast,
    folder: &Located,
    name: &str,
    kind: EntryKind,
) -> Result<Option<Predecessor>, StateError> {
    let sight = transaction.sight();
    let mut found = Vec::new();
    for last in past.last_holders(transaction.state(), name, kind)? {
        if sight.member(&sight.trail(folder)?, name, &last.was)?.allows(bits::READ | bits::CHANGE) {
            found.push(left_by(transaction, &last));
        }
    }
    Ok(strictest(&found))
}

fn left_by(transaction: &Transaction<'_>, last: &Departure) -> Predecessor {
    let restrictions = transaction.restrictions();
    transaction.state().charge(restricted(transaction).count() / limits::COMPARISONS_PER_READ);
    let is_related = |named: &[u8]| lineage::are_related(named, &last.entry.0);
    let date = restrictions.dates.iter().find(|date| is_related(&date.entry));
    let is_later = last.rights_index != 0 && date.is_some_and(|it| it.index > last.rights_index);
    Predecessor {
        entry: last.entry,
        passes_lineage: !is_later && is_restricted(transaction, last.entry),
        passes_notes: last.was.kind() == EntryKind::File && !last.was_unnoted,
    }
}

/// Returns the id for a new folder: `drawn`, unless it must inherit.
pub(crate) fn folder_id(
    transaction: &mut Transaction<'_>,
    parent: &Located,
    name: &str,
    drawn: EntryId,
) -> Result<EntryId, Stop> {
    let found = find(transaction, parent, name, EntryKind::Folder)?;
    found.map_or(Ok(drawn), |it| new_id(transaction, it, drawn))
}

/// Returns the id for a new heir. A copy from the past may need the lineage of `drawn` as well.
pub(crate) fn new_id(
    transaction: &mut Transaction<'_>,
    found: Predecessor,
    drawn: EntryId,
) -> Result<EntryId, Stop> {
    if transaction.restrictions().inherits
        && found.excludes(&drawn.0)
        && is_restricted(transaction, drawn)
    {
        let detail = "this name passes on restrictions, and the copy has others of its own; \
                      choose another name";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    Ok(found.heir_id(transaction, drawn)?)
}

/// Tells a gateway whose restrictions it must send with a command that fills a path.
pub(crate) fn add_candidates(
    state: &dyn ReadState,
    path: &EntryPath,
    request_micros: u64,
    with_closed_names: bool,
    answer: &mut LocateAnswer,
) -> Result<(), StateError> {
    let Ok((base, names)) = path::checked(Some(path)) else { return Ok(()) };
    let Lookup::Missing { at, folder } = path::look_up(state, base, names)? else { return Ok(()) };
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let horizon = Horizon { began_at: stamp.saturating_sub(request_micros), with_closed_names };
    let mut past = PathPast::of(state, &folder, horizon)?;
    let mut parent = Some(folder.entry);
    for (at, name) in names.iter().enumerate().skip(at) {
        let name = base.spelling(at).of_new(name);
        for kind in [EntryKind::File, EntryKind::Folder] {
            let mut holders = past.last_holders(state, &name, kind)?;
            let originals = editor_copy::originals(&name, kind);
            for original in originals.into_iter().filter(|_| with_closed_names) {
                holders.extend(past.last_holders(state, original, EntryKind::File)?);
                let key = parent.map(|parent| CurrentKey::new(parent, original));
                let present = key.map(|key| read::get(state, &key)).transpose()?.flatten();
                answer.path_predecessors.extend(present.map(|it| it.entry));
            }
            answer.path_predecessors.extend(holders.iter().map(|it| bytes_of(it.entry)));
        }
        parent = None;
        past = past.below(state, &name, None)?;
        answer.had_folder = past.former_folders().next().is_some() || past.has_closed_names();
    }
    Ok(())
}
