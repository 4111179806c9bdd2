//! Runs the table in `routes.txt`, and checks that it is complete.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio_tungstenite::tungstenite::Message;

use super::{Office, request};
use crate::harness::{Node, now_micros};
use crate::jobs::begin;
use crate::people_fixtures::{Person, new_uuid, text_of};
use crate::rest::socket::Server;
use crate::search::while_indexing;

const FOLDER: &str = "personal-files/f";

/// A request, and the status that each kind of caller must get.
struct RouteRow {
    statuses: Vec<String>,
    /// The statuses for the help desk and the auditor, or none if their duties make no difference.
    on_duty: Vec<String>,
    method: String,
    url: String,
    extra: String,
}

fn rows() -> Vec<RouteRow> {
    let table = include_str!("routes.txt").replace("\n ", " ");
    let row = |line: &str| {
        let mut words = line.split_whitespace().map(str::to_owned).peekable();
        let is_status = |word: &String| word.parse::<u16>().is_ok();
        RouteRow {
            statuses: words.by_ref().take(8).collect(),
            on_duty: std::iter::from_fn(|| words.next_if(is_status)).collect(),
            method: words.next().expect("a method"),
            url: words.next().expect("a URL"),
            extra: words.collect::<Vec<_>>().join(" "),
        }
    };
    table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(row).collect()
}

/// The callers and the objects that the table names.
struct Scene {
    server: Server,
    office: Office,
    callers: [Person; 8],
    /// A standard user who is no member.
    colleague: Person,
    on_duty: [Person; 2],
    values: Vec<(&'static str, String)>,
}

impl Scene {
    async fn new() -> Self {
        let office = Office::with(&["personal-files/f/a.txt"]).await;
        let Office { node, admin, ana, bob } = &office;
        let [anonymous, expired, revoked, locked] = invalid_callers(&office).await;
        let guest = node.external(ana, "guest").await;
        let mail = json!({
            "Host": "localhost", "Port": 1, "Security": "none",
            "From": "skep@example.org", "SiteUrl": "http://here",
        });
        node.call_as(admin, "PUT", "/a/skep/mail", mail).await;
        node.call_as(
            admin,
            "PUT",
            "/a/user/bob",
            json!({"Attributes": {"email": "bob@example.org"}}),
        )
        .await;
        let cell = node
            .create_cell(&ana.token, "Work", &[FOLDER], &[(&guest.id, "r"), (&bob.id, "rw")])
            .await;
        let link = node.create_link(&ana.token, FOLDER, &["Download"]).await;
        let file = office.stat(ana, "personal-files/f/a.txt").await;
        let upload = json!({"Path": "personal-files/f/b.bin", "Size": 70_000, "PartBytes": 65_536});
        let upload = node.call_as(ana, "POST", "/a/skep/uploads", upload).await;
        let copy = json!({"nodes": [FOLDER], "target": "personal-files/g"});
        let values = vec![
            ("{cell}", cell.slug),
            ("{cell_id}", cell.uuid),
            ("{link}", link.uuid),
            ("{link_url}", link.url),
            ("{file}", text_of(&file["Uuid"])),
            ("{version}", text_of(&file["Etag"])),
            ("{upload}", text_of(&upload["Id"])),
            ("{job}", begin(node, &ana.token, "copy", &copy).await),
            ("{bob}", bob.id.clone()),
        ];
        let callers =
            [anonymous, expired, revoked, locked, guest, bob.clone(), ana.clone(), admin.clone()];
        let colleague = node.person("cy").await;
        // A sign-out revokes tokens, so its row needs somebody who makes no call.
        node.person("dan").await;
        let on_duty = [
            node.person_on_duty("desk", "help-desk").await.0,
            node.person_on_duty("auditor", "auditor").await.0,
        ];
        let server = Server::start(&office.node).await;
        Self { server, office, callers, colleague, on_duty, values }
    }

    /// Returns the callers of a row in their order, each with the status that it must get.
    async fn expectations(&self, row: &RouteRow) -> Vec<(&Person, String)> {
        let mut on_duty = row.on_duty.clone();
        if on_duty.is_empty() && row.statuses.iter().any(|status| *status != row.statuses[0]) {
            on_duty = vec![self.send(row, &self.colleague).await.0.to_string(); 2];
        }
        let others = self.callers.iter().zip(row.statuses.clone());
        self.on_duty.iter().zip(on_duty).chain(others).collect()
    }

    async fn filled(&self, text: &str, who: &Person) -> String {
        let Office { node, ana, bob, .. } = &self.office;
        let text = text.replace("{who}", &who.login).replace("{token}", &who.token);
        let text = self.values.iter().fold(text, |text, (name, value)| text.replace(name, value));
        let Some((before, rest)) = text.split_once("{new_") else { return text };
        let (kind, after) = rest.split_once('}').expect("a closing brace");
        let members = [(self.callers[4].id.as_str(), "r"), (&bob.id, "rw")];
        let id = match kind {
            "cell" => node.create_cell(&ana.token, "New", &[FOLDER], &members).await.uuid,
            "link" => node.create_link(&ana.token, FOLDER, &["Preview"]).await.uuid,
            "team" => {
                // Bob can be in only a few of Ana's teams, so the earlier ones go.
                let all =
                    node.call_as(ana, "GET", "/a/skep/contacts?kind=teams", json!(null)).await;
                for team in crate::people_fixtures::column(&all["Contacts"], "/Uuid") {
                    node.call_as(ana, "DELETE", &format!("/a/role/{team}"), json!(null)).await;
                }
                node.team(ana, "New", &[bob]).await
            }
            "token" => self.office.with_token(ana, json!({})).await.1,
            "undo" => {
                let preview = json!({"Since": super::now(), "DryRun": true});
                text_of(&node.call_as(ana, "POST", "/a/skep/undo", preview).await["Id"])
            }
            "id" => new_uuid(),
            other => panic!("the table asks for a new {other}"),
        };
        format!("{before}{id}{after}")
    }

    async fn send(&self, row: &RouteRow, who: &Person) -> (u16, String) {
        let (url, extra) = (self.filled(&row.url, who).await, self.filled(&row.extra, who).await);
        if row.method == "SOCKET" {
            return self.talk(who, &url, &extra).await;
        }
        let mut request = request(&who.token, &row.method, &url, &extra);
        if url.starts_with("/web/") && request.headers_mut().remove("authorization").is_some() {
            let cookie = format!("skep_session={}", who.token);
            request.headers_mut().insert("cookie", cookie.parse().expect("a value"));
        }
        if row.method == "POST" && !extra.starts_with('{') && extra.contains('=') {
            let form = "application/x-www-form-urlencoded".parse().expect("a value");
            request.headers_mut().insert("content-type", form);
            // Forms and REST calls share the limits of an address.
            request.extensions_mut().insert(SocketAddr::from(([192, 0, 2, 1], 1)));
        }
        let answer = self.office.node.send(request).await;
        (answer.status.as_u16(), answer.text())
    }

    /// Subscribes to a socket and sends a message, or else a ping. Returns the first reply.
    async fn talk(&self, who: &Person, url: &str, message: &str) -> (u16, String) {
        let mut socket = self.server.connect(url).await;
        let subscribe = json!({"@type": "subscribe", "jwt": who.token}).to_string();
        let next = if message.is_empty() { Message::Ping("ready?".into()) } else { message.into() };
        // Send both messages in one write. Otherwise the server could reject the subscription and
        // close the socket before the second is sent.
        socket.feed(subscribe.into()).await.expect("the socket is open");
        socket.send(next).await.expect("the socket is open");
        let text = loop {
            match socket.next().await.expect("a reply").expect("the socket is open") {
                Message::Text(text) => break text.to_string(),
                Message::Pong(_) => break String::new(),
                _other => {}
            }
        };
        let codes = [("not signed in", 401), ("not-found", 404), ("error", 500)];
        let code = codes.into_iter().find(|(code, _)| text.to_lowercase().contains(code));
        (code.map_or(200, |(_, status)| status), text)
    }
}

/// Returns the callers of the table's first four columns: anonymous, expired, revoked and locked.
async fn invalid_callers(office: &Office) -> [Person; 4] {
    let Office { node, admin, .. } = office;
    let named =
        |login: &str, token: String| Person { id: String::new(), login: login.to_owned(), token };
    let (expired, _) = office.with_token(admin, json!({"AutoRefresh": 1})).await;
    let expiry = now_micros() + 1_100_000;
    let (revoked, id) = office.with_token(admin, json!({})).await;
    node.call_as(admin, "DELETE", &format!("/a/auth/tokens/{id}"), Value::Null).await;
    let locked = node.person_with("locked", json!({"Attributes": {"profile": "admin"}})).await;
    node.call_as(admin, "PUT", "/a/user/locked", json!({"Attributes": {"locks": r#"["logout"]"#}}))
        .await;
    node.eventually("the token's expiry", async || now_micros() > expiry).await;
    [
        named("anonymous", String::new()),
        named("expired", expired.token),
        named("revoked", revoked.token),
        locked,
    ]
}

/// Reads the routes that `/openapi.json` does not describe from the source of their routers.
fn undocumented_routes() -> Vec<(String, &'static str)> {
    let sources = [
        include_str!("../../../src/pages/sign_in.rs"),
        include_str!("../../../src/pages/sign_in/oidc.rs"),
        include_str!("../../../src/rest/ws.rs"),
        include_str!("../../../src/wopi.rs"),
    ];
    let mut routes = Vec::new();
    for line in sources.into_iter().flat_map(str::lines) {
        let route = line.trim().strip_prefix(".route(\"").and_then(|rest| rest.split_once('"'));
        let Some((path, handlers)) = route else { continue };
        for (call, method) in [("get(", "GET"), ("post(", "POST"), ("any(", "SOCKET")] {
            routes.extend(handlers.contains(call).then(|| (method.to_owned(), path)));
        }
    }
    assert!(routes.len() > 20, "the routers are no longer written in the expected form");
    routes
}

/// Returns the number of literal components of a route, if it serves the URL.
fn closeness(route: &str, url: &str) -> Option<usize> {
    let mut names = url.split('?').next()?.split('/');
    let mut literals = 0;
    for part in route.split('/') {
        let name = names.next()?;
        if !part.starts_with('{') {
            literals += (part == name).then_some(1)?;
        }
    }
    (route.ends_with('}') || names.next().is_none()).then_some(literals)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_caller_gets_the_answer_in_the_table() {
    let scene = Scene::new().await;
    let mut faults = Vec::new();
    let folder = TempDir::new().expect("a folder");
    while_indexing(&scene.office.node, folder.path(), async {
        for row in rows() {
            for (who, expected) in scene.expectations(&row).await {
                let (status, text) = scene.send(&row, who).await;
                if status.to_string() != expected || text.contains("no such call") {
                    let request = format!("{} {} as {}", row.method, row.url, who.login);
                    faults.push(format!("{request}: {status} instead of {expected}: {text:.200}"));
                }
            }
        }
    })
    .await;
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
    scene.server.stop().await;
    scene.office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_has_a_row() {
    let node = Node::start().await;
    let document = node.visit("GET", "/openapi.json", &[], "").await.json();
    let mut routes = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().expect("paths") {
        let methods = methods.as_object().expect("methods").keys();
        routes.extend(methods.map(|method| (method.to_uppercase(), path.as_str())));
    }
    let options = node.visit("OPTIONS", "/dav/", &[], "").await;
    routes.extend(
        options.header("allow").split(", ").map(|method| (method.to_owned(), "/dav/{path}")),
    );
    routes.extend(undocumented_routes());
    let mut missing = routes.clone();
    for row in rows() {
        let candidates = routes.iter().filter(|(method, _)| *method == row.method);
        if let Some((_, route)) =
            candidates.filter_map(|route| Some((closeness(route.1, &row.url)?, route))).max()
        {
            missing.remove(route);
        }
    }
    assert!(missing.is_empty(), "add rows for these to routes.txt: {missing:?}");
    node.stop().await;
}
