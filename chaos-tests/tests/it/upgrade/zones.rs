//! Takes an encrypted cluster of the previous release, with three zones, a moved home and an
//! off-site backup, through its upgrade, the loss of a zone and the loss of every node.

use std::fs;
use std::path::Path;

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::PASSWORD;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::release::{Release, newest_level};
use super::rolling::{Load, restart};
use super::{LIMIT, command, edit, json, output, skep, succeeds};
use crate::backup::settled;

/// The zone of each node.
const ZONES: [&str; 4] = ["east", "west", "north", "east"];
const FILES_PER_STAGE: usize = 12;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_zones_keep_their_files_and_their_backup_through_the_upgrade() {
    let test = "three_zones_keep_their_files_and_their_backup_through_the_upgrade";
    if is_short_run(test) {
        return;
    }
    let Some(release) = Release::to_run(test).into_iter().find(Release::is_served) else { return };
    let mut cluster = ManualCluster::new(5).await;
    let (old, new) = (release.binary(), skep_binary());
    form(&mut cluster, &old).await;
    let mut home = Oracle::default();
    run(&old, &cluster, "user create erin --password-file password").await;
    fill(&mut home, &cluster, "before-the-move").await;
    run(&old, &cluster, "datasource spread-homes personal --user erin --again").await;
    fill(&mut home, &cluster, "after-the-move").await;
    fs::write(cluster.root().join("sheet"), run(&old, &cluster, "key export").await).unwrap();
    run(&old, &cluster, "backup run off-site").await;

    let load = Load::start(&cluster);
    restart(&mut cluster, &load, 0, &new, 0).await;
    succeeds(&cluster, 0, "upgrade hold").await;
    for index in 1..ZONES.len() {
        restart(&mut cluster, &load, index, &new, 0).await;
    }
    for (binary, stage) in [(&old, "before-going-back"), (&new, "after-going-back")] {
        fill(&mut home, &cluster, stage).await;
        for index in 0..ZONES.len() {
            restart(&mut cluster, &load, index, binary, 0).await;
        }
        home.check(&erin(&cluster, 3)).await;
        run(binary, &cluster, "backup run off-site").await;
    }
    assert_eq!(json(&cluster, 1, "upgrade finish").await["level"], newest_level());
    fill(&mut home, &cluster, "at-the-new-level").await;
    load.check(&cluster.client(1)).await;
    settled(&cluster, 3, |status| status["zone_can_fail"]["now"] == true).await;
    run(&new, &cluster, "backup run off-site").await;
    let backups = |cluster| skep(cluster, 0, "backup list off-site").unwrap().lines().count();
    let before = backups(&cluster);
    skep(&cluster, 0, "backup prune off-site --keep-last 1 --yes").unwrap();
    assert_eq!(backups(&cluster), before - 3);

    for index in [0, 3] {
        cluster.destroy(index);
    }
    home.check(&erin(&cluster, 1)).await;
    for index in [1, 2] {
        cluster.destroy(index);
    }
    let restored = restore(&mut cluster).await;
    home.check(&erin(&cluster, restored)).await;
}

async fn form(cluster: &mut ManualCluster, old: &Path) {
    for zone in ZONES {
        let index = cluster.configure(false);
        let zoned = format!("[node]\nzone = \"{zone}\"");
        edit(&cluster.folder(index).join("skep.toml"), |text| text.replace("[node]", &zoned));
        let mut line = "init --spread --encrypt --admin-password-file password";
        if index > 0 {
            fs::write(cluster.root().join("token"), run(old, cluster, "join-token").await).unwrap();
            line = "join --token-file token";
        }
        output(&mut command(old, cluster, index, line)).unwrap();
        cluster.spawn(index, command(old, cluster, index, "node"));
        cluster.wait_ready(index).await;
    }
    settled(cluster, 3, |status| status["settled"] == true).await;
}

async fn run(binary: &Path, cluster: &ManualCluster, line: &str) -> String {
    wait_for(line, LIMIT, async || output(&mut command(binary, cluster, 0, line))).await
}

fn erin(cluster: &ManualCluster, index: usize) -> Client {
    cluster.client(index).signed_in_as("erin", PASSWORD)
}

/// Stores erasure-coded files in the home.
async fn fill(home: &mut Oracle, cluster: &ManualCluster, stage: &str) {
    let client = erin(cluster, 0);
    for number in 0..FILES_PER_STAGE {
        let path = format!("/personal-files/{stage}-{number}");
        assert_eq!(home.put(&client, &path, 200_000).await, Outcome::Acknowledged, "{path}");
    }
}

/// Restores the off-site backup to a new node, and returns its index.
async fn restore(cluster: &mut ManualCluster) -> usize {
    let index = cluster.configure(false);
    skep(cluster, index, "backup verify off-site --sheet sheet --scratch .").unwrap();
    let restore = "restore-cluster --from off-site --sheet sheet --scratch . --yes";
    skep(cluster, index, restore).unwrap();
    cluster.start(index).await;
    succeeds(cluster, index, "backup fill off-site").await;
    succeeds(cluster, index, "debug check").await;
    index
}
