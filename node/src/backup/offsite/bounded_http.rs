//! Bounds the answers of an S3 server, which `object_store` collects whatever their size.
//!
//! A scheduled run shares its node's memory, so the kernel might end both for an endless answer.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, RANGE};
use hyper::body::{Body, Frame};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService, ReqwestConnector,
};

use super::limits::{OBJECT_BYTES_MAX, REPLY_BYTES_MAX};

/// The source of HTTP clients whose answers are bounded.
#[derive(Debug)]
pub(super) struct BoundedConnector;

impl HttpConnector for BoundedConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(BoundedClient(ReqwestConnector::default().connect(options)?)))
    }
}

#[derive(Debug)]
struct BoundedClient(HttpClient);

#[tonic::async_trait]
impl HttpService for BoundedClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let expected = if let Some(length) = range_length(&request) {
            length.clamp(REPLY_BYTES_MAX, OBJECT_BYTES_MAX)
        } else if request.method() == http::Method::GET && request.uri().query().is_none() {
            OBJECT_BYTES_MAX
        } else {
            REPLY_BYTES_MAX
        };
        let response = self.0.execute(request).await?;
        let bytes_left = if response.status().is_success() { expected } else { REPLY_BYTES_MAX };
        let announced = response.headers().get(CONTENT_LENGTH);
        if announced.and_then(|it| it.to_str().ok()?.parse::<usize>().ok()) > Some(bytes_left) {
            return Err(too_large());
        }
        Ok(response.map(|body| HttpResponseBody::new(BoundedAnswer { body, bytes_left })))
    }
}

fn range_length(request: &HttpRequest) -> Option<usize> {
    let range = request.headers().get(RANGE)?.to_str().ok()?;
    let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    last.parse::<usize>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
}

struct BoundedAnswer {
    body: HttpResponseBody,
    bytes_left: usize,
}

impl Body for BoundedAnswer {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        Poll::Ready(frame.map(|frame| {
            let frame = frame?;
            let length = frame.data_ref().map_or(0, Bytes::len);
            self.bytes_left = self.bytes_left.checked_sub(length).ok_or_else(too_large)?;
            Ok(frame)
        }))
    }
}

fn too_large() -> HttpError {
    HttpError::new(HttpErrorKind::Decode, io::Error::other("the server's answer is too large"))
}
