//! Labels the roles that stand for groups.
//!
//! Invariants: a group never gives its role the label of another role, and never replaces a label
//! that an administrator chose.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{Actor, ConfirmPerson, PutRole, RoleRecord, identity_command};
use skep_ports::error_code::{ErrorCode, Failure};

use super::accounts::ConnectorAccounts;
use super::person::{OutsidePerson, one_line};

/// The labels of all roles.
pub(super) struct RoleLabels<'a> {
    accounts: &'a ConnectorAccounts<'a>,
    /// The id of a role for each label in lowercase.
    taken: Option<BTreeMap<String, Bytes>>,
}

impl<'a> RoleLabels<'a> {
    /// The labels are read only when they are needed, which a usual sign-in does not.
    pub(super) fn of(accounts: &'a ConnectorAccounts<'a>) -> Self {
        Self { accounts, taken: None }
    }

    /// Adds the connector's name to labels that are taken. Only a new role uses its label.
    pub(super) fn set_apart(&mut self, statement: &mut ConfirmPerson) -> Result<(), Failure> {
        for role in &mut statement.roles {
            role.label = self.free_label(&role.label, &role.id)?;
        }
        Ok(())
    }

    /// Relabels the roles of these people's groups that have been renamed, and notes their names.
    pub(super) async fn follow(&mut self, people: &[OutsidePerson]) -> Result<(), Failure> {
        let accounts = self.accounts;
        let mut names = BTreeMap::new();
        for person in people {
            names.extend(person.groups.iter().map(|group| group.own_role()));
        }
        for (key, wanted) in names {
            let Some(was) = accounts.view.group_role(&accounts.connector.record.name, &key)? else {
                continue;
            };
            let fits = was.label == wanted.label || was.label == self.apart(&wanted.label);
            let mut is = RoleRecord { connector_group: wanted.full_name, ..was.clone() };
            // No actor is named unless something visible changes.
            let mut actor = Actor::default();
            if fits && was.connector_label.is_empty() {
                // The role is older than that field.
                is.connector_label.clone_from(&was.label);
            } else if !fits && was.label == was.connector_label {
                is.label = self.free_label(&wanted.label, &was.id)?;
                is.connector_label.clone_from(&is.label);
                actor = accounts.actor();
            }
            if is == was {
                continue;
            }
            if let Some(taken) = &mut self.taken {
                taken.insert(is.label.to_lowercase(), was.id.clone());
            }
            let changed_at_was = was.changed_at;
            let role = Some(is);
            let put = identity_command::What::PutRole(PutRole { role, changed_at_was });
            match accounts.propose(actor, put).await {
                Err(failure) if failure.code != ErrorCode::Conflict => return Err(failure),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }

    fn free_label(&mut self, name: &str, role: &Bytes) -> Result<String, Failure> {
        let is_taken = self.taken()?.get(&name.to_lowercase()).is_some_and(|other| other != role);
        Ok(if is_taken { self.apart(name) } else { name.to_owned() })
    }

    fn apart(&self, name: &str) -> String {
        one_line(&format!("{name} ({})", self.accounts.connector.record.name))
    }

    fn taken(&mut self) -> Result<&BTreeMap<String, Bytes>, Failure> {
        if self.taken.is_none() {
            let roles = self.accounts.view.each_role().collect::<Result<Vec<_>, _>>()?;
            let roles = roles.into_iter().filter(|role| !role.is_team);
            self.taken = Some(roles.map(|role| (role.label.to_lowercase(), role.id)).collect());
        }
        Ok(self.taken.get_or_insert_default())
    }
}
