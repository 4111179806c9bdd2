//! Edits `RESULTS.md`, in which each run replaces only its own section or line.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use crate::fault::Fault;

const NAME: &str = "RESULTS.md";
/// The section with one line for each study that has no section of its own.
const OTHERS: &str = "Other studies";
const OTHERS_HEADER: &str = "| study | finding | run | command |\n|---|---|---|---|\n";

/// Replaces the text under a heading of the second level, or adds that section.
pub(crate) fn store_section(folder: &Path, heading: &str, text: &str) -> Result<(), Fault> {
    edit(folder, heading, |_old| text.to_owned())
}

/// Replaces the line of the other studies that has the same first cell, or adds it.
pub(crate) fn store_line(folder: &Path, cells: &[String; 4]) -> Result<(), Fault> {
    let start = format!("| {} |", cells[0]);
    let new = format!("| {} |", cells.join(" | "));
    edit(folder, OTHERS, |old| {
        let mut lines: Vec<_> = if old.is_empty() { OTHERS_HEADER } else { old }.lines().collect();
        match lines.iter().position(|line| line.starts_with(&start)) {
            Some(place) => lines[place] = &new,
            None => lines.push(&new),
        }
        lines.join("\n")
    })
}

fn edit(folder: &Path, heading: &str, change: impl FnOnce(&str) -> String) -> Result<(), Fault> {
    let page = match fs::read_to_string(folder.join(NAME)) {
        Err(error) if error.kind() == ErrorKind::NotFound => "# Results\n".to_owned(),
        read => read.map_err(|error| Fault::io("read", folder.join(NAME).display(), error))?,
    };
    let heading = format!("\n## {heading}\n");
    let (before, rest) = page.split_once(&heading).unwrap_or((page.as_str(), ""));
    let (old, after) = rest.split_at(rest.find("\n## ").unwrap_or(rest.len()));
    write(folder, NAME, &format!("{before}{heading}\n{}\n{after}", change(old.trim()).trim()))
}

/// Writes a file, and creates its folder if necessary.
pub(crate) fn write(folder: &Path, name: &str, text: &str) -> Result<(), Fault> {
    let written = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(name), text));
    written.map_err(|error| Fault::io("write", folder.join(name).display(), error))
}

#[cfg(test)]
mod tests {
    use super::{NAME, OTHERS_HEADER, store_line, store_section};

    #[test]
    fn a_run_replaces_only_its_own_part() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        for run in ["old", "new"] {
            store_section(folder, "A", &format!("### Part\n\n{run}\n")).unwrap();
            store_line(folder, &["x", run, "c", "d"].map(str::to_owned)).unwrap();
            if run == "old" {
                store_section(folder, "B", "kept").unwrap();
                store_line(folder, &["xy", "kept", "c", "d"].map(str::to_owned)).unwrap();
            }
        }
        let expected = format!(
            "# Results\n\n## A\n\n### Part\n\nnew\n\n## Other studies\n\n{OTHERS_HEADER}\
             | x | new | c | d |\n| xy | kept | c | d |\n\n## B\n\nkept\n"
        );
        assert_eq!(std::fs::read_to_string(folder.join(NAME)).unwrap(), expected);
    }
}
