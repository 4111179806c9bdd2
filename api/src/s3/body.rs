//! Reads the body of a request, and verifies everything that the request says about it.
//!
//! Invariant: a body that is short, or has a wrong signature or checksum, ends with an error, so it
//! is never committed.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use axum::body::{Body, HttpBody};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::HeaderMap;
use s3s::S3ErrorCode as Code;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{BodyError, ByteStream};

use super::call::{Call, header, number};
use super::checksum::{Algorithm, ObjectChecksum, hex, md5};
use super::chunked::{self, ChunkSigner, Trailer};
use super::failure::{S3Failure, S3Result, refuse};
use super::object::form::FormFile;
use super::operation::{OnObject, Operation};
use crate::exchange::charged_response::charged_piece;
use crate::limits;
use crate::request::account;
use crate::request::body::{BodyBuffer, Leftover, streamed};
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;

/// The header that has the body's SHA-256, or says how the body is encoded.
pub(super) const PAYLOAD_HASH: &str = "x-amz-content-sha256";

pub(super) type CheckedBytes = BoxStream<'static, S3Result<Bytes>>;

/// A body that is ready to be stored.
pub(super) struct Payload {
    pub(super) bytes: ByteStream,
    pub(super) request: PutRequest,
    pub(super) extras: PutExtras,
}

impl Payload {
    pub(super) fn new(bytes: ByteStream, expected_length: Option<u64>) -> Self {
        let request = PutRequest { expected_length, ..PutRequest::default() };
        Self { bytes, request, extras: PutExtras { want_md5: true, ..PutExtras::default() } }
    }

    /// Computes the checksum to store, in place of any that the client has sent.
    pub(super) fn computing(mut self, algorithm: Algorithm) -> Self {
        self.extras.checksum = Arc::default();
        let stored = Arc::clone(&self.extras.checksum);
        self.bytes = digested(self.bytes, algorithm, move |found| {
            stored.get_or_init(|| found.for_record());
            Ok(())
        });
        self
    }
}

/// The body of a request, from before it is read until the response is ready.
pub(super) struct RequestBody {
    unread: Option<Body>,
    leftover: Option<Leftover>,
    /// True while the client waits for `100 Continue`, which is sent when the body is first read.
    is_held_back: Arc<AtomicBool>,
    pub(super) signer: Option<ChunkSigner>,
    /// Present if the body is a form, of which only the file is stored.
    pub(super) form_file: Option<Box<FormFile>>,
    fault: Arc<OnceLock<S3Failure>>,
}

impl RequestBody {
    pub(super) fn new(headers: &HeaderMap, body: Body) -> Self {
        let expects = header(headers, "expect").is_some_and(|it| it.starts_with("100"));
        let is_held_back = Arc::new(AtomicBool::new(expects));
        let unread = (!body.is_end_stream()).then_some(body);
        Self {
            unread,
            leftover: None,
            is_held_back,
            signer: None,
            form_file: None,
            fault: Arc::default(),
        }
    }

    /// Returns the reason why the body was refused. A write only knows that it has ended early.
    pub(super) fn fault(&self) -> Option<S3Failure> {
        self.fault.get().cloned()
    }

    /// Fails if the body cannot be the whole of an object or a part, which it would replace.
    pub(super) fn check_whole(&self, call: &Call) -> S3Result<()> {
        if call.headers.contains_key("content-range") {
            return refuse(Code::NotImplemented, "a PUT cannot write a range; upload in parts");
        }
        let is_missing = self.unread.is_none() && !call.headers.contains_key("content-length");
        if is_missing && !call.address.key.ends_with('/') {
            return refuse(Code::MissingContentLength, "an empty body needs Content-Length: 0");
        }
        Ok(())
    }

    /// Reads more than `bytes` bytes, if there are that many, before the caller is known.
    pub(super) async fn read_start(&mut self, bytes: usize) -> S3Result<Bytes> {
        self.is_held_back.store(false, Ordering::Relaxed);
        let body = streamed(self.unread.take().unwrap_or_default());
        let mut buffer = BodyBuffer::new(body.fuse().boxed());
        buffer.read(bytes).await?;
        let (start, rest) = buffer.into_parts();
        self.unread = Some(Body::from_stream(rest));
        Ok(start)
    }

    /// Starts to read the body. This may wait for memory, so the caller needs a new deadline.
    pub(super) async fn open(&mut self, call: &Call) -> S3Result<Payload> {
        let hash = call.header(PAYLOAD_HASH).unwrap_or("UNSIGNED-PAYLOAD").to_owned();
        let is_chunked = hash.starts_with("STREAMING-");
        let length = if is_chunked { "x-amz-decoded-content-length" } else { "content-length" };
        let length = number(length, call.header(length))?;
        let (expected_md5, algorithm) = (sent_md5(call)?, Algorithm::sent_in(&call.headers)?);
        let (body, remote) = (self.unread.take().unwrap_or_default(), call.caller.context().remote);
        let buffers = call.caller.app().upload_buffers();
        let is_form = self.form_file.is_some();
        let charge = if is_form { limits::FORM_BUFFER_BYTES } else { limits::UPLOAD_BUFFER_BYTES };
        let (raw, leftover) = buffers.open(body, remote, charge).await?;
        self.leftover = Some(leftover);
        let is_held_back = Arc::clone(&self.is_held_back);
        let raw = raw.inspect_ok(move |piece| {
            is_held_back.fetch_and(piece.is_empty(), Ordering::Relaxed);
        });
        let mut bytes: CheckedBytes = raw.map_err(|it| S3Failure::from(Failure::from(it))).boxed();
        let (trailer, checksum) = (Trailer::default(), Arc::<OnceLock<String>>::default());
        if let Some(file) = self.form_file.take() {
            bytes = file.cut_from(bytes);
        } else if is_chunked {
            bytes = chunked::decode(bytes, self.signer.take(), Arc::clone(&trailer));
        } else if hash != "UNSIGNED-PAYLOAD" {
            bytes = digested(bytes, Algorithm::Sha256, move |found| check_hash(&found, &hash));
        }
        if let Some(algorithm) = algorithm.filter(|_| !is_completion(call)) {
            let sent = call.header(&algorithm.header()).map(str::to_owned);
            let stored = Arc::clone(&checksum);
            bytes = digested(bytes, algorithm, move |found| {
                stored.get_or_init(|| found.for_record());
                found.check(&sent.map_or_else(|| sent_in_trailer(&trailer, algorithm), Ok)?)
            });
        }
        let fault = Arc::clone(&self.fault);
        let bytes = bytes.map_err(move |it| BodyError::Broken(fault.get_or_init(|| it).message()));
        let mut payload = Payload::new(bytes.boxed(), length);
        (payload.request.expected_md5, payload.extras.checksum) = (expected_md5, checksum);
        Ok(payload)
    }

    /// Reads a small body into memory, which is charged to the account until it is dropped.
    pub(super) async fn read(&mut self, call: &Call) -> S3Result<Bytes> {
        let payload = self.open(call).await?;
        let (mut buffer, budget) = (BodyBuffer::new(payload.bytes), call.caller.app().bodies());
        let held = buffer.read_within_budget(account::id(), budget, limits::S3_XML_BYTES).await;
        let held =
            held.map_err(S3Failure::mapping(ErrorCode::TooLarge, Code::MaxMessageLengthExceeded))?;
        let bytes = buffer.bytes();
        check_md5(&payload.request, &bytes)?;
        Ok(charged_piece(bytes, held))
    }

    /// Drains the rest, so that a client that is still sending gets the response. Returns false if
    /// the connection must be closed: boto3 would misread its next response after a request that
    /// has expected `100 Continue` in vain.
    pub(super) async fn finish(self) -> bool {
        if self.is_held_back.load(Ordering::Relaxed) {
            return false;
        }
        let unread = self.unread.map(|body| Leftover::split(streamed(body)).1);
        if let Some(rest) = unread.or(self.leftover) {
            rest.discard().await;
        }
        true
    }
}

/// Returns true for the request whose checksum describes the object instead of the body.
fn is_completion(call: &Call) -> bool {
    call.operation == Operation::Object(OnObject::CompleteUpload)
}

/// Passes bytes on, and calls `at_end` with their checksum before the stream ends.
fn digested<E: Send + 'static>(
    bytes: BoxStream<'static, Result<Bytes, E>>,
    algorithm: Algorithm,
    at_end: impl FnOnce(ObjectChecksum) -> Result<(), E> + Send + 'static,
) -> BoxStream<'static, Result<Bytes, E>> {
    let start = (bytes, algorithm.begin(), at_end);
    Box::pin(stream::try_unfold(start, move |(mut bytes, mut running, at_end)| async move {
        let Some(piece) = bytes.next().await.transpose()? else {
            let found = ObjectChecksum { algorithm, digest: running.finish(), parts: None };
            return at_end(found).map(|()| None);
        };
        running.add(&piece);
        Ok(Some((piece, (bytes, running, at_end))))
    }))
}

/// Verifies a body that is not stored as a file.
pub(super) fn check_md5(request: &PutRequest, bytes: &[u8]) -> S3Result<()> {
    if request.expected_md5.is_some_and(|sent| sent != md5(bytes)) {
        return refuse(Code::BadDigest, "the body does not match its Content-MD5");
    }
    Ok(())
}

fn check_hash(found: &ObjectChecksum, sent: &str) -> S3Result<()> {
    if hex(&found.digest).eq_ignore_ascii_case(sent) {
        return Ok(());
    }
    let why = format!("nothing was stored: the body does not match its {PAYLOAD_HASH}");
    refuse(Code::Custom("XAmzContentSHA256Mismatch".into()), why)
}

fn sent_in_trailer(trailer: &Trailer, algorithm: Algorithm) -> S3Result<String> {
    let (name, text) = (algorithm.header(), trailer.get().map_or("", String::as_str));
    match text.lines().filter_map(|line| line.split_once(':')).find(|it| it.0 == name) {
        Some((_, value)) => Ok(value.to_owned()),
        None => refuse(Code::IncompleteBody, format!("the announced trailer {name} is missing")),
    }
}

fn sent_md5(call: &Call) -> S3Result<Option<[u8; 16]>> {
    let Some(sent) = call.headers.get("content-md5") else { return Ok(None) };
    match <[u8; 16]>::try_from(STANDARD.decode(sent).unwrap_or_default()) {
        Ok(md5) => Ok(Some(md5)),
        Err(_) => refuse(Code::InvalidDigest, "Content-MD5 must be 16 bytes in base64"),
    }
}
