//! Tests cells and public links through the API.

mod archives;
mod cells;
mod delegation;
mod exposure;
mod hand_over;
pub(crate) mod leavers_past;
mod links;
mod members;
mod moved;
mod moved_past;
mod one_instant;
mod protections;
mod report;
mod resuming;
pub(crate) mod round_trips;
mod spread;
mod spread_homes;
mod stale_forms;
mod teams;
mod traces;
mod unknown_fields;

use serde_json::{Value, json};

use crate::harness::{Node, TestResponse, now_micros};
use crate::people_fixtures::{Person, text_of};
use crate::shares::{TestShare, link_request};

const PLANS: &str = "personal-files/plans";
const PLAN: &str = "personal-files/plans/plan.txt";
const LINK_PASSWORD: &str = "open-sesame";

/// A node with two colleagues. Ana has [`PLAN`].
struct Office {
    node: Node,
    ana: Person,
    bob: Person,
}

impl Office {
    async fn open() -> Self {
        Self::on(Node::start().await).await
    }

    /// Opens an office for a test that needs all homes in one group.
    async fn unspread() -> Self {
        Self::on(Node::start_unspread(skep_api::app::AppOptions::default()).await).await
    }

    async fn on(node: Node) -> Self {
        let ana =
            node.person_with("ana", json!({"Attributes": {"displayName": "Ana Keller"}})).await;
        let bob = node.person("bob").await;
        let office = Self { node, ana, bob };
        office.write(PLAN, "the plan").await;
        office
    }

    async fn close(self) {
        self.node.stop().await;
    }

    /// Creates a file and its parents as Ana.
    async fn write(&self, path: &str, text: &str) {
        let file = json!({"Path": path, "Type": "LEAF", "MetaStore": {"Contents": text}});
        self.call("POST", "/a/tree/create", json!({"Nodes": [file], "Recursive": true})).await;
    }

    /// Sends a request as Ana, which must succeed.
    async fn call(&self, method: &str, path: &str, body: Value) -> Value {
        self.node.call_as(&self.ana, method, path, body).await
    }

    async fn administer(&self, method: &str, path: &str, body: Value) -> Value {
        self.node.call_as(&self.node.admin().await, method, path, body).await
    }

    async fn send(&self, who: &Person, method: &str, path: &str) -> TestResponse {
        self.node.rest(&who.token, method, path, &Value::Null).await
    }

    /// Sends a request as Ana, with one more header.
    async fn send_with(
        &self,
        method: &str,
        path: &str,
        header: (&str, &str),
        body: &str,
    ) -> TestResponse {
        let bearer = format!("Bearer {}", self.ana.token);
        self.node.visit(method, path, &[("authorization", &bearer), header], body).await
    }

    /// Returns the status of a WebDAV request for `plan.txt` in a cell.
    async fn on_plan(&self, who: &Person, method: &str, cell: &TestShare) -> u16 {
        self.send(who, method, &format!("/dav/{}/plan.txt", cell.slug)).await.status.as_u16()
    }

    async fn uuid(&self, path: &str) -> String {
        text_of(
            &self.call("GET", &format!("/a/tree/stat/{path}"), Value::Null).await["Node"]["Uuid"],
        )
    }

    async fn deny(&self, who: &Person, path: &str) {
        let action = json!({"Name": "deny", "Value": "1"});
        let row = json!({"RoleID": who.id, "NodeID": self.uuid(path).await, "Action": action,
            "EvenOnFile": true});
        self.administer("PUT", "/a/acl", row).await;
    }

    async fn cell(&self, members: &[(&str, &str)]) -> TestShare {
        self.node.create_cell(&self.ana.token, "Plans", &[PLANS], members).await
    }

    /// Creates a link that allows downloads, with more fields of `ShareLink`.
    async fn link(&self, path: &str, fields: Value) -> TestShare {
        let mut request = link_request(path, &["Download"]);
        request["ShareLink"] = changed(&request["ShareLink"], &fields);
        if fields["PasswordRequired"] == true {
            request["CreatePassword"] = LINK_PASSWORD.into();
        }
        TestShare::of(&self.node.rest(&self.ana.token, "PUT", "/a/share/link", &request).await)
    }

    /// Sends a request below a link as an anonymous visitor without a session.
    async fn stranger(&self, method: &str, link: &TestShare, below: &str) -> TestResponse {
        self.node.visit(method, &format!("{}{below}", link.url), &[], "").await
    }

    async fn downloads(&self, link: &TestShare) -> String {
        text_of(&self.call("GET", &card_path(link), Value::Null).await["CurrentDownloads"])
    }

    /// Allows another person these actions on a share's card, that is, on its settings.
    async fn show(&self, share: &TestShare, who: &Person, actions: &[&str]) {
        let subject = format!("user:{}", who.login);
        let row = |action| json!({"Subject": subject, "Action": action, "Effect": "allow"});
        let rows: Vec<Value> = actions.iter().map(row).collect();
        self.call("PUT", "/a/share/policies", json!({"Uuid": share.uuid, "Policies": rows})).await;
    }
}

fn card_path(share: &TestShare) -> String {
    format!("/a/share/{}/{}", if share.url.is_empty() { "cell" } else { "link" }, share.uuid)
}

/// Returns a copy of an object with some fields replaced.
fn changed(object: &Value, fields: &Value) -> Value {
    let mut object = object.as_object().expect("an object").clone();
    object.extend(fields.as_object().expect("an object").clone());
    object.into()
}

/// Returns a card as a client sends it that does not know `Revision`, and so may send it twice.
fn without_revision(card: &Value) -> Value {
    changed(card, &json!({"Revision": ""}))
}

fn in_days(days: u64) -> u64 {
    now_micros() / 1_000_000 + days * 86_400
}
