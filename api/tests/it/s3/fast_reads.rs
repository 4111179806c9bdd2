//! Only the bodies of answers are read with the fast checksum, in every protocol.

use std::sync::atomic::Ordering;

use super::{Office, request};

/// Returns the numbers of reads that verified BLAKE3, and of those for clients, and resets them.
fn take_reads(office: &Office) -> (u64, u64) {
    let chunks = &office.node.chunks;
    let for_clients = chunks.client_reads.swap(0, Ordering::Relaxed);
    (chunks.reads.swap(0, Ordering::Relaxed) - for_clients, for_clients)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn downloads_are_fast_and_copies_verify_the_hash() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    let text = "x".repeat(9_000);
    assert_eq!(office.s3(ana, "PUT", "common-files/a", &text).await.status, 200);
    for start in ["/dav/", "/io/", "/a/skep/files/", "/a/skep/archive?path="] {
        let address = format!("{start}common-files/a");
        assert_eq!(node.send(request(&ana.token, "GET", &address, "")).await.status, 200);
        assert_eq!(take_reads(&office).1, 1, "{address}");
    }
    let part = format!("{}&partNumber=1", office.begin_parts("common-files/c").await);
    for target in ["common-files/b", &part] {
        let mut copy = request(&ana.token, "PUT", &format!("/io/{target}"), "");
        // With another checksum, the copy cannot share its source's content.
        for (name, value) in
            [("x-amz-copy-source", "/io/common-files/a"), ("x-amz-checksum-algorithm", "SHA1")]
        {
            copy.headers_mut().insert(name, value.parse().expect("a value"));
        }
        let answer = node.send(copy).await;
        assert_eq!(answer.status, 200, "{target}: {}", answer.text());
        let (hashed, for_clients) = take_reads(&office);
        assert!(hashed > 0 && for_clients == 0, "{target}: {hashed}, {for_clients}");
    }
    office.node.stop().await;
}
