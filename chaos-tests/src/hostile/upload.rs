//! An upload whose client disconnects midway.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use reqwest::{Body, Method};
use tokio::sync::oneshot;

use crate::client::{Client, Outcome, outcome};

/// The size of each piece of the body, in bytes.
const PIECE: usize = 64 << 10;

/// Sends the first `sent_max` bytes and disconnects after `leave_after`. Returns the outcome if the
/// response arrived before that.
pub async fn broken_off(
    client: &Client,
    path: &str,
    bytes: Bytes,
    sent_max: usize,
    leave_after: Duration,
) -> Option<Outcome> {
    let length = bytes.len();
    let pieces: Vec<Result<Bytes, Infallible>> = (0..sent_max)
        .step_by(PIECE)
        .map(|start| Ok(bytes.slice(start..sent_max.min(start + PIECE))))
        .collect();
    let (all_sent, was_sent) = oneshot::channel();
    let is_whole = sent_max == length;
    // Signal that the last piece was sent. A partial body then stays open indefinitely.
    let end = stream::once(async move {
        let _nobody_waits = all_sent.send(());
        if !is_whole {
            std::future::pending::<()>().await;
        }
        Ok(Bytes::new())
    });
    let request =
        client.request(Method::PUT, &format!("/dav{path}")).header("Content-Length", length);
    let answer = request.body(Body::wrap_stream(stream::iter(pieces).chain(end))).send();
    let leave = async {
        let _sent_or_refused = was_sent.await;
        tokio::time::sleep(leave_after).await;
    };
    tokio::select! {
        answer = answer => Some(outcome(answer).await),
        () = leave => None,
    }
}
