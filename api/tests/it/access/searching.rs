//! Tests that hidden search matches do not crowd out the matches that a caller may see.

use serde_json::json;
use tempfile::TempDir;

use super::Office;
use crate::search::{find, while_indexing};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_hidden_matches_do_not_crowd_out_a_visible_one() {
    let (outside, inside) = ("common-files/pay.bin", "common-files/hr/open/pay.bin");
    let (office, folder) = (Office::with(&[outside, inside]).await, TempDir::new().unwrap());
    let Office { node, ana, bob, .. } = &office;
    for batch in 0..6 {
        let path = |number| format!("common-files/hr/pay {batch} {number}");
        let files: Vec<_> =
            (0..200).map(|n| json!({"Type": "PUT_FILE", "Path": path(n)})).collect();
        node.call_as(ana, "POST", "/a/tree/batch", json!({"Operations": files})).await;
    }
    let pay = json!({"FileName": "pay"});
    while_indexing(node, folder.path(), async {
        office.set(&bob.id, "write", "common-files/hr").await;
        office.set(&bob.id, "read", "common-files/hr/open").await;
        assert_eq!(find(node, &bob.token, pay.clone()).await, [inside, outside]);
        office.set(&bob.id, "deny", "common-files/hr").await;
        assert_eq!(find(node, &bob.token, pay.clone()).await, [outside]);
        office.expect(ana, "DELETE common-files/hr 204").await;
        assert_eq!(find(node, &ana.token, pay).await, [outside]);
    })
    .await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_those_who_may_download_a_text_get_its_passages_and_phrases() {
    let (office, folder) = (Office::with(&["common-files/a.bin"]).await, TempDir::new().unwrap());
    let Office { node, ana, bob, .. } = &office;
    node.write("common-files/pay.txt", "salary 91000").await;
    node.write("personal-files/hidden.txt", "salery").await;
    office.rule("download", "NodeMetaExtension", "txt").await;
    while_indexing(node, folder.path(), async {
        for query in ["\"salary 91000\"", "910", "salery"] {
            assert_eq!(find(node, &ana.token, json!({"Content": query})).await.len(), 1, "{query}");
            assert!(find(node, &bob.token, json!({"Content": query})).await.is_empty(), "{query}");
        }
        for (who, passage) in [(ana, json!(["", "salary", " 91000"])), (bob, json!([]))] {
            let asked = json!({"Query": {"Content": "salary"}, "WithPassages": true});
            let answer = node.call_as(who, "POST", "/a/search/nodes", asked).await;
            assert_eq!(answer["Passages"], json!([passage]));
        }
    })
    .await;
    let file = json!({"Path": "common-files/pay.txt"});
    assert_eq!(node.status_as(bob, "POST", "/a/skep/text", file).await, 403);
    office.node.stop().await;
}
