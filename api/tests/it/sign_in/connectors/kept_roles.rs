//! Tests which roles a person keeps when a provider no longer names their groups.

use serde_json::{Value, json};

use super::provider::Provider;
use super::{Account, account_of, call, kept_roles, role_id, set_right, token_of};
use crate::harness::Node;
use crate::people_fixtures::text_of;

/// Signs Ana in. `temps` then denies her a folder, and `sales` does so and gives her access too.
async fn start() -> Provider {
    let provider = Provider::start().await;
    let node = &provider.node;
    provider.configure(json!({})).await;
    sign_in(&provider, &["all", "sales", "temps"]).await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201, "the folder");
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    for role in ["sales", "temps"] {
        set_right(node, role, "deny", &text_of(&folder["Node"]["Uuid"])).await;
    }
    set_right(node, "sales", "read", "").await;
    provider
}

async fn sign_in(provider: &Provider, groups: &[&str]) -> Account {
    assert_eq!(provider.sign_in(json!({"groups": groups})).await, 200, "{groups:?}");
    account_of(&provider.node, "ana").await
}

async fn confirm(node: &Node, role: &str) {
    let path = format!("/a/skep/team/{}/members", role_id(node, role).await);
    call(node, "PATCH", &path, json!({"Remove": ["ana"]})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_role_that_only_restricts_stays_until_an_administrator_removes_it() {
    let provider = start().await;
    let node = &provider.node;
    let token = token_of(node, "ana").await;
    let status = async || {
        node.rest(&token, "GET", "/a/tree/stat/common-files/hr", &Value::Null).await.status
    };
    assert_eq!(sign_in(&provider, &["all"]).await, Account::with(&["all", "temps"]));
    assert_eq!(status().await, 404);
    assert_eq!(kept_roles(node), ["ana temps"]);

    sign_in(&provider, &["all", "temps"]).await;
    assert_eq!(kept_roles(node), [""; 0], "the group is back");
    assert_eq!(sign_in(&provider, &[]).await, Account::with(&["temps"]));
    confirm(node, "temps").await;
    assert_eq!(kept_roles(node), [""; 0]);
    assert_eq!(sign_in(&provider, &[]).await, Account::with(&[]));
    assert_eq!(status().await, 200);
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_role_that_also_gives_access_stays_only_if_its_group_seems_renamed() {
    let provider = start().await;
    let node = &provider.node;
    for _again in 0..2 {
        let account = sign_in(&provider, &["all", "temps", "trade"]).await;
        assert_eq!(account, Account::with(&["all", "sales", "temps", "trade"]));
        assert_eq!(kept_roles(node), ["ana sales"]);
    }
    set_right(node, "trade", "read", "").await;
    confirm(node, "sales").await;
    assert_eq!(sign_in(&provider, &["temps", "trade"]).await, Account::with(&["temps", "trade"]));

    // She moves between departments that both have rules.
    assert_eq!(sign_in(&provider, &["temps", "sales"]).await, Account::with(&["sales", "temps"]));
    assert_eq!(sign_in(&provider, &["temps", "trade"]).await, Account::with(&["temps", "trade"]));
    assert_eq!(kept_roles(node), [""; 0]);
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_circle_stays_unless_the_person_has_another() {
    let provider = Provider::start().await;
    let node = &provider.node;
    provider.configure(json!({})).await;
    sign_in(&provider, &["north", "south"]).await;
    for role in ["north", "south"] {
        let path = format!("/a/role/{}", role_id(node, role).await);
        call(node, "PUT", &path, json!({"KeepApart": true})).await;
    }
    assert_eq!(sign_in(&provider, &["south"]).await, Account::with(&["south"]));
    assert_eq!(sign_in(&provider, &["coast"]).await, Account::with(&["coast", "south"]));
    assert_eq!(kept_roles(node), ["ana south"]);
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_with_twin_names_get_roles_that_can_be_told_apart() {
    let provider = Provider::start().await;
    provider.configure(json!({})).await;
    let long = "x".repeat(255);
    let groups = ["A B", "a b", "a\u{a0}b", &long, &long.to_uppercase()];
    let cut = format!("{})", &long[1..]);
    let labels = ["A B", &long.to_uppercase(), "a b (sso)", "a\u{a0}b (sso 2)", &cut];
    for _again in 0..2 {
        assert_eq!(sign_in(&provider, &groups).await, Account::with(&labels));
    }
    provider.node.stop().await;
}
