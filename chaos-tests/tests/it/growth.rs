//! Grows a populated cluster node by node. Files stay readable throughout, and each step increases
//! their redundancy. One node serves HTTPS.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use reqwest::Version;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::{INTERVAL, wait_for};

/// How long the cluster may take to adapt to a new node.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(120);

/// The index of the node that serves HTTPS.
const HTTPS: usize = 1;

/// Waits until all pools and all stored data use `code` and the repair queue is empty.
async fn settled(cluster: &ManualCluster, code: &str, voters: usize) {
    wait_for(&format!("everything in {code}"), FOLLOWED_WITHIN, async || {
        let status = cluster.status(0)?;
        let rows = |name: &str| status[name].as_array().cloned().unwrap_or_default();
        let follows =
            rows("pools").iter().all(|pool| pool["code"] == code && pool["incomplete"] == 0);
        let grown = rows("groups")
            .iter()
            .all(|group| group["voters"].as_array().is_some_and(|found| found.len() == voters));
        let stored = rows("datasources").iter().all(|row| row["available"] == true);
        match (status["repair_queue"].as_u64(), status["below_profile"].as_u64()) {
            (Some(0), Some(0)) if follows && grown && stored && status["settled"] == true => Ok(()),
            _still => Err(status.to_string()),
        }
    })
    .await;
    let status = cluster.status(0).unwrap();
    assert_eq!(status["nodes"].as_array().unwrap().len(), voters, "{status}");
    let warnings = status["warnings"].to_string();
    assert_eq!(
        warnings.contains("one copy"),
        voters == 1,
        "the one-copy warning must appear exactly when there is one node: {warnings}"
    );
    assert_eq!(
        warnings.contains("two voters"),
        voters == 2,
        "the two-voter warning must appear exactly when there are two nodes: {warnings}"
    );
}

/// Reads all files repeatedly until stopped. Returns the first failed or wrong read.
async fn read_until_stopped(
    oracle: Oracle,
    client: Client,
    ending: Arc<AtomicBool>,
) -> Option<String> {
    while !ending.load(Ordering::Relaxed) {
        if let Some(wrong) = oracle.first_mismatch(&client, Duration::ZERO).await {
            return Some(wrong.why);
        }
        tokio::time::sleep(INTERVAL).await;
    }
    None
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_stay_readable_while_nodes_join() {
    if is_short_run("files_stay_readable_while_nodes_join") {
        return;
    }
    let mut cluster = ManualCluster::new(3).await;
    let first = cluster.configure(false);
    cluster.init(first).into_stdout().unwrap();
    cluster.start(first).await;
    settled(&cluster, "1+0", 1).await;
    let mut oracle = Oracle::default();
    for (index, code, is_https) in [(HTTPS, "1+1", true), (2, "2+1", false)] {
        for _ in 0..10 {
            assert_eq!(
                oracle.put_next(&cluster.client(first), "/common-files").await,
                Outcome::Acknowledged
            );
        }
        let ending = Arc::new(AtomicBool::new(false));
        let reader = tokio::spawn(read_until_stopped(
            oracle.clone(),
            cluster.client(first),
            Arc::clone(&ending),
        ));
        let token = cluster.skep(first, &["join-token"]).into_stdout().unwrap().trim().to_owned();
        assert_eq!(cluster.configure(is_https), index);
        cluster.join(index, &token).into_stdout().unwrap();
        let again = cluster.configure_elsewhere(index);
        let refused = cluster.join_as(&again, &token);
        assert!(
            !refused.is_success && refused.err.contains("token"),
            "a join token is valid only once: {refused:?}"
        );
        cluster.start(index).await;
        settled(&cluster, code, index + 1).await;
        ending.store(true, Ordering::Relaxed);
        assert_eq!(
            reader.await.unwrap(),
            None,
            "every file could be read at any time while node {} joined",
            index + 1
        );
    }
    oracle.check(&cluster.client(2)).await;
    https_speaks_both_versions(&cluster, "/common-files/over-https.bin").await;
    // Files written while the first node was alone must now survive its loss.
    cluster.kill(first);
    oracle.check(&cluster.client(2)).await;
    assert_eq!(
        oracle.put_next(&cluster.client(2), "/common-files").await,
        Outcome::Acknowledged,
        "the remaining nodes must accept writes"
    );
}

/// Checks that the HTTPS port negotiates both HTTP/2 and HTTP/1.1, and rejects plain HTTP.
async fn https_speaks_both_versions(cluster: &ManualCluster, path: &str) {
    let bytes = random_bytes(9, 600_000);
    let newer = cluster.https(HTTPS, Version::HTTP_2);
    let older = cluster.https(HTTPS, Version::HTTP_11);
    let written = newer.send("PUT", &format!("/dav{path}"), bytes.clone()).await.unwrap();
    assert_eq!(
        (written.status.as_u16(), written.version),
        (201, Version::HTTP_2),
        "{}",
        written.text()
    );
    for client in [&newer, &older] {
        let read = client.get(&format!("/dav{path}")).await.unwrap();
        assert_eq!((read.status.as_u16(), read.version), (200, client.version()));
        assert_eq!(read.body, bytes);
        let listed = client.send("PROPFIND", "/dav/common-files/", Bytes::new()).await.unwrap();
        assert_eq!(listed.status.as_u16(), 207, "{}", listed.text());
        assert!(listed.text().contains("over-https.bin"), "{}", listed.text());
    }
    assert_eq!(
        cluster.client(2).get(path).await.unwrap(),
        Some(bytes),
        "through a node that speaks HTTP"
    );
    let plain = Client::new(&cluster.base(HTTPS).replace("https://", "http://"), "admin", "x")
        .open("/healthz")
        .await;
    assert!(plain.is_err(), "an HTTPS port must reject plain HTTP: {plain:?}");
}
