//! Tests the calls of Nextcloud's apps, with requests like those of their libraries.

mod history;
pub(super) mod ids;
mod links;
mod twins;

use std::io::Cursor;

use image::{ImageFormat, RgbImage};
use serde_json::{Value, json};

use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{Person, text_of};
use crate::server::everyday_requests::property;

const FILES: &str = "/remote.php/webdav";
const SHARES: &str = "/ocs/v2.php/apps/files_sharing/api/v1/shares";

/// One person's app.
pub(super) struct Phone<'a> {
    pub(super) node: &'a Node,
    pub(super) person: Person,
}

impl<'a> Phone<'a> {
    async fn of(node: &'a Node, login: &str) -> Self {
        Self { node, person: node.person(login).await }
    }

    /// Sends `METHOD URL [DESTINATION]`. `~` stands for the sync folder, `^` for the bin, and `$`
    /// for the versions.
    async fn send(&self, line: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let area = |name: &str| format!("/remote.php/dav/{name}/{}", self.person.login);
        let line = line.replace('~', FILES);
        let line = line.replace('^', &area("trashbin")).replace('$', &area("versions"));
        let words: Vec<&str> = line.split(' ').collect();
        let bearer = format!("Bearer {}", self.person.token);
        let mut all = [headers, &[("authorization", bearer.as_str())]].concat();
        all.extend(words.get(2).map(|to| ("destination", *to)));
        Box::pin(self.node.visit(words[0], words[1], &all, body)).await
    }

    async fn expect(&self, status: u16, line: &str, body: &str) -> TestResponse {
        let answer = self.send(line, &[], body).await;
        assert_eq!(answer.status, status, "{line} {body}: {}", answer.text());
        answer
    }

    async fn property(&self, path: &str, name: &str) -> String {
        property(self.node, &self.person.token, &format!("{FILES}/{path}"), name).await
    }

    /// Returns the text of each element with a name in a listing.
    async fn listed(&self, url: &str, name: &str) -> Vec<String> {
        let text = self.expect(207, &format!("PROPFIND {url}"), "").await.text();
        let document = roxmltree::Document::parse(&text).expect(&text);
        let found = document.descendants().filter(|it| it.tag_name().name() == name);
        found.map(|it| it.text().unwrap_or_default().to_owned()).collect()
    }

    async fn shares(&self, method: &str, rest: &str, body: &str) -> Value {
        let answer = self.expect(200, &format!("{method} {SHARES}{rest}"), body).await;
        answer.json()["ocs"]["data"].take()
    }

    async fn uuid(&self, path: &str) -> String {
        let found = self.expect(200, &format!("GET /a/tree/stat/{path}"), "").await.json();
        text_of(&found["Node"]["Uuid"])
    }
}

/// Returns the body of a SEARCH for a file id.
pub(crate) fn search_for(login: &str, id: &str) -> String {
    format!(
        "<searchrequest xmlns='DAV:' xmlns:oc='http://owncloud.org/ns'><basicsearch>\
         <select><prop><getetag/></prop></select>\
         <from><scope><href>/files/{login}/</href></scope></from>\
         <where><eq><prop><oc:fileid/></prop><literal>{id}</literal></eq></where>\
         </basicsearch></searchrequest>"
    )
}

pub(crate) async fn store_picture(node: &Node, path: &str) {
    let mut png = Cursor::new(Vec::new());
    RgbImage::new(512, 8).write_to(&mut png, ImageFormat::Png).expect("it encodes");
    let stored = node.dav("PUT", &format!("/dav/{path}"), &[], png.into_inner()).await;
    assert!(stored.status.is_success(), "{}", stored.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_have_the_form_that_the_libraries_parse() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    ana.expect(201, "PUT ~/a.png", "x").await;
    let names = "xmlns='DAV:' xmlns:o='http://owncloud.org/ns' xmlns:n='http://nextcloud.org/ns'";
    let set = "<set><prop><o:favorite>1</o:favorite></prop></set>";
    let update = format!("<propertyupdate {names}>{set}</propertyupdate>");
    assert!(ana.expect(207, "PROPPATCH ~/a.png", &update).await.text().contains("<d:prop><oc:"));
    let wanted = "<resourcetype/><o:favorite/><o:permissions/><o:share-types/><n:has-preview/>";
    let question = format!("<propfind {names}><prop>{wanted}</prop></propfind>");
    let listing = ana.expect(207, "PROPFIND ~/", &question).await.text();
    for part in [
        "<d:response><d:href>",
        "<d:propstat><d:prop><d:resourcetype><d:collection/>",
        "<oc:favorite>1</oc:favorite>",
        "<oc:permissions>RGDNVW<",
        "<nc:has-preview>true<",
        "<d:status>HTTP/1.1 200 OK<",
    ] {
        assert!(listing.contains(part), "{part}: {listing}");
    }
    assert!(
        !ana.expect(207, "PROPFIND /dav/personal-files", &question).await.text().contains("<d:")
    );
    assert_eq!(ana.send("GET ~/", &[("accept", "application/zip")], "").await.status, 400);

    let marked = ("ocs-apirequest", "true");
    for (query, headers, part) in [
        ("", vec![marked], "<pollinterval>60<"),
        ("?format=json", vec![marked], "\"resharing\":false"),
        ("", vec![marked, ("accept", "application/json")], "\"versioning\":true"),
        ("", vec![], "\"statuscode\":100,"),
    ] {
        let line = format!("GET /ocs/v1.php/cloud/capabilities{query}");
        assert!(ana.send(&line, &headers, "").await.text().contains(part), "{part}");
    }
    for (call, header, format) in [
        ("GET /ocs/v1.php/cloud/user", marked, "json"),
        ("GET /ocs/v1.php/cloud/user?format=xml", marked, "xml"),
        ("GET /ocs/v2.php/cloud/user", ("accept", "application/xml"), "xml"),
        ("GET /ocs/v2.php/cloud/capabilities", marked, "json"),
        (format!("GET {SHARES}").as_str(), marked, "xml"),
        ("DELETE /ocs/v2.php/core/apppassword", marked, "json"),
    ] {
        let answer = ana.send(call, &[header], "").await;
        assert!(answer.status == 200 && answer.header("content-type").contains(format), "{call}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_creates_its_folders_on_request() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let auto = [("x-nc-webdav-auto-mkcol", "1")];
    ana.expect(409, "PUT ~/Photos/2027/a.jpg", "a").await;
    assert_eq!(ana.send("PUT ~/Photos/2027/a.jpg", &auto, "a").await.status, 201);
    // The second upload finds folders that were missing when it began.
    for (method, below, body) in [("MKCOL", "", ""), ("PUT", "/1", "b"), ("MOVE", "/.file", "")] {
        for name in ["b", "c"] {
            let line =
                format!("{method} /remote.php/dav/uploads/ana/{name}{below} ~/Films/1/{name}");
            let answer = ana.send(&line, &auto, body).await;
            assert_eq!(answer.status, 201, "{line}: {}", answer.text());
        }
    }
    assert_eq!(ana.expect(200, "GET /dav/personal-files/Films/1/c", "").await.text(), "b");
    twins::ban(&node, "MKCOL", "dav:/personal-files/Other").await;
    assert_eq!(ana.send("PUT ~/Other/1/a.jpg", &auto, "a").await.status, 409);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_id_leads_only_its_readers_to_a_file() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    store_picture(&node, "common-files/a.png").await;
    let worker = node.start_worker();
    let id = ana.property("common-files/a.png", "oc:fileid").await;
    let moved = ana.expect(201, "MOVE ~/common-files/a.png ~/b.png", "").await;
    assert_eq!(moved.header("oc-fileid"), ana.property("b.png", "oc:id").await);
    for (phone, finds) in [(&ana, true), (&bob, false)] {
        let search = search_for(&phone.person.login, moved.header("oc-fileid"));
        let found = phone.expect(207, "SEARCH /remote.php/dav", &search).await.text();
        assert_eq!(found.contains("/files/ana/b.png<"), finds, "{found}");
    }
    for (address, width) in [
        (format!("core/preview?fileId={id}&x=64&y=64&a=1"), 256),
        ("core/preview.png?file=%2Fb.png&x=300.0&y=1".to_owned(), 512),
        ("apps/files/api/v1/thumbnail/128/128/b.png".to_owned(), 256),
    ] {
        let line = format!("GET /index.php/{address}");
        let small = image::load_from_memory(&ana.expect(200, &line, "").await.body);
        assert_eq!(small.expect("an image").width(), width);
        bob.expect(404, &line, "").await;
    }
    ana.expect(204, "PUT ~/b.png", "damaged").await;
    ana.expect(404, &format!("GET /index.php/core/preview?fileId={id}"), "").await;

    let opened = node.visit("GET", &format!("/index.php/f/{id}"), &[], "").await;
    assert_eq!(opened.header("location"), format!("/item/{id}"));
    let line = format!("GET /a/skep/path/{id}");
    assert_eq!(ana.expect(200, &line, "").await.json()["Path"], json!("personal-files/b.png"));
    bob.expect(404, &line, "").await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_favourite_is_the_bookmark_of_whoever_sets_it() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    ana.expect(201, "PUT ~/common-files/f", "x").await;
    let grant = json!({"Login": "ana", "Workspace": "common-files", "Permission": "r"});
    node.call_as(&node.admin().await, "PUT", "/a/skep/grant", grant).await;
    let names = "xmlns='DAV:' xmlns:o='http://owncloud.org/ns'";
    let set = async |phone: &Phone<'_>, value: u8| {
        let set = format!("<set><prop><o:favorite>{value}</o:favorite></prop></set>");
        let update = format!("<propertyupdate {names}>{set}</propertyupdate>");
        phone.expect(207, "PROPPATCH ~/common-files/f", &update).await;
    };
    let has = async |phone: &Phone<'_>, path: &str| {
        let question = format!("<propfind {names}><prop><o:favorite/></prop></propfind>");
        let listing = phone.expect(207, &format!("PROPFIND ~/{path}"), &question).await;
        listing.text().contains("<oc:favorite>1<")
    };
    set(&ana, 1).await;
    assert!(!has(&bob, "common-files").await);
    set(&bob, 0).await;
    assert!(has(&ana, "common-files").await && has(&ana, "common-files/f").await);
    let listed = ana.expect(200, "POST /a/user-meta/bookmarks", "{}").await;
    assert!(listed.text().contains("common-files/f"), "{}", listed.text());
    set(&ana, 0).await;
    assert!(!has(&ana, "common-files").await);
    node.stop().await;
}
