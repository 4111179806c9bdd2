//! `workspace-by-root/entry/datasource/workspace`: the workspaces that have an entry as a root.

use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use crate::keys::state_key;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::WorkspaceRecord;

state_key!(
    /// Indexes workspaces by their roots. The value is empty.
    WorkspaceByRootKey {
        /// The id of the root.
        entry: EntryId,
        /// The datasource of the root.
        datasource: DatasourceId,
        /// The id of the workspace.
        workspace: RecordId,
    } in Meta, WorkspaceByRoot holds ()
);

impl WorkspaceByRootKey {
    /// Returns the keys of all roots of a stored workspace.
    pub(crate) fn of(record: &WorkspaceRecord) -> Result<Vec<Self>, StateError> {
        let workspace = read::stored_id(&record.id, "a workspace id")?;
        let keys = record.roots.iter().map(|root| {
            let entry = read::stored_id(&root.entry, "an entry id")?;
            Ok(Self { entry, datasource: DatasourceId(root.datasource), workspace })
        });
        keys.collect()
    }
}
