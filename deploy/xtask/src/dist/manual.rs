//! Copies the manual into a package, with every file that its links lead to.

use std::collections::BTreeSet;
use std::path::Path;

use super::{install, write};
use crate::fault::Fault;
use crate::tidy::{self, links};

/// The beginnings of the paths that are packaged even if no link leads to them.
const ROOTS: [&str; 7] = [
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "docs/",
    "deploy/README.md",
    "deploy/HANDBOOK.md",
    "deploy/monitoring/",
];
/// Earlier packages had the page on backups here.
const BACKUP_POINTER: &str = "# Backups\n\nSee [the manual](docs/operating/backup.md).\n";

/// Copies the files below `folder`. They keep their layout, so that the links work.
pub(super) fn copy(root: &Path, folder: &Path) -> Result<(), Fault> {
    let texts = tidy::text_files(root)?;
    let paths = texts.iter().map(|file| file.path.clone());
    let mut waiting: Vec<String> =
        paths.filter(|path| ROOTS.iter().any(|start| path.starts_with(start))).collect();
    let mut copied = BTreeSet::new();
    while let Some(path) = waiting.pop() {
        if copied.insert(path.clone()) {
            install(&root.join(&path), &folder.join(&path), 0o644)?;
            waiting.extend(texts.iter().filter(|file| file.path == path).flat_map(links::targets));
        }
    }
    write(&folder.join("backup.md"), BACKUP_POINTER)
}
