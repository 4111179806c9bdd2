//! Moves one item to another datasource: links its copy, removes its source, and then lets its
//! shares and comments follow. If the source changes meanwhile, the copy is hidden again and
//! catches up.

use skep_admission::out_of_line;
use skep_metadata::wire::meta::v1::{Entry, MoveEntry, tree_command};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::duplicates::{self, by_id};
use super::endpoints::TransferEndpoints;
use super::remove_source::{SourceRemoval, remove_source, source_changed};
use super::staged_copy::StagedCopy;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::steps::step;
use crate::service::jobs::{leftovers, recoveries};

/// The maximum number of attempts while the source keeps changing.
const TRIES: usize = 8;

/// Runs or resumes the move of the item at `position`.
pub(in crate::service::jobs) async fn move_across(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    source: &Entry,
    position: &mut JobPosition,
) -> Result<(), Failure> {
    if position.linked && !position.taken {
        duplicates::check(running, endpoints, position).await?;
    }
    for _ in 0..TRIES {
        if !position.linked
            && let Err(failure) =
                out_of_line::boxed(|| StagedCopy::new(running, endpoints, source).build(position))
                    .await
        {
            return Err(withdrawn(running, endpoints, position, failure).await);
        }
        let removal = if position.taken {
            SourceRemoval::Removed
        } else {
            recoveries::check(running).await?;
            remove_source(running, endpoints, position).await.map_err(source_may_remain)?
        };
        let refusal = match removal {
            SourceRemoval::Removed => return finish(running, endpoints, position).await,
            SourceRemoval::Changed => None,
            SourceRemoval::Elsewhere => {
                // Keep the copy, because it may be the only one left. If two moves of this source
                // ran at once, our copy may have replaced the other move's copy, and the other move
                // may then have removed the source.
                let why = "somebody else moved or deleted it during the move; the copy was kept";
                return Err(Failure::new(ErrorCode::Conflict, why));
            }
            SourceRemoval::Refused(failure) => Some(failure),
        };
        if duplicates::were_noticeable(position, running.service().now_micros()) {
            duplicates::check(running, endpoints, position).await?;
        }
        StagedCopy::new(running, endpoints, source).unlink(position).await?;
        if let Some(refusal) = refusal {
            return Err(withdrawn(running, endpoints, position, refusal).await);
        }
    }
    Err(withdrawn(running, endpoints, position, source_changed()).await)
}

async fn finish(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    position: &mut JobPosition,
) -> Result<(), Failure> {
    if duplicates::return_source(running.service(), &running.job, position).await? {
        return Err(duplicates::copy_deleted());
    }
    position.taken = true;
    running.set_position(position.clone());
    running.save().await?;
    leftovers::finish_move(running, endpoints.source.subject().datasource()).await
}

fn source_may_remain(failure: Failure) -> Failure {
    let why = format!("the copy is complete, but the source may remain: {}", failure.detail);
    Failure::new(ErrorCode::Unknown, why)
}

/// Brings back the entry that the copy of a failed move had replaced before it was hidden again. If
/// that is impossible, the returned failure says so.
async fn withdrawn(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    position: &JobPosition,
    mut failure: Failure,
) -> Failure {
    let Some((id, _etag)) = position.replaced.as_ref().filter(|_| position.is_withdrawn) else {
        return failure;
    };
    let back = tree_command::What::MoveEntry(MoveEntry {
        from: Some(by_id(&id.parse::<EntryId>().unwrap_or_default().0)),
        to: Some(endpoints.target.subject().entry()),
        restore: true,
        ..MoveEntry::default()
    });
    // Saving fails if another node has resumed the job, which may link the copy again.
    if running.save().await.is_err() || step(running, &endpoints.target, back).await.is_err() {
        failure.detail.push_str("; the target was deleted and can be restored");
    }
    failure
}
