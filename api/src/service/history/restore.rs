//! Restores a file or folder to a past instant, in place. Deleted entries are undeleted, moved ones
//! are moved back, changed files get their old content as a new version, and newer entries go to
//! the recycle bin. No bytes are copied. A restore has one or more *steps*, each of which is one
//! Raft command.
//!
//! Invariants:
//! - Every entry keeps its id, and so its versions, notes, shares and restrictions.
//! - Nothing is deleted permanently, and what cannot be restored is reported as skipped.
//! - Nothing gets new readers unless the request allows it.
//! - If the subtree changes after a step was planned, the step is rejected and planned again.

mod consent;
mod former_bucket;
pub(in crate::service) mod former_home;
pub(in crate::service) mod headway;
pub(crate) mod in_place;
mod leavers_locks;
pub mod operator;
mod plan;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Command, EntryPath, RestorePlan, TreeBatch, tree_command};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::restrictions::confine_notes;
use crate::service::paths::place::Place;

/// The maximum number of attempts at a step while the subtree keeps changing.
const TRIES: usize = 8;

/// The changes that a restore made, or would make.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// The number of deleted entries brought back. A folder counts as one.
    pub made: u64,
    /// The number of files that got their old content as a new version.
    pub reverted: u64,
    /// The number of entries moved back.
    pub moved: u64,
    /// The number of newer entries removed. A folder counts as one.
    pub removed: u64,
    /// The number of names compared.
    pub looked_at: u64,
    /// The number of differences that remain for later steps, or 0 if this was the last step.
    pub left: u64,
    /// The number of entries that could not be restored. A folder counts as one.
    pub skipped: u64,
}

/// The instant to restore, and the caller's consent.
#[derive(Clone, Copy, Debug)]
pub struct RestorePoint {
    /// The stamp to restore.
    pub at: u64,
    /// Allows new readers, such as those of cells and links that were created after `at`.
    pub into_shares: bool,
}

/// The settings of a restore, which last from one step to the next.
pub(in crate::service) struct RestoreSettings {
    at: u64,
    into_shares: bool,
    /// The stamp of the newest share that the restore is known to fill, or `at` if that is later.
    shared_at: u64,
    dry_run: bool,
    /// The place as it is named now, if the proof names a home by its id. Its root bounds the
    /// restore, and has the recycle bin.
    present: Option<Box<Place>>,
    /// The path that the entry had at the instant, if it is restored at another one.
    pub(in crate::service) former_path: Option<EntryPath>,
    /// The latest plan, without its steps.
    pub(in crate::service) plan: RestorePlan,
    /// The stamp at which a restore in several steps began, or 0. Later changes are kept.
    pub(in crate::service) began_at: u64,
    /// True if a step may leave differences for later steps.
    pub(in crate::service) in_steps: bool,
    /// The maximum number of differences in a step.
    pub(in crate::service) step_size: usize,
}

impl RestoreSettings {
    /// Returns the settings for a copy. It may fill a later share, like any other copy.
    pub(in crate::service) fn of_copy(at: u64) -> Self {
        Self { shared_at: u64::MAX, ..Self::new(RestorePoint { at, into_shares: false }) }
    }

    /// Returns the settings for a restore in one step.
    pub(in crate::service) fn new(RestorePoint { at, into_shares }: RestorePoint) -> Self {
        Self {
            at,
            into_shares,
            shared_at: at,
            dry_run: false,
            present: None,
            former_path: None,
            plan: RestorePlan::default(),
            began_at: 0,
            in_steps: false,
            step_size: limits::BATCH_STEPS,
        }
    }
}

impl Service {
    /// Carries out the copy of a path's past to that path as a restore. Returns `None` without a
    /// change if it must be a plain copy, as when the entry is in use elsewhere.
    pub(in crate::service) async fn restore_as_copy(
        &self,
        to: &mut Authorized<WriteTree, Place>,
        mut settings: RestoreSettings,
        context: &RequestContext,
    ) -> Result<Option<Restored>, Failure> {
        let (plan, _) = self.ask_for_plan(to, &settings, &context.continued()).await?;
        if plan.is_elsewhere || (plan.total == 0 && plan.etag.is_empty()) {
            return Ok(None);
        }
        let mut headway = headway::RestoreHeadway::default();
        while !headway.is_stuck() {
            let confirm = |_planned, _began_at| std::future::ready(Ok(()));
            match self.restore_step(to, &mut settings, &context.continued(), confirm).await {
                Ok(done) if done.left == 0 => return Ok(Some(done)),
                Ok(step) => headway.record(step.left),
                Err(large)
                    if large.code == ErrorCode::TooLarge
                        && settings.in_steps
                        && settings.step_size > 1 =>
                {
                    settings.step_size /= 2;
                }
                Err(failure) => return Err(failure),
            }
        }
        Err(Failure::new(ErrorCode::LimitReached, "the restore needs too many steps"))
    }

    /// Plans and applies the next step of a restore. Calls `confirm` between the two, and does not
    /// propose the step if that fails.
    pub(in crate::service) async fn restore_step<F: Future<Output = Result<(), Failure>>>(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &mut RestoreSettings,
        context: &RequestContext,
        confirm: impl Fn(Restored, u64) -> F,
    ) -> Result<Restored, Failure> {
        self.check_restore_instant(proof.subject(), settings.at).await?;
        let place = proof.subject().clone();
        let context = context.at_most_once(RecordId(self.draw_id()));
        // The counts to report if the final step was sent but we do not know whether it was
        // applied. The next comparison shows whether it was.
        let mut maybe_applied = None;
        let why = "it kept changing during the restore; try again";
        let mut failure = Failure::new(ErrorCode::Conflict, why);
        for _ in 0..TRIES {
            let once = context.continued().once();
            let (steps, restored) = match self.plan_step(proof, settings, &once).await {
                Ok(planned) => planned,
                Err(refusal) => {
                    failure = refusal;
                    break;
                }
            };
            // The batch always begins with a precondition, so if that is all it holds, there is
            // nothing to change.
            if settings.dry_run || steps.len() <= 1 {
                return Ok(maybe_applied.unwrap_or(restored));
            }
            let mut memory = match self.batch_memory.reserve(steps.len()).await {
                Ok(memory) => memory,
                Err(refusal) => {
                    failure = refusal;
                    break;
                }
            };
            memory.keep_until_applied(self, place.datasource());
            confirm(restored, settings.began_at).await?;
            // Restart the deadline, because comparing a large folder may have used it up. It is
            // short even for a job, so that the command is not sent long after it was authorized.
            let context = context.until(Instant::now() + limits::METADATA_WAIT);
            // The idempotency key identifies the whole restore, so only the final step carries it.
            // Otherwise later steps would be mistaken for retries of the first.
            let is_last = restored.left == 0;
            let context = if is_last { context } else { context.once() }.without_inheritance();
            let what = tree_command::What::Batch(TreeBatch { steps });
            // This view authorizes the command, so no share can appear unnoticed in between.
            let planned = &*settings;
            let check = |view: &SystemView, command: &mut Command| {
                consent::check(view, &place, planned)?;
                confine_notes(view, planned.present.as_deref().unwrap_or(&place), command)
            };
            let proposed = self.propose_jointly(proof, what, &context, &check).await;
            match proposed {
                // An earlier attempt was applied, and this plan only found later changes.
                Ok(proposed) if proposed.done.replayed => {
                    return Ok(maybe_applied.unwrap_or_default());
                }
                Ok(_done) => return Ok(restored),
                Err(changed) if changed.code == ErrorCode::PreconditionFailed => {}
                // A version has gone since the plan was made. The next plan skips its file.
                Err(it) if matches!(it.code, ErrorCode::Gone | ErrorCode::VersionNotFound) => {}
                // It is safe to go on without knowing the outcome: if this step was not applied,
                // the next one finds the same differences again.
                Err(lost) if lost.code == ErrorCode::Unknown && !is_last => {
                    return Ok(restored);
                }
                Err(lost) if lost.code == ErrorCode::Unknown => {
                    tracing::info!(%lost, "a restore may have been applied; comparing again");
                    (maybe_applied, settings.in_steps) = (Some(restored), false);
                }
                Err(refusal) => {
                    failure = refusal;
                    break;
                }
            }
        }
        if maybe_applied.is_some() {
            failure = unknown_outcome();
        }
        Err(failure.at(&place.path().to_string()))
    }

    /// Rejects an instant in the future. After a wrong clock, changes can be dated there, and the
    /// dates of those changes are accepted. Otherwise nobody could undo a restore.
    pub(in crate::service) async fn check_restore_instant(
        &self,
        place: &Place,
        at: u64,
    ) -> Result<(), Failure> {
        place.refuse_spanning()?;
        self.refuse_misdated_instant(place.datasource(), at).await?;
        if crate::service::paths::instant::check_past(at, self.now_micros()).is_err() {
            crate::service::paths::instant::check_past(
                at,
                self.last_stamp(place.datasource()).await?,
            )?;
        }
        Ok(())
    }
}

/// Fails if the steps of a plan need the consent that a restore to `at` would need for them.
///
/// Public: it names no share and no entry.
pub(crate) fn check_consent(
    view: &SystemView,
    place: &Place,
    plan: &RestorePlan,
    at: u64,
) -> Result<(), Failure> {
    let settings = RestoreSettings::new(RestorePoint { at, into_shares: false });
    consent::check(view, place, &RestoreSettings { plan: plan.clone(), ..settings })
}

/// Returns the failure of a restore whose last step may have been applied.
pub(in crate::service) fn unknown_outcome() -> Failure {
    Failure::new(ErrorCode::Unknown, "the outcome of the restore is unknown; try again")
}

/// Appends "Nothing was restored" to the error, unless the outcome is unknown. Use this only if no
/// earlier step has changed anything.
pub(in crate::service) fn unrestored(mut failure: Failure) -> Failure {
    if failure.code != ErrorCode::Unknown {
        failure.detail.push_str(". Nothing was restored");
    }
    failure
}
