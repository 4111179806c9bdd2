//! Tests uploads from forms: what a policy permits, and that a refused form stores nothing.

use std::convert::Infallible;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::stream;
use proptest::collection::vec;
use proptest::sample::select;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use ring::hmac;
use serde_json::{Value, json};

use super::{Office, request, texts_of};
use crate::harness::{By, TestResponse};
use crate::people_fixtures::text_of;

const POLICY: &str = r#"{"expiration": "2999-01-01T00:00:00.000Z", "conditions": [
    {"bucket": "common-files"}, ["starts-with", "$key", "up/"], MORE]}"#;
const END: &str = "--edge--\r\n";
/// Each line has further conditions, further fields, and the outcome for a file of four bytes.
const CASES: &str = r#"
    | x-ignore-me=1 bucket=common-files | 204
    | bucket=personal-files | 403 AccessDenied
    | x-amz-meta-a=1 | 403 AccessDenied
    | key=up/other | 400 InvalidArgument
    {"key": "up/other"} | | 403 AccessDenied
    {"key": "up/a b.txt"} | | 204
    {"x-amz-meta-a": "1"} | | 403 AccessDenied
    {"x-amz-meta-a": "1"} | x-amz-meta-a=12 | 403 AccessDenied
    {"x-amz-meta-a": "1,2"} | x-amz-meta-a=1 x-amz-meta-a=2 | 204
    ["EQ", "$X-amz-meta-A", "\$\",]"] | x-AMZ-meta-a=$",] | 204
    ["starts-with", "$Content-Type", "image/"] | content-type=image/a,image/b | 204
    ["starts-with", "$Content-Type", "image/"] | content-type=image/a,text/html | 403 AccessDenied
    {"x-amz-meta-a": "grüß"} | x-amz-meta-a=grüß | 204
    ["content-length-range", 4, "4"] | | 204
    ["content-length-range", 0.0, 4.5] | | 204
    ["content-length-range", 0, 3.9] | | 400 EntityTooLarge
    ["content-length-range", 1.5e30, 9] | | 400 InvalidPolicyDocument
    ["content-length-range", 0, 3], ["content-length-range", 0, 9] | | 400 EntityTooLarge
    ["content-length-range", 5, 9] | | 400 EntityTooSmall
    ["content-length-range", -1, 9] | | 400 InvalidPolicyDocument
    ["content-length-range", 9] | | 400 InvalidPolicyDocument
    ["ends-with", "$key", "txt"] | | 400 InvalidPolicyDocument
    {} | | 400 InvalidPolicyDocument
    {"x-amz-algorithm": "AWS4-HMAC-SHA256"} | x-amz-algorithm=AWS4-HMAC-SHA256 | 204
    {"acl": "bucket-owner-read"} | acl=bucket-owner-read | 204
    {"acl": "authenticated-read"} | acl=authenticated-read | 501 NotImplemented
    {"acl": "private"} | acl=private | 204
    {"acl": "public-read-write"} | acl=public-read-write | 501 NotImplemented
    {"tagging": "<a>"} | tagging=<a> | 400 MalformedXML
    {"x-amz-checksum-crc32": "O4unxw=="} | x-amz-checksum-crc32=O4unxw== | 204
    {"x-amz-checksum-crc32": "A4unxw=="} | x-amz-checksum-crc32=A4unxw== | 400 BadDigest
    {"x-amz-checksum-algorithm": "SHA1"} | x-amz-checksum-algorithm=SHA1 | 400 InvalidRequest
    ["starts-with", "$content-md5", ""] | content-md5=AAAAAAAAAAAAAAAAAAAAAA== | 400 BadDigest
    {"success_action_status": 200} | success_action_status=200 | 200
    {"success_action_status": "201"} | success_action_status=201 | 201
    {"success_action_status": "404"} | success_action_status=404 | 204
    {"redirect": "http://here/"} | redirect=http://here/ | 303
    {"redirect": "javascript:a"} | redirect=javascript:a | 204"#;

/// An office in which Ana signs forms.
struct FormSite {
    office: Office,
    pair: Value,
}

fn part(name: &str, value: &str) -> String {
    let disposition = format!(r#"form-data; filename="C:\x; name=y\a b.txt"; name="{name}""#);
    format!("--edge\r\nContent-Disposition: {disposition}\r\n\r\n{value}\r\n")
}

impl FormSite {
    async fn start() -> Self {
        let office = Office::with(&[]).await;
        let pair = office.node.call_as(&office.ana, "POST", "/a/auth/token/s3", json!({})).await;
        Self { office, pair }
    }

    fn form(&self, policy: &str, fields: &str, file: &str) -> String {
        let policy = STANDARD.encode(policy.replace("MORE", ""));
        let secret = text_of(&self.pair["SecretKey"]);
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
        let mut parts = vec![
            part("key", "up/${filename}"),
            part("AWSAccessKeyId", &text_of(&self.pair["AccessKey"])),
            part("policy", &policy),
            part("signature", &STANDARD.encode(hmac::sign(&key, policy.as_bytes()))),
        ];
        let fields = fields.split(' ').filter_map(|field| field.split_once('='));
        parts.extend(fields.map(|(name, value)| part(name, value)));
        parts.concat() + &part("file", file) + END
    }

    async fn post(&self, body: Body) -> TestResponse {
        let request = By::Stranger
            .request("POST", "/common-files")
            .here()
            .header("x-amz-meta-unsigned", "1")
            .header("content-type", "multipart/form-data; charset=utf-8; boundary=\"edge\"");
        request.body(body).send(&self.office.node).await
    }

    async fn stored(&self) -> TestResponse {
        self.office.s3(&self.office.bob, "GET", "common-files/up/a%20b.txt", "").await
    }

    async fn expect(&self, form: String, outcome: &str) {
        let answer = self.post(form.clone().into()).await;
        let (status, code) = outcome.split_once(' ').unwrap_or((outcome, ""));
        assert_eq!(answer.status.as_str(), status, "{form}{}", answer.text());
        if code.is_empty() {
            let stored = self.stored().await;
            assert_eq!(stored.text(), "text", "{form}");
            assert!(!stored.headers.contains_key("x-amz-meta-unsigned"), "{stored:?}");
            self.office.expect_s3(&self.office.bob, "DELETE common-files/up/a%20b.txt 204").await;
        } else {
            assert_eq!(texts_of(&answer, "Code"), [code], "{form}");
        }
        assert!(self.office.keys(&self.office.bob, "common-files/").await.is_empty(), "{form}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_form_stores_only_what_its_policy_permits() {
    let site = FormSite::start().await;
    for line in CASES.trim().lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        site.expect(site.form(&POLICY.replace("MORE", cells[0]), cells[1], "text"), cells[2]).await;
    }
    for (old, new, outcome) in [
        ("2999", "2020", "403 AccessDenied"),
        ("common-files", "personal-files", "403 AccessDenied"),
        (r#"{"bucket": "common-files"},"#, "", "403 AccessDenied"),
        ("up/", "down/", "403 AccessDenied"),
        ("01T", "01 ", "400 InvalidPolicyDocument"),
        ("conditions", "Conditions", "400 InvalidPolicyDocument"),
    ] {
        site.expect(site.form(&POLICY.replace(old, new), "", "text"), outcome).await;
    }
    let form = site.form(POLICY, "", "text");
    for (old, new, outcome) in [
        ("\r\neyJ", "\r\nICAgeyJ", "403 SignatureDoesNotMatch"),
        ("\"signature\"", "\"x-ignore-\"", "400 InvalidArgument"),
        ("\"key\"", "\"x-ignore-\"", "400 InvalidArgument"),
        ("\"file\"", "\"x-ignore-\"", "400 InvalidArgument"),
        ("up/$", "up/../$", "400 InvalidArgument"),
        ("up/$", &"x".repeat(21_000), "400 MaxPostPreDataLengthExceededError"),
        (END, "", "400 MalformedPOSTRequest"),
        (END, "--edge", "400 MalformedPOSTRequest"),
        (END, "--edge--and more\r\n--edge--", "400 MalformedPOSTRequest"),
        (END, &(part("file", "second") + END), "400 InvalidArgument"),
        (END, &(part("key", "ignored") + END), "204"),
    ] {
        site.expect(form.replace(old, new), outcome).await;
    }
    site.expect(part("key", "a") + &part("file", "text") + END, "403 AccessDenied").await;

    let Office { node, admin, .. } = &site.office;
    let group = json!({"Uuid": "test", "ResourceGroup": "rest", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["user:ana"],
        "resources": ["s3:/common-files/up/<.*>"], "actions": ["PUT"],
    }]});
    node.call_as(admin, "PUT", "/a/policy", group).await;
    site.expect(form, "403 AccessDenied").await;

    let mut preflight = request("", "OPTIONS", "/common-files", "");
    preflight.headers_mut().insert("access-control-request-method", "POST".parse().expect("text"));
    let allowed = node.send(preflight).await;
    assert_eq!(
        [allowed.status.as_str(), allowed.header("access-control-allow-origin")],
        ["200", "*"]
    );
    site.office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_arrives_exactly_or_not_at_all_however_the_body_is_cut() {
    let site = FormSite::start().await;
    let mut runner = TestRunner::deterministic();
    let words = vec(select(vec!["\r", "\r\n", "-", "\r\n--edg", "x--edge--", "\0"]), 0..12);
    let cases = (words, select(vec![0_usize, 21_000]), 1..20_usize, 3..600_usize);
    for _ in 0..40 {
        let (words, padding, step, lost) = cases.new_tree(&mut runner).expect("a case").current();
        let file = "x".repeat(padding) + &words.concat();
        let form = site.form(POLICY, "", &file);
        let (start, end) = form.as_bytes().split_at(form.len() - 100);
        let pieces = [start].into_iter().chain(end.chunks(step));
        let pieces: Vec<_> = pieces.map(|piece| Ok::<_, Infallible>(piece.to_vec())).collect();
        assert_eq!(site.post(Body::from_stream(stream::iter(pieces))).await.status, 204);
        let mut short = site.form(POLICY, "", &format!("other{file}"));
        short.truncate(short.len() - lost);
        assert_eq!(site.post(short.into()).await.status, 400, "without {lost} bytes");
        assert_eq!(site.stored().await.text(), file, "in pieces of {step}");
    }
    site.office.node.stop().await;
}
