//! Tests the restore of a folder whose members have left the recycle bin before it.

use serde_json::json;

use crate::access::Office;

const RM_R: &str = "DELETE ~/d/e/f.txt 204\nDELETE ~/d/e 204\nDELETE ~/d 204";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_returns_with_its_link_in_any_order() {
    let office = Office::with(&["common-files/d/e/f.txt", "common-files/d/e/g.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/d/e").await;
    let link = node.create_link(&ana.token, "common-files/d", &["Download"]).await;
    let url = format!("{}/dav/e/f.txt", link.url);
    let id = office.id("common-files/d/e").await;
    for (deletions, order) in [
        (RM_R, "f.txt e d"),
        (RM_R, "f.txt d e"),
        (RM_R, "e f.txt d"),
        ("DELETE ~/d/e/f.txt 204\nDELETE ~/d 204", "f.txt d"),
    ] {
        office.play(ana, deletions).await;
        let mut is_open = false;
        for name in order.split(' ') {
            office.take_out(&format!("common-files/recycle_bin/{name}")).await;
            is_open |= name == "d";
            assert_eq!(node.visit("GET", &url, &[], "").await.status == 200, is_open, "{order}");
            office.play(bob, "GET ~/d/e/f.txt 404").await;
        }
        assert_eq!(office.id("common-files/d/e").await, id, "{order}");
        assert_eq!(office.names(ana, "common-files/d/e").await, ["f.txt", "g.txt"], "{order}");
        assert!(office.names(ana, "common-files/recycle_bin").await.is_empty(), "{order}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_restores_a_folder_after_its_file() {
    let office = Office::with(&["personal-files/c/d/e/f.txt"]).await;
    let id = office.id("personal-files/c/d").await;
    let cell = office.share(&["personal-files/c"], "rw").await;
    office.expect(&office.bob, &RM_R.replace('~', &cell)).await;
    let nodes = ["f.txt", "d"].map(|name| json!({"Path": format!("{cell}/recycle_bin/{name}")}));
    office.node.call_as(&office.bob, "POST", "/a/tree/restore", json!({"Nodes": nodes})).await;
    assert_eq!(office.id("personal-files/c/d").await, id);
    office.expect(&office.bob, &format!("GET {cell}/d/e/f.txt 200")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stand_in_with_anything_of_its_own_stays() {
    let office = Office::with(&["common-files/d/e/f.txt", "common-files/d/left.txt"]).await;
    let Office { node, ana, .. } = &office;
    office.play(ana, &format!("MOVE ~/d/left.txt ~/left.txt 201\n{RM_R}")).await;
    office.take_out("common-files/recycle_bin/f.txt").await;
    let folder = json!({"Nodes": [{"Path": "common-files/recycle_bin/d"}]});
    let restore = || node.status_as(ana, "POST", "/a/tree/restore", folder.clone());
    for script in ["PUT ~/d/e/x private 201", "MKCOL ~/d/e/x 201", "MOVE ~/left.txt ~/d/e/x 201"] {
        office.play(ana, script).await;
        assert_eq!(restore().await, 409, "{script}");
        office.destroy("common-files/d/e/x").await;
    }
    let link = node.create_link(&ana.token, "common-files/d", &["Download"]).await;
    assert_eq!(restore().await, 409, "it has a link");
    node.call_as(ana, "DELETE", &format!("/a/share/link/{}", link.uuid), json!(null)).await;
    office.classify("d", "kept").await;
    assert_eq!(restore().await, 409, "it has a note");
    office.node.stop().await;
}
