//! `/a/workspace`: administrators manage workspaces, and users list those that they can access.
//!
//! As in Cells, `Attributes` is a JSON object encoded as a string. Skep interprets `SKIP_RECYCLE`,
//! `QUOTA`, `QUOTA_ENTRIES` and `DEFAULT_RIGHTS`, and only stores the other keys for clients.

mod search;

use std::collections::BTreeMap;

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Permission, WorkspaceRecord, WorkspaceScope};
use skep_placement::ids::{EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use self::search::WorkspaceSearch;
use super::messages::{DoneResponse, SentNode};
use crate::app::App;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::request::account::run_blocking;
use crate::request::field_names::check_attribute;
use crate::service::access::acl_rows::DATASOURCE_ROOT;
use crate::service::lookup::workspace_named;
use crate::service::paths::place::has_named_roots;
use crate::service::paths::user_path::UserPath;
use crate::service::revision::check_fixed;
use crate::service::workspaces::{RootFolder, RootsChange, WorkspaceChange, WorkspaceRequest};

const SKIP_RECYCLE: &str = "SKIP_RECYCLE";
const QUOTA: &str = "QUOTA";
const QUOTA_ENTRIES: &str = "QUOTA_ENTRIES";
const DEFAULT_RIGHTS: &str = "DEFAULT_RIGHTS";

/// A workspace and its settings.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[schema(as = idmWorkspace)]
pub(crate) struct WorkspaceMessage {
    /// The workspace id.
    #[serde(rename = "UUID")]
    pub uuid: String,
    /// The name of the workspace in paths.
    #[serde(rename = "Slug")]
    pub slug: String,
    /// The display name.
    #[serde(rename = "Label")]
    pub label: String,
    /// A human-readable description.
    #[serde(rename = "Description")]
    pub description: String,
    /// ADMIN, ROOM or LINK.
    #[serde(rename = "Scope")]
    pub scope: &'static str,
    /// The time of the last change, in seconds since the Unix epoch.
    #[serde(rename = "LastUpdated")]
    pub last_updated: i32,
    /// The state of the record. A change that sends back an outdated one is refused.
    #[serde(rename = "Revision")]
    pub revision: String,
    /// A JSON-encoded object with `SKIP_RECYCLE`, `QUOTA` (in bytes, and per user if each user has
    /// a separate folder), `QUOTA_ENTRIES`, `DEFAULT_RIGHTS` and any client-defined keys.
    #[serde(rename = "Attributes")]
    pub attributes: String,
    /// The root folders, each either `DATASOURCE:name` or a folder id.
    #[serde(rename = "RootUUIDs")]
    pub root_uuids: Vec<String>,
    /// The name of each root, in the same order. Only administrators get them.
    #[serde(rename = "RootNames")]
    pub root_names: Vec<String>,
    /// The datasource of each root, in the same order. Only administrators get them.
    #[serde(rename = "RootDatasources")]
    pub root_datasources: Vec<String>,
    /// True if the caller may change the workspace.
    #[serde(rename = "PoliciesContextEditable")]
    pub policies_context_editable: bool,
    /// A warning in the answer to a change that has altered the paths in the workspace.
    #[serde(rename = "Notice", skip_serializing_if = "Option::is_none")]
    pub notice: Option<&'static str>,
}

/// A list of workspaces.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restWorkspaceCollection)]
pub(crate) struct WorkspacesResponse {
    /// The workspaces, sorted by slug.
    pub workspaces: Vec<WorkspaceMessage>,
    /// The number of workspaces on all pages.
    pub total: i32,
}

/// The body of `PUT /workspace/{Slug}`. Omitted fields are left unchanged.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = skepPutWorkspaceRequest)]
pub(crate) struct PutWorkspaceRequest {
    /// The id, if the workspace exists. It cannot be changed.
    #[serde(rename = "UUID")]
    pub uuid: String,
    /// The slug, as in the URL. It cannot be changed.
    #[serde(rename = "Slug")]
    pub slug: String,
    /// The revision that was read. If it is outdated, the change is refused.
    #[serde(rename = "Revision")]
    pub revision: String,
    /// The display name.
    #[serde(rename = "Label")]
    pub label: Option<String>,
    /// A human-readable description.
    #[serde(rename = "Description")]
    pub description: Option<String>,
    /// A JSON-encoded object. Omitted keys are left unchanged.
    #[serde(rename = "Attributes")]
    pub attributes: String,
    /// Roots, as `DATASOURCE:name` or as the id of a present root.
    #[serde(rename = "RootUUIDs")]
    pub root_uuids: Vec<String>,
    /// Makes `RootUUIDs` replace the roots even without `RootNodes`.
    #[serde(rename = "ReplaceRoots")]
    pub replace_roots: bool,
    /// Roots, as nodes with the path `datasource/folder`. If there are any, they and `RootUUIDs`
    /// replace the roots of an existing workspace.
    #[serde(rename = "RootNodes")]
    pub root_nodes: BTreeMap<String, SentNode>,
    /// Further roots: the datasources in which a folder is created with the slug as its name. If
    /// that folder exists, the call is refused, so that no old files are exposed.
    #[serde(rename = "NewFoldersIn")]
    pub new_folders_in: Vec<String>,
    /// Allows a new workspace to overlap an existing one. Users with rights on either workspace can
    /// then access the shared files.
    #[serde(rename = "AllowOverlap")]
    pub allow_overlap: bool,
}

/// Lists the workspaces that the caller can access.
///
/// Administrators get all admin workspaces, and their own cells only if they send a filter.
#[utoipa::path(
    post, path = "/a/workspace", tag = "workspaces", request_body = WorkspaceSearch,
    operation_id = "list_workspaces",
    responses((status = 200, body = WorkspacesResponse), (status = 401, body = RestError))
)]
pub(crate) async fn list(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (service, view) = (caller.service(), caller.view());
    let search: WorkspaceSearch = request.small_json(limits::PEOPLE_SEARCH_BYTES)?;
    let mut records = Vec::new();
    if caller.is_admin() {
        records = service.all_workspaces(caller.administer()?, view)?;
    }
    if !caller.is_admin() || search.has_filters() {
        let own = service.workspaces_of(caller.own()?, view)?;
        caller.charge_for(own.iter().map(|seen| &seen.record))?;
        records.extend(own.into_iter().map(|seen| seen.record));
    }
    records.sort_by(|a, b| a.slug.cmp(&b.slug));
    records.dedup_by(|a, b| a.id == b.id);
    let workspaces = records
        .iter()
        .map(|record| message(view, record, caller.is_admin()))
        .collect::<Result<Vec<_>, Failure>>()?;
    Ok(answer(run_blocking(move || search.page(workspaces)).await?))
}

/// The workspaces and cells that a user can open.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUserStateResponse)]
pub(crate) struct UserStateResponse {
    workspaces: Vec<WorkspaceMessage>,
    /// The user's rights by workspace id: `read`, `write` or `read,write`.
    workspaces_accesses: BTreeMap<String, String>,
}

/// Lists the workspaces and cells that the caller can open, with the rights in each.
#[utoipa::path(
    get, path = "/a/graph/state/{Segment}", tag = "workspaces",
    params(("Segment" = String, Path, description = "ignored")),
    responses((status = 200, body = UserStateResponse), (status = 401, body = RestError))
)]
pub(crate) async fn user_state(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let mut state = UserStateResponse::default();
    for seen in caller.service().workspaces_of(caller.own()?, caller.view())? {
        let rights = [('r', "read"), ('w', "write")]
            .into_iter()
            .filter_map(|(letter, word)| seen.permissions().contains(letter).then_some(word));
        state.workspaces_accesses.insert(seen.uuid(), Vec::from_iter(rights).join(","));
        state.workspaces.push(message(caller.view(), &seen.record, false)?);
    }
    Ok(answer(state))
}

/// Creates or updates a workspace.
#[utoipa::path(
    put,
    path = "/a/workspace/{Slug}",
    tag = "workspaces",
    operation_id = "put_workspace",
    request_body = PutWorkspaceRequest,
    params(("Slug" = String, Path, description = "the workspace slug")),
    responses(
        (status = 200, body = WorkspaceMessage),
        (status = 400, body = RestError),
        (status = 403, body = RestError)
    )
)]
pub(crate) async fn put(Path(slug): Path<String>, request: RestRequest) -> RestResult {
    let sent: PutWorkspaceRequest = request.exact_json()?;
    let caller = request.caller().await?;
    let (service, context) = (caller.service(), caller.context());
    let proof = caller.administer()?;
    let change = WorkspaceChange {
        revision: sent.revision.clone(),
        label: sent.label.clone(),
        description: sent.description.clone(),
        ..attributes(&sent.attributes)?
    };
    let (mut folders, may_overlap) = (root_folders(&sent)?, sent.allow_overlap);
    let was = caller.view().workspace_by_slug(&slug).map_err(Failure::from)?;
    check_fixed_fields(caller.view(), &slug, &sent)?;
    check_new_attributes(&change, was.as_ref())?;
    if was.is_some() {
        if sent.replace_roots
            || !sent.new_folders_in.is_empty()
            || sent.root_nodes.values().any(|node| !node.path.is_empty())
        {
            let kept = sent.root_uuids.iter().filter_map(|uuid| uuid.parse().ok()).collect();
            let roots = RootsChange { kept, folders, may_overlap, set: change };
            service.change_roots(proof, caller.view(), &slug, roots, &context.once()).await?;
        } else {
            service.change_workspace(proof, &slug, change, context).await?;
        }
    } else if folders.is_empty() {
        let why = "a new workspace needs a root: RootUUIDs [\"DATASOURCE:name\"], or RootNodes \
                   with a Path of the form datasource/folder";
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    } else {
        let RootFolder { datasource, folder } = folders.remove(0);
        let wanted = WorkspaceRequest {
            slug: slug.clone(),
            datasource,
            folder,
            more_roots: folders,
            folder_per_user: false,
            may_overlap,
            set: change,
        };
        service.create_workspace(proof, caller.view(), wanted, context).await?;
    }
    let view =
        service.metadata().system(context.continued().deadline()).await.map_err(Failure::from)?;
    let is = workspace_named(&view, &slug)?;
    let has_new_paths = was.is_some_and(|was| has_named_roots(&was) != has_named_roots(&is));
    let notice = has_new_paths.then_some("all paths in this workspace have changed; list it again");
    Ok(answer(WorkspaceMessage { notice, ..message(&view, &is, true)? }))
}

/// Deletes a workspace and the rights on it. Its files remain in the datasource.
#[utoipa::path(
    delete,
    path = "/a/workspace/{Slug}",
    tag = "workspaces",
    operation_id = "delete_workspace",
    params(("Slug" = String, Path, description = "the workspace slug")),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(slug): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let proof = caller.administer()?;
    let id =
        RecordId::try_from(workspace_named(caller.view(), &slug)?.id.as_ref()).unwrap_or_default();
    caller.service().delete_workspace(proof, id, caller.context()).await?;
    Ok(answer(DoneResponse {
        success: true,
        message: format!("the workspace {slug} was deleted; its files remain in the datasource"),
    }))
}

/// Refuses a new slug, and a new list of roots that the request would not apply.
fn check_fixed_fields(
    view: &SystemView,
    slug: &str,
    sent: &PutWorkspaceRequest,
) -> Result<(), Failure> {
    let advice = "create another workspace on the same folder";
    check_fixed("Slug", (slug, &sent.slug), advice)?;
    let Some(named) = view.workspace(sent.uuid.parse().unwrap_or_default())? else { return Ok(()) };
    check_fixed("Slug", (&named.slug, slug), advice)?;
    if sent.replace_roots || !sent.root_nodes.is_empty() || !sent.new_folders_in.is_empty() {
        return Ok(());
    }
    let stored = message(view, &named, true)?.root_uuids.join(" ");
    check_fixed("RootUUIDs", (&stored, &sent.root_uuids.join(" ")), "set ReplaceRoots")
}

/// Returns the roots that a request names by path or by datasource.
fn root_folders(sent: &PutWorkspaceRequest) -> Result<Vec<RootFolder>, Failure> {
    let by_path = sent.root_nodes.values().map(|node| node.path.as_str());
    let by_name = sent.root_uuids.iter().filter_map(|uuid| uuid.strip_prefix(DATASOURCE_ROOT));
    let new = |name: &String| RootFolder { datasource: name.clone(), folder: String::new() };
    let mut folders: Vec<_> = sent.new_folders_in.iter().map(new).collect();
    for path in by_path.chain(by_name) {
        let path: UserPath = path.parse()?;
        let folder = format!("/{}", path.below().join("/"));
        folders.extend(path.slug().map(|name| RootFolder { datasource: name.to_owned(), folder }));
    }
    Ok(folders)
}

/// Parses the JSON-encoded `Attributes` field.
fn attributes(text: &str) -> Result<WorkspaceChange, Failure> {
    let mut change = WorkspaceChange::default();
    if text.trim().is_empty() {
        return Ok(change);
    }
    let read: Map<String, Value> = serde_json::from_str(text).map_err(|error| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("Attributes: expected a JSON-encoded object: {error}"),
        )
    })?;
    for (name, value) in read {
        match name.as_str() {
            SKIP_RECYCLE => change.skip_recycle = Some(flag(&name, &value)?),
            QUOTA => change.quota_bytes = Some(count(&name, &value)?),
            QUOTA_ENTRIES => change.quota_entries = Some(count(&name, &value)?),
            DEFAULT_RIGHTS => change.default_permission = Some(rights(&value)?),
            _ => {
                let kept = if value.is_null() { String::new() } else { value.to_string() };
                change.attributes.insert(name, kept);
            }
        }
    }
    Ok(change)
}

fn check_new_attributes(
    change: &WorkspaceChange,
    was: Option<&WorkspaceRecord>,
) -> Result<(), Failure> {
    for (name, value) in &change.attributes {
        if !value.is_empty() && was.is_none_or(|was| !was.attributes.contains_key(name)) {
            check_attribute(name, &[DEFAULT_RIGHTS, QUOTA, QUOTA_ENTRIES, SKIP_RECYCLE])?;
        }
    }
    Ok(())
}

fn wrong(name: &str, value: &Value, wanted: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("Attributes.{name}: {value} is not {wanted}"))
}

fn flag(name: &str, value: &Value) -> Result<bool, Failure> {
    match value {
        Value::Bool(flag) => Ok(*flag),
        Value::String(text) if text == "true" => Ok(true),
        Value::String(text) if text == "false" || text.is_empty() => Ok(false),
        Value::Null => Ok(false),
        _ => Err(wrong(name, value, "true or false")),
    }
}

fn count(name: &str, value: &Value) -> Result<u64, Failure> {
    let number = match value {
        Value::Null => Some(0),
        Value::String(text) if text.is_empty() => Some(0),
        Value::String(text) => text.parse().ok(),
        other => other.as_u64(),
    };
    number.ok_or_else(|| wrong(name, value, "a whole number; 0 is no limit"))
}

fn rights(value: &Value) -> Result<Permission, Failure> {
    match value.as_str().or_else(|| value.is_null().then_some("")) {
        Some("" | "none") => Ok(Permission::Unspecified),
        Some("r") => Ok(Permission::Read),
        Some("rw") => Ok(Permission::ReadWrite),
        _ => Err(wrong(DEFAULT_RIGHTS, value, "r, rw or empty")),
    }
}

fn message(
    view: &SystemView,
    record: &WorkspaceRecord,
    editable: bool,
) -> Result<WorkspaceMessage, Failure> {
    let mut root_uuids = Vec::with_capacity(record.roots.len());
    let mut root_datasources = Vec::new();
    for root in &record.roots {
        let entry = EntryId::try_from(root.entry.as_ref()).unwrap_or_default();
        let datasource =
            view.whole_datasource(skep_placement::ids::DatasourceId(root.datasource))?;
        let datasource = datasource.map(|record| record.name).unwrap_or_default();
        root_uuids.push(if entry == EntryId::ROOT {
            format!("{DATASOURCE_ROOT}{datasource}")
        } else {
            entry.to_string()
        });
        root_datasources.extend(editable.then_some(datasource));
    }
    let named_roots = record.roots.iter().filter(|_| editable);
    Ok(WorkspaceMessage {
        uuid: RecordId::try_from(record.id.as_ref()).unwrap_or_default().to_string(),
        slug: record.slug.clone(),
        label: record.label.clone(),
        description: record.description.clone(),
        scope: match record.scope() {
            WorkspaceScope::Room => "ROOM",
            WorkspaceScope::Link => "LINK",
            WorkspaceScope::Admin | WorkspaceScope::Unspecified => "ADMIN",
        },
        last_updated: i32::try_from(seconds(record.changed_at)).unwrap_or(i32::MAX),
        revision: record.changed_at.to_string(),
        attributes: attributes_text(record),
        root_uuids,
        root_names: named_roots.map(|root| root.name.clone()).collect(),
        root_datasources,
        policies_context_editable: editable,
        notice: None,
    })
}

fn attributes_text(record: &WorkspaceRecord) -> String {
    let kept = record
        .attributes
        .iter()
        .map(|(name, text)| (name.clone(), serde_json::from_str(text).unwrap_or(Value::Null)));
    let mut shown: BTreeMap<String, Value> = kept.collect();
    let rights = rights_text(record.default_permission());
    shown.insert(DEFAULT_RIGHTS.to_owned(), rights.into());
    shown.insert(SKIP_RECYCLE.to_owned(), record.skip_recycle.into());
    for (name, number) in [(QUOTA, record.quota_bytes), (QUOTA_ENTRIES, record.quota_entries)] {
        if number != 0 {
            shown.insert(name.to_owned(), number.to_string().into());
        }
    }
    serde_json::to_string(&shown).unwrap_or_default()
}

/// Formats the default rights of a workspace.
pub(super) fn rights_text(permission: Permission) -> &'static str {
    match permission {
        Permission::Unspecified => "",
        Permission::Read => "r",
        Permission::ReadWrite => "rw",
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Permission, WorkspaceRecord};

    use super::{PutWorkspaceRequest, attributes, attributes_text, root_folders};
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn attributes_are_read_as_clients_write_them() {
        let text = r#"{"SKIP_RECYCLE":"true","QUOTA":"1000","QUOTA_ENTRIES":7,
            "DEFAULT_RIGHTS":"r","META_LAYOUT":"grid","OLD":null}"#;
        let change = attributes(text).expect("good");
        assert_eq!(
            (change.skip_recycle, change.quota_bytes, change.quota_entries),
            (Some(true), Some(1_000), Some(7))
        );
        assert_eq!(change.default_permission, Some(Permission::Read));
        assert_eq!(change.attributes.get("META_LAYOUT").map(String::as_str), Some("\"grid\""));
        assert_eq!(
            change.attributes.get("OLD").map(String::as_str),
            Some(""),
            "null removes the key"
        );
        assert_eq!(attributes("").expect("nothing").quota_bytes, None);
        for bad in
            ["[]", "{", r#"{"QUOTA":-1}"#, r#"{"SKIP_RECYCLE":7}"#, r#"{"DEFAULT_RIGHTS":"x"}"#]
        {
            let failure = attributes(bad).expect_err("refused");
            assert!(
                failure.code == ErrorCode::BadRequest && failure.detail.starts_with("Attributes"),
                "{failure}"
            );
        }
    }

    #[test]
    fn attributes_round_trip() {
        let record =
            WorkspaceRecord { quota_bytes: 5, skip_recycle: true, ..WorkspaceRecord::default() };
        let change = attributes(&attributes_text(&record)).expect("good");
        assert_eq!(
            (change.skip_recycle, change.quota_bytes, change.quota_entries),
            (Some(true), Some(5), None)
        );
    }

    #[test]
    fn roots_are_named_by_path_or_by_datasource() {
        let json = r#"{"RootUUIDs":["DATASOURCE:one"],"RootNodes":{"x":{"Path":"two/a/b"}}}"#;
        let sent: PutWorkspaceRequest = serde_json::from_str(json).expect("read");
        let folders = root_folders(&sent).expect("valid paths").into_iter();
        let paths: Vec<String> = folders.map(|root| root.datasource + &root.folder).collect();
        assert_eq!(paths, ["two/a/b", "one/"]);
    }
}
