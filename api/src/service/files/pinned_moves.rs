//! Ties the overwriting moves of a batch to the ids of their files, so that the batch needs only
//! the restrictions of those files instead of everybody's.
//!
//! Invariant: the group rejects a pinned move if another entry has taken either name. A folder is
//! never pinned, because the restrictions below it are unknown here.

use std::collections::BTreeSet;

use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{BatchStep, Entry, EntryPath, MoveEntry, Precondition};
use skep_ports::error_code::Failure;

use super::restrictions::may_replace;
use super::tree::is_folder;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

/// Returns the steps with their overwriting moves pinned, or `None` if that would save nothing, or
/// would replace a client's condition on a target.
pub(super) async fn pin(
    service: &Service,
    place: &Place,
    steps: &[BatchStep],
    context: &RequestContext,
) -> Result<Option<Vec<BatchStep>>, Failure> {
    if !steps.iter().any(may_replace)
        || reuses_a_path(steps)
        || !rights::has_restricted_entries(&service.metadata().system_stale())?
    {
        return Ok(None);
    }
    let mut steps = steps.to_vec();
    let mut moves: Vec<&mut MoveEntry> = Vec::new();
    let mut paths = Vec::new();
    for step in &mut steps {
        if let Some(What::MoveEntry(moved)) = &mut step.what
            && moved.overwrite
        {
            if moved.target_condition.is_some() {
                return Ok(None);
            }
            paths.extend([&moved.from, &moved.to].map(|path| path.clone().unwrap_or_default()));
            moves.push(moved);
        }
    }
    let ends = service.entries_at(place, &paths, context).await?;
    for (moved, [source, target]) in moves.into_iter().zip(ends.as_chunks::<2>().0) {
        moved.expected = source.as_ref().map(|it| it.entry.clone()).unwrap_or_default();
        moved.target_condition = Some(unchanged(target.as_ref()));
    }
    Ok(replace_only(&steps, &ends).then_some(steps))
}

/// Returns true if the steps can replace nothing but the files in `ends`, which has the source and
/// then the target of each overwriting move.
pub(super) fn replace_only(steps: &[BatchStep], ends: &[Option<Entry>]) -> bool {
    let mut pairs = ends.as_chunks::<2>().0.iter();
    let is_pinned = |step: &BatchStep| match (&step.what, pairs.next()) {
        (Some(What::MoveEntry(moved)), Some([Some(source), target])) => {
            moved.expected == source.entry
                && moved.target_condition == Some(unchanged(target.as_ref()))
        }
        _ => false,
    };
    !ends.iter().flatten().any(is_folder)
        && steps.iter().filter(|it| may_replace(it)).all(is_pinned)
}

fn unchanged(target: Option<&Entry>) -> Precondition {
    Precondition {
        entry: target.map(|it| it.entry.clone()).unwrap_or_default(),
        must_not_exist: target.is_none(),
        ..Precondition::default()
    }
}

/// Returns true if two steps name one path. Pins would probably fail then.
fn reuses_a_path(steps: &[BatchStep]) -> bool {
    let mut seen = BTreeSet::new();
    let paths = steps.iter().flat_map(|step| match &step.what {
        Some(What::MoveEntry(moved)) => [moved.from.as_ref(), moved.to.as_ref()],
        Some(What::DeleteEntry(delete)) => [delete.path.as_ref(), None],
        Some(What::PutFile(put)) => [put.path.as_ref(), None],
        _ => [None, None],
    });
    paths.flatten().any(|EntryPath { base, names, .. }| !seen.insert((base, names)))
}
