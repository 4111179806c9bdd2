//! Enforces the result of an access decision in the group that stores the entries.
//!
//! A gateway knows who may do what, but not where an entry is. It therefore sends a [`Reach`] with
//! each command and query, and the group applies it to the entries that it finds. A reach describes
//! the caller's rights on every entry, as an intersection of *layers*. Each layer has default
//! rights, and *rows* that set other rights for single entries and their subtrees.
//!
//! Invariants:
//! - Rights follow from an entry's location at the command's stamp, so no rename or move between
//!   the decision and the commit can add a right.
//! - Adding a layer never adds a right.
//! - An entry that the caller may not read is reported exactly like a missing one, except that its
//!   name cannot be used for a new entry.

mod checks;
mod closed_periods;
mod file_checks;
mod file_rules;
pub(crate) mod former_places;
mod kept;
pub(crate) mod origin;
mod past_base;
mod past_readers;
mod plain_members;
mod sight;
mod tested_path;
mod trail;
mod ways;

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::LazyLock;

use skep_placement::ids::EntryId;

pub(crate) use checks::{
    check, check_below, check_destruction, check_move, check_removal, existing, find, hide_totals,
};
pub(crate) use file_checks::{check_arrival, check_new_time};
pub(crate) use plain_members::PlainMembers;
pub(crate) use sight::Sight;
pub(crate) use trail::Trail;

use crate::state::files::path;
use crate::state::past::bin_role;
use crate::state::rights::bits;
use crate::state::{limits, lineage};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, Layer, Reach};

/// The folder name of a recycle bin.
pub(crate) const BIN: &str = "recycle_bin";

/// The value of `Reach::since` that hides all of the past, including recycle bins.
pub(crate) const PRESENT_ONLY: u64 = u64::MAX;

/// A reach that allows nothing.
static CLOSED: LazyLock<Reach> =
    LazyLock::new(|| Reach { layers: vec![Layer::default()], ..Reach::default() });

/// Returns the rights on an entry. `chain` leads from the root of the tree to the entry itself.
#[must_use]
pub fn rights_at(reach: &Reach, chain: &[EntryId]) -> u32 {
    reach.layers.iter().fold(bits::ALL, |all, layer| all & judge(layer, chain).0)
}

/// Like [`rights_at`] for an optional reach, and charges the command for a long chain.
fn charged_rights_at(state: &dyn ReadState, reach: Option<&Reach>, chain: &[EntryId]) -> u32 {
    let Some(reach) = reach else { return bits::ALL };
    state.charge(reach.layers.len() * chain.len() / limits::COMPARISONS_PER_READ);
    rights_at(reach, chain)
}

/// Returns the rights that one layer allows on an entry, and the entry named by the row that
/// determined them, if any.
pub(crate) fn judge(layer: &Layer, chain: &[EntryId]) -> (u32, Option<EntryId>) {
    let inherits = layer.inherits && chain.iter().any(|entry| layer.within == entry.0.as_slice());
    let mut inside = layer.within.is_empty() || inherits;
    let mut here = (if inside { layer.rights } else { 0 }, None);
    for entry in chain {
        if !inherits && layer.within == entry.0.as_slice() {
            (inside, here) = (true, (layer.rights, None));
        }
        let lineage = lineage::of(&entry.0);
        let first = layer.at.partition_point(|row| row.entry.as_ref() < lineage);
        let mut own = None;
        for row in layer.at.iter().skip(first).take_while(|row| row.entry.starts_with(lineage)) {
            let named = EntryId::try_from(row.entry.as_ref()).ok();
            if row.rights == 0 {
                return (0, named);
            } else if named == Some(*entry) {
                own = Some((row.rights, named));
            } else if here.0 & !row.rights != 0 {
                // This row names another entry of the same lineage, such as one from which this
                // entry was restored. The two may hold different files by now, so the row may
                // remove rights here but never add any.
                here = (here.0 & row.rights, named);
            }
        }
        here = own.filter(|_| inside).unwrap_or(here);
    }
    here
}

/// Returns the reach that applies at `stamp`, or `None` if nothing is restricted. It allows nothing
/// if the share has ended or its root has been deleted.
pub(crate) fn in_force<'a>(
    state: &dyn ReadState,
    reach: Option<&'a Reach>,
    stamp: u64,
) -> Result<Option<Cow<'a, Reach>>, StateError> {
    let Some(reach) = reach.filter(|reach| **reach != Reach::default()) else { return Ok(None) };
    // Rows are found by binary search, which could miss a denial if they are not sorted.
    let is_sorted = |layer: &Layer| layer.at.is_sorted_by(|one, next| one.entry < next.entry);
    let is_open = reach.layers.iter().all(is_sorted)
        && is_at_home(state, reach)?
        && (reach.ends_at == 0 || stamp < reach.ends_at)
        && (reach.share_root.is_empty() || is_in_use(state, reach)?);
    if !is_open {
        return Ok(Some(Cow::Borrowed(&CLOSED)));
    }
    let revived_at = closed_periods::revived_at(state, reach)?;
    Ok(Some(match former_places::returned_at(state, reach)?.max(revived_at) {
        Some(since) => Cow::Owned(Reach { since, ..reach.clone() }),
        None => Cow::Borrowed(reach),
    }))
}

/// Returns true if a share's root is in the tree, outside of all recycle bins, and has not been
/// deleted and written again since it was shared.
fn is_in_use(state: &dyn ReadState, reach: &Reach) -> Result<bool, StateError> {
    let Ok(entry) = EntryId::try_from(reach.share_root.as_ref()) else { return Ok(false) };
    if !path::locate(state, entry)?.is_some_and(|root| root.is_within(EntryId::ROOT)) {
        return Ok(false);
    }
    let records = bin_role::records_upward(state, entry)?;
    let has_ended = records.first().is_some_and(|it| it.shares_ended_at >= reach.shared_at.max(1));
    Ok(!has_ended && !records.iter().skip(1).any(ByIdRecord::is_bin))
}

/// Returns false if a share from personal files has left its owner's home folder, or if that whole
/// folder has been moved away.
fn is_at_home(state: &dyn ReadState, reach: &Reach) -> Result<bool, StateError> {
    let Some(home) = &reach.owner_home else { return Ok(true) };
    let base = EntryId::try_from(home.base.as_ref()).unwrap_or_default();
    let path::Lookup::Found(home) = path::look_up(state, base, &home.names)? else {
        return Ok(false);
    };
    let root = EntryId::try_from(reach.share_root.as_ref()).unwrap_or_default();
    Ok(path::locate(state, root)?.is_some_and(|root| root.is_within(home.entry)))
}

/// The reaches in force for a command, or for one step of a batch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reaches {
    /// The reach for the entries that are changed.
    pub(crate) target: Option<Rc<Reach>>,
    /// The reach for the source of a move or copy.
    pub(crate) source: Option<Rc<Reach>>,
}

impl Reaches {
    pub(crate) fn of(
        state: &dyn ReadState,
        (target, source): (&Option<Reach>, &Option<Reach>),
        stamp: u64,
    ) -> Result<Self, StateError> {
        let target = in_force(state, target.as_ref(), stamp)?.map(Cow::into_owned).map(Rc::new);
        let source = match source {
            Some(source) => in_force(state, Some(source), stamp)?.map(Cow::into_owned).map(Rc::new),
            None => target.clone(),
        };
        Ok(Self { target, source })
    }
}
