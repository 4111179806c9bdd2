//! A bucket in memory that fails on demand, and whose key may not delete.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::BackupSite;

pub(super) const TARGET: &str = "s3://backups --credentials keys";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum BucketFault {
    Status(u16),
    CutAnswer,
}

#[derive(Default)]
pub(super) struct StandInBucket {
    objects: BTreeMap<String, Vec<u8>>,
    /// Each fault in turn meets the next request whose head contains the text.
    pub(super) faults: VecDeque<(&'static str, BucketFault)>,
    pub(super) down_until: Option<Instant>,
    /// If false, every write needs a checksum.
    pub(super) refuses_checksums: bool,
    pub(super) requests: usize,
}

impl StandInBucket {
    /// Starts the server, and writes the credentials of [`TARGET`].
    pub(super) async fn start(site: &BackupSite) -> Arc<Mutex<Self>> {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", server.local_addr().unwrap());
        let keys = format!(
            "AWS_ENDPOINT_URL={url}\nAWS_METADATA_ENDPOINT={url}\nAWS_ACCESS_KEY_ID=a\n\
             AWS_SECRET_ACCESS_KEY=b"
        );
        std::fs::write(site.path("keys"), keys).unwrap();
        let bucket = Arc::new(Mutex::new(Self::default()));
        let served = Arc::clone(&bucket);
        tokio::spawn(async move {
            while let Ok((socket, _)) = server.accept().await {
                tokio::spawn(serve(socket, Arc::clone(&served)));
            }
        });
        bucket
    }

    fn answer(&mut self, head: &str, body: Vec<u8>) -> Vec<u8> {
        self.requests += 1;
        if self.down_until.is_some_and(|end| Instant::now() < end) {
            return response(503, "", b"");
        }
        let fault = self.faults.pop_front_if(|(text, _)| head.contains(*text)).map(|it| it.1);
        if let Some(BucketFault::Status(status)) = fault {
            return response(status, "", b"");
        }
        let mut answer = self.perform(head, body);
        if fault == Some(BucketFault::CutAnswer) {
            answer.truncate(answer.len() - 5);
        }
        answer
    }

    fn perform(&mut self, head: &str, body: Vec<u8>) -> Vec<u8> {
        let name = word_after(head, "/backups/").unwrap_or_default();
        match head.split(' ').next() {
            Some("PUT") if head.contains("x-amz-checksum-") == self.refuses_checksums => {
                response(400, "", b"")
            }
            Some("PUT") => {
                self.objects.insert(name.to_owned(), body);
                response(200, "", b"")
            }
            Some("GET") if head.contains("list-type") => {
                self.list(word_after(head, "prefix=").unwrap_or_default())
            }
            Some("GET") => self.get(name, word_after(head, "range: bytes=")),
            _ => response(403, "", b""),
        }
    }

    fn get(&self, name: &str, range: Option<&str>) -> Vec<u8> {
        let Some(object) = self.objects.get(name) else {
            return response(404, "", b"<Error><Code>NoSuchKey</Code></Error>");
        };
        let Some(range) = range else { return response(200, "", object) };
        let ends: Vec<usize> = range.split('-').map(|end| end.parse().unwrap()).collect();
        let header = format!("content-range: bytes {range}/{}\r\n", object.len());
        response(206, &header, &object[ends[0]..=ends[1]])
    }

    fn list(&self, prefix: &str) -> Vec<u8> {
        let mut xml = String::new();
        for (name, object) in self.objects.iter().filter(|(name, _)| name.starts_with(prefix)) {
            xml += &format!(
                "<Contents><Key>{name}</Key><Size>{}</Size>\
                 <LastModified>2020-01-01T00:00:00Z</LastModified></Contents>",
                object.len()
            );
        }
        response(200, "", format!("<ListBucketResult>{xml}</ListBucketResult>").as_bytes())
    }
}

async fn serve(socket: TcpStream, bucket: Arc<Mutex<StandInBucket>>) -> std::io::Result<()> {
    let mut socket = BufReader::new(socket);
    let mut head = String::new();
    while socket.read_line(&mut head).await? > 2 {}
    let length: usize = word_after(&head, "content-length: ").map_or(0, |it| it.parse().unwrap());
    let mut body = vec![0_u8; length];
    socket.read_exact(&mut body).await?;
    let answer = bucket.lock().unwrap().answer(&head, body);
    socket.write_all(&answer).await
}

fn word_after<'a>(head: &'a str, start: &str) -> Option<&'a str> {
    head.split_once(start)?.1.split([' ', '\r', '&', '%']).next()
}

fn response(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    let head = format!(
        "HTTP/1.0 {status} -\r\netag: \"1\"\r\ncontent-length: {}\r\n{headers}\r\n",
        body.len()
    );
    [head.as_bytes(), body].concat()
}
