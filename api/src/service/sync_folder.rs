//! Translates between the paths that sync clients see and the real ones.
//!
//! The top of a user's *sync folder* has one of two layouts. Either it only lists the workspaces,
//! and paths need no translation. Or it is the user's home, with the other workspaces as folders.
//!
//! Invariant: a name at the top stays with the workspace or the home's entry that had it first.
//! Otherwise a client would upload private files into a team's workspace.

pub(crate) mod file_id;
pub(crate) mod layout;
mod names;

use std::borrow::Cow;
use std::sync::Arc;

use skep_metadata::wire::meta::v1::{DesktopWorkspace, SyncLayout, WorkspaceRecord};
use skep_ports::error_code::{ErrorCode, Failure};

use self::layout::{Extent, Planner};
use self::names::{Holder, TopNames};
use super::desktops::workspaces::record_use;
use super::desktops::{closed, is_desktop};
use super::paths::user_path::UserPath;
use crate::app::Caller;
use crate::request::sync_request::SyncRequest;

/// One user's sync folder, as of one request. The default only lists the workspaces.
#[derive(Clone, Debug, Default)]
pub(crate) struct SyncFolder {
    /// Present if the top is the home.
    names: Option<Arc<TopNames>>,
    has_stubs: bool,
}

impl SyncFolder {
    /// Returns the caller's sync folder, in which all their workspaces have names.
    pub(crate) async fn of(caller: &Caller) -> Result<Self, Failure> {
        Self::settled(caller, Extent::Workspaces, &[]).await
    }

    /// Returns the caller's sync folder, as far as a request needs it.
    pub(crate) async fn for_request(
        caller: &Caller,
        request: &SyncRequest,
    ) -> Result<Self, Failure> {
        let extent = match request.subject.as_ref().filter(|path| path.first.is_empty()) {
            Some(_) if request.has_members => Extent::Entries,
            Some(_) => Extent::Workspaces,
            None => Extent::UsedNames,
        };
        let mut used = Vec::new();
        for path in [&request.subject, &request.destination].into_iter().flatten() {
            // What a desktop creates is older than any workspace that it has not been shown yet.
            let is_local = path.creates_first && is_desktop(caller);
            if !is_local {
                used.push(path.first.clone());
            }
        }
        let folder = Self::settled(caller, extent, &used).await?;
        if let Some(slug) = used.first().filter(|_| !folder.has_home() && is_desktop(caller)) {
            Box::pin(record_use(caller, slug)).await?;
        }
        Ok(folder)
    }

    async fn settled(caller: &Caller, extent: Extent, used: &[String]) -> Result<Self, Failure> {
        if caller.identity().link {
            return Ok(Self::default());
        }
        let planner = Planner::new(caller, caller.user())?;
        let layout: SyncLayout = Box::pin(planner.settle(extent, used)).await?;
        if is_desktop(caller) {
            layout::check_sign_in(caller, &layout)?;
        }
        let names = (!layout.workspaces.is_empty()).then(|| Arc::new(TopNames::new(layout)));
        Ok(Self { names, has_stubs: is_desktop(caller) && caller.identity().scopes.is_empty() })
    }

    /// Returns true if the top is the user's home.
    pub(crate) fn has_home(&self) -> bool {
        self.names.is_some()
    }

    /// Returns the workspace whose root is the top. Its name is an alias that is never listed.
    pub(crate) fn home(&self) -> Option<&DesktopWorkspace> {
        self.names.as_ref()?.layout().workspaces.first()
    }

    /// Returns the workspace with this id, if it has a name in the home.
    pub(crate) fn workspace(&self, id: &[u8]) -> Option<&DesktopWorkspace> {
        self.names.as_ref()?.layout().workspaces.iter().find(|it| it.id == id)
    }

    /// Returns the stamp at which an administrator made the home the top, or 0.
    pub(crate) fn switched_at(&self) -> u64 {
        self.names.as_ref().map_or(0, |names| names.layout().switched_at)
    }

    /// Returns the real path for one that a client has sent.
    pub(crate) fn resolve(&self, shown: &UserPath) -> Result<UserPath, Failure> {
        let Some((names, home)) = self.names.as_ref().zip(self.home()) else {
            return Ok(shown.clone());
        };
        let reserved = || {
            let why = format!("{}: this name is reserved; choose another", shown.prefix(1));
            Failure::new(ErrorCode::NotFound, why)
        };
        let slug_of = |workspace: &DesktopWorkspace| match workspace.missing_since {
            0 => Ok(workspace.slug.clone()),
            _ if self.has_stubs => Err(closed()),
            _ => Err(reserved()),
        };
        let start = match shown.slug().map(|first| names.holder(first)) {
            None => vec![slug_of(home)?],
            Some(Holder::Workspace { workspace, instant }) => vec![slug_of(workspace)? + instant],
            Some(Holder::Entry(stored)) => vec![slug_of(home)?, stored.to_owned()],
            Some(Holder::Nobody) => return Err(reserved()),
        };
        joined(&start, shown.below())
    }

    /// Returns the path under which a client finds a real one.
    pub(crate) fn shown(&self, real: &UserPath) -> UserPath {
        self.listed(real).unwrap_or_else(|| self.below_workspace(real))
    }

    /// Like [`Self::shown`], but a path in the home begins with the home's alias.
    pub(crate) fn below_workspace(&self, real: &UserPath) -> UserPath {
        self.with_workspace_name(real).unwrap_or_else(|| real.clone())
    }

    /// Returns the path that listings lead to, or `None` if it has got no name at the top yet.
    pub(crate) fn listed(&self, real: &UserPath) -> Option<UserPath> {
        let Some((names, home)) = self.names.as_ref().zip(self.home()) else {
            return Some(real.clone());
        };
        if home.missing_since != 0 || real.slug() != Some(home.slug.as_str()) {
            return self.with_workspace_name(real);
        }
        let Some((stored, below)) = real.below().split_first() else {
            return Some(UserPath::default());
        };
        joined(&[names.of_entry(stored)?.to_owned()], below).ok()
    }

    fn with_workspace_name(&self, real: &UserPath) -> Option<UserPath> {
        joined(&[self.names.as_ref()?.of_slug(real.slug()?)?], real.below()).ok()
    }
}

/// Returns true if a workspace can be the top of sync folders.
pub(crate) fn is_home(workspace: &WorkspaceRecord) -> bool {
    matches!(workspace.roots.as_slice(), [root] if root.folder_per_user)
}

fn joined(start: &[String], below: &[String]) -> Result<UserPath, Failure> {
    UserPath::of_names(start.iter().chain(below).map(|name| Ok(Cow::Borrowed(name.as_str()))))
}
