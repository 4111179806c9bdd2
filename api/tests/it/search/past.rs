//! Tests searching at a past instant.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::harness::shortcuts::now;
use crate::people_fixtures::{Person, column};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_of_the_past_finds_the_names_that_the_caller_could_see() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let guest = node.external(&admin, "guest").await;
    node.mkdir("common-files/a").await;
    for name in ["a/R%C3%A9sum%C3%A9%20old.txt", "resume.pdf", "a/resume-binned", "a/other"] {
        node.write(&format!("common-files/{name}"), "resume").await;
    }
    node.dav("DELETE", "/dav/common-files/a/resume-binned", &[], "").await;
    let before_sharing = now();
    let roots = ["common-files/a", "common-files/resume.pdf"];
    let cell = node.create_cell(&admin.token, "A", &roots, &[(&guest.id, "r")]).await;
    node.write("common-files/resume-outside", "").await;
    let then = now();
    let to = [("destination", "/dav/common-files/a/renamed")];
    node.dav("MOVE", "/dav/common-files/a/R%C3%A9sum%C3%A9%20old.txt", &to, "").await;
    node.write("common-files/a/resume-new", "").await;

    let find = async |who: &Person, query: Value, at: &str| {
        let request = json!({"Query": query, "At": at});
        let answer = node.call_as(who, "POST", "/a/search/nodes", request).await;
        assert_eq!(answer["CutShort"], false);
        column(&answer["Results"], "/Path")
    };
    let words = json!({"FreeString": "RESU"});
    let shared = ["resume.pdf", "a/Résumé old.txt"].map(|name| format!("{}/{name}", cell.slug));
    assert_eq!(find(&guest, words.clone(), &then).await, shared);
    assert!(find(&guest, words.clone(), &before_sharing).await.is_empty());
    assert_eq!(find(&admin, words, &then).await.len(), 3, "each entry is found once");
    let pdf = json!({"Extension": "pdf", "PathPrefix": ["common-files"]});
    assert_eq!(find(&admin, pdf, &then).await, ["common-files/resume.pdf"]);
    let tagged = json!({"Query": {"Tags": "wax"}, "At": then});
    assert_eq!(node.status_as(&admin, "POST", "/a/search/nodes", tagged).await, 400);
    node.stop().await;
}
