//! A disaster recovery drill: a cluster is backed up, grows, re-encodes and deletes data, and then
//! loses everything but its disks. The backup and the recovery sheet must bring it back.

mod lost_data_folder;
mod spread;
mod unknown_shards;

use std::fs;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::{CommandOutput, skep_for};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use crate::resumable::accepted;

const LIMIT: Duration = Duration::from_secs(180);
const DELETED: &str = "/common-files/deleted";
/// The count and length of three kinds of file: erasure-coded, stored as full copies, and inline.
/// The inline ones fill more than one page of the backup.
const FILES: [(usize, usize); 3] = [(4, 300_000), (20, 10_000), (70, 4_000)];

/// Runs a command. A word that starts with `@` is a path in the cluster's folder.
fn skep(cluster: &ManualCluster, index: usize, line: &str) -> CommandOutput {
    let root = format!("{}/", cluster.root().display());
    let words: Vec<String> = line.split(' ').map(|word| word.replace('@', &root)).collect();
    cluster.skep(index, &words.iter().map(String::as_str).collect::<Vec<_>>())
}

async fn succeeds(cluster: &ManualCluster, index: usize, line: &str) -> String {
    wait_for(line, LIMIT, async || skep(cluster, index, line).into_stdout()).await
}

fn refused(cluster: &ManualCluster, index: usize, line: &str, why: &str) -> String {
    let output = skep(cluster, index, line);
    assert!(!output.is_success && output.err.contains(why), "{line}: {output:?}");
    output.out
}

async fn add_node(cluster: &mut ManualCluster) {
    let index = cluster.configure(false);
    let config = cluster.folder(index).join("skep.toml");
    let quick = "[collection]\ngrace_seconds = 1\n[raft]\nprune_seconds = 1\n";
    fs::write(&config, fs::read_to_string(&config).unwrap() + quick).unwrap();
    match index {
        0 => cluster.init(0),
        _ => cluster.join(index, &succeeds(cluster, 0, "join-token").await),
    }
    .into_stdout()
    .unwrap();
    cluster.start(index).await;
}

/// Waits until every group has `voters` voters, and the status passes `check`.
pub(crate) async fn settled(
    cluster: &ManualCluster,
    voters: usize,
    check: impl Fn(&Value) -> bool,
) {
    wait_for("the cluster to settle", LIMIT, async || {
        let status = cluster.status(0)?;
        let is_whole = |group: &Value| group["voters"].as_array().map(Vec::len) == Some(voters);
        let has_grown = status["groups"].as_array().unwrap().iter().all(is_whole);
        if has_grown && check(&status) { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
}

/// Stores a file, and retries while the cluster is changing.
pub(crate) async fn store(oracle: &mut Oracle, cluster: &ManualCluster, path: &str, length: usize) {
    let client = cluster.client(0);
    wait_for(path, LIMIT, async || match oracle.put(&client, path, length).await {
        Outcome::Acknowledged => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await;
}

/// Returns the answer from which sync clients learn of a restore.
async fn data_fingerprint(cluster: &ManualCluster) -> String {
    let asked = "<propfind xmlns='DAV:'><prop><data-fingerprint xmlns='http://owncloud.org/ns'/>\
                 </prop></propfind>";
    wait_for("the fingerprint", LIMIT, async || {
        let request = cluster
            .client(0)
            .request("PROPFIND".parse().unwrap(), "/remote.php/webdav/common-files");
        let answer = request.header("depth", "0").body(asked).send().await.unwrap();
        Ok(answer.error_for_status().map_err(|error| error.to_string())?.text().await.unwrap())
    })
    .await
}

fn chunks(status: &Value) -> Option<u64> {
    status["datasources"][0]["chunks"].as_u64().filter(|count| *count > 0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_restored_from_its_disks_and_an_old_backup() {
    if is_short_run("a_cluster_is_restored_from_its_disks_and_an_old_backup") {
        return;
    }
    let (mut cluster, mut oracle) = (ManualCluster::new(3).await, Oracle::default());
    add_node(&mut cluster).await;
    succeeds(&cluster, 0, "worker pause leaders").await;
    add_node(&mut cluster).await;
    settled(&cluster, 2, |status| status["pools"][0]["code"] == "1+1").await;
    for (count, length) in FILES {
        for number in 0..count {
            store(&mut oracle, &cluster, &format!("/common-files/{length}-{number}"), length).await;
        }
    }
    store(&mut Oracle::default(), &cluster, DELETED, 300_000).await;
    fs::write(cluster.root().join("sheet"), succeeds(&cluster, 0, "key export").await).unwrap();
    let job = queue_copy(&cluster).await;
    let fingerprint = data_fingerprint(&cluster).await;
    back_up_during_writes(&cluster).await;
    refused(&cluster, 0, "backup @backup", "is not empty");
    refused(&cluster, 0, "restore-cluster @backup --prepare", "in use");

    // The write after the restart has a boot number that the backup does not know.
    cluster.kill(0);
    cluster.start(0).await;
    store(&mut Oracle::from_seed(500), &cluster, "/common-files/later", 10_000).await;
    let count = async || chunks(&cluster.status(0)?).ok_or_else(|| "no answer".to_owned());
    let chunks_before = wait_for("the number of chunks", LIMIT, count).await;
    delete_for_good(&cluster).await;
    add_node(&mut cluster).await;
    wait_until_collected(&cluster, chunks_before).await;
    (0..3).for_each(|index| cluster.kill(index));
    refused(&cluster, 0, "restore-cluster @backup --prepare", "already belongs");

    restore(&cluster);
    for index in [2, 1, 0] {
        cluster.start(index).await;
    }
    let client = cluster.client(0);
    oracle.check(&client).await;
    assert!(client.get(DELETED).await.is_err(), "lost data is an error");
    assert_ne!(data_fingerprint(&cluster).await, fingerprint);
    store(&mut oracle, &cluster, "/common-files/restored", 10_000).await;
    settled(&cluster, 3, |status| status["repair_queue"].as_u64() > Some(0)).await;
    assert_eq!(client.get("/common-files/later").await, Ok(None));
    succeeds(&cluster, 0, "debug check").await;
    let workers = succeeds(&cluster, 0, "worker list").await;
    for name in ["pruning", "collection", "sweep"] {
        let is_paused = workers.lines().any(|row| row.contains(name) && row.contains("paused"));
        assert!(is_paused, "{name}: {workers}");
    }
    assert_job_fails(&cluster, &job).await;
    cluster.kill(2);
    oracle.check(&cluster.client(1)).await;
}

/// Queues a job that does not start before the backup, and returns its id.
async fn queue_copy(cluster: &ManualCluster) -> Value {
    succeeds(cluster, 0, "worker pause jobs").await;
    let copy = json!({"nodes": ["common-files/4000-0"], "target": "personal-files/copy"});
    let request = cluster.client(0).request(Method::PUT, "/a/jobs/user/copy");
    accepted(request.json(&json!({"JsonParameters": copy.to_string()}))).await["JobUuid"].take()
}

/// Checks that the job does not run, because a later snapshot could hold a part of its work.
async fn assert_job_fails(cluster: &ManualCluster, job: &Value) {
    succeeds(cluster, 0, "worker resume jobs").await;
    wait_for("the job to fail", LIMIT, async || {
        let request = cluster.client(0).request(Method::POST, "/a/jobs/user");
        let jobs = accepted(request.json(&json!({"JobIDs": [job]}))).await.to_string();
        if jobs.contains("was recovered") { Ok(()) } else { Err(jobs) }
    })
    .await;
}

async fn back_up_during_writes(cluster: &ManualCluster) {
    let (config, folder) = (cluster.folder(1).join("skep.toml"), cluster.root().join("backup"));
    let backup =
        std::thread::spawn(move || skep_for(&config, &["backup", folder.to_str().unwrap()]));
    while !backup.is_finished() {
        cluster.client(0).put("/common-files/busy", random_bytes(1, 100)).await;
    }
    backup.join().unwrap().into_stdout().unwrap();
}

async fn delete_for_good(cluster: &ManualCluster) {
    succeeds(cluster, 0, "datasource set pydiods1 --history 1s --policy none --yes").await;
    succeeds(cluster, 0, "workspace set common-files --skip-recycle true").await;
    wait_for("the deletion", LIMIT, async || {
        cluster.client(0).delete(DELETED).await;
        cluster.client(0).get(DELETED).await?.map_or(Ok(()), |_| Err("it is there".to_owned()))
    })
    .await;
}

/// Waits until the deleted file and all replaced shards are gone from the disks.
async fn wait_until_collected(cluster: &ManualCluster, chunks_before: u64) {
    settled(cluster, 3, |status| {
        status["settled"] == true
            && status["pools"][0]["code"] == "2+1"
            && chunks(status).is_some_and(|count| count < chunks_before)
            && status["awaiting_collection_bytes"] == 0
    })
    .await;
}

/// Restores on the third node, which the backup does not know.
fn restore(cluster: &ManualCluster) {
    let run = |index, line| skep(cluster, index, line).into_stdout().unwrap();
    let (prepare, proceed) = ("restore-cluster @backup --prepare", "restore-cluster @backup --yes");
    for index in 0..3 {
        fs::remove_dir_all(cluster.folder(index).join("node")).unwrap();
        fs::remove_file(cluster.folder(index).join("master.key")).unwrap();
        refused(cluster, index, prepare, "skep key import");
        run(index, "key import --sheet @sheet");
    }
    refused(cluster, 2, proceed, "not prepared");
    run(2, prepare);
    refused(cluster, 2, proceed, "missing devices: 2");
    for index in 0..3 {
        run(index, prepare);
    }
    for name in ["backup/group-1.rows", "backup/inventories/node-1.inventory"] {
        let path = cluster.root().join(name);
        let good = fs::read(&path).unwrap();
        let mut flipped = good.clone();
        flipped[good.len() / 2] ^= 1;
        for bad in [&flipped[..], &good[..good.len() - 8]] {
            fs::write(&path, bad).unwrap();
            refused(cluster, 2, proceed, "is damaged");
        }
        fs::write(&path, good).unwrap();
    }
    let shown = refused(cluster, 2, proceed, "missing devices: 0, unreadable versions: ");
    let mut lost = shown.lines().filter(|line| line.starts_with("unreadable")).peekable();
    assert!(lost.peek().is_some() && lost.all(|line| line.contains(DELETED)), "{shown}");
    let counts = shown.lines().find(|line| line.contains("pydiods1: ")).unwrap();
    assert!(!counts.contains(" 0 moved") && !counts.contains(" 0 re-encoded"), "{shown}");
    run(2, "restore-cluster @backup --yes --force");
    refused(cluster, 0, proceed, "not prepared");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_is_restored_without_its_log() {
    if is_short_run("a_single_node_is_restored_without_its_log") {
        return;
    }
    let (mut cluster, mut oracle) = (ManualCluster::new(1).await, Oracle::default());
    add_node(&mut cluster).await;
    for (_, length) in FILES {
        store(&mut oracle, &cluster, &format!("/common-files/{length}"), length).await;
    }
    refused(&cluster, 0, "backup @backup --offline", "in use");
    cluster.stop(0);
    let data = cluster.folder(0).join("node");
    fs::remove_dir_all(data.join("metadata/log")).unwrap();
    let run = |line| skep(&cluster, 0, line).into_stdout().unwrap();
    assert!(run("backup @backup --offline").contains("pydiods1: as of 20"));
    fs::remove_dir_all(data).unwrap();
    run("restore-cluster @backup --prepare");
    run("restore-cluster @backup --yes");
    cluster.start(0).await;
    oracle.check(&cluster.client(0)).await;
    store(&mut oracle, &cluster, "/common-files/restored", 10_000).await;
}
