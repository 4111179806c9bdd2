//! Gives each request of a run, a prune and a fill each wrong answer in turn.
//!
//! Every listed backup must stay whole, and a command that succeeds must have done its work. The
//! quick run takes a sample of the cases, and one for each guard. `SKEP_LONG=1` takes them all.

use std::ops::Range;

use skep_metadata::wire::meta::v1::PlacedChunk;

use super::bucket::WrongAnswer::{
    Altered, Blank, Cut, MaintenancePage, OtherBucket, ProxyNotFound,
};
use super::bucket::{BucketObjects, MemoryBucket, PlannedFault, WrongAnswer};
use super::runs::{Chunks, GROUP, Site, record};
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::limits::INDEXES_READ_AGAIN;
use crate::backup::offsite::lock::{LockHolder, TargetLock};
use crate::backup::offsite::manifest::{BackupManifest, BackupNumber};
use crate::backup::offsite::pack::{self, PackWriter};
use crate::backup::offsite::prune::PrunePlan;
use crate::backup::offsite::retention::BackupRetention;
use crate::backup::offsite::target::BACKUPS;
use crate::backup::offsite::verify::{verify, verify_target};

const ANSWERS: [WrongAnswer; 6] =
    [ProxyNotFound, MaintenancePage, Blank, Cut, OtherBucket, Altered];
/// The quick run takes one of this many cases. It has no factor in common with the answers' count.
const QUICK_STEP: usize = 43;

const SHARED: &str = "in all";
const OLD: &str = "only in the first";
const DOUBLED: &str = "in two packs";
const LATE: &str = "only in the last";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TriedCommand {
    Run,
    Prune,
    Fill,
}

struct TrialOutcome {
    has_succeeded: bool,
    turns: usize,
}

fn fault(answer: WrongAnswer, text: &'static str, turns: Range<usize>) -> PlannedFault {
    PlannedFault { answer, text, turns }
}

/// Stores a chunk in a pack of its own, as an overlapping run does.
async fn add_pack(site: &Site, chunk: &str) {
    let mut writer = PackWriter::new(&site.target);
    writer.add(site.target.key.chunk_id(&record(chunk)), chunk.as_bytes()).await.unwrap();
    writer.flush().await.unwrap();
}

/// Returns the name of the object from which a chunk is read first.
fn first_holder(catalog: &Catalog, chunk: &str) -> String {
    let places = catalog.places(&catalog.target.key.chunk_id(&record(chunk))).unwrap();
    pack::object_name(&places[0].0)
}

/// Returns a bucket in which a prune deletes packs, rewrites one, and chooses between two.
async fn three_backups() -> MemoryBucket {
    let bucket = MemoryBucket::start(BucketObjects::new()).await;
    let site = bucket.open().await.unwrap();
    site.back_up(1, &[SHARED, OLD]).await;
    site.back_up(2, &[SHARED, DOUBLED]).await;
    add_pack(&site, DOUBLED).await;
    site.back_up(3, &[SHARED, DOUBLED, LATE]).await;
    bucket
}

/// Reads chunks as `backup fill` does, which fails if one is missing.
async fn fill(site: &Site) -> Result<bool, OffsiteError> {
    let catalog = Catalog::load(&site.target, site.folder.path(), &site.meter).await?;
    let texts = [SHARED, DOUBLED, LATE];
    let placed = texts.map(|text| PlacedChunk { chunk: None, record: Some(record(text)) });
    catalog.want(GROUP, Vec::from(placed))?;
    let mut cursor = None;
    let mut restored = 0;
    while let Some(chunks) = catalog.next_wanted(&mut cursor)? {
        for (chunk, bytes) in chunks.iter().zip(catalog.read_wanted(&chunks).await?) {
            let Some(bytes) = bytes else { return Ok(false) };
            assert_eq!(record(&String::from_utf8_lossy(&bytes)), chunk.record, "wrong contents");
            restored += 1;
        }
    }
    assert_eq!(restored, texts.len(), "a chunk was left out");
    Ok(true)
}

/// Returns `Ok(true)` if the command would exit with 0.
async fn perform(command: TriedCommand, bucket: &MemoryBucket) -> Result<bool, OffsiteError> {
    let site = bucket.open().await?;
    match command {
        TriedCommand::Run => {
            let number = BackupNumber::highest(&site.target).await?.next();
            site.run(number, 4, Chunks(&[SHARED, "new"])).await.map(|_| true)
        }
        TriedCommand::Prune => site.prune(2).await.map(|()| true),
        TriedCommand::Fill => fill(&site).await,
    }
}

/// Runs a command on a copy of [`three_backups`], and checks what it leaves.
async fn trial(
    original: &MemoryBucket,
    command: TriedCommand,
    fault: PlannedFault,
) -> TrialOutcome {
    let objects = original.state().objects.clone();
    let bucket = MemoryBucket::start(objects).await;
    bucket.plan(Some(fault.clone()));
    let result = Box::pin(perform(command, &bucket)).await;
    let case = format!("{command:?} with {fault:?} gave {result:?}");
    let has_succeeded = matches!(result, Ok(true));
    let turns = bucket.state().turns;
    bucket.plan(None);
    let is_outage = matches!(fault.answer, ProxyNotFound | MaintenancePage);
    assert!(has_succeeded || !is_outage, "{case}");

    let site = bucket.open().await.unwrap();
    let backups = BackupManifest::list(&site.target).await.unwrap();
    let mut catalog = site.catalog().await;
    let found = Box::pin(verify(&mut catalog, &backups, 100, &site.meter)).await.unwrap();
    assert!(found.backups.iter().all(|backup| backup.is_intact()), "{case}: {found:?}");
    let numbers: Vec<u64> = backups.iter().map(|backup| backup.summary.number).collect();
    let before: Vec<u64> = vec![1, 2, 3];
    let after: Vec<u64> = match command {
        TriedCommand::Run => vec![1, 2, 3, 4],
        TriedCommand::Prune => vec![2, 3],
        TriedCommand::Fill => vec![1, 2, 3],
    };
    assert!(numbers == after || (!has_succeeded && numbers == before), "{case}: {numbers:?}");
    if has_succeeded && command == TriedCommand::Prune {
        assert!(catalog.chunk(&record(OLD)).await.unwrap().is_none(), "{case}: nothing was freed");
    }
    TrialOutcome { has_succeeded, turns }
}

async fn try_each_request(command: TriedCommand) {
    let bucket = Box::pin(three_backups()).await;
    let undisturbed = trial(&bucket, command, fault(ProxyNotFound, "", 0..0)).await;
    assert!(undisturbed.turns > 10, "the requests are not counted");
    let step = if std::env::var_os("SKEP_LONG").is_some() { 1 } else { QUICK_STEP };
    let cases =
        (0..undisturbed.turns).flat_map(|turn| ANSWERS.map(|it| fault(it, "", turn..turn + 1)));
    for case in cases.step_by(step) {
        trial(&bucket, command, case).await;
    }
}

#[tokio::test]
async fn no_wrong_answer_misleads_a_run() {
    try_each_request(TriedCommand::Run).await;
}

#[tokio::test]
async fn no_wrong_answer_misleads_a_prune() {
    try_each_request(TriedCommand::Prune).await;
}

#[tokio::test]
async fn no_wrong_answer_misleads_a_fill() {
    try_each_request(TriedCommand::Fill).await;
}

#[tokio::test]
async fn a_command_fails_if_the_target_contradicts_itself() {
    let bucket = three_backups().await;
    for (command, case) in [
        (TriedCommand::Run, fault(OtherBucket, "PUT /bucket/packs", 1..2)),
        (TriedCommand::Run, fault(OtherBucket, "PUT /bucket/backups", 0..1)),
        (TriedCommand::Prune, fault(OtherBucket, "DELETE /bucket/packs", 0..1)),
        (TriedCommand::Prune, fault(OtherBucket, "continuation-token=backups", 0..2)),
        // This is the first page of the second listing.
        (TriedCommand::Prune, fault(Altered, "?list-type=2&prefix=packs", 1..2)),
    ] {
        assert!(!trial(&bucket, command, case.clone()).await.has_succeeded, "{case:?}");
    }
}

#[tokio::test]
async fn an_object_is_found_despite_an_outage_or_one_denial() {
    let bucket = MemoryBucket::start(BucketObjects::new()).await;
    let site = bucket.open().await.unwrap();
    let id = site.back_up(1, &[SHARED]).await;
    for (answer, count) in [(ProxyNotFound, 2), (MaintenancePage, 2), (OtherBucket, 1), (Cut, 1)] {
        bucket.plan(Some(fault(answer, "", 0..count)));
        assert!(BackupManifest::read(&site.target, Some(&id)).await.is_ok(), "{answer:?}");
        bucket.plan(Some(fault(answer, "", 0..count)));
        assert_eq!(site.target.names(BACKUPS).await.unwrap(), [id.as_str()], "{answer:?}");
    }
}

#[tokio::test]
async fn one_wrong_answer_does_not_look_like_damage() {
    let bucket = three_backups().await;
    for answer in ANSWERS {
        bucket.plan(Some(fault(answer, "skep-backup-target.json", 0..1)));
        assert!(bucket.open().await.is_ok(), "{answer:?}");
    }
    let site = bucket.open().await.unwrap();
    let backups = BackupManifest::list(&site.target).await.unwrap();
    bucket.plan(Some(fault(OtherBucket, "?list-type=2&prefix=packs", 0..1)));
    let found = verify_target(&site.target, site.folder.path(), &backups, 100, &site.meter);
    let found = Box::pin(found).await.unwrap();
    assert!(found.backups.iter().all(|backup| backup.is_intact()), "{found:?}");
}

#[tokio::test]
async fn a_prune_chooses_the_surviving_copy_once() {
    let bucket = three_backups().await;
    let site = bucket.open().await.unwrap();
    let catalog = site.catalog().await;
    let backups = BackupManifest::list(&site.target).await.unwrap();
    let hidden = first_holder(&catalog, DOUBLED);
    let bytes = bucket.state().objects.remove(&hidden).unwrap();
    let plan = PrunePlan::make(&catalog, backups, &BackupRetention::default()).await.unwrap();
    bucket.state().objects.insert(hidden.clone(), bytes);
    let lock = TargetLock::new(&site.target, LockHolder::Prune);
    lock.hold(plan.apply(&catalog, &lock, &site.meter)).await.unwrap();
    assert!(!bucket.state().objects.contains_key(&hidden));
    assert!(site.has(DOUBLED).await);
}

#[tokio::test]
async fn one_wrong_answer_neither_hides_nor_invents_a_lock() {
    let bucket = MemoryBucket::start(BucketObjects::new()).await;
    let site = bucket.open().await.unwrap();
    let lock = TargetLock::new(&site.target, LockHolder::Prune);
    bucket.plan(Some(fault(Blank, "", 0..1)));
    assert!(matches!(lock.confirm().await, Err(OffsiteError::LockLost)));
    // The run's lock is on the second page.
    for name in ["locks/other", "locks/run-1"] {
        bucket.state().objects.insert(name.to_owned(), Vec::new());
    }
    bucket.plan(Some(fault(OtherBucket, "continuation-token=locks", 0..1)));
    let held = lock.hold(async { Ok::<(), OffsiteError>(()) }).await;
    assert!(matches!(held, Err(OffsiteError::Locked("run"))));
}

#[tokio::test]
async fn a_run_relies_on_no_pack_of_a_stale_listing() {
    let bucket = MemoryBucket::start(BucketObjects::new()).await;
    let site = bucket.open().await.unwrap();
    for _ in 0..5 * INDEXES_READ_AGAIN {
        add_pack(&site, OLD).await;
    }
    site.back_up(1, &[SHARED]).await;
    let mut catalog = site.catalog().await;
    // In a single round, the sample of indexes might reveal the loss.
    for day in 2..5 {
        bucket.state().vanishing = Some(first_holder(&catalog, SHARED));
        site.back_up(day, &[SHARED]).await;
        catalog = site.catalog().await;
        assert!(catalog.chunk(&record(SHARED)).await.unwrap().is_some());
    }
}
