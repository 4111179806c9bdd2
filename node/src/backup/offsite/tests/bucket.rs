//! A bucket in memory, served over HTTP, that gives wrong answers on demand.
//!
//! Its listings have short pages, and it lacks `DeleteObjects`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::runs::Site;
use crate::backup::offsite::credentials::BucketCredentials;
use crate::backup::offsite::errors::OffsiteError;

const KEYS_PER_PAGE: usize = 2;
const PAGE: &str = "<html><body>We will be back soon.</body></html>";

pub(super) type BucketObjects = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WrongAnswer {
    ProxyNotFound,
    /// A web page with the status 200 and an ETag.
    MaintenancePage,
    /// The status 200 without a body.
    Blank,
    /// Half of the body, with a length that fits. Of a new pack, only half is stored.
    Cut,
    /// The valid answer of an empty bucket, which also acknowledges writes and deletions.
    OtherBucket,
    /// A flipped bit in an object, or halved sizes in a listing.
    Altered,
}

/// A wrong answer to some of the requests whose heads contain `text`.
#[derive(Clone, Debug)]
pub(super) struct PlannedFault {
    pub(super) answer: WrongAnswer,
    pub(super) text: &'static str,
    pub(super) turns: Range<usize>,
}

#[derive(Default)]
pub(super) struct BucketState {
    pub(super) objects: BucketObjects,
    /// An object that is gone once it has been listed, as if that listing were stale.
    pub(super) vanishing: Option<String>,
    /// The number of requests that contained the fault's text.
    pub(super) turns: usize,
    fault: Option<PlannedFault>,
}

pub(super) struct MemoryBucket {
    state: Arc<Mutex<BucketState>>,
    url: String,
    server: JoinHandle<()>,
}

impl MemoryBucket {
    pub(super) async fn start(objects: BucketObjects) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(BucketState { objects, ..BucketState::default() }));
        let served = Arc::clone(&state);
        let server = tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, Arc::clone(&served)));
            }
        });
        Self { state, url, server }
    }

    pub(super) async fn open(&self) -> Result<Site, OffsiteError> {
        let url = &self.url;
        // A proxy in the settings overrides that of the environment.
        let credentials = BucketCredentials::parse(&format!(
            "ENDPOINT_URL={url}\nMETADATA_ENDPOINT={url}\nACCESS_KEY_ID=a\nSECRET_ACCESS_KEY=b\n\
             PROXY_URL={url}\nPROXY_EXCLUDES=127.0.0.1\nDISABLE_SYSTEM_CERTIFICATES=true"
        ))?;
        Site::open(|_| "s3://bucket".parse().unwrap(), &credentials).await
    }

    pub(super) fn state(&self) -> MutexGuard<'_, BucketState> {
        self.state.lock().unwrap()
    }

    pub(super) fn plan(&self, fault: Option<PlannedFault>) {
        let mut state = self.state();
        state.fault = fault;
        state.turns = 0;
    }
}

impl Drop for MemoryBucket {
    fn drop(&mut self) {
        self.server.abort();
    }
}

struct BucketReply {
    status: u16,
    headers: String,
    body: Vec<u8>,
}

fn reply(status: u16, body: &str) -> BucketReply {
    BucketReply { status, headers: String::new(), body: body.as_bytes().to_vec() }
}

impl BucketState {
    fn answer(&mut self, head: &str, mut body: Vec<u8>) -> BucketReply {
        let fault = self.fault.clone().filter(|fault| head.contains(fault.text));
        let turn = self.turns;
        self.turns += usize::from(fault.is_some());
        let Some(fault) = fault.filter(|fault| fault.turns.contains(&turn)) else {
            return self.perform(head, body);
        };
        match fault.answer {
            WrongAnswer::ProxyNotFound => reply(404, "404 page not found"),
            WrongAnswer::MaintenancePage => {
                BucketReply { headers: "content-type: text/html\r\n".into(), ..reply(200, PAGE) }
            }
            WrongAnswer::Blank => reply(200, ""),
            WrongAnswer::OtherBucket => Self::default().perform(head, body),
            WrongAnswer::Cut => {
                if head.starts_with("PUT /bucket/packs") {
                    body.truncate(body.len() / 2);
                }
                let mut answer = self.perform(head, body);
                answer.body.truncate(answer.body.len() / 2);
                answer
            }
            WrongAnswer::Altered if head.contains("list-type") => self.list(head, |size| size / 2),
            WrongAnswer::Altered => {
                let mut answer = self.perform(head, body);
                let middle = answer.body.len() / 2;
                if let Some(byte) = answer.body.get_mut(middle) {
                    *byte ^= 1;
                }
                answer
            }
        }
    }

    fn perform(&mut self, head: &str, body: Vec<u8>) -> BucketReply {
        let name = word_after(head, "/bucket/");
        match head.split(' ').next() {
            Some("GET") if head.contains("list-type") => self.list(head, |size| size),
            Some("GET") => self.get(&name, &word_after(head, "range: bytes=")),
            Some("PUT") => {
                self.objects.insert(name, body);
                reply(200, "")
            }
            Some("DELETE") => {
                self.objects.remove(&name);
                reply(204, "")
            }
            _ => reply(501, "<Error><Code>NotImplemented</Code></Error>"),
        }
    }

    fn get(&self, name: &str, range: &str) -> BucketReply {
        let Some(object) = self.objects.get(name) else {
            return reply(404, "<Error><Code>NoSuchKey</Code></Error>");
        };
        let Some((first, last)) = range.split_once('-') else {
            return BucketReply { body: object.clone(), ..reply(200, "") };
        };
        let wanted = first.parse::<usize>().unwrap()..=last.parse::<usize>().unwrap();
        let Some(part) = object.get(wanted) else {
            return reply(416, "<Error><Code>InvalidRange</Code></Error>");
        };
        let headers = format!("content-range: bytes {range}/{}\r\n", object.len());
        BucketReply { status: 206, headers, body: part.to_vec() }
    }

    fn list(&mut self, head: &str, shown_size: fn(usize) -> usize) -> BucketReply {
        let prefix = word_after(head, "prefix=");
        let start = word_after(head, "continuation-token=");
        let mut rest = self.objects.range(start..).filter(|(name, _)| name.starts_with(&prefix));
        let mut xml = String::new();
        for (name, object) in rest.by_ref().take(KEYS_PER_PAGE) {
            xml += &format!(
                "<Contents><Key>{name}</Key><Size>{}</Size><ETag>1</ETag>\
                 <LastModified>2020-01-01T00:00:00Z</LastModified></Contents>",
                shown_size(object.len())
            );
        }
        let next = rest.next().map(|(name, _)| name.clone());
        if let Some(name) = self.vanishing.take_if(|name| xml.contains(name.as_str())) {
            self.objects.remove(&name);
        }
        xml += &format!("<IsTruncated>{}</IsTruncated>", next.is_some());
        if let Some(name) = next {
            xml += &format!("<NextContinuationToken>{name}</NextContinuationToken>");
        }
        reply(200, &format!("<ListBucketResult>{xml}</ListBucketResult>"))
    }
}

async fn serve(socket: TcpStream, state: Arc<Mutex<BucketState>>) -> std::io::Result<()> {
    let mut socket = BufReader::new(socket);
    let mut head = String::new();
    while socket.read_line(&mut head).await? > 2 {}
    let length: usize = word_after(&head, "content-length: ").parse().unwrap_or(0);
    let mut sent = vec![0_u8; length];
    socket.read_exact(&mut sent).await?;
    let BucketReply { status, headers, body } = state.lock().unwrap().answer(&head, sent);
    let head = format!(
        "HTTP/1.0 {status} -\r\netag: \"1\"\r\ncontent-length: {}\r\n{headers}\r\n",
        body.len()
    );
    socket.write_all(&[head.into_bytes(), body].concat()).await
}

/// Returns an empty text if the head lacks `start`.
fn word_after(head: &str, start: &str) -> String {
    let word = head.split_once(start).and_then(|(_, rest)| rest.split([' ', '\r', '&']).next());
    word.unwrap_or_default().replace("%2F", "/")
}
