//! A bucket that fails for a while, and a cluster whose contents are not back yet.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use reqwest::Method;
use skep_chaos_tests::skipped::short_or_long;

use super::stand_in::BucketFault::{CutAnswer, Status};
use super::stand_in::{StandInBucket, TARGET};
use super::{BackupSite, contents};

const PUT_PACK: &str = "PUT /backups/packs";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_outlasts_errors_but_not_a_refused_pack() {
    let site = BackupSite::start().await;
    let bucket = StandInBucket::start(&site).await;
    site.put("/common-files/file", 300_000).await;
    bucket.lock().unwrap().faults.push_back((PUT_PACK, Status(403)));
    site.refuses(&format!("backup run {TARGET}"), "cannot write");
    site.refuses(&format!("backup verify {TARGET}"), "no complete backup");

    let outage = Duration::from_secs(short_or_long(0, 70));
    bucket.lock().unwrap().down_until = Some(Instant::now() + outage);
    bucket.lock().unwrap().faults.extend([
        ("GET", Status(503)),
        ("list-type", CutAnswer),
        (PUT_PACK, Status(429)),
        (PUT_PACK, CutAnswer),
        ("range:", CutAnswer),
    ]);
    site.run(&format!("backup run {TARGET}"));
    bucket.lock().unwrap().refuses_checksums = true;
    site.run(&format!("backup run {TARGET}"));
    site.run(&format!("backup extract {TARGET} common-files --to out"));
    site.assert_extracted("out/file", 300_000);
    assert!(bucket.lock().unwrap().faults.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn downloads_and_backups_wait_for_a_fill_that_reads_by_the_pack() {
    let mut site = BackupSite::start().await;
    let bucket = StandInBucket::start(&site).await;
    let paths: Vec<String> = (0..30).map(|number| format!("/common-files/{number}")).collect();
    // Pairs of files share a blob.
    let length = |number: usize| 5_000 + number / 2;
    join_all(paths.iter().enumerate().map(|(number, path)| site.put(path, length(number)))).await;
    site.put("/common-files/inline", 100).await;
    site.run(&format!("backup run {TARGET}"));
    site.lose_everything();
    site.run(&format!("restore-cluster --from {TARGET} --sheet sheet --yes"));
    site.cluster.start(site.first).await;

    let client = site.cluster.client(site.first);
    assert!(client.get("/common-files/inline").await.unwrap().unwrap() == contents(100));
    let early = client.request(Method::GET, "/dav/common-files/0").send().await.unwrap();
    assert_eq!(early.status(), 503);
    assert!(!site.run("status --json").contains("worker resume"));
    assert!(early.text().await.unwrap().contains("being restored"));
    // A job that retried would still be running when this request gives up.
    let moved = client.request(Method::from_bytes(b"MOVE").unwrap(), "/dav/common-files/0");
    let moved = moved.header("Destination", "/dav/personal-files/0");
    let moved = moved.timeout(Duration::from_secs(50)).send().await.unwrap();
    assert_eq!(moved.status(), 503);
    assert!(moved.text().await.unwrap().contains("being restored"));
    bucket.lock().unwrap().requests = 0;
    site.refuses(&format!("backup run {TARGET}"), "the restore is unfinished");
    site.refuses(&format!("backup schedule {TARGET}"), "the restore is unfinished");
    assert_eq!(bucket.lock().unwrap().requests, 0);

    assert_eq!(site.json("backup fill --accept-loss")["missing_chunks"], 30);
    assert!(!site.run("status --json").contains("the restore is unfinished"));
    assert_eq!(site.json(&format!("backup fill {TARGET}"))["restored_chunks"], 30);
    // The label, three listings, two indexes, and the pack.
    assert_eq!(bucket.lock().unwrap().requests, 7);
    for (number, path) in paths.iter().enumerate() {
        assert!(client.get(path).await.unwrap().unwrap() == contents(length(number)), "{path}");
    }
}
