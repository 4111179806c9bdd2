//! Tests resumable uploads.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::harness::{Node, PASSWORD, TestResponse};

const PART: usize = 64 << 10;

struct TestUpload<'a> {
    node: &'a Node,
    url: String,
    bytes: Vec<u8>,
}

async fn try_open(node: &Node, size: usize, part_bytes: usize) -> TestResponse {
    let body = json!({"Path": "common-files/new/file", "Size": size, "PartBytes": part_bytes});
    node.dav("POST", "/a/skep/uploads", &[], body.to_string()).await
}

impl<'a> TestUpload<'a> {
    async fn open(node: &'a Node, size: usize) -> Self {
        let opened = try_open(node, size, PART).await.json();
        let id = opened["Id"].as_str().unwrap_or_else(|| panic!("{opened}"));
        let url = format!("/a/skep/uploads/{id}/common-files/new/file");
        Self { node, url, bytes: (0..251).cycle().take(size).collect() }
    }

    async fn send_body(&self, part: usize, body: &[u8]) -> TestResponse {
        let chained =
            self.bytes.chunks(PART).take(part + 1).fold(vec![0; 32], |mut before, part| {
                before.extend(digest(&SHA256, part).as_ref());
                digest(&SHA256, &before).as_ref().to_vec()
            });
        let (part, chained) = (part.to_string(), STANDARD.encode(chained));
        let headers = [("x-skep-part", part.as_str()), ("x-skep-digest", chained.as_str())];
        self.node.dav("PUT", &self.url, &headers, body.to_vec()).await
    }

    async fn send(&self, part: usize) -> TestResponse {
        self.send_body(part, self.bytes.chunks(PART).nth(part).unwrap_or_default()).await
    }

    async fn call(&self, method: &str) -> TestResponse {
        self.node.dav(method, &self.url, &[], "").await
    }

    async fn assert_stored(&self, name: &str) {
        let read = self.node.dav("GET", &format!("/dav/common-files/new/{name}"), &[], "").await;
        assert!(read.body == self.bytes, "{} with {} bytes", read.status, read.body.len());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_give_the_bytes_and_the_hash_of_the_whole_file() {
    let node = Node::start().await;
    for size in [1, PART, PART + 1, 2 * PART, 3 * PART - 1, 4 * PART, 7 * PART + 9, 9 * PART] {
        let upload = TestUpload::open(&node, size).await;
        for part in 0..size.div_ceil(PART) {
            assert_eq!(upload.send(part).await.json()["Parts"], part + 1);
        }
        assert_eq!(upload.call("POST").await.status, 204);
        upload.assert_stored("file").await;
        let hash = skep_placement::chunk::hash(&upload.bytes).map(|byte| format!("{byte:02x}"));
        let stat = node.dav("GET", "/a/tree/stat/common-files/new/file", &[], "").await.text();
        assert!(stat.contains(&hash.concat()), "{size} bytes: {stat}");
    }
    assert_eq!(node.totals().await.uploads_open, 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_and_racing_requests_take_effect_once() {
    let node = Node::start().await;
    let upload = TestUpload::open(&node, 2 * PART).await;
    let (first, second) = tokio::join!(upload.send(0), upload.send(0));
    assert_eq!(first.status.min(second.status), 200);
    assert_eq!(upload.send(0).await.json()["Parts"], 1);
    assert_eq!(upload.send(1).await.status, 200);
    let (first, second) = tokio::join!(upload.call("POST"), upload.call("POST"));
    assert_eq!([first.status, second.status, upload.call("POST").await.status], [204; 3]);
    assert_eq!(upload.call("DELETE").await.status, 404);
    let totals = node.totals().await;
    assert_eq!((totals.versions, totals.chunks), (1, 2));
    upload.assert_stored("file").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_commit_succeeds_after_the_file_has_got_a_newer_version() {
    let node = Node::start().await;
    let upload = TestUpload::open(&node, 1).await;
    upload.send(0).await;
    let first = upload.call("POST").await;
    node.write("common-files/new/file", "newer").await;
    let repeated = upload.call("POST").await;
    assert_eq!(
        (repeated.status, &repeated.headers["etag"]),
        (first.status, &first.headers["etag"])
    );
    let described = node.dav("POST", &upload.url, &[("prefer", "return=representation")], "").await;
    assert_eq!(described.json()["Node"]["Size"], "1", "{}", described.text());
    assert_eq!(node.read("common-files/new/file").await.as_deref(), Ok("newer"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_parts_change_nothing() {
    let node = Node::start().await;
    let mut upload = TestUpload::open(&node, 2 * PART).await;
    assert_eq!(upload.send(1).await.status, 409);
    assert_eq!(upload.send(0).await.status, 200);
    assert_eq!(upload.call("POST").await.status, 409);
    for length in [0, PART - 1, PART, 3 * PART] {
        assert_eq!(upload.send_body(1, &vec![7; length]).await.status, 400, "{length} bytes");
    }
    upload.bytes[0] ^= 1;
    assert_eq!(upload.send(1).await.status, 400, "the file begins differently");
    upload.bytes[0] ^= 1;
    assert_eq!(upload.send(1).await.status, 200);
    assert_eq!(upload.send(2).await.status, 409);
    assert_eq!(upload.call("POST").await.status, 204);
    upload.assert_stored("file").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_commit_keeps_the_parts() {
    let node = Node::start().await;
    let mut upload = TestUpload::open(&node, PART).await;
    upload.send(0).await;
    assert_eq!(node.dav("PUT", "/a/skep/files/common-files/new/file", &[], "x").await.status, 204);
    assert_eq!(node.dav("POST", &upload.url, &[("if-none-match", "*")], "").await.status, 412);
    upload.url += "2";
    assert_eq!(upload.call("POST").await.status, 204);
    upload.assert_stored("file2").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_owner_finds_an_upload() {
    let node = Node::start().await;
    let upload = TestUpload::open(&node, PART).await;
    upload.send(0).await;
    let user = json!({"Password": PASSWORD, "Attributes": {"profile": "admin"}});
    node.dav("PUT", "/a/user/bob", &[], user.to_string()).await;
    let info = json!({"AuthInfo": {"type": "credentials", "login": "bob", "password": PASSWORD}});
    let session = node.rest("none", "POST", "/a/frontend/session", &info).await.json();
    for method in ["GET", "POST", "DELETE"] {
        let bob = session["JWT"].as_str().expect("a token");
        let refused = node.rest(bob, method, &upload.url, &Value::Null).await.text();
        assert!(refused.contains("this upload does not exist"), "{method}: {refused}");
    }
    assert_eq!(node.totals().await.chunks, 1);
    assert_eq!(upload.call("DELETE").await.status, 204);
    assert_eq!(node.totals().await.chunks, 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sizes_and_the_number_of_open_uploads_are_limited() {
    let node = Node::start().await;
    for (size, part) in [(0, PART), (1 << 60, PART), (9, 0), (9, PART + 1), (9, 1 << 30)] {
        assert_eq!(try_open(&node, size, part).await.status, 400, "{size} in parts of {part}");
    }
    for opened in 0..17 {
        assert_eq!(try_open(&node, 9, PART).await.status.is_success(), opened < 16);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_parts_of_another_account_do_not_block_a_folder() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let workspace = crate::access::COMMON;
    let action = json!({"Name": "quota", "Value": (4 * PART).to_string()});
    let quota = json!({"RoleID": "ROOT_GROUP", "WorkspaceID": workspace, "Action": action});
    node.call_as(&admin, "PUT", "/a/acl", quota).await;
    let upload = TestUpload::open(&node, 3 * PART).await;
    assert_eq!([upload.send(0).await.status, upload.send(1).await.status], [200; 2]);
    assert_eq!(try_open(&node, 3 * PART, PART).await.status, 422);
    let other = json!({"Path": "common-files/other", "Size": 3 * PART, "PartBytes": PART});
    assert_eq!(node.status_as(&bob, "POST", "/a/skep/uploads", other).await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_uploads_do_not_exceed_the_quota_together() {
    let node = Node::start().await;
    let quota = json!({"Attributes": {"skep:quota_bytes": (4 * PART).to_string()}});
    assert_eq!(node.dav("PUT", "/a/user/admin", &[], quota.to_string()).await.status, 200);
    let open = async |name: &str| {
        let body =
            json!({"Path": format!("personal-files/{name}"), "Size": 3 * PART, "PartBytes": PART});
        let opened = node.dav("POST", "/a/skep/uploads", &[], body.to_string()).await.json();
        let url = format!("/a/skep/uploads/{}/personal-files/{name}", opened["Id"].as_str()?);
        Some(TestUpload { node: &node, url, bytes: vec![7; 3 * PART] })
    };
    let (first, second) = (open("a").await.unwrap(), open("b").await.unwrap());
    for (upload, part) in [(&first, 0), (&second, 0), (&first, 1), (&first, 2)] {
        assert_eq!(upload.send(part).await.status, 200);
    }
    let refused = second.send(1).await;
    assert!(refused.text().contains("other unfinished uploads"), "{}", refused.text());
    assert!(open("c").await.is_none());
    assert_eq!(first.call("DELETE").await.status, 204);
    assert_eq!([second.send(1).await.status, second.send(2).await.status], [200; 2]);
    assert_eq!(second.call("POST").await.status, 204);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_condition_of_the_opening_request_binds_the_commit() {
    let (node, path) = (Node::start().await, "common-files/new/file");
    let body = json!({"Path": path, "Size": 1, "PartBytes": PART}).to_string();
    let mut etag = "*".to_owned();
    for header in ["if-none-match", "if-match"] {
        let opened = node.dav("POST", "/a/skep/uploads", &[(header, &etag)], body.clone()).await;
        let url = format!("/a/skep/uploads/{}/{path}", opened.json()["Id"].as_str().unwrap());
        let upload = TestUpload { node: &node, url, bytes: vec![7] };
        upload.send(0).await;
        node.dav("PUT", &format!("/a/skep/files/{path}"), &[], "newer").await;
        assert_eq!(upload.call("POST").await.status, 412, "{header}");
        let forced = node.dav("POST", &upload.url, &[("if-match", "*")], "").await;
        upload.assert_stored("file").await;
        forced.header("etag").clone_into(&mut etag);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_opening_request_refuses_the_conditions_that_it_would_forget() {
    let node = Node::start().await;
    node.write("common-files/file", "old").await;
    let body = json!({"Path": "common-files/file", "Size": 1, "PartBytes": PART}).to_string();
    for header in [
        ("if-match", "*"),
        ("if-none-match", "\"other\""),
        ("if-unmodified-since", "Fri, 01 Jan 2100 00:00:00 GMT"),
        ("x-skep-fence", "1"),
    ] {
        let opened = node.dav("POST", "/a/skep/uploads", &[header], body.clone()).await;
        assert_eq!(opened.status, 400, "{header:?}: {}", opened.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_commits_of_one_account_ask_the_devices_one_at_a_time() {
    let node = Node::start().await;
    let upload = TestUpload::open(&node, 1).await;
    upload.send(0).await;
    node.chunks.held.send_replace(true);
    let commit = || node.dav("POST", &upload.url, &[("if-match", "\"other\"")], "");
    let (first, second, checking) = tokio::join!(commit(), commit(), async {
        node.eventually("a check", async || node.chunks.held.receiver_count() > 0).await;
        // These requests take longer than the other commit needs to reach its check.
        for _ in 0..20 {
            upload.call("GET").await;
        }
        let checking = node.chunks.held.receiver_count();
        node.chunks.held.send_replace(false);
        checking
    });
    assert_eq!((checking, first.status.as_u16(), second.status.as_u16()), (1, 412, 412));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_can_be_repeated_after_a_rename() {
    let node = Node::start().await;
    let upload = TestUpload::open(&node, 1).await;
    upload.send(0).await;
    let first = upload.call("POST").await;
    let onto = [("destination", "/dav/common-files/new/other")];
    assert_eq!(node.dav("MOVE", "/dav/common-files/new/file", &onto, "").await.status, 201);
    let again = upload.call("POST").await;
    assert_eq!((again.status.as_u16(), again.header("etag")), (204, first.header("etag")));
    node.stop().await;
}
