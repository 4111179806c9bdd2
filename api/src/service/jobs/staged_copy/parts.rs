//! Stages several folders (parts) in one hidden folder, so that one command can link them all.
//!
//! A part's ids are derived from its path below the restored folder. A retry therefore produces the
//! same entries, even after a new comparison.

use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    CreateFolder, EntryPath, OpenHidden, Precondition, tree_command,
};
use skep_placement::ids::EntryId;

use super::{StagedCopy, staged_path};
use crate::auth::rights::{Authorized, WriteTree};
use crate::error_code::Failure;
use crate::service::id_bytes;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::leftovers;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::record::derived_id;
use crate::service::jobs::steps::step;
use crate::service::place::Place;

impl StagedCopy<'_> {
    /// Makes this copy the part at the relative path `names`.
    pub(in crate::service::jobs) fn part(self, names: Vec<String>) -> Self {
        // A part replaces existing entries, so it inherits their notes.
        Self { item: 0, part: Some(names), replacing: Some(Precondition::default()), ..self }
    }

    /// Returns the id of a part's root folder, which is the successor of the folder `was`.
    pub(in crate::service::jobs) fn part_entry(
        running: &ClaimedJob,
        names: &[String],
        was: &[u8],
    ) -> EntryId {
        let derived = derived_id(running.id(), 0, "part", names.join("/").as_bytes());
        EntryId(lineage::successor(was, derived))
    }

    /// Stages a part's missing entries without linking it.
    pub(in crate::service::jobs) async fn build_part(
        mut self,
        position: &mut JobPosition,
    ) -> Result<(), Failure> {
        let hidden = OpenHidden { entry: id_bytes(self.hidden()) };
        step(self.running, &self.endpoints.target, tree_command::What::OpenHidden(hidden)).await?;
        let beside = CreateFolder {
            path: Some(all_parts(self.running)),
            entry: id_bytes(derived_id(self.running.id(), 0, "parts", b"")),
            existing_ok: true,
            ..CreateFolder::default()
        };
        step(self.running, &self.endpoints.target, tree_command::What::CreateFolder(beside))
            .await?;
        self.folder_with_members(position).await
    }

    /// Deletes all parts that were not linked.
    pub(in crate::service::jobs) async fn discard_parts(
        running: &ClaimedJob,
        target: &Authorized<WriteTree, Place>,
    ) -> Result<(), Failure> {
        leftovers::delete_after_work(running, target.subject().group(), all_parts(running)).await
    }
}

/// Returns the folder that contains the staged parts.
fn all_parts(running: &ClaimedJob) -> EntryPath {
    staged_path(running.id(), 0)
}
