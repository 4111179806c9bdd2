//! Reads chunks from the devices of format 1, through their indexes.
//!
//! Invariant: a chunk is returned only if it has the keyed hash that named it.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use rocksdb::{DB, Options};
use skep_placement::checksum::{ShardAddress, block_checksums, block_count};
use skep_placement::chunk::keyed_hash;
use skep_placement::erasure::{decode, shard_length};
use skep_placement::ids::InstanceId;
use skep_placement::profile::Code;

use super::MigrationError;
use super::old_folders::OldFolder;

/// A record is a header of this length, a table of block checksums, and the payload.
const HEADER_BYTES: usize = 160;
/// The prefix of a segment's name, and the alignment of the payload within its records.
const SEGMENT_CLASSES: [(&str, usize); 2] = [("large", 4096), ("small", 1)];
/// The positions of two little-endian numbers in an entry of the index.
const SEGMENT_AT: usize = 8;
const OFFSET_AT: usize = 16;
const OPEN_FILES_MAX: i32 = 32;

/// A device that is open for reading.
pub(super) struct OldDevice {
    id: u64,
    segments: PathBuf,
    index: DB,
}

/// The description of a chunk by which its shards are found.
pub(super) struct WantedChunk<'a> {
    pub(super) hash: &'a [u8],
    pub(super) instance: InstanceId,
    pub(super) code: Code,
    pub(super) length: usize,
}

/// A verified chunk.
pub(super) struct FoundChunk {
    pub(super) plaintext: Vec<u8>,
    /// The device that lists each shard, even if the shard is damaged there.
    pub(super) holders: Vec<Option<u64>>,
}

impl OldDevice {
    pub(super) fn open(folder: &OldFolder) -> Result<Self, MigrationError> {
        let mut options = Options::default();
        options.set_max_open_files(OPEN_FILES_MAX);
        let index = DB::open_for_read_only(&options, folder.path.join("index"), false);
        let index = index.map_err(|error| {
            MigrationError::Refused(format!(
                "cannot read the index of {}: {error}; start and stop its node with the old \
                 release, or leave the folder out",
                folder.path.display()
            ))
        })?;
        Ok(Self { id: folder.device, segments: folder.path.join("segments"), index })
    }

    /// Returns the segment and the offset of a shard's record.
    fn locate(&self, hash: &[u8], address: ShardAddress) -> Option<(u64, u64)> {
        let InstanceId { node, boot, counter } = address.instance;
        let write = [node.0, boot.0, counter].map(u64::to_be_bytes).concat();
        let entry = self.index.get([b"p", hash, &write, &[address.index]].concat()).ok()??;
        let number = |at: usize| Some(u64::from_le_bytes(*entry.get(at..)?.first_chunk()?));
        number(SEGMENT_AT).zip(number(OFFSET_AT))
    }

    /// Returns a shard, unless it is unreadable or fails its block checksums.
    fn read(&self, place: (u64, u64), address: ShardAddress, length: usize) -> Option<Vec<u8>> {
        let (segment, offset) = place;
        let (file, alignment) = SEGMENT_CLASSES.into_iter().find_map(|(class, alignment)| {
            let path = self.segments.join(format!("{class}-{segment:016x}.seg"));
            Some((File::open(path).ok()?, alignment))
        })?;
        let table = HEADER_BYTES..HEADER_BYTES + 4 * block_count(length);
        let payload_at = table.end.next_multiple_of(alignment);
        let mut record = vec![0; payload_at + length];
        file.read_exact_at(&mut record, offset).ok()?;
        let payload = record.split_off(payload_at);
        let computed = block_checksums(address, &payload).into_iter().flat_map(u32::to_le_bytes);
        computed.eq(record.drain(table)).then_some(payload)
    }
}

/// Reads a chunk, or returns `None` if too few of its shards are intact.
pub(super) fn read_chunk(
    devices: &[OldDevice],
    key: &[u8; 32],
    wanted: &WantedChunk<'_>,
) -> Option<FoundChunk> {
    let &WantedChunk { hash, instance, code, length } = wanted;
    let (mut shards, mut holders) = (Vec::<Option<Vec<u8>>>::new(), Vec::new());
    for index in 0..code.total() {
        let address = ShardAddress { instance, index };
        let copies = devices.iter().filter_map(|it| Some((it, it.locate(hash, address)?)));
        let copies: Vec<_> = copies.collect();
        let holder =
            copies.iter().map(|(it, _)| it.id).min_by_key(|id| holders.contains(&Some(*id)));
        holders.push(holder);
        let is_needed = shards.iter().flatten().count() < usize::from(code.data());
        let mut copies = copies.into_iter().filter(|_| is_needed);
        shards.push(copies.find_map(|(it, at)| it.read(at, address, shard_length(code, length))));
    }
    let plaintext = decode(code, length, shards).ok()?;
    (keyed_hash(key, &plaintext) == hash).then_some(FoundChunk { plaintext, holders })
}
