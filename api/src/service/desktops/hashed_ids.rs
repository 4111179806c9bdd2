//! Finds the homes whose files a desktop knows by *hashed ids*, which change when the home moves.
//!
//! A desktop follows a renamed folder by its id. If that has changed too, it removes the old folder
//! with its unsent edits. Only the layout `workspaces` has such ids: in cells, in overlapping
//! workspaces, and everywhere for an account whose record is not complete (`dav/owncloud.rs`).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    LocateQuery, WorkspaceRecord, WorkspaceRoot, WorkspaceScope, answer, query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::limits;
use crate::service::paths::all_homes::user_of;
use crate::service::people::identity::record_id;
use crate::service::sync_folder::is_home;

/// The most logins that are named for one home.
const NAMED_MAX: usize = 20;

/// The logins of the users whose desktops hold hashed ids of one datasource.
#[derive(Default)]
pub(crate) struct HashedIds {
    by_home: BTreeMap<RecordId, BTreeSet<String>>,
    /// The users who sync a workspace above all homes.
    everywhere: BTreeSet<String>,
}

impl HashedIds {
    /// Reads every user's record of synced workspaces.
    pub(crate) async fn find(caller: &Caller, whole: DatasourceId) -> Result<Self, Failure> {
        let _is_administrator = caller.administer()?;
        let view = caller.view();
        let mut found = Self::default();
        for (id, users) in synced_workspaces(caller)? {
            let Some(workspace) = view.shared_workspace(record_id(&id))? else { continue };
            let logins = || users.values().cloned();
            for root in &workspace.roots {
                if view.whole_of(DatasourceId(root.datasource))? != whole {
                    continue;
                }
                if root.is_top() && root.folder_per_user {
                    for (user, login) in &users {
                        found.by_home.entry(*user).or_default().insert(login.clone());
                    }
                } else if root.is_top() {
                    found.everywhere.extend(logins());
                } else if let Some(home) = home_around(caller, &workspace, root).await? {
                    found.by_home.entry(home).or_default().extend(logins());
                }
            }
        }
        Ok(found)
    }

    /// Returns the first logins of those whose desktops could lose edits if this user's home moved.
    ///
    /// Public: only an administrator can have found them.
    pub(crate) fn holders(&self, home: RecordId) -> Vec<String> {
        let none = BTreeSet::new();
        let own = self.by_home.get(&home).unwrap_or(&none);
        own.union(&self.everywhere).take(NAMED_MAX).cloned().collect()
    }
}

/// Returns the users who have synced each workspace with hashed ids, with their logins.
fn synced_workspaces(
    caller: &Caller,
) -> Result<BTreeMap<Bytes, BTreeMap<RecordId, String>>, Failure> {
    let view = caller.view();
    let mut synced: BTreeMap<Bytes, BTreeMap<RecordId, String>> = BTreeMap::new();
    let mut after = String::new();
    loop {
        let users = view.users(&after, limits::PAGE_ENTRIES as usize)?;
        let Some(last) = users.last() else { return Ok(synced) };
        after.clone_from(&last.login);
        for user in users {
            let id = record_id(&user.id);
            let row = view.desktop_workspaces(id)?;
            if row.layout.is_some_and(|layout| !layout.workspaces.is_empty()) {
                continue;
            }
            for shown in row.workspaces {
                let record = view.shared_workspace(record_id(&shown.id))?;
                let is_share = record.is_some_and(|it| it.scope() != WorkspaceScope::Admin);
                if is_share || shown.overlaps || !row.is_complete {
                    synced.entry(shown.id).or_default().insert(id, user.login.clone());
                }
            }
        }
    }
}

/// Returns the user whose home holds a root.
async fn home_around(
    caller: &Caller,
    workspace: &WorkspaceRecord,
    root: &WorkspaceRoot,
) -> Result<Option<RecordId>, Failure> {
    // Nearly all cells were shared from their owner's home, and need no query.
    let parent = caller.view().shared_workspace(record_id(&root.from_workspace))?;
    if parent.is_some_and(|parent| is_home(&parent)) {
        return Ok(Some(record_id(&workspace.owner)));
    }
    let locate = query::What::Locate(LocateQuery { entry: root.entry.clone() });
    let found = caller.service().query_as_cluster(DatasourceId(root.datasource), locate).await?;
    let Some(answer::What::Locate(located)) = found.what else { return Ok(None) };
    Ok(located.names.first().and_then(|name| user_of(name)))
}
