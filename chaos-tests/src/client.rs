//! An ordinary WebDAV and REST client that uses HTTP and a password.

mod s3;

use std::time::Duration;

use bytes::Bytes;
use reqwest::{Method, StatusCode};

/// Slightly more than the time for which a node caches its metrics response.
const METRICS_SHARED: Duration = Duration::from_millis(250);

/// The outcome of a mutating request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request succeeded.
    Acknowledged,
    /// The request was rejected and is guaranteed to have had no effect.
    Refused(StatusCode, String),
    /// The response was missing or inconclusive, so the request may have taken effect.
    Unknown(String),
}

/// A client of one node.
#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    base: String,
    login: String,
    password: String,
}

impl Client {
    /// Creates a client that signs in with a password.
    ///
    /// # Panics
    /// If the HTTP client cannot be built.
    pub fn new(base: &str, login: &str, password: &str) -> Self {
        let http = crate::https::plain_client()
            .timeout(Duration::from_secs(120))
            .connect_timeout(Duration::from_secs(2))
            .build()
            .expect("a client without TLS needs nothing of the machine");
        Self { http, base: base.to_owned(), login: login.to_owned(), password: password.to_owned() }
    }

    /// Returns a client for the same node with different credentials.
    #[must_use]
    pub fn signed_in_as(&self, login: &str, password: &str) -> Self {
        Self { login: login.to_owned(), password: password.to_owned(), ..self.clone() }
    }

    /// Returns the node's base URL.
    pub fn base(&self) -> &str {
        &self.base
    }

    /// Builds a request with Basic authentication.
    pub fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http
            .request(method, format!("{}{path}", self.base))
            .basic_auth(&self.login, Some(&self.password))
    }

    /// Builds a request without credentials.
    pub fn anonymous(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, format!("{}{path}", self.base))
    }

    /// Stores a file at a WebDAV path (`/common-files/…`).
    pub async fn put(&self, path: &str, bytes: Bytes) -> Outcome {
        outcome(self.request(Method::PUT, &format!("/dav{path}")).body(bytes).send().await).await
    }

    /// Adds 200 KB to the log of the common files with one request.
    pub async fn pad_log(&self) -> Outcome {
        let put = |file| {
            let path = format!("common-files/padding-{file}");
            serde_json::json!({"Type": "PUT_FILE", "Path": path, "Contents": "x".repeat(4_000)})
        };
        let batch = serde_json::json!({"Operations": (0..50).map(put).collect::<Vec<_>>()});
        outcome(self.request(Method::POST, "/a/tree/batch").json(&batch).send().await).await
    }

    /// Creates a folder.
    pub async fn make_folder(&self, path: &str) -> Outcome {
        let method = Method::from_bytes(b"MKCOL").expect("a method");
        outcome(self.request(method, &format!("/dav{path}")).send().await).await
    }

    /// Deletes a file or folder.
    pub async fn delete(&self, path: &str) -> Outcome {
        outcome(self.request(Method::DELETE, &format!("/dav{path}")).send().await).await
    }

    /// Reads a whole file. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// Fails unless the response is a complete 200 or a 404.
    pub async fn get(&self, path: &str) -> Result<Option<Bytes>, String> {
        let answer = self
            .request(Method::GET, &format!("/dav{path}"))
            .send()
            .await
            .map_err(|error| format!("{error:?}"))?;
        match answer.status() {
            StatusCode::OK => answer.bytes().await.map(Some).map_err(|error| format!("{error:?}")),
            StatusCode::NOT_FOUND => Ok(None),
            other => Err(format!("{other}: {}", answer.text().await.unwrap_or_default())),
        }
    }

    /// Reads an inclusive byte range of a file.
    ///
    /// # Errors
    /// Fails unless the response is a complete 206.
    pub async fn get_range(&self, path: &str, first: u64, last: u64) -> Result<Bytes, String> {
        let request = self
            .request(Method::GET, &format!("/dav{path}"))
            .header("Range", format!("bytes={first}-{last}"));
        let answer = request.send().await.map_err(|error| error.to_string())?;
        match answer.status() {
            StatusCode::PARTIAL_CONTENT => answer.bytes().await.map_err(|error| error.to_string()),
            other => Err(format!("{other}: {}", answer.text().await.unwrap_or_default())),
        }
    }

    /// Signs in and returns an access token for REST calls.
    ///
    /// # Errors
    /// Fails if the sign-in is rejected.
    pub async fn token(&self) -> Result<String, String> {
        let info = serde_json::json!({
            "AuthInfo": {"type": "credentials", "login": self.login, "password": self.password},
        });
        let answer =
            self.http.post(format!("{}/a/frontend/session", self.base)).json(&info).send().await;
        let answer: serde_json::Value =
            answer.map_err(|e| e.to_string())?.json().await.map_err(|e| e.to_string())?;
        answer["JWT"].as_str().map(str::to_owned).ok_or_else(|| format!("no JWT in {answer}"))
    }

    /// Sends a REST request and returns the status and body.
    ///
    /// # Errors
    /// Fails if the node does not respond or the body is not JSON.
    pub async fn rest(
        &self,
        token: &str,
        method: Method,
        path: &str,
        body: Option<serde_json::Value>,
    ) -> Result<(StatusCode, serde_json::Value), String> {
        let mut request =
            self.http.request(method, format!("{}{path}", self.base)).bearer_auth(token);
        if let Some(body) = body {
            request = request.json(&body);
        }
        let answer = request.send().await.map_err(|error| error.to_string())?;
        let status = answer.status();
        let text = answer.text().await.map_err(|error| error.to_string())?;
        if text.is_empty() {
            return Ok((status, serde_json::Value::Null));
        }
        serde_json::from_str(&text)
            .map(|json| (status, json))
            .map_err(|error| format!("{status}: {error}: {text}"))
    }

    /// Fetches a page without signing in.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn open(&self, path: &str) -> Result<(StatusCode, String), String> {
        let answer = self
            .http
            .get(format!("{}{path}", self.base))
            .send()
            .await
            .map_err(|error| error.to_string())?;
        let status = answer.status();
        Ok((status, answer.text().await.map_err(|error| error.to_string())?))
    }

    /// Fetches `/metrics` in the Prometheus text format. It signs in only if it must.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn metrics(&self) -> Result<String, String> {
        // Wait for the node's cached response to expire.
        tokio::time::sleep(METRICS_SHARED).await;
        // A sign-in needs a quorum, and changes some counters.
        let (status, text) = self.open("/metrics").await?;
        if status.is_success() {
            return Ok(text);
        }
        let answer = self.request(Method::GET, "/metrics").send().await;
        let answer = answer.and_then(reqwest::Response::error_for_status);
        answer.map_err(|error| error.to_string())?.text().await.map_err(|error| error.to_string())
    }

    /// Returns a counter's value, summed over all labels.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn counter(&self, name: &str) -> Result<u64, String> {
        self.counter_of(name, "").await
    }

    /// Returns a counter's value, summed over the series that match `label` (`name="value"`).
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn counter_of(&self, name: &str, label: &str) -> Result<u64, String> {
        let text = self.metrics().await?;
        let values = text
            .lines()
            .filter(|line| line.starts_with(name) && line[name.len()..].starts_with([' ', '{']));
        let values = values.filter(|line| line.contains(label));
        Ok(values.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum())
    }
}

pub(crate) async fn outcome(answer: Result<reqwest::Response, reqwest::Error>) -> Outcome {
    match answer {
        Err(error) => Outcome::Unknown(format!("{error:?}")),
        Ok(answer) if answer.status().is_success() => Outcome::Acknowledged,
        Ok(answer) => {
            let status = answer.status();
            let text = answer.text().await.unwrap_or_default();
            match status {
                StatusCode::GATEWAY_TIMEOUT | StatusCode::INTERNAL_SERVER_ERROR => {
                    Outcome::Unknown(format!("{status}: {text}"))
                }
                _refused => Outcome::Refused(status, text),
            }
        }
    }
}
