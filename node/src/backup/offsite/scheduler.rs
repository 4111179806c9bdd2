//! Starts `skep backup run` when the cluster's schedule says so.
//!
//! The run is a child process, so a hung mount or a crash does not affect the node. Two runs at
//! once only waste space, so a change of the leader needs no fencing.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use skep_chunks::chunk_io::limits::BACKGROUND_DEADLINE;
use skep_chunks::clock::cluster_now;
use skep_cluster::cluster_actions::ClusterActions;
use skep_cluster::config::Config;
use skep_cluster::master_key::MasterKey;
use skep_cluster::status::backup;
use skep_cluster::writable::{UnwritableFolder, check_writable};
use skep_metadata::state::limits::{BACKUP_LEASE_SECONDS, BACKUP_TEXT_BYTES_MAX};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{BackupSchedule, EndBackup, backup_command};
use skep_placement::ids::GroupId;
use skep_ports::outside::OutsideServer;
use skep_raft::workers::WorkerName;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::credentials::{BucketCredentials, PREFIX};
use super::key::BackupKey;
use super::limits::SILENT_RUN_WAIT;
use super::location::TargetLocation;
use super::target::{BACKUPS, LOCKS, PACKS};
use crate::converter::own_binary;

const INTERVAL: Duration = Duration::from_secs(2);
/// The time in which a run may release its lock after its schedule has been replaced.
const REPLACED_RUN_WAIT: Duration = Duration::from_secs(10);

/// The end of a run that has not failed.
enum ScheduledRunEnd {
    Complete,
    Replaced,
}

/// The task that runs scheduled backups and keeps their metric current.
pub(crate) struct BackupScheduler {
    actions: ClusterActions,
    key: BackupKey,
    config_file: PathBuf,
}

impl BackupScheduler {
    pub(crate) fn new(actions: ClusterActions, master: &MasterKey, config: &Config) -> Self {
        Self { actions, key: BackupKey::of(master), config_file: config.file.clone() }
    }

    pub(crate) async fn run(self, stop: CancellationToken) {
        let metadata = &self.actions.metadata;
        loop {
            backup::export(&backup::current(metadata, &metadata.system_stale()));
            if stop.run_until_cancelled(self.round()).await.is_none() {
                return;
            }
        }
    }

    async fn round(&self) {
        sleep(INTERVAL).await;
        let metadata = &self.actions.metadata;
        let Some(schedule) = self.due(&metadata.system_stale()) else { return };
        let is_own = match schedule.node {
            0 => metadata.is_leader(GroupId::SYSTEM).await,
            node => node == metadata.node().0,
        };
        let worker = metadata.worker(WorkerName::Backup);
        if !is_own || !self.is_current(&schedule).await || !worker.try_admit(1) {
            return;
        }
        let _busy = worker.busy();
        let error = match self.back_up(&schedule).await {
            Ok(ScheduledRunEnd::Complete) => {
                worker.done(1);
                return tracing::info!(to = %schedule.target, "the scheduled backup is complete");
            }
            Ok(ScheduledRunEnd::Replaced) => {
                tracing::info!(to = %schedule.target, "a changed schedule has stopped the backup");
                return self.record_end(schedule.target, String::new()).await;
            }
            Err(error) => error,
        };
        OutsideServer::BackupTarget.count_failure();
        worker.failed(&error);
        let mut error = error.to_string();
        error.truncate(error.floor_char_boundary(BACKUP_TEXT_BYTES_MAX));
        tracing::warn!(to = %schedule.target, %error, "the scheduled backup has failed");
        // A run that has written a manifest has reported its result by itself.
        if self.is_current(&schedule).await {
            self.record_end(schedule.target, error).await;
        }
    }

    /// Ends the lease of a run that has made no backup.
    async fn record_end(&self, target: String, error: String) {
        let ended_at = cluster_now(&self.actions.metadata);
        let end = EndBackup { target, made_at: 0, error, ended_at };
        if let Err(error) = self.actions.propose(backup_command::What::End(end).into()).await {
            tracing::info!(%error, "cannot record the end of the backup");
        }
    }

    fn due(&self, view: &SystemView) -> Option<BackupSchedule> {
        let metadata = &self.actions.metadata;
        let record = backup::current(metadata, view);
        let schedule = record.schedule?;
        let now = cluster_now(metadata);
        // After a wrong clock, the lease of a run that has died can last for days.
        let lease = record.running.get(&schedule.target);
        let is_idle =
            lease.is_none_or(|it| backup::is_beyond(it.held_until, BACKUP_LEASE_SECONDS, now));
        let is_misdated = backup::is_misdated(&schedule, now);
        (is_idle && (schedule.due_at <= now || is_misdated)).then_some(schedule)
    }

    /// Returns true if a linearizable read shows the same schedule, with the same due time.
    async fn is_current(&self, schedule: &BackupSchedule) -> bool {
        let metadata = &self.actions.metadata;
        let view = metadata.system(Instant::now() + BACKGROUND_DEADLINE).await;
        view.is_ok_and(|view| backup::current(metadata, &view).schedule.as_ref() == Some(schedule))
    }

    async fn back_up(&self, schedule: &BackupSchedule) -> io::Result<ScheduledRunEnd> {
        let mut child =
            self.command(schedule)?.stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        tokio::select! {
            ended = result_of(&mut child) => ended.map(|()| ScheduledRunEnd::Complete),
            () = self.wait_until_replaced(schedule) => {
                terminate(&mut child).await;
                Ok(ScheduledRunEnd::Replaced)
            }
            () = self.wait_until_silent(&schedule.target) => {
                Err(io::Error::other("the run has stopped reporting; does its disk hang?"))
            }
        }
    }

    /// Returns when the schedule is off, or asks for a different run.
    async fn wait_until_replaced(&self, begun: &BackupSchedule) {
        let metadata = &self.actions.metadata;
        loop {
            sleep(INTERVAL).await;
            let current = backup::current(metadata, &metadata.system_stale()).schedule;
            if !current.is_some_and(|current| is_same_run(&self.key, begun, &current)) {
                return;
            }
        }
    }

    /// Returns when a run has long been without its lease. On a hung mount, it cannot even exit.
    async fn wait_until_silent(&self, target: &str) {
        let metadata = &self.actions.metadata;
        let mut seen_at = Instant::now();
        while seen_at.elapsed() < SILENT_RUN_WAIT {
            sleep(INTERVAL).await;
            if backup::current(metadata, &metadata.system_stale()).running.contains_key(target) {
                seen_at = Instant::now();
            }
        }
    }

    fn command(&self, schedule: &BackupSchedule) -> io::Result<Command> {
        let credentials = BucketCredentials::unseal(&self.key, schedule.credentials.clone())
            .ok_or_else(|| io::Error::other("the stored credentials cannot be decrypted"))?;
        let mut command = Command::new(own_binary()?);
        command.arg0("skep").args(["backup", "run", "--existing", "--json"]).arg(&schedule.target);
        command.arg("--limit").arg(schedule.bytes_per_second.to_string());
        command.arg("--config").arg(&self.config_file).args(own_overrides());
        if !schedule.scratch.is_empty() {
            command.arg("--scratch").arg(&schedule.scratch);
        }
        if credentials.from_instance {
            command.arg("--instance-credentials");
        } else {
            let others =
                std::env::vars_os().filter(|(name, _)| !name.to_string_lossy().starts_with(PREFIX));
            command.env_clear().envs(others);
        }
        command.envs(&credentials.variables).stdin(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }
}

/// Checks that a run which this node starts can write to the folders of a schedule.
pub(crate) fn check_folders(schedule: &BackupSchedule) -> Result<(), UnwritableFolder> {
    if let Ok(TargetLocation::Folder(target)) = schedule.target.parse::<TargetLocation>() {
        check_writable(&target)?;
        // A run by another user may have created these.
        let inner = [BACKUPS, LOCKS, PACKS].map(|name| target.join(name));
        inner.iter().filter(|it| it.exists()).try_for_each(|it| check_writable(it))?;
    }
    Path::new(&schedule.scratch).ancestors().find(|it| it.exists()).map_or(Ok(()), check_writable)
}

/// Returns true if two schedules differ at most in their times and results.
pub(super) fn is_same_run(key: &BackupKey, one: &BackupSchedule, other: &BackupSchedule) -> bool {
    let credentials = |schedule: &BackupSchedule| {
        BucketCredentials::unseal(key, schedule.credentials.clone())
            .map(|it| (it.variables, it.from_instance))
    };
    one.target == other.target
        && one.node == other.node
        && credentials(one) == credentials(other)
        && one.bytes_per_second == other.bytes_per_second
        && one.scratch == other.scratch
}

async fn terminate(child: &mut Child) {
    if let Some(pid) = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
        let _already_ended = kill_process(pid, Signal::TERM);
        let _killed_on_drop = timeout(REPLACED_RUN_WAIT, child.wait()).await;
    }
}

async fn result_of(child: &mut Child) -> io::Result<()> {
    if let Some(error) = read_error(child.stderr.as_mut().expect("it is piped")).await? {
        return Err(io::Error::other(error));
    }
    let status = child.wait().await?;
    if status.success() {
        Ok(())
    } else {
        Err(io::Error::other(format!("the run ended with {status}")))
    }
}

/// Returns the error that a run prints, even if a hung mount then keeps it from exiting.
pub(super) async fn read_error(mut output: impl AsyncRead + Unpin) -> io::Result<Option<String>> {
    let mut printed = vec![b'\n'];
    loop {
        let error = String::from_utf8_lossy(&printed)
            .split_once("\nerror: ")
            .map(|(_, error)| error.trim().replace(char::is_control, " "));
        let wait = if error.is_some() { INTERVAL } else { Duration::MAX };
        if timeout(wait, output.read_buf(&mut printed)).await.unwrap_or(Ok(0))? == 0 {
            return Ok(error);
        }
    }
}

/// Returns the node's `--set` arguments, so that the child reads the same configuration.
fn own_overrides() -> Vec<OsString> {
    let (mut arguments, mut overrides) = (std::env::args_os(), Vec::new());
    while let Some(argument) = arguments.next() {
        if argument == "--set" {
            overrides.push(argument);
            overrides.extend(arguments.next());
        } else if argument.to_string_lossy().starts_with("--set=") {
            overrides.push(argument);
        }
    }
    overrides
}
