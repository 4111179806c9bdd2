//! Measures requests that must complete within a deadline.

use std::time::{Duration, Instant};

use reqwest::{RequestBuilder, StatusCode};

/// The guaranteed response time when there is no quorum or a node is hung.
pub const PROMISED: Duration = Duration::from_secs(5);
/// Extra time allowed for a busy machine.
pub const SLACK: Duration = Duration::from_secs(1);

/// A response and its latency.
#[derive(Clone, Debug)]
pub struct TimedResponse {
    /// A description of the request.
    pub what: String,
    /// The HTTP status, or `None` if there was no response.
    pub status: Option<StatusCode>,
    /// True if the response has a `Retry-After` header.
    pub has_retry_after: bool,
    /// The response body or the error message.
    pub text: String,
    /// The time from the first byte sent to the last byte received.
    pub took: Duration,
}

/// Sends a request and times it.
pub async fn timed(what: &str, request: RequestBuilder) -> TimedResponse {
    let started = Instant::now();
    let (status, has_retry_after, text) = match request.send().await {
        Err(error) => (None, false, format!("{error:?}")),
        Ok(answer) => {
            let (status, retry) = (answer.status(), answer.headers().contains_key("retry-after"));
            (Some(status), retry, answer.text().await.unwrap_or_else(|error| format!("{error:?}")))
        }
    };
    TimedResponse { what: what.to_owned(), status, has_retry_after, text, took: started.elapsed() }
}

impl TimedResponse {
    /// Asserts that the response is a timely 503 with `Retry-After`, as expected without a quorum.
    pub fn assert_unavailable(&self) {
        assert_eq!(self.status, Some(StatusCode::SERVICE_UNAVAILABLE), "{self:?}");
        assert!(self.has_retry_after, "no Retry-After: {self:?}");
        self.assert_in_time();
    }

    /// Asserts that the response arrived in time.
    pub fn assert_in_time(&self) {
        assert!(self.took < PROMISED + SLACK, "it took too long: {self:?}");
    }
}
