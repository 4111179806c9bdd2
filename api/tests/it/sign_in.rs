//! Tests signing in, and provides the browser and the authenticator app that the tests use.

mod connectors;
mod creators;
mod factors;
mod faulty_servers;
mod help_desk;
mod invitations;
mod mail;
mod mail_relays;
mod mass_change;
mod oidc;
mod organisation;
mod sessions;
pub(crate) mod smtp;
mod tokens;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::harness::{By, Node, PASSWORD, TestResponse};

type Fields<'a> = &'a [(&'a str, &'a str)];

const ADMIN: Fields<'static> = &[("login", "admin"), ("password", PASSWORD)];

/// Sends a request such as `GET /login`, as a browser would.
async fn browse(node: &Node, call: &str, headers: Fields<'_>, body: String) -> TestResponse {
    let (method, path) = call.split_once(' ').expect("a method and a path");
    let request = By::Stranger
        .request(method, path)
        .here()
        .header("content-type", "application/x-www-form-urlencoded");
    request.headers(headers).body(body).send(node).await
}

async fn visit(node: &Node, path: &str) -> TestResponse {
    browse(node, &format!("GET {path}"), &[], String::new()).await
}

async fn submit(node: &Node, path: &str, fields: Fields<'_>) -> TestResponse {
    browse(node, &format!("POST {path}"), &[], encoded(fields)).await
}

/// Submits the form of a step, with the hidden fields of its page.
async fn answer_step(node: &Node, page: &TestResponse, field: (&str, &str)) -> TestResponse {
    let (ticket, next) = (hidden(page, "ticket"), hidden(page, "next"));
    let challenge = hidden(page, "login_challenge");
    let fields = [field, ("ticket", &ticket), ("next", &next), ("login_challenge", &challenge)];
    submit(node, "/login/step", &fields).await
}

fn encoded(fields: Fields<'_>) -> String {
    let pairs = fields
        .iter()
        .map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
    pairs.collect::<Vec<_>>().join("&")
}

fn between(text: &str, start: &str, end: char) -> String {
    let (_, rest) = text.split_once(start).unwrap_or_else(|| panic!("no {start} in {text}"));
    rest.split(end).next().unwrap_or_default().to_owned()
}

fn hidden(page: &TestResponse, name: &str) -> String {
    between(&page.text(), &format!("name=\"{name}\" value=\""), '"')
}

fn cookie_of(response: &TestResponse) -> String {
    assert_eq!(response.status, 303, "{}", response.text());
    between(response.header("set-cookie"), "", ';')
}

/// Asks for an access token, as the web page does.
async fn renew(node: &Node, cookie: &str) -> TestResponse {
    let body = json!({"AuthInfo": {"type": "refresh"}}).to_string();
    browse(node, "POST /a/frontend/session", &[("cookie", cookie)], body).await
}

async fn is_accepted(node: &Node, token: &str) -> bool {
    let answer = node.rest(token, "GET", "/a/skep/sessions", &Value::Null).await;
    assert!(matches!(answer.status.as_u16(), 200 | 401), "{}", answer.text());
    answer.status == 200
}

/// Returns true if WebDAV accepts `login:password`.
async fn basic_works(node: &Node, credentials: &str) -> bool {
    let basic = format!("Basic {}", STANDARD.encode(credentials));
    let headers = [("authorization", basic.as_str()), ("depth", "0")];
    let answer = browse(node, "PROPFIND /dav/", &headers, String::new()).await;
    assert!(matches!(answer.status.as_u16(), 207 | 401), "{}", answer.text());
    answer.status == 207
}

/// Computes the code that an app will show in `seconds`. Source: RFC 4226, section 5.3.
fn code_in(node: &Node, secret: &str, seconds: u64) -> String {
    let seed = totp_rs::Secret::try_from_base32(secret).expect("the secret is base32");
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, seed.as_bytes());
    let step = (node.clock.micros() / 1_000_000 + seconds) / 30;
    let tag = ring::hmac::sign(&key, &step.to_be_bytes());
    let rest = &tag.as_ref()[usize::from(tag.as_ref()[19] & 15)..];
    let number = u32::from_be_bytes(*rest.first_chunk().expect("four bytes are left"));
    format!("{:06}", (number & 0x7fff_ffff) % 1_000_000)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_forms_trim_the_name_but_not_the_password() {
    let node = Node::start().await;
    let padded = format!("{PASSWORD} ");
    for (path, login, password, status) in [
        ("/login", "admin ", PASSWORD, 303),
        ("/web/login", " Admin\u{a0}", PASSWORD, 303),
        ("/login", "admin", padded.as_str(), 401),
    ] {
        let page = submit(&node, path, &[("login", login), ("password", password)]).await;
        assert_eq!(page.status, status, "{login:?}");
    }
    node.stop().await;
}
