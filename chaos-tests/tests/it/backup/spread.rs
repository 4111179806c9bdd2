//! The homes in all parts of a spread datasource survive a restore and a recovery.

use std::fs;

use reqwest::Method;
use serde_json::json;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, add_node, settled, succeeds};
use crate::resumable::accepted;

const USERS: u64 = 4;
const PASSWORD: &str = "a home of my own";
const FILE: &str = "/personal-files/own";
const LENGTH: usize = 20_000;

fn user(cluster: &ManualCluster, number: u64) -> Client {
    cluster.client(0).signed_in_as(&format!("user{number}"), PASSWORD)
}

async fn check_homes(cluster: &ManualCluster) {
    for number in 0..USERS {
        let read = wait_for("a home", LIMIT, async || user(cluster, number).get(FILE).await).await;
        assert!(read == Some(random_bytes(number, LENGTH)), "user{number} has lost a file");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn spread_homes_are_restored_and_recovered() {
    if is_short_run("spread_homes_are_restored_and_recovered") {
        return;
    }
    let mut cluster = ManualCluster::new(2).await;
    add_node(&mut cluster).await;
    add_node(&mut cluster).await;
    succeeds(&cluster, 0, "datasource spread personal --yes").await;
    settled(&cluster, 2, |status| status["settled"] == true).await;
    for number in 0..USERS {
        let request = cluster.client(0).request(Method::PUT, &format!("/a/user/user{number}"));
        accepted(request.body(json!({"Password": PASSWORD}).to_string())).await;
        wait_for("a write", LIMIT, async || {
            match user(&cluster, number).put(FILE, random_bytes(number, LENGTH)).await {
                Outcome::Acknowledged => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
    }
    settled(&cluster, 2, |status| status["datasources"][1]["entries"] == 2 * USERS).await;
    succeeds(&cluster, 0, "backup @backup").await;
    for index in 0..2 {
        cluster.kill(index);
        fs::remove_dir_all(cluster.folder(index).join("node")).unwrap();
        succeeds(&cluster, index, "restore-cluster @backup --prepare").await;
    }
    succeeds(&cluster, 0, "restore-cluster @backup --yes").await;
    cluster.start(0).await;
    cluster.start(1).await;
    check_homes(&cluster).await;

    settled(&cluster, 2, |status| status["full_redundancy"] == true).await;
    let status = cluster.status(0).unwrap();
    let groups = status["groups"].as_array().unwrap();
    assert_eq!(groups.len(), 10, "the system group, the common files and eight parts");
    cluster.kill(1);
    for group in groups {
        let name = group["name"].as_str().unwrap();
        succeeds(&cluster, 0, &format!("recover --group {name} --yes")).await;
    }
    check_homes(&cluster).await;
}
