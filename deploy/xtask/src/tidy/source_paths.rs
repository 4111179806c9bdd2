//! Checks that the source files and folders that Markdown pages name in backticks exist.
//!
//! A page may leave out the start of a file's path, as in `workers/repair.rs`. Other paths are
//! checked only if they begin with a top-level folder, because they could be URLs or users' files.

use super::links::prose_lines;
use super::{Finding, SKIPPED, SourceFile};

const SOURCE_EXTENSIONS: [&str; 4] = [".rs", ".proto", ".svelte", ".ts"];

/// Checks all Markdown files. `exists` is asked about paths that are not among `files`, such as
/// pictures and folders, with a path relative to the workspace root.
pub(crate) fn check(files: &[SourceFile], exists: impl Fn(&str) -> bool) -> Vec<Finding> {
    let is_missing = |path: &str| {
        if SOURCE_EXTENSIONS.iter().any(|extension| path.ends_with(extension)) {
            let ending = format!("/{path}");
            return !files.iter().any(|file| file.path == path || file.path.ends_with(&ending));
        }
        path.split_once('/').is_some_and(|(top, _)| exists(top)) && !exists(path)
    };
    let mut findings = Vec::new();
    for page in files.iter().filter(|file| file.path.ends_with(".md")) {
        for (text, line) in prose_lines(&page.text) {
            for path in quoted_paths(text).filter(|path| is_missing(path)) {
                let what = format!("`{path}` names no file or folder of the project");
                findings.push(Finding::new(&page.path, line, what));
            }
        }
    }
    findings
}

/// Returns the relative paths between two backticks, except patterns and build output.
fn quoted_paths(line: &str) -> impl Iterator<Item = &str> {
    let quoted = line.split_inclusive('`').skip(1).filter_map(|piece| piece.strip_suffix('`'));
    quoted.filter(|text| {
        text.starts_with(char::is_alphanumeric)
            && text.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter))
            && !text.split('/').any(|name| SKIPPED.contains(&name))
            && !has_placeholder(text)
    })
}

/// Returns whether a path has a word in capitals, such as `level-N.txt`, and is not a page's.
fn has_placeholder(path: &str) -> bool {
    let is_capitals = |word: &str| !word.is_empty() && word.chars().all(char::is_uppercase);
    !path.ends_with(".md") && path.split(['/', '.', '-']).any(is_capitals)
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn reported_lines(text: &str) -> Vec<usize> {
        let files =
            [file("docs/a.md", text), file("node/chunks/src/workers/repair.rs", "// `gone.rs`")];
        let exists = |path: &str| ["node", "node/src", "node/a.png"].contains(&path);
        check(&files, exists).iter().map(|finding| finding.line).collect()
    }

    #[test]
    fn existing_paths_and_other_code_pass() {
        for text in [
            "`node/chunks/src/workers/repair.rs`, `workers/repair.rs` and `repair.rs`",
            "`node/src`, `node/a.png` and `node/ui/dist`",
            "`io/photos/`, `/etc/gone.rs`, `.rs`, `node/*.rs` and `cat gone.rs`",
            "`node/level-N.txt` and `node/VERSION/a.rs`",
            "gone.rs`code`gone.rs",
            "```\n`gone.rs`\n```",
        ] {
            assert_eq!(reported_lines(text), Vec::<usize>::new(), "{text}");
        }
    }

    #[test]
    fn missing_paths_are_reported_with_their_line() {
        for path in ["gone.rs", "pair.rs", "src/repair.rs", "node/gone", "node/GONE.md"] {
            assert_eq!(reported_lines(&format!("`wrapped\ncode` and `{path}`")), [2], "{path}");
        }
    }
}
