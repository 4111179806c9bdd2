//! `skep backup prune` and `unlock`, the only commands that need the right to delete.

use clap::Args;
use serde_json::json;

use super::access::TargetAccess;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::lock::{self, LockHolder, TargetLock};
use crate::backup::offsite::manifest::BackupManifest;
use crate::backup::offsite::prune::PrunePlan;
use crate::backup::offsite::retention::BackupRetention;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::cli::errors::CliError;
use crate::cli::output;

#[derive(Debug, Args)]
pub(super) struct PruneArguments {
    #[command(flatten)]
    retention: BackupRetention,
    /// Removes the backups; without this flag, the command is a dry run.
    #[arg(long)]
    yes: bool,
    /// Only says what would be deleted, as the command also does without --yes.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    #[command(flatten)]
    access: TargetAccess,
}

impl PruneArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let (target, options) = (self.access.open().await?, &self.access.options);
        let (lock, meter) = (TargetLock::new(&target, LockHolder::Prune), WorkMeter::default());
        let work = options.watch(&meter, async {
            let backups = BackupManifest::list(&target).await?;
            let catalog = Catalog::load(&target, &options.scratch_or_temporary(), &meter).await?;
            meter.begin("finding what is needed", 0);
            let plan = PrunePlan::make(&catalog, backups, &self.retention).await?;
            if self.yes {
                plan.apply(&catalog, &lock, &meter).await?;
            }
            Ok(plan)
        });
        let plan = if self.yes { lock.hold(work).await? } else { work.await? };
        options.print(&plan, || {
            plan.removed.iter().for_each(|id| output::line(format!("remove {id}")));
            plan.kept.iter().for_each(|id| output::line(format!("keep   {id}")));
            let [freed, moved] = [plan.freed_bytes, plan.rewritten_bytes].map(output::bytes);
            output::line(format!("this frees {freed}, and rewrites {moved}"));
        });
        if plan.freed_bytes > 0 && matches!(target.location, TargetLocation::Bucket { .. }) {
            output::note("a versioned bucket frees this only by a lifecycle rule for old versions");
        }
        if self.dry_run || !self.yes {
            output::note("nothing was changed; to proceed, run the command again with --yes");
        }
        Ok(())
    }
}

#[derive(Debug, Args)]
pub(super) struct UnlockArguments {
    /// Only counts the locks.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    access: TargetAccess,
}

impl UnlockArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let target = self.access.open().await?;
        let (key, count) = if self.dry_run {
            ("locks", lock::count(&target).await?)
        } else {
            ("removed_locks", lock::remove_all(&target).await?)
        };
        let as_text = || output::line(format!("{}: {count}", key.replace('_', " ")));
        self.access.options.print(&json!({key: count}), as_text);
        Ok(())
    }
}
