//! Gives a cluster the files that are measured, and a past.

use futures_util::future::try_join_all;

use crate::content::Content;
use crate::fault::Fault;
use crate::output;
use crate::protocol::{Operation, file_of};
use crate::side::Side;

/// The folders whose files are in use.
pub(super) const FOLDERS_IN_USE: u64 = 20;
pub(super) const FILES_PER_FOLDER: u64 = 100;
pub(super) const FILES_IN_USE: u64 = FOLDERS_IN_USE * FILES_PER_FOLDER;
const OLD_FOLDERS: u64 = 500;
/// For each old file, the past has its creation and an overwrite, and another file's creation and
/// deletion.
pub(super) const CHANGES_PER_OLD_FILE: u64 = 4;
const FILES_PER_BATCH: u64 = 50;
const WRITERS: usize = 12;

pub(super) fn folder_in_use(number: u64) -> String {
    format!("current{}", number % FOLDERS_IN_USE)
}

pub(super) fn file_in_use(number: u64) -> String {
    format!("{}/{}", folder_in_use(number), file_of(number % FILES_IN_USE / FOLDERS_IN_USE))
}

pub(super) fn content_of(number: u64) -> Content {
    Content { seed: number % FILES_IN_USE, length: 2 << 10 }
}

pub(super) fn old_file(number: u64) -> String {
    format!("old{}/{}", number / FILES_PER_BATCH % OLD_FOLDERS, file_of(number))
}

fn put_in_use(number: u64) -> Operation {
    Operation::Put(file_in_use(number), content_of(number))
}

/// Creates all folders, and the files in use.
pub(super) async fn furnish(side: &Side) -> Result<(), Fault> {
    let old = (0..OLD_FOLDERS).map(|number| format!("old{number}"));
    let folders = (0..FOLDERS_IN_USE).map(folder_in_use).chain(old).collect();
    side.client.perform(&mut side.connection(0), &Operation::CreateFolders(folders)).await?;
    perform_all(side, FILES_IN_USE, |number| vec![put_in_use(number)]).await
}

/// Makes the given number of changes, and overwrites each file in use at some time among them.
pub(super) async fn age(side: &Side, changes: u64) -> Result<(), Fault> {
    let steps = changes / CHANGES_PER_OLD_FILE / FILES_PER_BATCH;
    perform_all(side, steps, |step| {
        if step.is_multiple_of(steps / 10) {
            output::progress(&format!("{} of {changes} changes", changes * step / steps));
        }
        let due = FILES_IN_USE * step / steps..FILES_IN_USE * (step + 1) / steps;
        batches_of(step).into_iter().chain(due.map(put_in_use)).collect()
    })
    .await
}

fn batches_of(step: u64) -> [Operation; 3] {
    let numbers = step * FILES_PER_BATCH..(step + 1) * FILES_PER_BATCH;
    let kept: Vec<String> = numbers.clone().map(old_file).collect();
    // Some deletions lie between the files in use, where a listing must pass them.
    let temporary = |number: u64| {
        let beside =
            if number.is_multiple_of(10) { file_in_use(number / 10) } else { old_file(number) };
        format!("{beside}.{number}")
    };
    let deleted: Vec<String> = numbers.map(temporary).collect();
    let filled = |name: &String| (name.clone(), format!("{:032x}", rand::random::<u128>()));
    [
        Operation::Batch(kept.iter().chain(&deleted).map(filled).collect()),
        Operation::Batch(kept.iter().map(filled).collect()),
        Operation::BatchDelete(deleted),
    ]
}

/// Performs numbered steps, which go to the nodes in turn.
pub(super) async fn perform_all(
    side: &Side,
    steps: u64,
    operations_of: impl Fn(u64) -> Vec<Operation>,
) -> Result<(), Fault> {
    let operations_of = &operations_of;
    let writers = (0..WRITERS).map(|writer| async move {
        let mut connection = side.connection(writer);
        for operation in (0..steps).skip(writer).step_by(WRITERS).flat_map(operations_of) {
            side.client.perform(&mut connection, &operation).await?;
        }
        Ok(())
    });
    try_join_all(writers).await.map(drop)
}
