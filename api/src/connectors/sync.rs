//! Brings all accounts of a connector up to date, and disables its leavers.
//!
//! Invariants: no account is deleted, and none changes before the whole directory has been read.
//! Each change is a command of its own, so a run that was interrupted can simply be repeated.

mod plan;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::SuspendAccount;
use skep_metadata::wire::meta::v1::connector_command::What;
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::workers::WorkerName;
use utoipa::ToSchema;

use self::plan::{Change, SyncPlan};
use super::accounts::{ConnectorAccounts, is_refusal, suspension_problem};
use super::error::ConnectorError;
use super::labels::RoleLabels;
use super::statement::Statement;
use super::{Connector, MINUTE_MICROS};
use crate::app::Caller;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::jobs::worker::cluster_context;

/// The start of the problem of a synchronization that holds back its leavers.
pub(super) const TOO_MANY_LEAVERS: &str = "unusually many people (";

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
    let mut labels = RoleLabels::of(&accounts);
    let plan = Box::pin(SyncPlan::of(&accounts, &mut labels, options)).await;
    let outcome = match plan {
        Ok(plan) => Box::pin(carry_out(plan, &accounts, labels, options)).await,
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

async fn carry_out(
    plan: SyncPlan,
    accounts: &ConnectorAccounts<'_>,
    mut labels: RoleLabels<'_>,
    options: ConnectorSyncOptions,
) -> Result<ConnectorSyncReport, Failure> {
    let mut report = ConnectorSyncReport {
        problems: plan.problems,
        needs_force: plan.needs_force,
        ..ConnectorSyncReport::default()
    };
    for batch in plan.changes.chunks(limits::DIRECTORY_REQUESTS) {
        let mut proposals = Vec::new();
        for change in batch {
            proposals.push(make(change, accounts, options));
        }
        for (change, outcome) in batch.iter().zip(join_all(proposals).await) {
            match outcome {
                Ok(refusal) => report.note(change, refusal),
                Err(failure) if failure.is_fault() || failure.code == ErrorCode::Conflict => {
                    return Err(failure);
                }
                Err(failure) => {
                    report.problems.push(format!("{}: {}", change.login(), failure.detail));
                }
            }
        }
    }
    if !options.dry_run {
        labels.follow(&plan.people).await?;
    }
    if plan.held_back > 0 {
        let why = format!(
            "{TOO_MANY_LEAVERS}{}) seem to have left, so they were not disabled; check the \
             settings, or force the synchronization",
            plan.held_back
        );
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    if let Some(attribute) = plan.withheld {
        return Err(ConnectorError::Withheld(attribute).in_full());
    }
    report.problems.extend(plan.skipped);
    Ok(report)
}

/// Makes a change, unless this is a dry run. Returns the reason if a statement was refused.
async fn make(
    change: &Change,
    accounts: &ConnectorAccounts<'_>,
    options: ConnectorSyncOptions,
) -> Result<Option<String>, Failure> {
    match change {
        Change::Store(statement) if options.dry_run => {
            return Ok(statement.check_storable().err().map(|failure| failure.detail));
        }
        Change::Store(statement) => return store(statement, accounts).await,
        Change::Disable(_) | Change::Suspend(..) if options.dry_run => {}
        Change::Disable(user) => accounts.disable_leaver(user).await?,
        Change::Suspend(user, problem) => {
            let suspension = SuspendAccount { problem: problem.clone(), ..Default::default() };
            accounts.suspend(user, suspension).await?;
        }
    }
    Ok(None)
}

async fn store(
    statement: &Statement,
    accounts: &ConnectorAccounts<'_>,
) -> Result<Option<String>, Failure> {
    match accounts.confirm(statement).await {
        Ok(()) => Ok(None),
        Err(failure) if is_refusal(&failure) => {
            accounts.suspend_for(statement, &failure.detail).await?;
            Ok(Some(failure.detail))
        }
        Err(failure) => Err(failure),
    }
}

impl ConnectorSyncReport {
    fn note(&mut self, change: &Change, refusal: Option<String>) {
        let login = change.login();
        match change {
            Change::Disable(_) => self.disabled.push(login),
            Change::Suspend(user, problem) => {
                self.problems.push(problem.clone());
                self.disabled.extend((!user.disabled).then_some(login));
            }
            Change::Store(statement) => match (&statement.user, refusal) {
                (None, None) => self.created.push(login),
                (Some(_), None) => self.updated.push(login),
                (None, Some(why)) => self.problems.push(format!("{login}: {why}")),
                (Some(user), Some(why)) => {
                    self.problems.push(suspension_problem(user, &why));
                    self.disabled.extend((!user.disabled).then_some(login));
                }
            },
        }
    }
}
