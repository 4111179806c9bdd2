//! The implementation of [`LogFiles`] on a real file system.

use std::any::Any;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustix::fs::FlockOperation;
use skep_cipher::DiskKey;
use skep_placement::ids::RaftId;

use super::end_mark::{END_MARK_FILE, LogEnd, open_mark};
use super::files::{LogFile, LogFiles};
use super::limits;
use super::set_aside::SpaceReserve;

/// The file that a process locks while it uses the folder.
const LOCK: &str = "LOCK";
/// The file with the newest segment's number, followed by its complement as a check.
const NEWEST: &str = "NEWEST";

/// A folder of the file system.
#[derive(Debug)]
pub struct DiskFiles {
    path: PathBuf,
    folder: File,
    sector_bytes: u32,
    set_aside: SpaceReserve,
    end_mark: OnceLock<Option<File>>,
    /// The folders on other disks that may hold end marks.
    devices: Vec<PathBuf>,
    /// The Raft id to assume while the log has no replica of the system group.
    first_system: RaftId,
    key: Option<DiskKey>,
}

impl DiskFiles {
    /// Opens a folder, creating it durably if it is missing.
    ///
    /// # Errors
    /// The folder cannot be opened or created.
    pub fn open(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        if !path.is_dir() {
            fs::create_dir_all(&path)?;
            if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
                File::open(parent)?.sync_all()?;
            }
        }
        let folder = File::open(&path)?;
        let sector_bytes =
            physical_sector_bytes(&folder.metadata()?).unwrap_or(limits::SECTOR_BYTES_UNKNOWN);
        let set_aside = SpaceReserve::new(&path);
        Ok(Self {
            path,
            folder,
            sector_bytes,
            set_aside,
            end_mark: OnceLock::new(),
            devices: Vec::new(),
            first_system: RaftId(0),
            key: None,
        })
    }

    /// Sets the key that encrypts the log.
    pub(crate) fn with_key(self, key: Option<DiskKey>) -> Self {
        Self { key, ..self }
    }

    /// Also checks the log against the end marks in `devices`. `first_system` is the Raft id with
    /// which a new log begins after a rejoin or a restore.
    #[must_use]
    pub fn with_device_marks(self, devices: Vec<PathBuf>, first_system: RaftId) -> Self {
        Self { devices, first_system, ..self }
    }
}

impl LogFiles for DiskFiles {
    fn folder(&self) -> String {
        self.path.display().to_string()
    }

    fn lock(&self) -> io::Result<Box<dyn Any + Send + Sync>> {
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(self.path.join(LOCK))?;
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Box::new(file))
    }

    fn disk_key(&self) -> Option<DiskKey> {
        self.key.clone()
    }

    fn sector_bytes(&self) -> u32 {
        self.sector_bytes
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn LogFile>> {
        let file = OpenOptions::new()
            .create(true)
            .truncate(true)
            .read(true)
            .write(true)
            .open(self.path.join(name))?;
        Ok(Arc::new(DiskFile(file)))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn LogFile>> {
        Ok(Arc::new(DiskFile(File::open(self.path.join(name))?)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn unlink(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn sync_folder(&self) -> io::Result<()> {
        self.folder.sync_all()
    }

    fn note_newest_segment(&self, number: u64) -> io::Result<()> {
        let path = self.path.join(NEWEST);
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(path)?;
        file.write_all_at([number, !number].map(u64::to_le_bytes).as_flattened(), 0)?;
        file.sync_all()
    }

    fn newest_segment(&self) -> Option<u64> {
        let bytes = fs::read(self.path.join(NEWEST)).ok()?;
        let (number, check) = bytes.split_first_chunk()?;
        Some(u64::from_le_bytes(*number)).filter(|number| check == (!number).to_le_bytes())
    }

    fn mark_end(&self, end: LogEnd) {
        if let Some(mark) = self.end_mark.get_or_init(|| open_mark(&self.path).ok()) {
            let _a_mark_may_lag = end.write(mark);
        }
    }

    fn marks_beyond(&self, mut end: LogEnd) -> Vec<String> {
        if end.system == RaftId(0) {
            end.system = self.first_system;
        }
        std::iter::once(&self.path)
            .chain(&self.devices)
            .map(|folder| folder.join(END_MARK_FILE))
            .filter(|mark| LogEnd::read(mark) > Some(end))
            .map(|mark| mark.display().to_string())
            .collect()
    }

    fn adjust_space(&self) -> io::Result<()> {
        self.set_aside.adjust()
    }

    fn release_space(&self) -> io::Result<bool> {
        self.set_aside.release_half()
    }
}

#[derive(Debug)]
struct DiskFile(File);

impl LogFile for DiskFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn drop_cache(&self) {
        let _only_advice = rustix::fs::fadvise(&self.0, 0, None, rustix::fs::Advice::DontNeed);
    }
}

/// Reads from sysfs the physical block size of the device that stores a file. For a partition, uses
/// that of the parent disk.
fn physical_sector_bytes(metadata: &fs::Metadata) -> Option<u32> {
    let device = format!(
        "/sys/dev/block/{}:{}",
        rustix::fs::major(metadata.dev()),
        rustix::fs::minor(metadata.dev())
    );
    let device = Path::new(&device);
    ["queue", "../queue"]
        .iter()
        .find_map(|queue| fs::read_to_string(device.join(queue).join("physical_block_size")).ok())
        .and_then(|text| text.trim().parse::<u32>().ok())
        .filter(|bytes| bytes.is_power_of_two() && limits::SECTOR_BYTES.contains(bytes))
}
