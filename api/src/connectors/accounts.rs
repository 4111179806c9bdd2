//! Turns a connector's statements about people into commands for the system group.

use std::collections::BTreeSet;

use skep_metadata::state::limits::ROLES_PER_USER_MAX;
use skep_metadata::state::name::folded_login;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::connector_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, ConfirmPerson, ConnectorCommand, ConnectorRecord, GroupRole, IdentityCommand,
    NamedAccount, SignInCommand, UserRecord, command, identity_command, sign_in_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::Connector;
use super::person::{OutsidePerson, one_line};
use crate::error_code::{ErrorCode, Failure};
use crate::request::context::RequestContext;
use crate::service::paths::name::login_of;
use crate::service::{Service, command_of, id_bytes};

/// The accounts of a connector.
pub(super) struct ConnectorAccounts<'a> {
    pub(super) service: &'a Service,
    pub(super) connector: &'a Connector,
    /// A view from before the connector was asked.
    pub(super) view: &'a SystemView,
    pub(super) context: &'a RequestContext,
}

impl ConnectorAccounts<'_> {
    /// Stores a person who has just proved who they are. Returns their account and a view with it.
    pub(super) async fn admit(
        &self,
        person: &OutsidePerson,
    ) -> Result<(UserRecord, SystemView), Failure> {
        let why = "your account has no access here; ask an administrator";
        let refusal = Failure::new(ErrorCode::Forbidden, why);
        let (statement, user) = self.statement(person)?;
        if !person.is_admitted(&self.connector.settings) {
            if let Some(user) = user.filter(|user| !user.disabled) {
                self.store(self.leaver(&user)?).await?;
            }
            return Err(refusal);
        }
        check_storable(&statement)?;
        let mut confirm = What::Confirm(statement.clone());
        if !self.is_current(user.as_ref(), &statement)? {
            self.label_apart(&mut confirm, &self.role_labels()?);
            self.store(confirm).await?;
        } else if !self.connector.settings.is_directory() {
            // Only the time changes, so the audit log needs no line.
            self.store_as(Actor::default(), confirm).await?;
        }
        let view = self.service.metadata().system(self.context.continued().deadline()).await?;
        let user = view.connected_user(&self.connector.record.name, &statement)?;
        Ok((user.filter(|user| !user.disabled).ok_or(refusal)?, view))
    }

    /// Returns the command that confirms a person, and their account if they have one.
    pub(super) fn statement(
        &self,
        person: &OutsidePerson,
    ) -> Result<(ConfirmPerson, Option<UserRecord>), Failure> {
        let new_id = || id_bytes(self.service.draw_id());
        let settings = &self.connector.settings;
        let roles = person.roles(settings).into_iter();
        let (login, asked_at) = (folded_login(person.login.trim()), self.view.stamp()?);
        let mut statement = ConfirmPerson {
            account: Some(NamedAccount { user: new_id(), login, asked_at }),
            subject: person.subject.clone(),
            display_name: one_line(&person.display_name),
            email: one_line(&person.email),
            admin: person.is_admin(settings),
            roles: roles.map(|(key, label)| GroupRole { key, label, id: new_id() }).collect(),
        };
        let user = self.view.connected_user(&self.connector.record.name, &statement)?;
        if let (Some(account), Some(user)) = (&mut statement.account, &user) {
            account.user.clone_from(&user.id);
        }
        Ok((statement, user))
    }

    pub(super) fn is_current(
        &self,
        user: Option<&UserRecord>,
        statement: &ConfirmPerson,
    ) -> Result<bool, Failure> {
        Ok(user.map_or(Ok(false), |user| self.view.is_up_to_date(user, statement))?)
    }

    /// Returns the labels of all roles, in lowercase.
    pub(super) fn role_labels(&self) -> Result<BTreeSet<String>, Failure> {
        let mut labels = BTreeSet::new();
        for role in self.view.each_role() {
            let role = role?;
            if !role.is_team {
                labels.insert(role.label.to_lowercase());
            }
        }
        Ok(labels)
    }

    /// Adds the connector's name to labels that are taken. Only a new role uses its label.
    pub(super) fn label_apart(&self, change: &mut What, taken: &BTreeSet<String>) {
        let What::Confirm(statement) = change else { return };
        for role in &mut statement.roles {
            if taken.contains(&role.label.to_lowercase()) {
                role.label = one_line(&format!("{} ({})", role.label, self.connector.record.name));
            }
        }
    }

    pub(super) fn leaver(&self, user: &UserRecord) -> Result<What, Failure> {
        Ok(What::DisableLeaver(named_account(self.view, user)?))
    }

    /// Proposes a change in the connector's name. No login contains a colon.
    pub(super) async fn store(&self, what: What) -> Result<(), Failure> {
        let login = format!("connector:{}", self.connector.record.name);
        self.store_as(Actor { login, ..Actor::default() }, what).await
    }

    async fn store_as(&self, actor: Actor, what: What) -> Result<(), Failure> {
        let context = self.context.once().continued();
        let what = Some(operation(&self.connector.record, what));
        let what = command::What::Identity(IdentityCommand { what });
        let command = command_of(actor, 0, what, &context);
        self.service.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?;
        Ok(())
    }
}

/// Refuses a person who cannot have an account. Dropping a surplus role could lift a denial.
pub(super) fn check_storable(statement: &ConfirmPerson) -> Result<(), Failure> {
    if login_of(statement.login())?.parse::<RecordId>().is_ok() {
        let why = "a login cannot be a UUID, which would name another user";
        return Err(Failure::new(ErrorCode::NameInvalid, why));
    }
    if statement.roles.len() > ROLES_PER_USER_MAX {
        let why = format!(
            "more than {ROLES_PER_USER_MAX} of this person's groups would become roles; an \
             administrator must choose fewer"
        );
        return Err(Failure::new(ErrorCode::LimitReached, why));
    }
    Ok(())
}

pub(super) fn named_account(view: &SystemView, user: &UserRecord) -> Result<NamedAccount, Failure> {
    Ok(NamedAccount { user: user.id.clone(), login: user.login.clone(), asked_at: view.stamp()? })
}

/// Wraps an operation on a connector that was read as `record`.
pub(super) fn operation(record: &ConnectorRecord, what: What) -> identity_command::What {
    let (name, changed_at_was) = (record.name.clone(), record.changed_at);
    let command = ConnectorCommand { name, changed_at_was, what: Some(what) };
    let what = Some(sign_in_command::What::Connector(command));
    identity_command::What::SignIn(SignInCommand { what })
}
