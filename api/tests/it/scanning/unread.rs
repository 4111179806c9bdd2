//! Only what a real scanner has read is clean, and an upgraded cluster keeps its old scanner.
//!
//! The limits and the files are scaled down, so that 2 MiB stand for Debian's 25 MiB.

use std::io::{Cursor, Write};
use std::os::unix::fs::symlink;
use std::sync::Arc;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;
use skep_api::app::AppOptions;
use skep_metadata::level::Level;
use tempfile::TempDir;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use self::Fate::{Found, Served, Withheld};
use super::clamd::{ALERTS, Clamd, FINDING, MARKER, sound_settings};
use crate::harness::{FakePort, Node};
use crate::people_fixtures::{column, text_of};
use crate::sign_in::smtp::report_skipped;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
const DEBIAN_LIMITS: &str = "MaxFileSize 2M\nMaxScanSize 6M\nStreamMaxLength 2M\nMaxFiles 20\n";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fate {
    Served,
    Found,
    Withheld,
}

/// The fates of a file with the manual's settings, and after an upgrade with Debian's limits.
#[derive(Clone, Copy)]
struct Fates {
    manual: Fate,
    old_pass: Fate,
    old_refuse: Fate,
}

struct Sample {
    name: &'static str,
    bytes: Vec<u8>,
    fates: Fates,
}

/// Returns bytes that cannot be compressed.
fn noise(length: usize) -> Vec<u8> {
    let mut state = length as u64;
    let words = (0..length / 8).map(|_| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()
    });
    Vec::from_iter(words).into_flattened()
}

/// Appends the marker so that it shows in no compressed bytes.
fn marked(bytes: &[u8]) -> Vec<u8> {
    let padding = Vec::from_iter((0..20_000_u32).flat_map(u32::to_le_bytes));
    [bytes, &padding, MARKER.as_bytes()].concat()
}

fn zip(members: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default().compression_level(Some(1));
    for (number, bytes) in members.into_iter().enumerate() {
        archive.start_file(number.to_string(), options).expect("a member");
        archive.write_all(&bytes).expect("it is written");
    }
    archive.finish().expect("an archive").into_inner()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut stream = GzEncoder::new(Vec::new(), Compression::fast());
    stream.write_all(bytes).expect("it is written");
    stream.finish().expect("a stream")
}

/// Returns a zip archive with the marker, whose member's header has these bytes at an offset.
fn patched_zip(offset: usize, patch: &[u8]) -> Vec<u8> {
    let mut archive = zip([marked(b"")]);
    archive[offset..offset + patch.len()].copy_from_slice(patch);
    archive
}

fn samples() -> Vec<Sample> {
    let many = || (0..30_u8).map(|number| vec![number; 100]);
    let border = [noise(700 * KIB), marked(&noise(1_600 * KIB)), noise(8 * KIB)];
    let long_member = zip([marked(&vec![0; 3 * MIB])]);
    let swelling = (1..=5_u8).map(|number| vec![number; 1_800 * KIB]);
    let nested = |depth| (0..depth).fold(marked(b""), |inner, _| zip([inner]));
    let sample = |name, bytes, [manual, old_pass, old_refuse]: [Fate; 3]| Sample {
        name,
        bytes,
        fates: Fates { manual, old_pass, old_refuse },
    };
    let unread = [Withheld, Served, Withheld];
    vec![
        sample("harmless.bin", noise(2_100 * KIB), [Served; 3]),
        sample("harmless.zip", zip([noise(1_100 * KIB), noise(1_000 * KIB)]), [Served; 3]),
        sample("harmless-many.zip", zip(many()), [Served, Served, Withheld]),
        sample("harmless-huge.bin", vec![0; 8 * MIB + 1], [Withheld, Served, Served]),
        sample("stream.gz", gzip(&marked(&noise(2_100 * KIB))), [Found, Served, Withheld]),
        sample("many.zip", zip(many().chain([marked(b"")])), [Found, Served, Withheld]),
        sample("border.zip", zip(border), [Found; 3]),
        sample("long-member.zip.gz", gzip(&long_member), [Found, Served, Served]),
        sample("long-member.zip", long_member, [Found, Served, Served]),
        sample("huge-member.zip", zip([marked(&vec![0; 9 * MIB])]), [Withheld, Served, Served]),
        sample("swelling.zip", zip(swelling.chain([marked(b"")])), unread),
        sample("nested.zip", nested(3), [Found; 3]),
        sample("deep.zip", nested(20), unread),
        sample("zip64.zip", patched_zip(18, &[0xff; 8]), unread),
        sample("lzma.zip", patched_zip(8, &[14]), unread),
        sample("two.bz2", b"BZh91AY&SY, and then BZh91AY&SY".to_vec(), unread),
        sample("stream.zst", b"\x28\xb5\x2f\xfd, and a frame".to_vec(), unread),
    ]
}

/// Uploads and reads all samples, and returns the number of blocked ones.
async fn check_fates(node: &Node, folder: &str, expected: fn(Fates) -> Fate) -> usize {
    node.mkdir(folder).await;
    let mut wrong = Vec::new();
    let mut blocked = 0;
    for Sample { name, bytes, fates } in samples() {
        let url = format!("/dav/{folder}/{name}");
        assert_eq!(node.dav("PUT", &url, &[], bytes).await.status, 201, "{url}");
        let answer = node.dav("GET", &url, &[("range", "bytes=0-0")], "").await;
        let fate = match answer.status.as_u16() {
            206 => Served,
            403 if answer.text().contains(FINDING) => Found,
            403 => Withheld,
            _ => panic!("{name}: {}", answer.text()),
        };
        blocked += usize::from(fate != Served);
        if fate != expected(fates) {
            wrong.push((name, fate, answer.text()));
        }
    }
    assert!(wrong.is_empty(), "{folder}: {wrong:?}");
    blocked
}

async fn listed(node: &Node) -> usize {
    let status = node.scan_status().await;
    column(&status["Findings"], "/Id").len() + column(&status["Unscannable"], "/Id").len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_the_manuals_settings_only_what_was_read_is_served() {
    let Some(clamd) = Clamd::with_limit(MARKER, 8 * MIB).await else { return };
    let node = Node::start().await;
    node.set_scanner(json!({"Enabled": true, "Address": clamd.address, "MaxBytes": 2 * MIB})).await;
    let blocked = check_fates(&node, "common-files/f", |fates| fates.manual).await;
    assert_eq!(listed(&node).await, blocked);
    let status = node.scan_status().await;
    assert_eq!((&status["Weakness"], &status["MaxFileBytes"]), (&json!(""), &json!(8 * MIB - KIB)));
    node.stop().await;
}

/// Returns a node at level 5 with the record that 0.4.0 stored.
async fn start_upgrading(clamd: &Clamd, refuses: bool) -> Node {
    let node = Node::start_at_level(Level::FIVE, AppOptions::default()).await;
    let settings = json!({
        "Enabled": true, "Address": clamd.address, "MaxBytes": 2 * MIB,
        "RefuseUnscannable": refuses, "Force": true
    });
    node.set_scanner(settings).await;
    node
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upgrade_passes_nothing_new_and_blocks_nothing_for_its_size() {
    if std::env::var_os("SKEP_LONG").is_none() {
        return report_skipped("scans in pieces are slow: `cargo xtask test --long`");
    }
    let Some(debian) = Clamd::with_settings(&[ALERTS, DEBIAN_LIMITS].concat()).await else {
        return;
    };
    let Some(raised) = Clamd::with_limit(MARKER, 8 * MIB).await else { return };
    let node = start_upgrading(&debian, true).await;
    let mut blocked = check_fates(&node, "common-files/5", |fates| fates.old_refuse).await;
    node.raise_level().await;
    node.set_scanner(json!({"Enabled": true, "RefuseUnscannable": true})).await;
    blocked += check_fates(&node, "common-files/6", |fates| fates.old_refuse).await;
    assert_eq!(listed(&node).await, blocked);
    assert!(text_of(&node.scan_status().await["Weakness"]).contains("MaxScanSize 2000M"));

    // The status leads to the manual's settings, which judge again what was only partly read.
    node.scan_with(&raised).await;
    assert!(text_of(&node.scan_status().await["Weakness"]).contains("--unscannable refuse"));
    node.set_scanner(json!({"RefuseUnscannable": true})).await;
    assert_eq!(node.scan_status().await["Weakness"], "");
    for name in ["long-member.zip", "harmless-huge.bin"] {
        assert_eq!(node.read(&format!("common-files/6/{name}")).await.err(), Some(403), "{name}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upgraded_cluster_that_lets_files_pass_still_finds_what_pieces_show() {
    if std::env::var_os("SKEP_LONG").is_none() {
        return report_skipped("scans in pieces are slow: `cargo xtask test --long`");
    }
    let Some(debian) = Clamd::with_settings(&[ALERTS, DEBIAN_LIMITS].concat()).await else {
        return;
    };
    let node = start_upgrading(&debian, false).await;
    node.raise_level().await;
    check_fates(&node, "common-files/f", |fates| fates.old_pass).await;

    // Without its alerts, the scanner takes a whole file that it then skips.
    let Some(mute) = Clamd::with_settings("MaxFileSize 2M\n").await else { return };
    node.set_scanner(json!({"Address": mute.address, "Force": true})).await;
    node.write("common-files/large", &["\0".repeat(2 * MIB).as_str(), MARKER].concat()).await;
    assert_eq!(node.read("common-files/large").await.err(), Some(403));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scanner_that_would_skip_files_silently_is_not_enabled() {
    let node = Node::start().await;
    let sizes = "MaxFileSize 2000M\nMaxScanSize 2000M\nStreamMaxLength 2000M\n";
    for (lines, gap) in [
        (format!("{sizes}AlertEncrypted yes\n"), "exceeds its limits"),
        (format!("{sizes}{ALERTS}ScanArchive no\n"), "exceeds its limits"),
        (format!("{sizes}AlertExceedsMax yes\nAlertEncryptedDoc yes\n"), "encrypted"),
        (format!("{sizes}AlertExceedsMax yes\nAlertEncryptedArchive yes\n"), "encrypted"),
        (format!("{ALERTS}{DEBIAN_LIMITS}"), "MaxScanSize is above"),
        (format!("{ALERTS}MaxFileSize 2000M\nMaxScanSize 4000M\n"), "MaxScanSize is above"),
        (format!("{ALERTS}MaxFileSize 0\nMaxScanSize 0\n"), "MaxScanSize is above"),
    ] {
        let Some(clamd) = Clamd::with_settings(&lines).await else { return };
        let settings = json!({"Enabled": true, "Address": clamd.address});
        let answer = node.scanner("PUT", "", settings).await;
        assert!(answer.status == 400 && answer.text().contains(gap), "{lines}: {}", answer.text());
    }
    for (stream, bytes_max) in [("", 2_000 * MIB - KIB), ("StreamMaxLength 25M\n", 25 * MIB)] {
        let Some(clamd) = Clamd::with_settings(&[stream, ALERTS, sizes].concat()).await else {
            return;
        };
        node.scan_with(&clamd).await;
        assert_eq!(node.scan_status().await["MaxFileBytes"], bytes_max);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tested_scanner_that_comes_back_weak_passes_nothing_unless_it_is_forced() {
    let Some(sound) = Clamd::with_settings(&sound_settings(MIB)).await else { return };
    let Some(weak) = Clamd::with_settings(DEBIAN_LIMITS).await else { return };
    let folder = TempDir::new().unwrap();
    let socket = folder.path().join("socket");
    symlink(&sound.socket, &socket).unwrap();
    let port = Arc::new(FakePort::default());
    let node = Node::start_behind(Arc::clone(&port)).await;
    let warns = |words: &str| {
        let warnings = port.outages.warnings(&node.metadata.system_stale());
        warnings.iter().any(|warning| warning.text.contains(words))
    };
    node.set_scanner(json!({"Enabled": true, "Address": socket})).await;
    std::fs::remove_file(&socket).unwrap();
    symlink(&weak.socket, &socket).unwrap();
    node.write("common-files/a", "text").await;
    assert_eq!(node.read("common-files/a").await, Err(503));
    assert!(warns("AlertExceedsMax yes"));

    node.set_scanner(json!({"Force": true})).await;
    assert!(node.read("common-files/a").await.is_ok());
    let worker = node.start_worker();
    node.eventually("the warning", async || warns("can pass unread")).await;
    worker.stop().await;
    node.stop().await;
}
