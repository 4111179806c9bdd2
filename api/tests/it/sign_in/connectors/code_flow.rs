//! Tests a browser's way to a provider and back.

use serde_json::{Value, json};

use super::provider::{Provider, parameter};
use super::{Account, account_of, call, set_right};
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::text_of;
use crate::sign_in::{between, browse};

const START: &str = "/login/with/sso";

struct Browser<'a> {
    node: &'a Node,
    /// Each is `name=value`, and the oldest comes first.
    cookies: Vec<String>,
}

impl Browser<'_> {
    async fn open(&mut self, path: &str) -> TestResponse {
        let sent = self.cookies.join("; ");
        let page =
            browse(self.node, &format!("GET {path}"), &[("cookie", &sent)], String::new()).await;
        for line in page.headers.get_all("set-cookie") {
            let cookie = between(line.to_str().expect("a text"), "", ';');
            self.cookies.retain(|old| between(old, "", '=') != between(&cookie, "", '='));
            self.cookies.extend((!cookie.ends_with('=')).then_some(cookie));
        }
        page
    }

    async fn refuse_scope(&mut self, begun: &TestResponse) -> TestResponse {
        let state = parameter(begun, "state");
        self.open(&format!("{START}/callback?error=invalid_scope&state={state}")).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_sign_ins_of_several_tabs_end_in_any_order_and_only_the_oldest_are_dropped() {
    let provider = Provider::start().await;
    let mut browser = Browser { node: &provider.node, cookies: Vec::new() };
    let mut callbacks = Vec::new();
    for tab in 0..40 {
        let begun = browser.open(&format!("{START}?next=/tab-{tab}")).await;
        callbacks.push(provider.callback(&begun, &json!({"groups": ["/staff"]})));
    }
    assert!(browser.cookies.concat().len() < 5_000);
    assert_eq!(browser.open(&callbacks[0]).await.status, 401);
    for tab in [35, 39, 30] {
        let page = browser.open(&callbacks[tab]).await;
        assert_eq!(page.header("refresh"), format!("0; url=/tab-{tab}"));
        assert_eq!(browser.open(&callbacks[tab]).await.status, 401);
    }
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_guessed_scope_is_given_up_and_only_once() {
    let provider = Provider::start().await;
    let mut browser = Browser { node: &provider.node, cookies: Vec::new() };
    let begun = browser.open(&format!("{START}?next=/there")).await;
    assert!(browser.cookies[0].starts_with("skep_sign_in_"));
    assert_eq!(parameter(&begun, "scope"), "openid+profile+email+groups");
    let again = browser.refuse_scope(&begun).await;
    assert_eq!(parameter(&again, "scope"), "openid+profile+email");
    let page = browser.open(&provider.callback(&again, &json!({"groups": ["/staff"]}))).await;
    assert_eq!(page.header("refresh"), "0; url=/there");

    let begun = browser.open(START).await;
    let again = browser.refuse_scope(&begun).await;
    assert_eq!(browser.refuse_scope(&again).await.status, 401);

    provider.configure(json!({"Scopes": "profile groups"})).await;
    let begun = browser.open(START).await;
    assert_eq!(browser.refuse_scope(&begun).await.status, 401);
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_without_the_scope_for_groups_lifts_no_denial() {
    let provider = Provider::start().await;
    let node = &provider.node;
    provider.configure(json!({})).await;
    assert_eq!(provider.sign_in(json!({"groups": ["interns", "staff"]})).await, 200);
    assert_eq!(node.dav("MKCOL", "/dav/common-files/hr", &[], "").await.status, 201);
    let folder = call(node, "GET", "/a/tree/stat/common-files/hr", Value::Null).await;
    set_right(node, "interns", "deny", &text_of(&folder["Node"]["Uuid"])).await;
    let mut browser = Browser { node, cookies: Vec::new() };
    // A role that also gives access stays for no other reason here.
    set_right(node, "interns", "read", "").await;
    set_right(node, "staff", "read", "").await;
    set_right(node, "staff", "write", "").await;
    for (claims, role) in [(json!({}), "interns"), (json!({"groups": ["staff"]}), "staff")] {
        let begun = browser.open(START).await;
        let again = browser.refuse_scope(&begun).await;
        assert_eq!(browser.open(&provider.callback(&again, &claims)).await.status, 200);
        assert_eq!(account_of(node, "ana").await, Account::with(&[role]));
    }
    provider.node.stop().await;
}
