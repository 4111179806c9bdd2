//! Opens a cluster and a backup that release 0.1.0 wrote. `record.sh` describes the archive.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, assert_intact, command, edit, fixture, json, output, refused, skep, succeeds};
use crate::backup::store;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_0_1_0_opens_whole_and_is_upgraded() {
    let mut cluster = unpack().await;
    start_all(&mut cluster).await;
    let held = json(&cluster, 0, "upgrade hold").await;
    assert_eq!((&held["level"], &held["held"]), (&json!(1), &json!(true)), "{held}");
    assert_same_answers(&cluster, 2).await;
    assert_intact(&cluster).await;
    for index in 0..3 {
        assert_eq!(cluster.client(index).counter("skep_chunks_repaired_total").await, Ok(0));
        succeeds(&cluster, index, "debug check").await;
    }

    assert_eq!(json(&cluster, 2, "node ok-to-stop").await["node"], "3");
    cluster.stop(2);
    refused(&cluster, 0, "node ok-to-stop n2", "would lose its quorum").await;
    refused(&cluster, 0, "node ok-to-stop n2", "node 3 (n3) does not answer").await;
    refused(&cluster, 0, "node ok-to-stop n9 --wait 600", "there is no node n9").await;
    refused(&cluster, 0, "upgrade finish", "node 3 (n3) does not answer: start it").await;
    assert_eq!(json(&cluster, 1, "upgrade status").await["held"], true);
    assert_eq!(folder_formats(&cluster), [4; 3], "release 0.1.0 can still start");
    cluster.start(2).await;

    // A folder in the place of its temporary file keeps one node from writing its identity.
    let obstacle = cluster.folder(1).join("node/skep-node.json.new");
    fs::create_dir(&obstacle).unwrap();
    refused(&cluster, 0, "upgrade finish", "node 2 was not prepared").await;
    refused(&cluster, 0, "upgrade hold", "too late").await;
    assert_eq!(json(&cluster, 0, "upgrade status").await["level"], 1);
    fs::remove_dir(&obstacle).unwrap();
    for index in [1, 0] {
        assert_eq!(json(&cluster, index, "upgrade finish").await["level"], 2);
    }
    assert_eq!(folder_formats(&cluster), [102; 3]);
    store(&mut Oracle::default(), &cluster, "/common-files/new", 200_000).await;
    assert_same_answers(&cluster, 0).await;
    assert_intact(&cluster).await;
    skep(&cluster, 0, "backup later").unwrap();
    assert_eq!(format_of(&cluster, "later/skep-backup.json"), 102);

    succeeds(&cluster, 0, "datasource create bare --profile 3+0").await;
    succeeds(&cluster, 0, "workspace create bare --datasource bare").await;
    succeeds(&cluster, 0, "workspace grant bare --user admin --permission rw").await;
    store(&mut Oracle::default(), &cluster, "/bare/file", 300_000).await;
    refused(&cluster, 0, "node ok-to-stop", "datasource bare has files with too few shards").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_0_1_0_is_restored_whole() {
    let mut cluster = unpack().await;
    let (manifest, newer) = (cluster.root().join("backup/skep-backup.json"), "199, \"new\": 1,");
    edit(&manifest, |text| text.replacen("4,", newer, 1));
    refused(&cluster, 0, "restore-cluster backup --prepare", "is at level 99").await;
    edit(&manifest, |text| text.replacen(newer, "4,", 1));
    for index in 0..3 {
        fs::remove_dir_all(cluster.folder(index).join("node")).unwrap();
        skep(&cluster, index, "restore-cluster backup --prepare").unwrap();
    }
    skep(&cluster, 0, "restore-cluster backup --yes").unwrap();
    start_all(&mut cluster).await;
    assert_same_answers(&cluster, 1).await;
    assert_eq!(folder_formats(&cluster), [4; 3]);
    assert_eq!(json(&cluster, 0, "upgrade finish").await["level"], 2);
    succeeds(&cluster, 0, "debug check").await;
}

/// Unpacks the archive, and tells its nodes their new folders and each other's new ports.
async fn unpack() -> ManualCluster {
    let mut cluster = ManualCluster::new(3).await;
    let mut peers = Vec::new();
    for node in 1..=3 {
        let index = cluster.configure(false);
        let config = fs::read_to_string(cluster.folder(index).join("skep.toml")).unwrap();
        let address = config.split_once("[rpc]").unwrap().1.split('"').nth(1).unwrap();
        peers.push(format!("{node}@{address}"));
    }
    let archive = fixture("cluster.tar.gz");
    output(Command::new("tar").arg("-xozf").arg(archive).current_dir(cluster.root())).unwrap();
    for folder in (0..3).map(|index| cluster.folder(index)) {
        let section = format!("[rpc]\npeers = {peers:?}");
        edit(&folder.join("skep.toml"), |text| text.replace("[rpc]", &section));
        edit(&folder.join("node/devices.json"), |text| {
            let mut list: Value = serde_json::from_str(&text).unwrap();
            list["devices"][0]["path"] = json!(folder.join("d1"));
            list["devices"][0]["mount_point"] = Value::Null;
            list.to_string()
        });
        record_inode(&folder.join("d1/skep-device.json"));
    }
    cluster
}

/// Makes an unpacked device count as the original. `skep device adopt` would rebuild its index, and
/// so leave the old index untested.
fn record_inode(identity: &Path) {
    edit(identity, |text| {
        let mut stored: Value = serde_json::from_str(&text).unwrap();
        stored["inode"] = json!(fs::metadata(identity).unwrap().ino());
        let fields = ["format", "cluster", "node", "device", "inode"];
        let checked = fields.map(|name| stored[name].to_string()).join(" ").replace('"', "");
        stored["crc32c"] = json!(format!("{:08x}", crc32c::crc32c(checked.as_bytes())));
        stored.to_string()
    });
}

pub(super) async fn start_all(cluster: &mut ManualCluster) {
    for index in 0..3 {
        cluster.spawn(index, command(&skep_binary(), cluster, index, "node"));
    }
    for index in 0..3 {
        cluster.wait_ready(index).await;
    }
}

fn folder_formats(cluster: &ManualCluster) -> [u64; 3] {
    [1, 2, 3].map(|node| format_of(cluster, &format!("n{node}/node/skep-node.json")))
}

fn format_of(cluster: &ManualCluster, file: &str) -> u64 {
    let text = fs::read(cluster.root().join(file)).unwrap();
    serde_json::from_slice::<Value>(&text).unwrap()["format"].as_u64().unwrap()
}

/// Repeats the recorded requests, and compares the responses with those of release 0.1.0.
pub(super) async fn assert_same_answers(cluster: &ManualCluster, index: usize) {
    let (folder, client) = (cluster.root().join("answers"), cluster.client(index));
    let requests = fs::read_to_string(folder.join("requests")).unwrap();
    assert!(requests.lines().count() > 10, "{requests}");
    for (number, line) in (1..).zip(requests.lines()) {
        let [status, login, secret, path] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("malformed line: {line}");
        };
        let client = client.signed_in_as(login, secret);
        let found = wait_for(line, LIMIT, async || {
            let answer = client.request(Method::GET, path).send().await.unwrap();
            if answer.status().is_server_error() {
                return Err(format!("{:?}", answer.text().await));
            }
            assert_eq!(answer.status().as_str(), status, "{line}");
            answer.bytes().await.map_err(|error| error.to_string())
        })
        .await;
        let recorded = fs::read(folder.join(format!("{number}"))).unwrap();
        if status == "200" && path.starts_with("/a/") {
            let [old, new] = [&recorded[..], &found].map(|it| serde_json::from_slice(it).unwrap());
            assert!(includes(&new, &old), "{line}:\n{old}\n{new}");
        } else if status == "200" {
            assert!(found == recorded, "{line}");
        }
    }
}

/// Returns true if two values are equal, except for fields that only the new one has.
fn includes(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => {
            old.iter().all(|(key, it)| includes(&new[key], it))
        }
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| includes(new, old))
        }
        _ => new == old,
    }
}
