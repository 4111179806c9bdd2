//! The identity of a data folder (cluster, node and boot number in `skep-node.json`), and the lock
//! that keeps a second process out.
//!
//! Invariants:
//! - A boot number is durable before its process does anything else, and is never reused.
//! - A folder that belongs to another cluster, has another format or is in use is rejected.
//! - A folder's level never falls. It is part of the format, so older releases refuse the folder.
//! - Only the making of a node decides whether its folder is encrypted.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use rustix::fs::FlockOperation;
use serde::{Deserialize, Serialize};
use skep_cipher::DiskKey;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, IN_PLACE_BYTES_MAX, MODE_PLAIN};
use skep_devices::folder_format::{format_at, level_of, refusal};
use skep_metadata::level::Level;
use skep_placement::ids::{BootNumber, ClusterId, Generation, NodeId, RaftId};

use crate::encryption;

/// Name of the identity file in the data folder.
pub const IDENTITY_FILE: &str = "skep-node.json";

/// The file by which a container notes that it has got its master key without a recovery sheet.
pub const KEY_NOT_EXPORTED_MARK: &str = "key-not-exported";

const LOCK_FILE: &str = "skep-node.lock";
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// A node's progress towards cluster membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MembershipStage {
    /// `skep init` has started but not finished. Nothing has been acknowledged yet.
    Forming,
    /// The cluster has accepted the node, but it has never run and so has no log.
    Joined,
    /// The node is a member and has run at least once.
    Member,
}

/// The contents of the identity file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredIdentity {
    /// The id of the cluster.
    pub cluster: ClusterId,
    /// The id of the node.
    pub node: NodeId,
    /// The Raft id under which the node first joins the system group.
    pub system_raft_id: RaftId,
    /// The generation of the system group when the node joined.
    pub system_generation: Generation,
    /// The node's progress towards membership.
    pub membership: MembershipStage,
    /// The boot number of the last process; 0 if none ran.
    pub boot: BootNumber,
}

impl fmt::Display for StoredIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} of cluster {}", self.node, self.cluster)
    }
}

/// A data folder that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The folder was never initialised.
    #[error(
        "the data folder {} does not belong to a cluster yet: create one with `skep init \
         --config FILE`, or join one with `skep join --config FILE --token TOKEN`",
        folder.display()
    )]
    Vacant {
        /// The folder.
        folder: PathBuf,
    },
    /// `skep init` was interrupted.
    #[error(
        "`skep init` was interrupted on the data folder {}: run it again to start over (nothing \
         was stored yet)",
        folder.display()
    )]
    Forming {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder already belongs to a node.
    #[error(
        "the data folder {} already belongs to {found}: a new cluster or a new node needs an \
         empty folder",
        folder.display()
    )]
    Occupied {
        /// The folder.
        folder: PathBuf,
        /// The identity stored in the folder.
        found: StoredIdentity,
    },
    /// The folder and the master key belong to different clusters.
    #[error(
        "the data folder {} belongs to {found}, but the master key belongs to cluster \
         {expected}: use a data folder and a key file from the same cluster",
        folder.display()
    )]
    Foreign {
        /// The folder.
        folder: PathBuf,
        /// The identity stored in the folder.
        found: StoredIdentity,
        /// The cluster of the master key.
        expected: ClusterId,
    },
    /// Another process holds the folder's lock.
    #[error(
        "the data folder {} is in use by another skep process{}: stop that one first",
        folder.display(),
        pid_text(*pid)
    )]
    Running {
        /// The folder.
        folder: PathBuf,
        /// The id of that process, if known.
        pid: Option<u32>,
    },
    /// The folder has an unsupported format.
    #[error("{}", refusal("data", folder, *found))]
    Format {
        /// The folder.
        folder: PathBuf,
        /// The folder's format version.
        found: u32,
    },
    /// The identity file is corrupt.
    #[error(
        "{} is damaged: restore it from a backup, or join the cluster again with an empty data \
         folder",
        path.display()
    )]
    Damaged {
        /// The path of the identity file.
        path: PathBuf,
    },
    /// The folder contains unrelated files.
    #[error(
        "the data folder {} contains unrelated files ({example}): use an empty folder",
        folder.display()
    )]
    NotEmpty {
        /// The folder.
        folder: PathBuf,
        /// The name of one such file.
        example: String,
    },
    /// The folder cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
}

fn pid_text(pid: Option<u32>) -> String {
    pid.map_or_else(String::new, |pid| format!(" (process {pid})"))
}

/// The identity file in the current format.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: u32,
    cluster: String,
    node: u64,
    system_raft_id: u64,
    system_generation: u64,
    membership: MembershipStage,
    boot: u64,
    /// Present only if the node's files are encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key_fingerprint: Option<String>,
    crc32c: String,
}

/// Only the format field. It is parsed first, so that a newer format is not reported as corruption.
#[derive(Deserialize)]
struct IdentityFileFormat {
    format: u32,
}

/// The requirements for opening a folder.
struct FolderNeeds {
    level: Level,
    key_fingerprint: Option<String>,
}

impl FolderNeeds {
    fn of(folder: &Path) -> Result<Self, IdentityError> {
        let none = Self { level: Level::ONE, key_fingerprint: None };
        Ok(read_with_needs(folder)?.map_or(none, |(_, needs)| needs))
    }

    fn at_least(self, level: Level) -> Self {
        Self { level: self.level.max(level), ..self }
    }
}

impl IdentityFile {
    fn checksum(&self) -> String {
        let Self {
            format, cluster, node, system_raft_id, system_generation, membership, boot, ..
        } = self;
        let text = format!(
            "{format} {cluster} {node} {system_raft_id} {system_generation} {membership:?} {boot}"
        ) + self.key_fingerprint.as_deref().unwrap_or_default();
        format!("{:08x}", crc32c::crc32c(text.as_bytes()))
    }
}

/// An exclusively locked data folder. Dropping the value releases the lock.
#[derive(Debug)]
pub struct DataFolder {
    path: PathBuf,
    _lock: File,
    /// Held while the identity file is read and written back.
    rewriting: Mutex<()>,
}

impl DataFolder {
    /// Locks the folder for this process, creating it if necessary.
    ///
    /// # Errors
    /// [`IdentityError::Running`] if another process holds the lock, or a file error.
    pub fn lock(path: &Path) -> Result<Self, IdentityError> {
        durable_file::create_folder(path)?;
        let lock_path = path.join(LOCK_FILE);
        let opened =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&lock_path);
        let mut file = opened.map_err(FileError::at("open", &lock_path))?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                let mut text = String::new();
                let read = file.read_to_string(&mut text);
                let pid = read.ok().and_then(|_length| text.trim().parse().ok());
                return Err(IdentityError::Running { folder: path.to_owned(), pid });
            }
            Err(error) => return Err(FileError::at("lock", &lock_path)(error.into()).into()),
        }
        let mut note_pid = || -> std::io::Result<()> {
            file.set_len(0)?;
            file.seek(SeekFrom::Start(0))?;
            writeln!(file, "{}", std::process::id())
        };
        if let Err(error) = note_pid() {
            // The pid is only used in the error message for a second process.
            tracing::warn!(file = %lock_path.display(), %error, "cannot record the process id");
        }
        Ok(Self { path: path.to_owned(), _lock: file, rewriting: Mutex::default() })
    }

    /// Returns the path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the stored identity, or `None` if there is none.
    ///
    /// # Errors
    /// [`IdentityError`] if the identity file is corrupt or has another format.
    pub fn identity(&self) -> Result<Option<StoredIdentity>, IdentityError> {
        read_identity(&self.path)
    }

    /// Checks that the folder can become a new node: it must be empty, except for leftovers of an
    /// interrupted `skep init`.
    ///
    /// # Errors
    /// [`IdentityError::Occupied`] or [`IdentityError::NotEmpty`].
    pub fn check_vacant(&self) -> Result<(), IdentityError> {
        match self.identity()? {
            Some(StoredIdentity { membership: MembershipStage::Forming, .. }) => return Ok(()),
            Some(found) => {
                return Err(IdentityError::Occupied { folder: self.path.clone(), found });
            }
            None => {}
        }
        for entry in fs::read_dir(&self.path).map_err(FileError::at("list", &self.path))? {
            let name = entry.map_err(FileError::at("list", &self.path))?.file_name();
            // A new file system has lost+found. The other names are left by an interrupted join and
            // are reused.
            let own = [
                "lost+found",
                LOCK_FILE,
                KEY_NOT_EXPORTED_MARK,
                "skep-node.json.new",
                "tls",
                "known-nodes.json",
                "known-nodes.json.new",
                "devices",
            ];
            if !own.iter().any(|known| name == *known) {
                return Err(IdentityError::NotEmpty {
                    folder: self.path.clone(),
                    example: name.to_string_lossy().into_owned(),
                });
            }
        }
        Ok(())
    }

    /// Writes the identity file durably, and raises the folder's level to at least `level`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, identity: StoredIdentity, level: Level) -> Result<(), IdentityError> {
        let _rewriting = self.rewriting.lock().unwrap_or_else(PoisonError::into_inner);
        self.store(identity, FolderNeeds::of(&self.path)?.at_least(level))
    }

    /// Like [`DataFolder::write`] for a node that has never run, whose files will have this key.
    pub fn write_new(
        &self,
        identity: StoredIdentity,
        level: Level,
        key: Option<&DiskKey>,
    ) -> Result<(), IdentityError> {
        assert_ne!(identity.membership, MembershipStage::Member, "a member keeps its key");
        let _rewriting = self.rewriting.lock().unwrap_or_else(PoisonError::into_inner);
        let level = if key.is_some() { level.max(encryption::LEVEL) } else { level };
        let needs = FolderNeeds { level, key_fingerprint: key.map(encryption::fingerprint) };
        self.store(identity, needs.at_least(self.level()?))
    }

    /// Returns the level that a release must support to open this folder.
    pub(crate) fn level(&self) -> Result<Level, IdentityError> {
        Ok(FolderNeeds::of(&self.path)?.level)
    }

    /// Durably raises the folder's level to at least `level`. This always writes, because an
    /// earlier attempt may have failed between its rename and its sync.
    pub(crate) fn raise_level(&self, level: Level) -> Result<(), IdentityError> {
        let _rewriting = self.rewriting.lock().unwrap_or_else(PoisonError::into_inner);
        self.store(require_member(&self.path)?, FolderNeeds::of(&self.path)?.at_least(level))
    }

    fn store(&self, identity: StoredIdentity, needs: FolderNeeds) -> Result<(), IdentityError> {
        let mut stored = IdentityFile {
            format: format_at(needs.level),
            cluster: identity.cluster.to_string(),
            node: identity.node.0,
            system_raft_id: identity.system_raft_id.0,
            system_generation: identity.system_generation.0,
            membership: identity.membership,
            boot: identity.boot.0,
            key_fingerprint: needs.key_fingerprint,
            crc32c: String::new(),
        };
        stored.crc32c = stored.checksum();
        let mut text = serde_json::to_vec_pretty(&stored).expect("plain fields always serialize");
        // Pad to a fixed length, so that the file can be overwritten in place on a full disk.
        text.resize(IN_PLACE_BYTES_MAX.max(text.len()), b'\n');
        let path = self.path.join(IDENTITY_FILE);
        match durable_file::write(&path, &text, MODE_PLAIN) {
            Err(error)
                if error.source.kind() == ErrorKind::StorageFull
                    && text.len() == IN_PLACE_BYTES_MAX =>
            {
                Ok(durable_file::write_in_place(&path, &text)?)
            }
            written => Ok(written?),
        }
    }

    /// Records that the node has run. From then on, a missing log means data loss rather than a
    /// first start.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn record_run(&self, identity: StoredIdentity) -> Result<StoredIdentity, IdentityError> {
        let member = StoredIdentity { membership: MembershipStage::Member, ..identity };
        if member != identity {
            self.write(member, Level::ONE)?;
        }
        Ok(member)
    }

    /// Durably increments the boot number and returns the updated identity.
    ///
    /// # Errors
    /// [`IdentityError`] if the folder does not belong to a member of `cluster`.
    pub fn begin_boot(&self, cluster: ClusterId) -> Result<StoredIdentity, IdentityError> {
        let found = require_member(&self.path)?;
        if found.cluster != cluster {
            return Err(IdentityError::Foreign {
                folder: self.path.clone(),
                found,
                expected: cluster,
            });
        }
        let booted = StoredIdentity { boot: BootNumber(found.boot.0 + 1), ..found };
        self.write(booted, Level::ONE)?;
        Ok(booted)
    }

    /// Records a boot number that the cluster has already seen, so that the next start uses a
    /// higher one.
    ///
    /// # Errors
    /// [`IdentityError`] if the folder does not belong to a member, or the file cannot be written.
    pub fn record_boot(&self, known: BootNumber) -> Result<(), IdentityError> {
        let found = require_member(&self.path)?;
        if found.boot < known {
            self.write(StoredIdentity { boot: known, ..found }, Level::ONE)?;
        }
        Ok(())
    }
}

/// Reads a folder's identity without locking it. Returns `None` if there is no identity file.
///
/// # Errors
/// [`IdentityError::Format`], [`IdentityError::Damaged`] or an unreadable file.
pub fn read_identity(folder: &Path) -> Result<Option<StoredIdentity>, IdentityError> {
    Ok(read_with_needs(folder)?.map(|(identity, _)| identity))
}

/// Reads the fingerprint of a folder's key without locking it. Returns `None` if it has no key.
pub fn read_key_fingerprint(folder: &Path) -> Result<Option<String>, IdentityError> {
    Ok(FolderNeeds::of(folder)?.key_fingerprint)
}

/// Reads a folder's level without locking it.
pub(crate) fn read_level(folder: &Path) -> Result<Level, IdentityError> {
    Ok(FolderNeeds::of(folder)?.level)
}

fn read_with_needs(folder: &Path) -> Result<Option<(StoredIdentity, FolderNeeds)>, IdentityError> {
    let path = folder.join(IDENTITY_FILE);
    let Some(text) = durable_file::read(&path, FILE_BYTES_MAX)? else {
        return Ok(None);
    };
    let damaged = || IdentityError::Damaged { path: path.clone() };
    let IdentityFileFormat { format } =
        serde_json::from_slice(&text).map_err(|_not_json| damaged())?;
    let Some(level) = level_of(format) else {
        return Err(IdentityError::Format { folder: folder.to_owned(), found: format });
    };
    let stored: IdentityFile = serde_json::from_slice(&text).map_err(|_malformed| damaged())?;
    if stored.crc32c != stored.checksum() {
        return Err(damaged());
    }
    let identity = StoredIdentity {
        cluster: stored.cluster.parse().map_err(|_no_id| damaged())?,
        node: NodeId(stored.node),
        system_raft_id: RaftId(stored.system_raft_id),
        system_generation: Generation(stored.system_generation),
        membership: stored.membership,
        boot: BootNumber(stored.boot),
    };
    Ok(Some((identity, FolderNeeds { level, key_fingerprint: stored.key_fingerprint })))
}

/// Reads the identity of a folder that must belong to a cluster member.
///
/// # Errors
/// [`IdentityError::Vacant`], [`IdentityError::Forming`], or any error of [`read_identity`].
pub fn require_member(folder: &Path) -> Result<StoredIdentity, IdentityError> {
    match read_identity(folder)? {
        Some(StoredIdentity { membership: MembershipStage::Forming, .. }) => {
            Err(IdentityError::Forming { folder: folder.to_owned() })
        }
        Some(found) => Ok(found),
        None => Err(IdentityError::Vacant { folder: folder.to_owned() }),
    }
}

#[cfg(test)]
mod tests;
