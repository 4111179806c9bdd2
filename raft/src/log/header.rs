//! The header of a segment: its owner, its salt, the number of its first batch, and every group's
//! hard state before that batch.
//!
//! The first 20 bytes have the same layout in every version: magic, version, length and a CRC32C of
//! the rest. This distinguishes an unknown version from a corrupt header.

use std::collections::BTreeMap;

use bytes::BufMut;
use skep_cipher::PREFIX_BYTES;
use skep_placement::ids::{ClusterId, GroupId, NodeId, RaftId};

use super::cipher::KeyPrefix;
use super::error::LogError;
use super::limits;
use super::record::{
    GroupKey, LogPosition, StoredVote, put_key, put_position, put_vote, take_position, take_vote,
};
use crate::format::fields::{Fields, FormatError};

/// The format version of plain segments.
pub(crate) const VERSION: u32 = 1;
/// The format version of encrypted segments. The key's prefix follows the salt twice, so that a
/// flipped bit does not make the whole segment unreadable for a salvage.
const VERSION_ENCRYPTED: u32 = 2;

const MAGIC: &[u8; 8] = b"skep-log";
const CHECKSUM_AT: usize = 16;
/// The length of the prefix that has the same layout in every version.
const FIXED_BYTES: usize = 20;

const HAS_VOTE: u8 = 1;
const HAS_PURGED: u8 = 2;
const HAS_COMMITTED: u8 = 4;

/// A group's persistent state apart from its entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HardState {
    pub(crate) vote: Option<StoredVote>,
    pub(crate) purged: Option<LogPosition>,
    pub(crate) committed: Option<LogPosition>,
}

/// The content of a segment's header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LogSegmentHeader {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    /// The segment's number, as in its name.
    pub(crate) segment: u64,
    /// The number of its first batch.
    pub(crate) first: u64,
    pub(crate) salt: u32,
    /// `None` in a plain segment.
    pub(crate) key_prefix: Option<KeyPrefix>,
    /// The sector size in bytes, to which batches are aligned.
    pub(crate) sector: u32,
    /// Each group's hard state before the first batch.
    pub(crate) hard_state: BTreeMap<GroupKey, HardState>,
}

impl LogSegmentHeader {
    /// Encodes the header, padded to a sector boundary.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut rest = Vec::new();
        rest.put_u32_le(self.salt);
        if let Some(prefix) = self.key_prefix {
            rest.put_slice([prefix; 2].as_flattened());
        }
        rest.put_u32_le(self.sector);
        rest.put_slice(&self.cluster.0);
        rest.put_u64_le(self.node.0);
        rest.put_u64_le(self.segment);
        rest.put_u64_le(self.first);
        rest.put_u32_le(u32::try_from(self.hard_state.len()).expect("a node has few groups"));
        for (key, hard_state) in &self.hard_state {
            put_key(&mut rest, *key);
            put_hard_state(&mut rest, hard_state);
        }
        let mut bytes = Vec::new();
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(if self.key_prefix.is_some() { VERSION_ENCRYPTED } else { VERSION });
        bytes.put_u32_le(u32::try_from(FIXED_BYTES + rest.len()).expect("a header is small"));
        bytes.put_u32_le(crc32c::crc32c_append(crc32c::crc32c(&bytes), &rest));
        bytes.append(&mut rest);
        let sector = usize::try_from(self.sector).expect("a sector fits into memory");
        bytes.resize(bytes.len().next_multiple_of(sector), 0);
        bytes
    }

    /// Returns the header's size on disk, including padding.
    pub(crate) fn stored_bytes(&self) -> u64 {
        u64::try_from(self.encode().len()).expect("a length fits into 64 bits")
    }

    /// Decodes a file's header and returns it with the offset of the first batch.
    ///
    /// # Errors
    /// The header is corrupt or has an unknown version.
    pub(crate) fn decode(file: &str, bytes: &[u8]) -> Result<(Self, u64), LogError> {
        let damaged = |error: FormatError| {
            LogError::damaged(file, 0, format!("invalid segment header: {error}"))
        };
        let mut fields = Fields::new(bytes);
        let fixed = fields.take(FIXED_BYTES).map_err(damaged)?;
        let mut fixed_fields = Fields::new(fixed);
        if fixed_fields.array::<8>().map_err(damaged)? != *MAGIC {
            return Err(damaged(FormatError { problem: "its magic number is wrong" }));
        }
        let version = fixed_fields.u32().map_err(damaged)?;
        let length = usize::try_from(fixed_fields.u32().map_err(damaged)?).unwrap_or(usize::MAX);
        let rest = fields.take(length.saturating_sub(FIXED_BYTES)).map_err(damaged)?;
        if crc32c::crc32c_append(crc32c::crc32c(&fixed[..CHECKSUM_AT]), rest)
            != fixed_fields.u32().map_err(damaged)?
        {
            return Err(damaged(FormatError { problem: "its checksum is wrong" }));
        }
        if version != VERSION && version != VERSION_ENCRYPTED {
            return Err(LogError::UnknownVersion {
                file: file.to_owned(),
                found: version,
                known: VERSION_ENCRYPTED,
            });
        }
        let header = Self::decode_rest(version, rest).map_err(damaged)?;
        let start = u64::try_from(length)
            .expect("a length fits into 64 bits")
            .next_multiple_of(u64::from(header.sector));
        Ok((header, start))
    }

    fn decode_rest(version: u32, rest: &[u8]) -> Result<Self, FormatError> {
        let mut fields = Fields::new(rest);
        let salt = fields.u32()?;
        let key_prefix = if version == VERSION_ENCRYPTED {
            fields.take(2 * PREFIX_BYTES)?.first_chunk().copied()
        } else {
            None
        };
        let sector = fields.u32()?;
        if !sector.is_power_of_two() || !limits::SECTOR_BYTES.contains(&sector) {
            return Err(FormatError { problem: "its sector size is invalid" });
        }
        let cluster = ClusterId(fields.array()?);
        let node = NodeId(fields.u64()?);
        let segment = fields.u64()?;
        let first = fields.u64()?;
        let mut hard_state = BTreeMap::new();
        for _ in 0..fields.count(17)? {
            let key = GroupKey { group: GroupId(fields.u64()?), raft: RaftId(fields.u64()?) };
            hard_state.insert(key, take_hard_state(&mut fields)?);
        }
        fields.finish()?;
        Ok(Self { cluster, node, segment, first, salt, key_prefix, sector, hard_state })
    }
}

/// Returns the salt of a header that may be damaged. With a wrong salt, no batch is valid.
pub(crate) fn unverified_salt(bytes: &[u8]) -> Option<u32> {
    Fields::new(bytes.get(FIXED_BYTES..)?).u32().ok()
}

/// Returns the copies of the key's prefix in an encrypted segment whose header may be damaged.
pub(crate) fn unverified_key_prefixes(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.get(FIXED_BYTES + size_of::<u32>()..).unwrap_or_default().chunks(PREFIX_BYTES).take(2)
}

fn put_hard_state(bytes: &mut Vec<u8>, hard_state: &HardState) {
    let bit = |present: bool, bit: u8| if present { bit } else { 0 };
    let present = bit(hard_state.vote.is_some(), HAS_VOTE)
        | bit(hard_state.purged.is_some(), HAS_PURGED)
        | bit(hard_state.committed.is_some(), HAS_COMMITTED);
    bytes.put_u8(present);
    if let Some(vote) = hard_state.vote {
        put_vote(bytes, vote);
    }
    if let Some(position) = hard_state.purged {
        put_position(bytes, position);
    }
    if let Some(position) = hard_state.committed {
        put_position(bytes, position);
    }
}

fn take_hard_state(fields: &mut Fields<'_>) -> Result<HardState, FormatError> {
    let present = fields.u8()?;
    if present & !(HAS_VOTE | HAS_PURGED | HAS_COMMITTED) != 0 {
        return Err(FormatError { problem: "a group has unknown flags" });
    }
    let vote = if present & HAS_VOTE == 0 { None } else { Some(take_vote(fields)?) };
    let purged = if present & HAS_PURGED == 0 { None } else { Some(take_position(fields)?) };
    let committed = if present & HAS_COMMITTED == 0 { None } else { Some(take_position(fields)?) };
    Ok(HardState { vote, purged, committed })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> LogSegmentHeader {
        let key = GroupKey { group: GroupId(1), raft: RaftId(2) };
        let vote = Some(StoredVote { term: 3, leader: 4, committed: true });
        let purged = Some(LogPosition { term: 5, leader: 6, index: 7 });
        let committed = Some(LogPosition { term: 8, leader: 9, index: 10 });
        LogSegmentHeader {
            cluster: ClusterId([0xAB; 16]),
            node: NodeId(11),
            segment: 12,
            first: 13,
            salt: 0x0102_0304,
            key_prefix: None,
            sector: 512,
            hard_state: BTreeMap::from([(key, HardState { vote, purged, committed })]),
        }
    }

    #[test]
    fn version_1_is_frozen() {
        let bytes = header().encode();
        let hex: String = bytes[..154].iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, include_str!("testdata/header_v1.hex").trim(), "the bytes of a header");
        assert!(
            bytes.len() == 512 && bytes[154..].iter().all(|byte| *byte == 0),
            "zeros up to the sector"
        );
        assert_eq!(
            LogSegmentHeader::decode("f", &bytes).expect("the bytes are intact"),
            (header(), 512),
            "it is read back"
        );
    }

    #[test]
    fn version_2_is_frozen() {
        let hex = include_str!("testdata/header_v2.hex").trim();
        let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let header =
            LogSegmentHeader { key_prefix: bytes[24..].first_chunk().copied(), ..header() };
        assert!(header.encode().starts_with(&bytes));
        assert_eq!(LogSegmentHeader::decode("f", &bytes).unwrap(), (header, 512));
    }

    #[test]
    fn every_damaged_byte_is_noticed() {
        let bytes = header().encode();
        for at in 0..154 {
            for bit in 0..8 {
                let mut damaged = bytes.clone();
                damaged[at] ^= 1 << bit;
                assert!(
                    matches!(
                        LogSegmentHeader::decode("f", &damaged),
                        Err(LogError::Damaged { .. })
                    ),
                    "byte {at}, bit {bit}"
                );
            }
        }
        for length in 0..154 {
            assert!(LogSegmentHeader::decode("f", &bytes[..length]).is_err(), "cut to {length}");
        }
    }
}
