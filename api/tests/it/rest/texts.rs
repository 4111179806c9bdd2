//! Tests that texts are read in the encoding in which they were saved, and written back in it.

use proptest::prelude::{any, prop, prop_assert_eq};
use proptest::test_runner::TestRunner;
use serde_json::json;
use skep_convert::text::{TextEncoding, TextExtent, decode_unicode};

use crate::harness::Node;

mod import;

pub(crate) fn encoded(text: &str, encoding: &str) -> Vec<u8> {
    TextEncoding::named(encoding).expect("a known name").encode(text).expect("known characters")
}

#[test]
fn unicode_survives_and_no_bytes_cause_a_panic() {
    let input = ("\\PC{0,40}", prop::collection::vec(any::<u8>(), 0..40));
    let run = TestRunner::deterministic().run(&input, |(text, bytes)| {
        for encoding in ["utf-8", "utf-16le", "utf-16be"] {
            let read = decode_unicode(&encoded(&format!("\u{feff}{text}"), encoding));
            prop_assert_eq!(read.as_ref(), Some(&text));
        }
        for end in 0..text.len() {
            let found = TextEncoding::detect(&text.as_bytes()[..end], TextExtent::Beginning);
            prop_assert_eq!(found, TextEncoding::named("utf-8"));
        }
        let _text_or_not = TextEncoding::detect(&bytes, TextExtent::Whole)
            .map(|found| found.decode(&bytes, TextExtent::Whole));
        Ok(())
    });
    run.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_text_is_read_and_written_in_its_own_encoding() {
    let node = Node::start().await;
    let (admin, file) = (node.admin().await, json!({"Path": "common-files/a.txt"}));
    node.write("common-files/a.txt", "\0\0\0\u{1}").await;
    assert_eq!(node.call_as(&admin, "POST", "/a/skep/text", file.clone()).await["IsText"], false);
    let link = node.create_link(&admin.token, "common-files/a.txt", &["Preview"]).await;
    for (encoding, text) in [
        ("utf-8", ""),
        ("utf-8", "\u{feff}Grüße\r\n"),
        ("utf-16le", "\u{feff}Grüße 🐝\r\n"),
        ("utf-16be", "\u{feff}Angebot für Müller"),
        ("windows-1252", "Angebot für Müller: 5 €"),
        ("windows-1252", "un café"),
        ("windows-1251", "Годовой отчёт о работе"),
        ("shift_jis", "東京都の会議資料です。"),
        ("gbk", "这是明年的预算报告。"),
    ] {
        node.dav("PUT", "/dav/common-files/a.txt", &[], encoded(text, encoding)).await;
        let read = node.call_as(&admin, "POST", "/a/skep/text", file.clone()).await;
        assert_eq!(read["Text"], text.trim_start_matches('\u{feff}'));
        let written = node.rest(&admin.token, "POST", "/a/skep/text/encode", &read).await;
        assert_eq!(written.body, encoded(text, encoding));
        let viewed = node.dav("GET", &format!("{}/view", link.url), &[], "").await;
        assert_eq!(viewed.header("content-type"), format!("text/plain; charset={encoding}"));
    }
    let foreign = json!({"Text": "a 🐝", "Encoding": "latin1"});
    assert_eq!(node.status_as(&admin, "POST", "/a/skep/text/encode", foreign).await, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chosen_encoding_replaces_the_guess() {
    let node = Node::start().await;
    let admin = node.admin().await;
    for (encoding, text) in
        [("windows-1252", "Price £5"), ("macintosh", "Jürgen Köhler"), ("UTF-16LE", "Müller")]
    {
        node.dav("PUT", "/dav/common-files/a.txt", &[], encoded(text, encoding)).await;
        let file = json!({"Path": "common-files/a.txt", "Encoding": encoding});
        let read = node.call_as(&admin, "POST", "/a/skep/text", file).await;
        assert_eq!(read["Text"], text);
        assert_eq!(read["Encoding"], encoding);
        assert_eq!(read["Exact"], true);
    }
    node.stop().await;
}
