//! `grant/role/workspace`: grants, with a reverse index by workspace.

use skep_placement::ids::RecordId;

use crate::keys::state_key;
use crate::wire::meta::v1::GrantRecord;

state_key!(
    /// The key of a role's rights in a workspace, or of its denials.
    GrantKey {
        /// The id of the user, user group, role or team.
        user: RecordId,
        /// The id of the workspace.
        workspace: RecordId,
    } in Meta, Grant holds GrantRecord
);

state_key!(
    /// Indexes grants by workspace. The value is empty.
    GrantByWorkspaceKey {
        /// The id of the workspace.
        workspace: RecordId,
        /// The id of the user, user group, role or team.
        user: RecordId,
    } in Meta, GrantByWorkspace holds ()
);
