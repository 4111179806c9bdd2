//! Tracks a device's segments and caches a bounded number of open files.
//!
//! Segment numbers increase and are never reused, so a location always identifies the same record.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use skep_cipher::DiskKey;

use super::files::{DeviceFiles, sync_folder};
use super::identity::DeviceIdentity;
use super::limits::LARGE_ALIGNMENT;
use super::record::Location;
use super::segment::{
    RecordFault, Segment, SegmentClass, SegmentHeader, parse_segment_name, segment_name,
};

/// The file name suffixes of a segment and of the marker showing that it is being emptied.
const SUFFIX: &str = ".seg";
const MARK_SUFFIX: &str = ".emptying";
/// The suffix of the marker showing that recovery could not read all of a segment.
const UNREAD_SUFFIX: &str = ".unread";

/// The subfolder of a device that holds the segments.
pub(super) const SEGMENT_FOLDER: &str = "segments";

#[derive(Debug)]
pub(super) struct SegmentSet {
    folder: PathBuf,
    identity: DeviceIdentity,
    files: Arc<dyn DeviceFiles>,
    open_max: usize,
    /// The key of all segments, or `None` on a plain device.
    pub(super) key: Option<DiskKey>,
    /// False if punching would free nothing, so that only compaction does.
    pub(super) frees_holes: bool,
    state: Mutex<SegmentSetState>,
}

#[derive(Debug, Default)]
struct SegmentSetState {
    known: BTreeMap<u64, SegmentClass>,
    open: BTreeMap<u64, OpenSegment>,
    uses: u64,
    /// Numbers up to this one may have belonged to segments that no longer exist.
    used_before: u64,
    /// The segment being emptied. Its marker file is created before any record is copied.
    emptying: Option<u64>,
    /// The segments that may hold live records which the index lacks, each with the number of its
    /// records that recovery is known to have replayed. The marker files contain these numbers.
    unread: BTreeMap<u64, u64>,
    /// The number of segments removed since the device was opened.
    removed: u64,
}

#[derive(Debug)]
struct OpenSegment {
    segment: Arc<Segment>,
    last_use: u64,
}

impl SegmentSetState {
    /// Returns an open segment, and marks it as the most recently used.
    fn use_open(&mut self, number: u64) -> Option<Arc<Segment>> {
        let open = self.open.get_mut(&number)?;
        self.uses += 1;
        open.last_use = self.uses;
        Some(Arc::clone(&open.segment))
    }

    fn next_number(&self) -> u64 {
        let newest = self.known.last_key_value().map_or(0, |(number, _class)| *number);
        newest.max(self.used_before) + 1
    }
}

impl SegmentSet {
    /// Lists the segments of a device folder, and removes temporary files and stale markers.
    pub(super) fn list(
        device_folder: &Path,
        identity: DeviceIdentity,
        files: Arc<dyn DeviceFiles>,
        open_max: usize,
        key: Option<DiskKey>,
    ) -> io::Result<Self> {
        let folder = device_folder.join(SEGMENT_FOLDER);
        std::fs::create_dir_all(&folder)?;
        let mut known = BTreeMap::new();
        let (mut marks, mut unread) = (Vec::new(), BTreeMap::new());
        for file in std::fs::read_dir(&folder)? {
            let file = file?;
            let name = file.file_name();
            let Some(name) = name.to_str() else { continue };
            if name.ends_with(".seg.tmp") {
                std::fs::remove_file(file.path())?;
            } else if let Some(marked) = name.strip_suffix(MARK_SUFFIX) {
                marks.extend(
                    parse_segment_name(&format!("{marked}{SUFFIX}"))
                        .map(|(_class, number)| (number, file.path())),
                );
            } else if let Some(marked) = name.strip_suffix(UNREAD_SUFFIX) {
                let segment = parse_segment_name(&format!("{marked}{SUFFIX}"));
                let text = std::fs::read_to_string(file.path()).unwrap_or_default();
                let replayed: u64 = text.parse().unwrap_or(0);
                unread.extend(segment.map(|(_class, number)| (number, replayed)));
            } else if let Some((class, number)) = parse_segment_name(name) {
                known.insert(number, class);
            }
        }
        let mut emptying = None;
        for (number, mark) in marks {
            if known.contains_key(&number) {
                emptying = Some(number);
            } else {
                std::fs::remove_file(mark)?;
            }
        }
        let state =
            Mutex::new(SegmentSetState { known, emptying, unread, ..SegmentSetState::default() });
        let frees_holes = crate::file_system_type::frees_holes(&folder);
        Ok(Self { folder, identity, files, open_max, key, frees_holes, state })
    }

    fn state(&self) -> MutexGuard<'_, SegmentSetState> {
        // A panic cannot leave the state half updated, so poisoning can be ignored.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the segment numbers of a class, oldest first.
    pub(super) fn numbers(&self, class: SegmentClass) -> Vec<u64> {
        self.state()
            .known
            .iter()
            .filter(|(_number, of)| **of == class)
            .map(|(number, _of)| *number)
            .collect()
    }

    /// Returns the class of a segment, or `None` if the segment does not exist.
    pub(super) fn class(&self, number: u64) -> Option<SegmentClass> {
        self.state().known.get(&number).copied()
    }

    /// Returns the number of segments.
    pub(super) fn count(&self) -> u64 {
        self.state().known.len() as u64
    }

    /// Returns a segment, opening its file if necessary.
    pub(super) fn get(&self, number: u64) -> Result<Arc<Segment>, RecordFault> {
        let mut state = self.state();
        if let Some(segment) = state.use_open(number) {
            return Ok(segment);
        }
        let class = *state.known.get(&number).ok_or(RecordFault::Segment)?;
        drop(state);
        let mut segment =
            Segment::open(&*self.files, &self.folder.join(segment_name(class, number)))?;
        let SegmentHeader { class: stated_class, number: stated, cluster, device, .. } =
            segment.header;
        let DeviceIdentity { cluster: our_cluster, device: our_device, .. } = self.identity;
        if (stated_class, stated, cluster, device) != (class, number, our_cluster, our_device)
            || !segment.unlock(self.key.as_ref())
        {
            return Err(RecordFault::Segment);
        }
        Ok(self.keep(Arc::new(segment)))
    }

    /// Returns a segment if its file is open. It does not wait for a thread that closes a file.
    pub(super) fn get_if_open(&self, number: u64) -> Option<Arc<Segment>> {
        self.state.try_lock().ok()?.use_open(number)
    }

    /// Returns true if a segment cannot be opened because both its headers are damaged. This
    /// excludes a file with the intact header of another segment, which may be someone else's data.
    pub(super) fn has_lost_header(&self, number: u64) -> bool {
        let is_headerless =
            |path: PathBuf| matches!(Segment::open(&*self.files, &path), Err(RecordFault::Segment));
        self.get(number).is_err() && self.path(number).is_some_and(is_headerless)
    }

    /// Returns the segments whose files are open, which include the active ones.
    pub(super) fn open(&self) -> Vec<Arc<Segment>> {
        self.state().open.values().map(|open| Arc::clone(&open.segment)).collect()
    }

    /// Makes sure that no segment created later gets this number or a lower one.
    pub(super) fn retire_number(&self, number: u64) {
        let mut state = self.state();
        state.used_before = state.used_before.max(number);
    }

    /// Creates the next segment of a class, durably.
    pub(super) fn create(&self, class: SegmentClass) -> io::Result<Arc<Segment>> {
        let number = self.state().next_number();
        assert!(!self.exists(number), "creating segment {number} would overwrite an existing one");
        let salt = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
        let DeviceIdentity { cluster, node, device } = self.identity;
        let header = SegmentHeader { class, number, cluster, node, device, salt };
        let segment = Segment::create(&*self.files, &self.folder, header, self.key.as_ref())?;
        self.state().known.insert(number, class);
        Ok(self.keep(Arc::new(segment)))
    }

    /// Returns the segment being emptied. It must be removed before any other.
    pub(super) fn emptying(&self) -> Option<u64> {
        self.state().emptying
    }

    /// Returns the number of segments removed since the device was opened.
    pub(super) fn removed(&self) -> u64 {
        self.state().removed
    }

    /// Durably marks a segment before its records are copied. Call this again after an error or a
    /// restart.
    pub(super) fn begin_emptying(&self, number: u64) -> io::Result<()> {
        assert!(
            self.emptying().is_none_or(|emptying| emptying == number),
            "only one segment may be emptied at a time"
        );
        let Some(path) = self.path(number) else { return Ok(()) };
        self.create_marker(&path, MARK_SUFFIX)?;
        // Set this before the sync, which may fail. No other segment may get a marker while this
        // one exists, because startup honors only one marker.
        self.state().emptying = Some(number);
        sync_folder(&self.folder)
    }

    /// Durably removes the mark of [`Self::begin_emptying`], if this segment has it.
    pub(super) fn abandon_emptying(&self, number: u64) -> io::Result<()> {
        if let Some(path) = self.path(number).filter(|_| self.emptying() == Some(number)) {
            match self.files.remove(&path.with_extension(&MARK_SUFFIX[1..])) {
                // An earlier attempt has failed only to sync the removal.
                Err(error) if error.kind() == io::ErrorKind::NotFound => sync_folder(&self.folder)?,
                removed => removed?,
            }
            self.state().emptying = None;
        }
        Ok(())
    }

    fn create_marker(&self, segment: &Path, suffix: &str) -> io::Result<()> {
        match self.files.create(&segment.with_extension(&suffix[1..])) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _created_now_or_before => Ok(()),
        }
    }

    /// Durably marks a segment that gave read errors. Call this before the index moves past it.
    pub(super) fn mark_unread(&self, number: u64, replayed: u64) -> io::Result<()> {
        let Some(path) = self.path(number) else { return Ok(()) };
        self.create_marker(&path, UNREAD_SUFFIX)?;
        // A number that is lost or too low only costs one more rebuild of the index.
        let marker = path.with_extension(&UNREAD_SUFFIX[1..]);
        let _best_effort = std::fs::write(marker, replayed.to_string());
        self.state().unread.insert(number, replayed);
        sync_folder(&self.folder)
    }

    /// Returns true if a segment may hold live records that the index lacks.
    pub(super) fn is_unread(&self, number: u64) -> bool {
        self.state().unread.contains_key(&number)
    }

    /// Returns the number of records that were replayed from such a segment, or `None` for others.
    pub(super) fn replayed_of_unread(&self, number: u64) -> Option<u64> {
        self.state().unread.get(&number).copied()
    }

    /// Removes these marks, because all segments are about to be read again.
    pub(super) fn clear_unread(&self) -> io::Result<()> {
        let unread = std::mem::take(&mut self.state().unread);
        let mut paths = unread.into_keys().filter_map(|number| self.path(number));
        paths.try_for_each(|path| self.files.remove(&path.with_extension(&UNREAD_SUFFIX[1..])))
    }

    /// Removes a segment that the index no longer references. Open handles stay readable.
    pub(super) fn remove(&self, number: u64) -> io::Result<()> {
        let Some(path) = self.path(number) else { return Ok(()) };
        let emptying = self.emptying();
        assert!(
            emptying.is_none_or(|emptying| emptying == number),
            "cannot remove a segment while another is being emptied: it may hold copies"
        );
        self.files.remove(&path)?;
        let mut state = self.state();
        state.known.remove(&number);
        state.open.remove(&number);
        state.used_before = state.used_before.max(number);
        state.removed += 1;
        state.emptying = None;
        drop(state);
        if emptying.is_some() {
            // Crash recovery relies on the marker, so remove it only after the segment is durably
            // gone.
            self.files.remove(&path.with_extension(&MARK_SUFFIX[1..]))?;
        }
        Ok(())
    }

    /// Returns the path of a segment's file.
    pub(super) fn path(&self, number: u64) -> Option<PathBuf> {
        let class = self.class(number)?;
        Some(self.folder.join(segment_name(class, number)))
    }

    /// Returns whether a segment exists.
    pub(super) fn exists(&self, number: u64) -> bool {
        self.state().known.contains_key(&number)
    }

    /// Punches out the payload of a deleted large record. Returns `false` if the file system
    /// refuses, which does not affect correctness.
    pub(super) fn punch(&self, location: Location) -> bool {
        if !self.frees_holes {
            return true;
        }
        let Ok(segment) = self.get(location.segment) else { return true };
        if segment.header.class != SegmentClass::Large {
            return true;
        }
        let Ok(header) = segment.read_header(location.offset) else { return true };
        let payload_at = location.offset + header.payload_at(SegmentClass::Large);
        segment
            .file
            .punch(
                payload_at,
                u64::from(header.shard.payload_length).next_multiple_of(LARGE_ALIGNMENT),
            )
            .is_ok()
    }

    fn keep(&self, segment: Arc<Segment>) -> Arc<Segment> {
        let mut state = self.state();
        while state.open.len() >= self.open_max {
            // Evict only a segment that nobody else is using. Evicting one that is in use would not
            // close its file.
            let oldest = state
                .open
                .iter()
                .filter(|(_number, open)| Arc::strong_count(&open.segment) == 1)
                .min_by_key(|(_number, open)| open.last_use)
                .map(|(number, _open)| *number);
            let Some(oldest) = oldest else { break };
            state.open.remove(&oldest);
        }
        if !state.known.contains_key(&segment.header.number) {
            // The segment was just removed. Caching its handle would keep the space allocated.
            return segment;
        }
        state.uses += 1;
        let last_use = state.uses;
        // If two threads have opened the file at once, both use the first handle.
        let open = state.open.entry(segment.header.number);
        Arc::clone(&open.or_insert(OpenSegment { segment, last_use }).segment)
    }
}
