//! Resolves a user's path to a workspace, a datasource and a path in that datasource's tree. The
//! result is a [`Place`]. This needs only a system view and does not query the tree.
//!
//! If a workspace's only root is a folder, `slug/…` is the path below it. Otherwise the roots have
//! names: `slug` is the top level that lists them, and `slug/name/…` is the path below one.

mod of_others;
mod routing;

use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::name::composed;
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    EntryPath, Layer, QuotaLimit, Reach, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId, RecordId};

use self::routing::PartRoute;
pub(crate) use self::routing::is_in_closed_home;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Subject, is_write};
use crate::service::paths::instant;
use crate::service::paths::user_path::UserPath;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;

/// The name of the folder that receives deleted entries.
pub const RECYCLE_BIN: &str = "recycle_bin";

/// Returns the failure of a request whose home is closed for a move.
pub(crate) fn moving_home() -> Failure {
    Failure::new(ErrorCode::Unavailable, "these files are moving to other nodes; try again shortly")
}

/// A place in a workspace as one user sees it.
#[derive(Clone, Debug)]
pub struct Place {
    workspace: Arc<WorkspaceRecord>,
    workspace_id: RecordId,
    /// The index of the root in the workspace's record, or `None` for the top level.
    root_index: Option<usize>,
    /// The root for this user. At the top level it is empty, and names no entry.
    root: EntryPath,
    /// The owner of the root, if the root is a home folder.
    home_of: Option<RecordId>,
    /// The quotas of the home folder and, for a share, of the parent workspace.
    outer_quotas: Vec<QuotaLimit>,
    /// The amount by which each quota of bytes is raised.
    overdraft_bytes: u64,
    /// The stamp of the past instant being viewed, or `None` for the present.
    at: Option<u64>,
    path: UserPath,
    route: PartRoute,
}

impl Subject for Place {
    fn resource(&self) -> rights::Resource {
        match self.root_id() {
            Some(root) => rights::Resource::Root {
                workspace: self.workspace_id,
                datasource: self.recorded_datasource(),
                root,
            },
            None => rights::Resource::Workspace(self.workspace_id),
        }
    }

    /// Returns the caller's rights for reading the past. Normally they hide the history of entries
    /// that have since been moved out of the workspace. There are two exceptions: an administrator,
    /// who must be able to undo such a move, and the owner of a personal folder, who is its only
    /// user.
    fn reach_of_past(&self, who: &SignedIn) -> Option<Reach> {
        let root = self.root_id()?;
        let is_administrator = who.identity().admin && who.identity().scopes.is_empty();
        if who.is_operator() || is_administrator || self.root_record().folder_per_user {
            return None;
        }
        let (within, rights) = (root.0.to_vec().into(), rights::bits::READING);
        Some(Reach {
            layers: vec![Layer { within, rights, ..Layer::default() }],
            ..Reach::default()
        })
    }

    fn check(
        &self,
        view: &SystemView,
        _who: &SignedIn,
        action: rights::Action,
    ) -> Result<(), Failure> {
        // A job is authorized as of the time when it started, but it must still stop when the share
        // that it reads from expires.
        if self.is_share() {
            let end = view.shared_workspace(self.workspace_id)?.map_or(0, |share| share.access_end);
            if end != 0 && view.stamp()? >= end {
                return Err(Failure::not_found(&self.shown()));
            }
        }
        if is_write(action) { self.refuse_top_level() } else { Ok(()) }
    }

    fn shown(&self) -> String {
        self.path.to_string()
    }

    fn as_place(&self) -> Option<&Place> {
        Some(self)
    }

    fn path_bytes(&self) -> Option<usize> {
        Some(skep_metadata::query::path_bytes(self.path.names()))
    }

    fn is_past(&self) -> bool {
        self.at.is_some()
    }

    /// Returns the workspace and user quotas. With per-user folders, both apply to each home
    /// folder.
    fn quotas(&self) -> Vec<QuotaLimit> {
        let (bytes_max, entries_max) = (self.workspace.quota_bytes, self.workspace.quota_entries);
        let mut quotas = Vec::new();
        if bytes_max != 0 || entries_max != 0 {
            let name = format!("the workspace {}", self.workspace.slug);
            quotas.push(QuotaLimit { root: Some(self.root()), bytes_max, entries_max, name });
        }
        quotas.extend(self.outer_quotas.iter().cloned());
        for quota in &mut quotas {
            quota.bytes_max = self.raised_quota(quota.bytes_max);
        }
        quotas
    }
}

impl Place {
    /// Resolves a path that starts with a workspace slug. A missing workspace produces exactly the
    /// same error as a hidden one, so that workspace names cannot be probed.
    pub(crate) fn find(view: &SystemView, who: &SignedIn, path: UserPath) -> Result<Self, Failure> {
        let by_slug = |slug: &str| match view.shared_workspace_by_slug(slug) {
            Ok(None) => view.shared_workspace_by_slug(&composed(slug)),
            exact => exact,
        };
        let slug = path.slug().ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, "name a workspace: the path is empty")
        })?;
        if let Some(workspace) = by_slug(slug)? {
            return Self::in_workspace(workspace, who, path)?
                .routed(view)?
                .with_parent_quotas(view);
        }
        // `slug@time` refers to the workspace at a past instant.
        let (plain, time) =
            slug.rsplit_once('@').ok_or_else(|| Failure::not_found(&path.to_string()))?;
        let at = instant::parse(time).map_err(|failure| failure.at(slug))?;
        let workspace = by_slug(plain)?.ok_or_else(|| Failure::not_found(&path.to_string()))?;
        Ok(Self::in_workspace(workspace, who, path)?.routed(view)?.at(at))
    }

    /// Returns the place of each root of a workspace, once for each part that it spans.
    pub(crate) fn roots_of(
        view: &SystemView,
        who: &SignedIn,
        workspace: impl Into<Arc<WorkspaceRecord>>,
    ) -> Result<Vec<Self>, Failure> {
        let workspace = workspace.into();
        let path = UserPath::default().child(&workspace.slug)?;
        Self::in_workspace(workspace, who, path)?.routed(view)?.roots_by_part(view, who)
    }

    /// Returns the roots that a top level lists, or else the place itself.
    pub(crate) fn roots(&self, view: &SystemView, who: &SignedIn) -> Result<Vec<Self>, Failure> {
        if !self.is_top_level() {
            return Ok(vec![self.clone().with_parent_quotas(view)?]);
        }
        let roots = self.workspace.roots.iter().enumerate().map(|(index, root)| {
            let place = Self { path: self.path.child(&root.name)?, ..self.clone() };
            place.in_root(index, who).routed(view)?.with_parent_quotas(view)
        });
        roots.collect()
    }

    /// Returns a read-only view of this place at the stamp `at`.
    pub(crate) fn at(self, at: u64) -> Self {
        Self { at: Some(at), ..self }
    }

    /// Lets a write exceed each quota of bytes by this much.
    pub(crate) fn with_overdraft(self, overdraft_bytes: u64) -> Self {
        Self { overdraft_bytes, ..self }
    }

    /// Adds the overdraft to a quota of bytes, unless that is 0 and so unlimited.
    pub(crate) fn raised_quota(&self, bytes_max: u64) -> u64 {
        if bytes_max == 0 { 0 } else { bytes_max.saturating_add(self.overdraft_bytes) }
    }

    /// Returns the instant to use in queries, or 0 for the present.
    pub(crate) fn instant(&self) -> u64 {
        self.at.unwrap_or(0)
    }

    /// Resolves a path in a workspace whose record has already been read.
    pub(crate) fn in_workspace(
        workspace: impl Into<Arc<WorkspaceRecord>>,
        who: &SignedIn,
        path: UserPath,
    ) -> Result<Self, Failure> {
        let workspace = workspace.into();
        let workspace_id = RecordId::try_from(workspace.id.as_ref()).ok();
        let Some(workspace_id) = workspace_id.filter(|_| !workspace.roots.is_empty()) else {
            let why = format!("{}: the workspace's record is malformed", workspace.slug);
            return Err(Failure::new(ErrorCode::Internal, why));
        };
        let index = match path.below().first() {
            _ if !has_named_roots(&workspace) => Some(0),
            None => None,
            Some(name) => {
                let names = || workspace.roots.iter().map(|root| &root.name);
                let index = names()
                    .position(|root| root == name)
                    .or_else(|| names().position(|root| composed(root) == composed(name)));
                Some(index.ok_or_else(|| Failure::not_found(&path.to_string()))?)
            }
        };
        let top = Self {
            workspace,
            workspace_id,
            root_index: None,
            root: EntryPath::default(),
            home_of: None,
            outer_quotas: Vec::new(),
            overdraft_bytes: 0,
            at: None,
            path,
            route: PartRoute::Recorded,
        };
        Ok(match index {
            Some(index) => top.in_root(index, who),
            None => top,
        })
    }

    fn in_root(mut self, index: usize, who: &SignedIn) -> Self {
        self.root_index = Some(index);
        self.root = by_id(&self.root_record().entry);
        if self.root_record().folder_per_user {
            self.root.names.push(home_name(who.identity().user));
            self.home_of = Some(who.identity().user);
            let (bytes_max, entries_max) = who.quota();
            if bytes_max != 0 || entries_max != 0 {
                let (root, name) =
                    (Some(self.root()), format!("the user {}", who.identity().login));
                self.outer_quotas.push(QuotaLimit { root, bytes_max, entries_max, name });
            }
        }
        self
    }

    /// Adds the quotas under which the owner of a share stores its files.
    fn with_parent_quotas(mut self, view: &SystemView) -> Result<Self, Failure> {
        let root = self.root_record();
        let Ok(parent) = RecordId::try_from(root.from_workspace.as_ref()) else { return Ok(self) };
        let Some(parent) = view.shared_workspace(parent)? else { return Ok(self) };
        let mut limits = vec![(parent.quota_bytes, parent.quota_entries)];
        let is_in_home = !parent.roots.iter().any(|of_parent| of_parent.entry == root.from_root);
        if is_in_home && let Ok(owner) = RecordId::try_from(self.workspace.owner.as_ref()) {
            limits.extend(
                view.shared_user(owner)?.map(|owner| (owner.quota_bytes, owner.quota_entries)),
            );
        }
        let quota = |(bytes_max, entries_max)| QuotaLimit {
            root: Some(by_id(&root.from_root)),
            bytes_max,
            entries_max,
            name: "the folder that contains the share".to_owned(),
        };
        self.outer_quotas =
            limits.into_iter().filter(|limit| *limit != (0, 0)).map(quota).collect();
        Ok(self)
    }

    /// The workspace.
    pub(crate) fn workspace(&self) -> &WorkspaceRecord {
        &self.workspace
    }

    /// Returns true if both places share the same in-memory workspace record.
    pub(crate) fn shares_workspace(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.workspace, &other.workspace)
    }

    /// The workspace's id.
    pub(crate) fn id(&self) -> RecordId {
        self.workspace_id
    }

    /// The path as the user wrote it.
    pub(crate) fn path(&self) -> &UserPath {
        &self.path
    }

    /// Returns true in a cell or a public link.
    pub(crate) fn is_share(&self) -> bool {
        matches!(self.workspace.scope(), WorkspaceScope::Room | WorkspaceScope::Link)
    }

    /// Returns true for the list of a workspace's named roots.
    pub(crate) fn is_top_level(&self) -> bool {
        self.root_index.is_none()
    }

    /// Fails for a top level, which can only be listed.
    pub(crate) fn refuse_top_level(&self) -> Result<(), Failure> {
        if !self.is_top_level() {
            return Ok(());
        }
        let why =
            format!("{}: this level can only be listed; choose one of its members", self.path);
        Err(Failure::new(ErrorCode::Forbidden, why))
    }

    /// Returns true if the path is only a slug.
    pub(crate) fn is_whole_workspace(&self) -> bool {
        self.path.below().is_empty()
    }

    /// Returns true for a root of the workspace, and for the top level.
    pub(crate) fn is_workspace_root(&self) -> bool {
        self.below().is_empty()
    }

    /// Like [`Place::is_workspace_root`], but false for a shared file.
    pub(crate) fn is_root_folder(&self) -> bool {
        self.is_top_level() || (self.is_workspace_root() && !self.root_record().is_file)
    }

    /// Returns the record of the place's root. For the top level, returns the first root's record.
    pub(crate) fn root_record(&self) -> &WorkspaceRoot {
        &self.workspace.roots[self.root_index.unwrap_or(0)]
    }

    /// Returns the id that the root's record names, or `None` for the top level.
    pub(crate) fn root_id(&self) -> Option<EntryId> {
        EntryId::try_from(self.root.base.as_ref()).ok()
    }

    /// Returns the user's path of the root.
    pub(crate) fn root_path(&self) -> UserPath {
        self.path.prefix(self.root_path_length())
    }

    /// Returns the names below the root.
    pub(crate) fn below(&self) -> &[String] {
        self.path.names().get(self.root_path_length()..).unwrap_or_default()
    }

    /// Returns true if `path` is this place's root or below it.
    pub(crate) fn has_same_root(&self, path: &UserPath) -> bool {
        let length = self.root_path_length();
        path.names().iter().take(length).eq(self.path.names().iter().take(length))
    }

    fn root_path_length(&self) -> usize {
        self.top_length() + usize::from(self.space().is_some())
    }

    /// Returns true if deleted entries go to a recycle bin. Through a share they always do.
    pub(crate) fn has_recycle_bin(&self) -> bool {
        self.is_share() || !self.workspace.skip_recycle
    }

    /// Returns true for the recycle bin and everything in it.
    pub(crate) fn is_in_recycle_bin(&self) -> bool {
        self.below().first().is_some_and(|name| name == RECYCLE_BIN)
    }

    /// Returns the number of names below the first recycle bin that is not the workspace's own.
    /// Such a bin moves with its folder.
    pub(crate) fn depth_in_inner_bin(&self) -> Option<usize> {
        let inner = self.below().get(1..)?;
        inner.iter().rev().rposition(|name| name.starts_with(RECYCLE_BIN))
    }

    /// Returns the datasource that stores the place or, if that is spread, its part.
    ///
    /// Public: it is a pure function.
    #[must_use]
    pub fn datasource(&self) -> DatasourceId {
        self.route.part().unwrap_or_else(|| self.recorded_datasource())
    }

    pub(crate) fn group(&self) -> GroupId {
        self.datasource().into()
    }

    /// The workspace's root in the datasource's tree.
    pub(crate) fn root(&self) -> EntryPath {
        let mut root = self.root.clone();
        root.names.extend(self.space().cloned());
        root
    }

    /// Returns the number of leading components of an entry path that belong to the root.
    pub(crate) fn root_depth(&self) -> usize {
        self.root.names.len() + usize::from(self.space().is_some())
    }

    /// Returns the user and workspace ids if the root is a home folder.
    pub(crate) fn home(&self) -> Option<(RecordId, RecordId)> {
        self.home_of.map(|user| (user, self.workspace_id))
    }

    /// The place in the datasource's tree.
    pub(crate) fn entry(&self) -> EntryPath {
        let names = self.root.names.iter().chain(self.space()).chain(self.below());
        let names: Vec<String> = names.cloned().collect();
        let ordinary = names.len().saturating_sub(self.path.exact_count());
        EntryPath::new(self.root.base.clone(), names).exact_after(ordinary)
    }

    /// Returns another place below the same root.
    pub(crate) fn with_path(&self, path: UserPath) -> Self {
        debug_assert!(self.has_same_root(&path), "a place does not change its root");
        Self {
            workspace: Arc::clone(&self.workspace),
            root: self.root.clone(),
            outer_quotas: self.outer_quotas.clone(),
            path,
            ..*self
        }
    }

    /// Returns the last path component, or `None` for the whole workspace.
    pub(crate) fn name(&self) -> Option<&str> {
        self.path.below().last().map(String::as_str)
    }
}

/// Returns true if the workspace's first level lists its roots.
pub(crate) fn has_named_roots(workspace: &WorkspaceRecord) -> bool {
    !matches!(workspace.roots.as_slice(), [root] if !root.is_file)
}

fn by_id(entry: &Bytes) -> EntryPath {
    EntryPath::new(entry.clone(), Vec::new())
}

#[cfg(test)]
pub(crate) mod tests {
    use bytes::Bytes;
    use skep_metadata::wire::meta::v1::{WorkspaceRecord, WorkspaceRoot};
    use skep_placement::ids::{EntryId, RecordId};

    use super::Place;
    use crate::auth::authenticator::SignedIn;
    use skep_ports::error_code::ErrorCode;

    pub(crate) fn workspace(slug: &str, folder_per_user: bool) -> WorkspaceRecord {
        let root = WorkspaceRoot {
            datasource: 7,
            entry: Bytes::copy_from_slice(&EntryId::ROOT.0),
            folder_per_user,
            ..WorkspaceRoot::default()
        };
        WorkspaceRecord {
            id: Bytes::copy_from_slice(&[5; 16]),
            slug: slug.to_owned(),
            label: "Files".to_owned(),
            roots: vec![root],
            ..WorkspaceRecord::default()
        }
    }

    pub(crate) fn place(folder_per_user: bool, path: &str) -> Place {
        let path = path.parse().expect("a path");
        Place::in_workspace(workspace("files", folder_per_user), &SignedIn::operator(), path)
            .expect("a place")
    }

    #[test]
    fn a_plain_workspace_maps_names_below_its_root() {
        let place = place(false, "files/a/b");
        assert_eq!(place.entry().names, ["a", "b"]);
        assert_eq!(
            (place.group().0, place.workspace_id, place.home()),
            (7, RecordId([5; 16]), None)
        );
        assert_eq!(place.name(), Some("b"));
    }

    #[test]
    fn a_home_folder_is_named_after_the_user_id() {
        let place = place(true, "files/a");
        let home = skep_ports::home_name(SignedIn::operator().identity().user);
        assert_eq!(place.entry().names, [home.as_str(), "a"]);
        assert_eq!((place.root().names, place.root_depth()), (vec![home], 1));
        assert!(place.home().is_some());
    }

    #[test]
    fn the_root_and_the_bin_are_known() {
        assert!(place(false, "files").is_workspace_root());
        assert!(place(false, "files/recycle_bin/x").is_in_recycle_bin());
        assert!(!place(false, "files/a/recycle_bin").is_in_recycle_bin());
    }

    #[test]
    fn several_roots_are_found_by_name() {
        let mut several = workspace("files", false);
        let second =
            WorkspaceRoot { name: "b".to_owned(), datasource: 8, ..several.roots[0].clone() };
        several.roots.push(second);
        let at = |path: &str| {
            Place::in_workspace(
                several.clone(),
                &SignedIn::operator(),
                path.parse().expect("a path"),
            )
        };
        assert!(at("files").expect("a place").is_top_level());
        let inner = at("files/b/c").expect("a place");
        assert_eq!((inner.group().0, inner.entry().names), (8, vec!["c".to_owned()]));
        assert_eq!(at("files/x").expect_err("refused").code, ErrorCode::NotFound);
    }
}
