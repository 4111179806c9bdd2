//! Begins, proves and ends the faults of a lived-in cluster.

use std::fs;

use super::files_below;
use crate::chaos::lived_in::LOG_MIB;
use crate::chaos::plan::LivedInFault;
use crate::chaos::testbed::{DATASOURCE, Testbed, named};
use crate::chaos::workload::Workload;
use crate::chaos::{eventually, require, slow_syncs, text};

/// The rate of a returning node's link. It is several times the import's, but the log turns over
/// before the whole state has passed.
const LINK_KILOBITS_PER_SECOND: u32 = 12_000;
/// The delay of each read of a segment, at which the rebuild of a small index takes minutes.
const READ_MILLISECONDS: u32 = 500;

pub(super) async fn begin(
    kind: LivedInFault,
    victim: usize,
    testbed: &mut Testbed,
    workload: &Workload,
) -> Result<(), String> {
    let host = &mut testbed.hosts[victim];
    match kind {
        LivedInFault::ReplaceNode => {
            // Releases before 0.3.0 can only remove a node.
            let can_replace = host.skep("node replace --help").await.is_ok();
            let verb = if can_replace { "replace" } else { "remove" };
            let line = format!("node {verb} {} --yes", host.name);
            host.kill();
            testbed.operate(&line).await.map(drop)
        }
        LivedInFault::LostIndex => {
            host.kill();
            fs::remove_dir_all(host.device_folder().join("index")).map_err(text)?;
            slow_syncs::begin_reads(host, "*.seg", READ_MILLISECONDS)?;
            host.start()
        }
        LivedInFault::PolicyChange => {
            testbed.operate("worker throttle pruning 1").await?;
            set_policy(testbed, "keep-all").await
        }
        LivedInFault::LongAbsence => {
            host.kill();
            outgrow_log(workload).await?;
            host.network()?.throttle_incoming(LINK_KILOBITS_PER_SECOND)?;
            host.start()
        }
    }
}

pub(super) async fn has_bitten(
    kind: LivedInFault,
    victim: usize,
    testbed: &Testbed,
) -> Result<bool, String> {
    let host = &testbed.hosts[victim];
    Ok(match kind {
        LivedInFault::ReplaceNode => named(&testbed.status().await?, "nodes", &host.name).is_null(),
        LivedInFault::LostIndex => slow_syncs::has_delayed_one(host),
        LivedInFault::PolicyChange => {
            named(&testbed.status().await?, "datasources", DATASOURCE)["policy"] == "Keep all"
        }
        LivedInFault::LongAbsence => {
            let files = files_below(&host.metadata_folder().join("groups"), &[".blob"]);
            files.iter().any(|path| path.to_string_lossy().contains("incoming"))
        }
    })
}

pub(super) async fn end(
    kind: LivedInFault,
    victim: usize,
    testbed: &mut Testbed,
) -> Result<(), String> {
    let host = &testbed.hosts[victim];
    match kind {
        LivedInFault::ReplaceNode => {
            host.erase()?;
            testbed.join(host).await?;
            testbed.hosts[victim].start()
        }
        LivedInFault::LostIndex => slow_syncs::end_reads(host),
        LivedInFault::PolicyChange => {
            testbed.operate("worker throttle pruning default").await?;
            set_policy(testbed, "none").await
        }
        LivedInFault::LongAbsence => host.network()?.remove_incoming_throttle(),
    }
}

async fn set_policy(testbed: &Testbed, policy: &str) -> Result<(), String> {
    testbed.operate(&format!("datasource set {DATASOURCE} --policy {policy}")).await.map(drop)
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
