//! Tests the web UI: signing in, creating folders, uploading, downloading, deleting and signing
//! out.

use axum::body::Body;
use skep_api::app::AppOptions;

use crate::harness::{By, Node, PASSWORD, TestResponse};

const FORM: &str = "application/x-www-form-urlencoded";

async fn send(
    node: &Node,
    method: &str,
    path: &str,
    cookie: &str,
    kind: &str,
    body: impl Into<Body>,
) -> TestResponse {
    let headers = [("cookie", cookie), ("content-type", kind)];
    By::Stranger.request(method, path).here().headers(&headers).body(body).send(node).await
}

fn proof_of(page: &str) -> String {
    let (_, rest) = page.split_once("name=\"proof\" value=\"").expect("a form with a proof");
    rest.split('"').next().expect("a value").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_signs_in_and_works_with_files() {
    let node = Node::start().await;
    let start = send(&node, "GET", "/", "", FORM, "").await;
    assert!(start.text().contains("type=\"password\""), "{}", start.text());
    let wrong = send(&node, "POST", "/login", "", FORM, "login=admin&password=no").await;
    assert_eq!(wrong.status, 401);
    let password = PASSWORD.replace(' ', "+");
    let signed =
        send(&node, "POST", "/login", "", FORM, format!("login=admin&password={password}")).await;
    assert_eq!(signed.status, 303, "{}", signed.text());
    let cookie = signed.header("set-cookie").split(';').next().expect("a cookie").to_owned();
    assert!(signed.header("set-cookie").contains("HttpOnly; SameSite=Strict"));

    let home = send(&node, "GET", "/", &cookie, FORM, "").await;
    assert!(home.text().contains("/web/browse/common%2Dfiles"), "{}", home.text());
    let proof = proof_of(&home.text());
    let forged =
        send(&node, "POST", "/web/folder/common-files", &cookie, FORM, "name=x&proof=forged").await;
    assert_eq!(forged.status, 403);
    let made = send(
        &node,
        "POST",
        "/web/folder/common-files",
        &cookie,
        FORM,
        format!("name=new+folder&proof={proof}"),
    )
    .await;
    assert_eq!(
        (made.status.as_u16(), made.header("location")),
        (303, "/web/browse/common%2Dfiles"),
        "{}",
        made.text()
    );
    check_uploads(&node, &cookie, &proof).await;
    let listed =
        send(&node, "GET", "/web/browse/common-files/new%20folder", &cookie, FORM, "").await;
    assert!(
        listed.text().contains("up.txt") && !listed.text().contains("cut.txt"),
        "{}",
        listed.text()
    );
    let got =
        send(&node, "GET", "/web/file/common-files/new%20folder/up.txt", &cookie, FORM, "").await;
    assert_eq!(
        (got.text().as_str(), got.header("content-disposition").starts_with("attachment")),
        ("uploaded", true)
    );
    assert!(send(&node, "GET", "/web/nodes", &cookie, FORM, "").await.text().contains("n1"));

    let deleted = send(
        &node,
        "POST",
        "/web/delete/common-files/new%20folder",
        &cookie,
        FORM,
        format!("proof={proof}"),
    )
    .await;
    assert_eq!(deleted.status, 303, "{}", deleted.text());
    let gone = send(&node, "GET", "/web/browse/common-files/new%20folder", &cookie, FORM, "").await;
    assert_eq!(gone.status, 404);
    assert!(gone.text().contains("<p class=\"wrong\""), "{}", gone.text());
    assert_eq!(
        send(&node, "POST", "/web/logout", &cookie, FORM, format!("proof={proof}")).await.status,
        303
    );
    assert_eq!(send(&node, "GET", "/", &cookie, FORM, "").await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_delete_button_deletes_only_the_entry_that_the_page_showed() {
    let node = Node::start().await;
    let login = format!("login=admin&password={}", PASSWORD.replace(' ', "+"));
    let signed = send(&node, "POST", "/login", "", FORM, login).await;
    let cookie = signed.header("set-cookie").split(';').next().expect("a cookie");
    let shown_form = async || {
        let page = send(&node, "GET", "/web/browse/common-files", cookie, FORM, "").await.text();
        let (_, rest) = page.split_once("name=\"entry\" value=\"").expect("a form to delete");
        format!("proof={}&entry={}", proof_of(&page), &rest[..36])
    };
    node.write("common-files/a", "first").await;
    let outdated = shown_form().await;
    node.dav("MOVE", "/dav/common-files/a", &[("destination", "/dav/common-files/b")], "").await;
    node.write("common-files/a", "second").await;
    for (form, status) in [(outdated, 412), (shown_form().await, 303)] {
        let answer = send(&node, "POST", "/web/delete/common-files/a", cookie, FORM, form).await;
        assert_eq!(answer.status, status, "{}", answer.text());
    }
    node.stop().await;
}

/// Uploads `up.txt`, and checks that truncated and oversized forms are rejected.
async fn check_uploads(node: &Node, cookie: &str, proof: &str) {
    let boundary = "multipart/form-data; boundary=B";
    let upload = format!(
        "--B\r\nContent-Disposition: form-data; name=\"proof\"\r\n\r\n{proof}\r\n--B\r\n\
         Content-Disposition: form-data; name=\"file\"; filename=\"up.txt\"\r\n\
         Content-Type: text/plain\r\n\r\nuploaded\r\n--B--\r\n"
    );
    let uploaded = send(
        node,
        "POST",
        "/web/upload/common-files/new%20folder",
        cookie,
        boundary,
        upload.clone(),
    )
    .await;
    assert_eq!(uploaded.status, 303, "{}", uploaded.text());
    let cut = upload.get(..upload.len() - 12).expect("longer").replace("up.txt", "cut.txt");
    assert_eq!(
        send(node, "POST", "/web/upload/common-files/new%20folder", cookie, boundary, cut)
            .await
            .status,
        400,
        "truncated form"
    );
    let long = format!(
        "--B\r\nContent-Disposition: form-data; name=\"proof\"\r\n\r\n{}\r\n--B--\r\n",
        "a".repeat(1_025)
    );
    assert_eq!(
        send(node, "POST", "/web/upload/common-files", cookie, boundary, long).await.status,
        413,
        "oversized proof"
    );
    let endless = format!("--B\r\nContent-Disposition: form-data; name=\"{}", "a".repeat(1 << 20));
    let pieces = endless
        .into_bytes()
        .chunks(10_000)
        .map(|piece| Ok::<_, String>(piece.to_vec()))
        .collect::<Vec<_>>();
    let endless = Body::from_stream(futures_util::stream::iter(pieces));
    assert_eq!(
        send(node, "POST", "/web/upload/common-files", cookie, boundary, endless).await.status,
        400,
        "oversized field header"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_cookie_is_secure_behind_a_tls_proxy() {
    let options = AppOptions {
        public_url: Some("https://files.example.org".to_owned()),
        ..AppOptions::default()
    };
    let node = Node::start_with(options).await;
    let password = PASSWORD.replace(' ', "+");
    let signed =
        send(&node, "POST", "/login", "", FORM, format!("login=admin&password={password}")).await;
    assert!(signed.header("set-cookie").contains("; Secure"), "{:?}", signed.headers);
    node.stop().await;
}
