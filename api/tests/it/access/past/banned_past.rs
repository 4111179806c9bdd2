//! Tests that no past content is reused by a user who may not download it at that instant.

use serde_json::json;

use crate::access::{Office, now};
use crate::jobs::run;
use crate::sync::apps::store_picture;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_is_not_copied_from_a_time_when_its_folder_was_under_a_ban() {
    let office = Office::with(&["common-files/hr/f/pay.txt"]).await;
    let (bob, then) = (&office.bob, now());
    office.rule("download", "NodeMetaPath", "/hr/").await;
    office.destroy("common-files/hr/f/pay.txt").await;
    let past = format!("common-files@{then}/hr/f/pay.txt");
    office.play(bob, &format!("MOVE ~/hr/f ~/f 201\nCOPY {past} ~/copy.txt 403")).await;
    let copy = json!({"nodes": [past], "target": "common-files/copy.txt"});
    let job = json!({"JsonParameters": copy.to_string()});
    assert_eq!(office.node.rest(&bob.token, "PUT", "/a/jobs/user/copy", &job).await.status, 403);
    office.play(&office.ana, &format!("COPY {past} ~/copy.txt 201")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_lifts_no_ban_on_a_path_that_has_been_renamed() {
    let office = Office::with(&["common-files/hr/f/pay.txt"]).await;
    let cell = office.share(&["common-files/hr/f"], "rw").await;
    let (_jobs, bob, then) = (office.node.start_worker(), &office.bob, now());
    office.rule("download", "NodeMetaPath", "/hr/").await;
    office.destroy("common-files/hr/f/pay.txt").await;
    office.play(bob, "MOVE ~/hr ~/open 201").await;
    let restore = json!({"node": cell, "at": then});
    let task = run(&office.node, &bob.token, "restore-instant", &restore).await;
    assert_eq!(task["ErrorCode"], "forbidden", "{task}");
    office.play(bob, "GET ~/open/f/pay.txt 404").await;
    office.restore(&cell, &then, "Error").await;
    let confirmed = json!({"node": cell, "at": then, "intoShares": true});
    let task = run(&office.node, &office.ana.token, "restore-instant", &confirmed).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ban_on_downloads_leaves_only_the_first_page_of_a_scan() {
    let office = Office::with(&["common-files/hr"]).await;
    let scan = std::fs::read("ui/tests/documents/Scans.tiff").unwrap();
    office.node.dav("PUT", "/dav/common-files/hr/a.tiff", &[], scan).await;
    office.rule("download", "NodeMetaPath", "/hr/").await;
    for (page, status) in [(1, 200), (2, 403)] {
        let url = format!("/a/skep/thumbnail/common-files/hr/a.tiff?page={page}");
        assert_eq!(office.node.status_as(&office.bob, "GET", &url, json!(null)).await, status);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ban_on_some_downloads_covers_the_thumbnails_of_old_versions() {
    let office = Office::with(&["common-files/hr", "common-files/open"]).await;
    let node = &office.node;
    office.rule("download", "NodeMetaPath", "/hr/").await;
    for (path, status) in [("common-files/hr/a.png", 403), ("common-files/open/a.png", 200)] {
        store_picture(node, path).await;
        let old = office.dav(&office.ana, "GET", path, "").await.header("etag").replace('"', "");
        let past = path.replacen('/', &format!("@{}/", now()), 1);
        store_picture(node, path).await;
        let version = format!("{path}?versionId={old}");
        for (wanted, status) in [(path, 200), (version.as_str(), status), (past.as_str(), status)] {
            let url = format!("/a/skep/thumbnail/{wanted}");
            assert_eq!(
                node.status_as(&office.bob, "GET", &url, json!(null)).await,
                status,
                "{url}"
            );
        }
    }
    office.node.stop().await;
}
