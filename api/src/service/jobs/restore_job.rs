//! The job that restores a file or folder to a past instant. If the differences fit into one
//! command, the restore is atomic. Otherwise the job repeats the same restore in steps, each of
//! which compares the folder again and undoes as many differences as fit. It skips what users
//! have changed since its first step.
//!
//! No list of remaining work is stored, because each comparison finds what is left. So any node can
//! resume the job, and a job that fails can simply be started again.
//!
//! Invariant: once the final step has been applied, no further step is. It would undo what users
//! have written since the restore finished.

use std::sync::Arc;
use std::time::Duration;

use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::claimed_job::ClaimedJob;
use super::position::JobPosition;
use super::record::RestoreParameters;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::service::history::restore::former_home::{HomeFinder, PreparedRestore};
use crate::service::history::restore::headway::RestoreHeadway;
use crate::service::history::restore::{
    RestorePoint, RestoreSettings, Restored, unknown_outcome, unrestored,
};
use crate::service::paths::place::Place;

/// Authorizes the restore with the rights of the job's user, or as the operator's.
async fn prepare(running: &ClaimedJob) -> Result<PreparedRestore, Failure> {
    let RestoreParameters {
        node, former: former_path, at, into_shares, home_of, by_operator, ..
    } = RestoreParameters::from_json(&running.job.parameters_json)?;
    let point = RestorePoint { at, into_shares };
    let view = running.service().metadata().system(running.context().deadline()).await?;
    if let Some(user) = home_of {
        let former = Place::of_user(&view, RecordId(user), node.parse()?)?;
        let finder = HomeFinder { service: running.service(), view: &view, point };
        let former = finder.in_part_then(former).await?;
        let moved = || Failure::new(ErrorCode::Conflict, "the home has moved; restore it again");
        return finder.prepare(&former).await?.ok_or_else(moved);
    }
    if by_operator {
        let proof = Authorized::operator_at(&view, node.parse()?, "")?;
        return Ok(PreparedRestore { proof, settings: RestoreSettings::new(point) });
    }
    let who = Arc::new(SignedIn::of_job(&view, &running.job)?);
    let place = Place::find(&view, &who, node.parse()?)?;
    let mut settings = RestoreSettings::new(point);
    if let Some(path) = former_path {
        settings.former_path = Some(Place::find(&view, &who, path.parse()?)?.entry());
    }
    Ok(PreparedRestore { proof: Authorized::decide(&view, who, place)?, settings })
}

/// Runs or resumes the restore.
pub(super) async fn run(running: &ClaimedJob) -> Result<(), Failure> {
    let PreparedRestore { mut proof, mut settings } = Box::pin(prepare(running)).await?;
    // An earlier owner may have taken the last step. Only a last step can find that out.
    settings.in_steps = !running.position().linked;
    settings.began_at = running.position().at;
    let (mut all, mut is_begun) = (Restored::default(), running.position().stepwise);
    let mut rewritten = 0;
    running.show(100, "comparing".to_owned());
    let mut headway = RestoreHeadway::default();
    while !headway.is_stuck() {
        let done = step(running, &mut proof, &mut settings).await;
        let done = done.map_err(|it| if is_begun { partly(it) } else { unrestored(it) })?;
        all = Restored {
            made: all.made + done.made,
            reverted: all.reverted + done.reverted,
            moved: all.moved + done.moved,
            removed: all.removed + done.removed,
            ..done
        };
        rewritten += settings.plan.rewritten;
        show(running, all, &settings.plan.skipped_notes, rewritten);
        if all.left == 0 {
            return Ok(());
        }
        headway.record(all.left);
        is_begun = true;
    }
    Err(partly(Failure::new(ErrorCode::LimitReached, "the restore needs too many steps")))
}

/// Takes one step. Waits while the group is busy, and shrinks a step that is too large.
async fn step(
    running: &ClaimedJob,
    proof: &mut Authorized<WriteTree, Place>,
    settings: &mut RestoreSettings,
) -> Result<Restored, Failure> {
    // Saving also confirms that this node still has the lease. If it was paused and another node
    // has finished the job, it must not undo what users have written since.
    let confirm = |planned: Restored, at: u64| {
        let (position, is_last) = (running.position(), planned.left == 0);
        let stepwise = position.stepwise || !is_last;
        running.set_position(JobPosition { at, stepwise, linked: is_last, ..position });
        running.save()
    };
    let mut tries = 0;
    loop {
        let context = running.commit_context();
        let failure = match running.service().restore_step(proof, settings, &context, confirm).await
        {
            Ok(done) => return Ok(done),
            Err(failure) => failure,
        };
        match failure.code {
            ErrorCode::TooLarge if !settings.in_steps => return Err(unknown_outcome()),
            ErrorCode::TooLarge if settings.step_size > 1 => settings.step_size /= 2,
            ErrorCode::Unavailable | ErrorCode::TooBusy if tries < limits::JOB_TRIES => {
                tries += 1;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            _ => return Err(failure),
        }
    }
}

fn show(running: &ClaimedJob, all: Restored, skipped_notes: &[String], rewritten: u64) {
    let Restored { made, reverted, moved, removed, looked_at, left, skipped } = all;
    let done = made + reverted + moved + removed;
    let (permille, rest) = match left {
        0 if looked_at == 0 => (1_000, "no differences left".to_owned()),
        0 => (1_000, format!("{looked_at} names compared")),
        _ => (100 + 899 * done / (done + left), format!("{left} differences left")),
    };
    let skipped = match skipped {
        0 => String::new(),
        _ => format!(", {skipped} skipped ({})", fitting(skipped_notes, skipped)),
    };
    let rewritten = match rewritten {
        0 => String::new(),
        _ => format!("; {rewritten} had been deleted and saved again, so any shares stay ended"),
    };
    let said = format!(
        "{made} undeleted, {reverted} got an older version, {moved} moved back, \
         {removed} removed{skipped}{rewritten}; {rest}"
    );
    running.show(permille, said);
}

/// Joins as many notes as a job's message has room for, beside its counts.
fn fitting(notes: &[String], skipped: u64) -> String {
    let mut bytes = 0;
    let fits = |note: &&str| {
        bytes += note.len() + "; ".len();
        bytes <= limits::JOB_MESSAGE_BYTES * 9 / 10
    };
    let named: Vec<&str> = notes.iter().map(String::as_str).take_while(fits).collect();
    match skipped.saturating_sub(named.len() as u64) {
        0 => named.join("; "),
        others => format!("{}; and {others} more", named.join("; ")),
    }
}

/// Appends to the error that earlier steps have already restored part of the folder.
fn partly(mut failure: Failure) -> Failure {
    failure.detail.push_str(". Only a part was restored; restore it again to finish");
    failure
}
