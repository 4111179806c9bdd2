//! A file of protobuf messages, as used for the rows of a group and for an inventory.
//!
//! Two little-endian 32-bit numbers precede each message: its length, and the running CRC32C of all
//! messages so far. An empty message ends the file. Invariant: a file that was changed, reordered
//! or cut short cannot be read to its end. With a key, all of that follows a prefix and is
//! encrypted.

use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use bytes::Bytes;
use prost::Message;
use skep_cipher::{DiskKey, Keystream, PREFIX_BYTES, Purpose};
use skep_devices::durable_file::{FileError, MODE_SECRET};

use super::BackupError;

const MESSAGE_BYTES_MAX: u32 = 64 << 20;

/// The keystream of a file, and the place that has been reached in it.
struct CipherCursor {
    stream: Keystream,
    offset: u64,
}

impl CipherCursor {
    fn apply(&mut self, bytes: &mut [u8]) {
        self.stream.apply(self.offset, bytes);
        self.offset += bytes.len() as u64;
    }
}

/// The writer of a new file.
pub(crate) struct MessageWriter {
    path: PathBuf,
    file: File,
    cipher: Option<CipherCursor>,
    checksum: u32,
}

impl MessageWriter {
    pub(super) fn create(path: PathBuf, key: Option<&DiskKey>) -> Result<Self, FileError> {
        let file = File::options().write(true).create_new(true).mode(MODE_SECRET).open(&path);
        let mut file = file.map_err(FileError::at("create", &path))?;
        let begin = |key: &DiskKey| -> std::io::Result<CipherCursor> {
            let (prefix, stream) = key.new_file(Purpose::Backup)?;
            file.write_all(&prefix)?;
            Ok(CipherCursor { stream, offset: 0 })
        };
        let cipher = key.map(begin).transpose().map_err(FileError::at("write", &path))?;
        Ok(Self { path, file, cipher, checksum: 0 })
    }

    /// Appends a message, unless it is empty.
    pub(crate) fn write(&mut self, message: &impl Message) -> Result<(), FileError> {
        let bytes = message.encode_to_vec();
        if bytes.is_empty() { Ok(()) } else { self.append(&bytes) }
    }

    /// Ends and syncs the file, and returns its checksum.
    pub(crate) fn finish(mut self) -> Result<u32, FileError> {
        self.append(&[])?;
        self.file.sync_all().map_err(FileError::at("sync", &self.path))?;
        Ok(self.checksum)
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), FileError> {
        let length = u32::try_from(bytes.len()).expect("a message is one page");
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
        let mut framed = [&length.to_le_bytes()[..], &self.checksum.to_le_bytes(), bytes].concat();
        if let Some(cipher) = &mut self.cipher {
            cipher.apply(&mut framed);
        }
        self.file.write_all(&framed).map_err(FileError::at("write", &self.path))
    }
}

/// The reader of a message file.
pub(super) struct MessageReader {
    path: PathBuf,
    file: File,
    cipher: Option<CipherCursor>,
    /// The checksum of the messages so far.
    pub(super) checksum: u32,
}

impl MessageReader {
    pub(super) fn open(path: PathBuf, key: Option<&DiskKey>) -> Result<Self, BackupError> {
        let file = File::open(&path).map_err(FileError::at("open", &path))?;
        let mut reader = Self { path, file, cipher: None, checksum: 0 };
        if let Some(key) = key {
            let mut prefix = [0; PREFIX_BYTES];
            reader.fill(&mut prefix)?;
            let stream = key.open_file(Purpose::Backup, &prefix);
            let stream = stream.map_err(|_of_no_such_file| reader.damaged())?;
            reader.cipher = Some(CipherCursor { stream, offset: 0 });
        }
        Ok(reader)
    }

    /// Returns the next message, or `None` at the end.
    pub(super) fn read<M: Message + Default>(&mut self) -> Result<Option<M>, BackupError> {
        let (length, checksum) = (self.number()?, self.number()?);
        if length > MESSAGE_BYTES_MAX {
            return Err(self.damaged());
        }
        let mut bytes = vec![0; length as usize];
        self.fill(&mut bytes)?;
        self.checksum = crc32c::crc32c_append(self.checksum, &bytes);
        if self.checksum != checksum {
            return Err(self.damaged());
        }
        let message = (length > 0).then(|| M::decode(Bytes::from(bytes)));
        message.transpose().map_err(|_malformed| self.damaged())
    }

    pub(super) fn damaged(&self) -> BackupError {
        BackupError::Damaged(self.path.clone())
    }

    fn number(&mut self) -> Result<u32, BackupError> {
        let mut bytes = [0; 4];
        self.fill(&mut bytes)?;
        Ok(u32::from_le_bytes(bytes))
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), BackupError> {
        self.file.read_exact(bytes).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => self.damaged(),
            _ => FileError::at("read", &self.path)(error).into(),
        })?;
        if let Some(cipher) = &mut self.cipher {
            cipher.apply(bytes);
        }
        Ok(())
    }
}
