//! Runs and prunes on a target in a folder. The cluster is a list of chunks.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures_util::TryStreamExt;
use object_store::ObjectMeta;
use prost::Message;
use skep_cluster::admin_wire::{BackupPage, BackupRow};
use skep_cluster::master_key::MasterKey;
use skep_metadata::keys::{ChunkKey, StateKey};
use skep_metadata::store::Family;
use skep_metadata::wire::meta::v1::{ChunkRecord, PlacedChunk};
use skep_placement::chunk::ChunkChecksum;
use skep_placement::ids::{ChunkId, ClusterId, GroupId, InstanceId};
use tempfile::TempDir;

use crate::backup::folder::BackedUpGroup;
use crate::backup::offsite::catalog::{Catalog, is_chunk};
use crate::backup::offsite::credentials::BucketCredentials;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::index_cache::IndexCache;
use crate::backup::offsite::limits::INDEXES_READ_AGAIN;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::lock::{LockHolder, TargetLock};
use crate::backup::offsite::manifest::{BackupManifest, BackupNumber, object_name};
use crate::backup::offsite::prune::PrunePlan;
use crate::backup::offsite::retention::BackupRetention;
use crate::backup::offsite::run::{BackupRun, ChunkSupply};
use crate::backup::offsite::target::{BackupTarget, IfNew, PACKS};
use crate::backup::offsite::work_meter::WorkMeter;

const DAY_MICROS: u64 = 86_400_000_000;
pub(super) const GROUP: GroupId = GroupId(1);
/// A chunk whose read fails, as if the node had stopped.
const FAILING: &str = "failing";

pub(super) struct Chunks<'a>(pub(super) &'a [&'static str]);

impl ChunkSupply for Chunks<'_> {
    type Error = OffsiteError;

    async fn read(&self, _: GroupId, chunk: &PlacedChunk) -> Result<Option<Bytes>, OffsiteError> {
        let record = chunk.record.as_ref().unwrap();
        match *self.0.iter().find(|text| is_chunk(record, text.as_bytes())).unwrap() {
            FAILING => Err(OffsiteError::Silent("the node".to_owned())),
            text => Ok(Some(Bytes::from(text))),
        }
    }
}

impl Chunks<'_> {
    fn page(&self) -> BackupPage {
        let rows = (1..).zip(self.0).map(|(counter, text)| {
            let chunk = ChunkId(InstanceId { counter, ..InstanceId::default() });
            let value = record(text).encode_to_vec().into();
            BackupRow { key: ChunkKey { chunk }.to_bytes(), value }
        });
        let family = Family::ALL.iter().position(|it| *it == ChunkKey::FAMILY).unwrap();
        BackupPage { family: family.try_into().unwrap(), rows: rows.collect(), last: true }
    }
}

pub(super) fn record(text: &str) -> ChunkRecord {
    let blake3 = ChunkChecksum::of(text.as_bytes()).to_bytes().into();
    ChunkRecord { length: text.len().try_into().unwrap(), blake3, ..ChunkRecord::default() }
}

pub(super) struct Site {
    pub(super) target: BackupTarget,
    pub(super) meter: WorkMeter,
    pub(super) folder: TempDir,
}

impl Site {
    async fn new() -> Self {
        let credentials = BucketCredentials::default();
        Self::open(|folder| TargetLocation::Folder(folder.join("target")), &credentials)
            .await
            .unwrap()
    }

    pub(super) async fn open(
        locate: fn(&Path) -> TargetLocation,
        credentials: &BucketCredentials,
    ) -> Result<Self, OffsiteError> {
        let folder = TempDir::new().unwrap();
        let location = locate(folder.path());
        let master = MasterKey::from_bytes(ClusterId([1; 16]), &[1; 32]).unwrap();
        let target = BackupTarget::open(&location, credentials, &master, IfNew::Create).await?;
        Ok(Self { target, meter: WorkMeter::default(), folder })
    }

    pub(super) async fn catalog(&self) -> Catalog {
        Catalog::load(&self.target, self.folder.path(), &self.meter).await.unwrap()
    }

    /// Makes the next backup with the clock at `day`, and returns its id.
    pub(super) async fn back_up(&self, day: u64, chunks: &[&'static str]) -> String {
        let number = BackupNumber::highest(&self.target).await.unwrap().next();
        self.run(number, day, Chunks(chunks)).await.unwrap()
    }

    pub(super) async fn run(
        &self,
        number: BackupNumber,
        day: u64,
        chunks: Chunks<'_>,
    ) -> Result<String, OffsiteError> {
        let mut catalog =
            Catalog::load_for_run(&self.target, self.folder.path(), &self.meter).await?;
        let mut metadata = catalog.scratch.begin_backup(None)?;
        let mut file = metadata.create_rows(GROUP)?;
        file.write(&chunks.page())?;
        let crc32c = file.finish()?;
        let rows = chunks.0.len();
        metadata.groups.push(BackedUpGroup { id: GROUP.0, name: "files".into(), rows, crc32c });
        metadata.made_at = day * DAY_MICROS;
        let lock = TargetLock::new(&self.target, LockHolder::Run);
        let run = BackupRun::new(&catalog, number, &metadata, &self.meter);
        let summary = lock.hold(run.copy(&chunks, &lock)).await?;
        catalog.keep_new_indexes(&self.meter).await;
        Ok(summary.id)
    }

    async fn keep_last(&self, count: usize) {
        self.prune(count).await.unwrap();
    }

    pub(super) async fn prune(&self, count: usize) -> Result<(), OffsiteError> {
        let retention = BackupRetention { keep_last: Some(count), ..BackupRetention::default() };
        let backups = BackupManifest::list(&self.target).await?;
        let catalog = Catalog::load(&self.target, self.folder.path(), &self.meter).await?;
        let plan = PrunePlan::make(&catalog, backups, &retention).await?;
        let lock = TargetLock::new(&self.target, LockHolder::Prune);
        lock.hold(plan.apply(&catalog, &lock, &self.meter)).await
    }

    async fn ids(&self) -> Vec<String> {
        let backups = BackupManifest::list(&self.target).await.unwrap();
        backups.into_iter().map(|backup| backup.summary.id).collect()
    }

    async fn newest(&self) -> Result<String, OffsiteError> {
        Ok(BackupManifest::read(&self.target, None).await?.summary.id)
    }

    pub(super) async fn has(&self, chunk: &str) -> bool {
        self.catalog().await.chunk(&record(chunk)).await.unwrap().is_some()
    }
}

#[tokio::test]
async fn no_clock_changes_the_order_of_backups() {
    let site = Site::new().await;
    let mut ids = Vec::new();
    // Earlier releases wrote no numbers.
    for day in [500, 900] {
        ids.push(site.run(BackupNumber(0), day, Chunks(&["old"])).await.unwrap());
    }
    assert_eq!(ids[0], "19710516-000000-000000");
    for day in [600, 620, 600, 600, 0, 601, 602, 603, 700, 604, 604] {
        ids.push(site.back_up(day, &["new"]).await);
        assert_eq!(site.newest().await.ok().as_ref(), ids.last());
    }
    assert_eq!(site.ids().await, ids);
    site.keep_last(2).await;
    assert_eq!(site.ids().await, ids[11..]);
    assert_eq!(BackupNumber::highest(&site.target).await.unwrap(), BackupNumber(11));
}

#[tokio::test]
async fn a_damaged_manifest_keeps_its_place() {
    let site = Site::new().await;
    site.back_up(20, &["first"]).await;
    let damaged = site.back_up(1, &["second"]).await;
    fs::write(site.folder.path().join("target").join(object_name(&damaged)), "damage").unwrap();
    let newest = site.newest().await;
    assert!(matches!(newest, Err(OffsiteError::DamagedManifest(id)) if id == damaged));
    assert_eq!(BackupNumber::highest(&site.target).await.unwrap(), BackupNumber(2));
}

#[tokio::test]
async fn a_prune_keeps_every_chunk_of_the_kept_backups() {
    let site = Site::new().await;
    site.back_up(1, &["in all", "in two", "only in the first"]).await;
    site.back_up(2, &["in all", "in two"]).await;
    site.back_up(3, &["in all", "only in the last"]).await;
    site.keep_last(2).await;
    for chunk in ["in all", "in two", "only in the last"] {
        assert!(site.has(chunk).await, "the chunk {chunk:?} is gone");
    }
    assert!(!site.has("only in the first").await);
}

#[tokio::test]
async fn a_run_that_fails_before_its_last_pack_leaves_no_manifest() {
    let site = Site::new().await;
    let complete = site.back_up(1, &["stored"]).await;
    let failed = site.run(BackupNumber(2), 2, Chunks(&["stored", "new", FAILING])).await;
    assert!(matches!(failed, Err(OffsiteError::Silent(_))));
    assert_eq!(site.ids().await, [complete]);
}

/// Makes backups until the target has twice as many packs as a run reads again.
async fn site_with_many_packs() -> (Site, Vec<&'static str>) {
    let site = Site::new().await;
    let mut chunks = Vec::new();
    for number in 0..INDEXES_READ_AGAIN {
        chunks.push(&*format!("chunk {number}").leak());
        site.back_up(1, &chunks).await;
    }
    (site, chunks)
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

#[tokio::test]
async fn a_run_reads_only_a_sample_of_the_indexes_and_those_of_changed_packs() {
    let (site, _) = site_with_many_packs().await;
    let packs: Vec<_> = site.target.list(PACKS).try_collect().await.unwrap();
    assert_eq!(packs.len(), 2 * INDEXES_READ_AGAIN);
    let cache = IndexCache::open(&site.target, site.folder.path()).unwrap();
    assert!(IndexCache::open(&site.target, site.folder.path()).is_none());
    let kept = |change: fn(&mut ObjectMeta)| {
        let mut listed = packs.clone();
        listed.iter_mut().for_each(change);
        listed.iter().filter_map(|it| cache.get(it.location.filename().unwrap(), it)).count()
    };
    assert_eq!(kept(|_| {}), packs.len() - INDEXES_READ_AGAIN);
    assert_eq!(kept(|pack| pack.size -= 1), 0);
    assert_eq!(kept(|pack| pack.e_tag = Some("other".into())), 0);
    assert_eq!(kept(|pack| pack.e_tag = None), 0);
}

#[tokio::test]
async fn kept_indexes_never_stand_in_for_lost_packs() {
    let remove: fn(&Path) = |file| fs::remove_file(file).unwrap();
    let rot: fn(&Path) = |file| {
        let before = fs::metadata(file).unwrap();
        fs::write(file, vec![0; before.len().try_into().unwrap()]).unwrap();
        fs::File::open(file).unwrap().set_modified(before.modified().unwrap()).unwrap();
    };
    let (site, chunks) = site_with_many_packs().await;
    let packs = "target/packs";
    for (folder, fault) in [(packs, rot), (packs, remove), ("skep-pack-indexes", rot)] {
        files_below(&site.folder.path().join(folder)).iter().for_each(|file| fault(file));
        site.back_up(2, &chunks).await;
        let catalog = site.catalog().await;
        for chunk in &chunks {
            assert!(catalog.chunk(&record(chunk)).await.unwrap().is_some(), "{folder}: {chunk}");
        }
        site.back_up(3, &chunks).await;
        assert!(IndexCache::open(&site.target, site.folder.path()).is_some(), "{folder}");
    }
}
