//! Tests of security policies and of the audit log's calls, and the fixtures that they share.

mod audit;
mod audit_log;
mod audited_changes;
mod calls;
mod conditions;
mod examples;
mod files;
mod item_events;
mod merges;
mod proxies;
mod rest_downloads;
mod strangers;

use serde_json::{Value, json};

use crate::harness::{By, Node, TestResponse};
use crate::people_fixtures::{Person, text_of};

const OFFICE: &str = "10.1.2.3";
const OUTSIDE: &str = "192.0.2.7";

/// A node with its administrator and one standard user.
struct Office {
    node: Node,
    admin: Person,
    bob: Person,
}

impl Office {
    async fn start() -> Self {
        let node = Node::start().await;
        Self { admin: node.admin().await, bob: node.person("bob").await, node }
    }

    /// Sends `METHOD PATH [DESTINATION]` from an address. `~` is the common files in WebDAV.
    async fn send(&self, address: &str, who: &Person, line: &str, body: &str) -> TestResponse {
        let line = line.replace('~', "/dav/common-files");
        let words: Vec<&str> = line.split(' ').collect();
        By::Token(&who.token)
            .request(words[0], words[1])
            .here()
            .remote(address)
            .header("user-agent", "=tester")
            .header_if("x-forwarded-for", (address == OUTSIDE).then_some(OFFICE))
            .header_if("destination", words.get(2).copied())
            .header_if("depth", (words[0] == "PROPFIND").then_some("1"))
            .body(body.to_owned())
            .send(&self.node)
            .await
    }

    /// Sends requests from the office, and compares the status of each.
    async fn expect(&self, who: &Person, steps: &[(&str, u16)]) {
        for (line, status) in steps {
            let body = if line.starts_with("PUT") { "text" } else { "" };
            let answer = self.send(OFFICE, who, line, body).await;
            assert_eq!(answer.status, *status, "{}: {line}: {}", who.login, answer.text());
        }
    }

    /// Makes a call as the administrator.
    async fn attempt(&self, line: &str, body: &Value) -> TestResponse {
        self.send(OFFICE, &self.admin, line, &body.to_string()).await
    }

    /// Makes a call as the administrator, which must succeed.
    async fn call(&self, line: &str, body: &Value) -> Value {
        let answer = self.attempt(line, body).await;
        assert_eq!(answer.status, 200, "{line}: {}", answer.text());
        answer.json()
    }

    async fn store(&self, group: &Value) -> Value {
        self.call("PUT /a/policy", group).await
    }

    async fn logs(&self, query: &str) -> Value {
        self.call("POST /a/log/audit", &json!({"Query": query})).await["Logs"].take()
    }

    async fn uuid(&self, name: &str) -> String {
        let stat = self.call(&format!("GET /a/tree/stat/common-files/{name}"), &Value::Null).await;
        text_of(&stat["Node"]["Uuid"])
    }
}

/// Builds the group `test`, whose one rule denies an action.
fn deny(subject: &str, resource: &str, action: &str, conditions: Value) -> Value {
    let kind = ["acl", "oidc"].into_iter().find(|kind| resource.starts_with(kind));
    json!({"Uuid": "test", "ResourceGroup": kind.unwrap_or("rest"), "Policies": [{
        "id": "rule", "effect": "deny", "subjects": [subject], "resources": [resource],
        "actions": [action], "conditions": conditions,
    }]})
}

fn when(key: &str, kind: &str, options: Value) -> Value {
    json!({key: {"type": format!("{kind}Condition"), "jsonOptions": options.to_string()}})
}

fn always() -> Value {
    json!({})
}

fn from_outside() -> Value {
    when("RemoteAddress", "CIDR", json!({"cidr": "10.0.0.0/8", "not": true}))
}

fn since_long_ago() -> Value {
    when("ServerTime", "DateAfter", json!({"matches": "2001-01-01T00:00+0000"}))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_that_names_nothing_is_refused() {
    let office = Office::start().await;
    let misspelt = when("NodeMeta:usermeta-tgas", "StringMatch", json!({"matches": "secret"}));
    for (group, why) in [
        (
            deny("role:01234567-89ab-4def-8123-456789abcdef", "acl", "read", always()),
            "no such role",
        ),
        (deny("profile:standard", "acl", "read", misspelt), "no such namespace"),
        (deny("profile:anon", "oidc", "login", always()), "do not sign in"),
    ] {
        let answer = office.attempt("PUT /a/policy", &group).await;
        assert!(answer.status == 400 && answer.text().contains(why), "{why}: {}", answer.text());
    }
    office.node.stop().await;
}
