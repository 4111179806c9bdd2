//! Judges a status, with the exit codes of a Nagios plugin. It reads JSON, because the command
//! line may ask a node of another release.

use indicatif::HumanBytes;
use serde_json::Value;
use skep_ports::{Warning, WarningKind, WarningSeverity};

const CERTIFICATE_SECONDS_MIN: u64 = 3 * 86_400;
const DATA_FOLDER_ROOM_BYTES_MIN: u64 = 1 << 30;
const DEVICE_FREE_PERCENT_MIN: u64 = 5;

/// The faults of a cluster.
#[derive(Debug)]
pub struct StatusVerdict {
    /// The faults that need a person at once.
    pub critical: Vec<Warning>,
    /// The other faults.
    pub warnings: Vec<Warning>,
}

impl StatusVerdict {
    /// Judges a status in its JSON form.
    pub fn of(status: &Value, now_seconds: u64) -> Self {
        let kinds = rows(status, "warning_kinds").iter();
        let mut all = Warning::join(
            rows(status, "warnings").iter().map(|text| text.as_str().unwrap_or_default()),
            kinds.map(|name| name.as_str().unwrap_or_default().to_owned().into()),
        );
        add_measured_faults(&mut all, status, now_seconds);
        let of =
            |severity| all.iter().filter(|it| it.kind.severity() == severity).cloned().collect();
        Self { critical: of(WarningSeverity::Critical), warnings: of(WarningSeverity::Fault) }
    }

    /// Returns all faults, worst first.
    pub fn faults(&self) -> Vec<&Warning> {
        self.critical.iter().chain(&self.warnings).collect()
    }

    /// Returns the word and the exit code that monitoring systems expect.
    pub fn state(&self) -> (&'static str, u8) {
        match (self.critical.len(), self.warnings.len()) {
            (0, 0) => ("ok", 0),
            (0, _) => ("warning", 1),
            _ => ("critical", 2),
        }
    }
}

/// Adds the faults that the numbers of the status show.
fn add_measured_faults(faults: &mut Vec<Warning>, status: &Value, now_seconds: u64) {
    let asked = &status["answered_by"];
    let unavailable = rows(status, "datasources").iter().filter(|row| row["available"] != true);
    faults.extend(unavailable.map(|row| Warning::datasource_unavailable(&row["name"], asked)));
    if status["unreadable_chunks"].as_u64() > Some(0) {
        faults.push(Warning::files_unreadable());
    } else if status.pointer("/can_fail/now").is_some_and(Value::is_null) {
        faults.push(Warning::too_many_failures(asked));
    }
    let is_usable = |device: &Value| device["state"] == "active" && !is_nearly_full(device);
    if !rows(status, "devices").iter().any(is_usable) {
        faults.push(Warning::all_devices_full());
    }
    let capacity = status["room"]["capacity_bytes"].as_u64().unwrap_or(0);
    if let Some(usable) = status["usable_bytes"].as_u64()
        && usable < capacity / 100 * DEVICE_FREE_PERCENT_MIN
    {
        let hardware = status["room"]["limited_by"].as_str().unwrap_or("each node");
        faults.push(Warning::room_short(HumanBytes(usable), hardware));
    }
    for setup in rows(status, "setups") {
        let is_below = |field: &str, least: u64| setup[field].as_u64().is_some_and(|it| it < least);
        let node = &setup["node"];
        if is_below("https_certificate_expires_at", now_seconds + CERTIFICATE_SECONDS_MIN) {
            faults.push(Warning::https_certificate_due(node));
        }
        if is_below("data_folder_room_bytes", DATA_FOLDER_ROOM_BYTES_MIN) {
            faults.push(Warning::data_folder_full(node));
        }
    }
    // A node that warns of nearly full devices names all that still take shards.
    let are_named = faults.iter().any(|fault| fault.kind == WarningKind::DeviceNearlyFull);
    for device in rows(status, "devices") {
        if is_nearly_full(device) && (!are_named || device["state"] == "full") {
            faults.push(Warning::device_nearly_full(&device["id"], ""));
        }
    }
    if status["full_redundancy"] != true {
        faults.push(Warning::redundancy_reduced());
    }
}

fn is_nearly_full(device: &Value) -> bool {
    let [free, total] = ["free_bytes", "total_bytes"].map(|it| device[it].as_u64().unwrap_or(0));
    device["state"] == "full" || free < total / 100 * DEVICE_FREE_PERCENT_MIN
}

/// Returns a list of the status, which is empty if the field is missing.
pub fn rows<'a>(status: &'a Value, name: &str) -> &'a [Value] {
    status[name].as_array().map(Vec::as_slice).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn healthy() -> Value {
        let device = json!({"state": "active", "free_bytes": 500, "total_bytes": 1_000});
        json!({
            "full_redundancy": true, "unreadable_chunks": 0, "can_fail": {"now": 0},
            "usable_bytes": 500, "room": {"capacity_bytes": 1_000},
            "datasources": [{"available": true}], "devices": [device, device], "warnings": [],
            "setups": [{"https_certificate_expires_at": null, "data_folder_room_bytes": null}],
        })
    }

    fn state_with(text: &str, kind: &str) -> &'static str {
        let mut status = healthy();
        (status["warnings"], status["warning_kinds"]) = (json!([text]), json!([kind]));
        StatusVerdict::of(&status, 0).state().0
    }

    #[test]
    fn each_kind_has_its_severity_whatever_its_words() {
        let remarks = "data_folder_on_zfs key_in_memory two_voters voters_crowded sole_replica \
            shared_file_system step_vetoed rebalance_needed profile_needs_zone one_copy \
            repair_queued quota_used_up quotas_omitted workspaces_overlap overlaps_omitted \
            rule_on_file file_rules_omitted file_rules_unexamined scanner_weak";
        let critical = "log_gone data_folder_full https_certificate_due old_node_running \
            not_served datasource_unavailable all_devices_full room_short files_unreadable \
            too_many_failures";
        for text in ["reworded".to_owned(), Warning::one_copy(1).text, Warning::log_gone().text] {
            for (state, expected) in [("ok", remarks), ("critical", critical)] {
                let names = WarningKind::ALL.iter().map(|kind| kind.name());
                let found: Vec<_> = names.filter(|name| state_with(&text, name) == state).collect();
                assert_eq!(found.join(" "), expected);
            }
        }
    }

    #[test]
    fn quoted_words_and_unknown_kinds_excuse_no_fault() {
        let failed = Warning::backup_failed("s3://b", "the quota of this bucket is used up");
        assert_eq!(state_with(&failed.text, failed.kind.name()), "warning");
        assert_eq!(state_with("a fan stands", "of_a_later_release"), "warning");
    }

    #[test]
    fn each_fault_has_its_severity() {
        for (place, value, state) in [
            ("/warnings", json!([Warning::one_copy("of release 0.3.0")]), "warning"),
            ("/full_redundancy", json!(false), "warning"),
            ("/devices/0/free_bytes", json!(49), "warning"),
            ("/devices", json!([{"state": "full"}, {"state": "failed"}]), "critical"),
            ("/datasources/0/available", json!(false), "critical"),
            ("/usable_bytes", json!(49), "critical"),
            ("/unreadable_chunks", json!(1), "critical"),
            ("/can_fail/now", Value::Null, "critical"),
            ("/setups/0/https_certificate_expires_at", json!(86_400), "critical"),
            ("/setups/0/data_folder_room_bytes", json!(1_000), "critical"),
        ] {
            let mut status = healthy();
            *status.pointer_mut(place).unwrap() = value;
            assert_eq!(StatusVerdict::of(&status, 0).state().0, state, "{status}");
        }
    }
}
