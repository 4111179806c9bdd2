//! A marker arrives in each of the five ways, and leaves in none.

use std::io::{Cursor, read_to_string};

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use tempfile::TempDir;
use zip::ZipArchive;

use super::clamd::{Clamd, FINDING, MARKER};
use crate::harness::shortcuts::now;
use crate::harness::stand_in_editor::{EditorSession, StandInEditor};
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{Person, column, text_of};
use crate::search::{find, while_indexing};

const FOLDER: &str = "common-files/f";
const NAMES: [&str; 6] =
    ["put.txt", "inline.txt", "joined.txt", "resumed.txt", "copied.txt", "batched.txt"];

struct Scene {
    node: Node,
    admin: Person,
}

impl Scene {
    async fn send(&self, call: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let (method, url) = call.split_once(' ').expect("a method and an address");
        let bearer = format!("Bearer {}", self.admin.token);
        let cookie = format!("skep_session={}", self.admin.token);
        let credential = if url.starts_with("/web/") {
            ("cookie", cookie.as_str())
        } else {
            ("authorization", bearer.as_str())
        };
        let headers = [headers, &[credential]].concat();
        self.node.visit(method, url, &headers, body).await
    }

    async fn succeed(&self, call: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let answer = self.send(call, headers, body).await;
        assert!(answer.status.is_success(), "{call}: {}", answer.text());
        answer
    }

    async fn post(&self, url: &str, body: Value) -> Value {
        self.node.call_as(&self.admin, "POST", url, body).await
    }

    async fn upload_in_all_ways(&self) {
        let long = format!("{} {MARKER}", "x ".repeat(5_000));
        self.node.mkdir(FOLDER).await;
        self.node.write(&format!("{FOLDER}/put.txt"), &long).await;
        self.node.write(&format!("{FOLDER}/inline.txt"), MARKER).await;
        self.node.write(&format!("{FOLDER}/clean.txt"), "harmless").await;

        let key = format!("/io/{FOLDER}/joined.txt");
        let opened = self.succeed(&format!("POST {key}?uploads"), &[], "").await.text();
        let id = opened.split("UploadId>").nth(1).expect("an id").trim_end_matches("</");
        let call = format!("PUT {key}?uploadId={id}&partNumber=1");
        let etag = self.succeed(&call, &[], &long).await.header("etag").to_owned();
        let list = format!(
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>\
             </CompleteMultipartUpload>"
        );
        self.succeed(&format!("POST {key}?uploadId={id}"), &[], &list).await;

        let path = format!("{FOLDER}/resumed.txt");
        let wanted = json!({"Path": path, "Size": long.len(), "PartBytes": 64 << 10});
        let id = text_of(&self.post("/a/skep/uploads", wanted).await["Id"]);
        let chained = [&[0; 32], digest(&SHA256, long.as_bytes()).as_ref()].concat();
        let chained = STANDARD.encode(digest(&SHA256, &chained));
        let headers = [("x-skep-part", "0"), ("x-skep-digest", chained.as_str())];
        self.succeed(&format!("PUT /a/skep/uploads/{id}/{path}"), &headers, &long).await;
        self.succeed(&format!("POST /a/skep/uploads/{id}/{path}"), &[], "").await;

        let source = format!("io/{FOLDER}/put.txt");
        let headers = [("x-amz-copy-source", source.as_str())];
        self.succeed(&format!("PUT /io/{FOLDER}/copied.txt"), &headers, "").await;

        let path = format!("{FOLDER}/batched.txt");
        let put = json!({"Type": "PUT_FILE", "Path": path, "Contents": MARKER});
        self.post("/a/tree/batch", json!({"Operations": [put]})).await;
    }

    /// Returns the answers of all ways to the bytes of a file.
    async fn read_in_all_ways(&self, name: &str, link: &str) -> Vec<(String, TestResponse)> {
        let path = format!("{FOLDER}/{name}");
        let signed =
            self.send("POST /a/skep/content", &[], &json!({"Path": path}).to_string()).await;
        let mut answers = vec![("signing".to_owned(), signed)];
        for url in [
            format!("/dav/{path}"),
            format!("/dav/{path}?at={}", now()),
            format!("/a/skep/files/{path}"),
            format!("/io/{path}"),
            format!("/remote.php/webdav/{path}"),
            format!("/web/file/{path}"),
            format!("{link}/download/{name}"),
            format!("{link}/view/{name}"),
            format!("{link}/view/{name}?as=text"),
            format!("{link}/dav/{name}"),
        ] {
            for range in [&[][..], &[("range", "bytes=1-4")]] {
                let answer = if url.starts_with(link) {
                    self.node.visit("GET", &url, range, "").await
                } else {
                    self.send(&format!("GET {url}"), range, "").await
                };
                answers.push((url.clone(), answer));
            }
        }
        let text = self.send("POST /a/skep/text", &[], &json!({"Path": path}).to_string()).await;
        let source = format!("io/{path}");
        let headers = [("x-amz-copy-source", source.as_str())];
        let copy = self.send("PUT /io/personal-files/copy", &headers, "").await;
        answers.extend([("text".to_owned(), text), ("copy".to_owned(), copy)]);
        answers
    }

    async fn archives(&self, link: &str) -> [TestResponse; 3] {
        let signed = self.post("/a/skep/content", json!({"Path": FOLDER, "Selection": true})).await;
        let form =
            format!("ticket={}&names=clean.txt/{}", text_of(&signed["Ticket"]), NAMES.join("/"));
        [
            self.succeed(&format!("GET /a/skep/archive?path={FOLDER}"), &[], "").await,
            self.node.visit("GET", &format!("{link}/download"), &[], "").await,
            self.node.visit("POST", "/a/skep/content/selection", &[], &form).await,
        ]
    }
}

async fn start() -> Option<(Scene, Clamd)> {
    let clamd = Clamd::finding(MARKER).await?;
    let node = Node::start().await;
    node.scan_with(&clamd).await;
    let admin = node.admin().await;
    Some((Scene { node, admin }, clamd))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_protocol_link_or_archive_hands_out_a_marker() {
    let Some((scene, _clamd)) = start().await else { return };
    scene.upload_in_all_ways().await;
    let link = scene.node.create_link(&scene.admin.token, FOLDER, &["Preview", "Download"]).await;
    for (way, answer) in scene.read_in_all_ways("clean.txt", &link.url).await {
        assert!(answer.status.is_success(), "{way}: {} {}", answer.status, answer.text());
    }
    for name in NAMES {
        for (way, answer) in scene.read_in_all_ways(name, &link.url).await {
            let text = answer.text();
            assert!(answer.status == 403 && text.contains(FINDING), "{name}, {way}: {text}");
        }
        scene.succeed(&format!("HEAD /dav/{FOLDER}/{name}"), &[], "").await;
    }
    for answer in scene.archives(&link.url).await {
        assert!(!answer.text().contains(MARKER) && answer.text().contains("harmless"));
        let mut archive = ZipArchive::new(Cursor::new(&answer.body)).expect("a zip archive");
        for name in NAMES {
            let ending = format!("{name} (left out).txt");
            let note = archive
                .file_names()
                .flatten()
                .find(|it| it.ends_with(&ending))
                .expect(name)
                .into_owned();
            assert!(read_to_string(archive.by_name(&note).unwrap()).unwrap().contains(FINDING));
        }
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_version_thumbnail_or_excerpt_shows_a_marker() {
    let Some((scene, _clamd)) = start().await else { return };
    let Scene { node, admin } = &scene;
    node.write("common-files/old.txt", MARKER).await;
    let version = node.dav("HEAD", "/dav/common-files/old.txt", &[], "").await;
    let then = now();
    node.write("common-files/old.txt", "a cured beekeeper").await;
    for query in
        [format!("at={then}"), format!("versionId={}", version.header("etag").trim_matches('"'))]
    {
        assert_eq!(node.read(&format!("common-files/old.txt?{query}")).await, Err(403), "{query}");
    }

    node.mkdir(FOLDER).await;
    let link = node.create_link(&admin.token, FOLDER, &["Preview", "Download"]).await;
    for (tail, status) in [("", 200), (MARKER, 403)] {
        let mut png = Cursor::new(Vec::new());
        image::RgbImage::new(8, 8).write_to(&mut png, image::ImageFormat::Png).unwrap();
        let bytes = [png.into_inner(), tail.into()].concat();
        node.dav("PUT", "/dav/common-files/f/a.png", &[], bytes).await;
        let id = text_of(&node.stat(&admin.token, "common-files/f/a.png").await["Uuid"]);
        for url in [
            "/a/skep/thumbnail/common-files/f/a.png".to_owned(),
            format!("/io/pydio-thumbstore/{id}-256.jpg"),
            "/index.php/core/preview.png?file=/common-files/f/a.png&x=64&y=64".to_owned(),
        ] {
            assert_eq!(scene.send(&format!("GET {url}"), &[], "").await.status, status, "{url}");
        }
        for below in ["thumbnail/a.png", "view/a.png?as=picture"] {
            let answer = node.visit("GET", &format!("{}/{below}", link.url), &[], "").await;
            assert_eq!(answer.status, status, "{below}");
        }
    }

    node.write("common-files/new.txt", &format!("a beekeeper with {MARKER}")).await;
    let folder = TempDir::new().unwrap();
    while_indexing(node, folder.path(), async {
        let query = json!({"FreeString": "beekeeper"});
        assert_eq!(find(node, &admin.token, query.clone()).await.len(), 2);
        let found = scene.post("/a/search/nodes", json!({"Query": query, "WithPassages": true}));
        let passages = found.await["Passages"].to_string();
        assert!(passages.contains("cured") && !passages.contains(MARKER), "{passages}");
    })
    .await;
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_editor_gets_a_marker_and_a_links_owner_stands_in_for_its_visitors() {
    let Some((scene, _clamd)) = start().await else { return };
    let Scene { node, admin } = &scene;
    let editor = StandInEditor::start().await;
    node.call_as(admin, "PUT", "/a/skep/office", editor.settings()).await;
    node.mkdir(FOLDER).await;
    node.write("common-files/f/a.txt", "harmless").await;
    let opening = json!({"Path": "common-files/f/a.txt"});
    let session = EditorSession::of(&scene.post("/a/skep/office/open", opening.clone()).await);
    let get = async || node.send(session.request("GET", &[]).body(Body::empty()).unwrap()).await;
    assert_eq!(get().await.text(), "harmless");
    node.write("common-files/f/a.txt", MARKER).await;
    assert_eq!(get().await.status, 404);
    let refusal = scene.send("POST /a/skep/office/open", &[], &opening.to_string()).await;
    assert!(refusal.status == 403 && refusal.text().contains(FINDING), "{refusal:?}");

    let link = node.create_link(&admin.token, FOLDER, &["Preview", "Download", "Upload"]).await;
    let dropped = node.visit("PUT", &format!("{}/dav/dropped.txt", link.url), &[], MARKER).await;
    assert!(dropped.status.is_success(), "{dropped:?}");
    assert_eq!(node.read("common-files/f/dropped.txt").await, Err(403));
    assert_eq!(column(&node.scan_status().await["Findings"], "/Author"), ["admin", "admin"]);
    scene.node.stop().await;
}
