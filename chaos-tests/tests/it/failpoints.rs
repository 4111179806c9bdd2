//! Kills a node at every failpoint of the write path. An unreached failpoint fails the test.

use std::time::{Duration, Instant};

use reqwest::Method;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_long_run, skip};
use skep_chaos_tests::wait::wait_for;

use crate::collection::{start_with_short_retention, wait_until_no_shard_is_left};

/// How long a point may take to be reached.
const REACHED_WITHIN: Duration = Duration::from_secs(60);
/// How long a node that fell behind may take to get a snapshot, and the number of attempts to make
/// it need one.
const INSTALLED_WITHIN: Duration = Duration::from_secs(20);
const INSTALL_TRIES: u32 = 12;
/// The number of the log sync that fails. Startup needs fewer syncs than this.
const FAILING_SYNC: u32 = 60;
const VICTIM: usize = 1;
const MD5_OF_NOTHING: &str = "1B2M2Y8AsgTpgAmY7PhCfg==";
/// Small segments and frequent snapshots, so that rare events happen within seconds.
pub(crate) const SMALL: [(&str, &str); 4] = [
    ("SKEP_RAFT_SEGMENT_MIB", "1"),
    ("SKEP_RAFT_LOG_MIB_MAX", "4"),
    ("SKEP_RAFT_SNAPSHOT_MIB", "1"),
    ("SKEP_RAFT_SNAPSHOT_COMMANDS", "100"),
];
/// Enough batches to fill over half of the log's size limit. The leader then purges even the
/// entries that a lagging follower still needs.
const FALL_BEHIND: u32 = 18;
/// Points that take long to reach. The quick run keeps one of each of their two families.
const ONLY_IN_LONG_RUN: [&str; 3] = ["install-received", "install-after-pointer", "upload-opened"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn death_at_every_failpoint_loses_nothing() {
    let mut names = failpoints();
    if names.is_empty() {
        skip(
            "death_at_every_failpoint_loses_nothing",
            "the binary was built without the feature failpoints",
        );
        return;
    }
    names.retain(|name| !is_recovery_failpoint(name) && !crate::moving::is_step(name));
    names.retain(|name| !name.starts_with("home-"));
    names.retain(|name| !crate::self_repair::STEPS.contains(&name.as_str()));
    names.retain(|name| !name.starts_with("multipart-"));
    names.retain(|name| is_long_run() || !ONLY_IN_LONG_RUN.contains(&name.as_str()));
    // Test segment creation first: it happens on the first shard, then only once per gigabyte.
    names.sort_by_key(|name| name != "device-segment-creation");
    let mut environment = SMALL.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    environment.push(("SKEP_COLLECTION_ORPHAN_SECONDS".to_owned(), "15".to_owned()));
    let mut cluster =
        start_with_short_retention(ClusterOptions { environment, ..ClusterOptions::nodes(3) })
            .await;
    assert_eq!(cluster.client(0).make_folder("/common-files/all").await, Outcome::Acknowledged);
    let mut everything = Oracle::default();
    let mut oracle = Oracle::default();
    for name in names {
        let reached = die_at(&mut cluster, &mut oracle, &name).await;
        assert!(reached, "failpoint {name} was not reached");
        cluster.start_again(VICTIM).await;
        oracle.check(&cluster.client(VICTIM)).await;
        everything.absorb(oracle.take());
    }
    exit_on_failed_sync(&mut cluster, &mut oracle).await;
    everything.absorb(oracle.take());
    cluster.wait_repaired(0, Duration::from_secs(90)).await;
    for client in cluster.clients() {
        everything.check(&client).await;
    }
    // Any shard that outlives the files was orphaned by a crash, so the sweep must remove it.
    assert_eq!(cluster.client(0).delete("/common-files/all").await, Outcome::Acknowledged);
    wait_until_no_shard_is_left(&cluster).await;
}

/// Returns whether a failpoint belongs to recovery from a lost quorum.
pub(crate) fn is_recovery_failpoint(name: &str) -> bool {
    name.starts_with("recovery-") || name.starts_with("adoption-")
}

/// When a log sync fails, the node logs the reason and exits. Earlier acknowledged writes survive,
/// and no later write is acknowledged.
async fn exit_on_failed_sync(cluster: &mut Cluster, oracle: &mut Oracle) {
    cluster.kill(VICTIM);
    cluster.start_armed(VICTIM, &format!("log-fail-sync:{FAILING_SYNC}"));
    let victim = cluster.client(VICTIM);
    let (started, mut after) = (Instant::now(), 0);
    while !cluster.has_ended(VICTIM) {
        assert!(started.elapsed() < REACHED_WITHIN, "the node did not exit");
        let outcome = oracle.put_next_small(&victim, "/common-files/all").await;
        if cluster.logs().contains("a test has this sync fail") && outcome == Outcome::Acknowledged
        {
            after += 1;
        }
    }
    // One response may have been in flight when the log line was read.
    assert!(after <= 1, "{after} writes were acknowledged after the log failed");
    assert!(cluster.logs().contains("the node cannot continue"), "no exit reason was logged");
    cluster.start_again(VICTIM).await;
    oracle.check(&cluster.client(VICTIM)).await;
}

/// Starts the victim with the failpoint armed and triggers it. Returns false if the node survives.
async fn die_at(cluster: &mut Cluster, oracle: &mut Oracle, name: &str) -> bool {
    let is_install = name.starts_with("install-");
    let (tries, limit) =
        if is_install { (INSTALL_TRIES, INSTALLED_WITHIN) } else { (1, REACHED_WITHIN) };
    for _ in 0..tries {
        cluster.kill(VICTIM);
        if is_install {
            // The leader may still have the entries that the node needs. If so, the next attempt
            // lets the node fall behind again.
            fall_behind(cluster, oracle).await;
        }
        // Failpoints on the startup path fire immediately, so the node may never become ready.
        cluster.start_armed(VICTIM, &format!("{name}:1"));
        if reach(cluster, oracle, name, limit).await {
            return true;
        }
    }
    false
}

/// Writes until the entries that the dead node needs are purged, so that it requires a snapshot.
///
/// Either survivor may be the leader, so both must have built snapshots.
async fn fall_behind(cluster: &Cluster, oracle: &mut Oracle) {
    const BUILT: &str = "skep_raft_snapshots_built_total";
    let (client, other) = (cluster.client(0), cluster.client(2));
    let before = [client.counter(BUILT).await.unwrap(), other.counter(BUILT).await.unwrap()];
    wait_for("snapshots that the dead node lacks", REACHED_WITHIN, async || {
        for _ in 0..FALL_BEHIND {
            put_small(oracle, &client).await;
            pad_log(&client).await;
        }
        // The first snapshot may already have been in progress. The second covers all older
        // entries.
        let now = [client.counter(BUILT).await?, other.counter(BUILT).await?];
        match (now[0] - before[0]).min(now[1] - before[1]) {
            2.. => Ok(()),
            built => Err(format!("{built} snapshots")),
        }
    })
    .await;
}

/// Exercises all write paths until the armed node dies. Returns false if it survives.
async fn reach(cluster: &mut Cluster, oracle: &mut Oracle, name: &str, limit: Duration) -> bool {
    let started = Instant::now();
    let (steady, victim) = (cluster.client(0), cluster.client(VICTIM));
    let mut round = 0;
    while !cluster.has_ended(VICTIM) {
        if started.elapsed() > limit {
            return false;
        }
        round += 1;
        put_small(oracle, &steady).await;
        if name.starts_with("log-") || name.starts_with("snapshot-") {
            pad_log(&steady).await;
        }
        for (what, length) in [("copies", 50_000), ("coded", 400_000)] {
            let path = format!("/common-files/all/{name}-{round}-{what}.bin");
            let outcome = oracle.put(&steady, &path, length).await;
            assert!(
                !matches!(outcome, Outcome::Refused(status, _) if status.is_client_error()),
                "{name}: {outcome:?}"
            );
            // A checksum mismatch is detected after the shards are stored, so it exercises
            // deletion.
            let refused = steady
                .request(Method::PUT, "/dav/common-files/all/refused.bin")
                .header("Content-MD5", MD5_OF_NOTHING);
            let _refused_or_no_answer = refused.body(random_bytes(round, length)).send().await;
        }
        // Also write through the armed node. Registered uploads start at 64 MiB.
        let length = if name.starts_with("upload-") { 70 << 20 } else { 400_000 };
        oracle
            .put(&victim, &format!("/common-files/all/{name}-{round}-through-it.bin"), length)
            .await;
    }
    true
}

/// Adds 200 KB to the log, unless the cluster is unavailable.
pub(crate) async fn pad_log(client: &Client) {
    let outcome = client.pad_log().await;
    assert!(
        !matches!(outcome, Outcome::Refused(status, _) if status.is_client_error()),
        "{outcome:?}"
    );
}

/// The settings of a log that [`outgrow_short_log`] outgrows.
pub(crate) const SHORT_LOG: &str = "segment_mib = 1\nlog_mib_max = 6\n";

/// Writes more than half of such a log, so that a node that is down will need a snapshot.
pub(crate) async fn outgrow_short_log(client: &Client) {
    for _ in 0..FALL_BEHIND {
        assert_eq!(client.pad_log().await, Outcome::Acknowledged, "the log takes padding");
    }
}

async fn put_small(oracle: &mut Oracle, client: &Client) {
    let outcome = oracle.put_next_small(client, "/common-files/all").await;
    assert!(
        !matches!(outcome, Outcome::Refused(status, _) if status.is_client_error()),
        "{outcome:?}"
    );
}
