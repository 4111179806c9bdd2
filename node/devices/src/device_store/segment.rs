//! A segment file: its name, its header, and reads of its records.
//!
//! The header is stored twice, in separate sectors of the first 8 KiB, because no record can be
//! verified without its salt. A segment gets its final name only after both copies are durable.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustix::io::Errno;
use skep_cipher::DiskKey;
use skep_placement::checksum::verify_blocks;
use skep_placement::ids::{ClusterId, DeviceId, NodeId};

use super::cipher::{KeyFingerprint, RecordCipher, RecordNonce};
use super::fields::{DeviceFields, put};
use super::files::{DeviceFiles, SegmentFile, sync_folder};
use super::limits::BLOCK_BYTES;
use super::record::{ChecksumSeed, HEADER_LENGTH, Location, RecordHeader, nonce_of};

/// The offset of the first record.
pub(super) const DATA_START: u64 = 8192;

const MAGIC: [u8; 8] = *b"SKEPSEG\n";
const VERSION: u16 = 1;
/// The version of encrypted segments, in which the key's fingerprint follows the salt.
const VERSION_ENCRYPTED: u16 = 2;
/// The length of the longer version of the header.
const LENGTH: usize = 84;
const COPIES_AT: [u64; 2] = [0, 4096];

/// The size class of the records in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SegmentClass {
    /// Payloads of 64 KiB and more, aligned to 4 KiB, freed by punching.
    Large,
    /// Packed records and tombstones.
    Small,
}

impl SegmentClass {
    fn code(self) -> u8 {
        match self {
            SegmentClass::Large => 1,
            SegmentClass::Small => 2,
        }
    }

    fn from_code(code: u8) -> Option<Self> {
        [SegmentClass::Large, SegmentClass::Small].into_iter().find(|class| class.code() == code)
    }

    fn prefix(self) -> &'static str {
        match self {
            SegmentClass::Large => "large",
            SegmentClass::Small => "small",
        }
    }
}

/// Returns the file name of a segment.
pub(super) fn segment_name(class: SegmentClass, number: u64) -> String {
    format!("{}-{number:016x}.seg", class.prefix())
}

/// Parses the class and number from a segment's file name. Returns `None` for other names.
pub(super) fn parse_segment_name(name: &str) -> Option<(SegmentClass, u64)> {
    let (prefix, rest) = name.split_once('-')?;
    let class = [SegmentClass::Large, SegmentClass::Small]
        .into_iter()
        .find(|class| class.prefix() == prefix)?;
    let number = u64::from_str_radix(rest.strip_suffix(".seg")?, 16).ok()?;
    (segment_name(class, number) == name).then_some((class, number))
}

/// The header at the start of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentHeader {
    /// The size class of the segment's records.
    pub class: SegmentClass,
    /// The segment's number on the device. Numbers are never reused.
    pub number: u64,
    /// The cluster of the device.
    pub cluster: ClusterId,
    /// The node that created it.
    pub node: NodeId,
    /// The device it belongs to.
    pub device: DeviceId,
    /// Seeds the checksums of its records.
    pub salt: u64,
}

impl SegmentHeader {
    pub(super) fn encode(&self, key: Option<KeyFingerprint>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(LENGTH);
        put(&mut bytes, MAGIC);
        let version = if key.is_some() { VERSION_ENCRYPTED } else { VERSION };
        put(&mut bytes, version.to_le_bytes());
        put(&mut bytes, [self.class.code(), 0, 0, 0, 0, 0]);
        put(&mut bytes, self.cluster.0);
        put(&mut bytes, self.node.0.to_le_bytes());
        put(&mut bytes, self.device.0.to_le_bytes());
        put(&mut bytes, self.number.to_le_bytes());
        put(&mut bytes, self.salt.to_le_bytes());
        if let Some(key) = key {
            put(&mut bytes, key.0.to_be_bytes());
        }
        let checksum = crc32c::crc32c(&bytes);
        put(&mut bytes, checksum.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<(SegmentHeader, Option<KeyFingerprint>)> {
        let mut fields = DeviceFields::new(bytes.strip_prefix(&MAGIC)?);
        let version = fields.u16()?;
        let [class, ..] = fields.take::<6>()?;
        let header = SegmentHeader {
            class: SegmentClass::from_code(class)?,
            cluster: ClusterId(fields.take()?),
            node: NodeId(fields.u64()?),
            device: DeviceId(fields.u64()?),
            number: fields.u64()?,
            salt: fields.u64()?,
        };
        let key = match version {
            VERSION => None,
            VERSION_ENCRYPTED => Some(KeyFingerprint(u128::from_be_bytes(fields.take()?))),
            _ => return None,
        };
        // The encoding ends with the checksum.
        bytes.starts_with(&header.encode(key)).then_some((header, key))
    }
}

/// An open segment.
#[derive(Debug)]
pub(super) struct Segment {
    pub(super) header: SegmentHeader,
    pub(super) file: Arc<dyn SegmentFile>,
    /// The key that the header names, or `None` in a plain segment.
    pub(super) fingerprint: Option<KeyFingerprint>,
    key: Option<DiskKey>,
}

/// An error from reading a stored record.
#[derive(Debug, thiserror::Error)]
pub enum RecordFault {
    /// The file system returned an error.
    #[error("the file system can't read it: {0}")]
    Io(#[from] io::Error),
    /// Both copies of the segment header are invalid.
    #[error("both headers of its segment are damaged")]
    Segment,
    /// The header is damaged or belongs to a different record.
    #[error("its header is damaged")]
    Header,
    /// The table of checksums is damaged.
    #[error("its table of checksums is damaged")]
    Table,
    /// A block of the payload is damaged.
    #[error("block {0} is damaged")]
    Block(u32),
}

impl RecordFault {
    /// Returns whether the stored data is lost and needs repair. Other failures, such as running
    /// out of file descriptors, may be transient.
    pub fn is_damage(&self) -> bool {
        match self {
            RecordFault::Io(error) => is_damage(error),
            RecordFault::Segment
            | RecordFault::Header
            | RecordFault::Table
            | RecordFault::Block(_) => true,
        }
    }
}

/// Returns whether a file system error indicates that stored data is lost.
pub(super) fn is_damage(error: &io::Error) -> bool {
    let lost = [Errno::IO, Errno::NODATA, Errno::BADMSG, Errno::UCLEAN, Errno::NOENT];
    lost.iter().any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// A record's header and the requested blocks.
#[derive(Debug)]
pub(super) struct RecordBlocks {
    pub(super) header: RecordHeader,
    pub(super) payload: Vec<u8>,
    pub(super) checksums: Vec<u32>,
    pub(super) cipher: RecordCipher,
}

impl Segment {
    fn new(
        header: SegmentHeader,
        file: Arc<dyn SegmentFile>,
        fingerprint: Option<KeyFingerprint>,
    ) -> Segment {
        // The record behind a large one usually belongs to another file, or is a parity shard.
        if header.class == SegmentClass::Large {
            file.disable_read_ahead();
        }
        Segment { header, file, fingerprint, key: None }
    }

    /// Opens a segment file and reads its header from either copy. Encrypted payloads can be read
    /// only after [`Self::unlock`].
    pub(super) fn open(files: &dyn DeviceFiles, path: &Path) -> Result<Segment, RecordFault> {
        let file = files.open(path)?;
        let (mut copy, mut failure) = ([0; LENGTH], RecordFault::Segment);
        for at in COPIES_AT {
            let read = file.read_exact_at(&mut copy, at).map_err(missing_is(RecordFault::Segment));
            match read.map(|()| SegmentHeader::decode(&copy)) {
                Ok(Some((header, fingerprint))) => {
                    return Ok(Segment::new(header, file, fingerprint));
                }
                // Recovery skips a damaged segment, so a transient error must not count as damage.
                Err(fault) if !fault.is_damage() => return Err(fault),
                Err(unreadable @ RecordFault::Io(_)) => failure = unreadable,
                Ok(None) | Err(_) => {}
            }
        }
        Err(failure)
    }

    /// Gives the segment its key. Returns false if it was not written with that one.
    pub(super) fn unlock(&mut self, key: Option<&DiskKey>) -> bool {
        let fits = self.fingerprint == KeyFingerprint::of(key);
        self.key = key.filter(|_key| fits).cloned();
        fits
    }

    /// Creates a segment file durably.
    pub(super) fn create(
        files: &dyn DeviceFiles,
        folder: &Path,
        header: SegmentHeader,
        key: Option<&DiskKey>,
    ) -> io::Result<Segment> {
        let name = segment_name(header.class, header.number);
        let temporary = folder.join(format!("{name}.tmp"));
        let file = files.create(&temporary)?;
        let fingerprint = KeyFingerprint::of(key);
        let encoded = header.encode(fingerprint);
        let written = COPIES_AT.into_iter().try_for_each(|at| file.write_all_at(&encoded, at));
        let synced =
            written.and_then(|()| file.set_length(DATA_START)).and_then(|()| file.sync_data());
        if let Err(error) = synced {
            // The next attempt uses the same name. If this removal fails, the next start cleans up.
            let _left_for_the_next_start = std::fs::remove_file(&temporary);
            return Err(error);
        }
        fail::fail_point!(super::failpoints::SEGMENT_CREATION);
        std::fs::rename(&temporary, folder.join(name))?;
        sync_folder(folder)?;
        Ok(Segment { key: key.cloned(), ..Segment::new(header, file, fingerprint) })
    }

    /// Returns true if the file still has a copy of the header.
    pub(super) fn has_header(&self) -> io::Result<bool> {
        let mut copy = [0; LENGTH];
        for at in COPIES_AT {
            match self.file.read_exact_at(&mut copy, at) {
                Ok(()) if SegmentHeader::decode(&copy) == Some((self.header, self.fingerprint)) => {
                    return Ok(true);
                }
                Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(false)
    }

    /// Writes both copies of the header again, durably.
    pub(super) fn rewrite_header(&self) -> io::Result<()> {
        let encoded = self.header.encode(self.fingerprint);
        COPIES_AT.into_iter().try_for_each(|at| self.file.write_all_at(&encoded, at))?;
        self.file.sync_data()
    }

    pub(super) fn seed(&self, offset: u64) -> ChecksumSeed {
        ChecksumSeed {
            salt: self.header.salt,
            location: Location { segment: self.header.number, offset },
        }
    }

    /// Reads and verifies a record's header and the blocks `first..end`. The range is clamped to
    /// the record's length.
    pub(super) fn read_record(
        &self,
        offset: u64,
        first: u32,
        end: u32,
    ) -> Result<RecordBlocks, RecordFault> {
        let found = self.read_unverified(offset, first, end)?;
        verify_blocks(found.header.shard.key().address(), first, &found.payload, &found.checksums)
            .map_err(|mismatch| RecordFault::Block(mismatch.block))?;
        Ok(found)
    }

    /// Reads like [`Self::read_record`], but does not verify the blocks.
    pub(super) fn read_unverified(
        &self,
        offset: u64,
        first: u32,
        end: u32,
    ) -> Result<RecordBlocks, RecordFault> {
        let (header, cipher) = self.read_cipher(offset)?;
        let mut table = self.read_table(offset, &header)?;
        let end = end.min(header.shard.blocks());
        let first = first.min(end);
        let start_byte = u64::from(first) * u64::from(BLOCK_BYTES);
        let end_byte =
            (u64::from(end) * u64::from(BLOCK_BYTES)).min(u64::from(header.shard.payload_length));
        let length = usize::try_from(end_byte.saturating_sub(start_byte))
            .expect("a payload is at most 8 MiB");
        let payload_at = offset + header.payload_at(self.header.class) + start_byte;
        let mut payload = self
            .file
            .read_vec_at(length, payload_at)
            .map_err(missing_is(RecordFault::Block(first)))?;
        cipher.apply(start_byte, &mut payload);
        let checksums =
            cipher.decrypt_table(first, &mut table[4 * first as usize..4 * end as usize]);
        Ok(RecordBlocks { header, payload, checksums, cipher })
    }

    pub(super) fn read_header(&self, offset: u64) -> Result<RecordHeader, RecordFault> {
        self.read_front(offset).map(|(header, _nonce)| header)
    }

    /// Reads a record's header, and derives its cipher.
    pub(super) fn read_cipher(
        &self,
        offset: u64,
    ) -> Result<(RecordHeader, RecordCipher), RecordFault> {
        let (header, nonce) = self.read_front(offset)?;
        Ok((header, RecordCipher::new(self.key.as_ref(), header.shard.key(), nonce)))
    }

    fn read_front(&self, offset: u64) -> Result<(RecordHeader, RecordNonce), RecordFault> {
        let mut front = [0; HEADER_LENGTH];
        self.file.read_exact_at(&mut front, offset).map_err(missing_is(RecordFault::Header))?;
        RecordHeader::decode(&front, self.seed(offset))
            .zip(nonce_of(&front))
            .ok_or(RecordFault::Header)
    }

    fn read_table(&self, offset: u64, header: &RecordHeader) -> Result<Vec<u8>, RecordFault> {
        let mut table = vec![0; header.table_length()];
        self.file
            .read_exact_at(&mut table, offset + HEADER_LENGTH as u64)
            .map_err(missing_is(RecordFault::Table))?;
        if crc32c::crc32c(&table) == header.table_checksum {
            Ok(table)
        } else {
            Err(RecordFault::Table)
        }
    }
}

/// Maps an unexpected end of file to the fault `part`, and other errors to [`RecordFault::Io`].
fn missing_is(part: RecordFault) -> impl FnOnce(io::Error) -> RecordFault {
    |error| if error.kind() == io::ErrorKind::UnexpectedEof { part } else { RecordFault::Io(error) }
}
