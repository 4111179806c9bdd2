//! Restores a file or folder to a past instant, in place. Changed files get a new version that
//! shares the old content, moved entries are moved back, deleted entries are recreated, and newer
//! entries are removed. No bytes are copied. A restore is made of one or more *steps*, each of
//! which is one Raft command. That command is a batch, and its individual operations are called
//! *batch steps*.
//!
//! Invariants:
//! - Every change that a restore makes is planned by [`Service::plan`] from a complete comparison,
//!   whatever the size of the folder. If the comparison has a gap, the restore is refused.
//! - An entry that does not differ from its past is not touched, and neither is one whose past is
//!   hidden from the caller.
//! - A restore gives contents no readers by accident. The past of one lineage is never put into an
//!   entry of another if either has rights of its own; the restore is refused instead. And what was
//!   written elsewhere since the instant is not moved to where more people may read it.
//! - Nothing enters a cell or link that is younger than the instant, unless the request allows it.
//! - What is removed goes to the recycle bin, if the workspace has one.
//! - A step is one command. If the subtree changes after planning, the command is rejected and
//!   planned again. Only a job takes several steps.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::undo::{UndoPlan, undo};
use skep_metadata::wire::meta::v1::{
    BatchStep, DiffPage, DiffQuery, Difference, HoldsStill, Precondition, RestoreOptions,
    TreeBatch, answer, batch_step, query, tree_command,
};
use skep_placement::ids::RecordId;
use tokio::time::Instant;

use super::recycle::{bin_root, note_of_place};
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

/// The maximum number of attempts at a step while the subtree keeps changing.
const TRIES: usize = 8;

/// The changes that a restore made, or would make.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// The number of recreated files and folders.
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
}

/// The instant to restore, and the caller's consent.
#[derive(Clone, Copy, Debug)]
pub struct RestorePoint {
    /// The stamp to restore.
    pub at: u64,
    /// Allows contents to enter cells and links that were created after `at`.
    pub into_shares: bool,
}

/// The settings of a restore, which last from one step to the next.
pub(in crate::service) struct RestoreSettings {
    at: u64,
    into_shares: bool,
    /// The stamp of the newest share that the restore is known to fill, or `at` if that is later.
    shared_at: u64,
    dry_run: bool,
    /// True if moved entries are moved back. If that fails, this becomes false and they are
    /// recreated instead.
    moves: bool,
    /// True if a step may leave differences for later steps.
    pub(in crate::service) in_steps: bool,
    /// The maximum number of differences in a step.
    pub(in crate::service) step_size: usize,
}

impl RestoreSettings {
    /// Returns the settings for a restore in one step.
    pub(in crate::service) fn new(RestorePoint { at, into_shares }: RestorePoint) -> Self {
        Self {
            at,
            into_shares,
            shared_at: at,
            dry_run: false,
            moves: true,
            in_steps: false,
            step_size: limits::BATCH_STEPS,
        }
    }
}

impl Service {
    /// Restores a place atomically. With `dry_run`, only reports what would change.
    ///
    /// # Errors
    /// [`ErrorCode::OutsideRetention`], [`ErrorCode::Gone`] if a content was pruned,
    /// [`ErrorCode::TooLarge`] if the differences do not fit into one command,
    /// [`ErrorCode::Conflict`] if the subtree keeps changing; [`ErrorCode::IntoShares`],
    /// [`ErrorCode::Unknown`].
    pub async fn restore(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        point: RestorePoint,
        dry_run: bool,
        context: &RequestContext,
    ) -> Result<Restored, Failure> {
        let mut settings = RestoreSettings { dry_run, ..RestoreSettings::new(point) };
        let confirm = |_planned| std::future::ready(Ok(()));
        self.restore_step(&mut proof, &mut settings, context, confirm).await.map_err(unrestored)
    }

    /// Plans and applies the next step of a restore. Calls `confirm` between the two, and does not
    /// propose the step if that fails.
    pub(in crate::service) async fn restore_step<F: Future<Output = Result<(), Failure>>>(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &mut RestoreSettings,
        context: &RequestContext,
        confirm: impl Fn(Restored) -> F,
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
            let (steps, restored) = match self.compare_and_plan(proof, settings, &once).await {
                Ok(Some(planned)) => planned,
                Ok(None) => continue,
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
            confirm(restored).await?;
            // Restart the deadline, because comparing a large folder may have used it up. It is
            // short even for a job, so that the command is not sent long after it was authorized.
            let context = context.until(Instant::now() + limits::METADATA_WAIT);
            // The idempotency key identifies the whole restore, so only the final step carries it.
            // Otherwise later steps would be mistaken for retries of the first.
            let is_last = restored.left == 0;
            let context = if is_last { context } else { context.once() };
            let what = tree_command::What::Batch(TreeBatch { steps });
            match self.propose_restore(proof, what, &context).await {
                // An earlier attempt was applied, and this plan only found later changes.
                Ok(proposed) if proposed.done.replayed => {
                    return Ok(maybe_applied.unwrap_or_default());
                }
                Ok(_done) => return Ok(restored),
                Err(changed) if changed.code == ErrorCode::PreconditionFailed => {}
                // It is safe to go on without knowing the outcome: if this step was not applied,
                // the next one finds the same differences again.
                Err(lost) if lost.code == ErrorCode::Unknown && !is_last => {
                    return Ok(restored);
                }
                Err(lost) if lost.code == ErrorCode::Unknown => {
                    tracing::info!(%lost, "a restore may have been applied; comparing again");
                    (maybe_applied, settings.in_steps) = (Some(restored), false);
                }
                // If entries cannot be moved back, recreate them instead. Fall back only in the
                // final step. An earlier step might succeed without moves just because the
                // difference that really caused the error is then left for a later step.
                Err(refusal)
                    if settings.moves && is_last && may_be_caused_by_moves(refusal.code) =>
                {
                    settings.moves = false;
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
        self.refuse_misdated_instant(place.datasource(), at).await?;
        if crate::service::paths::instant::check_past(at, self.now_micros()).is_err() {
            crate::service::paths::instant::check_past(
                at,
                self.last_stamp(place.datasource()).await?,
            )?;
        }
        Ok(())
    }

    /// Plans the next step. Returns `None` if the comparison must be repeated, because it has found
    /// a newer share than it allowed for.
    async fn compare_and_plan(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &mut RestoreSettings,
        context: &RequestContext,
    ) -> Result<Option<(Vec<BatchStep>, Restored)>, Failure> {
        let page = self.differences(proof, settings, context).await?;
        let planned = self.plan(proof.subject(), settings, &page, context).await;
        let shared_at = self.last_shared_at(proof.subject(), &page.receivers, context).await?;
        if shared_at <= settings.shared_at {
            return planned.map(Some);
        }
        if !settings.into_shares {
            // Consent does not help against the other refusals, so they come first.
            return planned.and(Err(needs_consent()));
        }
        settings.shared_at = shared_at;
        Ok(None)
    }

    /// Queries the differences in the subtree of the proof's place.
    async fn differences(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &RestoreSettings,
        context: &RequestContext,
    ) -> Result<DiffPage, Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let restricted = rights::restrictions(&view)?.entries;
        drop(view);
        let RestoreSettings { at, shared_at, moves, in_steps, step_size, .. } = *settings;
        // Restoring a whole workspace leaves its recycle bin as it is.
        let without_bin = proof.subject().is_workspace_root();
        // Every step repeats the folder's path, and all of them must fit into memory.
        let path_bytes = skep_metadata::query::path_bytes(proof.subject().path().names());
        let step_size = step_size.min(limits::COLLECTED_BYTES / 2 / path_bytes.max(1));
        let question = DiffQuery {
            path: Some(proof.subject().entry()),
            at,
            moves,
            limit: u32::try_from(step_size).unwrap_or(u32::MAX),
            restore: Some(RestoreOptions { restricted, without_bin, in_steps, shared_at }),
            ..DiffQuery::default()
        };
        match self.query_creating_home(proof, query::What::Diff(question), context).await?.what {
            Some(answer::What::Diff(page)) => {
                if page.total > 0 {
                    super::new_readers::refuse_bin_namesake(&page)?;
                    self.refuse_exposure(proof.subject(), &page.replaced, context).await?;
                }
                Ok(page)
            }
            Some(answer::What::Absence(absence)) if absence.not_a_folder => {
                let why = format!(
                    "{}: a file stands where this path needs a folder, now or at that time; \
                     restore a folder further up, or rename the file",
                    proof.subject().path()
                );
                Err(Failure::new(ErrorCode::NotFound, why))
            }
            Some(answer::What::Absence(absence)) if absence.horizon == 0 => {
                let (path, then) =
                    (proof.subject().path(), crate::service::paths::instant::show(at));
                let why = format!(
                    "{path}: nothing was there at {then}, so there is nothing to restore; the \
                     current entry was kept"
                );
                Err(Failure::new(ErrorCode::NotFound, why))
            }
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }

    /// Plans the batch that undoes the listed differences.
    async fn plan(
        &self,
        place: &Place,
        settings: &RestoreSettings,
        page: &DiffPage,
        context: &RequestContext,
    ) -> Result<(Vec<BatchStep>, Restored), Failure> {
        if page.has_withheld {
            let why = "it would bring back a file that you may not download";
            return Err(Failure::new(ErrorCode::Forbidden, why).at(&place.path().to_string()));
        }
        if let Some(difference) = &page.first_pruned {
            let mut failure = self.pruned(place);
            failure.detail =
                format!("{}; the file is {}", failure.detail, difference.names.join("/"));
            return Err(failure);
        }
        let left = differences_left(settings, page)?;
        let differences: Vec<&Difference> = page.differences.iter().collect();
        let UndoPlan { mut steps, made, reverted, moved, removed, namesakes } =
            undo(&place.entry(), &differences, &mut || self.draw_id());
        check_spared(page, &steps)?;
        let is_deletion = |step| matches!(step, &batch_step::What::DeleteEntry(_));
        if place.is_in_recycle_bin() && steps.iter().any(is_deletion) {
            let why = "the restore would permanently delete what has come into the recycle bin \
                       since then; restore the entries in it one by one";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        self.refuse_publication(place, &namesakes, context).await?;
        self.recycle_removed(place, page, &mut steps);
        let as_compared = match &page.folder {
            Some(folder) => {
                Precondition { etags_any: vec![folder.etag.clone()], ..Precondition::default() }
            }
            None => Precondition { must_not_exist: true, ..Precondition::default() },
        };
        let still = HoldsStill {
            path: Some(place.entry()),
            condition: Some(as_compared),
            ..HoldsStill::default()
        };
        let steps = std::iter::once(batch_step::What::HoldsStill(still)).chain(steps);
        let restored = Restored { made, reverted, moved, removed, looked_at: page.looked_at, left };
        Ok((steps.map(|what| BatchStep { what: Some(what) }).collect(), restored))
    }

    /// Makes the deletions among `steps` use the recycle bin. Entries that were moved in from
    /// elsewhere, or written since the instant, would otherwise be lost when the history expires.
    fn recycle_removed(&self, place: &Place, page: &DiffPage, steps: &mut [batch_step::What]) {
        let Some(root) = bin_root(place) else { return };
        let bin = id_bytes(self.draw_entry().0);
        let paths: BTreeMap<&Bytes, &[String]> = page
            .differences
            .iter()
            .filter_map(|one| Some((&one.is.as_ref()?.entry, one.names.as_slice())))
            .collect();
        for step in steps {
            let batch_step::What::DeleteEntry(delete) = step else { continue };
            // The newer members of a deleted folder are removed before it leaves the bin.
            (delete.permanently, delete.stays_in_bin) = (false, true);
            (delete.recycle_root, delete.bin) = (Some(root.clone()), bin.clone());
            if let Some(&names) = delete.path.as_ref().and_then(|path| paths.get(&path.base))
                && let Ok(path) = place.path().descendant(names)
            {
                delete.recycle_note_json = note_of_place(&place.with_path(path));
            }
        }
    }
}

/// Returns the number of differences that the page leaves for later steps. Fails if the listed ones
/// cannot be undone on their own.
fn differences_left(settings: &RestoreSettings, page: &DiffPage) -> Result<u64, Failure> {
    if page.is_incomplete {
        let why = "it cannot be compared with its past, because its folders are nested too deeply \
                   or too much of it is restricted; restore the folders in it one by one";
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    let left = page.total.saturating_sub(u64::try_from(page.differences.len()).unwrap_or(u64::MAX));
    if left == 0 || page.is_step {
        return Ok(left);
    }
    if settings.in_steps {
        let why = "too many entries have been moved, or have taken each other's names; restore the \
                   folders in it one by one";
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    let why = format!(
        "{} entries have changed since then, which is too many for one atomic restore; start a \
         restore-instant job instead (`skep restore` does so with --as)",
        page.total
    );
    Err(Failure::new(ErrorCode::TooLarge, why))
}

/// Fails if a step would delete an entry whose past is hidden from the caller.
fn check_spared(page: &DiffPage, steps: &[batch_step::What]) -> Result<(), Failure> {
    let spared: BTreeSet<&Bytes> = page.spared.iter().collect();
    for step in steps {
        if let batch_step::What::DeleteEntry(delete) = step
            && delete.path.as_ref().is_some_and(|path| spared.contains(&path.base))
        {
            let why = "the restore would delete something whose past is hidden from you; restore \
                       the entries in it one by one, or ask an administrator";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
    }
    Ok(())
}

/// Returns true if a batch's move steps may have caused this error.
fn may_be_caused_by_moves(code: ErrorCode) -> bool {
    use ErrorCode as E;
    matches!(
        code,
        E::IntoItself | E::NotFound | E::AlreadyExists | E::IsAFolder | E::NotAFolder | E::Conflict
    )
}

/// Returns the failure of a restore that would fill a later share. It does not name the share,
/// which may be hidden from the caller.
fn needs_consent() -> Failure {
    let why = "the restore would put contents into a cell or link that was created after that \
               time, and its users may never have seen them; to allow this, send intoShares, or \
               use `skep restore --into-shares`";
    Failure::new(ErrorCode::IntoShares, why)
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
