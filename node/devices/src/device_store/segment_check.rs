//! Checks that the open segments would still be found at the next start.
//!
//! Reads and writes use a cached file handle and header, so they keep succeeding after the file was
//! deleted or has lost its header. The compaction thread runs this check, because no other thread
//! removes segments.
//!
//! Invariant: if a segment is damaged in this way, the device first saves what it can through the
//! open handle. It then accepts no further write until it has been reopened, and after that it
//! requests a scrub.

use std::io;
use std::path::Path;

use super::IDENTITY_FILE;
use super::files::sync_folder;
use super::limits::MOVED_BYTES_MAX;
use super::recovery::mark_loss;
use super::segment::Segment;
use super::shared::DeviceContext;

/// Fails the device if an open segment is deleted or lacks its header.
pub(super) fn run(shared: &DeviceContext) {
    // Do not count an I/O error as damage. It may be transient, and reads report it anyway.
    let is_damaged = |segment: &Segment, path: &Path| {
        is_deleted(segment, path).unwrap_or(false) || !segment.has_header().unwrap_or(true)
    };
    let open = shared.segments.open().into_iter();
    let damaged: Vec<_> = open
        .filter_map(|segment| Some((shared.segments.path(segment.header.number)?, segment)))
        .filter(|(path, segment)| is_damaged(segment, path))
        .collect();
    let Some((first, _segment)) = damaged.first() else { return };
    // If the identity file is gone too, the disk was emptied or unmounted. Do not write to its
    // folder.
    if !shared.folder.join(IDENTITY_FILE).exists() {
        return;
    }
    let reason = format!("{} was deleted or overwritten", first.display());
    shared.fail(&reason);
    mark_loss(&shared.folder);
    for (path, segment) in &damaged {
        if let Err(error) = restore(shared, segment, path) {
            tracing::error!(path = %path.display(), %error, "a segment cannot be restored");
        }
    }
    // Mark the index as failed, because that makes the node reopen the device and rebuild the
    // index.
    shared.fail_index(&reason);
}

fn is_deleted(segment: &Segment, path: &Path) -> io::Result<bool> {
    Ok(segment.file.is_unlinked()? || !std::fs::exists(path)?)
}

/// Rewrites a segment's header. If the file was deleted, also recreates it from the open handle.
fn restore(shared: &DeviceContext, segment: &Segment, path: &Path) -> io::Result<()> {
    segment.rewrite_header()?;
    if !is_deleted(segment, path)? {
        return Ok(());
    }
    let (folder, temporary) = (path.with_file_name(""), path.with_extension("seg.tmp"));
    std::fs::create_dir_all(&folder)?;
    super::close_subfolders(&shared.folder);
    let (copy, length) = (shared.files.create(&temporary)?, segment.file.length()?);
    copy.set_length(length)?;
    let mut offset = 0;
    while offset < length {
        let piece = MOVED_BYTES_MAX.min(length - offset);
        let bytes =
            segment.file.read_vec_at(piece.try_into().expect("a piece is short"), offset)?;
        // Skip pieces that are all zeros, so that the holes punched for deleted records stay holes.
        if bytes.iter().any(|byte| *byte != 0) {
            copy.write_all_at(&bytes, offset)?;
        }
        offset += piece;
    }
    copy.sync_data()?;
    std::fs::rename(&temporary, path)?;
    sync_folder(&folder)
}
