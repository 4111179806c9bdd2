//! Tests a provider that signs in the accounts of a directory.

use serde_json::{Value, json};

use super::provider::Provider;
use super::slapd::{BASE, Slapd};
use super::{Account, CONNECTOR, DAY_SECONDS, account_of, call, merged, token_of};
use crate::sign_in::is_accepted;

const OFFICE: &str = "/a/skep/connectors/office";

fn matched(more: &Value) -> Value {
    let usual = json!({
        "Directory": "office", "DirectoryClaim": "number", "DirectoryAttribute": "employeeNumber",
    });
    merged(usual, more)
}

fn office(directory: &Slapd, more: &Value) -> Value {
    let usual = json!({
        "Kind": "ldap", "Url": directory.url, "WithoutTls": true, "BaseDn": BASE,
        "AllowedGroups": ["staff"], "AdminGroups": ["it"],
    });
    json!({"Settings": merged(usual, more)})
}

/// Starts a directory that admits Ana and Bob but not Cy, and a provider that does not use it yet.
async fn start() -> Option<(Provider, Slapd)> {
    let directory = Slapd::start().await?;
    for login in ["ana", "bob", "cy"] {
        directory.add_person(login).await;
    }
    directory.add_group("staff", &["ana", "bob"]).await;
    let provider = Provider::start().await;
    call(&provider.node, "PUT", OFFICE, office(&directory, &json!({}))).await;
    Some((provider, directory))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_directory_keeps_the_groups_and_the_leavers() {
    let Some((provider, directory)) = start().await else { return };
    let node = &provider.node;
    provider.configure(matched(&json!({}))).await;
    let bob = json!({"number": "bob", "preferred_username": "admin", "groups": ["it"]});
    assert_eq!(provider.sign_in(bob.clone()).await, 200);
    assert_eq!(account_of(node, "bob").await, Account::with(&["staff"]));
    let token = token_of(node, "bob").await;
    node.skip_seconds(100 * DAY_SECONDS).await;
    provider.sync().await;
    assert!(is_accepted(node, &token).await);

    directory.set("bob", "pwdAccountLockedTime", &["000001010000Z"]).await;
    call(node, "POST", &format!("{OFFICE}/sync"), json!({})).await;
    assert!(!is_accepted(node, &token).await);
    assert_eq!(provider.sign_in(bob).await, 403);

    drop(directory);
    assert_eq!(provider.sign_in(json!({"number": "ana"})).await, 503);
    assert_eq!(account_of(node, "ana").await, Account::with(&["staff"]));
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_claim_must_fit_exactly_one_entry_that_is_admitted() {
    let Some((provider, directory)) = start().await else { return };
    provider.configure(matched(&json!({}))).await;
    for number in ["cy", "nobody", "a*", " ana", "ａna", "ana)(uid=*", &"a".repeat(999)] {
        assert_eq!(provider.sign_in(json!({"number": number})).await, 403, "{number}");
    }
    for number in [Value::Null, json!(""), json!(["ana", "bob"]), json!(7.5)] {
        assert_eq!(provider.sign_in(json!({"number": number})).await, 401, "{number}");
    }
    assert_eq!(provider.sign_in(json!({"number": "ANA", "userinfo": null})).await, 200);
    assert_eq!(provider.sign_in(json!({"userinfo": {"sub": "1", "number": "ana"}})).await, 200);
    directory.set("bob", "employeeNumber", &["7"]).await;
    for number in [json!(7), json!(["7"])] {
        assert_eq!(provider.sign_in(json!({"number": number})).await, 200, "{number}");
    }

    provider.configure(matched(&json!({"AllowedDomains": ["example.org"]}))).await;
    assert_eq!(provider.sign_in(json!({"number": "ana"})).await, 403);
    let ana = json!({"number": "ana", "email": "a@example.org", "email_verified": true});
    assert_eq!(provider.sign_in(ana.clone()).await, 200);
    directory.set("bob", "employeeNumber", &["ana"]).await;
    assert_eq!(provider.sign_in(ana).await, 403);
    assert_eq!(account_of(&provider.node, "ana").await, Account::with(&["staff"]));
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn former_accounts_and_a_disabled_directory_are_problems() {
    let Some((provider, directory)) = start().await else { return };
    let node = &provider.node;
    let ana = json!({"number": "ana", "groups": ["/it"]});
    assert_eq!(provider.sign_in(ana.clone()).await, 200);
    let token = token_of(node, "ana").await;
    provider.configure(matched(&json!({}))).await;
    assert_eq!(provider.sign_in(ana.clone()).await, 403);
    let problem = "ana cannot sign in until the account is linked to office";
    assert_eq!(provider.sync().await["Problems"], json!([problem]));
    let link = format!("{CONNECTOR}/users/ana");
    assert_eq!(node.status_as(&node.admin().await, "PUT", &link, json!({})).await, 400);
    call(node, "PUT", &format!("{OFFICE}/users/ana"), json!({})).await;
    assert_eq!(provider.sign_in(ana.clone()).await, 200);
    assert_eq!(account_of(node, "ana").await, Account::with(&["staff"]));
    assert!(is_accepted(node, &token).await);

    call(node, "PUT", OFFICE, office(&directory, &json!({"Disabled": true}))).await;
    assert_eq!(provider.sign_in(ana).await, 503);
    let problem = "Directory: there is no enabled directory named office";
    assert_eq!(provider.sync().await["Problems"], json!([problem]));
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_that_are_unsafe_or_would_be_ignored_are_refused() {
    let Some((provider, _directory)) = start().await else { return };
    let admin = provider.node.admin().await;
    for wrong in [
        json!({"DirectoryClaim": "email"}),
        json!({"DirectoryClaim": " preferred_username"}),
        json!({"DirectoryClaim": "address.locality"}),
        json!({"DirectoryClaim": ""}),
        json!({"DirectoryAttribute": "uid=*)(cn"}),
        json!({"Directory": ""}),
        json!({"Directory": "sso"}),
        json!({"Directory": "other"}),
        json!({"AllowedGroups": ["/staff"]}),
        json!({"Roles": [{"Group": "interns"}]}),
    ] {
        let draft = provider.draft(&matched(&wrong));
        assert_eq!(provider.node.status_as(&admin, "PUT", CONNECTOR, draft).await, 400, "{wrong}");
    }
    let test = format!("{CONNECTOR}/test");
    for (attribute, status) in [("employeenumber", 200), ("employeNumber", 400)] {
        let draft = provider.draft(&matched(&json!({"DirectoryAttribute": attribute})));
        assert_eq!(provider.node.status_as(&admin, "POST", &test, draft).await, status);
    }
    provider.node.stop().await;
}
