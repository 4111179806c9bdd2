//! A receiver of webhooks that records each post, and answers with any bytes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

use crate::people_fixtures::text_of;

pub(crate) const ACCEPT: &str = "HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n";
pub(super) const SILENCE: &str = "";
const TOO_LARGE: &str = "HTTP/1.1 413 Too Large\r\nconnection: close\r\n\r\n";

pub(crate) struct FakeReceiver {
    pub(crate) url: String,
    log: Arc<Mutex<ReceiverLog>>,
    _task: AbortOnDropHandle<()>,
}

#[derive(Default)]
struct ReceiverLog {
    answer: String,
    /// The size of the message above which it answers 413.
    changes_max: Option<usize>,
    key: Vec<u8>,
    posts: Vec<ReceivedPost>,
}

struct ReceivedPost {
    headers: BTreeMap<String, String>,
    body: String,
    is_accepted: bool,
}

impl ReceivedPost {
    fn size(&self) -> usize {
        self.body.matches(r#""kind":"#).count()
    }
}

impl FakeReceiver {
    pub(crate) async fn start(answer: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}/hook", listener.local_addr().expect("an address"));
        let log = ReceiverLog { answer: answer.to_owned(), ..ReceiverLog::default() };
        let log = Arc::new(Mutex::new(log));
        let task = tokio::spawn(serve(listener, Arc::clone(&log)));
        Self { url, log, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn answer(&self, answer: &str) {
        answer.clone_into(&mut self.log.lock().expect("no panic").answer);
    }

    pub(super) fn limit(&self, changes_max: usize) {
        self.log.lock().expect("no panic").changes_max = Some(changes_max);
    }

    /// Returns the number of changes in each post.
    pub(super) fn sizes(&self) -> Vec<usize> {
        self.log.lock().expect("no panic").posts.iter().map(ReceivedPost::size).collect()
    }

    pub(super) fn trust(&self, secret: &str) {
        let key = STANDARD.decode(secret.strip_prefix("whsec_").expect("the prefix"));
        self.log.lock().expect("no panic").key = key.expect("Base64");
    }

    /// Returns the ids of all posts but tests, whether they were accepted or not.
    pub(super) fn message_ids(&self) -> Vec<String> {
        let log = self.log.lock().expect("no panic");
        let posts = log.posts.iter().filter(|post| !post.body.contains(r#""type":"test""#));
        posts.map(|post| post.headers["webhook-id"].clone()).collect()
    }

    /// Returns the changes of all posts.
    pub(crate) fn changes(&self) -> Vec<Value> {
        let log = self.log.lock().expect("no panic");
        let parsed = |post: &ReceivedPost| serde_json::from_str::<Value>(&post.body).expect("JSON");
        let lists =
            log.posts.iter().map(|post| parsed(post)["data"]["changes"].as_array().cloned());
        lists.flatten().flatten().collect()
    }

    /// Checks the signatures, and returns a line for each accepted change or resync.
    pub(super) fn lines(&self) -> Vec<String> {
        let log = self.log.lock().expect("no panic");
        let key = hmac::Key::new(hmac::HMAC_SHA256, &log.key);
        let mut lines = Vec::new();
        for ReceivedPost { headers, body, .. } in log.posts.iter().filter(|post| post.is_accepted) {
            let signed =
                format!("{}.{}.{body}", headers["webhook-id"], headers["webhook-timestamp"]);
            let signature = STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
            assert_eq!(headers["webhook-signature"], format!("v1,{signature}"), "the signature");
            let message: Value = serde_json::from_str(body).expect("JSON");
            lines.extend((message["type"] == "resync").then(|| "resync".to_owned()));
            lines.extend(message["data"]["changes"].as_array().into_iter().flatten().map(line));
        }
        lines
    }
}

fn line(change: &Value) -> String {
    let from =
        change.get("from").map(|from| format!(" from {}", text_of(from))).unwrap_or_default();
    let listing = if change["needs_listing"] == true { " to list" } else { "" };
    format!("{} {}{from}{listing}", text_of(&change["kind"]), text_of(&change["path"]))
        .replace("common-files", "~")
}

async fn serve(listener: TcpListener, log: Arc<Mutex<ReceiverLog>>) {
    let mut unanswered = Vec::new();
    while let Ok((stream, _address)) = listener.accept().await {
        let mut stream = BufReader::new(stream);
        let Some(post) = read_post(&mut stream).await else { continue };
        let answer = {
            let mut log = log.lock().expect("no panic");
            let is_too_large = log.changes_max.is_some_and(|max| post.size() > max);
            let answer = if is_too_large { TOO_LARGE.to_owned() } else { log.answer.clone() };
            log.posts.push(ReceivedPost { is_accepted: answer == ACCEPT, ..post });
            answer
        };
        if answer == SILENCE {
            unanswered.push(stream);
        } else {
            let _sender_may_be_gone = stream.write_all(answer.as_bytes()).await;
        }
    }
    drop(unanswered);
}

async fn read_post(stream: &mut BufReader<TcpStream>) -> Option<ReceivedPost> {
    let mut headers = BTreeMap::new();
    let mut line = String::new();
    while stream.read_line(&mut line).await.ok()? > "\r\n".len() {
        if let Some((name, value)) = line.trim().split_once(": ") {
            headers.insert(name.to_owned(), value.to_owned());
        }
        line.clear();
    }
    let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
    stream.read_exact(&mut body).await.ok()?;
    Some(ReceivedPost { headers, body: String::from_utf8(body).ok()?, is_accepted: false })
}
