//! Links a staged copy, that is, moves it from its hidden folder to the target path. One command
//! makes the whole copy visible and removes the entry that it replaces.
//!
//! An *owner* of a job is a node that holds or once held the job's lease.

use skep_metadata::state::lineage;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    BatchStep, Command, EntryPath, HoldsStill, MoveEntry, OpenHidden, Precondition, Query,
    StatQuery, TreeBatch, answer, batch_step, query, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{StagedCopy, staged_path};
use crate::auth::rights::{Authorized, Subject, WriteTree};
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::recoveries;
use crate::service::jobs::steps::{retried, step};
use crate::service::jobs::transfer::duplicates::{self, by_id};
use crate::service::jobs::transfer::inheritance;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::paths::place::Place;
use crate::service::{id_bytes, required};

impl StagedCopy<'_> {
    /// For a move that may overwrite, returns the request's precondition on the target, tightened
    /// so that it holds only while the target stays as it is now. Returns `None` for any other
    /// transfer.
    pub(super) async fn target_as_seen(&self) -> Result<Option<Precondition>, Failure> {
        if self.endpoints.removal.is_none() || !self.endpoints.overwrite {
            return Ok(None);
        }
        let mut seen = self.endpoints.target_condition.clone().unwrap_or_default();
        match self.stat_target().await? {
            None => seen.must_not_exist = true,
            // The target is a copy that another move of the same source has made. Do not replace
            // it: if we later had to hide our copy again, the other move could still remove the
            // source, and neither would be left.
            Some(there) if lineage::are_related(&there.entry, &self.source.entry) => {
                let why = "the target is a copy that another move of this entry has made, and was \
                           kept; delete it first if you want to replace it";
                return Err(Failure::new(ErrorCode::Conflict, why));
            }
            Some(there) if seen.etags_any.is_empty() || seen.etags_any.contains(&there.etag) => {
                seen.etags_any = vec![there.etag];
            }
            // The request's own condition already refuses this target.
            Some(_) => {}
        }
        Ok(Some(seen))
    }

    /// Links the copy. `seen` is an earlier result of [`Self::target_as_seen`].
    pub(super) async fn link(
        &mut self,
        position: &mut JobPosition,
        seen: Option<Precondition>,
    ) -> Result<(), Failure> {
        let (root, etag, stamp) = self.built_root().await?;
        let mut as_checked = None;
        if self.endpoints.removal.is_some() && is_folder(self.source) {
            // A paused earlier owner may still add to the copy, before or after this comparison.
            self.check_equal(position).await?;
            as_checked =
                Some(Precondition { etags_any: vec![etag.clone()], ..Precondition::default() });
        }
        if self.endpoints.overwrite
            && let Some(there) = self.stat_target().await?
        {
            position.replaced = Some((entry_id(&there).to_string(), there.etag));
        }
        position.is_linking = true;
        if self.endpoints.removal.is_some() {
            // Save the ETag first. The copy may be hidden again only if no one has changed it
            // since.
            (position.copy_etag, position.copy_notes_at) = (Some(etag), stamp);
            (position.switch_overs, position.is_withdrawn) = (position.switch_overs + 1, false);
        }
        self.running.set_position(position.clone());
        // Saving also fails if the job was stopped, so a stopped job never changes its target.
        self.running.save().await?;
        let mut moved = self.endpoints.move_to_target(self.running, self.built_path(&[]), root);
        // The heir reads the past that these files had in the leaver's home.
        moved.keeps_past = self.endpoints.home_move.is_some_and(|it| !it.is_spreading());
        if seen.is_some() {
            moved.target_condition = self.endpoints.in_same_folder(seen.clone());
        }
        if let Err(mut failure) =
            self.propose_link(MoveEntry { condition: as_checked, ..moved }).await
        {
            if failure.code == ErrorCode::PreconditionFailed
                && self.endpoints.target_condition.is_none()
                && self.target_as_seen().await? != seen
            {
                let why = "the target was changed during the move and was kept; try again";
                failure = Failure::new(ErrorCode::Conflict, why);
            }
            if !Self::is_linked(self.running, &self.endpoints.target).await? {
                return Err(failure);
            }
            if self.endpoints.removal.is_some() {
                duplicates::check(self.running, self.endpoints, position).await?;
            }
        }
        position.linked = true;
        self.running.set_position(position.clone());
        Ok(())
    }

    /// Proposes the link. A copy that is about to get its source's shares counts as shared, so that
    /// it wins an overwrite as it would within a datasource.
    async fn propose_link(&self, moved: MoveEntry) -> Result<(), Failure> {
        let (service, target) = (self.running.service(), &self.endpoints.target);
        let (from, root) = (self.endpoints.source.subject().datasource(), moved.expected.clone());
        let position = &self.running.position();
        let mark_shared = &|view: &SystemView, command: &mut Command| -> Result<(), Failure> {
            if position.predecessor.is_some() {
                inheritance::check_source(view, self.endpoints, position, self.source)?;
            }
            command.is_arrival |= self.endpoints.removal.is_some();
            if self.keeps_versions
                && !is_folder(self.source)
                && view.is_root(from, entry_id(self.source))?
            {
                command.restrictions.get_or_insert_default().shared.push(root.clone());
            }
            Ok(())
        };
        let what = &tree_command::What::MoveEntry(moved);
        let mut context = self.running.commit_context();
        context.inherits = self.running.inherits();
        context.save_step_at =
            position.may_inherit.then(|| inheritance::requested_at(self.running));
        let linked = retried(&context, |context| async move {
            service.propose_jointly(target, what.clone(), &context, mark_shared).await
        })
        .await;
        linked.map(drop).map_err(|failure| failure.at(&target.subject().shown()))
    }

    /// Returns true if the job's current item has been staged and linked.
    pub(in crate::service::jobs) async fn is_linked(
        running: &ClaimedJob,
        target: &Authorized<WriteTree, Place>,
    ) -> Result<bool, Failure> {
        let side = Unrestricted::new(running.service(), target.subject().datasource());
        // An entry in a hidden folder is not found by its own id.
        if side.stat(by_id(&Self::root_entry(running).0)).await?.is_some() {
            return Ok(true);
        }
        let position = running.position();
        if !position.is_linking
            || side.stat(staged_path(running.id(), position.item)).await?.is_some()
        {
            return Ok(false);
        }
        // The copy has been deleted since, or has become a version of its target. Only a recovery
        // or the end of the job could also have taken it out of the hidden folder.
        recoveries::check(running).await?;
        running.save().await.map(|()| true)
    }

    /// Fences off earlier owners of the job, so that they cannot hide the linked copy again. They
    /// may only be paused rather than dead. Reopening the hidden folder changes the ETag that
    /// [`Self::unlink`] depends on.
    pub(in crate::service::jobs) async fn fence_earlier_owners(
        running: &ClaimedJob,
        target: &Authorized<WriteTree, Place>,
    ) -> Result<(), Failure> {
        let hidden = OpenHidden { entry: staged_path(running.id(), running.position().item).base };
        step(running, target, tree_command::What::OpenHidden(hidden)).await.map(|_done| ())
    }

    /// Confirms that this node holds the lease, and returns a batch step that fails if another node
    /// has resumed the job in the meantime.
    async fn lease_guard(&self) -> Result<HoldsStill, Failure> {
        let path = EntryPath::new(id_bytes(self.hidden()), Vec::new());
        let hidden = self.target_side().stat(path.clone()).await?;
        let etags_any = vec![required(hidden, "hidden folder")?.etag];
        // If this node still holds the lease now, it read the ETag before any later owner could
        // change it.
        self.running.save().await?;
        let condition = Some(Precondition { etags_any, ..Precondition::default() });
        Ok(HoldsStill { path: Some(path), condition, ..HoldsStill::default() })
    }

    /// Moves the linked copy back into the hidden folder, unless someone has changed or moved it.
    pub(in crate::service::jobs) async fn unlink(
        &mut self,
        position: &mut JobPosition,
    ) -> Result<(), Failure> {
        // If a later owner has finished the move, the source is gone and the copy must not be
        // hidden.
        let guard = self.lease_guard().await?;
        let root = Self::root_entry(self.running);
        let condition = Precondition {
            etags_any: position.copy_etag.clone().into_iter().collect(),
            notes_unchanged_since: position.copy_notes_at,
            ..Precondition::default()
        };
        let back = MoveEntry {
            from: Some(self.endpoints.target.subject().entry()),
            expected: id_bytes(root.0),
            to: Some(self.built_path(&[])),
            condition: Some(condition),
            ..MoveEntry::default()
        };
        let steps = [batch_step::What::HoldsStill(guard), batch_step::What::MoveEntry(back)];
        let batch = TreeBatch { steps: steps.map(|what| BatchStep { what: Some(what) }).to_vec() };
        if let Err(failure) =
            step(self.running, &self.endpoints.target, tree_command::What::Batch(batch)).await
            && Self::is_linked(self.running, &self.endpoints.target).await?
        {
            let why = format!(
                "the source was changed during the move and is still there; so is its copy, \
                 which was also changed or could not be removed ({})",
                failure.detail
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        // The original target is now in the recycle bin, so its precondition no longer applies.
        self.endpoints.target_condition = None;
        (position.linked, position.is_withdrawn) = (false, true);
        self.running.set_position(position.clone());
        Ok(())
    }

    /// Returns the staged root's id and ETag, and the stamp at which they were read. The id must be
    /// queried, because the state machine chooses it for a single file that shares its source's
    /// content.
    async fn built_root(&self) -> Result<(EntryId, String, u64), Failure> {
        let question = Query {
            what: Some(query::What::Stat(StatQuery {
                path: Some(self.built_path(&[])),
                ..StatQuery::default()
            })),
            reach: None,
        };
        let group = self.endpoints.target.subject().group();
        let answer = self
            .running
            .service()
            .metadata()
            .query(group, question, self.running.context().deadline())
            .await?;
        match answer.what {
            Some(answer::What::Entry(entry)) => Ok((entry_id(&entry), entry.etag, answer.stamp)),
            _ => Ok((Self::root_entry(self.running), String::new(), answer.stamp)),
        }
    }
}
