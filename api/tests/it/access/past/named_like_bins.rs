//! Tests that only a real recycle bin is treated as one.

use serde_json::json;

use crate::access::{Office, now, request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_that_is_named_like_a_bin_is_copied_moved_zipped_and_shared() {
    let office = Office::with(&["common-files/app/recycle_bin/icon.svg"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    let script = format!(
        "COPY ~/app ~/a 201
        COPY ~@{}/app ~/b 201
        GET ~/b/recycle_bin/icon.svg 200
        COPY ~/a personal-files/c 201
        MOVE personal-files/c ~/d 201
        MOVE ~/d/recycle_bin ~/d/icons 201
        MOVE ~/d/icons/icon.svg ~/d/recycle_bin 201",
        now()
    );
    office.play(ana, &script).await;
    assert!(
        office.dav(ana, "PROPFIND", "common-files/app", "").await.text().contains("recycle_bin")
    );
    assert_eq!(office.served(&office.link("app/recycle_bin/icon.svg").await).await, "first");
    let zip = office
        .node
        .send(request(&ana.token, "GET", "/a/skep/archive?path=common-files/app", ""))
        .await
        .text();
    assert!(zip.contains("recycle_bin/icon.svg"), "{zip}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ordinary_folder_makes_way_for_the_bin_which_webdav_does_not_list() {
    let office =
        Office::with(&["common-files/recycle_bin/a.txt", "common-files/recycle_bin/b.txt"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    let script = "DELETE ~/recycle_bin/a.txt 204
        GET ~/recycle_bin/a.txt 200
        MOVE ~/recycle_bin%20(2) ~/mine 201
        GET ~/mine/b.txt 200
        PUT personal-files/own.txt x 201
        MOVE personal-files/own.txt ~/recycle_bin/own.txt 403";
    office.play(ana, script).await;
    assert!(!office.dav(ana, "PROPFIND", "common-files", "").await.text().contains("recycle_bin"));
    assert!(
        office.dav(ana, "PROPFIND", "common-files/recycle_bin", "").await.text().contains("a.txt")
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_error_about_a_quota_says_how_much_the_bin_takes() {
    let office = Office::with(&[]).await;
    let attributes = json!({"DEFAULT_RIGHTS": "rw", "QUOTA": "10"}).to_string();
    let body = json!({"RootNodes": {"1": {"Path": "pydiods1/small"}}, "Attributes": attributes});
    office.node.call_as(&office.admin, "PUT", "/a/workspace/small", body).await;
    office.play(&office.ana, "PUT small/a 1234567 201\nDELETE small/a 204").await;
    for size in [5, 100_000] {
        let said = office.dav(&office.ana, "PUT", "small/b", &"x".repeat(size)).await.text();
        assert!(said.contains("the recycle bin takes 7 bytes"), "{said}");
    }
    office.node.stop().await;
}
