//! Creates and deletes the workspaces that S3 clients ask for.
//!
//! Both take several commands. If a node dies between them, repeating the request completes it.

use std::sync::Arc;

use s3s::path::check_bucket_name;
use skep_metadata::state::policy;
use skep_metadata::state::rights::{self, Identity, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ChangeDatasource, Permission, PutGrant, Query, ReleaseRoot, SpaceName, TotalsQuery,
    TreeCommand, WorkspaceRecord, answer, cluster_command, command, identity_command, key_command,
    part_command, query,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};
use skep_ports::{ActionMode, ClusterAction, NewDatasource};

use super::{holds, on_keys, unlisted};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::service::content::multipart;
use crate::service::id_bytes;
use crate::service::lookup::{datasource_named, workspace_named};
use crate::service::people::identity::record_id;
use crate::service::workspaces::{WorkspaceChange, WorkspaceRequest};

/// The attribute of a workspace that was created as a bucket. Its value is the requested region.
pub(crate) const MARK: &str = "S3_BUCKET";
/// The datasource of new buckets. It keeps only its history, so that backup tools can free space.
pub(crate) const DATASOURCE: &str = "buckets";

/// Returns a workspace in which the caller has any right.
pub(crate) fn find(caller: &Caller, name: &str) -> Result<Arc<WorkspaceRecord>, Failure> {
    match caller.view().shared_workspace_by_slug(name)? {
        Some(workspace) if has_any_right(caller, &workspace)? => Ok(workspace),
        Some(workspace) if is_owned_bucket(caller, &workspace)? => {
            Err(Failure::new(ErrorCode::Forbidden, format!("you have no right in {name}")))
        }
        Some(_hidden) => Err(Failure::not_found(name).audit(AuditRule::Always)),
        None => Err(Failure::not_found(name)),
    }
}

/// Returns true if a workspace was created as a bucket.
pub(crate) fn is_bucket(workspace: &WorkspaceRecord) -> bool {
    workspace.attributes.contains_key(MARK)
}

/// Returns a bucket whose settings the caller may change: as an administrator, or with a key that
/// was made for it, while that can write there.
pub(crate) fn configurable(caller: &Caller, name: &str) -> Result<Arc<WorkspaceRecord>, Failure> {
    let workspace = find(caller, name)?;
    if !is_bucket(&workspace) {
        let why = format!("{name} was not created through S3, so it has no such settings");
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let key = caller.who().token(caller.view())?;
    let is_its_key =
        key.is_some_and(|it| !it.s3_bucket.is_empty() && it.scopes == [scope_of(&workspace)]);
    if !(is_its_key && is_writable(caller, name)?) {
        let action = format!("configuring {name} without a key from `s3-key create --bucket`");
        let _proof = caller.administer().map_err(|failure| failure.at(&action))?;
    }
    Ok(workspace)
}

/// Returns the stamp from which the cluster has had level 4.
pub(crate) fn level_four_at(view: &SystemView) -> Result<u64, Failure> {
    Ok(view.cluster()?.unwrap_or_default().level_four_at)
}

/// Returns the scope of a key that is made for all of a bucket, and may write.
fn scope_of(bucket: &WorkspaceRecord) -> String {
    format!("node:{}:rw", record_id(&bucket.id))
}

/// Returns true if the workspace exists, and the caller may write somewhere in it.
pub(crate) fn is_writable(caller: &Caller, name: &str) -> Result<bool, Failure> {
    let Some(workspace) = caller.view().shared_workspace_by_slug(name)? else { return Ok(false) };
    Ok(rights_in(caller, &workspace)? & bits::WRITING != 0)
}

/// Returns true if [`create`] has finished this workspace. As at Amazon, its name is no secret.
fn is_owned_bucket(caller: &Caller, workspace: &WorkspaceRecord) -> Result<bool, Failure> {
    Ok(workspace.attributes.contains_key(MARK)
        && !caller.view().grants_on(record_id(&workspace.id))?.is_empty())
}

/// Returns true if the caller has a right. The view usually remembers the one to read.
fn has_any_right(caller: &Caller, workspace: &WorkspaceRecord) -> Result<bool, Failure> {
    let (action, whole) =
        (rights::Action::ReadTree, rights::Resource::Workspace(record_id(&workspace.id)));
    let reading = rights::decide(caller.view(), caller.identity(), caller.facts(), action, &whole)?;
    Ok(reading.is_allowed() || rights_in(caller, workspace)? != 0)
}

fn rights_in(caller: &Caller, workspace: &WorkspaceRecord) -> Result<u32, Failure> {
    Ok(rights::rights_in(caller.view(), caller.identity(), caller.facts(), workspace)?)
}

/// Fails unless a new bucket can have this name.
pub(crate) fn check_name(name: &str) -> Result<(), Failure> {
    if !check_bucket_name(name) || name.contains(".-") || name.contains("-.") {
        let why = "a bucket's name has 3 to 63 lower-case letters, digits, dashes and dots, like \
                   the name of a host";
        return Err(Failure::new(ErrorCode::NameInvalid, why));
    }
    Ok(())
}

/// Creates a workspace without a recycle bin, and lets the caller, an administrator, write there.
pub(crate) async fn create(caller: &Caller, name: &str, region: &str) -> Result<(), Failure> {
    let taken = || Failure::new(ErrorCode::AlreadyExists, format!("the name {name} is taken"));
    if let Some(workspace) = caller.view().shared_workspace_by_slug(name)?
        && is_owned_bucket(caller, &workspace)?
    {
        return Err(taken());
    }
    let _proof = caller.administer().map_err(|failure| failure.at("creating a bucket"))?;
    let caller = ensure_workspace(caller, name, region).await?;
    if is_writable(&caller, name)? {
        return Ok(());
    }
    let WorkspaceRecord { id, attributes, .. } = workspace_named(caller.view(), name)?;
    if !attributes.contains_key(MARK) || !caller.view().grants_on(record_id(&id))?.is_empty() {
        return Err(taken());
    }
    let_write(&caller, caller.user(), record_id(&id)).await
}

/// Creates a bucket unless it exists. Returns it, with a caller whose view has it.
pub(crate) async fn provide(
    caller: &Caller,
    name: &str,
) -> Result<(Caller, WorkspaceRecord), Failure> {
    check_name(name)?;
    let caller = ensure_workspace(caller, name, "").await?;
    let bucket = workspace_named(caller.view(), name)?;
    if !is_bucket(&bucket) {
        let why = format!("{name} is a workspace that was not created as a bucket");
        return Err(Failure::new(ErrorCode::AlreadyExists, why));
    }
    Ok((caller, bucket))
}

pub(crate) async fn let_write(
    caller: &Caller,
    user: RecordId,
    bucket: RecordId,
) -> Result<(), Failure> {
    grant(caller, user, bucket, Permission::ReadWrite).await
}

/// Lets a user read, unless they can. A grant would replace what their groups may do.
pub(crate) async fn let_read(
    caller: &Caller,
    user: RecordId,
    bucket: &WorkspaceRecord,
) -> Result<(), Failure> {
    let view = caller.view();
    let id = record_id(&bucket.id);
    let record = view.user(user)?.ok_or_else(|| Failure::not_found(&user.to_string()))?;
    let rights = rights::rights_in(view, &Identity::of_user(&record)?, caller.facts(), bucket)?;
    let own = view.grant(user, id)?.map(|grant| grant.permission());
    // A disabled user has no rights now, but keeps a grant.
    if rights & bits::READ != 0 || own == Some(Permission::ReadWrite) {
        return Ok(());
    }
    grant(caller, user, id, Permission::Read).await
}

async fn grant(
    caller: &Caller,
    user: RecordId,
    bucket: RecordId,
    permission: Permission,
) -> Result<(), Failure> {
    let grant = identity_command::What::PutGrant(PutGrant {
        user: id_bytes(user.0),
        workspace: id_bytes(bucket.0),
        permission: permission.into(),
    });
    caller.service().propose_identity(&caller.administer()?, grant, caller.context()).await
}

/// Creates a workspace unless its name is taken. Returns a caller whose view has that name.
async fn ensure_workspace(caller: &Caller, name: &str, region: &str) -> Result<Caller, Failure> {
    if caller.view().workspace_by_slug(name)?.is_some() {
        return refreshed(caller).await;
    }
    Box::pin(ensure_datasource(caller)).await?;
    let created = Box::pin(create_workspace(&refreshed(caller).await?, name, region)).await;
    let caller = refreshed(caller).await?;
    match created {
        Err(failure) if failure.code != ErrorCode::AlreadyExists => Err(failure),
        Err(failure) if caller.view().workspace_by_slug(name)?.is_none() => Err(failure),
        // A concurrent request may have been faster.
        Ok(()) | Err(_) => Ok(caller),
    }
}

async fn create_workspace(caller: &Caller, name: &str, region: &str) -> Result<(), Failure> {
    let service = caller.service();
    // A deleted workspace of this name may have left its files behind.
    let folder = format!("{name}.{}", service.draw_entry());
    let whole = datasource_named(caller.view(), DATASOURCE)?.whole();
    check_uncovered(caller.view(), whole)?;
    place_folder(caller, whole, &folder).await?;
    let caller = &refreshed(caller).await?;
    let request = request_for(name, folder, region);
    service
        .create_workspace(caller.administer()?, caller.view(), request, caller.context())
        .await?;
    Ok(())
}

/// Describes the workspace of a bucket.
pub(crate) fn request_for(name: &str, folder: String, region: &str) -> WorkspaceRequest {
    let attributes = [(MARK.to_owned(), serde_json::json!(region).to_string())].into();
    WorkspaceRequest {
        slug: name.to_owned(),
        datasource: DATASOURCE.to_owned(),
        folder,
        set: WorkspaceChange { skip_recycle: Some(true), attributes, ..WorkspaceChange::default() },
        ..WorkspaceRequest::default()
    }
}

/// Fails if a workspace shows the whole datasource, and so would show a new bucket to its users.
pub(crate) fn check_uncovered(view: &SystemView, datasource: DatasourceId) -> Result<(), Failure> {
    for workspace in &view.admin_workspaces()? {
        let mut roots = workspace.roots.iter().filter(|root| root.datasource == datasource.0);
        if roots.any(|root| root.entry == EntryId::ROOT.0.as_slice()) {
            let why = format!(
                "no bucket can be created while the workspace {} shows all of the datasource \
                 {DATASOURCE}; delete that workspace first",
                workspace.slug
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
    }
    Ok(())
}

/// Places the folder of a bucket, if its datasource is spread.
async fn place_folder(caller: &Caller, part: DatasourceId, folder: &str) -> Result<(), Failure> {
    let Some(record) = caller.view().datasource(part)?.filter(|it| it.is_spread) else {
        return Ok(());
    };
    let space = SpaceName { datasource: record.whole().0, name: folder.to_owned() };
    let what = part_command::What::Place(space).into();
    let context = caller.context().aside().continued();
    caller.service().propose_cluster(&caller.administer()?, what, &context).await.map(drop)
}

async fn ensure_datasource(caller: &Caller) -> Result<(), Failure> {
    let (service, view) = (caller.service(), caller.view());
    let is_new = view.datasource_by_name(DATASOURCE)?.is_none();
    if is_new {
        let new = NewDatasource { name: DATASOURCE.to_owned(), ..NewDatasource::default() };
        let (proof, action) = (caller.administer()?, ClusterAction::CreateDatasource(new));
        let made = service.change_cluster(proof, view, action, ActionMode::Apply, caller.context());
        or_existing(made.await.map(drop))?;
    }
    // Another request may have created it a moment ago.
    let created = datasource_named(refreshed(caller).await?.view(), DATASOURCE)?;
    if created.awaits_voters {
        service.metadata().wait_for_first_voters(created.whole()).await;
    }
    let caller = refreshed(caller).await?;
    let record = datasource_named(caller.view(), DATASOURCE)?;
    let default = view.cluster().map(Option::unwrap_or_default)?.default_policy;
    let has_default = record.policy == default && !record.current_only;
    if is_new || (has_default && is_unused(&caller, DatasourceId(record.id)).await?) {
        let spread = caller.view().spread_command(record.whole())?;
        service.propose_cluster(&caller.administer()?, spread, &caller.context().aside()).await?;
        let change = cluster_command::What::ChangeDatasource(ChangeDatasource {
            datasource: record.id,
            policy: policy::keep_for_history().id,
            ..ChangeDatasource::default()
        });
        service.propose_cluster(&caller.administer()?, change, caller.context()).await?;
    }
    Ok(())
}

/// Returns true if a datasource holds nothing that a change of its policy could prune.
async fn is_unused(caller: &Caller, datasource: DatasourceId) -> Result<bool, Failure> {
    let totals = Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
    let (metadata, deadline) = (caller.service().metadata(), caller.context().deadline());
    let found = metadata.query(datasource.into(), totals, deadline).await?.what;
    Ok(matches!(found, Some(answer::What::Totals(totals)) if totals.entries_ever == 0))
}

/// Deletes an empty workspace that [`create`] has made, with its folder and the caller's uploads.
pub(crate) async fn delete(caller: &Caller, name: &str) -> Result<(), Failure> {
    let (service, workspace) = (caller.service(), find(caller, name)?);
    let proof = caller.administer().map_err(|failure| failure.at("deleting a bucket"))?;
    if !workspace.attributes.contains_key(MARK) {
        let why = format!("{name} was not created through S3; delete it as a workspace");
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let root = caller.at::<WriteTree>(&name.parse()?)?;
    Box::pin(unlisted::discard(caller, &root)).await?;
    let remove = on_keys(key_command::What::RemoveRoot(ReleaseRoot {
        entry: root.subject().root().base,
        workspace: workspace.id.clone(),
        was_made: true,
    }));
    // No grant gives the right to remove a root, so the administrator's proof sends the command.
    let remove = command::What::Tree(TreeCommand { what: Some(remove) });
    service.propose(&proof, root.subject().group(), remove, caller.context()).await?;
    for upload in multipart::all_at(&caller.continued(), root.subject()).await? {
        multipart::abort(caller, &upload).await?;
    }
    if workspace.is_locked {
        holds::mark(caller, &workspace, false).await?;
    }
    // The folder stays placed in its part, or no path would lead to its history.
    service.delete_workspace(proof, record_id(&workspace.id), &caller.context().continued()).await
}

async fn refreshed(caller: &Caller) -> Result<Caller, Failure> {
    caller.refreshed(&caller.context().continued()).await
}

/// Accepts that a concurrent request was faster.
fn or_existing(created: Result<(), Failure>) -> Result<(), Failure> {
    created.or_else(|it| if it.code == ErrorCode::AlreadyExists { Ok(()) } else { Err(it) })
}
