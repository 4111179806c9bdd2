//! A node copes with a wrong clock, and with a low limit on open files.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use reqwest::{Method, StatusCode};
use serde_json::json;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use crate::resumable::accepted;

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_expires_on_a_node_whose_clock_is_behind() {
    if is_short_run("a_token_expires_on_a_node_whose_clock_is_behind") {
        return;
    }
    let library =
        format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    if !Path::new(&library).exists() {
        return skip("a_token_expires_on_a_node_whose_clock_is_behind", "libfaketime is missing");
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    cluster.stop(2).await;
    cluster.set_environment(&[
        ("LD_PRELOAD", &library),
        ("FAKETIME", "-30m"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("FAKETIME_FORCE_MONOTONIC_FIX", "0"),
    ]);
    cluster.start_unready(2);
    let client = cluster.client(2);
    accepted(client.request(Method::GET, "/a/user/admin")).await;
    let end = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + 10;
    let wanted = json!({"Label": "brief", "ExpiresAt": end.to_string()});
    let made = accepted(client.request(Method::POST, "/a/auth/token/personal").json(&wanted)).await;
    wait_for("the token to expire", LIMIT, async || {
        let request = client.anonymous(Method::GET, "/a/user/admin");
        let answer = request.bearer_auth(made["AccessToken"].as_str().unwrap()).send().await;
        let status = answer.map_err(|error| error.to_string())?.status();
        if status == StatusCode::UNAUTHORIZED { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_raises_its_limit_on_open_files_and_refuses_one_that_stays_too_low() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let script = r#"ulimit -Sn 1024 && ulimit -Hn 2048 && exec "$0" node --config "$1""#;
    let mut command = Command::new("sh");
    command.args(["-c", script]).arg(skep_binary()).arg(&cluster.file.nodes[0].config);
    let said = String::from_utf8(command.output().unwrap().stderr).unwrap();
    assert!(said.contains("may open only 2048 files"), "{said}");
}
