//! A wrong clock destroys no history, deleted files free their space, and a freeze binds operators.

use std::path::Path;
use std::time::{Duration, SystemTime};

use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::skip;
use skep_chaos_tests::wait::wait_for;

use crate::full::delete_permanently;

const LIMIT: Duration = Duration::from_secs(60);
const SWEEP_OFTEN: (&str, &str) = ("SKEP_RAFT_PRUNE_SECONDS", "1");

async fn restart(cluster: &mut Cluster, environment: &[(&str, &str)]) {
    cluster.stop(0).await;
    cluster.set_environment(environment);
    cluster.start_again(0).await;
}

fn skep(cluster: &Cluster, line: &str) -> Result<String, String> {
    cluster.skep(0, &line.split(' ').collect::<Vec<_>>()).into_stdout()
}

async fn put(cluster: &Cluster, path: &str, length: usize) {
    assert_eq!(cluster.client(0).put(path, vec![7; length].into()).await, Outcome::Acknowledged);
}

/// Returns the present instant as clients write it.
pub(crate) fn now() -> String {
    format!("{:.6}", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64())
}

/// Waits until a counter of the first datasource has a value, and returns the status.
async fn wait_for_counter(cluster: &Cluster, name: &str, value: u64) -> Value {
    wait_for(name, LIMIT, async || {
        let status = cluster.status(0)?;
        let row = &status["datasources"][0];
        if row["available"] == true && row[name] == value {
            Ok(status)
        } else {
            Err(row.to_string())
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_with_the_clock_far_ahead_loses_nothing() {
    let library =
        format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    if !Path::new(&library).exists() {
        return skip("a_start_with_the_clock_far_ahead_loses_nothing", "libfaketime is missing");
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    skep(&cluster, "datasource set pydiods1 --policy default-policy --recycle-after 30d --yes")
        .unwrap();
    put(&cluster, "/common-files/a", 1).await;
    let first = now();
    for (path, length) in [("/common-files/a", 2), ("/common-files/a", 3), ("/common-files/b", 4)] {
        put(&cluster, path, length).await;
    }
    assert_eq!(cluster.client(0).delete("/common-files/b").await, Outcome::Acknowledged);
    let wrong = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", "+60d"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("FAKETIME_FORCE_MONOTONIC_FIX", "0"),
        SWEEP_OFTEN,
    ];
    restart(&mut cluster, &wrong).await;
    // A sweep first copies the quota, so the second change shows that a whole sweep has run.
    for (quota, is_refused) in [("1", true), ("1000", false)] {
        skep(&cluster, &format!("datasource set pydiods1 --quota-entries {quota}")).unwrap();
        wait_for("a sweep", LIMIT, async || {
            let made = cluster.client(0).make_folder(&format!("/common-files/{}", now())).await;
            let is_done = matches!(made, Outcome::Refused(..)) == is_refused;
            if is_done { Ok(()) } else { Err(format!("{made:?}")) }
        })
        .await;
    }
    restart(&mut cluster, &[]).await;
    wait_for_counter(&cluster, "versions", 4).await;
    assert!(cluster.client(0).get("/common-files/recycle_bin/b").await.unwrap().is_some());
    let refused = skep(&cluster, &format!("restore common-files/a --at {}", now())).unwrap_err();
    assert!(refused.contains("wrong clock"), "{refused}");
    skep(&cluster, &format!("restore common-files/a --at {first}")).unwrap();
    assert_eq!(cluster.client(0).get("/common-files/a").await.unwrap().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_files_expire_by_default_and_the_status_shows_those_that_do_not() {
    let environment = vec![(SWEEP_OFTEN.0.to_owned(), SWEEP_OFTEN.1.to_owned())];
    let cluster = Cluster::start(ClusterOptions { environment, ..ClusterOptions::nodes(1) }).await;
    skep(&cluster, "datasource set pydiods1 --history 1s --yes").unwrap();
    for path in ["/common-files/live", "/common-files/live", "/common-files/a", "/common-files/b"] {
        put(&cluster, path, 10_000).await;
    }
    delete_permanently(&cluster.client(0), "common-files/a").await;
    wait_for_counter(&cluster, "versions", 3).await;

    skep(&cluster, "datasource set pydiods1 --policy keep-all").unwrap();
    delete_permanently(&cluster.client(0), "common-files/b").await;
    let status = wait_for_counter(&cluster, "expired_bytes", 10_000).await;
    let advised = "datasource set pydiods1 --policy keep-until-deleted --yes";
    assert!(status["advice"].to_string().contains(advised), "{}", status["advice"]);
    skep(&cluster, advised).unwrap();
    wait_for_counter(&cluster, "versions", 2).await;

    skep(&cluster, "worker pause collection").unwrap();
    assert!(!skep(&cluster, "purge --yes").unwrap().contains("awaiting collection"));
    skep(&cluster, "worker resume collection").unwrap();
    skep(&cluster, "purge --older-than 1h --yes").unwrap();
    assert!(skep(&cluster, "purge").unwrap().contains("19.5 KiB awaiting collection"));
    wait_for("the end of the grace period", LIMIT, async || {
        let printed = skep(&cluster, "purge --yes")?;
        if printed.contains("awaiting collection") { Err(printed) } else { Ok(()) }
    })
    .await;
    assert!(cluster.client(0).get("/common-files/live").await.unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keeping_less_must_be_confirmed() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let set = |flags: &str| skep(&cluster, &format!("datasource set pydiods1 {flags}"));
    for (less, loss) in [
        ("--history 6d", "history beyond 6d, which now reaches back 7d"),
        ("--recycle-after 60d", "recycle bin for 60d"),
        ("--recycle-after 59d --history 30d", "recycle bin for 59d"),
        ("--history 8d --quota 1TiB", "history beyond 8d"),
        ("--recycle-bytes 2GiB", "exceeds 2"),
        ("--recycle-bytes 1GiB", "exceeds 1"),
        ("--policy none", "policy none"),
        ("--policy keep-until-deleted", "policy keep-until-deleted"),
    ] {
        let before = skep(&cluster, "datasource list");
        let refusal = set(less).unwrap_err();
        assert!(refusal.contains(loss) && refusal.contains("--yes"), "{refusal}");
        assert!(set(&format!("{less} --dry-run")).unwrap().contains(loss), "{less}");
        assert_eq!(skep(&cluster, "datasource list"), before, "{less}");
        set(&format!("{less} --yes")).unwrap();
        assert_ne!(skep(&cluster, "datasource list"), before, "{less}");
        set(less).expect("a repetition loses nothing");
    }
    let before = skep(&cluster, "datasource list");
    let more = "--history 9d --recycle-after none --recycle-bytes 3GiB --policy keep-all";
    set(&format!("{more} --dry-run")).unwrap();
    assert_eq!(skep(&cluster, "datasource list"), before);
    set(more).unwrap();
    assert_ne!(skep(&cluster, "datasource list"), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_freeze_refuses_restores_and_purges() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    put(&cluster, "/common-files/a", 1).await;
    let restore = format!("restore common-files/a --at {}", now());
    put(&cluster, "/common-files/a", 2).await;
    put(&cluster, "/common-files/b", 3).await;
    delete_permanently(&cluster.client(0), "common-files/b").await;
    skep(&cluster, "datasource freeze pydiods1").unwrap();
    for line in [restore.as_str(), "purge --yes"] {
        assert!(skep(&cluster, line).unwrap_err().contains("frozen"), "{line}");
    }
    skep(&cluster, &format!("{restore} --even-if-frozen")).unwrap();
    assert_eq!(cluster.client(0).get("/common-files/a").await.unwrap().unwrap().len(), 1);
    skep(&cluster, "datasource freeze pydiods1 --undo").unwrap();
    put(&cluster, "/common-files/a", 4).await;
    assert!(skep(&cluster, "purge pydiods1 misspelt --yes").is_err());
    for (line, left) in [("purge", 3), ("purge --older-than 1h --yes", 3), ("purge --yes", 0)] {
        skep(&cluster, line).unwrap();
        wait_for_counter(&cluster, "deleted_bytes", left).await;
    }
}
