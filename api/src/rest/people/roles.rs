//! `/a/role/{Uuid}` and `/a/skep/team/{Uuid}/members`: one role or team.

use axum::extract::Path;
use serde::Deserialize;
use skep_metadata::state::people::profile_named;
use skep_metadata::wire::meta::v1::UserProfile;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::duty_name::DutyName;
use super::messages::RoleMessage;
use super::{policies_of, role_id};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::messages::PolicyMessage;
use crate::service::people::roles::{self, RoleForm, TeamChange};
use crate::service::people::{Viewer, malformed};
use crate::service::revision::{check_fixed, fixed_text};

/// The fields to set on a role or team. Those that are absent stay unchanged.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PutRoleRequest {
    /// The id, which cannot change.
    #[schema(value_type = Option<String>)]
    uuid: serde_json::Value,
    /// The revision that was read. If it is outdated, the change is refused.
    revision: String,
    /// The name.
    label: Option<String>,
    /// Creates a team, which the caller owns.
    is_team: Option<bool>,
    /// The profiles whose users have the role automatically.
    auto_applies: Option<Vec<String>>,
    /// The duties of the internal users who have the role. This is a Skep extension.
    duties: Option<Vec<DutyName>>,
    /// Makes the role count after a user's own role.
    force_override: Option<bool>,
    /// Lets the role's members see only each other. This is a Skep extension.
    keep_apart: Option<bool>,
    /// Lets the role's members see everybody, unless they are kept apart. It is the only field of
    /// `ROOT_GROUP` that can change. This is a Skep extension.
    sees_everybody: Option<bool>,
    /// The rules of its visibility.
    policies: Option<Vec<PolicyMessage>>,
}

/// A change to the members of a team.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct TeamMembersRequest {
    /// The ids or logins of the users to add.
    #[serde(alias = "add")]
    add: Vec<String>,
    /// The ids or logins of the users to remove.
    #[serde(alias = "remove")]
    remove: Vec<String>,
}

/// Returns a role, a team, or the role of a user or user group.
#[utoipa::path(
    get, path = "/a/role/{Uuid}", tag = "roles",
    params(("Uuid" = String, Path, description = "the role's id")),
    responses((status = 200, body = RoleMessage), (status = 404, body = RestError))
)]
pub(crate) async fn get_role(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let viewer = Viewer::calling(&request.caller().await?)?;
    Ok(answer(RoleMessage::of(&viewer, &roles::visible(&viewer, role_id(&uuid)?)?)))
}

/// Creates or changes a role or a team. Only administrators can create roles.
#[utoipa::path(
    put, path = "/a/role/{Uuid}", tag = "roles", request_body = PutRoleRequest,
    params(("Uuid" = String, Path, description = "the role's id, or a new random UUID")),
    responses((status = 200, body = RoleMessage), (status = 403, body = RestError))
)]
pub(crate) async fn put_role(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutRoleRequest = request.exact_json()?;
    let id = role_id(&uuid)?;
    let other = fixed_text(&sent.uuid);
    if !other.is_empty()
        && role_id(&other).ok() != Some(id)
        && Viewer::calling(&caller)?.holder(id)?.is_some()
    {
        check_fixed("Uuid", (&uuid, &other), "a role keeps its id")?;
    }
    let form = RoleForm {
        id,
        revision: sent.revision,
        label: sent.label,
        is_team: sent.is_team,
        auto_applies: sent.auto_applies.as_deref().map(profiles).transpose()?,
        duties: sent.duties.map(|names| names.into_iter().map(Into::into).collect()),
        force_override: sent.force_override,
        keep_apart: sent.keep_apart,
        sees_everybody: sent.sees_everybody,
        policies: sent.policies.as_deref().map(policies_of).transpose()?,
    };
    Ok(answer(changed(&roles::save(&caller, &form).await?, form.id)?))
}

/// Deletes a role or a team with its grants. Refused while it denies something.
#[utoipa::path(
    delete, path = "/a/role/{Uuid}", tag = "roles",
    params(("Uuid" = String, Path, description = "the role's id")),
    responses((status = 200, body = RoleMessage), (status = 409, body = RestError))
)]
pub(crate) async fn delete_role(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let viewer = Viewer::calling(&caller)?;
    let role = roles::visible(&viewer, role_id(&uuid)?)?;
    roles::delete(&caller, role.id()).await?;
    Ok(answer(RoleMessage::of(&viewer, &role)))
}

/// Adds users to a team or role, and removes others. Members of a team can remove themselves.
#[utoipa::path(
    patch, path = "/a/skep/team/{Uuid}/members", tag = "roles", request_body = TeamMembersRequest,
    params(("Uuid" = String, Path, description = "the team's id")),
    responses((status = 200, body = RoleMessage), (status = 403, body = RestError))
)]
pub(crate) async fn change_team(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let TeamMembersRequest { add, remove } = request.exact_json()?;
    let change = TeamChange { team: role_id(&uuid)?, add, remove };
    Ok(answer(changed(&roles::change_members(&caller, &change).await?, change.team)?))
}

/// Shows a role to the viewer who has just changed it, even if that change hides it.
fn changed(viewer: &Viewer, id: RecordId) -> Result<RoleMessage, Failure> {
    let holder = viewer.view.role_holder(id)?.ok_or_else(|| Failure::not_found("the role"))?;
    Ok(RoleMessage::of(viewer, &holder))
}

fn profiles(names: &[String]) -> Result<Vec<UserProfile>, Failure> {
    let unknown = |name| malformed(format!("AutoApplies: {name:?} is not a profile"));
    names.iter().map(|name| profile_named(name).ok_or_else(|| unknown(name))).collect()
}
