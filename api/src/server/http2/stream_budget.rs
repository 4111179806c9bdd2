//! Limits the memory of all open HTTP/2 requests, and of HTTP/1 requests with a large head (request
//! line and headers).
//!
//! The limit on connections is not enough for that: each connection carries many requests, and
//! compression lets a few bytes stand for thousands of headers.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::header::RETRY_AFTER;
use http::{StatusCode, Version};
use skep_admission::Limit;
use skep_admission::budget::{Budget, network_of};

use super::refused_body::{self, RefusedBody};
use super::unsent_pieces;
use crate::exchange::charged_response::hold_until_sent;
use crate::exchange::read_pacer::ReadPacer;
use crate::limits;
use crate::server::responder::{RequestSource, SharedResponder};

/// The estimated memory of a request without its head.
const REQUEST_BYTES: usize = 32 * 1024;
/// The size of a header beyond its name and value. Source: RFC 9113, section 6.5.2.
const HEADER_BYTES: usize = 32;
/// The memory needed per byte of a head. The head is parsed, and may be escaped and repeated in the
/// response.
const HEAD_FACTOR: usize = 8;
/// The estimated size up to which an HTTP/1 request is not charged, because the limit on
/// connections already bounds such requests.
const HTTP1_BYTES_FREE: usize = 3 * REQUEST_BYTES;

/// Answers a request, and charges its peer for it until the response has been sent.
pub(in crate::server) async fn answer_within(
    budget: Budget<IpAddr>,
    peer: IpAddr,
    responder: SharedResponder,
    mut request: Request,
    source: RequestSource,
) -> Response {
    let bytes = estimated_bytes(&request);
    if request.version() != Version::HTTP_2 && bytes <= HTTP1_BYTES_FREE {
        return responder.respond(request, source).await;
    }
    let Some(permit) = budget.try_take_or_reclaim(&network_of(peer), bytes) else {
        // The refusal has no body, because a body would stay in memory for as long as the client
        // does not read it.
        return (StatusCode::SERVICE_UNAVAILABLE, [(RETRY_AFTER, "1")]).into_response();
    };
    let permit = permit.lent_to(source.connection.as_ref());
    let pacer = request.extensions().get::<Arc<ReadPacer>>().cloned();
    let pacer = pacer.filter(|_| request.version() == Version::HTTP_2);
    let refused = RefusedBody::watch(&mut request);
    let answer = responder.respond(request, source);
    let response = match &pacer {
        Some(pacer) => unsent_pieces::limit(Box::pin(pacer.run_stream(answer)).await),
        None => answer.await,
    };
    if let Some((body, pacer)) = refused.and_then(RefusedBody::unread).zip(pacer)
        && let Some(charge) = budget.try_take(&network_of(peer), REQUEST_BYTES)
    {
        tokio::spawn(async move {
            let _charge = charge;
            pacer.run_stream(refused_body::discard(body)).await;
        });
    }
    hold_until_sent(response, permit)
}

fn estimated_bytes(request: &Request) -> usize {
    let uri = request.uri();
    let mut head = request.method().as_str().len()
        + uri.scheme_str().map_or(0, str::len)
        + uri.authority().map_or(0, |authority| authority.as_str().len())
        + uri.path_and_query().map_or(0, |target| target.as_str().len());
    for (name, value) in request.headers() {
        head += HEADER_BYTES + name.as_str().len() + value.len();
    }
    REQUEST_BYTES + HEAD_FACTOR * head
}

/// Creates the budget that all connections share.
pub(in crate::server) fn for_node() -> Budget<IpAddr> {
    Budget::new(limits::STREAMS_BYTES, limits::STREAMS_BYTES_MODEST).named(Limit::Http2Streams)
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::body::Body;

    use super::{
        Arc, Budget, IpAddr, REQUEST_BYTES, Request, RequestSource, Response, SharedResponder,
        Version, answer_within,
    };
    use skep_admission::client_connection::ClientConnection;

    fn no_routes() -> SharedResponder {
        SharedResponder::new(Arc::new(Router::<()>::new()))
    }

    async fn ask(budget: &Budget<IpAddr>, host: u8, headers: usize) -> Response {
        let mut request = Request::new(Body::empty());
        *request.version_mut() = Version::HTTP_2;
        let source = RequestSource { peer: None, connection: Some(ClientConnection::default()) };
        for _ in 0..headers {
            request.headers_mut().append("a", http::HeaderValue::from_static(""));
        }
        let peer = IpAddr::from([192, 0, 2, host]);
        answer_within(budget.clone(), peer, no_routes(), request, source).await
    }

    #[tokio::test]
    async fn only_large_heads_are_charged_over_http1() {
        for (length, status) in [(10, 404), (60_000, 503)] {
            let request = Request::builder().header("host", "h".repeat(length));
            let request = request.body(Body::empty()).expect("a request");
            let (budget, peer) = (Budget::new(1, 0), IpAddr::from([192, 0, 2, 1]));
            let (router, source) = (no_routes(), RequestSource::default());
            let response = answer_within(budget, peer, router, request, source).await;
            assert_eq!(response.status(), status);
        }
    }

    #[tokio::test]
    async fn unsent_responses_of_many_peers_give_way_to_a_newcomer() {
        let budget = Budget::new(16 * REQUEST_BYTES, 2 * REQUEST_BYTES);
        let mut unsent = Vec::new();
        for host in 1..40 {
            unsent.push(ask(&budget, host, 0).await);
        }
        assert!(unsent.iter().all(|response| response.status() == 404));
    }

    #[tokio::test]
    async fn unsent_responses_to_large_heads_use_up_only_their_peers_share() {
        let budget = Budget::new(16 * REQUEST_BYTES, 0);
        let unsent = ask(&budget, 1, 1_000).await;
        assert_eq!(unsent.status(), 404);
        assert_eq!(ask(&budget, 1, 1_000).await.status(), 503);
        assert_eq!(ask(&budget, 2, 0).await.status(), 404);
        drop(unsent);
        assert_eq!(ask(&budget, 1, 1_000).await.status(), 404);
    }
}
