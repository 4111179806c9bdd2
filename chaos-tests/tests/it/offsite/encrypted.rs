//! An encrypted cluster leaves no marker in any file. A plain one shows that the search works.

use std::fs;
use std::path::{Path, PathBuf};

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::markers::{self, FoundMarkers};
use super::{BackupSite, LIMIT, files_below};
use crate::failpoints::{SHORT_LOG, outgrow_short_log};

const SNAPSHOT_COMMANDS: usize = 100;

async fn start(flags: &str) -> BackupSite {
    let mut site = BackupSite { cluster: ManualCluster::new(8).await, first: 0 };
    site.configure();
    site.run(&format!("init --admin-password-file password{flags}"));
    snapshot_often(&site, 0);
    site.cluster.start(0).await;
    fs::write(site.path("sheet"), site.run("key export")).unwrap();
    site
}

fn snapshot_often(site: &BackupSite, node: usize) {
    let config = site.cluster.folder(node).join("skep.toml");
    let often = format!("[raft]\nsnapshot_commands = {SNAPSHOT_COMMANDS}\n{SHORT_LOG}");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("[raft]\n", &often)).unwrap();
}

fn search(site: &BackupSite, folders: &[&str]) -> FoundMarkers {
    FoundMarkers::below(&folders.iter().map(|name| site.path(name)).collect::<Vec<_>>())
}

fn files_of_kind(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = files_below(folder);
    files.retain(|file| file.extension().is_some_and(|found| found == extension));
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_encrypts_and_joiners_and_later_restores_inherit_that() {
    let mut site = start("").await;
    markers::write_all(&site).await;
    assert_eq!(site.json("status")["encrypted"], false);
    site.run("backup run to");
    search(&site, &["n1"]).assert_all(&[]);

    site.lose_everything();
    let restore = "restore-cluster --from to --sheet sheet --yes --encrypt";
    site.refuses(restore, "master.key shares a file system");
    assert!(!site.path("n2/master.key").exists());
    let keys = tempfile::tempdir_in("/dev/shm").unwrap();
    site.run(&format!("{restore} --set node.master_key_file={}/key", keys.path().display()));
    // A start accepts the key anywhere.
    site.run("key import --sheet sheet");
    site.cluster.start(1).await;
    site.run("backup fill to");
    markers::read_back(&site.cluster.client(1)).await;
    site.run("audit export audit.xlsx --days 1");
    site.resume();
    site.run("backup run to");
    let advice = site.json("status")["advice"].to_string();
    assert!(advice.contains("master.key shares a file system"), "{advice}");
    search(&site, &["n2", "to"]).assert_none();
    let joiner = site.configure();
    site.cluster.join(joiner, &site.run("join-token")).into_stdout().unwrap();
    assert!(!site.path("n3/node/tls/node.key.der").exists(), "the joiner's key is plain");
    site.cluster.start(joiner).await;
    assert_eq!(site.cluster.status(joiner).unwrap()["encrypted"], true);

    site.lose_everything();
    assert_eq!(site.json("restore-cluster --from to --sheet sheet --yes")["encrypted"], true);
    search(&site, &["n4"]).assert_none();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_marker_is_left_after_a_snapshot_a_repair_and_a_killed_backup() {
    if is_short_run("no_marker_is_left_after_a_snapshot_a_repair_and_a_killed_backup") {
        return;
    }
    let folders = ["n1", "n2", "n3", "rows", "to", "scratch"];
    let plain = live_through_faults("").await;
    let places = ["/log/", ".sst", "/search/", "n3/d1/segments/", "n3/node/", "/rows/"];
    search(&plain, &folders).assert_all(&places);
    search(&plain, &["to", "scratch"]).assert_none();
    drop(plain);

    let mut site = live_through_faults(" --encrypt --throwaway").await;
    search(&site, &folders).assert_none();
    for node in 0..3 {
        fs::remove_dir_all(site.cluster.folder(node).join("node")).unwrap();
        site.first = node;
        site.run("restore-cluster rows --prepare");
    }
    site.run("restore-cluster rows --yes");
    for node in [2, 0, 1] {
        site.cluster.start(node).await;
    }
    markers::read_back(&site.cluster.client(0)).await;
    search(&site, &folders).assert_none();
}

/// Returns three killed nodes. The third has caught up by a snapshot and by repairs.
async fn live_through_faults(flags: &str) -> BackupSite {
    let mut site = start(flags).await;
    site.add_nodes(2).await;
    site.cluster.stop(1);
    snapshot_often(&site, 1);
    site.cluster.start(1).await;
    site.await_status("three voters", |status| status["settled"] == true).await;
    site.cluster.stop(2);
    markers::write_all(&site).await;
    outgrow_short_log(&site.cluster.client(0)).await;
    for length in 0..3 * SNAPSHOT_COMMANDS {
        site.put("/common-files/busy", length).await;
    }
    site.cluster.start(2).await;
    site.await_status("the repairs", |status| status["settled"] == true).await;
    let returned = site.cluster.client(2);
    markers::read_back(&returned).await;
    assert!(returned.counter("skep_raft_snapshots_installed_total").await.unwrap() > 0);
    // The entries with the first markers have been purged.
    markers::write_inline(&returned).await;
    site.run("backup ./rows");

    let mut run = site.command("backup run to --limit 1KiB --scratch scratch").spawn().unwrap();
    let groups = files_of_kind(&site.path("rows"), "rows").len();
    wait_for("the rows in the scratch folder", LIMIT, async || {
        let found = files_of_kind(&site.path("scratch"), "rows");
        if found.len() == groups { Ok(()) } else { Err(format!("{found:?}")) }
    })
    .await;
    run.kill().unwrap();
    assert!(!run.wait().unwrap().success(), "the backup was killed");
    (0..3).for_each(|node| site.cluster.kill(node));
    site
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_search_index_is_rebuilt() {
    let mut site = start(" --encrypt --throwaway").await;
    markers::write_files(&site.cluster.client(0)).await;
    markers::read_back(&site.cluster.client(0)).await;
    let log = site.cluster.log_file(0);
    // The second place is the first byte after a file's prefix.
    for damaged_at in [None, Some(64), Some(20)] {
        site.cluster.kill(0);
        fs::write(&log, "").unwrap();
        for file in files_of_kind(&site.path("n1/node/search"), "store") {
            let mut bytes = fs::read(&file).unwrap();
            if let Some(byte) = damaged_at.and_then(|place: usize| bytes.get_mut(place)) {
                *byte ^= 1;
            }
            fs::write(file, bytes).unwrap();
        }
        site.cluster.start(0).await;
        markers::read_back(&site.cluster.client(0)).await;
        let log = fs::read_to_string(&log).unwrap();
        assert_eq!(log.contains(".store"), damaged_at.is_some(), "{log}");
    }
    search(&site, &["n1"]).assert_none();
}
