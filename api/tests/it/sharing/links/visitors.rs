//! Public links as strangers use them: the page, passwords, counts, uploads and WebDAV.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use skep_api::limits;

use crate::harness::TestResponse;
use crate::people_fixtures::{column, text_of};
use crate::shares::TestShare;
use crate::sharing::{LINK_PASSWORD, Office, PLAN, PLANS, in_days, without_revision};

pub(crate) fn cookie(answer: &TestResponse) -> (&str, &str) {
    ("cookie", answer.header("set-cookie").split(';').next().unwrap_or_default())
}

impl Office {
    pub(crate) async fn unlock(&self, link: &TestShare, password: &str) -> TestResponse {
        let form = [("content-type", "application/x-www-form-urlencoded")];
        let (path, body) = (format!("{}/unlock", link.url), format!("password={password}"));
        self.node.visit("POST", &path, &form, &body).await
    }

    async fn upload(&self, link: &TestShare, name: &str, text: &str) -> TestResponse {
        let field = format!("Content-Disposition: form-data; name=\"file\"; filename=\"{name}\"");
        let body = format!("--b\r\n{field}\r\n\r\n{text}\r\n--b--\r\n");
        let form = [("content-type", "multipart/form-data; boundary=b")];
        self.node.visit("POST", &format!("{}/upload", link.url), &form, &body).await
    }

    async fn list(&self, link: &TestShare) -> String {
        let path = format!("{}/dav/", link.url);
        let answer = self.node.visit("PROPFIND", &path, &[("depth", "1")], "").await;
        assert_eq!(answer.status, 207, "{}", answer.text());
        answer.text()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_page_lists_a_folder_without_script_and_leads_nowhere_else() {
    let office = Office::open().await;
    office.write("personal-files/plans/<script>.html", "<script>").await;
    office.write("personal-files/secret.txt", "secret").await;
    let link = office.link(PLANS, json!({"Description": "<script>"})).await;
    let page = office.stranger("GET", &link, "").await;
    for shown in ["Shared by Ana Keller", "Download all", "16 B", "plan.txt", "&lt;script&gt;.html"]
    {
        assert!(page.text().contains(shown), "{shown}: {}", page.text());
    }
    assert_eq!(page.text().matches("<script").count(), 1, "only the page's own script");
    assert!(page.body.len() < 25_000, "{}", page.text());
    let script =
        STANDARD.encode(digest(&SHA256, include_bytes!("../../../../src/pages/public/script.js")));
    let allowed = format!("script-src 'sha256-{script}';");
    assert!(page.header("content-security-policy").contains(&allowed));
    assert_eq!(page.header("referrer-policy"), "no-referrer");
    assert!(page.header("content-security-policy").starts_with("default-src 'none'"));
    assert!(page.header("set-cookie").contains(&format!("Path={};", link.url)));
    let viewed = office.stranger("GET", &link, "/view/%3Cscript%3E.html").await;
    assert_eq!(viewed.header("content-type"), "text/plain; charset=utf-8");
    for outside in ["/download/../secret.txt", "/dav/%2e%2e%2fsecret.txt"] {
        assert_eq!(office.stranger("GET", &link, outside).await.status, 400);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_chooses_a_layout_and_a_visitor_can_switch() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"ViewTemplateName": "pydio_film_strip"})).await;
    let grid = office.stranger("GET", &link, "").await;
    assert!(grid.text().contains("plan.txt") && !grid.text().contains("<table"));
    let path = format!("{}?layout=list", link.url);
    let switched = office.node.visit("GET", &path, &[cookie(&grid)], "").await;
    let later = office.node.visit("GET", &link.url, &[cookie(&switched)], "").await;
    assert!(switched.text().contains("<table") && later.text().contains("<table"));
    for (template, has_preview) in [("pydio_unique_strip", true), ("pydio_unique_dl", false)] {
        let link = office.link(PLAN, json!({"ViewTemplateName": template})).await;
        let page = office.stranger("GET", &link, "").await.text();
        assert_eq!(page.contains("View in the browser"), has_preview, "{template}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_by_the_script_gets_no_page() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Upload"]})).await;
    let field = "Content-Disposition: form-data; name=\"file\"; filename=\"offer\"";
    let (path, body) =
        (format!("{}/upload", link.url), format!("--b\r\n{field}\r\n\r\nx\r\n--b--"));
    let headers =
        [("content-type", "multipart/form-data; boundary=b"), ("prefer", "return=minimal")];
    assert_eq!(office.node.visit("POST", &path, &headers, &body).await.status, 204);
    assert_eq!(office.send(&office.ana, "GET", &format!("/dav/{PLANS}/offer")).await.text(), "x");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_uploaded_file_keeps_its_name_or_is_refused() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Upload"]})).await;
    let path = format!("{}/upload", link.url);
    let headers =
        [("content-type", "multipart/form-data; boundary=b"), ("prefer", "return=minimal")];
    for (field, sent, stored) in [
        ("encoded-file", "report%5C", Some("report%5C")),
        ("encoded-file", "50%2522", Some("50%2522")),
        ("encoded-file", "a%2Fb", None),
        ("file", "a\\b.txt", Some("a%5Cb.txt")),
        ("file", "say%22hi%22", Some("say%22hi%22")),
        ("file", "report\\", None),
        ("file", "", None),
    ] {
        let head = format!("Content-Disposition: form-data; name=\"{field}\"; filename=\"{sent}\"");
        let body = format!("--b\r\n{head}\r\n\r\nx\r\n--b--");
        let answer = office.node.visit("POST", &path, &headers, &body).await;
        assert_eq!(answer.status, if stored.is_some() { 204 } else { 400 }, "{sent}");
        if let Some(name) = stored {
            let file = office.send(&office.ana, "GET", &format!("/dav/{PLANS}/{name}")).await;
            assert_eq!(file.text(), "x", "{sent}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_does_not_name_the_workspace_of_a_link() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Preview", "Upload"]})).await;
    let field = "Content-Disposition: form-data; name=\"file\"; filename=\"cv\"";
    let body = format!("--b\r\n{field}\r\n\r\nx\r\n--b--");
    let form = [("content-type", "multipart/form-data; boundary=b")];
    for (method, below) in [("POST", "upload/gone"), ("POST", "upload/plan.txt"), ("GET", "dav/x")]
    {
        let answer =
            office.node.visit(method, &format!("{}/{below}", link.url), &form, &body).await;
        let text = answer.text();
        assert!(answer.status.is_client_error(), "{text}");
        assert!(!text.contains("link-") && !text.contains("create it"), "{text}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_closed_link_looks_like_an_unknown_one() {
    let office = Office::open().await;
    office.write("personal-files/gone.txt", "gone").await;
    let closed = [
        office.link(PLAN, json!({"MaxDownloads": 1})).await,
        office.link(PLAN, json!({"AccessEnd": 1_000, "PasswordRequired": true})).await,
        office.link(PLAN, json!({"AccessStart": in_days(1)})).await,
        office.link("personal-files/gone.txt", json!({})).await,
    ];
    assert_eq!(office.stranger("POST", &closed[0], "/download").await.status, 200);
    office.send(&office.ana, "DELETE", "/dav/personal-files/gone.txt").await;
    for below in ["", "/download", "/dav/plan.txt"] {
        let unknown = office.node.visit("GET", &format!("/public/unknown{below}"), &[], "").await;
        assert!(unknown.text().contains("does not exist, has not started yet, or has ended"));
        for link in &closed {
            let answer = office.stranger("GET", link, below).await;
            assert_eq!((answer.status.as_u16(), answer.text()), (404, unknown.text()));
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guessing_link_addresses_is_limited_but_existing_sessions_keep_working() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    let page = office.stranger("GET", &link, "").await;
    for number in 0..limits::LINK_MISSES_PER_ADDRESS {
        let guess = format!("/public/guess{number}");
        assert_eq!(office.node.visit("GET", &guess, &[], "").await.status, 404);
    }
    assert_eq!(office.stranger("GET", &link, "").await.status, 429);
    assert_eq!(office.node.visit("GET", &link.url, &[cookie(&page)], "").await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_another_site_nor_one_dead_link_closes_the_links_of_an_address() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    let image = [("sec-fetch-site", "cross-site"), ("sec-fetch-dest", "image")];
    for number in 0..limits::LINK_MISSES_PER_ADDRESS {
        let guess = format!("/public/guess{number}");
        assert_eq!(office.node.visit("GET", &guess, &image, "").await.status, 404);
        assert_eq!(office.node.visit("GET", "/public/dead", &[], "").await.status, 404);
    }
    assert_eq!(office.node.visit("GET", &link.url, &image, "").await.status, 429);
    assert_eq!(office.node.visit("GET", "/public/dead", &[], "").await.status, 429);
    let click = [("sec-fetch-site", "cross-site"), ("sec-fetch-dest", "document")];
    assert_eq!(office.node.visit("GET", &link.url, &click, "").await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_password_guards_every_path_and_a_new_one_ends_the_sessions() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({"PasswordRequired": true})).await;
    let elsewhere = office.stranger("GET", &office.link(PLAN, json!({})).await, "").await;
    let bearer = format!("Bearer {}", office.ana.token);
    for below in ["", "/download", "/view", "/thumbnail", "/dav/plan.txt"] {
        let others = [cookie(&elsewhere), ("authorization", &bearer)];
        let answer = office.node.visit("GET", &format!("{}{below}", link.url), &others, "").await;
        assert!(answer.status == 401 && !answer.text().contains("plan.txt"), "{below}");
    }
    let (opened, file) =
        (office.unlock(&link, LINK_PASSWORD).await, format!("{}/download", link.url));
    assert_eq!(opened.header("location"), link.url);
    office.call("PUT", "/a/share/link", json!({"ShareLink": link.card})).await;
    assert_eq!(office.node.visit("GET", &file, &[cookie(&opened)], "").await.text(), "the plan");
    let renewed =
        json!({"ShareLink": without_revision(&link.card), "UpdatePassword": "another one"});
    office.call("PUT", "/a/share/link", renewed).await;
    assert_eq!(office.node.visit("GET", &file, &[cookie(&opened)], "").await.status, 401);
    assert_eq!(office.unlock(&link, LINK_PASSWORD).await.status, 401);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guessing_a_password_is_limited() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({"PasswordRequired": true})).await;
    for _ in 0..limits::ATTEMPTS_PER_LOGIN {
        assert_eq!(office.unlock(&link, "guess").await.status, 401);
    }
    assert_eq!(office.unlock(&link, LINK_PASSWORD).await.status, 429);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scanner_that_follows_every_address_uses_no_download() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"MaxDownloads": 1})).await;
    let page = office.stranger("GET", &link, "").await;
    assert!(page.text().contains(&format!("method=\"post\" action=\"{}/download\"", link.url)));
    for below in ["/download", "/browse/plan.txt", "/download/plan.txt", "/view/plan.txt"] {
        for method in ["GET", "HEAD"] {
            let path = format!("{}{below}", link.url);
            let answer = office.node.visit(method, &path, &[cookie(&page)], "").await;
            assert!(answer.status.as_u16() < 400 && !answer.text().contains("the plan"), "{below}");
        }
    }
    assert_eq!(office.downloads(&link).await, "0");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn racing_visitors_get_exactly_the_allowed_downloads_by_any_path() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"MaxDownloads": 7})).await;
    let ways = [
        ("POST", "/download/plan.txt"),
        ("POST", "/view/plan.txt"),
        ("POST", "/download"),
        ("GET", "/dav/plan.txt"),
    ];
    for (number, (method, below)) in ways.iter().enumerate() {
        assert!(office.stranger(method, &link, below).await.text().contains("the plan"), "{below}");
        assert_eq!(office.downloads(&link).await, (number + 1).to_string());
    }
    let racing =
        ways.repeat(3).into_iter().map(|(method, below)| office.stranger(method, &link, below));
    let answers = join_all(racing).await;
    let count = |status: u16| answers.iter().filter(|answer| answer.status == status).count();
    assert_eq!((count(200), count(404)), (3, 9));
    assert_eq!(office.downloads(&link).await, "7");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_download_can_be_resumed_but_opens_no_other_file() {
    let office = Office::open().await;
    office.write("personal-files/plans/other.txt", "other").await;
    let link = office.link(PLANS, json!({"MaxDownloads": 1})).await;
    let page = office.stranger("GET", &link, "").await;
    for (below, range, status) in [
        ("view/plan.txt", "bytes=0-3", 206),
        ("download/plan.txt", "bytes=4-", 206),
        ("download/other.txt", "bytes=0-", 404),
    ] {
        let (path, headers) = (format!("{}/{below}", link.url), [cookie(&page), ("range", range)]);
        assert_eq!(office.node.visit("GET", &path, &headers, "").await.status, status, "{below}");
    }
    assert_eq!(office.downloads(&link).await, "1");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_preview_link_shows_but_does_not_download_or_take_files() {
    let office = Office::open().await;
    let link = office.node.create_link(&office.ana.token, PLANS, &["Preview"]).await;
    assert_eq!(office.stranger("GET", &link, "/view/plan.txt").await.text(), "the plan");
    for below in ["/download", "/download/plan.txt", "/dav/plan.txt"] {
        assert_eq!(office.stranger("GET", &link, below).await.status, 403, "{below}");
    }
    assert_eq!(office.upload(&link, "new.txt", "new").await.status, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drop_box_keeps_every_file_and_shows_none() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Upload"], "QuotaBytes": "100"})).await;
    let sent = office.upload(&link, "plan.txt", "second").await;
    assert_eq!(sent.header("location"), format!("{}?sent=1", link.url), "{}", sent.text());
    let file = format!("{}/dav/plan.txt", link.url);
    assert_eq!(
        office.node.visit("PUT", &file, &[("if-none-match", "*")], "third").await.status,
        201
    );
    for (name, text) in [("plan", "the plan"), ("plan%20(2)", "second"), ("plan%20(3)", "third")] {
        let path = format!("/dav/{PLANS}/{name}.txt");
        assert_eq!(office.send(&office.ana, "GET", &path).await.text(), text);
    }
    let page = office.stranger("GET", &link, "").await.text();
    assert!(page.contains("Upload") && !page.contains(".txt"), "{page}");
    assert_eq!(office.list(&link).await.matches("<D:response>").count(), 1);
    for (method, below, status) in [
        ("GET", "/dav/plan.txt", 404),
        ("GET", "/download", 404),
        ("MKCOL", "/dav/plan.txt", 403),
        ("PUT", "/dav/plan.txt/below", 403),
        ("PUT", "/dav/recycle_bin", 403),
    ] {
        assert_eq!(office.stranger(method, &link, below).await.status, status, "{method} {below}");
    }
    assert_eq!(office.upload(&link, "large", &"x".repeat(100)).await.status, 422);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webdav_lists_below_the_link_and_neither_removes_nor_shows_the_past() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Download", "Upload"]})).await;
    assert_eq!(office.stranger("MKCOL", &link, "/dav/a%20b").await.status, 201);
    let listing = office.list(&link).await;
    for below in ["", "plan.txt", "a%20b/"] {
        assert!(listing.contains(&format!("<D:href>{}/dav/{below}<", link.url)), "{listing}");
    }
    for method in ["DELETE", "MOVE", "COPY", "LOCK", "PROPPATCH"] {
        assert_eq!(office.stranger(method, &link, "/dav/plan.txt").await.status, 405);
    }
    let first = office.stranger("GET", &link, "/dav/plan.txt").await;
    assert_eq!(office.send(&office.ana, "PUT", &format!("/dav/{PLAN}")).await.status, 204);
    let old = format!("/dav/plan.txt?versionId={}", first.header("etag").trim_matches('"'));
    assert_eq!(office.stranger("GET", &link, &old).await.status, 404);
    assert!(office.list(&office.link(PLAN, json!({})).await).await.contains("/dav/plan.txt<"));
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webdav_takes_the_password_with_any_login() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({"PasswordRequired": true})).await;
    let challenge = office.stranger("GET", &link, "/dav/plan.txt").await;
    assert!(challenge.header("www-authenticate").starts_with("Basic realm=\"Link "));
    for (password, status) in [("wrong", 401), (LINK_PASSWORD, 200)] {
        let basic = format!("Basic {}", STANDARD.encode(format!("anyone:{password}")));
        let (path, headers) = (format!("{}/dav/plan.txt", link.url), [("authorization", &*basic)]);
        assert_eq!(office.node.visit("GET", &path, &headers, "").await.status, status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_minisite_token_opens_its_link_and_nothing_else() {
    let office = Office::open().await;
    let (node, link) = (&office.node, office.link(PLANS, json!({"PasswordRequired": true})).await);
    let site = [("x-pydio-minisite", link.card["LinkHash"].as_str().unwrap())];
    assert_eq!(node.visit("POST", "/a/frontend/session", &site, "{}").await.status, 401);
    let body = json!({"AuthInfo": {"type": "credentials", "password": LINK_PASSWORD}}).to_string();
    let token =
        text_of(&node.visit("POST", "/a/frontend/session", &site, &body).await.json()["JWT"]);
    let members = json!({"NodePaths": [format!("{}/*", link.slug)]});
    let listing = node.rest(&token, "POST", "/a/tree/stats", &members).await.json();
    assert_eq!(column(&listing["Nodes"], "/Path"), [format!("{}/plan.txt", link.slug)]);
    for (method, path, status) in [
        ("GET", "/a/tree/stat/common-files", 404),
        ("POST", "/a/auth/token/personal", 403),
        ("POST", "/a/share/resources", 403),
    ] {
        assert_eq!(node.rest(&token, method, path, &Value::Null).await.status, status, "{path}");
    }
    let forged = token.replacen("link.", "link.AAAA", 1);
    assert_eq!(node.rest(&forged, "POST", "/a/tree/stats", &members).await.status, 401);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_namespace_is_not_repeated_for_each_property() {
    let office = Office::open().await;
    let path = format!("{}/dav/", office.link(PLANS, json!({})).await.url);
    let names: String = (0..400).map(|number| format!("<n:a{number}/>")).collect();
    for (length, status) in [(60, 207), (20_000, 400)] {
        let uri = "n".repeat(length);
        let xml = format!("<propfind xmlns='DAV:' xmlns:n='{uri}'><prop>{names}</prop></propfind>");
        let answer = office.node.visit("PROPFIND", &path, &[("depth", "0")], &xml).await;
        assert_eq!(answer.status.as_u16(), status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_path_does_not_make_a_huge_page() {
    let office = Office::open().await;
    let deep = vec!["-".repeat(250); 190].join("/");
    let link = office.link(PLANS, json!({})).await;
    for below in [format!("/browse/{deep}"), format!("/browse/{deep}/file")] {
        let answer = office.stranger("GET", &link, &below).await;
        assert!(answer.body.len() < 25_000 && answer.text().contains("a path has at most"));
    }
    office.close().await;
}
