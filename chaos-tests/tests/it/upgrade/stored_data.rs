//! Opens the cluster and the backups that each release wrote. `fixtures/record.sh` describes them.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::answers::{assert_same_answers, assert_same_pools};
use super::release::{Release, format_at, newest_level};
use super::{LIMIT, assert_intact, command, edit, json, output, refused, skep, succeeds};
use crate::backup::store;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cluster_of_each_release_opens_whole_and_is_upgraded() {
    for release in Release::all() {
        println!("the cluster of {}", release.name);
        let mut cluster = unpack(&release).await;
        start_all(&mut cluster).await;
        let level = first_level(&release);
        assert_eq!(json(&cluster, 0, "upgrade status").await["level"], level);
        if release.is_served() {
            assert_eq!(json(&cluster, 0, "upgrade hold").await["held"], true);
        }
        assert_same_answers(&cluster, 2).await;
        if release.level >= 5 {
            assert_same_pools(&cluster).await;
        }
        assert_intact(&cluster).await;
        for index in 0..3 {
            assert_eq!(cluster.client(index).counter("skep_chunks_repaired_total").await, Ok(0));
            succeeds(&cluster, index, "debug check").await;
        }
        assert_eq!(folder_formats(&cluster), [format_at(level); 3]);
        let has_faults = level < newest_level();
        if has_faults {
            disturb_the_upgrade(&mut cluster, &release).await;
        }

        for index in [1, 0] {
            assert_eq!(json(&cluster, index, "upgrade finish").await["level"], newest_level());
        }
        assert_eq!(folder_formats(&cluster), [format_at(newest_level()); 3]);
        store(&mut Oracle::default(), &cluster, "/common-files/new", 200_000).await;
        assert_same_answers(&cluster, 0).await;
        assert_intact(&cluster).await;
        skep(&cluster, 0, "backup ./later").unwrap();
        assert_eq!(format_of(&cluster, "later/skep-backup.json"), format_at(newest_level()));
        if has_faults {
            assert_files_without_parity_forbid_a_stop(&cluster).await;
        }
    }
}

async fn disturb_the_upgrade(cluster: &mut ManualCluster, release: &Release) {
    assert_eq!(json(cluster, 2, "node ok-to-stop").await["node"], "3");
    cluster.stop(2);
    refused(cluster, 0, "node ok-to-stop n2", "would lose its quorum").await;
    refused(cluster, 0, "node ok-to-stop n2", "node 3 (n3) does not answer").await;
    refused(cluster, 0, "node ok-to-stop n9 --wait 600", "there is no node n9").await;
    refused(cluster, 0, "upgrade finish", "node 3 (n3) does not answer: start it").await;
    assert_eq!(json(cluster, 1, "upgrade status").await["held"], true);
    assert_eq!(folder_formats(cluster), [format_at(release.level); 3], "it can still go back");
    cluster.start(2).await;

    // A folder in the place of its temporary file keeps one node from writing its identity.
    let obstacle = cluster.folder(1).join("node/skep-node.json.new");
    fs::create_dir(&obstacle).unwrap();
    refused(cluster, 0, "upgrade finish", "node 2 was not prepared").await;
    refused(cluster, 0, "upgrade hold", "too late").await;
    assert_eq!(json(cluster, 0, "upgrade status").await["level"], release.level);
    fs::remove_dir(&obstacle).unwrap();
}

async fn assert_files_without_parity_forbid_a_stop(cluster: &ManualCluster) {
    succeeds(cluster, 0, "datasource create bare --profile 3+0").await;
    succeeds(cluster, 0, "workspace create bare --datasource bare").await;
    succeeds(cluster, 0, "workspace grant bare --user admin --permission rw").await;
    store(&mut Oracle::default(), cluster, "/bare/file", 300_000).await;
    refused(cluster, 0, "node ok-to-stop", "datasource bare has files with too few shards").await;
}

/// Releases before level 5 have no such record.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_single_node_of_each_release_keeps_its_checksums_and_finishes_its_moves() {
    for release in Release::all().iter().filter(|release| release.level >= 5) {
        let mut cluster = ManualCluster::new(1).await;
        cluster.configure(false);
        extract(release, &cluster, &["--strip-components=1", "single"]);
        let folder = cluster.folder(0);
        let more = ["d2", "d3"].map(|it| format!("[[device]]\npath = {:?}\n", folder.join(it)));
        edit(&folder.join("skep.toml"), |text| text + &more.concat());
        relocate_devices(&folder);
        cluster.start(0).await;
        let client = cluster.client(0);
        let assert_files = async || {
            for file in fs::read_dir(cluster.root().join("files")).unwrap().map(Result::unwrap) {
                let path = format!("/common-files/{}", file.file_name().display());
                let found = client.get(&path).await.unwrap().unwrap();
                assert!(found == fs::read(file.path()).unwrap(), "{path}");
            }
        };
        assert_files().await;
        let checks = "skep_chunk_fast_checks_total";
        let passed = client.counter_of(checks, "result=\"passed\"").await.unwrap();
        assert!(passed > 0 && client.counter(checks).await == Ok(passed));

        assert_eq!(json(&cluster, 0, "status").await["settled"], false);
        succeeds(&cluster, 0, "worker resume move").await;
        wait_for("the moves", LIMIT, async || {
            let status = cluster.status(0)?;
            if status["settled"] == true { Ok(()) } else { Err(status.to_string()) }
        })
        .await;
        assert_files().await;
        succeeds(&cluster, 0, "debug check").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_backup_of_each_release_is_restored_whole() {
    for release in Release::all() {
        println!("the backup of {}", release.name);
        let mut cluster = unpack(&release).await;
        let manifest = cluster.root().join("backup/skep-backup.json");
        let format = format!("{},", format_at(release.level));
        let newer = "199, \"new\": 1,";
        edit(&manifest, |text| text.replacen(&format, newer, 1));
        refused(&cluster, 0, "restore-cluster backup --prepare", "is at level 99").await;
        edit(&manifest, |text| text.replacen(newer, &format, 1));
        for index in 0..3 {
            fs::remove_dir_all(cluster.folder(index).join("node")).unwrap();
            skep(&cluster, index, "restore-cluster backup --prepare").unwrap();
        }
        skep(&cluster, 0, "restore-cluster backup --yes").unwrap();
        start_all(&mut cluster).await;
        assert_same_answers(&cluster, 1).await;
        assert_eq!(folder_formats(&cluster), [format_at(first_level(&release)); 3]);
        assert_eq!(json(&cluster, 0, "upgrade finish").await["level"], newest_level());
        succeeds(&cluster, 0, "debug check").await;
    }
}

/// Level 1 has no off-site backups.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_off_site_backup_of_each_release_is_restored_whole() {
    for release in Release::all().iter().filter(|release| release.level > 1) {
        println!("the off-site backup of {}", release.name);
        let mut cluster = ManualCluster::new(1).await;
        cluster.configure(false);
        extract(release, &cluster, &["off-site", "sheet", "answers"]);
        skep(&cluster, 0, "backup verify off-site --sheet sheet --scratch .").unwrap();
        skep(&cluster, 0, "restore-cluster --from off-site --sheet sheet --scratch . --yes")
            .unwrap();
        cluster.start(0).await;
        succeeds(&cluster, 0, "backup fill off-site").await;
        assert_same_answers(&cluster, 0).await;
        refused(&cluster, 0, "node ok-to-stop --wait 600", "without this check").await;
        assert_eq!(json(&cluster, 0, "upgrade status").await["level"], first_level(release));
        assert_eq!(json(&cluster, 0, "upgrade finish").await["level"], newest_level());
        succeeds(&cluster, 0, "debug check").await;
        succeeds(&cluster, 0, "worker resume backup").await;
        assert_eq!(json(&cluster, 0, "backup run off-site").await["copied_chunks"], 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_off_site_backup_of_each_release_is_continued_pruned_and_restored() {
    if is_short_run("the_off_site_backup_of_each_release_is_continued_pruned_and_restored") {
        return;
    }
    for release in Release::all().iter().filter(|release| release.level > 1) {
        println!("the off-site backup of {}", release.name);
        let mut cluster = unpack(release).await;
        start_all(&mut cluster).await;
        let mut oracle = Oracle::default();
        for path in ["/common-files/at-the-old-level", "/common-files/at-the-new-level"] {
            store(&mut oracle, &cluster, path, 200_000).await;
            let copied = json(&cluster, 0, "backup run off-site").await["copied_chunks"].take();
            assert_eq!(copied, 1, "only the new file is copied");
            assert_eq!(json(&cluster, 0, "upgrade finish").await["level"], newest_level());
        }
        let backups = |cluster| skep(cluster, 0, "backup list off-site").unwrap().lines().count();
        let before = backups(&cluster);
        skep(&cluster, 0, "backup prune off-site --keep-last 1 --yes").unwrap();
        assert_eq!(backups(&cluster), before - 2);
        for index in 0..3 {
            cluster.destroy(index);
        }

        let new = cluster.configure(false);
        skep(&cluster, new, "backup verify off-site --sheet sheet --scratch .").unwrap();
        skep(&cluster, new, "restore-cluster --from off-site --sheet sheet --scratch . --yes")
            .unwrap();
        cluster.start(new).await;
        succeeds(&cluster, new, "backup fill off-site").await;
        assert_same_answers(&cluster, new).await;
        oracle.check(&cluster.client(new)).await;
        succeeds(&cluster, new, "debug check").await;
    }
}

/// Returns the level at which a cluster of a release first serves again.
fn first_level(release: &Release) -> u64 {
    if release.is_served() { release.level } else { newest_level() }
}

/// Extracts the named members of a release's archive, or else all.
fn extract(release: &Release, cluster: &ManualCluster, members: &[&str]) {
    let mut tar = Command::new("tar");
    tar.arg("-xozf").arg(release.fixture("cluster.tar.gz")).args(members);
    output(tar.current_dir(cluster.root())).unwrap();
}

/// Unpacks the archive, and tells its nodes their new folders and each other's new ports.
pub(super) async fn unpack(release: &Release) -> ManualCluster {
    let mut cluster = ManualCluster::new(4).await;
    let mut peers = Vec::new();
    for node in 1..=3 {
        let index = cluster.configure(false);
        let config = fs::read_to_string(cluster.folder(index).join("skep.toml")).unwrap();
        let address = config.split_once("[rpc]").unwrap().1.split('"').nth(1).unwrap();
        peers.push(format!("{node}@{address}"));
    }
    extract(release, &cluster, &[]);
    for folder in (0..3).map(|index| cluster.folder(index)) {
        let section = format!("[rpc]\npeers = {peers:?}");
        edit(&folder.join("skep.toml"), |text| text.replace("[rpc]", &section));
        relocate_devices(&folder);
        forget_mounts(&folder.join("node/backup-targets.json"));
    }
    cluster
}

/// Tells an unpacked node that its devices are `d1`, `d2` and so on in its folder.
fn relocate_devices(folder: &Path) {
    edit(&folder.join("node/devices.json"), |text| {
        let mut list: Value = serde_json::from_str(&text).unwrap();
        for (number, device) in (1..).zip(list["devices"].as_array_mut().unwrap()) {
            let path = folder.join(format!("d{number}"));
            record_inode(&path.join("skep-device.json"));
            device["path"] = json!(path);
            device["mount_point"] = Value::Null;
        }
        list.to_string()
    });
}

/// Removes the recording machine's mounts from a node's notes on its backups, if it has any. A
/// backup below one of them, such as `/tmp`, would be refused wherever that is no mount.
fn forget_mounts(notes: &Path) {
    if notes.exists() {
        edit(notes, |text| {
            let mut stored: Value = serde_json::from_str(&text).unwrap();
            stored["mount_points"] = json!([]);
            stored.to_string()
        });
    }
}

/// Makes an unpacked device count as the original. `skep device adopt` would rebuild its index, and
/// so leave the old index untested.
fn record_inode(identity: &Path) {
    edit(identity, |text| {
        let mut stored: Value = serde_json::from_str(&text).unwrap();
        stored["inode"] = json!(fs::metadata(identity).unwrap().ino());
        let fields = ["format", "cluster", "node", "device", "inode", "key"];
        let values = fields.iter().filter_map(|name| stored.get(name).map(Value::to_string));
        let checked = values.collect::<Vec<_>>().join(" ").replace('"', "");
        stored["crc32c"] = json!(format!("{:08x}", crc32c::crc32c(checked.as_bytes())));
        stored.to_string()
    });
}

/// Starts nodes, and does not wait for them.
pub(super) fn spawn(cluster: &mut ManualCluster, indexes: Range<usize>) {
    for index in indexes {
        cluster.spawn(index, command(&skep_binary(), cluster, index, "node"));
    }
}

pub(super) async fn start_all(cluster: &mut ManualCluster) {
    spawn(cluster, 0..3);
    for index in 0..3 {
        cluster.wait_ready(index).await;
    }
}

pub(super) fn folder_formats(cluster: &ManualCluster) -> [u64; 3] {
    [1, 2, 3].map(|node| format_of(cluster, &format!("n{node}/node/skep-node.json")))
}

fn format_of(cluster: &ManualCluster, file: &str) -> u64 {
    let text = fs::read(cluster.root().join(file)).unwrap();
    serde_json::from_slice::<Value>(&text).unwrap()["format"].as_u64().unwrap()
}
