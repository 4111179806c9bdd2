//! The names under which programs set a file aside while they save it.
//!
//! A share continues only through these names, so the list leaves out what people or rotations
//! choose for a document that they mean to keep, such as `offer-old.pdf` or `log.1`.

use crate::state::files::editor_copy::BACKUP_ENDINGS;

/// Returns true if a program may have chosen the name `to` for its backup of `from`.
pub(super) fn is_backup(from: &str, to: &str) -> bool {
    let from = from.trim_start_matches(['.', '~']).to_ascii_lowercase();
    let to = to.to_ascii_lowercase();
    let stem = from.rsplit_once('.').map_or(from.as_str(), |(stem, _)| stem);
    let start =
        BACKUP_ENDINGS.iter().find_map(|end| to.trim_start_matches(['.', '~']).strip_suffix(end));
    is_temporary(&to) || start.is_some_and(|start| start == from || start == stem)
}

/// Returns true for the name of a temporary file or folder of Windows' or macOS's programs.
pub(super) fn is_temporary(name: &str) -> bool {
    name.rsplit_once('.')
        .is_some_and(|(_, ending)| ending.eq_ignore_ascii_case("tmp") || ending.starts_with("sb-"))
}

/// Returns true for a folder in which macOS keeps both files of a save.
pub(super) fn is_folder_of_save(name: &str) -> bool {
    name == ".TemporaryItems" || name.contains(".sb-")
}
