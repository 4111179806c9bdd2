//! Follows the guides when the machines change: new paths and addresses, ending certificates, and
//! a start by systemd.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{check_status, edit_config, rpc_address, run, set_up, shell, spare_address};
use crate::backup::{settled, store};

const LIMIT: Duration = Duration::from_secs(60);

/// Starts a node as systemd would, and returns the socket for its notifications.
fn launch(cluster: &mut ManualCluster, index: usize) -> UnixDatagram {
    let path = cluster.folder(index).join("notify");
    let _absent = fs::remove_file(&path);
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let mut command = shell("exec skep node --config skep.toml");
    command.current_dir(cluster.folder(index)).env("NOTIFY_SOCKET", path);
    cluster.spawn(index, command);
    socket
}

fn wait_for_message(socket: &UnixDatagram, start: &str) {
    let mut message = [0; 1_024];
    while !message.starts_with(start.as_bytes()) {
        socket.recv(&mut message).unwrap();
    }
}

async fn one_node_with_a_file() -> (ManualCluster, Oracle) {
    let (mut cluster, mut oracle) = (ManualCluster::new(1).await, Oracle::default());
    cluster.configure(false);
    set_up(&mut cluster, 0).await;
    store(&mut oracle, &cluster, "/common-files/file", 300_000).await;
    (cluster, oracle)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_disk_serves_as_soon_as_systemd_is_notified() {
    let (mut cluster, oracle) = one_node_with_a_file().await;
    cluster.kill(0);
    let moved = cluster.folder(0).join("moved");
    fs::rename(cluster.folder(0).join("d1"), &moved).unwrap();
    edit_config(&cluster, 0, "/d1", "/moved");
    let socket = launch(&mut cluster, 0);
    wait_for_message(&socket, "READY=1");
    cluster.skep(0, &["join-token"]).into_stdout().unwrap();
    oracle.check(&cluster.client(0)).await;
    let status = cluster.status(0).unwrap();
    assert_eq!(status["devices"][0]["label"], moved.to_str().unwrap());
    assert!(status["devices"][1].is_null(), "{status}");
    cluster.stop(0);
    wait_for_message(&socket, "STOPPING=1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_finds_a_replacement_that_the_configuration_lacks() {
    if is_short_run("a_restore_finds_a_replacement_that_the_configuration_lacks") {
        return;
    }
    let (mut cluster, oracle) = one_node_with_a_file().await;
    let own = cluster.folder(0);
    let here = |line: &str| {
        run(&format!("cd '{}' && export SKEP_CONFIG=skep.toml && {line}", own.display()))
    };
    here("skep device replace 1 --path \"$PWD/d2\" --yes --wait");
    settled(&cluster, 1, |status| status["advice"].to_string().contains("still names")).await;
    here("skep backup ./saved");
    cluster.kill(0);
    here("rm -r node d1 && skep restore-cluster saved --prepare --force");
    here("skep restore-cluster saved --yes");
    cluster.start(0).await;
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_warns_about_an_ending_certificate_and_tmpfs() {
    if is_short_run("the_status_warns_about_an_ending_certificate_and_tmpfs") {
        return;
    }
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(true);
    let section = format!("[[device]]\npath = '{}'\n[memory]", memory.path().display());
    edit_config(&cluster, 0, "[memory]", &section);
    assert!(cluster.skep(0, &["config", "check"]).err.contains("tmpfs"));
    set_up(&mut cluster, 0).await;
    let metrics = cluster.https(0, reqwest::Version::HTTP_11).get("/metrics").await.unwrap();
    assert!(metrics.text().contains("\nskep_https_certificate_remaining_seconds "));
    let (mut wanted, key) =
        (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
    wanted.not_after = time::OffsetDateTime::now_utc() + time::Duration::days(2);
    fs::write(cluster.root().join("api.pem"), wanted.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(cluster.root().join("api.key"), key.serialize_pem()).unwrap();
    wait_for("both warnings", LIMIT, async || match check_status(&cluster) {
        (2, text) if text.contains("expires within 2 days") && text.contains("tmpfs") => Ok(()),
        (_, text) => Err(text),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_find_each_other_at_new_addresses() {
    if is_short_run("nodes_find_each_other_at_new_addresses") {
        return;
    }
    let mut cluster = ManualCluster::new(3).await;
    for index in 0..3 {
        cluster.configure(false);
        set_up(&mut cluster, index).await;
    }
    settled(&cluster, 3, |status| status["settled"] == true).await;
    cluster.kill(2);
    settled(&cluster, 3, |status| status["nodes"][2]["alive"] == false).await;
    cluster.start(2).await;
    assert_eq!(cluster.status(0).unwrap()["nodes"][2]["alive"], true, "it is ready too early");

    for index in 0..3 {
        cluster.kill(index);
        edit_config(
            &cluster,
            index,
            &rpc_address(&cluster, index),
            &spare_address(&cluster, index),
        );
    }
    wait_for_message(&launch(&mut cluster, 0), "READY=1\nSTATUS=not ready");
    assert!(fs::read_to_string(cluster.log_file(0)).unwrap().contains("rpc.peers"));
    cluster.kill(0);
    let peers = [0, 1, 2].map(|index| format!("{}@{}", index + 1, spare_address(&cluster, index)));
    for index in 0..3 {
        edit_config(&cluster, index, "[rpc]", &format!("[rpc]\npeers = {peers:?}"));
        launch(&mut cluster, index);
    }
    settled(&cluster, 3, |status| status["nodes"][2]["rpc"] == spare_address(&cluster, 2)).await;
}
