//! Finds workspaces, jobs and people through the indexes of `state::indexes`.
//!
//! Invariant: while those are incomplete, each getter reads the rows themselves or returns `None`.

use skep_placement::ids::RecordId;

use super::SystemView;
use super::memo::read_once;
use crate::keys::indexes::{
    ClassSizeKey, HolderByNameKey, HoldersRevisionKey, JobByUserKey, WorkspaceByClassKey,
    WorkspacesRevisionKey,
};
use crate::keys::{Descending, JobByStateKey, WorkspaceKey};
use crate::level::Level;
use crate::state::indexes::derived::{WorkspaceClass, name_hash};
use crate::state::{indexes, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{JobState, WorkspaceRecord};

/// Some of the workspaces in a class.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkspacePage {
    /// The ids on this page, newest first.
    pub ids: Vec<RecordId>,
    /// The number of workspaces on all pages.
    pub total: usize,
}

/// A scan over the keys of one of several indexes.
pub(crate) type KeyScan<'a, Key> = Box<dyn Iterator<Item = Result<Key, StateError>> + 'a>;

/// The getters fail only if the store fails or is corrupt.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    pub(crate) fn is_indexed(&self) -> Result<bool, StateError> {
        read_once(&self.decoded.is_indexed, || indexes::are_complete(self.state()))
    }

    /// Returns true if each further log entry indexes some of the rows of earlier levels.
    pub fn is_backfilling(&self) -> Result<bool, StateError> {
        Ok(self.level()? >= Level::FOUR && !self.is_indexed()?)
    }

    /// Returns a number that grows with each change of rights, of a workspace or of a share.
    pub fn workspaces_revision(&self) -> Result<u64, StateError> {
        if self.level()? < Level::FOUR {
            return self.index();
        }
        Ok(self.one(&WorkspacesRevisionKey {})?.unwrap_or(0).max(self.rights_revision()?))
    }

    /// Returns a number that changes whenever a user, a role or a user group does.
    pub fn holders_revision(&self) -> Result<u64, StateError> {
        if self.level()? < Level::FOUR {
            return self.index();
        }
        Ok(self.one(&HoldersRevisionKey {})?.unwrap_or(0))
    }

    /// Returns the workspaces of a class, ordered by id.
    pub fn workspaces_in(&self, class: WorkspaceClass) -> Result<Vec<WorkspaceRecord>, StateError> {
        let ids = self.ids_in(class)?.into_iter();
        ids.map(|workspace| read::expect(self.state(), &WorkspaceKey { workspace })).collect()
    }

    /// Returns the sorted ids of the workspaces of a class.
    pub(crate) fn ids_in(&self, class: WorkspaceClass) -> Result<Vec<RecordId>, StateError> {
        use WorkspaceClass::{Cells, Homes, Links, OpenByDefault, PublicBuckets, Shares};
        if let Some(mut all) = self.workspace_page(class, 0..usize::MAX)? {
            all.ids.sort_unstable();
            return Ok(all.ids);
        }
        let candidates = match class {
            OpenByDefault | Homes | PublicBuckets => self.admin_workspaces()?,
            Shares | Cells | Links => self.workspaces()?,
        };
        let members = candidates.iter().filter(|workspace| class.contains(workspace));
        members.map(|workspace| read::stored_id(&workspace.id, "a workspace id")).collect()
    }

    /// Returns the workspaces at some positions in a class, or `None` if there is no index yet.
    pub fn workspace_page(
        &self,
        class: WorkspaceClass,
        positions: std::ops::Range<usize>,
    ) -> Result<Option<WorkspacePage>, StateError> {
        if !self.is_indexed()? {
            return Ok(None);
        }
        let class = class as u8;
        let rows = read::rows::<WorkspaceByClassKey>(self.state(), &[&class], Direction::Forward);
        let mut ids = Vec::new();
        for (position, row) in rows.take(positions.end).enumerate() {
            let (key, ()) = row?;
            ids.extend((position >= positions.start).then_some(key.workspace));
        }
        let total = self.one(&ClassSizeKey { class })?.unwrap_or(0);
        Ok(Some(WorkspacePage { ids, total: usize::try_from(total).unwrap_or(usize::MAX) }))
    }

    /// Returns the creation stamps and ids of up to `limit` workspaces of a class, newest first.
    /// They follow the pair `after`, whose workspace need not exist any more.
    pub fn workspaces_from(
        &self,
        class: WorkspaceClass,
        after: (Descending, RecordId),
        limit: usize,
    ) -> Result<Vec<(Descending, RecordId)>, StateError> {
        if self.is_indexed()? {
            let class = class as u8;
            let key = WorkspaceByClassKey { class, created_at: after.0, workspace: after.1 };
            let rows = read::rows_after(self.state(), &[&class], &key).take(limit);
            return rows.map(|row| row.map(|(key, ())| (key.created_at, key.workspace))).collect();
        }
        let mut found = Vec::new();
        for workspace in self.ids_in(class)? {
            let record = read::expect(self.state(), &WorkspaceKey { workspace })?;
            found.push((Descending(record.created_at), workspace));
        }
        found.retain(|position| *position > after);
        found.sort_unstable();
        found.truncate(limit);
        Ok(found)
    }

    /// Returns ids that include every user with this login and every user group with this name,
    /// ignoring case. Returns `None` if there is no index yet.
    pub fn holders_named(&self, name: &str) -> Result<Option<Vec<RecordId>>, StateError> {
        if !self.is_indexed()? {
            return Ok(None);
        }
        let hash = name_hash(name);
        let rows = read::rows::<HolderByNameKey>(self.state(), &[&hash], Direction::Forward);
        rows.map(|row| Ok(Some(row?.0.holder))).collect()
    }

    /// Scans the jobs in one state. It may include those of others than `user`.
    pub(super) fn job_keys(
        &self,
        user: Option<RecordId>,
        state: JobState,
        direction: Direction,
    ) -> Result<KeyScan<'_, JobByStateKey>, StateError> {
        let state = JobByStateKey::number(state);
        if let Some(user) = user
            && self.is_indexed()?
        {
            let rows = read::rows::<JobByUserKey>(self.state(), &[&user, &state], direction);
            return Ok(Box::new(rows.map(move |row| {
                row.map(|(key, ())| JobByStateKey { state, since: key.since, job: key.job })
            })));
        }
        let rows = read::rows::<JobByStateKey>(self.state(), &[&state], direction);
        Ok(Box::new(rows.map(|row| row.map(|(key, ())| key))))
    }
}
