//! A machine with a wrong clock, and a target on the node's own device.

use std::process::Command;

use skep_chaos_tests::skipped::skip;

use super::BackupSite;

const DAY_SECONDS: u64 = 86_400;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_clock_changes_neither_the_order_nor_the_schedule() {
    let probe = Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output();
    let Some(probe) = probe.ok().filter(|probe| probe.status.success()) else {
        return skip("a_wrong_clock_changes_neither_the_order_nor_the_schedule", "no faketime");
    };
    let library = String::from_utf8(probe.stdout).unwrap();
    let site = BackupSite::start().await;
    let run_ahead = |line| {
        let mut command = site.command(line);
        command.env("LD_PRELOAD", library.trim()).env("FAKETIME", "+20d");
        let ended = command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").output().unwrap();
        assert!(ended.status.success(), "{line}: {ended:?}");
    };
    site.put("/common-files/file", 100).await;
    run_ahead("backup run to");
    site.put("/common-files/file", 200).await;
    let newer = site.json("backup run to");
    let now = newer["made_at"].as_u64().unwrap();
    assert!(site.json("backup list to")[0]["made_at"].as_u64().unwrap() <= now);
    assert_eq!(site.json("backup prune to --keep-last 1 --yes")["kept"][0], newer["id"]);
    site.run("backup extract to common-files --to out");
    site.assert_extracted("out/file", 200);
    run_ahead("backup schedule to --every 1h");
    let next_at = site.json("backup status")["schedule"]["next_at"].as_u64().unwrap();
    assert!(next_at < now + DAY_SECONDS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_on_the_nodes_own_device_does_not_count() {
    let site = BackupSite::start().await;
    site.put("/common-files/file", 10_000).await;
    let ended = site.command("backup run n1/d1/to").output().unwrap();
    let notes = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success() && notes.contains("does not count"), "{ended:?}");
    site.run("backup schedule n1/d1/to");
    site.await_status("a warning", |it| it["warnings"].to_string().contains("not count")).await;
    assert!(site.json("backup status")["last_success_at"].is_null());
}
