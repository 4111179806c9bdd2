//! The identity file of a device folder, and the lock that keeps a second process out.
//!
//! `skep-device.json` records the cluster, node and device ids, and its own inode number. In a
//! copied folder the inode differs, so the copy is rejected. Otherwise two copies of one device
//! could both acknowledge writes, and each would lack the other's data. Only an operator can
//! [adopt](super::adopt) a copy.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::FlockOperation;
use serde::{Deserialize, Serialize};
use skep_cipher::DiskKey;
use skep_placement::ids::{ClusterId, DeviceId, NodeId};

use super::cipher::KeyFingerprint;
use super::errors::OpenError;
use super::files::sync_folder;
use super::recovery::{LOSS_MARK, REBUILD_MARK};
use super::segment_set::SEGMENT_FOLDER;
use crate::folder_format::FORMAT;

/// Name of the identity file in a device folder.
pub const IDENTITY_FILE: &str = "skep-device.json";
/// The name of the empty file that says that the device's node is not the only one.
pub const GROWTH_MARK_FILE: &str = "skep-has-peers";
/// The name of the folder in which the node keeps records about its metadata.
pub const RECORDS_FOLDER: &str = "skep-metadata";

/// The format of an encrypted device. Older releases refuse it as one of level 3.
const FORMAT_ENCRYPTED: u32 = 103;

const TEMPORARY: &str = "skep-device.json.tmp";
pub(super) const LOCK_FILE: &str = "skep-device.lock";

/// The cluster, node and device a folder belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeviceIdentity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// The device.
    pub device: DeviceId,
}

impl std::fmt::Display for DeviceIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "device {} of node {} in cluster {}", self.device, self.node, self.cluster)
    }
}

/// The identity file in the current format.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct DeviceIdentityFile {
    format: u32,
    cluster: String,
    node: u64,
    device: u64,
    inode: u64,
    /// The fingerprint of the key, in hexadecimal.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    crc32c: String,
}

/// The verified contents of the identity file.
struct RecordedIdentity {
    identity: DeviceIdentity,
    inode: u64,
    key: Option<KeyFingerprint>,
}

/// The format field alone. It is parsed first, so that a newer format is not reported as damage.
#[derive(Deserialize)]
struct StoredFormat {
    format: u32,
}

impl DeviceIdentityFile {
    fn new(identity: DeviceIdentity, inode: u64, key: Option<KeyFingerprint>) -> Self {
        let DeviceIdentity { cluster, node, device } = identity;
        let mut stored = Self {
            format: format_of(key.is_some()),
            cluster: cluster.to_string(),
            node: node.0,
            device: device.0,
            inode,
            key: key.map(|key| format!("{:032x}", key.0)),
            crc32c: String::new(),
        };
        stored.crc32c = stored.checksum();
        stored
    }

    fn checksum(&self) -> String {
        let Self { format, cluster, node, device, inode, .. } = self;
        let key = self.key.as_ref().map(|key| format!(" {key}")).unwrap_or_default();
        format!(
            "{:08x}",
            crc32c::crc32c(format!("{format} {cluster} {node} {device} {inode}{key}").as_bytes())
        )
    }
}

fn format_of(is_encrypted: bool) -> u32 {
    if is_encrypted { FORMAT_ENCRYPTED } else { FORMAT }
}

/// Locks the folder for this process until the returned file is closed.
pub(super) fn lock(folder: &Path) -> Result<File, OpenError> {
    let path = folder.join(LOCK_FILE);
    let opened = OpenOptions::new().write(true).create(true).truncate(false).open(&path);
    let file = opened.map_err(|source| OpenError::io(&path, source))?;
    match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(OpenError::Locked { folder: folder.to_owned() }),
        Err(error) => Err(OpenError::io(&path, error.into())),
    }
}

/// Returns whether the folder is empty, ignoring leftovers of an interrupted initialization.
pub fn is_vacant(folder: &Path) -> io::Result<bool> {
    // A new file system has `lost+found`.
    let ours = [
        "lost+found",
        LOCK_FILE,
        TEMPORARY,
        REBUILD_MARK,
        LOSS_MARK,
        GROWTH_MARK_FILE,
        RECORDS_FOLDER,
    ];
    for file in std::fs::read_dir(folder)? {
        let file = file?;
        let name = file.file_name();
        let is_empty_segments =
            name == SEGMENT_FOLDER && std::fs::read_dir(file.path())?.next().is_none();
        if !is_empty_segments && !is_key_copy(&file.path()) && !ours.iter().any(|our| name == *our)
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns true for the copy of its master key that a single container keeps on its disk.
pub fn is_key_copy(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"master.key."))
}

/// Writes the identity file atomically and durably.
pub(super) fn write(
    folder: &Path,
    identity: DeviceIdentity,
    key: Option<KeyFingerprint>,
) -> Result<(), OpenError> {
    let temporary = folder.join(TEMPORARY);
    let written = || -> io::Result<()> {
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).open(&temporary)?;
        let stored = DeviceIdentityFile::new(identity, file.metadata()?.ino(), key);
        let text = serde_json::to_string_pretty(&stored).map_err(io::Error::other)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&temporary, folder.join(IDENTITY_FILE))?;
        sync_folder(folder)
    };
    written().map_err(|source| OpenError::io(&temporary, source))
}

/// Reads a folder's identity. Returns `None` if it has no identity file.
///
/// # Errors
/// [`OpenError`] if the file is unreadable, corrupt, or has an unsupported format.
pub fn identity_of(folder: &Path) -> Result<Option<DeviceIdentity>, OpenError> {
    match exists(folder) {
        Ok(true) => read(folder).map(|found| Some(found.identity)),
        Ok(false) => Ok(None),
        Err(source) => Err(OpenError::io(folder, source)),
    }
}

fn read(folder: &Path) -> Result<RecordedIdentity, OpenError> {
    let path = folder.join(IDENTITY_FILE);
    let text = std::fs::read(&path).map_err(|source| OpenError::io(&path, source))?;
    let damaged = || OpenError::IdentityDamaged { folder: folder.to_owned() };
    let StoredFormat { format } = serde_json::from_slice(&text).map_err(|_not_json| damaged())?;
    if format != FORMAT && format != FORMAT_ENCRYPTED {
        // If the checksum fits the current format, only the format's number is damaged.
        let stored = serde_json::from_slice::<DeviceIdentityFile>(&text);
        let current = stored
            .map(|stored| DeviceIdentityFile { format: format_of(stored.key.is_some()), ..stored });
        if current.is_ok_and(|current| current.crc32c == current.checksum()) {
            return Err(damaged());
        }
        return Err(OpenError::Format { folder: folder.to_owned(), found: format });
    }
    let stored: DeviceIdentityFile =
        serde_json::from_slice(&text).map_err(|_malformed| damaged())?;
    if stored.crc32c != stored.checksum() {
        return Err(damaged());
    }
    let cluster = stored.cluster.parse().map_err(|_no_id| damaged())?;
    let key = stored.key.map(|key| u128::from_str_radix(&key, 16).map(KeyFingerprint));
    let key = key.transpose().map_err(|_no_number| damaged())?;
    let identity =
        DeviceIdentity { cluster, node: NodeId(stored.node), device: DeviceId(stored.device) };
    Ok(RecordedIdentity { identity, inode: stored.inode, key })
}

/// Returns the key that the identity file names, or `None` for a plain device.
pub(super) fn fingerprint(folder: &Path) -> Result<Option<KeyFingerprint>, OpenError> {
    read(folder).map(|found| found.key)
}

/// Fails if the folder's identity file is intact and `key` does not fit it. Writes nothing.
pub fn check_key(folder: &Path, key: Option<&DiskKey>) -> Result<(), OpenError> {
    fingerprint(folder).map_or(Ok(()), |found| compare_keys(folder, found, key))
}

/// Fails unless `key` is the one that the folder was written with.
pub(super) fn compare_keys(
    folder: &Path,
    found: Option<KeyFingerprint>,
    key: Option<&DiskKey>,
) -> Result<(), OpenError> {
    let problem = match (found, KeyFingerprint::of(key)) {
        (found, given) if found == given => return Ok(()),
        (None, _) => "it is not encrypted, but this node is: mount the right disk, or an empty one",
        (_, None) => "it is encrypted, but this node is not: mount the right disk, or an empty one",
        _ => "it is encrypted with another master key: check the key file and the disk",
    };
    Err(OpenError::io(folder, io::Error::new(io::ErrorKind::InvalidInput, problem)))
}

/// Checks that the folder has the expected identity, without writing anything. Returns the recorded
/// inode number.
pub(super) fn check_owner(folder: &Path, expected: DeviceIdentity) -> Result<u64, OpenError> {
    let RecordedIdentity { identity: found, inode: written_as, .. } = read(folder)?;
    if found != expected {
        return Err(OpenError::Foreign { folder: folder.to_owned(), found, expected });
    }
    Ok(written_as)
}

/// Checks that the folder has the expected identity and is not a copy.
pub(super) fn check(folder: &Path, expected: DeviceIdentity) -> Result<(), OpenError> {
    let written_as = check_owner(folder, expected)?;
    let path = folder.join(IDENTITY_FILE);
    let inode = std::fs::metadata(&path).map_err(|source| OpenError::io(&path, source))?.ino();
    if written_as != inode {
        return Err(OpenError::Cloned { folder: folder.to_owned(), identity: expected });
    }
    Ok(())
}

/// Returns a folder's identity if it is readable and the folder is not a copy.
pub fn original_identity(folder: &Path) -> Option<DeviceIdentity> {
    identity_of(folder).ok()?.filter(|identity| check(folder, *identity).is_ok())
}

/// Returns whether the folder has an identity file.
pub(super) fn exists(folder: &Path) -> io::Result<bool> {
    std::fs::exists(folder.join(IDENTITY_FILE))
}
