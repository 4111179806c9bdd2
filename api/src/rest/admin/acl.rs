//! `/a/acl`: administrators search, add and delete rights and denials.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_metadata::state::people::{parse_role, role_text};
use skep_metadata::state::rights::DENIALS;
use skep_placement::chunk::FileHasher;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::exchange::digest::hex;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number};
use crate::limits;
use crate::service::access::acl::{NewAclRow, admin_workspace};
use crate::service::access::acl_rows::{AclAction, AclFilter, AclRow};
use crate::service::access::closed_names::closed_paths;

/// One action of one role at one entry. Unknown fields are refused, because a misspelt one would
/// widen a grant or a deletion.
#[derive(Debug, Default, PartialEq, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = idmACL)]
pub(crate) struct AclMessage {
    /// A hash of the other fields.
    #[serde(rename = "ID")]
    id: String,
    /// The right, denial or setting.
    #[serde(rename = "Action")]
    action: AclActionMessage,
    /// Only when adding, instead of `Action`: `read`, `write` and `policy`, which are set in one
    /// step. If they give a right and name no policy, the entry loses its policy.
    #[serde(rename = "Actions", skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    actions: Vec<AclActionMessage>,
    /// The id of a user, user group or role, or `ROOT_GROUP`.
    #[serde(rename = "RoleID")]
    role: String,
    /// The workspace. A denial has none, because it applies in all of them.
    #[serde(rename = "WorkspaceID")]
    workspace: String,
    /// The id of an entry, or `DATASOURCE:name`. A new row without one applies at all roots.
    #[serde(rename = "NodeID")]
    node: String,
    /// Only when adding: takes a row that withholds reading from a single file, although the copies
    /// that programs write beside that file stay open.
    #[serde(rename = "EvenOnFile", skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    even_on_file: bool,
}

/// A right, a denial or a setting.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = idmACLAction)]
pub(crate) struct AclActionMessage {
    /// `read`, `write`, `deny`, `policy`, `quota`, `workspace-path` or `recycle_root`.
    pub(crate) name: String,
    /// `1`, or `0` to withhold a right; the Uuid of a policy group; or a number of bytes.
    pub(crate) value: String,
}

/// A search for rows.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restSearchACLRequest)]
pub(crate) struct SearchAclRequest {
    /// The tests. Without any, all rows are found.
    queries: Option<Vec<AclQuery>>,
    /// `OR` (the default) or `AND`.
    operation: String,
    /// The number of rows to skip.
    #[serde(deserialize_with = "number")]
    offset: i64,
    /// The maximum number of rows, or 0 for as many as fit into one answer.
    #[serde(deserialize_with = "number")]
    limit: i64,
    /// Returns only `Total`.
    count_only: bool,
    /// Also returns `DeletedPaths`.
    with_deleted_paths: bool,
}

/// A test of rows. An empty list matches anything.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default)]
#[schema(as = idmACLSingleQuery)]
pub(crate) struct AclQuery {
    /// The actions to find.
    #[serde(rename = "Actions")]
    actions: Option<Vec<AclActionMessage>>,
    /// The roles to find.
    #[serde(rename = "RoleIDs")]
    roles: Option<Vec<String>>,
    /// The workspaces to find.
    #[serde(rename = "WorkspaceIDs")]
    workspaces: Option<Vec<String>>,
    /// The entries to find.
    #[serde(rename = "NodeIDs")]
    nodes: Option<Vec<String>>,
    /// Inverts the test.
    not: bool,
}

/// A page of rows.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = restACLCollection)]
pub(crate) struct AclCollection {
    /// The rows of the page.
    #[serde(rename = "ACLs")]
    rows: Vec<AclMessage>,
    /// The number of all matching rows.
    #[serde(rename = "Total")]
    total: usize,
    /// The paths from which the entries of these rows were deleted, and at which the rows still
    /// apply. Only those in folders that the caller can open are listed.
    #[serde(rename = "DeletedPaths", skip_serializing_if = "Option::is_none")]
    deleted_paths: Option<Vec<DeletedPath>>,
}

/// A path that passes on the restrictions of a deleted entry.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct DeletedPath {
    /// The entry, as the rows name it.
    #[serde(rename = "NodeID")]
    node: String,
    /// The path, starting with the slug of a workspace.
    #[serde(rename = "Path")]
    path: String,
}

/// The result of deleting rows.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restDeleteResponse)]
pub(crate) struct DeletedRows {
    /// Always true, because failures are returned as errors.
    success: bool,
    /// The number of deleted rows.
    num_rows: String,
}

/// Searches rights and denials. The rows of a cell are found by its id or by a member.
#[utoipa::path(
    post, path = "/a/acl", tag = "rights", request_body = SearchAclRequest,
    responses((status = 200, body = AclCollection), (status = 403, body = RestError))
)]
pub(crate) async fn search_acl(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: SearchAclRequest = request.json()?;
    let filters = bounded("Queries", sent.queries)?.into_iter().map(AclQuery::into_filter);
    let filters = filters.collect::<Result<Vec<_>, Failure>>()?;
    let needs_all = match sent.operation.as_str() {
        "" | "OR" => filters.is_empty(),
        "AND" => true,
        _ => return Err(bad("Operation: must be OR or AND").into()),
    };
    let (Ok(offset), Ok(limit)) = (usize::try_from(sent.offset), usize::try_from(sent.limit))
    else {
        return Err(bad("Offset and Limit must not be negative").into());
    };
    let limit = if limit == 0 { limits::ACL_ROWS } else { limit.min(limits::ACL_ROWS) };
    let mut found = AclCollection::default();
    caller.service().visit_acl(proof, caller.view(), &filters, |row| {
        let holds = |filter: &AclFilter| filter.matches(&row);
        let is_match =
            if needs_all { filters.iter().all(holds) } else { filters.iter().any(holds) };
        if is_match && !sent.count_only && found.total >= offset && found.rows.len() < limit {
            found.rows.push(AclMessage::of(&row));
        }
        found.total += usize::from(is_match);
    })?;
    if sent.with_deleted_paths {
        let entries = found.rows.iter().filter_map(|row| row.node.parse().ok()).collect();
        let paths = Box::pin(closed_paths(&caller, &entries)).await?.into_iter();
        let paths = paths.map(|(node, path)| DeletedPath { node: node.to_string(), path });
        found.deleted_paths = Some(paths.collect());
    }
    Ok(answer(found))
}

/// Adds a right, a policy or a quota in an admin workspace, or a denial.
#[utoipa::path(
    put, path = "/a/acl", tag = "rights", request_body = AclMessage,
    responses((status = 200, body = AclMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_acl(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: AclMessage = request.exact_json()?;
    let together = bounded("Actions", Some(sent.actions.clone()))?;
    let together = together.iter().map(action_of).collect::<Result<Vec<_>, _>>()?;
    let is_of_grant =
        |it: &(AclAction, String)| !matches!(it.0, AclAction::Deny | AclAction::Quota);
    let (action, value) = match together.last() {
        None => action_of(&sent.action)?,
        Some(last) if sent.action.name.is_empty() && together.iter().all(is_of_grant) => {
            last.clone()
        }
        Some(_) => return Err(bad("Actions: send read, write and policy, and no Action").into()),
    };
    let workspace = ids("WorkspaceID", given(&sent.workspace))?.pop_first();
    let role =
        ids("RoleID", given(&sent.role))?.pop_first().ok_or_else(|| bad("RoleID: name a role"))?;
    let AclMessage { node, even_on_file, .. } = sent;
    let new = NewAclRow { role, workspace, node, action, value, together, even_on_file };
    let row = caller.service().put_acl(proof, caller.view(), new, caller.context()).await?;
    Ok(answer(AclMessage::of(&row)))
}

fn action_of(sent: &AclActionMessage) -> Result<(AclAction, String), Failure> {
    let (action, value) = match (sent.name.as_str(), sent.value.as_str()) {
        ("read", value @ ("0" | "1")) => (AclAction::Read, value),
        ("write", value @ ("0" | "1")) => (AclAction::Write, value),
        ("deny", "1") => (AclAction::Deny, "1"),
        ("policy", value) if !value.is_empty() => (AclAction::Policy, value),
        ("quota", value) => (AclAction::Quota, value),
        _ => {
            let why = "Action: send read or write with the Value 1 or 0, deny with 1, policy with \
                       the Uuid of a policy group, or quota with a number of bytes";
            return Err(bad(why));
        }
    };
    Ok((action, value.to_owned()))
}

/// Deletes the denials, and the rights in admin workspaces, that match all given fields.
#[utoipa::path(
    post, path = "/a/acl/bulk/delete", tag = "rights", request_body = AclMessage,
    responses((status = 200, body = DeletedRows), (status = 400, body = RestError))
)]
pub(crate) async fn delete_acl(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    // `EvenOnFile` selects no row, so by itself it must not pass as a filter.
    let sent = AclMessage { even_on_file: false, ..request.exact_json()? };
    if sent == AclMessage::default() {
        return Err(bad("name at least one of ID, Action, RoleID, WorkspaceID and NodeID").into());
    }
    if !sent.actions.is_empty() {
        return Err(bad("Actions: a deletion takes one Action").into());
    }
    if !matches!(sent.action.name.as_str(), "" | "read" | "write" | "deny" | "policy") {
        return Err(bad("Action: only read, write, deny and policy can be deleted").into());
    }
    let query = AclQuery {
        actions: (sent.action != AclActionMessage::default()).then(|| vec![sent.action.clone()]),
        roles: given(&sent.role),
        workspaces: given(&sent.workspace),
        nodes: given(&sent.node),
        not: false,
    };
    let filter = query.into_filter()?;
    for workspace in &filter.workspaces {
        admin_workspace(caller.view(), *workspace)?;
    }
    let matches = |row: &AclRow| {
        filter.matches(row) && (sent.id.is_empty() || AclMessage::of(row).id == sent.id)
    };
    let named = sent.node.parse().ok();
    let count = caller.service().delete_acl(proof, named, matches, caller.context()).await?;
    Ok(answer(DeletedRows { success: true, num_rows: count.to_string() }))
}

impl AclMessage {
    fn of(row: &AclRow) -> Self {
        let role = row.role.map(role_text).unwrap_or_default();
        let workspace =
            if row.workspace == DENIALS { String::new() } else { row.workspace.to_string() };
        let action =
            AclActionMessage { name: row.action.name().to_owned(), value: row.value.clone() };
        let mut hasher = FileHasher::new();
        hasher.update(format!("{role}/{workspace}/{}/{}", row.node, action.name).as_bytes());
        Self {
            id: hex(&hasher.hash()[..16]),
            action,
            actions: Vec::new(),
            role,
            workspace,
            node: row.node.clone(),
            even_on_file: false,
        }
    }
}

impl AclQuery {
    fn into_filter(self) -> Result<AclFilter, Failure> {
        let actions = bounded("Actions", self.actions)?.into_iter();
        Ok(AclFilter {
            roles: ids("RoleID", self.roles)?,
            workspaces: ids("WorkspaceID", self.workspaces)?,
            nodes: self.nodes.into_iter().flatten().collect(),
            actions: actions.map(|action| (action.name, action.value)).collect(),
            negated: self.not,
        })
    }
}

fn given(text: &str) -> Option<Vec<String>> {
    (!text.is_empty()).then(|| vec![text.to_owned()])
}

fn ids(field: &str, texts: Option<Vec<String>>) -> Result<BTreeSet<RecordId>, Failure> {
    let id = |text: String| parse_role(&text).ok_or_else(|| bad("expected a UUID").at(field));
    texts.into_iter().flatten().map(id).collect()
}

fn bounded<T>(field: &str, items: Option<Vec<T>>) -> Result<Vec<T>, Failure> {
    let items = items.unwrap_or_default();
    if items.len() > limits::ACL_QUERIES {
        return Err(bad(&format!("{field}: send at most {}", limits::ACL_QUERIES)));
    }
    Ok(items)
}

fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
