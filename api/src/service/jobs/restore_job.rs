//! The job that restores a file or folder to a past instant. If the differences fit into one
//! command, the restore is atomic and safe to retry.
//!
//! Otherwise the old folder is rebuilt in a hidden location, in idempotent steps. One command then
//! swaps it in, provided that the current folder has not changed. Contents are still shared, but
//! the entries are new: they inherit the current notes of the entries they replace, but not other
//! users' bookmarks or locks. A workspace root is never replaced, and is restored in [`parts`]
//! instead.

use std::sync::Arc;

use skep_metadata::wire::meta::v1::{Precondition, answer};

use super::claimed_job::ClaimedJob;
use super::endpoints::TransferEndpoints;
use super::record::RestoreParameters;
use super::staged_copy::StagedCopy;
use parts::MultipartRestore;

use crate::auth::authenticator::SignedIn;
use crate::auth::rights::Authorized;
use crate::error_code::{ErrorCode, Failure};
use crate::service::place::Place;
use crate::service::tree::{StatRequest, absent_or_fault, entry_id};

mod parts;

/// Runs the restore with the rights of the job's user.
pub(super) async fn run(running: &ClaimedJob) -> Result<(), Failure> {
    let parameters = RestoreParameters::from_json(&running.job.parameters_json)?;
    let view = running.service().metadata().system(running.context().deadline()).await?;
    let who = Arc::new(SignedIn::of_job(&view, &running.job)?);
    let place = Place::find(&view, &who, parameters.node.parse()?)?;
    let endpoints = TransferEndpoints {
        source: Authorized::decide(&view, Arc::clone(&who), place.clone().at(parameters.at))?,
        removal: None,
        target: Authorized::decide(&view, Arc::clone(&who), place.clone())?,
        overwrite: false,
        condition: None,
        target_condition: None,
    };
    if running.position().is_started() {
        return restore_staged(running, endpoints).await;
    }
    running.show(100, "comparing".to_owned());
    let proof = Authorized::decide(&view, who, place)?;
    // Saving confirms that this node still has the lease. If it was paused and another node has
    // finished the job, it must not undo what users have written since.
    let restored = match running
        .service()
        .restore_confirmed(proof, parameters.at, false, &running.commit_context(), || {
            running.save()
        })
        .await
    {
        Err(failure) if failure.code == ErrorCode::TooLarge => {
            return restore_staged(running, endpoints).await;
        }
        other => other?,
    };
    let said = format!(
        "{} recreated, {} got an older version, {} moved back, {} removed; {} names compared",
        restored.made, restored.reverted, restored.moved, restored.removed, restored.looked_at
    );
    running.show(1_000, said);
    Ok(())
}

/// Runs a restore that does not fit into one command. A resumed job keeps its original strategy.
async fn restore_staged(
    running: &ClaimedJob,
    mut endpoints: TransferEndpoints,
) -> Result<(), Failure> {
    let position = running.position();
    if position.is_started() && !position.stepwise {
        return rebuild(running, endpoints).await;
    }
    match MultipartRestore::of(running, &mut endpoints).await? {
        Some(parts) => parts.restore().await,
        None if !position.is_started() => rebuild(running, endpoints).await,
        None => {
            let why = format!(
                "{}: it is no longer a workspace root; nothing was restored, try again",
                endpoints.target.subject().path()
            );
            Err(Failure::new(ErrorCode::Conflict, why))
        }
    }
}

/// Stages the folder as it was, then replaces the current folder with it.
async fn rebuild(running: &ClaimedJob, mut endpoints: TransferEndpoints) -> Result<(), Failure> {
    let shown = endpoints.target.subject().path().to_string();
    let there = running
        .service()
        .stat_if_exists(&mut endpoints.target, StatRequest::default(), &running.context())
        .await?;
    if there.as_ref().is_some_and(|there| entry_id(there) == StagedCopy::root_entry(running, 0)) {
        running.show(1_000, "rebuilt as it was".to_owned());
        return Ok(());
    }
    let was = match running
        .service()
        .stat_creating_home(&mut endpoints.source, StatRequest::default(), &running.context())
        .await?
    {
        Ok(was) => was,
        Err(absence) => {
            return Err(absent_or_fault(
                endpoints.source.subject(),
                Some(answer::What::Absence(absence)),
            ));
        }
    };
    let mut position = running.position();
    if !position.is_started() {
        position.source = Some(entry_id(&was).to_string());
        position.source_etag = there.map(|there| there.etag);
        running.set_position(position.clone());
        running.save().await?;
    }
    let seen = match &position.source_etag {
        Some(etag) => Precondition { etags_any: vec![etag.clone()], ..Precondition::default() },
        None => Precondition { must_not_exist: true, ..Precondition::default() },
    };
    let built =
        StagedCopy::new(running, &mut endpoints, &was).replacing(seen).build(&mut position).await;
    built.map_err(|failure| match failure.code {
        ErrorCode::PreconditionFailed => Failure::new(
            ErrorCode::Conflict,
            format!("{shown}: it was changed during the restore; nothing was restored, try again"),
        ),
        _ => failure,
    })?;
    running.show(
        1_000,
        format!(
            "too many differences for one change: rebuilt as it was, {} entries",
            position.built
        ),
    );
    Ok(())
}
