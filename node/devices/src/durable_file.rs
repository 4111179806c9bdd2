//! Small files that must survive a power cut: write a temporary file, sync it, rename it, and sync
//! the folder.
//!
//! Invariant: a reader sees either the old or the new contents, never a partial write.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Permissions of a file only its owner may read.
pub const MODE_SECRET: u32 = 0o600;
/// Permissions of a file that everybody may read.
pub const MODE_PLAIN: u32 = 0o644;

/// A file that could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {}: {source}", path.display())]
pub struct FileError {
    /// The operation that failed, such as "read" or "write".
    pub action: &'static str,
    /// The affected file or folder.
    pub path: PathBuf,
    /// The underlying error.
    pub source: io::Error,
}

impl FileError {
    /// Returns a closure that adds the operation and the path to an I/O error.
    pub fn at(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self { action, path: path.to_owned(), source }
    }
}

/// Replaces a file atomically and durably. The file has the permissions `mode` from its creation.
///
/// # Errors
/// [`FileError`] if any step fails. The path then holds either the old or the complete new file.
pub fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), FileError> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let temporary = path.with_file_name(name);
    let written = || -> io::Result<()> {
        match fs::remove_file(&temporary) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _gone => {}
        }
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&temporary, path)?;
        sync_folder(parent(path))
    };
    written().map_err(FileError::at("write", path))
}

/// The largest file for [`write_in_place`]: one sector, which a disk writes atomically.
pub const IN_PLACE_BYTES_MAX: usize = 512;

/// Durably overwrites a small file with contents of the same length. This allocates no space, so it
/// works on a full disk.
///
/// # Errors
/// [`FileError`] if the file is missing or has a different length, or if any step fails.
///
/// # Panics
/// If `bytes` is longer than [`IN_PLACE_BYTES_MAX`], because a power cut could tear the write.
pub fn write_in_place(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    assert!(bytes.len() <= IN_PLACE_BYTES_MAX, "a write of {} bytes could be torn", bytes.len());
    let written = || -> io::Result<()> {
        let mut file = OpenOptions::new().write(true).open(path)?;
        if file.metadata()?.len() != u64::try_from(bytes.len()).map_err(io::Error::other)? {
            return Err(io::Error::other("its length has changed"));
        }
        file.write_all(bytes)?;
        file.sync_all()
    };
    written().map_err(FileError::at("write", path))
}

/// Reads a file of at most `limit` bytes; `None` if there is none.
///
/// # Errors
/// [`FileError`] if it exists but cannot be read, or is longer.
pub fn read(path: &Path, limit: u64) -> Result<Option<Vec<u8>>, FileError> {
    let read = || -> io::Result<Option<Vec<u8>>> {
        let length = match fs::metadata(path) {
            Ok(metadata) => metadata.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        if length > limit {
            return Err(io::Error::other(format!(
                "it has {length} bytes where at most {limit} are expected"
            )));
        }
        fs::read(path).map(Some)
    };
    read().map_err(FileError::at("read", path))
}

/// Durably creates a folder and its parents. New folders are accessible only to their owner.
///
/// # Errors
/// [`FileError`] if it cannot be created, or if the path is not a folder.
pub fn create_folder(path: &Path) -> Result<(), FileError> {
    if path.is_dir() {
        return Ok(());
    }
    let made = || -> io::Result<()> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        path.ancestors()
            .skip(1)
            .filter(|folder| !folder.as_os_str().is_empty())
            .take(2)
            .try_for_each(sync_folder)
    };
    made().map_err(FileError::at("create the folder", path))
}

/// Makes the entries of a folder durable.
///
/// # Errors
/// The folder cannot be opened or synced.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_replaced_with_the_mode_asked_for() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        write(&path, b"one", MODE_PLAIN).unwrap();
        write(&path, b"two", MODE_SECRET).unwrap();
        assert_eq!(read(&path, 10).unwrap().unwrap(), b"two");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "no temporary file remains");
        write_in_place(&path, b"six").unwrap();
        assert_eq!(read(&path, 10).unwrap().unwrap(), b"six");
        assert!(write_in_place(&path, b"seven").unwrap_err().to_string().contains("length"));
        write(&path, b"two", MODE_SECRET).unwrap();
        assert!(read(&path, 2).unwrap_err().to_string().contains("at most 2"));
        assert!(read(&folder.path().join("none"), 2).unwrap().is_none());
    }
}
