//! Reads shares and the sharing rules.

use skep_placement::ids::RecordId;

use super::SystemView;
use crate::keys::{LinkByHashKey, TrailingName, WorkspaceKey};
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{SharingRules, WorkspaceRecord};

impl SystemView {
    /// Looks up the workspace of a public link by the hash in its URL.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn link_by_hash(&self, hash: &str) -> Result<Option<WorkspaceRecord>, StateError> {
        match self.one(&LinkByHashKey { hash: TrailingName(hash.to_owned()) })? {
            Some(id) => {
                let found = self.workspace(read::stored_id(&id, "a workspace id")?)?;
                Ok(found.filter(|found| found.link.as_ref().is_some_and(|link| link.hash == hash)))
            }
            None => Ok(None),
        }
    }

    /// Returns up to `limit` workspaces of any scope whose id sorts after `workspace`.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn workspaces_after(
        &self,
        workspace: RecordId,
        limit: usize,
    ) -> Result<Vec<WorkspaceRecord>, StateError> {
        let rows = read::rows_after(self.state(), &[], &WorkspaceKey { workspace });
        rows.take(limit).map(|row| Ok(row?.1)).collect()
    }

    /// Returns the limits that administrators have put on sharing.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn sharing_rules(&self) -> Result<SharingRules, StateError> {
        Ok(self.cluster()?.and_then(|cluster| cluster.sharing).unwrap_or_default())
    }
}
