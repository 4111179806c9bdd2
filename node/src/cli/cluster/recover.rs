//! `skep recover`: restarts a group that permanently lost its quorum from a surviving replica.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use skep_cluster::admin_wire::{RecoverGroupRequest, SurveyGroupReply, SurveyGroupRequest};

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::items;

/// The timeout for recovery, which applies a replica's whole log and copies its state.
const CALL_TIMEOUT: Duration = Duration::from_secs(360);

const SYSTEM: &str = "system";

const AFTER_HELP: &str = "\
A group keeps working as long as a majority of its voters is up. Use this command only if that
majority is permanently gone.

Without --yes, it shows the surviving replicas, the one it would choose (the one with the most
recent log), and what may be lost. With --yes, the group restarts from that replica alone, with
a higher generation, and then adds replicas automatically. Replicas of older generations are
permanently rejected: changes that only they have are lost. They start empty if they return while
the recovered group is running, unless their node was removed.

The replica's last, uncommitted writes are then checked. A file whose newest data is gone is
reverted to an earlier version. Files that were reverted or could not be checked are listed.

Steps:
  1. Make sure that the nodes shown as unreachable are down, and keep them down until recovery is
     complete. Otherwise they may keep acknowledging writes, and those writes will be lost.
  2. Recover the group `system`, then the datasources. --all does both.
  3. Run `skep node remove NAME` for each node that is permanently gone, so that erasure coding and
     placement adapt to the remaining nodes. Wipe it before it is started again.
  4. If files are unreadable, restore them with `skep backup fill TARGET`.

Votes are shown as term-member, and log entries as term-member:index. If the command is
interrupted, run it again.

Examples:
  skep recover --all
  skep recover --all --yes
  skep recover --group pydiods1 --json | jq .choice";

/// Shows the surviving replicas of a group that lost its quorum; with --yes, recovers the group.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RecoverArguments {
    #[command(flatten)]
    target: TargetNode,
    /// The group to recover: system, the name of a datasource, or a group number.
    #[arg(long, value_name = "GROUP", required_unless_present = "all")]
    group: Option<String>,
    /// Takes every group that has lost its quorum, `system` first. With --json, each gets a line.
    #[arg(long, conflicts_with = "group")]
    all: bool,
    /// Performs the recovery; without this flag, the command is a dry run.
    #[arg(long)]
    yes: bool,
    /// Prints a JSON object instead of tables.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &RecoverArguments) -> Result<(), CliError> {
    arguments.target.with_admin(async |admin| {
        let first = arguments.group.as_deref().unwrap_or(SYSTEM);
        let mut last = recover(arguments, &admin, first).await?;
        if arguments.all {
            // The recovered system group may know more datasources than this node did before.
            let (system, _) = survey(&admin, SYSTEM).await?;
            for name in items(&system["datasources"]).iter().filter_map(Value::as_str) {
                last = recover(arguments, &admin, name).await?.or(last);
            }
        }
        match last {
            Some(_) if !arguments.yes => {
                output::note("nothing was changed; to proceed, run the command again with --yes");
            }
            Some(survey) if !arguments.json => {
                if !arguments.all {
                    output::line("next: recover the other groups that have lost their quorum");
                }
                output::line(next_steps(&survey));
            }
            _ => {}
        }
        Ok(())
    })
}

async fn survey(admin: &Admin, group: &str) -> Result<(Value, SurveyGroupReply), CliError> {
    let request = SurveyGroupRequest { group: group.to_owned() };
    let found = admin.ask(async |calls| calls.survey_group(request).await).await?;
    let survey = serde_json::from_str(&found.json).map_err(|error| {
        CliError::failed(format!("the node's response is not valid JSON: {error}"))
    })?;
    Ok((survey, found))
}

/// Surveys one group, and recovers it if that was confirmed. Returns the survey, unless the group
/// was skipped.
async fn recover(
    arguments: &RecoverArguments,
    admin: &Admin,
    group: &str,
) -> Result<Option<Value>, CliError> {
    let (mut survey, found) = survey(admin, group).await?;
    if arguments.all && survey["has_quorum"] == true {
        output::note(&format!("group {group} has a quorum, and needs no recovery"));
        return Ok(None);
    }
    if !arguments.json {
        show(group, &survey, &found);
    }
    let recovered = decide(arguments, admin, group, &survey, &found).await;
    if arguments.json {
        survey["recovered"] = recovered.as_ref().map_or(Value::Null, Clone::clone);
        output::line(survey.to_string());
    }
    recovered.map(|_done| Some(survey))
}

/// Recovers the group if that was confirmed and is allowed. Returns the result as JSON.
async fn decide(
    arguments: &RecoverArguments,
    admin: &Admin,
    group: &str,
    survey: &Value,
    found: &SurveyGroupReply,
) -> Result<Value, CliError> {
    if !found.refusal.is_empty() {
        return Err(CliError::failed(format!(
            "nothing was changed in this group: {}",
            found.refusal
        )));
    }
    if !arguments.yes {
        return Ok(Value::Null);
    }
    let (choice, last) = (&survey["choice"], &survey["choice"]["last"]);
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let request = RecoverGroupRequest {
        group: group.to_owned(),
        node: number(&choice["node"]),
        raft_id: number(&choice["raft_id"]),
        last_term: number(&last["term"]),
        last_leader: number(&last["leader"]),
        last_index: number(&last["index"]),
        committed_index: committed_index(survey),
    };
    let done = admin
        .call_with_timeout(CALL_TIMEOUT, async |calls| calls.recover_group(request).await)
        .await?;
    if !arguments.json {
        output::line(format!(
            "\n\
             group {} was recovered from node {}; it adds replicas automatically, and `skep \
             status` shows the progress",
            group, done.node
        ));
        for line in &done.reverted {
            output::line(format!("reverted, because its newest data is gone: {line}"));
        }
        for line in &done.unresolved {
            output::line(format!("check by hand: {line}"));
        }
    }
    Ok(json!({
        "node": done.node,
        "raft_id": done.raft_id,
        "reverted": done.reverted,
        "unresolved": done.unresolved,
    }))
}

/// Returns the last index that the chosen replica knows to be committed, or 0.
fn committed_index(survey: &Value) -> u64 {
    let nodes = survey["nodes"].as_array().into_iter().flatten();
    nodes
        .filter_map(|node| node["replicas"].as_array())
        .flatten()
        .find(|replica| replica["raft_id"] == survey["choice"]["raft_id"])
        .and_then(|replica| replica["committed"]["index"].as_u64())
        .unwrap_or_default()
}

/// Returns instructions for the operator to follow after a recovery.
fn next_steps(survey: &Value) -> String {
    let nodes = survey["nodes"].as_array().into_iter().flatten();
    let silent = nodes.filter(|node| !node["unreachable"].is_null()).map(|node| match node["name"]
        .as_str()
    {
        Some(name) if !name.is_empty() => name.to_owned(),
        _ => node["node"].to_string(),
    });
    let commands: Vec<String> = silent.map(|name| format!("  skep node remove {name}")).collect();
    let check = "last, run `skep backup fill TARGET` if you have an off-site backup; `skep \
                 unreadable` then lists the files that still lack shards";
    if commands.is_empty() {
        return check.to_owned();
    }
    format!(
        "If the disks of the failed nodes have survived, keep them, and see `skep restore-cluster \
         --help`. Otherwise remove each node that is gone for good:\n\
         {}\n\
         until then, writes may be rejected and the data of those nodes is not rebuilt\n{check}",
        commands.join("\n")
    )
}

fn show(group: &str, survey: &Value, found: &SurveyGroupReply) {
    output::line(format!(
        "group {} ({}), generation {}",
        survey["group"], group, survey["generation"]
    ));
    output::heading("replicas");
    let nodes = survey["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let header = [
        "node",
        "name",
        "raft id",
        "",
        "generation",
        "vote",
        "last entry",
        "applied",
        "committed",
        "chosen",
    ];
    output::table(
        &header,
        nodes.iter().flat_map(|node| rows(node, &survey["choice"])).collect(),
        "no node",
    );
    for node in nodes {
        if let Some(why) = node["unreachable"].as_str() {
            output::note(&format!("node {} could not be reached: {why}", node["node"]));
        }
    }
    if found.refusal.is_empty() {
        output::line(format!("\nmay be lost: {}", found.losses));
    }
}

/// Returns a node's table rows: one per replica, or one that explains why there is none.
fn rows(node: &Value, choice: &Value) -> Vec<Vec<String>> {
    let name = vec![node["node"].to_string(), node["name"].as_str().unwrap_or_default().to_owned()];
    let replicas = node["replicas"].as_array().map(Vec::as_slice).unwrap_or_default();
    if replicas.is_empty() {
        let why = if node["unreachable"].is_null() { "no replica" } else { "unreachable" };
        return vec![[name, vec!["-".to_owned(), why.to_owned()]].concat()];
    }
    let row = |replica: &Value| {
        let is_taken = choice["node"] == node["node"] && choice["raft_id"] == replica["raft_id"];
        let state = if replica["running"].as_bool() == Some(true) { "running" } else { "stopped" };
        let vote = match replica["vote"].as_array().map(Vec::as_slice) {
            Some([term, member]) => format!("{term}-{member}"),
            _ => "-".to_owned(),
        };
        let entries = ["last", "applied", "committed"].map(|name| entry(&replica[name]));
        let taken = if is_taken { "yes" } else { "" };
        let head = vec![
            replica["raft_id"].to_string(),
            state.to_owned(),
            replica["generation"].to_string(),
            vote,
        ];
        [name.clone(), head, entries.to_vec(), vec![taken.to_owned()]].concat()
    };
    replicas.iter().map(row).collect()
}

/// Formats the position of a log entry.
fn entry(position: &Value) -> String {
    if position.is_null() {
        "-".to_owned()
    } else {
        format!("{}-{}:{}", position["term"], position["leader"], position["index"])
    }
}

#[cfg(test)]
mod tests {
    use skep_raft::recovery::{Choice, ReplicaReport, SurveyPosition, SurveyedNode};

    use super::*;

    #[test]
    fn suggests_removing_unreachable_nodes() {
        let node = |node, unreachable: Option<&str>| SurveyedNode {
            node,
            unreachable: unreachable.map(str::to_owned),
            replicas: Vec::new(),
        };
        let nodes = [node(1, None), node(2, Some("no answer")), node(3, Some("no answer"))];
        let mut survey = json!({ "nodes": nodes });
        survey["nodes"][1]["name"] = json!("n2");
        let text = next_steps(&survey);
        assert!(
            text.contains("skep node remove n2\n")
                && text.contains("skep node remove 3\n")
                && !text.contains("remove 1"),
            "{text}"
        );
        survey["nodes"] = json!([node(1, None)]);
        assert!(!next_steps(&survey).contains("node remove"), "every node is reachable");
    }

    /// Checks that the table uses the field names that a survey serializes.
    #[test]
    fn every_replica_has_a_line() {
        let last = SurveyPosition { term: 3, leader: 1, index: 40 };
        let replica = ReplicaReport {
            raft_id: 7,
            generation: 1,
            running: true,
            vote: Some((4, 2)),
            last: Some(last),
            applied: None,
            committed: Some(last),
            voters: Vec::new(),
            members: Vec::new(),
        };
        let node = SurveyedNode { node: 1, unreachable: None, replicas: vec![replica] };
        let silent = SurveyedNode {
            node: 2,
            unreachable: Some("no answer".to_owned()),
            replicas: Vec::new(),
        };
        let choice = serde_json::to_value(Choice { node: 1, raft_id: 7, last }).unwrap();
        assert_eq!(committed_index(&json!({ "nodes": [&silent, &node], "choice": choice })), 40);
        let lines = [node, silent].map(|node| rows(&serde_json::to_value(node).unwrap(), &choice));
        assert_eq!(
            lines[0],
            [["1", "", "7", "running", "1", "4-2", "3-1:40", "-", "3-1:40", "yes"]
                .map(str::to_owned)]
        );
        assert_eq!(lines[1], [["2", "", "-", "unreachable"].map(str::to_owned)]);
    }
}
