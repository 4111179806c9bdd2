//! The calls for users, user groups, roles, teams and the address book, and the wire form of
//! resource policies.

pub(crate) mod accounts;
pub(crate) mod contacts;
pub(crate) mod duty_name;
pub(crate) mod import;
mod messages;
pub(crate) mod roles;
pub(crate) mod search;
pub(crate) mod summary;
pub(crate) mod sync_layout;

use skep_metadata::state::people::parse_role;
use skep_metadata::state::resource_policy::Visibility;
use skep_metadata::wire::meta::v1::ResourcePolicy;
use skep_placement::ids::RecordId;

use super::files::namespaces::policy_of;
use super::messages::PolicyMessage;
use super::users;
use crate::error_code::Failure;
use crate::exchange::route_table::{RouteTable, get, post, put};
use crate::service::people::malformed;

pub(crate) fn routes() -> RouteTable {
    RouteTable::new()
        .route("/user", post(search::search_users))
        .route(
            "/user/{*login}",
            get(accounts::get_user).put(accounts::put_user).delete(users::delete),
        )
        .route("/user/roles/{login}", put(accounts::put_user_roles))
        .route("/skep/user/{login}/summary", get(summary::summary))
        .route(
            "/skep/user/{login}/sync-layout",
            get(sync_layout::get_sync_layout).put(sync_layout::put_sync_layout),
        )
        .route("/skep/people/check-import", post(import::check_import))
        .route("/role", post(search::search_roles))
        .route("/role/{uuid}", get(roles::get_role).put(roles::put_role).delete(roles::delete_role))
        .route("/skep/team/{uuid}/members", get(contacts::team_members).patch(roles::change_team))
        .route("/skep/contacts", get(contacts::list_contacts))
        .route("/graph/relation/{user}", get(contacts::relation))
}

/// Returns the policy rows (access rules) that are in force for an object.
pub(crate) fn policies_json(resource: &str, object: &Visibility) -> Vec<PolicyMessage> {
    let message = |row: &ResourcePolicy| PolicyMessage {
        resource: resource.to_owned(),
        action: row.action.clone(),
        subject: row.subject.clone(),
        effect: if row.allow { "allow" } else { "deny" }.to_owned(),
        locked: object.is_locked(row),
        json_conditions: row.conditions_json.clone(),
    };
    object.rows.iter().map(message).collect()
}

/// Parses the rows that a client sent. Rows marked as locked are dropped: the server computed them,
/// and they may name someone who is no longer a member or the owner.
pub(crate) fn policies_of(sent: &[PolicyMessage]) -> Result<Vec<ResourcePolicy>, Failure> {
    sent.iter().filter(|row| !row.locked).map(policy_of).collect()
}

fn role_id(text: &str) -> Result<RecordId, Failure> {
    parse_role(text).ok_or_else(|| malformed(format!("Uuid: {text:?} is not a UUID")))
}
