//! Tests the layout in which the top of the sync folder is the home.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::level::Level;

use super::{Client, TOP, deny_outside, grant, set_top, uuid, workspace};
use crate::access::COMMON;
use crate::harness::{Node, now_micros};
use crate::people_fixtures::{Person, text_of};
use crate::server::everyday_requests::property;
use crate::sync::apps::Phone;
use crate::sync::apps::ids::file_id;

impl Client<'_> {
    async fn names(self, folder: &str) -> Vec<String> {
        self.list(folder).await.into_keys().skip(1).map(|it| it.replace("%20", " ")).collect()
    }

    /// Returns the status of a request at another address.
    async fn status(self, method: &str, url: &str) -> u16 {
        self.node.rest(self.token, method, url, &Value::Null).await.status.as_u16()
    }

    /// Creates a file at a real path, as the web page would.
    async fn upload(self, path: &str) {
        assert!(self.status("PUT", &format!("/a/skep/files/{path}")).await < 300, "{path}");
    }

    async fn is_stored(self, path: &str) -> bool {
        self.status("GET", &format!("/dav/{path}")).await == 200
    }
}

async fn ban(node: &Node, method: &str, resource: &str) {
    let rule = json!({
        "id": "r", "subjects": ["profile:admin"], "resources": [resource],
        "actions": [method], "effect": "deny",
    });
    let group = json!({"Uuid": "g", "ResourceGroup": "rest", "Policies": [rule]});
    node.call_as(&node.admin().await, "PUT", "/a/policy", group).await;
}

async fn close_homes(node: &Node) {
    let change = json!({"Attributes": json!({"DEFAULT_RIGHTS": "none"}).to_string()});
    node.call_as(&node.admin().await, "PUT", "/a/workspace/personal-files", change).await;
}

async fn scoped(node: &Node, person: &Person, id: &str) -> Person {
    let scopes = [format!("node:{id}:rw")];
    let wanted = json!({"UserLogin": person.login, "Label": "script", "Scopes": scopes});
    let made = node.call_as(&node.admin().await, "POST", "/a/auth/token/personal", wanted).await;
    Person { token: text_of(&made["AccessToken"]), ..person.clone() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_top_is_the_home_and_released_paths_still_work() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    // The first requests race to record the layout.
    for answer in join_all(["PUT a", "PUT b", "MKCOL d"].map(|line| desktop.send(line))).await {
        assert_eq!(answer.status, 201, "{}", answer.text());
    }
    assert_eq!(desktop.send("MOVE b d/b").await.header("location"), format!("{TOP}d/b"));
    assert!(desktop.is_stored("personal-files/d/b").await);
    for client in [desktop, desktop.rclone()] {
        assert_eq!(client.names("").await, ["a", "common-files", "d"]);
        assert_eq!(client.names("personal-files").await, ["a", "d"]);
    }
    let links = desktop.send("GET ").await.text();
    assert!(links.contains("webdav/a\"") && links.contains("webdav/common-files/\""), "{links}");
    let past = format!("personal-files@{}", now_micros() / 1_000_000);
    assert!(!desktop.send(&format!("PUT {past}/f")).await.status.is_success());
    desktop.expect(403, &["MKCOL personal-files", "MKCOL Common-Files", "MKCOL recycle_bin"]).await;
    desktop.expect(403, &["DELETE ", "DELETE common-files", "MOVE d personal-files"]).await;
    desktop.rclone().expect(405, &["MKCOL ", "MKCOL personal-files"]).await;
    for line in ["PUT d/c", "PUT common-files/c"] {
        let before = desktop.list("").await;
        desktop.expect(201, &[line]).await;
        assert_ne!(desktop.list("").await[""].etag, before[""].etag, "{line}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_stays_with_whoever_had_it_first() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    desktop.expect(201, &["MKCOL team", "MKCOL Sales"]).await;
    for slug in ["team", "sales", "local"] {
        workspace(&node, slug, slug).await;
    }
    desktop.expect(201, &["MKCOL local", "PUT local/diary", "PUT team/diary"]).await;
    desktop.expect(201, &["PUT team%20(2)/plan"]).await;
    for path in ["personal-files/team/diary", "personal-files/local/diary", "team/plan"] {
        assert!(desktop.is_stored(path).await, "{path}");
    }
    desktop.expect(204, &["DELETE team", "DELETE local"]).await;
    desktop.upload("personal-files/Common-Files/mine").await;
    let expected =
        ["Common-Files (2)", "Sales", "common-files", "local (2)", "sales (2)", "team (2)"];
    assert_eq!(desktop.names("").await, expected);
    assert_eq!(desktop.names("Common-Files%20(2)").await, ["mine"]);
    desktop.expect(404, &["PROPFIND Common-Files", "GET team/plan"]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_workspace_keeps_its_name() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    workspace(&node, "team", "one").await;
    let before = desktop.list("").await;
    node.call_as(&node.admin().await, "DELETE", "/a/workspace/team", Value::Null).await;
    workspace(&node, "team", "two").await;
    for client in [desktop, desktop.rclone()] {
        client.expect(403, &["PUT team/secret", "MKCOL team"]).await;
    }
    desktop.expect_stub("", "team", &before["team"]).await;
    assert_eq!(desktop.rclone().names("").await, ["common-files", "team (2)"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn competing_names_never_change_their_meaning() {
    const SLUGS: [&str; 2] = ["a", "b"];
    const FOLDERS: [&str; 7] = ["a", "A", "a%20(2)", "A%20(3)", "b", "b@1", "personal-files"];
    let node = Node::start().await;
    node.person("ana").await;
    for slug in SLUGS {
        workspace(&node, slug, slug).await;
    }
    let admin = node.admin().await;
    let count = SLUGS.len() + FOLDERS.len();
    // No stride has a factor in common with the count, so each gives an order of all steps.
    for stride in [1, 2, 4, 8] {
        let person = node.person(&format!("user{stride}")).await;
        let desktop = Client::desktop(&node, &person);
        let mut ids = BTreeMap::new();
        for step in 0..count {
            let turn = (step * stride + stride / 2) % count;
            if let Some(slug) = SLUGS.get(turn) {
                let grant = json!({"Login": person.login, "Workspace": slug, "Permission": "rw"});
                node.call_as(&admin, "PUT", "/a/skep/grant", grant).await;
            } else {
                desktop.upload(&format!("personal-files/{}/f", FOLDERS[turn - SLUGS.len()])).await;
            }
            let listed = desktop.list("").await;
            assert_eq!(listed.len(), step + 3, "{listed:?}");
            for (name, it) in listed {
                assert_eq!(*ids.entry(name).or_insert_with(|| it.id.clone()), it.id, "{stride}");
            }
        }
        for (name, it) in desktop.list("").await {
            assert_eq!(desktop.list(&name).await[""].id, it.id, "{stride}: {name}");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_top_is_never_listed_without_the_home() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    deny_outside(&node, "acl").await;
    for client in [desktop, desktop.rclone()] {
        client.outside().expect(403, &["PROPFIND "]).await;
    }
    desktop.expect(201, &["PUT f"]).await;
    let before = desktop.list("").await;
    close_homes(&node).await;
    desktop.expect(403, &["PROPFIND ", "GET f"]).await;
    desktop.expect(207, &["PROPFIND common-files"]).await;
    grant(&node, "personal-files", "rw").await;
    assert_eq!(desktop.list("").await["f"], before["f"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_see_the_real_path() {
    let node = Node::start().await;
    let target = format!("{TOP}f");
    let to = [("destination", target.as_str())];
    for (number, (resource, status)) in
        [("dav:/personal-files/f", 403), ("dav:/f", 201)].into_iter().enumerate()
    {
        ban(&node, "PUT", resource).await;
        let upload = format!("/remote.php/dav/uploads/admin/{number}");
        assert_eq!(node.dav("MKCOL", &format!("{upload}b"), &to, "").await.status, status);
        node.dav("MKCOL", &upload, &[], "").await;
        node.dav("PUT", &format!("{upload}/1"), &[], "x").await;
        assert_eq!(node.dav("MOVE", &format!("{upload}/.file"), &to, "").await.status, status);
        let deleted = node.dav("DELETE", "/dav/personal-files/f", &[], "").await;
        assert_eq!(deleted.status.is_success(), status == 201);
        assert_eq!(node.dav("PUT", &format!("{TOP}/%66"), &[], "x").await.status, status);
    }
    let copy = format!("{TOP}copy");
    node.dav("COPY", "/dav/personal-files/f", &[("destination", &copy)], "").await;
    assert_eq!(node.dav("GET", &copy, &[], "").await.text(), "x");
    for resource in ["dav:/personal-files", "dav:/"] {
        ban(&node, "PROPFIND", resource).await;
        assert_eq!(node.dav("PROPFIND", TOP, &[], "").await.status, 403, "{resource}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scoped_token_has_the_same_paths_and_no_more_rights() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let desktop = Client::desktop(&node, &admin);
    for path in ["personal-files/d/f", "personal-files/secret"] {
        desktop.upload(path).await;
    }
    let for_common = scoped(&node, &admin, COMMON).await;
    Client::desktop(&node, &for_common).expect(201, &["PUT common-files/f"]).await;
    let for_folder = scoped(&node, &admin, &uuid(&node, "personal-files/d").await).await;
    let script = Client::desktop(&node, &for_folder);
    script.expect(200, &["GET d/f", "GET personal-files/d/f"]).await;
    for line in ["GET secret", "PUT other", "GET common-files/f", "PROPFIND "] {
        assert!(script.send(line).await.status.is_client_error(), "{line}");
    }
    assert_eq!(desktop.names("").await, ["common-files", "d", "secret"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_administrator_changes_a_layout() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    let url = "/a/skep/user/ana/sync-layout";
    close_homes(&node).await;
    assert_eq!(desktop.names("").await, ["common-files"]);
    for wrong in [json!({"Top": "home"}), json!({"Top": "other"}), json!({})] {
        assert_eq!(node.rest(&admin.token, "PUT", url, &wrong).await.status, 400, "{wrong}");
    }
    grant(&node, "personal-files", "rw").await;
    desktop.upload("personal-files/common-files/mine").await;
    assert_eq!(desktop.names("").await, ["common-files", "personal-files"]);

    let fingerprint = async || property(&node, &ana.token, TOP, "oc:data-fingerprint").await;
    for changes in [true, false] {
        let before = fingerprint().await;
        set_top(&node, "ana", "home").await;
        assert_eq!(fingerprint().await != before, changes);
    }
    assert_eq!(node.call_as(&admin, "GET", url, Value::Null).await["Top"], "home");
    let ana = node.with_new_token(&ana).await;
    let desktop = Client::desktop(&node, &ana);
    assert_eq!(desktop.names("").await, ["common-files", "common-files (2)"]);
    assert_eq!(desktop.names("common-files%20(2)").await, ["mine"]);
    set_top(&node, "ana", "workspaces").await;
    let ana = node.with_new_token(&ana).await;
    let desktop = Client::desktop(&node, &ana);
    assert_eq!(desktop.names("").await, ["common-files", "personal-files"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_of_layout_stops_the_desktops_that_signed_in_before() {
    let node = Node::start().await;
    let by_session = node.admin().await;
    let by_token = node.person("ana").await;
    for person in [&by_session, &by_token] {
        let desktop = Client::desktop(&node, person);
        desktop.expect(207, &["PROPFIND "]).await;
        let url = format!("/a/skep/user/{}/sync-layout", person.login);
        let top = text_of(&node.call_as(&by_session, "GET", &url, Value::Null).await["Top"]);
        set_top(&node, &person.login, &top).await;
        desktop.expect(207, &["PROPFIND "]).await;
        set_top(&node, &person.login, if top == "home" { "workspaces" } else { "home" }).await;
        desktop.expect(403, &["PROPFIND ", "PROPFIND common-files"]).await;
        desktop.rclone().expect(207, &["PROPFIND "]).await;
    }
    let new_session = Person { token: node.token().await, ..by_session };
    for person in [new_session, node.with_new_token(&by_token).await] {
        Client::desktop(&node, &person).expect(207, &["PROPFIND "]).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_of_layout_stops_the_desktops_that_send_a_password() {
    let node = Node::start().await;
    node.person_with("ana", json!({"Password": "correct horse battery"})).await;
    let status = async |agent: &str| {
        let basic = "Basic YW5hOmNvcnJlY3QgaG9yc2UgYmF0dGVyeQ==";
        let headers = [("authorization", basic), ("user-agent", agent), ("depth", "1")];
        node.visit("PROPFIND", TOP, &headers, "").await.status
    };
    assert_eq!(status("mirall/3.16.7").await, 207);
    set_top(&node, "ana", "workspaces").await;
    assert_eq!(status("mirall/3.16.7").await, 403);
    assert_eq!(status("rclone/v1.60").await, 207);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_from_an_earlier_level_keeps_the_list_of_workspaces() {
    let node = Node::start_at_level(Level::TWO, AppOptions::default()).await;
    node.raise_level().await;
    let ana = node.admin().await;
    assert_eq!(Client::desktop(&node, &ana).names("").await, ["common-files", "personal-files"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_id_is_found_after_moves_and_only_by_readers() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let bob = node.person("bob").await;
    for top in ["home", "workspaces"] {
        let person = node.person(top).await;
        set_top(&node, top, top).await;
        let desktop = Client::desktop(&node, &person);
        let put = desktop.send("PUT personal-files/f").await;
        let phone = Phone { node: &node, person: person.clone() };
        let number = file_id(&phone, desktop.agent, "~/personal-files/f").await;
        assert_eq!(put.header("oc-fileid").starts_with(&format!("{number:0>8}s")), top == "home");
        let look_up = async |who: &Person, number: &str| {
            let url = format!("/a/skep/path/{number}");
            node.rest(&who.token, "GET", &url, &Value::Null).await
        };
        for unknown in [number.as_str(), "0", "281474976710655"] {
            assert_eq!(look_up(&bob, unknown).await.status, 404, "{unknown}");
        }
        desktop.expect(201, &[&format!("MOVE personal-files/f common-files/{top}")]).await;
        let url = format!("{TOP}common-files/{top}");
        for who in [&person, &bob] {
            let phone = Phone { node: &node, person: who.clone() };
            assert_eq!(file_id(&phone, desktop.agent, &url).await, number);
            let found = look_up(who, &number).await;
            assert!(found.text().contains(&format!("common-files/{top}")), "{}", found.text());
        }
    }
    worker.stop().await;
    node.stop().await;
}
