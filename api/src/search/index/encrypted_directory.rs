//! The folder of an index in an encrypted cluster.
//!
//! Invariant: every file gets a keystream of its own, also when it replaces another. Files are
//! only appended to, so no part of a keystream covers two different texts.

use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use skep_cipher::{DiskKey, Keystream, PREFIX_BYTES, Purpose};
use tantivy::directory::error::{DeleteError, LockError, OpenReadError, OpenWriteError};
use tantivy::directory::footer::Footer;
use tantivy::directory::{
    AntiCallToken, Directory, DirectoryLock, FileHandle, FileSlice, Lock, MmapDirectory,
    OwnedBytes, TerminatingWrite, WatchCallback, WatchHandle, WritePtr,
};
use tantivy::{HasLen, Index};

/// The most that is encrypted or verified at once.
const PIECE_BYTES: usize = 64 << 10;

/// A directory that encrypts what is written, and decrypts the ranges that are read.
#[derive(Clone, Debug)]
pub(super) struct EncryptedDirectory {
    files: MmapDirectory,
    key: DiskKey,
}

impl EncryptedDirectory {
    pub(super) fn open(folder: &Path, key: &DiskKey) -> tantivy::Result<Self> {
        Ok(Self { files: MmapDirectory::open(folder)?, key: key.clone() })
    }

    /// Returns a file of the index whose checksum is wrong. `Index::validate_checksum` would
    /// decrypt whole files into memory.
    pub(super) fn find_damage(&self, index: &Index) -> tantivy::Result<Option<PathBuf>> {
        let mut files = Vec::from_iter(index.directory().list_managed_files());
        files.sort();
        for segment in index.searchable_segment_metas()? {
            let id = segment.id().uuid_string();
            // A crash can leave a later list of deletions unfinished.
            let deletions = segment.delete_opstamp().map(|stamp| format!("{id}.{stamp}.del"));
            for path in &files {
                let name = path.to_string_lossy();
                let is_used = name.starts_with(&id)
                    && (!name.ends_with(".del") || deletions.as_deref() == Some(&*name));
                if is_used && !self.is_intact(path)? {
                    return Ok(Some(path.clone()));
                }
            }
        }
        Ok(None)
    }

    fn is_intact(&self, path: &Path) -> tantivy::Result<bool> {
        let (footer, body) = Footer::extract_footer(self.open_read(path)?)?;
        let mut checksum = flate2::Crc::new();
        for start in (0..body.len()).step_by(PIECE_BYTES) {
            let piece = body.read_bytes_slice(start..body.len().min(start + PIECE_BYTES))?;
            checksum.update(piece.as_slice());
        }
        Ok(checksum.sum() == footer.crc)
    }

    fn reader(&self, file: &FileSlice) -> io::Result<DecryptingFile> {
        let prefix = file.read_bytes_slice(0..file.len().min(PREFIX_BYTES))?;
        let stream = self.key.open_file(Purpose::Search, prefix.as_slice())?;
        Ok(DecryptingFile { body: file.slice_from(PREFIX_BYTES), stream })
    }

    fn writer(&self, mut file: WritePtr) -> io::Result<WritePtr> {
        let (prefix, stream) = self.key.new_file(Purpose::Search)?;
        file.write_all(&prefix)?;
        // A new file must be readable at once.
        file.flush()?;
        Ok(WritePtr::new(Box::new(EncryptingFile { file, stream, offset: 0 })))
    }
}

impl Directory for EncryptedDirectory {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        let file = self.reader(&self.files.open_read(path)?);
        Ok(Arc::new(file.map_err(|error| OpenReadError::wrap_io_error(error, path.to_owned()))?))
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        self.writer(self.files.open_write(path)?)
            .map_err(|error| OpenWriteError::wrap_io_error(error, path.to_owned()))
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        self.reader(&FileSlice::from(self.files.atomic_read(path)?))
            .and_then(|file| file.decrypt(0..file.len()))
            .map_err(|error| OpenReadError::wrap_io_error(error, path.to_owned()))
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        let (prefix, stream) = self.key.new_file(Purpose::Search)?;
        let mut bytes = [prefix.as_slice(), data].concat();
        stream.apply(0, &mut bytes[PREFIX_BYTES..]);
        self.files.atomic_write(path, &bytes)
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        self.files.delete(path)
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.files.exists(path)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.files.sync_directory()
    }

    fn acquire_lock(&self, lock: &Lock) -> Result<DirectoryLock, LockError> {
        self.files.acquire_lock(lock)
    }

    fn watch(&self, callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        self.files.watch(callback)
    }
}

#[derive(Debug)]
struct DecryptingFile {
    body: FileSlice,
    stream: Keystream,
}

impl DecryptingFile {
    fn decrypt(&self, range: Range<usize>) -> io::Result<Vec<u8>> {
        let mut bytes = self.body.read_bytes_slice(range.clone())?.as_slice().to_vec();
        self.stream.apply(range.start as u64, &mut bytes);
        Ok(bytes)
    }
}

impl HasLen for DecryptingFile {
    fn len(&self) -> usize {
        self.body.len()
    }
}

impl FileHandle for DecryptingFile {
    fn read_bytes(&self, range: Range<usize>) -> io::Result<OwnedBytes> {
        self.decrypt(range).map(OwnedBytes::new)
    }
}

struct EncryptingFile {
    file: WritePtr,
    stream: Keystream,
    offset: u64,
}

impl Write for EncryptingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut piece = bytes[..bytes.len().min(PIECE_BYTES)].to_vec();
        self.stream.apply(self.offset, &mut piece);
        let written = self.file.write(&piece)?;
        self.offset += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl TerminatingWrite for EncryptingFile {
    fn terminate_ref(&mut self, token: AntiCallToken) -> io::Result<()> {
        self.file.terminate_ref(token)
    }
}
