//! One client's read and change of one key, and the recording of their results in the history.
//!
//! A refused change is left out of the history. If it has an effect anyway, a later read shows a
//! number that nobody wrote, and the history is not linearizable.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use serde_json::json;

use super::site::KeySite;
use super::{GUARDED, KeyKind, Workload, WorkloadKey};
use crate::chaos::history::{KeyAction, KeyOperation};
use crate::chaos::text;
use crate::client::{Client, Outcome, outcome};

/// The time after which a client gives up, and the outcome of its request is unknown.
pub(super) const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// A key with this many unknown outcomes is only read, because each one doubles the work of the
/// linearizability check.
const UNKNOWN_MAX: usize = 5;
/// The size at which a set stops growing.
const MEMBERS_MAX: usize = 8;
const MEMBER_PREFIX: &str = "member-";
/// The probability that a change follows a read.
const CHANGE_PROBABILITY: f64 = 0.4;
const S3_PROBABILITY: f64 = 0.25;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    WebDav,
    /// The REST API, and a public link for downloads.
    Rest,
    S3,
}

/// The result of a read.
#[derive(Debug, Default)]
pub(super) struct SeenValue {
    pub(super) numbers: Vec<u64>,
    pub(super) etag: Option<String>,
}

pub(super) struct Visit<'a> {
    pub(super) workload: &'a Workload,
    pub(super) key: &'a WorkloadKey,
    pub(super) node: usize,
    pub(super) client: &'a Client,
}

impl Visit<'_> {
    pub(super) async fn read_and_change(&self, random: &mut StdRng) -> Result<(), String> {
        let [reading, changing] = [0.1, 0.5]
            .map(|share| if random.random_bool(share) { Protocol::Rest } else { Protocol::WebDav });
        // S3 has ETags of its own, so it either does both or neither.
        let [reading, changing] = if random.random_bool(S3_PROBABILITY) {
            [Protocol::S3; 2]
        } else {
            [reading, changing]
        };
        let seen = self.read(reading).await?;
        let is_wanted = seen.numbers.is_empty() || random.random_bool(CHANGE_PROBABILITY);
        if !is_wanted || self.key.unknown() >= UNKNOWN_MAX {
            return Ok(());
        }
        match self.key.kind {
            KeyKind::Register => self.change_register(&seen, changing, random).await,
            KeyKind::File => self.change_file(changing, random).await,
            KeyKind::Set => self.change_set(&seen.numbers, changing, random).await,
            KeyKind::List => self.append(seen.numbers.len()).await,
            KeyKind::Grant => self.toggle_grant(&seen.numbers).await,
        }
    }

    pub(super) async fn read(&self, protocol: Protocol) -> Result<SeenValue, String> {
        let called = self.workload.now();
        let plain = |numbers| SeenValue { numbers, etag: None };
        let seen = match self.key.kind {
            KeyKind::Register | KeyKind::File => self.read_file(protocol).await?,
            KeyKind::Set => plain(self.read_set(protocol).await?),
            KeyKind::List => plain(self.read_list().await?),
            KeyKind::Grant => plain(self.read_grant(protocol).await?),
        };
        self.record(called, KeyAction::Read(seen.numbers.clone()), Outcome::Acknowledged)?;
        Ok(seen)
    }

    async fn read_set(&self, protocol: Protocol) -> Result<Vec<u64>, String> {
        let request = match protocol {
            Protocol::WebDav => {
                self.request("PROPFIND", &format!("/dav/{}", self.path())).header("Depth", "1")
            }
            Protocol::S3 => self.s3_listing(),
            Protocol::Rest => self
                .request("POST", "/a/tree/stats")
                .json(&json!({"NodePaths": [format!("{}/*", self.path())]})),
        };
        let answer = self.send(request).await.and_then(Response::error_for_status).map_err(text)?;
        let listing = answer.text().await.map_err(text)?;
        let number =
            |rest: &str| rest.split(|next: char| !next.is_ascii_digit()).next()?.parse().ok();
        let members: BTreeSet<u64> =
            listing.split(MEMBER_PREFIX).skip(1).filter_map(number).collect();
        Ok(members.into_iter().collect())
    }

    async fn change_set(
        &self,
        members: &[u64],
        protocol: Protocol,
        random: &mut StdRng,
    ) -> Result<(), String> {
        let path = |number: u64| format!("{}/{MEMBER_PREFIX}{number}", self.path());
        let dav = |method, number| self.request(method, &format!("/dav/{}", path(number)));
        let new = self.workload.fresh_number();
        let (action, request) = match members.choose(random).copied() {
            Some(old) if random.random() => {
                let target = format!("{}/dav/{}", self.client.base(), path(new));
                (KeyAction::Replace(old, new), dav("MOVE", old).header("Destination", target))
            }
            Some(old) if members.len() >= MEMBERS_MAX => {
                (KeyAction::Remove(old), dav("DELETE", old))
            }
            _ if protocol == Protocol::WebDav => (KeyAction::Insert(new), dav("MKCOL", new)),
            _ => (KeyAction::Insert(new), self.put(protocol, &path(new)).body("a member")),
        };
        self.change(action, request).await
    }

    /// Returns the number 1 if the guest may read, and no number otherwise.
    async fn read_grant(&self, protocol: Protocol) -> Result<Vec<u64>, String> {
        let route = if protocol == Protocol::WebDav { "/dav" } else { "/a/tree/stat" };
        let request = self.client.anonymous(Method::GET, &format!("{route}/{GUARDED}"));
        let answer = self.send(request.bearer_auth(&self.workload.guest_token)).await;
        match answer.map_err(text)?.status() {
            StatusCode::OK => Ok(vec![1]),
            StatusCode::NOT_FOUND | StatusCode::FORBIDDEN => Ok(Vec::new()),
            other => Err(other.to_string()),
        }
    }

    async fn toggle_grant(&self, seen: &[u64]) -> Result<(), String> {
        let (action, permission) =
            if seen.is_empty() { (KeyAction::Write(1), "r") } else { (KeyAction::Clear, "") };
        let guest = &self.workload.guest;
        let grant = json!({"Login": guest, "Workspace": "guarded", "Permission": permission});
        self.change(action, self.request("PUT", "/a/skep/grant").json(&grant)).await
    }

    pub(super) fn site(&self) -> &KeySite {
        &self.workload.sites[self.key.site]
    }

    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.site().folder, self.key.name)
    }

    pub(super) fn request(&self, method: &str, path: &str) -> RequestBuilder {
        let method = Method::from_bytes(method.as_bytes()).expect("the methods are constants");
        self.client.anonymous(method, path).bearer_auth(&self.site().owner.token)
    }

    pub(super) fn put(&self, protocol: Protocol, path: &str) -> RequestBuilder {
        match protocol {
            Protocol::WebDav => self.request("PUT", &format!("/dav/{path}")),
            Protocol::Rest => self.request("PUT", &format!("/a/skep/files/{path}")),
            Protocol::S3 => self.s3(Method::PUT, path, ""),
        }
    }

    pub(super) async fn send(&self, request: RequestBuilder) -> reqwest::Result<Response> {
        let answer = request.timeout(REQUEST_LIMIT).send().await;
        if answer.as_ref().is_ok_and(|it| it.status() == StatusCode::INSUFFICIENT_STORAGE) {
            self.workload.observed().has_lacked_room = true;
        }
        if answer.as_ref().is_err_and(reqwest::Error::is_connect) {
            self.workload.observed().unreachable_nodes.insert(self.node);
        }
        answer
    }

    /// Sends a change and records its outcome.
    pub(super) async fn change(
        &self,
        action: KeyAction,
        request: RequestBuilder,
    ) -> Result<(), String> {
        let called = self.workload.now();
        match (action, outcome(self.send(request).await).await) {
            (
                KeyAction::Replace(old, _) | KeyAction::Remove(old),
                Outcome::Refused(StatusCode::PRECONDITION_FAILED | StatusCode::NOT_FOUND, _),
            ) => self.record(called, KeyAction::Lacks(old), Outcome::Acknowledged),
            (action, outcome) => self.record(called, action, outcome),
        }
    }

    /// Adds an operation to the history unless it was refused. Succeeds if it was acknowledged.
    pub(super) fn record(
        &self,
        called: i64,
        action: KeyAction,
        outcome: Outcome,
    ) -> Result<(), String> {
        let result = match outcome {
            Outcome::Acknowledged => Ok(()),
            Outcome::Unknown(why) => Err(why),
            Outcome::Refused(_, why) => return Err(why),
        };
        let returned = result.is_ok().then(|| self.workload.now());
        self.key.history().push(KeyOperation { node: self.node, called, returned, action });
        result
    }
}
