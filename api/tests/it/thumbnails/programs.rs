//! Tests the thumbnails that the system's programs draw, and the confinement of those programs.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use skep_api::converter::{ConverterTask, confinement};

use crate::harness::Node;
use crate::sign_in::smtp::report_skipped;

fn sample(name: &str) -> Vec<u8> {
    std::fs::read(format!("ui/tests/documents/{name}")).expect("the sample exists")
}

fn can_run(program: &str) -> bool {
    let can_run = confinement::is_available() && Path::new("/usr/bin").join(program).exists();
    if !can_run {
        report_skipped(&format!("thumbnails::programs: {program} or Landlock is missing"));
    }
    can_run
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_format_is_drawn_unless_it_is_damaged() {
    let node = Node::start().await;
    let token = node.token().await;
    let thumbnail = async |name: &str, bytes: Vec<u8>| {
        let saved = node.dav("PUT", &format!("/dav/common-files/{name}"), &[], bytes).await;
        assert!(saved.status.is_success());
        let url = format!("/a/skep/thumbnail/common-files/{name}");
        node.rest(&token, "GET", &url, &Value::Null).await
    };
    for (name, bytes, program, height) in [
        ("a.tiff", sample("Comb.tiff"), None, 128),
        ("misnamed.heic", sample("Comb.tiff"), None, 128),
        ("a.heic", sample("Comb.heic"), Some("heif-thumbnailer"), 128),
        ("a.pdf", sample("Report.pdf"), Some("pdftoppm"), 256),
        ("a.mp4", sample("Comb.mp4"), Some("ffmpegthumbnailer"), 128),
    ] {
        if program.is_none_or(can_run) {
            assert_eq!(thumbnail(name, bytes[..100].to_vec()).await.status, 400, "{name}");
            let answer = thumbnail(name, bytes).await;
            assert_eq!(answer.status, 200, "{name}: {}", answer.text());
            assert_eq!(image::load_from_memory(&answer.body).unwrap().height(), height, "{name}");
        }
    }
    assert_eq!(thumbnail("list.mp4", playlist()).await.status, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_page_of_a_scan_is_drawn() {
    let node = Node::start().await;
    node.dav("PUT", "/dav/common-files/a.tiff", &[], sample("Scans.tiff")).await;
    let page = async |number: &str| {
        let url = format!("/a/skep/thumbnail/common-files/a.tiff?page={number}");
        node.dav("GET", &url, &[], "").await
    };
    // Each page has a square in one corner. A reduced copy follows the second.
    let pages = [
        ("1", "Group 4", (64, 32), 4, [false; 3]),
        ("2", "JPEG in YCbCr", (80, 32), 4, [true, false, false]),
        ("3", "Group 3, on its side", (32, 64), 28, [false; 3]),
        ("4", "a palette", (96, 32), 4, [false, false, true]),
    ];
    let count = if can_run("tiff2rgba") { pages.len() } else { 1 };
    for (number, kind, size, square_x, colour) in pages.into_iter().take(count) {
        let answer = page(number).await;
        assert_eq!(answer.header("x-page-count"), "4", "{kind}: {}", answer.text());
        let picture = image::load_from_memory(&answer.body).unwrap().into_rgb8();
        assert_eq!(picture.dimensions(), size, "{kind}");
        let seen = |x, y| picture.get_pixel(x, y).0.map(|level| level > 128);
        assert_eq!([seen(square_x, 4), seen(square_x, 28)], [colour, [true; 3]], "{kind}");
    }
    for number in ["0", "5", "last"] {
        assert_eq!(page(number).await.status, 400, "{number}");
    }
    node.stop().await;
}

/// Returns a playlist that names the sample video.
fn playlist() -> Vec<u8> {
    let video = std::fs::canonicalize("ui/tests/documents/Comb.mp4").expect("the sample exists");
    let header = "#EXTM3U\n#EXT-X-TARGETDURATION:3\n#EXTINF:3,";
    format!("{header}\nfile://{}\n#EXT-X-ENDLIST\n", video.display()).into_bytes()
}

#[test]
fn a_playlist_that_reaches_the_program_shows_no_other_file() {
    if can_run("ffmpegthumbnailer") {
        let task = json!({"render": {
            "renderer": "video", "program": "/usr/bin/ffmpegthumbnailer",
            "pixels": 16, "omitted_bytes": 0,
        }});
        let task: ConverterTask = serde_json::from_value(task).unwrap();
        assert!(task.run(playlist(), || Ok(())).unwrap().is_empty());
    }
}

#[test]
fn a_confined_program_reaches_no_file_and_no_socket() {
    if !can_run("bash") {
        return;
    }
    let shell = Path::new("/usr/bin/bash");
    let file = tempfile::NamedTempFile::new().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let succeeds = |mut command: Command, script: &str| {
        command.args(["-c", script]).output().unwrap().status.success()
    };
    assert!(succeeds(confinement::command(shell).unwrap(), "true"));
    for script in [
        format!("true < {}", file.path().display()),
        format!("true > {}", file.path().display()),
        format!("true <> {}", file.path().display()),
        format!("true < /dev/tcp/127.0.0.1/{}", listener.local_addr().unwrap().port()),
    ] {
        assert!(succeeds(Command::new(shell), &script), "{script}");
        assert!(!succeeds(confinement::command(shell).unwrap(), &script), "{script}");
    }
}
