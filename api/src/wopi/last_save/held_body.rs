//! Holds the body of a save in memory, so that it can be stored elsewhere after a refusal.

use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use skep_placement::chunk::FileHasher;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::request::body::streamed;
use crate::service::collected_size::CollectedSize;

/// As much of a body as its account's share of the memory holds, and the unread rest.
pub(super) struct HeldBody {
    pieces: Vec<Bytes>,
    hasher: FileHasher,
    rest: UnreadRest,
    _memory: CollectedSize,
}

enum UnreadRest {
    None,
    Waiting(ByteStream),
    Spent,
}

impl HeldBody {
    pub(super) async fn read(body: Body, mut memory: CollectedSize) -> Result<Self, Failure> {
        let mut arriving = streamed(body);
        let mut pieces = Vec::new();
        let mut hasher = FileHasher::new();
        let rest = loop {
            let Some(piece) = arriving.next().await.transpose()? else { break UnreadRest::None };
            hasher.update(&piece);
            // The piece itself would keep the connection's whole buffer alive.
            pieces.push(Bytes::copy_from_slice(&piece));
            if memory.add(size_of::<Bytes>() + piece.len()).is_err() {
                break UnreadRest::Waiting(arriving);
            }
        };
        Ok(Self { pieces, hasher, rest, _memory: memory })
    }

    /// Returns true if the body can be sent more than once.
    pub(super) fn is_whole(&self) -> bool {
        matches!(self.rest, UnreadRest::None)
    }

    /// Returns the body from its start.
    pub(super) fn send(&mut self) -> Result<Body, Failure> {
        let held = stream::iter(self.pieces.clone().into_iter().map(Ok));
        if self.is_whole() {
            return Ok(Body::from_stream(held));
        }
        let UnreadRest::Waiting(rest) = std::mem::replace(&mut self.rest, UnreadRest::Spent) else {
            let why = "the document is too large for a second attempt";
            return Err(Failure::new(ErrorCode::TooLarge, why));
        };
        Ok(Body::from_stream(held.chain(rest)))
    }

    /// Returns a short text that depends only on the held bytes and on `salt`.
    pub(super) fn mark(&self, salt: &[u8]) -> String {
        let mut hasher = self.hasher.clone();
        hasher.update(salt);
        let [a, b, c, d, ..] = hasher.hash();
        format!("{:08x}", u32::from_be_bytes([a, b, c, d]))
    }
}
