//! SMTP servers that are odd, slow or broken.

use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::Stage;
use crate::sign_in::mail::{forgot, queued, with_mailbox};

async fn sending_as(from: &str) -> Stage {
    let stage = Stage::start().await;
    let settings = json!({
        "Host": "127.0.0.1", "Port": stage.server.local_addr().expect("an address").port(),
        "Security": "none", "From": from, "SiteUrl": "https://büro.example",
    });
    stage.put("/a/skep/mail", settings).await;
    stage
}

async fn with_queued_mail() -> Stage {
    let stage = sending_as("files@example.org").await;
    with_mailbox(&stage.node, "ana").await;
    forgot(&stage.node, "ana").await;
    stage
}

/// Reads a mail, and does not accept it yet. The answer to `EHLO` has a line of spaces.
async fn read_mail(stage: &Stage) -> BufReader<TcpStream> {
    let mut socket = BufReader::new(stage.accept().await);
    transcript(&mut socket).await;
    socket
}

async fn transcript(socket: &mut BufReader<TcpStream>) -> String {
    let mut text = String::new();
    for answer in ["220 here", "250-here\r\n250-  \r\n250 8BITMIME", "250", "250", "354"] {
        socket.write_all(format!("{answer}\r\n").as_bytes()).await.expect("the node listens");
        socket.read_line(&mut text).await.expect("a command");
    }
    while !text.ends_with("\r\n.\r\n") {
        assert!(socket.read_line(&mut text).await.expect("a line") > 0, "{text}");
    }
    text
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mail_that_is_accepted_late_and_tersely_is_sent_once() {
    let stage = with_queued_mail().await;
    let node = &stage.node;
    let due_at = || node.metadata.system_stale().next_mail().unwrap().unwrap().0.due_at;
    let server = async {
        let mut socket = read_mail(&stage).await;
        for seconds in [40, 100] {
            let before = due_at();
            node.skip_seconds(seconds).await;
            node.eventually("a longer claim", async || due_at() != before).await;
        }
        assert_eq!(node.app.service().deliver_next_mail().await, Ok(false));
        stage.assert_warns("slow");
        socket.write_all(b"250\r\n").await.unwrap();
        // The socket stays open, and `QUIT` gets no answer.
        socket
    };
    let (sent, _socket) = tokio::join!(node.app.service().deliver_next_mail(), server);
    assert_eq!((sent, queued(node), stage.warnings()), (Ok(true), 0, String::new()));
    stage.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_server_is_in_the_status_until_it_takes_the_mail() {
    let stage = with_queued_mail().await;
    let service = stage.node.app.service();
    for (greeting, why) in [
        ("  \r\n".to_owned(), "mail is waiting"),
        ("220-more\r\n".repeat(100_000), "too large"),
        (format!("421 \u{1b}{}\r\n", "x".repeat(5_000)), "mail is waiting"),
    ] {
        let server = async {
            let mut socket = stage.accept().await;
            let _hung_up = socket.write_all(greeting.as_bytes()).await;
            socket
        };
        assert_eq!(tokio::join!(service.deliver_next_mail(), server).0, Ok(true));
        stage.assert_warns(why);
        assert!(stage.warnings().len() < 2_000 && !stage.warnings().contains(char::is_control));
        stage.node.skip_seconds(241).await;
    }
    let server = async { read_mail(&stage).await.write_all(b"250 ok\r\n").await.unwrap() };
    assert_eq!(tokio::join!(service.deliver_next_mail(), server).0, Ok(true));
    assert_eq!((queued(&stage.node), stage.warnings()), (0, String::new()));
    stage.node.stop().await;
}

async fn with_invitation_to(email: &str) -> Stage {
    let stage = sending_as("Büro <files@bücher.example>").await;
    stage.put("/a/user/ana", json!({"Attributes": {"email": email}})).await;
    let admin = stage.node.admin().await;
    stage.node.call_as(&admin, "POST", "/a/skep/user/ana/invite", json!({})).await;
    stage
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn international_domains_need_no_smtputf8() {
    let stage = with_invitation_to("info@Müller.example").await;
    let server = async {
        let mut socket = BufReader::new(stage.accept().await);
        let text = transcript(&mut socket).await;
        socket.write_all(b"250 ok\r\n").await.unwrap();
        text
    };
    let text = tokio::join!(stage.node.app.service().deliver_next_mail(), server).1;
    for address in ["files@xn--bcher-kva.example", "info@xn--mller-kva.example"] {
        assert_eq!(text.matches(address).count(), 2, "in the envelope and the header: {text}");
    }
    assert!(text.contains("https://xn--bro-hoa.example/"), "{text}");
    assert!(text.is_ascii() && queued(&stage.node) == 0, "{text}");
    stage.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mailbox_that_needs_smtputf8_is_refused_and_is_no_outage() {
    let stage = with_invitation_to("jörg@example.org").await;
    let server = async {
        let mut socket = BufReader::new(stage.accept().await);
        for answer in [b"220 here\r\n", b"250 here\r\n"] {
            socket.write_all(answer).await.unwrap();
            socket.read_line(&mut String::new()).await.unwrap();
        }
    };
    assert_eq!(tokio::join!(stage.node.app.service().deliver_next_mail(), server).0, Ok(true));
    assert_eq!((queued(&stage.node), stage.warnings()), (0, String::new()));
    stage.node.stop().await;
}
