//! The format version of data folders and device folders. There is no migration from earlier
//! formats, which were never released.

use std::path::Path;

/// The format that this version writes, and the only one that it reads.
pub(crate) const FORMAT: u32 = 4;

/// Returns the error message for a folder with another format. `kind` is "data" or "device".
pub(crate) fn refusal(kind: &str, folder: &Path, found: u32) -> String {
    let folder = folder.display();
    if found < FORMAT {
        return format!(
            "the {kind} folder {folder} has format {found}, from a development version of skep. \
             This version needs format {FORMAT} and cannot convert it. Copy the files out with \
             the version that wrote them, then start with an empty folder."
        );
    }
    format!(
        "the {kind} folder {folder} has format {found}; this version of skep knows format \
         {FORMAT}: run the version that wrote it"
    )
}
