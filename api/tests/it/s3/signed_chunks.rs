//! Tests that a body in signed chunks is stored only if its signatures are right to the end.

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Request;
use ring::digest::{SHA256, digest};
use ring::hmac;
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::format_description;

use super::{Office, request, texts_of};
use crate::people_fixtures::text_of;

const KEY: &str = "common-files/signed";

/// The piece of a body that has the last signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    EmptyChunk,
    Trailer,
}

pub(super) struct Signer {
    key: hmac::Key,
    pub(super) time: String,
    pub(super) scope: String,
}

impl Signer {
    fn new(pair: &Value) -> Self {
        Self::at(pair, OffsetDateTime::now_utc(), "any")
    }

    pub(super) fn at(pair: &Value, time: OffsetDateTime, region: &str) -> Self {
        let form = format_description!("[year][month][day]T[hour][minute][second]Z");
        let time = time.format(form).expect("the time has all parts");
        let scope = format!("{}/{region}/s3/aws4_request", &time[..8]);
        let secret = format!("AWS4{}", text_of(&pair["SecretKey"]));
        let mut key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        for part in scope.split('/') {
            key = hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&key, part.as_bytes()).as_ref());
        }
        Self { key, time, scope }
    }

    pub(super) fn sign(&self, kind: &str, lines: &[&str]) -> String {
        let Self { key, time, scope } = self;
        let text = format!("AWS4-HMAC-SHA256{kind}\n{time}\n{scope}\n{}", lines.join("\n"));
        hex(hmac::sign(key, text.as_bytes()).as_ref())
    }

    /// Returns `text` in chunks, up to the last signature, and that signature.
    fn chunks(&self, seed: &str, text: &str, ending: Ending) -> (String, String) {
        let first = self.sign("-PAYLOAD", &[seed, &hash(""), &hash(text)]);
        let second = self.sign("-PAYLOAD", &[&first, &hash(""), &hash("")]);
        let body =
            format!("{:x};chunk-signature={first}\r\n{text}\r\n0;chunk-signature=", text.len());
        if ending == Ending::EmptyChunk {
            return (body, second);
        }
        let checksum = STANDARD.encode(digest(&SHA256, text.as_bytes()));
        let trailer = format!("x-amz-checksum-sha256:{checksum}");
        let third = self.sign("-TRAILER", &[&second, &hash(&format!("{trailer}\n"))]);
        (format!("{body}{second}\r\n{trailer}\r\nx-amz-trailer-signature:"), third)
    }
}

fn hex(bytes: &[u8]) -> String {
    hex_simd::encode_to_string(bytes, hex_simd::AsciiCase::Lower)
}

pub(super) fn hash(text: &str) -> String {
    hex(digest(&SHA256, text.as_bytes()).as_ref())
}

/// Builds a signed PUT of `text`. If given, `wrong` replaces the last signature.
fn put(pair: &Value, text: &str, ending: Ending, wrong: Option<&str>) -> Request<Body> {
    let signer = Signer::new(pair);
    let length = text.len().to_string();
    let encoding = match ending {
        Ending::EmptyChunk => "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        Ending::Trailer => "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
    };
    let mut headers = vec![
        ("host", "here"),
        ("x-amz-content-sha256", encoding),
        ("x-amz-date", signer.time.as_str()),
        ("x-amz-decoded-content-length", length.as_str()),
    ];
    if ending == Ending::Trailer {
        headers.push(("x-amz-trailer", "x-amz-checksum-sha256"));
    }
    let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
    let lines: Vec<_> = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let canonical = format!("PUT\n/io/{KEY}\n\n{}\n{names}\n{encoding}", lines.concat());
    let seed = signer.sign("", &[&hash(&canonical)]);
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={names}, Signature={seed}",
        text_of(&pair["AccessKey"]),
        signer.scope
    );
    headers.push(("authorization", authorization.as_str()));
    let (body, last) = signer.chunks(&seed, text, ending);
    let body = format!("{body}{}\r\n\r\n", wrong.unwrap_or(&last));
    let mut put = request("", "PUT", &format!("/io/{KEY}"), &body);
    for (name, value) in headers {
        put.headers_mut().insert(name, value.parse().expect("the value is text"));
    }
    put
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_whose_last_signature_is_wrong_replaces_nothing() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    let pair = node.call_as(ana, "POST", "/a/auth/token/s3", json!({})).await;
    for ending in [Ending::EmptyChunk, Ending::Trailer] {
        // The first is stored inline, and the second in shards.
        for length in [10, 9_000] {
            let kept = "a".repeat(length);
            let stored = node.send(put(&pair, &kept, ending, None)).await;
            assert_eq!(stored.status, 200, "{ending:?}: {}", stored.text());
            for wrong in [hash("wrong"), String::new()] {
                let refused =
                    node.send(put(&pair, &"b".repeat(length), ending, Some(&wrong))).await;
                assert_eq!(office.s3(ana, "GET", KEY, "").await.text(), kept, "{ending:?}");
                assert_eq!(texts_of(&refused, "Code"), ["SignatureDoesNotMatch"]);
            }
        }
    }
    office.node.stop().await;
}
