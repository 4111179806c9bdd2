//! Tests what the relays of large mail providers ask of their clients.

use serde_json::{Value, json};

use super::mail::{forgot, queued, with_mailbox};
use super::smtp::SmtpServer;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn skep_greets_with_its_name_and_keeps_a_mail_that_is_not_relayed() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    with_mailbox(&node, "abroad").await;
    forgot(&node, "abroad").await;
    assert_eq!(smtp.receive(&node).await[0]["hello"], "files.example.org");
    assert_eq!(queued(&node), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mail_is_sent_with_an_access_token() {
    let Some((smtp, node)) = SmtpServer::secured_by("starttls").await else { return };
    let (admin, to) = (node.admin().await, json!({"To": "ana@example.org"}));
    let mut settings = smtp.settings.clone();
    settings["TokenUrl"] = json!(smtp.token_url);
    settings["ClientId"] = json!("files");
    node.call_as(&admin, "PUT", "/a/skep/mail", settings.clone()).await;
    let refused = node.rest(&admin.token, "POST", "/a/skep/mail/test", &to).await.text();
    assert!(refused.contains("invalid_client"), "{refused}");

    settings["Password"] = json!("client secret");
    for (refresh_token, grant) in [
        (Value::Null, "client_credentials"),
        (json!(" kept"), "refresh_token kept"),
        (Value::Null, "refresh_token kept"),
        (json!(""), "client_credentials"),
    ] {
        settings["RefreshToken"] = refresh_token;
        settings = node.call_as(&admin, "PUT", "/a/skep/mail", settings).await;
        assert!(settings["Password"].is_null() && settings["RefreshToken"].is_null());
        node.call_as(&admin, "POST", "/a/skep/mail/test", to.clone()).await;
        assert_eq!(smtp.receive(&node).await[0]["grant"], grant);
    }
    // The stored secret never goes to another place.
    settings["TokenUrl"] = json!(format!("{}/other", smtp.token_url));
    assert_eq!(node.status_as(&admin, "PUT", "/a/skep/mail", settings).await, 400);
    node.stop().await;
}
