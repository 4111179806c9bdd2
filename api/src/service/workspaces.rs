//! Lists workspaces for users, and creates, updates and deletes them for administrators.

use std::collections::BTreeMap;

use skep_metadata::state::rights::{self, bits};
use skep_metadata::state::saved_form::SavedForm;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    DeleteWorkspace, HeldRoot, Permission, PutWorkspace, RootOf, WorkspaceCommand, WorkspaceRecord,
    WorkspaceRoot, WorkspaceScope, command, workspace_command,
};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::revision::{check_revision, check_save};
use super::{Service, id_bytes, is_outdated};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Account, Administer, Authorized, Cluster, ReadAccount};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::lookup::workspace_named;
use crate::service::objects::read_only;
use crate::service::paths::name::check_name;

mod root_folders;
pub(super) mod roots;

use root_folders::named_uniquely;
pub use root_folders::{RootFolder, RootsChange};

/// A workspace as one user sees it.
#[derive(Clone, Debug)]
pub struct SeenWorkspace {
    /// The workspace.
    pub record: WorkspaceRecord,
    /// True if the user may also write.
    pub writable: bool,
}

/// Returns the scope of a workspace as `ADMIN`, `ROOM` or `LINK`.
pub(crate) fn scope_name(workspace: &WorkspaceRecord) -> &'static str {
    match workspace.scope() {
        WorkspaceScope::Room => "ROOM",
        WorkspaceScope::Link => "LINK",
        WorkspaceScope::Admin | WorkspaceScope::Unspecified => "ADMIN",
    }
}

impl SeenWorkspace {
    /// Returns the user's permissions as `r` or `rw`.
    #[must_use]
    pub(crate) fn permissions(&self) -> &'static str {
        if self.writable { "rw" } else { "r" }
    }

    /// Returns the workspace's id as a UUID.
    pub(crate) fn uuid(&self) -> String {
        RecordId::try_from(self.record.id.as_ref()).unwrap_or_default().to_string()
    }

    /// Returns the scope as `ADMIN`, `ROOM` or `LINK`.
    pub(crate) fn scope(&self) -> &'static str {
        scope_name(&self.record)
    }
}

/// The settings of a new workspace.
#[derive(Clone, Debug, Default)]
pub struct WorkspaceRequest {
    /// The unique name that starts the workspace's paths.
    pub slug: String,
    /// The name of its datasource.
    pub datasource: String,
    /// The datasource folder to expose, which is created if missing. If empty, a new folder is
    /// named after the slug. `/` exposes the whole datasource.
    pub folder: String,
    /// Further roots. With any of them, the first level of the workspace lists all roots.
    pub more_roots: Vec<RootFolder>,
    /// Allows overlap with another workspace, so that a right on either gives access to the shared
    /// files.
    pub may_overlap: bool,
    /// Gives each user a separate home folder.
    pub folder_per_user: bool,
    /// The settings that can also be changed later.
    pub set: WorkspaceChange,
}

/// An update to a workspace. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, Default)]
pub struct WorkspaceChange {
    /// The revision that the workspace must have. Empty for any.
    pub revision: String,
    /// The display name.
    pub label: Option<String>,
    /// A human-readable description.
    pub description: Option<String>,
    /// The permission of users without a grant. `Unspecified` means no access.
    pub default_permission: Option<Permission>,
    /// The limit on logical bytes, per home folder if the workspace has them. 0 means unlimited.
    pub quota_bytes: Option<u64>,
    /// The limit on entries. 0 means unlimited.
    pub quota_entries: Option<u64>,
    /// Makes deletions permanent instead of using the recycle bin.
    pub skip_recycle: Option<bool>,
    /// Client-defined attributes with JSON values. An empty value removes the attribute.
    pub attributes: BTreeMap<String, String>,
}

impl WorkspaceChange {
    /// Applies the update to a record.
    fn of(&self, was: WorkspaceRecord) -> Result<WorkspaceRecord, Failure> {
        check_revision(&self.revision, was.changed_at)?;
        let mut attributes = was.attributes;
        for (name, text) in self.attributes.clone() {
            if name.len() > limits::NAME_BYTES || text.len() > limits::WORKSPACE_ATTRIBUTE_BYTES {
                let why = format!(
                    "the attribute {name:.64} is longer than {} bytes",
                    limits::WORKSPACE_ATTRIBUTE_BYTES
                );
                return Err(Failure::new(ErrorCode::TooLarge, why));
            }
            if text.is_empty() {
                attributes.remove(&name);
            } else {
                attributes.insert(name, text);
            }
        }
        if attributes.len() > limits::WORKSPACE_ATTRIBUTES {
            return Err(Failure::new(
                ErrorCode::TooLarge,
                format!("a workspace keeps at most {} attributes", limits::WORKSPACE_ATTRIBUTES),
            ));
        }
        Ok(WorkspaceRecord {
            label: self.label.clone().filter(|label| !label.is_empty()).unwrap_or(was.label),
            description: self.description.clone().unwrap_or(was.description),
            default_permission: self.default_permission.map_or(was.default_permission, Into::into),
            quota_bytes: self.quota_bytes.unwrap_or(was.quota_bytes),
            quota_entries: self.quota_entries.unwrap_or(was.quota_entries),
            skip_recycle: self.skip_recycle.unwrap_or(was.skip_recycle),
            attributes,
            ..was
        })
    }
}

impl Service {
    /// Lists the workspaces that the owner of an account may see, by slug.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn workspaces_of(
        &self,
        proof: Authorized<ReadAccount, Account>,
        view: &SystemView,
    ) -> Result<Vec<SeenWorkspace>, Failure> {
        seen_by(view, proof.who())
    }

    /// Lists all admin workspaces, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn all_workspaces(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
    ) -> Result<Vec<WorkspaceRecord>, Failure> {
        Ok(view.admin_workspaces()?)
    }

    /// Creates a workspace on a folder of a datasource. It must not overlap another workspace,
    /// unless the request allows that.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] for an unknown datasource; [`ErrorCode::AlreadyExists`] for a slug
    /// in use, an overlap, or an existing folder that the request did not name;
    /// [`ErrorCode::Unknown`].
    pub async fn create_workspace(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        request: WorkspaceRequest,
        context: &RequestContext,
    ) -> Result<RecordId, Failure> {
        check_name(&request.slug).map_err(|failure| failure.at("the slug"))?;
        check_revision(&request.set.revision, 0)?;
        let id = RecordId(self.draw_id());
        let of = RootOf { workspace: id_bytes(id.0), slug: request.slug.clone() };
        let first = RootFolder { datasource: request.datasource, folder: request.folder };
        let folders: Vec<RootFolder> = std::iter::once(first).chain(request.more_roots).collect();
        let mut roots = self.create_roots(&proof, view, &of, &folders, context).await?;
        let marked = roots.clone();
        let created = async {
            if !request.may_overlap {
                self.check_moved_roots(view, &of, &roots, context).await?;
            }
            for root in &mut roots {
                root.folder_per_user = request.folder_per_user;
            }
            let bare = WorkspaceRecord {
                id: id_bytes(id.0),
                label: request.slug.clone(),
                slug: request.slug,
                scope: WorkspaceScope::Admin.into(),
                roots: named_uniquely(roots),
                ..WorkspaceRecord::default()
            };
            let put = PutWorkspace {
                workspace: Some(request.set.of(bare)?),
                changed_at_was: 0,
                may_overlap: request.may_overlap,
            };
            self.propose_workspace(&proof, workspace_command::What::PutWorkspace(put), context)
                .await
        }
        .await;
        // After any other failure, the workspace may still come into being.
        let refusals = [ErrorCode::AlreadyExists, ErrorCode::BadRequest, ErrorCode::TooLarge];
        if created.as_ref().is_err_and(|failure| refusals.contains(&failure.code)) {
            self.release_roots(id, marked, context).await;
        }
        created.map(|()| id)
    }

    /// Updates a workspace without overwriting concurrent updates. New quotas apply from the next
    /// write, and a workspace that already exceeds them may still shrink.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] for an unknown slug, [`ErrorCode::TooLarge`] if the attributes
    /// exceed the limits; [`ErrorCode::Conflict`] if conflicts persist until the deadline;
    /// [`ErrorCode::Unknown`].
    pub async fn change_workspace(
        &self,
        proof: Authorized<Administer, Cluster>,
        slug: &str,
        change: WorkspaceChange,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        loop {
            let view = self.metadata().system(context.deadline()).await?;
            let was = admin_workspace_named(&view, slug)?;
            let put = PutWorkspace {
                changed_at_was: was.changed_at,
                workspace: Some(change.of(was)?),
                may_overlap: false,
            };
            self.check_workspace_save(&proof, &view, &change, &put)?;
            let done = self
                .propose_workspace(&proof, workspace_command::What::PutWorkspace(put), context)
                .await;
            if !is_outdated(&done, context) {
                return done;
            }
        }
    }

    /// Deletes a workspace. Its files remain in the datasource.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Unknown`].
    pub async fn delete_workspace(
        &self,
        proof: Authorized<Administer, Cluster>,
        workspace: RecordId,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let record = self.metadata().system(context.deadline()).await?.workspace(workspace)?;
        let delete = DeleteWorkspace { workspace: id_bytes(workspace.0) };
        self.propose_workspace(&proof, workspace_command::What::DeleteWorkspace(delete), context)
            .await?;
        self.release_roots(workspace, record.unwrap_or_default().roots, context).await;
        Ok(())
    }

    /// Lets the roots of a workspace that does not exist be deleted again.
    async fn release_roots(
        &self,
        workspace: RecordId,
        roots: Vec<WorkspaceRoot>,
        context: &RequestContext,
    ) {
        for root in roots {
            let held = HeldRoot { entry: root.entry, workspace: id_bytes(workspace.0) };
            self.release_root(
                DatasourceId(root.datasource).into(),
                held,
                true,
                &context.continued(),
            )
            .await;
        }
    }

    /// Refuses a stale form. An operator's command names only what is to change, so it is never
    /// one.
    fn check_workspace_save(
        &self,
        proof: &Authorized<Administer, Cluster>,
        view: &SystemView,
        change: &WorkspaceChange,
        put: &PutWorkspace,
    ) -> Result<(), Failure> {
        let Some(sent) = put.workspace.as_ref().filter(|_| !proof.who().is_operator()) else {
            return Ok(());
        };
        let form = |record: &WorkspaceRecord| SavedForm::of_workspace(record, &BTreeMap::new());
        let forms = (form(&workspace_named(view, &sent.slug)?), form(sent));
        check_save(view, self.now_micros(), &change.revision, forms)
    }

    async fn propose_workspace(
        &self,
        proof: &Authorized<Administer, Cluster>,
        what: workspace_command::What,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = command::What::Workspace(WorkspaceCommand { what: Some(what) });
        self.propose(proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}

/// Returns the workspaces that a caller may read, sorted by slug.
pub(crate) fn seen_by(view: &SystemView, who: &SignedIn) -> Result<Vec<SeenWorkspace>, Failure> {
    let mut seen = Vec::new();
    for record in rights::workspaces_of(view, who.identity(), who.facts())? {
        let most = rights::rights_in(view, who.identity(), who.facts(), &record)?;
        if most & bits::READ != 0 {
            let writable = most & bits::WRITING != 0
                && !record.roots.iter().all(|root| read_only::covers(view, &record, root));
            seen.push(SeenWorkspace { record, writable });
        }
    }
    seen.sort_by(|a, b| a.record.slug.cmp(&b.record.slug));
    Ok(seen)
}

fn admin_workspace_named(view: &SystemView, slug: &str) -> Result<WorkspaceRecord, Failure> {
    let workspace = workspace_named(view, slug)?;
    if workspace.scope() != WorkspaceScope::Admin {
        let why = format!("{slug} is a cell or a link; change it through /a/share");
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(workspace)
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Permission, WorkspaceRecord};

    use super::WorkspaceChange;
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn omitted_fields_stay_unchanged() {
        let was = WorkspaceRecord {
            label: "Plans".to_owned(),
            quota_bytes: 7,
            skip_recycle: true,
            ..WorkspaceRecord::default()
        };
        let same = WorkspaceChange::default().of(was.clone()).expect("the change is valid");
        assert_eq!(same, was);
        let change = WorkspaceChange {
            quota_bytes: Some(0),
            default_permission: Some(Permission::Read),
            attributes: [("a".to_owned(), "1".to_owned())].into(),
            ..WorkspaceChange::default()
        };
        let changed = change.of(was).expect("the change is valid");
        assert_eq!(
            (changed.quota_bytes, changed.skip_recycle, changed.default_permission()),
            (0, true, Permission::Read)
        );
        let taken = WorkspaceChange {
            attributes: [("a".to_owned(), String::new())].into(),
            ..WorkspaceChange::default()
        };
        assert!(taken.of(changed).expect("the change is valid").attributes.is_empty());
    }

    #[test]
    fn attributes_are_bounded() {
        let many = (0..100).map(|number| (number.to_string(), "1".to_owned())).collect();
        let many = WorkspaceChange { attributes: many, ..WorkspaceChange::default() };
        assert_eq!(
            many.of(WorkspaceRecord::default()).expect_err("refused").code,
            ErrorCode::TooLarge
        );
    }
}
