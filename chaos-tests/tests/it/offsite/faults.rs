//! A target in a folder that is damaged or full, and runs that are killed or overtaken.

use std::fs;
use std::process::Child;

use rustix::process::Signal;
use skep_chaos_tests::power::{Disk, is_skipped};
use skep_chaos_tests::processes::signal;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, contents, files_below};

const METRIC: &str = "skep_backup_last_success_timestamp_seconds";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_target_and_the_sheet_bring_everything_back() {
    let mut site = BackupSite::start().await;
    site.put("/common-files/small", 100).await;
    site.put("/common-files/large", 5_000_000).await;
    site.refuses("backup run unmounted/to", "not a backup target");
    site.refuses("backup s3://bucket/to", "use `skep backup run`");
    assert!(site.run("backup ./metadata").contains("lacks all files above"));
    site.refuses("backup run n1", "holds other files");
    site.run("backup schedule to --every 1h");
    // Not even root can write there.
    site.refuses("backup schedule other --new --scratch /proc/sys", "ReadWritePaths");
    site.await_status("a backup", |status| status["backup"]["last_success_at"].is_u64()).await;
    site.put("/common-files/large", 300_000).await;
    assert_eq!(site.json("backup run to")["copied_chunks"], 1);
    assert!(site.cluster.client(0).counter(METRIC).await.unwrap() > 0);
    for file in files_below(&site.path("to")) {
        assert!(!fs::read(file).unwrap().windows(12).any(|it| it == b"common-files"));
    }
    damage_is_found_and_mended(&site);

    site.lose_everything();
    site.cluster.init(site.first).into_stdout().unwrap();
    site.refuses("backup list to", "does not open this target");
    site.refuses("restore-cluster --from to --sheet sheet --yes", "already belongs");
    site.lose_everything();
    site.run("backup extract to common-files --to out --versions --sheet sheet");
    site.assert_extracted("out/small", 100);
    site.assert_extracted("out/large", 300_000);
    site.assert_extracted("out/large.~1~", 5_000_000);
    site.refuses("backup extract to --to out --sheet sheet", "is not empty");
    site.run("restore-cluster --from to --sheet sheet --yes");
    site.refuses("restore-cluster --from to --sheet sheet --new-key --yes", "an earlier restore");
    an_interrupted_restore_must_be_repeated(&site);
    site.cluster.start(site.first).await;
    assert!(site.run("status --json").contains("the restore is unfinished"));
    assert!(site.json("backup status")["schedule"].is_null());
    damage_fails_a_fill_that_can_be_repeated(&site);
    let restored = site.cluster.client(site.first).get("/common-files/large").await;
    assert!(restored.unwrap().unwrap() == contents(300_000), "the restored file differs");
    site.resume();
    assert!(!site.run("status --json").contains("paused workers"));
    site.run("debug check");
}

fn an_interrupted_restore_must_be_repeated(site: &BackupSite) {
    let restore = "restore-cluster --from to --sheet sheet --yes";
    // A file in place of its scratch folder stops the restore after it has written the identity.
    let obstacle = site.cluster.folder(site.first).join("node/restoring");
    fs::write(&obstacle, "").unwrap();
    site.refuses(restore, "restoring");
    site.refuses("node", "repeat `skep restore-cluster --from`");
    fs::remove_file(obstacle).unwrap();
    site.run(restore);
}

fn damage_fails_a_fill_that_can_be_repeated(site: &BackupSite) {
    let pack = files_below(&site.path("to/packs")).pop().unwrap();
    let intact = fs::read(&pack).unwrap();
    let mut damaged = intact.clone();
    damaged[100_000] ^= 1;
    fs::write(&pack, damaged).unwrap();
    site.refuses("backup fill to", "1 chunks are damaged or missing in the target");
    site.refuses("backup fill to", "`skep purge`. Before you delete anything, end the restore");
    assert!(site.run("status --json").contains("the restore is unfinished"));
    fs::write(&pack, intact).unwrap();
    assert_eq!(site.json("backup fill to")["restored_chunks"], 1);
}

fn damage_is_found_and_mended(site: &BackupSite) {
    let pack = files_below(&site.path("to/packs")).pop().unwrap();
    let mut bytes = fs::read(&pack).unwrap();
    fs::remove_file(&pack).unwrap();
    site.refuses("backup verify to --sample 0", "2 of 2 backups are damaged");
    bytes[100_000] ^= 1;
    fs::write(&pack, bytes).unwrap();
    site.refuses("backup verify to", "1 chunks are damaged");
    site.refuses("backup extract to --to partly --versions", "1 files were left out");
    site.refuses("backup prune to --keep-last 1 --yes", "nothing was removed");
    site.run("backup run to");
    site.run("backup verify to");
    let pruned = site.json("backup prune to --keep-last 1 --yes");
    assert_eq!(pruned["removed"].as_array().unwrap().len(), 2);
    assert!(!pack.exists());
}

/// Starts a slow run, and returns when it has stored a pack of metadata and one of chunks.
async fn begin_run(site: &BackupSite) -> Child {
    let packs = || {
        let files = files_below(&site.path("to/packs"));
        files.iter().filter(|file| !file.to_string_lossy().contains('#')).count()
    };
    let before = packs();
    let run = site.command("backup run to --limit 8MiB --json").spawn().unwrap();
    let stored = async || if packs() >= before + 2 { Ok(()) } else { Err("too few".to_owned()) };
    wait_for("two packs", LIMIT, stored).await;
    run
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_run_is_continued_and_outlasts_a_purge() {
    if is_short_run("a_killed_run_is_continued_and_outlasts_a_purge") {
        return;
    }
    let site = BackupSite::start().await;
    site.run("datasource set pydiods1 --history 1s --policy none --yes");
    site.run("workspace set common-files --skip-recycle true");
    site.put("/common-files/kept", 300_000).await;
    site.put("/common-files/doomed", 80_000_000).await;
    let mut killed = begin_run(&site).await;
    killed.kill().unwrap();
    killed.wait().unwrap();
    site.refuses("backup verify to", "no complete backup");
    site.refuses("backup prune to --yes", "is using the target");

    let mut run = begin_run(&site).await;
    let pid = i32::try_from(run.id()).unwrap();
    signal(pid, Signal::STOP);
    site.cluster.client(0).delete("/common-files/doomed").await;
    site.await_status("the file to go", |status| status["datasources"][0]["chunks"] == 1).await;
    signal(pid, Signal::CONT);
    assert!(run.wait().unwrap().success());
    assert!(site.json("backup list to")[0]["copied_bytes"].as_u64().unwrap() < 70_000_000);
    site.run("backup extract to common-files/doomed --to old");
    site.assert_extracted("old/doomed", 80_000_000);
    site.await_status("the hold to end", |status| status["awaiting_collection_bytes"] == 0).await;

    site.run("backup run to");
    site.run("backup unlock to");
    site.run("backup prune to --keep-last 1 --yes");
    assert!(site.json("backup verify to")["stored_bytes"].as_u64().unwrap() < 1_000_000);
    assert!(site.json("backup verify to --sample 1")["read_bytes"].as_u64() > Some(0));
    assert!(site.run("backup verify to --sample 1").contains("only a sample"));
    site.refuses("backup extract to common-files/doomed --to new", "with --backup");
    site.refuses("backup extract to doomed --to new", "a path begins with");
    site.run("backup extract to common-files --to new");
    site.assert_extracted("new/kept", 300_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_target_keeps_its_backups() {
    let name = "a_full_target_keeps_its_backups";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let site = BackupSite::start().await;
    let disk = Disk::create(site.cluster.root(), "small", 48).unwrap();
    std::os::unix::fs::symlink(disk.folder(), site.path("to")).unwrap();
    site.put("/common-files/first", 300_000).await;
    site.run("backup run to");
    site.put("/common-files/second", 60_000_000).await;
    site.run("backup schedule to");
    site.await_status("a warning", |it| it["warnings"].to_string().contains("No space left")).await;
    assert!(site.json("backup prune to --yes")["freed_bytes"].as_u64().unwrap() > 16_000_000);
    site.run("backup extract to common-files --to out");
    site.assert_extracted("out/first", 300_000);
}
