//! The named recipients of public links.

use serde_json::{Value, json};

use super::visitors::cookie;
use crate::people_fixtures::text_of;
use crate::sharing::{Office, PLANS, card_path, changed, without_revision};

fn url_of(card: &Value, name: &str) -> String {
    text_of(&card["TargetUsers"][name]["LinkUrl"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_recipient_has_an_address_and_a_download_count() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"TargetUsers": {"Femi": {}, "Gus": {}}})).await;
    let (node, femi) = (&office.node, url_of(&link.card, "Femi"));
    let page = node.visit("GET", &femi, &[], "").await;
    assert!(page.text().contains(&format!("href=\"{femi}/download\"")), "{}", page.text());
    assert!(page.header("set-cookie").contains(&format!("Path={femi};")));
    let listing = node.visit("PROPFIND", &format!("{femi}/dav/"), &[("depth", "1")], "").await;
    assert!(listing.text().contains(&format!("{femi}/dav/plan.txt")), "{}", listing.text());
    for url in [&femi, &femi, &link.url] {
        let file = format!("{url}/download/plan.txt");
        assert_eq!(node.visit("GET", &file, &[cookie(&page)], "").await.text(), "the plan");
    }
    let card = office.call("GET", &card_path(&link), Value::Null).await;
    let counts = ["Femi", "Gus"].map(|name| card["TargetUsers"][name]["DownloadCount"].as_u64());
    assert_eq!((counts, text_of(&card["CurrentDownloads"])), ([Some(1), Some(0)], "2".into()));
    assert_eq!(office.stranger("GET", &link, ".guess").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restricted_link_opens_only_for_its_present_recipients() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"TargetUsers": {"Femi": {}, "Gus": {}}})).await;
    let urls = [link.url.clone(), url_of(&link.card, "Femi"), url_of(&link.card, "Gus")];
    let node = &office.node;
    let mut tokens = Vec::new();
    for url in &urls {
        let site = [("x-pydio-minisite", url.trim_start_matches("/public/"))];
        let session = node.visit("POST", "/a/frontend/session", &site, "{}").await;
        tokens.push(text_of(&session.json()["JWT"]));
    }
    let unknown = node.visit("GET", "/public/unknown", &[], "").await.text();
    let stat = format!("/a/tree/stat/{}/plan.txt", link.slug);
    let omitted = json!({"TargetUsers": null, "RestrictToTargetUsers": null});
    for (fields, are_open) in [
        (json!({"RestrictToTargetUsers": true}), [false, true, true]),
        (omitted.clone(), [false, true, true]),
        (changed(&omitted, &json!({"TargetUsers": {"Gus": {}}})), [false, false, true]),
    ] {
        let request = json!({"ShareLink": changed(&without_revision(&link.card), &fields)});
        office.call("PUT", "/a/share/link", request).await;
        for ((url, token), is_open) in urls.iter().zip(&mut tokens).zip(are_open) {
            let page = node.visit("GET", url, &[], "").await;
            if is_open {
                assert_eq!(page.status, 200, "{fields}");
                *token = cookie(&page).1.trim_start_matches("skep_link=").to_owned();
            } else {
                assert_eq!(page.text(), unknown, "{fields}");
            }
            let status = node.rest(token, "GET", &stat, &Value::Null).await.status;
            assert_eq!(status, if is_open { 200 } else { 401 }, "{fields}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_those_who_manage_a_link_see_or_change_its_recipients() {
    let office = Office::open().await;
    let fields = json!({"TargetUsers": {"Femi": {}}, "RestrictToTargetUsers": true});
    let link = office.link(PLANS, fields).await;
    office.cell(&[(&office.bob.id, "r")]).await;
    office.show(&link, &office.bob, &["READ", "WRITE"]).await;
    let card = office.send(&office.bob, "GET", &card_path(&link)).await;
    assert!(card.status == 200 && !card.text().contains("Femi"), "{}", card.text());
    for fields in [json!({"TargetUsers": {"Bob": {}}}), json!({"RestrictToTargetUsers": false})] {
        let request = json!({"ShareLink": changed(&card.json(), &fields)});
        let answer = office.node.rest(&office.bob.token, "PUT", "/a/share/link", &request).await;
        assert!(answer.status == 403 && answer.text().contains("address"), "{}", answer.text());
    }
    office.close().await;
}
