//! Tests the filter by author, and the counts by tag and by author.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_are_filtered_by_their_last_author_and_counted_by_tag() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let [a, b, private] = ["common-files/a.txt", "common-files/b.txt", "personal-files/c.txt"];
    for (path, tags) in [(a, "wax, urgent"), (b, "wax"), (private, "secret")] {
        node.write(path, "first").await;
        let note = json!({"Namespace": "usermeta-tags", "JsonMeta": json!(tags).to_string()});
        node.call_as(&admin, "POST", &format!("/a/meta/set/{path}"), json!({"Metadatas": [note]}))
            .await;
    }
    let by = async |login: &str| find(&node, &bob.token, json!({"Author": login})).await;
    while_indexing(&node, folder.path(), async {
        assert_eq!(by("admin").await, [b, a]);
        let saved = node.rest(&bob.token, "PUT", &format!("/dav/{a}"), &json!("second")).await;
        assert_eq!(saved.status, 204);
        assert_eq!([by("admin").await, by("bob").await], [[b], [a]]);
        assert!(by("nobody").await.is_empty());
        let unknown = json!({"Query": {"Author": "nobody"}});
        assert_eq!(node.call_as(&bob, "POST", "/a/search/nodes", unknown).await["Datasources"], 2);

        let counting = json!({"Query": {"Extension": "txt"}, "WithCounts": true});
        let answer = node.call_as(&bob, "POST", "/a/search/nodes", counting).await;
        let counted = |facet: &str| -> Value {
            let rows = answer["Counts"][facet].as_array().expect("counts are a list").iter();
            rows.map(|row| (row["Value"].as_str().unwrap_or(""), row["Count"].clone())).collect()
        };
        assert_eq!(counted("Tags"), json!({"wax": 2, "urgent": 1}));
        assert_eq!(counted("Authors"), json!({"admin": 1, "bob": 1}));
        assert_eq!((&answer["Datasources"], &answer["Silent"]), (&json!(2), &json!([])));
    })
    .await;
    node.stop().await;
}
