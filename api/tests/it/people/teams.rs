//! Tests roles, teams and the list of contacts.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people::{found, rule};
use crate::people_fixtures::{Person, column, new_uuid, text_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_create_only_plain_teams_with_new_ids() {
    let node = Node::start().await;
    let (eve, bob) = (node.person("eve").await, node.person("bob").await);
    let (guest, role) =
        (node.external(&eve, "guest").await, node.role(json!({"Label": "R"})).await);
    let put = async |who: &Person, id: &str, body: Value| {
        node.status_as(who, "PUT", &format!("/a/role/{id}"), body).await
    };
    let team = json!({"Label": "T", "IsTeam": true});
    for taken in [bob.id.as_str(), &role, "ROOT_GROUP"] {
        assert_eq!(put(&eve, taken, team.clone()).await, 409, "{taken}");
    }
    assert_eq!(put(&guest, &new_uuid(), team.clone()).await, 403);
    for (field, value) in [
        ("IsTeam", json!(false)),
        ("ForceOverride", json!(true)),
        ("AutoApplies", json!(["admin"])),
    ] {
        let mut body = team.clone();
        body[field] = value;
        assert_eq!(put(&eve, &new_uuid(), body).await, 403, "{field}");
    }
    assert_eq!(node.call_as(&eve, "POST", "/a/role", json!({})).await["Total"], 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_see_a_team_writers_change_it_and_the_owner_deletes_it() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let team = node.team(&ana, "Design", &[&bob]).await;
    let (path, members) = (format!("/a/role/{team}"), format!("/a/skep/team/{team}/members"));
    assert_eq!(node.call_as(&bob, "GET", &path, Value::Null).await["Label"], "Design");
    for (action, writes, edits_rules) in
        [("READ", 403, 403), ("WRITE", 200, 403), ("ANY", 200, 200)]
    {
        let mut rules = vec![rule("user:bob", "READ", "allow"), rule("user:bob", action, "allow")];
        let shown = node.call_as(&ana, "PUT", &path, json!({"Policies": rules})).await;
        assert_eq!(node.status_as(&bob, "PUT", &path, json!({"Label": action})).await, writes);
        assert_eq!(node.status_as(&bob, "PATCH", &members, json!({"add": ["ana"]})).await, writes);
        for (granted, status) in [("EDIT_RULES", 403), ("READ", edits_rules)] {
            rules.clone_from(shown["Policies"].as_array().expect("rows"));
            rules.push(rule("profile:standard", granted, "allow"));
            assert_eq!(
                node.status_as(&bob, "PUT", &path, json!({"Policies": rules})).await,
                status
            );
        }
        assert_eq!(node.status_as(&bob, "DELETE", &path, Value::Null).await, 403);
    }
    assert_eq!(found(&node, &bob, json!({"HasRole": team})).await, ["ana", "bob"]);
    node.call_as(&ana, "DELETE", &path, Value::Null).await;
    assert_eq!(node.status_as(&bob, "GET", &path, Value::Null).await, 404);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_role_list_from_a_standard_user_changes_only_their_own_teams() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let kept = node.role(json!({"Label": "kept"})).await;
    let wanted = node.role(json!({"Label": "wanted"})).await;
    node.set_roles(&bob, &[&kept]).await;
    node.team(&bob, "own", &[&bob, &ana]).await;
    node.team(&ana, "left", &[&bob]).await;
    let joined = node.team(&ana, "joined", &[]).await;
    let list = json!({"Roles": [{"Uuid": joined}, {"Uuid": wanted}]});
    let shown = node.call_as(&ana, "PUT", "/a/user/roles/bob", list).await;
    assert_eq!(column(&shown["Roles"], "/Label"), ["joined"]);
    let all = node.call_as(&node.admin().await, "GET", "/a/user/bob", Value::Null).await;
    assert_eq!(column(&all["Roles"], "/Label"), ["Everybody", "kept", "own", "joined", "bob"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contacts_show_the_cells_and_teams_in_common() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let guest = node.external(&ana, "guest").await;
    let team = node.team(&ana, "Design", &[&bob, &guest]).await;
    node.mkdir("common-files/plans").await;
    node.create_cell(&ana.token, "Plans", &["common-files/plans"], &[(&team, "r")]).await;
    node.create_cell(&bob.token, "Private", &["common-files/plans"], &[]).await;
    let relation = node.call_as(&ana, "GET", "/a/graph/relation/bob", Value::Null).await;
    assert_eq!(column(&relation["SharedCells"], "/Label"), ["Plans"]);
    assert_eq!(column(&relation["BelongsToTeams"], "/Label"), ["Design"]);
    let page = node.call_as(&ana, "GET", "/a/skep/contacts?kind=external", Value::Null).await;
    assert_eq!(column(&page["Contacts"], "/Cells/0/Label"), ["Plans"]);
    assert_eq!(page["Externals"], json!({"Used": 1, "Max": 20}));
    for (who, visible) in [(&ana, 2), (&bob, 1)] {
        let page = node.call_as(who, "GET", "/a/skep/contacts?search=SIGN", Value::Null).await;
        assert_eq!(page["Contacts"][0]["Members"], visible, "{page}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contacts_are_found_word_by_word_as_soon_as_they_change() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    let found = async |search: &str| {
        let path = format!("/a/skep/contacts?search={search}");
        column(&node.call_as(&ana, "GET", &path, Value::Null).await["Contacts"], "/Label")
    };
    assert!(found("muller").await.is_empty());
    for name in ["Bert Müller", "Bert Groß"] {
        let named = json!({"Attributes": {"displayName": name}});
        node.call_as(&admin, "PUT", "/a/user/bert", named).await;
        assert_eq!(found("bert").await, [name]);
    }
    assert_eq!(found("GROSS,+ber").await, ["Bert Groß"]);
    assert!(found("muller").await.is_empty());
    node.team(&ana, "Großkunden", &[]).await;
    assert_eq!(found("gross").await, ["Bert Groß", "Großkunden"]);
    let address = json!({"Attributes": {"displayName": "Bert Groß", "email": "desk@example.org"}});
    node.call_as(&admin, "PUT", "/a/user/bert", address).await;
    for (words, total) in [("GROSS ber", 1), ("desk@example.org", 1), ("gross ana", 0)] {
        let query = json!({"Queries": [{"Words": words}]});
        assert_eq!(node.call_as(&admin, "POST", "/a/user", query).await["Total"], total, "{words}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contacts_come_in_pages() {
    let node = Node::start().await;
    let admin = node.admin().await;
    for number in 0..100 {
        node.call_as(&admin, "PUT", &format!("/a/user/user{number:02}"), json!({})).await;
    }
    let first = node.call_as(&admin, "GET", "/a/skep/contacts", Value::Null).await;
    assert_eq!(first["Contacts"][99]["Login"], "user98");
    let next = format!("/a/skep/contacts?after={}", text_of(&first["Next"]).replace(' ', "+"));
    let second = node.call_as(&admin, "GET", &next, Value::Null).await;
    assert!(column(&second["Contacts"], "/Login") == ["user99"] && second.get("Next").is_none());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rules_of_a_namespace_follow_ids_and_roles() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let role = node.role(json!({"Label": "Legal"})).await;
    let rules = [rule("user:bob", "READ", "allow"), rule(&format!("role:{role}"), "READ", "allow")];
    let (name, definition) = ("usermeta-case", r#"{"type":"string"}"#);
    let namespace = json!({"Namespace": name, "JsonDefinition": definition, "Policies": rules});
    node.call_as(&admin, "PUT", "/a/user-meta/namespace", json!({"Namespaces": [namespace]})).await;
    let sees = async |who: &Person| {
        let listed = node.call_as(who, "GET", "/a/user-meta/namespace", Value::Null).await;
        listed.to_string().contains(name)
    };
    assert!(sees(&bob).await);
    node.call_as(&admin, "DELETE", "/a/user/bob", Value::Null).await;
    let successor = node.person("bob").await;
    assert!(!sees(&successor).await);
    node.set_roles(&successor, &[&role]).await;
    assert!(sees(&successor).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_leaves_a_team_unless_a_policy_restricts_it() {
    let node = Node::start().await;
    let (admin, ana, bob) =
        (node.admin().await, node.person("ana").await, node.person("bob").await);
    let teams =
        [node.team(&admin, "Free", &[&ana, &bob]).await, node.team(&admin, "Bound", &[&bob]).await];
    let group = json!({"Uuid": "test", "ResourceGroup": "acl", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": [format!("role:{}", teams[1])],
        "resources": ["acl"], "actions": ["download"],
    }]});
    node.call_as(&admin, "PUT", "/a/policy", group).await;
    for (team, login, status) in
        [(0, "ana", 403), (0, "bob", 200), (0, "bob", 404), (1, "bob", 403)]
    {
        let path = format!("/a/skep/team/{}/members", teams[team]);
        assert_eq!(node.status_as(&bob, "PATCH", &path, json!({"Remove": [login]})).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_administrators_change_a_team_that_a_policy_names() {
    let node = Node::start().await;
    let (admin, ana, bob) =
        (node.admin().await, node.person("ana").await, node.person("bob").await);
    let team = node.team(&ana, "Bound", &[&bob]).await;
    let group = json!({"Uuid": "test", "ResourceGroup": "acl", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": [format!("role:{team}")],
        "resources": ["acl"], "actions": ["download"],
    }]});
    node.call_as(&admin, "PUT", "/a/policy", group).await;
    let members = format!("/a/skep/team/{team}/members");
    for (method, path, body) in [
        ("PATCH", members.as_str(), json!({"Add": ["ana"]})),
        ("PATCH", &members, json!({"Remove": ["bob"]})),
        ("PUT", "/a/user/roles/bob", json!({"Roles": []})),
        ("DELETE", &format!("/a/role/{team}"), Value::Null),
    ] {
        assert_eq!(node.status_as(&ana, method, path, body).await, 403, "{method} {path}");
    }
    node.call_as(&admin, "PATCH", &members, json!({"Remove": ["bob"]})).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_owner_cannot_use_up_the_teams_of_a_user() {
    let node = Node::start().await;
    let (admin, ana, bob) =
        (node.admin().await, node.person("ana").await, node.person("bob").await);
    for _ in 0..32 {
        node.team(&admin, "One of many", &[&bob]).await;
    }
    let path = format!("/a/skep/team/{}/members", node.team(&admin, "One more", &[]).await);
    let refused = node.rest(&admin.token, "PATCH", &path, &json!({"Add": ["bob"]})).await;
    assert!(refused.text().contains("32 teams of the same owner"), "{}", refused.text());
    node.team(&ana, "Another owner's", &[&bob]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_changes_of_roles_are_all_kept() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let mut roles = Vec::new();
    for label in ["old", "a", "b", "c"] {
        roles.push(node.role(json!({"Label": label})).await);
    }
    node.set_roles(&bob, &[&roles[0]]).await;
    let change = async |role: usize, how: &str| {
        let path = format!("/a/skep/team/{}/members", roles[role]);
        node.call_as(&admin, "PATCH", &path, json!({how: ["bob"]})).await;
    };
    tokio::join!(change(0, "Remove"), change(1, "Add"), change(2, "Add"), change(3, "Add"));
    let held =
        column(&node.call_as(&admin, "GET", "/a/user/bob", json!({})).await["Roles"], "/Uuid");
    assert_eq!(
        Vec::from_iter(roles.iter().map(|role| held.contains(role))),
        [false, true, true, true]
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_list_of_roles_does_not_undo_a_removal() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    for (who, name) in [(&ana, "one"), (&node.admin().await, "two")] {
        node.team(&ana, name, &[&bob]).await;
        let old = node.call_as(who, "GET", "/a/user/bob", Value::Null).await;
        node.call_as(who, "PUT", "/a/user/roles/bob", old.clone()).await;
        node.call_as(&ana, "PUT", "/a/user/roles/bob", json!({"Roles": []})).await;
        let saved = node.rest(&who.token, "PUT", "/a/user/roles/bob", &old).await;
        assert_eq!(saved.status, 409, "{}", saved.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_does_not_adopt_an_external_user_by_its_login_alone() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let guest = node.call_as(&ana, "PUT", "/a/user/auditor", json!({})).await;
    let mut form = json!({"Password": "a long password", "Attributes": {"profile": "shared"}});
    assert_eq!(node.rest(&admin.token, "PUT", "/a/user/auditor", &form).await.status, 409);
    form["Uuid"] = guest["Uuid"].clone();
    node.call_as(&admin, "PUT", "/a/user/auditor", form).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_cannot_hide_from_those_who_may_change_its_team() {
    let node = Node::start().await;
    let (ana, bob, eve) =
        (node.person("ana").await, node.person("bob").await, node.person("eve").await);
    let guest = node.external(&eve, "guest").await;
    let show_to = async |rules: Value| {
        node.call_as(&eve, "PUT", "/a/user/guest", json!({"Policies": rules})).await
    };
    show_to(json!([rule("profile:standard", "READ", "allow")])).await;
    let team = node.team(&ana, "Payroll", &[&bob, &guest]).await;
    show_to(json!([])).await;
    let path = format!("/a/skep/team/{team}/members");
    for (who, logins) in [(&ana, &["bob", ""][..]), (&bob, &["bob"])] {
        let listed = node.call_as(who, "GET", &path, Value::Null).await;
        assert_eq!(column(&listed["Members"], "/Login"), logins);
        let teams = node.call_as(who, "GET", "/a/skep/contacts?kind=teams", Value::Null).await;
        assert_eq!(teams["Contacts"][0]["Members"], logins.len());
    }
    node.call_as(&ana, "PATCH", &path, json!({"Remove": [guest.id]})).await;
    let listed = node.call_as(&ana, "GET", &path, Value::Null).await;
    assert_eq!(column(&listed["Members"], "/Login"), ["bob"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_who_is_denied_a_team_does_not_reach_it_through_an_external_user() {
    let node = Node::start().await;
    let (eve, bob) = (node.person("eve").await, node.person("bob").await);
    let guests = [node.external(&eve, "hers").await, node.external(&bob, "his").await];
    let policies = json!([
        {"Action": "READ", "Subject": "*", "Effect": "allow"},
        {"Action": "READ", "Subject": "user:eve", "Effect": "deny"},
    ]);
    let team = json!({"Label": "Open", "IsTeam": true, "Policies": policies});
    let path = format!("/a/role/{}", new_uuid());
    assert_eq!(node.rest(&node.token().await, "PUT", &path, &team).await.status, 200);
    for (guest, status) in guests.iter().zip([404, 200]) {
        assert_eq!(node.status_as(guest, "GET", &path, Value::Null).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_team_can_be_allowed_but_not_denied_because_its_members_can_leave() {
    let node = Node::start().await;
    let (ana, named) = (node.person("ana").await, new_uuid());
    let team = json!({"Label": "Contractors", "IsTeam": true});
    node.call_as(&ana, "PUT", &format!("/a/role/{named}"), team).await;
    for (effect, status) in [("deny", 400), ("allow", 200)] {
        let row = json!({"Action": "READ", "Subject": format!("role:{named}"), "Effect": effect});
        let team = json!({"Label": "Staff", "IsTeam": true, "Policies": [row]});
        let path = format!("/a/role/{}", new_uuid());
        assert_eq!(node.status_as(&ana, "PUT", &path, team).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_external_user_gets_no_role_or_grant_by_its_login_alone() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    let guest = node.external(&ana, "auditor").await;
    let role = node.role(json!({"Label": "Auditors"})).await;
    let members = format!("/a/skep/team/{}/members", node.team(&admin, "Audit", &[]).await);
    for (name, status) in [(&guest.login, 400), (&guest.id, 200)] {
        let grant = json!({"Login": name, "Workspace": "common-files", "Permission": "r"});
        for (method, path, body) in [
            ("PUT", format!("/a/user/roles/{name}"), json!({"Roles": [{"Uuid": role}]})),
            ("PATCH", members.clone(), json!({"Add": [name]})),
            ("PUT", "/a/skep/grant".to_owned(), grant),
        ] {
            assert_eq!(
                node.rest(&admin.token, method, &path, &body).await.status,
                status,
                "{path}"
            );
        }
    }
    let path = "/a/user/roles/auditor";
    node.call_as(&admin, "PUT", path, json!({"Uuid": guest.id, "Roles": []})).await;
    let own = node.team(&ana, "Guests", &[]).await;
    node.call_as(&ana, "PUT", path, json!({"Roles": [{"Uuid": own}]})).await;
    node.stop().await;
}
