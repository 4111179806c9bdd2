//! Tests the tables of `skep status`.

use skep_ports::{
    ClusterStatus, DatasourceStatus, DeviceStatus, GroupStatus, JobStatus, NodeStatus, PoolStatus,
    QuotaStatus, StoredClass,
};

use super::*;

/// Checks that every field that the tables read exists in the status.
#[test]
fn tables_read_only_existing_fields() {
    let status = ClusterStatus {
        nodes: vec![NodeStatus::default()],
        devices: vec![DeviceStatus::default()],
        groups: vec![GroupStatus::default()],
        pools: vec![PoolStatus::default()],
        datasources: vec![DatasourceStatus::default()],
        jobs: vec![JobStatus::default()],
        quotas: vec![QuotaStatus::default()],
        ..ClusterStatus::default()
    };
    let value = serde_json::to_value(&status).unwrap();
    let source = include_str!("../status.rs");
    let shown = source.split("#[cfg(test)]").next().unwrap();
    let names = shown.split("(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let accessed = names.filter(|name| {
        name.contains('_') || ["alive", "zone", "rpc", "lag", "chunks"].contains(name)
    });
    let text = value.to_string();
    let mut count = 0;
    for name in accessed {
        assert!(text.contains(&format!("\"{name}\":")), "the status has no field {name}");
        count += 1;
    }
    assert!(count > 10, "the scan found too few names");
    show(&value);
}

#[test]
fn each_class_has_a_line_with_its_ratio() {
    let class = |logical_bytes, stored_bytes| StoredClass { logical_bytes, stored_bytes };
    let datasource = DatasourceStatus {
        name: "main".to_owned(),
        inlined: class(10, 10),
        copies: class(100, 300),
        coded: class(1_000, 1_500),
        ..DatasourceStatus::default()
    };
    let status = ClusterStatus { datasources: vec![datasource], ..ClusterStatus::default() };
    let lines = classes(&serde_json::to_value(&status).unwrap());
    let shown: Vec<(&str, &str)> =
        lines.iter().map(|line| (line[1].as_str(), line[4].as_str())).collect();
    assert_eq!(
        shown,
        [
            ("inline, in the metadata", "1.00"),
            ("small, whole copies", "3.00"),
            ("large, erasure-coded", "1.50")
        ]
    );
}

#[test]
fn a_partial_count_is_shown_as_a_lower_bound() {
    let shown = |at_least| {
        let status = ClusterStatus {
            below_profile: 7,
            below_profile_at_least: at_least,
            ..ClusterStatus::default()
        };
        below_profile(&StatusRow(&serde_json::to_value(&status).unwrap()))
    };
    assert_eq!((shown(false), shown(true)), ("7".to_owned(), "at least 7".to_owned()));
}

#[test]
fn an_empty_queue_does_not_promise_redundancy_before_the_scan() {
    let shown = [false, true].map(|full_redundancy| {
        let status = ClusterStatus { full_redundancy, ..ClusterStatus::default() };
        repair_queue(&StatusRow(&serde_json::to_value(&status).unwrap()))
    });
    assert_eq!(shown, ["0 so far", "0"]);
}

#[test]
fn a_clock_has_a_sign() {
    assert_eq!(clock(Some(1500)), "+1500 ms");
    assert_eq!(clock(Some(-3)), "-3 ms");
    assert_eq!(clock(None), "-");
}

#[test]
fn ratios_have_two_decimals() {
    assert_eq!(ratio(3, 2), "1.50");
    assert_eq!(ratio(1, 0), "-");
    assert_eq!(ratio(u64::MAX, 1), format!("{}.00", u64::MAX));
}
