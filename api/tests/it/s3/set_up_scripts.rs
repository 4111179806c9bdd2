//! Tests what scripts that set up a bucket ask for: suspended versioning, tags and narrow keys.

use super::key_setup::{set_up, signed};
use super::versioning::configure;
use super::{Office, texts_of};

/// A lifecycle rule as MinIO's clients send it.
const RULE: &str = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration>\
                    <Days>1</Days>\
                    <ExpiredObjectAllVersions>false</ExpiredObjectAllVersions>\
                    </Expiration></Rule></LifecycleConfiguration>";

fn tags_of(pairs: impl IntoIterator<Item = (String, String)>) -> String {
    let tag = |(key, value)| format!("<Tag><Key>{key}</Key><Value>{value}</Value></Tag>");
    pairs.into_iter().map(tag).collect()
}

fn tagging(count: usize, value: &str) -> String {
    let tags = tags_of((0..count).map(|key| (key.to_string(), value.to_owned())));
    format!("<Tagging><TagSet>{tags}</TagSet></Tagging>")
}

/// Checks the statuses of a key's requests, each `METHOD address [body] status`.
async fn expect_key(office: &Office, key: &str, script: &str) {
    for line in script.lines().map(str::trim) {
        let words = Vec::from_iter(line.split(' '));
        let [method, address, body @ .., status] = words.as_slice() else { panic!("{line}") };
        let answer = signed(office, key, &format!("{method} {address}"), &body.join(" ")).await;
        assert_eq!(answer.status.as_str(), *status, "{key}: {line}: {}", answer.text());
        assert!(!answer.text().contains("SignatureDoesNotMatch"), "{key}: {line}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_suspended_bucket_calls_its_writes_null_and_keeps_the_rest() {
    let office = Office::with_bucket().await;
    let Office { admin, ana, bob, .. } = &office;
    let send = async |call: &str, body: &str| office.sdk(ana, call, body).await;
    let ids = async |query: &str| {
        texts_of(&send(&format!("GET /pics?versions{query}"), "").await, "VersionId")
    };
    assert_eq!(configure(&office, admin, "pics", "Suspended").await, 200);
    assert_eq!(texts_of(&send("GET /pics?versioning", "").await, "Status"), ["Suspended"]);
    office.expect(ana, "PUT pics/a plain 201").await;
    office.enable_versioning().await;
    let kept = send("PUT /pics/a", "kept").await.header("x-amz-version-id").to_owned();
    assert_eq!(configure(&office, admin, "pics", "Suspended").await, 200);
    office.expect(ana, "PUT pics/a outside 403").await;
    for text in ["first", "second"] {
        assert!(!send("PUT /pics/a", text).await.headers.contains_key("x-amz-version-id"));
        assert_eq!(ids("").await, ["null", kept.as_str()]);
        assert_eq!(send("GET /pics/a", "").await.header("x-amz-version-id"), "null");
        assert_eq!(send("GET /pics/a?versionId=null", "").await.text(), text);
    }
    assert_eq!(ids("&key-marker=a&version-id-marker=null").await, [kept.as_str()]);
    assert_eq!(send("DELETE /pics/a", "").await.header("x-amz-version-id"), "null");
    assert_eq!(send("GET /pics/a", "").await.header("x-amz-version-id"), "null");
    assert_eq!(send("GET /pics/a?versionId=null", "").await.status, 405);

    // A client that deletes each page must still find the next one.
    let page = send("GET /pics?versions&max-keys=1", "").await;
    let next = texts_of(&page, "NextVersionIdMarker").remove(0);
    assert_eq!(send("DELETE /pics/a?versionId=null", "").await.status, 204);
    assert_eq!(ids(&format!("&key-marker=a&version-id-marker={next}")).await, [kept.as_str()]);
    assert_eq!(send("GET /pics/a", "").await.text(), "kept");

    // Nobody replaces a version that is denied to them, even if its key is free again.
    office.expect_s3(ana, "PUT pics/hr/pay secret 200").await;
    office.deny_in_bucket(bob, "pics/hr").await;
    office.enable_versioning().await;
    office.expect_s3(ana, "DELETE pics/hr/pay 204\nDELETE pics/hr/ 204").await;
    assert_eq!(configure(&office, admin, "pics", "Suspended").await, 200);
    office.expect_s3(bob, "PUT pics/hr/y 1 200\nPUT pics/hr/pay mine 403").await;
    assert_eq!(send("GET /pics/hr/pay?versionId=null", "").await.text(), "secret");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bucket_keeps_its_tags() {
    let office = Office::with_bucket().await;
    let Office { admin, bob, .. } = &office;
    let tags = tags_of([("team".to_owned(), "a \"&amp;\" é".to_owned())]);
    let body =
        format!("<CreateBucketConfiguration><Tags>{tags}</Tags></CreateBucketConfiguration>");
    assert_eq!(office.sdk(admin, "PUT /tagged", &body).await.status, 200);
    let read = office.sdk(admin, "GET /tagged?tagging", "").await;
    assert_eq!(texts_of(&read, "Value"), ["a \"&\" é"]);
    assert_eq!(office.sdk(admin, "PUT /refused", &body.replace("team", "")).await.status, 400);
    assert_eq!(office.sdk(admin, "HEAD /refused", "").await.status, 404);

    let script = format!(
        "GET /pics/?tagging 404
         PUT /pics/?tagging {} 400
         PUT /pics/?tagging {} 400
         PUT /pics/?tagging {} 200",
        tagging(51, "v"),
        tagging(20, &"v".repeat(256)),
        tagging(50, "v"),
    );
    expect_key(&office, "key-ana", &script).await;
    assert_eq!(office.sdk(bob, "DELETE /pics?tagging", "").await.status, 403);
    assert_eq!(texts_of(&office.sdk(bob, "GET /pics?tagging", "").await, "Key").len(), 50);
    let script = "PUT /pics/a 1 200\nDELETE /pics/?tagging 204\nGET /pics/?tagging 404";
    expect_key(&office, "key-ana", script).await;
    assert_eq!(office.sdk(admin, "PUT /pics?lifecycle", RULE).await.status, 200);
    let writing =
        r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject"}}"#;
    assert!(office.sdk(admin, "PUT /pics?policy", writing).await.text().contains("`download`"));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_for_a_prefix_or_for_reading_does_no_more() {
    let office = Office::with_bucket().await;
    let Office { admin, ana, bob, .. } = &office;
    office.enable_versioning().await;
    assert_eq!(office.sdk(admin, "PUT /pics?lifecycle", RULE).await.status, 200);
    office.expect_s3(ana, "PUT pics/logs-old/a 1 200").await;
    for line in [
        "admin writer password pics rw logs/app/",
        "admin reader password pics r",
        "ana both password pics r logs/app",
        "bob viewer password new r in",
    ] {
        let made = set_up(&office, line).await.unwrap();
        assert_eq!(set_up(&office, line).await, Ok(made));
    }
    let script = "PUT /pics/logs/app/a 1 200
                  PUT /pics/logs/b 1 403
                  PUT /pics/logs/app2 1 403
                  GET /pics/logs-old/a 404";
    expect_key(&office, "writer", script).await;
    let script =
        "GET /pics/logs/app/a 200\nPUT /pics/logs/app/a 2 403\nDELETE /pics/logs/app/a 403";
    let enable = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let settings = format!(
        "PUT /pics/?versioning {enable} 403
         PUT /pics/?tagging {} 403
         DELETE /pics/?lifecycle 403
         DELETE /pics/ 403",
        tagging(1, "v")
    );
    for key in ["reader", "both"] {
        expect_key(&office, key, script).await;
    }
    for key in ["writer", "reader", "both"] {
        expect_key(&office, key, &settings).await;
    }
    let listed = texts_of(&signed(&office, "both", "GET /pics/", "").await, "Key");
    assert_eq!(listed, ["logs/app/", "logs/app/a"]);
    office.expect_s3(admin, "DELETE pics/logs/app/ 403").await;
    // A key for reading neither takes nor gives the right to write.
    office.expect_s3(ana, "PUT pics/b 1 200").await;
    office.expect_s3(bob, "GET new/in/ 200\nPUT new/b 1 403").await;

    for (line, reason) in [
        ("admin writer password pics rw logs", "another bucket or scope"),
        ("admin writer password pics r logs/app", "another bucket or scope"),
        ("admin reader password pics", "another bucket or scope"),
        ("ana bad password never rw /", "must name a folder"),
        ("ana bad password never rw a/../b", "must name a folder"),
        ("ana bad password never rw logs/*", "wildcard"),
        ("ana bad password never rw recycle_bin", "recycle bin"),
    ] {
        assert!(set_up(&office, line).await.unwrap_err().contains(reason), "{line}");
    }
    assert!(set_up(&office, "ana bad password pics rw b").await.is_err());
    assert_eq!(office.sdk(admin, "HEAD /never", "").await.status, 404);
    office.node.stop().await;
}
