//! The oracle: everything that must be true once the faults have ended.

use serde_json::{Value, json};

use super::results::RunVerdict;
use super::testbed::{DATASOURCE, Testbed, named, rows};
use super::workload::{SiteOwner, Workload};
use super::{eventually, history, require};
use crate::client::{Client, Outcome};
use crate::replica_counts::check_level;

/// Words that no node may ever log. A diverged replica is rebuilt automatically, so only the node's
/// log reveals the divergence.
const ALARMS: [&str; 5] =
    ["panicked", "DIFFER", "contradicts the applied", "had forgotten", "the Raft log was damaged"];

/// Reads everything back and checks the histories. A lost write shows as a stale read.
pub(super) async fn clients_saw_one_order(
    workload: &Workload,
    clients: &[Client],
) -> Result<(), RunVerdict> {
    workload.read_back(clients).await.map_err(RunVerdict::Failed)?;
    is_linearizable(workload)
}

pub(super) fn is_linearizable(workload: &Workload) -> Result<(), RunVerdict> {
    for key in &workload.keys {
        let name = format!("the history of {}/{}", workload.folder, key.name);
        match history::is_linearizable(&key.history()) {
            Some(true) => {}
            Some(false) => return Err(RunVerdict::Failed(format!("{name} is not linearizable"))),
            None => return Err(RunVerdict::Invalid(format!("{name} is too hard to check"))),
        }
    }
    Ok(())
}

/// Checks for full redundancy, level and equal replicas, and counts that match a recount.
///
/// The status only says what the cluster believes, so a scrub then reads every shard and every row.
pub(super) async fn cluster_is_whole(testbed: &Testbed) -> Result<(), String> {
    let status = eventually("a scrub that reaches every shard and replica", async || {
        testbed.wait_until_settled().await?;
        check_level_in_each_zone(&testbed.status().await?)?;
        testbed.operate("scrub --wait").await?;
        let status = testbed.status().await?;
        for group in rows(&status, "groups") {
            let scrub = rows(&status, "scrubs").iter().find(|scrub| scrub["group"] == group["id"]);
            let scrub = scrub.ok_or("a group has no scrub")?;
            if scrub["damaged_shards"] != 0 || scrub["absent_shards"] != 0 {
                return Ok(Err(format!("the status showed full redundancy, but: {scrub}")));
            }
            let members = rows(group, "voters").len() + rows(group, "learners").len();
            require(scrub["unread_shards"] == 0 && scrub["equal_replicas"] == members, scrub)?;
        }
        Ok(Ok(status))
    })
    .await??;
    // The replicas are equal, so it is enough to recount on one of each group.
    let leader = testbed.leader(&status, DATASOURCE).unwrap_or(0);
    for (index, host) in testbed.hosts.iter().enumerate() {
        if index == leader || testbed.is_spread {
            host.skep("debug check").await?;
        }
        let log = host.log();
        if let Some(line) = log.lines().find(|line| ALARMS.iter().any(|word| line.contains(word))) {
            return Err(format!("{} logged: {line}", host.name));
        }
    }
    Ok(())
}

/// Voters are spread over the zones first, so only the nodes of one zone have to be level.
fn check_level_in_each_zone(status: &Value) -> Result<(), String> {
    let nodes = rows(status, "nodes");
    nodes.iter().try_for_each(|node| {
        let zone: Vec<&Value> =
            nodes.iter().filter(|other| other["zone"] == node["zone"]).collect();
        check_level(&json!({"nodes": zone, "groups": status["groups"]}))
    })
}

pub(super) async fn delete_folder(client: &Client, folder: &str) -> Result<(), String> {
    eventually("all files to be deleted", async || {
        match client.delete(&format!("/{folder}")).await {
            Outcome::Acknowledged | Outcome::Refused(reqwest::StatusCode::NOT_FOUND, _) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await
}

/// Deletes all files. Whatever chunk or shard then remains is garbage.
pub(super) async fn no_garbage_remains(
    testbed: &Testbed,
    owners: &[SiteOwner],
) -> Result<(), String> {
    for owner in owners {
        let client = owner.at(&testbed.hosts[0].client);
        delete_folder(&client, owner.root).await?;
    }
    eventually("all garbage to be collected", async || {
        let status = testbed.status().await?;
        let datasource = named(&status, "datasources", DATASOURCE);
        require(datasource["available"] == true && datasource["chunks"] == 0, datasource)?;
        let mut devices = rows(&status, "devices").iter();
        devices.try_for_each(|row| require(row["state"] == "active" && row["shards"] == 0, row))
    })
    .await
}
