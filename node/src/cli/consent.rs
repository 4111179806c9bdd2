//! The flags `--yes` and `--dry-run` of the commands that end something for good.

use clap::Args;
use serde_json::json;

use super::errors::CliError;
use crate::cli::rest::RestTarget;

/// The operator's answer to a change that cannot be undone.
#[derive(Debug, Args)]
pub(super) struct Consent {
    /// Confirms what cannot be undone. Without it, the command says what would end, and fails.
    #[arg(long)]
    pub(super) yes: bool,
    /// Only says what would end.
    #[arg(long, conflicts_with = "yes")]
    pub(super) dry_run: bool,
}

impl Consent {
    /// Makes the change if it is confirmed. Otherwise it only reports the `loss`, which is a
    /// failure unless a dry run was asked for, so that no script takes the change for done.
    pub(super) fn ask(
        &self,
        target: &RestTarget,
        loss: impl FnOnce() -> Result<String, CliError>,
        change: impl FnOnce() -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        if self.yes {
            return change();
        }
        let loss = loss()?;
        if !self.dry_run {
            return Err(unconfirmed(&loss));
        }
        report_dry_run(target, &loss);
        Ok(())
    }
}

pub(super) fn report_dry_run(target: &RestTarget, loss: &str) {
    target.report(&json!({"DryRun": true, "Message": loss}), &format!("dry run: {loss}"));
}

/// Reports the dry run of a member's removal, which needs no `--yes` because it can be undone.
pub(super) fn report_removal(target: &RestTarget, member: &str, from: &str, is_member: bool) {
    let fate = if is_member { "would be removed from" } else { "is not among the members of" };
    report_dry_run(target, &format!("{member} {fate} {from}"));
}

/// Returns the refusal of a change that lacks `--yes`.
pub(super) fn unconfirmed(loss: &str) -> CliError {
    CliError::failed(format!(
        "{loss}\nnothing was changed; this cannot be undone, so run the command again with --yes"
    ))
}
