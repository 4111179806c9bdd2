//! Chooses the differences that a restore undoes next, if they do not all fit into one command.
//!
//! Each such command is a *step*. Invariant: a step makes only changes that a restore in a single
//! command would also make.
//!
//! Differences can be undone in any order, with three exceptions:
//!
//! - A folder must be restored before its members, so it is listed first.
//! - An entry must not be deleted or overwritten while it, or something in it, still has to be
//!   moved back. Such an entry is *in the way*, and the difference at its name is postponed.
//! - Nothing is taken out of a recycled folder that still has to be moved back, because a folder
//!   that has changed in the recycle bin would have to be recreated.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use crate::query::Found;
use crate::query::diff::{DiffWalk, walk};
use crate::state::access::reach::Sight;
use crate::state::files::path::Located;
use crate::state::limits;
use crate::store::StateError;
use crate::wire::meta::v1::{CurrentRecord, DiffPage, DiffQuery};

/// The purpose of one walk through the subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::query::diff) enum DiffPass {
    /// Lists differences without postponing any, and finds the entries that are in the way.
    Survey,
    /// Lists the differences that need not wait.
    Ready,
    /// Lists the remaining differences, when all of them wait for each other.
    Rest,
}

/// The entries that make other differences wait, as the survey has found them.
#[derive(Debug, Default)]
pub(in crate::query::diff) struct PendingMoves {
    /// The entries that are to be moved back, and the folders that hold them now.
    in_the_way: BTreeSet<EntryId>,
    /// The folders that are to be moved out of a recycle bin, and that the step has not listed yet.
    recycled: BTreeSet<EntryId>,
}

/// Returns all differences if they fit into the page. Otherwise, if the query asks for steps,
/// returns the differences for the next step. No step is returned if too many entries were moved,
/// or if too many differences wait for each other.
pub(in crate::query) fn diff(sight: &Sight<'_>, query: &DiffQuery) -> Result<Found, StateError> {
    let in_steps = query.restore.as_ref().is_some_and(|restore| restore.in_steps);
    let mut pending = PendingMoves::default();
    let found = walk(sight, query, DiffPass::Survey, &mut pending)?;
    let Found::Diff(survey) = found else { return Ok(found) };
    let is_whole = usize::try_from(survey.total) == Ok(survey.differences.len());
    let has_gaps = survey.is_incomplete || pending.in_the_way.len() > limits::RESTORE_MOVES_MAX;
    if !in_steps || is_whole || has_gaps {
        return Ok(Found::Diff(survey));
    }
    if let Found::Diff(ready) = walk(sight, query, DiffPass::Ready, &mut pending)?
        && !ready.differences.is_empty()
    {
        let DiffPage { differences, mut receivers, .. } = ready;
        receivers.extend_from_slice(&survey.receivers);
        return Ok(Found::Diff(DiffPage { differences, receivers, is_step: true, ..survey }));
    }
    walk(sight, query, DiffPass::Rest, &mut pending)
}

impl DiffWalk<'_> {
    /// Records that an entry is to be moved back from its present location.
    pub(in crate::query::diff) fn note_move(&mut self, moved: &Located) -> Result<(), StateError> {
        if self.pass != DiffPass::Survey {
            self.pending.recycled.remove(&moved.entry);
        } else if self.pending.in_the_way.len() <= limits::RESTORE_MOVES_MAX {
            let chain = self.below_root(&moved.chain_with_self());
            self.pending.in_the_way.extend(chain);
            if moved.is_folder() && self.deleted_at(moved)?.is_some() {
                self.pending.recycled.insert(moved.entry);
            }
        }
        Ok(())
    }

    /// Returns true if an entry cannot leave its present location in this step.
    pub(in crate::query::diff) fn must_stay(&self, moved: &Located) -> bool {
        self.pass == DiffPass::Ready
            && moved.chain.iter().any(|folder| self.pending.recycled.contains(folder))
    }

    /// Returns true if the name that `is` has now cannot be restored in this step.
    pub(in crate::query::diff) fn must_wait(&self, is: Option<&CurrentRecord>) -> bool {
        self.pass == DiffPass::Ready && is.is_some_and(|is| self.is_in_the_way(is))
    }

    /// Returns true if it is known that neither of two files will be moved back.
    pub(in crate::query::diff) fn both_stay(
        &self,
        was: &CurrentRecord,
        is: &CurrentRecord,
    ) -> bool {
        self.pass != DiffPass::Survey && !self.is_in_the_way(was) && !self.is_in_the_way(is)
    }

    fn is_in_the_way(&self, record: &CurrentRecord) -> bool {
        EntryId::try_from(record.entry.as_ref())
            .is_ok_and(|it| self.pending.in_the_way.contains(&it))
    }
}
