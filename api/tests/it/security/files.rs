//! Tests rules on folders, on grants and on the properties of files.

use serde_json::{Value, json};

use super::{OFFICE, OUTSIDE, Office, always, deny, from_outside, since_long_ago, when};
use crate::harness::shortcuts::now;

/// Starts with the folder `d`, which contains `open.txt` and `secret.PNG`.
async fn with_files() -> Office {
    let office = Office::start().await;
    let steps = [("MKCOL ~/d", 201), ("PUT ~/d/open.txt", 201), ("PUT ~/d/secret.PNG", 201)];
    office.expect(&office.admin, &steps).await;
    office
}

fn images() -> Value {
    when("NodeMetaExtension", "StringEqual", json!({"equals": "png"}))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_a_folder_also_closes_its_cells_and_links() {
    let office = with_files().await;
    let (node, owner, bob) = (&office.node, &office.admin.token, &office.bob);
    let cell = node.create_cell(owner, "Plans", &["common-files/d"], &[(&bob.id, "rw")]).await;
    let link = node.create_link(owner, "common-files/d", &["Download"]).await;
    let folder = format!("acl:{}", office.uuid("d").await);
    let in_cell = format!("GET /dav/{}/open.txt", cell.slug);
    let in_link = format!("GET {}/dav/open.txt", link.url);
    office.expect(bob, &[(&in_cell, 200), (&in_link, 200)]).await;
    office.store(&deny("*", &folder, "read", since_long_ago())).await;
    office.expect(bob, &[(&in_cell, 404), (&in_link, 404), ("GET ~/d/open.txt", 404)]).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_only_folder_cannot_be_deleted_with_its_parent() {
    let office = with_files().await;
    office.expect(&office.bob, &[("MKCOL ~/d/archive", 201)]).await;
    let folder = format!("acl:{}", office.uuid("d/archive").await);
    office.store(&deny("profile:standard", &folder, "write", always())).await;
    let steps = [("PUT ~/d/archive/a", 403), ("PUT ~/d/a", 201), ("DELETE ~/d", 403)];
    office.expect(&office.bob, &steps).await;
    office.expect(&office.admin, &[("DELETE ~/d", 204)]).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_grant_whose_policy_allows_nothing_falls_back_neither_to_the_default_nor_to_a_group() {
    let office = with_files().await;
    let acl = json!({
        "RoleID": office.bob.id,
        "WorkspaceID": "04040404-0404-0404-0404-040404040404",
        "NodeID": "04040404-0404-0404-0404-040404040404",
        "Actions": [
            {"Name": "read", "Value": "1"},
            {"Name": "policy", "Value": "no-external-access-acl-policy"},
        ],
    });
    let of_group = json!({
        "RoleID": "ROOT_GROUP",
        "WorkspaceID": acl["WorkspaceID"],
        "NodeID": office.uuid("d").await,
        "Action": {"Name": "read", "Value": "1"},
    });
    for row in [acl, of_group] {
        office.call("PUT /a/acl", &row).await;
        for (address, status) in [("127.0.0.1", 200), (OUTSIDE, 404), ("::1", 200)] {
            let read = office.send(address, &office.bob, "GET ~/d/open.txt", "").await;
            assert_eq!(read.status, status, "from {address} after {row}");
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_a_rule_hides_appears_nowhere() {
    let office = with_files().await;
    let versions = format!("POST /n/node/{}/versions", office.uuid("d/secret.PNG").await);
    let feed = office.call("GET /a/changes?workspace=common-files", &Value::Null).await;
    let changes = format!(
        "GET /a/changes?workspace=common-files&position={}",
        feed["Position"].as_str().unwrap()
    );
    let steps = [("PUT ~/d/open.txt", 204), ("PUT ~/d/secret.PNG", 204), ("PUT ~/secret.png", 201)];
    office.expect(&office.admin, &steps).await;
    let gone = json!({"Nodes": [{"Path": "common-files/secret.png"}], "RemovePermanently": true});
    office.call("POST /a/tree/delete", &gone).await;
    office.store(&deny("user:bob", "acl", "read", images())).await;
    let list = json!({"NodePaths": ["common-files/d/*"]}).to_string();
    let archive = "GET /a/skep/archive?path=common-files/d";
    for (line, body) in
        [("PROPFIND ~/d", ""), ("POST /a/tree/stats", &list), (archive, ""), (&changes, "")]
    {
        let text = office.send(OFFICE, &office.bob, line, body).await.text();
        assert!(text.contains("open.txt") && !text.contains("secret"), "{line}: {text}");
    }
    let steps = [
        ("GET ~/d/secret.PNG", 404),
        (&versions, 404),
        ("MOVE ~/d/secret.PNG ~/a.txt", 404),
        ("COPY ~/d/secret.PNG ~/a.txt", 404),
        ("DELETE ~/d", 403),
    ];
    office.expect(&office.bob, &steps).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_cannot_be_renamed_or_untagged_to_download_it() {
    let office = with_files().await;
    let tag = |json: &str| json!({"Metadatas": [{"Namespace": "class", "JsonMeta": json}]});
    let set = "POST /a/meta/set/common-files/d/secret.PNG";
    office.call(set, &tag("\"draft, confidential\"")).await;
    let tagged = when("NodeMeta:class", "StringEqual", json!({"equals": "confidential"}));
    for condition in [images(), tagged] {
        office.store(&deny("user:bob", "acl", "download", condition)).await;
        let steps = [
            ("GET ~/d/open.txt", 200),
            ("PROPFIND ~/d/secret.PNG", 207),
            ("GET ~/d/secret.PNG", 403),
            ("MOVE ~/d/secret.PNG ~/a.txt", 403),
            ("COPY ~/d/secret.PNG ~/a.txt", 403),
        ];
        office.expect(&office.bob, &steps).await;
        let untag = office.send(OFFICE, &office.bob, set, &tag("\"draft\"").to_string()).await;
        assert_eq!(untag.status, 403);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forbidden_file_cannot_arrive_by_rename_copy_or_inside_a_folder() {
    let office = with_files().await;
    office.expect(&office.bob, &[("MKCOL ~/texts", 201)]).await;
    office
        .store(&deny("*", &format!("acl:{}", office.uuid("texts").await), "upload", images()))
        .await;
    let steps = [
        ("PUT ~/a.png", 201),
        ("PUT ~/texts/a.png", 403),
        ("PUT ~/texts/a.txt", 201),
        ("MOVE ~/texts/a.txt ~/texts/a.png", 403),
        ("COPY ~/texts/a.txt ~/texts/a.png", 403),
        ("MOVE ~/d ~/texts/d", 403),
        ("COPY ~/d ~/texts/d", 403),
        ("PROPFIND ~/texts/d", 404),
        ("GET ~/texts/a.png", 404),
        ("DELETE ~/d/secret.PNG", 204),
        ("MOVE ~/d ~/texts/d", 201),
    ];
    office.expect(&office.bob, &steps).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_on_size_and_time_combine_with_rules_on_the_request() {
    let office = with_files().await;
    let mut large = when("NodeMetaSize", "GreaterThan", json!({"value": 4}));
    large["RemoteAddress"] = from_outside()["RemoteAddress"].take();
    office.store(&deny("*", "acl", "upload", large)).await;
    for (address, body, status) in
        [(OUTSIDE, "1234", 201), (OUTSIDE, "12345", 403), (OFFICE, "12345", 204)]
    {
        assert_eq!(office.send(address, &office.bob, "PUT ~/a", body).await.status, status);
    }
    for (year, status) in [(2001, 403), (2999, 204)] {
        let date = json!({"matches": format!("{year}-01-01T00:00+0000")});
        office.store(&deny("*", "acl", "delete", when("NodeMetaMTime", "DateAfter", date))).await;
        office.expect(&office.bob, &[("DELETE ~/a", status), ("DELETE ~/d", status)]).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_time_does_not_lift_a_rule_on_the_time() {
    let office = Office::start().await;
    let Office { node, admin, bob } = &office;
    let batch = |step: Value| json!({"Operations": [step]});
    let path = "common-files/f";
    let old = json!({"Type": "PUT_FILE", "Path": path, "Contents": "old", "MTime": 1_000_000_000});
    office.call("POST /a/tree/batch", &batch(old)).await;
    let period = json!({"matches": "2000-01-01T00:00+0000/2010-01-01T00:00+0000"});
    let dated = when("NodeMetaMTime", "WithinPeriod", period);
    office.store(&deny("user:bob", "acl", "download", dated.clone())).await;
    let touch = "<propertyupdate xmlns='DAV:'><set><prop>\
                 <Win32LastModifiedTime xmlns='urn:schemas-microsoft-com:'>\
                 Wed, 01 Jan 2020 00:00:00 GMT</Win32LastModifiedTime>\
                 </prop></set></propertyupdate>";
    office.send(OFFICE, bob, "PROPPATCH ~/f", touch).await;
    office.expect(bob, &[("GET ~/f", 403)]).await;
    let stat = office.call("GET /a/tree/stat/common-files/f", &Value::Null).await;
    let version = &stat["Node"]["Etag"];
    office.expect(admin, &[("PUT ~/f", 204)]).await;
    let revert = batch(json!({"Type": "REVERT", "Path": path, "VersionId": version}));
    for (action, status) in [("read", 404), ("download", 403), ("delete", 200)] {
        office.store(&deny("user:bob", "acl", action, dated.clone())).await;
        assert_eq!(node.status_as(bob, "POST", "/a/tree/batch", revert.clone()).await, status);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_leave_out_a_file_that_its_user_can_see() {
    let office = with_files().await;
    let worker = office.node.start_worker();
    office.store(&deny("user:bob", "acl", "download", images())).await;
    let from_past = format!("COPY ~@{}/d ~/e", now());
    let steps = [
        ("COPY ~/d ~/e", 403),
        (&from_past, 403),
        ("PROPFIND ~/e", 404),
        ("COPY ~/d /dav/personal-files/e", 403),
        ("PROPFIND /dav/personal-files/e", 404),
    ];
    office.expect(&office.bob, &steps).await;
    office.store(&deny("user:bob", "acl", "read", images())).await;
    let steps = [(from_past.as_str(), 201), ("COPY ~/d /dav/personal-files/e", 201)];
    office.expect(&office.bob, &steps).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_a_top_folder_binds_its_roots_or_is_refused() {
    let office = with_files().await;
    let (node, owner, bob) = (&office.node, &office.admin.token, &office.bob);
    let cell = node.create_cell(owner, "Plans", &["common-files/d"], &[(&bob.id, "rw")]).await;
    let rule = |id: &str| deny("user:bob", &format!("acl:{id}"), "read", always());
    let personal = office.call("GET /a/tree/stat/personal-files", &Value::Null).await;
    for id in [personal["Node"]["Uuid"].as_str().unwrap(), &bob.id] {
        assert_eq!(office.attempt("PUT /a/policy", &rule(id)).await.status, 400);
    }
    let stored = office.store(&rule(&cell.uuid)).await;
    let in_cell = format!("GET /dav/{}/open.txt", cell.slug);
    office.expect(bob, &[(&in_cell, 404), ("GET ~/d/open.txt", 404)]).await;
    office.expect(&office.admin, &[("DELETE ~/d", 204), ("DELETE ~/recycle_bin/d", 204)]).await;
    office.store(&stored).await;
    office.node.stop().await;
}
