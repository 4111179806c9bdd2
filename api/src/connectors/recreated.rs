//! Finds the roles of groups that were deleted, and created again under the same full name.
//!
//! Invariant: the name is only a guess that the group is the same, so it passes on restrictions,
//! but gives nobody access that they did not have.

use std::collections::BTreeMap;

use skep_ports::error_code::Failure;

use super::accounts::ConnectorAccounts;
use super::person::OutsidePerson;
use super::statement::RoleKeys;
use crate::service::people::identity::record_id;

/// The roles of a directory, by the full name that their group last had.
pub(super) struct RolesByGroup(BTreeMap<String, RoleKeys>);

impl RolesByGroup {
    pub(super) fn of(accounts: &ConnectorAccounts<'_>) -> Result<Self, Failure> {
        let mut roles: BTreeMap<String, RoleKeys> = BTreeMap::new();
        // A provider's groups have no id besides their name.
        if accounts.connector.settings.is_directory() {
            for (id, key) in accounts.view.group_role_keys(&accounts.connector.record.name)? {
                let role = accounts.view.role(record_id(&id))?;
                if let Some(role) = role.filter(|_| key.starts_with("group:")) {
                    roles.entry(role.connector_group).or_default().insert(id, key);
                }
            }
        }
        Ok(Self(roles))
    }

    /// Returns the roles of other groups that had the full name of one of this person's groups.
    pub(super) fn former(&self, person: &OutsidePerson) -> RoleKeys {
        let mut former = RoleKeys::new();
        for group in &person.groups {
            let (own_key, role) = group.own_role();
            let namesakes = self.0.get(&role.full_name).cloned().unwrap_or_default();
            former.extend(namesakes.into_iter().filter(|(_, key)| *key != own_key));
        }
        former
    }
}
