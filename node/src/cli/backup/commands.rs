//! The subcommands of `skep backup`, which all work on off-site backups.

use clap::Subcommand;

use super::access::TargetAccess;
use super::fill::FillArguments;
use super::inspect::{ExtractArguments, VerifyArguments, list};
use super::prune::{PruneArguments, UnlockArguments};
use super::run::BackupRunArguments;
use super::schedule::ScheduleArguments;
use super::status::BackupStatusArguments;
use crate::cli::block_on;
use crate::cli::errors::CliError;

#[derive(Debug, Subcommand)]
pub(super) enum OffsiteCommand {
    /// Makes an encrypted backup of all metadata and contents; copies only what the target lacks.
    Run(BackupRunArguments),
    /// Makes the cluster run backups by itself.
    Schedule(ScheduleArguments),
    /// Shows the last good backup, the schedule and the progress of runs.
    Status(BackupStatusArguments),
    /// Lists the backups in a target.
    List(TargetAccess),
    /// Checks that every backup in a target is complete and intact.
    Verify(VerifyArguments),
    /// Removes old backups, and the data that only they need.
    Prune(PruneArguments),
    /// Writes files from a backup into a folder; needs no cluster.
    Extract(ExtractArguments),
    /// Restores all contents that the running cluster cannot read.
    Fill(FillArguments),
    /// Removes the locks that killed commands have left in a target.
    Unlock(UnlockArguments),
}

impl OffsiteCommand {
    pub(super) fn run(&self) -> Result<(), CliError> {
        match self {
            Self::Run(arguments) => block_on(arguments.run()),
            Self::Schedule(arguments) => block_on(arguments.run()),
            Self::Status(arguments) => arguments.run(),
            Self::List(access) => block_on(list(access)),
            Self::Verify(arguments) => block_on(arguments.run()),
            Self::Prune(arguments) => block_on(arguments.run()),
            Self::Extract(arguments) => block_on(arguments.run()),
            Self::Fill(arguments) => block_on(arguments.run()),
            Self::Unlock(arguments) => block_on(arguments.run()),
        }
    }
}
