//! Limits the memory of the responses that users and link visitors have not read yet.
//!
//! Invariant: on every route, a large piece of a response counts against its caller's memory budget
//! until it has been sent. File contents are left out, because they have a budget of their own.

use std::fmt::Display;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::Method;
use http::header::CONTENT_LENGTH;
use http_body::Body as _;
use skep_admission::budget::Budget;
use skep_admission::fair_share::{Meter, MeteredStream, pause};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::exchange::charged_response::{charged_piece, hold_until_sent};
use crate::exchange::wire::RestFailure;
use crate::limits;

const REFUSAL: &str =
    "the response was dropped, because too many large ones are waiting to be read";

/// Charges an account for the memory of a response and for the work of streaming it. If that
/// exceeds the account's share, the response is replaced by an error, or aborted if it is streamed.
pub(super) fn charge(
    budget: &Budget<RecordId>,
    (meter, account): (impl FnOnce() -> Meter, RecordId),
    method: &Method,
    mut response: Response,
) -> Response {
    if is_file(&response) {
        return response;
    }
    let Some(length) = response.body().size_hint().exact() else {
        return response.map(|body| charge_pieces(budget.clone(), account, meter(), body));
    };
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    if length <= limits::RESPONSE_BYTES_FREE {
        return response;
    }
    let Some(permit) = budget.try_take(&account, length) else { return refuse(method, REFUSAL) };
    response.headers_mut().insert(CONTENT_LENGTH, length.into());
    hold_until_sent(response, permit)
}

/// Returns true for file content, the only streamed response with a known length.
pub(super) fn is_file(response: &Response) -> bool {
    response.body().size_hint().exact().is_none() && response.headers().contains_key(CONTENT_LENGTH)
}

/// Keeps counting the memory that a download's request has allocated, until the download ends.
pub(super) fn keep_counted(meter: Meter, response: Response) -> Response {
    let keep = move |_piece: &_| {
        let _counted = &meter;
    };
    response.map(|body| Body::from_stream(body.into_data_stream().inspect(keep)))
}

/// Answers a request that was given up for lack of memory after its work had begun.
pub(super) fn refuse(method: &Method, reason: impl Display) -> Response {
    // The request may have changed something, so the client must not simply repeat it.
    let code = if method.is_safe() { ErrorCode::TooBusy } else { ErrorCode::Unknown };
    RestFailure(Failure::new(code, reason.to_string())).into_response()
}

/// Measures the work for each piece, and lets an account that is over its share pause before it.
fn charge_pieces(budget: Budget<RecordId>, account: RecordId, meter: Meter, body: Body) -> Body {
    let paced =
        stream::unfold((body.into_data_stream(), 0), |(mut pieces, sent_bytes)| async move {
            // An account that is alone is rarely in debt. Its streams must still let a newcomer in.
            if sent_bytes > limits::RESPONSE_BYTES_FREE {
                tokio::task::yield_now().await;
            }
            pause().await;
            let piece = pieces.next().await?;
            let sent_bytes = piece.as_ref().map_or(0, Bytes::len);
            Some((piece, (pieces, sent_bytes)))
        });
    Body::from_stream(MeteredStream::new(meter, Box::pin(paced)).map(move |piece| {
        match piece {
            Ok(piece) if piece.len() > limits::RESPONSE_BYTES_FREE => budget
                .try_take(&account, piece.len())
                .map(|permit| charged_piece(piece, permit))
                .ok_or_else(|| axum::Error::new(REFUSAL)),
            other => other,
        }
    }))
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt, stream};
    use skep_admission::fair_share::FairShares;

    use super::{Body, Budget, Meter, Method, RecordId, Response, charge};

    #[tokio::test]
    async fn unread_responses_use_up_only_their_users_share() {
        let budget = Budget::new(1_000_000, 0);
        let shares = FairShares::default();
        let ask = |user: &str, method: Method, body: Body| {
            charge(
                &budget,
                (|| Meter::new(&shares), RecordId([user.as_bytes()[0]; 16])),
                &method,
                Response::new(body),
            )
        };
        let body = |length: usize| Body::from(vec![0_u8; length]);
        let read_stream = async || {
            let stream = Body::from_stream(body(100_000).into_data_stream());
            axum::body::to_bytes(ask("eve", Method::GET, stream).into_body(), usize::MAX).await
        };
        let unread = ask("eve", Method::GET, body(700_000));
        assert!(ask("eve", Method::GET, body(100_000)).headers().contains_key("retry-after"));
        assert_eq!(ask("eve", Method::POST, body(100_000)).status(), 504);
        assert_eq!(ask("bob", Method::GET, body(100_000)).status(), 200);
        assert!(read_stream().await.is_err());
        drop(unread);
        assert!(read_stream().await.is_ok());
    }

    #[tokio::test]
    async fn a_stream_pauses_between_pieces_while_its_account_is_over_its_share() {
        /// Each level is charged for the whole time, as if it ran on a thread of its own.
        fn keep_busy(meter: &Meter, threads: usize) {
            meter.measure(|| match threads {
                0 => std::thread::sleep(std::time::Duration::from_millis(300)),
                _ => keep_busy(meter, threads - 1),
            });
        }
        let (shares, account) = (FairShares::default(), RecordId([1; 16]));
        let meter = || Meter::of_account(&shares, account);
        let pieces = stream::repeat(Ok::<_, String>(vec![0_u8; 10]));
        let response = Response::new(Body::from_stream(pieces));
        let response = charge(&Budget::new(1_000, 0), (meter, account), &Method::GET, response);
        let mut body = response.into_body().into_data_stream();
        assert!(body.next().now_or_never().is_some());
        keep_busy(&meter(), 10 * std::thread::available_parallelism().map_or(1, usize::from));
        assert!(body.next().now_or_never().is_none());
        assert!(body.next().await.is_some());
    }

    #[tokio::test]
    async fn a_stream_lets_other_tasks_run_after_a_large_piece() {
        let meter = || Meter::new(&FairShares::default());
        let pieces = stream::repeat(Ok::<_, String>(vec![0_u8; 100_000]));
        let response = Response::new(Body::from_stream(pieces));
        let budget = Budget::new(1_000_000, 0);
        let response = charge(&budget, (meter, RecordId::default()), &Method::GET, response);
        let mut body = response.into_body().into_data_stream();
        let polls = [(); 3].map(|()| body.next().now_or_never().is_some());
        assert_eq!(polls, [true, false, true]);
    }
}
