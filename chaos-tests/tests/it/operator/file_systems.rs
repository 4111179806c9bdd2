//! Devices on real mounts: bind mounts without their disk, btrfs, FUSE, and small disks.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use reqwest::StatusCode;
use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::power::is_skipped;
use skep_chaos_tests::skipped::{is_short_run, skip};
use tempfile::TempDir;

use super::disks::{device, warnings};
use super::{fill, refused, run, settled, until};
use crate::full::delete_permanently;

/// The folder of the first node's device.
const DEVICE: &str = "cluster/n1/d1";
const MIB: usize = 1 << 20;

/// A temporary folder. Dropping it unmounts everything below it.
struct Machine(TempDir);

impl Machine {
    /// Returns `None`, and reports the test as skipped, unless the script `mounts` succeeds. Its
    /// command `disk TYPE MIB FOLDER` mounts the new image `FOLDER.img`.
    fn with(test: &str, mounts: &str) -> Option<Self> {
        if is_short_run(test) || is_skipped(test) {
            return None;
        }
        let machine = Self(TempDir::new().unwrap());
        machine.shell(mounts).inspect_err(|why| skip(test, why)).ok().map(|()| machine)
    }

    fn shell(&self, script: &str) -> Result<(), String> {
        let script = format!(
            "PATH=$PATH:/usr/sbin:/sbin
            disk() {{
                mkdir -p $3; rm -f $3.img; truncate -s $2M $3.img
                mkfs.$1 -q $3.img; mount -o loop $3.img $3
            }}
            {script}"
        );
        let mut command = Command::new("sh");
        command.args(["-ec", &script]).env("DEVICE", DEVICE).current_dir(self.0.path());
        let output = command.output().map_err(|error| error.to_string())?;
        let why = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
        if output.status.success() { Ok(()) } else { Err(why) }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    async fn start(&self, nodes: usize) -> Cluster {
        let folder = Some(self.path("cluster"));
        Cluster::start(ClusterOptions { folder, ..ClusterOptions::nodes(nodes) }).await
    }

    /// Restarts the first node as a container would be, with `source` bound to its device.
    async fn reboot(&self, cluster: &mut Cluster, source: &str, change: &str) {
        cluster.stop(0).await;
        let bind = format!("mkdir -p {source}; mount --rbind {source} $DEVICE");
        self.shell(&format!("umount --lazy $DEVICE; {change}; {bind}")).unwrap();
        cluster.start_again(0).await;
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _left_to_the_kernel = self.shell(
            r#"findmnt -rno TARGET | grep -F "$(pwd -P)/" | sort -r | xargs -rn1 umount --lazy"#,
        );
    }
}

/// Uploads the files `0`, `1` and so on until one gets 507, and returns the number stored.
async fn fill_up(cluster: &Cluster, length: usize) -> u8 {
    let client = cluster.client(0);
    for file in 0..u8::MAX {
        match client.put(&format!("/common-files/{file}"), vec![file; length].into()).await {
            Outcome::Acknowledged => {}
            Outcome::Refused(StatusCode::INSUFFICIENT_STORAGE, _) => return file,
            other => panic!("{other:?}"),
        }
    }
    panic!("the disk never fills up");
}

fn bytes(status: &Value, field: &str) -> usize {
    usize::try_from(status["devices"][0][field].as_u64().unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_real_disk_behind_a_bind_mount_is_refilled() {
    let name = "only_a_real_disk_behind_a_bind_mount_is_refilled";
    for source in ["host/disk", "host/disk/skep"] {
        // As in a container, the host's root disk holds neither `/` nor the data folder.
        let mounts = format!(
            "disk ext4 512 host; disk xfs 320 host/disk
            mkdir -p {source} $DEVICE; mount --rbind {source} $DEVICE"
        );
        let Some(machine) = Machine::with(name, &mounts) else { return };
        let mut cluster = machine.start(3).await;
        let oracle = fill(&cluster).await;
        let folder = machine.path(DEVICE);
        let id = device(&settled(&cluster, 0).await, &folder)["id"].clone();
        // The second round finds the data folder as 0.1.1 leaves it.
        for also in ["true", "rm cluster/n1/node/device-origins.json"] {
            machine.reboot(&mut cluster, source, &format!("umount host/disk; {also}")).await;
            until(&cluster, 0, "the reason", |now| warnings(now, "is not mounted") == 1).await;
            refused(&cluster, 0, &format!("device replace {id} --yes"), "is not mounted").await;
            tokio::time::sleep(Duration::from_secs(5)).await;
            assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
            machine.reboot(&mut cluster, source, "mount -o loop host/disk.img host/disk").await;
            assert_eq!(device(&settled(&cluster, 0).await, &folder)["id"], id);
        }
        let is_refilled = |status: &Value, id: u64| {
            device(status, &folder)["id"] == id && status["settled"] == true
        };
        machine.reboot(&mut cluster, source, "umount host/disk; disk ext4 128 host/disk").await;
        until(&cluster, 0, "the new disk", |now| is_refilled(now, 4)).await;

        machine.reboot(&mut cluster, source, "umount host/disk").await;
        run(&cluster, 0, &format!("device replace 4 --yes --path {}", folder.display())).await;
        until(&cluster, 0, "the operator's choice", |now| is_refilled(now, 5)).await;
        cluster.kill(2);
        oracle.check(&cluster.client(0)).await;
    }
}

/// Punches out the blocks of the purged files, as 0.1.1 did.
const PUNCH: &str = r#"python3 -c '
import itertools, subprocess, sys
for path in sys.argv[1:]:
    data, at = open(path, "rb").read(), 0
    blocks = (data[i:i + 4096] for i in range(0, len(data), 4096))
    for block, run in itertools.groupby(blocks):
        length = 4096 * len(list(run))
        if length > 1 << 20 and block[0] % 3 == 1:
            subprocess.check_call(["fallocate", "-p", f"-o{at}", f"-l{length}", path])
            print(at)
        at += length
' $DEVICE/segments/*.seg > holes; test -s holes"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn btrfs_frees_purged_files() {
    for while_stopped in ["true", PUNCH] {
        let mounts = "disk btrfs 512 $DEVICE";
        let Some(machine) = Machine::with("btrfs_frees_purged_files", mounts) else { return };
        let mut cluster = machine.start(1).await;
        let client = cluster.client(0);
        run(&cluster, 0, "worker pause compaction").await;
        let files = fill_up(&cluster, 2 * MIB).await;
        // Most of each segment stays alive.
        let (purged, kept): (Vec<u8>, Vec<u8>) = (0..files).partition(|file| file % 3 == 1);
        for file in &purged {
            delete_permanently(&client, &format!("common-files/{file}")).await;
        }
        run(&cluster, 0, "purge --yes").await;
        let is_purged = |now: &Value| bytes(now, "live_bytes") == kept.len() * 2 * MIB;
        let before = bytes(&until(&cluster, 0, "the purge", is_purged).await, "free_bytes");
        cluster.stop(0).await;
        machine.shell(while_stopped).unwrap();
        cluster.start_again(0).await;
        run(&cluster, 0, "worker resume compaction").await;
        let gain = purged.len() * 2 * MIB * 3 / 4;
        until(&cluster, 0, "free space", |now| bytes(now, "free_bytes") > before + gain).await;
        let stored = Oracle::default().put(&client, "/common-files/new", gain / 2).await;
        assert_eq!(stored, Outcome::Acknowledged);
        for file in kept {
            let found = client.get(&format!("/common-files/{file}")).await.unwrap().unwrap();
            assert!(found == vec![file; 2 * MIB], "file {file} has changed");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_leaves_room_for_the_metadata_on_another_subvolume() {
    let name = "a_device_leaves_room_for_the_metadata_on_another_subvolume";
    let mounts = "disk btrfs 512 cluster/n1; btrfs subvolume create $DEVICE";
    let Some(machine) = Machine::with(name, mounts) else { return };
    let cluster = machine.start(1).await;
    fill_up(&cluster, 2 * MIB).await;
    let status = until(&cluster, 0, "a warning", |now| warnings(now, "add a disk") > 0).await;
    assert!(bytes(&status, "free_bytes") > 40 * MIB, "{status}");
    assert_eq!(cluster.client(0).make_folder("/common-files/new").await, Outcome::Acknowledged);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_names_a_device_that_refuses_uploads_without_being_full() {
    let name = "the_status_names_a_device_that_refuses_uploads_without_being_full";
    let few_inodes = "mkdir -p $DEVICE; mount -t tmpfs -o size=1g,nr_inodes=32 none $DEVICE";
    for (mounts, words) in [("disk ext4 200 $DEVICE", "nearly full"), (few_inodes, "inodes")] {
        let Some(machine) = Machine::with(name, mounts) else { return };
        let cluster = machine.start(1).await;
        machine.shell("cd $DEVICE; touch $(seq 32) || true").unwrap();
        fill_up(&cluster, 35 * MIB).await;
        until(&cluster, 0, words, |now| warnings(now, words) == 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_advice_for_a_device_on_fuse_ends_the_warning() {
    let name = "the_advice_for_a_device_on_fuse_ends_the_warning";
    let mounts = "mkdir -p behind $DEVICE; bindfs behind $DEVICE";
    let Some(machine) = Machine::with(name, mounts) else { return };
    let cluster = machine.start(1).await;
    let oracle = fill(&cluster).await;
    until(&cluster, 0, "the warning", |now| warnings(now, "is on FUSE") == 1).await;
    let local = machine.path("local");
    run(&cluster, 0, &format!("device replace 1 --yes --path {}", local.display())).await;
    until(&cluster, 0, "its end", |now| warnings(now, "is on FUSE") == 0).await;
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_node_takes_only_one_folder_of_a_further_disk() {
    let name = "a_sole_node_takes_only_one_folder_of_a_further_disk";
    let mounts = "mkdir -p $DEVICE other; mount -t tmpfs -o size=1g none $DEVICE
        mount -t tmpfs -o size=1g none other";
    let Some(machine) = Machine::with(name, mounts) else { return };
    let cluster = machine.start(1).await;
    let [first, second] = ["other/1", "other/2"].map(|it| machine.path(it).display().to_string());
    let dry_run = run(&cluster, 0, &format!("device add {first} --dry-run")).await;
    assert!(dry_run.contains("with the profile 1+1/device"), "{dry_run}");
    run(&cluster, 0, &format!("device add {first}")).await;
    until(&cluster, 0, "a copy on each disk", |now| now["pools"][0]["code"] == "1+1").await;
    refused(&cluster, 0, &format!("device add {second}"), &format!("remove {second}")).await;

    let config = fs::read_to_string(machine.path("cluster/n1/skep.toml")).unwrap();
    let more = format!("[[device]]\npath = \"{first}\"\n[[device]]\npath = \"{second}\"\n");
    fs::write(machine.path("cluster/n1/skep.toml"), format!("{config}\n{more}")).unwrap();
    refused(&cluster, 0, "init", &format!("remove {second}")).await;
}
