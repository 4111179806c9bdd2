//! Tests a domain that withholds attributes from the service account. OpenLDAP stands in for it,
//! with entries that lack them. The slow browser test `domain` hardens a real one.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::provider::Provider;
use super::slapd::{BASE, PASSWORD, Slapd, dn};
use super::{Account, account_of, call, kept_roles, merged, set_right, token_of};
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::text_of;
use crate::sign_in::{browse, is_accepted};

const OFFICE: &str = "/a/skep/connectors/office";
const PEOPLE: [&str; 5] = ["ana", "bob", "cy", "dee", "reader"];
const CONTROL: &str = "userAccountControl";
const OPEN: [(&str, &str); 2] = [(CONTROL, "512"), ("accountExpires", "0")];

/// A domain, and a provider that signs in its accounts.
struct Domain {
    provider: Provider,
    directory: Slapd,
    draft: Value,
}

impl Domain {
    async fn start(more: Value) -> Option<Self> {
        let directory = Slapd::start().await?;
        for login in PEOPLE {
            add_person(&directory, login).await;
        }
        let usual = json!({
            "Kind": "active-directory", "Url": directory.url, "WithoutTls": true, "BaseDn": BASE,
            "UserFilter": "(objectClass=person)", "GroupFilter": "(groupType=-2147483646)",
            "IdAttribute": "entryUUID", "LoginField": "uid",
        });
        let draft = json!({"Settings": merged(usual, &more)});
        let provider = Provider::start().await;
        call(&provider.node, "PUT", OFFICE, draft.clone()).await;
        let matching = json!({
            "Directory": "office", "DirectoryClaim": "number",
            "DirectoryAttribute": "employeeNumber",
        });
        provider.configure(matching).await;
        let domain = Self { provider, directory, draft };
        assert_eq!(domain.sync().await.json()["Created"], json!(PEOPLE), "all get an account");
        Some(domain)
    }

    async fn post(&self, action: &str, body: &Value) -> TestResponse {
        let node = &self.provider.node;
        node.rest(&node.admin().await.token, "POST", &format!("{OFFICE}/{action}"), body).await
    }

    async fn sync(&self) -> TestResponse {
        self.post("sync", &json!({})).await
    }

    async fn add_group(&self, name: &str, kind: &str, members: &[&str]) {
        self.directory.add_group(name, members).await;
        self.directory.set(name, "objectClass", &["groupOfNames", "extensibleObject"]).await;
        self.directory.set(name, "groupType", &[kind]).await;
    }
}

async fn add_person(directory: &Slapd, login: &str) {
    directory.add_person(login).await;
    directory.set(login, "objectClass", &["inetOrgPerson", "extensibleObject"]).await;
    for (attribute, value) in [("objectSid", "domain-1"), ("primaryGroupID", "513")] {
        directory.set(login, attribute, &[value]).await;
    }
    for (attribute, value) in OPEN {
        directory.set(login, attribute, &[value]).await;
    }
}

async fn dav(node: &Node, login: &str) -> u16 {
    let basic = format!("Basic {}", STANDARD.encode(format!("{login}:{PASSWORD}")));
    let headers = [("authorization", basic.as_str()), ("depth", "0")];
    browse(node, "PROPFIND /dav/", &headers, String::new()).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_domain_that_hides_the_state_of_most_people_enables_nobody() {
    let Some(domain) = Domain::start(json!({})).await else { return };
    let Domain { provider, directory, draft } = &domain;
    let node = &provider.node;
    let token = token_of(node, "ana").await;
    directory.set("bob", CONTROL, &["514"]).await;
    assert_eq!(domain.sync().await.json()["Disabled"], json!(["bob"]));
    directory.set("bob", CONTROL, &["512"]).await;
    add_person(directory, "guest").await;
    directory.delete("dee").await;
    for (attribute, value) in OPEN {
        for login in ["ana", "bob", "cy", "guest"] {
            directory.set(login, attribute, &[]).await;
        }
        for answer in [domain.post("test", draft).await, domain.sync().await] {
            assert_eq!(answer.status, 400, "{}", answer.text());
            assert!(answer.text().contains(&format!("read {attribute} of most")), "{attribute}");
        }
        for (login, status) in [("ana", 200), ("bob", 403), ("guest", 403)] {
            assert_eq!(provider.sign_in(json!({"number": login})).await, status, "{login}");
        }
        assert!(is_accepted(node, &token).await, "nobody is suspended");
        assert!(account_of(node, "bob").await.is_disabled);
        assert!(account_of(node, "dee").await.is_disabled, "a deleted person has certainly left");
        assert_eq!(node.metadata.system_stale().user_by_login("guest").unwrap(), None);
        for login in ["ana", "bob", "cy", "guest"].into_iter().filter(|_| attribute == CONTROL) {
            directory.set(login, attribute, &[value]).await;
        }
    }
    assert_eq!(dav(node, "guest").await, 207, "a password proves the state");
    domain.provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_person_whose_state_is_hidden_is_suspended() {
    let Some(domain) = Domain::start(json!({})).await else { return };
    let Domain { provider, directory, draft } = &domain;
    let token = token_of(&provider.node, "ana").await;
    for (attribute, value) in OPEN {
        directory.set("ana", attribute, &[]).await;
        assert_eq!(domain.post("test", draft).await.status, 200);
        let report = domain.sync().await.json();
        assert_eq!(report["Disabled"], json!(["ana"]), "{report}");
        assert!(text_of(&report["Problems"][0]).contains(attribute), "{report}");
        assert!(!is_accepted(&provider.node, &token).await);
        directory.set("ana", attribute, &[value]).await;
        assert_eq!(domain.sync().await.json()["Problems"], json!([]));
        assert!(is_accepted(&provider.node, &token).await);
    }
    domain.provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_filter_on_hidden_groups_brings_no_leaver_back() {
    let filter = format!("(&(objectClass=person)(!(memberOf={})))", dn("leavers"));
    let Some(domain) = Domain::start(json!({"UserFilter": filter})).await else { return };
    let node = &domain.provider.node;
    domain.add_group("leavers", "2", &["bob"]).await;
    domain.directory.set("bob", "memberOf", &[&dn("leavers")]).await;
    assert_eq!(domain.sync().await.json()["Disabled"], json!(["bob"]));
    domain.directory.set("bob", "memberOf", &[]).await;
    assert_eq!(domain.sync().await.json()["Updated"], json!([]));
    assert_eq!((dav(node, "bob").await, dav(node, "ana").await), (403, 207));
    assert!(account_of(node, "bob").await.is_disabled);
    domain.provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hidden_membership_lifts_no_restriction() {
    let Some(domain) = Domain::start(json!({})).await else { return };
    let Domain { provider: Provider { node, .. }, directory, .. } = &domain;
    domain.add_group("temps", "-2147483646", &["ana", "bob", "cy", "dee"]).await;
    domain.add_group("news", "2", &["dee"]).await;
    domain.sync().await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201);
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    set_right(node, "temps", "deny", &text_of(&folder["Node"]["Uuid"])).await;

    // Only Dee has certainly left the group. Her entry names a mailing list, which does not count.
    directory.set_members("temps", &[]).await;
    directory.set("ana", "memberOf", &[&dn("temps")]).await;
    directory.set("bob", "memberOf", &[&dn("unlisted")]).await;
    directory.set("cy", "primaryGroupID", &[]).await;
    directory.set("dee", "memberOf", &[&dn("news")]).await;
    assert_eq!(dav(node, "ana").await, 207);
    assert_eq!(domain.sync().await.json()["Updated"], json!(["bob", "cy", "dee"]));
    assert_eq!(kept_roles(node), ["ana temps", "bob temps", "cy temps"]);
    assert_eq!(account_of(node, "ana").await, Account::with(&["temps"]));
    assert_eq!(account_of(node, "dee").await, Account::with(&[]));

    directory.set_members("temps", &["ana"]).await;
    directory.set("bob", "memberOf", &[]).await;
    domain.sync().await;
    assert_eq!(kept_roles(node), ["cy temps"]);
    assert_eq!(account_of(node, "bob").await, Account::with(&[]));
    domain.provider.node.stop().await;
}
