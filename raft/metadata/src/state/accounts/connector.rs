//! Finds the users and roles that stand for a connector's people and groups.
//!
//! Invariant: a person gets an existing account by its login only after an administrator has given
//! that account to the connector.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{
    ConnectorKey, GroupRoleKey, KeptRoleKey, RoleKey, TerminatedName, TrailingName, UserByLoginKey,
    UserBySubjectKey, UserKey, UserRolesKey,
};
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{
    ConfirmPerson, ConnectedAccount, ConnectorRecord, KeptRole, RoleRecord, UserRecord,
};

/// The getters fail only if the store fails or is corrupt. The node must then stop.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Returns all connectors, sorted by name.
    pub fn connectors(&self) -> Result<Vec<ConnectorRecord>, StateError> {
        self.all::<ConnectorKey>(&[])
    }

    /// Looks up a connector.
    pub fn connector(&self, name: &str) -> Result<Option<ConnectorRecord>, StateError> {
        self.one(&ConnectorKey { name: TrailingName(name.to_owned()) })
    }

    /// Returns the role that a connector's key stands for, unless it has been deleted.
    pub fn group_role(&self, connector: &str, key: &str) -> Result<Option<RoleRecord>, StateError> {
        let Some(id) = self.one(&role_key(connector, key))? else { return Ok(None) };
        self.role(read::stored_id(&id, "a role id")?)
    }

    /// Returns one of a connector's keys for each id of its roles, which may have been deleted.
    pub fn group_role_keys(&self, connector: &str) -> Result<BTreeMap<Bytes, String>, StateError> {
        let connector = TerminatedName(connector.to_owned());
        let rows = read::rows::<GroupRoleKey>(self.state(), &[&connector], Direction::Forward);
        rows.map(|row| row.map(|(key, id)| (id, key.key.0))).collect()
    }

    /// Returns the mark of a role that a user has only because it restricts them.
    pub fn kept_role(
        &self,
        role: RecordId,
        user: RecordId,
    ) -> Result<Option<KeptRole>, StateError> {
        self.one(&KeptRoleKey { role, user })
    }

    /// Iterates over the keys of all such marks, ordered by role.
    pub fn each_kept_role(&self) -> impl Iterator<Item = Result<KeptRoleKey, StateError>> {
        read::rows::<KeptRoleKey>(self.state(), &[], Direction::Forward).map(|row| Ok(row?.0))
    }

    /// Returns the account of a person, if there is one.
    pub fn connected_user(
        &self,
        connector: &str,
        person: &ConfirmPerson,
    ) -> Result<Option<UserRecord>, StateError> {
        user_of(self.state(), connector, person)
    }

    /// Returns true if confirming the person would change only the time of the latest check.
    pub fn is_up_to_date(
        &self,
        user: &UserRecord,
        person: &ConfirmPerson,
    ) -> Result<bool, StateError> {
        let Some(link) = &user.connected else { return Ok(false) };
        let key = UserRolesKey { user: read::stored_id(&user.id, "a user id")? };
        let held = self.one(&key)?.unwrap_or_default().roles;
        let mut roles = Vec::new();
        for role in &person.roles {
            match role_of(self.state(), &role_key(&link.connector, &role.key))? {
                Some(role) if held.contains(&role) => roles.push(role),
                Some(_) | None => return Ok(false),
            }
        }
        let wanted = person.link(&link.connector, roles, link.checked_at);
        Ok(**link == wanted && person.applied_to(user.clone()) == *user)
    }
}

impl ConfirmPerson {
    /// Returns the person's login at the connector.
    #[must_use]
    pub fn login(&self) -> &str {
        self.account.as_ref().map_or("", |account| account.login.as_str())
    }

    pub(crate) fn applied_to(&self, mut user: UserRecord) -> UserRecord {
        if !self.display_name.is_empty() {
            user.display_name.clone_from(&self.display_name);
        }
        if !self.email.is_empty() {
            user.email.clone_from(&self.email);
        }
        user.admin = self.admin.unwrap_or(user.admin);
        user.disabled &= !user.connected.as_ref().is_some_and(|link| link.has_left);
        user
    }

    pub(crate) fn link(
        &self,
        connector: &str,
        mut roles: Vec<Bytes>,
        checked_at: u64,
    ) -> ConnectedAccount {
        roles.sort();
        roles.dedup();
        ConnectedAccount {
            connector: connector.to_owned(),
            subject: self.subject.clone(),
            login: self.login().to_owned(),
            checked_at,
            roles,
            ..ConnectedAccount::default()
        }
    }
}

pub(crate) fn user_of(
    state: &dyn ReadState,
    connector: &str,
    person: &ConfirmPerson,
) -> Result<Option<UserRecord>, StateError> {
    let user = |id: Bytes| -> Result<UserRecord, StateError> {
        read::expect(state, &UserKey { user: read::stored_id(&id, "a user id")? })
    };
    if let Some(id) = read::get(state, &subject_key(connector, &person.subject))? {
        return user(id).map(Some);
    }
    let by_login = UserByLoginKey { login: TrailingName(person.login().to_owned()) };
    Ok(read::get(state, &by_login)?.map(user).transpose()?.filter(|user| {
        let link = user.connected.as_ref();
        link.is_some_and(|link| link.connector == connector && link.subject.is_empty())
    }))
}

/// Returns the id of a group's role, unless an administrator has deleted the role.
pub(crate) fn role_of(
    state: &dyn ReadState,
    key: &GroupRoleKey,
) -> Result<Option<Bytes>, StateError> {
    let Some(id) = read::get(state, key)? else { return Ok(None) };
    let role = read::get(state, &RoleKey { role: read::stored_id(&id, "a role id")? })?;
    Ok(role.map(|role| role.id))
}

pub(crate) fn subject_key(connector: &str, subject: &str) -> UserBySubjectKey {
    let connector = TerminatedName(connector.to_owned());
    UserBySubjectKey { connector, subject: TrailingName(subject.to_owned()) }
}

pub(crate) fn role_key(connector: &str, key: &str) -> GroupRoleKey {
    let connector = TerminatedName(connector.to_owned());
    GroupRoleKey { connector, key: TrailingName(key.to_owned()) }
}
