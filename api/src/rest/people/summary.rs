//! `/a/skep/user/{Login}/summary`: a user's storage and the order of their roles, for
//! administrators.

use axum::extract::Path;
use serde::Serialize;
use skep_metadata::state::people::{self, RoleHolder};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::UserRecord;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::people::identity::by_login;

/// The facts about a user that are not in the user's record.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct UserSummary {
    folders: Vec<PersonalFolder>,
    /// The groups, the roles and the user's own role, in the order in which they are merged.
    roles: Vec<MergedRole>,
}

/// A user's folder in a workspace that has one for each user.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct PersonalFolder {
    /// The label of the workspace.
    workspace: String,
    /// The size of the current versions, including those in the recycle bin.
    bytes: String,
    files: String,
    /// The lower of the user's and the workspace's quota. 0 means unlimited.
    quota_bytes: String,
}

/// One source of a user's rights.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct MergedRole {
    label: String,
    /// `group`, `role` or `person`.
    kind: &'static str,
}

/// Returns the size of a user's personal folders, and the order of the user's roles.
#[utoipa::path(
    get, path = "/a/skep/user/{Login}/summary", tag = "users", operation_id = "user_summary",
    params(("Login" = String, Path, description = "the user's login")),
    responses((status = 200, body = UserSummary), (status = 404, body = RestError))
)]
pub(crate) async fn summary(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (proof, view) = (caller.administer()?, caller.view());
    let user = by_login(view, &login)?;
    let homes = caller.service().home_sizes(proof, view, &user, caller.context()).await?;
    let folders = homes.into_iter().map(|(workspace, sums)| {
        let quotas = [user.quota_bytes, workspace.quota_bytes].into_iter();
        PersonalFolder {
            workspace: workspace.label,
            bytes: sums.bytes.to_string(),
            files: sums.files.to_string(),
            quota_bytes: quotas.filter(|bytes| *bytes != 0).min().unwrap_or(0).to_string(),
        }
    });
    Ok(answer(UserSummary { folders: folders.collect(), roles: merged_roles(view, &user)? }))
}

fn merged_roles(view: &SystemView, user: &UserRecord) -> Result<Vec<MergedRole>, Failure> {
    let mut roles = Vec::new();
    for id in view.roles_of(user)?.into_iter().filter(|id| *id != people::ROOT_GROUP) {
        roles.extend(view.role_holder(id)?.map(|holder| MergedRole {
            label: holder.label().to_owned(),
            kind: match holder {
                RoleHolder::User(_) => "person",
                RoleHolder::Role(_) => "role",
                RoleHolder::Group(_) => "group",
            },
        }));
    }
    Ok(roles)
}
