//! Gives the log lines of a request its id, method, path and client.
//!
//! A subscriber formats the fields of a span when that is created, but most requests log nothing.
//! A log can therefore [`defer`] the spans, and ask for the [`current`] one when it writes a line.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{Method, Uri};
use tracing::{Instrument, Span};

use crate::limits;
use crate::request::facts::path_without_secrets;

static IS_DEFERRED: AtomicBool = AtomicBool::new(false);

tokio::task_local! {
    static DEFERRED: Option<Arc<SpanFields>>;
}

/// Stops creating a span for each request. The log must then enter [`current`] for each line.
pub fn defer() {
    IS_DEFERRED.store(true, Ordering::Relaxed);
}

/// Creates the span of the request that this thread is polling, if it was deferred.
#[must_use]
pub fn current() -> Option<Span> {
    DEFERRED.try_with(|fields| fields.as_deref().map(SpanFields::span)).ok().flatten()
}

/// The parts of a request that its log lines show.
pub(super) struct SpanFields {
    pub(super) id: Arc<str>,
    pub(super) method: Method,
    pub(super) uri: Uri,
    pub(super) remote: IpAddr,
}

impl SpanFields {
    /// Adds these fields to all lines that `work` logs.
    pub(super) fn around<F: Future>(self: Arc<Self>, work: F) -> impl Future<Output = F::Output> {
        let is_deferred = IS_DEFERRED.load(Ordering::Relaxed);
        let span = if is_deferred { Span::none() } else { self.span() };
        DEFERRED.scope(is_deferred.then_some(self), work.instrument(span))
    }

    fn span(&self) -> Span {
        let Self { id, method, uri, remote } = self;
        let path = path_without_secrets(uri.path());
        let path = &path[..path.floor_char_boundary(limits::PATH_LOGGED_BYTES)];
        // A filter that selects the middleware's lines must also select their span.
        tracing::info_span!(
            target: "skep_api::server::middleware",
            "request", request_id = %id, %method, %path, %remote
        )
    }
}
