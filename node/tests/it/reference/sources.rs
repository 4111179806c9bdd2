//! Reads the product's source files, for facts that do not exist at run time, such as comments.

use std::fs;

use regex::Regex;

/// A Rust file, without its tests.
pub(super) struct RustFile {
    /// The path from the root of the workspace.
    pub(super) path: String,
    pub(super) text: String,
}

/// A constant at the top level of a file.
pub(super) struct Constant {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) expression: String,
}

/// Returns the files of all crates in the binary, sorted by path.
pub(super) fn all() -> Vec<RustFile> {
    let mut folders = Vec::from(["api", "node", "placement", "raft"].map(String::from));
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(format!("../{folder}")).unwrap().map(Result::unwrap) {
            let name = entry.file_name().into_string().unwrap();
            let path = format!("{folder}/{name}");
            if ["ui", "tests", "tests.rs", "benches", "target"].contains(&name.as_str()) {
                continue;
            } else if entry.path().is_dir() {
                folders.push(path);
            } else if name.ends_with(".rs") {
                let mut text = fs::read_to_string(entry.path()).unwrap();
                text.truncate(text.find("\nmod tests {").unwrap_or(text.len()));
                files.push(RustFile { path, text });
            }
        }
    }
    files.sort_by(|left, right| left.path.cmp(&right.path));
    files
}

impl RustFile {
    /// Returns the folder of the file's crate.
    pub(super) fn package(&self) -> &str {
        self.path.split("/src/").next().unwrap()
    }

    pub(super) fn constants(&self) -> Vec<Constant> {
        let item = r"(?m)^(?:pub\S* )?const ([A-Z]\w*): ([^=]+) =\s*([^;]+);";
        let item = Regex::new(item).unwrap();
        let constants = item.captures_iter(&self.text).map(|found| Constant {
            name: found[1].to_owned(),
            type_name: found[2].to_owned(),
            expression: found[3].to_owned(),
        });
        constants.collect()
    }

    /// Returns the doc comment above the line that starts at `offset`.
    pub(super) fn comment_above(&self, offset: usize) -> String {
        let above = self.text[..offset].lines().rev().map(str::trim);
        let above = above.filter(|line| !line.starts_with("#["));
        let lines: Vec<_> = above.map_while(|line| line.strip_prefix("///")).collect();
        without_links(&lines.into_iter().rev().collect::<String>())
    }
}

fn without_links(comment: &str) -> String {
    comment.trim().replace("[`", "`").replace("`]", "`")
}
