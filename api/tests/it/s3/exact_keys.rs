//! Tests that a bucket keeps two spellings of a key apart, and ignores leading slashes.

use super::key_setup::{set_up, start};
use super::{Office, request, texts_of};
use crate::access::now;
use crate::harness::TestResponse;

async fn with_bucket() -> Office {
    let office = start().await;
    set_up(&office, "ana app password pics").await.expect("a key");
    office
}

/// Spells `é` in a script: `{d}` is decomposed, and `{c}` composed.
fn spelled(script: &str) -> String {
    script.replace("{d}", "e%CC%81").replace("{c}", "%C3%A9")
}

/// Sends Ana's request to a bucket by its own name. `extra` is a body, or the source of a copy.
async fn send(office: &Office, method: &str, address: &str, extra: &str) -> TestResponse {
    let source = extra.strip_prefix("from:");
    let body = if source.is_some() { "" } else { extra };
    let mut call = request(&office.ana.token, method, &spelled(&format!("/{address}")), body);
    call.headers_mut().insert("amz-sdk-invocation-id", "1".parse().expect("a header"));
    if let Some(source) = source {
        call.headers_mut().insert("x-amz-copy-source", spelled(source).parse().expect("a header"));
    }
    office.node.send(call).await
}

/// Checks the statuses of requests, each `METHOD address [extra] status`.
async fn expect(office: &Office, script: &str) {
    for line in script.lines().map(str::trim) {
        let words: Vec<&str> = line.split(' ').collect();
        let [method, address, extra @ .., status] = words.as_slice() else { panic!("{line:?}") };
        let answer = send(office, method, address, &extra.concat()).await;
        assert_eq!(answer.status.as_str(), *status, "{line}: {}", answer.text());
    }
}

/// Writes both spellings in place of `*`.
async fn put_twins(office: &Office, path: &str) {
    for form in ["{c}", "{d}"] {
        expect(office, &format!("PUT {} {form} 200", path.replace('*', form))).await;
    }
}

async fn check_twins(office: &Office, path: &str) {
    for form in ["{c}", "{d}"] {
        let read = office.dav(&office.ana, "GET", &spelled(&path.replace('*', form)), "").await;
        assert_eq!(read.text(), form, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_spellings_are_two_keys_but_leading_slashes_are_ignored() {
    let office = with_bucket().await;
    let script = "DELETE pics// 204
                  PUT pics// 400
                  GET pics/// 404
                  PUT pics/{c}/{c} text 200
                  GET pics/{c}/{d} 404
                  GET io/pics/{d}/{c} 404
                  DELETE pics/{d}/{d} 204
                  PUT pics/{d}/{d} from:pics//{c}/{c} 200
                  PUT pics/{d}/{d} from:pics//{d}/{d} 400
                  PUT io/pics/{d}/ 200
                  PUT pics///d/k text 200
                  GET pics/d/k 200
                  PUT pics/d//k text 400
                  PUT common-files//k text 400
                  PUT common-files/{d} text 400
                  PUT io/common-files/{d} text 200
                  GET common-files/{c} 200";
    expect(&office, script).await;
    office.expect(&office.ana, &spelled("PUT pics/{c}/{d} text 204")).await;
    let keys = async |query: &str| texts_of(&send(&office, "GET", query, "").await, "Key");
    assert_eq!(keys("pics?prefix=/d/").await, ["/d/k"]);
    assert!(keys("pics?prefix=/d/&marker=/d/k").await.is_empty());
    assert!(keys("pics?prefix=/").await.is_empty());
    let both = "<Object><Key>/d/k</Key></Object><Object><Key>/</Key></Object>";
    expect(&office, &format!("POST pics?delete <Delete>{both}</Delete> 200")).await;
    assert_eq!(keys("pics").await, ["e\u{301}/", "e\u{301}/e\u{301}", "\u{e9}/\u{e9}"]);

    let upload = office.begin_parts(&spelled("pics/parts-{d}")).await;
    expect(&office, "PUT pics/parts-{c} {c} 200").await;
    let part = send(&office, "PUT", &format!("{upload}&partNumber=1"), "{d}").await;
    let part =
        format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
    expect(&office, &format!("POST {upload} <Parts>{part}</Parts> 200")).await;
    check_twins(&office, "pics/parts-*").await;

    set_up(&office, "bob other password pics").await.unwrap();
    office.rule("read", "NodeMetaName", "parts-\u{e9}").await;
    let script = "GET pics/{d}/{d} 200\nGET pics/parts-{c} 404\nGET pics/parts-{d} 404";
    office.expect_s3(&office.bob, &spelled(script)).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_move_copy_or_restore_merges_two_spellings() {
    let office = with_bucket().await;
    let _jobs = office.node.start_worker();
    let ana = &office.ana;
    put_twins(&office, "pics/a/*/*").await;
    put_twins(&office, "pics/a/f*").await;
    let then = now();
    for (path, status) in [("a", 204), ("a/f{d}", 201)] {
        expect(&office, "DELETE pics/a/f{d} 204").await;
        office
            .expect(ana, &spelled(&format!("COPY pics@{then}/{path} pics/{path} {status}")))
            .await;
        check_twins(&office, "pics/a/f*").await;
    }
    expect(&office, "PUT pics/a/mac{c} text 200").await;
    office.expect(ana, &format!("COPY pics@{then}/a pics/past 201")).await;
    let script = "COPY pics/a pics/copy 201
                  MOVE pics/a/f{c} pics/f{c} 201
                  MOVE pics/a/f{d} pics/f{d} 201
                  MOVE pics/f{d} common-files/f{d} 201
                  MOVE pics/f{c} common-files/f{c} 201
                  MOVE pics/a/mac{d} common-files/mac{d} 201
                  GET common-files/mac{c} 200
                  MOVE pics/a common-files/a 201";
    office.expect(ana, &spelled(script)).await;
    for path in ["pics/past/*/*", "pics/copy/*/*", "common-files/f*", "common-files/a/*/*"] {
        check_twins(&office, path).await;
    }
    office.node.stop().await;
}
