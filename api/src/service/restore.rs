//! Restores a file or folder to a past instant in one command. Changed files get a new version that
//! shares the old content, deleted entries are recreated, and newer entries are removed. No bytes
//! are copied.
//!
//! Invariant: the restore is atomic, and afterwards the path shows what it showed at that instant.
//! If the path did not exist then, nothing is changed. If the subtree changes after planning, the
//! command is rejected and planned again. An entry whose past is hidden from the caller is never
//! deleted.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::undo::{UndoPlan, undo};
use skep_metadata::wire::meta::v1::{
    BatchStep, CurrentRecord, DiffPage, DiffQuery, Difference, EntryKind, HoldsStill, Precondition,
    TreeBatch, answer, batch_step, query, tree_command,
};
use skep_placement::ids::RecordId;
use tokio::time::Instant;

use super::recycle::note_of_place;
use super::tree::absent_or_fault;
use super::{Service, id_bytes};
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request_context::RequestContext;
use crate::service::place::{Place, RECYCLE_BIN};

/// The maximum number of attempts while the subtree keeps changing.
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
}

impl Service {
    /// Restores a place to the stamp `at`. With `dry_run`, only reports what would change.
    ///
    /// # Errors
    /// [`ErrorCode::OutsideRetention`], [`ErrorCode::Gone`] if a content was pruned,
    /// [`ErrorCode::TooLarge`] if the differences do not fit into one command,
    /// [`ErrorCode::Conflict`] if the subtree keeps changing; [`ErrorCode::Unknown`].
    pub async fn restore(
        &self,
        proof: Authorized<WriteTree, Place>,
        at: u64,
        dry_run: bool,
        context: &RequestContext,
    ) -> Result<Restored, Failure> {
        self.restore_confirmed(proof, at, dry_run, context, || std::future::ready(Ok(()))).await
    }

    /// Like [`Service::restore`], but applies a plan only if `confirm` succeeds after it was made.
    pub(super) async fn restore_confirmed<F: Future<Output = Result<(), Failure>>>(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        at: u64,
        dry_run: bool,
        context: &RequestContext,
        confirm: impl Fn() -> F,
    ) -> Result<Restored, Failure> {
        super::instant::check_past(at, self.now_micros())?;
        let place = proof.subject().clone();
        let context = context.at_most_once(RecordId(self.draw_id()));
        let mut moves = true;
        // The result of an attempt with an unknown outcome. The next comparison shows whether it
        // was applied.
        let mut maybe_applied = None;
        for _ in 0..TRIES {
            let context = context.continued();
            let question =
                DiffQuery { path: Some(place.entry()), at, moves, ..DiffQuery::default() };
            let page = self.differences(&mut proof, question, &context.once()).await?;
            let (steps, restored) = self.plan(&place, &page).map_err(|it| unstaged(it, &page))?;
            // The first step is only a precondition.
            if dry_run || steps.len() <= 1 {
                return Ok(maybe_applied.unwrap_or(restored));
            }
            confirm().await?;
            // Restart the deadline, because comparing a large folder may have used it up. It is
            // short even for a job, so that the command is not sent long after it was authorized.
            let context = context.until(Instant::now() + limits::METADATA_WAIT);
            let what = tree_command::What::Batch(TreeBatch { steps });
            match self.propose_tree(&proof, what, &context).await {
                // An earlier attempt was applied, and this plan only found later changes.
                Ok(proposed) if proposed.done.replayed => {
                    return Ok(maybe_applied.unwrap_or_default());
                }
                Ok(_done) => return Ok(restored),
                Err(failure) if failure.code == ErrorCode::PreconditionFailed => {}
                Err(failure) if failure.code == ErrorCode::Unknown => {
                    tracing::info!(%failure, "a restore may have been applied; comparing again");
                    maybe_applied = Some(restored);
                }
                // If entries cannot be moved back, or that takes too many steps, recreate them
                // instead.
                Err(failure) if moves && may_be_caused_by_moves(failure.code) => moves = false,
                Err(failure) => return Err(unstaged(failure, &page).at(&place.path().to_string())),
            }
        }
        if maybe_applied.is_some() {
            return Err(Failure::new(
                ErrorCode::Unknown,
                format!("{}: the outcome of the restore is unknown; try again", place.path()),
            ));
        }
        let why = format!(
            "{}: it kept changing during the restore; nothing was restored. Try again.",
            place.path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Queries the differences in the subtree of the proof's place.
    pub(super) async fn differences(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        question: DiffQuery,
        context: &RequestContext,
    ) -> Result<DiffPage, Failure> {
        let question =
            DiffQuery { limit: u32::try_from(limits::BATCH_STEPS).unwrap_or(u32::MAX), ..question };
        let at = question.at;
        match self.query_creating_home(proof, query::What::Diff(question), context).await?.what {
            Some(answer::What::Diff(page)) => {
                self.refuse_exposure(proof.subject(), &page, context).await?;
                Ok(page)
            }
            Some(answer::What::Absence(absence)) if absence.horizon == 0 => {
                let (path, then) = (proof.subject().path(), super::instant::show(at));
                let why = format!(
                    "{path}: nothing was there at {then}, so there is nothing to restore; the \
                     current entry was kept"
                );
                Err(Failure::new(ErrorCode::NotFound, why))
            }
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }

    /// Refuses the restore if an entry with restricted access has since been replaced by an
    /// unrelated entry of the same name. The old content would end up in the unrestricted entry.
    pub(super) async fn refuse_exposure(
        &self,
        place: &Place,
        page: &DiffPage,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if page.total == 0 || page.replaced.is_empty() {
            return Ok(());
        }
        let view = self.metadata().system(context.continued().deadline()).await?;
        if !rights::restricts_any(&view, &page.replaced)? {
            return Ok(());
        }
        let why = format!(
            "{}: a file or folder with restricted access has been replaced by another one of the \
             same name; nothing was restored. Rename or delete the newer one first",
            place.path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Plans the batch that undoes the differences.
    fn plan(&self, place: &Place, page: &DiffPage) -> Result<(Vec<BatchStep>, Restored), Failure> {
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
        let differences: Vec<&Difference> = page
            .differences
            .iter()
            .filter(|difference| !is_bin(place, &difference.names))
            .collect();
        if let Some(difference) = differences.iter().find(|difference| difference.pruned) {
            return Err(self.pruned_at(place, &difference.names));
        }
        if page.total > u64::try_from(page.differences.len()).unwrap_or(u64::MAX) {
            let why = format!(
                "{}: {} entries differ from that instant, more than the {} that one change may \
                 touch; start a restore-instant job instead (`skep restore` does so with --as)",
                place.path(),
                page.total,
                limits::BATCH_STEPS
            );
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        let mut restored = Restored { looked_at: page.looked_at, ..Restored::default() };
        let UndoPlan { mut steps, .. } = self.undo(place, &differences, &mut restored);
        check_spared(place, page, &steps)?;
        self.return_to_bin(place, page, &mut steps)?;
        let steps = std::iter::once(batch_step::What::HoldsStill(still)).chain(steps);
        Ok((steps.map(|what| BatchStep { what: Some(what) }).collect(), restored))
    }

    /// Changes `steps` so that entries which were in the recycle bin at the instant go back to the
    /// bin instead of being destroyed. The bin itself is not restored, so they would otherwise be
    /// lost.
    fn return_to_bin(
        &self,
        place: &Place,
        page: &DiffPage,
        steps: &mut [batch_step::What],
    ) -> Result<(), Failure> {
        let mut spared: BTreeSet<&Bytes> = BTreeSet::new();
        let mut paths: BTreeMap<&Bytes, &[String]> = BTreeMap::new();
        for difference in &page.differences {
            if is_bin(place, &difference.names) {
                spared.extend(difference.was.as_ref().map(|was| &was.entry));
                // The entry may now be inside a newer folder, which must not be destroyed either.
                spared.extend(difference.above.iter());
            } else if let Some(is) = &difference.is {
                paths.insert(&is.entry, difference.names.as_slice());
            }
        }
        for step in steps {
            let batch_step::What::DeleteEntry(delete) = step else { continue };
            let entry = delete.path.as_ref().map(|path| path.base.clone()).unwrap_or_default();
            if spared.contains(&entry)
                && let Some(&names) = paths.get(&entry)
            {
                let origin = place.with_path(place.path().descendant(names)?);
                delete.permanently = false;
                delete.recycle_root = Some(place.root());
                delete.bin = id_bytes(self.draw_entry().0);
                delete.recycle_note_json = note_of_place(&origin);
            }
        }
        Ok(())
    }

    /// Returns the steps that undo differences under a place, and adds their counts to `restored`.
    pub(super) fn undo(
        &self,
        place: &Place,
        differences: &[&Difference],
        restored: &mut Restored,
    ) -> UndoPlan {
        let mut undoing = undo(&place.entry(), differences, &mut || self.draw_id());
        restored.made += undoing.made;
        restored.reverted += undoing.reverted;
        restored.moved += undoing.moved;
        restored.removed += undoing.removed;
        let paths: BTreeMap<&Bytes, &[String]> = differences
            .iter()
            .filter_map(|one| Some((&one.is.as_ref()?.entry, one.names.as_slice())))
            .collect();
        for step in &mut undoing.steps {
            if let batch_step::What::DeleteEntry(delete) = step
                && place.is_share()
            {
                delete.permanently = false;
                delete.recycle_root = Some(place.root());
                delete.bin = id_bytes(self.draw_entry().0);
                if let Some(&names) = delete.path.as_ref().and_then(|path| paths.get(&path.base))
                    && let Ok(path) = place.path().descendant(names)
                {
                    delete.recycle_note_json = note_of_place(&place.with_path(path));
                }
            }
        }
        undoing
    }

    pub(super) fn pruned_at(&self, place: &Place, names: &[String]) -> Failure {
        let mut failure = self.pruned(place);
        failure.detail =
            format!("{}; the file is {}; nothing was restored", failure.detail, names.join("/"));
        failure
    }
}

/// Fails if a step would delete an entry whose past is hidden from the caller.
fn check_spared(place: &Place, page: &DiffPage, steps: &[batch_step::What]) -> Result<(), Failure> {
    let spared: BTreeSet<&Bytes> = page.spared.iter().collect();
    for step in steps {
        if let batch_step::What::DeleteEntry(delete) = step
            && delete.path.as_ref().is_some_and(|path| spared.contains(&path.base))
        {
            let why = format!(
                "{}: the restore would delete something whose past is hidden from you; nothing was \
                 restored. Restore the entries in it one by one, or ask an administrator",
                place.path()
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
    }
    Ok(())
}

/// Keeps a job from rebuilding a folder if the rebuilt one would lack entries that must be spared.
fn unstaged(failure: Failure, page: &DiffPage) -> Failure {
    if failure.code != ErrorCode::TooLarge || page.spared.is_empty() {
        return failure;
    }
    let why = "too much has changed, and a part of the past is hidden from you; nothing was \
               restored. Restore the folders in it one by one, or ask an administrator";
    Failure::new(ErrorCode::Conflict, why)
}

/// Returns true if a batch's move steps may have caused this error.
fn may_be_caused_by_moves(code: ErrorCode) -> bool {
    use ErrorCode as E;
    matches!(
        code,
        E::IntoItself
            | E::NotFound
            | E::AlreadyExists
            | E::IsAFolder
            | E::NotAFolder
            | E::TooLarge
            | E::Conflict
    )
}

/// Returns true for a path into the recycle bin, which is never restored with its workspace.
pub(super) fn is_bin(place: &Place, names: &[String]) -> bool {
    place.is_workspace_root() && names.first().is_some_and(|name| name == RECYCLE_BIN)
}

/// Returns true if the record describes a folder.
pub(super) fn is_folder(record: &CurrentRecord) -> bool {
    record.kind == i32::from(EntryKind::Folder)
}
