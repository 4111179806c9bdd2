//! Tests that a person who has lost their account keeps no access through an external user.

use serde_json::{Value, json};

use super::mail::{NEW, forgot, link_in, queued};
use super::smtp::SmtpServer;
use super::{answer_step, basic_works, is_accepted, submit};
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{Person, text_of};

const DISABLED: &str = r#"["logout"]"#;
const INVITE: &str = "/a/skep/user/guest/invite";

/// Sets an attribute of a user as an administrator.
async fn set(node: &Node, login: &str, (name, value): (&str, &str)) {
    let (path, form) = (format!("/a/user/{login}"), json!({"Attributes": {name: value}}));
    node.call_as(&node.admin().await, "PUT", &path, form).await;
}

async fn guest_can_sign_in(node: &Node) -> bool {
    basic_works(node, &format!("guest:{}", NEW.1)).await
}

/// Lets Ana create `guest`, accept its invitation herself, and keep a personal token of it.
async fn guest_taken_by_ana(smtp: &SmtpServer, node: &Node) -> Person {
    let ana = node.person("ana").await;
    let made = json!({"Attributes": {"email": "ana@example.org"}});
    let id = text_of(&node.call_as(&ana, "PUT", "/a/user/guest", made).await["Uuid"]);
    node.call_as(&ana, "POST", INVITE, json!({})).await;
    submit(node, &link_in(&smtp.receive(node).await[0]), &[NEW]).await;
    let body = json!({"AuthInfo": {"type": "credentials", "login": "guest", "password": NEW.1}});
    let session = node.rest("none", "POST", "/a/frontend/session", &body).await.json();
    let guest = Person { id, login: "guest".to_owned(), token: text_of(&session["JWT"]) };
    let wanted = json!({"UserLogin": "guest", "Label": "kept"});
    let token = node.call_as(&guest, "POST", "/a/auth/token/personal", wanted).await;
    Person { token: text_of(&token["AccessToken"]), ..guest }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn external_users_are_disabled_while_their_creator_is_disabled_or_demoted() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let (barred, other) = (node.external(&ana, "barred").await, node.external(&bob, "other").await);
    set(&node, "barred", ("locks", DISABLED)).await;
    node.call_as(&ana, "PUT", "/a/user/guest", json!({"Password": PASSWORD})).await;
    let page = submit(&node, "/login", &[("login", "guest"), ("password", PASSWORD)]).await;
    answer_step(&node, &page, NEW).await;
    let by_token = node.external(&ana, "by-token").await;
    for (name, away, back) in [("locks", DISABLED, "[]"), ("profile", "shared", "standard")] {
        for (value, works) in [(away, false), (back, true)] {
            set(&node, "ana", (name, value)).await;
            assert_eq!(guest_can_sign_in(&node).await, works, "{value}");
            assert_eq!(is_accepted(&node, &by_token.token).await, works, "{value}");
            assert!(is_accepted(&node, &other.token).await);
            assert!(!is_accepted(&node, &barred.token).await);
        }
    }
    set(&node, "ana", ("locks", DISABLED)).await;
    set(&node, "by-token", ("locks", "[]")).await;
    assert!(is_accepted(&node, &by_token.token).await, "an administrator can make an exception");
    set(&node, "by-token", ("locks", DISABLED)).await;
    set(&node, "ana", ("locks", "[]")).await;
    assert!(!is_accepted(&node, &by_token.token).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disabled_or_demoted_creator_can_use_neither_the_first_password_nor_the_invitation() {
    for change in [("locks", DISABLED), ("profile", "shared")] {
        let Some((smtp, node)) = SmtpServer::with_node().await else { return };
        let ana = node.person("ana").await;
        let made = json!({"Password": PASSWORD, "Attributes": {"email": "ana@example.org"}});
        node.call_as(&ana, "PUT", "/a/user/guest", made).await;
        node.call_as(&ana, "POST", INVITE, json!({})).await;
        let invitation = link_in(&smtp.receive(&node).await[0]);
        set(&node, "ana", change).await;
        set(&node, "guest", ("locks", "[]")).await;
        assert_eq!(submit(&node, &invitation, &[NEW]).await.status, 401);
        let page = submit(&node, "/login", &[("login", "guest"), ("password", PASSWORD)]).await;
        assert_eq!(page.status, 401);
        let own = json!({"Attributes": {"email": "other@example.org"}});
        assert_ne!(node.status_as(&ana, "PUT", "/a/user/guest", own).await, 200);
        assert_ne!(node.status_as(&ana, "POST", INVITE, json!({})).await, 200);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_creator_keeps_nothing_by_signing_in_first() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, guest) = (node.admin().await, guest_taken_by_ana(&smtp, &node).await);
    node.call_as(&admin, "DELETE", "/a/user/ana?shares=end", Value::Null).await;
    assert!(!guest_can_sign_in(&node).await && !is_accepted(&node, &guest.token).await);
    node.call_as(&admin, "PUT", "/a/user/guest", json!({"Password": NEW.1})).await;
    assert!(guest_can_sign_in(&node).await);
    forgot(&node, "guest").await;
    assert_eq!(queued(&node), 0, "the address may be the creator's");
    let promotion = json!({"Attributes": {"profile": "standard"}});
    let promoted = node.call_as(&admin, "PUT", "/a/user/guest", promotion).await;
    assert!(!promoted.to_string().contains("ana@example.org"), "{promoted}");
    assert!(!guest_can_sign_in(&node).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_user_confirms_an_address_and_only_on_purpose() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let address = "guest@example.org";
    let made = json!({"Password": PASSWORD, "Attributes": {"email": address}});
    let id = text_of(&node.call_as(&ana, "PUT", "/a/user/guest", made).await["Uuid"]);
    let page = submit(&node, "/login", &[("login", "guest"), ("password", PASSWORD)]).await;
    answer_step(&node, &page, NEW).await;
    let body = json!({"AuthInfo": {"type": "credentials", "login": "guest", "password": NEW.1}});
    let session = node.rest("none", "POST", "/a/frontend/session", &body).await.json();
    let guest = Person { id, login: "guest".to_owned(), token: text_of(&session["JWT"]) };
    let attributes = async || {
        node.call_as(&guest, "GET", "/a/user/guest", Value::Null).await["Attributes"].take()
    };
    let confirmation = json!({"ConfirmEmail": address, "OldPassword": NEW.1});
    for (who, form, status) in [
        (&ana, confirmation.clone(), 403),
        (&guest, json!({"ConfirmEmail": address}), 403),
        (&guest, json!({"ConfirmEmail": "other@example.org", "OldPassword": NEW.1}), 409),
        (&guest, json!({"Attributes": attributes().await, "OldPassword": NEW.1}), 200),
    ] {
        assert_eq!(node.status_as(who, "PUT", "/a/user/guest", form).await, status);
        assert_eq!(attributes().await["skep:email_unconfirmed"], "true");
    }
    node.call_as(&guest, "PUT", "/a/user/guest", confirmation).await;
    assert!(attributes().await["skep:email_unconfirmed"].is_null());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_heir_can_invite_an_external_user_again_but_cannot_take_the_account() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, heir) = (node.admin().await, node.person("heir").await);
    let guest = guest_taken_by_ana(&smtp, &node).await;
    node.call_as(&admin, "POST", "/a/skep/user/ana/hand-over", json!({"Heir": "heir"})).await;
    assert!(!guest_can_sign_in(&node).await && !is_accepted(&node, &guest.token).await);
    node.mkdir("common-files/f").await;
    node.create_cell(&heir.token, "Work", &["common-files/f"], &[(&guest.id, "r")]).await;
    forgot(&node, "guest").await;
    assert_eq!(queued(&node), 0, "the address may be the creator's");
    let own = json!({"Attributes": {"email": "heir@example.org"}});
    assert_eq!(node.status_as(&heir, "PUT", "/a/user/guest", own).await, 403);
    let contacts = node.call_as(&heir, "GET", "/a/skep/contacts?kind=external", Value::Null).await;
    assert_eq!(contacts["Contacts"][0]["AwaitsInvitation"], true, "{contacts}");

    node.call_as(&heir, "POST", INVITE, json!({})).await;
    let invitation = link_in(smtp.receive(&node).await.last().unwrap());
    assert_eq!(submit(&node, &invitation, &[NEW]).await.status, 200);
    assert!(guest_can_sign_in(&node).await && !is_accepted(&node, &guest.token).await);
    assert_eq!(node.status_as(&heir, "POST", INVITE, json!({})).await, 409);
    node.stop().await;
}
