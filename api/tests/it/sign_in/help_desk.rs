//! Tests the mails and the sign-out that a help desk can cause.

use serde_json::{Value, json};
use skep_placement::ids::GroupId;

use super::mail::{NEW, link_in, with_mailbox};
use super::smtp::SmtpServer;
use super::{is_accepted, submit};
use crate::harness::PASSWORD;
use crate::people_fixtures::text_of;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_help_desk_mails_links_only_to_confirmed_addresses_and_sees_none() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (desk, _) = node.person_on_duty("desk", "help-desk").await;
    let ana = with_mailbox(&node, "ana").await;
    node.person_with("new", json!({"Attributes": {"email": "new@example.org"}})).await;
    let guest = json!({
        "Password": PASSWORD,
        "Attributes": {"email": "ana@example.org"},
        "Policies": [{"Subject": "user:desk", "Action": "READ", "Effect": "allow"}],
    });
    node.call_as(&ana, "PUT", "/a/user/guest", guest).await;
    for call in ["guest/invite", "guest/reset-password", "new/reset-password"] {
        let path = format!("/a/skep/user/{call}");
        assert_eq!(node.status_as(&desk, "POST", &path, Value::Null).await, 409, "{call}");
    }

    let form = json!({"AuthInfo": {"type": "credentials", "login": "ana", "password": PASSWORD}});
    let session = node.rest("none", "POST", "/a/frontend/session", &form).await.json();
    assert!(is_accepted(&node, &text_of(&session["JWT"])).await);
    node.call_as(&desk, "DELETE", "/a/skep/sessions?user=ana", Value::Null).await;
    assert!(!is_accepted(&node, &text_of(&session["JWT"])).await);

    for (login, call) in [("ana", "reset-password"), ("new", "invite")] {
        let path = format!("/a/skep/user/{login}/{call}");
        let answer = node.call_as(&desk, "POST", &path, Value::Null).await;
        let mails = smtp.receive(&node).await;
        assert_eq!((mails.len(), text_of(&mails[0]["to"])), (1, format!("{login}@example.org")));
        let link = link_in(&mails[0]);
        let lines = node.audit(GroupId::SYSTEM).await;
        let ticket = link.rsplit('/').next().expect("a ticket");
        assert!(!format!("{answer} {lines:?}").contains(ticket));
        let sent = lines.iter().rfind(|line| line.action == "send-mail").expect("a line");
        assert_eq!(sent.actor.as_ref().expect("an actor").login, "desk");
        assert_eq!(submit(&node, &link, &[NEW]).await.status, 200);
    }
    node.stop().await;
}
