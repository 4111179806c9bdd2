//! A stand-in for an S3 server whose answers are endless or nonsensical.

use std::fs;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::BackupSite;

const TARGET: &str = "s3://backups --credentials keys";
const EMPTY: &str = "<ListBucketResult><KeyCount>0</KeyCount></ListBucketResult>";
const NONSENSE: &str = "<ListBucketResult><Contents>nonsense</Contents></ListBucketResult>";
const CIRCLE: &str = "<ListBucketResult><Contents><Key>backups/a</Key><Size>1</Size>\
    <LastModified>2020-01-01T00:00:00Z</LastModified></Contents><IsTruncated>true</IsTruncated>\
    <NextContinuationToken>again</NextContinuationToken></ListBucketResult>";

/// Serves a bucket that forgets every object, and answers each listing with `listing`.
async fn answer(socket: TcpStream, listing: String) -> std::io::Result<()> {
    let mut socket = BufReader::new(socket);
    let mut head = String::new();
    while socket.read_line(&mut head).await? > 2 {}
    let (status, rest) = if head.contains("list-type") {
        ("200 OK", listing.as_str())
    } else if head.starts_with("GET") {
        ("404 Not Found", "\r\n<Error><Code>NoSuchKey</Code></Error>")
    } else {
        ("200 OK", "etag: \"1\"\r\n\r\n")
    };
    socket.write_all(format!("HTTP/1.0 {status}\r\n{rest}").as_bytes()).await?;
    socket.shutdown().await?;
    socket.read_to_end(&mut Vec::new()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_bucket_fails_only_the_backup() {
    let site = BackupSite::start().await;
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", server.local_addr().unwrap());
    let keys = format!(
        "AWS_ENDPOINT_URL={url}\nAWS_METADATA_ENDPOINT={url}\nAWS_ACCESS_KEY_ID=a\n\
         AWS_SECRET_ACCESS_KEY=b"
    );
    fs::write(site.path("keys"), keys).unwrap();
    let (listing, current) = watch::channel(format!("\r\n{EMPTY}"));
    tokio::spawn(async move {
        while let Ok((socket, _)) = server.accept().await {
            tokio::spawn(answer(socket, current.borrow().clone()));
        }
    });
    site.run(&format!("backup schedule {TARGET} --every 1s"));
    for (rest, why) in [
        (format!("\r\n{NONSENSE}"), "cannot list"),
        ("content-length: 1000000000000\r\n\r\n".to_owned(), "too large"),
        (format!("\r\n{CIRCLE}"), "does not end"),
        (format!("\r\n{}", " ".repeat(9 << 20)), "too large"),
    ] {
        listing.send_replace(rest);
        site.refuses(&format!("backup list {TARGET}"), why);
    }
    site.await_status("a warning", |it| it["warnings"].to_string().contains("too large")).await;
    let client = site.cluster.client(0);
    let failures = client.counter_of("skep_outside_failures_total", "server=\"backup\"").await;
    assert!(failures.unwrap() > 0);
    site.put("/common-files/small", 100).await;
}
