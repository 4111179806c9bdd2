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
use skep_ports::error_code::Failure;

use super::files::namespaces::policy_of;
use super::messages::PolicyMessage;
use crate::service::people::malformed;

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
