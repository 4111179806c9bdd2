//! Decodes `aws-chunked` bodies without buffering, because one chunk can be a whole file.
//!
//! Invariant: the stream ends without an error only after the final chunk, and only if every
//! signature was right. Bytes are passed on earlier, so nothing may be committed before the end.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ring::digest::{Context, SHA256, digest};
use ring::hmac;
use s3s::S3ErrorCode as Code;

use super::body::CheckedBytes;
use super::checksum::hex;
use super::failure::{S3Result, refuse};
use crate::limits;

/// The headers after the last chunk, as lines of `name:value` with the name in lower case.
pub(super) type Trailer = Arc<OnceLock<String>>;

/// Returns the payload of a body, and sets `trailer` before the stream ends.
pub(super) fn decode(
    source: CheckedBytes,
    signer: Option<ChunkSigner>,
    trailer: Trailer,
) -> CheckedBytes {
    let source = source.fuse().boxed();
    let decoder = ChunkDecoder { source, unread: Bytes::new(), left: 0, signer, trailer };
    stream::try_unfold(Box::new(decoder), ChunkDecoder::next_piece).boxed()
}

struct ChunkDecoder {
    source: CheckedBytes,
    unread: Bytes,
    /// The bytes that the current chunk still has.
    left: usize,
    signer: Option<ChunkSigner>,
    trailer: Trailer,
}

impl ChunkDecoder {
    async fn next_piece(mut self: Box<Self>) -> S3Result<Option<(Bytes, Box<Self>)>> {
        if self.left == 0 {
            self.begin_chunk().await?;
        }
        if self.left == 0 {
            self.signer.iter_mut().try_for_each(ChunkSigner::end_chunk)?;
            return self.read_trailer().await.map(|()| None);
        }
        if !self.fill().await? {
            return refuse(Code::IncompleteBody, "the body ends within a chunk");
        }
        let length = self.left.min(self.unread.len());
        let piece = self.unread.split_to(length);
        self.left -= length;
        self.signer.iter_mut().for_each(|signer| signer.chunk.update(&piece));
        if self.left == 0 {
            if self.line().await?.is_some_and(|rest| !rest.is_empty()) {
                return refuse(Code::InvalidRequest, "a chunk is longer than it says");
            }
            self.signer.iter_mut().try_for_each(ChunkSigner::end_chunk)?;
        }
        Ok(Some((piece, self)))
    }

    async fn begin_chunk(&mut self) -> S3Result<()> {
        let Some(line) = self.line().await? else {
            return refuse(Code::IncompleteBody, "the body ends before its final chunk");
        };
        let (size, signature) = line.split_once(";chunk-signature=").unwrap_or((line.as_str(), ""));
        let Ok(size) = usize::from_str_radix(size, 16) else {
            return refuse(Code::InvalidRequest, "a chunk does not begin with its size");
        };
        self.left = size;
        self.signer.iter_mut().for_each(|signer| signature.clone_into(&mut signer.sent));
        Ok(())
    }

    async fn read_trailer(&mut self) -> S3Result<()> {
        let (mut trailer, mut signature, mut length) = (String::new(), String::new(), 0);
        while let Some(line) = self.line().await? {
            length += line.len() + 1;
            match line.split_once(':') {
                _ if length > limits::S3_CHUNK_LINE_BYTES => {
                    return refuse(Code::InvalidRequest, "the trailer is too long");
                }
                Some(("x-amz-trailer-signature", value)) => value.trim().clone_into(&mut signature),
                Some((name, value)) => {
                    trailer += &format!("{}:{}\n", name.to_ascii_lowercase(), value.trim());
                }
                None if line.is_empty() => {}
                None => return refuse(Code::InvalidRequest, "the trailer is malformed"),
            }
        }
        if let Some(signer) = self.signer.as_mut().filter(|_| !trailer.is_empty()) {
            signer.sent = signature;
            signer.verify("TRAILER", &hex(digest(&SHA256, trailer.as_bytes())))?;
        }
        let is_verified = self.signer.as_ref().is_none_or(|signer| signer.sent.is_empty());
        assert!(is_verified, "the body would end with an unverified signature");
        self.trailer.get_or_init(|| trailer);
        Ok(())
    }

    /// Reads a line without its line break. Returns `None` if the body ends before that.
    async fn line(&mut self) -> S3Result<Option<String>> {
        let mut line = Vec::new();
        while self.fill().await? {
            let end = self.unread.iter().position(|byte| *byte == b'\n');
            let length = end.map_or(self.unread.len(), |end| end + 1);
            if line.len() + length > limits::S3_CHUNK_LINE_BYTES {
                return refuse(Code::InvalidRequest, "a line between the chunks is too long");
            }
            line.extend_from_slice(&self.unread.split_to(length));
            if end.is_some() {
                return Ok(Some(String::from_utf8_lossy(line.trim_ascii_end()).into_owned()));
            }
        }
        Ok(None)
    }

    /// Waits until there are unread bytes. Returns false at the end of the body.
    async fn fill(&mut self) -> S3Result<bool> {
        while self.unread.is_empty() {
            let Some(piece) = self.source.try_next().await? else { return Ok(false) };
            self.unread = piece;
        }
        Ok(true)
    }
}

/// Verifies the chain of signatures that begins with that of the request.
pub(super) struct ChunkSigner {
    key: hmac::Key,
    time_and_scope: String,
    previous: String,
    /// The signature that came with the current chunk, until it is verified.
    sent: String,
    chunk: Context,
}

impl ChunkSigner {
    pub(super) fn new(key: hmac::Key, (time, scope): (&str, &str), previous: String) -> Self {
        let time_and_scope = format!("{time}\n{scope}");
        Self { key, time_and_scope, previous, sent: String::new(), chunk: Context::new(&SHA256) }
    }

    fn end_chunk(&mut self) -> S3Result<()> {
        let chunk = std::mem::replace(&mut self.chunk, Context::new(&SHA256)).finish();
        self.verify("PAYLOAD", &format!("{}\n{}", hex(digest(&SHA256, b"")), hex(chunk)))
    }

    fn verify(&mut self, kind: &str, hashes: &str) -> S3Result<()> {
        let text = format!(
            "AWS4-HMAC-SHA256-{kind}\n{}\n{}\n{hashes}",
            self.time_and_scope, self.previous
        );
        let sent = hex_simd::decode_to_vec(&self.sent).unwrap_or_default();
        if hmac::verify(&self.key, text.as_bytes(), &sent).is_err() {
            return refuse(Code::SignatureDoesNotMatch, "the signature of a chunk does not match");
        }
        self.previous = std::mem::take(&mut self.sent);
        Ok(())
    }
}
