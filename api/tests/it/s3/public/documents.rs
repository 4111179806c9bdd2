//! Tests which policies are accepted, and that a refused one changes nothing.

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use serde_json::json;

use super::{BUCKET, Gallery, allow, policy_of, texts_of, usual_policy};

const WRONG: &str = "MalformedPolicy";
const LEFT_OUT: &str = "NotImplemented";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_is_obeyed_in_full_or_refused() {
    let gallery = Gallery::open().await;
    for (policy, code) in refused() {
        let answer = gallery.send(&gallery.eve.token, "PUT /media?policy", &[], &policy).await;
        assert!(answer.text().contains(code), "{policy}: {}", answer.text());
    }
    assert_eq!(gallery.change("GET /media?policy", "").await.text(), usual_policy());
    let elsewhere = usual_policy().replace("media", "common-files");
    let answer =
        gallery.send(&gallery.eve.token, "PUT /common-files?policy", &[], &elsewhere).await;
    assert_eq!(texts_of(&answer, "Code"), [LEFT_OUT]);

    // This is the shape of `mc anonymous set download media/pub`.
    let mut listing = allow("s3:ListBucket", BUCKET);
    listing["Condition"] = json!({"StringEquals": {"s3:prefix": ["pub"]}});
    listing["Principal"] = json!({"AWS": ["*"]});
    listing["Sid"] = json!("");
    let reading = allow("s3:GetObject", &format!("{BUCKET}/pub*"));
    let policy = policy_of(&[allow("s3:GetBucketLocation", BUCKET), listing, reading]);
    gallery.change("PUT /media?policy", &policy).await;
    let script = "GET /media/pub-not/c 200
                  GET /media?location 200
                  GET /media?prefix=pub 200
                  GET /media?prefix=pub/ 403";
    gallery.expect(&[], script).await;

    let mut single = allow("S3:getobject", "");
    single["Principal"] = json!({"AWS": "*"});
    single["Resource"] =
        json!(["pub/a.png", "pub/b", "new/*"].map(|key| format!("{BUCKET}/{key}")));
    gallery.change("PUT /media?policy", &json!({"Statement": single}).to_string()).await;
    let script = "GET /media/pub/a.png 200\nGET /media/pub/b.txt 403\nGET /media/new/absent 403";
    gallery.expect(&[], script).await;
    check_damaged(&gallery).await;
    gallery.office.node.stop().await;
}

/// Checks that no change of one character fails the node or opens another key.
async fn check_damaged(gallery: &Gallery) {
    let mut runner = TestRunner::deterministic();
    let changes = (0..usual_policy().len(), r#"[\[\]{}",:?$/\\é0 ]?"#);
    for _ in 0..150 {
        let (place, text) = changes.new_tree(&mut runner).expect("a value").current();
        let mut policy = usual_policy();
        policy.replace_range(place..=place, &text);
        let answer = gallery.send(&gallery.eve.token, "PUT /media?policy", &[], &policy).await;
        assert!([204, 400, 501].contains(&answer.status.as_u16()), "{policy}: {}", answer.text());
        gallery.expect(&[], "GET /media/secret 403\nGET /media 403").await;
    }
}

fn refused() -> Vec<(String, &'static str)> {
    let many: Vec<String> = (0..201).map(|number| format!("{BUCKET}/{number}")).collect();
    let members = [
        ("Effect", json!("Deny"), LEFT_OUT),
        ("Effect", json!("allow"), WRONG),
        ("Principal", json!({"AWS": ["*", "arn:aws:iam::1:root"]}), LEFT_OUT),
        ("Principal", json!({"AWS": []}), WRONG),
        ("Principal", json!({}), WRONG),
        ("NotResource", json!(BUCKET), LEFT_OUT),
        ("Action", json!(["s3:GetObject", "s3:PutObject"]), LEFT_OUT),
        ("Action", json!("s3:Get*"), LEFT_OUT),
        ("Action", json!("s3:ListBucket"), WRONG),
        ("Resource", json!(format!("{BUCKET}2/*")), WRONG),
        ("Resource", json!(format!("{BUCKET}/*.png")), LEFT_OUT),
        ("Resource", json!(format!("{BUCKET}/${{aws:username}}/*")), LEFT_OUT),
        ("Resource", json!(many), LEFT_OUT),
        ("Condition", json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}), LEFT_OUT),
        ("Condition", json!({"Bool": {"aws:SecureTransport": true}}), LEFT_OUT),
        ("Condition", json!({"StringLike": {"s3:prefix": "pub/*"}}), LEFT_OUT),
        ("Conditions", json!({}), WRONG),
        ("Sid", json!("x".repeat(21_000)), WRONG),
    ];
    let mut all = Vec::new();
    for (name, value, code) in members {
        let mut statement = allow("s3:GetObject", &format!("{BUCKET}/*"));
        statement[name] = value;
        all.push((policy_of(&[statement]), code));
    }
    for (old, new, code) in [
        (r#""Effect""#, r#""Effect":"Deny","Effect""#, WRONG),
        (r#""StringLike""#, r#""StringEquals":{"s3:prefix":"a"},"StringLike""#, LEFT_OUT),
        ("s3:prefix", "aws:Referer", LEFT_OUT),
        ("2012", "2013", WRONG),
    ] {
        all.push((usual_policy().replace(old, new), code));
    }
    let deep = format!(r#"{{"Statement":{}"#, "[".repeat(9_000));
    all.extend([String::new(), "[]".to_owned(), policy_of(&[]), deep].map(|text| (text, WRONG)));
    all
}
