//! Tests that every route obeys or refuses the headers that describe an upload.

use crate::harness::Node;
use crate::server::everyday_requests::property;

const FILE: &str = "/dav/common-files/f";
/// The checksum of `abc`.
pub(crate) const SHA1: &str = "SHA1:a9993e364706816aba3e25717850c26c9cd0d89d";
/// The digests of `abc`.
const DIGESTS: [(&str, &str); 6] = [
    ("content-md5", "kAFQmDzST7DWlj99KOF/cg=="),
    ("content-digest", "other=:AA==:, sha-256=:ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=:"),
    ("repr-digest", "md5=:kAFQmDzST7DWlj99KOF/cg==:"),
    ("digest", "SHA=qZk+NkcGgWq6PiVxeFDCbJzQ2J0="),
    ("oc-checksum", "Adler32:24d0127"),
    ("oc-checksum", SHA1),
];
const REFUSED: [(&str, &str); 6] = [
    ("content-encoding", "gzip"),
    ("range", "bytes=2-3"),
    ("x-update-range", "append"),
    ("oc-chunked", "1"),
    ("oc-checksum", "UNKNOWN:00"),
    ("trailer", "Content-Digest"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_that_is_not_as_described_changes_nothing() {
    let node = Node::start().await;
    assert_eq!(node.dav("MKCOL", "/remote.php/dav/uploads/admin/1", &[], "").await.status, 201);
    for url in [
        FILE,
        "/a/skep/files/common-files/f",
        "/remote.php/webdav/common-files/f",
        "/remote.php/dav/uploads/admin/1/1",
    ] {
        for header in DIGESTS {
            let put = node.dav("PUT", url, &[header], "abc").await;
            assert!(put.status.is_success(), "{url} {header:?}: {}", put.text());
        }
        for header in DIGESTS.into_iter().chain(REFUSED) {
            for length in [0, 3, 70_000] {
                let put = node.dav("PUT", url, &[header], vec![b'x'; length]).await;
                assert_eq!(put.status, 400, "{url} {header:?} {length}");
            }
        }
        let got = node.dav("GET", FILE, &[], "").await;
        assert_eq!((got.text().as_str(), got.header("oc-checksum")), ("abc", SHA1));
    }
    let token = node.token().await;
    let both = format!("{SHA1} MD5:900150983cd24fb0d6963f7d28e17f72");
    assert_eq!(property(&node, &token, FILE, "oc:checksums").await, both);
    node.dav("PUT", FILE, &[], "new").await;
    assert_eq!(property(&node, &token, FILE, "oc:checksums").await, "");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumable_upload_verifies_its_parts_and_keeps_its_time() {
    use base64::Engine;
    use ring::digest::{SHA256, digest};
    let node = Node::start().await;
    let open = r#"{"Path": "common-files/f", "Size": 3, "PartBytes": 65536}"#;
    let opened = node.dav("POST", "/a/skep/uploads", &[("x-oc-mtime", "7")], open).await.json();
    let url = format!("/a/skep/uploads/{}/common-files/f", opened["Id"].as_str().unwrap());
    for (body, status) in [("abd", 400), ("abc", 200)] {
        let chained = [&[0; 32][..], digest(&SHA256, body.as_bytes()).as_ref()].concat();
        let chained = base64::engine::general_purpose::STANDARD.encode(digest(&SHA256, &chained));
        let headers = [("x-skep-part", "0"), ("x-skep-digest", chained.as_str()), DIGESTS[0]];
        assert_eq!(node.dav("PUT", &url, &headers, body).await.status, status);
    }
    assert_eq!(node.dav("POST", &url, &[DIGESTS[0]], "").await.status, 400);
    assert_eq!(node.dav("POST", &url, &[], "").await.status, 204);
    assert_eq!(property(&node, &node.token().await, FILE, "lastmodified").await, "7");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idempotency_key_does_not_cover_another_time() {
    let node = Node::start().await;
    for (time, status) in [("1", 201), ("1", 201), ("2", 422)] {
        let headers = [("idempotency-key", "k"), ("x-oc-mtime", time)];
        assert_eq!(node.dav("PUT", FILE, &headers, "x").await.status, status);
    }
    node.stop().await;
}
