//! Tests the notice and the mail about a mass deletion or overwrite.

use serde_json::{Value, json};

use super::mail::{link_in, with_mailbox};
use super::smtp::SmtpServer;
use crate::harness::{By, Node};
use crate::people_fixtures::{Person, column, text_of};

/// The number of other people's files whose loss raises a notice.
const FILES: usize = 20;

async fn send(node: &Node, who: &Person, method: &str, path: &str) {
    let body = if method == "PUT" { who.login.clone() } else { String::new() };
    let request = By::Token(&who.token).request(method, &format!("/dav/common-files/{path}"));
    let answer = request.body(body).send(node).await;
    assert!(answer.status.is_success(), "{path}: {}", answer.text());
}

async fn overwrite(node: &Node, who: &Person, files: usize) {
    for file in 0..files {
        send(node, who, "PUT", &format!("a/{file}")).await;
    }
}

async fn inbox(node: &Node, who: &Person, field: &str) -> Vec<String> {
    column(&node.call_as(who, "POST", "/a/activity/stream", json!({})).await["items"], field)
}

async fn token_id(node: &Node, who: &Person) -> Value {
    node.call_as(who, "POST", "/a/auth/tokens", json!({})).await["Tokens"][0]["Uuid"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mass_change_is_announced_once_to_its_author_and_the_administrators() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    let ana = with_mailbox(&node, "ana").await;
    let bob = node.person("bob").await;
    let muted = node.person("muted").await;
    for (ids, status) in [(json!("laptop"), 400), (token_id(&node, &muted).await, 200)] {
        let change = json!({"Attributes": {"skep:muted_tokens": ids}});
        assert_eq!(node.status_as(&muted, "PUT", "/a/user/muted", change).await, status);
    }
    node.mkdir("common-files/a").await;
    overwrite(&node, &admin, FILES).await;
    overwrite(&node, &muted, FILES).await;
    overwrite(&node, &bob, FILES - 1).await;
    overwrite(&node, &ana, FILES).await;
    let told_of = async || inbox(&node, &admin, "/actor/id").await;
    let worker = node.start_worker();
    node.eventually("the notice", async || !told_of().await.is_empty()).await;
    assert_eq!(told_of().await, ["ana"]);
    worker.stop().await;

    // A new worker counts the same changes again. The folder counts with all its files.
    let cy = node.person("cy").await;
    send(&node, &cy, "DELETE", "a").await;
    let worker = node.start_worker();
    node.eventually("the next notice", async || told_of().await.len() > 1).await;
    worker.stop().await;
    assert_eq!(told_of().await, ["cy", "ana"]);
    assert_eq!(inbox(&node, &ana, "/summary").await, ["ana deleted or overwrote many files"]);
    assert!(inbox(&node, &bob, "/summary").await.is_empty());

    let mails = smtp.receive(&node).await;
    assert_eq!(mails[0]["to"], "ana@example.org");
    let link = link_in(&mails[0]);
    let token = text_of(&token_id(&node, &ana).await);
    assert!(link.starts_with(&format!("/activity/undo?by=ana&credential=token:{token}&")));
    assert!(link.ends_with("&mend=1"), "{link}");
    assert_eq!(inbox(&node, &ana, "/url").await, [link]);
    node.stop().await;
}
