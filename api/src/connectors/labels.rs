//! Labels the roles that stand for groups.
//!
//! Invariants: a group never gives its role the twin of another role's label, and never replaces a
//! label that an administrator chose.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{Actor, ConfirmPerson, PutRole, RoleRecord, identity_command};
use skep_ports::error_code::{ErrorCode, Failure};

use super::accounts::ConnectorAccounts;
use super::person::OutsidePerson;
use crate::limits;
use crate::service::people::names::folded;

/// The ids of the roles with each folded label. A role that is yet to be made has its key instead.
type LabelHolders = BTreeMap<String, BTreeSet<Bytes>>;

/// The labels of all roles.
pub(super) struct RoleLabels<'a> {
    accounts: &'a ConnectorAccounts<'a>,
    taken: Option<LabelHolders>,
}

impl<'a> RoleLabels<'a> {
    /// The labels are read only when they are needed, which a usual sign-in does not.
    pub(super) fn of(accounts: &'a ConnectorAccounts<'a>) -> Self {
        Self { accounts, taken: None }
    }

    /// Adds the connector's name to labels that are taken. Only a new role uses its label.
    pub(super) fn set_apart(&mut self, statement: &mut ConfirmPerson) -> Result<(), Failure> {
        for role in &mut statement.roles {
            let connector = &self.accounts.connector.record.name;
            if self.accounts.view.group_role(connector, &role.key)?.is_none() {
                role.label = self.free_label(&role.label, Bytes::from(role.key.clone()))?;
            }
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
            let fits = self.fits(&was.label, &wanted.label);
            let mut is = RoleRecord { connector_group: wanted.full_name, ..was.clone() };
            // No actor is named unless something visible changes.
            let mut actor = Actor::default();
            if fits && was.connector_label.is_empty() {
                // The role is older than that field.
                is.connector_label.clone_from(&was.label);
            } else if !fits && was.label == was.connector_label {
                is.label = self.free_label(&wanted.label, was.id.clone())?;
                is.connector_label.clone_from(&is.label);
                actor = accounts.actor();
            }
            if is == was {
                continue;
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

    /// Returns the first label for a group's name that no other role has, and reserves it.
    fn free_label(&mut self, name: &str, holder: Bytes) -> Result<String, Failure> {
        let mut label = name.to_owned();
        let mut number = 0;
        loop {
            let holders = self.taken()?.entry(folded(&label)).or_default();
            if holders.iter().all(|other| *other == holder) {
                holders.insert(holder);
                return Ok(label);
            }
            number += 1;
            label = self.apart(name, number);
        }
    }

    /// Adds the connector's name, and a number from the second such label on. No two are equal.
    fn apart(&self, name: &str, number: u32) -> String {
        let number = if number > 1 { format!(" {number}") } else { String::new() };
        let connector = &self.accounts.connector.record.name;
        let start = format!("{name} ({connector}");
        let room = limits::NAME_BYTES - number.len() - 1;
        format!("{}{number})", &start[..start.floor_char_boundary(room)])
    }

    /// Returns true if a label is one that [`Self::free_label`] may have made of a name.
    fn fits(&self, label: &str, name: &str) -> bool {
        let number = label.rsplit(' ').next().and_then(|it| it.strip_suffix(')')?.parse().ok());
        label == name
            || label == self.apart(name, 1)
            || label == self.apart(name, number.unwrap_or(1))
    }

    fn taken(&mut self) -> Result<&mut LabelHolders, Failure> {
        if self.taken.is_none() {
            let mut taken = LabelHolders::new();
            for role in self.accounts.view.each_role() {
                let role = role?;
                if !role.is_team {
                    taken.entry(folded(&role.label)).or_default().insert(role.id);
                }
            }
            self.taken = Some(taken);
        }
        Ok(self.taken.get_or_insert_default())
    }
}
