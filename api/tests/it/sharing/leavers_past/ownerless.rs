//! The homes that deleted users leave behind.

use serde_json::{Value, json};

use super::{HOME, Office, PLAN, PLANS, restore};

const HOMES: &str = "/a/skep/ownerless-homes";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_names_the_home_and_a_hand_over_takes_its_id() {
    for office in [Office::unspread().await, Office::spread().await] {
        let worker = office.node.start_worker();
        let id = &office.ana.id;
        assert_eq!(office.administer("GET", HOMES, Value::Null).await["Homes"], json!([]));
        assert_eq!(office.bequeath(id, "bob").await, 404, "the user still exists");
        let deleted = office.administer("DELETE", "/a/user/ana", Value::Null).await;
        let homes = json!([{"Uuid": id, "Workspace": HOME, "Files": 1, "Folders": 1, "Bytes": 8}]);
        assert_eq!(deleted["Homes"], homes);
        let preview = format!("/a/skep/user/{id}/hand-over?heir=bob");
        assert_eq!(office.administer("GET", &preview, Value::Null).await["Success"], true);
        assert_eq!(office.administer("GET", HOMES, Value::Null).await["Homes"], homes);
        for _ in 0..2 {
            assert_eq!(office.bequeath(id, "bob").await, 200);
        }
        office.node.person("eva").await;
        assert_eq!(office.bequeath(id, "eva").await, 404, "another heir has the files");
        assert!(
            office.has_plan(&office.bob, &format!("{HOME}/Files of {id}/plans/plan.txt")).await
        );
        assert_eq!(office.administer("GET", HOMES, Value::Null).await["Homes"], json!([]));
        worker.stop().await;
        office.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_user_is_restored_by_id_and_not_by_a_reused_login() {
    let office = Office::unspread().await;
    let point = office.last_day().await;
    let deleted = office.administer("DELETE", "/a/user/ana", Value::Null).await;
    assert_eq!(deleted["Homes"], json!([]));
    office.node.person("ana").await;
    assert!(restore(&office.node, HOME, "ana", point).await.is_err());
    restore(&office.node, HOME, deleted["Uuid"].as_str().unwrap(), point).await.unwrap();
    assert_eq!(office.administer("GET", HOMES, Value::Null).await["Homes"][0]["Files"], 1);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_by_id_does_not_reopen_what_the_heir_gave_away() {
    let office = Office::unspread().await;
    let bob = &office.bob;
    let link = office.link(PLAN, json!({})).await;
    office.send(bob, "MKCOL", "/dav/personal-files/in").await;
    let members = [(office.ana.id.as_str(), "rw")];
    let inbox = office.node.create_cell(&bob.token, "In", &["personal-files/in"], &members).await;
    office.move_as(&office.ana, PLANS, &format!("{}/plans", inbox.slug)).await;
    office.administer("DELETE", "/a/user/bob?shares=end", Value::Null).await;
    assert_eq!(office.bequeath(&bob.id, "ana").await, 200);
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.close().await;
}
