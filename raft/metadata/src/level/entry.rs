//! The payload of a log entry. At level 1 it is an encoded [`Batch`]. From level 2, a zero byte and
//! the level (32 bits, little-endian) come first. No protobuf message starts with a zero byte, so
//! release 0.1.0 halts at such an entry instead of skipping the parts that it does not know.

use bytes::{BufMut, Bytes};
use prost::Message;

use super::Level;
use crate::wire::meta::v1::{Batch, Command};

const MARK: u8 = 0;
const HEADER_BYTES: usize = 5;

/// Encodes a batch for the log.
///
/// # Panics
/// Never: encoding into a vector cannot fail.
#[must_use]
pub fn encode_entry(batch: &Batch) -> Bytes {
    let commands = batch.proposals.iter().filter_map(|proposal| proposal.command.as_ref());
    let level = commands.map(Command::resulting_level).max().unwrap_or_default();
    let mut bytes = Vec::with_capacity(HEADER_BYTES + batch.encoded_len());
    if level > Level::ONE {
        bytes.put_u8(MARK);
        bytes.put_u32_le(level.0);
    }
    batch.encode(&mut bytes).expect("a vector grows as needed");
    bytes.into()
}

/// Decodes a batch from the log.
///
/// # Errors
/// See [`EntryError`]. The replica must not apply this entry or any later one.
pub fn decode_entry(payload: Bytes) -> Result<Batch, EntryError> {
    let Some(&[MARK, ref level @ ..]) = payload.first_chunk::<HEADER_BYTES>() else {
        return Ok(Batch::decode(payload)?);
    };
    let level = Level(u32::from_le_bytes(*level));
    if level > Level::NEWEST {
        return Err(EntryError::Newer(level));
    }
    let batch = Batch::decode(payload.slice(HEADER_BYTES..))?;
    // Decoding drops unknown commands and fields, which makes the batch shorter.
    if HEADER_BYTES + batch.encoded_len() < payload.len() {
        return Err(EntryError::Newer(level));
    }
    Ok(batch)
}

/// A log entry that cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// The entry has an unknown level, command or field. The replica is intact.
    #[error(
        "a newer release wrote this entry, at level {0}. Nothing is damaged: install the release \
         that the other nodes run, and start this node again"
    )]
    Newer(Level),
    /// The entry is damaged.
    #[error(transparent)]
    Malformed(#[from] prost::DecodeError),
}
