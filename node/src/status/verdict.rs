//! Judges a status, with the exit codes of a Nagios plugin. It reads JSON, because the command
//! line may ask a node of another release.

use serde_json::Value;

use crate::node::LOG_GONE;

/// These thresholds are those of the critical alerts in `deploy/monitoring/alerts.yml`.
const CERTIFICATE_SECONDS_MIN: u64 = 3 * 86_400;
const DATA_FOLDER_ROOM_BYTES_MIN: u64 = 1 << 30;
const DEVICE_FREE_PERCENT_MIN: u64 = 5;

/// Parts of the warnings that describe a choice, a user's quota or routine work instead of a
/// fault. Every other warning fails the check, including those of newer releases.
const NO_FAULTS: [&str; 10] = [
    "keeps one copy",
    "has two voters",
    "has no replica on another node",
    "the contents survive the loss of",
    "is on ZFS",
    "shows all files of the workspace",
    "more workspaces overlap",
    "the quota of ",
    "quotas are shown",
    "for repair or a move",
];

/// The faults of a cluster.
#[derive(Debug)]
pub(crate) struct StatusVerdict {
    pub(crate) critical: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl StatusVerdict {
    pub(crate) fn of(status: &Value, now_seconds: u64) -> Self {
        let texts = rows(status, "warnings").iter().filter_map(Value::as_str);
        let faults = texts.filter(|text| !NO_FAULTS.iter().any(|part| text.contains(*part)));
        let (mut critical, mut warnings): (Vec<String>, Vec<String>) =
            faults.map(str::to_owned).partition(|text| text.ends_with(LOG_GONE));
        critical.extend(critical_faults(status, now_seconds));
        let full = rows(status, "devices").iter().filter(|device| is_nearly_full(device));
        for text in full.map(|device| format!("device {} is nearly full", device["id"])) {
            if !warnings.iter().any(|known| known.starts_with(&text)) {
                warnings.push(text);
            }
        }
        if status["full_redundancy"] != true {
            warnings.push("redundancy is not full".to_owned());
        }
        Self { critical, warnings }
    }

    /// Returns all faults, worst first.
    pub(crate) fn faults(&self) -> Vec<&str> {
        self.critical.iter().chain(&self.warnings).map(String::as_str).collect()
    }

    pub(crate) fn state(&self) -> (&'static str, u8) {
        match (self.critical.len(), self.warnings.len()) {
            (0, 0) => ("ok", 0),
            (0, _) => ("warning", 1),
            _ => ("critical", 2),
        }
    }
}

fn critical_faults(status: &Value, now_seconds: u64) -> Vec<String> {
    let mut faults = Vec::new();
    let unavailable = rows(status, "datasources").iter().filter(|row| row["available"] != true);
    faults.extend(unavailable.map(|row| {
        format!("datasource {} is unavailable through node {}", row["name"], status["answered_by"])
    }));
    if status["unreadable_chunks"].as_u64() > Some(0) {
        faults.push("some files are unreadable; `skep unreadable` lists them".to_owned());
    } else if status.pointer("/can_fail/now").is_some_and(Value::is_null) {
        faults.push(format!(
            "as node {} sees it, more nodes or devices have failed than the cluster survives",
            status["answered_by"]
        ));
    }
    let is_usable = |device: &Value| device["state"] == "active" && !is_nearly_full(device);
    if !rows(status, "devices").iter().any(is_usable) {
        faults.push("all devices are nearly full or out of service".to_owned());
    }
    for setup in rows(status, "setups") {
        let is_below = |field: &str, least: u64| setup[field].as_u64().is_some_and(|it| it < least);
        let node = &setup["node"];
        if is_below("https_certificate_expires_at", now_seconds + CERTIFICATE_SECONDS_MIN) {
            faults.push(format!("node {node} needs a new HTTPS certificate now"));
        }
        if is_below("data_folder_room_bytes", DATA_FOLDER_ROOM_BYTES_MIN) {
            faults.push(format!("the data folder of node {node} is nearly full"));
        }
    }
    faults
}

fn is_nearly_full(device: &Value) -> bool {
    let [free, total] = ["free_bytes", "total_bytes"].map(|it| device[it].as_u64().unwrap_or(0));
    device["state"] == "full" || free < total / 100 * DEVICE_FREE_PERCENT_MIN
}

pub(crate) fn rows<'a>(status: &'a Value, name: &str) -> &'a [Value] {
    status[name].as_array().map(Vec::as_slice).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_fault_has_its_severity() {
        let device = json!({"state": "active", "free_bytes": 500, "total_bytes": 1_000});
        let healthy = json!({
            "full_redundancy": true, "unreadable_chunks": 0, "can_fail": {"now": 0},
            "datasources": [{"available": true}], "devices": [device, device], "warnings": [],
            "setups": [{"https_certificate_expires_at": null, "data_folder_room_bytes": null}],
        });
        for (place, value, state) in [
            ("/warnings", json!(["pool 1 keeps one copy"]), "ok"),
            ("/warnings", json!(["something new"]), "warning"),
            ("/warnings", json!([LOG_GONE]), "critical"),
            ("/full_redundancy", json!(false), "warning"),
            ("/devices/0/free_bytes", json!(49), "warning"),
            ("/devices", json!([{"state": "full"}, {"state": "failed"}]), "critical"),
            ("/datasources/0/available", json!(false), "critical"),
            ("/unreadable_chunks", json!(1), "critical"),
            ("/can_fail/now", Value::Null, "critical"),
            ("/setups/0/https_certificate_expires_at", json!(86_400), "critical"),
            ("/setups/0/data_folder_room_bytes", json!(1_000), "critical"),
        ] {
            let mut status = healthy.clone();
            *status.pointer_mut(place).unwrap() = value;
            assert_eq!(StatusVerdict::of(&status, 0).state().0, state, "{status}");
        }
    }
}
