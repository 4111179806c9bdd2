//! Restores entries from the recycle bin.

use skep_metadata::wire::meta::v1::{
    BatchStep, Command, CreateFolder, Entry, EntryPath, MoveEntry, TreeBatch, TreeCommand,
    batch_step, command, tree_command,
};

use super::{Service, command_of, id_bytes, required};
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::request_context::RequestContext;
use crate::service::place::Place;
use crate::service::tree::StatRequest;
use crate::service::user_path::UserPath;

/// The note that holds a recycled entry's original path, as a JSON string.
const NOTE: &str = "pydio:recycle_restore";

/// Returns the note value that records this place as an entry's original path.
pub(crate) fn note_of_place(place: &Place) -> String {
    serde_json::Value::String(place.path().to_string()).to_string()
}

/// Returns the folder whose recycle bin receives a replaced entry, or `None` if the workspace
/// deletes permanently.
pub(crate) fn bin_root(place: &Place) -> Option<EntryPath> {
    (!place.workspace().skip_recycle).then(|| place.root())
}

impl Service {
    /// Returns a recycled entry's original path. Also hands back the proof, for use in the restore.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::BadRequest`] if the entry is not in a recycle bin, or
    /// is inside a recycled folder.
    pub async fn recycled_from(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<(Authorized<WriteTree, Place>, UserPath), Failure> {
        let shown = proof.subject().path().to_string();
        if !proof.subject().is_in_recycle_bin() {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("{shown}: it is not in a recycle bin"),
            ));
        }
        let entry =
            self.stat_if_exists(&mut proof, StatRequest { with_meta: true }, context).await?;
        let entry = entry.ok_or_else(|| Failure::not_found(&shown))?;
        let note = entry
            .meta
            .iter()
            .find(|note| note.namespace == NOTE)
            .and_then(|note| serde_json::from_str::<String>(&note.json).ok());
        let note = note.ok_or_else(|| {
            let why = format!(
                "{shown}: its original path is not recorded; restore the folder it was recycled \
                 with, or move it"
            );
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        Ok((proof, note.parse()?))
    }

    /// Moves an entry from the recycle bin to its original path and creates missing parents, in one
    /// command.
    ///
    /// # Errors
    /// [`ErrorCode::AlreadyExists`] if the name is now taken, [`ErrorCode::AcrossDatasources`],
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Unknown`].
    pub async fn restore_recycled(
        &self,
        from: Authorized<WriteTree, Place>,
        to: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let (bin, place) = (from.subject().clone(), to.subject().clone());
        if bin.datasource() != place.datasource() {
            let why = format!(
                "{} came from {}, which is now in another datasource; move it instead",
                bin.path(),
                place.path()
            );
            return Err(Failure::new(ErrorCode::AcrossDatasources, why));
        }
        let mut steps = Vec::new();
        if let Some(parent) = place.path().parent().filter(|parent| !parent.below().is_empty()) {
            let parent = place.with_path(parent);
            steps.push(batch_step::What::CreateFolder(CreateFolder {
                path: Some(parent.entry()),
                entry: id_bytes(self.draw_entry().0),
                recursive: true,
                parents: self.parent_ids(&parent, true),
                existing_ok: true,
                ..CreateFolder::default()
            }));
        }
        steps.push(batch_step::What::MoveEntry(MoveEntry {
            from: Some(bin.entry()),
            to: Some(place.entry()),
            restore: true,
            ..MoveEntry::default()
        }));
        let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
        from.index_for_proposal(self.metadata(), self.now_micros(), context.deadline()).await?;
        let index =
            to.index_for_proposal(self.metadata(), self.now_micros(), context.deadline()).await?;
        let what = command::What::Tree(TreeCommand {
            what: Some(tree_command::What::Batch(TreeBatch { steps })),
        });
        let command =
            Command { quotas: to.quotas(), ..command_of(to.actor(), index, what, context) };
        let proposed = self.metadata().propose(place.group(), command, context.deadline()).await;
        let proposed =
            proposed.map_err(|error| Failure::from(error).at(&place.path().to_string()))?;
        let moved = proposed.done.steps.into_iter().next_back();
        required(moved.and_then(|done| done.entry), "entry")
    }
}
