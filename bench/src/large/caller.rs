//! One account's connection, which repeats the requests that a busy cluster refuses.

use std::sync::Arc;
use std::time::{Duration, Instant};

use http::header::CONTENT_TYPE;
use http::request::Builder;
use http::{Method, Request};
use serde_json::Value;

use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::http_client::{BodyHandling, Connection, SendBody};
use crate::protocol::{Operation, Protocol, ProtocolClient};
use crate::side::Side;

const BUSY_MAX: Duration = Duration::from_secs(120);
const BUSY_PAUSE: Duration = Duration::from_millis(200);

/// Returns the cluster as a user sees it.
pub(super) async fn signed_in(cluster: &BenchCluster, login: &str) -> Result<Side, Fault> {
    let client = Arc::new(ProtocolClient::new(Protocol::Skep));
    client.authorize(&format!("Bearer {}", cluster.token_of(login).await?));
    Ok(Side { client, ..cluster.side() })
}

pub(super) struct PatientCaller {
    client: Arc<ProtocolClient>,
    connection: Connection,
}

impl PatientCaller {
    /// Returns a numbered caller. Consecutive numbers go to the nodes in turn.
    pub(super) fn new(side: &Side, number: u64) -> Self {
        let connection = side.connection(usize::try_from(number).unwrap_or(0));
        Self { client: Arc::clone(&side.client), connection }
    }

    pub(super) async fn perform(&mut self, operation: &Operation) -> Result<(), Fault> {
        while_busy(async || self.client.perform(&mut self.connection, operation).await)
            .await
            .map(drop)
    }

    /// Sends JSON, or no body for `Value::Null`.
    pub(super) async fn json(
        &mut self,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<Value, Fault> {
        let head = || {
            Request::builder().method(&method).uri(path).header(CONTENT_TYPE, "application/json")
        };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let text = self.text(head, &body).await?;
        serde_json::from_str(&text).map_err(|error| Fault::io("parse the answer to", path, error))
    }

    pub(super) async fn text(
        &mut self,
        head: impl Fn() -> Builder,
        body: &str,
    ) -> Result<String, Fault> {
        while_busy(async || {
            let request = head().body(SendBody::Full(body.to_owned().into()));
            let mut request = request.map_err(|error| Fault::new(error.to_string()))?;
            self.client.add_authorization(request.headers_mut());
            let path = request.uri().clone();
            let answer = self.connection.request(request, BodyHandling::Keep).await?;
            if answer.status.is_success() {
                return Ok(String::from_utf8_lossy(&answer.body).into_owned());
            }
            let mut fault =
                Fault::new(format!("{path} answered {}: {}", answer.status, answer.shown()));
            fault.is_busy = matches!(answer.status.as_u16(), 429 | 503);
            Err(fault)
        })
        .await
    }
}

async fn while_busy<T>(mut send: impl AsyncFnMut() -> Result<T, Fault>) -> Result<T, Fault> {
    let begun = Instant::now();
    loop {
        match send().await {
            Err(fault) if fault.is_busy && begun.elapsed() < BUSY_MAX => {
                tokio::time::sleep(BUSY_PAUSE).await;
            }
            outcome => return outcome,
        }
    }
}
