//! `skep status`: prints the state of the cluster as tables or as JSON.

mod brief;

use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::Value;
use skep_cluster::admin_wire::StatusRequest;
use skep_cluster::status::verdict::StatusVerdict;

use super::client::{Admin, TargetNode};
use super::errors::CliError;
use super::output;
use super::table::Listing;

const AFTER_HELP: &str = "\
Columns:
  CLOCK                Offset from the median of the nodes' clocks. Beyond 2 s, the node leads
                       only if no other node can; beyond 10 s, it is not ready.
  LAG                  Log entries by which the group's slowest voter is behind.
  ON DISK              Disk usage of a device, as `du` reports it: STORED shards (LIVE or
                       CONDEMNED), space that is RECLAIMABLE by compaction, and OVERHEAD.
  REPAIR QUEUE         Chunks with a shard that is missing or on an unresponsive device. At 0,
                       every chunk has its full redundancy. `0 so far` means that more may follow.
  BELOW PROFILE        Chunks stored with a smaller code than their pool's; repair re-encodes them.
  DELETED, STILL KEPT  Permanently deleted files that the history or the policy still keeps. Their
                       shards count as LIVE until they expire or `skep purge` frees them.
  AWAITING COLLECTION  Condemned data: no version refers to it. It is freed after the grace period.

Exit codes with --check: 0 healthy; 1 warning; 2 critical; 3 the status could not be read.

Examples:
  skep status
  skep status --brief
  skep status --check
  skep status --watch
  skep status --json | jq .full_redundancy";

/// Shows the current state of nodes, devices, groups, pools, repairs and jobs.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct StatusArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Prints a JSON object instead of tables.
    #[arg(long)]
    json: bool,
    /// Refreshes every two seconds until you press Ctrl-C.
    #[arg(long)]
    watch: bool,
    /// Prints only the faults, and reports the worst in the exit code.
    #[arg(long, conflicts_with = "watch")]
    pub(super) check: bool,
    /// Prints one screen: the verdict, each cause once, room, redundancy and the backup's age.
    #[arg(long, conflicts_with_all = ["json", "check"])]
    brief: bool,
}

/// Runs the command with `--check`.
pub(super) fn run_check(arguments: &StatusArguments) -> Result<ExitCode, CliError> {
    let found = arguments.target.with_admin(async |admin| parse(&status(&admin).await?));
    // The other exit codes are verdicts here.
    let found = found.map_err(|error| CliError::unreachable(error.to_string()))?;
    let verdict = StatusVerdict::of(&found, skep_chunks::clock::System.now_micros() / 1_000_000);
    let (state, code) = verdict.state();
    let StatusVerdict { critical, warnings } = verdict;
    if arguments.json {
        let all = serde_json::json!({"state": state, "critical": critical, "warnings": warnings});
        output::line(all.to_string());
    } else if code == 0 {
        output::line(format!(
            "OK: all nodes and devices work, and redundancy is {}",
            brief::redundancy_word(&found)
        ));
    } else {
        for (level, faults) in [("CRITICAL", critical), ("WARNING", warnings)] {
            for fault in faults {
                output::line(format!("{level}: {}", fault.text.replace(char::is_control, "?")));
            }
        }
    }
    Ok(ExitCode::from(code))
}

pub(super) fn run(arguments: &StatusArguments) -> Result<(), CliError> {
    arguments.target.with_admin(async |admin| {
        loop {
            let json = status(&admin).await?;
            let now_seconds = skep_chunks::clock::System.now_micros() / 1_000_000;
            if arguments.watch && !arguments.json {
                output::clear_screen();
            }
            if arguments.json {
                output::line(&json);
            } else if arguments.brief {
                output::line(brief::lines(&parse(&json)?, now_seconds).join("\n"));
            } else {
                let found = parse(&json)?;
                // Scripts may rely on the first line.
                if std::io::stdout().is_terminal() {
                    output::line(brief::verdict_lines(&found, now_seconds).join("\n"));
                }
                show(&found);
            }
            if !arguments.watch {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    })
}

pub(super) async fn status(admin: &Admin) -> Result<String, CliError> {
    Ok(admin.ask(async |calls| calls.status(StatusRequest {}).await).await?.json)
}

pub(super) fn parse(json: &str) -> Result<Value, CliError> {
    serde_json::from_str(json).map_err(|error| {
        CliError::failed(format!(
            "cannot parse the node's response: {error}; does it run a different version of skep?"
        ))
    })
}

/// One JSON object of the status, with accessors for its fields.
struct StatusRow<'a>(&'a Value);

impl StatusRow<'_> {
    fn text(&self, name: &str) -> String {
        match &self.0[name] {
            Value::String(text) => text.clone(),
            Value::Null => "-".to_owned(),
            Value::Bool(true) => "yes".to_owned(),
            Value::Bool(false) => "no".to_owned(),
            Value::Array(items) => {
                items.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
            }
            other => other.to_string(),
        }
    }

    fn number(&self, name: &str) -> u64 {
        self.0[name].as_u64().unwrap_or_default()
    }

    fn flag(&self, name: &str) -> bool {
        self.0[name].as_bool().unwrap_or_default()
    }

    fn bytes(&self, name: &str) -> String {
        output::bytes(self.number(name))
    }
}

fn rows(
    status: &Value,
    name: &str,
    row: impl Fn(&StatusRow<'_>) -> Vec<String>,
) -> Vec<Vec<String>> {
    status[name]
        .as_array()
        .map(|items| items.iter().map(|item| row(&StatusRow(item))).collect())
        .unwrap_or_default()
}

fn show(status: &Value) {
    let whole = StatusRow(status);
    output::line(format!(
        "cluster {}, seen by node {}",
        whole.text("cluster"),
        whole.text("answered_by")
    ));
    output::line(can_fail(&StatusRow(&status["can_fail"])) + data_folder_exception(status));
    zone_can_fail(status).into_iter().chain([brief::room(status)]).for_each(output::line);
    if whole.flag("encrypted") {
        output::line("encrypted at rest");
    }
    super::backup::status::show(&super::backup::status::within(status));
    output::heading("nodes");
    show_nodes(status);
    output::heading("devices");
    show_devices(status);
    show_groups(status);
    show_storage(status);
    show_jobs(status);
    crate::cli::cluster::scrub::show(status);
    crate::cli::cluster::worker::show(status);
    let notes = ["advice", "warnings"].into_iter().filter_map(|name| status[name].as_array());
    notes.flatten().filter_map(Value::as_str).for_each(output::note);
}

/// Prints one of the status's lists, such as `nodes`.
pub(super) fn list(listing: &Listing, name: &str, show: fn(&Value)) -> Result<(), CliError> {
    let found = listing.target.with_admin(async |admin| parse(&status(&admin).await?))?;
    listing.print(&found[name], |_| show(&found));
    Ok(())
}

pub(super) fn show_nodes(status: &Value) {
    let nodes = rows(status, "nodes", |row| {
        let alive = if row.flag("alive") { "up" } else { "silent" };
        vec![
            row.text("id"),
            row.text("name"),
            row.text("zone"),
            alive.to_owned(),
            row.text("state"),
            row.text("api"),
            row.text("rpc"),
            row.text("version"),
            clock(row.0["clock_offset_ms"].as_i64()),
        ]
    });
    output::table(
        &["id", "name", "zone", "", "state", "api", "rpc", "version", "clock"],
        nodes,
        "no node",
    );
}

pub(super) fn show_devices(status: &Value) {
    let devices = rows(status, "devices", |row| {
        let used = row.number("total_bytes").saturating_sub(row.number("free_bytes"));
        let used = format!("{} of {}", output::bytes(used), row.bytes("total_bytes"));
        let mut line = vec![row.text("id"), row.text("node"), row.text("state"), used];
        line.extend(
            ["live_bytes", "reclaimable_bytes", "allocated_bytes"].map(|name| row.bytes(name)),
        );
        line.extend([row.text("shards"), row.text("weight"), row.text("label")]);
        line
    });
    let header = [
        "id",
        "node",
        "state",
        "file system used",
        "stored",
        "reclaimable",
        "on disk",
        "shards",
        "weight",
        "folder",
    ];
    output::table(&header, devices, "no device");
}

/// Says how many further failures the contents and the metadata both survive.
fn can_fail(margin: &StatusRow<'_>) -> String {
    let counted = |count: u64| match count {
        0 => "nothing".to_owned(),
        1 => format!("1 {}", margin.text("domain")),
        _ => format!("{count} {}s", margin.text("domain")),
    };
    let answer = match (margin.number("now"), margin.number("healthy")) {
        (now, healthy) if now == healthy => counted(now),
        (now, healthy) => {
            format!(
                "{} ({} once everything is back, has room and is repaired)",
                counted(now),
                counted(healthy)
            )
        }
    };
    format!("can fail without an outage: {answer}")
}

/// Says whether a zone can fail, if the cluster has several.
fn zone_can_fail(status: &Value) -> Option<String> {
    let margin = &status["zone_can_fail"];
    let answer = match (margin["now"].as_bool()?, margin["healthy"].as_bool()?) {
        (true, _) => "yes",
        (false, true) => {
            "not now (yes once everything is back and has room, and all data has moved)"
        }
        (false, false) => "no",
    };
    Some(format!("a whole zone can fail: {answer}"))
}

/// Limits a margin of devices if some group needs each of its voters.
fn data_folder_exception(status: &Value) -> &'static str {
    let margin = &status["can_fail"];
    let mut groups = status["groups"].as_array().into_iter().flatten();
    let needs_all = groups.any(|group| group["voters"].as_array().is_some_and(|it| it.len() < 3));
    if needs_all && margin["domain"] == "device" && margin["healthy"].as_u64() > Some(0) {
        ", but not the disk of a data folder"
    } else {
        ""
    }
}

/// Formats a clock offset.
fn clock(offset_ms: Option<i64>) -> String {
    offset_ms.map_or_else(|| "-".to_owned(), |off| format!("{off:+} ms"))
}

fn show_groups(status: &Value) {
    output::heading("groups");
    let groups = rows(status, "groups", |row| {
        let leader = match row.0["leader"].as_u64() {
            Some(node) => format!("node {node}"),
            None => "unknown".to_owned(),
        };
        vec![
            row.text("id"),
            row.text("name"),
            leader,
            row.text("voters"),
            row.text("learners"),
            row.text("lag"),
            row.text("applied"),
        ]
    });
    output::table(
        &["id", "name", "leader", "voters", "learners", "lag", "applied"],
        groups,
        "no group",
    );
}

fn show_storage(status: &Value) {
    output::heading("pools");
    let pools = rows(status, "pools", |row| {
        let kind = if row.flag("automatic") { "auto" } else { "fixed" };
        vec![
            row.text("id"),
            row.text("code"),
            row.text("domain"),
            kind.to_owned(),
            row.text("protects_zones"),
            row.text("placement_groups"),
            row.text("incomplete"),
        ]
    });
    output::table(
        &["id", "code", "domain", "profile", "limit per zone", "placement groups", "incomplete"],
        pools,
        "no pool",
    );
    output::heading("datasources");
    let datasources = rows(status, "datasources", |row| {
        let available = if row.flag("available") { "yes" } else { "no quorum" };
        let stored_as = |class: &str| StatusRow(&row.0[class]).number("stored_bytes");
        let stored = stored_as("inlined") + stored_as("copies") + stored_as("coded");
        let logical = row.number("logical_bytes");
        let mut line = vec![
            row.text("id"),
            row.text("name"),
            row.text("pool"),
            available.to_owned(),
            row.text("entries"),
            row.text("chunks"),
        ];
        line.extend([output::bytes(logical), output::bytes(stored), ratio(stored, logical)]);
        line
    });
    let header = [
        "id",
        "name",
        "pool",
        "available",
        "entries",
        "chunks",
        "logical",
        "stored",
        "stored/logical",
    ];
    output::table(&header, datasources, "no datasource");
    output::heading("stored by class");
    output::table(
        &["datasource", "class", "logical", "stored", "stored/logical"],
        classes(status),
        "no datasource",
    );
    show_retention(status);
    show_quotas(status);
    show_repair(status);
}

fn show_retention(status: &Value) {
    output::heading("versions, locks and pending deletions");
    let kept = rows(status, "datasources", |row| {
        let bound = if row.flag("deleted_at_least") { "at least " } else { "" };
        vec![
            row.text("name"),
            row.text("versions"),
            row.text("policy"),
            row.text("locks"),
            format!("{bound}{}", row.bytes("deleted_bytes")),
            row.bytes("condemned_bytes"),
        ]
    });
    output::table(
        &[
            "datasource",
            "versions",
            "policy",
            "locks",
            "deleted, still kept",
            "awaiting collection",
        ],
        kept,
        "no datasource",
    );
}

fn show_repair(status: &Value) {
    let whole = StatusRow(status);
    output::heading("disk space");
    let parts = ["live", "condemned", "reclaimable", "overhead", "total"];
    let fields =
        ["live_bytes", "condemned_bytes", "reclaimable_bytes", "overhead_bytes", "total_bytes"];
    let sizes = fields.map(|part| StatusRow(&status["disk"]).bytes(part));
    output::table(&parts, vec![sizes.into()], "");
    output::heading("repair and collection");
    let mut counts = vec![repair_queue(&whole), below_profile(&whole)];
    counts.extend([whole.bytes("deleted_bytes"), whole.bytes("awaiting_collection_bytes")]);
    output::table(
        &["repair queue", "below profile", "deleted, still kept", "awaiting collection"],
        vec![counts],
        "",
    );
}

fn show_quotas(status: &Value) {
    output::heading("quotas");
    let mut quotas = rows(status, "datasources", |row| {
        let stored = used(&row.bytes("stored_bytes"), row.number("quota_bytes"), output::bytes);
        vec![
            "datasource".to_owned(),
            row.text("name"),
            String::new(),
            stored,
            used(&row.text("entries"), row.number("quota_entries"), |count| count.to_string()),
        ]
    });
    let none = |row: &Vec<String>| row.iter().skip(3).all(String::is_empty);
    quotas.retain(|row| !none(row));
    quotas.extend(rows(status, "quotas", |row| {
        let bytes = used(&row.bytes("used_bytes"), row.number("quota_bytes"), output::bytes);
        let entries =
            used(&row.text("used_entries"), row.number("quota_entries"), |count| count.to_string());
        vec![row.text("kind"), row.text("workspace"), row.text("login"), bytes, entries]
    }));
    output::table(&["kind", "name", "user", "bytes", "entries"], quotas, "no quota is set");
}

/// Formats the usage of a quota, or returns an empty string if no quota is set.
fn used(used: &str, quota: u64, shown: impl Fn(u64) -> String) -> String {
    if quota == 0 { String::new() } else { format!("{used} of {}", shown(quota)) }
}

/// Returns a row with the storage overhead for each size class of each datasource.
fn classes(status: &Value) -> Vec<Vec<String>> {
    const CLASSES: [(&str, &str); 3] = [
        ("inlined", "inline, in the metadata"),
        ("copies", "small, whole copies"),
        ("coded", "large, erasure-coded"),
    ];
    let datasources = status["datasources"].as_array().into_iter().flatten();
    let lines = datasources.flat_map(|datasource| {
        CLASSES.map(|(field, name)| {
            let class = StatusRow(&datasource[field]);
            let (logical, stored) = (class.number("logical_bytes"), class.number("stored_bytes"));
            vec![
                StatusRow(datasource).text("name"),
                name.to_owned(),
                output::bytes(logical),
                output::bytes(stored),
                ratio(stored, logical),
            ]
        })
    });
    lines.collect()
}

/// Formats the length of the repair queue. After a change of the cluster, it is empty until the
/// scan has found the affected chunks.
fn repair_queue(whole: &StatusRow<'_>) -> String {
    let count = whole.text("repair_queue");
    if count == "0" && !whole.flag("full_redundancy") { "0 so far".to_owned() } else { count }
}

/// Formats the number of chunks below their profile. For a long repair queue it is a lower bound.
fn below_profile(whole: &StatusRow<'_>) -> String {
    let count = whole.text("below_profile");
    if whole.flag("below_profile_at_least") { format!("at least {count}") } else { count }
}

fn show_jobs(status: &Value) {
    output::heading("jobs");
    let jobs = rows(status, "jobs", |row| {
        let permille = row.number("progress_permille");
        let progress = format!("{}.{} %", permille / 10, permille % 10);
        vec![
            row.text("id"),
            row.text("name"),
            row.text("login"),
            row.text("state"),
            row.text("node"),
            progress,
            row.text("message"),
        ]
    });
    output::table(
        &["id", "name", "user", "state", "node", "progress", "message"],
        jobs,
        "no active jobs",
    );
}

/// Formats a ratio with two decimal places.
fn ratio(above: u64, below: u64) -> String {
    match u128::from(above)
        .checked_mul(100)
        .and_then(|hundredths| hundredths.checked_div(u128::from(below)))
    {
        Some(hundredths) => format!("{}.{:02}", hundredths / 100, hundredths % 100),
        None => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests;
