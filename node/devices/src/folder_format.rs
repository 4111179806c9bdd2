//! The format version of data folders and device folders. The binary converts
//! format 1. Formats 2 and 3 were never released.

use std::path::Path;

use skep_metadata::level::Level;

/// The format of device folders, and that of data folders and backups at level 1.
pub const FORMAT: u32 = 4;
/// From level 2, the format of a data folder or a backup is this number plus its level.
const LEVEL_BASE: u32 = 100;

/// Returns the format of a data folder or a backup at a level.
pub fn format_at(level: Level) -> u32 {
    if level == Level::ONE { FORMAT } else { LEVEL_BASE + level.0 }
}

/// Returns the level of a data folder or a backup, or `None` if this version cannot read it.
pub fn level_of(format: u32) -> Option<Level> {
    (Level::ONE.0..=Level::NEWEST.0).map(Level).find(|level| format_at(*level) == format)
}

/// Returns the error message for a "data", "device" or "backup" folder with another format.
pub fn refusal(kind: &str, folder: &Path, found: u32) -> String {
    let folder = folder.display();
    if found > format_at(Level::NEWEST) {
        return format!(
            "the {kind} folder {folder} is at level {}, but this version of skep supports only \
             level {}: install the release that wrote it, or a newer one",
            found - LEVEL_BASE,
            Level::NEWEST
        );
    }
    if found == 1 {
        return format!(
            "the {kind} folder {folder} has format 1, from before release 0.1.0: stop all nodes, \
             and convert the cluster with `skep upgrade first-format`"
        );
    }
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
