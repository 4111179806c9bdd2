//! Tests thumbnails of images.

use std::io::Cursor;

use image::{ImageFormat, RgbImage};
use serde_json::Value;

use crate::harness::Node;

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
