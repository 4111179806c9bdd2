//! Reads a directory, and works out how its accounts must change.
//!
//! Invariants:
//! - If unusually many people are missing, only they are held back. Everybody else is updated, but
//!   keeps the roles that restrict them, because the same mistake may hide their groups.
//! - Nobody is enabled whose state the directory withholds. If that is true of most people, nobody
//!   is enabled at all, nor suspended for it, but certain leavers are still disabled.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::name::folded_login;
use skep_metadata::wire::meta::v1::UserRecord;
use skep_ports::error_code::Failure;
use skep_ports::outside::OutsideServer;

use super::ConnectorSyncOptions;
use crate::auth::time_bounds::DAY_MICROS;
use crate::connectors::accounts::{ConnectorAccounts, suspension_problem};
use crate::connectors::error::ConnectorError;
use crate::connectors::labels::RoleLabels;
use crate::connectors::ldap::{DirectoryUse, LdapDirectory, withheld};
use crate::connectors::person::{Membership, OutsidePerson, one_line};
use crate::connectors::recreated::RolesByGroup;
use crate::connectors::statement::Statement;
use crate::connectors::{contained, matching};
use crate::limits;

const NO_ID: &str = "the entry has no readable id";

type UsersById = BTreeMap<Bytes, UserRecord>;

pub(super) enum Change {
    /// Disables a leaver, and revokes their tokens.
    Disable(Box<UserRecord>),
    /// Suspends an account because of a problem.
    Suspend(Box<UserRecord>, String),
    Store(Box<Statement>),
}

#[derive(Default)]
pub(super) struct SyncPlan {
    /// The changes in the order in which they are made. Those that take away come first.
    pub(super) changes: Vec<Change>,
    pub(super) people: Vec<OutsidePerson>,
    /// The problems that affect existing accounts.
    pub(super) problems: Vec<String>,
    /// The people who get no account, each with the reason.
    pub(super) skipped: Vec<String>,
    pub(super) needs_force: bool,
    /// The number of leavers who are not among the changes, because they need `force`.
    pub(super) held_back: usize,
    /// The attribute that the directory withholds of most people.
    pub(super) withheld: Option<&'static str>,
}

impl SyncPlan {
    pub(super) async fn of(
        accounts: &ConnectorAccounts<'_>,
        labels: &mut RoleLabels<'_>,
        options: ConnectorSyncOptions,
    ) -> Result<Self, Failure> {
        let settings = &accounts.connector.settings;
        let now_micros = accounts.service.now_micros();
        if !settings.is_directory() {
            return Self::of_silence(accounts, now_micros);
        }
        let secret = accounts.connector.secret(accounts.service)?;
        let read = async {
            let directory = LdapDirectory::open(settings, &secret, DirectoryUse::ReadAll).await?;
            let users = directory.users().await?;
            Ok((directory.people(&users, now_micros).await?, directory.ambiguities().await?))
        };
        let (people, ambiguities) = contained(limits::DIRECTORY_READ_WAIT, Box::pin(read))
            .await
            .inspect_err(|_| OutsideServer::Directory.count_failure())
            .map_err(ConnectorError::in_full)?;
        let problems = ambiguities.iter().map(ToString::to_string).collect();
        let withheld = withheld::of_most(people.iter().map(|person| person.withheld));
        let mut plan = Self { problems, withheld, ..Self::default() };
        let mut missing = unrevoked_users(accounts)?;
        let known = missing.len();
        let roles = RolesByGroup::of(accounts)?;
        for person in people.iter().filter(|person| !person.subject.is_empty()) {
            plan.add(accounts, person, &roles, &mut missing)?;
            tokio::task::coop::consume_budget().await;
        }
        plan.add_without_id(accounts, &people, &mut missing);
        plan.needs_force = missing.len() > limits::LEAVERS_UNSUSPECTED.max(known / 10)
            || (people.is_empty() && known > 0);
        // A dry run shows what `force` would do.
        if plan.needs_force && !options.force && !options.dry_run {
            plan.hold_back(accounts, &missing)?;
        } else {
            plan.changes.extend(missing.into_values().map(Box::new).map(Change::Disable));
        }
        for change in &mut plan.changes {
            if let Change::Store(statement) = change {
                labels.set_apart(&mut statement.confirm)?;
            }
        }
        plan.changes.sort_by_cached_key(|change| (change.rank(), change.login()));
        Ok(Self { people, ..plan })
    }

    /// An OpenID provider cannot be asked who has left, so a long absence counts as leaving.
    fn of_silence(accounts: &ConnectorAccounts<'_>, now_micros: u64) -> Result<Self, Failure> {
        let settings = &accounts.connector.settings;
        let days = settings.leaver_days.unwrap_or(limits::PROVIDER_LEAVER_DAYS);
        let mut plan = Self::default();
        plan.problems
            .extend(matching::problem_of(accounts.view, settings)?.map(|it| it.to_string()));
        for user in unrevoked_users(accounts)?.into_values() {
            let link = user.connected.as_deref().cloned().unwrap_or_default();
            let silent_days = now_micros.saturating_sub(link.checked_at) / DAY_MICROS;
            if days != 0 && silent_days >= u64::from(days) {
                plan.changes.push(Change::Disable(Box::new(user)));
            } else if settings.has_directory() {
                plan.problems.push(format!(
                    "{} cannot sign in until the account is linked to {}",
                    user.login, settings.directory
                ));
            } else if link.is_suspended && !link.problem.is_empty() {
                plan.problems.push(link.problem);
            }
        }
        Ok(plan)
    }

    fn add(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
        roles: &RolesByGroup,
        missing: &mut UsersById,
    ) -> Result<(), Failure> {
        let settings = &accounts.connector.settings;
        if !person.is_locked && person.admission(settings) == Membership::No {
            return Ok(());
        }
        let statement = Statement::about(accounts, person, roles)?;
        self.report_former_roles(accounts, &statement)?;
        let unrevoked = statement.user.as_ref().and_then(|user| missing.remove(&user.id));
        // No wrong filter can feign a closed account, so it is never held back.
        if person.is_locked {
            self.changes.extend(unrevoked.map(Box::new).map(Change::Disable));
            return Ok(());
        }
        let is_new = statement.user.is_none();
        if let Some(attribute) = person.withheld.filter(|_| self.withheld.is_none()) {
            let why = format!(
                "the service account cannot read {attribute} of this person, so let it read all \
                 properties of users"
            );
            if let Some(user) = unrevoked {
                let problem = suspension_problem(&user, &why);
                self.changes.push(Change::Suspend(Box::new(user), problem));
            } else if is_new {
                self.skipped.push(format!("{}: {why}", statement.login()));
            }
            return Ok(());
        }
        if statement.admission != Membership::Yes
            || (self.withheld.is_some() && !statement.is_enabled())
            || (is_new && settings.create_at_sign_in)
            || statement.is_current(accounts)?
        {
            return Ok(());
        }
        let login = statement.login();
        if is_new && accounts.view.user_by_login(&login)?.is_some() {
            let problem =
                format!("another account is named {login}; link it if it is this person's");
            self.skipped.push(problem);
        } else {
            self.changes.push(Change::Store(Box::new(statement)));
        }
        Ok(())
    }

    fn report_former_roles(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        statement: &Statement,
    ) -> Result<(), Failure> {
        for id in &statement.former_roles {
            let Some(role) = accounts.view.role(*id)? else { continue };
            let problem = format!(
                "the group {} was recreated, and the restrictions of its old role {} may miss \
                 members; move them to its new role",
                role.connector_group, role.label
            );
            if !self.problems.contains(&problem) {
                self.problems.push(problem);
            }
        }
        Ok(())
    }

    /// Reports the entries without an id. A missing account with the login of one is suspended,
    /// because its person cannot be recognised, but has probably not left.
    fn add_without_id(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        people: &[OutsidePerson],
        missing: &mut UsersById,
    ) {
        let mut by_login = BTreeMap::new();
        for user in missing.values() {
            by_login.extend(user.connected.as_ref().map(|it| (it.login.clone(), user.id.clone())));
        }
        for person in people.iter().filter(|person| person.subject.is_empty()) {
            if person.admission(&accounts.connector.settings) == Membership::No {
                continue;
            }
            let login = folded_login(person.login.trim());
            if let Some(user) = by_login.get(&login).and_then(|id| missing.remove(id)) {
                let problem = suspension_problem(&user, NO_ID);
                self.changes.push(Change::Suspend(Box::new(user), problem));
            } else {
                self.skipped.push(format!("{}: {NO_ID}", one_line(&login)));
            }
        }
    }

    /// Leaves the missing people their access, but not an administrator's rights, which come back
    /// without any harm if they have not left.
    fn hold_back(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        missing: &UsersById,
    ) -> Result<(), Failure> {
        self.held_back = missing.len();
        let keys = accounts.view.group_role_keys(&accounts.connector.record.name)?;
        for mut change in std::mem::take(&mut self.changes) {
            if let Change::Store(statement) = &mut change {
                statement.keep_restrictions(accounts, &keys)?;
                if statement.is_current(accounts)? {
                    continue;
                }
            }
            self.changes.push(change);
        }
        if accounts.connector.settings.admin_groups.is_empty() {
            return Ok(());
        }
        // Storing a statement would enable a suspended account.
        for user in missing.values().filter(|user| user.admin && !user.disabled) {
            if user.connected.as_ref().is_some_and(|link| !link.subject.is_empty()) {
                let statement = Statement::demoting(accounts, user, &keys)?;
                self.changes.push(Change::Store(Box::new(statement)));
            }
        }
        Ok(())
    }
}

impl Change {
    pub(super) fn login(&self) -> String {
        match self {
            Self::Disable(user) | Self::Suspend(user, _) => user.login.clone(),
            Self::Store(statement) => statement.login(),
        }
    }

    fn rank(&self) -> u8 {
        match self {
            Self::Disable(_) | Self::Suspend(..) => 0,
            Self::Store(statement) if statement.user.is_some() => 1,
            Self::Store(_) => 2,
        }
    }
}

/// Returns the connector's accounts that are enabled or only suspended.
fn unrevoked_users(accounts: &ConnectorAccounts<'_>) -> Result<UsersById, Failure> {
    let mut users = BTreeMap::new();
    for user in accounts.view.each_user() {
        let user = user?;
        let is_suspended = user.connected.as_ref().is_some_and(|link| link.is_suspended);
        if (!user.disabled || is_suspended) && accounts.connector.owns(&user) {
            users.insert(user.id.clone(), user);
        }
    }
    Ok(users)
}
