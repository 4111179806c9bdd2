//! Tests who can read, search and change notes (user metadata).

use axum::body::Body;
use serde_json::{Value, json};

use crate::harness::Node;

async fn uuid(node: &Node, token: &str, path: &str) -> String {
    node.stat(token, path).await["Uuid"].as_str().expect("an id").to_owned()
}

/// Sets or removes values.
async fn update(
    node: &Node,
    token: &str,
    operation: &str,
    values: &[(&str, &str, &str)],
) -> (u16, Value) {
    let values: Vec<Value> = values
        .iter()
        .map(|(uuid, namespace, json)| {
            json!({
                "NodeUuid": uuid,
                "Namespace": namespace,
                "JsonValue": json,
            })
        })
        .collect();
    let answer = node
        .rest(
            token,
            "PUT",
            "/a/user-meta/update",
            &json!({"MetaDatas": values, "Operation": operation}),
        )
        .await;
    (answer.status.as_u16(), answer.json())
}

/// Runs a search and returns the paths of the results.
async fn found(node: &Node, token: &str, asked: Value) -> Vec<String> {
    let answer = node.rest(token, "POST", "/a/user-meta/search", &asked).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    let path = |meta: &Value| meta["ResolvedNode"]["Path"].as_str().expect("a path").to_owned();
    answer.json()["Metadatas"].as_array().expect("values").iter().map(path).collect()
}

async fn bookmarks(node: &Node, token: &str) -> Vec<String> {
    let answer = node.rest(token, "POST", "/a/user-meta/bookmarks", &json!({"All": true})).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    let body = answer.json();
    let nodes = body["Nodes"].as_array().expect("nodes");
    assert_eq!(body["Pagination"]["Total"].as_u64(), u64::try_from(nodes.len()).ok(), "{body}");
    nodes.iter().map(|node| node["Path"].as_str().expect("a path").to_owned()).collect()
}

async fn define(node: &Node, token: &str, namespace: Value) -> (u16, Value) {
    let answer = node
        .rest(
            token,
            "PUT",
            "/a/user-meta/namespace",
            &json!({"Namespaces": [namespace], "Operation": "PUT"}),
        )
        .await;
    (answer.status.as_u16(), answer.json())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tag_search_matches_exactly_and_respects_read_access() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.write("common-files/shared.txt", "x").await;
    node.write("common-files/other.txt", "x").await;
    node.write("personal-files/mine.txt", "x").await;
    let (shared, mine) = (
        uuid(&node, &token, "common-files/shared.txt").await,
        uuid(&node, &token, "personal-files/mine.txt").await,
    );
    let other = uuid(&node, &token, "common-files/other.txt").await;
    let (status, done) = update(
        &node,
        &token,
        "PUT",
        &[(&shared, "usermeta-tags", "\"blue,red\""), (&other, "usermeta-tags", "\"blue\"")],
    )
    .await;
    assert_eq!(
        (status, &done["MetaDatas"][0]["JsonValue"]),
        (200, &json!("\"blue,red\"")),
        "{done}"
    );
    assert_eq!(
        update(&node, &token, "PUT", &[(&mine, "usermeta-tags", "\"blue,red\"")]).await.0,
        200
    );

    let exact = || json!({"Namespace": "usermeta-tags", "JsonValue": "\"blue,red\""});
    assert_eq!(
        found(&node, &token, exact()).await,
        ["common-files/shared.txt", "personal-files/mine.txt"]
    );
    assert_eq!(
        found(&node, &bobs, exact()).await,
        ["common-files/shared.txt"],
        "results exclude files that bob cannot read"
    );
    assert!(
        found(&node, &bobs, json!({"Namespace": "usermeta-tags", "JsonValue": "\"red\""}))
            .await
            .is_empty(),
        "search matches only the exact value"
    );
    assert_eq!(found(&node, &bobs, json!({"Namespace": "usermeta-tags"})).await.len(), 2);
    assert_eq!(
        found(&node, &bobs, json!({"NodeUuids": [shared], "Namespace": "usermeta-tags"})).await,
        ["common-files/shared.txt"]
    );
    assert_eq!(
        found(&node, &bobs, json!({"MetaUuids": [done["MetaDatas"][0]["Uuid"]]})).await,
        ["common-files/shared.txt"]
    );
    let hidden =
        node.rest(&bobs, "POST", "/a/user-meta/search", &json!({"NodeUuids": [mine]})).await;
    assert_eq!(hidden.status, 404, "{}", hidden.text());
    assert_eq!(update(&node, &bobs, "PUT", &[(&mine, "usermeta-tags", "\"x\"")]).await.0, 404);
    check_unindexed_search(&node, &bobs).await;

    let bulk = json!({"NodePaths": ["common-files/*"], "AllMetaProviders": true});
    let listed = node.rest(&bobs, "POST", "/a/meta/bulk/get", &bulk).await.json();
    assert_eq!(listed["Nodes"][1]["MetaStore"]["usermeta-tags"], "\"blue,red\"", "{listed}");
    assert_eq!(
        update(&node, &bobs, "PUT", &[(&shared, "usermeta-tags", "")]).await.0,
        200,
        "an empty value clears"
    );
    assert_eq!(found(&node, &token, exact()).await, ["personal-files/mine.txt"]);
    assert_eq!(update(&node, &token, "DELETE", &[(&mine, "usermeta-tags", "")]).await.0, 200);
    assert!(found(&node, &token, exact()).await.is_empty());
    node.stop().await;
}

/// Checks that a namespace without an index cannot be searched.
async fn check_unindexed_search(node: &Node, bobs: &str) {
    let searched =
        node.rest(bobs, "POST", "/a/user-meta/search", &json!({"Namespace": "content_lock"})).await;
    assert_eq!(
        searched.status,
        400,
        "searching an unindexed namespace is an error: {}",
        searched.text()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn existing_notes_are_indexed_when_their_namespace_becomes_indexable() {
    let node = Node::start().await;
    let token = node.token().await;
    let everybody = json!([
        {"Subject": "*", "Action": "READ", "Effect": "allow"},
        {"Subject": "*", "Action": "WRITE", "Effect": "allow"},
    ]);
    let colour = |indexable| {
        json!({
            "Namespace": "usermeta-colour",
            "Label": "Colour",
            "Indexable": indexable,
            "Policies": everybody,
        })
    };
    assert_eq!(define(&node, &token, colour(false)).await.0, 200);
    node.write("common-files/f", "x").await;
    let id = uuid(&node, &token, "common-files/f").await;
    assert_eq!(update(&node, &token, "PUT", &[(&id, "usermeta-colour", "\"blue\"")]).await.0, 200);
    let blue = || json!({"Namespace": "usermeta-colour", "JsonValue": "\"blue\""});
    let refused = node.rest(&token, "POST", "/a/user-meta/search", &blue()).await;
    assert_eq!(refused.status, 400, "{}", refused.text());
    assert_eq!(define(&node, &token, colour(true)).await.0, 200);
    node.eventually("the note to be indexed", async || {
        found(&node, &token, blue()).await == ["common-files/f"]
    })
    .await;
    assert_eq!(update(&node, &token, "PUT", &[(&id, "usermeta-colour", "\"red\"")]).await.0, 200);
    assert!(found(&node, &token, blue()).await.is_empty());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn several_values_are_set_atomically() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/a", "x").await;
    node.write("common-files/b", "x").await;
    node.write("personal-files/c", "x").await;
    let ids = [
        uuid(&node, &token, "common-files/a").await,
        uuid(&node, &token, "common-files/b").await,
        uuid(&node, &token, "personal-files/c").await,
    ];
    let stars = json!({
        "Namespace": "usermeta-stars",
        "Label": "Stars",
        "JsonDefinition": "{\"type\":\"stars_rate\"}",
    });
    assert_eq!(define(&node, &token, stars).await.0, 200);
    let (status, refused) = update(
        &node,
        &token,
        "PUT",
        &[(&ids[0], "usermeta-stars", "3"), (&ids[1], "usermeta-stars", "9")],
    )
    .await;
    assert_eq!(status, 400, "{refused}");
    assert!(
        refused["Detail"]
            .as_str()
            .is_some_and(|why| why.contains("step 2") && why.contains("stars")),
        "{refused}"
    );
    let across = update(
        &node,
        &token,
        "PUT",
        &[(&ids[0], "usermeta-stars", "3"), (&ids[2], "usermeta-stars", "3")],
    )
    .await;
    assert_eq!(
        (across.0, &across.1["Meta"]["code"]),
        (400, &json!("across-datasources")),
        "{across:?}"
    );
    assert!(
        node.stat(&token, "common-files/a").await["MetaStore"].get("usermeta-stars").is_none(),
        "no value was set"
    );
    assert_eq!(
        update(
            &node,
            &token,
            "PUT",
            &[(&ids[0], "usermeta-stars", "3"), (&ids[1], "usermeta-stars", "5")]
        )
        .await
        .0,
        200
    );
    assert_eq!(node.stat(&token, "common-files/b").await["MetaStore"]["usermeta-stars"], "5");
    assert_eq!(
        update(&node, &token, "PUT", &[(&ids[0], "usermeta-none", "1")]).await.0,
        404,
        "a namespace that nobody defined"
    );
    assert_eq!(update(&node, &token, "ADD", &[(&ids[0], "usermeta-stars", "1")]).await.0, 400);
    assert_eq!(update(&node, &token, "PUT", &[("no-id", "usermeta-stars", "1")]).await.0, 400);
    assert_eq!(update(&node, &token, "PUT", &[]).await.0, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bookmarks_are_private_and_deleted_with_their_node() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.write("common-files/a", "x").await;
    node.write("common-files/b", "x").await;
    let (a, b) =
        (uuid(&node, &token, "common-files/a").await, uuid(&node, &token, "common-files/b").await);
    assert_eq!(
        update(&node, &bobs, "PUT", &[(&a, "bookmark", "true"), (&b, "bookmark", "true")]).await.0,
        200
    );
    assert_eq!(update(&node, &token, "PUT", &[(&b, "bookmark", "true")]).await.0, 200);
    assert_eq!(
        (bookmarks(&node, &bobs).await.len(), bookmarks(&node, &token).await),
        (2, vec!["common-files/b".to_owned()])
    );
    assert_eq!(node.stat(&bobs, "common-files/a").await["MetaStore"]["bookmark"], "true");
    assert!(
        node.stat(&token, "common-files/a").await["MetaStore"].get("bookmark").is_none(),
        "nobody else sees it"
    );
    let bulk = json!({"NodePaths": ["common-files/*"], "AllMetaProviders": true});
    let listed = node.rest(&bobs, "POST", "/a/meta/bulk/get", &bulk).await.json();
    assert_eq!(
        (
            &listed["Nodes"][0]["MetaStore"]["bookmark"],
            &listed["Nodes"][1]["MetaStore"]["bookmark"]
        ),
        (&json!("true"), &json!("true"))
    );

    assert_eq!(update(&node, &bobs, "DELETE", &[(&a, "bookmark", "")]).await.0, 200);
    assert_eq!(bookmarks(&node, &bobs).await, ["common-files/b"]);
    assert_eq!(node.dav("DELETE", "/dav/common-files/b", &[], Body::empty()).await.status, 204);
    assert!(bookmarks(&node, &bobs).await.is_empty(), "recycled entries are hidden");
    let back = node
        .rest(
            &token,
            "POST",
            "/a/tree/restore",
            &json!({"Nodes": [{"Path": "common-files/recycle_bin/b"}]}),
        )
        .await;
    assert_eq!(back.status, 200, "{}", back.text());
    assert_eq!(bookmarks(&node, &bobs).await, ["common-files/b"]);
    let for_good = json!({"Nodes": [{"Path": "common-files/b"}], "RemovePermanently": true});
    assert_eq!(node.rest(&token, "POST", "/a/tree/delete", &for_good).await.status, 200);
    assert!(bookmarks(&node, &bobs).await.is_empty());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_of_a_namespace_decide_who_sees_and_who_changes() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.write("common-files/f", "x").await;
    let file = uuid(&node, &token, "common-files/f").await;
    let policy = |action: &str, subject: &str| {
        json!({
            "Action": action,
            "Subject": subject,
            "Effect": "allow",
        })
    };
    let shown = json!({
        "Namespace": "usermeta-state",
        "Label": "State",
        "Indexable": true,
        "JsonDefinition": "{\"type\":\"choice\",\"data\":{\"items\":\
            [{\"key\":\"open\",\"value\":\"Open\"}]}}",
        "Policies": [policy("READ", "*"), policy("WRITE", "profile:admin")],
    });
    let secret = json!({
        "Namespace": "usermeta-secret",
        "Label": "Secret",
        "Indexable": true,
        "Policies": [policy("OWNER", "profile:admin")],
    });
    assert_eq!(
        define(&node, &bobs, shown.clone()).await.0,
        403,
        "only administrators can define namespaces"
    );
    assert_eq!(
        (define(&node, &token, shown).await.0, define(&node, &token, secret).await.0),
        (200, 200)
    );
    for (namespace, json) in [("usermeta-state", "\"open\""), ("usermeta-secret", "{\"a\":1}")] {
        assert_eq!(
            update(&node, &token, "PUT", &[(&file, namespace, json)]).await.0,
            200,
            "{namespace}"
        );
    }
    assert_eq!(
        update(&node, &token, "PUT", &[(&file, "usermeta-state", "\"shut\"")]).await.0,
        400,
        "the value is not one of the allowed choices"
    );

    check_restricted_access(&node, &token, &bobs, &file).await;

    let drop = json!({"Namespaces": [{"Namespace": "usermeta-state"}], "Operation": "DELETE"});
    assert_eq!(node.rest(&token, "PUT", "/a/user-meta/namespace", &drop).await.status, 200);
    assert!(
        node.stat(&token, "common-files/f").await["MetaStore"].get("usermeta-state").is_none(),
        "values of a deleted namespace are hidden"
    );
    for bad in [
        json!({"Namespace": "bookmark"}),
        json!({"Namespace": "colour"}),
        json!({"Namespace": "usermeta-x", "JsonDefinition": "{"}),
    ] {
        let refused = define(&node, &token, bad.clone()).await;
        assert!(matches!(refused.0, 400 | 403), "{bad}: {refused:?}");
    }
    node.stop().await;
}

/// Checks that bob can only read `usermeta-state`, and cannot see `usermeta-secret` at all.
async fn check_restricted_access(node: &Node, token: &str, bobs: &str, file: &str) {
    let names = async |token: &str| -> Vec<String> {
        let listed = node.rest(token, "GET", "/a/user-meta/namespace", &Value::Null).await.json();
        listed["Namespaces"]
            .as_array()
            .expect("namespaces")
            .iter()
            .map(|one| one["Namespace"].as_str().expect("a name").to_owned())
            .collect()
    };
    assert!(
        names(token).await.contains(&"usermeta-secret".to_owned())
            && names(bobs).await.contains(&"usermeta-state".to_owned()),
        "readable namespaces are listed"
    );
    assert!(
        !names(bobs).await.contains(&"usermeta-secret".to_owned()),
        "the secret namespace is not listed"
    );
    let seen = node.stat(bobs, "common-files/f").await["MetaStore"].clone();
    assert_eq!(
        (&seen["usermeta-state"], seen.get("usermeta-secret")),
        (&json!("\"open\""), None),
        "stat hides the secret"
    );
    let listed = node
        .rest(
            bobs,
            "POST",
            "/a/meta/bulk/get",
            &json!({"NodePaths": ["common-files/*"], "AllMetaProviders": true}),
        )
        .await
        .json();
    assert!(listed["Nodes"][0]["MetaStore"].get("usermeta-secret").is_none(), "{listed}");
    assert_eq!(
        found(node, bobs, json!({"NodeUuids": [file]})).await.len(),
        1,
        "search hides the secret"
    );
    let (status, refused) =
        update(node, bobs, "PUT", &[(file, "usermeta-state", "\"open\"")]).await;
    assert_eq!((status, &refused["Meta"]["code"]), (403, &json!("forbidden")), "{refused}");
    assert_eq!(
        update(node, bobs, "PUT", &[(file, "usermeta-secret", "1")]).await.0,
        404,
        "an unreadable namespace is reported as missing"
    );
    let searched = node
        .rest(bobs, "POST", "/a/user-meta/search", &json!({"Namespace": "usermeta-secret"}))
        .await;
    assert_eq!(searched.status, 404, "{}", searched.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_content_lock_taken_as_metadata_stops_others() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.write("common-files/f", "x").await;
    let file = uuid(&node, &token, "common-files/f").await;
    assert_eq!(update(&node, &bobs, "PUT", &[(&file, "content_lock", "\"bob\"")]).await.0, 200);
    assert_eq!(node.stat(&token, "common-files/f").await["MetaStore"]["content_lock"], "\"bob\"");
    assert_eq!(node.dav("PUT", "/dav/common-files/f", &[], "mine").await.status, 423);
    assert_eq!(
        update(&node, &token, "PUT", &[(&file, "usermeta-tags", "\"a\"")]).await.0,
        423,
        "the lock also blocks tagging"
    );
    assert_eq!(update(&node, &token, "PUT", &[(&file, "content_lock", "\"admin\"")]).await.0, 423);
    assert_eq!(
        update(&node, &token, "DELETE", &[(&file, "content_lock", "")]).await.0,
        423,
        "only the holder can release it"
    );
    assert_eq!(
        update(&node, &bobs, "PUT", &[(&file, "usermeta-tags", "\"b\"")]).await.0,
        200,
        "the holder can still write"
    );
    assert_eq!(update(&node, &bobs, "DELETE", &[(&file, "content_lock", "")]).await.0, 200);
    assert_eq!(node.dav("PUT", "/dav/common-files/f", &[], "mine").await.status, 204);
    assert!(node.stat(&token, "common-files/f").await["MetaStore"].get("content_lock").is_none());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tags_are_listed_added_and_removed() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    let tags = async || {
        let listed = node.rest(&bobs, "GET", "/a/user-meta/tags/usermeta-tags", &Value::Null).await;
        listed.json()["Tags"].clone()
    };
    for tag in ["red", "blue", "two words"] {
        let added =
            node.rest(&bobs, "POST", "/a/user-meta/tags/usermeta-tags", &json!({"Tag": tag})).await;
        assert_eq!(
            (added.status.as_u16(), &added.json()["Success"]),
            (200, &json!(true)),
            "{}",
            added.text()
        );
    }
    assert_eq!(tags().await, json!(["blue", "red", "two words"]));
    for bad in ["", "a,b"] {
        assert_eq!(
            node.rest(&bobs, "POST", "/a/user-meta/tags/usermeta-tags", &json!({"Tag": bad}))
                .await
                .status,
            400,
            "{bad:?}"
        );
    }
    assert_eq!(
        node.rest(&bobs, "DELETE", "/a/user-meta/tags/usermeta-tags/red", &Value::Null)
            .await
            .status,
        403
    );
    assert_eq!(
        node.rest(&token, "DELETE", "/a/user-meta/tags/usermeta-tags/two%20words", &Value::Null)
            .await
            .status,
        200
    );
    let none = node.rest(&token, "DELETE", "/a/user-meta/tags/usermeta-tags/,", &Value::Null).await;
    assert_eq!(none.status, 400);
    assert_eq!(tags().await, json!(["blue", "red"]));
    assert_eq!(
        node.rest(&token, "DELETE", "/a/user-meta/tags/usermeta-tags/*", &Value::Null).await.status,
        200
    );
    assert_eq!(tags().await, json!([]));
    assert_eq!(
        node.rest(&bobs, "GET", "/a/user-meta/tags/bookmark", &Value::Null).await.status,
        400,
        "this namespace does not hold tags"
    );
    assert_eq!(
        node.rest(&bobs, "GET", "/a/user-meta/tags/usermeta-none", &Value::Null).await.status,
        404
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_can_set_any_namespace_except_reserved_ones() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/f", "x").await;
    let set = async |values: Value| {
        node.rest(&token, "POST", "/a/meta/set/common-files/f", &json!({"Metadatas": values})).await
    };
    let done = set(json!([
        {"Namespace": "own", "JsonMeta": "{\"a\":[1]}"},
        {"Namespace": "more", "JsonMeta": "true"},
    ]))
    .await;
    assert_eq!(
        (done.status.as_u16(), &done.json()["MetaStore"]["own"]),
        (200, &json!("{\"a\":[1]}")),
        "{}",
        done.text()
    );
    for reserved in ["pydio:recycle_restore", "skep:blake3", "name", "repository_id", "ws_root"] {
        let refused = set(json!([
            {"Namespace": "own", "JsonMeta": "1"},
            {"Namespace": reserved, "JsonMeta": "\"x\""},
        ]))
        .await;
        assert_eq!(
            (refused.status.as_u16(), &refused.json()["Meta"]["code"]),
            (403, &json!("forbidden")),
            "{reserved}: {}",
            refused.text()
        );
    }
    assert_eq!(set(json!([{"Namespace": "own", "JsonMeta": "no json"}])).await.status, 400);
    let some = node
        .rest(&token, "POST", "/a/meta/get/common-files/f", &json!({"Namespace": ["own"]}))
        .await
        .json();
    assert_eq!(
        (&some["MetaStore"]["own"], some["MetaStore"].get("more")),
        (&json!("{\"a\":[1]}"), None),
        "rejected requests changed nothing"
    );
    let gone = node
        .rest(&token, "POST", "/a/meta/delete/common-files/f", &json!({"Namespace": ["own"]}))
        .await;
    assert_eq!(
        (gone.status.as_u16(), gone.json()["MetaStore"].get("own")),
        (200, None),
        "{}",
        gone.text()
    );
    assert_eq!(gone.json()["MetaStore"]["more"], "true");
    assert_eq!(
        node.rest(&token, "POST", "/a/meta/get/common-files/none", &json!({})).await.status,
        404
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_that_selects_too_much_metadata_is_refused() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/a", "x").await;
    let value = json!("x".repeat(64_000)).to_string();
    let notes = ["n1", "n2", "n3", "n4"].map(|name| json!({"Namespace": name, "JsonMeta": value}));
    let noted =
        node.rest(&token, "POST", "/a/meta/set/common-files/a", &json!({"Metadatas": notes})).await;
    let stats = |path: &str, order: &str| {
        let paths = vec![path; 300];
        json!({"NodePaths": paths, "AllMetaProviders": true, "SortField": order})
    };
    for (url, body) in [
        ("/a/tree/stats", stats("common-files/a", "")),
        ("/a/tree/stats", stats("common-files/*", "")),
        ("/a/tree/stats", stats("common-files/*", "size")),
        ("/a/user-meta/search", json!({"NodeUuids": vec![noted.json()["Uuid"].clone(); 100]})),
    ] {
        assert_eq!(node.rest(&token, "POST", url, &body).await.status, 413, "{url}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_form_of_a_namespace_is_refused() {
    let (node, path) = (Node::start().await, "/a/user-meta/namespace");
    let admin = node.admin().await;
    let new = json!({"Namespaces": [{"Namespace": "usermeta-salary", "Label": "Salary"}]});
    let first = node.call_as(&admin, "PUT", path, new).await;
    let second = node.call_as(&admin, "PUT", path, first.clone()).await;
    assert_eq!(node.rest(&admin.token, "PUT", path, &first).await.status, 412);
    node.call_as(&admin, "PUT", path, second).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_of_a_namespace_also_binds_the_users_external_users() {
    let node = Node::start().await;
    let (eve, bob) = (node.person("eve").await, node.person("bob").await);
    let guests = [node.external(&eve, "hers").await, node.external(&bob, "his").await];
    let policies = json!([
        {"Action": "READ", "Subject": "*", "Effect": "allow"},
        {"Action": "READ", "Subject": "user:eve", "Effect": "deny"},
    ]);
    let namespace = json!({"Namespace": "usermeta-pay", "Label": "Pay", "Policies": policies});
    assert_eq!(define(&node, &node.token().await, namespace).await.0, 200);
    for (who, is_shown) in [(&eve, false), (&guests[0], false), (&bob, true), (&guests[1], true)] {
        let listed = node.rest(&who.token, "GET", "/a/user-meta/namespace", &Value::Null).await;
        assert_eq!(listed.text().contains("usermeta-pay"), is_shown, "{}", listed.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_namespace_names_real_subjects_and_its_denied_teams_cannot_be_left() {
    let node = Node::start().await;
    let (token, eve) = (node.token().await, node.person("eve").await);
    let team = node.team(&eve, "Interns", &[&eve]).await;
    let denying = |subject: &str| {
        let row = json!({"Action": "READ", "Subject": subject, "Effect": "deny"});
        json!({"Namespace": "usermeta-pay", "Label": "Pay", "Policies": [row]})
    };
    for subject in ["role:Interns", "profile:Standard"] {
        assert_eq!(define(&node, &token, denying(subject)).await.0, 400, "{subject}");
    }
    assert_eq!(define(&node, &token, denying(&format!("role:{team}"))).await.0, 200);
    let members = format!("/a/skep/team/{team}/members");
    assert_eq!(node.status_as(&eve, "PATCH", &members, json!({"Remove": ["eve"]})).await, 403);
    assert_eq!(node.status_as(&eve, "DELETE", &format!("/a/role/{team}"), Value::Null).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_namespace_returns_only_with_its_policies() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/f", "text").await;
    let file = uuid(&node, &token, "common-files/f").await;
    let name = "usermeta-remark";
    let row = json!({"Action": "OWNER", "Subject": "profile:admin", "Effect": "allow"});
    let secret = json!({"Namespace": name, "Policies": [row]});
    assert_eq!(define(&node, &token, secret.clone()).await.0, 200);
    assert_eq!(update(&node, &token, "PUT", &[(&file, name, "\"dismiss\"")]).await.0, 200);
    let removal = json!({"Namespaces": [{"Namespace": name}], "Operation": "DELETE"});
    assert_eq!(node.rest(&token, "PUT", "/a/user-meta/namespace", &removal).await.status, 200);

    let (status, refusal) = define(&node, &token, json!({"Namespace": name})).await;
    assert_eq!(status, 403, "{refusal}");
    assert!(refusal.to_string().contains("allow OWNER profile:admin"), "{refusal}");
    assert_eq!(define(&node, &token, secret).await.0, 200);
    assert_eq!(node.stat(&token, "common-files/f").await["MetaStore"][name], "\"dismiss\"");
    node.stop().await;
}
