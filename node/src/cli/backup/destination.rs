//! Opens the target to which `skep backup run` and `schedule` write.
//!
//! Invariants: a target that has gone is made again only with `--new`, and a restored cluster adds
//! nothing to the backups of others until its operator has said that it is no drill.

use std::path::Path;

use skep_cluster::config::Config;
use skep_cluster::disks::file_system::is_shared;
use skep_cluster::master_key::MasterKey;
use skep_raft::workers::WorkerName;

use super::access::TargetOptions;
use super::calls::BackupCalls;
use super::status;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::known_folders::KnownFolders;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::manifest::{BackupManifest, ListedBackup};
use crate::backup::offsite::target::{BackupTarget, IfNew};
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::setup::key;

pub(super) const SHEET_NOTE: &str = "\
nobody can restore a backup without the recovery sheet; print it with `skep key export`, and keep \
it away from this machine";

/// The cases in which a command may create its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Creation {
    Never,
    FirstTime,
    Always,
}

/// The place to which a command is about to write backups.
pub(super) struct Destination<'a> {
    pub(super) location: &'a TargetLocation,
    pub(super) creation: Creation,
    pub(super) options: &'a TargetOptions,
    pub(super) config: &'a Config,
    pub(super) calls: &'a BackupCalls,
}

impl Destination<'_> {
    pub(super) async fn open(&self) -> Result<BackupTarget, CliError> {
        let master = MasterKey::load(&self.config.node.master_key_file)?;
        if let TargetLocation::Folder(folder) = self.location
            && self.creation != Creation::Always
        {
            self.require_mounted()?;
            self.refuse_vanished(folder, &master).await?;
        }
        let if_new = if self.creation == Creation::Never { IfNew::Refuse } else { IfNew::Create };
        if self.creation != Creation::Never {
            let existing = self.options.open(self.location, &master, IfNew::Refuse);
            key::require_sheet(self.config, existing).await?;
        }
        let target = self.options.open(self.location, &master, if_new).await?;
        remember(self.location, self.config);
        let is_paused = self.calls.is_paused(WorkerName::Backup).await?;
        let notes = KnownFolders::load(&self.config.node.data_dir);
        let is_foreign = |newest: &ListedBackup| !notes.has_made(&newest.summary.id);
        if is_paused && BackupManifest::list(&target).await?.last().is_some_and(is_foreign) {
            return Err(CliError::failed(format!(
                "the worker backup is paused, as it is after a restore, and this node did not make \
                 the newest backup in {}. A drill's would displace the original cluster's, so a \
                 drill needs a target of its own. Only if this is no drill, run `skep worker \
                 resume backup`",
                self.location
            )));
        }
        Ok(target)
    }

    /// Fails if a disk that has held backups is missing, even if a target lies beneath its mount.
    pub(super) fn require_mounted(&self) -> Result<(), CliError> {
        let TargetLocation::Folder(folder) = self.location else { return Ok(()) };
        let notes = KnownFolders::load(&self.config.node.data_dir);
        let Some(mount) = notes.missing_mount(folder) else { return Ok(()) };
        Err(self.refusal(&format!("no disk is mounted on {} any more", mount.display())))
    }

    async fn refuse_vanished(&self, folder: &Path, master: &MasterKey) -> Result<(), CliError> {
        let credentials = self.options.credentials(self.location)?;
        let found = BackupTarget::open(self.location, &credentials, master, IfNew::Refuse).await;
        let missing = match found {
            Err(missing @ OffsiteError::NoTarget(_)) => missing,
            other => return Ok(other.map(drop)?),
        };
        let notes = KnownFolders::load(&self.config.node.data_dir);
        if notes.has(folder) {
            return Err(self.refusal(&format!("{missing} It was one before")));
        }
        // Another node, or a release that kept no notes, may have written to a disk there.
        if self.is_on_own_disk(folder)
            && status::fetch(&self.calls.0).await?.last_success_at.is_some()
        {
            return Err(self.refusal(&format!("{missing} The earlier backups are elsewhere")));
        }
        Ok(())
    }

    fn is_on_own_disk(&self, folder: &Path) -> bool {
        let devices = self.config.devices.iter().map(|device| device.path.as_path());
        let mut own = devices.chain([self.config.node.data_dir.as_path(), Path::new("/")]);
        own.any(|own| is_shared(own, folder))
    }

    fn refusal(&self, why: &str) -> CliError {
        CliError::failed(format!(
            "{why}, so a backup there could be lost with this machine. Mount the disk, or accept \
             the folder as it is with `skep backup run {} --new`",
            self.location
        ))
    }
}

/// Notes a folder target. A full data folder must not stop the backup that saves its contents.
pub(super) fn remember(location: &TargetLocation, config: &Config) {
    if let TargetLocation::Folder(folder) = location
        && let Err(error) = KnownFolders::add(&config.node.data_dir, folder)
    {
        output::note(&format!("{error}; use --existing to notice a disk that is not mounted"));
    }
}
