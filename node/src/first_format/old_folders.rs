//! Finds the data folders and device folders of format 1, and locks them.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use rustix::fs::FlockOperation;
use serde::Deserialize;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_placement::ids::ClusterId;

use super::MigrationError::{self, Refused};

/// The levels below a source that are searched.
const DEPTH_MAX: usize = 3;
const IDENTITY_BYTES_MAX: u64 = 1 << 16;

/// The fields that the identity files of nodes and devices share.
#[derive(Deserialize)]
struct IdentityFile {
    format: u32,
    cluster: String,
    node: u64,
    #[serde(default)]
    device: u64,
}

/// A data folder or a device folder. No node can start on it while this value exists.
pub(super) struct OldFolder {
    pub(super) path: PathBuf,
    pub(super) node: u64,
    /// 0 for a data folder.
    pub(super) device: u64,
    _lock: Option<File>,
}

/// The folders of one cluster.
#[derive(Default)]
pub(super) struct OldFolders {
    pub(super) nodes: Vec<OldFolder>,
    pub(super) devices: Vec<OldFolder>,
}

impl OldFolders {
    /// Searches `sources`, but not the folder `target`.
    pub(super) fn find(
        sources: &[PathBuf],
        cluster: ClusterId,
        target: &Path,
    ) -> Result<Self, MigrationError> {
        let (mut found, target) = (Self::default(), target.canonicalize().ok());
        let mut pending: Vec<_> = sources.iter().map(|source| (source.clone(), 0)).collect();
        while let Some((path, depth)) = pending.pop() {
            let path = path.canonicalize().map_err(FileError::at("open", &path))?;
            if Some(&path) == target.as_ref() || path.ends_with("lost+found") {
                continue;
            }
            add(&mut found.nodes, &path, "skep-node", cluster)?;
            add(&mut found.devices, &path, "skep-device", cluster)?;
            if depth < DEPTH_MAX {
                let below = children(&path)?.into_iter().filter(|child| child.is_dir());
                pending.extend(below.map(|child| (child, depth + 1)));
            }
        }
        for (list, kind) in [(&found.nodes, "data"), (&found.devices, "device")] {
            if list.is_empty() {
                return Err(Refused(format!("found no {kind} folder; name those of all nodes")));
            }
        }
        Ok(found)
    }
}

/// Adds a folder to `list` if it has an identity file with this stem.
fn add(
    list: &mut Vec<OldFolder>,
    path: &Path,
    stem: &str,
    cluster: ClusterId,
) -> Result<(), MigrationError> {
    let text = durable_file::read(&path.join(format!("{stem}.json")), IDENTITY_BYTES_MAX)?;
    let Some(text) = text.filter(|_| list.iter().all(|known| known.path != path)) else {
        return Ok(());
    };
    let refuse = |why: &str| Refused(format!("{} {why}", path.display()));
    let IdentityFile { format, cluster: owner, node, device } = serde_json::from_slice(&text)
        .map_err(|_malformed| refuse("has a damaged identity file; leave it out"))?;
    if format != 1 {
        return Err(refuse(&format!("has format {format}, and only format 1 is converted")));
    }
    if owner != cluster.to_string() {
        return Err(refuse("belongs to another cluster than the master key"));
    }
    if let Some(twin) = list.iter().find(|known| (known.node, known.device) == (node, device)) {
        return Err(refuse(&format!("is a copy of {}; leave one out", twin.path.display())));
    }
    let lock = match File::open(path.join(format!("{stem}.lock"))) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        opened => Some(opened.map_err(FileError::at("lock", path))?),
    };
    if let Some(lock) = &lock {
        rustix::fs::flock(lock, FlockOperation::NonBlockingLockShared)
            .map_err(|_held| refuse("is in use; stop all nodes first"))?;
    }
    list.push(OldFolder { path: path.to_owned(), node, device, _lock: lock });
    Ok(())
}

/// Lists a folder.
pub(super) fn children(folder: &Path) -> Result<Vec<PathBuf>, FileError> {
    fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .map_err(FileError::at("list", folder))
}
