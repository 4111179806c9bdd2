//! Nodes parse documents and images in child processes with hard limits, and share the results.

use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::processes::{skep, skep_binary};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use crate::resumable::accepted;

const LIMIT: Duration = Duration::from_secs(120);
const GIF: &[u8] = b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";

/// Returns a document whose page shows a word and then draws a form.
fn pdf(filters: &str, form: &str) -> String {
    let page = "BT /F 9 Tf (beeswax) Tj ET /Form Do";
    format!(
        "%PDF-1.7\n1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj\n\
         2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj\n\
         3 0 obj <</Type/Page/Contents 4 0 R/Resources <</XObject <</Form 5 0 R>> >> >> endobj\n\
         4 0 obj <</Length {}>> stream\n{page}\nendstream endobj\n\
         5 0 obj <</Subtype/Form/Filter[{filters}]/Length {}>> stream\n{form}\nendstream endobj\n\
         trailer <</Root 1 0 R>>",
        page.len(),
        form.len()
    )
}

/// Returns a document that unpacks to 2 GiB: each filter repeats the first two bytes 64 times. The
/// remaining bytes are the end marks of the nested filters.
fn memory_bomb() -> String {
    pdf(&format!("/ASCIIHexDecode{}", "/RunLengthDecode".repeat(5)), "8181 06040200 8080808080>")
}

fn signal_after_converting(document: &str) -> Option<i32> {
    let mut command = Command::new(skep_binary());
    command.args(["convert", "\"pdf-text\""]).stdin(Stdio::piped());
    // As a node does. Otherwise the allocator's reserve would use up the limit on the heap.
    command.env("MIMALLOC_ARENA_RESERVE", "0");
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(document.as_bytes()).unwrap();
    child.wait().unwrap().signal()
}

#[test]
fn a_conversion_ends_when_its_memory_is_used_up() {
    assert_eq!(signal_after_converting(&pdf("", &" ".repeat(16 << 20))), None, "a sound document");
    assert_eq!(signal_after_converting(&memory_bomb()), Some(Signal::ABORT.as_raw()));
}

#[test]
fn a_conversion_ends_when_its_time_is_used_up() {
    if !is_short_run("a_conversion_ends_when_its_time_is_used_up") {
        // Each choice of the font looks at its whole dictionary.
        let font = format!("/Font <</F <</Padding ({})>> >> /XObject", "x".repeat(4 << 20));
        let endless = pdf("", &"/F 9 Tf ".repeat(1 << 20)).replace("/XObject", &font);
        assert_eq!(signal_after_converting(&endless), Some(Signal::XCPU.as_raw()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_share_thumbnails_and_assets() {
    let cluster = Cluster::start(ClusterOptions::nodes(2)).await;
    let (one, other) = (cluster.client(0), cluster.client(1));
    let made = async || {
        let name = "skep_api_thumbnails_made_total";
        one.counter(name).await.unwrap() + other.counter(name).await.unwrap()
    };
    // Retry, because a node that believes its peer to be down makes the thumbnail a second time
    // instead of fetching it.
    wait_for("a thumbnail that is made only once", LIMIT, async || {
        accepted(one.request(Method::PUT, "/dav/common-files/a.gif").body(GIF)).await;
        let before = made().await;
        for client in [&one, &other] {
            accepted(client.request(Method::GET, "/a/skep/thumbnail/common-files/a.gif")).await;
        }
        let times = made().await - before;
        if times == 1 { Ok(()) } else { Err(format!("it was made {times} times")) }
    })
    .await;
    assert_eq!(one.open("/_/a/index.wrong.js").await.unwrap().0, 404);

    let has_page = one.open("/service-worker.js").await.unwrap().0.is_success();
    assert_eq!(skep(&["version"]).into_stdout().unwrap().contains("web: none"), !has_page);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn documents_are_searched_although_one_crashes_its_parser() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let client = cluster.client(0);
    for (name, document) in [("bomb", memory_bomb()), ("sound", pdf("", ""))] {
        let path = format!("/dav/common-files/{name}.pdf");
        accepted(client.request(Method::PUT, &path).body(document)).await;
    }
    let query = json!({"Query": {"Content": "beeswax"}});
    let found = wait_for("the texts to be indexed", LIMIT, async || {
        let found = accepted(client.request(Method::POST, "/a/search/nodes").json(&query)).await;
        if found["Incomplete"] == false { Ok(found) } else { Err(found.to_string()) }
    })
    .await;
    assert_eq!(found["Total"], 1, "{found}");
    assert_eq!(found["Results"][0]["Path"], "common-files/sound.pdf");
}
