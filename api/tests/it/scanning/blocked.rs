//! Files that the scanner cannot judge, or has misjudged, stay blocked but have a way out.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::level::Level;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::clamd::{Clamd, FILE_BYTES_MAX, FINDING, MARKER};
use crate::harness::Node;
use crate::people_fixtures::{column, text_of};

const PIECE: usize = 2 << 20;

/// Returns a zip archive with one stored member that is flagged as encrypted.
fn encrypted_zip() -> String {
    let header = "\x14\0\x01\0\0\0\0\0\x21\0\0\0\0\0\x20\0\0\0\x14\0\0\0\x01\0\0\0";
    let member = format!("PK\x03\x04{header}a{}", "x".repeat(32));
    let directory = format!("PK\x01\x02\x14\0{header}{}a", "\0".repeat(14));
    format!("{member}{directory}PK\x05\x06\0\0\0\0\x01\0\x01\0\x2f\0\0\0\x3f\0\0\0\0\0")
}

async fn mark(node: &Node, path: &str) -> Value {
    node.stat(&node.admin().await.token, path).await["MetaStore"]["skep:blocked"].clone()
}

async fn recheck(node: &Node) {
    let answer = node.scanner("POST", "/again", json!({"Infected": true})).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    node.eventually("the end", async || node.scan_status().await["ScanningAgain"] == json!([]))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_is_encrypted_or_fails_the_scanner_is_withheld() {
    let Some(clamd) = Clamd::cramped(MARKER).await else { return };
    let Some(roomy) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let settings =
        json!({"Enabled": true, "Address": clamd.socket, "ExemptDatasources": ["personal"]});
    node.set_scanner(settings).await;
    let worker = node.start_worker();
    let long = "x".repeat(FILE_BYTES_MAX / 2);
    for (name, text, reason) in [
        ("locked", encrypted_zip(), "Heuristics.Encrypted."),
        ("marked", [long.as_str(), MARKER].concat(), "ERROR"),
        ("long", long, "ERROR"),
    ] {
        let path = format!("common-files/{name}");
        node.write(&path, &text).await;
        let refusal = node.dav("GET", &format!("/dav/{path}"), &[], "").await;
        let why = refusal.text();
        assert!(refusal.status == 403 && why.contains("cannot be scanned"), "{name}: {why}");
        assert!(why.contains(reason), "{why}");
        assert_eq!(mark(&node, &path).await, "\"unscannable\"");
    }
    let target = [("destination", "/dav/personal-files/copy")];
    assert_eq!(node.dav("COPY", "/dav/common-files/marked", &target, "").await.status, 201);
    assert_eq!(node.read("personal-files/copy").await, Err(403));
    let status = node.scan_status().await;
    assert_eq!((&status["Findings"], &status["Error"]), (&json!([]), &json!("")));
    assert_eq!(column(&status["Unscannable"], "/Id").len(), 4);

    node.scan_with(&roomy).await;
    recheck(&node).await;
    assert!(node.read("common-files/long").await.is_ok());
    let status = node.scan_status().await;
    assert_eq!(column(&status["Findings"], "/Id").len(), 2);
    assert_eq!(column(&status["Unscannable"], "/Path"), ["common-files/locked"]);
    assert_eq!(node.release(&text_of(&status["Unscannable"][0]["Id"])).await, 200);
    assert!(node.read("common-files/locked").await.is_ok());
    assert_eq!(node.scan_status().await["Unscannable"], json!([]));
    worker.stop().await;
    node.stop().await;
}

/// Calls a content clean, unless its bytes ask for a limit, an error, no answer or a crash.
async fn answer_as_asked(socket: TcpStream, is_down: Arc<AtomicBool>) -> std::io::Result<()> {
    if is_down.load(Ordering::SeqCst) {
        return Ok(());
    }
    let mut socket = BufReader::new(socket);
    let mut command = Vec::new();
    socket.read_until(0, &mut command).await?;
    if command != b"zINSTREAM\0" {
        return socket.write_all(b"PONG\0").await;
    }
    let mut bytes = Vec::new();
    while let length @ 1.. = socket.read_u32().await? {
        (&mut socket).take(length.into()).read_to_end(&mut bytes).await?;
    }
    let answer = match (bytes.first(), bytes.last()) {
        (Some(b'L'), _) => "stream: Heuristics.Limits.Exceeded.MaxFiles FOUND\0",
        (_, Some(b'E')) => "stream: Can't allocate memory ERROR\0",
        (_, Some(b'N')) => "",
        (_, Some(b'C')) => {
            is_down.store(true, Ordering::SeqCst);
            ""
        }
        (_, Some(b'?')) => "nonsense\0",
        _ => "stream: OK\0",
    };
    socket.write_all(answer.as_bytes()).await
}

/// Starts a scanner that answers as asked. Returns its address and its task.
async fn start_mock(is_down: &Arc<AtomicBool>) -> (String, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let shared = Arc::clone(is_down);
    let mut server = JoinSet::new();
    server.spawn(async move {
        let mut clients = JoinSet::new();
        for _client in 0..500 {
            let (socket, _) = listener.accept().await.expect("a client");
            clients.spawn(answer_as_asked(socket, Arc::clone(&shared)));
        }
    });
    (address, server)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_encrypted_zip_fares_like_a_small_one_and_never_passes_refuse() {
    let Some(alerting) = Clamd::with_limit(MARKER, PIECE).await else { return };
    let (lenient, _server) = start_mock(&Arc::default()).await;
    // At this level, a large file is cut even if unscannable files are refused.
    let node = Node::start_at_level(Level::FIVE, AppOptions::default()).await;
    let padding = "\0".repeat(PIECE);
    let locked = &encrypted_zip()[..63];
    let plain = locked.replacen('\x01', "\0", 1);
    for (address, refuses, expected) in
        [(&alerting.address, false, 403), (&lenient, false, 200), (&lenient, true, 403)]
    {
        let settings = json!({
            "Enabled": true, "Address": address, "MaxBytes": PIECE, "RefuseUnscannable": refuses,
            "Force": true
        });
        node.set_scanner(settings).await;
        for (name, first, last, status) in [
            ("first", locked, plain.as_str(), expected),
            ("last", plain.as_str(), locked, expected),
            ("plain", plain.as_str(), plain.as_str(), 200),
        ] {
            let path = format!("common-files/{name}-{expected}-{refuses}");
            node.write(&path, &format!("{first}{padding}{last}{path}")).await;
            let answer = node.dav("GET", &format!("/dav/{path}"), &[], "").await;
            assert_eq!(answer.status.as_u16(), status, "{path}");
            assert!(status == 200 || answer.text().contains("ncrypted"), "{}", answer.text());
        }
    }
    assert_eq!(column(&node.scan_status().await["Unscannable"], "/Id").len(), 4);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recheck_stores_the_present_finding_and_keeps_the_file_blocked() {
    let signatures = [("Skep.False".to_owned(), "innocent".to_owned())];
    let Some(old) = Clamd::with_signatures(&signatures, FILE_BYTES_MAX).await else { return };
    let Some(new) = Clamd::finding(MARKER).await else { return };
    let (failing, _server) = start_mock(&Arc::default()).await;
    let node = Node::start().await;
    node.scan_with(&old).await;
    let worker = node.start_worker();
    for (name, text) in [("limit", "L"), ("error", "x")] {
        node.write(&format!("common-files/{name}"), &format!("{text} innocent {MARKER} E")).await;
    }
    node.wait_for_findings(2).await;
    for (address, reasons) in
        [(&new.address, [FINDING, FINDING]), (&failing, ["MaxFiles", "allocate memory"])]
    {
        node.set_scanner(json!({"Address": address, "Force": true})).await;
        recheck(&node).await;
        let findings = node.wait_for_findings(2).await.to_string();
        for (name, reason) in ["limit", "error"].into_iter().zip(reasons) {
            let refusal = node.dav("GET", &format!("/dav/common-files/{name}"), &[], "").await;
            assert!(refusal.status == 403 && refusal.text().contains(reason), "{}", refusal.text());
            assert!(findings.contains(reason) && !findings.contains("Skep.False"), "{findings}");
        }
    }
    assert_eq!(node.scanner("POST", "/again", json!({})).await.status, 200);
    assert_eq!(node.read("common-files/limit").await, Err(403));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_error_or_a_missing_answer_withholds_and_no_limit_hides_it() {
    let is_down = Arc::new(AtomicBool::new(false));
    let (address, _server) = start_mock(&is_down).await;
    let node = Node::start().await;
    let settings = json!({
        "Enabled": true, "Address": address, "MaxBytes": PIECE, "RefuseUnscannable": false,
        "Force": true
    });
    node.set_scanner(settings).await;
    let both = format!("L{}E", "x".repeat(PIECE));
    for (text, status) in [("L", 200), ("E", 403), ("N", 403), ("?", 503), (both.as_str(), 403)] {
        node.write("common-files/a", text).await;
        let answer = node.dav("GET", "/dav/common-files/a", &[], "").await;
        assert_eq!(answer.status.as_u16(), status, "{}", &text[..1]);
    }

    // A file that crashes the scanner is withheld the second time, but not one that waits for it.
    node.write("common-files/crash", "C").await;
    node.write("common-files/innocent", "text").await;
    for status in [503, 403] {
        assert_eq!(node.read("common-files/crash").await, Err(status));
        for _attempt in 0..2 {
            assert_eq!(node.read("common-files/innocent").await, Err(503));
        }
        is_down.store(false, Ordering::SeqCst);
    }
    assert!(node.read("common-files/innocent").await.is_ok());

    // The page learns of a missing scan when it asks for an archive's address.
    node.write("common-files/a", "?").await;
    let archive = json!({"Path": "common-files", "Archive": []});
    let signed = node.rest(&node.admin().await.token, "POST", "/a/skep/content", &archive).await;
    assert_eq!(signed.status, 503);
    assert_eq!(signed.json()["Meta"]["scan"], "pending");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_withdrawn_false_alarm_is_lifted_and_true_findings_stay() {
    let signatures = [("Skep.False", "innocent"), ("Skep.Test.Marker", MARKER)]
        .map(|(name, text)| (name.to_owned(), text.to_owned()));
    let Some(old) = Clamd::with_signatures(&signatures, FILE_BYTES_MAX).await else { return };
    let Some(new) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let ana = node.person("ana").await;
    node.scan_with(&old).await;
    let worker = node.start_worker();
    for (name, text) in [("false", "innocent"), ("true", MARKER)] {
        let path = format!("common-files/{name}");
        let file = json!({"Path": path, "Type": "LEAF", "MetaStore": {"Contents": text}});
        node.call_as(&ana, "POST", "/a/tree/create", json!({"Nodes": [file]})).await;
    }
    node.wait_for_findings(2).await;
    let admin = node.admin().await;
    let notices = async || {
        let feed = json!({"Context": "MYFEED"});
        let inbox = node.rest(&admin.token, "POST", "/a/activity/stream", &feed).await.json();
        column(&inbox["items"], "/summary") == ["The virus scanner blocked a file"]
    };
    node.eventually("the administrator's notice", notices).await;
    let list = node.rest(&admin.token, "GET", "/a/skep/list/common-files", &Value::Null).await;
    assert_eq!(list.text().matches("skep:blocked").count(), 2, "{}", list.text());

    node.scan_with(&new).await;
    assert_eq!(node.scanner("POST", "/again", json!({})).await.status, 200);
    assert_eq!(node.read("common-files/false").await, Err(403));
    recheck(&node).await;
    assert_eq!(node.read("common-files/false").await.as_deref(), Ok("innocent"));
    assert_eq!(mark(&node, "common-files/false").await, Value::Null);
    assert_eq!(node.read("common-files/true").await, Err(403));
    assert_eq!(mark(&node, "common-files/true").await, "\"infected\"");

    // Unlike a release, this exempts the file from no later scan.
    node.scan_with(&old).await;
    assert_eq!(node.scanner("POST", "/again", json!({})).await.status, 200);
    assert_eq!(node.read("common-files/false").await, Err(403));
    worker.stop().await;
    node.stop().await;
}
