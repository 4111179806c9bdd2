//! Brings all accounts of a connector up to date, and disables its leavers.
//!
//! Invariants: no account is deleted, and none changes before the whole directory has been read.
//! Each change is a command of its own, so a run that was interrupted can simply be repeated.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::UserRecord;
use skep_metadata::wire::meta::v1::connector_command::What;
use skep_placement::ids::GroupId;
use skep_raft::workers::WorkerName;
use utoipa::ToSchema;

use super::accounts::{ConnectorAccounts, check_storable};
use super::error::ConnectorError;
use super::ldap::LdapDirectory;
use super::person::{OutsidePerson, one_line};
use super::{Connector, DAY_MICROS, MINUTE_MICROS};
use crate::app::Caller;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::jobs::worker::cluster_context;

/// The options of a synchronization.
#[derive(Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct ConnectorSyncOptions {
    /// Only reports the changes.
    dry_run: bool,
    /// Goes on even if unusually many people seem to have left.
    force: bool,
}

/// The logins of the accounts that a synchronization changes.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ConnectorSyncReport {
    created: Vec<String>,
    updated: Vec<String>,
    disabled: Vec<String>,
    /// The people who were skipped, each with the reason.
    problems: Vec<String>,
    /// True if the changes need `Force`, because unusually many people seem to have left.
    needs_force: bool,
}

/// The kinds of changes, in the order in which they are made.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SyncStep {
    /// The account is closed, which no wrong filter can feign.
    Closed,
    /// The person is absent from the directory, or from its allowed groups.
    Missing,
    Update,
    Create,
}

#[derive(Default)]
struct SyncPlan {
    changes: Vec<(SyncStep, String, What)>,
    report: ConnectorSyncReport,
}

/// Synchronizes a connector at an administrator's request.
pub(crate) async fn run_now(
    caller: &Caller,
    name: &str,
    options: ConnectorSyncOptions,
) -> Result<ConnectorSyncReport, Failure> {
    let _may_administer = caller.administer()?;
    run(caller.service(), name, options, caller.context()).await
}

/// Synchronizes the connectors that are due, if this node leads the system group.
pub(crate) async fn run_due(service: &Service) -> Result<(), Failure> {
    let worker = service.metadata().worker(WorkerName::Connectors);
    let mut due = Connector::all(&service.metadata().system_stale())?;
    due.retain(|Connector { record, settings }| {
        let minutes = u64::from(settings.sync_minutes.unwrap_or(limits::CONNECTOR_SYNC_MINUTES));
        let waited = service.now_micros().saturating_sub(record.synced_at) + MINUTE_MICROS / 2;
        !settings.disabled && minutes != 0 && waited / MINUTE_MICROS >= minutes
    });
    if due.is_empty() || worker.is_paused() || !service.metadata().is_leader(GroupId::SYSTEM).await
    {
        return Ok(());
    }
    let (_busy, mut outcome) = (worker.busy(), Ok(()));
    for connector in due {
        let (name, context) = (&connector.record.name, cluster_context("connectors"));
        match run(service, name, ConnectorSyncOptions::default(), &context).await {
            Ok(_) => worker.done(1),
            Err(failure) => outcome = Err(failure.at(name)),
        }
    }
    outcome
}

async fn run(
    service: &Service,
    name: &str,
    options: ConnectorSyncOptions,
    context: &RequestContext,
) -> Result<ConnectorSyncReport, Failure> {
    let view = service.metadata().system(context.deadline()).await?;
    let connector = Connector::named(&view, name)?;
    let accounts = ConnectorAccounts { service, connector: &connector, view: &view, context };
    let outcome = match Box::pin(SyncPlan::of(&accounts)).await {
        Ok(plan) => plan.carry_out(&accounts, options).await,
        Err(failure) => Err(failure),
    };
    if !options.dry_run {
        let problem = match &outcome {
            Ok(report) => report.problems.first().cloned().unwrap_or_default(),
            Err(failure) => failure.detail.clone(),
        };
        accounts.store(What::NoteSync(problem)).await?;
    }
    outcome
}

impl SyncPlan {
    async fn of(accounts: &ConnectorAccounts<'_>) -> Result<Self, Failure> {
        let (settings, now_micros) = (&accounts.connector.settings, accounts.service.now_micros());
        if !settings.is_directory() {
            return Self::of_silence(accounts, now_micros);
        }
        let secret = accounts.connector.secret(accounts.service)?;
        let read = async {
            let directory = LdapDirectory::open(settings, &secret).await?;
            let users = directory.users().await?;
            directory.people(&users, now_micros).await
        };
        let people = read.await.map_err(ConnectorError::in_full)?;
        let (mut plan, mut missing) = (Self::default(), enabled_users(accounts)?);
        let enabled = missing.len();
        for person in &people {
            plan.add(accounts, person, &mut missing)?;
            tokio::task::coop::consume_budget().await;
        }
        let labels = accounts.role_labels()?;
        for (_, _, change) in &mut plan.changes {
            accounts.label_apart(change, &labels);
        }
        plan.report.needs_force = missing.len() > limits::LEAVERS_UNSUSPECTED.max(enabled / 10)
            || (people.is_empty() && enabled > 0);
        for user in missing.values() {
            plan.changes.push((SyncStep::Missing, user.login.clone(), accounts.leaver(user)?));
        }
        plan.changes.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
        Ok(plan)
    }

    /// An OpenID provider cannot be asked who has left, so a long absence counts as leaving.
    fn of_silence(accounts: &ConnectorAccounts<'_>, now_micros: u64) -> Result<Self, Failure> {
        let days = accounts.connector.settings.leaver_days.unwrap_or(limits::PROVIDER_LEAVER_DAYS);
        let mut plan = Self::default();
        for user in enabled_users(accounts)?.values() {
            let checked_at = user.connected.as_ref().map_or(0, |link| link.checked_at);
            if days != 0 && now_micros.saturating_sub(checked_at) / DAY_MICROS >= u64::from(days) {
                plan.changes.push((SyncStep::Closed, user.login.clone(), accounts.leaver(user)?));
            }
        }
        Ok(plan)
    }

    fn add(
        &mut self,
        accounts: &ConnectorAccounts<'_>,
        person: &OutsidePerson,
        missing: &mut BTreeMap<Bytes, UserRecord>,
    ) -> Result<(), Failure> {
        let settings = &accounts.connector.settings;
        if !person.is_locked && !person.is_admitted(settings) {
            return Ok(());
        }
        let (statement, user) = accounts.statement(person)?;
        let login =
            user.as_ref().map_or_else(|| one_line(statement.login()), |it| it.login.clone());
        let enabled = user.as_ref().and_then(|user| missing.remove(&user.id));
        if person.is_locked {
            if let Some(user) = enabled {
                self.changes.push((SyncStep::Closed, login, accounts.leaver(&user)?));
            }
            return Ok(());
        }
        let is_new = user.is_none();
        if (is_new && settings.create_at_sign_in)
            || accounts.is_current(user.as_ref(), &statement)?
        {
            return Ok(());
        }
        if let Err(failure) = check_storable(&statement) {
            self.report.problems.push(format!("{login}: {}", failure.detail));
        } else if is_new && accounts.view.user_by_login(&login)?.is_some() {
            let problem =
                format!("another account is named {login}; link it if it is this person's");
            self.report.problems.push(problem);
        } else {
            let step = if is_new { SyncStep::Create } else { SyncStep::Update };
            self.changes.push((step, login, What::Confirm(statement)));
        }
        Ok(())
    }

    async fn carry_out(
        self,
        accounts: &ConnectorAccounts<'_>,
        options: ConnectorSyncOptions,
    ) -> Result<ConnectorSyncReport, Failure> {
        let Self { mut changes, mut report } = self;
        if options.dry_run {
            changes.iter().for_each(|(step, login, _)| report.note(*step, login));
            return Ok(report);
        }
        let missing = changes.iter().filter(|change| change.0 == SyncStep::Missing).count();
        let is_held = report.needs_force && !options.force;
        changes.retain(|change| !is_held || change.0 == SyncStep::Closed);
        for batch in changes.chunks(limits::DIRECTORY_REQUESTS) {
            let mut proposals = Vec::new();
            for (_, _, what) in batch {
                proposals.push(accounts.store(what.clone()));
            }
            let outcomes = join_all(proposals).await;
            for ((step, login, _), outcome) in batch.iter().zip(outcomes) {
                match outcome {
                    Ok(()) => report.note(*step, login),
                    Err(failure) if failure.is_fault() || failure.code == ErrorCode::Conflict => {
                        return Err(failure);
                    }
                    Err(failure) => report.problems.push(format!("{login}: {}", failure.detail)),
                }
            }
        }
        if is_held {
            let why = format!(
                "unusually many people ({missing}) seem to have left, so they were not disabled; \
                 check the settings, or force the synchronization"
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        Ok(report)
    }
}

impl ConnectorSyncReport {
    fn note(&mut self, step: SyncStep, login: &str) {
        let list = match step {
            SyncStep::Closed | SyncStep::Missing => &mut self.disabled,
            SyncStep::Update => &mut self.updated,
            SyncStep::Create => &mut self.created,
        };
        list.push(login.to_owned());
    }
}

fn enabled_users(accounts: &ConnectorAccounts<'_>) -> Result<BTreeMap<Bytes, UserRecord>, Failure> {
    let mut users = BTreeMap::new();
    for user in accounts.view.each_user() {
        let user = user?;
        if !user.disabled && accounts.connector.owns(&user) {
            users.insert(user.id.clone(), user);
        }
    }
    Ok(users)
}
