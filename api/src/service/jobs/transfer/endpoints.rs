//! The source and target of one item of a copy or move.

use std::sync::Arc;

use skep_metadata::wire::meta::v1::{
    BatchStep, Entry, EntryPath, HoldsStill, MoveEntry, Precondition, StatQuery, TreeBatch, answer,
    batch_step, query, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::service::content::may_hold;
use crate::service::files::transfer::{check_copy, check_move};
use crate::service::files::tree::absent_or_fault;
use crate::service::history::new_readers::{CheckedParents, is_own_past};
use crate::service::history::recycle::{bin_root, note_of_place};
use crate::service::history::restore::{RestoreSettings, Restored};
use crate::service::id_bytes;
use crate::service::jobs::HomeMove;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::record::{JobKind, TransferParameters, derived_id};
use crate::service::jobs::steps::step;
use crate::service::objects::spelling;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The source and target of a transfer, with their proofs and preconditions.
pub(in crate::service::jobs) struct TransferEndpoints {
    pub(in crate::service::jobs) source: Authorized<ReadContent, Place>,
    /// The proof for removing the source. Set only for a move.
    pub(in crate::service::jobs) removal: Option<Authorized<WriteTree, Place>>,
    pub(in crate::service::jobs) target: Authorized<WriteTree, Place>,
    /// Replaces an existing target.
    pub(in crate::service::jobs) overwrite: bool,
    /// The precondition on the source.
    pub(in crate::service::jobs) condition: Option<Precondition>,
    /// The precondition on the target.
    pub(in crate::service::jobs) target_condition: Option<Precondition>,
    /// The folder that the target must be in, if it is known.
    target_folder: Option<EntryId>,
    /// The folders into which a copy from the past may return.
    parents: CheckedParents,
    /// Set if the item is a home that moves to its heir.
    pub(in crate::service::jobs) home_move: Option<HomeMove>,
}

impl TransferEndpoints {
    /// Authorizes the source and target with the current rights of the job's user.
    pub(in crate::service::jobs) async fn decide(
        running: &ClaimedJob,
        kind: JobKind,
        parameters: &TransferParameters,
        node: &str,
        target: &UserPath,
    ) -> Result<Self, Failure> {
        let view = running.service().metadata().system(running.context().deadline()).await?;
        if let Some(home) = parameters.home_move {
            let source = home.authorize(&view, home.from, node.parse()?)?;
            return Ok(Self {
                removal: Some(home.authorize(&view, home.from, node.parse()?)?),
                home_move: Some(home),
                ..Self::plain_copy(source, home.authorize(&view, home.to, target.clone())?)
            });
        }
        if let Some(homes) = parameters.home_copy {
            let source = homes.source(&view, node.parse()?)?;
            let target = homes.target(&view, target.clone())?;
            // The operator has no revision by which to notice that a hand-over has moved the home.
            running.service().forget_home(target.subject().home().unwrap_or_default());
            return Ok(Self::plain_copy(source, target));
        }
        let who = Arc::new(SignedIn::of_job(&view, &running.job)?);
        let from = Place::find(&view, &who, node.parse()?)?;
        let to = Place::find(&view, &who, spelling::target(&from, target.clone()))?;
        check_copy(&from, &to)?;
        let removal = match kind {
            JobKind::Move => {
                check_move(&from, &to)?;
                Some(Authorized::decide(&view, Arc::clone(&who), from.clone())?)
            }
            JobKind::Copy
            | JobKind::Delete
            | JobKind::Recycled
            | JobKind::Restore
            | JobKind::Resync => None,
        };
        Ok(Self {
            source: Authorized::decide(&view, Arc::clone(&who), from)?,
            removal,
            target: Authorized::decide(&view, who, to)?,
            overwrite: parameters.overwrite,
            condition: parameters.condition.clone().map(Into::into),
            target_condition: parameters.target_condition.clone().map(Into::into),
            target_folder: parameters.target_folder.parse().ok(),
            parents: CheckedParents::default(),
            home_move: None,
        })
    }

    fn plain_copy(
        source: Authorized<ReadContent, Place>,
        target: Authorized<WriteTree, Place>,
    ) -> Self {
        Self {
            source,
            removal: None,
            target,
            overwrite: false,
            condition: None,
            target_condition: None,
            target_folder: None,
            parents: CheckedParents::default(),
            home_move: None,
        }
    }

    /// Extends a precondition on the target, so that it also requires the target's parent folder to
    /// be the one that the job was queued with.
    pub(in crate::service::jobs) fn in_same_folder(
        &self,
        condition: Option<Precondition>,
    ) -> Option<Precondition> {
        let condition = self.parents.guard(condition);
        let Some(folder) = self.target_folder else { return condition };
        Some(Precondition { within: vec![id_bytes(folder.0)], ..condition.unwrap_or_default() })
    }

    /// Returns the current entry at a path in the source datasource, and the stamp it was read at.
    pub(in crate::service::jobs) async fn stat_source(
        &mut self,
        running: &ClaimedJob,
        path: EntryPath,
    ) -> Result<Option<(Entry, u64)>, Failure> {
        let question = query::What::Stat(StatQuery { path: Some(path), ..StatQuery::default() });
        let answer =
            running.service().query(&mut self.source, question, &running.context()).await?;
        match answer.what {
            Some(answer::What::Entry(entry)) => Ok(Some((entry, answer.stamp))),
            Some(answer::What::Absence(_)) => Ok(None),
            other => Err(absent_or_fault(self.source.subject(), other)),
        }
    }

    /// Fails early if the source cannot be removed, because someone else has locked it or it
    /// contains a workspace.
    pub(in crate::service::jobs) async fn check_removable(
        &self,
        running: &ClaimedJob,
    ) -> Result<(), Failure> {
        let Some(removal) = &self.removal else { return Ok(()) };
        if let Some(home) = self.home_move {
            home.check(&running.service().metadata().system(running.context().deadline()).await?)?;
        }
        let still = HoldsStill {
            path: Some(removal.subject().entry()),
            removable: true,
            ..HoldsStill::default()
        };
        let steps = vec![BatchStep { what: Some(batch_step::What::HoldsStill(still)) }];
        step(running, removal, tree_command::What::Batch(TreeBatch { steps })).await.map(|_done| ())
    }

    /// Refuses a copy from the past to its own path if it would get new readers there.
    pub(in crate::service::jobs) async fn check_return(
        &mut self,
        running: &ClaimedJob,
    ) -> Result<(), Failure> {
        let (service, context) = (running.service(), running.context());
        self.parents =
            service.check_return_of_copy(&mut self.source, self.target.subject(), &context).await?;
        Ok(())
    }

    /// Restores the target if the source is its own past. Returns `None` if it must be copied.
    pub(in crate::service::jobs) async fn restore(
        &mut self,
        running: &ClaimedJob,
    ) -> Result<Option<Restored>, Failure> {
        let has_condition = self.condition.is_some() || self.target_condition.is_some();
        if has_condition || !is_own_past(self.source.subject(), self.target.subject()) {
            return Ok(None);
        }
        let mut settings = RestoreSettings::of_copy(self.source.subject().instant());
        settings.in_steps = true;
        // Saving fails if the job was stopped, or if another node has taken it over.
        running.save().await?;
        running
            .service()
            .restore_as_copy(&mut self.target, settings, &running.commit_context())
            .await
    }

    /// Returns true if the operator copies the past of a home that is no longer in its place.
    pub(in crate::service::jobs) fn is_former_home(&self) -> bool {
        self.source.who().is_operator() && self.source.subject().instant() != 0
    }

    /// Returns true if the source and target are in different datasources.
    pub(in crate::service::jobs) fn is_across(&self) -> bool {
        self.source.subject().datasource() != self.target.subject().datasource()
    }

    /// Checks the source precondition in the source's group, against exactly the state that will be
    /// copied.
    pub(in crate::service::jobs) async fn check_source(
        &self,
        running: &ClaimedJob,
        source: &Entry,
    ) -> Result<(), Failure> {
        let Some(condition) = self.condition.clone() else { return Ok(()) };
        if self.source.subject().instant() != 0 {
            // A past state cannot change, so the gateway can check the condition itself instead of
            // asking the Raft group.
            let why = "the entry at that instant does not match the request's condition";
            return if may_hold(&condition, source) {
                Ok(())
            } else {
                Err(Failure::new(ErrorCode::PreconditionFailed, why))
            };
        }
        let path = Some(self.source.subject().entry());
        let as_seen =
            Precondition { etags_any: vec![source.etag.clone()], ..Precondition::default() };
        let steps = [condition, as_seen].map(|condition| {
            let still = HoldsStill {
                path: path.clone(),
                condition: Some(condition),
                ..HoldsStill::default()
            };
            BatchStep { what: Some(batch_step::What::HoldsStill(still)) }
        });
        let batch = tree_command::What::Batch(TreeBatch { steps: steps.to_vec() });
        step(running, &self.source, batch).await.map(|_done| ())
    }

    /// Builds the command that moves the entry `expected` from `from` to the target. Any overwrite
    /// happens in the same command.
    pub(in crate::service::jobs) fn move_to_target(
        &self,
        running: &ClaimedJob,
        from: EntryPath,
        expected: EntryId,
    ) -> MoveEntry {
        let place = self.target.subject();
        MoveEntry {
            from: Some(from),
            to: Some(place.entry()),
            expected: id_bytes(expected.0),
            overwrite: self.overwrite,
            recycle_root: bin_root(place).filter(|_| self.overwrite),
            recycle_note_json: note_of_place(place),
            bin: id_bytes(derived_id(running.id(), running.position().item, "bin", b"")),
            target_condition: self.in_same_folder(self.target_condition.clone()),
            ..MoveEntry::default()
        }
    }
}
