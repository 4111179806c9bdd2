//! An office editor that only answers discovery, and the requests that an editor would send.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::routing::get;
use http::Request;
use http::request::Builder;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::people_fixtures::text_of;

/// It has both kinds of template, an inner zone, and two actions that must be ignored.
pub(crate) const DISCOVERY: &str = r#"<?xml version="1.0"?><wopi-discovery>
<net-zone name="internal-http"><app name="inner">
  <action name="edit" ext="txt" urlsrc="http://inner.example/edit?"/></app></net-zone>
<net-zone name="external-https"><!-- <unclosed> --><app name="all">
  <action name="edit" ext="txt" urlsrc="https://editor.example/browser/1a2b/cool.html?"/>
  <action name="edit" ext="DOCX" urlsrc="https://editor.example/word/edit?&lt;rs=DC_LLCC&amp;&gt;
&lt;dchat=DISABLE_CHAT&amp;&gt;&lt;wopisrc=WOPI_SOURCE&amp;&gt;&amp;"/>
  <action name="view" ext="docx" urlsrc="https://editor.example/word/view?"/>
  <action name="view" ext="pdf" urlsrc="https://editor.example/pdf/view"/>
  <action name="edit" ext="js" urlsrc="javascript:alert(1)"/>
  <action name="edit" ext="odt" urlsrc="https://elsewhere.example/edit?"/>
</app></net-zone></wopi-discovery>"#;

pub(crate) struct StandInEditor {
    address: SocketAddr,
    /// With `None`, it never answers.
    answer: Arc<Mutex<Option<String>>>,
    server: JoinHandle<()>,
}

impl StandInEditor {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let answer = Arc::new(Mutex::new(Some(DISCOVERY.to_owned())));
        let shared = Arc::clone(&answer);
        let discovery = move || {
            let answer = shared.lock().expect("not poisoned").clone();
            async move {
                match answer {
                    Some(text) => text,
                    None => std::future::pending().await,
                }
            }
        };
        let routes = Router::new().route("/hosting/discovery", get(discovery));
        let server =
            tokio::spawn(async move { axum::serve(listener, routes).await.expect("it serves") });
        Self { address, answer, server }
    }

    pub(crate) fn answer_with(&self, text: Option<&str>) {
        *self.answer.lock().expect("not poisoned") = text.map(str::to_owned);
    }

    /// Returns the body of `PUT /a/skep/office`.
    pub(crate) fn settings(&self) -> Value {
        json!({
            "EditorUrl": format!("http://{}/", self.address),
            "Networks": ["192.0.2.0/28"],
            "SkepUrl": "https://skep.example",
        })
    }
}

impl Drop for StandInEditor {
    fn drop(&mut self) {
        self.server.abort();
    }
}

/// One person's open document.
#[derive(Clone)]
pub(crate) struct EditorSession {
    pub(crate) uuid: String,
    pub(crate) token: String,
    /// The address that its requests claim as their peer's. No socket is opened.
    pub(crate) from: &'static str,
}

impl EditorSession {
    /// Reads the answer of `POST /a/skep/office/open`.
    pub(crate) fn of(form: &Value) -> Self {
        Self {
            uuid: text_of(&form["Uuid"]),
            token: text_of(&form["AccessToken"]),
            from: "192.0.2.7",
        }
    }

    /// Begins the request for `INFO`, `GET`, or a value of `X-WOPI-Override`.
    pub(crate) fn request(&self, call: &str, headers: &[(&str, &str)]) -> Builder {
        let Self { uuid, token, from } = self;
        let contents = if matches!(call, "GET" | "PUT") { "/contents" } else { "" };
        let mut request = Request::builder()
            .uri(format!("/_/wopi/files/{uuid}{contents}?access_token={token}&access_token_ttl=0"))
            .extension(SocketAddr::new(from.parse().expect("an address"), 1));
        if !matches!(call, "INFO" | "GET") {
            request = request.method("POST").header("x-wopi-override", call);
        }
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))
    }
}
