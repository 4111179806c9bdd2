//! The names under which earlier releases left a copy of a restricted file open. Only the upgrade
//! reads this list. A new copy is closed by its folder, so the list never grows.
//!
//! Source: `Utility::makeConflictFileName` of Nextcloud's and ownCloud's desktop clients.

use skep_metadata::state::rights::hiding;
use skep_metadata::wire::meta::v1::EntryKind;

use crate::limits;

/// The endings of files that are still being transferred.
const PARTIAL_ENDINGS: [&str; 3] = [".part", ".filepart", ".partial"];
/// The most steps between a copy and its original, as in the backup of a conflicted copy.
const GENERATIONS_MAX: usize = 3;

/// Returns the texts with which the names of a file's copies begin.
pub(super) fn prefixes(original: &str) -> [String; 3] {
    let (stem, _) = split(original);
    [stem.to_owned(), format!(".{stem}"), format!("#{stem}")]
}

/// Returns true if a file with this name may be a copy of the file `original` beside it.
pub(super) fn is_copy(name: &str, original: &str) -> bool {
    descends(name, original, GENERATIONS_MAX)
}

fn descends(name: &str, original: &str, generations: usize) -> bool {
    let leads_there = |source: &String| {
        source == original || (generations > 1 && descends(source, original, generations - 1))
    };
    sources(name).iter().any(leads_there)
}

/// Returns the names from which one program may have made this one.
fn sources(name: &str) -> Vec<String> {
    let mut found = hiding::originals(name, EntryKind::File);
    found.extend(PARTIAL_ENDINGS.iter().filter_map(|ending| name.strip_suffix(ending)));
    // The tag of a conflict can contain a dot, so the last dot need not begin an extension.
    found.extend(untagged(name));
    let (stem, extension) = split(name);
    let with_extension = untagged(stem).map(|stem| format!("{stem}{extension}"));
    found.into_iter().map(str::to_owned).chain(with_extension).collect()
}

/// Removes the tag of a conflict, or the number that Skep and its page give a duplicate.
fn untagged(stem: &str) -> Option<&str> {
    let is_number = |text: &str| {
        !text.starts_with(['0', '+']) && text.parse().is_ok_and(|it: u32| it <= limits::COPY_NAMES)
    };
    if let Some((start, tag)) = stem.strip_suffix(')').and_then(|it| it.rsplit_once(" (")) {
        return (tag.starts_with("conflicted copy ") || is_number(tag)).then_some(start);
    }
    let of_old_client = stem.rsplit_once("_conflict-");
    let numbered = stem.rsplit_once('-').filter(|(_, number)| is_number(number));
    of_old_client.or(numbered).map(|(start, _)| start)
}

/// Splits a name before the dot of its extension.
fn split(name: &str) -> (&str, &str) {
    name.split_at(name.rfind('.').filter(|dot| *dot > 0).unwrap_or(name.len()))
}
