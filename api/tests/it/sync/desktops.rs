//! Tests the answers on which it depends whether a desktop client keeps its unsent work.

mod home;
mod mirrors;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::operator_command::What;
use skep_metadata::wire::meta::v1::{ClusterCommand, Command, SetFrozen, command};
use skep_placement::ids::GroupId;

use crate::access::COMMON;
use crate::harness::{By, Node, TestResponse};
use crate::people_fixtures::{Person, text_of};

const TOP: &str = "/remote.php/webdav/";
const OFFICE: &str = "10.1.2.3";
const OUTSIDE: &str = "192.0.2.7";
const DAY_SECONDS: u64 = 86_400;
const PROPERTIES: &str = "<propfind xmlns='DAV:' xmlns:oc='http://owncloud.org/ns'>\
    <prop><getetag/><oc:id/><oc:permissions/><oc:size/></prop></propfind>";

/// A program that uses the addresses of sync clients.
#[derive(Clone, Copy)]
struct Client<'a> {
    node: &'a Node,
    token: &'a str,
    agent: &'a str,
    address: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Listed {
    etag: String,
    id: String,
    letters: String,
    size: String,
}

impl<'a> Client<'a> {
    fn desktop(node: &'a Node, person: &'a Person) -> Self {
        let agent = "Mozilla/5.0 (Linux) mirall/3.16.7 (Nextcloud)";
        Self { node, token: &person.token, agent, address: OFFICE }
    }

    fn outside(self) -> Self {
        Self { address: OUTSIDE, ..self }
    }

    fn rclone(self) -> Self {
        Self { agent: "rclone/v1.60", ..self }
    }

    /// Sends `METHOD PATH [DESTINATION]`, with paths below the top of the sync folder.
    async fn send(self, line: &str) -> TestResponse {
        let words: Vec<&str> = line.split(' ').collect();
        let destination = words.get(2).map(|path| format!("{TOP}{path}"));
        let request = By::Token(self.token)
            .request(words[0], &format!("{TOP}{}", words[1]))
            .here()
            .remote(self.address)
            .header("user-agent", self.agent)
            .header_if("destination", destination.as_deref());
        let body = match words[0] {
            "PROPFIND" => PROPERTIES,
            "PUT" => "text",
            _ => "",
        };
        request.body(body).send(self.node).await
    }

    async fn expect(self, status: u16, lines: &[&str]) {
        for line in lines {
            let answer = self.send(line).await;
            assert_eq!(answer.status, status, "{line}: {}", answer.text());
        }
    }

    /// Lists a folder's members by name. The folder itself has the empty name.
    async fn list(self, folder: &str) -> BTreeMap<String, Listed> {
        let answer = self.send(&format!("PROPFIND {folder}")).await;
        let text = answer.text();
        assert_eq!(answer.status, 207, "{folder}: {text}");
        let document = roxmltree::Document::parse(&text).expect("the answer is XML");
        let mut members = BTreeMap::new();
        for response in document.root_element().children() {
            let value = |name: &str| {
                let found = response.descendants().find(|it| it.tag_name().name() == name);
                found.and_then(|it| it.text()).expect(&text).to_owned()
            };
            let name = value("href")[TOP.len() + folder.len()..].trim_matches('/').to_owned();
            let listed = Listed {
                etag: value("getetag"),
                id: value("id"),
                letters: value("permissions"),
                size: value("size"),
            };
            assert!(members.insert(name, listed).is_none(), "a name is listed twice: {text}");
        }
        members
    }

    async fn has(self, folder: &str, name: &str) -> bool {
        self.list(folder).await.contains_key(name)
    }

    /// Checks that a folder is a stub of what it was before, and returns the refusal's text.
    async fn expect_stub(self, folder: &str, name: &str, before: &Listed) -> String {
        let stub = self.list(folder).await.remove(name).expect("it is still listed");
        assert_eq!((&stub.id, stub.size.as_str()), (&before.id, "0"), "{name}");
        assert_ne!(stub.etag, before.etag, "{name}");
        let refused = self.send(&format!("PROPFIND {folder}/{name}")).await;
        assert_eq!(refused.status, 403, "{name}");
        refused.text()
    }
}

async fn set_top(node: &Node, login: &str, top: &str) {
    let url = format!("/a/skep/user/{login}/sync-layout");
    node.call_as(&node.admin().await, "PUT", &url, json!({"Top": top})).await;
}

async fn uuid(node: &Node, path: &str) -> String {
    let stat = node.dav("GET", &format!("/a/tree/stat/{path}"), &[], "").await.json();
    text_of(&stat["Node"]["Uuid"])
}

async fn deny_outside(node: &Node, resource: &str) {
    let options = json!({"cidr": "10.0.0.0/8", "not": true}).to_string();
    let rule = json!({
        "id": "rule", "effect": "deny", "subjects": ["profile:standard"], "actions": ["read"],
        "resources": [resource],
        "conditions": {"RemoteAddress": {"type": "CIDRCondition", "jsonOptions": options}},
    });
    let group = json!({"Uuid": "office", "ResourceGroup": "acl", "Policies": [rule]});
    node.call_as(&node.admin().await, "PUT", "/a/policy", group).await;
}

/// Creates a workspace beside the common files, in which Ana may write.
async fn workspace(node: &Node, slug: &str, folder: &str) {
    let roots = json!({"RootNodes": {"1": {"Path": format!("pydiods1/{folder}")}}});
    node.call_as(&node.admin().await, "PUT", &format!("/a/workspace/{slug}"), roots).await;
    grant(node, slug, "rw").await;
}

async fn grant(node: &Node, slug: &str, permission: &str) {
    let grant = json!({"Login": "ana", "Workspace": slug, "Permission": permission});
    node.call_as(&node.admin().await, "PUT", "/a/skep/grant", grant).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_folder_takes_new_files_and_a_refusal_has_a_reason() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    set_top(&node, "ana", "workspaces").await;
    set_top(&node, "admin", "workspaces").await;
    for path in ["a/sub/f", "b/f", "c/f"] {
        node.dav("PUT", &format!("/a/skep/files/personal-files/{path}"), &[], "x").await;
    }
    let members = [(ana.id.as_str(), "r")];
    let read_only = node.create_cell(&admin.token, "One", &["personal-files/a"], &members).await;
    let roots = ["personal-files/b", "personal-files/c"];
    let several = node.create_cell(&admin.token, "Two", &roots, &[(&ana.id, "rw")]).await;
    let desktop = Client::desktop(&node, &ana);
    desktop.expect(201, &["PUT personal-files/mine"]).await;
    let frozen = What::SetFrozen(SetFrozen { datasource: 1, frozen: true });
    let what = Some(command::What::Cluster(ClusterCommand { what: Some(frozen.into()) }));
    node.propose(GroupId::SYSTEM, Command { what, ..Command::default() }).await;

    for (folder, reason) in [
        ("", "nothing can be stored here"),
        (&several.slug, "nothing can be stored here"),
        (&read_only.slug, "not granted"),
        (&format!("{}/sub", read_only.slug), "not granted"),
        ("common-files", "frozen"),
    ] {
        let for_desktop = desktop.list(folder).await.remove("").unwrap();
        let for_rclone = desktop.rclone().list(folder).await.remove("").unwrap();
        assert_eq!([&for_desktop.letters, &for_rclone.letters], ["GCK", "G"], "{folder}");
        assert_ne!(for_desktop.etag, for_rclone.etag, "a desktop must read the letters again");
        for method in ["PUT", "MKCOL", "MOVE personal-files/mine", "COPY personal-files/mine"] {
            let answer = desktop.send(&format!("{method} {folder}/new")).await;
            assert_eq!(answer.status, 403, "{method} {folder}");
            let is_upload = !method.contains(' ');
            assert!(!is_upload || answer.text().contains(reason), "{folder}: {}", answer.text());
        }
    }
    assert_eq!(desktop.list(&format!("{}/sub", read_only.slug)).await["f"].letters, "G");
    desktop.expect(403, &["PUT Thesis/1.txt"]).await;
    desktop.expect(404, &["PROPFIND Thesis", "GET personal-files/none"]).await;
    let chunks = "/remote.php/dav/uploads/admin/1";
    let target = format!("{TOP}large.bin");
    assert_eq!(node.dav("MKCOL", chunks, &[("destination", &target)], "").await.status, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workspace_stays_listed_for_as_long_as_a_condition_closes_it() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    set_top(&node, "ana", "workspaces").await;
    set_top(&node, "bob", "workspaces").await;
    let desktop = Client::desktop(&node, &ana);
    desktop.expect(201, &["PUT common-files/f"]).await;
    let before = desktop.list("").await;
    deny_outside(&node, "acl").await;
    for slug in ["common-files", "personal-files"] {
        desktop.outside().expect_stub("", slug, &before[slug]).await;
    }
    assert_ne!(desktop.outside().list("").await[""].etag, before[""].etag);
    desktop.outside().expect(403, &["GET common-files/f", "GET common-files/none"]).await;
    assert!(!desktop.outside().rclone().has("", "common-files").await);
    assert!(!Client::desktop(&node, &bob).outside().has("", "common-files").await, "never shown");

    node.skip_seconds(40 * DAY_SECONDS).await;
    desktop.outside().expect_stub("", "common-files", &before["common-files"]).await;
    assert_eq!(desktop.list("").await["common-files"], before["common-files"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_that_a_condition_closes_stays_listed_and_a_denied_one_does_not() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    for path in ["common-files/d/hr/inner/f", "common-files/d/secret/f", "common-files/d/open/f"] {
        node.dav("PUT", &format!("/a/skep/files/{path}"), &[], "x").await;
    }
    let denial = json!({
        "RoleID": ana.id, "Action": {"Name": "deny", "Value": "1"},
        "WorkspaceID": COMMON, "NodeID": uuid(&node, "common-files/d/secret").await,
        "EvenOnFile": true,
    });
    node.call_as(&admin, "PUT", "/a/acl", denial).await;
    let roots = ["common-files/d/hr", "common-files/d/open"];
    let cell = node.create_cell(&admin.token, "Both", &roots, &[(&ana.id, "r")]).await;
    deny_outside(&node, &format!("acl:{}", uuid(&node, "common-files/d/hr").await)).await;

    let desktop = Client::desktop(&node, &ana);
    for folder in ["common-files/d", &cell.slug] {
        let before = desktop.list(folder).await;
        desktop.outside().expect_stub(folder, "hr", &before["hr"]).await;
        let outside = desktop.outside().list(folder).await;
        assert_eq!(Vec::from_iter(outside.keys()), ["", "hr", "open"]);
        assert_ne!(outside[""].etag, before[""].etag);
        assert_ne!(outside["open"].etag, outside["hr"].etag);
        assert!(!desktop.outside().rclone().has(folder, "hr").await);
        for below in ["hr/inner", "hr/none", "secret"] {
            desktop.outside().expect(404, &[&format!("PROPFIND {folder}/{below}")]).await;
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ended_access_leaves_the_same_stub_for_thirty_days() {
    for top in ["home", "workspaces"] {
        Box::pin(end_access(top)).await;
    }
}

async fn end_access(top: &str) {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    set_top(&node, "ana", top).await;
    let mut cells = Vec::new();
    for name in ["ended", "emptied"] {
        let folder = format!("personal-files/{name}");
        node.dav("PUT", &format!("/a/skep/files/{folder}/f"), &[], "x").await;
        cells.push(node.create_cell(&admin.token, name, &[&folder], &[(&ana.id, "rw")]).await);
    }
    for slug in ["revoked", "deleted", "returned"] {
        workspace(&node, slug, slug).await;
    }
    let desktop = Client::desktop(&node, &ana);
    let before = desktop.list("").await;
    let cell_url = format!("/a/share/cell/{}", cells[0].uuid);
    node.call_as(&admin, "DELETE", &cell_url, Value::Null).await;
    assert_eq!(
        node.dav("DELETE", "/dav/personal-files/emptied", &[], "").await.status,
        204,
        "{top}"
    );
    node.call_as(&admin, "DELETE", "/a/workspace/deleted", Value::Null).await;
    grant(&node, "revoked", "").await;
    grant(&node, "returned", "").await;

    let slugs = [cells[0].slug.as_str(), &cells[1].slug, "revoked", "deleted", "returned"];
    let mut refusals = Vec::new();
    for slug in slugs {
        refusals.push(desktop.expect_stub("", slug, &before[slug]).await);
        for method in ["PUT", "MKCOL", "DELETE", "GET"] {
            refusals.push(desktop.send(&format!("{method} {slug}/f")).await.text());
        }
        assert!(!desktop.rclone().has("", slug).await, "{top}");
    }
    refusals.dedup();
    assert_eq!(refusals.len(), 1, "{refusals:?}");
    let recorded =
        || node.metadata.system_stale().desktop_workspaces(ana.id.parse().expect("an id"));
    let first = recorded().expect("a row");
    grant(&node, "returned", "rw").await;
    assert_eq!(desktop.list("").await["returned"], before["returned"], "{top}");
    let second = recorded().expect("a row");
    assert_ne!(first, second, "{top}");

    node.skip_seconds(29 * DAY_SECONDS).await;
    desktop.expect_stub("", "revoked", &before["revoked"]).await;
    assert_eq!(recorded().expect("a row"), second, "a listing without news writes nothing");
    node.skip_seconds(2 * DAY_SECONDS).await;
    let mut left = desktop.list("").await;
    assert_eq!(left.remove("personal-files").is_some(), top == "workspaces", "{top}");
    assert_eq!(Vec::from_iter(left.into_keys()), ["", "common-files", "returned"], "{top}");
    desktop.expect(404, &["PROPFIND revoked"]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_workspace_takes_the_name_of_a_stub() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    set_top(&node, "ana", "workspaces").await;
    workspace(&node, "team", "one").await;
    let desktop = Client::desktop(&node, &ana);
    let before = desktop.list("").await;
    node.call_as(&admin, "DELETE", "/a/workspace/team", Value::Null).await;
    desktop.expect_stub("", "team", &before["team"]).await;
    workspace(&node, "team", "two").await;
    desktop.expect(404, &["GET team/none"]).await;
    assert_ne!(desktop.list("").await["team"].id, before["team"].id);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ids_and_etags_survive_moves_between_workspaces_that_do_not_overlap() {
    for top in ["home", "workspaces"] {
        Box::pin(move_between_workspaces(top)).await;
    }
}

async fn move_between_workspaces(top: &str) {
    let node = Node::start().await;
    let worker = node.start_worker();
    let ana = node.person("ana").await;
    set_top(&node, "ana", top).await;
    workspace(&node, "team", "team").await;
    let desktop = Client::desktop(&node, &ana);
    desktop.list("").await;
    desktop.expect(201, &["MKCOL personal-files/d"]).await;
    let put = desktop.send("PUT personal-files/d/f").await;
    let before = desktop.list("personal-files/d").await;
    assert_eq!(put.header("oc-fileid"), before["f"].id, "{top}");
    for (from, to) in [("personal-files", "common-files"), ("common-files", "team")] {
        desktop.expect(201, &[&format!("MOVE {from}/d {to}/d")]).await;
        let after = desktop.list(&format!("{to}/d")).await;
        assert_eq!((&after[""].id, &after["f"]), (&before[""].id, &before["f"]), "{to}");
    }

    let admin = node.admin().await;
    let inner = json!({"RootNodes": {"1": {"Path": "pydiods1/team/d"}}, "AllowOverlap": true});
    node.call_as(&admin, "PUT", "/a/workspace/inner", inner).await;
    grant(&node, "inner", "rw").await;
    desktop.list("").await;
    assert_eq!(desktop.list("team/d").await["f"].id, before["f"].id, "{top}");
    assert_ne!(desktop.list("inner").await["f"].id, before["f"].id, "{top}");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_keep_their_etags_when_they_leave_a_cell() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let desktop = Client::desktop(&node, &ana);
    for (number, from) in ["common-files", "personal-files"].into_iter().enumerate() {
        for to in ["common-files", "personal-files"] {
            let name = format!("{number}-{to}");
            let root = format!("{from}/root-{name}");
            for file in ["f", "d/f"] {
                node.dav("PUT", &format!("/a/skep/files/{root}/{file}"), &[], "x").await;
            }
            let cell = node.create_cell(&admin.token, &name, &[&root], &[(&ana.id, "rw")]).await;
            let target = format!("{to}/{name}");
            desktop.expect(201, &[&format!("MKCOL {target}")]).await;
            for (moved, folder) in [("f", ""), ("d", "/d")] {
                let before = desktop.list(&format!("{}{folder}", cell.slug)).await;
                let line = format!("MOVE {}/{moved} {target}/{moved}", cell.slug);
                desktop.expect(201, &[&line]).await;
                let after = desktop.list(&format!("{target}{folder}")).await;
                assert_eq!(after["f"].etag, before["f"].etag, "{line}");
            }
            desktop.expect(201, &[&format!("COPY {target}/f {target}/copy")]).await;
            let both = desktop.list(&target).await;
            assert_ne!(both["copy"].etag, both["f"].etag);
        }
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_is_left_out_if_the_desktop_already_gets_its_folder() {
    let node = Node::start().await;
    let (admin, ana, bob) =
        (node.admin().await, node.person("ana").await, node.person("bob").await);
    let of_ana = Client::desktop(&node, &ana);
    let of_bob = Client::desktop(&node, &bob);
    of_ana.expect(201, &["MKCOL personal-files/plans", "MKCOL common-files/all"]).await;
    let members = [(bob.id.as_str(), "rw")];
    let plans = node.create_cell(&ana.token, "Plans", &["personal-files/plans"], &members).await;
    let members = [(ana.id.as_str(), "rw"), (bob.id.as_str(), "rw")];
    let all = node.create_cell(&admin.token, "All", &["common-files/all"], &members).await;
    assert!(!of_ana.has("", &plans.slug).await && !of_ana.has("", &all.slug).await);
    assert!(of_bob.has("", &plans.slug).await && !of_bob.has("", &all.slug).await);
    assert!(of_ana.rclone().has("", &plans.slug).await);
    of_ana.expect(207, &[&format!("PROPFIND {}", plans.slug)]).await;

    grant(&node, "common-files", "r").await;
    assert!(of_ana.has("", &all.slug).await, "the cell gives more");
    grant(&node, "common-files", "rw").await;
    assert!(of_ana.has("", &all.slug).await, "it may hold unsent work by now");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_account_states_the_quota_with_the_bin() {
    let node = Node::start().await;
    let ana = node.person_with("ana", json!({"Attributes": {"skep:quota_bytes": "10"}})).await;
    let desktop = Client::desktop(&node, &ana);
    desktop.expect(201, &["PUT personal-files/f"]).await;
    desktop.expect(204, &["DELETE personal-files/f"]).await;
    let quota = async |person: &Person| {
        let user = node.call_as(person, "GET", "/ocs/v2.php/cloud/user", Value::Null).await;
        user["ocs"]["data"]["quota"].clone()
    };
    let expected = json!({"used": 4, "free": 6, "total": 10, "relative": 40, "quota": 10});
    assert_eq!(quota(&ana).await, expected);
    assert_eq!(quota(&node.admin().await).await["quota"], -3);
    node.stop().await;
}
