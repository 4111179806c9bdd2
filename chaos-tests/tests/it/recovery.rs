//! Kills a node at every step of recovery from a lost quorum. Rerunning the recovery must complete
//! it and preserve the node's data.

use std::time::Duration;

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use crate::failpoints::is_recovery_failpoint;

/// How long a group may take to resume or to regain its voters.
const LIMIT: Duration = Duration::from_secs(90);
/// The index of the surviving node.
const SURVIVOR: usize = 0;
/// The index of the node that adopts the recovered groups when it returns.
const ADOPTER: usize = 1;
/// The names of the groups to recover.
const GROUPS: [&str; 2] = ["system", "pydiods1"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_can_be_rerun_after_a_crash_at_any_step() {
    let name = "recovery_can_be_rerun_after_a_crash_at_any_step";
    if is_short_run(name) {
        return;
    }
    let points: Vec<String> =
        failpoints().into_iter().filter(|name| is_recovery_failpoint(name)).collect();
    if points.is_empty() {
        skip(name, "the binary was built without the feature failpoints");
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let mut oracle = Oracle::default();
    for point in &points {
        for _ in 0..4 {
            wait_written(&mut oracle, &cluster.client(SURVIVOR)).await;
        }
        settle(&cluster).await;
        cluster.kill_nodes(&[ADOPTER, 2]);
        let is_adoption = point.starts_with("adoption-");
        if !is_adoption {
            cluster.kill(SURVIVOR);
            cluster.start_armed(SURVIVOR, &format!("{point}:1"));
            // The node can answer a dry run before it is ready.
            wait_for("the node to answer", LIMIT, async || {
                cluster.skep(SURVIVOR, &["recover", "--group", GROUPS[0]]).into_stdout()
            })
            .await;
            let cut = cluster.skep(SURVIVOR, &["recover", "--group", GROUPS[0], "--yes"]);
            assert!(
                !cut.is_success,
                "{point}: the node died, but the command reported success: {cut:?}"
            );
            // This times out if the failpoint was not reached.
            cluster.wait_ended(SURVIVOR, LIMIT).await;
            cluster.start_unready(SURVIVOR);
        }
        wait_for("the groups to resume", LIMIT, async || {
            for group in GROUPS {
                let output = cluster.skep(SURVIVOR, &["recover", "--group", group, "--yes"]);
                // A group that has already resumed needs no recovery.
                let needs_none = format!("{}{}", output.out, output.err).contains("has a quorum")
                    || cluster.leader(SURVIVOR, group) == Some(SURVIVOR);
                if !output.is_success && !needs_none {
                    return Err(format!("{group}: {output:?}"));
                }
            }
            Ok(())
        })
        .await;
        if is_adoption {
            cluster.start_armed(ADOPTER, &format!("{point}:1"));
            let armed = &mut cluster;
            wait_for("the adopting node to die", LIMIT, async || match armed.has_ended(ADOPTER) {
                true => Ok(()),
                false => Err("still running".to_owned()),
            })
            .await;
        }
        cluster.start_again(ADOPTER).await;
        cluster.start_again(2).await;
        settle(&cluster).await;
        cluster.wait_repaired(SURVIVOR, LIMIT).await;
        for client in cluster.clients() {
            oracle.check(&client).await;
        }
    }
}

/// Waits until every group has three up-to-date voters, so that the survivor has all data.
async fn settle(cluster: &Cluster) {
    wait_for("three voters a group, none behind", LIMIT, async || {
        let status = cluster.status(SURVIVOR)?;
        let groups = status["groups"].as_array().cloned().unwrap_or_default();
        let whole = |row: &serde_json::Value| {
            row["voters"].as_array().is_some_and(|voters| voters.len() == 3) && row["lag"] == 0
        };
        if !groups.is_empty() && groups.iter().all(whole) {
            Ok(())
        } else {
            Err(format!("{groups:?}"))
        }
    })
    .await;
}

async fn wait_written(oracle: &mut Oracle, client: &Client) {
    wait_for("a write", LIMIT, async || match oracle.put_next(client, "/common-files").await {
        Outcome::Acknowledged => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await;
}
