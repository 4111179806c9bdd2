//! `/a/user/{Login}` and `/a/user/roles/{Login}`: one user or user group.

use std::collections::BTreeMap;

use axum::extract::Path;
use serde::{Deserialize, Serialize};
use skep_metadata::state::name::folded_login;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::messages::UserMessage;
use super::{policies_of, role_id};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::messages::PolicyMessage;
use crate::service::people::groups::{self, GroupForm};
use crate::service::people::identity::by_login;
use crate::service::people::users::{self, UserForm};
use crate::service::people::{Viewer, attributes, malformed, roles};
use crate::service::revision::{check_fixed, fixed_text};

/// The fields to set on a user or user group. Those that are absent stay unchanged.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PutUserRequest {
    /// The id. Only administrators choose the id of something new.
    uuid: String,
    /// The login, which cannot change.
    #[schema(value_type = Option<String>)]
    login: serde_json::Value,
    /// The path of the user group that contains it.
    group_path: String,
    /// Creates or renames a user group.
    is_group: bool,
    /// The name of the user group.
    group_label: String,
    /// Lets the members of a user group see only each other. This is a Skep extension.
    keep_apart: Option<bool>,
    /// Lets the members of a user group see everybody, unless they are kept apart. This is a Skep
    /// extension.
    sees_everybody: Option<bool>,
    /// `displayName`, `avatar`, `parameter:core.conf:lang`, `email`, `profile`, `locks`,
    /// `skep:quota_bytes`, `skep:quota_entries`. An outdated `skep:revision` is refused.
    attributes: Option<BTreeMap<String, String>>,
    /// A new password.
    password: String,
    /// The current password. Required to change one's own password or email address.
    old_password: String,
    /// One's own address, to confirm it for password resets. This Skep extension needs
    /// `OldPassword`.
    confirm_email: String,
    /// The roles in their order, and the teams.
    roles: Option<Vec<RoleReference>>,
    /// The rules of its visibility.
    policies: Option<Vec<PolicyMessage>>,
    /// Refuses the request if the name is taken. This is a Skep extension.
    create_only: bool,
}

/// A role in a request.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RoleReference {
    /// The id of the role or team.
    uuid: String,
}

/// Returns a user whom the caller may see.
#[utoipa::path(
    get, path = "/a/user/{Login}", tag = "users",
    params(("Login" = String, Path, description = "the user's login or id")),
    responses((status = 200, body = UserMessage), (status = 404, body = RestError))
)]
pub(crate) async fn get_user(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let viewer = Viewer::calling(&request.caller().await?)?;
    Ok(answer(UserMessage::of_user(&viewer, &viewer.user_named(&login)?)?))
}

/// Creates or changes a user or a user group.
///
/// Standard users can create external users. If the caller may not set one of the fields that
/// differ, nothing is changed.
#[utoipa::path(
    put, path = "/a/user/{Login}", tag = "users", request_body = PutUserRequest,
    params(("Login" = String, Path, description = "the user's login, or the name of the group")),
    responses((status = 200, body = UserMessage), (status = 403, body = RestError))
)]
pub(crate) async fn put_user(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutUserRequest = request.exact_json()?;
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    let id = given(sent.uuid).as_deref().map(role_id).transpose()?;
    let policies = sent.policies.as_deref().map(policies_of).transpose()?;
    let mut attributes = sent.attributes.unwrap_or_default();
    if sent.is_group {
        let form = GroupForm {
            id,
            parent_path: sent.group_path,
            name: given(sent.group_label).unwrap_or(login),
            label: attributes.remove(attributes::DISPLAY_NAME),
            keep_apart: sent.keep_apart,
            sees_everybody: sent.sees_everybody,
            policies,
            create_only: sent.create_only,
        };
        let (viewer, group) = groups::save(&caller, &form).await?;
        return Ok(answer(UserMessage::of_group(&viewer, &group)?));
    }
    if sent.keep_apart == Some(true) {
        return Err(malformed("KeepApart: set it on a user group or a role").into());
    }
    if sent.sees_everybody == Some(true) {
        return Err(malformed("SeesEverybody: set it on a user group or a role").into());
    }
    if let Some(user) = Viewer::calling(&caller)?.user_by_login(&login)? {
        check_login(&user.login, &sent.login)?;
    }
    let form = UserForm {
        login,
        id,
        group_path: given(sent.group_path),
        attributes,
        password: given(sent.password).map(Secret::new),
        old_password: given(sent.old_password).map(Secret::new),
        confirm_email: given(sent.confirm_email),
        roles: sent.roles.as_deref().map(role_ids).transpose()?,
        policies,
        create_only: sent.create_only,
    };
    let viewer = users::save(&caller, &form).await?;
    Ok(answer(UserMessage::of_user(&viewer, &by_login(&viewer.view, &form.login)?)?))
}

/// Replaces the roles and teams of a user.
///
/// From anybody but an administrator, it changes only the teams that the caller may change.
#[utoipa::path(
    put, path = "/a/user/roles/{Login}", tag = "users", request_body = PutUserRequest,
    params(("Login" = String, Path, description = "the user's login")),
    responses((status = 200, body = UserMessage), (status = 404, body = RestError))
)]
pub(crate) async fn put_user_roles(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutUserRequest = request.exact_json()?;
    let login = Viewer::calling(&caller)?.user_named(&name)?.login;
    check_login(&login, &sent.login)?;
    let listed = sent.roles.ok_or_else(|| malformed("Roles: send a list, which may be empty"))?;
    let form = roles::RolesForm {
        roles: role_ids(&listed)?,
        id: Some(sent.uuid.as_str()).filter(|id| !id.is_empty()).map(role_id).transpose()?,
        revision: sent.attributes.unwrap_or_default().remove(attributes::REVISION),
    };
    let viewer = roles::replace(&caller, &name, &form).await?;
    Ok(answer(UserMessage::of_user(&viewer, &by_login(&viewer.view, &login)?)?))
}

fn check_login(stored: &str, sent: &serde_json::Value) -> Result<(), Failure> {
    let sent = folded_login(&fixed_text(sent));
    check_fixed("Login", (&folded_login(stored), &sent), "an account keeps its login")
}

fn role_ids(sent: &[RoleReference]) -> Result<Vec<RecordId>, Failure> {
    if sent.len() > limits::ROLES_SENT {
        return Err(malformed(format!("Roles: send at most {}", limits::ROLES_SENT)));
    }
    sent.iter().map(|role| role_id(&role.uuid)).collect()
}
