//! Tests the requests that mounted drives send on their way between workspaces.

use super::{Office, request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_folders_above_the_sync_address_lead_only_to_the_callers_files() {
    let office = Office::with(&[]).await;
    for (folder, member) in
        [("/remote.php", "dav"), ("/remote.php/dav", "files"), ("/remote.php/dav/files", "ana")]
    {
        for url in [folder.to_owned(), format!("{folder}/")] {
            let listed = office.node.send(request(&office.ana.token, "PROPFIND", &url, "")).await;
            let text = listed.text();
            let hrefs: Vec<&str> =
                text.split(['<', '>']).filter(|it| it.starts_with("/remote")).collect();
            assert_eq!(hrefs, [format!("{folder}/"), format!("{folder}/{member}/")], "{text}");
            assert_eq!(office.node.send(request("", "PROPFIND", &url, "")).await.status, 401);
        }
    }
    office.play_with("gvfs/1.50", "/remote.php", "DELETE dav/files 404\nPROPFIND dav/x 404").await;
    office
        .play_with("mirall/3.14.0", "/remote.php", "PROPFIND dav/files// 404\nPROPFIND / 404")
        .await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_out_of_a_cell_leaves_the_original_and_its_versions_in_the_bin() {
    let office = Office::with(&["common-files/c/a.txt", "common-files/c/d/b.txt"]).await;
    let _jobs = office.node.start_worker();
    let bob = &office.bob;
    office.play(&office.ana, "PUT ~/c/a.txt second 204").await;
    let id = office.id("common-files/c/a.txt").await;
    let cell = office.share(&["common-files/c"], "rw").await;
    let script = format!(
        "MOVE {cell}/a.txt ~/recycle_bin/a.txt 403
         MOVE {cell}/a.txt ~/a.txt 201
         MOVE {cell}/a.txt ~/again.txt 404
         MOVE {cell}/d personal-files/d 201
         GET personal-files/d/b.txt 200
         GET {cell}/d/b.txt 404"
    );
    office.play(bob, &script).await;
    assert_eq!(office.dav(bob, "GET", "common-files/a.txt", "").await.text(), "second");
    assert_eq!(office.versions("common-files/a.txt").await.len(), 1);
    assert_eq!(office.id("common-files/c/recycle_bin/a.txt").await, id);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_out_of_a_cell_lifts_no_restriction_and_fails_before_it_copies() {
    let files = ["common-files/c/d/e/pay.txt", "common-files/c/a.txt", "common-files/c/b.txt"];
    let office = Office::with(&files).await;
    let cell = office.share(&["common-files/c"], "rw").await;
    office.set(&office.node.person("eva").await.id, "deny", files[0]).await;
    office.play(&office.ana, "LOCK ~/c/a.txt 200").await;
    let script = format!(
        "MOVE {cell}/d/e/pay.txt ~/out 403
         MOVE {cell}/d ~/out 403
         MOVE {cell}/a.txt ~/out 423
         PROPFIND ~/out 404
         MOVE {cell}/b.txt ~/out 201"
    );
    office.play(&office.bob, &script).await;
    office.node.stop().await;
}
