//! A node reports a device that it cannot open and serves from its remaining devices.

use std::fs;
use std::path::Path;

use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;

/// The index of the node whose device fails.
const NODE: usize = 1;

/// A function that makes a device folder impossible to open.
type DeviceFault = fn(folder: &Path, other: &Path);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_starts_without_a_device_that_cannot_be_opened() {
    if is_short_run("node_starts_without_a_device_that_cannot_be_opened") {
        return;
    }
    let arguments = vec!["--devices-per-node".to_owned(), "2".to_owned()];
    let mut cluster =
        Cluster::start(ClusterOptions { arguments, ..ClusterOptions::nodes(3) }).await;
    let mut oracle = Oracle::default();
    for file in 0..10 {
        assert_eq!(
            oracle.put(&cluster.client(0), &format!("/common-files/{file}"), 300_000).await,
            Outcome::Acknowledged
        );
    }
    let devices: Vec<_> = cluster.file.nodes[NODE]
        .data
        .iter()
        .filter(|folder| folder.join("skep-device.json").exists())
        .cloned()
        .collect();
    let [device, other] = devices.as_slice() else { panic!("two devices, not {devices:?}") };
    let aside = device.with_extension("aside");
    let faults: [(&str, DeviceFault); 3] = [
        ("does not exist", |_folder, _other| {}),
        ("can't be used", |folder, _other| fs::write(folder, "a file, not a folder").unwrap()),
        ("belongs there", |folder, other| {
            fs::create_dir(folder).unwrap();
            fs::copy(other.join("skep-device.json"), folder.join("skep-device.json")).unwrap();
        }),
    ];
    for (reason, make) in faults {
        cluster.stop(NODE).await;
        fs::rename(device, &aside).unwrap();
        make(device, other);
        cluster.start_again(NODE).await;
        let status = cluster.status(NODE).unwrap();
        let states: Vec<_> = status["devices"]
            .as_array()
            .unwrap()
            .iter()
            .map(|row| row["state"].as_str().unwrap())
            .collect();
        assert_eq!(states.iter().filter(|state| **state == "failed").count(), 1, "{status}");
        assert!(status["warnings"].to_string().contains(reason), "{reason}: {status}");
        oracle.check(&cluster.client(NODE)).await;
        if device.is_dir() {
            assert_eq!(
                fs::read_dir(device).unwrap().count(),
                1,
                "nothing was written to another device's folder"
            );
            fs::remove_dir_all(device).unwrap();
        } else if device.exists() {
            fs::remove_file(device).unwrap();
        }
        fs::rename(&aside, device).unwrap();
    }
    cluster.stop(NODE).await;
    cluster.start_again(NODE).await;
    assert!(!cluster.status(NODE).unwrap().to_string().contains("failed"), "the device is back");
    oracle.check(&cluster.client(NODE)).await;
}
