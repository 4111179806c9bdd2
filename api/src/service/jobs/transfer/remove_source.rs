//! The last phase of a move between datasources: removes the source once its copy is linked
//! (visible at the target).
//!
//! The source and the target belong to different groups, so both are briefly visible. There is
//! never a moment when neither is.
//!
//! Invariant: the source is removed only if it is still the same entry at the same path and has not
//! changed since it was copied. The copy is hidden again only if the source is still in place.
//!
//! The source is first moved into a hidden folder that is unique to this item of this job, and
//! deleted there. A retry can therefore distinguish its own removal from someone else's deletion.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    BatchStep, EntryPath, HoldsStill, MoveEntry, OpenHidden, Precondition, TreeBatch, batch_step,
    tree_command,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::endpoints::TransferEndpoints;
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::record::derived_id;
use crate::service::jobs::steps::step;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::paths::place::Place;
use crate::service::{id_bytes, required};

/// The outcome of trying to remove a move's source.
#[derive(Debug)]
pub(in crate::service::jobs) enum SourceRemoval {
    /// The source was removed from its path.
    Removed,
    /// The source has changed since it was copied.
    Changed,
    /// Someone else moved or deleted the source.
    Elsewhere,
    /// The source is still in place and cannot be removed.
    Refused(Failure),
}

/// Moves the source into a hidden folder, if it still matches the copy.
///
/// # Errors
/// After any error, this attempt or an earlier one may have removed the source, or may yet do so.
/// The copy must then be kept.
pub(in crate::service::jobs) async fn remove_source(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    position: &JobPosition,
) -> Result<SourceRemoval, Failure> {
    let Some(removal) = &endpoints.removal else { return Ok(SourceRemoval::Removed) };
    let hidden = OpenHidden { entry: hidden(running, position) };
    step(running, removal, tree_command::What::OpenHidden(hidden)).await?;
    let entry = position.source_bytes();
    let guard = match endpoints.home_move {
        Some(home) if home.is_spreading() => Some(while_running(running, removal, position).await?),
        Some(_) | None => None,
    };
    let mut is_decided = true;
    for _ in 0..=limits::JOB_TRIES {
        let Some(removal) = &endpoints.removal else { return Ok(SourceRemoval::Removed) };
        let place = removal.subject().entry();
        let mut batch = removal_steps(place.clone(), running, position);
        batch.steps.splice(0..0, guard.clone());
        let refused = match step(running, removal, tree_command::What::Batch(batch)).await {
            Ok(_done) => return Ok(SourceRemoval::Removed),
            Err(failure) => failure,
        };
        // We do not know whether the source was removed, so send the command again. The log orders
        // the retry after the first attempt, so its answer settles the question.
        if refused.code == ErrorCode::Unknown {
            is_decided = false;
            continue;
        }
        let hidden = hidden_source_path(running.id(), position.item);
        if endpoints.stat_source(running, hidden).await?.is_some() {
            return Ok(SourceRemoval::Removed);
        }
        let at_place = endpoints
            .stat_source(running, place)
            .await?
            .is_some_and(|(there, _)| there.entry == entry);
        return match refused.code {
            ErrorCode::PreconditionFailed if at_place => Ok(SourceRemoval::Changed),
            _ if !is_decided => Err(Failure::new(ErrorCode::Unknown, refused.detail)),
            _ if !at_place => Ok(SourceRemoval::Elsewhere),
            // A node that ran this job earlier may be paused just before removing the source, and
            // may still remove it. So the copy must be kept.
            _ if running.job.lease_number > 1 => Err(refused),
            _ => Ok(SourceRemoval::Refused(refused)),
        };
    }
    Err(Failure::new(
        ErrorCode::Unknown,
        "it was copied, but it is unknown whether the source was removed",
    ))
}

/// Returns the failure of a move whose source no longer matches its copy.
pub(in crate::service::jobs) fn source_changed() -> Failure {
    Failure::new(
        ErrorCode::Conflict,
        "it was changed during the move, and was left where it is; try again",
    )
}

/// Returns a step that fails once a clean-up after the job has opened its folder again.
async fn while_running(
    running: &ClaimedJob,
    removal: &Authorized<WriteTree, Place>,
    position: &JobPosition,
) -> Result<BatchStep, Failure> {
    let path = EntryPath::new(hidden(running, position), Vec::new());
    let side = Unrestricted::new(running.service(), removal.subject().datasource());
    let etags_any = vec![required(side.stat(path.clone()).await?, "hidden folder")?.etag];
    // If the job still runs now, the ETag was read before anybody cleaned up.
    running.save().await?;
    fail::fail_point!("home-before-removal");
    let condition = Some(Precondition { etags_any, ..Precondition::default() });
    let still = HoldsStill { path: Some(path), condition, ..HoldsStill::default() };
    Ok(BatchStep { what: Some(batch_step::What::HoldsStill(still)) })
}

fn removal_steps(place: EntryPath, running: &ClaimedJob, position: &JobPosition) -> TreeBatch {
    let as_copied = Precondition {
        etags_any: position.source_etag.clone().into_iter().collect(),
        notes_unchanged_since: position.source_notes_at,
        ..Precondition::default()
    };
    let still = HoldsStill {
        path: Some(place.clone()),
        condition: Some(as_copied),
        removable: true,
        ..HoldsStill::default()
    };
    let leaves = MoveEntry {
        from: Some(place),
        to: Some(hidden_source_path(running.id(), position.item)),
        expected: position.source_bytes(),
        ..MoveEntry::default()
    };
    let steps = [batch_step::What::HoldsStill(still), batch_step::What::MoveEntry(leaves)];
    TreeBatch { steps: steps.map(|what| BatchStep { what: Some(what) }).to_vec() }
}

/// Returns the path at which a move hides the source of an item.
pub(in crate::service::jobs) fn hidden_source_path(job: RecordId, item: usize) -> EntryPath {
    EntryPath::new(id_bytes(derived_id(job, item, "left", b"")), vec!["left".to_owned()])
}

fn hidden(running: &ClaimedJob, position: &JobPosition) -> Bytes {
    hidden_source_path(running.id(), position.item).base
}
