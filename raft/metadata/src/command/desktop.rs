//! Stores the workspaces that each user's sync clients were shown. Gateways decide what to store.
//!
//! Invariants:
//! - The row gives no right, and goes with its user.
//! - Only a row that was created together with its user is complete.

use skep_placement::ids::RecordId;

use super::{compare_and_set, user};
use crate::keys::DesktopWorkspacesKey;
use crate::level::Level;
use crate::state::limits;
use crate::state::rejection::{Stop, id, invalid, text};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{DesktopWorkspaces, Done, PutDesktopWorkspaces};

/// Creates the row of a new user.
pub(super) fn begin(transaction: &mut Transaction<'_>, user: RecordId) {
    let changed_at = transaction.stamp();
    let record = DesktopWorkspaces { workspaces: Vec::new(), is_complete: true, changed_at };
    transaction.put(&DesktopWorkspacesKey { user }, &record);
}

/// Replaces a user's list, unless it has changed since it was read.
pub(super) fn put(
    transaction: &mut Transaction<'_>,
    command: &PutDesktopWorkspaces,
) -> Result<Done, Stop> {
    let key = DesktopWorkspacesKey { user: user::existing(transaction, &command.user)?.0.user };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("list of synced workspaces", changed_at, command.changed_at_was)?;
    let most = limits::DESKTOP_WORKSPACES_MAX;
    if command.workspaces.len() > most {
        return Err(invalid(format!("at most {most} synced workspaces can be remembered")));
    }
    for workspace in &command.workspaces {
        id::<RecordId>(&workspace.id, "workspace id")?;
        text(&workspace.slug, "slug", limits::NAME_BYTES_MAX)?;
    }
    let record = DesktopWorkspaces {
        workspaces: command.workspaces.clone(),
        is_complete: was.is_some_and(|was| was.is_complete),
        changed_at: transaction.stamp(),
    };
    transaction.put(&key, &record);
    Ok(Done::default())
}

/// Removes the row of a deleted user.
pub(super) fn forget(transaction: &mut Transaction<'_>, user: RecordId) {
    if transaction.level() >= Level::THREE {
        transaction.delete(&DesktopWorkspacesKey { user });
    }
}

impl SystemView {
    /// Returns the workspaces that a user's sync clients were shown, as far as they are known.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn desktop_workspaces(&self, user: RecordId) -> Result<DesktopWorkspaces, StateError> {
        Ok(self.one(&DesktopWorkspacesKey { user })?.unwrap_or_default())
    }
}
