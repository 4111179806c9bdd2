//! Tests the recycle bin and the versions of apps.

use std::time::UNIX_EPOCH;

use super::Phone;
use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_listing_of_the_bin_deletes_nothing_else() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    ana.expect(204, "PUT /a/skep/files/personal-files/d/e/f", "first").await;
    ana.expect(204, "DELETE ~/d/e", "").await;
    assert_eq!(ana.listed("^/trash", "trashbin-original-location").await, ["d/e"]);
    let item = format!("^/trash/{}", ana.listed("^/trash", "id").await[0]);
    assert_eq!(ana.listed(&item, "trashbin-original-location").await, ["d/e", "d/e/f"]);
    assert_eq!(ana.expect(200, &format!("GET {item}/f"), "").await.text(), "first");
    bob.expect(404, &format!("GET {item}/f"), "").await;
    ana.expect(400, &format!("MOVE {item} ~/elsewhere"), "").await;
    ana.expect(201, &format!("MOVE {item} ^/restore/e"), "").await;

    // Another item now has its name in the bin.
    ana.expect(204, "PUT /a/skep/files/personal-files/e/f", "second").await;
    ana.expect(204, "DELETE ~/e", "").await;
    for below in ["/f", ""] {
        ana.expect(404, &format!("DELETE {item}{below}"), "").await;
    }
    assert_eq!(ana.expect(200, "GET ~/d/e/f", "").await.text(), "first");
    ana.expect(204, &format!("DELETE {}", ana.listed("^/trash", "href").await[1]), "").await;
    assert!(ana.listed("^/trash", "id").await.is_empty());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emptying_the_bin_spares_what_colleagues_have_deleted() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    ana.expect(201, "MKCOL ~/plans", "").await;
    let members = [(bob.person.id.as_str(), "rw")];
    let cell = node.create_cell(&ana.person.token, "Work", &["personal-files/plans"], &members);
    let in_cell = format!("{}/c", cell.await.slug);
    for (phone, path) in [(&ana, "a"), (&bob, "common-files/b"), (&bob, in_cell.as_str())] {
        phone.expect(201, &format!("PUT ~/{path}"), "x").await;
        phone.expect(204, &format!("DELETE ~/{path}"), "").await;
    }
    assert_eq!(ana.expect(204, "DELETE ^/trash", "").await.header("x-skep-skipped"), "true");
    assert_eq!(ana.listed("^/trash", "trashbin-filename").await, ["b", "c"]);
    for item in &ana.listed("^/trash", "href").await[1..] {
        ana.expect(201, &format!("MOVE {item} ^/restore/x"), "").await;
    }
    ana.expect(200, "GET ~/plans/c", "").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_version_is_named_by_its_address_or_its_time() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    for (status, text) in [(201, "one"), (204, "two"), (204, "three")] {
        ana.expect(status, "PUT ~/f", text).await;
        node.skip_seconds(20).await;
    }
    let folder = format!("$/versions/{}", ana.property("f", "oc:fileid").await);
    Phone::of(&node, "bob").await.expect(404, &format!("PROPFIND {folder}"), "").await;
    let listed = ana.listed(&folder, "href").await;
    let [_itself, first, second] = &listed[..] else { panic!("{listed:?}") };
    assert_eq!(ana.expect(200, &format!("GET {second}"), "").await.text(), "two");
    let time = httpdate::parse_http_date(&ana.listed(second, "getlastmodified").await[0]).unwrap();
    let by_time = format!("{folder}/{}", time.duration_since(UNIX_EPOCH).unwrap().as_secs());
    for (version, text) in [(first, "one"), (&by_time, "two")] {
        ana.expect(201, &format!("MOVE {version} $/restore/target"), "").await;
        assert_eq!(ana.expect(200, "GET ~/f", "").await.text(), text);
    }
    ana.expect(405, &format!("DELETE {folder}"), "").await;
    ana.expect(204, &format!("DELETE {first}"), "").await;
    ana.expect(404, &format!("GET {first}"), "").await;
    node.stop().await;
}
