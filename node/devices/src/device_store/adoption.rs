//! Writes the identity file of a copied folder, or of one whose file is damaged or missing.
//!
//! Invariant: **a folder never gets the identity of another disk.** The identity comes from the
//! folder's own contents, and never from its path or from the operator. A disk in the wrong place
//! therefore becomes itself again, and the node treats it like any misplaced disk.

use std::io;
use std::path::{Path, PathBuf};

use super::cipher::KeyFingerprint;
use super::errors::OpenError;
use super::files::{SystemFiles, sync_folder};
use super::identity::{self, DeviceIdentity, IDENTITY_FILE, identity_of};
use super::recovery::REBUILD_MARK;
use super::scan::{ScanItem, SegmentScan};
use super::segment::{
    DATA_START, RecordFault, Segment, SegmentHeader, is_damage, parse_segment_name,
};
use super::segment_set::SEGMENT_FOLDER;

/// The reason why a folder is not adopted.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(
        "{} is not a device's folder: it has neither {IDENTITY_FILE} nor {SEGMENT_FOLDER}/. Give \
         the path of a [[device]] in the configuration, and check that its disk is mounted",
        .folder.display()
    )]
    NoDevice { folder: PathBuf },
    #[error(
        "{} has neither an intact {IDENTITY_FILE} nor a readable record that names its device. If \
         the right disk is mounted, move the folder's contents aside, and the cluster will refill \
         it. Keep them until `skep status` shows full redundancy",
        .folder.display()
    )]
    Unknown { folder: PathBuf },
    #[error(
        "{} holds segments of {one} and of {other}: move those away that were copied there",
        .folder.display()
    )]
    Mixed { folder: PathBuf, one: DeviceIdentity, other: DeviceIdentity },
    #[error(
        "{IDENTITY_FILE} in {} names {named}, but the segments belong to {owner}: if that file \
         came from another disk, delete it and run the command again",
        .folder.display()
    )]
    Mislabelled { folder: PathBuf, named: DeviceIdentity, owner: DeviceIdentity },
}

/// Makes a folder the original of the device whose data it holds, and returns that identity.
///
/// The folder may be incomplete or outdated. Its index is therefore rebuilt when it is opened,
/// which also requests a scrub.
pub fn adopt(folder: &Path) -> Result<DeviceIdentity, AdoptError> {
    // Decide before locking, which may create a file.
    let found = SegmentOwners::of(folder).map_err(|source| OpenError::io(folder, source))?;
    let identity = identify(folder, &found)?;
    let key = identity::fingerprint(folder).unwrap_or(found.key);
    let _lock = identity::lock(folder)?;
    let marked = std::fs::write(folder.join(REBUILD_MARK), b"").and_then(|()| sync_folder(folder));
    marked.map_err(|source| OpenError::io(folder, source))?;
    identity::write(folder, identity, key)?;
    Ok(identity)
}

fn identify(folder: &Path, found: &SegmentOwners) -> Result<DeviceIdentity, AdoptError> {
    let named = match identity_of(folder) {
        Err(OpenError::IdentityDamaged { .. }) => None,
        Err(OpenError::Io { source, .. }) if is_damage(&source) => None,
        other => other?,
    };
    let folder = folder.to_owned();
    match (named, found.owners.as_slice()) {
        (Some(named), &[owner, ..]) if !found.owners.contains(&named) => {
            Err(AdoptError::Mislabelled { folder, named, owner })
        }
        (Some(named), _) => Ok(named),
        (None, &[one, other, ..]) => Err(AdoptError::Mixed { folder, one, other }),
        (None, &[owner]) if found.has_record => Ok(owner),
        (None, [])
            if ![IDENTITY_FILE, SEGMENT_FOLDER].iter().any(|it| folder.join(it).exists()) =>
        {
            Err(AdoptError::NoDevice { folder })
        }
        (None, _) => Err(AdoptError::Unknown { folder }),
    }
}

/// The devices that the headers of a folder's segments name.
#[derive(Default)]
struct SegmentOwners {
    owners: Vec<DeviceIdentity>,
    /// True if there is a valid record. The headers alone do not show the folder's format.
    has_record: bool,
    /// The key of the segments, if any is encrypted.
    key: Option<KeyFingerprint>,
}

impl SegmentOwners {
    fn of(folder: &Path) -> io::Result<Self> {
        let mut found = Self::default();
        let files = match std::fs::read_dir(folder.join(SEGMENT_FOLDER)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
            files => files?,
        };
        for file in files {
            let file = file?;
            if file.file_name().to_str().and_then(parse_segment_name).is_none() {
                continue;
            }
            match Segment::open(&SystemFiles, &file.path()) {
                Ok(segment) => found.add(&segment)?,
                Err(RecordFault::Io(error)) if !is_damage(&error) => return Err(error),
                Err(_damaged) => {}
            }
        }
        Ok(found)
    }

    fn add(&mut self, segment: &Segment) -> io::Result<()> {
        let SegmentHeader { cluster, node, device, .. } = segment.header;
        let owner = DeviceIdentity { cluster, node, device };
        if !self.owners.contains(&owner) {
            self.owners.push(owner);
        }
        self.key = self.key.or(segment.fingerprint);
        let mut scan = SegmentScan::new(segment, DATA_START, segment.file.length()?);
        self.has_record = self.has_record || scan.any(|it| matches!(it, ScanItem::Record { .. }));
        Ok(())
    }
}
