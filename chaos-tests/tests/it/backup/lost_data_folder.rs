//! A single node with an old backup loses the disk that has its data folder and one of its devices.

use std::fs;
use std::path::Path;

use serde_json::Value;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, refused, settled, skep, store};

const DEVICES: [&str; 3] = ["d1", "d2", "d3"];

/// Returns true if a device has a spare with all that a group in the status has committed.
fn has_spare(device: &Path, group: &Value) -> bool {
    let children = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let owners: Vec<_> = children(&device.join("skep-metadata")).map(|it| it.path()).collect();
    owners.iter().flat_map(|owner| children(owner)).any(|spare| {
        let name = spare.file_name().into_string().unwrap();
        name.starts_with(&format!("spare-{}-", group["id"]))
            && name.rsplit('-').next().unwrap().parse().ok() >= group["committed"].as_u64()
    })
}

/// Waits until two devices have spares of all that has been written.
async fn await_spares(cluster: &ManualCluster) {
    let status = wait_for("the status", LIMIT, async || cluster.status(0)).await;
    let devices = DEVICES.map(|name| cluster.folder(0).join(name));
    for group in status["groups"].as_array().unwrap() {
        wait_for("two spares", LIMIT, async || {
            let count = devices.iter().filter(|device| has_spare(device, group)).count();
            if count == 2 { Ok(()) } else { Err(format!("{count} of {group}")) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_is_restored_from_its_devices_alone() {
    let mut cluster = ManualCluster::new(1).await;
    let mut oracle = Oracle::default();
    cluster.configure(false);
    let own = cluster.folder(0);
    let mut config = fs::read_to_string(own.join("skep.toml")).unwrap();
    for name in &DEVICES[1..] {
        config += &format!("[[device]]\npath = \"{}\"\n", own.join(name).display());
    }
    fs::write(own.join("skep.toml"), config).unwrap();
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    skep(&cluster, 0, "backup @older").into_stdout().unwrap();
    // The files must reach the spares by a renewal.
    await_spares(&cluster).await;
    for length in [100, 10_000, 300_000] {
        store(&mut oracle, &cluster, &format!("/common-files/{length}"), length).await;
    }
    settled(&cluster, 1, |status| status["full_redundancy"] == true).await;
    let status = skep(&cluster, 0, "status");
    // The three devices of this test are folders on one disk.
    assert!(status.out.contains("without an outage: nothing"), "{status:?}");
    assert!(status.err.contains("so they fail together"), "{status:?}");
    assert!(status.err.contains("`skep backup --offline`"), "{status:?}");
    await_spares(&cluster).await;
    cluster.kill(0);
    for name in ["node", DEVICES[0]] {
        fs::remove_dir_all(own.join(name)).unwrap();
        fs::create_dir(own.join(name)).unwrap();
    }

    for advice in ["`skep backup NEW_DIR --offline", "itself the restore of an older backup"] {
        refused(&cluster, 0, "restore-cluster @older --prepare", advice);
    }
    for command in ["node", "status", "init"] {
        refused(&cluster, 0, command, "run `skep backup DIR --offline");
    }
    let run = |line| skep(&cluster, 0, line).into_stdout().unwrap();
    let report = run("backup @backup --offline");
    for words in ["only the spare copies", "pydiods1: as of 20", "lacks any changes after"] {
        assert!(report.contains(words) && !report.contains("EMPTY"), "{report}");
    }
    run("restore-cluster @older --prepare --force");
    refused(&cluster, 0, "restore-cluster @older --yes", "missing devices: 1");
    run("restore-cluster @backup --prepare");
    refused(&cluster, 0, "restore-cluster @backup --yes", "devices: 1, unreadable versions: 0");
    run("restore-cluster @backup --yes --force");
    cluster.start(0).await;
    oracle.check(&cluster.client(0)).await;
}
