//! Undeletes the folder of a deleted bucket and gives it a workspace, so that an ordinary restore
//! can fill it. If a node dies on the way, repeating the request completes it.
//!
//! Invariants: the workspace has no grant and no policy, so nobody gains access. A newer bucket of
//! the same name is never changed.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{WorkspaceRecord, WorkspaceRoot, WorkspaceScope};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{RestorePoint, RestoreSettings, Restored};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::Authorized;
use crate::request::context::RequestContext;
use crate::service::objects::buckets;
use crate::service::objects::folders::{self, BucketFolder};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::{Service, id_bytes};

/// A bucket that existed at an instant.
pub(super) struct FormerBucket {
    pub(super) folder: BucketFolder,
    /// The name under which it returns.
    pub(super) name: String,
    /// True if an earlier attempt has made the workspace.
    pub(super) is_back: bool,
}

/// Looks for the buckets of one instant, for the operator.
#[derive(Clone, Copy)]
pub(super) struct BucketFinder<'a> {
    pub(super) service: &'a Service,
    pub(super) view: &'a SystemView,
    pub(super) point: RestorePoint,
    pub(super) context: &'a RequestContext,
}

impl BucketFinder<'_> {
    /// Finds a deleted bucket by its name, or by that of its folder.
    pub(super) async fn find(self, named: &str) -> Result<Option<FormerBucket>, Failure> {
        let present = self.view.workspace_by_slug(named)?;
        if present
            .as_ref()
            .is_some_and(|it| !buckets::is_bucket(it) || it.created_at <= self.point.at)
        {
            return Ok(None);
        }
        let mut found = Vec::new();
        for part in folders::parts(self.view)? {
            let deadline = self.context.continued().deadline();
            let all =
                folders::in_part(self.service.metadata(), part, self.point.at, deadline).await?;
            found.extend(all.into_iter().filter(|it| it.bucket == named || it.name == named));
        }
        if present.is_some_and(|bucket| found.iter().any(|folder| shows(&bucket, folder))) {
            return Ok(None);
        }
        if found.len() > 1 {
            let names: Vec<&str> = found.iter().map(|it| it.name.as_str()).collect();
            let why = format!("several buckets had this name; restore one of {}", names.join(", "));
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        found.pop().map(|folder| self.with_name(folder)).transpose()
    }

    fn with_name(self, folder: BucketFolder) -> Result<FormerBucket, Failure> {
        let is_back = self.view.is_root(folder.part, folder.entry)?;
        let stem = format!("{:.54}", folder.bucket);
        let other = format!("{}-restored", stem.trim_end_matches('.'));
        for name in [folder.bucket.clone(), other.clone()] {
            if self.view.workspace_by_slug(&name)?.map_or(!is_back, |it| shows(&it, &folder)) {
                return Ok(FormerBucket { folder, name, is_back });
            }
        }
        let why = if is_back {
            format!("another workspace shows the folder {}; restore that one", folder.name)
        } else {
            format!("the names {} and {other} are both taken", folder.bucket)
        };
        Err(Failure::new(ErrorCode::AlreadyExists, why))
    }

    /// Fails if the bucket cannot return, and otherwise counts what its restore would change.
    pub(super) async fn preview(self, folder: &BucketFolder) -> Result<Restored, Failure> {
        let whole = self.view.whole_of(folder.part)?;
        buckets::check_uncovered(self.view, whole)?;
        if self.view.part_of_space(whole, &folder.name)? != folder.part {
            let why = "release 0.1.1 has deleted this bucket, and no path leads to its folder";
            return Err(Failure::new(ErrorCode::Gone, why));
        }
        let settings = RestoreSettings { dry_run: true, ..RestoreSettings::new(self.point) };
        let first = self.step(folder, settings).await?;
        Ok(Restored { made: first.made + first.left, left: 0, ..first })
    }

    /// Brings back the bucket's folder without its objects, and creates its workspace.
    pub(super) async fn revive(self, bucket: &FormerBucket) -> Result<(), Failure> {
        let folder = &bucket.folder;
        if !self.is_in_place(folder).await? {
            // Further steps from the top would also fetch objects out of other buckets.
            let settings = RestoreSettings { step_size: 1, ..RestoreSettings::new(self.point) };
            self.step(folder, settings).await?;
        }
        if !self.is_in_place(folder).await? {
            let why = format!("the folder {} has not come back; try again", folder.name);
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        let request = buckets::request_for(&bucket.name, folder.name.clone(), "");
        let proof = Authorized::operator(self.view)?;
        let context = self.context.continued().once();
        self.service.create_workspace(proof, self.view, request, &context).await.map(drop)
    }

    async fn is_in_place(self, folder: &BucketFolder) -> Result<bool, Failure> {
        let found =
            self.service.located(folder.part, folder.entry, &self.context.continued()).await?;
        Ok(found.is_some_and(|it| it.names == [folder.name.as_str()]))
    }

    /// Takes the first step of the folder's restore, through a workspace that is never stored.
    async fn step(
        self,
        folder: &BucketFolder,
        mut settings: RestoreSettings,
    ) -> Result<Restored, Failure> {
        let entry = id_bytes(EntryId::ROOT.0);
        let top = WorkspaceRecord {
            id: id_bytes(self.service.draw_id()),
            slug: folder.bucket.clone(),
            scope: WorkspaceScope::Admin.into(),
            roots: vec![WorkspaceRoot { datasource: folder.part.0, entry, ..Default::default() }],
            ..WorkspaceRecord::default()
        };
        let path = UserPath::default().child(&top.slug)?.child(&folder.name)?;
        let place = Place::in_workspace(top, &SignedIn::operator(), path)?;
        let mut proof = Authorized::for_hand_over(self.view, place)?;
        settings.in_steps = true;
        let confirm = |_planned, _began_at| std::future::ready(Ok(()));
        let context = self.context.continued().once();
        Box::pin(self.service.restore_step(&mut proof, &mut settings, &context, confirm)).await
    }
}

fn shows(workspace: &WorkspaceRecord, folder: &BucketFolder) -> bool {
    workspace.roots.iter().any(|root| root.entry == folder.entry.0.as_slice())
}
