//! Kills the nodes at each step of a home's move to another part.

use reqwest::Method;
use serde_json::json;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);
const SPREAD: [&str; 7] =
    ["datasource", "spread-homes", "personal", "--user", "admin", "--again", "--yes"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_is_whole_after_a_death_at_each_step_of_its_move() {
    let test = "a_home_is_whole_after_a_death_at_each_step_of_its_move";
    if is_short_run(test) {
        return;
    }
    let mut steps = failpoints();
    steps.retain(|step| step.starts_with("home-"));
    if steps.is_empty() {
        return skip(test, "the binary was built without the feature failpoints");
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    cluster.skep(0, &["datasource", "spread", "personal", "--yes"]).into_stdout().unwrap();
    let bytes = random_bytes(1, 300_000);
    for (done, step) in steps.iter().enumerate() {
        let path = format!("/personal-files/{step}");
        assert_eq!(cluster.client(0).put(&path, bytes.clone()).await, Outcome::Acknowledged);
        cluster.kill(0);
        cluster.start_armed(0, &format!("{step}:1"));
        cluster.wait_node_ready(0).await;
        assert!(!cluster.skep(0, &SPREAD).is_success, "{step} was not reached");
        cluster.wait_ended(0, LIMIT).await;
        cluster.start_again(0).await;
        let client = cluster.client(0);
        let token = wait_for("a token", LIMIT, async || client.token().await).await;
        wait_for("the end of the job", LIMIT, async || {
            let (_, jobs) = client
                .rest(&token, Method::POST, "/a/jobs/user", Some(json!({"LoadTasks": "Any"})))
                .await?;
            let ended = jobs.to_string().matches("\"Finished\"").count();
            if ended > done { Ok(()) } else { Err(jobs.to_string()) }
        })
        .await;
        for earlier in &steps[..=done] {
            let found = client.get(&format!("/personal-files/{earlier}")).await;
            assert!(found == Ok(Some(bytes.clone())), "{earlier} after {step}");
        }
    }
}
