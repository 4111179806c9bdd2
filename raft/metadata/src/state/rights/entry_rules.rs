//! Evaluates conditions on a file's name, path, size, time and notes. A folder passes these tests
//! only if one of them explicitly asks for folders.
//!
//! The group that stores the file does this for every query and command, so no protocol can skip it
//! and the file cannot change between the test and the access. The result depends only on the rule
//! and the stored records.

use super::pattern::Pattern;
use crate::keys::{EntryMetaKey, TrailingName};
use crate::state::{limits, lineage, name, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    CurrentRecord, Entry, EntryKind, EntryMetaRecord, EntryProperty, EntryRule, EntryTest,
    LocateAnswer, RestoredName, Restrictions,
};

/// The values that a condition on the entry's kind is matched against.
pub(super) const FILE: &str = "LEAF";
pub(super) const FOLDER: &str = "COLLECTION";

/// The properties that one test can look at.
#[derive(Default)]
struct TestedFile<'a> {
    kind: EntryKind,
    /// The paths that the entry may have. If there are none, its path is unknown.
    paths: &'a [String],
    name: &'a str,
    size: u64,
    mtime: u64,
    /// The JSON of the note that the test names.
    note: Option<&'a str>,
}

/// Returns true if a file, which was read with its notes, passes all tests.
#[must_use]
pub fn passes_all(tests: &[EntryTest], entry: &Entry, names: &[String]) -> bool {
    let (kind, paths) = (entry.kind(), &[format!("/{}", names.join("/"))]);
    (kind == EntryKind::File || covers_folders(tests))
        && tests.iter().all(|test| {
            let note = entry.meta.iter().find(|note| note.namespace == test.namespace);
            let note = note.map(|note| note.json.as_str());
            TestedFile {
                kind,
                paths,
                name: &entry.name,
                size: entry.size,
                mtime: entry.mtime,
                note,
            }
            .passes(&EntryTest { composes: true, ..test.clone() })
        })
}

impl EntryRule {
    pub(crate) fn tests_path(&self) -> bool {
        self.tests.iter().any(|test| test.property() == EntryProperty::Path)
    }

    /// Returns the rights that the rule takes from an entry, which was read with its notes.
    #[must_use]
    pub fn denied_on(&self, found: &LocateAnswer) -> u32 {
        let Some(entry) = &found.entry else { return 0 };
        let mut chain = found.ancestors.iter().chain([&entry.entry]);
        let is_within =
            self.within.is_empty() || chain.any(|id| lineage::are_related(id, &self.within));
        if is_within && passes_all(&self.tests, entry, &found.names) { self.denied } else { 0 }
    }
}

/// Returns true if a stored file passes all tests.
pub(crate) fn record_passes(
    state: &dyn ReadState,
    tests: &[EntryTest],
    name: &str,
    current: &CurrentRecord,
    paths: impl Fn() -> Result<Vec<String>, StateError>,
) -> Result<bool, StateError> {
    if current.kind() != EntryKind::File && !covers_folders(tests) {
        return Ok(false);
    }
    for test in tests {
        let note = if test.property() == EntryProperty::Note {
            let entry = read::stored_id(&current.entry, "an entry id")?;
            read::get(
                state,
                &EntryMetaKey { entry, namespace: TrailingName(test.namespace.clone()) },
            )?
        } else {
            None
        };
        let note = note.as_ref().map(|note| note.json.as_str());
        state.charge(note.map_or(0, str::len) / limits::TESTED_BYTES_PER_READ);
        let paths = &if test.property() == EntryProperty::Path { paths()? } else { Vec::new() };
        let file = TestedFile {
            kind: current.kind(),
            paths,
            name,
            size: current.size,
            mtime: current.mtime,
            note,
        };
        if !file.passes(test) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns true if a file without any note passes a test on notes.
pub(super) fn passes_without_note(test: &EntryTest) -> bool {
    TestedFile::default().passes(test)
}

/// Returns true if one of the entries may pass the tests by its last name, but not by its next.
pub(super) fn may_escape(tests: &[EntryTest], names: &[RestoredName]) -> bool {
    let on_names: Vec<EntryTest> = tests
        .iter()
        .filter(|test| matches!(test.property(), EntryProperty::Name | EntryProperty::Extension))
        .map(|test| EntryTest { composes: true, ..test.clone() })
        .collect();
    let passes = |name: &str| {
        let file = TestedFile { name, ..TestedFile::default() };
        on_names.iter().all(|test| file.passes(test))
    };
    !on_names.is_empty()
        && (names.len() >= limits::RESTORED_NAMES_MAX
            || names.iter().any(|name| passes(&name.last) && !passes(&name.restored)))
}

/// Returns true if a note lifts one of the restrictions that apply to files without any note.
pub(crate) fn opens(restrictions: &Restrictions, namespace: &str, note: &EntryMetaRecord) -> bool {
    let file = TestedFile { note: Some(&note.json), ..TestedFile::default() };
    restrictions.opening.iter().any(|test| test.namespace == namespace && !file.passes(test))
}

/// Returns true if one of the tests is about the kind of entry, and folders pass it.
pub(super) fn covers_folders(tests: &[EntryTest]) -> bool {
    let folder = TestedFile { kind: EntryKind::Folder, ..TestedFile::default() };
    tests.iter().any(|test| test.property() == EntryProperty::Kind && folder.passes(test))
}

impl TestedFile<'_> {
    /// Returns true if the file passes a test. An invalid test counts as passed. That is the safe
    /// result, because these tests select the files to which access is denied.
    fn passes(&self, test: &EntryTest) -> bool {
        let Ok(pattern) = Pattern::cached(&test.pattern) else { return true };
        let range = test.from..test.until;
        let matches_name = |text: &str| {
            let has_other_form = test.composes && !name::is_composed(text);
            pattern.matches(text) || (has_other_form && pattern.matches(&name::composed(text)))
        };
        let matches = match test.property() {
            EntryProperty::Unspecified => return true,
            EntryProperty::Path => {
                let passes = |path: &String| matches_name(path) != test.negated;
                return self.paths.is_empty() || self.paths.iter().any(passes);
            }
            EntryProperty::Kind if self.kind == EntryKind::Folder => pattern.matches(FOLDER),
            EntryProperty::Kind => pattern.matches(FILE),
            EntryProperty::Name => matches_name(self.name),
            EntryProperty::Extension => {
                matches_name(self.name.rsplit_once('.').map_or("", |(_, extension)| extension))
            }
            EntryProperty::Size if test.pattern.is_empty() => range.contains(&self.size),
            EntryProperty::Size => pattern.matches(&self.size.to_string()),
            EntryProperty::Mtime => range.contains(&(self.mtime / 1_000_000)),
            EntryProperty::Note => {
                let json = self.note.unwrap_or_default();
                let text: String = serde_json::from_str(json).unwrap_or_else(|_other| json.into());
                // Tags are stored as one text, with commas between them.
                pattern.matches(&text) || text.split(',').any(|tag| pattern.matches(tag.trim()))
            }
        };
        matches != test.negated
    }
}
