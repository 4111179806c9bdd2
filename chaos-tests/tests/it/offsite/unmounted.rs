//! The disk of a folder target is not mounted.

use std::fs;
use std::time::UNIX_EPOCH;

use reqwest::Method;
use serde_json::json;
use skep_chaos_tests::power::{Disk, is_skipped};
use skep_chaos_tests::skipped::is_short_run;

use super::BackupSite;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_target_that_has_gone_is_made_again_only_on_request() {
    let site = BackupSite::start().await;
    site.put("/common-files/file", 100).await;
    assert!(site.run("backup run to").contains("`skep key export`"));
    fs::rename(site.path("to"), site.path("away")).unwrap();
    std::os::unix::fs::symlink(".", site.path("link")).unwrap();
    for line in ["backup run to", "backup run link/to/", "backup schedule to"] {
        site.refuses(line, "to --new`");
    }
    site.refuses("backup run to", "It was one before");
    assert!(!site.path("to").exists());

    // So it is after an upgrade, and on another node, also once a second target has been noted.
    fs::remove_file(site.path("n1/node/backup-targets.json")).unwrap();
    site.run("backup run away");
    site.refuses("backup run to", "The earlier backups are elsewhere");
    site.run("backup run to --new");
    site.run("backup run to");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_written_beneath_a_missing_mount() {
    let name = "nothing_is_written_beneath_a_missing_mount";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let site = BackupSite::start().await;
    let mut disk = Disk::create(site.cluster.root(), "usb", 48).unwrap();
    let folder = disk.folder().display().to_string();
    site.put("/common-files/file", 100).await;
    disk.unmount().unwrap();
    site.run(&format!("backup run {folder}/to"));
    disk.mount().unwrap();
    site.run(&format!("backup run {folder}/to --new"));

    disk.unmount().unwrap();
    for line in ["run @/to", "run @/to --existing", "run @/other", "schedule @/to"] {
        site.refuses(&format!("backup {}", line.replace('@', &folder)), "no disk is mounted on");
    }
    disk.mount().unwrap();
    let hour = (UNIX_EPOCH.elapsed().unwrap().as_secs() / 3_600 + 12) % 24;
    site.run(&format!("backup schedule {folder}/to --at {hour}:00"));
    disk.unmount().unwrap();
    let now = site.cluster.client(0).request(Method::POST, "/a/skep/cluster/back-up");
    assert!(now.json(&json!({})).send().await.unwrap().status().is_success());
    site.await_status("a warning", |it| it["warnings"].to_string().contains("no disk is")).await;
    assert_eq!(site.json(&format!("backup list {folder}/to")).as_array().unwrap().len(), 1);
}
