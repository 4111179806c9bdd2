//! Creates, names and replaces the roots of admin workspaces.

use skep_metadata::state::limits::WORKSPACE_ROOTS_MAX;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    CreateFolder, EntryPath, PutWorkspace, Rejection, RejectionCode, RootOf, TreeCommand,
    WorkspaceRecord, WorkspaceRoot, command, tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::errors::ProposeError;

use super::{WorkspaceChange, admin_workspace_named};
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::lookup::datasource_named;
use crate::service::paths::user_path::UserPath;
use crate::service::{Service, id_bytes, required};

/// A folder that is to become a root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RootFolder {
    /// The name of the datasource.
    pub datasource: String,
    /// The path in the datasource, as in [`WorkspaceRequest`](super::WorkspaceRequest).
    pub folder: String,
}

/// The complete list of a workspace's future roots.
#[derive(Clone, Debug)]
pub struct RootsChange {
    /// The present roots that stay.
    pub kept: Vec<EntryId>,
    /// The other roots, which may also be present ones.
    pub folders: Vec<RootFolder>,
    /// Allows overlap with another workspace.
    pub may_overlap: bool,
    /// The settings that change in the same command.
    pub set: WorkspaceChange,
}

impl Service {
    /// Replaces the roots of a workspace. A root that stays keeps its name.
    ///
    /// # Errors
    /// As [`Service::create_workspace`]; [`ErrorCode::Conflict`] if the workspace has changed since
    /// `view`; [`ErrorCode::BadRequest`] if it has a folder for each user.
    pub async fn change_roots(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        slug: &str,
        change: RootsChange,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let was = change.set.of(admin_workspace_named(view, slug)?)?;
        if was.roots.iter().any(|root| root.folder_per_user) {
            let why = format!("{slug} has a folder for each user, so its root cannot be changed");
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let of = RootOf { workspace: was.id.clone(), slug: was.slug.clone() };
        let named = self.create_roots(&proof, view, &of, &change.folders, context).await?;
        if !change.may_overlap {
            let mut added = named.clone();
            added.retain(|root| !was.roots.iter().any(|other| is_same(root, other)));
            self.check_moved_roots(view, &of, &added, context).await?;
        }
        let mut roots = was.roots.clone();
        roots.retain(|root| {
            change.kept.iter().any(|kept| root.entry == kept.0.as_slice())
                || named.iter().any(|other| is_same(root, other))
        });
        for root in roots.iter_mut().filter(|root| root.name.is_empty()) {
            root.name.clone_from(&was.slug);
        }
        roots.extend(named);
        if roots.is_empty() {
            return Err(Failure::new(ErrorCode::BadRequest, "a workspace needs at least one root"));
        }
        let put = PutWorkspace {
            changed_at_was: was.changed_at,
            workspace: Some(WorkspaceRecord { roots: named_uniquely(roots), ..was }),
            may_overlap: change.may_overlap,
        };
        self.check_workspace_save(&proof, view, &change.set, &put)?;
        self.propose_workspace(&proof, workspace_command::What::PutWorkspace(put), context).await
    }

    /// Refuses new roots into which the root of another workspace has been moved. The system group
    /// knows only where each root was at first. The new roots must be marked already, so that no
    /// other root can move into them after this check.
    pub(super) async fn check_moved_roots(
        &self,
        view: &SystemView,
        of: &RootOf,
        added: &[WorkspaceRoot],
        context: &RequestContext,
    ) -> Result<(), Failure> {
        for other in view.admin_workspaces()?.iter().filter(|other| other.id != of.workspace) {
            for root in &other.roots {
                let is_nearby = |new: &&WorkspaceRoot| new.datasource == root.datasource;
                let nearby: Vec<EntryId> = added.iter().filter(is_nearby).map(folder_of).collect();
                if nearby.is_empty() {
                    continue;
                }
                let datasource = DatasourceId(root.datasource);
                let found = self.locate(datasource, folder_of(root), &context.continued()).await?;
                if found.is_some_and(|(_, above)| above.iter().any(|it| nearby.contains(it))) {
                    let detail = format!("the workspace {:?} and {:?}", other.slug, of.slug);
                    let code = RejectionCode::Overlap.into();
                    let overlap = Rejection { code, detail, ..Rejection::default() };
                    return Err(ProposeError::Rejected(overlap).into());
                }
            }
        }
        Ok(())
    }

    /// Creates the missing folders, and marks all of them as roots.
    pub(super) async fn create_roots(
        &self,
        proof: &Authorized<Administer, Cluster>,
        view: &SystemView,
        of: &RootOf,
        folders: &[RootFolder],
        context: &RequestContext,
    ) -> Result<Vec<WorkspaceRoot>, Failure> {
        if folders.len() > WORKSPACE_ROOTS_MAX {
            let why = format!("a workspace has at most {WORKSPACE_ROOTS_MAX} roots");
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let mut datasources = Vec::new();
        for folder in folders {
            datasources.push(DatasourceId(datasource_named(view, &folder.datasource)?.id));
        }
        let mut roots = Vec::new();
        for (datasource, folder) in datasources.into_iter().zip(folders) {
            roots.push(self.create_root(proof, datasource, of, folder, context).await?);
        }
        Ok(roots)
    }

    /// Creates a root folder, one level at a time to learn the ancestors' ids.
    async fn create_root(
        &self,
        proof: &Authorized<Administer, Cluster>,
        datasource: DatasourceId,
        of: &RootOf,
        wanted: &RootFolder,
        context: &RequestContext,
    ) -> Result<WorkspaceRoot, Failure> {
        let has_own_folder = wanted.folder.is_empty();
        let path: UserPath = if has_own_folder { &of.slug } else { &wanted.folder }.parse()?;
        let datasource = match path.names().first() {
            Some(name) => self.metadata().system_stale().part_of_space(datasource, name)?,
            None => datasource,
        };
        let mut above = Vec::new();
        let mut entry = id_bytes(EntryId::ROOT.0);
        for depth in 1..=path.names().len() {
            let names = path.names().iter().take(depth).cloned().collect();
            let command = CreateFolder {
                path: Some(EntryPath::new(id_bytes(EntryId::ROOT.0), names)),
                entry: id_bytes(self.draw_entry().0),
                existing_ok: !has_own_folder,
                root_of: (depth == path.names().len()).then(|| of.clone()),
                ..CreateFolder::default()
            };
            let what = command::What::Tree(TreeCommand {
                what: Some(tree_command::What::CreateFolder(command)),
            });
            let made =
                self.propose(proof, datasource.into(), what, context).await.map_err(|failure| {
                    let is_taken = has_own_folder && failure.code == ErrorCode::AlreadyExists;
                    if is_taken { folder_is_taken(wanted, &of.slug) } else { failure }
                })?;
            above.push(std::mem::replace(&mut entry, required(made.done.entry, "entry")?.entry));
        }
        let name = path.last().unwrap_or(&wanted.datasource).to_owned();
        Ok(WorkspaceRoot {
            datasource: datasource.0,
            entry,
            above,
            name,
            inherits: true,
            ..WorkspaceRoot::default()
        })
    }
}

/// Drops repeated roots, and numbers those whose name an earlier root has.
pub(super) fn named_uniquely(roots: Vec<WorkspaceRoot>) -> Vec<WorkspaceRoot> {
    let mut unique: Vec<WorkspaceRoot> = Vec::new();
    for mut root in roots {
        if unique.iter().any(|other| is_same(other, &root)) {
            continue;
        }
        let (stem, mut number) = (root.name.clone(), 1);
        while unique.iter().any(|other| other.name == root.name) {
            number += 1;
            let suffix = format!(" ({number})");
            let length = stem.floor_char_boundary(limits::NAME_BYTES - suffix.len());
            root.name = format!("{}{suffix}", &stem[..length]);
        }
        unique.push(root);
    }
    unique
}

fn folder_of(root: &WorkspaceRoot) -> EntryId {
    EntryId::try_from(root.entry.as_ref()).unwrap_or_default()
}

fn is_same(one: &WorkspaceRoot, other: &WorkspaceRoot) -> bool {
    one.datasource == other.datasource && one.entry == other.entry
}

/// Builds the failure for a default folder that already exists. Existing files are exposed only if
/// the administrator names their folder explicitly.
fn folder_is_taken(wanted: &RootFolder, slug: &str) -> Failure {
    let why = format!(
        "the datasource {} has a folder {} already; name it to show its files, or name another one",
        wanted.datasource, slug
    );
    Failure::new(ErrorCode::AlreadyExists, why)
}
