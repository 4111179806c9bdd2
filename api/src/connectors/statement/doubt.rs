//! Keeps a person's restrictions when it is in doubt whether they have left a group. A provider's
//! groups have only names, so a renamed one looks like another. A directory may hide a group.
//!
//! Invariants:
//! - Only a role that the person holds is kept, so an administrator confirms by removing it.
//! - A role that also gives access is kept only for a reason, or people who leave a department
//!   would keep its files.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::KeptRole;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::Statement;
use crate::connectors::accounts::ConnectorAccounts;
use crate::connectors::person::OutsidePerson;
use crate::connectors::restrictions::{gives_access, has_rules};
use crate::service::id_bytes;
use crate::service::people::identity::record_id;

impl Statement {
    /// Keeps the roles that restrict the person and whose loss is in doubt, and marks them for the
    /// status.
    pub(super) fn keep_doubtful(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
    ) -> Result<(), Failure> {
        let view = accounts.view;
        let doubtful = self.doubtful(accounts, person)?;
        if doubtful.is_empty() {
            return Ok(());
        }
        let roles: BTreeSet<_> = doubtful.keys().copied().collect();
        let mut kept = self.restricting(accounts, &roles)?;
        // A circle restricts somebody who would be left in none.
        if circles(accounts, &(&self.certain(accounts)? | &kept))?.is_empty() {
            kept.extend(circles(accounts, &roles)?);
        }
        self.keep(accounts, &kept, &view.group_role_keys(&accounts.connector.record.name)?)?;
        if view.level()? >= Level::SIX {
            let marks = doubtful.into_iter().filter(|(role, _)| kept.contains(role));
            self.confirm.kept = marks.map(|(_, mark)| mark).collect();
        }
        Ok(())
    }

    /// Returns true if the stored marks are those of this statement.
    pub(super) fn has_current_marks(
        &self,
        accounts: &ConnectorAccounts<'_>,
        user: RecordId,
    ) -> Result<bool, Failure> {
        let mut stored = Vec::new();
        for role in self.given() {
            stored.extend(accounts.view.kept_role(role, user)?);
        }
        Ok(stored == self.confirm.kept)
    }

    /// Returns the lost roles that stay if they restrict the person, each with its mark.
    fn doubtful(
        &self,
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
    ) -> Result<BTreeMap<RecordId, KeptRole>, Failure> {
        let view = accounts.view;
        let is_provider = !accounts.connector.settings.is_directory();
        let mut doubtful = BTreeMap::new();
        let Some(user) = self.user.as_ref().filter(|_| is_provider || person.may_lack_groups)
        else {
            return Ok(doubtful);
        };
        let user = record_id(&user.id);
        let mut lost = &self.given() - &self.stated(accounts)?;
        let held = view.roles_given_to(user)?;
        lost.retain(|role| held.contains(role));
        let is_replaced = is_provider && !lost.is_empty() && self.brings_bare_role(accounts)?;
        for role in lost {
            let may_be_renamed =
                is_replaced || view.kept_role(role, user)?.is_some_and(|it| it.may_be_renamed);
            if may_be_renamed || person.may_lack_groups || !gives_access(view, role)? {
                doubtful.insert(role, KeptRole { role: id_bytes(role.0), may_be_renamed });
            }
        }
        Ok(doubtful)
    }

    /// Returns true if the person gets a role that no rule names, as after the rename of a group.
    fn brings_bare_role(&self, accounts: &ConnectorAccounts<'_>) -> Result<bool, Failure> {
        let given = self.given();
        for role in &self.confirm.roles {
            let known = accounts.view.group_role(&accounts.connector.record.name, &role.key)?;
            let Some(id) = known.map(|known| record_id(&known.id)) else { return Ok(true) };
            if !given.contains(&id) && !has_rules(accounts.view, id)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns those of the roles that keep their members apart.
fn circles(
    accounts: &ConnectorAccounts<'_>,
    roles: &BTreeSet<RecordId>,
) -> Result<Vec<RecordId>, Failure> {
    let mut circles = Vec::new();
    for role in roles {
        circles.extend(accounts.view.keeps_apart(*role)?.then_some(*role));
    }
    Ok(circles)
}
