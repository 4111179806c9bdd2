//! Finds and reads the blobs of a target.
//!
//! Each command builds the catalog from the packs that exist, so it never believes in a pack
//! that has gone. It is a scratch database, so memory does not grow with the number of blobs.

mod bulk_read;
pub(crate) mod wanted;

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::Path;
use std::pin::pin;

use bytes::Bytes;
use futures_util::TryStreamExt;
use prost::Message;
use skep_cluster::admin_wire::BackupPage;
use skep_metadata::store::{Changes, Direction, Family, StateError, StateStore};
use skep_metadata::wire::meta::v1::ChunkRecord;
use skep_placement::chunk::ChunkChecksum;
use skep_raft::store::RocksStore;
use tokio::time::Instant;

use super::errors::OffsiteError;
use super::index_cache::IndexCache;
use super::limits::{REQUESTS_MAX, STRAY_LISTING_WAIT, STRAY_OBJECTS_FREE};
use super::manifest::ManifestPage;
use super::pack::{self, Pack, PackedBlob};
use super::scratch::ScratchFolder;
use super::target::{BackupTarget, DAMAGED, PACKS};
use super::work_meter::WorkMeter;

/// Maps the name of a pack to its [`Pack`].
const BY_PACK: Family = Family::Meta;
/// Maps (0, blob, name of a pack) to a [`PackedBlob`], and holds a row (mark, blob) for each mark.
const BY_BLOB: Family = Family::Data;

/// A command's note on a blob.
#[derive(Clone, Copy)]
pub(super) enum BlobMark {
    /// A backup refers to the blob.
    Needed = 1,
    /// The blob has been added to a new pack.
    Written = 2,
    /// The blob is a page, and the target has all its chunks.
    Complete = 3,
    /// `prune` has chosen among the blob's copies. The row names the pack, unless none was intact.
    Survivor = 4,
}

/// The contents of a target.
pub(crate) struct Catalog {
    pub(crate) target: BackupTarget,
    /// The packs in which `verify` has found damage. No new backup relies on them.
    pub(super) damaged: BTreeSet<String>,
    pub(super) stored_bytes: u64,
    pack_count: u64,
    cache: Option<IndexCache>,
    // The database must close before its folder is removed.
    rows: RocksStore,
    pub(crate) scratch: ScratchFolder,
}

impl Catalog {
    /// Reads the index of every pack into a new folder in `scratch`.
    pub(crate) async fn load(
        target: &BackupTarget,
        scratch: &Path,
        meter: &WorkMeter,
    ) -> Result<Self, OffsiteError> {
        Self::load_with(target, scratch, meter, None).await
    }

    /// Like [`Self::load`], but uses the indexes that earlier runs have kept in `scratch`.
    pub(crate) async fn load_for_run(
        target: &BackupTarget,
        scratch: &Path,
        meter: &WorkMeter,
    ) -> Result<Self, OffsiteError> {
        let cache = IndexCache::open(target, scratch);
        let mut catalog = Self::load_with(target, scratch, meter, cache.as_ref()).await?;
        let Some(mut cache) = cache else { return Ok(catalog) };
        // For a pack whose index was kept, the listing is so far the only sign that it exists.
        if cache.is_doubted() || !catalog.is_listed_again().await? {
            drop((cache, catalog));
            return Self::load(target, scratch, meter).await;
        }
        let rows = &catalog.rows;
        cache.retain(|pack| matches!(rows.snapshot().get(BY_PACK, pack), Ok(Some(_)))).await;
        cache.save();
        catalog.cache = Some(cache);
        Ok(catalog)
    }

    /// Reads and keeps the indexes of the packs that a run has added, which the next one needs.
    pub(crate) async fn keep_new_indexes(&mut self, meter: &WorkMeter) {
        let Some(mut cache) = self.cache.take() else { return };
        meter.begin("listing the new packs", 0);
        let _or_in_the_next_run = visit_packs(&self.target, Some(&cache), |_pack| Ok(())).await;
        cache.save();
    }

    async fn load_with(
        target: &BackupTarget,
        scratch: &Path,
        meter: &WorkMeter,
        cache: Option<&IndexCache>,
    ) -> Result<Self, OffsiteError> {
        meter.begin("listing the target", 0);
        let scratch = ScratchFolder::create(scratch)?;
        let (rows, mut stored_bytes) = (scratch.database("catalog")?, 0);
        let mut pack_count = 0;
        visit_packs(target, cache, |pack| {
            let mut changes = Changes::new();
            for blob in &pack.blobs {
                let key = place_key(&blob.id, pack.name.as_bytes());
                changes.put(BY_BLOB, key.into(), blob.encode_to_vec().into());
            }
            changes.put(BY_PACK, pack.name.clone().into(), pack.encode_to_vec().into());
            rows.commit(changes)?;
            pack_count += 1;
            stored_bytes += pack.size_bytes;
            meter.advance(pack.size_bytes);
            Ok(())
        })
        .await?;
        let damaged = target.names(DAMAGED).await?.into_iter().collect();
        Ok(Self {
            target: target.clone(),
            damaged,
            stored_bytes,
            pack_count,
            cache: None,
            rows,
            scratch,
        })
    }

    /// Returns true if another listing shows all packs of the catalog, with the same sizes.
    pub(super) async fn is_listed_again(&self) -> Result<bool, OffsiteError> {
        let mut listing = self.target.list(PACKS);
        let mut strays = StrayObjects::default();
        let mut confirmed = 0;
        while confirmed < self.pack_count {
            let Some(object) = listing.try_next().await? else { return Ok(false) };
            let name = object.location.filename().unwrap_or_default();
            let row = self.rows.snapshot().get(BY_PACK, name.as_bytes())?;
            let known = row.map(decode::<Pack>).transpose()?;
            if known.is_some_and(|pack| pack.size_bytes == object.size) {
                confirmed += 1;
                strays = StrayObjects::default();
            } else if !strays.admit(Instant::now()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the pack that follows `name`, and advances `name` to it.
    pub(super) fn next_pack(&self, name: &mut String) -> Result<Option<Pack>, StateError> {
        let state = self.rows.snapshot();
        let start = if name.is_empty() { Unbounded } else { Excluded(name.as_bytes()) };
        let row = state.scan(BY_PACK, start, Unbounded, Direction::Forward).next().transpose()?;
        let Some((_, value)) = row else { return Ok(None) };
        let pack: Pack = decode(value)?;
        name.clone_from(&pack.name);
        Ok(Some(pack))
    }

    /// Returns every copy of a blob with the name of its pack. Damaged packs come last.
    pub(super) fn places(&self, blob: &[u8]) -> Result<Vec<(String, PackedBlob)>, StateError> {
        let (start, end) = (place_key(blob, &[]), place_key(blob, &[u8::MAX]));
        let (state, mut places) = (self.rows.snapshot(), Vec::new());
        let bounds = (Included(start.as_slice()), Excluded(end.as_slice()));
        for row in state.scan(BY_BLOB, bounds.0, bounds.1, Direction::Forward) {
            let (key, value) = row?;
            let pack = String::from_utf8_lossy(&key[start.len()..]).into_owned();
            places.push((pack, decode::<PackedBlob>(value)?));
        }
        places.sort_by_key(|(pack, _)| self.damaged.contains(pack));
        Ok(places)
    }

    /// Returns true if a blob is in a pack that is not known to be damaged.
    pub(super) fn has(&self, blob: &[u8]) -> Result<bool, StateError> {
        Ok(self.places(blob)?.iter().any(|(pack, _)| !self.damaged.contains(pack)))
    }

    /// Returns the first intact copy of a blob, with the name of its pack.
    pub(super) async fn read(&self, blob: &[u8]) -> Result<Option<(String, Bytes)>, OffsiteError> {
        for (pack, place) in self.places(blob)? {
            let name = pack::object_name(&pack);
            let open = |sealed| self.target.key.open(blob, sealed);
            if let Some(plain) = self.target.read(&name, Some(place.range()), open).await? {
                return Ok(Some((pack, plain)));
            }
        }
        Ok(None)
    }

    /// Reads one of a blob's several copies, and records it as the one that stays. The choice is
    /// final, or else each of two packs could be deleted in favour of the other.
    pub(super) async fn choose_survivor(&self, blob: &[u8]) -> Result<(), OffsiteError> {
        if self.places(blob)?.len() == 1 || self.is_marked(BlobMark::Survivor, blob)? {
            return Ok(());
        }
        let holder = self.read(blob).await?.map(|(pack, _)| pack).unwrap_or_default();
        let mut changes = Changes::new();
        changes.put(BY_BLOB, mark_key(BlobMark::Survivor, blob).into(), holder.into());
        Ok(self.rows.commit(changes)?)
    }

    /// Returns true if the recorded survivor of a blob is in another pack.
    pub(super) fn survives_outside(&self, blob: &[u8], pack: &str) -> Result<bool, StateError> {
        let holder = self.rows.snapshot().get(BY_BLOB, &mark_key(BlobMark::Survivor, blob))?;
        Ok(holder.is_some_and(|holder| !holder.is_empty() && holder != pack.as_bytes()))
    }

    /// Returns the verified bytes of a chunk, or `None` if the target has no intact copy.
    pub(crate) async fn chunk(&self, record: &ChunkRecord) -> Result<Option<Bytes>, OffsiteError> {
        let found = self.read(&self.target.key.chunk_id(record)).await?;
        Ok(found.map(|(_, bytes)| bytes).filter(|bytes| is_chunk(record, bytes)))
    }

    pub(super) async fn page(&self, page: &ManifestPage) -> Result<BackupPage, OffsiteError> {
        let (_, bytes) = self.read(&page.blob).await?.ok_or(OffsiteError::MissingPage)?;
        Ok(decode(bytes)?)
    }

    /// Sets a mark, and returns true if it is new.
    pub(super) fn mark(&self, mark: BlobMark, blob: &[u8]) -> Result<bool, StateError> {
        if self.is_marked(mark, blob)? {
            return Ok(false);
        }
        let mut changes = Changes::new();
        changes.put(BY_BLOB, mark_key(mark, blob).into(), Bytes::new());
        self.rows.commit(changes).map(|()| true)
    }

    pub(super) fn is_marked(&self, mark: BlobMark, blob: &[u8]) -> Result<bool, StateError> {
        Ok(self.rows.snapshot().get(BY_BLOB, &mark_key(mark, blob))?.is_some())
    }
}

async fn visit_packs(
    target: &BackupTarget,
    cache: Option<&IndexCache>,
    mut visit: impl FnMut(Pack) -> Result<(), StateError>,
) -> Result<(), OffsiteError> {
    let packs = target.list(PACKS).map_ok(|object| Pack::read(target, object, cache));
    let mut packs = pin!(packs.try_buffer_unordered(REQUESTS_MAX));
    let mut strays = StrayObjects::default();
    while let Some(found) = packs.try_next().await? {
        if found.as_ref().is_some_and(|pack| !pack.blobs.is_empty()) {
            strays = StrayObjects::default();
        } else if !strays.admit(Instant::now()) {
            return Err(OffsiteError::EndlessListing(format!("{}/{PACKS}", target.location)));
        }
        let Some(pack) = found else { continue };
        visit(pack)?;
    }
    Ok(())
}

/// The objects listed since the last pack that the key opens. A server can invent them without end.
#[derive(Default)]
pub(super) struct StrayObjects {
    count: u64,
    since: Option<Instant>,
}

impl StrayObjects {
    /// Counts one more. Returns false if the listing should be given up.
    pub(super) fn admit(&mut self, now: Instant) -> bool {
        self.count += 1;
        self.count <= STRAY_OBJECTS_FREE
            || now < *self.since.get_or_insert(now) + STRAY_LISTING_WAIT
    }
}

/// Returns true if the bytes have the hash in a chunk's record.
pub(super) fn is_chunk(record: &ChunkRecord, bytes: &[u8]) -> bool {
    ChunkChecksum::from_bytes(&record.blake3).is_some_and(|hash| hash.matches(&[bytes]))
}

fn place_key(blob: &[u8], pack: &[u8]) -> Vec<u8> {
    [&[0_u8][..], blob, pack].concat()
}

fn mark_key(mark: BlobMark, blob: &[u8]) -> Vec<u8> {
    [&[mark as u8][..], blob].concat()
}

fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, StateError> {
    M::decode(bytes).map_err(|error| StateError::corrupt(error.to_string()))
}
