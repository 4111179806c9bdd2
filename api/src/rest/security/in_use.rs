//! Refuses a change of a policy group that would leave a grant without any rule that allows.
//!
//! The gateway checks this, because old logs contain such changes.

use skep_metadata::state::people::RoleHolder;
use skep_metadata::state::rights::gate::{Person, Rules};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::PolicyGroupRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::service::access::example_policies::made_up_values;
use crate::service::people::identity::record_id;

const NAMED_MAX: usize = 10;

/// Checks the group that would replace the stored one. A deletion leaves a group without rules.
pub(super) fn check(view: &SystemView, draft: &PolicyGroupRecord) -> Result<(), Failure> {
    let before = Rules::of(view)?;
    if !before.allow_on_grant(&draft.uuid, None) {
        return Ok(());
    }
    let after = Rules::with_draft(view, draft)?;
    let mut grants = Vec::new();
    for workspace in view.admin_workspaces()? {
        let all = view.grants_on(record_id(&workspace.id))?;
        for grant in all.iter().filter(|grant| grant.policy_group == draft.uuid) {
            let Some(holder) = view.role_holder(record_id(&grant.user))? else { continue };
            let person = match &holder {
                RoleHolder::User(user) => Some(Person::of_user(view, user)?),
                RoleHolder::Group(_) | RoleHolder::Role(_) => None,
            };
            if before.allow_on_grant(&draft.uuid, person.as_ref())
                && !after.allow_on_grant(&draft.uuid, person.as_ref())
            {
                grants.push(format!("{} ({})", holder.label(), workspace.label));
            }
        }
    }
    if grants.is_empty() {
        return Ok(());
    }
    if grants.len() > NAMED_MAX {
        grants.truncate(NAMED_MAX);
        grants.push("…".to_owned());
    }
    let grants = grants.join(", ");
    let why = match made_up_values(&draft.uuid).filter(|_| draft.rules.is_empty()) {
        Some(values) => format!(
            "after a reset, this policy would mean {values} for these: {grants}; first give them \
             another policy, or none"
        ),
        None => format!(
            "without this rule, these would lose their access: {grants}; first give them another \
             policy, or none"
        ),
    };
    Err(Failure::new(ErrorCode::Conflict, why))
}
