//! Appends records to the active segment of each size class (large and small) and syncs them.
//!
//! A segment is synced before the next one of its class is created, so only the newest segment of
//! each class can have a torn tail.

use std::io;
use std::sync::Arc;

use rustix::io::Errno;
use skep_placement::ids::DeviceId;

use super::aligned::AlignedBuffer;
use super::cipher::{RecordCipher, RecordNonce};
use super::index::{IndexEntry, IndexedPosition};
use super::limits::{LARGE_BYTES_MIN, UNCACHED_CHUNK_BYTES_MIN};
use super::record::{HEADER_LENGTH, Location, RecordHeader, RecordKind};
use super::segment::{DATA_START, Segment, SegmentClass};
use super::segment_set::SegmentSet;
use super::shard::{ShardHeader, ShardRecord};

/// An error from appending a record.
#[derive(Debug)]
pub(super) enum AppendError {
    /// The disk is full, or no new segment can be opened. The segment is unchanged.
    Full,
    /// An I/O error after which the device can no longer be trusted.
    Io(io::Error),
}

/// The segment that receives the appends of its class.
#[derive(Debug)]
pub(super) struct ActiveSegment {
    pub(super) segment: Arc<Segment>,
    /// The offset of the next record.
    pub(super) end: u64,
    /// Every byte before this offset is durable.
    pub(super) synced: u64,
}

#[derive(Debug)]
pub(super) struct Appender {
    pub(super) segments: Arc<SegmentSet>,
    pub(super) device: DeviceId,
    pub(super) segment_bytes: u64,
    pub(super) large: Option<ActiveSegment>,
    pub(super) small: Option<ActiveSegment>,
    pub(super) buffer: AlignedBuffer,
    /// The number of fdatasync calls.
    pub(super) syncs: u64,
    /// Record bytes written.
    pub(super) bytes_written: u64,
}

/// Returns whether an error means that the disk or the quota is full.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl From<io::Error> for AppendError {
    fn from(error: io::Error) -> Self {
        if is_full(&error) { AppendError::Full } else { AppendError::Io(error) }
    }
}

/// Syncs a segment. Power-loss tests skip the sync to prove that they detect its absence.
fn sync(segment: &Segment) -> io::Result<()> {
    fail::fail_point!(super::failpoints::SKIP_SYNC, |_left_out| Ok(()));
    segment.file.sync_data()
}

impl Appender {
    /// Appends a shard and returns its index entry.
    pub(super) fn append_shard(&mut self, record: &ShardRecord) -> Result<IndexEntry, AppendError> {
        let key = self.segments.key.as_ref();
        let cipher = RecordCipher::new(key, record.header.key(), RecordNonce::draw(key)?);
        self.append_with(record, &cipher)
    }

    /// Appends a shard with a cipher that is new, or that has decrypted exactly this record.
    pub(super) fn append_with(
        &mut self,
        record: &ShardRecord,
        cipher: &RecordCipher,
    ) -> Result<IndexEntry, AppendError> {
        // The writer has validated puts, and compaction reads exactly the lengths in the header.
        // A mismatch would make this record overlap the next one.
        assert_eq!(
            (record.payload.len(), record.checksums.len()),
            (record.header.payload_length as usize, record.header.blocks() as usize),
            "a shard's payload and checksums must match its header"
        );
        let class = if record.header.payload_length >= LARGE_BYTES_MIN {
            SegmentClass::Large
        } else {
            SegmentClass::Small
        };
        let table = cipher.encrypt_table(&record.checksums);
        let table_checksum = crc32c::crc32c(&table);
        let header = RecordHeader {
            kind: RecordKind::Shard,
            device: self.device,
            shard: record.header,
            table_checksum,
            synced: 0,
        };
        let location = self.append(class, header, &table, &record.payload, cipher)?;
        Ok(IndexEntry { header: record.header, location, table_checksum })
    }

    /// Appends a tombstone for a record.
    pub(super) fn append_tombstone(&mut self, deleted: &IndexEntry) -> Result<(), AppendError> {
        let shard = ShardHeader { plaintext_length: 0, payload_length: 0, ..deleted.header };
        let kind = RecordKind::Tombstone(deleted.location);
        let header =
            RecordHeader { kind, device: self.device, shard, table_checksum: 0, synced: 0 };
        self.append(SegmentClass::Small, header, &[], &[], &RecordCipher::default())
            .map(|_location| ())
    }

    /// Makes all appended records durable.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        for active in [&mut self.large, &mut self.small].into_iter().flatten() {
            if active.synced < active.end {
                sync(&active.segment)?;
                active.synced = active.end;
                self.syncs += 1;
            }
        }
        Ok(())
    }

    /// Returns whether every appended record is durable.
    pub(super) fn is_synced(&self) -> bool {
        [&self.large, &self.small].into_iter().flatten().all(|active| active.synced >= active.end)
    }

    /// Returns the ends of the active large and small segments.
    pub(super) fn positions(&self) -> [IndexedPosition; 2] {
        [&self.large, &self.small].map(|active| {
            active.as_ref().map(|active| Location {
                segment: active.segment.header.number,
                offset: active.end,
            })
        })
    }

    fn append(
        &mut self,
        class: SegmentClass,
        mut header: RecordHeader,
        table: &[u8],
        payload: &[u8],
        cipher: &RecordCipher,
    ) -> Result<Location, AppendError> {
        fail::fail_point!(super::failpoints::BEFORE_WRITE);
        let length = header.length(class);
        let active = self.active_for(class, length)?;
        let offset = active.end;
        // An append would fill a truncated file with zeros, and hide the loss from the next start.
        if active.synced == offset
            && active.segment.file.length()?.next_multiple_of(class.alignment()) < offset
        {
            return Err(AppendError::Io(io::Error::other("a segment has been truncated")));
        }
        header.synced = active.synced;
        let front_length =
            usize::try_from(header.payload_at(class)).expect("a header and its table are short");
        let mut front = vec![0; front_length];
        front[..HEADER_LENGTH]
            .copy_from_slice(&header.encode(active.segment.seed(offset), cipher.nonce));
        front[HEADER_LENGTH..HEADER_LENGTH + table.len()].copy_from_slice(table);
        let segment = Arc::clone(&active.segment);
        let file = &segment.file;
        let is_bulk = header.shard.plaintext_length >= UNCACHED_CHUNK_BYTES_MIN;
        let is_uncached = is_bulk && class == SegmentClass::Large;
        let written = match &cipher.stream {
            None if is_uncached => {
                file.write_parts_uncached_at(self.buffer.align(&front, payload), offset)
            }
            None => file.write_parts_at([front.as_slice(), payload], offset),
            Some(stream) if is_uncached => {
                file.write_uncached_at(self.buffer.encrypt(&front, payload, stream), offset)
            }
            Some(stream) => {
                let padded = self.buffer.encrypt(&front, payload, stream);
                file.write_all_at(&padded[..front.len() + payload.len()], offset)
            }
        };
        if let Err(error) = written {
            // Truncate the partial record, so that no garbage follows the last record.
            file.set_length(offset).map_err(AppendError::Io)?;
            return Err(error.into());
        }
        self.slot(class).as_mut().expect("the segment was just written").end += length;
        let location = Location { segment: segment.header.number, offset };
        self.bytes_written += length;
        Ok(location)
    }

    /// Returns the active segment of a class, starting a new one if the record does not fit.
    fn active_for(
        &mut self,
        class: SegmentClass,
        length: u64,
    ) -> Result<&mut ActiveSegment, AppendError> {
        let segment_bytes = self.segment_bytes;
        let has_room = |active: &ActiveSegment| {
            active.end == DATA_START || active.end + length <= segment_bytes
        };
        if !self.slot(class).as_ref().is_some_and(has_room) {
            self.begin_segment(class)?;
        }
        Ok(self.slot(class).as_mut().expect("the segment was just created"))
    }

    /// Seals the active segment of a class and starts a new one.
    pub(super) fn begin_segment(&mut self, class: SegmentClass) -> Result<(), AppendError> {
        if let Some(full) = self.slot(class).as_mut().filter(|active| active.synced < active.end) {
            full.segment.file.sync_data().map_err(AppendError::Io)?;
            full.synced = full.end;
            self.syncs += 1;
        }
        let segment = self.segments.create(class).map_err(|error| {
            // A shortage of file descriptors says nothing about the disk, and passes.
            match Errno::from_io_error(&error) {
                Some(Errno::MFILE | Errno::NFILE) => AppendError::Full,
                _ => error.into(),
            }
        })?;
        *self.slot(class) = Some(ActiveSegment { segment, end: DATA_START, synced: DATA_START });
        Ok(())
    }

    fn slot(&mut self, class: SegmentClass) -> &mut Option<ActiveSegment> {
        match class {
            SegmentClass::Large => &mut self.large,
            SegmentClass::Small => &mut self.small,
        }
    }
}
