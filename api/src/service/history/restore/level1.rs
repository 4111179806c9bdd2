//! Plans a restore while the cluster is at level 1, which cannot undelete. Deleted entries are
//! recreated, and the restore is refused if that would lift a restriction.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::undo::{UndoPlan, undo};
use skep_metadata::wire::meta::v1::{
    BatchStep, DiffPage, DiffQuery, Difference, RestoreOptions, answer, batch_step, query,
};

use super::consent::{LATER_SHARE, last_shared_at, needs_consent};
use super::plan::{nothing_to_restore, too_large, unchanged};
use super::{RestoreSettings, Restored};
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::history::new_readers::refuse_bin_namesake;
use crate::service::history::recycle::note_of_place;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

impl Service {
    /// Plans the next step. Returns `None` if the comparison must be repeated, because it has found
    /// a newer share than it allowed for.
    pub(in crate::service::history) async fn compare_and_plan(
        &self,
        proof: &mut Authorized<WriteTree, Place>,
        settings: &mut RestoreSettings,
        context: &RequestContext,
    ) -> Result<Option<(Vec<BatchStep>, Restored)>, Failure> {
        let page = self.differences(proof, settings, context).await?;
        let planned = self.plan(proof.subject(), settings, &page, context).await;
        let view = self.metadata().system(context.continued().deadline()).await?;
        let shared_at = last_shared_at(&view, proof.subject(), &page.receivers)?;
        if shared_at <= settings.shared_at {
            return planned.map(Some);
        }
        if !settings.into_shares {
            // Consent does not help against the other refusals, so they come first.
            return planned.and(Err(needs_consent(LATER_SHARE)));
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
        let RestoreSettings { at, shared_at, in_steps, step_size, .. } = *settings;
        // Restoring a whole workspace leaves its recycle bin as it is.
        let without_bin = proof.subject().is_workspace_root();
        // Every step repeats the folder's path, and all of them must fit into memory.
        let path_bytes = skep_metadata::query::path_bytes(proof.subject().path().names());
        let step_size = step_size.min(limits::COLLECTED_BYTES / 2 / path_bytes.max(1));
        let question = DiffQuery {
            path: Some(proof.subject().entry()),
            at,
            moves: true,
            limit: u32::try_from(step_size).unwrap_or(u32::MAX),
            restore: Some(RestoreOptions { restricted, without_bin, in_steps, shared_at }),
            ..DiffQuery::default()
        };
        match self.query_creating_home(proof, query::What::Diff(question), context).await?.what {
            Some(answer::What::Diff(page)) => {
                if page.total > 0 {
                    refuse_bin_namesake(&page)?;
                    self.refuse_exposure(proof.subject(), &page.replaced, context).await?;
                }
                Ok(page)
            }
            other => Err(nothing_to_restore(proof.subject(), at, other)),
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
        let pruned = page.first_pruned.as_ref().map(|it| it.names.join("/"));
        self.check_contents(place, page.has_withheld, pruned.as_deref())?;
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
        let etag = page.folder.as_ref().map_or("", |folder| &folder.etag);
        let steps = std::iter::once(unchanged(place, etag)).chain(steps);
        let restored = Restored {
            made,
            reverted,
            moved,
            removed,
            looked_at: page.looked_at,
            left,
            skipped: 0,
        };
        Ok((steps.map(|what| BatchStep { what: Some(what) }).collect(), restored))
    }

    /// Makes the deletions among `steps` use the recycle bin. Entries that were moved in from
    /// elsewhere, or written since the instant, would otherwise be lost when the history expires.
    fn recycle_removed(&self, place: &Place, page: &DiffPage, steps: &mut [batch_step::What]) {
        let root = place.root();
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
    Err(too_large(page.total))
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
