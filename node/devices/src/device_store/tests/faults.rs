//! A file system that injects errors and loses unsynced data in a simulated crash.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::device_store::{DeviceFiles, SegmentFile, Space, SystemFiles};

const EIO: i32 = 5;
const EOPNOTSUPP: i32 = 95;

#[derive(Clone, Debug, Default)]
pub(super) struct FaultyFiles {
    plan: Arc<Mutex<FileFaults>>,
}

#[derive(Debug, Default)]
pub(super) struct FileFaults {
    pub(super) sync_error: Option<i32>,
    pub(super) write_error: Option<i32>,
    pub(super) read_error: Option<i32>,
    /// Reads that end at or before this offset are exempt from `read_error`.
    pub(super) readable_bytes: u64,
    /// The files and offsets of bytes that cannot be read.
    pub(super) bad_bytes: Vec<(PathBuf, u64)>,
    pub(super) free_bytes: Option<u64>,
    pub(super) syncs: u64,
    /// The number of modifying operations until a simulated crash. All later ones fail.
    pub(super) steps_left: Option<u64>,
    /// The file system can't punch holes.
    pub(super) is_unpunchable: bool,
    /// The synced length of each file.
    synced: BTreeMap<PathBuf, u64>,
}

#[derive(Debug)]
struct FaultyFile {
    path: PathBuf,
    inner: Arc<dyn SegmentFile>,
    files: FaultyFiles,
}

impl FaultyFiles {
    pub(super) fn plan(&self) -> MutexGuard<'_, FileFaults> {
        self.plan.lock().expect("no test panics with the plan")
    }

    /// Counts one modifying operation, or fails if the simulated crash has happened.
    fn step(&self) -> io::Result<()> {
        let mut plan = self.plan();
        match &mut plan.steps_left {
            Some(0) => fault(Some(EIO)),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Simulates a power failure. Each file keeps the fraction `keep`/256 of its unsynced bytes. A
    /// run of zeros is written into the kept part, at the fraction `hole`/256 of its length.
    pub(super) fn lose_unsynced(&self, keep: u64, hole: u64) {
        for (path, synced) in &self.plan().synced {
            let Ok(file) = SystemFiles.open(path) else { continue };
            let length = file.length().expect("a length");
            let unsynced = length.saturating_sub(*synced);
            let kept = synced + unsynced * keep / 256;
            if kept < length {
                file.set_length(kept).expect("cut");
            }
            let hole_at = synced + kept.saturating_sub(*synced) * hole / 256;
            let zeros = usize::try_from(kept.saturating_sub(hole_at).min(5000)).expect("short");
            if unsynced > 0 && zeros > 0 {
                file.write_all_at(&vec![0; zeros], hole_at).expect("zeros");
            }
        }
    }
}

fn fault(error: Option<i32>) -> io::Result<()> {
    error.map_or(Ok(()), |code| Err(io::Error::from_raw_os_error(code)))
}

impl DeviceFiles for FaultyFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        let inner = SystemFiles.open(path)?;
        self.plan().synced.entry(path.to_owned()).or_insert(inner.length()?);
        Ok(Arc::new(FaultyFile { path: path.to_owned(), inner, files: self.clone() }))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        fault(self.plan().write_error)?;
        self.step()?;
        let inner = SystemFiles.create(path)?;
        let path = path.with_extension("");
        Ok(Arc::new(FaultyFile { path, inner, files: self.clone() }))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.step()?;
        SystemFiles.remove(path)
    }

    fn space(&self, folder: &Path) -> io::Result<Space> {
        let space = SystemFiles.space(folder)?;
        let free_bytes = self.plan().free_bytes.unwrap_or(space.free_bytes);
        Ok(Space { free_bytes, ..space })
    }
}

impl SegmentFile for FaultyFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        if offset + bytes.len() as u64 > self.files.plan().readable_bytes {
            fault(self.files.plan().read_error)?;
        }
        let range = offset..offset + bytes.len() as u64;
        let is_hit = |(path, at): &(PathBuf, u64)| *path == self.path && range.contains(at);
        fault(self.files.plan().bad_bytes.iter().any(is_hit).then_some(EIO))?;
        self.inner.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        // A separate statement releases the lock before `step` takes it again.
        let write_error = self.files.plan().write_error;
        let allowed = fault(write_error).and_then(|()| self.files.step());
        if let Err(error) = allowed {
            // Write half of the bytes, as when a disk fills up.
            self.inner.write_all_at(&bytes[..bytes.len() / 2], offset)?;
            return Err(error);
        }
        self.inner.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        fault(self.files.plan().sync_error)?;
        self.files.step()?;
        self.inner.sync_data()?;
        let length = self.inner.length()?;
        let mut plan = self.files.plan();
        plan.syncs += 1;
        plan.synced.insert(self.path.clone(), length);
        Ok(())
    }

    fn punch(&self, offset: u64, length: u64) -> io::Result<()> {
        fault(self.files.plan().is_unpunchable.then_some(EOPNOTSUPP))?;
        self.files.step()?;
        self.inner.punch(offset, length)
    }

    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn is_unlinked(&self) -> io::Result<bool> {
        self.inner.is_unlinked()
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.files.step()?;
        self.inner.set_length(length)
    }

    fn forget_cached(&self) -> io::Result<()> {
        self.inner.forget_cached()
    }
}

#[test]
fn a_transient_read_error_does_not_mark_a_segment_as_damaged() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let files = FaultyFiles::default();
    for (error, is_damage) in [(EIO, true), (rustix::io::Errno::NOMEM.raw_os_error(), false)] {
        files.plan().read_error = Some(error);
        let fault = crate::device_store::segment::Segment::open(&files, file.path()).unwrap_err();
        assert_eq!(fault.is_damage(), is_damage, "error {error}");
    }
}
