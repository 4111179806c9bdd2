//! The payload of a log entry. At level 1 it is an encoded [`Batch`]. From level 2, a zero byte and
//! the level (32 bits, little-endian) come first. No protobuf message starts with a zero byte, so
//! release 0.1.0 halts at such an entry instead of skipping the parts that it does not know.

use bytes::{BufMut, Bytes};
use prost::Message;

use super::Level;
use crate::wire::meta::v1::{Batch, Command, Proposal};

const MARK: u8 = 0;
const HEADER_BYTES: usize = 5;
/// The protobuf key of `Batch.proposals`.
const PROPOSALS_KEY: u8 = (2 << 3) | 2;

/// Encodes a batch for the log.
#[must_use]
pub fn encode_entry(batch: &Batch) -> Bytes {
    encode_entry_with(batch, &[], 0)
}

/// Encodes a batch as if it also had the `further` proposals, which take about `further_bytes`.
///
/// # Panics
/// Never: encoding into a vector cannot fail.
#[must_use]
pub fn encode_entry_with(batch: &Batch, further: &[&Proposal], further_bytes: usize) -> Bytes {
    let proposals = batch.proposals.iter().chain(further.iter().copied());
    let commands = proposals.filter_map(|proposal| proposal.command.as_ref());
    let level = commands.map(Command::resulting_level).max().unwrap_or_default();
    let mut bytes = Vec::with_capacity(HEADER_BYTES + batch.encoded_len() + further_bytes);
    if level > Level::ONE {
        bytes.put_u8(MARK);
        bytes.put_u32_le(level.0);
    }
    batch.encode(&mut bytes).expect("a vector grows as needed");
    for proposal in further {
        bytes.put_u8(PROPOSALS_KEY);
        proposal.encode_length_delimited(&mut bytes).expect("a vector grows as needed");
    }
    bytes.into()
}

/// Decodes a batch from the log.
///
/// # Errors
/// See [`EntryError`]. The replica must not apply this entry or any later one.
pub fn decode_entry(payload: Bytes) -> Result<Batch, EntryError> {
    let Some(&[MARK, ref level @ ..]) = payload.first_chunk::<HEADER_BYTES>() else {
        return Ok(decode_batch(payload)?);
    };
    let level = Level(u32::from_le_bytes(*level));
    if level > Level::NEWEST {
        return Err(EntryError::Newer(level));
    }
    let batch = decode_batch(payload.slice(HEADER_BYTES..))?;
    // Decoding drops unknown commands and fields, which makes the batch shorter.
    if HEADER_BYTES + batch.encoded_len() < payload.len() {
        return Err(EntryError::Newer(level));
    }
    Ok(batch)
}

fn decode_batch(bytes: Bytes) -> Result<Batch, prost::DecodeError> {
    // Proposals are large, so a growing list would copy a lot.
    let proposals = Vec::with_capacity(bytes.len().div_ceil(size_of::<Proposal>()));
    let mut batch = Batch { proposals, ..Batch::default() };
    batch.merge(bytes)?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn further_proposals_become_part_of_the_batch() {
        let command = Some(Command { level: Level::TWO.to_wire(), ..Command::default() });
        let (first, second) = (Proposal::default(), Proposal { command, ..Proposal::default() });
        let mut batch = Batch { clock: 7, stamp_min: 8, contended: true, ..Batch::default() };
        let entry = encode_entry_with(&batch, &[&first, &second], 0);
        batch.proposals = vec![first, second];
        assert_eq!(entry.len(), encode_entry(&batch).len());
        assert_eq!(decode_entry(entry), Ok(batch));
    }
}
