//! Turns the datasource's plan for a restore into a batch.

use skep_metadata::query::path_bytes;
use skep_metadata::undo::recreate_parents;
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, DeleteEntry, EntryPath, HoldsStill, Precondition, RestorePlan, RestoreQuery,
    RestoreStep, ReturnEntry, answer, query,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{RestoreSettings, Restored, consent};
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::tree::absent_or_fault;
use crate::service::history::recycle::note_of_place;
use crate::service::objects::buckets;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

impl Service {
    /// Plans the next step.
    pub(super) async fn plan_step(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &mut RestoreSettings,
        context: &RequestContext,
    ) -> Result<(Vec<BatchStep>, Restored), Failure> {
        let (mut plan, planned_at) = self.ask_for_plan(proof, settings, context).await?;
        if settings.dry_run && plan.total != 0 {
            Box::pin(self.refuse_versioned(proof, context)).await?;
        }
        let place = proof.subject();
        if plan.is_in_deleted_folder {
            let why =
                "it is inside a deleted folder or an emptied recycle bin; restore that instead";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        self.check_contents(place, plan.has_withheld, plan.pruned.as_deref())?;
        let left = plan.total.saturating_sub(plan.steps.len() as u64);
        if left != 0 && !settings.in_steps {
            return Err(too_large(plan.total));
        }
        let mut steps = vec![unchanged(place, &plan.etag)];
        if plan.total != 0 {
            let parents = self.check_parents(place, &plan.former_parents, context).await?;
            if let Some(What::HoldsStill(still)) = steps.first_mut() {
                still.condition = parents.guard(still.condition.take());
            }
            if plan.etag.is_empty() {
                steps.extend(recreate_parents(&place.entry(), &plan.former_parents, &mut || {
                    self.draw_id()
                }));
            }
        }
        let mut restored = Restored {
            left,
            skipped: plan.skipped,
            looked_at: plan.looked_at,
            ..Restored::default()
        };
        let present = settings.present.as_deref().unwrap_or(place);
        for step in std::mem::take(&mut plan.steps) {
            steps.push(self.batch_step_of(present, step, planned_at, &mut restored));
        }
        if left != 0 && settings.began_at == 0 {
            settings.began_at = planned_at;
        }
        if settings.present.is_some() {
            // The folder of all homes is the root of a workspace, but that shows it to nobody.
            plan.entered.retain(|folder| *folder != place.root_record().entry);
        }
        settings.plan = plan;
        consent::check(&self.metadata().system_stale(), place, settings)?;
        Ok((steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect(), restored))
    }

    /// Fails in a versioned bucket, where the state machine would reject the batch.
    async fn refuse_versioned(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let place = proof.subject();
        if !buckets::is_bucket(place.workspace()) {
            return Ok(());
        }
        let question = query::What::RootRules(place.root().base);
        let found = self.query_creating_home(proof, question, &context.continued()).await?.what;
        if matches!(found, Some(answer::What::RootRules(rules)) if rules.versioned) {
            let why = "only S3 can change a versioned bucket; copy its old versions by their ids";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        Ok(())
    }

    /// Returns the plan, and the stamp of the state that it was made from.
    pub(super) async fn ask_for_plan(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &RestoreSettings,
        context: &RequestContext,
    ) -> Result<(RestorePlan, u64), Failure> {
        let place = proof.subject();
        // Every removal repeats the folder's path, and all of them must fit into memory.
        let fitting = limits::COLLECTED_BYTES / 2 / path_bytes(place.path().names()).max(1);
        let question = query::What::Restore(RestoreQuery {
            path: Some(place.entry()),
            at: settings.at,
            limit: u32::try_from(settings.step_size.min(fitting)).unwrap_or(u32::MAX),
            root: Some(settings.present.as_deref().unwrap_or(place).root()),
            began_at: settings.began_at,
            checks_rights: proof.reach().is_some(),
            with_hidden: proof.is_by_administrator(),
            may_split: true,
            former_path: settings.former_path.clone(),
        });
        let answer = self.query_creating_home(proof, question, context).await?;
        match answer.what {
            Some(answer::What::Restore(plan)) => Ok((plan, answer.stamp)),
            other => Err(nothing_to_restore(proof.subject(), settings.at, other)),
        }
    }

    /// Completes and counts a step. A removal uses the bin even if the workspace skips it.
    fn batch_step_of(
        &self,
        place: &Place,
        step: RestoreStep,
        planned_at: u64,
        counts: &mut Restored,
    ) -> What {
        if let Some(back) = step.back {
            counts.made += u64::from(step.is_undeletion);
            counts.moved += u64::from(back.to.is_some() && !step.is_undeletion);
            let is_in_place = back.to.is_none() && !back.stays_deleted;
            counts.reverted += u64::from(!back.of_version.is_empty() || is_in_place);
            return What::ReturnEntry(ReturnEntry {
                version: id_bytes(self.draw_version().0),
                planned_at,
                ..back
            });
        }
        counts.removed += 1;
        let path = place.path().descendant(&step.names);
        What::DeleteEntry(DeleteEntry {
            path: Some(EntryPath::new(step.removed, Vec::new())),
            recycle_root: Some(place.root()),
            bin: id_bytes(self.draw_entry().0),
            recycle_note_json: path
                .map(|it| note_of_place(&place.with_path(it)))
                .unwrap_or_default(),
            stays_in_bin: true,
            ..DeleteEntry::default()
        })
    }

    /// Fails if a content that the restore needs is withheld from the caller, or no longer kept.
    pub(in crate::service::history) fn check_contents(
        &self,
        place: &Place,
        has_withheld: bool,
        pruned: Option<&str>,
    ) -> Result<(), Failure> {
        if has_withheld {
            let why = "it would bring back a file that you may not download";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        let Some(file) = pruned else { return Ok(()) };
        let mut failure = self.pruned(place);
        if !file.is_empty() {
            failure.detail = format!("{}; the file is {file}", failure.detail);
        }
        Err(failure)
    }
}

/// Returns the guard that a place still has this ETag, or is still free if the ETag is empty.
fn unchanged(place: &Place, etag: &str) -> What {
    let etags_any = Vec::from_iter((!etag.is_empty()).then(|| etag.to_owned()));
    let condition = Some(Precondition {
        etags_any,
        must_not_exist: etag.is_empty(),
        ..Precondition::default()
    });
    What::HoldsStill(HoldsStill { path: Some(place.entry()), condition, ..HoldsStill::default() })
}

/// The advice for a user whose home had nothing at a path.
pub(super) const ASK_OPERATOR: &str = ". If the home was moved since, ask the operator for it";

/// Explains an answer that is no plan.
pub(super) fn nothing_to_restore(place: &Place, at: u64, found: Option<answer::What>) -> Failure {
    let why = match found {
        Some(answer::What::Absence(absence)) if absence.not_a_folder => {
            "a file stands where this path needs a folder, now or at that time; restore a folder \
             further up, or rename the file"
                .to_owned()
        }
        Some(answer::What::Absence(absence)) if absence.horizon == 0 => format!(
            "nothing was there at {}, so there is nothing to restore; the current entry was kept{}",
            instant::show(at),
            place.home().map_or("", |_| ASK_OPERATOR)
        ),
        other => return absent_or_fault(place, other),
    };
    Failure::new(ErrorCode::NotFound, format!("{}: {why}", place.path()))
}

pub(super) fn too_large(total: u64) -> Failure {
    let why = format!(
        "{total} entries have changed since then, which is too many for one atomic restore; start \
         a restore-instant job instead (`skep restore` does so with --as)"
    );
    Failure::new(ErrorCode::TooLarge, why)
}
