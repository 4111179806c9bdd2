//! Reads and writes registers and files.
//!
//! Each write has a unique number. The content begins with that number, and its length and all its
//! other bytes are derived from it. A reader can therefore check every byte, even if the download
//! breaks off.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use rand::RngExt;
use rand::rngs::StdRng;
use reqwest::{Method, Response, StatusCode};
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::visit::{Protocol, REQUEST_LIMIT, SeenValue, Visit};
use super::{KeyKind, ROOT, field};
use crate::chaos::history::KeyAction;
use crate::chaos::text;
use crate::content::random_bytes;
use crate::hostile::upload::broken_off;

/// The length of a part of a resumable upload.
const PART_BYTES: usize = 256 << 10;

impl Visit<'_> {
    pub(super) async fn read_file(&self, protocol: Protocol) -> Result<SeenValue, String> {
        let public = format!("/public/{}/download/{}", self.site().link, self.key.name);
        let request = match protocol {
            Protocol::WebDav => self.request("GET", &format!("/dav/{}", self.path())),
            Protocol::Rest => self.client.anonymous(Method::GET, &public),
            Protocol::S3 => self.s3(Method::GET, &self.path(), ""),
        };
        let mut answer = self.send(request).await.map_err(text)?;
        match answer.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(SeenValue::default()),
            other => return Err(format!("{other}: {}", answer.text().await.map_err(text)?)),
        }
        let mut body = Vec::new();
        let end = loop {
            match answer.chunk().await {
                Ok(Some(piece)) => body.extend_from_slice(&piece),
                end => break end,
            }
        };
        let number = body.first_chunk().map(|head| u64::from_be_bytes(*head));
        let is_right = match number.map(|number| self.content(number)) {
            Some(content) if end.is_ok() => content == body,
            Some(content) => content.starts_with(&body),
            None => end.is_err(),
        };
        if !is_right {
            let why = format!("{} served wrong bytes of {}", self.client.base(), self.path());
            self.workload.observed().wrong_bytes = Some(why);
        }
        end.map_err(text)?;
        let etag = answer.headers().get("etag").and_then(|etag| etag.to_str().ok());
        Ok(SeenValue { numbers: number.into_iter().collect(), etag: etag.map(str::to_owned) })
    }

    pub(super) async fn change_register(
        &self,
        seen: &SeenValue,
        protocol: Protocol,
        random: &mut StdRng,
    ) -> Result<(), String> {
        let new = self.workload.fresh_number();
        let request = self.put(protocol, &self.path()).body(self.content(new));
        match (seen.numbers.first(), &seen.etag) {
            (Some(old), Some(etag)) if random.random_bool(0.8) => {
                self.change(KeyAction::Replace(*old, new), request.header("If-Match", etag)).await
            }
            _ => self.change(KeyAction::Write(new), request).await,
        }
    }

    pub(super) async fn change_file(
        &self,
        protocol: Protocol,
        random: &mut StdRng,
    ) -> Result<(), String> {
        let number = self.workload.fresh_number();
        let content = self.content(number);
        let upload = || self.put(protocol, &self.path()).body(content.clone());
        match random.random_range(0..8) {
            // A home that moves leaves its unfinished uploads behind until they expire.
            0 if self.site().owner.root == ROOT => return self.upload_in_parts(number).await,
            // The same bytes are stored twice.
            1 => self.change(KeyAction::Write(number), upload()).await?,
            // An upload breaks off, which must have no effect. Every second one is then repeated.
            choice @ (2 | 3) => {
                let (path, sent) =
                    (format!("/{}", self.path()), random.random_range(0..content.len()));
                let delay = Duration::from_millis(random.random_range(0..10));
                let client = self.site().owner.at(self.client);
                let attempt = broken_off(&client, &path, content.clone(), sent, delay);
                tokio::time::timeout(REQUEST_LIMIT, attempt).await.map_err(text)?;
                if choice == 2 {
                    return Ok(());
                }
            }
            _ => {}
        }
        self.change(KeyAction::Write(number), upload()).await
    }

    /// Makes a resumable upload, and sends each part twice as a client that missed the answer does.
    async fn upload_in_parts(&self, number: u64) -> Result<(), String> {
        let content = self.content(number);
        let wanted = json!({"Path": self.path(), "Size": content.len(), "PartBytes": PART_BYTES});
        let opened = self.send(self.request("POST", "/a/skep/uploads").json(&wanted)).await;
        let id = field(&opened.map_err(text)?.json().await.map_err(text)?, "Id")?;
        let upload = format!("/a/skep/uploads/{id}/{}", self.path());
        self.workload.observed().open_uploads.insert((self.key.site, upload.clone()));
        let mut chain = vec![0; 32];
        for (index, part) in content.chunks(PART_BYTES).enumerate() {
            chain.extend_from_slice(digest(&SHA256, part).as_ref());
            chain = digest(&SHA256, &chain).as_ref().to_vec();
            for _ in 0..2 {
                let request = self.request("PUT", &upload).body(content.slice_ref(part));
                let request = request
                    .header("X-Skep-Part", index)
                    .header("X-Skep-Digest", STANDARD.encode(&chain));
                self.send(request).await.and_then(Response::error_for_status).map_err(text)?;
            }
        }
        self.change(KeyAction::Write(number), self.request("POST", &upload)).await?;
        self.workload.observed().open_uploads.remove(&(self.key.site, upload));
        Ok(())
    }

    /// Returns a content that is stored inline, as copies, as one chunk or as two chunks.
    fn content(&self, number: u64) -> Bytes {
        let spread = usize::try_from(number % 997).expect("it is below a thousand");
        let length = match (self.key.kind, number % 100) {
            (KeyKind::Register, _) => spread,
            (_, 0) => (4 << 20) + 100 * spread,
            (_, class) if class % 2 == 0 => 135_000 + 150 * spread,
            _ => 5_000 + 30 * spread,
        };
        [&number.to_be_bytes()[..], &random_bytes(number, length)].concat().into()
    }
}
