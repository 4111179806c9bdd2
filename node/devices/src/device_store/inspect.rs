//! Read-only inspection of a single segment file, for troubleshooting.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use skep_cipher::DiskKey;

use super::files::{DeviceFiles, SegmentFile, Space};
use super::record::RecordHeader;
use super::scan::{ScanItem, ScanTail, SegmentScan};
use super::segment::{DATA_START, RecordFault, Segment, SegmentHeader};

/// A record or a corrupt region in a segment.
#[derive(Debug)]
pub struct InspectedRecord {
    /// The offset in the file.
    pub offset: u64,
    /// The record's header, or `None` for a corrupt region before the next record.
    pub header: Option<RecordHeader>,
    /// The damage found, if any. Block faults are expected in a deleted record, whose payload may
    /// have been punched out.
    pub fault: Option<RecordFault>,
}

/// The contents of a segment file.
#[derive(Debug)]
pub struct SegmentInspection {
    /// The segment's header.
    pub header: SegmentHeader,
    /// Its records in order.
    pub records: Vec<InspectedRecord>,
    /// True if non-zero bytes follow the last record.
    pub has_torn_tail: bool,
    /// True if part of the file could not be read.
    pub has_unreadable_part: bool,
}

/// Reads a segment file and checks every byte of it, except payloads that `key` cannot decrypt.
///
/// # Errors
/// [`RecordFault::Io`] if the file can't be opened, [`RecordFault::Segment`] if both of its headers
/// are damaged.
pub fn inspect_segment(
    path: &Path,
    key: Option<&DiskKey>,
) -> Result<SegmentInspection, RecordFault> {
    let mut segment = Segment::open(&ReadOnlyFiles, path)?;
    let is_readable = segment.unlock(key);
    let mut scan = SegmentScan::new(&segment, DATA_START, segment.file.length()?);
    let mut records = Vec::new();
    for item in scan.by_ref() {
        records.push(match item {
            ScanItem::Bad { offset } => {
                InspectedRecord { offset, header: None, fault: Some(RecordFault::Header) }
            }
            ScanItem::Record { offset, header, .. } => InspectedRecord {
                offset,
                header: Some(header),
                fault: is_readable
                    .then(|| segment.read_record(offset, 0, u32::MAX).err())
                    .flatten(),
            },
        });
    }
    let ScanTail { garbage, unreadable } = scan.tail();
    Ok(SegmentInspection {
        header: segment.header,
        records,
        has_torn_tail: garbage,
        has_unreadable_part: unreadable,
    })
}

#[derive(Debug)]
struct ReadOnlyFiles;

#[derive(Debug)]
struct ReadOnlyFile(File);

fn read_only<T>() -> io::Result<T> {
    Err(io::ErrorKind::ReadOnlyFilesystem.into())
}

impl DeviceFiles for ReadOnlyFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        Ok(Arc::new(ReadOnlyFile(File::open(path)?)))
    }

    fn create(&self, _path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        read_only()
    }

    fn remove(&self, _path: &Path) -> io::Result<()> {
        read_only()
    }

    fn space(&self, _folder: &Path) -> io::Result<Space> {
        read_only()
    }
}

impl SegmentFile for ReadOnlyFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        read_only()
    }

    fn sync_data(&self) -> io::Result<()> {
        read_only()
    }

    fn punch(&self, _offset: u64, _length: u64) -> io::Result<()> {
        read_only()
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn is_unlinked(&self) -> io::Result<bool> {
        Ok(std::os::unix::fs::MetadataExt::nlink(&self.0.metadata()?) == 0)
    }

    fn set_length(&self, _length: u64) -> io::Result<()> {
        read_only()
    }

    fn forget_cached(&self) -> io::Result<()> {
        Ok(())
    }
}
