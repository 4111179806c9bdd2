//! Copies a file or folder as it was at a past instant into the current tree. Contents are shared,
//! so no bytes are copied.
//!
//! Invariant: the copy is atomic and reflects exactly that instant. Notes have no history, so files
//! get their latest ones. A copy to its source's own path is a restore if it can be. Any other copy
//! into the source's folder keeps the restrictions, by the lineage of its ids.

use bytes::Bytes;
use skep_metadata::query::path_bytes;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    BatchStep, CreateFolder, DeleteEntry, Entry, EntryPath, HoldsStill, Precondition, TreeBatch,
    UseVersion, WalkEntry, WalkPage, WalkQuery, answer, batch_step, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::new_readers::is_own_past;
use super::recycle::{bin_root, note_of_place};
use super::restore::RestoreSettings;
use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::collected_size::CollectedSize;
use crate::service::content::may_hold;
use crate::service::files::transfer::{TransferRequest, Transferred};
use crate::service::files::tree::{StatRequest, absent_or_fault, is_folder};
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes, required};

/// The maximum number of attempts while the target keeps changing.
const TRIES: usize = 8;

impl Service {
    /// Copies an entry from a past instant, within one datasource.
    pub(in crate::service) async fn copy_from_past(
        &self,
        mut from: Authorized<ReadContent, Place>,
        mut to: Authorized<WriteTree, Place>,
        request: TransferRequest,
        context: &RequestContext,
    ) -> Result<Transferred, Failure> {
        let was = self.past_entry(&mut from, context).await?;
        if request.condition.as_ref().is_some_and(|condition| !may_hold(condition, &was)) {
            let why = format!(
                "{}: the entry at that instant does not match the request's condition",
                from.subject().path()
            );
            return Err(Failure::new(ErrorCode::PreconditionFailed, why));
        }
        let mut parents = self.check_return_of_copy(&mut from, to.subject(), context).await?;
        if is_own_past(from.subject(), to.subject()) && !request.shallow {
            let at = from.subject().instant();
            if let Some(done) = Box::pin(self.copy_back(&mut to, at, &request, context)).await? {
                return Ok(done);
            }
        }
        let mut size = self.collected_size();
        let (below, has_skipped) = if is_folder(&was) && !request.shallow {
            self.past_descendants(&mut from, &mut size, context).await?
        } else {
            (Vec::new(), false)
        };
        let mut memory = self.batch_memory.reserve(below.len()).await?;
        memory.keep_until_applied(self, to.subject().datasource());
        for _ in 0..TRIES {
            let context = context.continued();
            let there = self.stat_if_exists(&mut to, StatRequest::default(), &context).await?;
            if there.is_some() && !request.overwrite {
                let why = format!("{}: this name is already in use", to.subject().path());
                return Err(Failure::new(ErrorCode::AlreadyExists, why));
            }
            let (steps, at) = self.steps(
                (&from, &to),
                &was,
                &below,
                there.as_ref(),
                parents.guard(request.target_condition.clone()).as_ref(),
            )?;
            let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
            let batch = tree_command::What::Batch(TreeBatch { steps });
            match self.propose_transfer(&from, &to, batch, &context.in_one_step()).await {
                // The stored outcome belongs to other steps than those just planned.
                Ok(proposed) if proposed.done.replayed => {
                    let first = proposed.done.steps.into_iter().find_map(|done| done.entry);
                    let entry = required(there.or(first), "entry")?;
                    return Ok(Transferred { entry, created: false, has_skipped });
                }
                Ok(proposed) => {
                    let root = proposed.done.steps.into_iter().nth(at);
                    let entry = required(root.and_then(|done| done.entry), "entry")?;
                    return Ok(Transferred { entry, created: there.is_none(), has_skipped });
                }
                Err(failure) if failure.code == ErrorCode::VersionNotFound => {
                    return Err(self.pruned(from.subject()));
                }
                // The target was created, changed or removed since it was read. Retry.
                Err(failure) if is_race(&failure) && request.target_condition.is_none() => {
                    parents = self.check_return_of_copy(&mut from, to.subject(), &context).await?;
                }
                Err(failure) => return Err(failure),
            }
        }
        let why = format!(
            "{}: the target kept changing; nothing was copied. Try again.",
            to.subject().path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Restores the target if a copy of its own past means that, so that entries keep their ids.
    async fn copy_back(
        &self,
        to: &mut Authorized<WriteTree, Place>,
        at: u64,
        request: &TransferRequest,
        context: &RequestContext,
    ) -> Result<Option<Transferred>, Failure> {
        let there = self.stat_if_exists(to, StatRequest::default(), context).await?;
        if request.target_condition.is_some()
            || there.as_ref().is_some_and(|it| !request.overwrite || !is_folder(it))
        {
            return Ok(None);
        }
        let Some(restored) =
            self.restore_as_copy(to, RestoreSettings::of_copy(at), context).await?
        else {
            return Ok(None);
        };
        let entry = self.stat_if_exists(to, StatRequest::default(), &context.continued()).await?;
        let entry = entry.ok_or_else(|| Failure::not_found(&to.subject().path().to_string()))?;
        Ok(Some(Transferred { entry, created: there.is_none(), has_skipped: restored.skipped > 0 }))
    }

    async fn past_entry(
        &self,
        from: &mut Authorized<ReadContent, Place>,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        match self.stat_creating_home(from, StatRequest::default(), context).await? {
            Ok(entry) => Ok(entry),
            Err(absence) if absence.horizon != 0 => {
                Err(absent_or_fault(from.subject(), Some(answer::What::Absence(absence))))
            }
            Err(_absence) => Err(Failure::not_found(&from.subject().path().to_string())),
        }
    }

    /// Returns all of a folder's descendants at the instant, parents first, and true if some have
    /// left the reach of the caller or lost their content. Fails if they exceed one command.
    async fn past_descendants(
        &self,
        from: &mut Authorized<ReadContent, Place>,
        size: &mut CollectedSize,
        context: &RequestContext,
    ) -> Result<(Vec<WalkEntry>, bool), Failure> {
        let mut has_skipped = false;
        let mut all: Vec<WalkEntry> = Vec::new();
        loop {
            let after = all.last().map(|last| last.names.clone()).unwrap_or_default();
            let (path, at) = (from.subject().entry(), from.subject().instant());
            let page = self.walk_page(from, path, at, after, &context.continued()).await?;
            check_downloadable(&page).map_err(|it| it.at(&from.subject().path().to_string()))?;
            let bytes = |walked: &WalkEntry| size_of_val(walked) + path_bytes(&walked.names);
            size.add(page.entries.iter().map(bytes).sum())?;
            has_skipped |= page.is_incomplete;
            all.extend(page.entries);
            if all.len() >= limits::BATCH_STEPS {
                let why = format!(
                    "{}: it had more than the {} entries that one change can create; use a copy \
                     job",
                    from.subject().path(),
                    limits::BATCH_STEPS
                );
                return Err(Failure::new(ErrorCode::TooLarge, why));
            }
            if !page.more {
                return Ok((all, has_skipped));
            }
        }
    }

    /// Reads one page of a recursive listing of `path` at the instant `at`. The path may be
    /// id-based, so that it survives renames. A copy from the past lacks the missing contents.
    pub(in crate::service) async fn walk_page(
        &self,
        from: &mut Authorized<ReadContent, Place>,
        path: EntryPath,
        at: u64,
        after: Vec<String>,
        context: &RequestContext,
    ) -> Result<WalkPage, Failure> {
        let question = WalkQuery {
            path: Some(path),
            after,
            at,
            skips_missing: from.subject().instant() != 0,
            with_hidden: Self::reads_hidden(from),
            ..WalkQuery::default()
        };
        match self.query(from, query::What::Walk(question), context).await?.what {
            Some(answer::What::Walk(page)) => Ok(page),
            other => Err(absent_or_fault(from.subject(), other)),
        }
    }

    /// Returns the steps that recreate the tree, and the index of the step that creates its root.
    fn steps(
        &self,
        (from, to): (&Authorized<ReadContent, Place>, &Authorized<WriteTree, Place>),
        was: &Entry,
        below: &[WalkEntry],
        there: Option<&Entry>,
        condition: Option<&Precondition>,
    ) -> Result<(Vec<batch_step::What>, usize), Failure> {
        let source = from.subject();
        let with_hidden = Self::reads_hidden(from);
        let (target, path) = (to.subject(), to.subject().entry());
        let is_restore = keeps_lineage((source, target), was, there);
        let kept = self.kept_lineages(source, to)?;
        let id_for = |of: &Entry| {
            let (drawn, is_kept) = (self.draw_entry().0, is_restore || kept.contains(&of.entry));
            id_bytes(if is_kept { lineage::successor(&of.entry, drawn) } else { drawn })
        };
        let mut steps = Vec::with_capacity(below.len() + 3);
        if let Some(condition) = condition {
            let still = HoldsStill {
                path: Some(path.clone()),
                condition: Some(condition.clone()),
                ..HoldsStill::default()
            };
            steps.push(batch_step::What::HoldsStill(still));
        }
        if let Some(file) = there.filter(|it| !is_folder(it) && !is_folder(was))
            && (lineage::are_related(&file.entry, &was.entry) || !kept.contains(&was.entry))
            && !target.is_in_recycle_bin()
            && let batch_step::What::UseVersion(used) =
                self.recreate_step(path.clone(), Bytes::new(), was, with_hidden)
        {
            let (etags_any, at) = (vec![file.etag.clone()], steps.len());
            let condition = Some(Precondition { etags_any, ..Precondition::default() });
            steps.push(batch_step::What::UseVersion(UseVersion { condition, ..used }));
            return Ok((steps, at));
        }
        if let Some(there) = there {
            let recycle_root = bin_root(target).filter(|_| !target.is_in_recycle_bin());
            steps.push(batch_step::What::DeleteEntry(DeleteEntry {
                path: Some(path.clone()),
                permanently: recycle_root.is_none(),
                recycle_note_json: if recycle_root.is_none() {
                    String::new()
                } else {
                    note_of_place(target)
                },
                recycle_root,
                bin: id_bytes(self.draw_entry().0),
                condition: Some(Precondition {
                    etags_any: vec![there.etag.clone()],
                    ..Precondition::default()
                }),
                recursive_forbidden: false,
                stays_in_bin: false,
                only_from_bin: false,
                replaced: true,
                replaced_by: if is_restore { was.entry.clone() } else { Bytes::new() },
            }));
        }
        let at = steps.len();
        steps.push(self.recreate_step(path.clone(), id_for(was), was, with_hidden));
        for walked in below.iter().filter(|walked| !walked.is_of_bin()) {
            let Some(entry) = &walked.entry else { continue };
            // The copy gets another id if it inherits, so its members are addressed by path.
            let mut member = path.clone();
            member.names.extend_from_slice(&walked.names);
            let member = if path.exact_from.is_some() {
                member
            } else {
                member.exact_after(path.names.len())
            };
            steps.push(self.recreate_step(member, id_for(entry), entry, with_hidden));
        }
        Ok((steps, at))
    }

    fn recreate_step(
        &self,
        path: EntryPath,
        entry: Bytes,
        was: &Entry,
        with_hidden: bool,
    ) -> batch_step::What {
        if is_folder(was) {
            return batch_step::What::CreateFolder(CreateFolder {
                path: Some(path),
                entry,
                mtime: was.mtime,
                ..CreateFolder::default()
            });
        }
        batch_step::What::UseVersion(UseVersion {
            path: Some(path),
            entry,
            version: id_bytes(self.draw_version().0),
            of_entry: was.entry.clone(),
            of_version: was.version.clone(),
            condition: Some(Precondition { must_not_exist: true, ..Precondition::default() }),
            keep_mtime: true,
            with_hidden,
            mtime: was.mtime,
            ..UseVersion::default()
        })
    }
}

/// Returns true if a copy of `was` is a restore: it comes from the past, and goes to its own path
/// or replaces its relative `there`.
pub(in crate::service) fn keeps_lineage(
    (source, target): (&Place, &Place),
    was: &Entry,
    there: Option<&Entry>,
) -> bool {
    let replaces_relative = there.is_some_and(|it| lineage::are_related(&it.entry, &was.entry));
    is_own_past(source, target) || (source.instant() != 0 && replaces_relative)
}

/// Fails if a page lacks an entry that the caller can see, so that a copy would seem complete
/// without it.
pub(in crate::service) fn check_downloadable(page: &WalkPage) -> Result<(), Failure> {
    if page.has_withheld {
        return Err(Failure::new(ErrorCode::Forbidden, "something in it may not be downloaded"));
    }
    Ok(())
}

fn is_race(failure: &Failure) -> bool {
    matches!(
        failure.code,
        ErrorCode::PreconditionFailed | ErrorCode::AlreadyExists | ErrorCode::NotFound
    )
}
