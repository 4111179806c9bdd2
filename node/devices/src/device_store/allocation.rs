//! Measures a device's disk usage and the space that compaction can reclaim.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::index::SegmentLive;
use super::segment::{SegmentClass, parse_segment_name};
use super::shared::DeviceContext;

/// The unit of `st_blocks`.
const STAT_BLOCK_BYTES: u64 = 512;

/// A recent measurement of a device's disk usage.
#[derive(Clone, Debug, Default)]
pub(super) struct Allocation {
    /// The size of the device folder as `du` reports it, plus the holes that keep their space.
    pub(super) total_bytes: u64,
    /// The bytes allocated to each segment, excluding preallocation past its end.
    pub(super) segments: BTreeMap<u64, u64>,
    /// The segment space that live records do not use.
    pub(super) reclaimable_bytes: u64,
}

impl Allocation {
    /// Measures every file in the device folder.
    pub(super) fn measure(shared: &DeviceContext) -> io::Result<Self> {
        let mut found = Self::default();
        found.add_folder(&shared.folder, shared.segments.frees_holes)?;
        for (number, bytes) in &found.segments {
            let class = shared.segments.class(*number).unwrap_or(SegmentClass::Small);
            found.reclaimable_bytes +=
                bytes.saturating_sub(shared.index.live_in(*number).stored_bytes(class));
        }
        Ok(found)
    }

    fn add_folder(&mut self, folder: &Path, frees_holes: bool) -> io::Result<()> {
        for file in std::fs::read_dir(folder)? {
            let file = file?;
            let metadata = match file.metadata() {
                Ok(metadata) => metadata,
                // The file was removed after the folder was listed.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            self.total_bytes += allocated_bytes(&metadata);
            if metadata.is_dir() {
                match self.add_folder(&file.path(), frees_holes) {
                    // `lost+found` is usually readable only by root.
                    Err(error)
                        if matches!(
                            error.kind(),
                            io::ErrorKind::PermissionDenied | io::ErrorKind::NotFound
                        ) => {}
                    added => added?,
                }
            } else if let Some((_class, number)) =
                file.file_name().to_str().and_then(parse_segment_name)
            {
                let holes = metadata.len().saturating_sub(allocated_bytes(&metadata));
                // Earlier releases punched holes on every file system.
                let kept_holes = if frees_holes { 0 } else { holes };
                self.total_bytes += kept_holes;
                self.segments.insert(number, metadata.len() - holes + kept_holes);
            }
        }
        Ok(())
    }
}

fn allocated_bytes(metadata: &Metadata) -> u64 {
    metadata.blocks() * STAT_BLOCK_BYTES
}

impl SegmentLive {
    /// Estimates the space that the live records use, including headers, checksums and padding.
    pub(super) fn stored_bytes(self, class: SegmentClass) -> u64 {
        let beside_payload = match class {
            SegmentClass::Large => 6 * 1024,
            SegmentClass::Small => 168,
        };
        self.bytes + self.records * beside_payload
    }
}
