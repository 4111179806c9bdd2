//! Tests what a real directory's changes and mistakes do to its accounts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::slapd::{BASE, PASSWORD, Slapd, dn};
use super::{
    Account, CONNECTOR, account_of, call, merged, problem_of, role_id, set_right, token_of,
};
use crate::harness::Node;
use crate::people_fixtures::{Person, column, text_of};
use crate::sign_in::{browse, is_accepted};

/// A directory whose people are all in `staff`. Ana is also in `it`, the administrators' group.
struct Office {
    node: Node,
    directory: Slapd,
}

const PEOPLE: [&str; 6] = ["ana", "bob", "cy", "dee", "eve", "fay"];

impl Office {
    async fn start() -> Option<Self> {
        Self::with(json!({})).await
    }

    async fn with(more: Value) -> Option<Self> {
        let directory = Slapd::start().await?;
        for login in PEOPLE {
            directory.add_person(login).await;
        }
        directory.add_group("staff", &PEOPLE).await;
        directory.add_group("it", &["ana"]).await;
        let office = Self { node: Node::start().await, directory };
        office.configure(more).await;
        assert_eq!(office.sync().await["Created"], json!(PEOPLE), "everybody gets an account");
        Some(office)
    }

    async fn configure(&self, more: Value) {
        call(&self.node, "PUT", CONNECTOR, self.draft(more)).await;
    }

    fn draft(&self, more: Value) -> Value {
        let settings = json!({
            "Kind": "ldap", "Url": self.directory.url, "WithoutTls": true, "BaseDn": BASE,
            "AllowedGroups": ["staff"], "AdminGroups": ["it"],
        });
        json!({"Settings": merged(settings, &more)})
    }

    async fn sync(&self) -> Value {
        self.sync_with(json!({}), 200).await
    }

    async fn sync_with(&self, options: Value, status: u16) -> Value {
        let path = format!("{CONNECTOR}/sync");
        let answer = self.node.rest(&self.node.admin().await.token, "POST", &path, &options).await;
        assert_eq!(answer.status, status, "{}", answer.text());
        answer.json()
    }

    async fn dav(&self, login: &str, password: &str) -> u16 {
        let basic = format!("Basic {}", STANDARD.encode(format!("{login}:{password}")));
        let headers = [("authorization", basic.as_str()), ("depth", "0")];
        browse(&self.node, "PROPFIND /dav/", &headers, String::new()).await.status.as_u16()
    }

    async fn account(&self, login: &str) -> Account {
        account_of(&self.node, login).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_demotion_goes_through_although_the_rest_of_the_update_is_refused() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    directory.add_group("finance", &["ana"]).await;
    office.sync().await;
    let token = token_of(node, "ana").await;
    directory.set_members("it", &[]).await;
    directory.set_members("finance", &[]).await;
    for number in 0..64 {
        directory.add_group(&format!("list-{number}"), &["ana"]).await;
    }
    assert_eq!(office.sync_with(json!({"DryRun": true}), 200).await["Disabled"], json!(["ana"]));
    assert!(is_accepted(node, &token).await);

    assert_eq!(office.sync().await["Disabled"], json!(["ana"]));
    assert_eq!(office.account("ana").await, Account::with(&["staff"]).disabled());
    assert!(!is_accepted(node, &token).await);
    assert!(problem_of(node).await.starts_with("ana: more than 64"));
    assert_eq!(office.dav("ana", PASSWORD).await, 507);
    let again = office.sync().await;
    assert_eq!((&again["Disabled"], column(&again["Problems"], "").len()), (&json!([]), 1));

    office.configure(json!({"Roles": [{"Group": "staff"}]})).await;
    office.sync().await;
    assert_eq!(office.account("ana").await, Account::with(&["staff"]));
    assert!(is_accepted(node, &token).await);
    assert_eq!(problem_of(node).await, "");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_refused_update_suspends_only_its_own_account() {
    let Some(office) = Office::with(json!({"IdAttribute": "employeeNumber"})).await else { return };
    let Office { node, directory } = &office;
    // Only the state machine counts the role that an administrator gave.
    let id = text_of(&call(node, "GET", "/a/user/bob", Value::Null).await["Uuid"]);
    let bob = Person { id, login: "bob".to_owned(), ..node.admin().await };
    let own = node.role(json!({"Label": "own"})).await;
    node.set_roles(&bob, &[&own, &role_id(node, "staff").await]).await;
    for number in 0..63 {
        directory.add_group(&format!("list-{number}"), &["bob", "fay"]).await;
    }
    directory.set("cy", "uid", &["c/y"]).await;
    directory.set("dee", "employeeNumber", &[]).await;
    directory.set_members("it", &[]).await;
    let token = token_of(node, "dee").await;

    let report = office.sync().await;
    assert_eq!(report["Disabled"], json!(["dee", "bob", "cy"]), "{report}");
    assert_eq!(report["Updated"], json!(["ana", "fay"]), "{report}");
    assert!(!office.account("ana").await.is_admin);
    assert!(!is_accepted(node, &token).await);
    directory.set("dee", "employeeNumber", &["dee"]).await;
    office.sync().await;
    assert!(is_accepted(node, &token).await);

    directory.add_group("one-more", &["fay"]).await;
    assert_eq!(office.dav("fay", PASSWORD).await, 507);
    assert!(office.account("fay").await.is_disabled);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_guard_holds_back_only_leavers_and_restrictions() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    directory.set_members("it", &["ana", "dee"]).await;
    for group in ["finance", "interns", "readers"] {
        directory.add_group(group, &["ana"]).await;
    }
    office.sync().await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201);
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    let folder = text_of(&folder["Node"]["Uuid"]);
    set_right(node, "interns", "deny", &folder).await;
    set_right(node, "readers", "read", &folder).await;
    set_right(node, "finance", "read", "").await;
    set_right(node, "finance", "write", "").await;
    let token = token_of(node, "dee").await;
    for login in ["dee", "eve", "fay"] {
        directory.delete(login).await;
    }
    for group in ["it", "finance", "interns", "readers"] {
        directory.set_members(group, &[]).await;
    }
    directory.add_group("sales", &["bob"]).await;

    office.sync_with(json!({}), 409).await;
    assert!(problem_of(node).await.starts_with("unusually many people (3)"));
    assert_eq!(office.dav("ana", PASSWORD).await, 207);
    assert_eq!(office.account("ana").await, Account::with(&["interns", "readers", "staff"]));
    assert_eq!(office.account("bob").await, Account::with(&["sales", "staff"]));
    assert_eq!(office.account("dee").await, Account::with(&["it", "staff"]));
    assert!(is_accepted(node, &token).await);

    let forced = office.sync_with(json!({"Force": true}), 200).await;
    assert_eq!(forced["Disabled"], json!(["dee", "eve", "fay"]));
    assert_eq!(office.account("ana").await, Account::with(&["staff"]));
    assert!(!is_accepted(node, &token).await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_sign_in_suspends_and_only_a_synchronization_revokes() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    let bob = token_of(node, "bob").await;
    let cy = token_of(node, "cy").await;
    let dee = token_of(node, "dee").await;
    directory.rename("staff", "personnel").await;
    for (login, token) in [("bob", &bob), ("cy", &cy), ("dee", &dee)] {
        assert_eq!(office.dav(login, PASSWORD).await, 403);
        assert!(!is_accepted(node, token).await, "{login}");
    }
    office.sync_with(json!({}), 409).await;
    assert!(!is_accepted(node, &bob).await);

    directory.rename("personnel", "staff").await;
    assert_eq!(office.dav("bob", PASSWORD).await, 207);
    assert!(is_accepted(node, &bob).await);
    directory.set_members("staff", &["ana", "bob", "cy", "eve", "fay"]).await;
    assert_eq!(office.sync().await["Disabled"], json!(["dee"]));
    assert!(is_accepted(node, &cy).await);
    directory.set_members("staff", &PEOPLE).await;
    assert_eq!(office.dav("dee", PASSWORD).await, 207);
    assert!(!is_accepted(node, &dee).await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ambiguous_group_name_gives_nobody_anything_new() {
    let roles = json!([{"Group": "staff", "Role": "Editors"}, {"Group": "it", "Role": "Root"}]);
    let Some(office) = Office::with(json!({"Roles": roles})).await else { return };
    let Office { node, directory } = &office;
    directory.add(&format!("ou=lists,{BASE}"), &[("objectClass", &["organizationalUnit"])]).await;
    directory.add_person("guest").await;
    directory.add_group("IT,ou=lists", &["bob", "guest"]).await;
    directory.add_group("staff,ou=lists", &["guest"]).await;

    assert_eq!(office.dav("guest", PASSWORD).await, 403);
    assert_eq!(office.dav("bob", PASSWORD).await, 207);
    let report = office.sync().await;
    for list in ["Created", "Updated", "Disabled"] {
        assert_eq!(report[list], json!([]), "{report}");
    }
    assert_eq!(column(&report["Problems"], "").len(), 2, "{report}");
    assert!(problem_of(node).await.contains(&dn("IT,ou=lists")));
    assert_eq!(office.account("ana").await, Account::with(&["Editors", "Root"]).admin());
    assert_eq!(office.account("bob").await, Account::with(&["Editors"]));
    let test = format!("{CONNECTOR}/test");
    assert_eq!(
        node.status_as(&node.admin().await, "POST", &test, office.draft(json!({}))).await,
        400
    );

    directory.set_members("it", &["cy"]).await;
    office.sync().await;
    assert_eq!(office.account("ana").await, Account::with(&["Editors"]));
    assert!(!office.account("cy").await.is_admin);
    office.configure(json!({"AllowedGroups": [dn("staff")], "AdminGroups": [dn("it")]})).await;
    assert_eq!(office.sync().await["Problems"], json!([]));
    assert!(office.account("cy").await.is_admin);
    assert!(!office.account("bob").await.is_admin);
    assert_eq!(office.dav("guest", PASSWORD).await, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_keeps_its_duty_through_a_sync_and_a_namesake_gets_none() {
    let roles = json!([{"Group": "checks", "Role": "Audit"}]);
    let Some(office) = Office::with(json!({"Roles": roles})).await else { return };
    let Office { node, directory } = &office;
    directory.add_group("checks", &["bob"]).await;
    office.sync().await;
    let role = format!("/a/role/{}", role_id(node, "Audit").await);
    call(node, "PUT", &role, json!({"Duties": ["auditor"]})).await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201);
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    set_right(node, "Audit", "deny", &text_of(&folder["Node"]["Uuid"])).await;
    directory.add(&format!("ou=lists,{BASE}"), &[("objectClass", &["organizationalUnit"])]).await;
    directory.add_group("checks,ou=lists", &["cy"]).await;
    let report = office.sync().await;
    assert!(report["Problems"].to_string().contains("cy: an ambiguous group"), "{report}");
    assert!(office.account("cy").await.roles.is_empty());
    let token = token_of(node, "bob").await;
    assert_eq!(node.rest(&token, "POST", "/a/log/audit", &json!({})).await.status, 200);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_password_does_not_lock_its_owner_out() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    directory.set("bob", "userPassword", &["new"]).await;
    let logins = ["bob", "BOB", "OFFICE\\bob", "bob@example.org"];
    for _round in 0..2 {
        assert_eq!(join_all(logins.map(|login| office.dav(login, PASSWORD))).await, [401; 4]);
        node.skip_seconds(3_600).await;
    }
    let fields = json!({"type": "credentials", "login": "bob", "password": PASSWORD});
    let form = node.rest("none", "POST", "/a/frontend/session", &json!({"AuthInfo": fields})).await;
    assert_eq!(form.status, 401);
    assert_eq!(directory.failures("bob").await, 1);
    assert_eq!(office.dav("bob", "new").await, 207);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_password_works_as_soon_as_the_account_is_unlocked() {
    let Some(office) = Office::start().await else { return };
    for password in ["one", "two", "three", PASSWORD] {
        assert_eq!(office.dav("bob", password).await, 401);
    }
    office.directory.set("bob", "pwdAccountLockedTime", &[]).await;
    assert_eq!(office.dav("bob", PASSWORD).await, 207);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_password_is_not_tried_on_the_former_owner_of_a_name() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    let dee = Person { token: token_of(node, "dee").await, ..node.admin().await };
    directory.set("dee", "uid", &["dora"]).await;
    office.sync().await;
    assert_eq!(office.dav("dee", "password of a newcomer").await, 401);
    assert_eq!(directory.failures("dee").await, 0);
    assert_eq!(office.dav("dora", PASSWORD).await, 207);
    let confirm = async |password: &str| {
        node.status_as(&dee, "POST", "/a/skep/factors/remove", json!({"Password": password})).await
    };
    assert_eq!(confirm(PASSWORD).await, 404, "the password is right, but she has no factor");

    // Her account still knows her as Dora when that name goes to somebody else.
    directory.set("dee", "uid", &["dorothy"]).await;
    directory.set("eve", "uid", &["dora"]).await;
    assert_eq!(confirm("her own password").await, 403);
    assert_eq!(directory.failures("eve").await, 0);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_role_follows_its_group_unless_an_administrator_chose_its_label() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    for group in ["design", "legal", "sales"] {
        directory.add_group(group, &["bob"]).await;
    }
    office.sync().await;
    let legal = format!("/a/role/{}", role_id(node, "legal").await);
    call(node, "PUT", &legal, json!({"Label": "Lawyers"})).await;
    node.role(json!({"Label": "Export"})).await;
    for (old, new) in [("design", "product"), ("legal", "law"), ("sales", "export")] {
        directory.rename(old, new).await;
    }
    office.sync().await;
    let labels = ["Lawyers", "export (sso)", "product", "staff"];
    assert_eq!(office.account("bob").await, Account::with(&labels));
    directory.rename("export", "trade").await;
    assert_eq!(office.dav("bob", PASSWORD).await, 207);
    assert_eq!(
        office.account("bob").await,
        Account::with(&["Lawyers", "product", "staff", "trade"])
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_of_the_directory_stays_kept_apart() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    directory.add_group("design", &["bob", "cy"]).await;
    office.sync().await;
    let role = format!("/a/role/{}", role_id(node, "design").await);
    call(node, "PUT", &role, json!({"KeepApart": true})).await;
    directory.rename("design", "product").await;
    office.sync().await;
    assert_eq!(call(node, "GET", &role, Value::Null).await["Label"], "product");
    let as_bob = json!({"ResourcePolicyQuery": {"Type": "USER", "UserId": "bob"}});
    let seen = call(node, "POST", "/a/user", as_bob).await;
    assert_eq!(column(&seen["Users"], "/Login"), ["bob", "cy"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_active_directory_counts_only_security_groups() {
    let node = Node::start().await;
    let mut settings =
        json!({"Kind": "active-directory", "Url": "ldaps://127.0.0.1:1", "BaseDn": BASE});
    for _again in 0..2 {
        let saved = call(&node, "PUT", CONNECTOR, json!({"Settings": settings})).await;
        assert!(text_of(&saved["Settings"]["GroupFilter"]).contains("groupType"), "{saved}");
    }
    settings["GroupFilter"] = json!("(objectClass=group)");
    let saved = call(&node, "PUT", CONNECTOR, json!({"Settings": settings})).await;
    assert_eq!(saved["Settings"]["GroupFilter"], "(objectClass=group)");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_group_keeps_its_restrictions_and_gives_nothing_new() {
    let Some(office) = Office::start().await else { return };
    let Office { node, directory } = &office;
    for group in ["denied", "mixed", "old"] {
        directory.add_group(group, &["bob"]).await;
    }
    office.sync().await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201);
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    for group in ["denied", "mixed", "old"] {
        set_right(node, group, "deny", &text_of(&folder["Node"]["Uuid"])).await;
    }
    set_right(node, "mixed", "read", "").await;
    directory.delete("denied").await;
    directory.rename("old", "renamed").await;
    office.sync().await;
    directory.delete("mixed").await;
    for group in ["denied", "mixed", "old"] {
        directory.add_group(group, &["bob", "cy"]).await;
    }

    assert_eq!(office.dav("bob", PASSWORD).await, 207);
    let kept = ["denied", "denied (sso)", "mixed", "mixed (sso)", "old", "renamed", "staff"];
    assert_eq!(office.account("bob").await, Account::with(&kept));
    assert_eq!(column(&office.sync().await["Problems"], "").len(), 2);
    assert_eq!(office.account("bob").await, Account::with(&kept));
    let new = ["denied", "denied (sso)", "mixed (sso)", "old", "staff"];
    assert_eq!(office.account("cy").await, Account::with(&new));

    directory.set_members("denied", &[]).await;
    directory.set_members("mixed", &[]).await;
    assert_eq!(office.sync().await["Problems"], json!([]));
    assert_eq!(office.account("bob").await, Account::with(&["old", "renamed", "staff"]));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_is_found_although_the_directory_folds_it_differently() {
    let Some(office) = Office::start().await else { return };
    let entries = ["one", "two", "three"];
    office.directory.set_members("staff", &entries).await;
    for (entry, login) in entries.into_iter().zip(["İpek", "GROẞ", "ΝΙΚΟΣ"]) {
        office.directory.add_person(entry).await;
        office.directory.set(entry, "uid", &[login]).await;
        for typed in [login.to_owned(), login.to_lowercase()] {
            // Saving the connector makes the node forget the password.
            office.configure(json!({})).await;
            assert_eq!(office.dav(&typed, PASSWORD).await, 207, "{typed}");
        }
        office.directory.set(entry, "uid", &[entry]).await;
        assert_eq!(office.dav(login, "of the name's next owner").await, 401);
        assert_eq!(office.directory.failures(entry).await, 0);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sign_ins_begin_with_the_last_good_server() {
    let Some(office) = Office::start().await else { return };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (seen, mut connections) = tokio::sync::mpsc::channel(100);
    tokio::spawn(async move {
        while let Ok(_closed_at_once) = listener.accept().await {
            seen.send(()).await.unwrap();
        }
    });
    // With TLS the server fails during the connection, and without it at the first search.
    for (scheme, first_status) in [("ldaps", 207), ("ldap", 503)] {
        let urls = format!("{scheme}://{address} {}", office.directory.url);
        office.configure(json!({"Url": urls})).await;
        assert_eq!(office.dav("ana", PASSWORD).await, first_status, "{scheme}");
        connections.try_recv().unwrap();
        for login in PEOPLE {
            assert_eq!(office.dav(login, PASSWORD).await, 207, "{scheme}");
        }
        assert!(connections.is_empty(), "{scheme}");
    }
    office.node.stop().await;
}
