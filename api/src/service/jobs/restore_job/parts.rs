//! Restores a folder that is or contains a workspace root, when the differences do not fit into one
//! command. Such a folder must keep its id, so it cannot be replaced by a rebuilt copy.
//!
//! Each differing member is planned separately. A subfolder with few differences is restored in
//! place. One with many is rebuilt in a hidden location, unless it must also keep its id, in which
//! case planning descends into it. One command then applies the whole plan, provided that the
//! folder has not changed. If it has, planning starts over and reuses the staged parts, since the
//! past is immutable.

use std::collections::BTreeSet;
use std::sync::Arc;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    BatchStep, CurrentRecord, DiffPage, DiffQuery, Difference, EntryPath, HoldsStill, MoveEntry,
    Precondition, TreeBatch, answer, batch_step, tree_command,
};
use skep_placement::ids::EntryId;

use super::super::claimed_job::ClaimedJob;
use super::super::endpoints::TransferEndpoints;
use super::super::staged_copy::StagedCopy;
use super::super::steps::step_as;
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::service::id_bytes;
use crate::service::place::Place;
use crate::service::restore::{Restored, is_bin, is_folder};
use crate::service::tree::{StatRequest, absent_or_fault, entry_id};

/// The maximum number of attempts while the folder keeps changing.
const TRIES: usize = 8;

/// A restore that is staged in several parts.
pub(super) struct MultipartRestore<'a> {
    running: &'a ClaimedJob,
    proof: Authorized<WriteTree, Place>,
    at: u64,
    /// The folders that must keep their ids: workspace roots and their ancestors.
    kept: BTreeSet<EntryId>,
    /// The relative paths of the parts that are already staged.
    built: BTreeSet<Vec<String>>,
}

/// The work found by one comparison.
#[derive(Default)]
struct RestorePlan {
    /// The folder's ETag at the time of the comparison.
    etag: String,
    steps: Vec<batch_step::What>,
    /// The relative paths of the folders to rebuild.
    parts: Vec<Vec<String>>,
    restored: Restored,
    /// The number of differences that the plan covers.
    differences: u64,
}

impl RestorePlan {
    /// Returns how many more differences fit into the command.
    fn room(&self) -> u64 {
        u64::try_from(limits::BATCH_STEPS).unwrap_or(u64::MAX).saturating_sub(self.differences)
    }
}

impl<'a> MultipartRestore<'a> {
    /// Prepares the restore, or returns `None` if the folder can simply be replaced.
    pub(super) async fn of(
        running: &'a ClaimedJob,
        endpoints: &mut TransferEndpoints,
    ) -> Result<Option<Self>, Failure> {
        let context = running.context();
        let place = endpoints.target.subject().clone();
        let Some(there) = running
            .service()
            .stat_if_exists(&mut endpoints.target, StatRequest::default(), &context)
            .await?
        else {
            return Ok(None);
        };
        let view = running.service().metadata().system(context.deadline()).await?;
        let kept = kept(running, &view, &place).await?;
        if !place.is_workspace_root() && !kept.contains(&entry_id(&there)) {
            return Ok(None);
        }
        let proof = Authorized::decide(&view, Arc::clone(endpoints.target.who()), place)?;
        Ok(Some(Self {
            running,
            proof,
            at: endpoints.source.subject().instant(),
            kept,
            built: BTreeSet::new(),
        }))
    }

    /// Runs the restore, then discards unused parts. The parts of a failed job are deleted later.
    pub(super) async fn restore(mut self) -> Result<(), Failure> {
        self.try_restore().await?;
        StagedCopy::discard_parts(self.running, &self.proof).await
    }

    async fn try_restore(&mut self) -> Result<(), Failure> {
        for _ in 0..TRIES {
            if self.is_in_place().await? {
                self.running.show(1_000, "restored in parts".to_owned());
                return Ok(());
            }
            self.running.show(100, "comparing".to_owned());
            let plan = self.plan().await?;
            self.build(&plan).await?;
            let summary = summary(&plan);
            match self.commit(plan).await {
                Ok(()) => {
                    self.running.show(1_000, summary);
                    return Ok(());
                }
                Err(failure) if failure.code == ErrorCode::PreconditionFailed => {}
                // The response may have been lost, or another node that ran this job may have
                // finished first.
                Err(failure) => {
                    return if self.is_in_place().await? {
                        Ok(())
                    } else {
                        Err(self.explained(failure))
                    };
                }
            }
        }
        let why = format!(
            "{}: it kept changing during the restore; nothing was restored. Try again.",
            self.place().path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Compares the folder with its past state, from the top down.
    async fn plan(&mut self) -> Result<RestorePlan, Failure> {
        let mut plan = RestorePlan::default();
        let mut folders: Vec<Vec<String>> = vec![Vec::new()];
        while let Some(names) = folders.pop() {
            let page = self.diff(&names, true).await?;
            if names.is_empty() {
                plan.etag =
                    page.folder.as_ref().map(|folder| folder.etag.clone()).unwrap_or_default();
            }
            if page.total > plan.room() {
                return Err(self.too_many(&names, page.total));
            }
            plan.differences += page.total;
            plan.restored.looked_at += page.looked_at;
            for difference in page.differences {
                if difference.names.is_empty() {
                    // The folder's own modification time differs.
                    self.undo(&mut plan, &names, std::slice::from_ref(&difference))?;
                    continue;
                }
                let names: Vec<String> = names.iter().chain(&difference.names).cloned().collect();
                if !is_bin(self.place(), &names)
                    && self.plan_difference(&mut plan, &names, difference).await?
                {
                    folders.push(names);
                }
            }
        }
        Ok(plan)
    }

    /// Plans how to undo one difference. Returns true if planning must descend into this folder.
    async fn plan_difference(
        &mut self,
        plan: &mut RestorePlan,
        names: &[String],
        difference: Difference,
    ) -> Result<bool, Failure> {
        self.check_kept(names, &difference)?;
        let (was, is) = (difference.was.as_ref(), difference.is.as_ref());
        let Some(was) = was.filter(|was| is_folder(was)) else {
            let beside = names.get(..names.len().saturating_sub(1)).unwrap_or_default();
            self.undo(plan, beside, std::slice::from_ref(&difference))?;
            return Ok(false);
        };
        // Try to restore the existing folder in place, even if it is not the original entry.
        if let Some(is) = is.filter(|is| is_folder(is)) {
            let below = self.diff(names, false).await?;
            plan.restored.looked_at += below.looked_at;
            // The folder itself has already been counted.
            if below.total <= plan.room() {
                plan.differences += below.total;
                return self.undo(plan, names, &below.differences).map(|()| false);
            }
            if self.kept.contains(&EntryId::try_from(is.entry.as_ref()).unwrap_or_default()) {
                return Ok(true);
            }
        }
        // Address the part by id, which is short, so that a full batch fits into one command.
        let part = id_bytes(StagedCopy::part_entry(self.running, names, &was.entry).0);
        let from = Some(EntryPath { base: part.clone(), names: Vec::new() });
        let to = Some(self.entry(names));
        plan.steps.push(batch_step::What::MoveEntry(MoveEntry {
            from,
            to,
            expected: part,
            // Unlike a deleted tree, an overwritten one keeps its versions when the disks are full.
            overwrite: is.is_some(),
            ..MoveEntry::default()
        }));
        plan.parts.push(names.to_vec());
        Ok(false)
    }

    /// Plans the steps that undo differences in a folder. Moves between folders are not detected,
    /// so a moved entry is recreated at its old path.
    fn undo(
        &self,
        plan: &mut RestorePlan,
        folder: &[String],
        differences: &[Difference],
    ) -> Result<(), Failure> {
        let service = self.running.service();
        for difference in differences {
            let names: Vec<String> = folder.iter().chain(&difference.names).cloned().collect();
            if difference.pruned {
                return Err(service.pruned_at(self.place(), &names));
            }
            self.check_kept(&names, difference)?;
        }
        let differences: Vec<&Difference> = differences.iter().collect();
        let undoing = service.undo(&self.below(folder)?, &differences, &mut plan.restored);
        plan.steps.extend(undoing.steps);
        Ok(())
    }

    /// Fails if the restore would delete a newer folder that is or contains a workspace root.
    fn check_kept(&self, names: &[String], difference: &Difference) -> Result<(), Failure> {
        let stays =
            |is: &CurrentRecord| is_folder(is) && difference.was.as_ref().is_some_and(is_folder);
        let Some(is) = difference.is.as_ref().filter(|is| !stays(is)) else { return Ok(()) };
        if !self.kept.contains(&EntryId::try_from(is.entry.as_ref()).unwrap_or_default()) {
            return Ok(());
        }
        let why = format!(
            "{}: this folder was added after that instant and is or contains a workspace's \
             root; nothing was restored. Restore the folders beside it one by one",
            self.below(names)?.path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Stages the remaining parts. Resumes from the saved position if the folder's ETag is
    /// unchanged.
    async fn build(&mut self, plan: &RestorePlan) -> Result<(), Failure> {
        let mut position = self.running.position();
        if !position.is_started() || position.source_etag.as_ref() != Some(&plan.etag) {
            (position.item, position.after) = (0, Vec::new());
        }
        position.stepwise = true;
        position.source = Some(self.place().path().to_string());
        position.source_etag = Some(plan.etag.clone());
        position.target = plan
            .parts
            .first()
            .map(|names| self.below(names).map(|place| place.path().to_string()))
            .transpose()?;
        self.built.extend(plan.parts.iter().take(position.item).cloned());
        self.running.set_position(position.clone());
        self.running.save().await?;
        for names in plan.parts.iter().skip(position.item) {
            if !self.built.contains(names) {
                self.running.show(100, format!("building {}", names.join("/")));
                let place = self.below(names)?;
                let view = self
                    .running
                    .service()
                    .metadata()
                    .system(self.running.context().deadline())
                    .await?;
                let who = Arc::clone(self.proof.who());
                let mut endpoints = TransferEndpoints {
                    source: Authorized::decide(&view, Arc::clone(&who), place.clone().at(self.at))?,
                    removal: None,
                    target: Authorized::decide(&view, who, place)?,
                    overwrite: false,
                    condition: None,
                    target_condition: None,
                };
                let was = match self
                    .running
                    .service()
                    .stat_creating_home(
                        &mut endpoints.source,
                        StatRequest::default(),
                        &self.running.context(),
                    )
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
                StagedCopy::new(self.running, &mut endpoints, &was)
                    .part(names.clone())
                    .build_part(&mut position)
                    .await?;
                self.built.insert(names.clone());
            }
            position.item += 1;
            position.after.clear();
            self.running.set_position(position.clone());
        }
        Ok(())
    }

    /// Applies the whole plan in one command.
    async fn commit(&mut self, plan: RestorePlan) -> Result<(), Failure> {
        if plan.steps.is_empty() {
            return Ok(());
        }
        let condition =
            Some(Precondition { etags_any: vec![plan.etag], ..Precondition::default() });
        let still = HoldsStill { path: Some(self.entry(&[])), condition, ..HoldsStill::default() };
        let steps = std::iter::once(batch_step::What::HoldsStill(still)).chain(plan.steps);
        let batch = TreeBatch { steps: steps.map(|what| BatchStep { what: Some(what) }).collect() };
        let what = tree_command::What::Batch(batch);
        // Saving fails if the job was stopped, so a stopped job never changes the folder.
        self.running.save().await?;
        step_as(self.running, &self.proof, what, &self.running.commit_context())
            .await
            .map(|_done| ())
    }

    /// Returns true if the plan was already applied, by a node that ran the job earlier or by a
    /// command whose response was lost. The command is atomic, so checking the first part suffices.
    async fn is_in_place(&mut self) -> Result<bool, Failure> {
        let Some(target) = self.running.position().target else { return Ok(false) };
        let place = self.place().with_path(target.parse()?);
        let names = place
            .path()
            .below()
            .get(self.place().path().below().len()..)
            .unwrap_or_default()
            .to_vec();
        let view =
            self.running.service().metadata().system(self.running.context().deadline()).await?;
        let mut proof: Authorized<WriteTree, Place> =
            Authorized::decide(&view, Arc::clone(self.proof.who()), place)?;
        let there = self
            .running
            .service()
            .stat_if_exists(&mut proof, StatRequest::default(), &self.running.context())
            .await?;
        Ok(there.is_some_and(|there| {
            entry_id(&there) == StagedCopy::part_entry(self.running, &names, &there.entry)
        }))
    }

    async fn diff(&mut self, names: &[String], shallow: bool) -> Result<DiffPage, Failure> {
        let question = DiffQuery {
            path: Some(self.entry(names)),
            at: self.at,
            shallow,
            ..DiffQuery::default()
        };
        self.running.service().differences(&mut self.proof, question, &self.running.context()).await
    }

    fn too_many(&self, names: &[String], total: u64) -> Failure {
        let place = std::iter::once(self.place().path().to_string())
            .chain(names.iter().cloned())
            .collect::<Vec<_>>()
            .join("/");
        let why = format!(
            "{place}: {total} of its direct members differ from that instant, which brings the \
             total above the {} that one change may touch; nothing was restored. Restore the \
             folders in it one by one",
            limits::BATCH_STEPS
        );
        Failure::new(ErrorCode::TooLarge, why)
    }

    fn explained(&self, mut failure: Failure) -> Failure {
        if failure.code == ErrorCode::TooLarge {
            failure.detail = format!(
                "{}; nothing was restored. Restore the folders in it one by one",
                failure.detail
            );
        }
        failure.at(&self.place().path().to_string())
    }

    fn place(&self) -> &Place {
        self.proof.subject()
    }

    /// Resolves a path relative to the restored folder.
    fn below(&self, names: &[String]) -> Result<Place, Failure> {
        let path =
            names.iter().try_fold(self.place().path().clone(), |path, name| path.child(name))?;
        Ok(self.place().with_path(path))
    }

    fn entry(&self, names: &[String]) -> EntryPath {
        let mut path = self.place().entry();
        path.names.extend_from_slice(names);
        path
    }
}

fn summary(plan: &RestorePlan) -> String {
    let Restored { made, reverted, removed, looked_at, .. } = plan.restored;
    format!(
        "{} folders rebuilt as they were; {made} recreated, {reverted} got an older version, \
         {removed} removed in place; {looked_at} names compared",
        plan.parts.len()
    )
}

/// Returns all workspace roots in the place's datasource, and their ancestors.
async fn kept(
    running: &ClaimedJob,
    view: &SystemView,
    place: &Place,
) -> Result<BTreeSet<EntryId>, Failure> {
    let roots = view.admin_workspaces()?.into_iter().flat_map(|workspace| workspace.roots);
    let roots = roots.filter(|root| root.datasource == place.datasource().0);
    let roots: BTreeSet<EntryId> =
        roots.filter_map(|root| EntryId::try_from(root.entry.as_ref()).ok()).collect();
    let mut kept = roots.clone();
    for root in roots.into_iter().filter(|root| *root != EntryId::ROOT) {
        let located =
            running.service().locate(place.datasource(), root, &running.context()).await?;
        kept.extend(located.into_iter().flat_map(|(_, ancestors)| ancestors));
    }
    Ok(kept)
}
