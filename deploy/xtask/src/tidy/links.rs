//! Checks that relative links in Markdown files lead to an existing file and heading.
//!
//! Only inline links and images are read. Code, and addresses with a scheme, are skipped.

use super::{Finding, SourceFile};
use std::collections::BTreeSet;

/// Checks all Markdown files. `exists` is asked about targets that are not among `files`, such as
/// pictures and folders, with a path relative to the workspace root.
pub(crate) fn check(files: &[SourceFile], exists: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    for page in files.iter().filter(|file| file.path.ends_with(".md")) {
        for (link, line) in relative_links(&page.text) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let path = resolve(page, path);
            let fault = match files.iter().find(|file| Some(&file.path) == path.as_ref()) {
                Some(target) if lacks_anchor(target, anchor) => "no heading",
                None if !path.as_deref().is_some_and(&exists) => "no file",
                _ => continue,
            };
            findings.push(Finding::new(&page.path, line, format!("`{link}` leads to {fault}")));
        }
    }
    findings
}

/// Returns the paths, from the workspace root, to which a Markdown file links.
pub(crate) fn targets(page: &SourceFile) -> Vec<String> {
    let links = if page.path.ends_with(".md") { relative_links(&page.text) } else { Vec::new() };
    links.into_iter().filter_map(|(link, _line)| resolve(page, link.split('#').next()?)).collect()
}

/// Returns the lines outside fenced code blocks, each with its one-based number.
pub(super) fn prose_lines(text: &str) -> impl Iterator<Item = (&str, usize)> {
    let mut is_code = false;
    text.lines().zip(1..).filter(move |(line, _)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

fn relative_links(text: &str) -> Vec<(&str, usize)> {
    let mut links = Vec::new();
    // A code span can continue on the next line, but ends with its paragraph.
    let mut is_code = false;
    for (line, number) in prose_lines(text) {
        is_code &= !line.is_empty();
        for (byte, letter) in line.char_indices() {
            is_code ^= letter == '`';
            if !is_code
                && let Some(rest) = line[byte..].strip_prefix("](")
                && let Some((link, _)) = rest.split_once([')', ' '])
                && !link.contains(':')
            {
                links.push((link, number));
            }
        }
    }
    links
}

/// Returns the target's path from the workspace root, or `None` if it is outside the workspace.
fn resolve(page: &SourceFile, path: &str) -> Option<String> {
    let mut names: Vec<_> = page.path.split('/').collect();
    if !path.is_empty() {
        names.pop();
    }
    for name in path.split('/').filter(|name| !matches!(*name, "" | ".")) {
        if name == ".." {
            names.pop()?;
        } else {
            names.push(name);
        }
    }
    Some(names.join("/"))
}

fn lacks_anchor(target: &SourceFile, anchor: &str) -> bool {
    !anchor.is_empty() && target.path.ends_with(".md") && !anchors(&target.text).contains(anchor)
}

/// Returns the anchors of all headings as GitHub forms them. Repeated ones are numbered.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (line, _) in prose_lines(text).filter(|(line, _)| line.starts_with('#')) {
        let mut name = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        name.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
        let mut anchor = name.clone();
        let mut repeats = 0_usize;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn findings_of(text: &str) -> Vec<String> {
        let target = file("README.md", "# A node's `log`\n## Use\n## Use\n```sh\n# Remark\n```\n");
        let findings = check(&[file("docs/a/b.md", text), target], |path| path == "docs/c.png");
        findings.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn sound_links_and_code_pass() {
        for text in [
            "[a](../../README.md#a-nodes-log) and [`b`](../../README.md#use-1)",
            "# Here\n[a](#here) [b](./b.md) ![c](../c.png \"A title\")",
            "[a](https://example.org/gone.md)",
            "`calls[0](gone)`\n```\n[a](gone.md)\n```",
        ] {
            assert_eq!(findings_of(text), Vec::<String>::new(), "{text}");
        }
    }

    #[test]
    fn broken_links_are_reported_with_their_line() {
        for (link, fault) in [
            ("README.md", "no file"),
            ("../../../README.md", "no file"),
            ("#use", "no heading"),
            ("../../README.md#use-2", "no heading"),
            ("../../README.md#remark", "no heading"),
        ] {
            let findings = findings_of(&format!("`wrapped\ncode` [a](b.md) [b]({link})"));
            assert_eq!(findings, [format!("docs/a/b.md:2: `{link}` leads to {fault}")]);
        }
    }
}
