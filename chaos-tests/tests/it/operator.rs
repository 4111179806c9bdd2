//! An operator drains, removes and replaces hardware, and controls the background work.

mod console;
mod copies;
mod disks;
mod file_systems;
mod next_start;
mod old_processor;
mod queues;
mod replacement;

use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

/// The time for any step. A removal may have to wait two minutes for orphaned shards.
const LIMIT: Duration = Duration::from_secs(240);

/// Runs a command until it succeeds, because leaders may be changing.
async fn run(cluster: &Cluster, index: usize, line: &str) -> String {
    let words: Vec<_> = line.split(' ').collect();
    wait_for(line, LIMIT, async || cluster.skep(index, &words).into_stdout()).await
}

/// Runs a command, which must never succeed, until it is refused for the expected reason.
async fn refused(cluster: &Cluster, index: usize, line: &str, reason: &str) {
    let words: Vec<_> = line.split(' ').collect();
    wait_for(reason, LIMIT, async || {
        let output = cluster.skep(index, &words);
        assert!(!output.is_success, "{line}: {output:?}");
        if output.err.contains(reason) { Ok(()) } else { Err(output.err) }
    })
    .await;
}

async fn until(cluster: &Cluster, index: usize, what: &str, is: impl Fn(&Value) -> bool) -> Value {
    wait_for(what, LIMIT, async || {
        let status = cluster.status(index)?;
        if is(&status) { Ok(status) } else { Err(status.to_string()) }
    })
    .await
}

async fn settled(cluster: &Cluster, index: usize) -> Value {
    until(cluster, index, "the cluster to settle", |status| status["settled"] == true).await
}

fn rows<'a>(status: &'a Value, list: &str) -> &'a [Value] {
    status[list].as_array().unwrap()
}

fn workers<'a>(status: &'a Value, name: &str) -> Vec<&'a Value> {
    rows(status, "workers").iter().filter(|row| row["name"] == name).collect()
}

async fn fill(cluster: &Cluster) -> Oracle {
    let (mut oracle, client) = (Oracle::default(), cluster.client(0));
    for file in 0..24 {
        let path = format!("/common-files/{file}");
        wait_for("a write", LIMIT, async || match oracle.put(&client, &path, 200_000).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    }
    settled(cluster, 0).await;
    oracle
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removal_can_be_paused_and_outlives_the_node_that_runs_it() {
    if is_short_run("a_removal_can_be_paused_and_outlives_the_node_that_runs_it") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(4)).await;
    let oracle = fill(&cluster).await;
    refused(&cluster, 0, "datasource set-profile pydiods1 4+2", "needs 6 nodes").await;
    refused(&cluster, 0, "datasource create big --profile 4+2", "needs 6 nodes").await;
    refused(&cluster, 0, "worker pause nothing", "the workers are").await;
    assert!(run(&cluster, 0, "node remove n4").await.starts_with("dry run"));
    assert_eq!(settled(&cluster, 0).await["nodes"][3]["state"], "active");

    for line in ["worker pause move", "worker pause repair", "worker throttle move 1MiB"] {
        run(&cluster, 1, line).await;
    }
    run(&cluster, 0, "node remove n4 --yes").await;
    let status = until(&cluster, 1, "paused work", |now| now["progress"]["paused"] == true).await;
    assert_eq!(status["nodes"][3]["state"], "leaving");
    assert!(status["progress"]["total_bytes"].as_u64() > Some(0), "{status}");

    let owner = |status: &Value| workers(status, "removal").iter().position(|it| it["queue"] == 1);
    let first = owner(&until(&cluster, 1, "a remover", |now| owner(now).is_some()).await).unwrap();
    cluster.kill(first);
    until(&cluster, (first + 1) % 3, "another remover", |status| {
        owner(status).is_some() && workers(status, "removal")[first]["state"] == "silent"
    })
    .await;
    cluster.start_again(first).await;
    until(&cluster, first, "the settings to hold on all four nodes", |status| {
        let holds = |row: &&Value| row["state"] == "paused" && row["limit_per_second"] == 1 << 20;
        workers(status, "move").into_iter().filter(holds).count() == 4
    })
    .await;
    let metrics = cluster.client(first).metrics().await.unwrap();
    assert!(metrics.contains("skep_worker_state{worker=\"move\"} 2"), "{metrics}");

    run(&cluster, 2, "worker resume move").await;
    run(&cluster, 2, "worker resume repair").await;
    assert_eq!(rows(&settled(&cluster, 0).await, "nodes").len(), 3);
    assert!(run(&cluster, 0, "progress").await.contains("full redundancy"));
    cluster.kill_nodes(&[3, 2]);
    oracle.check(&cluster.client(0)).await;
    until(&cluster, 0, "the silence", |status| status["nodes"][2]["alive"] == false).await;
    refused(&cluster, 0, "node drain n2", "lose their quorum").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_shrinks_to_one_node_only_by_force() {
    if is_short_run("a_cluster_shrinks_to_one_node_only_by_force") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let oracle = fill(&cluster).await;
    run(&cluster, 0, "datasource set-profile pydiods1 1+2").await;
    let source = &settled(&cluster, 0).await["datasources"][0];
    assert!(source["stored_bytes"].as_u64() >= Some(3 * 24 * 200_000), "{source}");
    refused(&cluster, 0, "node drain n3", "needs 3 nodes").await;
    run(&cluster, 0, "datasource set-profile pydiods1 auto").await;
    assert!(run(&cluster, 0, "node remove n1 --yes --wait").await.contains("can be shut down"));
    assert!(run(&cluster, 0, "node ok-to-stop --wait 20").await.contains("may be stopped"));
    cluster.kill(0);
    refused(&cluster, 1, "node remove n2 --yes", "no longer survive").await;
    run(&cluster, 2, "node remove n2 --yes --force").await;
    assert_eq!(rows(&settled(&cluster, 2).await, "nodes").len(), 1);
    cluster.kill(1);
    refused(&cluster, 2, "node remove n3 --yes --force", "last zone").await;
    oracle.check(&cluster.client(2)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_nodes_are_removed_after_a_recovery() {
    if is_short_run("dead_nodes_are_removed_after_a_recovery") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    fill(&cluster).await;
    let home = cluster.client(0).put("/personal-files/own", vec![7; 200_000].into()).await;
    assert_eq!(home, Outcome::Acknowledged);
    cluster.kill_nodes(&[1, 2]);
    refused(&cluster, 0, "node replace n2", "run `skep recover` only if").await;
    run(&cluster, 0, "recover --group system --yes").await;
    refused(&cluster, 0, "node remove n2 --yes", "skep recover --group pydiods1").await;
    run(&cluster, 0, "recover --group pydiods1 --yes").await;
    run(&cluster, 0, "recover --group personal --yes").await;
    refused(&cluster, 0, "node remove n2 --yes", "would be lost").await;
    assert!(cluster.skep(0, &["unreadable"]).err.contains("not final"));
    assert!(run(&cluster, 0, "node remove n2 --force").await.contains("would be lost"));
    run(&cluster, 0, "node remove n2 --yes --force").await;
    run(&cluster, 0, "node remove n3 --yes --force").await;
    let listed = wait_for("the final count", LIMIT, async || {
        let output = cluster.skep(0, &["unreadable"]);
        if output.err.contains("not final") { Err(output.err) } else { output.into_stdout() }
    })
    .await;
    assert!(listed.contains("/admin/own"), "{listed}");
    until(&cluster, 0, "a profile for one node", |now| now["pools"][0]["code"] == "1+0").await;

    // The removed nodes are a majority of the old voters, but must not serve anybody.
    for is_survivor_up in [true, false] {
        if !is_survivor_up {
            cluster.kill_nodes(&[0, 1, 2]);
        }
        cluster.start_unready(1);
        cluster.start_unready(2);
        for client in [cluster.client(1), cluster.client(2)] {
            wait_for_removal(&client).await;
            let outcome = client.put("common-files/lost", "bytes".into()).await;
            assert_ne!(outcome, Outcome::Acknowledged);
        }
    }
    refused(&cluster, 1, "recover --group system --yes", "metadata/removed").await;

    cluster.kill_nodes(&[1, 2]);
    for index in [1, 2] {
        let mark = cluster.folder().join(format!("n{}/node/metadata/removed", index + 1));
        std::fs::remove_file(mark).unwrap();
        cluster.start_unready(index);
    }
    wait_for("the old cluster", LIMIT, async || {
        match cluster.client(1).put("/common-files/again", "bytes".into()).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_node_remembers_it_without_a_peer() {
    let mut cluster = Cluster::start(ClusterOptions::nodes(2)).await;
    run(&cluster, 0, "node remove n2 --yes --force --no-wait").await;
    wait_for_removal(&cluster.client(1)).await;
    cluster.kill(0);
    cluster.stop(1).await;
    cluster.set_environment(&[("SKEP_API_METRICS_PUBLIC", "true")]);
    cluster.start_unready(1);
    let client = cluster.client(1);
    let remembered = tokio::time::timeout(Duration::from_secs(20), wait_for_removal(&client));
    remembered.await.expect("the restarted node has forgotten its removal");
    let metrics = cluster.client(1).metrics().await.expect("it is still scraped");
    let own: Vec<_> = metrics.lines().filter(|line| line.starts_with("skep_")).collect();
    assert_eq!(own.len(), 2, "it must not vouch for the cluster: {own:?}");
    assert!(metrics.contains("node_removed") && own.contains(&"skep_node_ready 0"), "{own:?}");
}

async fn wait_for_removal(client: &skep_chaos_tests::client::Client) {
    wait_for("the news of the removal", LIMIT, async || {
        let (_, text) = client.open("/readyz").await?;
        if text.contains("was removed from the cluster") { Ok(()) } else { Err(text) }
    })
    .await;
}
