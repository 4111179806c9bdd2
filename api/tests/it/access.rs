//! Tests that rights on folders, cells and links hold through every protocol.

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use skep_api::service::paths::instant;

use crate::harness::{By, Node, TestResponse, now_micros};
use crate::people_fixtures::{Person, column, text_of};

mod acl;
mod apart;
mod as_entered;
mod browsing;
mod canary;
mod copied_notes;
mod duties;
mod explanations;
mod file_rules;
mod future_stamps;
mod mounts;
mod moves;
mod old_copies;
pub(crate) mod past;
mod policy_rows;
mod revocation;
mod roots;
mod routes;
mod saves;
mod searching;
mod shared_pages;
mod strangers;
mod through_shares;
mod uploads;

/// The id of the workspace `common-files`.
pub(crate) const COMMON: &str = "04040404-0404-0404-0404-040404040404";

/// A node with an administrator and two standard users.
pub(crate) struct Office {
    pub(crate) node: Node,
    pub(crate) admin: Person,
    pub(crate) ana: Person,
    pub(crate) bob: Person,
}

impl Office {
    /// Starts a node on which Ana has created `paths`. Those with a dot are files.
    pub(crate) async fn with(paths: &[&str]) -> Self {
        let office = Self::on(Node::start().await).await;
        office.create(paths).await;
        office
    }

    pub(crate) async fn on(node: Node) -> Self {
        let (admin, ana, bob) =
            (node.admin().await, node.person("ana").await, node.person("bob").await);
        Self { node, admin, ana, bob }
    }

    pub(crate) async fn create(&self, paths: &[&str]) {
        for path in paths {
            let kind = if path.contains('.') { "LEAF" } else { "COLLECTION" };
            let node = json!({"Path": path, "Type": kind, "MetaStore": {"Contents": "first"}});
            let body = json!({"Nodes": [node], "Recursive": true});
            self.node.call_as(&self.ana, "POST", "/a/tree/create", body).await;
        }
    }

    /// Sends a WebDAV request. `extra` is the target of a COPY or MOVE, or else the body.
    pub(crate) async fn dav(
        &self,
        who: &Person,
        method: &str,
        path: &str,
        extra: &str,
    ) -> TestResponse {
        self.node.send(request(&who.token, method, &format!("/dav/{path}"), extra)).await
    }

    /// Checks the statuses of WebDAV requests, each `METHOD path [extra] status`.
    pub(crate) async fn expect(&self, who: &Person, script: &str) {
        for line in script.lines().map(str::trim) {
            let words: Vec<&str> = line.split(' ').collect();
            let [method, path, extra @ .., status] = words.as_slice() else { panic!("{line:?}") };
            let answer = self.dav(who, method, path, &extra.join(" ")).await;
            assert_eq!(answer.status.as_str(), *status, "{}: {line}: {}", who.login, answer.text());
        }
    }

    pub(crate) async fn stat(&self, who: &Person, path: &str) -> Value {
        self.node.call_as(who, "GET", &format!("/a/tree/stat/{path}"), Value::Null).await["Node"]
            .take()
    }

    /// Returns the id of an entry that Ana can see.
    pub(crate) async fn id(&self, path: &str) -> String {
        text_of(&self.stat(&self.ana, path).await["Uuid"])
    }

    /// Lists a folder, and checks that its total counts exactly the listed names.
    pub(crate) async fn names(&self, who: &Person, folder: &str) -> Vec<String> {
        let body = json!({"NodePaths": [format!("{folder}/*")]});
        let listed = self.node.call_as(who, "POST", "/a/tree/stats", body).await;
        let paths = column(&listed["Nodes"], "/Path");
        assert_eq!(listed["Pagination"]["Total"], paths.len(), "{listed}");
        paths.iter().filter_map(|path| path.rsplit('/').next()).map(str::to_owned).collect()
    }

    /// Adds a row for a path in `common-files`.
    pub(crate) async fn set(&self, role: &str, action: &str, path: &str) -> Value {
        let row = acl_row(role, action, COMMON, &self.id(path).await);
        self.node.call_as(&self.admin, "PUT", "/a/acl", row).await
    }

    /// Shares Ana's paths with Bob, and returns the slug of the cell.
    pub(crate) async fn share(&self, paths: &[&str], rights: &str) -> String {
        self.node.create_cell(&self.ana.token, "Work", paths, &[(&self.bob.id, rights)]).await.slug
    }

    /// Returns a user with a new token, and the id of that token.
    pub(crate) async fn with_token(&self, who: &Person, mut fields: Value) -> (Person, String) {
        fields["Label"] = json!("test");
        fields["UserLogin"] = json!(who.login);
        let made = self.node.call_as(&self.admin, "POST", "/a/auth/token/personal", fields).await;
        (
            Person { token: text_of(&made["AccessToken"]), ..who.clone() },
            text_of(&made["TokenUuid"]),
        )
    }
}

/// Builds a row that is taken on a file too, like those that earlier releases have stored.
pub(crate) fn acl_row(role: &str, action: &str, workspace: &str, node: &str) -> Value {
    let action = json!({"Name": action, "Value": "1"});
    json!({"RoleID": role, "Action": action, "WorkspaceID": workspace, "NodeID": node,
        "EvenOnFile": true})
}

/// Builds a request. `extra` is the target of a COPY or MOVE, or else the body.
pub(crate) fn request(token: &str, method: &str, uri: &str, extra: &str) -> Request<Body> {
    const LOCK: &str = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                        <locktype><write/></locktype></lockinfo>";
    const PATCH: &str = "<propertyupdate xmlns='DAV:'><set><prop><x xmlns='urn:x'>1</x></prop>\
                         </set></propertyupdate>";
    const NO_LOCK: &str = "<opaquelocktoken:07070707-0707-0707-0707-070707070707>";
    let who = if token.is_empty() { By::Stranger } else { By::Token(token) };
    let request = who.request(method, uri).here();
    let (request, body) = match method {
        "COPY" | "MOVE" => (request.header("destination", &format!("/dav/{extra}")), ""),
        "PROPFIND" => (request.header("depth", "1"), extra),
        "UNLOCK" => (request.header("lock-token", NO_LOCK), ""),
        "LOCK" => (request, LOCK),
        "PROPPATCH" => (request, PATCH),
        _ => (request.header("content-length", &extra.len().to_string()), extra),
    };
    request.body(body.to_owned()).build()
}

/// Returns the present instant as clients write it.
pub(crate) fn now() -> String {
    instant::show(now_micros())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_site_cannot_block_a_login_with_wrong_passwords() {
    let office = Office::with(&[]).await;
    let body = json!({"AuthInfo": {"type": "credentials", "login": "ana", "password": "wrong"}});
    for (site, status) in [("cross-site", 403), ("same-origin", 401)] {
        let headers = [("sec-fetch-site", site), ("content-type", "text/plain")];
        let sent = office.node.dav("POST", "/a/frontend/session", &headers, body.to_string());
        assert_eq!(sent.await.status, status);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webdav_never_ignores_a_part_of_a_url() {
    let office = Office::with(&["common-files/x.txt"]).await;
    let script = "DELETE common-files/x.txt?versionId=1 400
                  COPY common-files/x.txt?at=1 common-files/y.txt 400
                  MOVE common-files/x.txt common-files/C#.txt 400
                  MOVE common-files/x.txt common-files/what?now 400";
    office.expect(&office.ana, script).await;
    assert_eq!(office.names(&office.ana, "common-files").await, ["x.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_site_cannot_use_the_password_that_a_browser_remembers() {
    let office = Office::with(&["common-files/x.txt"]).await;
    let body = json!({"Nodes": [{"Path": "common-files/new", "Type": "COLLECTION"}]}).to_string();
    for (site, status) in [("cross-site", 403), ("same-origin", 200)] {
        let headers = [("sec-fetch-site", site), ("content-type", "text/plain")];
        let answer = office.node.dav("POST", "/a/tree/create", &headers, body.clone()).await;
        assert_eq!(answer.status, status, "{}", answer.text());
        let linked = office.node.dav("GET", "/dav/common-files/x.txt", &headers, "").await;
        assert_eq!(linked.status, 200);
    }
    office.node.stop().await;
}
