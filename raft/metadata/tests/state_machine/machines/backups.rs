//! The schedule of off-site backups.

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::backup_command::What;
use skep_metadata::wire::meta::v1::{BackupSchedule, EndBackup, RequestBackup, ScheduleBackups};

use super::system::{cluster, made};

const MINUTE: u64 = 60_000_000;

#[test]
fn a_failed_run_is_retried_and_a_late_one_keeps_the_schedule() {
    let mut group = made();
    let (first_at, target) = (group.clock, "/to".to_owned());
    let hourly = BackupSchedule { target, first_at, every_seconds: 3_600, ..Default::default() };
    cluster(&mut group, What::Schedule(ScheduleBackups { schedule: Some(hourly) }).into()).unwrap();
    for (minute, target, made_at, error, due_minute, last_success_at) in [
        (1, "/to", 0, "", 0, 0),
        (2, "/to", 0, "it is full", 17, 0),
        (20, "/to", 5, "it lacks a chunk", 60, 0),
        (70, "/other", 6, "", 60, 6),
        (130, "/to", 7, "", 180, 7),
    ] {
        group.clock = first_at + minute * MINUTE;
        let end =
            EndBackup { target: target.to_owned(), made_at, error: error.to_owned(), ended_at: 0 };
        cluster(&mut group, What::End(end).into()).unwrap();
        let record = *group.view().cluster().unwrap().unwrap().backup.unwrap();
        assert_eq!(record.last_success_at, last_success_at);
        assert_eq!((record.schedule.unwrap().due_at - first_at) / MINUTE, due_minute);
    }
}

#[test]
fn a_requested_run_is_due_at_once_and_keeps_the_schedule() {
    let mut group = made();
    group.rise_to(Level::FOUR);
    let at = group.clock;
    let first_at = at + 30 * MINUTE;
    cluster(&mut group, What::Request(RequestBackup { at }).into()).unwrap_err();
    let hourly = BackupSchedule {
        target: "/to".to_owned(),
        first_at,
        every_seconds: 3_600,
        ..Default::default()
    };
    let end = EndBackup { target: "/to".to_owned(), made_at: at, ..Default::default() };
    for (what, due_at) in [
        (What::Schedule(ScheduleBackups { schedule: Some(hourly) }), first_at),
        (What::Request(RequestBackup { at }), at),
        (What::Request(RequestBackup { at: at + MINUTE }), at),
        (What::End(end), first_at),
    ] {
        cluster(&mut group, what.into()).unwrap();
        let record = *group.view().cluster().unwrap().unwrap().backup.unwrap();
        assert_eq!(record.schedule.unwrap().due_at, due_at);
    }
}

#[test]
fn a_run_takes_back_the_times_of_a_clock_that_was_ahead() {
    const AHEAD: u64 = 20 * 24 * 60 * MINUTE;
    for first_ahead in [0, AHEAD] {
        let mut group = made();
        let start = group.clock;
        let schedule = Some(BackupSchedule {
            target: "/to".to_owned(),
            first_at: start + first_ahead,
            every_seconds: 3_600,
            ..Default::default()
        });
        cluster(&mut group, What::Schedule(ScheduleBackups { schedule }).into()).unwrap();
        group.clock += AHEAD;
        for (ended, error, due) in [
            (AHEAD, "", AHEAD + 60 * MINUTE),
            (MINUTE, "it is full", 16 * MINUTE),
            (20 * MINUTE, "", 60 * MINUTE),
        ] {
            let ended_at = start + ended;
            let made_at = if error.is_empty() { ended_at } else { 0 };
            let end =
                EndBackup { target: "/to".to_owned(), made_at, error: error.to_owned(), ended_at };
            cluster(&mut group, What::End(end).into()).unwrap();
            let record = *group.view().cluster().unwrap().unwrap().backup.unwrap();
            assert_eq!(record.last_success_at, made_at);
            assert_eq!(record.schedule.unwrap().due_at, start + due);
        }
    }
}
