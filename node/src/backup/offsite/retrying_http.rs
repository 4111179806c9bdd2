//! Repeats the requests to an S3 server through an outage.
//!
//! Every request of a backup is idempotent. `object_store` cannot know that, and its own retries
//! leave out deletions that time out and listings that break off.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::{Response, StatusCode};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService, ReqwestConnector,
};
use skep_chunks::clock::System;
use tokio::time::{Instant, sleep};

use super::bounded_http::exchange;
use super::errors::{element, root_cause};
use super::limits::{FIRST_CONTACT_WAIT, OUTAGE_WAIT, SIGNATURE_AGE_MAX};

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The source of the HTTP clients of one target.
#[derive(Clone, Debug, Default)]
pub(super) struct RetryingConnector(Arc<BucketContact>);

#[derive(Debug, Default)]
struct BucketContact {
    has_answered: AtomicBool,
    is_outage_reported: AtomicBool,
}

impl HttpConnector for RetryingConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let inner = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(RetryingClient { inner, contact: Arc::clone(&self.0) }))
    }
}

#[derive(Debug)]
struct RetryingClient {
    inner: HttpClient,
    contact: Arc<BucketContact>,
}

#[tonic::async_trait]
impl HttpService for RetryingClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let signed_at = Instant::now();
        let mut failed_at = None;
        let mut pause = PAUSE_MIN;
        let last = loop {
            let answer = exchange(&self.inner, request.clone()).await;
            self.contact.has_answered.fetch_or(answer.is_ok(), Ordering::Relaxed);
            let Some(fault) = transient_fault(&answer) else {
                self.contact.is_outage_reported.store(false, Ordering::Relaxed);
                break answer;
            };
            let outage = failed_at.get_or_insert_with(Instant::now).elapsed();
            let age_max = match self.contact.has_answered.load(Ordering::Relaxed) {
                true => SIGNATURE_AGE_MAX,
                false => FIRST_CONTACT_WAIT,
            };
            if outage > OUTAGE_WAIT || signed_at.elapsed() > age_max {
                break answer;
            }
            if signed_at.elapsed() > FIRST_CONTACT_WAIT {
                self.contact.report_outage(&fault);
            }
            sleep(with_jitter(pause)).await;
            pause = PAUSE_MAX.min(pause * 2);
        };
        Ok(last?.map(HttpResponseBody::from))
    }
}

impl BucketContact {
    /// Tells the operator why the command stands still.
    fn report_outage(&self, fault: &str) {
        if !self.is_outage_reported.swap(true, Ordering::Relaxed) {
            let minutes = OUTAGE_WAIT.as_secs() / 60;
            let note = format!("the bucket fails ({fault}); retrying for up to {minutes} minutes");
            let _closed = writeln!(std::io::stderr(), "note: {note}");
        }
    }
}

/// Describes a failure that may pass. Returns `None` for a final answer.
fn transient_fault(answer: &Result<Response<Bytes>, HttpError>) -> Option<String> {
    let response = match answer {
        Ok(response) => response,
        Err(error) if error.kind() == HttpErrorKind::InvalidRequest => return None,
        Err(error) => return Some(root_cause(error)),
    };
    let is_transient = match response.status() {
        StatusCode::NOT_IMPLEMENTED | StatusCode::INSUFFICIENT_STORAGE => false,
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => true,
        // An upload has stalled, or was damaged on its way.
        StatusCode::BAD_REQUEST => matches!(
            element(&String::from_utf8_lossy(response.body()), "Code"),
            Some(
                "RequestTimeout"
                    | "IncompleteBody"
                    | "BadDigest"
                    | "XAmzContentSHA256Mismatch"
                    | "XAmzContentChecksumMismatch"
            )
        ),
        other => other.is_server_error(),
    };
    is_transient.then(|| response.status().to_string())
}

/// Returns between half and all of a pause, so that throttled requests do not return together.
fn with_jitter(pause: Duration) -> Duration {
    let mut random = [0];
    System.fill(&mut random);
    pause * (256 + u32::from(random[0])) / 512
}
