//! Sends an operator's change to the cluster. It takes the same route as one from the web page.

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use serde_json::Value;
use skep_api::ports::{ActionMode, ClusterAction};

use super::client::{Admin, TargetNode};
use super::errors::CliError;
use super::{output, progress};
use crate::admin_rpc::wire::CallRestRequest;

/// The time for an action, which may include probing a node and checking all chunks.
const ACTION_TIMEOUT: Duration = Duration::from_secs(120);

/// The arguments of every command that makes data move.
#[derive(Debug, Args)]
pub(super) struct MovingArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Shows the progress until the data has moved; the default on a terminal.
    #[arg(long, conflicts_with = "no_wait")]
    wait: bool,
    /// Returns at once, while the data moves in the background.
    #[arg(long)]
    no_wait: bool,
    /// Confirms a change that cannot be undone, which is otherwise a dry run. Other changes do not
    /// need it.
    #[arg(long)]
    yes: bool,
    /// Only checks the change and describes it.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
}

/// The arguments of every command that retires a node or device.
#[derive(Debug, Args)]
pub(super) struct RemovalArguments {
    #[command(flatten)]
    moving: MovingArguments,
    /// Accepts the loss of files, or of all redundancy, for which the command was refused.
    #[arg(long)]
    pub(super) force: bool,
}

/// Carries out an action that moves no file data.
pub(super) fn apply(target: &TargetNode, action: &ClusterAction) -> Result<(), CliError> {
    target.with_admin(async |admin| send(&admin, action, ActionMode::Apply).await)
}

impl MovingArguments {
    /// Carries out an action that can be undone.
    pub(super) fn run(&self, action: &ClusterAction) -> Result<(), CliError> {
        self.target.with_admin(async |admin| {
            if self.dry_run {
                return send(&admin, action, ActionMode::DryRun).await;
            }
            send(&admin, action, ActionMode::Apply).await?;
            if self.wait || (!self.no_wait && std::io::stdout().is_terminal()) {
                output::note("the work continues in the background if you press Ctrl-C");
                return progress::follow(&admin).await;
            }
            output::note("`skep progress` follows the work");
            Ok(())
        })
    }
}

impl RemovalArguments {
    /// Carries out an action if it is confirmed, and otherwise only describes it.
    pub(super) fn run(&self, action: &ClusterAction) -> Result<(), CliError> {
        if self.moving.yes {
            return self.moving.run(action);
        }
        let target = &self.moving.target;
        target.with_admin(async |admin| send(&admin, action, ActionMode::DryRun).await)?;
        output::note("nothing was changed; this cannot be undone, so confirm it with --yes");
        Ok(())
    }
}

/// Sends an action, and prints the cluster's description of it.
pub(super) async fn send(
    admin: &Admin,
    action: &ClusterAction,
    mode: ActionMode,
) -> Result<(), CliError> {
    let is_dry_run = mode == ActionMode::DryRun;
    let request = CallRestRequest {
        method: "POST".to_owned(),
        path: format!("/a/skep/cluster/actions?dry_run={is_dry_run}"),
        body: serde_json::to_vec(action).expect("an action is plain data").into(),
        login: String::new(),
    };
    let reply = admin
        .call_with_timeout(ACTION_TIMEOUT, async |calls| calls.call_rest(request).await)
        .await?;
    let answer: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    let text = |field: &str| answer[field].as_str().map(|text| text.replace(char::is_control, "?"));
    let Some(message) = text("message").filter(|_| reply.status == 200) else {
        let unexplained = || format!("the node answered with the status {}", reply.status);
        return Err(CliError::failed(text("Detail").unwrap_or_else(unexplained)));
    };
    output::line(if is_dry_run { format!("dry run: {message}") } else { message });
    if let Some(seconds) = answer["estimate"]["seconds"].as_u64() {
        let time = indicatif::HumanDuration(Duration::from_secs(seconds));
        output::line(format!("at the speed limit of the worker move, this takes about {time}"));
    }
    Ok(())
}
