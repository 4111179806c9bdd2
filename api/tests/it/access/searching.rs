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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_the_order_nor_the_insides_of_words_spell_out_a_text() {
    let (office, folder) = (Office::with(&["common-files/hr"]).await, TempDir::new().unwrap());
    let Office { node, ana, bob, .. } = &office;
    let (older, newer) = ("common-files/hr/a.txt", "common-files/hr/b.txt");
    node.write(older, "code 17-42 of the nightwatch").await;
    node.write(newer, "code 42-17").await;
    office.rule("download", "NodeMetaExtension", "txt").await;
    while_indexing(node, folder.path(), async {
        let value = json!({"FreeString": "17-42"});
        assert_eq!(find(node, &ana.token, value.clone()).await, [older, newer]);
        assert_eq!(find(node, &bob.token, value.clone()).await, [newer, older]);
        let first = json!({"Query": value, "Size": 1});
        let answer = node.call_as(bob, "POST", "/a/search/nodes", first).await;
        assert_eq!(answer["Results"][0]["Path"], newer);
        for query in ["watch", "hr watch"] {
            assert_eq!(find(node, &ana.token, json!({"FreeString": query})).await, [older]);
            assert!(find(node, &bob.token, json!({"FreeString": query})).await.is_empty());
        }
        assert_eq!(find(node, &bob.token, json!({"FreeString": "hr nightwatch"})).await, [older]);
    })
    .await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_name_of_a_hidden_folder_changes_no_result() {
    let (layoffs, folder) = ("common-files/merger/layoffs", TempDir::new().unwrap());
    let office = Office::with(&[layoffs]).await;
    let Office { node, ana, bob, .. } = &office;
    node.write(&format!("{layoffs}/a-plan.txt"), "").await;
    node.write(&format!("{layoffs}/b-plan.txt"), "layoffs").await;
    node.write("common-files/c.txt", "plan layoffs").await;
    let cell = office.share(&[layoffs], "r").await;
    office.set(&bob.id, "write", "common-files/merger").await;
    while_indexing(node, folder.path(), async {
        let words =
            async |token: &str, words: &str| find(node, token, json!({"FreeString": words})).await;
        assert_eq!(words(&ana.token, "merger plan").await.len(), 2);
        assert!(words(&bob.token, "merger plan").await.is_empty());
        let by_text = ["common-files/c.txt".to_owned(), format!("{cell}/b-plan.txt")];
        assert_eq!(words(&bob.token, "layoffs plan").await, by_text);
        assert_eq!(words(&bob.token, "work plan").await.len(), 2, "the cell's label counts");
    })
    .await;
    office.node.stop().await;
}
