//! Tests who has a duty, and how far it goes. `routes.txt` has the calls that stay closed.

use serde_json::{Value, json};

use super::Office;
use crate::harness::Node;
use crate::people_fixtures::{Person, column, new_uuid, text_of};

async fn audit_status(node: &Node, who: &Person) -> u16 {
    node.status_as(who, "POST", "/a/log/audit", json!({})).await
}

async fn audit_lines(node: &Node, who: &Person, query: &str) -> Value {
    node.call_as(who, "POST", "/a/log/audit", json!({"Query": query})).await["Logs"].take()
}

async fn put_user(node: &Node, who: &Person, login: &str, fields: Value) -> u16 {
    node.status_as(who, "PUT", &format!("/a/user/{login}"), fields).await
}

fn disabling() -> Value {
    json!({"Attributes": {"locks": r#"["logout"]"#}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_administrators_give_duties_and_an_older_client_keeps_them() {
    let Office { node, admin, ana, .. } = Office::with(&[]).await;
    let (auditor, role) = node.person_on_duty("auditor", "auditor").await;
    let path = format!("/a/role/{role}");
    let subject = format!("user:{}", ana.id);
    let rows = json!([{"Subject": subject, "Action": "ANY", "Effect": "allow"}]);
    let saved = node.call_as(&admin, "PUT", &path, json!({"Label": "New", "Policies": rows})).await;
    assert_eq!(saved["Duties"], json!(["auditor"]));
    let start = node.call_as(&auditor, "GET", "/a/skep/start", Value::Null).await;
    assert_eq!(start["Duties"], json!(["auditor"]));
    assert_eq!(node.status_as(&ana, "PUT", &path, json!({"Duties": ["help-desk"]})).await, 403);
    assert_eq!(node.status_as(&admin, "PUT", &path, json!({"Duties": ["root"]})).await, 400);
    let team = json!({"Label": "Team", "IsTeam": true, "Duties": ["auditor"]});
    for (who, status) in [(&ana, 403), (&admin, 400)] {
        let path = format!("/a/role/{}", new_uuid());
        assert_eq!(node.status_as(who, "PUT", &path, team.clone()).await, status);
    }
    assert_eq!(audit_status(&node, &auditor).await, 200);
    node.call_as(&admin, "PUT", &path, json!({"Duties": []})).await;
    assert_eq!(audit_status(&node, &auditor).await, 403);
    let lines = audit_lines(&node, &admin, "+Action:put-role +Outcome:done").await;
    assert_eq!(column(&lines[0]["Changes"], "/Before"), ["auditor"]);
    assert_eq!(lines[2]["Changes"][0]["After"], "auditor", "{lines}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guests_scoped_tokens_and_keys_carry_no_duty() {
    let office = Office::with(&["common-files/d"]).await;
    let Office { node, ana, bob, .. } = &office;
    let role = node.role(json!({"Label": "Both", "Duties": ["help-desk", "auditor"]})).await;
    let guest = node.external(ana, "guest").await;
    for who in [&guest, bob] {
        node.set_roles(who, &[&role]).await;
    }
    let scopes = json!({"Scopes": [format!("node:{}:rw", office.id("common-files/d").await)]});
    let (scoped, _) = office.with_token(bob, scopes).await;
    let key = node.call_as(bob, "POST", "/a/auth/token/s3", json!({"Label": "key"})).await;
    let mut callers = vec![(guest, 403), (scoped, 403), (bob.clone(), 200)];
    for token in key.as_object().expect("an object").values().filter_map(Value::as_str) {
        callers.push((Person { token: token.to_owned(), ..bob.clone() }, 401));
    }
    for (who, status) in callers {
        for call in ["POST /a/log/audit", "POST /a/skep/share/report", SIGN_OUT_ANA] {
            let (method, path) = call.split_once(' ').expect("a method and a path");
            assert_eq!(node.status_as(&who, method, path, json!({})).await, status, "{call}");
        }
    }
    office.node.stop().await;
}

const SIGN_OUT_ANA: &str = "DELETE /a/skep/sessions?user=ana";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_help_desk_only_disables_and_sets_quotas() {
    let Office { node, admin, ana, .. } = Office::with(&[]).await;
    let (desk, role) = node.person_on_duty("desk", "help-desk").await;
    node.user_group("/sales").await;
    let private = json!({"Attributes": {"salary": "high", "email": "ana@example.org"}});
    assert_eq!(put_user(&node, &admin, "ana", private).await, 200);
    for refused in [
        json!({"Attributes": {"email": "desk@example.org"}}),
        json!({"Attributes": {"displayName": "Desk"}}),
        json!({"Attributes": {"profile": "shared"}}),
        json!({"Attributes": {"salary": "low"}}),
        json!({"Attributes": {"locks": r#"["pass_change"]"#}}),
        json!({"Password": "known to the desk"}),
        json!({"GroupPath": "/sales"}),
        json!({"Roles": [{"Uuid": role}]}),
        json!({"Policies": [{"Subject": "user:desk", "Action": "ANY", "Effect": "allow"}]}),
    ] {
        assert_eq!(put_user(&node, &desk, "ana", refused.clone()).await, 403, "{refused}");
    }
    let colleague = json!({"Attributes": {"profile": "standard"}});
    assert_eq!(put_user(&node, &desk, "new", colleague).await, 403);

    let mut shown = node.call_as(&desk, "GET", "/a/user/ana", Value::Null).await;
    assert_eq!((&shown["CanHelp"], &shown["Attributes"]["salary"]), (&json!(true), &Value::Null));
    shown["Attributes"]["skep:quota_bytes"] = json!("5000");
    assert_eq!(put_user(&node, &desk, "ana", shown).await, 200);
    assert_eq!(node.call_as(&ana, "GET", "/a/skep/start", Value::Null).await["QuotaBytes"], "5000");
    assert_eq!(put_user(&node, &desk, "ana", disabling()).await, 200);
    assert_eq!(put_user(&node, &desk, "ana", json!({"Attributes": {"locks": "[]"}})).await, 403);
    assert_eq!(node.status_as(&ana, "GET", "/a/skep/start", Value::Null).await, 401);
    let lines = audit_lines(&node, &admin, "+UserName:desk +Outcome:done").await;
    assert_eq!(column(&lines, "/Msg"), ["put-user ana: done"; 2]);
    assert_eq!(lines[0]["Detail"], "before: disabled of ana = no; after: disabled of ana = yes");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_help_desk_touches_no_administrator_holder_of_a_duty_or_hidden_person() {
    let Office { node, ana, .. } = Office::with(&[]).await;
    let (desk, _) = node.person_on_duty("desk", "help-desk").await;
    node.person_on_duty("auditor", "auditor").await;
    node.person_with("root", json!({"Attributes": {"profile": "admin"}})).await;
    node.external(&ana, "guest").await;
    for (login, status) in [("root", 403), ("auditor", 403), ("guest", 404), ("nobody", 404)] {
        for (method, path) in [
            ("DELETE", format!("/a/skep/sessions?user={login}")),
            ("POST", format!("/a/skep/user/{login}/invite")),
            ("POST", format!("/a/skep/user/{login}/reset-password")),
        ] {
            assert_eq!(node.status_as(&desk, method, &path, Value::Null).await, status, "{path}");
        }
    }
    for login in ["root", "auditor", "desk"] {
        assert_eq!(put_user(&node, &desk, login, disabling()).await, 403, "{login}");
        let quota = json!({"Attributes": {"skep:quota_bytes": "1"}});
        assert_eq!(put_user(&node, &desk, login, quota).await, 403, "{login}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_auditor_passes_stored_default_policies_but_no_rule_that_denies() {
    let Office { node, admin, .. } = Office::with(&[]).await;
    let (auditor, _) = node.person_on_duty("auditor", "auditor").await;
    let listed = node.call_as(&admin, "POST", "/a/policy", json!({})).await;
    let groups = listed["PolicyGroups"].as_array().expect("a list");
    for group in groups.iter().filter(|group| group["ResourceGroup"] == "rest") {
        node.call_as(&admin, "PUT", "/a/policy", group.clone()).await;
    }
    assert_eq!(audit_status(&node, &auditor).await, 200);
    let rule = json!({
        "id": "no", "effect": "deny", "subjects": ["profile:standard"],
        "resources": ["rest:/log/<.*>"], "actions": ["POST"],
    });
    let ban = json!({"Uuid": "ban", "Name": "Ban", "ResourceGroup": "rest", "Policies": [rule]});
    node.call_as(&admin, "PUT", "/a/policy", ban).await;
    assert_eq!(audit_status(&node, &auditor).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_auditor_neither_reads_nor_guesses_a_secret_that_was_sent_as_a_login() {
    let Office { node, admin, ana, .. } = Office::with(&[]).await;
    let (auditor, _) = node.person_on_duty("auditor", "auditor").await;
    for (login, address) in [("Ana", 1), (ana.token.as_str(), 2)] {
        let form = json!({"AuthInfo": {"type": "credentials", "login": login, "password": "x"}});
        let mut sent = super::request("", "POST", "/a/frontend/session", &form.to_string());
        sent.extensions_mut().insert(std::net::SocketAddr::from(([192, 0, 2, address], 1)));
        assert_eq!(node.send(sent).await.status, 401);
    }
    let refused = audit_lines(&node, &auditor, "+Action:sign-in -Outcome:done").await;
    assert_eq!(column(&refused, "/UserName"), ["(unknown)", "Ana"]);
    let start = &ana.token[..20];
    let guess = json!({"Query": format!("+UserName:\"{start}*\"")});
    let export = json!({"Query": "+Ts:>1", "Format": "CSV"});
    for (who, count) in [(&admin, 1), (&auditor, 0)] {
        let counted = node.call_as(who, "POST", "/a/skep/audit/count", guess.clone()).await;
        assert_eq!(counted["Count"], count);
        let file = node.rest(&who.token, "POST", "/a/log/audit/export", &export).await;
        assert_eq!((file.status.as_u16(), file.text().contains(start)), (200, count == 1));
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_auditor_gets_the_explanations_of_an_administrator() {
    let office = Office::with(&["common-files/d/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let (auditor, _) = node.person_on_duty("auditor", "auditor").await;
    let role = node.role(json!({"Label": "Temps"})).await;
    for who in [bob, &office.ana] {
        node.set_roles(who, &[&role]).await;
    }
    office.set(&role, "deny", "common-files/d").await;
    let question = json!({"Path": "common-files/d/a.txt", "UserLogin": "bob"});
    for path in ["/a/skep/rights/who", "/a/skep/rights"] {
        let answer = node.call_as(&auditor, "POST", path, question.clone()).await;
        assert_eq!(answer, node.call_as(admin, "POST", path, question.clone()).await);
        assert!(path.ends_with("who") || answer.to_string().contains("Temps is denied"));
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_report_of_shares_has_pages_with_the_newest_first() {
    let node = Node::start().await;
    let admin = node.admin().await;
    node.dav("MKCOL", "/dav/common-files/d", &[], "").await;
    let older = node.create_link(&admin.token, "common-files/d", &["Preview"]).await;
    let newer = node.create_link(&admin.token, "common-files/d", &["Preview"]).await;
    let mut asked = json!({"Limit": 1});
    for link in [newer, older] {
        let page = node.call_as(&admin, "POST", "/a/skep/share/report", asked.clone()).await;
        assert_eq!(column(&page["Shares"], "/Uuid"), [link.uuid]);
        asked["Cursor"] = page["Cursor"].clone();
    }
    assert_eq!(asked["Cursor"], Value::Null);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_help_desk_that_is_kept_apart_serves_only_its_own_people() {
    let Office { node, ana, bob, .. } = Office::with(&[]).await;
    let (desk, duty) = node.person_on_duty("desk", "help-desk").await;
    let school = node.role(json!({"Label": "School", "KeepApart": true})).await;
    node.set_roles(&desk, &[&duty, &school]).await;
    node.set_roles(&ana, &[&school]).await;
    for (login, status) in [("ana", 200), ("bob", 404), ("nobody", 404)] {
        let path = format!("/a/skep/sessions?user={login}");
        assert_eq!(node.status_as(&desk, "DELETE", &path, Value::Null).await, status, "{login}");
    }
    // For a hidden person the call would create an external user, whose login is taken.
    let admin = node.admin().await;
    let wanted = json!({"UserLogin": "ana"});
    let token = node.call_as(&admin, "POST", "/a/auth/token/personal", wanted).await;
    let ana = Person { token: text_of(&token["AccessToken"]), ..ana };
    for (who, answer, afterwards) in [(&ana, 200, 401), (&bob, 409, 200)] {
        assert_eq!(put_user(&node, &desk, &who.login, disabling()).await, answer);
        assert_eq!(node.status_as(who, "GET", "/a/skep/start", Value::Null).await, afterwards);
    }
    node.stop().await;
}
