//! Tests Signature Version 4 with requests that are written as text, and changed after signing.

use axum::body::Body;
use http::Request;
use proptest::prelude::Strategy;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

use super::signed_chunks::{Signer, hash};
use super::{Office, texts_of};
use crate::people_fixtures::text_of;

const PATH: &str = "/common-files/a%2Bb";
const MISMATCH: &str = "SignatureDoesNotMatch";
/// The content of the object, and so the result of a request that is accepted.
const READ: &str = "text";

/// A text of a signed request, its replacement, and the result.
type Change = (&'static str, &'static str, &'static str);

const CHANGES_OF_BOTH: [Change; 14] = [
    ("a%2Bb", "a+%62", READ),
    ("host:", "x-amz-cf-id:1\nhost:", READ),
    ("note:a b,c", "note:a \t b\nx-amz-meta-note:c", READ),
    ("GET", "DELETE", MISMATCH),
    ("a%2Bb", "a%20b", MISMATCH),
    ("z=1", "z=2", MISMATCH),
    ("z=1", "z=1&acl", MISMATCH),
    ("host:here", "host:there", MISMATCH),
    ("note:a b,c", "note:a b,c\nx-amz-meta-note:d", MISMATCH),
    ("host:", "x-amz-content-sha256:wrong\nhost:", MISMATCH),
    ("host:", "x-amz-copy-source:common-files/b\nhost:", "AccessDenied"),
    ("z=1", "z=1&Signature=1", "InvalidArgument"),
    ("aws4_request", "aws5_request", "InvalidRequest"),
    ("aws4_request", "aws4/request", "AuthorizationHeaderMalformed"),
];
const CHANGES_OF_HEADER: [Change; 7] = [
    ("host;x-amz-date", "x-amz-date;host", READ),
    ("=host", "=Host", MISMATCH),
    ("=host", "=host;host", MISMATCH),
    ("/s3/", "/sts/", "NotImplemented"),
    (", Signature", ", Other", "InvalidRequest"),
    ("date:2", "date:x", "InvalidRequest"),
    ("host:", "content-length:1\nhost:", "InvalidRequest"),
];
const CHANGES_OF_URL: [Change; 5] = [
    ("Expires=3600", "Expires=3601", MISMATCH),
    ("Expires=3600", "Expires=604801", "AccessDenied"),
    ("z=1", "z=1&X-Amz-Expires=1", "InvalidRequest"),
    ("HMAC-SHA256", "HMAC-SHA512", "NotImplemented"),
    ("host:", "x-amz-content-sha256:STREAMING-UNSIGNED-PAYLOAD-TRAILER\nhost:", "NotImplemented"),
];

fn signer(pair: &Value, age_minutes: i64) -> Signer {
    Signer::at(pair, OffsetDateTime::now_utc() - Duration::minutes(age_minutes), "US_1")
}

/// Signs a request as curl 7 does, without the hash of its empty body in a header.
fn in_header(pair: &Value, method: &str, path: &str, age_minutes: i64) -> String {
    let signer = signer(pair, age_minutes);
    let names = "host;x-amz-date;x-amz-meta-note";
    let headers = format!("host:here\nx-amz-date:{}\nx-amz-meta-note:a b,c\n", signer.time);
    let canonical = format!("{method}\n{path}\nz=1\n{headers}\n{names}\n{}", hash(""));
    format!(
        "{method} {path}?z=1\n{headers}authorization:AWS4-HMAC-SHA256 Credential={}/{}, \
         SignedHeaders={names}, Signature={}",
        text_of(&pair["AccessKey"]),
        signer.scope,
        signer.sign("", &[&hash(&canonical)])
    )
}

fn in_url(pair: &Value, age_minutes: i64) -> String {
    let signer = signer(pair, age_minutes);
    let query = format!(
        "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={}%2F{}&X-Amz-Date={}&\
         X-Amz-Expires=3600&X-Amz-SignedHeaders=host%3Bx-amz-meta-note&z=1",
        text_of(&pair["AccessKey"]),
        signer.scope.replace('/', "%2F"),
        signer.time
    );
    let headers = "host:here\nx-amz-meta-note:a b,c\n";
    let canonical =
        format!("GET\n{PATH}\n{query}\n{headers}\nhost;x-amz-meta-note\nUNSIGNED-PAYLOAD");
    let signature = signer.sign("", &[&hash(&canonical)]);
    format!("GET {PATH}?{query}&X-Amz-Signature={signature}\n{headers}")
}

fn parse(head: &str, body: &'static str) -> Option<Request<Body>> {
    let mut lines = head.lines();
    let (method, uri) = lines.next()?.split_once(' ')?;
    let mut request = Request::builder().method(method).uri(uri);
    for line in lines {
        let (name, value) = line.split_once(':')?;
        request = request.header(name, value.as_bytes());
    }
    request.body(Body::from(body)).ok()
}

/// Returns the body of the answer, or its error code.
async fn result(office: &Office, head: &str, body: &'static str) -> String {
    let answer = office.node.send(parse(head, body).expect("a request")).await;
    if answer.status.is_success() { answer.text() } else { texts_of(&answer, "Code").concat() }
}

async fn check_random_damage(office: &Office, head: &str) {
    let mut runner = TestRunner::deterministic();
    let damage = (0..head.len(), "[0-9xé%/;=][xé]");
    for _ in 0..150 {
        let (place, text) = damage.new_tree(&mut runner).expect("a value").current();
        let changed = [&head[..place], text.as_str(), &head[place + 1..]].concat();
        if let Some(request) = parse(&changed, "") {
            let answer = office.node.send(request).await;
            assert!(answer.text() != READ && answer.status != 500, "{changed}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signature_covers_all_that_has_an_effect() {
    let office = Office::with(&[]).await;
    office.expect_s3(&office.ana, "PUT common-files/a+b text 200").await;
    let pair = office.node.call_as(&office.ana, "POST", "/a/auth/token/s3", json!({})).await;
    let without_body = in_header(&pair, "PUT", PATH, 0);
    assert_eq!(result(&office, &without_body, "added").await, "XAmzContentSHA256Mismatch");
    let get = |path: &str, age_minutes| in_header(&pair, "GET", path, age_minutes);
    for (head, expected) in [
        (get(PATH, 12), READ),
        (get("/common-files/a+b", -12), READ),
        (get(PATH, 18), "RequestTimeTooSkewed"),
        (get(PATH, -18), "RequestTimeTooSkewed"),
        (get(&format!("/common-files/{}", "%2B".repeat(1_024)), 0), "NoSuchKey"),
        (get(&format!("/common-files/{}", "k".repeat(1_025)), 0), "KeyTooLongError"),
        (in_url(&pair, 55), READ),
        (in_url(&pair, 61), "AccessDenied"),
        (in_url(&pair, -18), "RequestTimeTooSkewed"),
    ] {
        assert_eq!(result(&office, &head, "").await, expected, "{head}");
    }
    for (head, own) in [
        (get(PATH, 0), CHANGES_OF_HEADER.as_slice()),
        (in_url(&pair, 0), CHANGES_OF_URL.as_slice()),
    ] {
        for (old, new, expected) in CHANGES_OF_BOTH.iter().chain(own) {
            let changed = head.replacen(old, new, 1);
            assert_ne!(changed, head, "{old}");
            assert_eq!(result(&office, &changed, "").await, *expected, "{changed}");
        }
        check_random_damage(&office, &head).await;
    }
    office.node.stop().await;
}
