//! Paused workers show the work that waits for them.

use serde_json::Value;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::is_short_run;

use super::{fill, run, until, workers};

fn queue(status: &Value, name: &str) -> u64 {
    workers(status, name).iter().map(|row| row["queue"].as_u64().unwrap()).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queues_fill_during_a_pause_and_empty_after_it() {
    if is_short_run("queues_fill_during_a_pause_and_empty_after_it") {
        return;
    }
    let arguments = ["--collect-after", "2s"].map(str::to_owned).into();
    let cluster = Cluster::start(ClusterOptions { arguments, ..ClusterOptions::nodes(4) }).await;
    fill(&cluster).await;
    let names = ["placement", "membership", "replica-check", "sweep", "pruning"];
    for name in names {
        run(&cluster, 0, &format!("worker pause {name}")).await;
    }
    run(&cluster, 0, "node drain n2").await;
    run(&cluster, 0, "scrub").await;
    let lock = cluster.client(0).request("LOCK".parse().unwrap(), "/dav/common-files/0");
    let body = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    lock.header("Timeout", "Second-1").body(body).send().await.unwrap().error_for_status().unwrap();
    until(&cluster, 0, "three groups to wait", |status| queue(status, "membership") == 3).await;
    for name in names {
        until(&cluster, 0, &format!("{name} to fill"), |status| queue(status, name) > 0).await;
        run(&cluster, 0, &format!("worker resume {name}")).await;
        until(&cluster, 0, &format!("{name} to empty"), |status| queue(status, name) == 0).await;
    }
}
