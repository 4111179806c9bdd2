//! `desktop-workspaces/user`: the workspaces that a user's sync clients were shown.

use skep_placement::ids::RecordId;

use crate::keys::state_key;
use crate::wire::meta::v1::DesktopWorkspaces;

state_key!(
    /// The key of the workspaces that a user's sync clients were shown.
    DesktopWorkspacesKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, DesktopWorkspaces holds DesktopWorkspaces
);
