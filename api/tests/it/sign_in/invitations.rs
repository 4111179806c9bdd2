//! Tests when an invitation is sent again, against a real SMTP server.

use serde_json::{Value, json};

use super::mail::{NEW, forgot, link_in, queued};
use super::smtp::SmtpServer;
use super::{submit, visit};
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{Person, column};

const DAY: u64 = 24 * 3_600;

async fn set_address(node: &Node, who: &Person, login: &str, email: &str) {
    let form = json!({"Attributes": {"email": email}});
    node.call_as(who, "PUT", &format!("/a/user/{login}"), form).await;
}

async fn invite(node: &Node, who: &Person, login: &str) -> u16 {
    let path = format!("/a/skep/user/{login}/invite");
    node.rest(&who.token, "POST", &path, &json!({})).await.status.as_u16()
}

async fn is_shown_as_invited(node: &Node, who: &Person, login: &str) -> bool {
    let user = node.call_as(who, "GET", &format!("/a/user/{login}"), Value::Null).await;
    user["Attributes"]["skep:invited_at"].is_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_lasts_a_week_and_forgot_password_repeats_it() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    for (login, creator) in [("ben", &admin), ("guest", &ana)] {
        set_address(&node, creator, login, &format!("{login}@example.org")).await;
        forgot(&node, login).await;
        assert!(!is_shown_as_invited(&node, creator, login).await);
        assert_eq!(invite(&node, creator, login).await, 200);
        assert!(is_shown_as_invited(&node, creator, login).await);
    }
    let first = smtp.receive(&node).await;
    assert_eq!(first.len(), 2, "nothing is sent before the first invitation");
    node.skip_seconds(7 * DAY - 600).await;
    assert_eq!(visit(&node, &link_in(&first[0])).await.status, 200);
    node.skip_seconds(601).await;
    assert_eq!(submit(&node, &link_in(&first[0]), &[NEW]).await.status, 401);

    for (login, name) in [("ben", "ben"), ("guest", "Guest@example.org")] {
        forgot(&node, name).await;
        let mails = smtp.receive(&node).await;
        assert_eq!(column(&json!(mails), "/to"), [format!("{login}@example.org")]);
        assert_eq!(submit(&node, &link_in(&mails[0]), &[NEW]).await.status, 200);
        assert_eq!(submit(&node, "/login", &[("login", login), NEW]).await.status, 303);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn strangers_neither_flood_an_invited_mailbox_nor_use_up_its_invitations() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    set_address(&node, &admin, "ben", "ben@example.org").await;
    invite(&node, &admin, "ben").await;
    for _ in 0..4 {
        assert_eq!(forgot(&node, "ben").await.text(), forgot(&node, "eve").await.text());
    }
    assert_eq!(smtp.receive(&node).await.len(), 3);
    for status in [200, 200, 422] {
        assert_eq!(invite(&node, &admin, "ben").await, status);
    }
    node.skip_seconds(3_601).await;
    let admin = Person { token: node.token().await, ..admin };
    assert_eq!(invite(&node, &admin, "ben").await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_invitation_is_not_repeated() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    node.person("heir").await;
    // This guest has confirmed an address that may be Ana's, and it outlasts her account.
    set_address(&node, &ana, "guest", "ana@example.org").await;
    invite(&node, &ana, "guest").await;
    submit(&node, &link_in(&smtp.receive(&node).await[0]), &[NEW]).await;
    set_address(&node, &admin, "ben", "ben@example.org").await;
    invite(&node, &admin, "ben").await;
    let link = link_in(&smtp.receive(&node).await[0]);

    node.call_as(&admin, "DELETE", "/a/user/ana?heir=heir", Value::Null).await;
    for locks in [r#"["logout"]"#, "[]"] {
        node.call_as(&admin, "PUT", "/a/user/ben", json!({"Attributes": {"locks": locks}})).await;
    }
    for login in ["guest", "ben"] {
        forgot(&node, login).await;
        assert_eq!(queued(&node), 0, "{login}");
    }
    let sent = json!({
        "UserLogin": "ben", "ResetPasswordToken": link.rsplit('/').next(), "NewPassword": NEW.1,
    });
    let by_rest = node.rest("none", "POST", "/a/auth/reset-password", &sent).await.text();
    for answer in [visit(&node, &link).await.text(), by_rest] {
        assert!(answer.contains("for a new invitation"), "{answer}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_corrected_address_is_invited_and_the_mistyped_one_hears_no_more() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    for (login, creator) in [("ben", &admin), ("guest", &ana)] {
        set_address(&node, creator, login, "first@example.org").await;
        set_address(&node, creator, login, "typo@example.org").await;
        let before = json!(smtp.receive(&node).await).to_string();
        assert!(!before.contains("reset-password"), "{login} has not been invited yet");
        invite(&node, creator, login).await;
        let mistyped = link_in(&smtp.receive(&node).await[0]);
        set_address(&node, creator, login, "right@example.org").await;
        let mails = smtp.receive(&node).await;
        assert_eq!(column(&json!(mails), "/to"), ["right@example.org"]);
        assert_eq!(submit(&node, &mistyped, &[NEW]).await.status, 401);
        assert_eq!(submit(&node, &link_in(&mails[0]), &[NEW]).await.status, 200);
        assert!(!is_shown_as_invited(&node, creator, login).await);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_whose_invitation_failed_gets_none_from_a_stranger() {
    let Some((_smtp, node)) = SmtpServer::with_node().await else { return };
    let ana = node.person("ana").await;
    let made = json!({"Password": PASSWORD, "Attributes": {"email": "typo@example.org"}});
    node.call_as(&ana, "PUT", "/a/user/guest", made).await;
    invite(&node, &ana, "guest").await;
    // The corrections count towards Ana's mails per hour.
    let mut number = 0;
    while is_shown_as_invited(&node, &ana, "guest").await {
        number += 1;
        assert!(number < 1_000, "the corrections have no limit");
        set_address(&node, &ana, "guest", &format!("guest{number}@example.org")).await;
    }
    let before = queued(&node);
    forgot(&node, "guest").await;
    assert_eq!(queued(&node), before);
    node.stop().await;
}
