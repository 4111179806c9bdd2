//! The files of a kept cluster. Their names and contents follow from their numbers.

use super::caller::PatientCaller;
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::{Operation, file_of};
use crate::side::Side;

pub(super) const PER_FOLDER: u64 = 100;
/// This is just too large to be stored among the metadata.
const SHARDED_BYTES: u64 = 4_200;
/// Only the files whose numbers end in this digit are overwritten, so the others can be verified.
const CHANGING_DIGIT: u64 = 1;

/// Returns the name of a folder, which no other entry has. Its letters are scattered, because names
/// are indexed by runs of three characters, and no run of digits is rare.
pub(super) fn rare_word(folder: u64) -> String {
    let scattered = (folder + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let letter = |place| u8::try_from(scattered / 26_u64.pow(place) % 26).expect("below 26");
    (0..12).map(|place| char::from(b'a' + letter(place))).collect()
}

pub(super) fn folder_path(folder: u64) -> String {
    format!("{}/{}", folder / PER_FOLDER, rare_word(folder))
}

pub(super) fn path(file: u64) -> String {
    format!("{}/{}", folder_path(file / PER_FOLDER), file_of(file % PER_FOLDER))
}

/// Returns the content of a tiny file, or `None` for one that has shards.
fn text(file: u64) -> Option<String> {
    (!file.is_multiple_of(10)).then(|| format!("{file:08x}"))
}

fn content(file: u64) -> Content {
    let Some(text) = text(file) else { return Content { seed: file, length: SHARDED_BYTES } };
    // A content begins with the bytes of its seed.
    let bytes = text.as_bytes().try_into().expect("the number of a file has 32 bits");
    Content { seed: u64::from_le_bytes(bytes), length: 8 }
}

/// Returns a download of this file, or of its neighbour.
pub(super) fn download(file: u64) -> Operation {
    let file = file + u64::from(file % 10 == CHANGING_DIGIT);
    Operation::Get(path(file), content(file), None)
}

/// Returns an overwrite near this file, so that runs do not change the number of files or shards.
pub(super) fn overwrite(file: u64) -> Operation {
    let content = Content { seed: rand::random(), length: 8 };
    Operation::Put(path(file / 10 * 10 + CHANGING_DIGIT), content)
}

/// Writes a folder with its files. This can be repeated.
pub(super) async fn add_folder(side: &Side, folder: u64) -> Result<(), Fault> {
    let mut caller = PatientCaller::new(side, folder);
    caller.perform(&Operation::CreateFolders(vec![folder_path(folder)])).await?;
    let mut batch = Vec::new();
    for file in folder * PER_FOLDER..(folder + 1) * PER_FOLDER {
        match text(file) {
            Some(text) => batch.push((path(file), text)),
            None => caller.perform(&Operation::Put(path(file), content(file))).await?,
        }
    }
    caller.perform(&Operation::Batch(batch)).await
}
