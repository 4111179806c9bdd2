//! Begins, proves and ends the faults of a lived-in cluster.

use std::fs;

use super::files_below;
use crate::chaos::lived_in::LOG_MIB;
use crate::chaos::testbed::{DATASOURCE, Host, Testbed};
use crate::chaos::workload::Workload;
use crate::chaos::{eventually, require, slow_syncs, text};

/// The rate of a returning node's link. It is several times the import's, but the log turns over
/// before the whole state has passed.
const LINK_KILOBITS_PER_SECOND: u32 = 12_000;
/// The delay of each read of a segment, at which the rebuild of a small index takes minutes.
const READ_MILLISECONDS: u32 = 500;

pub(super) async fn retire(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    let host = &mut testbed.hosts[victim];
    // Releases before 0.3.0 can only remove a node.
    let can_replace = host.skep("node replace --help").await.is_ok();
    let verb = if can_replace { "replace" } else { "remove" };
    let line = format!("node {verb} {} --yes", host.name);
    host.kill();
    testbed.operate(&line).await.map(drop)
}

pub(super) async fn start_successor(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    let host = &testbed.hosts[victim];
    host.erase()?;
    testbed.join(host).await?;
    testbed.hosts[victim].start()
}

pub(super) fn restart_without_index(host: &mut Host) -> Result<(), String> {
    host.kill();
    fs::remove_dir_all(host.device_folder().join("index")).map_err(text)?;
    slow_syncs::begin_reads(host, "*.seg", READ_MILLISECONDS)?;
    host.start()
}

pub(super) async fn change_policy(testbed: &Testbed) -> Result<(), String> {
    testbed.operate("worker throttle pruning 1").await?;
    set_policy(testbed, "keep-all").await
}

pub(super) async fn restore_policy(testbed: &Testbed) -> Result<(), String> {
    testbed.operate("worker throttle pruning default").await?;
    set_policy(testbed, "none").await
}

pub(super) async fn return_late(host: &mut Host, workload: &Workload) -> Result<(), String> {
    host.kill();
    outgrow_log(workload).await?;
    host.network()?.throttle_incoming(LINK_KILOBITS_PER_SECOND)?;
    host.start()
}

pub(super) fn receives_snapshot(host: &Host) -> bool {
    let files = files_below(&host.metadata_folder().join("groups"), &[".blob"]);
    files.iter().any(|path| path.to_string_lossy().contains("incoming"))
}

async fn set_policy(testbed: &Testbed, policy: &str) -> Result<(), String> {
    testbed.operate(&format!("datasource set {DATASOURCE} --policy {policy} --yes")).await.map(drop)
}

/// Writes more than a log can keep for an absent voter.
async fn outgrow_log(workload: &Workload) -> Result<(), String> {
    let import = &workload.import;
    let goal = import.written_bytes() + (LOG_MIB << 20);
    import.begin_surge();
    let is_done = async || require(import.written_bytes() > goal, "too few writes");
    let waited = eventually("the log to turn over", is_done).await;
    // Writes may fail while the others elect a leader.
    import.end_surge();
    waited
}
