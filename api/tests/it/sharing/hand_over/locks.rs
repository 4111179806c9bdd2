//! Locks during a hand-over, and the repetition of one that has failed.

use serde_json::json;

use super::fates::{CALL, hand_over};
use crate::people_fixtures::Person;
use crate::sharing::{Office, PLAN};

/// Takes a WebDAV lock, and returns its token.
pub(super) async fn lock(office: &Office, who: &Person, path: &str) -> String {
    let body = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    let bearer = format!("Bearer {}", who.token);
    let path = format!("/dav/{path}");
    let locked = office.node.visit("LOCK", &path, &[("authorization", &bearer)], body).await;
    assert_eq!(locked.status, 200, "{}", locked.text());
    locked.header("lock-token").to_owned()
}

async fn unlock(office: &Office, who: &Person, path: &str, token: &str) {
    let bearer = format!("Bearer {}", who.token);
    let headers = [("authorization", bearer.as_str()), ("lock-token", token)];
    let answer = office.node.visit("UNLOCK", &format!("/dav/{path}"), &headers, "").await;
    assert_eq!(answer.status, 204, "{}", answer.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_locks_of_the_leaver_are_broken() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let eva = office.node.person("eva").await;
    let cell = office.cell(&[(&eva.id, "rw")]).await;
    office.write("personal-files/own/note.txt", "mine").await;
    lock(&office, &office.ana, "personal-files/own").await;
    let shared = format!("{}/plan.txt", cell.slug);
    let token = lock(&office, &eva, &shared).await;
    let refused = office.send(&admin, "GET", &format!("{CALL}?heir=bob")).await;
    assert!(refused.text().contains("eva has locked plan.txt"), "{}", refused.text());
    assert_eq!(office.node.status_as(&admin, "POST", CALL, json!({"Heir": "bob"})).await, 423);
    unlock(&office, &eva, &shared, &token).await;
    lock(&office, &office.ana, PLAN).await;
    assert_eq!(hand_over(&office).await, ["Plans kept"]);
    assert_eq!(office.on_plan(&eva, "PUT", &cell).await, 204);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_that_has_failed_is_repeated_without_a_loss() {
    let office = Office::unspread().await;
    let admin = office.node.admin().await;
    let eva = office.node.person("eva").await;
    let cell = office.cell(&[(&eva.id, "r"), (&admin.id, "rw")]).await;
    office.link(PLAN, json!({"Label": "Public"})).await;
    let past =
        format!("/a/tree/stat/{}/plan.txt?at={}", cell.slug, crate::harness::shortcuts::now());
    // The caller's own lock is noticed only by the move.
    let shared = format!("{}/plan.txt", cell.slug);
    let token = lock(&office, &admin, &shared).await;
    let choice = json!({"Heir": "bob"});
    let failed = office.node.rest(&admin.token, "POST", CALL, &choice).await;
    assert!(failed.status == 423 && failed.text().contains("Public"), "{}", failed.text());
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 200);
    unlock(&office, &admin, &shared, &token).await;
    let done = office.administer("POST", CALL, choice).await;
    assert_eq!(done["Kept"][0]["Uuid"], cell.uuid);
    assert_eq!(done["Ended"][0]["Reason"], "link");
    assert!(hand_over(&office).await.is_empty());
    assert_eq!(office.send(&eva, "GET", &past).await.status, 200);
    office.close().await;
}
