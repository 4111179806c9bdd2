//! The schedule of off-site backups, the leases of their runs, and their results.

use crate::command::AuditDescription;
use crate::keys::ClusterKey;
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, restored};
use crate::wire::meta::v1::backup_command::What;
use crate::wire::meta::v1::{
    BackupCommand, BackupRecord, BackupSchedule, EndBackup, RejectionCode, RenewBackup,
    RunningBackup, WorkerSettings, cluster_command, operator_command,
};

const SECOND_MICROS: u64 = 1_000_000;

impl From<What> for cluster_command::What {
    fn from(what: What) -> Self {
        operator_command::What::Backup(BackupCommand { what: Some(what) }).into()
    }
}

pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &BackupCommand,
) -> Result<(), Stop> {
    let mut cluster = cluster::require(transaction)?;
    let (mut record, now) = (cluster.backup.take().unwrap_or_default(), transaction.stamp());
    record.running.retain(|_, run| run.held_until > now);
    match required(command.what.as_ref(), "operation")? {
        What::Schedule(set) => record.schedule = set.schedule.as_ref().map(checked).transpose()?,
        What::Request(request) => {
            let schedule =
                record.schedule.as_mut().ok_or_else(|| invalid("there is no schedule"))?;
            schedule.due_at = schedule.due_at.min(request.at);
        }
        What::FreeUnknown(_) => record.unknown_freed_below = cluster.next_datasource,
        What::Renew(command) => renew(&mut record, command, now)?,
        What::End(command) => end(&mut record, command, now)?,
        What::FinishRestore(_) if record.awaits_contents => {
            record.awaits_contents = false;
            for name in restored::WORKERS_AWAITING_CONTENTS {
                cluster.workers.entry(name.to_owned()).or_default().paused = false;
            }
            cluster.workers.retain(|_, settings| *settings != WorkerSettings::default());
        }
        What::FinishRestore(_) => {}
    }
    cluster.backup = Some(record);
    transaction.put(&ClusterKey {}, &cluster);
    Ok(())
}

/// Describes a command for the audit log.
pub(crate) fn about(command: &BackupCommand) -> Option<AuditDescription<'static>> {
    let (name, object) = match command.what.as_ref()? {
        What::Schedule(set) => {
            ("schedule-backups", set.schedule.as_ref().map_or("off", |it| it.target.as_str()))
        }
        What::Request(_) => ("request-backup", ""),
        What::FreeUnknown(_) => ("purge-unknown-shards", ""),
        What::End(end) if end.made_at > 0 => ("back-up", end.target.as_str()),
        What::End(_) | What::Renew(_) | What::FinishRestore(_) => return None,
    };
    Some(AuditDescription::other(name, object.to_owned()))
}

fn checked(schedule: &BackupSchedule) -> Result<BackupSchedule, Stop> {
    text(&schedule.target, "target", limits::BACKUP_TEXT_BYTES_MAX)?;
    text(&schedule.scratch, "scratch folder", limits::BACKUP_TEXT_BYTES_MAX)?;
    if schedule.credentials.len() > limits::BACKUP_CREDENTIALS_BYTES_MAX {
        return Err(invalid("the credentials are too long"));
    }
    if schedule.every_seconds == 0 {
        return Err(invalid("the time between backups must be at least one second"));
    }
    Ok(BackupSchedule { due_at: schedule.first_at, last_error: String::new(), ..schedule.clone() })
}

fn renew(record: &mut BackupRecord, command: &RenewBackup, now: u64) -> Result<(), Stop> {
    let run = required(command.run.as_ref(), "progress")?;
    text(&command.target, "target", limits::BACKUP_TEXT_BYTES_MAX)?;
    text(&run.step, "step", limits::BACKUP_TEXT_BYTES_MAX)?;
    let held_until = now.saturating_add(limits::BACKUP_LEASE_SECONDS * SECOND_MICROS);
    record.running.insert(command.target.clone(), RunningBackup { held_until, ..run.clone() });
    if record.running.len() > limits::RUNNING_BACKUPS_MAX {
        return Err(refuse(RejectionCode::LimitReached, "too many backups are running"));
    }
    Ok(())
}

fn end(record: &mut BackupRecord, command: &EndBackup, stamp: u64) -> Result<(), Stop> {
    let EndBackup { target, made_at, error, ended_at } = command;
    text(error, "error", limits::BACKUP_TEXT_BYTES_MAX)?;
    record.running.remove(target);
    let mut now = stamp;
    if *ended_at > 0 {
        now = *ended_at;
        forget_future(record, now);
    }
    if error.is_empty() {
        // A clock that is ahead must not silence the alert for missing backups.
        record.last_success_at = record.last_success_at.max(now.min(*made_at));
    }
    if let Some(schedule) = record.schedule.as_mut().filter(|it| it.target == *target)
        && (*made_at > 0 || !error.is_empty())
    {
        let retry_at = now.saturating_add(limits::BACKUP_RETRY_SECONDS * SECOND_MICROS);
        let next = next_run(schedule, now);
        schedule.due_at = if *made_at > 0 { next } else { next.min(retry_at) };
        schedule.last_error.clone_from(error);
    }
    Ok(())
}

/// Takes back the times that only a clock which was ahead can have written.
fn forget_future(record: &mut BackupRecord, now: u64) {
    let after = |seconds: u64| now.saturating_add(seconds * SECOND_MICROS);
    if record.last_success_at > after(limits::BACKUP_LEASE_SECONDS) {
        record.last_success_at = 0;
    }
    if let Some(schedule) = &mut record.schedule
        && schedule.first_at > after(limits::BACKUP_FIRST_WAIT_SECONDS_MAX)
    {
        // Whole intervals keep the time of day.
        let every = schedule.every_seconds.saturating_mul(SECOND_MICROS);
        let ahead = (schedule.first_at - now).div_ceil(every).saturating_mul(every);
        schedule.first_at = schedule.first_at.saturating_sub(ahead);
    }
}

/// Returns the first regular time after `now`, so that late runs do not shift the schedule.
fn next_run(schedule: &BackupSchedule, now: u64) -> u64 {
    let every = schedule.every_seconds.saturating_mul(SECOND_MICROS);
    let passed = now.checked_sub(schedule.first_at);
    passed.map_or(schedule.first_at, |passed| now.saturating_add(every - passed % every))
}
