//! Turns a connector's statements about people into commands for the system group.
//!
//! Invariants:
//! - What a connector has taken away always goes. An account whose update is refused is suspended.
//! - A sign-in only suspends, which a later one undoes. Only a synchronization revokes tokens.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::connector_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, ConfirmPerson, ConnectorCommand, ConnectorRecord, IdentityCommand, NamedAccount,
    SignInCommand, SuspendAccount, UserRecord, command, identity_command, sign_in_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::Connector;
use super::labels::RoleLabels;
use super::person::{Membership, OutsidePerson};
use super::recreated::RolesByGroup;
use super::statement::Statement;
use crate::request::context::RequestContext;
use crate::service::{Service, command_of};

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
        let name = &self.connector.record.name;
        let mut statement = Statement::about(self, person, &RolesByGroup::of(self)?)?;
        if statement.admission != Membership::Yes {
            if let Some(user) = statement.user.filter(|user| !user.disabled)
                && statement.admission == Membership::No
            {
                self.suspend(&user, SuspendAccount::default()).await?;
            }
            return Err(no_access());
        }
        if person.withheld.is_some() && !statement.is_enabled() {
            let why = "the directory does not show whether your account is open; an administrator \
                       must let the service account read all properties of users";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        if self.connector.holds_back_leavers() {
            statement.keep_restrictions(self, &self.view.group_role_keys(name)?)?;
        }
        let mut labels = RoleLabels::of(self);
        let stored = if !statement.is_current(self)? {
            labels.set_apart(&mut statement.confirm)?;
            self.confirm(&statement).await
        } else if !self.connector.settings.is_directory() {
            // Only the time changes, so the audit log needs no line.
            self.store_as(Actor::default(), What::Confirm(statement.confirm.clone())).await
        } else {
            Ok(())
        };
        if let Err(failure) = stored {
            if is_refusal(&failure) {
                self.suspend_for(&statement, &failure.detail).await?;
            }
            return Err(failure);
        }
        if let Err(failure) = labels.follow(std::slice::from_ref(person)).await {
            tracing::debug!(%failure, "a role keeps its label until the next synchronization");
        }
        let view = self.service.metadata().system(self.context.continued().deadline()).await?;
        let user = view.connected_user(name, &statement.confirm)?;
        Ok((user.filter(|user| !user.disabled).ok_or_else(no_access)?, view))
    }

    pub(super) async fn confirm(&self, statement: &Statement) -> Result<(), Failure> {
        statement.check_storable()?;
        self.store(What::Confirm(statement.confirm.clone())).await
    }

    /// Suspends the account of a statement that was refused. It also loses what the statement takes
    /// away, because its cells stay open, and because an administrator may enable it.
    pub(super) async fn suspend_for(
        &self,
        statement: &Statement,
        why: &str,
    ) -> Result<(), Failure> {
        let Some(user) = &statement.user else { return Ok(()) };
        let suspension = SuspendAccount {
            account: None,
            problem: suspension_problem(user, why),
            demote: user.admin && statement.confirm.admin == Some(false),
            lost_roles: statement.lost_access(self)?,
        };
        self.suspend(user, suspension).await
    }

    /// Suspends the account, if any, of a person about whom too little is known.
    pub(super) async fn suspend_subject(&self, subject: &str, why: &str) -> Result<(), Failure> {
        let person = ConfirmPerson { subject: subject.to_owned(), ..ConfirmPerson::default() };
        let user = self.view.connected_user(&self.connector.record.name, &person)?;
        let Some(user) = user else { return Ok(()) };
        let problem = suspension_problem(&user, why);
        self.suspend(&user, SuspendAccount { problem, ..SuspendAccount::default() }).await
    }

    pub(super) async fn suspend(
        &self,
        user: &UserRecord,
        suspension: SuspendAccount,
    ) -> Result<(), Failure> {
        let is_known = user.connected.as_ref().is_some_and(|it| it.problem == suspension.problem);
        if user.disabled && is_known && !suspension.demote && suspension.lost_roles.is_empty() {
            return Ok(());
        }
        let account = Some(named_account(self.view, user)?);
        self.store(What::Suspend(SuspendAccount { account, ..suspension })).await
    }

    pub(super) async fn disable_leaver(&self, user: &UserRecord) -> Result<(), Failure> {
        self.store(What::DisableLeaver(named_account(self.view, user)?)).await
    }

    /// Proposes a change in the connector's name.
    pub(super) async fn store(&self, what: What) -> Result<(), Failure> {
        self.store_as(self.actor(), what).await
    }

    /// Returns the connector as the audit log names it. No login contains a colon.
    pub(super) fn actor(&self) -> Actor {
        Actor { login: format!("connector:{}", self.connector.record.name), ..Actor::default() }
    }

    async fn store_as(&self, actor: Actor, what: What) -> Result<(), Failure> {
        self.propose(actor, operation(&self.connector.record, what)).await
    }

    pub(super) async fn propose(
        &self,
        actor: Actor,
        what: identity_command::What,
    ) -> Result<(), Failure> {
        let context = self.context.once().continued();
        let what = command::What::Identity(IdentityCommand { what: Some(what) });
        let command = command_of(actor, 0, what, &context);
        self.service.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?;
        Ok(())
    }
}

pub(super) fn no_access() -> Failure {
    Failure::new(ErrorCode::Forbidden, "your account has no access here; ask an administrator")
}

/// Returns true if a change would fail again, unlike one that met an outage, load or new settings.
pub(super) fn is_refusal(failure: &Failure) -> bool {
    !failure.is_fault() && !matches!(failure.code, ErrorCode::Conflict | ErrorCode::TooBusy)
}

/// Returns true for the account of a leaver, and for a suspended one.
pub(super) fn is_closed_by_connector(user: &UserRecord) -> bool {
    user.connected.as_ref().is_some_and(|link| link.has_left)
}

pub(super) fn suspension_problem(user: &UserRecord, why: &str) -> String {
    format!("{}: {why}; the account is suspended", user.login)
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
