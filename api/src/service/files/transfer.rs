//! Copies and moves within one datasource, atomically in one command. Transfers that cross
//! datasources or are too large for one command run as jobs.

use skep_metadata::wire::meta::v1::{CopyEntry, Entry, MoveEntry, Precondition, tree_command};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Proposed;

use super::tree::entry_of;
use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::request::context::RequestContext;
use crate::service::history::recycle::{bin_root, note_of_place};
use crate::service::paths::place::Place;
use crate::service::paths::place::RECYCLE_BIN;
use crate::service::{Service, id_bytes};

/// The options for a copy or move.
#[derive(Clone, Debug, Default)]
pub struct TransferRequest {
    /// Replaces an existing target, which is moved to the recycle bin if the workspace has one.
    pub overwrite: bool,
    /// Copies a folder without its members. Ignored for moves.
    pub shallow: bool,
    /// The precondition on the source.
    pub condition: Option<Precondition>,
    /// The precondition on the target.
    pub target_condition: Option<Precondition>,
}

/// The result of a copy or move.
#[derive(Clone, Debug)]
pub struct Transferred {
    /// The entry at its new place.
    pub entry: Entry,
    /// True if the target did not exist before.
    pub created: bool,
    /// True if a copy from the past lacks entries that have since left the caller's reach.
    pub has_skipped: bool,
}

impl Service {
    /// Renames or moves within a datasource.
    ///
    /// # Errors
    /// [`ErrorCode::AcrossDatasources`] for what needs a job; [`ErrorCode::NotFound`],
    /// [`ErrorCode::AlreadyExists`], [`ErrorCode::ParentNotFound`], [`ErrorCode::IntoItself`],
    /// [`ErrorCode::PreconditionFailed`]; [`ErrorCode::Unknown`].
    pub async fn move_entry(
        &self,
        from: Authorized<WriteTree, Place>,
        mut to: Authorized<WriteTree, Place>,
        request: TransferRequest,
        context: &RequestContext,
    ) -> Result<Transferred, Failure> {
        check_move(from.subject(), to.subject())?;
        check_ends(from.subject(), to.subject())?;
        self.ensure_home(&mut to, context).await?;
        let place = to.subject().clone();
        let command = MoveEntry {
            from: Some(from.subject().entry()),
            to: Some(place.entry()),
            overwrite: request.overwrite,
            condition: request.condition,
            recycle_root: bin_root(&place).filter(|_| request.overwrite),
            recycle_note_json: note_of_place(&place),
            bin: id_bytes(self.draw_entry().0),
            target_condition: request.target_condition,
            restore: from.subject().is_in_recycle_bin() && !place.is_in_recycle_bin(),
            ..MoveEntry::default()
        };
        let proposed = self
            .propose_transfer(&from, &to, tree_command::What::MoveEntry(command), context)
            .await?;
        transferred(proposed, &place)
    }

    /// Copies within a datasource by sharing contents. A source at a past instant is copied as it
    /// was then.
    ///
    /// # Errors
    /// As [`Service::move_entry`], and [`ErrorCode::TooLarge`] for a folder that needs a job.
    pub async fn copy_entry(
        &self,
        from: Authorized<ReadContent, Place>,
        mut to: Authorized<WriteTree, Place>,
        request: TransferRequest,
        context: &RequestContext,
    ) -> Result<Transferred, Failure> {
        check_ends(from.subject(), to.subject())?;
        self.ensure_home(&mut to, context).await?;
        if from.subject().instant() != 0 {
            return self.copy_from_past(from, to, request, context).await;
        }
        let place = to.subject().clone();
        let command = CopyEntry {
            from: Some(from.subject().entry()),
            to: Some(place.entry()),
            overwrite: request.overwrite,
            shallow: request.shallow,
            condition: request.condition,
            seed: id_bytes(self.draw_id()),
            target_condition: request.target_condition,
            recycle_root: bin_root(&place).filter(|_| request.overwrite),
            recycle_note_json: note_of_place(&place),
            bin: id_bytes(self.draw_entry().0),
            keeps_version_ids: context.keeps_version_ids,
        };
        let proposed = self
            .propose_transfer(&from, &to, tree_command::What::CopyEntry(command), context)
            .await?;
        transferred(proposed, &place)
    }
}

/// Refuses a copy of a whole workspace, onto a root, or to the address of its recycle bin.
pub(in crate::service) fn check_copy(from: &Place, to: &Place) -> Result<(), Failure> {
    if from.is_whole_workspace() || from.spans_parts() || to.is_workspace_root() {
        return Err(root_is_fixed());
    }
    if to.below() == [RECYCLE_BIN] {
        let why = format!("{}: the name {RECYCLE_BIN} is reserved", to.path());
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    Ok(())
}

/// Refuses to move a root, or to move anything out of a share. Outside the share, the owner could
/// not restore the entry, and its versions from before it was shared would become visible.
pub(in crate::service) fn check_move(from: &Place, to: &Place) -> Result<(), Failure> {
    if from.is_workspace_root() {
        return Err(root_is_fixed());
    }
    if from.is_share() && !from.has_same_root(to.path()) {
        let why = format!(
            "{}: it is shared and cannot be moved there; copy it, then delete it",
            from.path()
        );
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    check_bins(from, to)
}

/// Refuses a move into the target's recycle bin that its group would reject, before a job copies
/// anything.
fn check_bins(from: &Place, to: &Place) -> Result<(), Failure> {
    if !to.is_in_recycle_bin() || (to.below().len() <= 2 && from.datasource() == to.datasource()) {
        return Ok(());
    }
    let why = "it cannot be moved into a deleted folder, or into the recycle bin of another \
               datasource; delete it instead";
    Err(Failure::new(ErrorCode::Forbidden, format!("{}: {why}", from.path())))
}

fn root_is_fixed() -> Failure {
    Failure::new(ErrorCode::Forbidden, "a workspace root cannot be copied, moved or replaced")
}

fn check_ends(from: &Place, to: &Place) -> Result<(), Failure> {
    check_copy(from, to)?;
    if from.datasource() != to.datasource() {
        let why = format!("{} and {} are in different datasources", from.path(), to.path());
        return Err(Failure::new(ErrorCode::AcrossDatasources, why));
    }
    Ok(())
}

fn transferred(proposed: Proposed, place: &Place) -> Result<Transferred, Failure> {
    let created = proposed.done.created;
    Ok(Transferred { entry: entry_of(proposed, place)?, created, has_skipped: false })
}
