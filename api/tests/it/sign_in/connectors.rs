//! Tests the accounts of connectors over time. The browser tests cover TLS and a real provider.

mod code_flow;
mod directory;
mod hardened;
mod kept_roles;
mod matching;
mod provider;
mod slapd;

use serde_json::{Value, json};

use super::{basic_works, is_accepted};
use crate::access::COMMON;
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::text_of;

const DAY_SECONDS: u64 = 24 * 3_600;
const CONNECTOR: &str = "/a/skep/connectors/sso";

async fn call(node: &Node, method: &str, path: &str, body: Value) -> Value {
    let mut admin = node.admin().await;
    // A session does not outlast the days that the tests skip.
    if !is_accepted(node, &admin.token).await {
        admin.token = node.token().await;
    }
    node.call_as(&admin, method, path, body).await
}

fn merged(mut object: Value, more: &Value) -> Value {
    for (name, value) in more.as_object().expect("an object") {
        object[name] = value.clone();
    }
    object
}

/// The rights of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Account {
    /// The labels of its roles, sorted.
    roles: Vec<String>,
    is_admin: bool,
    is_disabled: bool,
}

impl Account {
    fn with(roles: &[&str]) -> Self {
        let roles = roles.iter().map(|role| (*role).to_owned()).collect();
        Self { roles, is_admin: false, is_disabled: false }
    }

    fn admin(self) -> Self {
        Self { is_admin: true, ..self }
    }

    fn disabled(self) -> Self {
        Self { is_disabled: true, ..self }
    }
}

async fn account_of(node: &Node, login: &str) -> Account {
    let user = call(node, "GET", &format!("/a/user/{login}"), Value::Null).await;
    let all = user["Roles"].as_array().expect("a list").iter();
    let given = all.filter(|role| role["UserRole"] != true && role["GroupRole"] != true);
    let mut roles: Vec<_> = given.map(|role| text_of(&role["Label"])).collect();
    roles.sort();
    Account {
        roles,
        is_admin: user["Attributes"]["profile"] == "admin",
        is_disabled: user["Attributes"]["locks"].is_string(),
    }
}

async fn role_id(node: &Node, label: &str) -> String {
    let found = call(node, "POST", "/a/role", json!({})).await;
    let roles = found["Roles"].as_array().expect("a list");
    text_of(&roles.iter().find(|role| role["Label"] == label).expect("the role exists")["Uuid"])
}

/// Adds a row for the common files, or for the entry with this id.
async fn set_right(node: &Node, label: &str, action: &str, entry: &str) {
    let row = json!({
        "RoleID": role_id(node, label).await, "Action": {"Name": action, "Value": "1"},
        "WorkspaceID": COMMON, "NodeID": entry,
    });
    call(node, "PUT", "/a/acl", row).await;
}

/// Returns the login and the label of each role that the status lists as kept.
fn kept_roles(node: &Node) -> Vec<String> {
    let view = node.metadata.system_stale();
    let mut kept = Vec::new();
    for key in view.each_kept_role() {
        let key = key.expect("a row");
        let user = view.user(key.user).expect("a read").expect("the user exists");
        let role = view.role(key.role).expect("a read").expect("the role exists");
        kept.push(format!("{} {}", user.login, role.label));
    }
    kept.sort();
    kept
}

async fn token_of(node: &Node, login: &str) -> String {
    let wanted = json!({"UserLogin": login, "Label": "phone"});
    text_of(&call(node, "POST", "/a/auth/token/personal", wanted).await["AccessToken"])
}

async fn problem_of(node: &Node) -> String {
    let all = call(node, "GET", "/a/skep/connectors", Value::Null).await;
    text_of(&all["Connectors"][0]["SyncProblem"])
}

/// Links Bob to a provider that is never contacted, and returns his permanent token.
async fn link_bob(node: &Node) -> String {
    let bob = node.person("bob").await;
    let made =
        node.call_as(&bob, "POST", "/a/auth/token/personal", json!({"Label": "phone"})).await;
    let settings = json!({"Url": "https://id.example.org", "ClientId": "skep"});
    call(node, "PUT", CONNECTOR, json!({"Settings": settings})).await;
    call(node, "PUT", &format!("{CONNECTOR}/users/bob"), json!({})).await;
    text_of(&made["AccessToken"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_absence_from_the_provider_stops_tokens_and_later_the_account() {
    let node = Node::start().await;
    let token = link_bob(&node).await;
    assert!(!basic_works(&node, &format!("bob:{PASSWORD}")).await);
    for (days, works, is_disabled) in [(29, true, false), (2, false, false), (60, false, true)] {
        node.skip_seconds(days * DAY_SECONDS).await;
        assert_eq!(is_accepted(&node, &token).await, works, "{days}");
        node.app.sync_connectors().await.unwrap();
        let bob = call(&node, "GET", "/a/user/bob", Value::Null).await;
        assert_eq!(bob["Attributes"]["locks"].is_string(), is_disabled, "{bob}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_accounts_of_a_deleted_connector_are_closed_until_they_are_unlinked() {
    let node = Node::start().await;
    let token = link_bob(&node).await;
    call(&node, "DELETE", CONNECTOR, json!({})).await;
    assert!(!is_accepted(&node, &token).await);
    call(&node, "DELETE", &format!("{CONNECTOR}/users/bob"), json!({})).await;
    assert!(is_accepted(&node, &token).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_linked_account_gets_no_password_and_one_administrator_stays_local() {
    let node = Node::start().await;
    link_bob(&node).await;
    let admin = node.admin().await;
    for (method, path, body, status) in [
        ("PUT", "/a/user/bob", json!({"Password": "another password"}), 403),
        ("POST", "/a/skep/user/bob/invite", json!({}), 409),
        ("PUT", "/a/user/bob", json!({"Attributes": {"profile": "admin"}}), 200),
        ("PUT", "/a/skep/connectors/sso/users/admin", json!({}), 403),
    ] {
        assert_eq!(node.status_as(&admin, method, path, body).await, status, "{path}");
    }
    node.stop().await;
}
