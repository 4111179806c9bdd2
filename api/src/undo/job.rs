//! The job of an undo. It asks each datasource for page after page, and proposes each as one batch.
//!
//! Invariant: the cursor passes a page only when its batch is known to be applied, or its single
//! entry is reported as a conflict. A page that is planned again lacks the steps already taken.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, Command, Credential, CredentialKind, DeleteEntry, JobRecord, Precondition,
    ReturnEntry, TreeBatch, UndoCursor, UndoObstacle, UndoPage, UndoPass, UndoQuery,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::report::{UndoCheckpoint, UndoPhase, UndoRound};
use super::workspaces::UndoWorkspaces;
use super::{UndoParameters, limits, unreadable};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, WriteTree, if_allowed};
use crate::limits::JOB_TRIES;
use crate::request::context::RequestContext;
use crate::service::cluster::freeze::refuse_frozen;
use crate::service::history::recycle::note_of_place;
use crate::service::history::restore::check_consent;
use crate::service::jobs::undo_job::{self, ClaimedJob, JobPosition, UndoWork};
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

impl UndoWork for ClaimedJob {
    fn undo(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            let mut run = UndoRun::resume(self).await?;
            let result = run.finish().await;
            run.store()?;
            result.map_err(|mut failure| {
                failure.detail += if run.is_preview() {
                    ". Nothing was changed"
                } else {
                    ". A part may have been undone; undo it again to finish"
                };
                failure
            })
        })
    }
}

/// The right to take the steps of a page, or the reason why it is missing.
type PageProof = Result<Authorized<WriteTree, Place>, Failure>;

/// The step that follows a failed batch.
#[derive(PartialEq, Eq)]
enum NextStep {
    PlanAgain,
    Advance,
}

struct UndoRun<'a> {
    running: &'a ClaimedJob,
    parameters: UndoParameters,
    workspaces: UndoWorkspaces,
    checkpoint: UndoCheckpoint,
    /// The size of the next page. It shrinks after a rejection, until the cause stands alone.
    page_changes: u32,
    /// The number of failed attempts at the next entry.
    tries: u32,
    /// The page at the cursor whose batch has an unknown outcome.
    in_doubt: Option<UndoPage>,
}

impl<'a> UndoRun<'a> {
    async fn resume(running: &'a ClaimedJob) -> Result<Self, Failure> {
        let parameters = UndoParameters::of(&running.job)?;
        let mut checkpoint = UndoCheckpoint::of(&running.job)?;
        if parameters.dry_run
            && (checkpoint.round, checkpoint.phase) == (UndoRound::First, UndoPhase::Check)
        {
            checkpoint.phase = UndoPhase::Returns;
        }
        let view = running.service().metadata().system(running.context().deadline()).await?;
        let who = starter(&view, &running.job, &parameters)?;
        let workspaces = UndoWorkspaces::find(&view, &who, &parameters.selection)?;
        Ok(Self {
            running,
            parameters,
            workspaces,
            checkpoint,
            page_changes: limits::PAGE_CHANGES,
            tries: 0,
            in_doubt: None,
        })
    }

    fn is_preview(&self) -> bool {
        self.parameters.dry_run
            || self.checkpoint.phase == UndoPhase::Check
            || self.checkpoint.round == UndoRound::Census
    }

    /// Returns the start of the period of the present round.
    fn since(&self) -> u64 {
        let second =
            self.parameters.mend_since.filter(|_| self.checkpoint.round == UndoRound::Mend);
        second.unwrap_or(self.parameters.selection.since)
    }

    async fn finish(&mut self) -> Result<(), Failure> {
        while self.checkpoint.phase != UndoPhase::Done {
            let next = self
                .workspaces
                .datasources()
                .into_iter()
                .find(|it| it.0 >= self.checkpoint.datasource);
            let Some(datasource) = next else {
                self.checkpoint.begin_next_pass(&self.parameters);
                if !self.is_preview() && self.checkpoint.phase == UndoPhase::Returns {
                    self.store()?;
                    self.running.save().await?;
                }
                continue;
            };
            if datasource.0 != self.checkpoint.datasource {
                self.checkpoint.datasource = datasource.0;
                self.checkpoint.cursor = None;
            }
            Box::pin(self.take_page(datasource)).await?;
        }
        self.running.show(1_000, self.checkpoint.tally.summary());
        Ok(())
    }

    /// Asks a datasource for the page at the cursor. Also returns the stamp of its plan.
    async fn plan(
        &self,
        datasource: DatasourceId,
        context: &RequestContext,
    ) -> Result<(UndoPage, u64), Failure> {
        let pass = match self.checkpoint.phase {
            UndoPhase::Check | UndoPhase::Returns | UndoPhase::Done => UndoPass::Returns,
            UndoPhase::Bins => UndoPass::Bins,
            UndoPhase::Removals => UndoPass::Removals,
        };
        let question = UndoQuery {
            cursor: self.checkpoint.cursor.map(|(index, sub)| UndoCursor { index, sub }),
            since: self.since(),
            limit: self.page_changes,
            is_preview: self.is_preview(),
            ..self.parameters.selection.query(pass)
        };
        self.workspaces.ask(self.running.service(), datasource, question, context).await
    }

    async fn take_page(&mut self, datasource: DatasourceId) -> Result<(), Failure> {
        let running = self.running;
        let context = running.context();
        let (mut page, planned_at) = self.plan(datasource, &context).await?;
        // The rights must be at least as recent as the page.
        let view = running.service().metadata().system(context.deadline()).await?;
        let who = starter(&view, &running.job, &self.parameters)?;
        if self.workspaces.is_stale(&view, &who)? {
            self.workspaces = UndoWorkspaces::find(&view, &who, &self.parameters.selection)?;
            return Ok(());
        }
        if let Some(earlier) = self.in_doubt.take_if(|earlier| was_applied(earlier, &page)) {
            for step in &earlier.steps {
                let path = self.workspaces.shown(datasource, step.path.as_ref());
                self.checkpoint.tally.add_step(step, path);
            }
        }
        if self.checkpoint.round == UndoRound::Census {
            page.steps.clear();
        }
        if !page.steps.is_empty() {
            if !self.parameters.dry_run && !self.parameters.even_if_frozen {
                refuse_frozen(&view, datasource)?;
            }
            let proof = self.workspaces.authorize(&view, datasource, &page);
            if self.parameters.dry_run {
                self.preview(&view, datasource, proof, &mut page)?;
            } else if self.checkpoint.phase == UndoPhase::Check {
                self.check(&view, proof, &page)?;
            } else {
                drop(view);
                if let Err(failure) = self.apply(proof, &page, planned_at).await
                    && self.handle_failure(datasource, &mut page, failure)? == NextStep::PlanAgain
                {
                    return Ok(());
                }
            }
        }
        self.advance(datasource, &page);
        self.store()?;
        if !self.is_preview() && page.steps.len() >= limits::CHECKPOINT_STEPS {
            running.save().await?;
        }
        Ok(())
    }

    /// Notes what a dry run has found: a need for consent, or steps that would be refused.
    fn preview(
        &mut self,
        view: &SystemView,
        datasource: DatasourceId,
        proof: PageProof,
        page: &mut UndoPage,
    ) -> Result<(), Failure> {
        if let Some(proof) = if_allowed(proof)? {
            self.checkpoint.tally.needs_consent |=
                self.needs_consent(view, proof.subject(), page)?;
            return Ok(());
        }
        for step in page.steps.drain(..) {
            let path = self.workspaces.shown(datasource, step.path.as_ref());
            self.checkpoint.add_conflict(UndoObstacle::Refused, path, None);
        }
        Ok(())
    }

    /// Ends an undo before its first change if a page needs a consent that was not given.
    fn check(
        &mut self,
        view: &SystemView,
        proof: PageProof,
        page: &UndoPage,
    ) -> Result<(), Failure> {
        let Some(proof) = if_allowed(proof)? else { return Ok(()) };
        if !self.needs_consent(view, proof.subject(), page)? {
            return Ok(());
        }
        self.checkpoint.tally.needs_consent = true;
        if self.parameters.into_shares { Ok(()) } else { Err(consent_missing()) }
    }

    fn needs_consent(
        &self,
        view: &SystemView,
        place: &Place,
        page: &UndoPage,
    ) -> Result<bool, Failure> {
        let Some(readers) = page.readers.as_deref() else { return Ok(true) };
        match check_consent(view, place, readers, self.since()) {
            Err(failure) if failure.code == ErrorCode::IntoShares => Ok(true),
            other => other.map(|()| false),
        }
    }

    async fn apply(
        &self,
        proof: PageProof,
        page: &UndoPage,
        planned_at: u64,
    ) -> Result<(), Failure> {
        assert!(!self.is_preview(), "a preview must not change anything");
        let proof = proof?;
        let service = self.running.service();
        let complete = |view: &SystemView, command: &mut Command| -> Result<(), Failure> {
            if !self.parameters.into_shares && self.needs_consent(view, proof.subject(), page)? {
                return Err(consent_missing());
            }
            command.actor = Some(self.workspaces.who.actor());
            command.credential = Some(Credential::new(CredentialKind::Undo, self.running.id()));
            Ok(())
        };
        let mut context = self.running.context();
        context.even_if_frozen = self.parameters.even_if_frozen;
        let batch = batch_of(service, proof.subject(), page, planned_at);
        undo_job::propose(service, &proof, batch, &context, &complete).await
    }

    /// Prepares another attempt at a failed batch, or reports its only entry as a conflict.
    fn handle_failure(
        &mut self,
        datasource: DatasourceId,
        page: &mut UndoPage,
        failure: Failure,
    ) -> Result<NextStep, Failure> {
        match failure.code {
            ErrorCode::Unknown if self.tries < JOB_TRIES => {
                self.tries += 1;
                self.in_doubt.get_or_insert_with(|| page.clone());
            }
            ErrorCode::Unknown
            | ErrorCode::Unauthorized
            | ErrorCode::IntoShares
            | ErrorCode::NoSpace
            | ErrorCode::Unavailable
            | ErrorCode::TooBusy
            | ErrorCode::Internal => return Err(failure),
            _ if self.page_changes > 1 => self.page_changes /= 2,
            ErrorCode::PreconditionFailed if self.tries < limits::ENTRY_TRIES => self.tries += 1,
            _ => {
                let path = page.steps.pop().and_then(|step| step.path);
                let path = self.workspaces.shown(datasource, path.as_ref());
                self.checkpoint.add_conflict(UndoObstacle::Refused, path, Some(&failure.detail));
                page.steps.clear();
                page.next = page.past_steps;
                return Ok(NextStep::Advance);
            }
        }
        Ok(NextStep::PlanAgain)
    }

    /// Counts a page, and moves the cursor past it.
    fn advance(&mut self, datasource: DatasourceId, page: &UndoPage) {
        let UndoParameters { recycle_new, dry_run, .. } = self.parameters;
        let checkpoint = &mut self.checkpoint;
        if checkpoint.phase == UndoPhase::Check {
            checkpoint.total +=
                page.steps.len() as u64 + if recycle_new { page.created } else { 0 };
        } else {
            // The removals of a preview would meet the entries in the way a second time.
            let skips_removals = dry_run && recycle_new && checkpoint.phase == UndoPhase::Returns;
            for step in page.steps.iter().filter(|step| step.removed == 0 || !skips_removals) {
                checkpoint
                    .tally
                    .add_step(step, self.workspaces.shown(datasource, step.path.as_ref()));
            }
            for skip in &page.skips {
                let path = self.workspaces.shown(datasource, skip.path.as_ref());
                checkpoint.add_conflict(skip.obstacle(), path, None);
            }
            for ruin in &page.ruins {
                let path = self.workspaces.shown(datasource, ruin.path.as_ref());
                checkpoint.add_ruin(&self.parameters, ruin, path);
            }
            if checkpoint.round == UndoRound::First {
                checkpoint.tally.created += page.created;
            }
            checkpoint.has_deferred |= page.has_deferred;
        }
        checkpoint.cursor = page.next.map(|next| (next.index, next.sub));
        checkpoint.datasource += u64::from(page.next.is_none());
        self.page_changes = (2 * self.page_changes).min(limits::PAGE_CHANGES);
        self.tries = 0;
        self.in_doubt = None;
        self.show();
    }

    fn show(&self) {
        let UndoCheckpoint { phase, datasource, total, tally, .. } = &self.checkpoint;
        let all = self.workspaces.datasources();
        let read =
            999 * all.partition_point(|it| it.0 < *datasource) as u64 / all.len().max(1) as u64;
        if *phase == UndoPhase::Check {
            self.running.show(read / 10, format!("checking; {total} changes found"));
        } else if self.parameters.dry_run {
            let passes = 1 + u64::from(self.parameters.recycle_new);
            let earlier = 999 * u64::from(*phase == UndoPhase::Removals);
            self.running.show((earlier + read) / passes, tally.summary());
        } else {
            self.running
                .show(100 + 899 * tally.steps / tally.steps.max(*total).max(1), tally.summary());
        }
    }

    /// Hands the checkpoint to the job's next report.
    fn store(&self) -> Result<(), Failure> {
        let undo = Some(serde_json::to_value(&self.checkpoint).map_err(unreadable)?);
        self.running.set_position(JobPosition { undo, ..JobPosition::default() });
        Ok(())
    }
}

/// Returns true if the plan from the same cursor shows that an earlier page's batch was applied:
/// its first step has gone, and has not become a conflict. Only the counts depend on this.
fn was_applied(earlier: &UndoPage, now: &UndoPage) -> bool {
    earlier.steps.first().is_some_and(|first| {
        now.steps.iter().all(|step| step != first)
            && now.skips.iter().all(|skip| skip.path != first.path)
    })
}

fn starter(
    view: &SystemView,
    job: &JobRecord,
    parameters: &UndoParameters,
) -> Result<Arc<SignedIn>, Failure> {
    if parameters.selection.by_operator {
        return Ok(Arc::new(SignedIn::operator()));
    }
    SignedIn::of_job(view, job).map(Arc::new)
}

/// Completes the steps of a page. A removal uses the bin even if the workspace skips it.
fn batch_of(service: &Service, root: &Place, page: &UndoPage, planned_at: u64) -> TreeBatch {
    let mut steps = Vec::new();
    for step in &page.steps {
        let back = step.back.clone().unwrap_or_default();
        let entry = back.path.clone();
        let version = id_bytes(service.draw_version().0);
        steps.push(What::ReturnEntry(ReturnEntry { version, planned_at, ..back }));
        if step.removed != 0 {
            let path = step.path.as_ref().and_then(|path| root.path().descendant(&path.names).ok());
            steps.push(What::DeleteEntry(DeleteEntry {
                path: entry,
                condition: Some(Precondition {
                    etags_any: vec![step.etag.clone()],
                    ..Precondition::default()
                }),
                recycle_root: Some(root.root()),
                bin: id_bytes(service.draw_entry().0),
                recycle_note_json: path
                    .map(|it| note_of_place(&root.with_path(it)))
                    .unwrap_or_default(),
                stays_in_bin: true,
                ..DeleteEntry::default()
            }));
        }
    }
    TreeBatch { steps: steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect() }
}

fn consent_missing() -> Failure {
    let why = "the undo could give something new readers, through a share or by taking it out of \
               a restricted place; to allow this, send IntoShares, or pass --into-shares";
    Failure::new(ErrorCode::IntoShares, why)
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{UndoPage, UndoPath, UndoSkip, UndoStep};

    use super::was_applied;

    fn page(steps: &[&str], skips: &[&str]) -> UndoPage {
        let path =
            |name: &str| Some(UndoPath { names: vec![name.to_owned()], ..UndoPath::default() });
        let step = |name: &&str| UndoStep { path: path(name), ..UndoStep::default() };
        let skip = |name: &&str| UndoSkip { path: path(name), ..UndoSkip::default() };
        UndoPage {
            steps: steps.iter().map(step).collect(),
            skips: skips.iter().map(skip).collect(),
            ..UndoPage::default()
        }
    }

    #[test]
    fn a_batch_with_a_lost_answer_counts_only_if_its_steps_have_gone() {
        let sent = page(&["a", "b"], &["c"]);
        assert!(was_applied(&sent, &page(&[], &["c"])));
        assert!(!was_applied(&sent, &page(&["a"], &[])));
        assert!(!was_applied(&sent, &page(&["b"], &["a", "c"])));
    }
}
