//! Tests that S3 shares its files, rights, locks and quotas with the other protocols. The tests
//! with real clients and signatures are in `chaos-tests`.

use std::convert::Infallible;

use axum::body::Body;
use futures_util::stream;
use serde_json::{Value, json};
use skep_placement::ids::GroupId;

use crate::access::{Office, request};
use crate::harness::TestResponse;
use crate::people_fixtures::{Person, text_of};

mod bucket_fixture;
mod data_bucket;
mod deleted_bucket;
mod encryption;
mod exact_keys;
mod expiry_rights;
mod fast_reads;
mod forms;
mod hidden_space;
mod key_setup;
mod left_out;
mod lifecycle;
mod like_links;
mod object_lock;
mod overview;
mod pins;
mod public;
mod read_only;
mod scoped_keys;
mod set_up_scripts;
mod signatures;
mod signed_chunks;
mod undone_keys;
mod versioning;
mod xml;

impl Office {
    async fn s3(&self, who: &Person, method: &str, key: &str, body: &str) -> TestResponse {
        self.node.send(request(&who.token, method, &format!("/io/{key}"), body)).await
    }

    /// Checks the statuses of S3 requests, each `METHOD key [body] status`.
    async fn expect_s3(&self, who: &Person, script: &str) {
        for line in script.lines().map(str::trim) {
            let words: Vec<&str> = line.split(' ').collect();
            let [method, key, body @ .., status] = words.as_slice() else { panic!("{line:?}") };
            let answer = self.s3(who, method, key, &body.join(" ")).await;
            assert_eq!(answer.status.as_str(), *status, "{}: {line}: {}", who.login, answer.text());
        }
    }

    async fn keys(&self, who: &Person, prefix: &str) -> Vec<String> {
        let listing = self.s3(who, "GET", &format!("?prefix={prefix}&marker={prefix}"), "").await;
        texts_of(&listing, "Key").iter().map(|key| key.replacen(prefix, "", 1)).collect()
    }

    /// Opens an upload as Ana, and returns its address.
    async fn begin_parts(&self, key: &str) -> String {
        let opened = self.s3(&self.ana, "POST", &format!("{key}?uploads"), "").await;
        format!("{key}?uploadId={}", texts_of(&opened, "UploadId")[0])
    }
}

fn texts_of(answer: &TestResponse, element: &str) -> Vec<String> {
    let text = answer.text();
    let document = roxmltree::Document::parse(&text).expect("XML");
    let found = document.descendants().filter(|it| it.tag_name().name() == element);
    found.map(|it| it.text().unwrap_or_default().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_object_is_a_file_with_its_locks_bin_and_audit() {
    let office = Office::with(&["common-files/made/by-rest.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    office.expect_s3(ana, "PUT common-files/x/y/a.txt text 200").await;
    assert_eq!(office.dav(bob, "GET", "common-files/x/y/a.txt", "").await.text(), "text");
    assert_eq!(office.keys(bob, "common-files/").await, ["made/", "made/by-rest.txt", "x/y/a.txt"]);
    let foreign = office.s3(bob, "GET", "common-files/made/by-rest.txt", "").await;
    assert!(foreign.header("etag").ends_with("-1\""), "{foreign:?}");
    office.expect(bob, "LOCK common-files/made/by-rest.txt 200").await;
    let script = "PUT common-files/made/by-rest.txt new 403
                  DELETE common-files/made/by-rest.txt 403
                  PUT common-files/recycle_bin/a.txt new 400
                  DELETE common-files/x/y/a.txt 204";
    office.expect_s3(ana, script).await;
    assert_eq!(office.keys(bob, "common-files/").await, ["made/", "made/by-rest.txt"]);
    let recycled = json!({"Nodes": [{"Path": "common-files/recycle_bin/a.txt"}]});
    node.call_as(ana, "POST", "/a/tree/restore", recycled).await;
    office.expect_s3(bob, "GET common-files/x/y/a.txt 200").await;
    let lines = format!("{:?}", node.audit(GroupId(1)).await);
    assert!(lines.contains("path: \"/io/common-files/x/y/a.txt\""), "{lines}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_with_a_share_a_denial_or_a_note_outlives_its_last_key() {
    let office = Office::with(&[]).await;
    let Office { ana, bob, .. } = &office;
    let folders = ["denied", "noted", "plain", "shared"];
    for folder in folders {
        office.expect_s3(ana, &format!("PUT common-files/{folder}/deep/key x 200")).await;
    }
    office.set(&bob.id, "deny", "common-files/denied").await;
    office.expect(ana, "PROPPATCH common-files/noted 207").await;
    let cell = office.share(&["common-files/shared", "common-files/noted/deep/key"], "rw").await;
    assert_eq!(office.keys(bob, &format!("{cell}/")).await, ["key", "shared/deep/key"]);
    office.expect_s3(bob, &format!("DELETE {cell}/shared/deep/key 204")).await;
    let script = "PUT common-files/shared/recycle_bin/new x 400
                  DELETE common-files/shared/recycle_bin/key 204";
    office.expect_s3(ana, script).await;
    assert_eq!(office.names(ana, "common-files/shared/recycle_bin").await, ["key"]);
    office.expect(ana, "DELETE common-files/shared/recycle_bin 204").await;
    for folder in folders {
        office.expect_s3(ana, &format!("DELETE common-files/{folder}/deep/key 204")).await;
    }
    assert_eq!(office.keys(ana, "common-files/").await, ["denied/", "noted/", "shared/"]);
    assert_eq!(office.keys(bob, "common-files/").await, ["noted/", "shared/"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_survives_the_removal_of_its_implicit_folder() {
    let office = Office::with(&["common-files/secret"]).await;
    let Office { node, ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/secret").await;
    office.expect_s3(ana, "PUT common-files/locks/old x 200").await;
    let (held, body) = (&node.chunks.held_commits, "x".repeat(9_000));
    held.send_replace(true);
    let (put, ()) = tokio::join!(office.s3(ana, "PUT", "common-files/locks/new", &body), async {
        node.eventually("the commit", async || held.receiver_count() > 0).await;
        office.expect_s3(ana, "DELETE common-files/locks/old 204").await;
        held.send_replace(false);
    });
    assert_eq!(put.status, 200, "{}", put.text());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_count_towards_quotas_and_belong_to_their_sender() {
    let office = Office::with(&[]).await;
    let Office { node, admin, ana, bob } = &office;
    let quota = json!({"Attributes": {"skep:quota_bytes": "10"}});
    node.call_as(admin, "PUT", "/a/user/ana", quota).await;
    let first = office.begin_parts("personal-files/a").await;
    let second = office.begin_parts("personal-files/b").await;
    office.expect_s3(bob, &format!("PUT {first}&partNumber=1 x 404\nDELETE {first} 404")).await;
    let script = format!(
        "PUT {first}&partNumber=1 123456 200
         PUT {first}&partNumber=1 654321 200
         PUT {second}&partNumber=1 123456 403
         DELETE {first} 204
         PUT {second}&partNumber=1 123456 200
         PUT personal-files/c 12345678901 403"
    );
    office.expect_s3(ana, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joined_file_moves_to_another_datasource_with_its_etag() {
    let office = Office::with(&[]).await;
    let (ana, _jobs) = (&office.ana, office.node.start_worker());
    let upload = office.begin_parts("personal-files/a").await;
    let part = office.s3(ana, "PUT", &format!("{upload}&partNumber=1"), "text").await;
    let part = format!("<PartNumber>1</PartNumber><ETag>{}</ETag>", part.header("etag"));
    let list = format!("<CompleteMultipartUpload><Part>{part}</Part></CompleteMultipartUpload>");
    let etag = texts_of(&office.s3(ana, "POST", &upload, &list).await, "ETag").remove(0);
    let script =
        "COPY personal-files/a common-files/b 201\nMOVE personal-files/a common-files/a 201";
    office.expect(ana, script).await;
    for key in ["common-files/a", "common-files/b"] {
        let moved = office.s3(ana, "GET", key, "").await;
        assert_eq!([moved.text().as_str(), moved.header("etag")], ["text", &etag], "{key}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_see_copy_sources_and_each_deleted_key() {
    let office = Office::with(&["common-files/kept.txt", "common-files/other.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    let group = json!({"Uuid": "test", "ResourceGroup": "rest", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["user:bob"],
        "resources": ["s3:/common-files/kept.txt"], "actions": ["GET", "DELETE"],
    }]});
    node.call_as(admin, "PUT", "/a/policy", group).await;
    for (source, status) in [("common-files/kept.txt", 403), ("/io/common-files/other.txt", 200)] {
        let mut copy = request(&bob.token, "PUT", "/data/personal-files/copy", "");
        copy.headers_mut().insert("x-amz-copy-source", source.parse().expect("a value"));
        assert_eq!(node.send(copy).await.status, status, "{source}");
    }
    let keys =
        ["kept", "other"].map(|it| format!("<Object><Key>common-files/{it}.txt</Key></Object>"));
    let answer =
        office.s3(bob, "POST", "?delete", &format!("<Delete>{}</Delete>", keys.concat())).await;
    assert_eq!(texts_of(&answer, "Code"), ["AccessDenied"]);
    assert_eq!(office.keys(ana, "common-files/").await, ["kept.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_half_of_a_key_pair_is_a_token() {
    let office = Office::with(&[]).await;
    let pair = office.node.call_as(&office.ana, "POST", "/a/auth/token/s3", json!({})).await;
    for half in ["AccessKey", "SecretKey"] {
        let holder = Person { token: text_of(&pair[half]), ..office.ana.clone() };
        office.expect(&holder, "PROPFIND common-files 401").await;
        office.expect_s3(&holder, "GET ?list-type=2 403").await;
    }
    let listed = office.node.call_as(&office.ana, "POST", "/a/auth/tokens", Value::Null).await;
    let shows = |half: &str| listed.to_string().contains(&text_of(&pair[half]));
    assert!(shows("AccessKey") && !shows("SecretKey"), "{listed}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chunked_body_that_is_cut_or_changed_anywhere_is_never_stored_wrongly() {
    const BODY: &[u8] = b"4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n";
    let office = Office::with(&[]).await;
    let send = async |bytes: &[u8], piece_bytes: usize| {
        let pieces: Vec<_> =
            bytes.chunks(piece_bytes).map(|it| Ok::<_, Infallible>(it.to_vec())).collect();
        let put = http::Request::put("/io/common-files/key")
            .header("x-pydio-bearer", &office.ana.token)
            .header("x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
            .header("x-amz-trailer", "x-amz-checksum-crc32")
            .header("x-amz-decoded-content-length", 9);
        let put = put.body(Body::from_stream(stream::iter(pieces))).expect("a request");
        office.node.send(put).await
    };
    for at in 0..BODY.len() {
        let mut changed = BODY.to_vec();
        changed[at] ^= 0x41;
        assert_eq!(texts_of(&send(&BODY[..at], 7).await, "Code"), ["IncompleteBody"], "{at}");
        assert_eq!(send(&changed, at + 1).await.status, 400, "changed at {at}");
    }
    office.expect_s3(&office.ana, "GET common-files/key 404").await;
    for piece_bytes in 1..12 {
        assert_eq!(send(BODY, piece_bytes).await.status, 200);
        assert_eq!(office.s3(&office.ana, "GET", "common-files/key", "").await.text(), "123456789");
    }
    office.node.stop().await;
}
