//! Tests that a move neither loses nor uncovers entries that are restricted for the moving user.

use serde_json::json;

use super::Office;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_is_moved_only_if_its_copy_is_complete() {
    let office = Office::with(&["common-files/hr/pay.txt", "common-files/old/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    office.set(&bob.id, "deny", "common-files/hr").await;
    let cell = node.create_cell(&ana.token, "Old", &["common-files/old"], &[]).await.slug;
    office.play(ana, &format!("PUT {cell}/x x 201\nDELETE {cell}/x 204")).await;
    office.play(ana, "MOVE ~/hr/pay.txt ~/old/recycle_bin/pay.txt 201").await;
    let refused = office.dav(bob, "MOVE", "common-files/old", "personal-files/old").await;
    assert!(refused.status.is_client_error(), "{}", refused.text());
    office.expect(bob, "GET personal-files/old/a.txt 404").await;
    office.expect(ana, "GET common-files/old/recycle_bin/pay.txt 200").await;

    office.play(ana, "DELETE ~/old/recycle_bin 204").await;
    office.expect(bob, "MOVE common-files/old personal-files/old 201").await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restricted_move_catches_up_only_with_changes_that_it_can_see() {
    let office = Office::with(&["common-files/hr"]).await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    office.set(&bob.id, "deny", "common-files/hr").await;
    for (change, status) in [
        ("MOVE common-files/old/a.txt common-files/hr/a.txt 201", 409),
        ("PUT common-files/old/a.txt later 204", 201),
    ] {
        office.create(&["common-files/old/a.txt"]).await;
        let held = &node.chunks.held;
        held.send_replace(true);
        let meanwhile = async {
            node.eventually("a read", async || held.receiver_count() > 0).await;
            office.expect(ana, change).await;
            held.send_replace(false);
        };
        let moving = office.dav(bob, "MOVE", "common-files/old", "personal-files/old");
        let (moved, ()) = tokio::join!(moving, meanwhile);
        assert_eq!(moved.status, status, "{change}: {}", moved.text());
    }
    assert_eq!(office.dav(bob, "GET", "personal-files/old/a.txt", "").await.text(), "later");
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_may_not_be_downloaded_cannot_enter_a_shared_folder() {
    let files = ["common-files/a.txt", "common-files/team/old.txt", "common-files/plain/deep"];
    let office = Office::with(&files).await;
    office.share(&["common-files/team"], "r").await;
    office.create(&["common-files/his"]).await;
    for action in ["read", "write"] {
        office.set(&office.bob.id, action, "common-files/his").await;
    }
    office.rule_on("acl", "download", json!({})).await;
    let script = "MOVE ~/a.txt ~/team/a.txt 403
                  MOVE ~/a.txt ~/his/a.txt 403
                  MOVE ~/a.txt ~/plain/deep/a.txt 201
                  MOVE ~/plain ~/team/plain 403
                  DELETE ~/team/old.txt 204
                  MOVE ~/recycle_bin/old.txt ~/team/old.txt 403
                  MOVE ~/recycle_bin/old.txt ~/plain/old.txt 201";
    office.play(&office.bob, script).await;
    let batch = json!({"Operations": [
        {"Type": "MOVE", "Path": "common-files/team", "Target": "common-files/other"},
        {"Type": "MOVE", "Path": "common-files/plain", "Target": "common-files/other/plain"},
    ]});
    assert_eq!(office.node.status_as(&office.bob, "POST", "/a/tree/batch", batch).await, 403);
    let batch = json!({"Operations": [
        {"Type": "CREATE_FOLDER", "Path": "common-files/new"},
        {"Type": "MOVE", "Path": "common-files/plain", "Target": "common-files/new/plain"},
    ]});
    office.node.call_as(&office.bob, "POST", "/a/tree/batch", batch).await;
    office.node.stop().await;
}
