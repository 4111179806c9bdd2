//! A node on the oldest supported processor shares an encrypted cluster with nodes on this one.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::process::Command;

use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::LIMIT;
use crate::backup::{settled, store};

const TEST: &str = "old_and_new_processors_read_each_others_bytes";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_and_new_processors_read_each_others_bytes() {
    if is_short_run(TEST) {
        return;
    }
    if Command::new("qemu-x86_64").arg("--version").output().is_err() {
        return skip(TEST, "qemu-user is not installed");
    }
    let mut cluster = ManualCluster::new(3).await;
    let password = cluster.root().join("password").display().to_string();
    for index in 0..3 {
        cluster.configure(false);
        let output = match index {
            0 => cluster
                .skep(0, &["init", "--encrypt", "--throwaway", "--admin-password-file", &password]),
            _ => cluster.join(index, &cluster.skep(0, &["join-token"]).into_stdout().unwrap()),
        };
        output.into_stdout().unwrap();
        cluster.start(index).await;
    }
    settled(&cluster, 3, |status| status["pools"].to_string().contains("2+1")).await;
    let mut oracle = Oracle::default();
    for number in 0..6 {
        store(&mut oracle, &cluster, &format!("/common-files/new-{number}"), 300_001).await;
    }

    cluster.stop(2);
    let mut emulated = Command::new("qemu-x86_64");
    emulated.args(["-cpu", "Nehalem"]).arg(skep_binary()).args(["node", "--config"]);
    emulated.arg(cluster.folder(2).join("skep.toml"));
    cluster.spawn(2, emulated);
    cluster.wait_ready(2).await;
    let old = cluster.client(2);
    for number in 0..6 {
        let path = format!("/common-files/old-{number}");
        wait_for(&path, LIMIT, async || match oracle.put(&old, &path, 300_001).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    }
    settled(&cluster, 3, |status| status["full_redundancy"] == true).await;

    // Each side now needs the parity that the other has computed.
    cluster.stop(1);
    oracle.check(&old).await;
    oracle.check(&cluster.client(0)).await;
    cluster.kill(2);
    cluster.start(2).await;
    oracle.check(&cluster.client(2)).await;
}
