//! The files and folders that rows read. They are created once per side (a system being measured),
//! when first needed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::try_join_all;

use super::history_data::{self, HistoryData};
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::{ListingPage, Operation, Protocol, file_of};
use crate::row::{Row, Workload};
use crate::side::Side;

/// The number of concurrent clients that prepare data.
const CLIENTS: usize = 24;
/// The target size of the working set for each file size.
const SET_BYTES: u64 = 128 << 20;
const SET_FILES_MAX: u64 = 2_000;
/// The minimum number of files in a set: one for each of 16 concurrent clients.
const SET_FILES_MIN: u64 = 16;
/// Entries listed in one request.
const PAGE: u64 = 1_000;
/// The number of entries created per request.
const ENTRIES_PER_REQUEST: usize = 100;

/// A file's name and content.
pub(super) type KnownFile = (String, Content);

/// The data that has been prepared on one side.
#[derive(Debug, Default)]
pub struct PreparedData {
    /// The file sets, keyed by file size in bytes.
    sets: BTreeMap<u64, Vec<KnownFile>>,
    /// The entry counts of the prepared folders of empty files.
    folders: BTreeSet<u64>,
    pub(super) history: HistoryData,
    rounds: u64,
}

impl PreparedData {
    /// The name of the folder of the next round.
    pub(super) fn next_round(&mut self) -> String {
        self.rounds += 1;
        format!("round-{}", self.rounds)
    }

    /// Files of a size; empty if none were prepared.
    pub(super) fn set(&self, size: u64) -> Vec<KnownFile> {
        self.sets.get(&size).cloned().unwrap_or_default()
    }
}

/// Returns the name of the folder with the given number of empty files.
pub(super) fn folder_of(entries: u64) -> String {
    format!("folder-of-{entries}")
}

/// A seed that no other content of this process has.
pub(crate) fn fresh_seed() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1_000);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Creates the data that a row reads, unless it already exists.
///
/// # Errors
/// Returns the error of the first failed request.
pub async fn prepare(side: &Side, row: &Row, data: &mut PreparedData) -> Result<(), Fault> {
    match row.work {
        Workload::Get { size, .. }
        | Workload::Range { size, .. }
        | Workload::Copy(size)
        | Workload::Mixed(size) => prepare_set(side, size, data).await,
        Workload::Stat => prepare_set(side, 4 << 10, data).await,
        Workload::List { entries, .. }
        | Workload::RenameFolder { entries }
        | Workload::MemoryWith { entries } => prepare_folder(side, entries, data).await,
        Workload::Restart { entries: 0 } => Ok(()),
        Workload::Restart { entries } => prepare_folder(side, entries, data).await,
        _others => history_data::prepare(side, row.work, &mut data.history).await,
    }
}

async fn prepare_set(side: &Side, size: u64, data: &mut PreparedData) -> Result<(), Fault> {
    if data.sets.contains_key(&size) {
        return Ok(());
    }
    let count =
        if size >= 1 << 30 { 1 } else { (SET_BYTES / size).clamp(SET_FILES_MIN, SET_FILES_MAX) };
    let files = write_set(side, &format!("set-{size}"), count, size).await?;
    data.sets.insert(size, files);
    Ok(())
}

/// Writes files of a size into a new folder.
pub(crate) async fn write_set(
    side: &Side,
    folder: &str,
    count: u64,
    size: u64,
) -> Result<Vec<KnownFile>, Fault> {
    create_folders(side, vec![folder.to_owned()]).await?;
    let content = || Content { seed: fresh_seed(), length: size };
    let files: Vec<KnownFile> =
        (0..count).map(|number| (format!("{folder}/{}", file_of(number)), content())).collect();
    all(side, files.iter().map(|(name, content)| Operation::Put(name.clone(), *content)).collect())
        .await?;
    Ok(files)
}

async fn prepare_folder(side: &Side, entries: u64, data: &mut PreparedData) -> Result<(), Fault> {
    if !data.folders.contains(&entries) && !matches!(side.client.protocol(), Protocol::Limit) {
        let folder = folder_of(entries);
        create_folders(side, vec![folder.clone()]).await?;
        create_files(
            side,
            (0..entries).map(|number| format!("{folder}/{}", file_of(number))).collect(),
        )
        .await?;
        // Only a complete folder counts, or later rows would measure a smaller one.
        data.folders.insert(entries);
    }
    Ok(())
}

/// Lists every page of the folder with the given number of files.
///
/// # Errors
/// Returns the error of the first failed request.
pub async fn list_whole(side: &Side, entries: u64) -> Result<(), Fault> {
    let page = |offset| ListingPage { offset, limit: PAGE.min(entries - offset), step: 1 };
    let pages = (0..entries).step_by(usize::try_from(PAGE).unwrap_or(usize::MAX));
    all(side, pages.map(|offset| Operation::List(folder_of(entries), page(offset))).collect()).await
}

/// Creates empty files.
pub(super) async fn create_files(side: &Side, names: Vec<String>) -> Result<(), Fault> {
    let takes_many = side.client.supports(&Operation::CreateFiles(vec!["a".into(), "b".into()]));
    let each = if takes_many { ENTRIES_PER_REQUEST } else { 1 };
    all(side, names.chunks(each).map(|names| Operation::CreateFiles(names.to_vec())).collect())
        .await
}

/// Creates folders, if the protocol has folders.
pub(crate) async fn create_folders(side: &Side, names: Vec<String>) -> Result<(), Fault> {
    if !side.client.supports(&Operation::CreateFolders(vec!["a".into()])) {
        return Ok(());
    }
    let takes_many = side.client.supports(&Operation::CreateFolders(vec!["a".into(), "b".into()]));
    let each = if takes_many { ENTRIES_PER_REQUEST } else { 1 };
    all(side, names.chunks(each).map(|names| Operation::CreateFolders(names.to_vec())).collect())
        .await
}

/// Performs operations concurrently, in no particular order.
pub(super) async fn all(side: &Side, operations: Vec<Operation>) -> Result<(), Fault> {
    let next = AtomicU64::new(0);
    let (next, operations) = (&next, &operations);
    let clients = (0..CLIENTS.min(operations.len())).map(|client| async move {
        let mut connection = side.connection(client);
        while let Some(operation) = usize::try_from(next.fetch_add(1, Ordering::Relaxed))
            .ok()
            .and_then(|place| operations.get(place))
        {
            side.client
                .perform(&mut connection, operation)
                .await
                .map_err(|fault| fault.at("while preparing"))?;
        }
        Ok::<_, Fault>(())
    });
    try_join_all(clients).await.map(|_done| ())
}
