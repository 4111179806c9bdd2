//! Remembers which workspaces a user's desktops were shown, so that none of them vanishes.
//!
//! Invariants:
//! - Only a workspace that a desktop was shown becomes a stub.
//! - A cell is left out, and ids are shared between workspaces, only if the record is complete.
//!   Otherwise a desktop may have the cell, or the other ids, from before the record began.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_metadata::state::limits::DESKTOP_WORKSPACES_MAX;
use skep_metadata::state::rights::{self, Resource, Target};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    DesktopWorkspace, Entry, PutDesktopWorkspaces, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
    identity_command,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;

use super::{better_decision, is_desktop};
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Account, Authorized, ChangeAccount, ReadTree, if_allowed};
use crate::limits;
use crate::service::files::tree::StatRequest;
use crate::service::id_bytes;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// The differences between a user's open workspaces and the list that a desktop gets.
#[derive(Debug, Default)]
pub(crate) struct DesktopList {
    /// The slugs of the cells whose folders the desktop gets through another workspace.
    pub(crate) twins: BTreeSet<String>,
    pub(crate) stubs: Vec<DesktopWorkspace>,
}

/// Returns the entry at the top of a workspace, or `None` if the caller cannot open it.
pub(crate) async fn open_top(caller: &Caller, top: &UserPath) -> Result<Option<Entry>, Failure> {
    let Some(proof) = if_allowed(caller.at::<ReadTree>(top))? else { return Ok(None) };
    let mut proof = proof.browsing();
    caller.service().stat_if_exists(&mut proof, StatRequest::default(), caller.context()).await
}

/// Decides what a desktop is shown if these are all the open workspaces, and records that.
pub(crate) async fn show(
    caller: &Caller,
    mut open: Vec<Arc<WorkspaceRecord>>,
) -> Result<DesktopList, Failure> {
    let was = caller.view().desktop_workspaces(caller.user())?;
    let known: BTreeSet<_> = was.workspaces.iter().map(|known| &known.id).collect();
    open.sort_by_key(|it| (!known.contains(&it.id), is_cell(it), it.created_at));
    let mut list = DesktopList::default();
    let mut shown = still_shown(caller, &was.workspaces, &open, &mut list.stubs)?;
    let mut synced = SyncedRoots::default();
    for workspace in &open {
        if !known.contains(&workspace.id) {
            if was.is_complete && is_cell(workspace) && synced.cover(caller, workspace).await? {
                list.twins.insert(workspace.slug.clone());
                continue;
            }
            let (id, slug) = (workspace.id.clone(), workspace.slug.clone());
            shown.push(DesktopWorkspace { id, slug, ..DesktopWorkspace::default() });
        }
        synced.add(workspace);
    }
    shown.truncate(DESKTOP_WORKSPACES_MAX);
    mark_overlaps(caller.view(), &mut shown)?;
    if shown != was.workspaces
        && let Ok(proof) = caller.own()
    {
        store(caller, &proof, shown, was.changed_at).await;
    }
    Ok(list)
}

/// Records a workspace with [hashed ids](super::hashed_ids) for a desktop that syncs only this one,
/// or a folder in it, and so never lists the top.
pub(crate) async fn record_use(caller: &Caller, slug: &str) -> Result<(), Failure> {
    let mut row = caller.view().desktop_workspaces(caller.user())?;
    let Some(used) = caller.view().shared_workspace_by_slug(slug)? else { return Ok(()) };
    let is_new = !caller.identity().link
        && row.workspaces.len() < DESKTOP_WORKSPACES_MAX
        && row.workspaces.iter().all(|known| known.id != used.id)
        && !shares_ids(caller, &used)?;
    if is_new && caller.may::<ReadTree>(&caller.place(UserPath::default().child(slug)?)?) {
        let id = used.id.clone();
        row.workspaces.push(DesktopWorkspace { id, slug: slug.to_owned(), ..Default::default() });
        // The record is the server's own, so a token's scopes do not apply to it.
        let user = caller.view().user(caller.user())?.unwrap_or_default();
        let owner = Arc::new(SignedIn::operator_for(&user)?);
        let proof = Authorized::decide(caller.view(), owner, Account(caller.user()))?;
        store(caller, &proof, row.workspaces, row.changed_at).await;
    }
    Ok(())
}

/// Returns true if a desktop's list has a stub under the first name of a path.
pub(crate) async fn is_in_stub(caller: &Caller, path: &UserPath) -> Result<bool, Failure> {
    if !caller.identity().scopes.is_empty() {
        return Ok(false);
    }
    let shown = caller.view().desktop_workspaces(caller.user())?.workspaces;
    let is_known = shown.iter().any(|known| Some(known.slug.as_str()) == path.slug());
    Ok(is_known && open_top(caller, &path.prefix(1)).await?.is_none())
}

/// Returns true if the caller gets the same id for an entry in this and in other workspaces.
pub(crate) fn shares_ids(caller: &Caller, workspace: &WorkspaceRecord) -> Result<bool, Failure> {
    if let Some(named) = caller.sync_folder().workspace(&workspace.id) {
        return Ok(workspace.scope() == WorkspaceScope::Admin && !named.overlaps);
    }
    if !is_desktop(caller) || workspace.scope() != WorkspaceScope::Admin {
        return Ok(false);
    }
    let shown = caller.view().desktop_workspaces(caller.user())?;
    let overlaps = shown.workspaces.iter().any(|it| it.id == workspace.id && it.overlaps);
    Ok(shown.is_complete && !overlaps)
}

/// Returns the known workspaces that stay on the list, and adds the closed ones to `stubs`.
fn still_shown(
    caller: &Caller,
    known: &[DesktopWorkspace],
    open: &[Arc<WorkspaceRecord>],
    stubs: &mut Vec<DesktopWorkspace>,
) -> Result<Vec<DesktopWorkspace>, Failure> {
    let slugs: BTreeMap<_, _> = open.iter().map(|it| (&it.id, &it.slug)).collect();
    let taken: BTreeSet<&String> = slugs.values().copied().collect();
    let now = caller.facts().now_micros;
    let mut shown = Vec::new();
    for mut workspace in known.iter().cloned() {
        if let Some(slug) = slugs.get(&workspace.id) {
            shown.push(DesktopWorkspace { slug: (*slug).clone(), missing_since: 0, ..workspace });
            continue;
        }
        // In a home, the later workspace has got another name.
        if taken.contains(&workspace.slug) && !caller.sync_folder().has_home() {
            continue;
        }
        // A condition leaves the date alone, so desktops in different places never fight over it.
        if better_decision(caller, &Resource::Workspace(record_id(&workspace.id)))?.is_none() {
            if workspace.missing_since == 0 {
                workspace.missing_since = now;
            }
            let missing_micros = u128::from(now.saturating_sub(workspace.missing_since));
            if missing_micros >= limits::DESKTOP_STUB_TIME.as_micros() {
                continue;
            }
        }
        stubs.push(workspace.clone());
        shown.push(workspace);
    }
    Ok(shown)
}

/// Marks each admin workspace that overlaps one that was shown earlier, which thus keeps its ids.
pub(crate) fn mark_overlaps(
    view: &SystemView,
    shown: &mut [DesktopWorkspace],
) -> Result<(), Failure> {
    let mut roots = BTreeSet::new();
    let mut chains = BTreeSet::new();
    for workspace in shown {
        let record = view.shared_workspace(record_id(&workspace.id))?;
        let Some(record) = record.filter(|record| !is_cell(record)) else { continue };
        let own = |root: &WorkspaceRoot| (root.datasource, root.entry.clone());
        let above = |root: &WorkspaceRoot| {
            root.above.iter().map(|folder| (root.datasource, folder.clone())).collect::<Vec<_>>()
        };
        workspace.overlaps |= record.roots.iter().any(|root| {
            chains.contains(&own(root)) || above(root).iter().any(|it| roots.contains(it))
        });
        roots.extend(record.roots.iter().map(own));
        chains.extend(record.roots.iter().map(own).chain(record.roots.iter().flat_map(above)));
    }
    Ok(())
}

/// Ignores a failure, because syncing must go on while a disk is full. A later request tries again.
async fn store(
    caller: &Caller,
    proof: &Authorized<ChangeAccount, Account>,
    workspaces: Vec<DesktopWorkspace>,
    changed_at_was: u64,
) {
    let put = PutDesktopWorkspaces { user: id_bytes(caller.user().0), workspaces, changed_at_was };
    let what = identity_command::What::PutDesktopWorkspaces(put);
    let context = caller.context().continued().repeatable(None);
    if let Err(failure) = caller.service().propose_identity(proof, what, &context).await {
        tracing::debug!(%failure, "the workspaces of a desktop were not recorded");
    }
}

fn is_cell(workspace: &WorkspaceRecord) -> bool {
    workspace.scope() == WorkspaceScope::Room
}

/// The workspaces that a desktop gets, by the ids of their roots.
#[derive(Default)]
struct SyncedRoots<'a>(BTreeMap<&'a [u8], Vec<&'a WorkspaceRecord>>);

impl<'a> SyncedRoots<'a> {
    fn add(&mut self, workspace: &'a WorkspaceRecord) {
        for root in &workspace.roots {
            self.0.entry(&root.entry[..]).or_default().push(workspace);
        }
    }

    /// Returns true if they give every root of a cell, with all the rights that the cell gives.
    async fn cover(&self, caller: &Caller, cell: &WorkspaceRecord) -> Result<bool, Failure> {
        for root in &cell.roots {
            let datasource = DatasourceId(root.datasource);
            let entry = EntryId::try_from(root.entry.as_ref()).unwrap_or_default();
            let context = caller.context().continued();
            let Some(located) = caller.service().located(datasource, entry, &context).await? else {
                continue;
            };
            let target = Target::of(datasource, &located)?;
            let through = |workspace: &WorkspaceRecord| {
                let (who, facts) = (caller.identity(), caller.facts());
                rights::rights_on(caller.view(), who, facts, workspace, &target)
            };
            let needed = through(cell)?;
            let mut is_covered = needed == 0;
            for other in target.chain.iter().filter_map(|it| self.0.get(&it.0[..])).flatten() {
                is_covered = is_covered || needed & !through(other)? == 0;
            }
            if !is_covered {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
