//! Tests that an upload lifts no restriction if its path names other entries by its end.

use std::convert::Infallible;
use std::sync::atomic::Ordering;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::Request;
use ring::digest::{SHA256, digest};
use serde_json::json;
use tokio::sync::oneshot;

use super::{Office, request};
use crate::people_fixtures::text_of;

const SWAP_FOLDER: &str = "MOVE ~/hr ~/people 201\nMKCOL ~/hr 201";

impl Office {
    /// Starts a node on which the folder `hr` and the file `pay.txt` are denied to Bob.
    async fn with_denials() -> Self {
        let office = Self::with(&["common-files/hr/a.txt", "common-files/pay.txt"]).await;
        office.set(&office.bob.id, "deny", "common-files/hr").await;
        office.set(&office.bob.id, "deny", "common-files/pay.txt").await;
        office
    }

    /// Sends a request, but holds back its body from byte `pause_at` until Ana has played `script`.
    async fn interrupt(&self, request: Request<Body>, pause_at: usize, script: &str) -> u16 {
        let (parts, body) = request.into_parts();
        let mut rest = axum::body::to_bytes(body, usize::MAX).await.expect("a body");
        let (release, released) = oneshot::channel::<Bytes>();
        let late = stream::once(async { released.await.expect("the rest is sent") });
        let body = stream::iter([rest.split_to(pause_at)]).chain(late).map(Ok::<_, Infallible>);
        let writes = || self.node.chunks.writes.load(Ordering::Relaxed);
        let before = writes();
        let meanwhile = async {
            self.node.eventually("the upload to begin", async || writes() > before).await;
            self.play(&self.ana, script).await;
            release.send(rest).expect("the upload is waiting");
        };
        let sending = self.node.send(Request::from_parts(parts, Body::from_stream(body)));
        tokio::join!(sending, meanwhile).0.status.as_u16()
    }

    /// Uploads `size` bytes in Ana's name, and plays `script` after the first one.
    pub(crate) async fn put_slowly(&self, url: &str, size: usize, script: &str) -> u16 {
        let url = url.replace('~', "common-files");
        self.interrupt(request(&self.ana.token, "PUT", &url, &"x".repeat(size)), 1, script).await
    }

    /// Opens a resumable upload in Ana's name, and sends its only part. Returns the start of its
    /// URLs, up to the workspace.
    pub(crate) async fn send_parts(&self, path: &str) -> String {
        let wanted = json!({"Path": format!("common-files/{path}"), "Size": 1, "PartBytes": 65536});
        let opened = self.node.call_as(&self.ana, "POST", "/a/skep/uploads", wanted).await;
        let url = format!("/a/skep/uploads/{}/common-files", text_of(&opened["Id"]));
        let chained = digest(&SHA256, &[&[0; 32], digest(&SHA256, b"x").as_ref()].concat());
        let headers = [("x-skep-part", "0"), ("x-skep-digest", &STANDARD.encode(chained))];
        let status = self.call_upload("PUT", &format!("{url}/{path}"), &headers, "x").await;
        assert_eq!(status, 200, "the part is stored");
        url
    }

    pub(crate) async fn call_upload(
        &self,
        method: &str,
        url: &str,
        headers: &[(&'static str, &str)],
        body: &str,
    ) -> u16 {
        let mut request = request(&self.ana.token, method, url, body);
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().expect("a header"));
        }
        self.node.send(request).await.status.as_u16()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_neither_recreates_its_folder_nor_fills_a_namesake() {
    let office = Office::with_denials().await;
    let Office { ana, bob, .. } = &office;
    for size in [2, 100_000] {
        for name in ["a.txt", "new.txt", "new/new.txt"] {
            let url = format!("/a/skep/files/~/hr/{name}");
            assert_eq!(office.put_slowly(&url, size, "MOVE ~/hr ~/people 201").await, 404);
            office.play(ana, "PROPFIND ~/hr 404\nMOVE ~/people ~/hr 201").await;
        }
        assert_eq!(office.put_slowly("/dav/~/hr/new.txt", size, SWAP_FOLDER).await, 409);
        office.play(bob, "GET ~/hr/new.txt 404").await;
        office.play(ana, "DELETE ~/hr 204\nMOVE ~/people ~/hr 201").await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_does_not_take_the_place_of_a_restricted_file_that_was_renamed() {
    let office = Office::with_denials().await;
    for size in [2, 100_000] {
        let status = office.put_slowly("/dav/~/pay.txt", size, "MOVE ~/pay.txt ~/old 201").await;
        assert_eq!(status, 412);
        office.play(&office.ana, "GET ~/pay.txt 404\nMOVE ~/old ~/pay.txt 201").await;
    }
    office.create(&["common-files/noted.txt"]).await;
    office.classify("noted.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    assert_eq!(office.put_slowly("/dav/~/noted.txt", 2, "MOVE ~/noted.txt ~/old 201").await, 412);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_outlasts_other_writes_to_its_path() {
    let office = Office::with_denials().await;
    for (path, script) in [
        ("pay.txt", "PUT ~/pay.txt other 204"),
        ("pay.txt", "PUT ~/part other 201\nMOVE ~/part ~/pay.txt 204"),
        ("open.txt", "PUT ~/open.txt other 201"),
        ("open.txt", "DELETE ~/open.txt 204"),
        ("a/b/c.txt", "MKCOL ~/a 201\nMKCOL ~/a/b 201\nPUT ~/a/b/c.txt other 201"),
    ] {
        let status = office.put_slowly(&format!("/a/skep/files/~/{path}"), 100_000, script).await;
        assert_eq!(status, 204, "{script}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitors_uploads_stay_in_their_folder() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, ana, .. } = &office;
    office.play(ana, "MKCOL ~/hr/in 201\nPUT ~/hr/in/a.txt first 201").await;
    let link = node.create_link(&ana.token, "common-files/hr", &["Download", "Upload"]).await;
    let swap = "MOVE ~/hr/in ~/hr/old 201\nMKCOL ~/hr/in 201";
    let put = || request("", "PUT", &format!("{}/dav/in/a.txt", link.url), "text");
    assert_eq!(office.interrupt(put(), 1, swap).await, 409);
    office.play(ana, "GET ~/hr/in/a.txt 404\nDELETE ~/hr/old 204").await;

    let field = |name| format!("--b\r\nContent-Disposition: form-data; name=\"file\"; {name}");
    let [first, second] = ["filename=\"one\"", "filename=\"two\""].map(field);
    let body = format!("{first}\r\n\r\ntext\r\n{second}\r\n\r\ntext\r\n--b--\r\n");
    let mut form = request("", "POST", &format!("{}/upload/in", link.url), &body);
    let kind = "multipart/form-data; boundary=b".parse().expect("a header");
    form.headers_mut().insert("content-type", kind);
    let (parts, _) = form.into_parts();
    let (start, end) = body.split_at(body.find("two").expect("the second name"));
    let (release, released) = oneshot::channel::<String>();
    let late = stream::once(async { released.await.expect("the rest is sent") });
    let body = stream::iter([start.to_owned()]).chain(late).map(Ok::<_, Infallible>);
    let between_the_files = async {
        let is_stored =
            async || office.dav(ana, "GET", "common-files/hr/in/one", "").await.status == 200;
        node.eventually("the first file", is_stored).await;
        office.play(ana, swap).await;
        release.send(end.to_owned()).expect("the form is waiting");
    };
    let sending = node.send(Request::from_parts(parts, Body::from_stream(body)));
    assert_eq!(tokio::join!(sending, between_the_files).0.status, 404);
    office.play(ana, "GET ~/hr/in/two 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumable_upload_is_tied_to_what_it_found_unless_its_commit_names_other_entries() {
    let office = Office::with_denials().await;
    let commit = async |url: String, headers: &[(&'static str, &str)]| {
        office.call_upload("POST", &url, headers, "").await
    };
    let (first, second) = (office.send_parts("hr/b").await, office.send_parts("hr/c").await);
    office.play(&office.ana, SWAP_FOLDER).await;
    assert_eq!(commit(format!("{first}/hr/b"), &[]).await, 404);
    assert_eq!(commit(format!("{first}/people/b"), &[]).await, 204);
    let namesake = office.id("common-files/hr").await;
    assert_eq!(commit(format!("{second}/hr/c"), &[("x-skep-within", &namesake)]).await, 204);

    office.play(&office.ana, "MKCOL ~/hr/in 201").await;
    let deep = office.send_parts("hr/in/d").await;
    office.play(&office.ana, "MOVE ~/hr/in ~/hr/out 201").await;
    assert_eq!(commit(format!("{deep}/hr/in/d"), &[("x-skep-within", &namesake)]).await, 404);

    let (first, second) = (office.send_parts("pay.txt").await, office.send_parts("pay.txt").await);
    office.play(&office.ana, "MOVE ~/pay.txt ~/old 201").await;
    assert_eq!(commit(format!("{first}/pay.txt"), &[]).await, 412);
    assert_eq!(commit(format!("{first}/other.txt"), &[]).await, 204);
    assert_eq!(commit(format!("{second}/pay.txt"), &[("if-none-match", "*")]).await, 204);
    office.node.stop().await;
}
