//! Counts each response once, for the metrics and the status.
//!
//! Invariant: a request counts as failed if and only if the server is at fault. The status alone
//! does not tell: WebDAV answers a used-up quota with 507, S3 answers full disks with 403, and a
//! download can break off after its 200.

use std::error::Error;
use std::fmt::Display;
use std::iter::successors;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::StatusCode;
use http_body::{Body as HttpBody, Frame, SizeHint};
use skep_ports::BodyError;
use skep_ports::error_code::Failure;
use skep_ports::protocols::Interface;
use skep_ports::protocols::ProtocolMeter;

use crate::app::refusals::Refused;
use crate::metrics;

/// Counts a response. One that is streamed reaches the metrics when it ends.
pub(super) fn count(
    interface: Interface,
    protocol: Option<&ProtocolMeter>,
    response: Response,
) -> Response {
    let status = response.status();
    let mut outcome = Outcome { interface, protocol: protocol.cloned(), status };
    protocol.inspect(|protocol| protocol.answered());
    match response.extensions().get::<Refused>() {
        Some(Refused(failure)) if failure.counts_as_failed() => outcome.fail(failure),
        Some(_) if status.is_server_error() => outcome.status = StatusCode::BAD_REQUEST,
        None if status.is_server_error() => outcome.fail(status),
        _ if response.body().size_hint().exact().is_none() => {
            return response.map(|body| Body::new(CountedBody { body, outcome }));
        }
        _ => {}
    }
    response
}

/// A guard that counts a request when it is dropped.
struct Outcome {
    interface: Interface,
    protocol: Option<ProtocolMeter>,
    status: StatusCode,
}

impl Outcome {
    fn fail(&mut self, error: impl Display) {
        self.status = StatusCode::INTERNAL_SERVER_ERROR;
        if let Some(protocol) = self.protocol.take() {
            protocol.failed(error);
        }
    }
}

impl Drop for Outcome {
    fn drop(&mut self) {
        metrics::request(self.interface, self.status);
    }
}

struct CountedBody {
    body: Body,
    outcome: Outcome,
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        if let Poll::Ready(Some(Err(error))) = &polled
            && is_of_server(error)
        {
            self.outcome.fail(error);
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Looks through the layers of a body for the reason why it broke off.
fn is_of_server(error: &(dyn Error + 'static)) -> bool {
    successors(Some(error), |&error| error.source()).any(|error| {
        matches!(error.downcast_ref::<BodyError>(), Some(BodyError::Unreadable(_)))
            || error.downcast_ref::<Failure>().is_some_and(Failure::counts_as_failed)
    })
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;
    use futures_util::stream;

    use super::*;
    use skep_ports::error_code::ErrorCode;
    use skep_ports::protocols::ProtocolMeters;

    async fn failures(response: Response) -> u64 {
        let meters = ProtocolMeters::default();
        let response = count(Interface::Rest, meters.get(Interface::Rest), response);
        let _sent = axum::body::to_bytes(response.into_body(), usize::MAX).await;
        meters.report(1)[0].errors
    }

    fn breaking(error: impl Error + Send + Sync + 'static) -> Response {
        let inner = Body::from_stream(stream::iter([Ok("start"), Err(error)]));
        Response::new(Body::from_stream(inner.into_data_stream()))
    }

    #[tokio::test]
    async fn the_cause_decides_whether_a_request_has_failed() {
        use ErrorCode::{Internal, NoSpace, TooBusy, Unavailable, Unknown};
        for code in ErrorCode::ALL {
            let failure = Failure::new(code, "why");
            let expected =
                u64::from([NoSpace, Unavailable, TooBusy, Unknown, Internal].contains(&code));
            for status in [StatusCode::FORBIDDEN, StatusCode::INSUFFICIENT_STORAGE] {
                let mut response = status.into_response();
                response.extensions_mut().insert(Refused(failure.clone()));
                assert_eq!(failures(response).await, expected, "{code:?} as {status}");
            }
            assert_eq!(failures(breaking(BodyError::after(&failure))).await, expected, "{code:?}");
            assert_eq!(failures(breaking(failure)).await, expected, "{code:?}");
        }
        let own = Failure { is_over_share: true, ..Failure::new(TooBusy, "why") };
        assert_eq!(failures(breaking(own)).await, 0);
        assert_eq!(failures(StatusCode::SERVICE_UNAVAILABLE.into_response()).await, 1);
    }
}
