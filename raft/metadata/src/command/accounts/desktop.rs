//! Stores the workspaces that each user's sync clients were shown. Gateways decide what to store.
//!
//! Invariants:
//! - The row gives no right, and goes with its user.
//! - Only a row that was created together with its user, or reset by a switch, is complete.

use skep_placement::ids::RecordId;

use super::user;
use crate::command::compare_and_set;
use crate::keys::DesktopWorkspacesKey;
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, name};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{
    DesktopWorkspace, DesktopWorkspaces, Done, PutDesktopWorkspaces, PutSyncLayout,
};

/// Creates the row of a new user.
pub(crate) fn begin(transaction: &mut Transaction<'_>, user: RecordId) {
    let record = unused(transaction.stamp());
    transaction.put(&DesktopWorkspacesKey { user }, &record);
}

/// Replaces a user's list, unless it has changed since it was read.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    command: &PutDesktopWorkspaces,
) -> Result<Done, Stop> {
    let key = DesktopWorkspacesKey { user: user::existing(transaction, &command.user)?.0.user };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("list of synced workspaces", changed_at, command.changed_at_was)?;
    check(&command.workspaces)?;
    let record = DesktopWorkspaces {
        workspaces: command.workspaces.clone(),
        changed_at: transaction.stamp(),
        ..was.unwrap_or_default()
    };
    transaction.put(&key, &record);
    Ok(Done::default())
}

/// Replaces the layout of a user's sync folder, unless it has changed since it was read.
pub(crate) fn put_layout(
    transaction: &mut Transaction<'_>,
    command: &PutSyncLayout,
) -> Result<Done, Stop> {
    let key = DesktopWorkspacesKey { user: user::existing(transaction, &command.user)?.0.user };
    let mut record = transaction.get(&key)?.unwrap_or_default();
    let mut layout = required(command.layout.as_ref(), "layout")?.clone();
    let changed_at = record.layout.as_ref().map_or(0, |was| was.changed_at);
    compare_and_set::check("layout of the sync folder", Some(changed_at), layout.changed_at)?;
    check(&layout.workspaces)?;
    check_count(layout.entries.len())?;
    for entry in &layout.entries {
        if let Some(fault) = name::fault(&entry.stored).or_else(|| name::fault(&entry.shown)) {
            return Err(invalid(fault));
        }
    }
    layout.changed_at = transaction.stamp();
    if command.is_switch {
        layout.switched_at = transaction.stamp();
        record = unused(transaction.stamp());
    }
    transaction.put(&key, &DesktopWorkspaces { layout: Some(layout), ..record });
    Ok(Done::default())
}

/// Returns the row of a user whose clients have synced nothing.
fn unused(changed_at: u64) -> DesktopWorkspaces {
    DesktopWorkspaces { is_complete: true, changed_at, ..DesktopWorkspaces::default() }
}

fn check(workspaces: &[DesktopWorkspace]) -> Result<(), Stop> {
    check_count(workspaces.len())?;
    for workspace in workspaces {
        id::<RecordId>(&workspace.id, "workspace id")?;
        text(&workspace.slug, "slug", limits::NAME_BYTES_MAX)?;
        text(&workspace.name, "name", limits::NAME_BYTES_MAX)?;
    }
    Ok(())
}

fn check_count(count: usize) -> Result<(), Stop> {
    let most = limits::DESKTOP_WORKSPACES_MAX;
    if count > most {
        return Err(invalid(format!("at most {most} synced names can be remembered")));
    }
    Ok(())
}

/// Removes the row of a deleted user.
pub(crate) fn forget(transaction: &mut Transaction<'_>, user: RecordId) {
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
