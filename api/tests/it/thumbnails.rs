//! Tests thumbnails of images.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use image::{ImageFormat, RgbImage};
use serde_json::Value;
use skep_placement::ids::NodeId;
use skep_raft::workers::WorkerName;

use crate::harness::{FakePort, Node};

#[cfg(target_os = "linux")]
mod programs;
#[cfg(target_os = "linux")]
mod stand_in;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thumbnail_is_small_current_and_private() {
    let node = Node::start().await;
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    let (file, url) = ("/dav/personal-files/a.png", "/a/skep/thumbnail/personal-files/a.png");
    for (width, height, expected) in [(512, 64, (256, 32)), (20, 30, (20, 30))] {
        let mut png = Cursor::new(Vec::new());
        RgbImage::new(width, height).write_to(&mut png, ImageFormat::Png).expect("it encodes");
        assert!(node.dav("PUT", file, &[], png.into_inner()).await.status.is_success());
        let answer = node.rest(&admin, "GET", url, &Value::Null).await;
        let small = image::load_from_memory(&answer.body).expect("the answer is an image");
        assert_eq!((small.width(), small.height()), expected);
        let known = [("if-none-match", answer.header("etag"))];
        assert_eq!(node.dav("GET", url, &known, "").await.status, 304);
    }
    assert_eq!(node.rest(&alice, "GET", url, &Value::Null).await.status, 404);

    // This GIF claims 65,535 x 65,535 pixels, which would take 16 GiB.
    let huge = b"GIF89a\xff\xff\xff\xff\x80\0\0\0\0\0\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";
    for bytes in [huge.as_slice(), b"not an image"] {
        assert!(node.dav("PUT", file, &[], bytes).await.status.is_success());
        assert_eq!(node.rest(&admin, "GET", url, &Value::Null).await.status, 400);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_users_thumbnails_do_not_delay_anothers_and_failing_peers_are_replaced() {
    let port = Arc::new(FakePort::default());
    port.peers.lock().unwrap().extend((2..9).map(|node| (NodeId(node), BTreeMap::new())));
    let node = Node::start_behind(port).await;
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    for number in 0..7 {
        let mut webp = Cursor::new(Vec::new());
        RgbImage::new(1, 1).write_to(&mut webp, ImageFormat::WebP).unwrap();
        node.dav("PUT", &format!("/dav/common-files/{number}"), &[], webp.into_inner()).await;
    }
    let get = async |token: &str, number: u32| {
        let url = format!("/a/skep/thumbnail/common-files/{number}");
        assert_eq!(node.rest(token, "GET", &url, &Value::Null).await.status, 200);
    };
    let reads = || node.chunks.reads.load(Ordering::Relaxed);
    node.chunks.held.send_replace(true);
    let mut many = Box::pin(join_all((1..7).map(|number| get(&admin, number))));
    tokio::select! {
        _ = &mut many => panic!("the reads are held"),
        () = node.eventually("a read", async || reads() > 0) => {}
    }
    let report = || node.metadata.worker(WorkerName::Thumbnails).report();
    // The administrator's requests stay queued, because nothing polls them until `many` is awaited.
    // Alice's request must complete without waiting for them.
    node.chunks.held.send_replace(false);
    get(&alice, 0).await;
    assert_eq!(reads(), 2);
    many.await;
    get(&alice, 1).await;
    assert_eq!(reads(), 7, "each thumbnail is made once");
    assert_eq!((report().done, report().queue), (7, 0));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_asks_other_nodes_for_only_a_few_thumbnails_at_once() {
    let port = Arc::new(FakePort::default());
    port.peers.lock().unwrap().extend((2..2_000).map(|node| (NodeId(node), BTreeMap::new())));
    port.peers_held.send_replace(true);
    let node = Node::start_behind(Arc::clone(&port)).await;
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    node.dav("PUT", "/dav/common-files/a", &[], "x").await;
    let get = async |token: &str| {
        node.rest(token, "GET", "/a/skep/thumbnail/common-files/a", &Value::Null).await
    };
    let open = || port.peers_held.receiver_count();
    tokio::select! {
        _ = join_all([&admin, &alice].repeat(50).into_iter().map(|token| get(token))) => {
            panic!("the calls are held");
        }
        () = async {
            node.eventually("calls of both accounts", async || open() >= 16).await;
            node.dav("PUT", "/dav/common-files/b", &[], "x").await;
            assert_eq!(open(), 16);
        } => {}
    }
    node.stop().await;
}
