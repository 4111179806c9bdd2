//! Checks line widths and the wording of comments in Rust and Protocol Buffers files.
//!
//! Only whole-line comments are checked for wording. Consecutive lines are joined first, so the
//! result does not depend on where a sentence is wrapped.

use super::{Finding, SourceFile};

/// The maximum line width in characters. rustfmt does not enforce it in comments and strings.
const COLUMNS_MAX: usize = 100;
/// Words that must not start a doc comment, because they introduce sentence fragments.
const BANNED_OPENINGS: [&str; 12] = [
    "What", "Who", "Whose", "Whom", "Whoever", "Of", "That", "Whether", "Which", "Where", "Why",
    "Has",
];
/// Phrases that must not appear in any comment, in lower case, each with a suggested replacement.
const BANNED_IDIOMS: [(&str, &str); 5] = [
    ("anew", "again"),
    ("whoever", "any caller that"),
    ("for ever", "indefinitely"),
    ("so many", "the given number of"),
    ("of now", "current"),
];

/// Checks one file.
pub(crate) fn check(file: &SourceFile) -> Vec<Finding> {
    let is_proto = file.path.ends_with(".proto");
    if !file.is_rust() && !is_proto {
        return Vec::new();
    }
    let mut findings = Vec::new();
    let mut report = |line, message: String| findings.push(Finding::new(&file.path, line, message));
    for CommentBlock { line, prefix, text } in comment_blocks(&file.text) {
        // Plain comments in proto files become the doc comments of the generated code.
        let is_doc = is_proto || prefix.trim_start() != "//";
        let opening = text.split(|letter| !is_word(letter)).next().unwrap_or_default();
        if is_doc && BANNED_OPENINGS.contains(&opening) {
            report(line, format!("start the doc comment with a verb or a noun, not `{opening}`"));
        }
        let text = text.to_lowercase();
        for (idiom, replacement) in BANNED_IDIOMS {
            if contains_phrase(&text, idiom) {
                report(line, format!("avoid `{idiom}` in comments; try `{replacement}`"));
            }
        }
    }
    for (text, line) in file.text.lines().zip(1..) {
        let columns = text.chars().count();
        if columns > COLUMNS_MAX {
            report(line, format!("the line has {columns} columns; the maximum is {COLUMNS_MAX}"));
        }
    }
    findings
}

/// Consecutive comment lines with the same prefix.
struct CommentBlock<'a> {
    /// The one-based number of the first line.
    line: usize,
    /// The indentation and the comment marker.
    prefix: &'a str,
    /// The text of all lines, joined by spaces.
    text: String,
}

fn comment_blocks(source: &str) -> Vec<CommentBlock<'_>> {
    let mut blocks = Vec::new();
    let mut lines = source.lines().map(split_comment).zip(1..).peekable();
    while let Some((comment, line)) = lines.next() {
        let Some((prefix, first)) = comment else { continue };
        let mut texts = vec![first];
        while let Some(&(Some((next_prefix, text)), _)) = lines.peek()
            && next_prefix == prefix
        {
            texts.push(text);
            lines.next();
        }
        blocks.push(CommentBlock { line, prefix, text: texts.join(" ") });
    }
    blocks
}

/// Splits a whole-line comment into its prefix and text. Returns `None` for any other line.
fn split_comment(line: &str) -> Option<(&str, &str)> {
    let rest = line.trim_start().strip_prefix("//")?;
    let rest = rest.strip_prefix(['/', '!']).unwrap_or(rest);
    let text = if rest.is_empty() { rest } else { rest.strip_prefix(' ')? };
    Some((line.strip_suffix(rest)?, text))
}

/// Returns whether `phrase` occurs in `text` as whole words.
fn contains_phrase(text: &str, phrase: &str) -> bool {
    text.match_indices(phrase).any(|(start, _)| {
        !text[..start].ends_with(is_word) && !text[start + phrase.len()..].starts_with(is_word)
    })
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn reported_lines(path: &str, text: &str) -> Vec<usize> {
        check(&file(path, text)).iter().map(|finding| finding.line).collect()
    }

    #[test]
    fn banned_openings_are_reported_in_doc_comments() {
        for opening in BANNED_OPENINGS {
            for (path, marker) in [("a.rs", "///"), ("a.rs", "//!"), ("a.proto", "//")] {
                let text = format!("x\n    {marker} {opening}.\n");
                assert_eq!(reported_lines(path, &text).first(), Some(&2), "{path}: {text}");
            }
        }
    }

    #[test]
    fn a_block_stops_at_code_or_a_different_prefix() {
        assert_eq!(reported_lines("a.rs", "/// A key.\nx\n/// Which one.\n"), [3]);
        assert_eq!(reported_lines("a.rs", "//! A key.\n/// Which one.\n"), [2]);
        assert_eq!(reported_lines("a.rs", "/// A key.\n    /// Which one.\n"), [2]);
    }

    #[test]
    fn idioms_are_reported_in_any_case_and_across_lines() {
        for (idiom, _) in BANNED_IDIOMS {
            for variant in [idiom.to_owned(), idiom.to_uppercase(), idiom.replace(' ', "\n// ")] {
                let text = format!("// It is {variant}.\n");
                assert_eq!(reported_lines("a.rs", &text), [1], "{text}");
            }
        }
    }

    #[test]
    fn ordinary_text_passes() {
        for text in [
            "/// Hashes a key.",
            "/// Offset of a key.\n///\n/// That is all.",
            "// Where possible, reuse the buffer.",
            "/// Runs for every key, and also many values.",
            "let text = \"anew\";",
        ] {
            assert_eq!(check(&file("a.rs", text)), [], "{text}");
        }
    }

    #[test]
    fn width_is_counted_in_characters() {
        let text = format!("{0}\n{0}x\n", "ä".repeat(COLUMNS_MAX));
        assert_eq!(reported_lines("a.rs", &text), [2]);
        assert_eq!(reported_lines("a.proto", &text), [2]);
        assert_eq!(check(&file("a.md", &text)), []);
    }
}
