//! An open target: its objects, and the key that has been checked against its label.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{BoxStream, try_unfold};
use futures_util::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutPayload};
use serde::{Deserialize, Serialize};
use skep_cluster::master_key::MasterKey;
use skep_devices::durable_file;
use skep_ports::outside::contain;
use tokio::time::Instant;

use super::credentials::BucketCredentials;
use super::errors::OffsiteError;
use super::key::BackupKey;
use super::limits::{
    ANSWER_DEADLINE, ANSWERS_NEEDED, LISTING_BYTES_MAX, OPERATION_DEADLINE, SIGNATURE_AGE_MAX,
    STALL_DEADLINE,
};
use super::location::TargetLocation;
use super::manifest::BackupManifest;
use super::store::TargetStore;

/// The folder of the manifests.
pub(super) const BACKUPS: &str = "backups";
/// The folder of the packs.
pub(super) const PACKS: &str = "packs";
/// The folder of the empty objects that name damaged packs.
pub(super) const DAMAGED: &str = "damaged";
/// The folder of the locks.
pub(super) const LOCKS: &str = "locks";
const LABEL: &str = "skep-backup-target.json";
/// Only a server that answers every request alike has this object.
const NEVER_WRITTEN: &str = "no-such-object";
const FORMAT: u32 = 1;

/// The only object that is not sealed. It serves to tell a wrong key from damage.
#[derive(PartialEq, Serialize, Deserialize)]
struct TargetLabel {
    format: u32,
    cluster: String,
    key: String,
}

/// The treatment of a place that is not a target yet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfNew {
    Create,
    Refuse,
}

/// An open target. Clones share the connections.
#[derive(Clone)]
pub(crate) struct BackupTarget {
    pub(crate) location: TargetLocation,
    pub(crate) key: Arc<BackupKey>,
    store: Arc<TargetStore>,
}

impl BackupTarget {
    pub(crate) async fn open(
        location: &TargetLocation,
        credentials: &BucketCredentials,
        master: &MasterKey,
        if_new: IfNew,
    ) -> Result<Self, OffsiteError> {
        // A missing parent may be a disk that is not mounted, so it is not created.
        if let (TargetLocation::Folder(folder), IfNew::Create) = (location, if_new)
            && folder.parent().is_some_and(std::path::Path::is_dir)
        {
            durable_file::create_folder(folder)?;
        }
        let store = Arc::new(location.connect(credentials)?);
        let key = Arc::new(BackupKey::of(master));
        let target = Self { location: location.clone(), key, store };
        let wait = location.answer_deadline(ANSWER_DEADLINE);
        tokio::time::timeout(wait, target.check_label(master, if_new))
            .await
            .map_err(|_elapsed| OffsiteError::Silent(location.to_string()))??;
        Ok(target)
    }

    async fn check_label(&self, master: &MasterKey, if_new: IfNew) -> Result<(), OffsiteError> {
        let (cluster, key) = (master.cluster().to_string(), self.key.fingerprint());
        let own = TargetLabel { format: FORMAT, cluster, key };
        let mut others = Vec::new();
        for _answer in 0..ANSWERS_NEEDED {
            let Some(text) = Box::pin(self.get(LABEL)).await? else { continue };
            match serde_json::from_slice::<TargetLabel>(&text).ok() {
                Some(found) if found == own => return Ok(()),
                other => others.push(other),
            }
        }
        let was_missing = others.len() < ANSWERS_NEEDED;
        let found = others.into_iter().flatten().next_back();
        match found {
            None if was_missing => self.adopt(&own, if_new).await,
            Some(found) if found.format > FORMAT => Err(OffsiteError::Format(found.format)),
            Some(found) if found.key != own.key && !self.has_own_backup().await? => {
                Err(OffsiteError::WrongKey { key: master.cluster(), target: found.cluster })
            }
            None if matches!(self.location, TargetLocation::Bucket { .. })
                && self.get(NEVER_WRITTEN).await?.is_some() =>
            {
                Err(OffsiteError::NotS3)
            }
            _ => Err(OffsiteError::Label(format!("{}/{LABEL}", self.location))),
        }
    }

    /// Accepts a place without a label if it is empty, or if the key opens a backup in it.
    async fn adopt(&self, label: &TargetLabel, if_new: IfNew) -> Result<(), OffsiteError> {
        match (self.has_own_backup().await?, if_new) {
            (true, IfNew::Refuse) => return Ok(()),
            (false, IfNew::Refuse) => {
                return Err(OffsiteError::NoTarget(self.location.to_string()));
            }
            (false, IfNew::Create) => self.require_empty().await?,
            (true, IfNew::Create) => {}
        }
        let text = serde_json::to_vec_pretty(label).expect("plain fields always serialize");
        self.put(LABEL, text.into()).await
    }

    async fn has_own_backup(&self) -> Result<bool, OffsiteError> {
        Ok(BackupManifest::list(self).await?.iter().any(|backup| !backup.damaged))
    }

    async fn require_empty(&self) -> Result<(), OffsiteError> {
        let top = self.contained(|| self.store.objects.list_with_delimiter(None)).await?;
        let top = top.map_err(|error| self.location.failure("list", "", error))?;
        let paths = top.objects.iter().map(|object| &object.location).chain(&top.common_prefixes);
        // File systems and storage appliances keep folders of their own.
        let is_foreign = |name: &str| name != "lost+found" && !name.starts_with(['.', '@', '#']);
        if paths.filter_map(Path::filename).any(is_foreign) {
            return Err(OffsiteError::Foreign(self.location.to_string()));
        }
        Ok(())
    }

    pub(super) async fn put(&self, name: &str, bytes: PutPayload) -> Result<(), OffsiteError> {
        let path = Path::from(name);
        let stored = self.contained(|| self.store.put(&path, bytes.clone())).await?;
        stored.map_err(|error| self.location.failure("write", name, error))
    }

    /// Reads and opens an object, or a range of it. Returns `None` only if it is repeatedly
    /// missing, or refused by `open`.
    pub(super) async fn read<T>(
        &self,
        name: &str,
        range: Option<Range<u64>>,
        open: impl Fn(Bytes) -> Option<T>,
    ) -> Result<Option<T>, OffsiteError> {
        for _reading in 0..ANSWERS_NEEDED {
            let bytes = match range.clone() {
                Some(range) => Box::pin(self.get_range(name, range)).await?,
                None => Box::pin(self.get(name)).await?,
            };
            if let Some(opened) = bytes.and_then(&open) {
                return Ok(Some(opened));
            }
        }
        Ok(None)
    }

    /// Fails unless an object that was just written, or a range of it, has these bytes.
    pub(super) async fn confirm(
        &self,
        name: &str,
        range: Option<Range<u64>>,
        written: Bytes,
    ) -> Result<(), OffsiteError> {
        let found = self.read(name, range, move |bytes| (bytes == written).then_some(())).await?;
        found.ok_or_else(|| self.contradiction(name))
    }

    pub(super) fn contradiction(&self, name: &str) -> OffsiteError {
        OffsiteError::Contradiction(format!("{}/{name}", self.location))
    }

    /// Returns a single answer. Use [`Self::read`] to establish absence or damage.
    pub(super) async fn get(&self, name: &str) -> Result<Option<Bytes>, OffsiteError> {
        let path = Path::from(name);
        let read = || async { self.store.objects.get(&path).await?.bytes().await };
        let bytes = self.contained(read).await?;
        self.if_present("read", name, bytes)
    }

    pub(super) async fn get_range(
        &self,
        name: &str,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, OffsiteError> {
        let path = Path::from(name);
        let bytes = self.contained(|| self.store.objects.get_range(&path, range.clone())).await?;
        self.if_present("read", name, bytes)
    }

    pub(super) async fn delete(&self, name: &str) -> Result<(), OffsiteError> {
        let path = Path::from(name);
        let deleted = self.contained(|| self.store.objects.delete(&path)).await?;
        self.if_present("delete", name, deleted).map(drop)
    }

    /// Deletes an object, and fails unless it is gone.
    pub(super) async fn delete_and_confirm(&self, name: &str) -> Result<(), OffsiteError> {
        self.delete(name).await?;
        let is_left = self.get(name).await?.is_some();
        if is_left { Err(self.contradiction(name)) } else { Ok(()) }
    }

    /// Lists the objects in and below a folder, in any order.
    pub(super) fn list(
        &self,
        folder: &'static str,
    ) -> BoxStream<'static, Result<ObjectMeta, OffsiteError>> {
        let listing = TargetListing {
            objects: self.store.objects.list(Some(&Path::from(folder))),
            location: self.location.clone(),
            folder,
            count: 0,
            landmark: None,
            bytes: 0,
        };
        try_unfold(listing, TargetListing::advance).boxed()
    }

    /// Returns the sorted names that any of several listings of a small folder shows.
    pub(super) async fn names(&self, folder: &'static str) -> Result<Vec<String>, OffsiteError> {
        let name = |it: ObjectMeta| it.location.filename().unwrap_or_default().to_owned();
        let mut names = BTreeSet::new();
        for _listing in 0..ANSWERS_NEEDED {
            let listed: Vec<String> = self.list(folder).map_ok(name).try_collect().await?;
            names.extend(listed);
        }
        Ok(names.into_iter().collect())
    }

    fn if_present<T>(
        &self,
        action: &'static str,
        name: &str,
        result: Result<T, object_store::Error>,
    ) -> Result<Option<T>, OffsiteError> {
        match result {
            Ok(found) => Ok(Some(found)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.location.failure(action, name, error)),
        }
    }

    /// Runs an operation, and begins it once more if it has failed too late for a retry.
    async fn contained<T, F: Future<Output = object_store::Result<T>> + Send>(
        &self,
        operation: impl Fn() -> F,
    ) -> Result<object_store::Result<T>, OffsiteError> {
        let wait = match self.location {
            TargetLocation::Folder(_) => STALL_DEADLINE,
            TargetLocation::Bucket { .. } => OPERATION_DEADLINE,
        };
        let began = Instant::now();
        let first = contain(wait, Box::pin(operation())).await?;
        if first.is_ok() || began.elapsed() < SIGNATURE_AGE_MAX {
            return Ok(first);
        }
        Ok(contain(wait, Box::pin(operation())).await?)
    }
}

/// A listing that fails if it stalls, runs in a circle or would fill the memory.
struct TargetListing {
    objects: BoxStream<'static, object_store::Result<ObjectMeta>>,
    location: TargetLocation,
    folder: &'static str,
    count: u64,
    /// An earlier name, which moves on at each power of two, so that any circle returns to it.
    landmark: Option<Path>,
    bytes: usize,
}

impl TargetListing {
    async fn advance(mut self) -> Result<Option<(ObjectMeta, Self)>, OffsiteError> {
        let wait = self.location.answer_deadline(STALL_DEADLINE);
        let Some(next) = contain(wait, Box::pin(self.objects.next())).await? else {
            return Ok(None);
        };
        let object = next.map_err(|error| self.location.failure("list", self.folder, error))?;
        let name: &str = object.location.as_ref();
        self.count += 1;
        self.bytes += size_of::<ObjectMeta>() + name.len();
        self.bytes += object.e_tag.as_ref().map_or(0, String::len);
        // A file system may list a file twice if it is replaced meanwhile.
        let is_circle = matches!(self.location, TargetLocation::Bucket { .. })
            && self.landmark.as_ref() == Some(&object.location);
        if is_circle || (self.folder != PACKS && self.bytes > LISTING_BYTES_MAX) {
            return Err(OffsiteError::EndlessListing(format!("{}/{}", self.location, self.folder)));
        }
        if self.count.is_power_of_two() {
            self.landmark = Some(object.location.clone());
        }
        Ok(Some((object, self)))
    }
}
