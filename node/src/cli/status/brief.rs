//! `skep status --brief`: the verdict, its causes, room, redundancy and the backup on one screen.

use std::time::Duration;

use indicatif::HumanDuration;
use serde_json::Value;
use skep_cluster::status::causes;
use skep_cluster::status::verdict::{StatusVerdict, rows};
use skep_ports::Warning;

use super::{StatusRow, can_fail, data_folder_exception, zone_can_fail};
use crate::cli::output;

const SCREEN_COLUMNS: usize = 80;
/// The rows that the other lines and a prompt leave of a screen of 24.
const CAUSE_ROWS_MAX: usize = 13;

/// Returns the verdict and its causes, with an empty line after them.
pub(super) fn verdict_lines(status: &Value, now_seconds: u64) -> Vec<String> {
    let verdict = StatusVerdict::of(status, now_seconds);
    let nodes = rows(status, "nodes");
    let up = nodes.iter().filter(|node| node["alive"] == true).count();
    let state = verdict.state().0.to_uppercase();
    let mut lines = vec![format!("{state}: {up} of {} nodes up", nodes.len())];
    lines.extend(cause_lines(&verdict.faults()));
    lines.push(String::new());
    lines
}

/// Returns the lines to print.
pub(super) fn lines(status: &Value, now_seconds: u64) -> Vec<String> {
    let mut lines = verdict_lines(status, now_seconds);
    lines.extend([
        room(status),
        redundancy(&StatusRow(status)),
        can_fail(&StatusRow(&status["can_fail"])) + data_folder_exception(status),
    ]);
    lines.extend(zone_can_fail(status));
    lines.push(backup(&status["backup"], now_seconds));
    lines
}

/// Lists the first cause, and as many others as fit.
fn cause_lines(faults: &[&Warning]) -> Vec<String> {
    let all = causes::of(faults);
    let mut lines = Vec::new();
    let mut height = 0;
    for (shown, cause) in all.iter().enumerate() {
        let mut own = vec![format!("- {}", causes::summary(cause))];
        own.extend(cause.next_step.as_ref().map(|step| format!("  next: {step}")));
        height += screen_rows(&own);
        if height > CAUSE_ROWS_MAX && shown > 0 {
            lines
                .push(format!("- and {} more; `skep status --check` lists all", all.len() - shown));
            break;
        }
        lines.extend(own);
    }
    lines
}

fn screen_rows(lines: &[String]) -> usize {
    lines.iter().map(|line| line.chars().count().div_ceil(SCREEN_COLUMNS).max(1)).sum()
}

pub(super) fn room(status: &Value) -> String {
    let Some(usable) = status["usable_bytes"].as_u64().map(output::bytes) else {
        return "room: unknown; too few devices work, or they have not reported their sizes yet"
            .to_owned();
    };
    let room = StatusRow(&status["room"]);
    let limit = room.0["limited_by"].as_str().map(|names| format!("; limited by {names}"));
    let limit = limit.unwrap_or_default().replace(char::is_control, "?");
    format!("room: {usable} of files still fit, of {}{limit}", room.bytes("capacity_bytes"))
}

/// Rates the redundancy. A pool without parity has none, even when all its shards are there.
pub(super) fn redundancy_word(status: &Value) -> &'static str {
    let pools = rows(status, "pools");
    let bare = pools.iter().filter(|pool| StatusRow(pool).text("code").ends_with("+0")).count();
    match (status["full_redundancy"] == true, bare) {
        (_, 1..) if bare == pools.len() => "none",
        (false, _) => "reduced",
        (true, 0) => "full",
        (true, _) => "none in some pools",
    }
}

fn redundancy(whole: &StatusRow<'_>) -> String {
    let state = redundancy_word(whole.0);
    match whole.number("repair_queue") {
        chunks if chunks == 0 || whole.flag("settled") => format!("redundancy: {state}"),
        chunks => format!("redundancy: {state}; chunks to repair or move: {chunks}"),
    }
}

fn backup(backups: &Value, now_seconds: u64) -> String {
    let age = match backups["last_success_at"].as_u64().map(|at| now_seconds.checked_sub(at)) {
        Some(Some(seconds)) => format!("{} ago", HumanDuration(Duration::from_secs(seconds))),
        Some(None) => "ahead of this machine's clock".to_owned(),
        None => "none".to_owned(),
    };
    let plan = if backups["schedule"].is_null() { "; no schedule" } else { "" };
    format!("last good off-site backup: {age}{plan}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_a_dead_node() -> Value {
        let device = |state: &str| json!({"state": state, "free_bytes": 512, "total_bytes": 1024});
        json!({
            "nodes": [{"alive": true}, {"alive": true}, {"alive": false}],
            "devices": [device("active"), device("active"), device("silent")],
            "can_fail": {"domain": "node", "now": 0, "healthy": 1},
            "full_redundancy": false,
            "repair_queue": 7,
            "usable_bytes": 1024,
            "room": {"capacity_bytes": 2048, "limited_by": "node n2"},
            "backup": {"last_success_at": 100},
            "warnings": ["node 3 (n3) does not answer", "7 chunks wait for repair or a move"],
            "warning_kinds": ["node_silent", "repair_queued"],
        })
    }

    #[test]
    fn a_dead_node_is_one_cause_with_its_next_step() {
        let expected = [
            "WARNING: 2 of 3 nodes up",
            "- node 3 (n3) does not answer",
            "  next: start the node; if it is gone for good, run `skep node replace NAME`",
            "",
            "room: 1.0 KiB of files still fit, of 2.0 KiB; limited by node n2",
            "redundancy: reduced; chunks to repair or move: 7",
            "can fail without an outage: nothing (1 node once everything is back, has \
             room and is repaired)",
            "last good off-site backup: 5 hours ago; no schedule",
        ];
        assert_eq!(lines(&with_a_dead_node(), 100 + 5 * 3_600), expected);
    }

    #[test]
    fn an_unknown_room_has_its_reason() {
        assert!(room(&json!({"usable_bytes": null})).contains("too few devices"));
    }

    #[test]
    fn a_pool_without_parity_has_no_redundancy() {
        let word = |codes: &[&str]| {
            let pools: Vec<_> = codes.iter().map(|code| json!({"code": code})).collect();
            redundancy_word(&json!({"full_redundancy": true, "pools": pools}))
        };
        let words = [word(&["1+0"]), word(&["2+1", "1+0"]), word(&["20+10"])];
        assert_eq!(words, ["none", "none in some pools", "full"]);
    }

    #[test]
    fn many_causes_fit_one_screen_with_the_worst_first() {
        let warnings: Vec<String> = (100..200).map(|length| "x".repeat(length)).collect();
        let mut status = with_a_dead_node();
        status["warnings"] = json!(warnings);
        status["warning_kinds"] = Value::Null;
        status["unreadable_chunks"] = json!(1);
        let shown = lines(&status, 0);
        assert!(screen_rows(&shown) < 24, "{shown:?}");
        assert!(shown[0].starts_with("CRITICAL") && shown[1].contains("unreadable"), "{shown:?}");
        assert!(shown.concat().contains("- and 96 more;"), "{shown:?}");
    }
}
