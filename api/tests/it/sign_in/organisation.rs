//! Tests the organisation's links, colour and default language, and the languages of mails.

use serde_json::{Value, json};

use super::mail::forgot;
use super::smtp::SmtpServer;
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{column, text_of};

const PATH: &str = "/a/skep/organisation";
const LANGUAGE: &str = "parameter:core.conf:lang";

fn face() -> Value {
    json!({"Accent": "#1a3d8f", "Language": "nl", "Links": [
        {"Label": "<b>Imprint</b> {0}", "Url": "https://example.org/?a=\"1\"&b"},
        {"Label": "Help", "Url": "mailto:help@example.org"},
    ]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_face_is_checked_kept_and_shown_as_text() {
    let node = Node::start().await;
    let admin = node.admin().await;
    node.call_as(&admin, "PUT", PATH, face()).await;
    let link = |label: &str, url: &str| json!({"Label": label, "Url": url});
    for bad in [
        json!({"Links": [link("a", "javascript:alert(1)")]}),
        json!({"Links": [link("a", "data:text/html,https://example.org")]}),
        json!({"Links": [link("a", "//example.org")]}),
        json!({"Links": [link("a", "https://")]}),
        json!({"Links": [link("a", "https://example.org\nSee: x")]}),
        json!({"Links": [link("a\nb", "https://example.org")]}),
        json!({"Links": [link(" ", "https://example.org")]}),
        json!({"Links": vec![link("a", "https://example.org"); 5]}),
        json!({"Accent": "#ffee00"}),
        json!({"Accent": "#000}a{"}),
        json!({"Language": "xx"}),
    ] {
        assert_eq!(node.status_as(&admin, "PUT", PATH, bad.clone()).await, 400, "{bad}");
    }
    node.call_as(&admin, "PUT", PATH, json!({"Name": "Harbour", "Logo": ""})).await;
    let stored = node.call_as(&admin, "GET", PATH, Value::Null).await;
    for field in ["Links", "Accent", "Language"] {
        assert_eq!(stored[field], face()[field]);
    }
    for (accepted, tag) in [("pl", "nl"), ("pl, en;q=0.1", "en")] {
        for path in ["/login", "/login/forgot", "/public/x"] {
            let page = node.visit("GET", path, &[("accept-language", accepted)], "").await.text();
            for part in [
                &format!("<html lang=\"{tag}\""),
                "&lt;b&gt;Imprint&lt;/b&gt; {0}",
                "href=\"https://example.org/?a=&quot;1&quot;&amp;b\"",
                "--own-accent: light-dark(#1a3d8f, ",
            ] {
                assert!(page.contains(part), "{path} lacks {part}");
            }
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mail_speaks_the_recipients_language_or_the_senders_or_the_default() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    node.call_as(&node.admin().await, "PUT", PATH, face()).await;
    let account = |language: &str| json!({"email": "x@example.org", LANGUAGE: language});
    let ana = node.person_with("ana", json!({"Attributes": account("de")})).await;
    node.person_with("bob", json!({"Password": PASSWORD, "Attributes": account("")})).await;
    let mut mails = Vec::new();
    for (login, language) in [("a", "es-es"), ("b", "ja"), ("c", "it"), ("d", "xx")] {
        let guest = json!({"Attributes": account(language)});
        node.call_as(&ana, "PUT", &format!("/a/user/guest-{login}"), guest).await;
        node.call_as(&ana, "POST", &format!("/a/skep/user/guest-{login}/invite"), json!({})).await;
        mails.extend(smtp.receive(&node).await);
    }
    forgot(&node, "bob").await;
    mails.extend(smtp.receive(&node).await);
    let subjects = [
        "Invitación a Skep",
        "Skep への招待",
        "Invito a Skep",
        "Einladung zu Skep",
        "Stel uw wachtwoord voor Skep opnieuw in",
    ];
    assert_eq!(column(&json!(mails), "/Subject"), subjects);
    for mail in &mails {
        let text = text_of(&mail["text"]).replace('\r', "");
        let links = "<b>Imprint</b> {0}: https://example.org/?a=\"1\"&b\nHelp: mailto:help@";
        assert!(text.contains(links), "{text}");
    }
    node.stop().await;
}
