//! Tests the cookies of link visitors over HTTPS.

use serde_json::json;
use skep_api::app::AppOptions;

use super::visitors::cookie;
use crate::harness::Node;
use crate::sharing::{LINK_PASSWORD, Office, PLANS};

async fn office_with_https() -> Office {
    let public_url = Some("https://files.example.org".to_owned());
    Office::on(Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sibling_host_sets_neither_the_session_nor_the_layout_nor_the_language() {
    let office = office_with_https().await;
    let locked = office.link(PLANS, json!({"PasswordRequired": true})).await;
    let open = office.link(PLANS, json!({})).await;
    let unlocked = office.unlock(&locked, LINK_PASSWORD).await;
    let switched = office.stranger("GET", &open, "?layout=grid").await;
    for answer in [&unlocked, &switched] {
        let attributes: Vec<_> = answer.header("set-cookie").split("; ").collect();
        assert!(attributes.contains(&"Secure") && attributes.contains(&"Path=/"), "{attributes:?}");
    }
    for (link, own, text, is_shown) in [
        (&locked, cookie(&unlocked).1, "plan.txt", true),
        (&open, cookie(&switched).1, "<table", false),
        (&open, "__Host-skep_language=de", "lang=\"de\"", true),
    ] {
        let plain = own.strip_prefix("__Host-").expect("the name has the prefix");
        let value = own.split_once('=').expect("a name and a value").1;
        let planted = format!("{plain}; \u{a0}{own}; skep_link={value}; skep_layout={value}");
        for (sent, expected) in [(own, is_shown), (planted.as_str(), !is_shown)] {
            let page = office.node.visit("GET", &link.url, &[("cookie", sent)], "").await;
            assert_eq!(page.text().contains(text), expected, "{sent}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browser_keeps_the_sessions_of_its_latest_links() {
    let office = office_with_https().await;
    let mut jar = vec!["__Host-skep_session=own".to_owned()];
    let mut links = Vec::new();
    for _link in 0..26 {
        let link = office.link(PLANS, json!({})).await;
        let page = office.node.visit("GET", &link.url, &[("cookie", &jar.join("; "))], "").await;
        for line in page.headers.get_all("set-cookie") {
            let line = line.to_str().expect("ASCII");
            jar.retain(|kept| kept.split('=').next() != line.split('=').next());
            if !line.contains("Max-Age=0") {
                jar.extend(line.split(';').next().map(str::to_owned));
            }
        }
        links.push(link);
    }
    let sent = jar.join("; ");
    assert!(sent.starts_with("__Host-skep_session=own") && sent.len() < 5_000, "{sent}");
    for (index, link) in links.iter().enumerate() {
        let page = office.node.visit("GET", &link.url, &[("cookie", &sent)], "").await;
        assert_eq!(page.headers.contains_key("set-cookie"), index < 2, "link {index}");
    }
    office.close().await;
}
