//! The names under which editors keep a copy of a file beside it.
//!
//! Such a copy inherits its original's restrictions. The list is closed, because a name that merely
//! contains another, such as `pay.txt.pdf`, is a document of its own.

use crate::state::limits;
use crate::wire::meta::v1::EntryKind;

/// The endings that editors add to a file's name, or put in place of its extension.
pub(crate) const BACKUP_ENDINGS: [&str; 4] = ["~", ".bak", ".old", "___jb_old___"];
/// The endings under which editors write a file's next content.
const DRAFT_ENDINGS: [&str; 3] = [".tmp", "___jb_tmp___", ".save"];
/// The endings of the hidden files in which editors keep a file's changes.
const HIDDEN_ENDINGS: [&str; 6] = [".swp", ".swo", ".swn", ".swm", ".un~", ".kate-swp"];

/// Returns the names of the files of which a new entry may be a copy.
#[must_use]
pub fn originals(name: &str, kind: EntryKind) -> Vec<&str> {
    let mut found = Vec::new();
    // On macOS, this is a file or a folder that holds the file.
    found.extend(name.rsplit_once(".sb-").filter(|(_, end)| !end.contains('.')).map(|it| it.0));
    if kind == EntryKind::File {
        let endings = BACKUP_ENDINGS.iter().chain(&DRAFT_ENDINGS);
        found.extend(endings.filter_map(|end| without_ending(name, end)));
        found.extend(name.strip_prefix('#').and_then(|rest| rest.strip_suffix('#')));
        // Emacs numbers its backups.
        let numbered = name.strip_suffix('~').and_then(|rest| rest.rsplit_once(".~"));
        found.extend(numbered.filter(|(_, it)| it.parse::<u32>().is_ok()).map(|it| it.0));
        // Vim adds no second dot in front of a hidden file.
        if let Some(hidden) = HIDDEN_ENDINGS.iter().find_map(|end| name.strip_suffix(end))
            && let Some(plain) = hidden.strip_prefix('.')
        {
            found.extend([plain, hidden]);
        }
    }
    found
}

fn without_ending<'a>(name: &'a str, ending: &str) -> Option<&'a str> {
    let (start, end) = name.split_at_checked(name.len().checked_sub(ending.len())?)?;
    end.eq_ignore_ascii_case(ending).then_some(start)
}

/// Returns true if a file of this name and size is an editor's lock or swap file.
pub(crate) fn is_lock_or_swap(name: &str, size: u64) -> bool {
    let is_named = |(start, end): &(&str, &str)| name.starts_with(start) && name.ends_with(end);
    // These are the names of Microsoft Office, LibreOffice and Emacs.
    let is_lock = [("~$", ""), (".~lock.", "#"), (".#", "")].iter().any(is_named)
        && size <= limits::LOCK_FILE_BYTES_MAX;
    // Vim also creates an empty file to test whether it may write to the folder.
    let is_of_vim =
        [(".", ".swp"), (".", ".swo"), (".", ".swx"), (".", ".swpx")].iter().any(is_named)
            || (name == "4913" && size == 0);
    is_lock || is_of_vim
}
