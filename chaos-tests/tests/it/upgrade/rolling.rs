//! Upgrades three nodes of the previous release under load, goes back, and upgrades them for good.
//! The old and the new binary lead each other and send each other snapshots. No request may fail.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::PASSWORD;
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;

use super::locked_versions::LockedVersions;
use super::release::{Release, newest_level};
use super::{LIMIT, assert_intact, command, edit, json, output, refused, skep, succeeds};
use crate::backup::settled;
use crate::failpoints::{SHORT_LOG, outgrow_short_log};
use crate::programs::{has, program, run};

/// The number of commands after which a group takes a snapshot and shortens its log.
const SNAPSHOT_COMMANDS: usize = 100;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_are_upgraded_and_go_back_under_load() {
    let test = "three_nodes_are_upgraded_and_go_back_under_load";
    if is_short_run(test) {
        return;
    }
    for release in Release::to_run(test).iter().filter(|it| it.is_served()) {
        upgrade_under_load(release, Contents::Plain).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_encrypted_cluster_keeps_its_locked_versions_through_the_upgrade() {
    let test = "an_encrypted_cluster_keeps_its_locked_versions_through_the_upgrade";
    if is_short_run(test) {
        return;
    }
    for release in Release::to_run(test).iter().filter(|it| it.is_served()) {
        upgrade_under_load(release, Contents::EncryptedAndLocked).await;
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Contents {
    Plain,
    EncryptedAndLocked,
}

async fn upgrade_under_load(release: &Release, contents: Contents) {
    let mut cluster = ManualCluster::new(4).await;
    let (old, new) = (release.binary(), skep_binary());
    form(&mut cluster, &old, 3, contents).await;
    let locked = match contents {
        Contents::Plain => None,
        Contents::EncryptedAndLocked => Some(LockedVersions::create(&cluster, &old).await),
    };
    settled(&cluster, 3, |status| status["settled"] == true).await;
    let load = Load::start(&cluster);

    replace(&mut cluster, &load, 0, &new, SNAPSHOT_COMMANDS * 3).await;
    succeeds(&cluster, 0, "upgrade hold").await;
    let behind = format!("node 2 (n2) last started as {}:", release.version);
    refused(&cluster, 0, "upgrade finish", &behind).await;
    for leader in [2, 1] {
        lead(&cluster, leader).await;
        load.wait_for_files(20).await;
        assert_intact(&cluster).await;
    }
    for index in [1, 2] {
        replace(&mut cluster, &load, index, &new, 0).await;
    }
    replace(&mut cluster, &load, 2, &old, SNAPSHOT_COMMANDS * 3).await;
    for (index, binary) in [(1, &old), (0, &old), (0, &new), (1, &new), (2, &new)] {
        replace(&mut cluster, &load, index, binary, 0).await;
        if let Some(locked) = &locked {
            locked.assert_kept(&cluster).await;
        }
    }
    let status = json(&cluster, 1, "upgrade status").await;
    assert!(status["held"] == true && status["level"] == release.level, "{status}");
    assert_eq!(json(&cluster, 1, "upgrade finish").await["level"], newest_level());
    replace(&mut cluster, &load, 1, &new, 0).await;
    load.check(&cluster.client(1)).await;
    if let Some(locked) = &locked {
        locked.assert_kept(&cluster).await;
    }

    cluster.stop(2);
    let too_new = format!("is at level {}", newest_level());
    let refusal = output(&mut command(&old, &cluster, 2, "node")).unwrap_err();
    assert!(refusal.contains(&too_new), "{refusal}");
    let joiner = cluster.configure(false);
    fs::write(cluster.root().join("token"), succeeds(&cluster, 0, "join-token").await).unwrap();
    let join = |binary| output(&mut command(binary, &cluster, joiner, "join --token-file token"));
    assert!(join(&old).unwrap_err().contains("install the release that the other nodes run"));
    join(&new).unwrap();
    assert!(join(&old).unwrap_err().contains(&too_new));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_level_rises_by_itself_after_five_minutes() {
    let test = "the_level_rises_by_itself_after_five_minutes";
    if is_short_run(test) {
        return;
    }
    let Some(release) = Release::to_run(test).into_iter().find(Release::is_served) else { return };
    let mut cluster = ManualCluster::new(1).await;
    form(&mut cluster, &release.binary(), 1, Contents::Plain).await;
    cluster.kill(0);
    let (started, probation) = (Instant::now(), Duration::from_secs(300));
    cluster.start(0).await;
    wait_for("the level to rise", probation + LIMIT, async || {
        let log = fs::read_to_string(cluster.log_file(0)).unwrap();
        if log.contains("the upgrade is finished") { Ok(()) } else { Err(log) }
    })
    .await;
    assert!(started.elapsed() >= probation);
    assert_eq!(json(&cluster, 0, "upgrade status").await["level"], newest_level());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_synced_folder_keeps_its_files_and_its_unsent_edits() {
    let test = "a_synced_folder_keeps_its_files_and_its_unsent_edits";
    if is_short_run(test) || !has(test, "command -v nextcloudcmd").await {
        return;
    }
    // The first release had no addresses for sync clients.
    for release in Release::to_run(test).into_iter().filter(|it| it.level > 1) {
        let mut cluster = ManualCluster::new(1).await;
        let folder = tempfile::tempdir().unwrap();
        form(&mut cluster, &release.binary(), 1, Contents::Plain).await;
        sync(&cluster, folder.path(), 0).await;
        cluster.stop(0);
        cluster.start(0).await;
        sync(&cluster, folder.path(), 1).await;
        succeeds(&cluster, 0, "upgrade finish").await;
        for stage in [2, 3] {
            sync(&cluster, folder.path(), stage).await;
        }
    }
}

async fn sync(cluster: &ManualCluster, folder: &Path, stage: usize) {
    let mut python = program("python3");
    python.current_dir("clients").args(["-B", "desktops.py", "across_upgrade", "nextcloudcmd"]);
    python.arg(folder).arg(stage.to_string());
    run(python.env("NODES", cluster.client(0).base()).env("PASSWORD", PASSWORD)).await;
}

pub(super) async fn form(
    cluster: &mut ManualCluster,
    binary: &Path,
    nodes: usize,
    contents: Contents,
) {
    for index in 0..nodes {
        cluster.configure(false);
        let raft = format!("[raft]\nsnapshot_commands = {SNAPSHOT_COMMANDS}\n{SHORT_LOG}");
        edit(&cluster.folder(index).join("skep.toml"), |text| text + &raft);
        let mut line = match contents {
            Contents::Plain => "init --admin-password-file password",
            Contents::EncryptedAndLocked => "init --encrypt --admin-password-file password",
        };
        if index > 0 {
            let token = succeeds(cluster, 0, "join-token").await;
            fs::write(cluster.root().join("token"), token).unwrap();
            line = "join --token-file token";
        }
        output(&mut command(binary, cluster, index, line)).unwrap();
        cluster.spawn(index, command(binary, cluster, index, "node"));
        cluster.wait_ready(index).await;
    }
}

/// Restarts a node with another binary, after it has missed at least `missed` files.
pub(super) async fn restart(
    cluster: &mut ManualCluster,
    load: &Load,
    index: usize,
    binary: &Path,
    missed: usize,
) {
    skep(cluster, index, "node ok-to-stop --wait 180").unwrap();
    load.state.lock().await.nodes.retain(|node| node.base() != cluster.base(index));
    cluster.stop(index);
    if missed > SNAPSHOT_COMMANDS {
        outgrow_short_log(&cluster.client((index + 1) % 3)).await;
    }
    load.wait_for_files(missed + 5).await;
    cluster.spawn(index, command(binary, cluster, index, "node"));
    cluster.wait_ready(index).await;
    load.state.lock().await.nodes.push(cluster.client(index));
    load.wait_for_files(10).await;
}

/// Like [`restart`], and checks the three replicas of each group afterwards.
async fn replace(
    cluster: &mut ManualCluster,
    load: &Load,
    index: usize,
    binary: &Path,
    missed: usize,
) {
    restart(cluster, load, index, binary, missed).await;
    assert_intact(cluster).await;
    if missed > SNAPSHOT_COMMANDS {
        let installed = cluster.client(index).counter("skep_raft_snapshots_installed_total").await;
        assert!(installed.unwrap() > 0, "the node got no snapshot");
    }
}

async fn lead(cluster: &ManualCluster, node: u64) {
    for group in ["system", "pydiods1"] {
        succeeds(cluster, 0, &format!("raft set-leader {group} {node}")).await;
    }
    settled(cluster, 3, |status| (0..2).all(|group| status["groups"][group]["leader"] == node))
        .await;
}

/// A client behind a load balancer. It writes each file through one node and reads it through the
/// next, without retries.
pub(super) struct Load {
    state: Arc<Mutex<LoadState>>,
    task: JoinHandle<()>,
}

struct LoadState {
    /// The nodes in service. The load ends when there is none.
    nodes: Vec<Client>,
    files: usize,
}

impl Load {
    pub(super) fn start(cluster: &ManualCluster) -> Self {
        let nodes = (0..3).map(|index| cluster.client(index)).collect();
        let state = Arc::new(Mutex::new(LoadState { nodes, files: 0 }));
        let shared = Arc::clone(&state);
        let task = tokio::spawn(async move {
            loop {
                let mut state = shared.lock().await;
                let [writer, reader, ..] = &state.nodes[..] else { return };
                let (path, content) = file(state.files);
                assert_eq!(writer.put(&path, content.clone()).await, Outcome::Acknowledged);
                assert!(reader.get(&path).await.unwrap() == Some(content), "{path}");
                state.nodes.rotate_left(1);
                state.files += 1;
            }
        });
        Self { state, task }
    }

    async fn wait_for_files(&self, more: usize) {
        let wanted = self.state.lock().await.files + more;
        wait_for("more files", LIMIT, async || {
            assert!(!self.task.is_finished(), "a request has failed");
            let files = self.state.lock().await.files;
            if files >= wanted { Ok(()) } else { Err(format!("{files} of {wanted}")) }
        })
        .await;
    }

    /// Ends the load, and reads all its files again.
    pub(super) async fn check(self, client: &Client) {
        self.state.lock().await.nodes.clear();
        self.task.await.unwrap();
        let files = self.state.lock().await.files;
        for (path, content) in (0..files).map(file) {
            assert!(client.get(&path).await.unwrap() == Some(content), "{path}");
        }
    }
}

/// Returns the path and content of a file that is erasure-coded, replicated or inline.
fn file(number: usize) -> (String, bytes::Bytes) {
    let length = [150_000, 10_000].get(number % 11).copied().unwrap_or(100);
    (format!("/common-files/{number}.bin"), random_bytes(number as u64, length))
}
