//! Compares what a connector says about a person with their account, without I/O.
//!
//! Invariant: an ambiguous group name gives nobody anything new, except restrictions.

mod doubt;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::limits::ROLES_PER_USER_MAX;
use skep_metadata::state::name::folded_login;
use skep_metadata::wire::meta::v1::{ConfirmPerson, GroupRole, NamedAccount, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::accounts::{ConnectorAccounts, is_closed_by_connector};
use super::person::{Membership, OutsidePerson, one_line};
use super::recreated::RolesByGroup;
use super::restrictions::{gives_access, has_duty, restricting};
use crate::service::id_bytes;
use crate::service::paths::name::login_of;
use crate::service::people::identity::record_id;

/// A connector's key for each id of its roles.
pub(super) type RoleKeys = BTreeMap<Bytes, String>;

/// A connector's statement about a person.
pub(super) struct Statement {
    /// The command that stores it.
    pub(super) confirm: ConfirmPerson,
    /// The person's account, if they have one.
    pub(super) user: Option<UserRecord>,
    /// `Ambiguous` only for somebody who has no access yet. They neither get it nor are a leaver.
    pub(super) admission: Membership,
    /// The roles with restrictions whose groups have been replaced by groups of this person.
    pub(super) former_roles: BTreeSet<RecordId>,
    /// True if an ambiguous group leads to a new role with both restrictions and a duty. Giving it
    /// and withholding it could each show the person too much.
    has_doubtful_duty: bool,
}

impl Statement {
    pub(super) fn about(
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
        roles: &RolesByGroup,
    ) -> Result<Self, Failure> {
        let settings = &accounts.connector.settings;
        let mut account = NamedAccount {
            user: id_bytes(accounts.service.draw_id()),
            login: folded_login(person.login.trim()),
            asked_at: accounts.view.stamp()?,
        };
        let mut confirm = ConfirmPerson {
            account: Some(account.clone()),
            subject: person.subject.clone(),
            display_name: one_line(&person.display_name),
            email: one_line(&person.email),
            ..ConfirmPerson::default()
        };
        let user = accounts.view.connected_user(&accounts.connector.record.name, &confirm)?;
        if let Some(user) = &user {
            account.user.clone_from(&user.id);
            confirm.account = Some(account);
        }
        let has_access = user.as_ref().is_some_and(|user| {
            let link = user.connected.as_ref();
            link.is_some_and(|link| !link.subject.is_empty()) && !is_closed_by_connector(user)
        });
        confirm.admin = match person.membership(&settings.admin_groups) {
            _ if settings.admin_groups.is_empty() => None,
            Membership::Ambiguous if has_access => None,
            membership => Some(membership == Membership::Yes),
        };
        let admission = match person.admission(settings) {
            Membership::Ambiguous if has_access => Membership::Yes,
            admission => admission,
        };
        let mut statement = Self {
            confirm,
            user,
            admission,
            former_roles: BTreeSet::new(),
            has_doubtful_duty: false,
        };
        statement.add_roles(accounts, person)?;
        statement.add_former_roles(accounts, &roles.former(person))?;
        statement.keep_doubtful(accounts, person)?;
        Ok(statement)
    }

    /// Returns a statement that takes only the administrator's rights from an account.
    pub(super) fn demoting(
        accounts: &ConnectorAccounts<'_>,
        user: &UserRecord,
        keys: &RoleKeys,
    ) -> Result<Self, Failure> {
        let link = user.connected.as_deref().cloned().unwrap_or_default();
        let asked_at = accounts.view.stamp()?;
        let confirm = ConfirmPerson {
            account: Some(NamedAccount { user: user.id.clone(), login: link.login, asked_at }),
            subject: link.subject,
            admin: Some(false),
            ..ConfirmPerson::default()
        };
        let mut statement = Self {
            confirm,
            user: Some(user.clone()),
            admission: Membership::No,
            former_roles: BTreeSet::new(),
            has_doubtful_duty: false,
        };
        statement.keep(accounts, &statement.given(), keys)?;
        Ok(statement)
    }

    /// Keeps the roles that the person would lose, but that restrict them.
    pub(super) fn keep_restrictions(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        keys: &RoleKeys,
    ) -> Result<(), Failure> {
        let lost = &self.given() - &self.stated(accounts)?;
        let kept = self.restricting(accounts, &lost)?;
        self.keep(accounts, &kept, keys)
    }

    /// Returns the roles that the person loses and that do not restrict them.
    pub(super) fn lost_access(
        &self,
        accounts: &ConnectorAccounts<'_>,
    ) -> Result<Vec<Bytes>, Failure> {
        let lost = &self.given() - &self.stated(accounts)?;
        let kept = self.restricting(accounts, &lost)?;
        Ok(lost.difference(&kept).map(|role| id_bytes(role.0)).collect())
    }

    /// Returns true if storing the statement would change only the time of the latest check.
    pub(super) fn is_current(&self, accounts: &ConnectorAccounts<'_>) -> Result<bool, Failure> {
        let Some(user) = &self.user else { return Ok(false) };
        Ok(accounts.view.is_up_to_date(user, &self.confirm)?
            && self.has_current_marks(accounts, record_id(&user.id))?)
    }

    /// Returns true if the person has an account that is enabled already.
    pub(super) fn is_enabled(&self) -> bool {
        self.user.as_ref().is_some_and(|user| !user.disabled)
    }

    /// Refuses a person who cannot have an account. Dropping a surplus role could lift a denial.
    pub(super) fn check_storable(&self) -> Result<(), Failure> {
        if login_of(self.confirm.login())?.parse::<RecordId>().is_ok() {
            let why = "a login cannot be a UUID, which would name another user";
            return Err(Failure::new(ErrorCode::NameInvalid, why));
        }
        if self.has_doubtful_duty {
            let why = "an ambiguous group would give this person a duty; an administrator must \
                       give the group's full name";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        if self.confirm.roles.len() > ROLES_PER_USER_MAX {
            let why = format!(
                "more than {ROLES_PER_USER_MAX} of this person's groups would become roles; an \
                 administrator must choose fewer"
            );
            return Err(Failure::new(ErrorCode::LimitReached, why));
        }
        Ok(())
    }

    /// Returns the login of the account, or else the one that it would get.
    pub(super) fn login(&self) -> String {
        self.user.as_ref().map_or_else(|| one_line(self.confirm.login()), |it| it.login.clone())
    }

    fn add_roles(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
    ) -> Result<(), Failure> {
        let mut ambiguous = BTreeMap::new();
        for (key, role) in person.roles(&accounts.connector.settings) {
            if role.membership == Membership::Yes {
                self.push_role(accounts, key, role.label, role.full_name);
            } else if let Some(known) =
                accounts.view.group_role(&accounts.connector.record.name, &key)?
            {
                ambiguous.insert(known.id, key);
            }
        }
        let doubtful: BTreeSet<_> = ambiguous.keys().map(|id| record_id(id)).collect();
        let held = &doubtful & &self.given();
        self.keep(accounts, &held, &ambiguous)?;
        let restricting = self.restricting(accounts, &(&doubtful - &held))?;
        for role in &restricting {
            self.has_doubtful_duty |= has_duty(accounts.view, *role)?;
        }
        self.keep(accounts, &restricting, &ambiguous)
    }

    /// Adds those roles of recreated groups that restrict the person and give them nothing new.
    fn add_former_roles(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        former: &RoleKeys,
    ) -> Result<(), Failure> {
        if former.is_empty() {
            return Ok(());
        }
        let doubtful: BTreeSet<_> = former.keys().map(|id| record_id(id)).collect();
        self.former_roles = self.restricting(accounts, &(&doubtful - &self.stated(accounts)?))?;
        let mut kept = &self.former_roles & &self.given();
        for role in &self.former_roles {
            if !gives_access(accounts.view, *role)? {
                kept.insert(*role);
            }
        }
        self.keep(accounts, &kept, former)
    }

    fn keep(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        roles: &BTreeSet<RecordId>,
        keys: &RoleKeys,
    ) -> Result<(), Failure> {
        for id in roles {
            if let Some((key, role)) = keys.get(id.0.as_slice()).zip(accounts.view.role(*id)?) {
                self.push_role(accounts, key.clone(), role.label, role.connector_group);
            }
        }
        Ok(())
    }

    fn push_role(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        key: String,
        label: String,
        full_name: String,
    ) {
        let id = id_bytes(accounts.service.draw_id());
        self.confirm.roles.push(GroupRole { key, label, id, label_follows: true, full_name });
    }

    /// Returns the roles that the connector has given so far.
    fn given(&self) -> BTreeSet<RecordId> {
        let link = self.user.as_ref().and_then(|user| user.connected.as_ref());
        link.into_iter().flat_map(|link| &link.roles).map(|role| record_id(role)).collect()
    }

    /// Returns the roles in the statement that exist already.
    fn stated(&self, accounts: &ConnectorAccounts<'_>) -> Result<BTreeSet<RecordId>, Failure> {
        let mut roles = BTreeSet::new();
        for role in &self.confirm.roles {
            let known = accounts.view.group_role(&accounts.connector.record.name, &role.key)?;
            roles.extend(known.map(|known| record_id(&known.id)));
        }
        Ok(roles)
    }

    /// Returns those of the roles that restrict the person once the statement is stored.
    fn restricting(
        &self,
        accounts: &ConnectorAccounts<'_>,
        doubtful: &BTreeSet<RecordId>,
    ) -> Result<BTreeSet<RecordId>, Failure> {
        if doubtful.is_empty() {
            return Ok(BTreeSet::new());
        }
        Ok(restricting(accounts.view, &self.certain(accounts)?, doubtful)?)
    }

    /// Returns the roles of all kinds that the person has once the statement is stored.
    fn certain(&self, accounts: &ConnectorAccounts<'_>) -> Result<BTreeSet<RecordId>, Failure> {
        let new = UserRecord { id: id_bytes(accounts.service.draw_id()), ..UserRecord::default() };
        let mut user = self.user.clone().unwrap_or(new);
        user.admin = self.confirm.admin.unwrap_or(user.admin);
        let mut certain = &BTreeSet::from_iter(accounts.view.roles_of(&user)?) - &self.given();
        certain.extend(accounts.view.teams_of(record_id(&user.id))?);
        certain.extend(self.stated(accounts)?);
        Ok(certain)
    }
}
