//! Writes marker texts through every protocol, and looks for them in files.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::Method;
use ring::digest::{SHA256, digest};
use serde_json::json;
use skep_chaos_tests::client::Client;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT};
use crate::resumable::accepted;
use crate::working_day::chat::ChatClient;

// No two markers share four letters in a row, so compression leaves the first of each as it is.
const NAME: &str = "qzvkxwjhfb";
const INLINE: &str = "jxqpwvzmgk";
const COPIED: &str = "wkfzqjbxvh";
const CODED: &str = "zhgvjqkpxw";
const UPLOADED: &str = "xbwjzfqhkv";
const TAG: &str = "vqjhzxgwpk";
const CHAT: &str = "kpzwxqvfjg";
const LOGIN: &str = "gwxjkzhqbv";
const AUDITED: &str = "fvzqgkxjwb";
const DATASOURCE: &str = "hjwqvbzkgx";
const ALL: [&str; 10] =
    [NAME, INLINE, COPIED, CODED, UPLOADED, TAG, CHAT, LOGIN, AUDITED, DATASOURCE];

/// The lines `FILE:MARKER` of a search.
#[derive(Debug)]
pub(super) struct FoundMarkers(BTreeSet<String>);

impl FoundMarkers {
    /// Searches all files below the folders, also for the hexadecimal form that RocksDB logs.
    pub(super) fn below(folders: &[PathBuf]) -> Self {
        assert!(folders.iter().all(|folder| folder.is_dir()), "{folders:?}");
        let mut grep = Command::new("grep");
        grep.env("LC_ALL", "C").arg("-rzaoF");
        for marker in ALL {
            let hexadecimal: String = marker.bytes().map(|byte| format!("{byte:02X}")).collect();
            grep.args(["-e", marker, "-e", &hexadecimal]);
        }
        let found = String::from_utf8(grep.args(folders).output().unwrap().stdout).unwrap();
        Self(found.split_terminator('\0').map(str::to_owned).collect())
    }

    pub(super) fn assert_none(&self) {
        assert!(self.0.is_empty(), "{self:#?}");
    }

    /// Asserts that every marker was found, and that each of `places` is part of a path with one.
    pub(super) fn assert_all(&self, places: &[&str]) {
        for part in ALL.iter().chain(places) {
            assert!(self.0.iter().any(|line| line.contains(part)), "no {part} in {self:#?}");
        }
    }
}

fn text(marker: &str, lines: usize) -> String {
    format!("{marker}\n").repeat(lines)
}

pub(super) async fn write_all(site: &BackupSite) {
    let client = site.cluster.client(site.first);
    write_files(&client).await;
    site.run(&format!("user create {LOGIN} --password-file password"));
    site.run(&format!("datasource create {DATASOURCE}"));
    let tags = json!({"Metadatas": [{"Namespace": "colour", "JsonMeta": json!(TAG).to_string()}]});
    let path = format!("/a/meta/set/common-files/{NAME}.txt");
    accepted(client.request(Method::POST, &path).json(&tags).header("user-agent", AUDITED)).await;

    client.make_folder("/common-files/room").await;
    let room = json!({"Room": {"Label": "room", "RootNodes": [{"Path": "common-files/room"}]}});
    let cell = accepted(client.request(Method::PUT, "/a/share/cell").json(&room)).await;
    let token = client.token().await.unwrap();
    let mut chat = ChatClient::from_start(&token, cell["Uuid"].as_str().unwrap());
    chat.join(&client).await;
    chat.post(CHAT).await;
    chat.hear(CHAT, &client).await;
}

/// Writes a file whose name and content pass through the log.
pub(super) async fn write_inline(client: &Client) {
    let put = client.request(Method::PUT, &format!("/dav/common-files/{NAME}.txt"));
    accepted(put.body(text(INLINE, 1))).await;
}

/// Writes through WebDAV, the sync clients' front end, S3 and the page's uploads.
pub(super) async fn write_files(client: &Client) {
    let put = |path: &str| client.request(Method::PUT, path);
    write_inline(client).await;
    accepted(put("/remote.php/webdav/common-files/copied").body(text(COPIED, 2_000))).await;
    let token = client.token().await.unwrap();
    accepted(client.s3(&token, Method::PUT, "common-files/coded", "").body(text(CODED, 40_000)))
        .await;

    // This upload stays unfinished.
    let part = text(UPLOADED, 3_000);
    let file = json!({"Path": "common-files/open", "Size": part.len(), "PartBytes": 1 << 20});
    let opened = accepted(client.request(Method::POST, "/a/skep/uploads").json(&file)).await;
    let path = format!("/a/skep/uploads/{}/common-files/open", opened["Id"].as_str().unwrap());
    let chained = [[0; 32].as_slice(), digest(&SHA256, part.as_bytes()).as_ref()].concat();
    let chained = STANDARD.encode(digest(&SHA256, &chained));
    accepted(put(&path).header("x-skep-digest", chained).header("x-skep-part", 0).body(part)).await;
}

/// Reads the files, and finds one by its text, which builds the search indexes.
pub(super) async fn read_back(client: &Client) {
    for (name, expected) in [("copied", text(COPIED, 2_000)), ("coded", text(CODED, 40_000))] {
        let path = format!("/common-files/{name}");
        let bytes = wait_for(&path, LIMIT, async || client.get(&path).await).await;
        assert!(bytes.unwrap() == expected, "{name} differs");
    }
    let query = json!({"Query": {"Content": INLINE}, "WithPassages": true});
    wait_for("the text to be found", LIMIT, async || {
        let found = accepted(client.request(Method::POST, "/a/search/nodes").json(&query)).await;
        if found["Passages"][0][1] == INLINE { Ok(()) } else { Err(found.to_string()) }
    })
    .await;
}
