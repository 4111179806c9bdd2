//! Chooses the layout of a user's sync folder, and keeps its record up to date.
//!
//! Invariants:
//! - A layout or a name is recorded before any request uses it.
//! - Only an administrator changes a layout. An account from before level 3 may have synced the
//!   list of workspaces, and so it has that layout.
//! - Neither a token's scopes nor a condition of the request takes a name away.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use skep_metadata::state::limits::DESKTOP_WORKSPACES_MAX;
use skep_metadata::state::name::composed;
use skep_metadata::state::rights::{self, Action, Resource};
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    DesktopWorkspace, DesktopWorkspaces, EntryPath, ListQuery, PutSyncLayout, SyncLayout,
    TokenKind, WorkspaceRecord, WorkspaceScope, answer, identity_command, query,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;
use utoipa::ToSchema;

use super::is_home;
use super::names::{TopNames, is_same, named, split_instant, stem};
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Account, Authorized, ChangeAccount};
use crate::limits;
use crate::service::desktops::workspaces::mark_overlaps;
use crate::service::id_bytes;
use crate::service::people::identity::{by_login, record_id};

/// The number of times that a request plans again because another one has changed the record.
const RETRIES: usize = 4;

/// The folder at the top of a sync folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SyncTop {
    /// The personal files, with the other workspaces as folders.
    Home,
    /// The list of workspaces.
    Workspaces,
}

/// The part of a layout that must be up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    UsedNames,
    Workspaces,
    /// The workspaces and the home's entries.
    Entries,
}

/// Returns the top that a user's sync folder has, or would get now.
pub(crate) fn top_of(caller: &Caller, login: &str) -> Result<SyncTop, Failure> {
    let _is_administrator = caller.administer()?;
    let planner = Planner::new(caller, record_id(&by_login(caller.view(), login)?.id))?;
    let layout = planner.chosen(&caller.view().desktop_workspaces(planner.user)?)?;
    Ok(if layout.workspaces.is_empty() { SyncTop::Workspaces } else { SyncTop::Home })
}

/// Gives a user's sync folder another top. It does nothing if that is the top already.
pub(crate) async fn switch(caller: &Caller, login: &str, top: SyncTop) -> Result<(), Failure> {
    let proof = caller.administer()?;
    let planner = Planner::new(caller, record_id(&by_login(caller.view(), login)?.id))?;
    let row = caller.view().desktop_workspaces(planner.user)?;
    let is_chosen = row.layout.is_some() || !row.is_complete;
    if is_chosen && top_of(caller, login)? == top {
        return Ok(());
    }
    let mut layout = SyncLayout::default();
    if top == SyncTop::Home {
        layout.workspaces.push(planner.home()?.ok_or_else(|| {
            let why = format!("{login} is disabled, or has no personal files");
            Failure::new(ErrorCode::BadRequest, why)
        })?);
        // The workspaces were at the top before the home's entries.
        let newcomers = planner.newcomers(&layout, Vec::new())?;
        layout = TopNames::extended(layout, &newcomers, &BTreeSet::new());
        mark_overlaps(caller.view(), &mut layout.workspaces)?;
    }
    if is_chosen {
        layout.sign_ins_from = caller.service().now_micros();
    }
    layout.changed_at = row.layout.map_or(0, |was| was.changed_at);
    let put =
        PutSyncLayout { user: id_bytes(planner.user.0), layout: Some(layout), is_switch: true };
    let what = identity_command::What::PutSyncLayout(put);
    caller.service().propose_identity(&proof, what, caller.context()).await
}

/// Refuses a desktop that signed in under another layout. A token shows when it was issued, but a
/// password does not show when the desktop was set up, so passwords are refused too.
pub(super) fn check_sign_in(caller: &Caller, layout: &SyncLayout) -> Result<(), Failure> {
    if layout.sign_ins_from == 0 {
        return Ok(());
    }
    let Some(token) = caller.who().token(caller.view())? else {
        let why = "the layout of your sync folder has changed, so sync clients can no longer use \
                   your password; remove the account from this client, and add it again with an \
                   empty folder and a sign-in in the browser or a new token";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    };
    // A session keeps exchanging its tokens, and its start is not a stamp.
    let is_older = if token.kind() == TokenKind::Personal || token.signed_in_at == 0 {
        token.created_at < layout.switched_at
    } else {
        token.signed_in_at < layout.sign_ins_from
    };
    if is_older {
        // After a 401, the client would sign in again and keep its folder.
        let why = "the layout of your sync folder has changed; remove the account from this \
                   client, and add it again with an empty folder and a new sign-in or token";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    Ok(())
}

/// Works out one user's layout.
pub(super) struct Planner<'a> {
    caller: &'a Caller,
    view: SystemView,
    user: RecordId,
    /// The user without a token's scopes. The record is the server's own, and gives no right.
    owner: Arc<SignedIn>,
}

impl<'a> Planner<'a> {
    pub(super) fn new(caller: &'a Caller, user: RecordId) -> Result<Self, Failure> {
        let view = caller.view().clone();
        let record = view.shared_user(user)?.ok_or_else(|| Failure::not_found("the user"))?;
        Ok(Self { caller, view, user, owner: Arc::new(SignedIn::operator_for(&record)?) })
    }

    /// Returns the recorded layout, after an update if it needs one.
    pub(super) async fn settle(
        mut self,
        extent: Extent,
        used: &[String],
    ) -> Result<SyncLayout, Failure> {
        let mut retries = 0;
        loop {
            let row = self.view.desktop_workspaces(self.user)?;
            let chosen = self.chosen(&row)?;
            if !row.is_complete {
                return Ok(chosen);
            }
            let layout = self.updated(chosen, &row, extent, used).await?;
            if row.layout.as_ref() == Some(&layout) {
                return Ok(layout);
            }
            let Err(failure) = Box::pin(self.store(layout.clone())).await else {
                return Ok(layout);
            };
            let is_race = matches!(failure.code, ErrorCode::Conflict | ErrorCode::AlreadyExists);
            if !is_race {
                return Err(failure);
            }
            if retries == RETRIES {
                return Err(Failure { code: ErrorCode::TooBusy, ..failure });
            }
            retries += 1;
            self.view =
                self.caller.service().metadata().system(self.caller.context().deadline()).await?;
        }
    }

    /// Returns the recorded layout, or else the one with which the account begins.
    fn chosen(&self, row: &DesktopWorkspaces) -> Result<SyncLayout, Failure> {
        let mut layout = row.layout.clone().unwrap_or_default();
        if row.layout.is_none() && row.is_complete {
            layout.workspaces.extend(self.home()?);
        }
        Ok(layout)
    }

    /// Returns the oldest workspace in which the user has a folder of their own.
    fn home(&self) -> Result<Option<DesktopWorkspace>, Failure> {
        let mut all = self.view.workspaces_in(WorkspaceClass::Homes)?;
        all.sort_by_key(|it| it.created_at);
        for workspace in all.iter().filter(|it| is_home(it)) {
            if self.may(Action::ReadTree, workspace)? {
                return Ok(Some(named(workspace, workspace.slug.clone())));
            }
        }
        Ok(None)
    }

    async fn updated(
        &self,
        mut layout: SyncLayout,
        row: &DesktopWorkspaces,
        extent: Extent,
        used: &[String],
    ) -> Result<SyncLayout, Failure> {
        if layout.workspaces.is_empty() {
            return Ok(layout);
        }
        let mut unnamed = self.unnamed(&layout, used)?;
        for (index, was) in std::mem::take(&mut layout.workspaces).into_iter().enumerate() {
            let is_used =
                used.iter().any(|it| is_same(split_instant(it).0, split_instant(&was.name).0));
            if index == 0 {
                layout.workspaces.push(self.updated_home(was)?);
            } else if is_used || extent != Extent::UsedNames {
                layout.workspaces.extend(self.updated_workspace(was, row, &mut unnamed)?);
            } else {
                layout.workspaces.push(was);
            }
        }
        if extent == Extent::UsedNames && unnamed.is_empty() && row.layout.as_ref() == Some(&layout)
        {
            return Ok(layout);
        }
        let newcomers = self.newcomers(&layout, unnamed)?;
        if extent == Extent::Entries || !newcomers.is_empty() {
            let entries = Box::pin(self.competing_entries(&layout, &newcomers)).await?;
            layout = TopNames::extended(layout, &newcomers, &entries);
        }
        mark_overlaps(&self.view, &mut layout.workspaces)?;
        Ok(layout)
    }

    /// The home stays the top even if it is lost. A top without its entries would delete them.
    fn updated_home(&self, was: DesktopWorkspace) -> Result<DesktopWorkspace, Failure> {
        Ok(match self.present(&was)?.filter(|record| is_home(record)) {
            Some(record) => DesktopWorkspace { slug: record.slug.clone(), missing_since: 0, ..was },
            None => self.missing(was),
        })
    }

    /// Returns `None` if a workspace gives up its name. It joins `unnamed` if it needs a new one.
    fn updated_workspace(
        &self,
        was: DesktopWorkspace,
        row: &DesktopWorkspaces,
        unnamed: &mut Vec<WorkspaceRecord>,
    ) -> Result<Option<DesktopWorkspace>, Failure> {
        if let Some(record) = self.present(&was)? {
            if record.slug == was.slug {
                return Ok(Some(DesktopWorkspace { missing_since: 0, ..was }));
            }
            unnamed.push(Arc::unwrap_or_clone(record));
            return Ok(None);
        }
        let lost = self.missing(was);
        let micros = self.caller.facts().now_micros.saturating_sub(lost.missing_since);
        let is_recent = u128::from(micros) < limits::DESKTOP_STUB_TIME.as_micros();
        let has_stub = row.workspaces.iter().any(|it| it.id == lost.id);
        Ok((is_recent || has_stub).then_some(lost))
    }

    fn missing(&self, mut workspace: DesktopWorkspace) -> DesktopWorkspace {
        if workspace.missing_since == 0 {
            workspace.missing_since = self.caller.facts().now_micros;
        }
        workspace
    }

    /// Returns the record of a workspace that some request of the user could use.
    fn present(&self, known: &DesktopWorkspace) -> Result<Option<Arc<WorkspaceRecord>>, Failure> {
        let Some(record) = self.view.shared_workspace(record_id(&known.id))? else {
            return Ok(None);
        };
        Ok(self.may(Action::SeeWorkspace, &record)?.then_some(record))
    }

    fn may(&self, action: Action, workspace: &WorkspaceRecord) -> Result<bool, Failure> {
        let resource = Resource::Workspace(record_id(&workspace.id));
        let who = self.owner.identity();
        let best = rights::decide_at_best(&self.view, who, self.caller.facts(), action, &resource)?;
        Ok(best.is_allowed())
    }

    /// Returns the user's workspaces that have one of these slugs, but no name yet.
    fn unnamed(
        &self,
        layout: &SyncLayout,
        used: &[String],
    ) -> Result<Vec<WorkspaceRecord>, Failure> {
        let mut found = Vec::new();
        for name in used {
            for slug in BTreeSet::from([name.as_str(), split_instant(name).0]) {
                if let Some(record) = self.view.shared_workspace_by_slug(&composed(slug))?
                    && !layout.workspaces.iter().any(|it| it.id == record.id)
                    && self.may(Action::SeeWorkspace, &record)?
                {
                    found.push(Arc::unwrap_or_clone(record));
                }
            }
        }
        Ok(found)
    }

    /// Adds the other open workspaces that have no name, and sorts all in the order of their turns.
    fn newcomers(
        &self,
        layout: &SyncLayout,
        mut found: Vec<WorkspaceRecord>,
    ) -> Result<Vec<WorkspaceRecord>, Failure> {
        found.extend(rights::workspaces_of(
            &self.view,
            self.owner.identity(),
            self.caller.facts(),
        )?);
        let mut seen: BTreeSet<_> = layout.workspaces.iter().map(|it| it.id.clone()).collect();
        found.retain(|it| seen.insert(it.id.clone()));
        found.sort_by_key(|it| (it.scope() != WorkspaceScope::Admin, it.created_at));
        found.truncate(DESKTOP_WORKSPACES_MAX.saturating_sub(layout.workspaces.len()));
        self.caller.charge_for(found.iter())?;
        Ok(found)
    }

    /// Returns the names in the home that could collide with others. Hidden entries count too.
    async fn competing_entries(
        &self,
        layout: &SyncLayout,
        newcomers: &[WorkspaceRecord],
    ) -> Result<BTreeSet<String>, Failure> {
        let mut found = BTreeSet::new();
        let home = self.view.shared_workspace(record_id(&layout.workspaces[0].id))?;
        let Some(home) = home.filter(|it| is_home(it)) else { return Ok(found) };
        let mut stems: BTreeSet<String> = newcomers.iter().map(|it| stem(&it.slug)).collect();
        stems.extend(layout.workspaces.iter().map(|it| stem(&it.name)));
        stems.extend(layout.entries.iter().map(|it| stem(&it.stored)));

        let root = &home.roots[0];
        let part = self.view.part_of_home(root, self.user)?;
        let path = Some(EntryPath::new(root.entry.clone(), vec![home_name(self.user)]));
        let mut list = ListQuery { path, limit: limits::PAGE_ENTRIES, ..ListQuery::default() };
        let service = self.caller.service();
        let mut size = service.collected_size().for_listing();
        while let Some(answer::What::List(page)) =
            service.query_as_cluster(part, query::What::List(list.clone())).await?.what
        {
            let is_last = !page.more || page.entries.is_empty();
            for entry in page.entries {
                list.after.clone_from(&entry.name);
                if stems.contains(&stem(&entry.name)) {
                    size.add(entry.name.len() + size_of::<String>())?;
                    found.insert(entry.name);
                }
            }
            if is_last {
                break;
            }
        }
        Ok(found)
    }

    async fn store(&self, layout: SyncLayout) -> Result<(), Failure> {
        let proof: Authorized<ChangeAccount, Account> =
            Authorized::decide(&self.view, Arc::clone(&self.owner), Account(self.user))?;
        let put =
            PutSyncLayout { user: id_bytes(self.user.0), layout: Some(layout), is_switch: false };
        let what = identity_command::What::PutSyncLayout(put);
        let context = self.caller.context().continued().aside();
        self.caller.service().propose_identity(&proof, what, &context).await
    }
}
