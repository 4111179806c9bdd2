//! Tests dates while a wrong clock has left the stamps of the system group an hour ahead.

use serde_json::json;
use skep_placement::ids::GroupId;

use super::Office;
use crate::harness::now_micros;
use crate::shares::{TestShare, link_request};

const FILE: &str = "common-files/a.txt";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_does_not_open_early() {
    let office = Office::with(&[FILE]).await;
    let Office { node, ana, .. } = &office;
    node.date_ahead(GroupId::SYSTEM).await;
    let now = now_micros() / 1_000_000;
    for (start, status) in [(now - 600, 200), (now + 600, 404)] {
        let mut wanted = link_request(FILE, &["Download"]);
        wanted["ShareLink"]["AccessStart"] = json!(start);
        let link = TestShare::of(&node.rest(&ana.token, "PUT", "/a/share/link", &wanted).await);
        assert_eq!(node.visit("GET", &link.url, &[], "").await.status, status);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_expires_without_a_write() {
    let mut office = Office::with(&[]).await;
    let node = &office.node;
    node.date_ahead(GroupId::SYSTEM).await;
    // The jump has ended the first session.
    office.admin.token = node.token().await;
    let stamp = || node.metadata.system_stale().stamp().expect("the state is readable");
    let lifetime = json!({"AutoRefresh": 1});
    let (brief, _id) = office.with_token(&office.ana, lifetime).await;
    let end = stamp() + 1_000_000;
    node.eventually("the token's end", async || node.metadata.next_system_stamp() > end).await;
    assert_eq!(office.dav(&brief, "PROPFIND", "common-files", "").await.status, 401);
    office.node.stop().await;
}
