//! Sends an operator's change to the cluster. It takes the same route as one from the web page.

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use skep_cluster::admin_wire::CallRestRequest;
use skep_cluster::cluster_actions::UNFINISHED;
use skep_ports::{ActionMode, ClusterAction};

use super::client::{Admin, TargetNode};
use super::errors::CliError;
use super::output;
use crate::cli::cluster::progress;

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
    /// Prints JSON, in the form of the REST API.
    #[arg(long, conflicts_with = "wait")]
    json: bool,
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
        self.call(&ActionCall::of(action), self.mode())
    }

    /// Forgets a removed node, which moves data only if a successor was awaited.
    pub(super) fn forget_node(&self, node: &str) -> Result<(), CliError> {
        let call = ActionCall::of(&ClusterAction::ForgetNode { node: node.to_owned() });
        let next_step = Some("`skep progress` shows whether data has to move");
        self.call(&ActionCall { next_step, ..call }, self.mode())
    }

    fn mode(&self) -> ActionMode {
        if self.dry_run { ActionMode::DryRun } else { ActionMode::Apply }
    }

    fn call(&self, call: &ActionCall, mode: ActionMode) -> Result<(), CliError> {
        self.target.with_admin(async |admin| {
            let answer = call.send(&admin, mode).await?;
            if self.json {
                output::line(answer.to_string());
                return Ok(());
            }
            describe(&answer, mode);
            if mode == ActionMode::DryRun {
                return Ok(());
            }
            let is_watched = !self.no_wait && std::io::stdout().is_terminal();
            if self.wait || (is_watched && call.next_step.is_none()) {
                output::note("the work continues in the background if you press Ctrl-C");
                return progress::follow(&admin).await;
            }
            output::note(call.next_step.unwrap_or("`skep progress` follows the work"));
            Ok(())
        })
    }
}

impl RemovalArguments {
    /// Carries out an action if it is confirmed, and otherwise only describes it.
    pub(super) fn run(&self, action: &ClusterAction) -> Result<(), CliError> {
        self.call(&ActionCall::of(action))
    }

    /// Does the same for the replacement of a node.
    pub(super) fn replace_node(&self, node: &str) -> Result<(), CliError> {
        self.call(&ActionCall {
            route: "replace-node",
            body: json!({"node": node, "force": self.force}),
            next_step: Some("if the successor has yet to join, `skep join-token` prints its token"),
        })
    }

    fn call(&self, call: &ActionCall) -> Result<(), CliError> {
        if self.moving.yes {
            return self.moving.call(call, ActionMode::Apply);
        }
        self.moving.call(call, ActionMode::DryRun)?;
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
    describe(&ActionCall::of(action).send(admin, mode).await?, mode);
    Ok(())
}

/// A request to a route below `/a/skep/cluster`.
struct ActionCall {
    route: &'static str,
    body: Value,
    /// The operator's next step, if the command should not wait for the work by default.
    next_step: Option<&'static str>,
}

impl ActionCall {
    fn of(action: &ClusterAction) -> Self {
        let body = serde_json::to_value(action).expect("an action is plain data");
        Self { route: "actions", body, next_step: None }
    }

    async fn send(&self, admin: &Admin, mode: ActionMode) -> Result<Value, CliError> {
        let request = CallRestRequest {
            method: "POST".to_owned(),
            path: format!("/a/skep/cluster/{}?dry_run={}", self.route, mode == ActionMode::DryRun),
            body: self.body.to_string().into_bytes().into(),
            login: String::new(),
        };
        loop {
            let request = request.clone();
            let reply = admin
                .call_with_timeout(ACTION_TIMEOUT, async |calls| calls.call_rest(request).await)
                .await?;
            let answer: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
            if reply.status == 200 && answer["message"].is_string() {
                return Ok(answer);
            }
            let unexplained = || format!("the node answered with the status {}", reply.status);
            let detail = printable(&answer["Detail"]).unwrap_or_else(unexplained);
            if !detail.starts_with(UNFINISHED) {
                return Err(CliError::failed(detail));
            }
            output::note(&detail);
        }
    }
}

fn describe(answer: &Value, mode: ActionMode) {
    let message = printable(&answer["message"]).unwrap_or_default();
    output::line(if mode == ActionMode::DryRun { format!("dry run: {message}") } else { message });
    if let Some(seconds) = answer["estimate"]["seconds"].as_u64() {
        let time = indicatif::HumanDuration(Duration::from_secs(seconds));
        output::line(format!("at the speed limit of the worker move, this takes about {time}"));
    }
}

fn printable(text: &Value) -> Option<String> {
    text.as_str().map(|text| text.replace(char::is_control, "?"))
}
