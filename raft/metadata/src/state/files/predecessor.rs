//! Decides, from level 4, what the last holder of a path passes on to the next one.
//!
//! Invariant: a command without restrictions reads nothing here.

use skep_placement::ids::EntryId;

use crate::keys::StampKey;
use crate::level::Level;
use crate::state::files::path::{self, Located, Lookup};
use crate::state::files::path_past::{Departure, PathPast};
use crate::state::files::tree::bytes_of;
use crate::state::past::bin_role;
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{EntryKind, EntryPath, LocateAnswer};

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
    pub(crate) fn heir_id(self, drawn: EntryId) -> EntryId {
        if self.passes_lineage {
            EntryId(lineage::successor(&self.entry.0, drawn.0))
        } else {
            drawn
        }
    }

    /// Returns true if an entry with this id would lack its restrictions.
    pub(crate) fn excludes(self, entry: &[u8]) -> bool {
        self.passes_lineage && !lineage::are_related(&self.entry.0, entry)
    }
}

/// Returns true if the command's arrivals may inherit anything.
fn is_possible(transaction: &Transaction<'_>) -> bool {
    let restrictions = transaction.restrictions();
    transaction.level() >= Level::FOUR
        && transaction.saver().is_some()
        && !(restrictions.entries.is_empty() && restrictions.namespaces.is_empty())
}

/// Returns the past of a folder's path, unless nothing can be inherited there.
pub(crate) fn past_of(
    transaction: &Transaction<'_>,
    folder: &Located,
) -> Result<Option<PathPast>, StateError> {
    if !is_possible(transaction) || bin_role::is_within_bin(transaction.state(), folder)? {
        return Ok(None);
    }
    let age = transaction.saver().map_or(0, |it| it.request_micros);
    PathPast::of(transaction.state(), folder, transaction.stamp().saturating_sub(age)).map(Some)
}

/// Returns the predecessor of a file or folder that is about to get a name.
pub(crate) fn find(
    transaction: &Transaction<'_>,
    folder: &Located,
    name: &str,
    kind: EntryKind,
) -> Result<Option<Predecessor>, StateError> {
    let Some(past) = past_of(transaction, folder)? else { return Ok(None) };
    find_in(transaction, &past, folder, name, kind)
}

/// Like [`find`], with the past of the folder's path.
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
    Ok(found.iter().find(|it| it.passes_lineage).or_else(|| found.first()).copied())
}

fn left_by(transaction: &Transaction<'_>, last: &Departure) -> Predecessor {
    let restrictions = transaction.restrictions();
    transaction.state().charge(restrictions.entries.len() / limits::COMPARISONS_PER_READ);
    let is_related = |named: &[u8]| lineage::are_related(named, &last.entry.0);
    let date = restrictions.dates.iter().find(|date| is_related(&date.entry));
    let is_later = last.rights_index != 0 && date.is_some_and(|it| it.index > last.rights_index);
    Predecessor {
        entry: last.entry,
        passes_lineage: !is_later && restrictions.entries.iter().any(|named| is_related(named)),
        passes_notes: last.was.kind() == EntryKind::File && !last.was_unnoted,
    }
}

/// Returns the id for a new folder: `drawn`, unless it must inherit.
pub(crate) fn folder_id(
    transaction: &Transaction<'_>,
    parent: &Located,
    name: &str,
    drawn: EntryId,
) -> Result<EntryId, StateError> {
    let found = find(transaction, parent, name, EntryKind::Folder)?;
    Ok(found.map_or(drawn, |it| it.heir_id(drawn)))
}

/// Tells a gateway whose restrictions it must send with a command that fills a path.
pub(crate) fn add_candidates(
    state: &dyn ReadState,
    path: &EntryPath,
    request_micros: u64,
    answer: &mut LocateAnswer,
) -> Result<(), StateError> {
    let Ok((base, names)) = path::checked(Some(path)) else { return Ok(()) };
    let Lookup::Missing { at, folder } = path::look_up(state, base, names)? else { return Ok(()) };
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let mut past = PathPast::of(state, &folder, stamp.saturating_sub(request_micros))?;
    for (at, name) in names.iter().enumerate().skip(at) {
        let name = base.spelling(at).of_new(name);
        for kind in [EntryKind::File, EntryKind::Folder] {
            let holders = past.last_holders(state, &name, kind)?;
            answer.path_predecessors.extend(holders.iter().map(|it| bytes_of(it.entry)));
        }
        past = past.below(state, &name, None)?;
        answer.had_folder = past.former_folders().next().is_some();
    }
    Ok(())
}
