//! Reports the cluster's record of its off-site backups, in the status and as a metric.

use std::time::Duration;

use metrics::{Unit, describe_gauge, gauge};
use skep_chunks::clock::cluster_now;
use skep_metadata::state::limits::{BACKUP_FIRST_WAIT_SECONDS_MAX, BACKUP_LEASE_SECONDS};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{BackupRecord, BackupSchedule};
use skep_ports::{BackupScheduleStatus, BackupStatus, ClusterStatus, RunningBackupStatus, Warning};
use skep_raft::handle::Metadata;

use super::backup_writer;
use super::backup_writer::WRITER_REMOVED;

/// The time of the last good backup.
const BACKUP_LAST_SUCCESS: &str = "skep_backup_last_success_timestamp_seconds";
/// The delay after which a scheduled run that has not begun is overdue.
const OVERDUE_SECONDS: u64 = 600;
const SECOND_MICROS: u64 = 1_000_000;

/// Describes the metrics of backups.
pub fn describe() {
    describe_gauge!(
        BACKUP_LAST_SUCCESS,
        Unit::Seconds,
        "Unix time of the state that the last good off-site backup holds; 0 if there is none."
    );
}

/// Exports the time of the last successful backup.
pub fn export(record: &BackupRecord) {
    let since_epoch = Duration::from_secs(record.last_success_at / SECOND_MICROS);
    gauge!(BACKUP_LAST_SUCCESS).set(since_epoch.as_secs_f64());
}

/// Returns true if a time is clearly more than `wait_seconds` away.
pub fn is_beyond(at: u64, wait_seconds: u64, now: u64) -> bool {
    at.saturating_sub(now) / SECOND_MICROS > wait_seconds.saturating_add(BACKUP_LEASE_SECONDS)
}

/// Returns true if only a clock that was ahead can have put the next run so far off.
pub fn is_misdated(schedule: &BackupSchedule, now: u64) -> bool {
    let is_first = schedule.due_at == schedule.first_at;
    let wait = if is_first { BACKUP_FIRST_WAIT_SECONDS_MAX } else { schedule.every_seconds };
    is_beyond(schedule.due_at, wait, now)
}

/// Returns the record without the runs whose leases have lapsed, and without a success in the
/// future, which would silence the alert for missing backups.
pub fn current(metadata: &Metadata, view: &SystemView) -> BackupRecord {
    let stored = view.cluster().ok().flatten().and_then(|cluster| cluster.backup);
    let (mut record, now) = (*stored.unwrap_or_default(), cluster_now(metadata));
    record.running.retain(|_, run| run.held_until > now);
    if is_beyond(record.last_success_at, 0, now) {
        record.last_success_at = 0;
    }
    record
}

/// Returns true if backups have a schedule, by which the status judges them.
pub fn is_scheduled(metadata: &Metadata) -> bool {
    current(metadata, &metadata.system_stale()).schedule.is_some()
}

/// Adds the backups and their warnings to the status.
pub(crate) fn add_to(status: &mut ClusterStatus, metadata: &Metadata) {
    let view = metadata.system_stale();
    let mut record = current(metadata, &view);
    if record.awaits_contents {
        status.warnings.insert(0, Warning::restore_unfinished());
    }
    if let Some(schedule) =
        record.schedule.as_mut().filter(|it| backup_writer::is_removed(&view, it))
    {
        WRITER_REMOVED.clone_into(&mut schedule.last_error);
        status.warnings.push(Warning::backups_stopped(&schedule.target, WRITER_REMOVED));
    } else if let Some(schedule) = &record.schedule {
        if backup_writer::is_leaving(&view, schedule) {
            status.warnings.push(backup_writer::leaving_warning(schedule));
        }
        let (target, error) = (&schedule.target, &schedule.last_error);
        let is_late =
            schedule.due_at.saturating_add(OVERDUE_SECONDS * SECOND_MICROS) < cluster_now(metadata);
        if !error.is_empty() {
            status.warnings.push(Warning::backup_failed(target, error));
        } else if is_misdated(schedule, cluster_now(metadata)) {
            status.warnings.push(Warning::backup_postponed(target));
        } else if is_late && !record.running.contains_key(target) {
            status.warnings.push(Warning::backup_overdue(target));
        }
    }
    let running = record.running.into_iter().map(|(target, run)| RunningBackupStatus {
        target,
        step: run.step,
        done_bytes: run.done_bytes,
        total_bytes: run.total_bytes,
    });
    status.backup = BackupStatus {
        last_success_at: Some(record.last_success_at / SECOND_MICROS).filter(|at| *at > 0),
        running: running.collect(),
        schedule: record.schedule.map(|schedule| BackupScheduleStatus {
            target: schedule.target,
            node: Some(schedule.node).filter(|node| *node > 0),
            every_seconds: schedule.every_seconds,
            next_at: schedule.due_at / SECOND_MICROS,
            last_error: Some(schedule.last_error).filter(|error| !error.is_empty()),
        }),
    };
}
