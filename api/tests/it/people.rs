//! Tests users and user groups: who sees whom, and who may change which field.

mod accounts;
mod names;
mod privacy;
mod teams;
mod twins;
mod user_summary;

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{Person, column, text_of};

/// The default rules of a user made by an administrator, as Cells documents them.
const MADE_BY_AN_ADMINISTRATOR: &str = "
    User.Uuid | profile:admin    | write | allow | user is always editable by admins
    User.Uuid | profile:standard | read  | allow | user is visible in address books of other users
    User.Uuid | user:User.Uuid   | write | allow | user must be able to edit himself";

/// The default rules of a shared user B made by a user A.
const MADE_BY_A_USER: &str = "
    User.B | profile:admin  | write | allow | user is always editable by admins
    User.B | profile:admin  | read  | allow | user is always visible to admins
    User.B | user:User.Uuid | read  | allow | user must be able to read his own properties
    User.B | user:User.Uuid | write | allow | user must be able to edit himself
    User.B | user:User.A    | read  | allow | user B is only visible in user A address book";

/// The row that A adds to show B to a team.
const SHOWN_TO_A_TEAM: &str = "
    User.B | role:TeamXRoleId | read | allow | let users with role TeamXRoleId see this user B";

fn quoted(table: &str, ids: &[(&str, &String)]) -> BTreeSet<Vec<String>> {
    let table = ids.iter().fold(table.to_owned(), |table, (name, id)| table.replace(name, id));
    let cells = |line: &str| line.split('|').take(4).map(|cell| cell.trim().to_owned()).collect();
    table.lines().skip(1).map(cells).collect()
}

fn rows(object: &Value) -> BTreeSet<Vec<String>> {
    let fields = ["Resource", "Subject", "Action", "Effect"];
    let cells = |row: &Value| fields.map(|field| text_of(&row[field]).to_lowercase()).to_vec();
    object["Policies"].as_array().expect("rows").iter().map(cells).collect()
}

pub(crate) fn rule(subject: &str, action: &str, effect: &str) -> Value {
    json!({"Subject": subject, "Action": action, "Effect": effect})
}

async fn get(node: &Node, who: &Person, login: &str) -> Value {
    node.call_as(who, "GET", &format!("/a/user/{login}"), Value::Null).await
}

async fn put(node: &Node, who: &Person, login: &str, body: Value) -> u16 {
    node.status_as(who, "PUT", &format!("/a/user/{login}"), body).await
}

async fn delete(node: &Node, who: &Person, login: &str) -> u16 {
    node.status_as(who, "DELETE", &format!("/a/user/{login}"), Value::Null).await
}

pub(crate) async fn found(node: &Node, who: &Person, mut query: Value) -> Vec<String> {
    query["NodeType"] = json!("USER");
    let page = node.call_as(who, "POST", "/a/user", json!({"Queries": [query]})).await;
    let logins = column(&page["Users"], "/Login");
    assert_eq!(page["Total"], logins.len(), "the total counts what is shown");
    logins
}

fn attribute(name: &str, value: &str) -> Value {
    json!({"Attributes": {name: value}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_made_by_an_administrator_has_the_documented_default_rules() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    for profile in ["admin", "standard", "shared"] {
        let login = format!("{profile}-user");
        let user = node.person_with(&login, attribute("profile", profile)).await;
        let expected = quoted(MADE_BY_AN_ADMINISTRATOR, &[("User.Uuid", &user.id)]);
        assert_eq!(rows(&get(&node, &admin, &login).await), expected);
        for (who, status) in [(&admin, 200), (&user, 200), (&ana, 403)] {
            assert_eq!(put(&node, who, &login, attribute("displayName", &who.login)).await, status);
        }
        assert_eq!(get(&node, &ana, &login).await["Attributes"]["displayName"], login);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_external_user_has_the_documented_default_rules() {
    let node = Node::start().await;
    let (admin, a) = (node.admin().await, node.person("a").await);
    let (member, other) = (node.person("member").await, node.person("other").await);
    let (b, team) = (node.external(&a, "b").await, node.team(&a, "X", &[&member]).await);
    let ids = [("User.B", &b.id), ("User.Uuid", &b.id), ("User.A", &a.id), ("TeamXRoleId", &team)];
    let mut record = get(&node, &a, "b").await;
    assert_eq!(rows(&record), quoted(MADE_BY_A_USER, &ids));
    for (who, count) in [(&admin, 1), (&a, 1), (&b, 1), (&member, 0), (&other, 0)] {
        assert_eq!(found(&node, who, json!({"Login": "b"})).await.len(), count, "{}", who.login);
    }
    assert_eq!(found(&node, &b, json!({})).await, ["b"], "an external user sees only itself");

    let shown = rule(&format!("role:{team}"), "READ", "allow");
    record["Policies"].as_array_mut().expect("rows").push(shown);
    let record = node.call_as(&a, "PUT", "/a/user/b", record).await;
    assert_eq!(rows(&record), quoted(&format!("{MADE_BY_A_USER}{SHOWN_TO_A_TEAM}"), &ids));
    assert_eq!(get(&node, &member, "b").await["Attributes"]["skep:added_by"], "a");
    assert!(found(&node, &other, json!({"Login": "b"})).await.is_empty());
    for (who, status) in [(&admin, 200), (&b, 200), (&member, 403)] {
        assert_eq!(put(&node, who, "b", attribute("displayName", &who.login)).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_field_that_the_caller_may_not_set_refuses_the_whole_request() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let role = node.role(json!({"Label": "Auditors"})).await;
    node.user_group("/sales").await;
    for mut body in [
        attribute("profile", "admin"),
        attribute("locks", r#"["logout"]"#),
        attribute("skep:quota_bytes", "1"),
        attribute("skep:owner", &admin.id),
        json!({"Roles": [{"Uuid": role}]}),
        json!({"Policies": [rule("*", "READ", "allow")]}),
        json!({"IsGroup": true}),
    ] {
        body["Attributes"]["displayName"] = json!("Changed");
        assert_eq!(put(&node, &ana, "new", body.clone()).await, 403, "{body}");
        assert_eq!(put(&node, &ana, "ana", body.clone()).await, 403, "{body}");
    }
    assert_eq!(put(&node, &ana, "new", attribute("profile", "standard")).await, 403);
    assert_eq!(put(&node, &ana, "ana", json!({"GroupPath": "/sales"})).await, 403);
    assert_eq!(put(&node, &ana, "admin", json!({"Password": PASSWORD})).await, 403);
    assert_eq!(found(&node, &admin, json!({})).await, ["admin", "ana"]);
    assert_eq!(get(&node, &admin, "ana").await["Attributes"]["displayName"], "");

    let body = json!({"GroupPath": "/sales", "Uuid": role});
    let made = node.call_as(&ana, "PUT", "/a/user/new", body).await;
    assert!(made["GroupPath"] == "/" && made["Uuid"] != role, "{made}");
    assert_eq!(made["Attributes"]["profile"], "shared");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn colleagues_neither_see_nor_find_private_fields() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let role = node.role(json!({"Label": "Leaving"})).await;
    let fields = json!({"email": "b@example.org", "skep:quota_bytes": "9", "note": "secret"});
    node.person_with("bob", json!({"Attributes": fields, "Roles": [{"Uuid": role}]})).await;
    let bob = get(&node, &ana, "bob").await;
    assert_eq!(bob["Attributes"], json!({"displayName": "", "email": "b@example.org"}));
    assert!(bob.get("Roles").is_none() && bob.get("Policies").is_none(), "{bob}");
    for query in
        [json!({"HasRole": role}), json!({"AttributeName": "note", "AttributeValue": "s*"})]
    {
        assert_eq!(found(&node, &admin, query.clone()).await, ["bob"]);
        assert!(found(&node, &ana, query).await.is_empty());
    }
    for (who, login) in [(&ana, "bob"), (&ana, "ana"), (&admin, "bob"), (&admin, "admin")] {
        let record = get(&node, who, login).await;
        assert!(!record.to_string().contains("argon2"), "{record}");
        assert_eq!(put(&node, who, login, record.clone()).await, 200, "{record}");
        assert_eq!(get(&node, who, login).await, record, "sending it back changes nothing");
    }
    let everybody = json!({"ResourcePolicyQuery": {"Type": "ANY"}});
    assert_eq!(node.status_as(&ana, "POST", "/a/user", everybody).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hidden_people_are_answered_like_missing_ones() {
    let node = Node::start().await;
    let (ana, eve) = (node.person("ana").await, node.person("eve").await);
    let team = format!("/a/skep/team/{}/members", node.team(&eve, "Mine", &[]).await);
    let hidden_team = "/a/role/bbbbbbbb-0000-4000-8000-000000000000";
    let probe = async || {
        let mut answers = Vec::new();
        for (method, path, body) in [
            ("GET", "/a/user/guest", Value::Null),
            ("DELETE", "/a/user/guest", Value::Null),
            ("PUT", "/a/user/roles/guest", json!({"Roles": []})),
            ("GET", "/a/graph/relation/guest", Value::Null),
            ("PATCH", team.as_str(), json!({"Add": ["guest"]})),
            ("GET", hidden_team, Value::Null),
            ("DELETE", hidden_team, Value::Null),
            ("POST", "/a/activity/stream", json!({"Context": "USER_ID", "ContextData": "guest"})),
            ("POST", "/a/user", json!({})),
            ("POST", "/a/role", json!({"Queries": [{"IsUserRole": true}, {"IsTeam": true}]})),
            ("GET", "/a/skep/contacts", Value::Null),
        ] {
            let answer = node.rest(&eve.token, method, path, &body).await;
            assert_eq!(answer.status, if answers.len() < 8 { 404 } else { 200 }, "{method} {path}");
            answers.push(answer.text());
        }
        answers
    };
    let missing = probe().await;
    node.external(&ana, "guest").await;
    node.call_as(&ana, "PUT", hidden_team, json!({"Label": "Hidden", "IsTeam": true})).await;
    assert_eq!(probe().await, missing);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_hides_from_administrators_or_owners_or_shows_themselves() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let (bob, guest) = (node.person("bob").await, node.external(&ana, "guest").await);
    let show = json!({"Policies": [rule("profile:standard", "READ", "allow")]});
    assert_eq!(put(&node, &guest, "guest", show).await, 403);
    assert_eq!(put(&node, &guest, "friend", json!({})).await, 403);
    let hide = json!({"Policies": [rule("user:bob", "READ", "allow"), rule("*", "ANY", "deny")]});
    assert_eq!(put(&node, &admin, "guest", hide).await, 200);
    for (who, count) in [(&admin, 1), (&ana, 1), (&guest, 1), (&bob, 0)] {
        assert_eq!(found(&node, who, json!({"Login": "guest"})).await.len(), count);
    }
    assert_eq!(put(&node, &admin, "ana", json!({"Policies": []})).await, 200);
    assert_eq!(found(&node, &bob, json!({})).await, ["admin", "bob"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_user_makes_nothing_hidden_visible() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let bob = node.person("bob").await;
    assert_eq!(put(&node, &bob, "of-bob", json!({})).await, 200);
    let shown = json!({"Policies": [rule("user:bob", "READ", "allow")]});
    assert_eq!(put(&node, &ana, "of-ana", shown).await, 200);
    assert_eq!(found(&node, &bob, json!({"Login": "of-*"})).await, ["of-ana", "of-bob"]);
    assert_eq!(delete(&node, &admin, "bob").await, 200);
    assert_eq!(put(&node, &admin, "bob", json!({"Uuid": bob.id})).await, 409);
    let successor = node.person("bob").await;
    assert!(found(&node, &successor, json!({"Login": "of-*"})).await.is_empty());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_controls_an_external_user_only_until_the_first_sign_in() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    assert_eq!(put(&node, &ana, "mistake", json!({})).await, 200);
    assert_eq!(delete(&node, &ana, "mistake").await, 200);
    assert_eq!(put(&node, &ana, "guest", json!({"Password": PASSWORD})).await, 200);
    assert_eq!(get(&node, &admin, "guest").await["Attributes"]["locks"], r#"["pass_change"]"#);
    assert_eq!(put(&node, &ana, "guest", attribute("email", "g@example.org")).await, 200);
    assert_eq!(put(&node, &ana, "guest", json!({"Password": PASSWORD})).await, 403);

    assert_eq!(put(&node, &admin, "guest", attribute("locks", "[]")).await, 200);
    let body = json!({"AuthInfo": {"type": "credentials", "login": "guest", "password": PASSWORD}});
    let session = node.rest("none", "POST", "/a/frontend/session", &body).await.json();
    let guest = Person { token: text_of(&session["JWT"]), ..ana.clone() };
    for name in ["email", "displayName"] {
        assert_eq!(put(&node, &ana, "guest", attribute(name, "ana@example.org")).await, 403);
    }
    assert_eq!(delete(&node, &ana, "guest").await, 403);

    let mut email = attribute("email", "new@example.org");
    for (old, status) in [("", 403), ("not the password", 401), (PASSWORD, 200)] {
        email["OldPassword"] = json!(old);
        assert_eq!(put(&node, &guest, "guest", email.clone()).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guessing_logins_by_creating_users_is_limited() {
    let node = Node::start().await;
    let (ana, eve) = (node.person("ana").await, node.person("eve").await);
    node.external(&ana, "guest").await;
    for _ in 0..20 {
        assert_eq!(put(&node, &eve, "guest", json!({})).await, 409);
    }
    assert_eq!(put(&node, &eve, "guest", json!({})).await, 429);
    assert_eq!(put(&node, &eve, "free", json!({})).await, 429);
    assert_eq!(put(&node, &ana, "free", json!({})).await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saving_an_outdated_user_record_does_not_bring_back_a_removed_role() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let role = node.role(json!({"Label": "Payroll"})).await;
    node.set_roles(&bob, &[&role]).await;
    let older = get(&node, &admin, "bob").await;
    assert_eq!(column(&older["Roles"], "/Uuid"), ["ROOT_GROUP", &role, &bob.id]);
    node.set_roles(&bob, &[]).await;
    assert_eq!(put(&node, &admin, "bob", older).await, 409);
    assert!(found(&node, &admin, json!({"HasRole": role})).await.is_empty());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn administrators_cannot_disable_or_demote_themselves() {
    let node = Node::start().await;
    let second = node.person_with("second", attribute("profile", "admin")).await;
    node.person_with("third", attribute("profile", "admin")).await;
    for body in [attribute("profile", "standard"), attribute("locks", r#"["logout"]"#)] {
        assert_eq!(put(&node, &second, "second", body.clone()).await, 403);
        assert_eq!(put(&node, &second, "third", body).await, 200);
    }
    for name in ["profile", "locks", "skep:quota_bytes", "skep:unknown", "displayName"] {
        assert_eq!(put(&node, &second, "admin", attribute(name, "two\nlines")).await, 400);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_groups_nest_and_are_deleted_only_when_empty() {
    let node = Node::start().await;
    let (admin, staff) = (node.admin().await, node.user_group("/staff").await);
    let sales = node.user_group("/staff/sales").await;
    let bob = node.person_with("bob", json!({"GroupPath": "/staff/sales/"})).await;
    assert_eq!(put(&node, &admin, "crew", json!({"IsGroup": true, "Uuid": staff})).await, 200);
    assert_eq!(put(&node, &admin, "sales", json!({"IsGroup": true, "Uuid": sales})).await, 400);
    assert_eq!(get(&node, &bob, "bob").await["GroupPath"], "/crew/sales");
    assert_eq!(found(&node, &bob, json!({"GroupPath": "/crew", "Recursive": true})).await, ["bob"]);
    assert_eq!(found(&node, &bob, json!({"GroupPath": "/"})).await, ["admin"]);
    let page = json!({"Queries": [{"Login": "*"}], "Offset": "1", "Limit": "2"});
    let page = node.call_as(&bob, "POST", "/a/user", page).await;
    assert_eq!(column(&page["Groups"], "/FullPath"), ["/crew/sales"]);
    assert!(column(&page["Users"], "/Login") == ["admin"] && page["Total"] == 4, "{page}");

    assert_eq!(delete(&node, &admin, "crew/sales/").await, 409);
    assert_eq!(put(&node, &admin, "bob", json!({"GroupPath": "/"})).await, 200);
    assert_eq!(delete(&node, &admin, "crew/").await, 409);
    assert_eq!(delete(&node, &bob, "crew/sales/").await, 403);
    assert_eq!(delete(&node, &admin, "crew/sales/").await, 200);
    assert_eq!(put(&node, &admin, "bob", json!({"GroupPath": "/crew/sales"})).await, 404);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_or_a_working_password_ends_the_control_of_the_owner() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    node.external(&ana, "by-token").await;
    let guest = node.call_as(&ana, "PUT", "/a/user/by-basic", json!({})).await;
    let form = json!({"Uuid": guest["Uuid"], "Password": PASSWORD});
    assert_eq!(put(&node, &admin, "by-basic", form).await, 200);
    for login in ["by-token", "by-basic"] {
        assert_eq!(put(&node, &ana, login, attribute("email", "ana@example.org")).await, 403);
        assert_eq!(delete(&node, &ana, login).await, 403);
    }
    node.stop().await;
}
