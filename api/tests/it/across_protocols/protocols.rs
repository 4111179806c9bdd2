//! The same operations in each protocol. A change returns true if it was acknowledged.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Request;
use http::request::Builder;
use percent_encoding::{CONTROLS, utf8_percent_encode};
use ring::hmac;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::service::paths::instant;

use super::steps::Content;
use super::world::{Account, World};
use crate::harness::{TestResponse, now_micros};
use crate::jobs::end_of;
use crate::people_fixtures::text_of;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Protocol {
    Rest,
    Dav,
    /// The addresses of sync clients, as a library uses them.
    Sync,
    /// Those addresses, as Nextcloud's desktop client uses them.
    Desktop,
    S3,
}

impl Protocol {
    pub(super) const ALL: [Self; 5] = [Self::Rest, Self::Dav, Self::Sync, Self::Desktop, Self::S3];

    pub(super) fn is_webdav(self) -> bool {
        matches!(self, Self::Dav | Self::Sync | Self::Desktop)
    }
}

/// The content of a path that a read asks for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Selector {
    Current,
    Version(String),
    Instant(u64),
}

impl Selector {
    pub(super) fn query(&self) -> String {
        match self {
            Self::Current => String::new(),
            Self::Version(id) => format!("?versionId={id}"),
            Self::Instant(stamp) => format!("?at={}", instant::show(*stamp)),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Transfer {
    Copy,
    Move,
    /// A move that needs a free name.
    Rename,
}

/// One user's program. An operation that its protocol lacks goes through another one.
pub(super) struct Client<'a> {
    pub(super) world: &'a World,
    pub(super) account: Account,
    pub(super) via: Protocol,
    pub(super) agent: &'static str,
}

impl<'a> Client<'a> {
    pub(super) fn new(world: &'a World, account: Account, via: Protocol) -> Self {
        let agent = match via {
            Protocol::Rest => "Mozilla/5.0",
            Protocol::Dav => "curl/8.14.1",
            Protocol::Sync => "python-requests/2.32",
            Protocol::Desktop => "Mozilla/5.0 (Linux) mirall/3.16.7 (Nextcloud)",
            Protocol::S3 => "aws-cli/2.31.0",
        };
        Self { world, account, via, agent }
    }

    /// Returns the contents that a download yields.
    pub(super) async fn read(&self, path: &str, selector: &Selector) -> Vec<Content> {
        let selected = format!("{path}{}", selector.query());
        let answer = match (self.via, selector) {
            (Protocol::Rest, _) => return self.read_by_rest(path, selector).await,
            (Protocol::S3, Selector::Current | Selector::Version(_)) => {
                self.s3("GET", &selected, "").await
            }
            _ => self.dav("GET", &selected, "").await,
        };
        Content::all_in(&answer.text())
    }

    /// Downloads a file directly, in an archive and in a posted selection. Returns what they yield.
    async fn read_by_rest(&self, path: &str, selector: &Selector) -> Vec<Content> {
        let url = format!("/a/skep/files/{path}{}", selector.query());
        let direct = Content::all_in(&self.send(self.request("GET", &url), "").await.text());
        let path = match selector {
            Selector::Version(_) => return direct,
            Selector::Current => path.to_owned(),
            Selector::Instant(stamp) => {
                path.replacen('/', &format!("@{}/", instant::show(*stamp)), 1)
            }
        };
        let archived = Content::all_in(&self.archive(&path).await.text());
        let selected = self.selection(&path).await.unwrap_or_else(|| direct.clone());
        // If only one of them yields the content, that must not pass for a correct read.
        if direct == archived && direct == selected {
            direct
        } else {
            [direct, archived, selected].concat().repeat(2)
        }
    }

    /// Returns what a selection of one name yields, or `None` if its folder gives no ticket.
    async fn selection(&self, path: &str) -> Option<Vec<Content>> {
        let (folder, name) = path.rsplit_once('/')?;
        let wanted = json!({"Path": folder, "Selection": true}).to_string();
        let request = self.request("POST", "/a/skep/content");
        let signed = self.send(request.header("content-type", "application/json"), &wanted).await;
        let ticket = signed.status.is_success().then(|| text_of(&signed.json()["Ticket"]))?;
        let name: String = form_urlencoded::byte_serialize(name.as_bytes()).collect();
        let form = format!("ticket={ticket}&names={name}");
        let request = Request::post("/a/skep/content/selection")
            .header("content-type", "application/x-www-form-urlencoded");
        let answer = self.send(request, &form).await;
        Some(Content::all_in(&answer.text()))
    }

    pub(super) async fn archive(&self, path: &str) -> TestResponse {
        self.send(self.request("GET", &format!("/a/skep/archive?path={path}")), "").await
    }

    /// Creates the folder of a file if it is missing. S3 needs none.
    pub(super) async fn create_parent(&self, path: &str) {
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        if parent.contains('/') && self.via != Protocol::S3 {
            self.dav("MKCOL", parent, "").await;
        }
    }

    pub(super) async fn put(&self, path: &str, text: &str) -> bool {
        let answer = match self.via {
            Protocol::Rest => {
                self.send(self.request("PUT", &format!("/a/skep/files/{path}")), text).await
            }
            Protocol::S3 => self.s3("PUT", path, text).await,
            _ => self.dav("PUT", path, text).await,
        };
        answer.status.is_success()
    }

    pub(super) async fn transfer(&self, kind: Transfer, from: &str, to: &str) -> bool {
        let method = if kind == Transfer::Copy { "COPY" } else { "MOVE" };
        let overwrites = kind != Transfer::Rename;
        let request = match (self.via, kind) {
            (Protocol::Rest, _) => {
                // A job never overwrites.
                if kind == Transfer::Move && self.move_in_batch(from, to).await {
                    return true;
                }
                if kind == Transfer::Copy && self.add_version(from, to).await {
                    return true;
                }
                let wanted = json!({"nodes": [from], "target": to});
                return self.job(&method.to_lowercase(), &wanted).await["Status"] == "Finished";
            }
            (Protocol::S3, Transfer::Copy) => {
                self.presigned("PUT", to, Some(("x-amz-copy-source", &escaped(from))))
            }
            _ => self
                .request(method, &self.dav_url(from))
                .header("destination", escaped(&self.dav_url(to)))
                .header("overwrite", if overwrites { "T" } else { "F" }),
        };
        let answer = self.send(request, "").await;
        answer.status.is_success() && !answer.text().contains("<Error>")
    }

    async fn add_version(&self, from: &str, to: &str) -> bool {
        let pair = json!({"Path": from, "Target": to});
        let answer = self.rest("POST", "/a/skep/merge/version", &pair).await.json();
        let Some(job) = answer["JobUuid"].as_str() else { return false };
        let token = &self.account.person.token;
        job.is_empty() || end_of(&self.world.node, token, job).await["Status"] == "Finished"
    }

    async fn move_in_batch(&self, from: &str, to: &str) -> bool {
        let step = json!({"Type": "MOVE", "Path": from, "Target": to, "Overwrite": true});
        self.rest("POST", "/a/tree/batch", &json!({"Operations": [step]})).await.status.is_success()
    }

    pub(super) async fn delete(&self, path: &str) -> bool {
        let answer = match self.via {
            Protocol::Rest => {
                self.send(self.request("DELETE", &format!("/a/skep/files/{path}")), "").await
            }
            Protocol::S3 => return self.delete_object(path).await,
            _ => self.dav("DELETE", path, "").await,
        };
        answer.status.is_success()
    }

    pub(super) async fn delete_version(&self, path: &str, uuid: &str, version: &str) -> bool {
        if matches!(self.via, Protocol::S3 | Protocol::Sync) {
            return self.delete_object(&format!("{path}?versionId={version}")).await;
        }
        let url = format!("/n/node/{uuid}/versions/{version}");
        self.send(self.request("DELETE", &url), "").await.status.is_success()
    }

    /// S3 also acknowledges the deletion of what the caller cannot see, which must do nothing.
    async fn delete_object(&self, address: &str) -> bool {
        let was_visible = self.s3("HEAD", address, "").await.status.is_success();
        self.s3("DELETE", address, "").await.status.is_success() && was_visible
    }

    /// Creates a bucket unless it exists, deletes what it lists, and returns the deleted keys.
    pub(super) async fn empty_bucket(&self, bucket: &str) -> Vec<String> {
        self.s3("PUT", bucket, "").await;
        let mut deleted = Vec::new();
        for key in elements(&self.s3("GET", bucket, "").await, "Key") {
            if !key.ends_with('/') && self.delete_object(&format!("{bucket}/{key}")).await {
                deleted.push(key);
            }
        }
        deleted
    }

    /// Runs a job, and returns its task or the refusal.
    pub(super) async fn job(&self, name: &str, parameters: &Value) -> Value {
        let wanted = json!({"JsonParameters": parameters.to_string()});
        let begun = self.rest("PUT", &format!("/a/jobs/user/{name}"), &wanted).await;
        if !begun.status.is_success() {
            return begun.json();
        }
        let id = text_of(&begun.json()["JobUuid"]);
        let task = end_of(&self.world.node, &self.account.person.token, &id).await;
        self.world.trace(format_args!("  job {} {}", task["Status"], task["StatusMessage"]));
        task
    }

    pub(super) async fn rest(&self, method: &str, url: &str, body: &Value) -> TestResponse {
        self.send(self.request(method, url), &body.to_string()).await
    }

    pub(super) async fn dav(&self, method: &str, path: &str, body: &str) -> TestResponse {
        self.send(self.request(method, &self.dav_url(path)), body).await
    }

    /// Sends an S3 request. A query in `address` has only sorted parameters that are signed.
    pub(super) async fn s3(&self, method: &str, address: &str, body: &str) -> TestResponse {
        self.send(self.presigned(method, address, None), body).await
    }

    pub(super) fn dav_url(&self, path: &str) -> String {
        match self.via {
            Protocol::Sync | Protocol::Desktop => {
                // Desktops have the home as their top, and scripts use its alias.
                let in_home = path.strip_prefix("personal-files/");
                let path = in_home.filter(|_| self.via == Protocol::Desktop).unwrap_or(path);
                format!("/remote.php/dav/files/{}/{path}", self.account.person.login)
            }
            Protocol::Rest | Protocol::Dav | Protocol::S3 => format!("/dav/{path}"),
        }
    }

    pub(super) fn request(&self, method: &str, url: &str) -> Builder {
        let bearer = format!("Bearer {}", self.account.person.token);
        Request::builder().method(method).uri(escaped(url)).header("authorization", bearer)
    }

    pub(super) fn presigned(
        &self,
        method: &str,
        address: &str,
        header: Option<(&str, &str)>,
    ) -> Builder {
        let address = escaped(address);
        let mut request = Request::builder().method(method);
        let expires = (now_micros() / 1_000_000 + 600).to_string();
        let mut headers = String::new();
        if let Some((name, value)) = header {
            request = request.header(name, value);
            headers = format!("{name}:{value}\n");
        }
        let slash = if address.contains('/') { "" } else { "/" };
        let signed = format!("{method}\n\n\n{expires}\n{headers}/{address}{slash}");
        let signature = form_urlencoded::Serializer::new(String::new())
            .append_pair("AWSAccessKeyId", &self.account.access_key)
            .append_pair("Expires", &expires)
            .append_pair("Signature", &self.signature(&signed))
            .finish();
        let separator = if address.contains('?') { '&' } else { '?' };
        request.uri(format!("/{address}{separator}{signature}"))
    }

    /// Signs a text by Signature Version 2.
    pub(super) fn signature(&self, text: &str) -> String {
        let secret = self.account.secret_key.as_bytes();
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret);
        STANDARD.encode(hmac::sign(&key, text.as_bytes()))
    }

    pub(super) async fn send(&self, request: Builder, body: &str) -> TestResponse {
        let request = request.header("user-agent", self.agent);
        Box::pin(self.world.send(&self.account.person.login, request, body)).await
    }
}

/// Escapes accents, and the space in a name such as `scan (2).txt`, which a recycle bin gives.
pub(super) fn escaped(url: &str) -> String {
    utf8_percent_encode(url, CONTROLS).to_string().replace(' ', "%20")
}

/// Returns the texts of the XML elements with a name, or none if the request was refused.
pub(super) fn elements(answer: &TestResponse, name: &str) -> Vec<String> {
    if !answer.status.is_success() {
        return Vec::new();
    }
    let text = answer.text();
    let document = roxmltree::Document::parse(&text).expect(&text);
    let found = document.descendants().filter(|it| it.tag_name().name() == name);
    found.map(|it| it.text().unwrap_or_default().to_owned()).collect()
}
