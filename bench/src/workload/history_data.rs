//! The data for rows about history, tags, quotas and other datasources. It is created once per side
//! (a system being measured), when first needed.

use std::collections::BTreeMap;

use http::Method;
use serde_json::{Value, json};

use super::data::{KnownFile, all, create_folders, fresh_seed, write_set};
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::skep::changes;
use crate::protocol::{Operation, PastFiles, Protocol, file_of};
use crate::row::{TransferSize, Workload};
use crate::side::Side;

/// The name of the file with many versions.
pub(super) const VERSIONED: &str = "versioned";
/// The number of versions of that file.
pub(super) const VERSIONS: u64 = 20;
/// The number of changes per batch.
const BATCH: usize = 2_000;
/// The number of changed files for rows that read single files at a past instant.
const PAST_FILES: u64 = 500;
/// The size of the files that are used only for stats.
pub(super) const STAT_BYTES: u64 = 4 << 10;
/// The number of tagged files.
const TAGGED: usize = 500;
/// The workspace with a quota, and the name of its folder.
pub(super) const QUOTA_SPACE: &str = "bench-quota";
/// Quota limits that no run can reach.
const QUOTA_BYTES: u64 = 1 << 60;
const QUOTA_ENTRIES: u64 = 1 << 40;
/// The content of each file in a folder before it is changed.
const BEFORE: &str = "before";

/// The history data that has been prepared on one side.
#[derive(Debug, Default)]
pub(super) struct HistoryData {
    /// The instant before each folder changed, keyed by (entries, percentage changed).
    changed: BTreeMap<(u64, u64), PastFiles>,
    /// Files as they were at a past instant, and that instant, keyed by file size.
    past: BTreeMap<u64, (Vec<KnownFile>, PastFiles)>,
    /// True once the versioned file exists.
    versioned: bool,
    /// The feed position before the prepared changes.
    feed: Option<String>,
    /// Files and their tags.
    tagged: Vec<(String, String)>,
    /// True once the workspace with a quota exists.
    quota: bool,
    /// The source files of each cross-datasource transfer.
    across: BTreeMap<TransferSize, Vec<KnownFile>>,
}

impl HistoryData {
    /// The instant before a folder was changed.
    pub(super) fn folder_at(&self, entries: u64, changed: u64) -> PastFiles {
        self.changed.get(&(entries, changed)).cloned().unwrap_or_default()
    }

    /// Files of a size as they were at an instant.
    pub(super) fn files_at(&self, size: u64) -> (Vec<KnownFile>, PastFiles) {
        self.past.get(&size).cloned().unwrap_or_default()
    }

    /// Returns the feed position before the prepared changes.
    pub(super) fn feed(&self) -> String {
        self.feed.clone().unwrap_or_default()
    }

    /// Files and their tags.
    pub(super) fn tagged(&self) -> Vec<(String, String)> {
        self.tagged.clone()
    }

    /// The files that go to another datasource.
    pub(super) fn across(&self, what: TransferSize) -> Vec<KnownFile> {
        self.across.get(&what).cloned().unwrap_or_default()
    }
}

/// Returns the name of the folder in which `changed` percent of the entries have changed.
pub(super) fn changed_folder(entries: u64, changed: u64) -> String {
    format!("changed-{changed}-of-{entries}")
}

/// Returns how many entries remain in a changed folder. A fully changed folder keeps half.
pub(super) fn live_entries(entries: u64, changed: u64) -> u64 {
    if changed < 100 { entries } else { entries / 2 }
}

/// Returns the name of the folder or file that a transfer starts from.
pub(super) fn across_name(what: TransferSize) -> String {
    format!("across-{what}")
}

/// Creates the data that a workload reads, unless it already exists.
pub(super) async fn prepare(
    side: &Side,
    work: Workload,
    data: &mut HistoryData,
) -> Result<(), Fault> {
    match work {
        Workload::ListAt { entries, changed, .. } | Workload::ListNow { entries, changed, .. } => {
            prepare_changed(side, entries, changed, data).await
        }
        Workload::StatAt => prepare_past(side, STAT_BYTES, data).await,
        Workload::GetAt(size) => prepare_past(side, size, data).await,
        Workload::Versions if !data.versioned => {
            data.versioned = true;
            let version =
                |number: u64| Operation::Batch(vec![(VERSIONED.to_owned(), number.to_string())]);
            all_in_order(side, (0..VERSIONS).map(version).collect()).await
        }
        Workload::Changes(page) if data.feed.is_none() => prepare_feed(side, page, data).await,
        Workload::FindTag if data.tagged.is_empty() => prepare_tags(side, data).await,
        Workload::PutInQuota(_) if !data.quota => {
            data.quota = true;
            prepare_quota(side).await
        }
        Workload::CopyAcross(what) | Workload::MoveAcross(what) => {
            prepare_across(side, what, data).await
        }
        _makes_its_own => Ok(()),
    }
}

/// Writes the files of a folder, in batches.
pub(crate) async fn write_files(
    side: &Side,
    folder: &str,
    numbers: Vec<u64>,
    text: &str,
) -> Result<(), Fault> {
    let file = |number: &u64| (format!("{folder}/{}", file_of(*number)), text.to_owned());
    all_in_order(
        side,
        numbers
            .chunks(BATCH)
            .map(|numbers| Operation::Batch(numbers.iter().map(file).collect()))
            .collect(),
    )
    .await
}

async fn prepare_changed(
    side: &Side,
    entries: u64,
    changed: u64,
    data: &mut HistoryData,
) -> Result<(), Fault> {
    if data.changed.contains_key(&(entries, changed)) {
        return Ok(());
    }
    if matches!(side.client.protocol(), Protocol::Limit) {
        data.changed.insert((entries, changed), PastFiles::default());
        return Ok(());
    }
    let folder = changed_folder(entries, changed);
    create_folders(side, vec![folder.clone()]).await?;
    write_files(side, &folder, (0..entries).collect(), BEFORE).await?;
    let at = instant_now().await;
    data.changed.insert(
        (entries, changed),
        PastFiles { at, length: u64::try_from(BEFORE.len()).unwrap_or(0) },
    );
    let numbers: Vec<u64> = (0..entries).collect();
    if changed < 100 {
        return write_files(
            side,
            &folder,
            numbers.into_iter().filter(|number| number % 100 < changed).collect(),
            "since",
        )
        .await;
    }
    for version in 0..VERSIONS {
        write_files(side, &folder, numbers.clone(), &version.to_string()).await?;
    }
    let half: Vec<String> = numbers
        .iter()
        .filter(|number| *number % 2 == 0)
        .map(|number| format!("{folder}/{}", file_of(*number)))
        .collect();
    all_in_order(
        side,
        half.chunks(BATCH).map(|names| Operation::BatchDelete(names.to_vec())).collect(),
    )
    .await
}

/// Returns the current instant, pausing before and after so that no write is too close to it.
pub(crate) async fn instant_now() -> String {
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    format!("{}.{:06}", now.as_secs(), now.subsec_micros())
}

/// Writes files, records an instant, then overwrites them with a different content and length. The
/// limit program has no history, so it keeps the originals.
async fn prepare_past(side: &Side, size: u64, data: &mut HistoryData) -> Result<(), Fault> {
    if data.past.contains_key(&size) {
        return Ok(());
    }
    let files = write_set(side, &format!("past-{size}"), PAST_FILES, size).await?;
    let at = instant_now().await;
    if matches!(side.client.protocol(), Protocol::Skep) {
        let since = || Content { seed: fresh_seed(), length: size - 1 };
        all(
            side,
            files.iter().map(|(name, _then)| Operation::Put(name.clone(), since())).collect(),
        )
        .await?;
    }
    data.past.insert(size, (files, PastFiles { at, length: size }));
    Ok(())
}

async fn prepare_feed(side: &Side, page: u64, data: &mut HistoryData) -> Result<(), Fault> {
    if matches!(side.client.protocol(), Protocol::Limit) {
        data.feed = Some(String::new());
        return Ok(());
    }
    let response = side.get(0, &changes()).await?;
    let response: Value = serde_json::from_str(&response)
        .map_err(|error| Fault::new(format!("the change feed: {error}: {response}")))?;
    data.feed = response["Position"].as_str().map(str::to_owned);
    create_folders(side, vec!["feed".to_owned()]).await?;
    write_files(side, "feed", (0..page).collect(), "told").await
}

async fn prepare_tags(side: &Side, data: &mut HistoryData) -> Result<(), Fault> {
    let files = write_set(side, "tagged", u64::try_from(TAGGED).unwrap_or(0), 1).await?;
    data.tagged = files
        .into_iter()
        .enumerate()
        .map(|(number, (name, _content))| (name, format!("found-{number}")))
        .collect();
    all(
        side,
        data.tagged
            .iter()
            .map(|(name, tag)| Operation::SetTag(name.clone(), tag.clone()))
            .collect(),
    )
    .await
}

/// Creates a workspace with a quota in the default datasource.
async fn prepare_quota(side: &Side) -> Result<(), Fault> {
    if !matches!(side.client.protocol(), Protocol::Skep) {
        return Ok(());
    }
    let attributes = json!({
        "QUOTA": QUOTA_BYTES.to_string(),
        "QUOTA_ENTRIES": QUOTA_ENTRIES.to_string(),
        "DEFAULT_RIGHTS": "rw",
    });
    let path = format!("pydiods1/{QUOTA_SPACE}");
    let body = json!({
        "Label": QUOTA_SPACE,
        "Attributes": attributes.to_string(),
        "RootNodes": {"root": {"Path": path}},
    });
    side.send(Method::PUT, &format!("/a/workspace/{QUOTA_SPACE}"), &body).await.map(|_workspace| ())
}

async fn prepare_across(
    side: &Side,
    what: TransferSize,
    data: &mut HistoryData,
) -> Result<(), Fault> {
    if data.across.contains_key(&what) {
        return Ok(());
    }
    let name = across_name(what);
    let files = if what.files > 1 {
        write_set(side, &name, what.files, what.size).await?
    } else {
        let content = Content { seed: fresh_seed(), length: what.size };
        all(side, vec![Operation::Put(name.clone(), content)]).await?;
        vec![(name, content)]
    };
    data.across.insert(what, files);
    Ok(())
}

/// Carries out operations one after the other.
async fn all_in_order(side: &Side, operations: Vec<Operation>) -> Result<(), Fault> {
    let mut connection = side.connection(0);
    for operation in operations {
        side.client
            .perform(&mut connection, &operation)
            .await
            .map_err(|fault| fault.at("while preparing"))?;
    }
    Ok(())
}
